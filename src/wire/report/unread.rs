//! The reports of replicas in the heartbeat of a data node, before they are read. Most of them say
//! what they said in the last heartbeat; their fingerprint shows it. Where one would end that says
//! the same is known before, so such a report is not even searched for its end.

use crate::ids::PartitionId;
use crate::opcode::Opcode;
use memchr::memmem::find;
use std::ops::Range;
use xxhash_rust::xxh3::xxh3_64;

/// A task names its node within so many bytes.
const HEAD_BYTES: usize = 1 << 10;
const NODE: &[u8] = br#","OperatorAddr":""#;
const LIST: &[u8] = br#","PartitionReports":["#;
const VOLUME: &[u8] = br#"{"VolName":""#;
const PARTITION: &[u8] = br#","PartitionID":"#;

/// The beginning of a posted heartbeat, written as Go writes it.
pub struct PostedHeartbeat<'a> {
    body: &'a [u8],
    /// The node that answers.
    pub node: &'a str,
    /// Where its reports begin.
    list: usize,
}

/// A posted heartbeat whose reports are found, and not read.
pub struct Unread<'a> {
    body: &'a [u8],
    pub node: &'a str,
    pub reports: Vec<UnreadReport>,
    /// Where they are.
    list: Range<usize>,
}

/// What a data node says of a replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnreadReport {
    pub partition: PartitionId,
    pub text: Fingerprint,
    at: Range<usize>,
}

/// Stands for the text of a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fingerprint {
    bytes: u32,
    hash: u64,
}

impl Fingerprint {
    fn of(text: &[u8]) -> Self {
        // Bodies are shorter.
        Self { bytes: text.len() as u32, hash: xxh3_64(text) }
    }

    /// Where the report ends that begins here, if it is this one.
    fn end(self, body: &[u8], at: usize) -> Option<usize> {
        let end = at + self.bytes as usize;
        (Self::of(body.get(at..end)?) == self).then_some(end)
    }
}

/// The storage node whose heartbeat response this is, by the first bytes of the task as Go writes it.
pub fn heartbeat_sender(body: &[u8]) -> Option<&str> {
    let head = &body[..body.len().min(HEAD_BYTES)];
    let at = find(head, NODE)?;
    let (_, opcode) = std::str::from_utf8(&head[..at]).ok()?.rsplit_once(r#""OpCode":"#)?;
    Opcode(opcode.parse().ok()?).is_storage_heartbeat().then_some(())?;
    let node = at + NODE.len();
    std::str::from_utf8(&head[node..text_end(head, node)?]).ok()
}

impl<'a> PostedHeartbeat<'a> {
    /// `None` for any other body, and for one that another program wrote.
    pub fn of(body: &'a [u8]) -> Option<Self> {
        let list = find(body, LIST)? + LIST.len();
        let node = find(&body[..list], NODE)? + NODE.len();
        let node = std::str::from_utf8(&body[node..text_end(body, node)?]).ok()?;
        Some(Self { body, node, list })
    }

    /// Finds the reports. `last` is what the node said of a replica before.
    pub fn reports(self, last: impl Fn(PartitionId) -> Option<Fingerprint>) -> Option<Unread<'a>> {
        let Self { body, node, list } = self;
        let (mut reports, mut at) = (Vec::new(), list);
        loop {
            let partition = partition(&body[at..])?;
            let last = last(partition);
            let (text, end) = match last.and_then(|last| Some((last, last.end(body, at)?))) {
                Some(same) => same,
                None => {
                    let end = object_end(body, at)?;
                    (Fingerprint::of(&body[at..end]), end)
                }
            };
            reports.push(UnreadReport { partition, text, at: at..end });
            at = end + 1;
            match body.get(end)? {
                b',' => {}
                b']' => return Some(Unread { body, node, reports, list: list..end }),
                _ => return None,
            }
        }
    }
}

impl Unread<'_> {
    /// The body with those reports that are left.
    pub fn rest(&self) -> Vec<u8> {
        let Range { start, end } = self.list;
        let reports: Vec<&[u8]> =
            self.reports.iter().map(|report| &self.body[report.at.clone()]).collect();
        [&self.body[..start], &reports.join(&b','), &self.body[end..]].concat()
    }
}

/// Where the text ends that goes on here. One with an escape is left to the decoder.
fn text_end(body: &[u8], at: usize) -> Option<usize> {
    let end = at + body[at..].iter().position(|byte| matches!(byte, b'"' | b'\\'))?;
    (body[end] == b'"').then_some(end)
}

/// Where the object ends that begins here.
fn object_end(body: &[u8], mut at: usize) -> Option<usize> {
    let mut depth = 0_u32;
    (body.get(at) == Some(&b'{')).then_some(())?;
    loop {
        match body.get(at)? {
            b'"' => at = text_end(body, at + 1)?,
            b'{' | b'[' => depth += 1,
            b'}' | b']' if depth == 1 => return Some(at + 1),
            b'}' | b']' => depth -= 1,
            _ => {}
        }
        at += 1;
    }
}

/// The partition that the report is about which begins here.
fn partition(report: &[u8]) -> Option<PartitionId> {
    let volume = report.strip_prefix(VOLUME)?;
    let id = volume[text_end(volume, 0)? + 1..].strip_prefix(PARTITION)?;
    let end = id.iter().position(|byte| !byte.is_ascii_digit())?;
    std::str::from_utf8(&id[..end]).ok()?.parse().ok().map(PartitionId)
}

#[cfg(test)]
mod tests {
    use super::*;

    const BODY: &str = concat!(
        r#"{"ID":"t","OpCode":96,"OperatorAddr":"a:1","Request":{"x":"},{"},"Response":{"Total":1,"PartitionReports":["#,
        r#"{"VolName":"v]}","PartitionID":7,"Used":1,"LocalPeers":[{"id":1},{"id":2}]},"#,
        r#"{"VolName":"v","PartitionID":8,"Used":1},"#,
        r#"{"VolName":"v","PartitionID":9,"Used":1}],"Status":1}}"#,
    );

    fn unread(body: &str) -> Option<Unread<'_>> {
        PostedHeartbeat::of(body.as_bytes())?.reports(|_| None)
    }

    #[test]
    fn reports_are_found_behind_a_request_that_names_many_volumes() {
        let body = BODY.replace(r#""x""#, &format!("{:?}", "v".repeat(1 << 20)));
        assert_eq!(unread(&body).expect("a heartbeat").reports.len(), 3);
    }

    #[test]
    fn reports_are_found_and_left_out() {
        let left = |gone: &[u64]| {
            let mut unread = unread(BODY).expect("a heartbeat");
            assert_eq!(unread.node, "a:1");
            assert_eq!(unread.reports.iter().map(|r| r.partition.0).collect::<Vec<_>>(), [7, 8, 9]);
            unread.reports.retain(|report| !gone.contains(&report.partition.0));
            String::from_utf8(unread.rest()).expect("text")
        };
        assert_eq!(left(&[]), BODY);
        assert_eq!(left(&[8]), BODY.replace(r#"{"VolName":"v","PartitionID":8,"Used":1},"#, ""));
        assert!(left(&[7, 8, 9]).contains(r#""PartitionReports":[],"Status":1}}"#));
    }

    #[test]
    fn a_fingerprint_changes_with_any_byte() {
        let first = |body: &str| unread(body).expect("a heartbeat").reports.remove(0).text;
        assert_eq!(first(BODY), first(&BODY.replace("\"Status\":1", "\"Status\":2")));
        assert_ne!(first(BODY), first(&BODY.replace("\"id\":2", "\"id\":3")));
    }

    #[test]
    fn what_was_said_before_does_not_change_what_is_found() {
        let last = unread(BODY).expect("a heartbeat").reports;
        let said = |id| last.iter().find(|report| report.partition == id).map(|last| last.text);
        for now in [
            BODY.to_owned(),
            BODY.replace("\"Used\":1", "\"Used\":2"),
            BODY.replace("\"Used\":1", "\"Used\":12345678901234567890"),
            BODY.replace(r#"{"VolName":"v","PartitionID":8,"Used":1},"#, ""),
            BODY.replace(r#""PartitionID":8"#, r#""PartitionID":9"#),
        ] {
            let found = PostedHeartbeat::of(now.as_bytes()).and_then(|posted| posted.reports(said));
            let found = found.expect("a heartbeat").reports;
            assert_eq!(found, unread(&now).expect("a heartbeat").reports, "{now}");
        }
        // It ends where the last one did.
        let cut = &BODY[..BODY.len() - 15];
        assert!(PostedHeartbeat::of(cut.as_bytes()).expect("a heartbeat").reports(said).is_none());
    }

    #[test]
    fn what_go_writes_otherwise_is_left_to_the_decoder() {
        for body in [
            "".to_owned(),
            BODY.replace("\"VolName\":\"v\"", "\"VolName\": \"v\""),
            BODY.replace("\"v]}\"", r#""\"v""#),
            BODY.replace("[{\"VolName", "[ {\"VolName"),
            BODY.replace("PartitionReports", "MetaPartitionReports"),
            BODY[..BODY.len() - 20].to_owned(),
            r#"{"OperatorAddr":"a:1","Response":{"Total":1,"PartitionReports":[]}}"#.to_owned(),
        ] {
            assert!(unread(&body).is_none(), "{body}");
        }
    }
}
