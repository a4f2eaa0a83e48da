//! Multiplies the data partitions in the stores of stopped masters: much faster than creating them.

use crate::cluster::MASTERS;
use crate::stores::Stores;
use cfs_master::env::{Batch, Durability, tokio::production};
use cfs_master::ids::PartitionId;
use cfs_master::model::{Counter, CounterValue, DataPartition, Record, key};
use cfs_master::state::State;
use std::error::Error;

/// Each data partition gets `factor - 1` copies with new ids, in the same volume and on the same nodes.
pub async fn multiply(stores: &Stores, factor: u64) -> Result<(), Box<dyn Error>> {
    let (state, counter) = (stores.state()?, Counter::DataPartition);
    let last = state.counter(counter);
    for master in 1..=MASTERS {
        let store = production().storage.open(&stores.of_master(master)).await?;
        for volume in state.volumes.keys() {
            let mut batch = Batch::default();
            for original in state.data_partitions_of_volume(*volume) {
                for n in 1..factor {
                    let partition_id = PartitionId(original.partition_id.0 + n * last);
                    let copy = DataPartition { partition_id, ..DataPartition::clone(original) };
                    put(&mut batch, &state, &copy);
                }
            }
            store.write(batch, Durability::Buffered).await?;
        }
        let mut batch = Batch::default();
        put(&mut batch, &state, &CounterValue { counter, last: last * factor });
        // The master writes a new checksum with its next entry.
        batch.delete(key::SEAL);
        store.write(batch, Durability::Synced).await?;
    }
    Ok(())
}

fn put(batch: &mut Batch, state: &State, record: &impl Record) {
    batch.put(record.key(), record.encode());
    batch.put(key::revision_key(&record.key()), state.applied.to_string());
}
