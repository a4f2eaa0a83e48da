//! The documented routes keep their methods and parameters.

use crate::http::{Request, call};
use crate::masters::Masters;
use cfs_master::env::tokio::production;
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

const STARTS_WITHIN: Duration = Duration::from_secs(60);

async fn openapi(lab: &Masters) -> Value {
    let request =
        Request { method: "GET", target: "/openapi.json", headers: Vec::new(), body: None };
    let end = Instant::now() + STARTS_WITHIN;
    loop {
        let mut reply = call(&production(), &lab.addr(1), &request, STARTS_WITHIN).await;
        if reply["body"]["paths"].is_object() {
            return reply["body"].take();
        }
        assert!(Instant::now() < end, "{reply}\n{}", lab.printed(1));
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// What a released operation took and the program does not declare, or asks for besides.
fn missing(operation: &Value, promised: &BTreeMap<&str, &str>, body: bool) -> Vec<String> {
    let Some(parameters) = operation["parameters"].as_array() else {
        return vec!["is missing".to_owned()];
    };
    let declared: BTreeMap<&str, &Value> =
        parameters.iter().map(|one| (one["name"].as_str().unwrap(), one)).collect();
    let mut missing = Vec::new();
    for (name, kind) in promised {
        match declared.get(name).map(|now| now["schema"]["type"].as_str().unwrap()) {
            Some(now)
                if now == *kind || now == "string" || (now, *kind) == ("number", "integer") => {}
            now => missing.push(format!("took {name} as {kind}, and now {now:?}")),
        }
    }
    let required = declared.iter().filter(|(_, now)| now["required"] == true);
    missing.extend(
        required
            .filter(|(name, _)| !promised.contains_key(*name))
            .map(|(name, _)| format!("did not require {name}")),
    );
    if body && operation["requestBody"].is_null() {
        missing.push("took a body".to_owned());
    }
    missing
}

#[tokio::test]
async fn every_route_has_its_methods_and_parameters() {
    let mut lab = Masters::new(246, 1, Default::default()).unwrap();
    lab.start(1).unwrap();
    let document = openapi(&lab).await;
    let routes = include_str!("routes.txt");
    let (mut operations, mut all) = (0, Vec::new());
    for line in routes.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let mut words = line.split(' ');
        let (methods, path) = (words.next().unwrap(), words.next().unwrap());
        let promised = words.filter_map(|word| word.split_once(':')).collect();
        for method in methods.split(',') {
            let operation = &document["paths"][path][method.to_lowercase()];
            let body = line.ends_with("+body") && matches!(method, "POST" | "PUT");
            all.extend(
                missing(operation, &promised, body)
                    .into_iter()
                    .map(|what| format!("{method} {path} {what}")),
            );
            operations += 1;
        }
    }
    assert!(all.is_empty(), "{}", all.join("\n"));
    assert_eq!(operations, 470);
}
