//! The operator's restart command. An address reaches it only as a whole argument or as a variable.

use super::joined;
use cfs_master::view::restart::Process;
use tokio::process::Command;

/// Each placeholder, with its variable.
const NAMES: [(&str, &str); 3] =
    [("{host}", "CFS_HOST"), ("{addr}", "CFS_ADDR"), ("{role}", "CFS_ROLE")];

pub struct Hook<'a> {
    program: &'a str,
    arguments: &'a [String],
}

impl<'a> Hook<'a> {
    pub fn new(words: &'a [String]) -> Result<Self, String> {
        for (placeholder, variable) in NAMES {
            if let Some(word) =
                words.iter().find(|it| it.contains(placeholder) && *it != placeholder)
            {
                return Err(format!(
                    "{placeholder} must be an argument of its own, not part of {word:?}; a script can read {variable}"
                ));
            }
        }
        let (program, arguments) = words.split_first().ok_or("specify the command after --")?;
        Ok(Self { program, arguments })
    }

    /// These processes are on one machine. The command's output is progress, so it goes to standard error.
    pub async fn run(&self, processes: &[Process]) -> Result<(), String> {
        let host = processes.first().ok_or("the leader lists no such process")?.host.clone();
        let values = [host, joined(processes, |it| &it.addr), joined(processes, |it| &it.role)];
        let arguments = self
            .arguments
            .iter()
            .map(|word| NAMES.iter().position(|(it, _)| it == word).map_or(word, |at| &values[at]));
        let status = Command::new(self.program)
            .args(arguments)
            .envs(NAMES.iter().map(|(_, variable)| variable).zip(&values))
            .stdout(std::io::stderr())
            .kill_on_drop(true)
            .status()
            .await
            .map_err(|why| format!("cannot run {:?}: {why}", self.program))?;
        status.success().then_some(()).ok_or(format!("the command failed ({status})"))
    }
}

/// Nodes choose their own addresses, and ssh passes its arguments to a shell.
pub fn check_address(it: &Process) -> Result<(), String> {
    let is_plain = |text: &str| {
        !text.starts_with('-')
            && text.chars().all(|it| it.is_ascii_alphanumeric() || ".:-_[]".contains(it))
    };
    match is_plain(&it.addr) && is_plain(&it.host) {
        true => Ok(()),
        false => Err(format!("the address {:?} is not safe to pass to a command", it.addr)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_can_be_neither_an_option_nor_shell_syntax() {
        for (host, is_safe) in [
            ("10.0.0.1", true),
            ("[::1]", true),
            ("data-1.example", true),
            ("-oProxy", false),
            ("a;b", false),
            ("$(a)", false),
        ] {
            let it = Process {
                addr: format!("{host}:1"),
                host: host.into(),
                role: "data".into(),
                leads: false,
                ready: true,
                instance: None,
            };
            assert_eq!(check_address(&it).is_ok(), is_safe, "{host}");
        }
    }
}
