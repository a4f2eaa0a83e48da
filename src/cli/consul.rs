//! Registers the master with the Consul agent at `consulAddr`, as v3.5.3 does. The Prometheus of
//! cubefs-helm finds its targets only there.
//!
//! A master never deregisters: one that is down must stay a target, or no alert would fire.

use axum::body::Body;
use cfs_master::api::connection::client::Client;
use cfs_master::config::Config;
use cfs_master::env::tokio::production;
use cfs_master::observe::ALWAYS;
use http::header::{CONTENT_TYPE, HOST};
use http::{Request, Uri};
use serde_json::{Value, json};
use std::time::Duration;

/// The chart's Consul has no volume, so it loses all services with its pod.
const REGISTER_INTERVAL: Duration = Duration::from_secs(60);
const REGISTER_TIMEOUT: Duration = Duration::from_secs(10);
const RESPONSE_BYTES_MAX: usize = 64 << 10;
/// `consulMeta` when missing. v3.5.3 uses it for every role.
const META_DEFAULT: &str = "dataset=custom;category=custom;app=cfs;role=fuseclient";

pub struct Registration {
    /// `consulAddr`, as written.
    agent: String,
    service: Value,
}

impl Registration {
    /// `None` without `consulAddr` or metrics.
    pub fn of(config: &Config) -> Option<Self> {
        let agent = config.consul_addr.clone().filter(|_| config.exporter_enable)?;
        let host = match config.ip.filter(|ip| !ip.is_unspecified()) {
            Some(ip) => ip.to_string(),
            None => config.own_addr().rsplit_once(':')?.0.trim_matches(['[', ']']).to_owned(),
        };
        let (port, cluster) = (config.listen, &config.cluster_name);
        let pairs = config.consul_meta.as_deref().unwrap_or(META_DEFAULT);
        let mut meta = json!({"metric_path": "/metrics", "cluster": cluster});
        for (name, value) in pairs.split(';').filter_map(|pair| pair.split_once('=')) {
            meta[name] = json!(value);
        }
        let service = json!({
            "Name": "cfs",
            "ID": format!("cfs_master_{host}_{port}"),
            "Address": host,
            "Port": port,
            "Tags": ["app=cfs", "role=master", format!("cluster={cluster}")],
            "Meta": meta,
        });
        Some(Self { agent, service })
    }

    /// Runs until the process exits. Of several failures in a row, only the first is logged.
    pub async fn renew_regularly(self) {
        let mut has_failed = false;
        loop {
            let outcome = self.send().await;
            if let (Err(why), false) = (&outcome, has_failed) {
                tracing::warn!(target: ALWAYS, "cannot register at consulAddr: {why}");
            }
            has_failed = outcome.is_err();
            tokio::time::sleep(REGISTER_INTERVAL).await;
        }
    }

    async fn send(&self) -> Result<(), String> {
        let (addr, path) = endpoint(&self.agent).ok_or("expected http://HOST:PORT")?;
        let request = Request::put(path)
            .header(HOST, addr.as_str())
            .header(CONTENT_TYPE, "application/json")
            .body(Body::from(self.service.to_string()))
            .map_err(|why| why.to_string())?;
        // The master's own environment may use TLS for outgoing connections.
        let client = Client::new(production(), 0);
        let deadline = client.env().now() + REGISTER_TIMEOUT;
        let response = client.ask(&addr, request, RESPONSE_BYTES_MAX, deadline).await;
        match response {
            Ok((status, _)) if status.is_success() => Ok(()),
            Ok((status, _)) => Err(format!("{addr} responded with {status}")),
            Err(why) => Err(why.to_string()),
        }
    }
}

/// `host:port` and path for a registration. `None` unless `agent` is a plain HTTP address.
fn endpoint(agent: &str) -> Option<(String, String)> {
    let scheme = if agent.contains("://") { "" } else { "http://" };
    let url = format!("{scheme}{}/v1/agent/service/register", agent.trim_end_matches('/'));
    let url = url.parse::<Uri>().ok().filter(|it| it.scheme_str() == Some("http"))?;
    Some((format!("{}:{}", url.host()?, url.port_u16().unwrap_or(80)), url.path().to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    fn registration(agent: &str) -> Option<Registration> {
        let file = json!({
            "clusterName": "my-cluster", "id": "1", "ip": "127.0.0.5", "listen": "17010",
            "peers": "1:master-0.master-service:17010", "walDir": "w", "storeDir": "s",
            "exporterPort": "9500", "consulAddr": agent, "consulMeta": "team=storage",
        });
        Registration::of(&Config::parse("test", &file.to_string()).unwrap().0)
    }

    /// Responds to one registration, and returns its body.
    async fn mock_agent(listener: &TcpListener, status: &str) -> Value {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut request = String::new();
        loop {
            request.push(char::from(stream.read_u8().await.unwrap()));
            let Some((head, body)) = request.split_once("\r\n\r\n") else { continue };
            let Ok(service) = serde_json::from_str::<Value>(body) else { continue };
            assert!(head.starts_with("PUT /v1/agent/service/register HTTP/1.1\r\n"), "{head}");
            let response = format!("HTTP/1.1 {status}\r\nContent-Length: 0\r\n\r\n");
            stream.write_all(response.as_bytes()).await.unwrap();
            return service;
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn the_master_registers_the_service_that_the_chart_scrapes() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let master = registration(&format!("http://{}", listener.local_addr().unwrap())).unwrap();
        let expected = json!({
            "Name": "cfs", "ID": "cfs_master_127.0.0.5_17010", "Address": "127.0.0.5", "Port": 17010,
            "Tags": ["app=cfs", "role=master", "cluster=my-cluster"],
            "Meta": {"cluster": "my-cluster", "metric_path": "/metrics", "team": "storage"},
        });
        for (status, succeeds) in [("403 Forbidden", false), ("200 OK", true)] {
            let agent = tokio::time::timeout(REGISTER_TIMEOUT, mock_agent(&listener, status));
            let (outcome, service) = tokio::join!(master.send(), agent);
            assert_eq!(outcome.is_ok(), succeeds, "{outcome:?}");
            assert_eq!(service.unwrap(), expected);
        }
    }

    #[test]
    fn only_a_plain_http_address_is_used() {
        assert!(registration("").is_none());
        assert_eq!(endpoint("consul:8500").unwrap().0, "consul:8500");
        assert_eq!(endpoint("http://consul/").unwrap().0, "consul:80");
        assert_eq!(endpoint("https://consul:8501"), None);
    }
}
