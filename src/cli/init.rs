//! `cfs-master init`: the first configuration file of a master.

use cfs_master::config::Config;
use clap::Args;
use std::fs::{OpenOptions, Permissions};
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

const PORT: u16 = 17010;

#[derive(Args)]
pub struct Init {
    /// Name of the cluster.
    #[arg(long, value_name = "NAME")]
    cluster: String,
    /// Addresses of all masters, in the same order on every machine. The default port is 17010.
    #[arg(long, value_name = "HOST[:PORT],...", value_delimiter = ',', required = true)]
    masters: Vec<String>,
    /// Position of this machine in --masters, starting at 1.
    #[arg(long, value_name = "NUMBER", default_value_t = 1)]
    id: usize,
    /// Data directory for the store, the raft log and backups.
    #[arg(long, value_name = "DIR", default_value = "/var/lib/cfs-master")]
    data: PathBuf,
    /// Log directory.
    #[arg(long, value_name = "DIR", default_value = "/var/log/cfs-master")]
    logs: PathBuf,
    /// File to create; it must not exist. The default is standard output.
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
}

impl Init {
    /// Writes the file, or prints it.
    pub fn run(&self) -> Result<(), String> {
        let text = self.text()?;
        let Some(file) = &self.file else {
            print!("{text}");
            return Ok(());
        };
        let new = OpenOptions::new().write(true).create_new(true).open(file);
        let written = new.and_then(|mut new| {
            // The service's user must read it under any umask. It holds no secret.
            new.set_permissions(Permissions::from_mode(0o644))?;
            new.write_all(text.as_bytes())
        });
        written.map_err(|why| format!("{}: {why}", file.display()))
    }

    fn text(&self) -> Result<String, String> {
        let masters: Vec<(&str, String)> = self
            .masters
            .iter()
            .map(|master| master.trim())
            .filter(|master| !master.is_empty())
            .map(|master| match master.rsplit_once(':') {
                Some((host, port)) if !host.contains(':') || host.ends_with(']') => {
                    (host, port.to_owned())
                }
                _ => (master, PORT.to_string()),
            })
            .collect();
        let own = self.id.checked_sub(1).and_then(|at| masters.get(at));
        let (host, port) =
            own.ok_or_else(|| format!("--id must be 1 to {}, found {}", masters.len(), self.id))?;
        let peers = masters.iter().zip(1..).map(|((host, port), id)| format!("{id}:{host}:{port}"));
        let at = |name| self.data.join(name).display().to_string();
        let keys = [
            ("role", "master".to_owned()),
            ("clusterName", self.cluster.clone()),
            ("id", self.id.to_string()),
            ("ip", (*host).to_owned()),
            ("listen", port.clone()),
            ("peers", peers.collect::<Vec<_>>().join(",")),
            ("walDir", at("wal")),
            ("storeDir", at("store")),
            ("backupDir", at("backups")),
            ("logDir", self.logs.display().to_string()),
            ("logLevel", "info".to_owned()),
            ("exporterPort", "17020".to_owned()),
        ];
        let line = |(key, value): (&str, String)| {
            format!("  {}: {}", serde_json::json!(key), serde_json::json!(value))
        };
        let text = format!("{{\n{}\n}}\n", keys.map(line).join(",\n"));
        Config::parse("the new file", &text).map_err(|why| why.to_string())?;
        Ok(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn init(masters: &[&str], id: usize) -> Result<String, String> {
        Init {
            cluster: "a \"b\"".into(),
            masters: masters.iter().map(|master| (*master).to_owned()).collect(),
            id,
            data: "/data".into(),
            logs: "/logs".into(),
            file: None,
        }
        .text()
    }

    #[test]
    fn a_master_starts_with_the_new_file_and_knows_the_others() {
        let text = init(&["10.0.0.1", "b.example:80", "10.0.0.3"], 2).unwrap();
        let (config, warnings) = Config::parse("m.json", &text).unwrap();
        assert_eq!(warnings, []);
        assert_eq!((config.cluster_name.as_str(), config.listen), ("a \"b\"", 80));
        let peers: Vec<&str> = config.peers.values().map(String::as_str).collect();
        assert_eq!(peers, ["10.0.0.1:17010", "b.example:80", "10.0.0.3:17010"]);
    }

    #[test]
    fn what_no_master_starts_with_is_not_written() {
        assert_eq!(init(&["a", "b"], 3).unwrap_err(), "--id must be 1 to 2, found 3");
        assert!(init(&["10.0.0"], 1).unwrap_err().contains("ip"));
        assert!(init(&["a:x"], 1).unwrap_err().contains("port"));
        assert!(init(&["a", " a"], 1).unwrap_err().contains("unique addresses"));
    }
}
