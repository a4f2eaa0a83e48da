//! Every route of the master. Each file of handlers declares its own.

use crate::api::graphql;
use crate::api::handlers::*;
use crate::api::routing::route::Route;
use crate::features::{
    autopilot, diagnostics, flash, flow_limits, lifecycle, meta_plans, quotas, recovery, status,
    versions,
};

/// The routes of each file, under their heading in docs/reference/routes.md.
pub static TOPICS: &[(&str, &[Route])] = &[
    ("Cluster", cluster::ROUTES),
    ("Health and diagnostics", diagnostics::routes::ROUTES),
    ("Status for ctl and the console", status::routes::ROUTES),
    ("Autopilot", autopilot::routes::ROUTES),
    ("Scrubber", crate::api::handlers::scrub::ROUTES),
    ("Partition recovery", recovery::routes::ROUTES),
    ("Access control and audit log", protection::ROUTES),
    ("Deletion preview", deletion::ROUTES),
    ("Backups", backup::ROUTES),
    ("Settings", settings::ROUTES),
    ("Masters", masters::ROUTES),
    ("Master raft group", raft::ROUTES),
    ("Zones, node sets and fault domains", topology::ROUTES),
    ("Racks", racks::ROUTES),
    ("Storage pools", pools::ROUTES),
    ("Volumes", volume::ROUTES),
    ("Volume access", access::ROUTES),
    ("Directory quotas", quotas::routes::ROUTES),
    ("Volume snapshots", versions::routes::ROUTES),
    ("Users", user::ROUTES),
    ("Mounted clients", client::ROUTES),
    ("Meta nodes", meta_node::ROUTES),
    ("Meta node balancing", meta_plans::routes::ROUTES),
    ("Meta partitions", meta_partition::ROUTES),
    ("Meta partition replicas", meta_replica::ROUTES),
    ("Empty meta partitions", empty_meta::ROUTES),
    ("Data nodes", data_node::ROUTES),
    ("Disks", disk::ROUTES),
    ("Data partitions", data_partition::ROUTES),
    ("Data partition replicas", data_replica::ROUTES),
    ("Replica moves", moves::ROUTES),
    ("QoS limits", flow_limits::routes::ROUTES),
    ("API rate limits", api_limits::ROUTES),
    ("S3 API limits", s3_limits::ROUTES),
    ("Lifecycle rules", lifecycle::routes::configuration::ROUTES),
    ("Lifecycle nodes", lifecycle::routes::nodes::ROUTES),
    ("Flash nodes", flash::routes::nodes::ROUTES),
    ("Flash groups", flash::routes::groups::ROUTES),
    ("Flash cache tasks", flash::routes::tasks::ROUTES),
    ("Task responses from nodes", response::ROUTES),
    ("GraphQL", graphql::routes::ROUTES),
    ("Metrics", metrics::ROUTES),
    ("OpenAPI document", document::ROUTES),
];

pub fn routes() -> impl Iterator<Item = &'static Route> {
    TOPICS.iter().flat_map(|(_, routes)| *routes)
}

/// The route of a path, percent-decoded.
pub fn find(path: &str) -> Option<&'static Route> {
    routes().find(|route| route.path == path)
}

/// Path of an API by its rate limiter name, which is lower case.
pub fn path_of_limiter(name: &str) -> Option<&'static str> {
    routes().find(|route| route.limiter == Some(name)).map(|route| route.path)
}

/// What a ticket must allow for a message type of the auth protocol.
pub fn resource_of(message: u32) -> Option<&'static str> {
    routes()
        .filter_map(|route| route.ticket)
        .find(|ticket| ticket.message == message && message != 0)
        .map(|ticket| ticket.resource)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn a_route_that_reads_or_changes_is_confirmed_like_a_read() {
        let does_both = |route: &&Route| route.unless.is_some() || route.purpose == "GraphQL";
        let confirmed: Vec<_> = routes().filter(does_both).map(|it| it.may_only_read).collect();
        assert_eq!(confirmed, [true; 5]);
    }

    #[test]
    fn every_path_stands_once() {
        let mut paths = BTreeSet::new();
        for route in routes() {
            assert!(paths.insert(route.path), "{} is declared twice", route.path);
        }
        assert!(paths.len() >= 226 + 2, "v3.5.3 has 226 routes, and two of GraphQL");
    }

    #[test]
    fn the_routes_of_every_file_are_here() {
        let src = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
        let mut paths = vec![src.join("api/handlers"), src.join("features")];
        let mut listed = 0;
        while let Some(path) = paths.pop() {
            if path.is_dir() {
                paths.extend(std::fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
            } else if std::fs::read_to_string(&path).unwrap().contains("const ROUTES:") {
                let module = path.file_stem().unwrap().to_str().unwrap();
                let list = format!("{module}::ROUTES)");
                assert!(include_str!("table.rs").contains(&list), "TOPICS lacks {list}");
                listed += 1;
            }
        }
        // GraphQL has its own folder.
        assert_eq!(TOPICS.len(), listed + 1);
    }

    #[test]
    fn limiter_names_and_tickets_of_v3_5_3_are_all_there() {
        let names: BTreeSet<_> = routes().filter_map(|route| route.limiter).collect();
        assert!(names.len() >= 93);
        assert!(names.iter().all(|name| name.bytes().all(|byte| byte.is_ascii_lowercase())));
        assert!(routes().filter(|route| route.ticket.is_some()).count() >= 51);
        assert_eq!(path_of_limiter("adminlistvols"), Some("/vol/list"));
    }

    #[test]
    fn every_route_is_declared_whole() {
        for route in routes() {
            let path = route.path;
            assert!(
                route.open != route.ticket.is_some(),
                "{path}: give it .ticket(…), or declare it by open(…) where v3.5.3 asks for none"
            );
            assert!(route.handler.is_some(), "{path}: give it .to(…)");
            let names: BTreeSet<_> = route.params().map(|input| input.name).collect();
            assert_eq!(names.len(), route.params().count(), "{path}: a parameter stands twice");
            let example =
                route.body.map(|body| serde_json::from_str::<serde_json::Value>(body.example));
            assert!(example.is_none_or(|json| json.is_ok()), "{path}: the example is no JSON");
        }
    }
}
