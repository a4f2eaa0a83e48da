//! Starts waiting decommissions. They share limits, so all are decided and committed together,
//! those with the highest weight first.

use super::changes::change_together;
use super::decide;
use crate::ids::Term;
use crate::limits;
use crate::master::Master;

/// Starts the decommissions that may start.
pub(crate) async fn begin_moves(master: &Master, term: Term) {
    let changes = decide(master, term, |it| it.beginnings());
    if changes.is_empty() {
        return;
    }
    for batch in changes.chunks(limits::records_per_commit_max()) {
        if let Err(why) = change_together(master, batch, term).await {
            tracing::info!(%why, "failed to commit the start of queued decommissions: will retry");
            return master.env.sleep(limits::MOVES_REST).await;
        }
    }
    master.moves.tell();
}
