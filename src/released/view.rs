//! Response bodies, and the released views that take the features' memory.

use crate::features::memory::Memory;
use crate::plan::cluster::Cluster;
pub use crate::views::*;

impl cluster::ClusterView {
    /// The whole cluster. Use by storage class is summed over all volumes only when `classes` asks for it.
    pub fn of(
        cluster: &Cluster<'_>,
        features: &Memory,
        about: &cluster::About<'_>,
        classes: bool,
    ) -> Self {
        Self::with(cluster, features.flash_nodes(cluster), about, classes)
    }
}

/// The page of `/metrics`.
pub mod metrics {
    use super::{Cluster, Memory};
    use crate::ids::PartitionId;
    use crate::plan::meta_contents::Differences;
    use crate::plan::statistics::Statistics;
    pub use crate::views::metrics::*;
    use crate::wire::prometheus::Page;
    use std::collections::BTreeMap;

    /// What the gauges of a leader are made from.
    pub struct Known<'a> {
        pub cluster: Cluster<'a>,
        pub statistics: &'a Statistics,
        pub features: &'a Memory,
        /// Meta partitions whose replicas differ.
        pub unlike: &'a BTreeMap<PartitionId, Differences>,
    }

    /// Puts everything that a leader exposes onto the page. `silent`: addresses of masters that it does not hear.
    pub fn leader(page: &mut Page, known: &Known<'_>, silent: &[String]) {
        of_cluster(page, &known.cluster, known.statistics, known.unlike);
        known.features.gauges(page, &known.cluster);
        of_leader(page, &known.cluster, silent);
    }
}
