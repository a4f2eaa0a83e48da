//! State that a record keeps among its extra fields. A released record cannot get a field, and
//! earlier releases write unknown ones again.

use super::{Extra, Unreadable};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// A part of a record. `src/features/hooks/parts.rs` lists all of them.
pub trait Extension: Serialize + DeserializeOwned + Default + PartialEq {
    /// The name of its field.
    const NAME: &'static str;
    /// The members that identify an item in its lists. An item that changes keeps its unknown
    /// members as long as these stay the same.
    const ITEM_KEYS: &'static [&'static str] = &[];
}

impl Extra {
    /// The default if it is absent.
    pub fn try_part<T: Extension>(&self) -> Result<T, Unreadable> {
        match self.get(T::NAME) {
            Value::Null => Ok(T::default()),
            stored => {
                T::deserialize(stored).map_err(|why| Unreadable(format!("part {}: {why}", T::NAME)))
            }
        }
    }

    /// For a running master, which neither starts nor leads while a part is unreadable.
    pub fn part<T: Extension>(&self) -> T {
        self.try_part().unwrap_or_default()
    }

    /// Keeps the members that this release does not know. Without any, the default is not stored.
    /// An unreadable part stays as it is, so that it is still reported.
    pub fn set_part<T: Extension>(&mut self, part: &T) {
        let Some(old) = self.try_part::<T>().ok().filter(|old| old != part) else { return };
        let encode = |it: &T| serde_json::to_value(it).expect("string keys and finite numbers");
        let mut value = encode(part);
        copy_unknown(self.get(T::NAME), &encode(&old), &mut value, T::ITEM_KEYS);
        if *part == T::default() && value == encode(part) {
            self.remove_part::<T>();
        } else {
            self.keep(T::NAME.to_owned(), value);
        }
    }

    /// Removes its unknown members too.
    pub fn remove_part<T: Extension>(&mut self) {
        if let Some(fields) = &mut self.0 {
            fields.remove(T::NAME);
        }
        self.0.take_if(|fields| fields.is_empty());
    }

    pub fn edit<T: Extension>(&mut self, change: impl FnOnce(&mut T)) {
        let mut part = self.part();
        change(&mut part);
        self.set_part(&part);
    }
}

/// Adds to `new` what `stored` has beyond `known`, which is `stored` as this release writes it.
fn copy_unknown(stored: &Value, known: &Value, new: &mut Value, item_keys: &[&str]) {
    match (stored, known, new) {
        _ if stored == known => {}
        (Value::Object(stored), Value::Object(known), Value::Object(new)) => {
            for (name, value) in stored {
                match (known.get(name), new.get_mut(name)) {
                    (Some(known), Some(new)) => copy_unknown(value, known, new, item_keys),
                    (None, None) => drop(new.insert(name.clone(), value.clone())),
                    _ => {}
                }
            }
        }
        (Value::Array(stored), Value::Array(known), Value::Array(new)) => {
            for (stored, known) in stored.iter().zip(known) {
                let has_key = item_keys.iter().any(|key| !known[key].is_null());
                let is_same = |it: &&mut Value| {
                    *it == known || (has_key && item_keys.iter().all(|key| it[key] == known[key]))
                };
                if let Some(item) = new.iter_mut().find(is_same) {
                    copy_unknown(stored, known, item, item_keys);
                }
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use std::collections::BTreeMap;

    #[derive(Debug, Default, PartialEq, Serialize, serde::Deserialize)]
    #[serde(default)]
    struct Tree {
        id: u8,
        size: u8,
        list: Vec<Tree>,
        map: BTreeMap<String, Tree>,
    }

    impl Extension for Tree {
        const NAME: &'static str = "tree";
        const ITEM_KEYS: &'static [&'static str] = &["id"];
    }

    fn stored(value: Value) -> Extra {
        let mut extra = Extra::default();
        extra.keep("tree".into(), value);
        extra
    }

    #[test]
    fn unknown_members_stay_with_their_owner_at_every_depth() {
        let mut extra = stored(json!({
            "future": 1,
            "list": [{"id": 1, "future": 2}, {"id": 2, "future": 3}],
            "map": {"gone": {"future": 4}, "kept": {"future": 5}},
        }));
        extra.edit(|it: &mut Tree| {
            it.list.remove(0);
            it.list[0].size = 9;
            it.list.push(Tree::default());
            it.map.remove("gone");
        });
        let tree = extra.get("tree");
        let owners = [tree, &tree["list"][0], &tree["list"][1], &tree["map"]["kept"]];
        assert_eq!(json!(owners.map(|it| &it["future"])), json!([1, 3, null, 5]));
        assert_eq!(tree["list"][0]["size"], 9);
        assert!(tree["map"]["gone"].is_null());
    }

    #[test]
    fn a_default_is_stored_only_for_its_unknown_members() {
        for (value, stays) in [(json!({"id": 1}), false), (json!({"id": 1, "future": 1}), true)] {
            let mut extra = stored(value);
            extra.set_part(&Tree::default());
            assert_eq!(extra != Extra::default(), stays);
        }
    }

    #[test]
    fn an_unreadable_part_is_an_error_and_is_not_overwritten() {
        let mut extra = stored(json!({"id": "x"}));
        extra.edit(|it: &mut Tree| it.size = 1);
        assert!(extra.try_part::<Tree>().unwrap_err().0.starts_with("part tree: invalid type"));
    }
}
