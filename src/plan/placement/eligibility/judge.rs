//! Applies the rules to one node.

use super::{Chooser, NewReplica, OF_NODES, OF_REPLICAS, Site};
use crate::cluster::Cluster;
use crate::wire::reply::ApiError;

/// What follows if a node breaks a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Force {
    Waived,
    /// Other nodes are preferred.
    LastResort,
    Binding,
}

pub struct Rule {
    pub(super) is_broken: fn(&Case<'_>) -> bool,
    pub(super) force: fn(&Case<'_>) -> Force,
    /// For operators. Called only if the rule is broken.
    pub(super) text: fn(&Case<'_>) -> ApiError,
}

/// May this node take this replica?
#[derive(Clone, Copy)]
pub struct Case<'a> {
    pub cluster: &'a Cluster<'a>,
    pub node: &'a Site<'a>,
    pub replica: &'a NewReplica<'a>,
}

/// Forces that a search sets for one of its passes.
pub type Overrides<'a> = &'a [(&'static Rule, Force)];

impl Case<'_> {
    /// The strongest force of the rules that the node breaks.
    pub fn verdict(&self, overrides: Overrides<'_>) -> Force {
        let mut worst = Force::Waived;
        for rule in OF_NODES.iter().chain(OF_REPLICAS) {
            let set = overrides.iter().find(|it| std::ptr::eq(it.0, *rule)).map(|it| it.1);
            worst = worst.max(self.judge(rule, set));
            if worst == Force::Binding {
                break;
            }
        }
        worst
    }

    /// None of these rules excludes the node.
    pub fn passes(&self, rules: &[&Rule]) -> bool {
        rules.iter().all(|rule| self.judge(rule, None) < Force::Binding)
    }

    /// The force of one rule; waived if the node keeps it.
    pub fn force_of(&self, rule: &Rule) -> Force {
        self.judge(rule, None)
    }

    fn judge(&self, rule: &Rule, set: Option<Force>) -> Force {
        match set != Some(Force::Waived) && (rule.is_broken)(self) {
            true => set.unwrap_or_else(|| (rule.force)(self)),
            false => Force::Waived,
        }
    }

    /// # Errors
    /// The first of these rules that excludes the node.
    pub fn require(&self, rules: &[&Rule]) -> Result<(), ApiError> {
        let broken = rules.iter().find(|rule| self.force_of(rule) == Force::Binding);
        broken.map_or(Ok(()), |rule| Err((rule.text)(self)))
    }

    /// # Errors
    /// The first rule that excludes the node.
    pub fn check(&self) -> Result<(), ApiError> {
        self.require(OF_NODES).map_err(|why| {
            ApiError::internal(format!("{} cannot take a replica: {why}", self.node.addr))
        })?;
        self.require(OF_REPLICAS)
    }

    /// Why the node takes no replicas, or only as a last resort. Its liveness is left out.
    pub fn objections(&self) -> Vec<String> {
        let rules = OF_NODES.iter().filter(|rule| !std::ptr::eq(**rule, &super::LIVENESS));
        let broken = rules.chain(OF_REPLICAS).filter(|rule| self.force_of(rule) > Force::Waived);
        broken.map(|rule| (rule.text)(self).to_string()).collect()
    }
}

impl Site<'_> {
    /// It has reported to this leader, and no rule of nodes keeps a drain from choosing it.
    pub fn takes_replicas(&self, cluster: &Cluster<'_>) -> bool {
        let any = NewReplica { chooser: Chooser::Drain, ..NewReplica::default() };
        any.on(cluster, self).passes(OF_NODES)
    }
}

impl NewReplica<'_> {
    pub fn on<'a>(&'a self, cluster: &'a Cluster<'a>, node: &'a Site<'a>) -> Case<'a> {
        Case { cluster, node, replica: self }
    }
}
