//! Puts state, reports, settings and time together for decisions and views.

use super::Master;
use crate::config::Config;
use crate::master::nodes::heartbeat::different_ports;
use crate::plan::cluster::reports::Reports;
use crate::plan::cluster::settings::Rules;
use crate::plan::cluster::{Cluster, Moment};
use crate::state::State;
use std::sync::Arc;

impl Master {
    pub fn moment(&self) -> Moment {
        self.moment_with(self.state())
    }

    /// This moment, with a state that is not the newest.
    pub fn moment_of(&self, state: &State) -> Moment {
        self.moment_with(Arc::new(state.clone()))
    }

    fn moment_with(&self, state: Arc<State>) -> Moment {
        let rules = self.rules_of(&state);
        Moment { state, rules, now: self.env.now().0, wall_secs: self.env.wall().secs() }
    }

    /// The cluster with a state that is not the newest, such as a transaction's.
    pub fn view_of<'a>(
        &self,
        state: &'a State,
        rules: &'a Rules,
        reports: &'a Reports,
    ) -> Cluster<'a> {
        Cluster { state, reports, rules, now: self.env.now().0, wall_secs: self.env.wall().secs() }
    }

    /// The settings in force: those of the cluster record, else those of the configuration.
    pub fn rules_of(&self, state: &State) -> Rules {
        let rules =
            Rules { different_ports: different_ports(self, state), ..of_config(&self.config) };
        match &state.cluster {
            Some(cluster) => rules.with_cluster(cluster),
            None => rules,
        }
    }
}

fn of_config(c: &Config) -> Rules {
    Rules {
        node_set_capacity: c.node_set_cap,
        meta_node_reserved: c.meta_node_reserved_mem,
        fault_domain: c.fault_domain,
        fault_domain_zones: c.fault_domain_zones,
        build_groups_as_possible: c.fault_domain_build_as_possible,
        auto_create: !c.disable_auto_create,
        several_replicas_per_machine: c.allow_multiple_replicas_on_same_machine,
        missing_data_replica_after: c.missing_data_partition_interval,
        data_leader_lost_after: c.data_partition_no_leader_interval,
        meta_leader_lost_after: c.meta_partition_no_leader_interval,
        has_blobstore: !c.blobstore_addr.is_empty() && !c.blobstore_service_path.is_empty(),
        ..Rules::default()
    }
}
