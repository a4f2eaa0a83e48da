//! Where the commands find the masters.

use cfs_master::config::Config;
use cfs_master::env::saved;
use cfs_master::wire::reply::printable;
use serde_json::Value;
use std::io::ErrorKind;
use std::net::{Ipv6Addr, SocketAddr, TcpStream, ToSocketAddrs, UdpSocket};
use std::path::{Path, PathBuf};
use std::time::Duration;

pub const ADDR_VARIABLE: &str = "CFS_MASTER_ADDR";
const CONFIG_VARIABLE: &str = "CFS_MASTER_CONFIG";
/// That of the Debian package, and that of the Helm chart.
const CONFIGS: [&str; 2] = ["/etc/cfs-master/master.json", "/cfs/conf/master.json"];
/// `cfs-cli` writes this public host name into its file until it is configured.
const CFS_CLI_PLACEHOLDER: &str = "master.cube.io";
const PORT: u16 = 17010;

/// `HOST:PORT` of each master, from the first source that names any. Sources are never mixed: they may
/// name different clusters.
pub fn find(given: &[String], has_ca: bool) -> Result<Vec<String>, String> {
    let variable = |name| std::env::var(name).ok().filter(|it| !it.trim().is_empty());
    if !given.is_empty() {
        return typed("--addr", &given.join(","), has_ca);
    } else if let Some(list) = variable(ADDR_VARIABLE) {
        return typed(ADDR_VARIABLE, &list, has_ca);
    } else if let Some(file) = variable(CONFIG_VARIABLE) {
        return of_config(file.as_ref(), has_ca)?
            .ok_or_else(|| format!("{CONFIG_VARIABLE}: cannot read {file}"));
    }
    let local = SocketAddr::from(([127, 0, 0, 1], PORT));
    let is_local = || TcpStream::connect_timeout(&local, Duration::from_secs(1)).is_ok();
    let configured = CONFIGS.iter().find_map(|file| of_config(file.as_ref(), has_ca).transpose());
    let found = match (configured, variable("HOME")) {
        (Some(Ok(all)), _) if all[0].ends_with(&format!(":{PORT}")) => Some(all),
        // A master on this machine at the default port comes first.
        _ if is_local() => None,
        (Some(all), _) => Some(all?),
        // On a master's machine, `cfs-cli` may point to another cluster.
        (None, Some(home))
            if !CONFIGS.iter().any(|it| Path::new(it).parent().is_some_and(Path::exists)) =>
        {
            let all = of_cfs_cli(&PathBuf::from(home).join(".cfs-cli.json"), has_ca)?;
            all.inspect(|all| {
                let shown = Vec::from_iter(all.iter().map(|it| split_token(it).1)).join(", ");
                eprintln!("Using the masters in ~/.cfs-cli.json: {}", printable(&shown))
            })
        }
        (None, _) => None,
    };
    Ok(found.unwrap_or_else(|| vec![local.to_string()]))
}

/// `None`: there is no such file for this user.
fn read(file: &Path) -> Result<Option<String>, String> {
    match std::fs::read(file) {
        Ok(bytes) => saved::text(&bytes)
            .map(Some)
            .ok_or_else(|| format!("{}: expected text", file.display())),
        Err(why) if matches!(why.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied) => {
            Ok(None)
        }
        Err(why) => Err(format!("{}: {why}", file.display())),
    }
}

/// This machine's master comes first.
fn of_config(file: &Path, has_ca: bool) -> Result<Option<Vec<String>>, String> {
    let Some(text) = read(file)? else { return Ok(None) };
    let (config, _) =
        Config::parse(&file.display().to_string(), &text).map_err(|why| why.to_string())?;
    // A role may be granted to 127.0.0.1, but certificates name the address in `peers`.
    let own = match config.bind_addr().is_some() || has_ca {
        true => config.own_addr().to_owned(),
        false => format!("127.0.0.1:{}", config.listen),
    };
    let others = config.peers.values().filter(|it| *it != config.own_addr()).cloned();
    Ok(Some([own].into_iter().chain(others).collect()))
}

fn of_cfs_cli(file: &Path, has_ca: bool) -> Result<Option<Vec<String>>, String> {
    let Some(text) = read(file)? else { return Ok(None) };
    let name = file.display().to_string();
    let json: Value = serde_json::from_str(&text).map_err(|why| format!("{name}: {why}"))?;
    // Go matches keys in any case.
    let key = json
        .as_object()
        .and_then(|it| it.iter().find(|it| it.0.eq_ignore_ascii_case("masterAddr")));
    let all = key.and_then(|it| it.1.as_array()).into_iter().flatten().filter_map(Value::as_str);
    // For `cfs-cli` the default port is that of HTTP.
    let with_port =
        |it: &str| if split_token(it).1.contains(':') { it.to_owned() } else { format!("{it}:80") };
    let all: Vec<String> = all.filter(|it| *it != CFS_CLI_PLACEHOLDER).map(with_port).collect();
    (!all.is_empty()).then(|| typed(&name, &all.join(","), has_ca)).transpose()
}

fn typed(source: &str, list: &str, has_ca: bool) -> Result<Vec<String>, String> {
    let each = list.split(',').flat_map(str::split_whitespace).map(|it| master(it, has_ca));
    match each.collect::<Result<Vec<_>, _>>() {
        Ok(all) if all.is_empty() => Err(format!("{source} is empty: specify at least one master")),
        all => all.map_err(|why| format!("{source} {why}")),
    }
}

/// The token of an address that begins with `NAME:SECRET@`, as for CubeFS programs, and the rest.
pub fn split_token(addr: &str) -> (Option<&str>, &str) {
    match addr.rsplit_once('@') {
        Some((credential, rest)) => (Some(credential), rest),
        None => (None, addr),
    }
}

/// Whether this machine has the address.
pub fn is_here(addr: &str) -> bool {
    let found = addr.to_socket_addrs().into_iter().flatten();
    found.map(|it| (it.ip(), 0)).any(|it| UdpSocket::bind(it).is_ok())
}

/// `HOST:PORT` of a master as people type it.
pub fn master(typed: &str, has_ca: bool) -> Result<String, String> {
    if let Some((credential, rest)) = typed.rsplit_once('@') {
        let (scheme, credential) =
            credential.split_at(credential.find("://").map_or(0, |at| at + 3));
        return Ok(format!("{credential}@{}", master(&format!("{scheme}{rest}"), has_ca)?));
    }
    let wrong = |why: &str| Err(format!("{typed:?}: {why}"));
    let rest =
        match typed.split_once("://").map(|(scheme, rest)| (scheme.to_ascii_lowercase(), rest)) {
            None => typed,
            Some((scheme, rest)) if scheme == if has_ca { "https" } else { "http" } => rest,
            Some((scheme, _)) if scheme == "https" => {
                return wrong("https requires a CA certificate: specify --ca");
            }
            Some(_) => return wrong("the scheme must be http, or https with --ca"),
        };
    let rest = rest.trim_end_matches('/');
    if let Ok(ip) = rest.trim_matches(['[', ']']).parse::<Ipv6Addr>() {
        return Ok(format!("[{ip}]:{PORT}"));
    }
    let (host, port) =
        rest.rsplit_once(':').map_or((rest, Ok(PORT)), |(host, port)| (host, port.parse()));
    match port {
        Ok(port) if !host.is_empty() && !host.contains('/') => Ok(format!("{host}:{port}")),
        _ => wrong("expected HOST or HOST:PORT, without a path"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_taken_as_people_type_them() {
        for (typed, meant) in [
            ("m1", "m1:17010"),
            ("HTTP://10.0.0.1:80/", "10.0.0.1:80"),
            ("::1", "[::1]:17010"),
            ("[::1]", "[::1]:17010"),
            ("http://[fd00::1]:7", "[fd00::1]:7"),
        ] {
            assert_eq!(master(typed, false).unwrap(), meant);
        }
        assert!(master("https://m1", false).unwrap_err().contains("--ca"));
        assert_eq!(master("https://m1", true).unwrap(), "m1:17010");
        assert!(["m1:x", "m1/admin", ":1", "ftp://m1"].iter().all(|it| master(it, false).is_err()));
    }

    #[test]
    fn the_file_of_cfs_cli_counts_once_it_is_configured() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let with = |text: &str| {
            std::fs::write(&file, text).unwrap();
            of_cfs_cli(file.path(), false)
        };
        assert_eq!(
            with("\u{feff}{\"MasterAddr\": [\"a:1\",\r\n\"b\"]}").unwrap().unwrap(),
            ["a:1", "b:80"]
        );
        assert_eq!(with(r#"{"masterAddr": ["master.cube.io"]}"#), Ok(None));
        assert!(with("{").unwrap_err().contains("line 1"));
    }
}
