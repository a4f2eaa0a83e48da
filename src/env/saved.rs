//! Text files as editors and shells save them.

/// The text without a byte order mark, also from UTF-16, which PowerShell writes. `None`: it is no text.
pub fn text(bytes: &[u8]) -> Option<String> {
    let wide = |rest: &[u8], unit: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = rest.as_chunks().0.iter().copied().map(unit).collect();
        String::from_utf16(&units).ok()
    };
    let text = match bytes {
        [0xff, 0xfe, rest @ ..] => wide(rest, u16::from_le_bytes)?,
        [0xfe, 0xff, rest @ ..] => wide(rest, u16::from_be_bytes)?,
        _ => String::from_utf8(bytes.to_vec()).ok()?,
    };
    // Files that were joined have a mark each.
    Some(text.replace('\u{feff}', ""))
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
