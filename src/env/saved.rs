//! Text files as editors and shells save them.

/// The text without a byte order mark, also from UTF-16, which PowerShell writes. `None`: it is no text.
pub fn text(bytes: &[u8]) -> Option<String> {
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    // Files that were joined have a mark each.
    (!is_malformed).then(|| text.replace('\u{feff}', ""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_and_utf_16_are_read() {
        let wide: Vec<u8> = "\u{feff}a\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(text(&wide).unwrap(), "a\r\n");
        assert_eq!(text("\u{feff}a\n\u{feff}b".as_bytes()).unwrap(), "a\nb");
        assert_eq!(text(&[0x30, 0x82, 0xff]), None);
    }
}
