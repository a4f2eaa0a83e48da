//! A backup: the records of a cluster as one file.
//!
//! The file is text, compressed with gzip, so that `zgrep` finds a record. The first line says what
//! it is, each further one has the key and the value of a record, and the last one their number.
//! What a group of masters notes about itself is left out.

use super::State;
use super::tables::Any;
use crate::limits;
use crate::model::key;
use crate::mutants::mutant;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use std::collections::BTreeMap;
use std::io::{Read, Write};

/// What the first line begins with. The number is that of the form.
const KIND: &str = "cfs-master backup 1";
const KIND_OF_ANY_FORM: &str = "cfs-master backup ";
const END: &str = "end";

/// What a backup holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backup {
    /// Name of the cluster.
    pub cluster: String,
    /// When it was made, unix seconds.
    pub made: i64,
    /// The records as they are stored, and the applied index.
    pub pairs: BTreeMap<Vec<u8>, Vec<u8>>,
}

/// Why a file is no backup that can be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoBackup {
    #[error("it is not a cfs-master backup")]
    OtherFile,
    #[error("it was created by a newer cfs-master: use that version or a later one")]
    Newer,
    #[error("it is damaged: {0}")]
    Damaged(String),
}

impl State {
    /// The file with all records. `made`: unix seconds.
    pub fn backup(&self, cluster: &str, made: i64) -> Vec<u8> {
        let file = GzEncoder::new(Vec::new(), Compression::new(limits::backup_compression()));
        let mut lines = Lines { file, records: 0 };
        lines.add([KIND.as_bytes(), made.to_string().as_bytes(), cluster.as_bytes()]);
        lines.record(key::APPLIED.as_bytes(), self.applied.to_string().as_bytes());
        Any::each(&self.contents, |record| {
            let (key, value) = record.pair();
            if !(mutant!("a backup lacks its last ID") && key == "#max_dp_id") {
                lines.record(key.as_bytes(), &value);
            }
        });
        self.raw.iter().for_each(|(key, value)| lines.record(key, value));
        self.unreadable.iter().for_each(|(key, bad)| lines.record(key, &bad.value));
        let records = lines.records.to_string();
        lines.add([END.as_bytes(), records.as_bytes()]);
        lines.file.finish().expect("memory takes what is written")
    }
}

struct Lines {
    file: GzEncoder<Vec<u8>>,
    records: usize,
}

impl Lines {
    fn record(&mut self, key: &[u8], value: &[u8]) {
        self.add([key, value]);
        self.records += 1;
    }

    fn add<const N: usize>(&mut self, fields: [&[u8]; N]) {
        let mut line = fields.map(escaped).join(&b'\t');
        line.push(b'\n');
        self.file.write_all(&line).expect("memory takes what is written");
    }
}

/// Unpacks no more than the beginning of a file that is no backup.
fn unpack(file: &[u8], text: &mut Vec<u8>) -> std::io::Result<usize> {
    let mut unpacked = GzDecoder::new(file).take(KIND_OF_ANY_FORM.len() as u64);
    let begun = unpacked.read_to_end(text)?;
    if text != KIND_OF_ANY_FORM.as_bytes() {
        return Ok(begun);
    }
    unpacked.set_limit(limits::SNAPSHOT_BYTES_MAX as u64);
    unpacked.read_to_end(text)
}

impl Backup {
    /// Reads the file, compressed or not.
    ///
    /// # Errors
    /// It is another file, is not whole, or has a form that this release does not know.
    pub fn read(file: &[u8]) -> Result<Self, NoBackup> {
        let damaged = |what: &str| NoBackup::Damaged(what.to_owned());
        let mut text = Vec::new();
        let plain = file.strip_prefix("\u{feff}".as_bytes()).unwrap_or(file);
        let is_plain = plain.starts_with(KIND_OF_ANY_FORM.as_bytes());
        let read = match is_plain {
            true => Ok(0),
            false => unpack(file, &mut text),
        };
        let text = if is_plain { plain } else { &text };
        let mut lines = text.split(|byte| *byte == b'\n').peekable();
        // An editor has changed every line break, or none.
        let has_returns = lines.peek().is_some_and(|first| first.ends_with(b"\r"));
        let mut lines =
            lines.map(|line| line.strip_suffix(b"\r").filter(|_| has_returns).unwrap_or(line));
        let head: Vec<Vec<u8>> = fields(lines.next().unwrap_or_default()).collect();
        match head.as_slice() {
            [kind, made, cluster] if kind == KIND.as_bytes() => {
                read.map_err(|why| damaged(&why.to_string()))?;
                let number = |text: &[u8]| std::str::from_utf8(text).ok()?.parse().ok();
                let made = number(made).ok_or_else(|| damaged("invalid first line"))?;
                let cluster = String::from_utf8_lossy(cluster).into_owned();
                let (mut pairs, mut records) = (BTreeMap::new(), 0);
                for line in lines {
                    let mut fields = fields(line);
                    match (fields.next(), fields.next()) {
                        (Some(end), Some(all)) if end == END.as_bytes() => {
                            return match number(&all) == Some(records) {
                                true => Ok(Self { cluster, made, pairs }),
                                false => Err(damaged("records are missing")),
                            };
                        }
                        (Some(key), Some(value)) => pairs.insert(key, value),
                        _ => return Err(damaged("a line has no value")),
                    };
                    records += 1;
                }
                Err(damaged("the end marker is missing"))
            }
            [kind, ..] if kind.starts_with(KIND_OF_ANY_FORM.as_bytes()) => Err(NoBackup::Newer),
            _ => Err(NoBackup::OtherFile),
        }
    }
}

/// Tabs and line breaks separate fields and lines, so a field has none.
fn escaped(field: &[u8]) -> Vec<u8> {
    let mut text = Vec::with_capacity(field.len() + field.len() / 16);
    for byte in field {
        match byte {
            b'\\' => text.extend(br"\\"),
            b'\t' => text.extend(br"\t"),
            b'\n' => text.extend(br"\n"),
            byte => text.push(*byte),
        }
    }
    text
}

fn fields(line: &[u8]) -> impl Iterator<Item = Vec<u8>> + '_ {
    line.split(|byte| *byte == b'\t').map(|field| {
        let (mut plain, mut bytes) = (Vec::with_capacity(field.len()), field.iter());
        while let Some(byte) = bytes.next() {
            plain.push(match byte {
                b'\\' => match bytes.next() {
                    Some(b't') => b'\t',
                    Some(b'n') => b'\n',
                    _ => b'\\',
                },
                byte => *byte,
            });
        }
        plain
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn state(pairs: &BTreeMap<Vec<u8>, Vec<u8>>) -> State {
        State::from_pairs(pairs.clone()).unwrap()
    }

    fn pairs() -> BTreeMap<Vec<u8>, Vec<u8>> {
        let text = [
            ("applied", "7"),
            ("#c#a\tb", "{\"Name\":\"a\\tb\"}"),
            ("#max_common_id", "3"),
            ("#new#\n", "a\\b\n\t\\"),
            ("#vol#3", "{\"Id\":3,\"Na"),
        ];
        text.into_iter().map(|(key, value)| (key.into(), value.into())).collect()
    }

    #[test]
    fn only_the_beginning_of_another_file_is_unpacked() {
        let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        std::io::Write::write_all(&mut packed, &[0; 1 << 20]).unwrap();
        let (file, mut text) = (packed.finish().unwrap(), Vec::new());
        assert_eq!(unpack(&file, &mut text).unwrap(), KIND_OF_ANY_FORM.len());
        assert!(matches!(Backup::read(&file), Err(NoBackup::OtherFile)));
    }

    #[test]
    fn a_backup_has_every_record_also_those_that_nothing_can_read() {
        let state = state(&pairs());
        let backup = Backup::read(&state.backup("a\tb", 5)).unwrap();
        assert_eq!((backup.cluster.as_str(), backup.made), ("a\tb", 5));
        assert!(backup.pairs.keys().eq(pairs().keys()));
        // A record that can be read is encoded again, with all its fields.
        for kept in ["applied", "#max_common_id", "#new#\n", "#vol#3"] {
            assert_eq!(backup.pairs[kept.as_bytes()], pairs()[kept.as_bytes()], "{kept}");
        }
    }

    #[test]
    fn a_file_that_is_not_whole_is_refused() {
        let file = state(&pairs()).backup("c", 5);
        assert_eq!(Backup::read(b"{}"), Err(NoBackup::OtherFile));
        for end in [file.len() / 2, file.len() - 1] {
            let refused = Backup::read(&file[..end]).unwrap_err();
            assert!(matches!(refused, NoBackup::Damaged(_) | NoBackup::OtherFile), "{refused}");
        }
        let of = |text: &str| {
            let mut file = GzEncoder::new(Vec::new(), Compression::fast());
            file.write_all(text.as_bytes()).unwrap();
            Backup::read(&file.finish().unwrap()).unwrap_err()
        };
        assert_eq!(of("cfs-master backup 2\t5\n"), NoBackup::Newer);
        assert!(of("cfs-master backup 1\t5\tc\napplied\t7\n").to_string().contains("value"));
        let cut = of("cfs-master backup 1\t5\tc\napplied\t7\nend\t2\n");
        assert!(cut.to_string().contains("records are missing"), "{cut}");
    }

    proptest! {
        #[test]
        fn fields_come_back_as_they_were(all in proptest::collection::vec(any::<Vec<u8>>(), 1..4)) {
            let line = all.iter().map(|field| escaped(field)).collect::<Vec<_>>().join(&b'\t');
            prop_assert!(!line.contains(&b'\n'));
            prop_assert_eq!(fields(&line).collect::<Vec<_>>(), all);
        }

        #[test]
        fn any_file_is_read_or_refused(file in any::<Vec<u8>>()) {
            let _ = Backup::read(&file);
        }
    }
}
