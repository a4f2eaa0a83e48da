//! The operations of all clients as values. They are drawn before the first event and do not depend
//! on outcomes, so that removing one operation leaves all others as they were.

use crate::nodes::Kind;
use crate::run::clients::history::{Op, Way};
use crate::run::clients::{request, routes};
use crate::run::faults::fault::{Fault, Planned};
use crate::world::entropy::Stream;
use cfs_master::model::{Phase, Task};
use std::time::Duration;

/// Volumes that one client keeps; then it deletes before it creates.
const VOLUMES_MAX: usize = 3;
/// Users that one client keeps.
const USERS_MAX: usize = 4;
/// An added replica shows in the views of its volume after this time, and can be removed again.
const SHOWN_AFTER: Duration = Duration::from_secs(10);
/// A replica has moved to another node after this time, and can come back. A discard is taken back
/// then, too.
const MOVED_AFTER: Duration = Duration::from_secs(25);
/// Volumes that stay, so that their replicas can be moved many times: by their names they have one,
/// two and three replicas of their data (`request.rs`).
const KEPT: [u32; 4] = [7, 0, 1, 2];
/// Time before a fault that waits for a step of a move at which its volume is created. The replica
/// that is to be removed is added then.
const PREPARED_BEFORE: Duration = Duration::from_secs(30);
/// The nodes have registered by this time.
const PREPARED_FROM: Duration = Duration::from_secs(10);
/// Times after the beginning of such a fault at which its move is requested.
const WAITED_FOR_AFTER: [Duration; 2] = [Duration::from_millis(200), Duration::from_secs(5)];
/// Time at which a client asks the masters to relieve full meta nodes.
const BALANCES_FROM: Duration = Duration::from_secs(10);
/// Ids that no counter reaches.
const FREE_IDS: u64 = 1_000_000;
/// The shortest pause between two operations of a client.
const THINK_MIN: Duration = Duration::from_millis(20);

/// An operation in its place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// Not before this time; a client that still waits for an answer begins a little later, or
    /// leaves it out.
    pub at: Duration,
    pub client: usize,
    /// The master that is asked, by position.
    pub master: usize,
    pub op: Op,
}

/// All clients create and delete the same few volumes and users.
pub fn names_are_shared(seed: u64) -> bool {
    Mine::of(seed).are_shared
}

/// The steps of all clients until `until`, in the order of their times.
pub fn draw(
    seed: u64,
    clients: usize,
    masters: usize,
    until: Duration,
    think_max: Duration,
) -> Vec<Step> {
    let mut steps: Vec<Step> = (0..clients)
        .flat_map(|client| of_client(seed, client, masters, until, think_max))
        .collect();
    steps.sort_by_key(|step| (step.at, step.client));
    steps
}

/// The steps of an extra client, which requests the moves that faults wait for.
pub fn waited_for(seed: u64, faults: &[Planned], client: usize, masters: usize) -> Vec<Step> {
    let mut steps = Vec::new();
    for (n, planned) in faults.iter().enumerate() {
        let Fault::CrashInMove { task, phase, .. } = planned.fault else { continue };
        let mut stream = Stream::new(seed, &["options", "waited for", &n.to_string()]);
        let is_of_both = matches!(
            phase,
            Phase::Joining
                | Phase::Creating
                | Phase::Repairing
                | Phase::Retracting
                | Phase::Leaving
                | Phase::Deleting
        );
        let kind = if is_of_both && stream.chance(400) { Kind::Meta } else { Kind::Data };
        let has_few = task == Task::Relay && stream.chance(300);
        let volume = (0..)
            .map(|k| format!("moved-{n}-{k}"))
            .find(|name| (request::data_replicas(name) < 3) == has_few)
            .expect("one in four has");
        let way = match task {
            Task::Replace | Task::Relay => Way::Off,
            Task::Add => Way::Add,
            Task::Remove => Way::Drop,
        };
        let number = stream.below(1 << 16);
        let of = |way| Op::Move { volume: volume.clone(), kind, number, way };
        let before = planned.at.saturating_sub(PREPARED_BEFORE).max(PREPARED_FROM);
        let mut ops = vec![(before, Op::Create { volume: volume.clone() })];
        ops.extend((way == Way::Drop).then(|| (before, of(Way::Add))));
        ops.extend(WAITED_FOR_AFTER.map(|after| (planned.at + after, of(way))));
        steps.extend(ops.into_iter().map(|(at, op)| Step {
            at,
            client,
            master: stream.below(masters as u64) as usize,
            op,
        }));
    }
    steps
}

/// The volumes and users that a client believes to have.
#[derive(Default)]
struct Mine {
    volumes: Vec<String>,
    users: Vec<String>,
    made: u32,
    /// All clients create and delete these.
    are_shared: bool,
}

impl Mine {
    /// In a third of the runs the clients fight over the same few names.
    fn of(seed: u64) -> Self {
        if !Stream::new(seed, &["options", "shared names"]).chance(333) {
            return Self::default();
        }
        let names = |what: &str, count| (0..count).map(|n| format!("{what}{n}")).collect();
        Self { volumes: names("fought", 3), users: names("fighter", 2), made: 0, are_shared: true }
    }

    /// One of them, which the client deletes.
    fn lose(of: &mut Vec<String>, n: usize, are_shared: bool) -> String {
        if are_shared { of[n].clone() } else { of.swap_remove(n) }
    }
}

fn of_client(
    seed: u64,
    client: usize,
    masters: usize,
    until: Duration,
    think_max: Duration,
) -> Vec<Step> {
    let mut stream = Stream::new(seed, &["options", "client", &client.to_string()]);
    let (mut at, mut mine, mut steps) = (Duration::ZERO, Mine::of(seed), Vec::new());
    // In some runs full meta nodes are relieved.
    if client == 0 && stream.chance(400) {
        let balances =
            Op::Any(routes::named("/admin/setConfig", &[("autoMetaPartitionMigrate", "true")]));
        steps.push(Step { at: BALANCES_FROM, client, master: 0, op: balances });
    }
    loop {
        at += stream.millis(THINK_MIN, think_max);
        if at >= until {
            return steps;
        }
        for op in choose(&mut stream, client, &mut mine) {
            let at = match op {
                Op::Move { way: Way::Drop, .. } => at + SHOWN_AFTER,
                Op::MoveBack { .. } => at + MOVED_AFTER,
                Op::Any(ref request) if request.takes_back() => at + MOVED_AFTER,
                _ => at,
            };
            steps.push(Step { at, client, master: stream.below(masters as u64) as usize, op });
        }
    }
}

/// The next operations of a client that believes that all its operations succeed: one, or a
/// sequence as `cfs-cli` sends it.
fn choose(stream: &mut Stream, client: usize, mine: &mut Mine) -> Vec<Op> {
    let has_room = !mine.are_shared && mine.volumes.len() < VOLUMES_MAX;
    if mine.volumes.is_empty() || (has_room && stream.chance(300)) {
        mine.made += 1;
        let volume = format!("vol-{client}-{}", mine.made);
        mine.volumes.push(volume.clone());
        return vec![Op::Create { volume }];
    }
    let one = stream.below(mine.volumes.len() as u64) as usize;
    let volume = mine.volumes[one].clone();
    if mine.are_shared && stream.chance(250) {
        return vec![Op::Create { volume }];
    }
    match stream.below(110) {
        0..=17 => then_look(
            stream,
            Op::Delete { volume: Mine::lose(&mut mine.volumes, one, mine.are_shared) },
            Op::Get { volume },
        ),
        18..=40 => vec![Op::Get { volume }],
        41..=53 => vec![Op::List],
        54..=67 => vec![Op::Grow { volume }],
        68..=74 => vec![Op::View { volume }],
        75..=79 => vec![Op::Expand { volume, capacity: stream.range(11, 1_000) }],
        80..=89 => of_user(stream, client, mine),
        90..=93 => vec![Op::Any(routes::draw(stream))],
        94 => of_operator(stream),
        95..=99 => sequence(stream, client, volume),
        _ => of_replicas(stream, volume),
    }
}

/// A change, and in most cases a read of its result, perhaps at another master.
fn then_look(stream: &mut Stream, change: Op, look: Op) -> Vec<Op> {
    if stream.chance(700) { vec![change, look] } else { vec![change] }
}

/// What an operator does by mistake, and takes back: a partition is discarded, a data node gets
/// another id.
fn of_operator(stream: &mut Stream) -> Vec<Op> {
    let number = stream.below(1_000);
    let of = |path, params: &[(&str, &str)]| Op::Any(routes::named(path, params));
    if stream.chance(300) {
        let (addr, id) = (format!("data:{number}"), (FREE_IDS + number).to_string());
        return vec![of("/dataNode/update", &[("addr", &addr), ("id", &id)])];
    }
    let id = format!("dp:open-{}:{number}", stream.range(1, 4));
    let gives_up = [("id", &*id), ("dpDiscard", "true"), ("force", "true")];
    let takes_back = [("id", "discarded:0"), ("dpDiscard", "false")];
    vec![of("/admin/setDpDiscard", &gives_up), of("/admin/setDpDiscard", &takes_back)]
}

/// Moves of replicas, mostly off a data node, and mostly of a volume that stays.
fn of_replicas(stream: &mut Stream, volume: String) -> Vec<Op> {
    let number = stream.below(1 << 16);
    let kept = stream.chance(700).then(|| format!("kept-{}", stream.pick(&KEPT)));
    let volume = kept.clone().unwrap_or(volume);
    let of = |kind, way| Op::Move { volume: volume.clone(), kind, number, way };
    let moves = match stream.below(18) {
        0..=3 => vec![of(Kind::Data, Way::Off), Op::MoveBack { number }],
        4..=5 => vec![of(Kind::Meta, Way::Off), Op::MoveBack { number }],
        6..=10 => vec![of(Kind::Data, Way::Add), of(Kind::Data, Way::Drop)],
        11..=14 => vec![of(Kind::Meta, Way::Add), of(Kind::Meta, Way::Drop)],
        15 => vec![Op::EmptyDisk { node: number }],
        _ => vec![Op::EndMove { number }],
    };
    // The first request creates it.
    kept.map(|volume| Op::Create { volume }).into_iter().chain(moves).collect()
}

fn of_user(stream: &mut Stream, client: usize, mine: &mut Mine) -> Vec<Op> {
    let has_room = !mine.are_shared && mine.users.len() < USERS_MAX;
    if mine.users.is_empty() || (has_room && stream.chance(400)) {
        mine.made += 1;
        let user = format!("user{client}x{}", mine.made);
        mine.users.push(user.clone());
        return then_look(stream, Op::CreateUser { user: user.clone() }, Op::GetUser { user });
    }
    let one = stream.below(mine.users.len() as u64) as usize;
    if mine.are_shared && stream.chance(300) {
        return vec![Op::CreateUser { user: mine.users[one].clone() }];
    }
    match stream.below(3) {
        0 => {
            let user = Mine::lose(&mut mine.users, one, mine.are_shared);
            then_look(stream, Op::DeleteUser { user: user.clone() }, Op::GetUser { user })
        }
        _ => vec![Op::GetUser { user: mine.users[one].clone() }],
    }
}

/// The requests of one `cfs-cli` command, or of a mounting client.
fn sequence(stream: &mut Stream, client: usize, volume: String) -> Vec<Op> {
    let other = |target: String| Op::Other { target };
    let get = Op::Get { volume: volume.clone() };
    match stream.below(4) {
        // volume info
        0 => vec![
            get,
            Op::View { volume: volume.clone() },
            other(format!("/client/metaPartitions?name={volume}")),
        ],
        // A mount.
        1 => vec![
            other("/admin/getIp".into()),
            other(format!("/client/vol?name={volume}&authKey=")),
            Op::View { volume: volume.clone() },
            other(format!("/client/volStat?name={volume}&version=0")),
        ],
        // cluster info, node list
        2 => vec![
            other("/admin/getCluster".into()),
            other("/topo/get".into()),
            other("/cluster/stat".into()),
        ],
        // Several clients create the same volume; none deletes it.
        _ => {
            let shared = format!("shared-{}", stream.below(3));
            vec![
                Op::Create { volume: shared.clone() },
                // By mistake a deletion is taken back that nobody asked for.
                other(format!(
                    "/vol/delete?name={shared}&authKey={}&delete=false",
                    request::AUTH_KEY
                )),
                Op::Get { volume: shared.clone() },
                Op::Grow { volume: shared },
                Op::GetUser { user: format!("user{client}x1") },
            ]
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_client_more_leaves_the_others_as_they_were() {
        let steps = |clients| draw(7, clients, 3, Duration::from_secs(60), Duration::from_secs(1));
        let (few, many) = (steps(2), steps(3));
        assert!(few.len() > 100 && few.windows(2).all(|pair| pair[0].at <= pair[1].at));
        let of_the_few: Vec<Step> = many.into_iter().filter(|step| step.client < 2).collect();
        assert_eq!(few, of_the_few);
    }

    #[test]
    fn a_fault_that_waits_for_a_move_has_it_asked_for() {
        let secs = Duration::from_secs;
        let fault = Fault::CrashInMove { task: Task::Remove, phase: Phase::Deleting, sent: true };
        let steps =
            waited_for(7, &[Planned { at: secs(60), lasts: secs(20), fault, aim: None }], 5, 3);
        let way = |step: &Step| if let Op::Move { way, .. } = step.op { Some(way) } else { None };
        let asked: Vec<_> = steps.iter().map(|step| (step.at.as_secs(), way(step))).collect();
        assert_eq!(
            asked,
            [(30, None), (30, Some(Way::Add)), (60, Some(Way::Drop)), (65, Some(Way::Drop))]
        );
    }
}
