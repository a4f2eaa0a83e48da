//! B3: a backup from any moment has exactly the records of its index, and can be restored and exported.

use super::{Violation, contents};
use crate::checks::Invariant;
use cfs_master::env::storage::Pair;
use cfs_master::model::key;
use cfs_master::offline::import;
use cfs_master::offline::restore::{self, Pairs};

/// `store`: that of the master, which may have applied more entries since.
pub fn check(backup: &Pairs, mut store: Vec<Pair>) -> Result<(), Violation> {
    super::ran("backups");
    let wrong = |text: String| Violation::new(Invariant::B3, text);
    store.retain(|(key, _)| !key::is_note(key));
    if store.iter().any(|(key, at)| key == key::APPLIED.as_bytes() && backup.get(key) == Some(at)) {
        contents::check(("a backup", "its store"), &Vec::from_iter(backup.clone()), &store)
            .map_err(|it| wrong(it.text))?;
    }
    for (command, records) in
        [("restore", restore::restored(backup, 0)), ("export", restore::for_go(backup))]
    {
        let found = records.and_then(|it| import::examine(&it, "sim"));
        let found = found.map_err(|why| wrong(format!("{command} fails: {why}")))?;
        if !found.unknown.is_empty() || !found.unreadable.is_empty() {
            return Err(wrong(format!("{command} writes bad records: {found}")));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_has_the_records_of_its_index() {
        let store =
            |index: &str| vec![("#max_dp_id".into(), "3".into()), ("applied".into(), index.into())];
        let backup = Pairs::from([("applied".into(), "7".into())]);
        assert!(check(&backup, store("8")).is_ok());
        assert!(check(&backup, store("7")).is_err());
    }
}
