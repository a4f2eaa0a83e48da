//! Values as people type them. Our own routes and all commands read them here; v3.5.3's routes keep Go's forms.
//!
//! An error says what was expected.

use std::time::Duration;

/// `90s`, `1h30m`, `2d`, `1 week`. Case does not matter, so `10M` is ten minutes.
pub fn duration(text: &str) -> Result<Duration, &'static str> {
    let text = text.trim().to_lowercase();
    let nanos = crate::go::duration::parse(&text).and_then(|it| u64::try_from(it).ok());
    let parsed = nanos.map(Duration::from_nanos).or_else(|| humantime::parse_duration(&text).ok());
    parsed.ok_or("a duration with a unit, such as 40m, 4h or 2d")
}

/// Bytes, from `500G`, `1.5 TiB` or `2tb`. Units are binary, as everywhere in CubeFS. A bare number counts `unit`s.
pub fn size(text: &str, unit: u64) -> Result<u64, &'static str> {
    let reader = parse_size::Config::new().with_binary().with_default_factor(unit);
    reader.parse_size(text.trim()).map_err(|_| "a size, such as 500G or 1.5TiB")
}

/// Items between commas.
pub fn list(text: &str) -> impl Iterator<Item = &str> + Clone {
    text.split(',').map(str::trim).filter(|it| !it.is_empty())
}

pub fn keyword(text: &str) -> String {
    text.trim().to_lowercase()
}

pub fn switch(text: &str) -> Result<bool, &'static str> {
    match keyword(text).as_str() {
        "true" | "on" | "yes" => Ok(true),
        "false" | "off" | "no" => Ok(false),
        _ => Err("true or false"),
    }
}

/// `HOST` or `HOST:PORT`, also from a URL.
pub fn address(text: &str) -> &str {
    text.trim().rsplit("://").next().unwrap_or_default().trim_end_matches('/')
}

/// What an item of a list of nodes names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Selector<'a> {
    /// `HOST`, `HOST:PORT`, or either after `node=`.
    Node(&'a str),
    /// `rack=NAME` or `rack=ZONE/NAME`.
    Rack { zone: Option<&'a str>, name: &'a str },
    /// `zone=NAME`.
    Zone(&'a str),
}

impl<'a> Selector<'a> {
    pub fn of(text: &'a str) -> Self {
        let Some((key, name)) = text.split_once('=') else { return Self::Node(text) };
        match (keyword(key).as_str(), name.trim()) {
            ("node", addr) => Self::Node(addr),
            ("zone", zone) => Self::Zone(zone),
            ("rack", rack) => match rack.split_once('/') {
                Some((zone, name)) => Self::Rack { zone: Some(zone), name },
                None => Self::Rack { zone: None, name: rack },
            },
            _ => Self::Node(text),
        }
    }
}

/// The one node that `text` has matched.
pub fn only_node(text: &str, mut matched: Vec<String>) -> Result<String, String> {
    match matched.len() {
        0 => Err(format!("no node has the address {text:?}; see cfs-master ctl node list")),
        1 => Ok(matched.remove(0)),
        _ => Err(format!("{text} has several nodes; specify one of {}", matched.join(", "))),
    }
}

/// `HOST:PORT`, or `HOST` for all nodes on that machine.
pub struct Pattern {
    pub(crate) typed: String,
    pub(crate) resolved: String,
    pub(crate) is_machine: bool,
}

pub(crate) fn host_of(addr: &str) -> &str {
    addr.rsplit_once(':').map_or("", |(host, _)| host).trim_matches(['[', ']'])
}

impl Pattern {
    pub fn unresolved(text: &str) -> Self {
        let addr = address(text);
        let bare = addr.trim_matches(['[', ']']);
        let is_machine = bare.parse::<std::net::IpAddr>().is_ok() || !addr.contains(':');
        let typed = if is_machine { bare } else { addr };
        Self { typed: typed.to_owned(), resolved: typed.to_owned(), is_machine }
    }

    pub fn matches(&self, addr: &str) -> bool {
        let part = if self.is_machine { host_of(addr) } else { addr };
        part == self.resolved || part.eq_ignore_ascii_case(&self.typed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn case_and_blanks_do_not_matter_and_nothing_is_guessed() {
        assert_eq!(
            ["10M", " 10m ", "600S", "10 minutes"].map(duration),
            [Ok(Duration::from_secs(600)); 4]
        );
        assert!(["", "10", "-1h", "1x"].iter().all(|it| duration(it).is_err()));
        assert_eq!(["2T", "2tb", "2 TiB", "2048"].map(|it| size(it, 1 << 30)), [Ok(2 << 40); 4]);
        assert!(["", "-1", "G", "1,5G", "99999999P"].iter().all(|it| size(it, 1).is_err()));
        assert!(list(" z1, z2,").eq(["z1", "z2"]));
    }
}
