//! Reads request bodies. They share one memory budget, and one that comes too slowly is refused.
//!
//! A body takes its part of the budget as it grows, and returns it with the last copy of its bytes.
//! When the budget is used up, one body at a time may exceed it, so that one is always finished.
//! The others wait for a limited time, so that an overloaded master sheds load.

use crate::api::connection::body::{self, BodyError};
use crate::env::Env;
use crate::limits;
use crate::mutants::mutant;
use bytes::{Bytes, BytesMut};
use hyper::body::Body;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore};

/// A body must arrive within this time, and a second more for each
/// [`HTTP_BODY_BYTES_PER_SEC_MIN`] of it.
pub const HTTP_BODY_TIMEOUT: Duration = Duration::from_secs(30);
/// The slowest upload that is accepted.
pub const HTTP_BODY_BYTES_PER_SEC_MIN: usize = 1 << 20;

/// The longest wait for room. After a heartbeat round, a node's next report replaces a waiting one.
const ROOM_TIMEOUT: Duration = limits::HEARTBEAT_INTERVAL;

/// Room that a body gets before it comes. Until then it takes no memory, only addresses.
const RESERVED_BYTES_MAX: usize = 1 << 20;

/// The memory budget of all bodies.
pub struct Bodies {
    /// In KiB.
    room: Arc<Semaphore>,
    /// Held by the one body that may exceed the budget.
    exempt: Arc<Semaphore>,
    /// Lets one new body at a time wait for room. Otherwise freed room would be spread over all
    /// waiting bodies, and none would finish.
    admission: Mutex<()>,
}

/// Why a body could not be read.
#[derive(Debug, thiserror::Error)]
pub enum Missing {
    #[error(transparent)]
    Bad(#[from] BodyError),
    #[error("timed out reading the request body")]
    TooSlow,
    #[error("timed out waiting for memory for the request body")]
    NoRoom,
}

impl Default for Bodies {
    fn default() -> Self {
        Self::of_kib(limits::http_bodies_bytes_max() >> 10)
    }
}

impl Bodies {
    fn of_kib(budget: usize) -> Self {
        Self {
            room: Arc::new(Semaphore::new(budget)),
            exempt: Arc::new(Semaphore::new(1)),
            admission: Mutex::default(),
        }
    }

    /// The whole body, of at most `bytes_max` bytes.
    pub async fn read<B>(&self, env: &Env, mut body: B, bytes_max: usize) -> Result<Bytes, Missing>
    where
        B: Body<Data = Bytes> + Unpin,
        B::Error: ToString,
    {
        let announced = usize::try_from(body.size_hint().lower()).unwrap_or(usize::MAX);
        let mut whole = BytesMut::with_capacity(announced.min(RESERVED_BYTES_MAX));
        let mut share = Share::default();
        let mut due = env.now() + HTTP_BODY_TIMEOUT;
        while let Some(piece) =
            env.until(due, body::next_piece(&mut body)).await.map_err(|_| Missing::TooSlow)??
        {
            body::add(&mut whole, &piece, bytes_max)?;
            due = due
                + Duration::from_secs_f64(piece.len() as f64 / HTTP_BODY_BYTES_PER_SEC_MIN as f64);
            if whole.len() > limits::http_body_bytes_free() && !mutant!("bodies take any room") {
                let waits = env.now();
                let grown = share.grow_to(self, whole.len());
                if env.until(waits + ROOM_TIMEOUT, grown).await.is_err() {
                    drop((whole, share));
                    // Closing a connection with unread bytes resets it, and the caller would see no response.
                    let _ = env.until(due + ROOM_TIMEOUT, body::discard(body)).await;
                    return Err(Missing::NoRoom);
                }
                due = due + env.now().since(waits);
            }
        }
        if mutant!("a body keeps its room") {
            std::mem::forget(std::mem::take(&mut share));
        }
        if whole.len() <= limits::http_body_bytes_free() {
            return Ok(whole.freeze());
        }
        Ok(Bytes::from_owner(Held { whole, _share: share }))
    }
}

/// The part of the budget that one body has taken.
#[derive(Default)]
struct Share {
    room: Option<OwnedSemaphorePermit>,
    exempt: Option<OwnedSemaphorePermit>,
}

impl Share {
    /// Waits until the budget has room for `bytes` in all.
    async fn grow_to(&mut self, bodies: &Bodies, bytes: usize) {
        let drawn = self.room.as_ref().map_or(0, OwnedSemaphorePermit::num_permits);
        let more = (bytes >> 10).saturating_sub(drawn);
        if more == 0 || self.exempt.is_some() {
            return;
        }
        let _admitted = if drawn == 0 { Some(bodies.admission.lock().await) } else { None };
        tokio::select! {
            biased;
            room = bodies.room.clone().acquire_many_owned(more as u32) => {
                let room = room.expect("never closed");
                match &mut self.room {
                    Some(drawn) => drawn.merge(room),
                    None => self.room = Some(room),
                }
            }
            exempt = bodies.exempt.clone().acquire_owned() => self.exempt = Some(exempt.expect("never closed")),
        }
    }
}

/// A body with its part of the budget.
struct Held {
    whole: BytesMut,
    _share: Share,
}

impl AsRef<[u8]> for Held {
    fn as_ref(&self) -> &[u8] {
        &self.whole
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::env::tokio::production;
    use crate::env::{Clock, Mono, Wall};
    use futures::{FutureExt, StreamExt, stream};
    use http_body_util::{Full, StreamBody};
    use hyper::body::Frame;
    use std::convert::Infallible;
    use std::future::Future;
    use std::pin::Pin;

    const MAX: usize = 1 << 20;

    fn of_kib(kib: usize) -> Full<Bytes> {
        Full::new(Bytes::from(vec![b'x'; kib << 10]))
    }

    #[tokio::test]
    async fn a_body_gives_its_room_back_with_its_last_copy() {
        let (env, bodies) = (production(), Bodies::of_kib(100));
        let body = bodies.read(&env, of_kib(60), MAX).await.unwrap();
        assert_eq!((body.len(), bodies.room.available_permits()), (60 << 10, 40));
        let copy = body.clone();
        drop(body);
        assert_eq!(bodies.room.available_permits(), 40);
        drop(copy);
        assert_eq!(bodies.room.available_permits(), 100);
        let small = bodies.read(&env, of_kib(16), MAX).await.unwrap();
        assert_eq!((small.len(), bodies.room.available_permits()), (16 << 10, 100));
    }

    #[tokio::test]
    async fn one_body_at_a_time_goes_on_without_room() {
        let (env, bodies) = (production(), Bodies::of_kib(50));
        let first = bodies.read(&env, of_kib(60), MAX).await.unwrap();
        let soon = env.now() + Duration::from_millis(50);
        assert!(
            env.until(soon, bodies.read(&env, of_kib(60), MAX)).await.is_err(),
            "two bodies go on without room"
        );
        drop(first);
        assert_eq!(bodies.read(&env, of_kib(60), MAX).await.unwrap().len(), 60 << 10);
    }

    /// A clock on which every sleep is over at once.
    struct Hasty;

    impl Clock for Hasty {
        fn now(&self) -> Mono {
            Mono::default()
        }

        fn wall(&self) -> Wall {
            Wall::default()
        }

        fn sleep_until(&self, _: Mono) -> Pin<Box<dyn Future<Output = ()> + Send + Sync>> {
            Box::pin(std::future::ready(()))
        }
    }

    #[tokio::test]
    async fn a_body_that_stands_still_is_given_up() {
        let (env, bodies) = (Env { clock: Arc::new(Hasty), ..production() }, Bodies::of_kib(50));
        let begins =
            stream::iter([Ok::<_, Infallible>(Frame::data(Bytes::from_static(b"begins")))]);
        let stands_still = StreamBody::new(Box::pin(begins.chain(stream::pending())));
        assert!(matches!(bodies.read(&env, stands_still, MAX).await, Err(Missing::TooSlow)));
    }

    #[tokio::test]
    async fn a_body_that_gets_no_room_is_refused() {
        let (env, bodies) = (Env { clock: Arc::new(Hasty), ..production() }, Bodies::of_kib(50));
        let _exempt = bodies.read(&production(), of_kib(60), MAX).await.unwrap();
        let refused = bodies.read(&env, of_kib(60), MAX).now_or_never();
        assert!(matches!(refused, Some(Err(Missing::NoRoom))));
        assert_eq!(bodies.room.available_permits(), 50);
    }

    #[tokio::test]
    async fn a_partial_body_waits_behind_at_most_one_new_body() {
        let bodies = Bodies::of_kib(60);
        let [mut exempt, mut whole, mut partial, mut first, mut second] = <[Share; 5]>::default();
        exempt.grow_to(&bodies, 70 << 10).await;
        whole.grow_to(&bodies, 40 << 10).await;
        partial.grow_to(&bodies, 20 << 10).await;
        let mut waiting = [(&mut first, 20), (&mut second, 20), (&mut partial, 40)]
            .map(|(share, kib)| Box::pin(share.grow_to(&bodies, kib << 10)));
        let mut have_room = || waiting.each_mut().map(|it| it.now_or_never().is_some());
        assert_eq!(have_room(), [false; 3]);
        drop(whole);
        assert_eq!(have_room(), [true, false, true]);
    }

    #[tokio::test]
    async fn a_body_has_its_limit() {
        let too_large = Bodies::of_kib(50).read(&production(), of_kib(2), 1 << 10).await;
        assert!(matches!(too_large, Err(Missing::Bad(BodyError::TooLarge(1_024)))));
    }
}
