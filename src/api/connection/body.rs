//! Reads a body into one piece of memory.
//!
//! Hyper hands out slices of its read buffers, and each slice keeps a whole buffer: a body that
//! comes byte by byte would take thousands of times its size. So each piece is copied at once.
//! `src/limits.rs` says how large a body may be.

use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt;
use hyper::body::Body;

/// Why a body could not be read.
#[derive(Debug, thiserror::Error)]
pub enum BodyError {
    #[error("request body exceeds {0} bytes")]
    TooLarge(usize),
    #[error("request body is incomplete: {0}")]
    Broken(String),
}

/// The whole body, of at most `bytes_max` bytes.
pub async fn read<B>(mut body: B, bytes_max: usize) -> Result<Bytes, BodyError>
where
    B: Body<Data = Bytes> + Unpin,
    B::Error: ToString,
{
    let mut whole = BytesMut::new();
    while let Some(piece) = next_piece(&mut body).await? {
        add(&mut whole, &piece, bytes_max)?;
    }
    Ok(whole.freeze())
}

/// Reads the rest of a body, and keeps nothing.
pub(crate) async fn discard<B>(mut body: B)
where
    B: Body<Data = Bytes> + Unpin,
    B::Error: ToString,
{
    while let Ok(Some(_)) = next_piece(&mut body).await {}
}

/// The next piece of a body; `None` at its end.
pub async fn next_piece<B>(body: &mut B) -> Result<Option<Bytes>, BodyError>
where
    B: Body<Data = Bytes> + Unpin,
    B::Error: ToString,
{
    while let Some(frame) = body.frame().await {
        if let Ok(piece) = frame.map_err(|error| BodyError::Broken(error.to_string()))?.into_data()
        {
            return Ok(Some(piece));
        }
    }
    Ok(None)
}

/// Appends a piece to `whole`, if that stays within `bytes_max`.
pub fn add(whole: &mut BytesMut, piece: &[u8], bytes_max: usize) -> Result<(), BodyError> {
    if piece.len() > bytes_max - whole.len() {
        return Err(BodyError::TooLarge(bytes_max));
    }
    whole.extend_from_slice(piece);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use http_body_util::StreamBody;
    use hyper::body::Frame;
    use std::convert::Infallible;
    use std::sync::Arc;

    /// A read buffer that is counted as long as a slice of it lives.
    struct Counted(Arc<[u8; 8]>);

    impl AsRef<[u8]> for Counted {
        fn as_ref(&self) -> &[u8] {
            self.0.as_ref()
        }
    }

    #[tokio::test]
    async fn no_piece_is_kept_until_the_next() {
        let buffer = Arc::new(*b"01234567");
        let pieces = (0..1_000).map(|n| {
            assert!(
                Arc::strong_count(&buffer) <= 3,
                "{} buffers are kept",
                Arc::strong_count(&buffer)
            );
            let piece = Bytes::from_owner(Counted(buffer.clone())).slice(n % 8..n % 8 + 1);
            Ok::<_, Infallible>(Frame::data(piece))
        });
        let whole = read(StreamBody::new(futures::stream::iter(pieces)), 1_000).await.unwrap();
        assert_eq!(&whole[..10], b"0123456701");
        assert_eq!(whole.len(), 1_000);
    }

    #[tokio::test]
    async fn a_body_has_its_limit() {
        let body = |pieces: Vec<&'static [u8]>| {
            let frames = pieces
                .into_iter()
                .map(|piece| Ok::<_, Infallible>(Frame::data(Bytes::from_static(piece))));
            StreamBody::new(futures::stream::iter(frames))
        };
        assert_eq!(read(body(vec![b"abc", b"de"]), 5).await.unwrap(), "abcde");
        assert!(matches!(read(body(vec![b"abc", b"def"]), 5).await, Err(BodyError::TooLarge(5))));
        assert_eq!(read(body(vec![]), 0).await.unwrap(), "");
    }
}
