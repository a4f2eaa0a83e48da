//! Reads the events and settings of a rehearsal.

use crate::cli::arguments;
use cfs_master::api::routing::typed;
use cfs_master::features::autopilot::routes::{
    ADDED_NODES, BALANCE_GIB, COPIES, WAIT_SECS, mode, window,
};
use cfs_master::master::rehearsal::{Engine, Event, Link, Scheduled, Snapshot};
use cfs_master::model::{Autopilot, Duty};
use cfs_master::plan::cluster::names::compare;
use cfs_master::plan::placement::machine;
use cfs_master::plan::placement::racks::Rack;
use std::net::ToSocketAddrs;
use std::ops::RangeInclusive;
use std::time::Duration;

pub const KEYS: &str = "a duty (such as heal=on), wait, node-copies, disk-copies, balance-gib, window, heal-pairs, \
    copy-mib, link-mib, verifiers, overwritten (% of partitions) or compared (% of their bytes)";
const PAUSE_SECS: RangeInclusive<u64> = 0..=365 * 86_400;
const MIB: RangeInclusive<u64> = 1..=1_000_000;

pub fn events(
    snapshot: &Snapshot,
    lose: &[String],
    then: &[String],
) -> Result<Vec<Scheduled>, String> {
    let first = lose.iter().map(|what| ["0s", "lose", what]);
    let mut at = Duration::ZERO;
    let schedule = |[after, action, what]: [&str; 3]| {
        let text = format!("{action} {what}");
        at += Duration::from_secs(
            secs(after, PAUSE_SECS).map_err(|why| format!("--then {after}: {why}"))?,
        );
        let event = event(snapshot, action, what).map_err(|why| format!("{text}: {why}"))?;
        Ok(Scheduled { at, event, text })
    };
    first
        .chain(then.as_chunks().0.iter().map(|it| it.each_ref().map(String::as_str)))
        .map(schedule)
        .collect()
}

fn event(snapshot: &Snapshot, action: &str, what: &str) -> Result<Event, String> {
    let (kind, name) = pair(what)?;
    let named = || {
        let each = typed::list(name).map(|name| nodes(snapshot, &kind, name));
        each.collect::<Result<Vec<_>, _>>().map(|all| all.concat())
    };
    match (&*typed::keyword(action), &*kind) {
        ("lose", "disk") => {
            let (node, path) =
                name.split_at(name.find('/').ok_or("expected disk=HOST[:PORT]:PATH")?);
            let has_it = |addr: &String| {
                let node = snapshot.world.nodes.get(addr);
                node.is_some_and(|it| it.disks.iter().any(|it| it.path == path))
            };
            let node =
                nodes(snapshot, "node", node.trim_end_matches(':'))?.into_iter().find(has_it);
            Ok(Event::LoseDisk(node.ok_or("the node has no such disk")?, path.to_owned()))
        }
        ("lose", _) => Ok(Event::Link(named()?, Link::Down)),
        ("restore", _) => Ok(Event::Link(named()?, Link::Up)),
        ("approve", _) => Ok(Event::Approve(named()?)),
        ("add", "nodes") => Ok(Event::Add(number(name, ADDED_NODES)? as usize, String::new())),
        _ => Err("expected lose WHAT, restore WHAT, approve WHAT or add nodes=COUNT".into()),
    }
}

fn nodes(snapshot: &Snapshot, kind: &str, name: &str) -> Result<Vec<String>, String> {
    let (mut found, is) = (Vec::new(), |it: &str| compare(it, name).is_eq());
    let patterns = match kind {
        "node" => patterns(snapshot, name),
        _ => Vec::new(),
    };
    let matches = |addr: &str| patterns.iter().any(|it| it.matches(addr));
    for (addr, node) in &snapshot.world.nodes {
        let rack = Rack::of(&snapshot.state, node.kind, addr);
        let is_named = match kind {
            "node" => matches(addr),
            "zone" => is(rack.zone),
            "rack" => is(rack.name) || is(&format!("{}/{}", rack.zone, rack.name)),
            _ => return Err("expected node=, rack= or zone=".into()),
        };
        found.extend(is_named.then(|| addr.clone()));
    }
    // A rack or a zone takes the masters on its machines along.
    let masters = snapshot.world.masters.iter().filter(|it| match kind {
        "node" => matches(&it.addr) || matches(&format!("{}:0", it.machine)),
        _ => found.iter().any(|node| machine(node) == it.machine),
    });
    found.extend(Vec::from_iter(masters.map(|it| it.addr.clone())));
    Some(found).filter(|it| !it.is_empty()).ok_or(format!("the cluster has no {kind} {name}"))
}

/// `HOST[:PORT]` as it is typed, or else the addresses of that host name.
fn patterns(snapshot: &Snapshot, name: &str) -> Vec<typed::Pattern> {
    let (typed, world) = (typed::Pattern::unresolved(name), &snapshot.world);
    let mut known = world.nodes.keys().chain(world.masters.iter().map(|it| &it.addr));
    if known.any(|it| typed.matches(it)) {
        return vec![typed];
    }
    let addr = typed::address(name);
    let resolved = match addr.to_socket_addrs() {
        Ok(all) => Vec::from_iter(all.map(|it| it.to_string())),
        Err(_) => (addr, 0)
            .to_socket_addrs()
            .into_iter()
            .flatten()
            .map(|it| it.ip().to_string())
            .collect(),
    };
    resolved.iter().map(|it| typed::Pattern::unresolved(it)).chain([typed]).collect()
}

pub fn set(engine: &mut Engine, text: &str) -> Result<(), String> {
    let ((key, value), it) = (pair(text)?, &mut engine.speeds);
    match &*key {
        "copy-mib" => (it.copy_mib, it.is_measured) = (speed(value)?, false),
        "link-mib" => it.link_mib = speed(value)?,
        "verifiers" => it.has_verifiers = arguments::switch(value)?,
        "overwritten" => it.overwritten_percent = number(value.trim_end_matches('%'), 0..=100)?,
        "compared" => it.compared_percent = number(value.trim_end_matches('%'), 0..=100)?,
        _ => engine.edit_autopilot(|record| set_autopilot(record, &key, value))?,
    }
    Ok(())
}

fn set_autopilot(record: &mut Autopilot, key: &str, value: &str) -> Result<(), String> {
    let it = &mut record.settings;
    match key {
        "wait" => it.wait_secs = secs(value, WAIT_SECS)?,
        "node-copies" => it.node_copies = number(value, COPIES)? as u32,
        "disk-copies" => it.disk_copies = number(value, COPIES)? as u32,
        "balance-gib" => it.balance_gib = within(arguments::gib(value)?, BALANCE_GIB)?,
        "window" => it.window = window(value).map_err(|why| why.to_string())?,
        "heal-pairs" => {
            let heals_pairs = arguments::switch(value)?;
            record.healing.heals_pairs = heals_pairs;
        }
        _ => {
            let duties = Duty::list(key).ok_or(format!("expected {KEYS}"))?;
            it.set_mode(&duties, mode(value).map_err(|why| why.to_string())?);
        }
    }
    Ok(())
}

/// MiB a second. Bits are decimal, as on a link's data sheet.
fn speed(text: &str) -> Result<u64, String> {
    let text = text.trim().trim_end_matches("/s");
    let bits = ["bit", "bps"].iter().find_map(|unit| text.strip_suffix(unit));
    let bits = bits.or(text.strip_suffix('b').filter(|it| it.ends_with(['K', 'M', 'G', 'T'])));
    let mib = match bits {
        Some(number) => {
            let bits = parse_size::parse_size(number)
                .map_err(|_| "expected a speed, such as 1200 or 10Gbit")?;
            (bits / 8) >> 20
        }
        None => arguments::mib(text)?,
    };
    within(mib, MIB)
}

fn pair(text: &str) -> Result<(String, &str), String> {
    let pair = text.split_once('=').filter(|it| typed::list(it.1).next().is_some());
    pair.map(|(key, value)| (typed::keyword(key), value.trim())).ok_or("expected KEY=VALUE".into())
}

fn secs(text: &str, range: RangeInclusive<u64>) -> Result<u64, String> {
    let time = typed::duration(text).map_err(|it| format!("expected {it}"))?;
    within(time.as_secs(), range).map_err(|why| why + " seconds")
}

fn number(text: &str, range: RangeInclusive<u64>) -> Result<u64, String> {
    within(text.parse().unwrap_or(u64::MAX), range)
}

fn within(value: u64, range: RangeInclusive<u64>) -> Result<u64, String> {
    range.contains(&value).then_some(value).ok_or(format!(
        "expected {} to {}",
        range.start(),
        range.end()
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_speed_is_read_in_the_unit_that_is_meant() {
        assert_eq!(
            ["10Gb", "10Gbit", "10 Gbps", "10Gb/s", "10gbit"].map(speed),
            [const { Ok(1_192) }; 5]
        );
        assert_eq!(["1GB", "1GiB/s", "1024"].map(speed), [const { Ok(1_024) }; 3]);
        assert!(["fast", "1Kb", "bit"].iter().all(|it| speed(it).is_err()));
    }
}
