//! Whether clients can do without a replica. A condemned or suspected one is hidden from them, and its partition takes
//! no appends until it is replaced.

use super::Examiner;
use crate::model::PastMove;
use crate::plan::cluster::capability::MOVES;
use crate::plan::integrity::copies::ended_within;

/// Nodes have copied by then what a restored backup has missed. Extents that it lacks later were deleted.
const CATCHES_UP_WITHIN_SECS: i64 = 3_600;

impl Examiner<'_> {
    /// Notes the restored backups that still lack the appends of their absence.
    pub(super) async fn find_catching_up(&mut self) {
        let (moment, hosts) = (self.replicas.master.moment(), self.dp.hosts.to_vec());
        let is_restore = |it: &&PastMove| it.partition == self.replicas.id && it.last.restores();
        let recent = ended_within(&moment.state, CATCHES_UP_WITHIN_SECS, moment.wall_secs);
        let mut restored = Vec::from_iter(recent.filter(is_restore).map(|it| &it.last.to.addr));
        restored.retain(|it| hosts.contains(it));
        let mut catching_up = Vec::new();
        for host in &restored {
            for other in hosts.iter().filter(|it| !restored.contains(it)) {
                if !self.replicas.have_all_of(&[host.to_string()], other).await {
                    catching_up.push(host.to_string());
                    break;
                }
            }
        }
        self.catching_up = catching_up;
    }

    /// One damaged page must not make the last appends unreadable.
    pub(super) fn may_hide(&self, hosts: &[String]) -> bool {
        let mut others = self.dp.hosts.iter().filter(|it| !hosts.contains(it)).peekable();
        let leaves_gaps = others.peek().is_some() && others.all(|it| self.catching_up.contains(it));
        !leaves_gaps && MOVES.require(&self.replicas.master.live().reports, &self.dp.hosts).is_ok()
    }
}
