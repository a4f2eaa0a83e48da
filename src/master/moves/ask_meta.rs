//! Sends the requests of moves to meta nodes.

use crate::ids::PartitionId;
use crate::master::moves::ask::Hosts;
use crate::master::moves::members::{self, Group};
use crate::master::replicas::loading::load_meta_replica;
use crate::model::Move;
use crate::model::cubefs::pools::MEMORY_STORE;
use crate::plan::cluster::partition::Partition;
use crate::plan::moves::{Answer, Ask};
use crate::wire::opcode::Opcode;
use crate::wire::peer::Peer;
use crate::wire::reply::{ApiError, errors};
use crate::wire::request::{CreateMetaPartitionRequest, MetaPartitionRequest};

/// Sends the request of a step that differs for meta nodes, and waits for its outcome.
pub(crate) async fn ask_meta(hosts: &Hosts<'_>, mv: &Move, ask: &Ask) -> Answer {
    let (master, id) = (hosts.master, mv.partition);
    match ask {
        Ask::Create { on, .. } => create_meta_replica(hosts, on, id).await,
        Ask::Forget { via, peer } => match force_out(hosts, id, via, peer).await {
            Ok(()) => Answer::Done(String::new()),
            Err(why) => Answer::Unknown(why),
        },
        Ask::Find { on } => find_meta_replica(hosts, on, id).await,
        Ask::Verify { from } => super::filling::verify_meta::verify(master, mv, from).await.into(),
        Ask::Delete { on, lead, .. } => {
            if let Some(first) = lead
                && let Answer::No(why) | Answer::Unknown(why) = hosts.lead(first).await
            {
                tracing::info!(partition = id.0, host = first.as_str(), %why, "meta node did not accept leadership of a partition");
            }
            hosts.delete(on, false).await
        }
        _ => Answer::No(ApiError::internal("meta nodes perform this step themselves")),
    }
}

/// Has the replicas on `via` drop `peer`, and every other member that is no host.
///
/// A forced removal is in no log, so a replica that replays the log would count that member again. Ordinary removals
/// therefore follow, once those that stay are a quorum.
async fn force_out(
    hosts: &Hosts<'_>,
    id: PartitionId,
    via: &[String],
    peer: &Peer,
) -> Result<(), ApiError> {
    let state = hosts.master.state();
    let mp = state.meta_partitions.get(&id).ok_or(errors::META_PARTITION_NOT_EXISTS)?;
    let stays = |addr: &str| mp.has_host(addr) && addr != peer.addr;
    let unwanted = async |host: &str| {
        let members = load_meta_replica(hosts.master, id, host).await?.raft_info.hosts;
        Ok::<_, ApiError>(Vec::from_iter(members.iter().filter(|it| !stays(&it.addr)).cloned()))
    };
    let done = |answer| match answer {
        Answer::No(why) | Answer::Unknown(why) => Err(why),
        _ => Ok(()),
    };
    // Only if it is needed: it lets a leader take a second uncommitted change of members, over which its node panics.
    for host in via {
        for member in unwanted(host).await? {
            done(hosts.remove(host, &member, true).await)?;
        }
    }
    if !mp.members().without(&peer.addr).quorum(|host| via.iter().any(|it| it == host)).holds() {
        return Ok(());
    }
    let past = state.past_moves.values().filter(|it| (it.kind, it.partition) == mp.key());
    let earlier = past.map(|it| &it.last).filter(|it| it.raft_force && !mp.has_host(&it.from));
    let earlier =
        earlier.map(|it| Peer { id: it.from_id, addr: it.from.clone(), ..Peer::default() });
    for member in Vec::from_iter(earlier.chain([peer.clone()])) {
        done(members::expel(hosts, via, &member, false).await)?;
    }
    // The new quorum has also committed what was pending.
    for host in via {
        if let Some(member) = unwanted(host).await?.pop() {
            return Err(ApiError::internal(format!("{host} counts {} again", member.addr)));
        }
    }
    Ok(())
}

/// Has a node create its replica. Never repeated: a node that has one would move it away.
async fn create_meta_replica(hosts: &Hosts<'_>, on: &str, id: PartitionId) -> Answer {
    let state = hosts.master.state();
    let Some(mp) = state.meta_partitions.get(&id) else {
        return Answer::No(ApiError::internal("the partition no longer exists"));
    };
    let request = CreateMetaPartitionRequest {
        vol_name: mp.vol_name.clone(),
        start: mp.start,
        end: mp.end_for_replicas(),
        partition_id: id,
        store_mode: Some(MEMORY_STORE),
        members: mp.peers.to_vec().into(),
        ver_seq: state.version_lists.get(&mp.vol_id).map_or(0, |list| list.ver_seq),
        ..Default::default()
    };
    hosts.call(on, Opcode::CREATE_META_PARTITION, request).await
}

/// Asks a node for a replica. It refuses when it has none.
async fn find_meta_replica(hosts: &Hosts<'_>, on: &str, id: PartitionId) -> Answer {
    let request = MetaPartitionRequest { partition_id: id };
    hosts.call(on, Opcode::LOAD_META_PARTITION, request).await
}
