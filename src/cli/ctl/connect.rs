//! `cfs-master ctl connect`: a role for a program, and the lines that its configuration takes.

use super::request::to;
use super::{Ctl, Outcome, access};
use cfs_master::features::status::views::Summary;
use cfs_master::model::Role;
use clap::{Args, ValueEnum};
use serde_json::json;

#[derive(Args)]
pub struct Connect {
    program: Program,
    /// Name of the new token. The default is the program's.
    #[arg(long)]
    name: Option<String>,
    /// Grant the role to the program's IP address instead. The dashboard needs this, and no browser may run there.
    #[arg(
        long,
        value_name = "IP",
        conflicts_with = "name",
        required_if_eq("program", "dashboard")
    )]
    address: Option<String>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Program {
    CfsCli,
    Objectnode,
    /// A mount with an access key. One with the owner's name needs no token.
    Mount,
    Csi,
    Dashboard,
    Prometheus,
}

impl Program {
    fn role(self) -> Role {
        match self {
            Self::CfsCli | Self::Dashboard => Role::Admin,
            Self::Objectnode | Self::Csi => Role::ObjectNode,
            Self::Mount => Role::Node,
            Self::Prometheus => Role::Reader,
        }
    }

    /// What to put where. CubeFS programs send the `NAME:SECRET@` of an address as their credential.
    fn settings(self, token: Option<&str>, masters: &[String]) -> String {
        let credential = token.map(|it| it.replacen('.', ":", 1) + "@").unwrap_or_default();
        let addrs = Vec::from_iter(masters.iter().map(|it| format!("{credential}{it}")));
        let list = addrs.join(",");
        match self {
            Self::CfsCli => {
                format!("# ~/.cfs-cli.json, with mode 600\n{}", json!({"masterAddr": addrs}))
            }
            Self::Objectnode => {
                format!("# In the object node's configuration\n\"masterAddr\": {}", json!(addrs))
            }
            Self::Mount => {
                format!("# In the client's configuration\n\"masterAddr\": {}", json!(list))
            }
            Self::Csi => {
                format!("# In the parameters of the StorageClass\nmasterAddr: {}", json!(list))
            }
            Self::Dashboard => format!(
                "# As the cluster's master addresses in cubefs-dashboard\n{}",
                addrs.join("\n")
            ),
            Self::Prometheus => format!(
                "# In scrape_configs\n- job_name: cfs-master{}\n  static_configs: {}",
                token
                    .map(|it| format!("\n  authorization: {}", json!({"credentials": it})))
                    .unwrap_or_default(),
                json!([{"targets": masters}])
            ),
        }
    }
}

impl Connect {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        let program = self.program.to_possible_value().expect("none is hidden");
        let name = self.name.as_deref().unwrap_or(program.get_name());
        let masters = ctl.read::<Summary>(to("/status")).await?.masters;
        let masters = Vec::from_iter(masters.into_iter().map(|it| it.addr));
        let role = access::Role::without_expiry(self.program.role().text());
        let (preview, request) = match (self.address.as_deref(), self.program) {
            (None, _) => {
                let (preview, request) = role.grant(("token", name));
                (format!("{preview} It is shown only now."), request)
            }
            // The dashboard rejects a token in an address, and passes its users' headers on.
            (Some(address), Program::Dashboard) => role.grant_with_browsers(("address", address)),
            (Some(address), _) => role.grant(("address", address)),
        };
        let mut change = ctl.preview(preview);
        let Some(response) = change.send(request).await? else { return change.previewed() };
        let token = self.address.is_none().then(|| response.trim());
        change.data = json!({"Token": token, "Masters": masters});
        change.done(self.program.settings(token, &masters))
    }
}
