//! What a problem is about, and the command to run first. No such command changes anything.

use super::Problem;
use serde::Serialize;

/// What a name in a problem refers to, in the words of `ctl why`. Empty if it has no page of its own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Subject {
    kind: &'static str,
    name: String,
}

impl Problem {
    /// One for each name.
    pub(crate) fn subjects(&self) -> Vec<Subject> {
        self.names.iter().map(|name| self.subject(name)).collect()
    }

    fn subject(&self, name: &str) -> Subject {
        let mut words = name.split(' ');
        let [first, second] = [(); 2].map(|()| words.next().unwrap_or_default());
        let (kind, name) = match self.code.split_once('_').unwrap_or_default() {
            ("PARTITION", _) if first == "mp" => ("meta-partition", second),
            ("PARTITION" | "REPLICAS" | "SCRUB" | "EXTENTS" | "DATA", _)
            | ("REPLICA", "DAMAGED") => ("data-partition", second.trim_end_matches(':')),
            ("META", _) => {
                ("meta-partition", words.next().unwrap_or_default().trim_end_matches(':'))
            }
            ("VOLUME" | "LC", _) => ("volume", first),
            ("MOVE", _) => ("move", first),
            ("NODE", "HELD") => ("", ""),
            ("NODE" | "DISK", _)
            | ("FLASH", "NODE_DOWN")
            | ("REPLICA", "LOST" | "STUCK")
            | ("AUTOPILOT", "HELD") => ("node", first),
            _ => ("", ""),
        };
        Subject { kind, name: name.to_owned() }
    }

    /// For its first subject, quoted for a shell.
    pub(crate) fn command(&self) -> String {
        let first = self.names.first().map_or("", String::as_str);
        let Subject { kind, name } = self.subject(first);
        let words: &[&str] = match self.code.split_once('_').unwrap_or((self.code, "")) {
            ("PARTITION", "SHORT") => &["partition", "list", "--degraded"],
            ("DISK", "BROKEN") => {
                &["disk", "drain", &name, first[name.len()..].trim_start(), "--dry-run"]
            }
            ("DISK", _) => &["disk", "list", &name],
            ("REPLICA", "LOST") => &["recover", &name],
            ("REPLICA", "STUCK") => &["partition", "list", "--degraded"],
            ("POWER", _) => &["scrub", "--status"],
            ("PROBES", _) => &["status"],
            ("RESTORED", _) | ("REPLICA", "UNRECORDED") => &["adopt"],
            ("REPLICA" | "REPLICAS" | "SCRUB" | "EXTENTS" | "META" | "DATA", _) => {
                &["scrub", "--status"]
            }
            ("NODE", "HELD") => &["admit"],
            ("AUTOPILOT", "ADVICE") => &["autopilot", "plan"],
            ("AUTOPILOT", _) => &["autopilot"],
            ("CLUSTER", "STARTING") => &["node", "list"],
            ("MASTER" | "LEADER" | "BACKUP" | "CERTIFICATE" | "CLUSTER", _) => &["master", "list"],
            ("ZONE", _) => &["zone", "list"],
            ("FLASH" | "LC" | "NEW", _) => &["node", "list"],
            _ => &["why", kind, &name],
        };
        // Names are printable, so they have no NUL.
        format!("cfs-master ctl {}", shlex::try_join(words.iter().copied()).unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Cases, Severity, codes};

    fn command(code: &'static str, name: &str) -> Vec<String> {
        let problem = Cases::of([name].iter()).problem(code, Severity::Error, "", "").unwrap();
        let problem = problem.problem(&crate::plan::world::World::new().view());
        shlex::split(&problem.command()).unwrap().split_off(2)
    }

    #[test]
    fn every_code_has_a_command_and_a_name_stays_one_word() {
        assert!(codes().iter().all(|code| !command(code, "a b").contains(&String::new())));
        assert_eq!(command("PARTITION_NO_LEADER", "mp 7 of v"), ["why", "meta-partition", "7"]);
        let disk = "/a b'; $(reboot)";
        assert_eq!(
            command("DISK_BROKEN", &format!("h:1 {disk}")),
            ["disk", "drain", "h:1", disk, "--dry-run"]
        );
    }
}
