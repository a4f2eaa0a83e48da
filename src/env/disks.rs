//! Finds disks that hang. Such a disk returns no error: its writes just do not end.

use super::storage::Pair;
use super::{Batch, BoxFuture, Durability, Env, Mono, Store, StoreError, View};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

/// The directories that this master writes to.
#[derive(Clone, Default)]
pub struct Disks(Arc<Mutex<Vec<Disk>>>);

struct Disk {
    name: String,
    writes: Writes,
}

/// Writes under way by number, with the time at which each began.
type Writes = Arc<Mutex<BTreeMap<u64, Mono>>>;

/// A disk that has not answered for some time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hanging {
    pub name: String,
    pub since: Duration,
}

impl fmt::Display for Hanging {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a write to {} has been stalled for {} s", self.name, self.since.as_secs())
    }
}

impl Disks {
    /// Times all writes of `store`. `name`, for messages: configuration key and directory.
    pub fn watch(&self, env: &Env, name: String, store: Arc<dyn Store>) -> Arc<dyn Store> {
        let writes = Writes::default();
        self.0.lock().push(Disk { name, writes: writes.clone() });
        Arc::new(Watched { env: env.clone(), store, writes })
    }

    /// The disk whose oldest write has waited longest, if for longer than `than`.
    pub fn hanging(&self, now: Mono, than: Duration) -> Option<Hanging> {
        let disks = self.0.lock();
        let waits = disks.iter().filter_map(|disk| {
            let first = disk.writes.lock().first_key_value().map(|(_, began)| *began)?;
            Some((now.since(first), &disk.name))
        });
        waits
            .max()
            .filter(|(since, _)| *since > than)
            .map(|(since, name)| Hanging { name: name.clone(), since })
    }
}

struct Watched {
    env: Env,
    store: Arc<dyn Store>,
    writes: Writes,
}

/// A write under way. It is removed when its future ends or is dropped.
struct Write {
    writes: Writes,
    number: u64,
}

impl Drop for Write {
    fn drop(&mut self) {
        self.writes.lock().remove(&self.number);
    }
}

impl Watched {
    fn begin(&self) -> Write {
        let mut writes = self.writes.lock();
        let number = writes.last_key_value().map_or(0, |(last, _)| last + 1);
        writes.insert(number, self.env.now());
        Write { writes: self.writes.clone(), number }
    }
}

impl View for Watched {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.store.get(key)
    }

    fn scan(&self, from: Bound<&[u8]>, to: &[u8], limit: usize) -> Result<Vec<Pair>, StoreError> {
        self.store.scan(from, to, limit)
    }
}

impl Store for Watched {
    fn write(&self, batch: Batch, durability: Durability) -> BoxFuture<'_, Result<(), StoreError>> {
        // The store takes writes in the order of the calls, and may block in the call.
        let (under_way, write) = (self.begin(), self.store.write(batch, durability));
        Box::pin(async move {
            let _under_way = under_way;
            write.await
        })
    }

    fn view(&self) -> Arc<dyn View> {
        self.store.view()
    }

    /// Not timed: replacing the whole contents may take long.
    fn install(&self, pairs: Vec<Pair>) -> BoxFuture<'_, Result<(), StoreError>> {
        self.store.install(pairs)
    }
}
