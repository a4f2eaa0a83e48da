//! Dates in the form `2006-01-02 15:04:05`, read and written, and times in JSON, with the texts of
//! Go's errors.

use super::GoTime;
use time::{Date, Month, OffsetDateTime, PrimitiveDateTime, Time};

const LAYOUT: &str = "2006-01-02 15:04:05";
const JSON_LAYOUT: &str = "\"2006-01-02T15:04:05Z07:00\"";

/// Unix seconds of a date in UTC. A fraction of the second is read and dropped.
///
/// # Errors
/// Go's text, with the part that could not be read.
pub fn parse_date_time(text: &str) -> Result<i64, String> {
    let (fields, rest) = fields(text, text, LAYOUT, " ")?;
    if !rest.is_empty() {
        return Err(format!("parsing time {}: extra text: {}", quote(text), quote(rest)));
    }
    Ok(moment(text, fields)?.assume_utc().unix_timestamp())
}

/// A time in JSON: RFC 3339 in quotes; `raw` is the value as it stands in the body.
///
/// # Errors
/// Go's text, with the part that could not be read.
pub fn parse_json_time(raw: &str) -> Result<GoTime, String> {
    let inner = raw.strip_prefix('"').ok_or_else(|| cannot_parse(raw, JSON_LAYOUT, raw, "\""))?;
    let (fields, rest) = fields(raw, inner, JSON_LAYOUT, "T")?;
    moment(raw, fields)?;
    GoTime::parse(inner.strip_suffix('"').unwrap_or(inner))
        .map_err(|_| cannot_parse(raw, JSON_LAYOUT, rest, "Z07:00"))
}

fn cannot_parse(text: &str, layout: &str, rest: &str, element: &str) -> String {
    format!(
        "parsing time {} as {}: cannot parse {} as {}",
        quote(text),
        quote(layout),
        quote(rest),
        quote(element)
    )
}

/// Quotes a text as Go's errors about times do: control and non-ASCII bytes in hexadecimal.
fn quote(text: &str) -> String {
    let mut quoted = String::from('"');
    for byte in text.bytes() {
        match byte {
            b'"' | b'\\' => quoted.extend(['\\', char::from(byte)]),
            b' '..=0x7f => quoted.push(char::from(byte)),
            _ => quoted.push_str(&format!("\\x{byte:02x}")),
        }
    }
    quoted.push('"');
    quoted
}

/// Removes the literal between two elements. A space matches any number of them, at the end none.
fn after<'a>(rest: &'a str, literal: &str) -> Option<&'a str> {
    match literal {
        " " => (rest.is_empty() || rest.starts_with(' ')).then(|| rest.trim_start_matches(' ')),
        _ => rest.strip_prefix(literal),
    }
}

fn out_of_range(text: &str, what: &str) -> String {
    format!("parsing time {}: {what} out of range", quote(text))
}

/// Reads year to second from `rest`, a part of `text`. The month's days are not checked here.
fn fields<'a>(
    text: &str,
    mut rest: &'a str,
    layout: &str,
    before_hour: &str,
) -> Result<([u16; 6], &'a str), String> {
    // Element of the layout, fewest and most digits, range, name, and the literal after it.
    let elements = [
        ("2006", 4, 4, 0..=9999, "year", "-"),
        ("01", 2, 2, 1..=12, "month", "-"),
        ("02", 2, 2, 0..=99, "day", before_hour),
        ("15", 1, 2, 0..=23, "hour", ":"),
        ("04", 2, 2, 0..=59, "minute", ":"),
        ("05", 2, 2, 0..=59, "second", ""),
    ];
    let mut found = [0_u16; 6];
    for (slot, (element, least, most, values, what, literal)) in found.iter_mut().zip(elements) {
        let digits = rest.bytes().take(most).take_while(u8::is_ascii_digit).count();
        if digits < least {
            // Go removes the four characters of a year before it finds that they are no number.
            let shown =
                if what == "year" && digits > 0 { rest.get(most..).unwrap_or(rest) } else { rest };
            return Err(cannot_parse(text, layout, shown, element));
        }
        *slot = rest[..digits].parse().map_err(|_| cannot_parse(text, layout, rest, element))?;
        if !values.contains(slot) {
            return Err(out_of_range(text, what));
        }
        rest = after(&rest[digits..], literal)
            .ok_or_else(|| cannot_parse(text, layout, &rest[digits..], literal))?;
    }
    let fraction = rest
        .strip_prefix(['.', ','])
        .filter(|digits| digits.starts_with(|c: char| c.is_ascii_digit()));
    let rest =
        fraction.map_or(rest, |digits| digits.trim_start_matches(|c: char| c.is_ascii_digit()));
    Ok((found, rest))
}

fn moment(
    text: &str,
    [year, month, day, hour, minute, second]: [u16; 6],
) -> Result<PrimitiveDateTime, String> {
    let time = Time::from_hms(hour as u8, minute as u8, second as u8)
        .map_err(|_| out_of_range(text, "second"))?;
    let month = Month::try_from(month as u8).map_err(|_| out_of_range(text, "month"))?;
    let date = Date::from_calendar_date(i32::from(year), month, day as u8)
        .map_err(|_| out_of_range(text, "day"))?;
    Ok(PrimitiveDateTime::new(date, time))
}

/// `2006-01-02 15:04:05` in UTC; the zero time for a moment that has no date.
pub fn date_time(unix_seconds: i64) -> String {
    let Ok(t) = OffsetDateTime::from_unix_timestamp(unix_seconds) else {
        return ZERO_DATE_TIME.into();
    };
    format!(
        "{:04}-{:02}-{:02} {:02}:{:02}:{:02}",
        t.year(),
        u8::from(t.month()),
        t.day(),
        t.hour(),
        t.minute(),
        t.second()
    )
}

/// The zero time in the form of [`date_time`].
pub const ZERO_DATE_TIME: &str = "0001-01-01 00:00:00";

/// `time.Time` with `String()`: `2006-01-02 15:04:05 +0000 UTC`.
pub fn time_text(unix_seconds: i64) -> String {
    format!("{} +0000 UTC", date_time(unix_seconds))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> Result<i64, String> {
        parse_date_time(text)
    }

    #[test]
    fn dates_are_read_in_utc() {
        assert_eq!(at("2024-05-06 07:08:09"), Ok(1_714_979_289));
        assert_eq!(at("1970-01-01   1:00:00.999"), Ok(3600));
    }

    #[test]
    fn errors_have_gos_texts() {
        for (text, why) in [
            ("bad", r#" as "2006-01-02 15:04:05": cannot parse "bad" as "2006""#),
            ("2024x", r#" as "2006-01-02 15:04:05": cannot parse "x" as "-""#),
            (
                "24-01-01 00:00:00",
                r#" as "2006-01-02 15:04:05": cannot parse "1-01 00:00:00" as "2006""#,
            ),
            (
                "2024-1-01 00:00:00",
                r#" as "2006-01-02 15:04:05": cannot parse "1-01 00:00:00" as "01""#,
            ),
            ("2024-01-01", r#" as "2006-01-02 15:04:05": cannot parse "" as "15""#),
            (
                "2024-01-01T00:00:00",
                r#" as "2006-01-02 15:04:05": cannot parse "T00:00:00" as " ""#,
            ),
            ("2024-13-01 25:00:00", ": month out of range"),
            ("2024-01-01 24:00:00", ": hour out of range"),
            ("2024-02-30 00:00:00", ": day out of range"),
            ("2024-02-30 00:00:00Z", r#": extra text: "Z""#),
        ] {
            assert_eq!(at(text).unwrap_err(), format!("parsing time {text:?}{why}"));
        }
        assert!(at("\né").unwrap_err().starts_with(r#"parsing time "\x0a\xc3\xa9" as"#));
    }

    #[test]
    fn times_in_json() {
        assert_eq!(
            parse_json_time(r#""2030-01-01T01:00:00+01:00""#).unwrap().unix_secs(),
            1_893_456_000
        );
        assert_eq!(
            parse_json_time(r#""tomorrow""#).unwrap_err(),
            r#"parsing time "\"tomorrow\"" as "\"2006-01-02T15:04:05Z07:00\"": cannot parse "tomorrow\"" as "2006""#
        );
        assert!(
            parse_json_time(r#""2030-01-01T01:00:00""#)
                .unwrap_err()
                .ends_with(r#"cannot parse "\"" as "Z07:00""#)
        );
        assert!(parse_json_time("\"é\"").is_err());
        assert!(parse_json_time("5").unwrap_err().ends_with(r#"cannot parse "5" as "\"""#));
    }

    #[test]
    fn dates_are_in_utc() {
        assert_eq!(date_time(0), "1970-01-01 00:00:00");
        assert_eq!(time_text(0), "1970-01-01 00:00:00 +0000 UTC");
        assert_eq!(date_time(-62_135_596_800), ZERO_DATE_TIME);
    }
}
