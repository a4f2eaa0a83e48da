//! Records and backups.

use cfs_master::state::{Backup, State};
use cfs_master::wire::gzip::gzip;
use std::collections::BTreeMap;

/// A backup, which is read alike with and without compression, and not at all when cut short.
pub fn backup(input: &[u8]) {
    let Ok(backup) = Backup::read(input) else { return };
    if input.starts_with(b"cfs-master") {
        let file = gzip(input);
        assert_eq!(Backup::read(&file).as_ref(), Ok(&backup));
        assert!(Backup::read(&file[..crc32fast::hash(input) as usize % file.len()]).is_err());
    }
    if let Ok(state) = State::from_pairs(backup.pairs) {
        survives_a_backup(&state);
    }
}

/// A key, a tab and a value on each line. Both ways to load them give one state, which survives a backup.
pub fn records(input: &[u8]) {
    let pair = |line: &[u8]| {
        let tab = line.iter().position(|it| *it == b'\t')?;
        Some((line[..tab].to_vec(), line[tab + 1..].to_vec()))
    };
    let pairs = BTreeMap::from_iter(input.split(|it| *it == b'\n').filter_map(pair));
    let mut slow = State::new();
    let (fast, loaded) = (State::from_pairs(pairs.clone()), slow.load_more(pairs));
    assert_eq!(fast.is_ok(), loaded.is_ok());
    let Ok(fast) = fast else { return };
    assert_eq!((fast.recount(), slow.recount()), (Ok(()), Ok(())));
    assert_eq!((fast.digest, backed_up(&fast)), (slow.digest, backed_up(&slow)));
    survives_a_backup(&fast);
}

fn backed_up(state: &State) -> BTreeMap<Vec<u8>, Vec<u8>> {
    Backup::read(&state.backup("fuzz", 0)).expect("our own backup").pairs
}

fn survives_a_backup(state: &State) {
    let pairs = backed_up(state);
    let restored = State::from_pairs(pairs.clone()).expect("our own records");
    assert!(restored.unreadable.len() <= state.unreadable.len(), "{:?}", restored.unreadable);
    let shown = |(key, value): (Vec<u8>, Vec<u8>)| {
        format!("{} {}", key.escape_ascii(), value.escape_ascii())
    };
    let [before, after] =
        [pairs, backed_up(&restored)].map(|it| Vec::from_iter(it.into_iter().map(shown)));
    assert_eq!(before, after);
}
