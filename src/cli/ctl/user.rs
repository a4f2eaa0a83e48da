//! `cfs-master ctl user`. Secrets are read from files, because other processes can see arguments.

use super::answer::parse;
use super::delete::{Confirmed, Thing};
use super::output::{fields, print, print_json, table, text};
use super::request::to;
use super::{Ctl, Outcome};
use crate::cli::{arguments, client::secret};
use cfs_master::api::routing::typed;
use cfs_master::features::status::views::VolumeRow;
use cfs_master::model::{User, UserType};
use clap::{ArgGroup, Args, Subcommand};
use serde_json::{Value, json};
use std::path::PathBuf;

#[derive(Subcommand)]
pub enum Command {
    /// List users with their volumes.
    #[command(after_help = example!("user list"))]
    List,
    /// Show a user and its permissions.
    #[command(after_help = example!("user show web --secret"))]
    Show {
        name: String,
        /// Include the secret key.
        #[arg(long)]
        secret: bool,
    },
    /// Create a user, and print its S3 keys.
    #[command(after_help = example!("user create web --description 'web servers'"))]
    Create(Values),
    /// Change a user.
    #[command(after_help = example!("user set web --secret-key-file new.key"), mut_group("values", |it| it.required(true)))]
    Set(Values),
    /// Delete a user that owns no volume. Asks for confirmation first.
    #[command(after_help = example!("user delete web --confirm web"))]
    Delete(Confirmed),
    /// Replace a user's permissions on a volume.
    #[command(after_help = example!("user grant web photos read-only", "user grant web photos read-write --path /uploads"))]
    Grant {
        name: String,
        volume: String,
        /// read-only, read-write, or policies such as action:oss:GetObject; separated by commas.
        permissions: String,
        /// Restrict mounts to this directory. The permission then gives no access through S3.
        #[arg(long)]
        path: Option<String>,
    },
    /// Remove a user's permissions on a volume.
    #[command(after_help = example!("user revoke web photos"))]
    Revoke { name: String, volume: String },
}

#[derive(Args)]
#[command(group = ArgGroup::new("values").multiple(true))]
pub struct Values {
    name: String,
    /// The default for a new user is normal.
    #[arg(long = "type", group = "values", value_parser = arguments::keyword(["normal", "admin"]))]
    kind: Option<String>,
    /// What the user is for.
    #[arg(long, group = "values")]
    description: Option<String>,
    /// 16 letters or digits. The default for a new user is random.
    #[arg(long, value_name = "KEY", group = "values")]
    access_key: Option<String>,
    /// A file with 32 letters or digits. The default for a new user is random.
    #[arg(long, value_name = "FILE", group = "values")]
    secret_key_file: Option<PathBuf>,
    /// A file with the password for the CubeFS console.
    #[arg(long, value_name = "FILE", group = "values")]
    password_file: Option<PathBuf>,
}

impl Values {
    /// The lines of the preview, and the body. The two routes name the ID, keys and password differently.
    fn request(
        &self,
        [id, access, key, password]: [&str; 4],
        or_kind: Option<&str>,
    ) -> Result<(String, Value), String> {
        let read = |file: &Option<PathBuf>, what| {
            file.as_deref().map(|it| secret(it, what).map(|it| it.trim().to_owned())).transpose()
        };
        let from =
            |file: &Option<PathBuf>| file.as_ref().map(|it| format!("from {}", it.display()));
        let kind = self.kind.as_deref().or(or_kind);
        let shown = [
            ("type", kind.map(str::to_owned)),
            ("description", self.description.clone()),
            ("access key", self.access_key.clone()),
            ("secret key", from(&self.secret_key_file)),
            ("password", from(&self.password_file)),
        ];
        let body = json!({
            id: self.name, "type": kind.map(|it| if it == "admin" { UserType::ADMIN } else { UserType::NORMAL }), "description": self.description,
            access: self.access_key, key: read(&self.secret_key_file, "key")?, password: read(&self.password_file, "password")?,
        });
        Ok((
            shown
                .into_iter()
                .filter_map(|(label, value)| Some(format!("\n  {label}: {}", value?)))
                .collect(),
            body,
        ))
    }
}

impl Command {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        let (preview, path, body) = match self {
            Self::List => return list(ctl).await,
            Self::Show { name, secret } => return show(ctl, find(ctl, name).await?, *secret),
            Self::Create(values) => return create(ctl, values).await,
            Self::Delete(it) => return it.delete(ctl, Thing::User).await,
            Self::Set(it) => {
                let (lines, body) =
                    it.request(["user_id", "access_key", "secret_key", "password"], None)?;
                (format!("Change user {}:{lines}", it.name), "/user/update", body)
            }
            Self::Grant { name, volume, permissions, path } => {
                let policy = typed::list(permissions)
                    .map(|it| policy(it, path.as_deref()))
                    .collect::<Result<Vec<_>, _>>()?;
                let mut preview = format!(
                    "Change the permissions of {name} on volume {volume} from {} to {}.",
                    held(ctl, name, volume).await?,
                    policy.join(", ")
                );
                if path.is_some() {
                    preview += "\nIt applies to mounts only: S3 cannot limit access to a path.";
                }
                (
                    preview,
                    "/user/updatePolicy",
                    json!({"user_id": name, "volume": volume, "policy": policy}),
                )
            }
            Self::Revoke { name, volume } => {
                let preview = format!(
                    "Remove the permissions of {name} on volume {volume}: {}.",
                    held(ctl, name, volume).await?
                );
                (preview, "/user/removePolicy", json!({"user_id": name, "volume": volume}))
            }
        };
        let change = ctl.preview(preview);
        change.send(to(path).posting(body)).await?;
        change.done("Changed the user.".into())
    }
}

fn policy(text: &str, path: Option<&str>) -> Result<String, String> {
    let place = path.map(|it| format!("/{}:", it.trim_matches('/'))).unwrap_or_default();
    match typed::keyword(text).as_str() {
        "read-only" | "readonly" | "ro" => Ok(format!("perm:builtin:{place}ReadOnly")),
        "read-write" | "readwrite" | "rw" => Ok(format!("perm:builtin:{place}Writable")),
        _ if path.is_some() => Err("--path applies to read-only and read-write only".into()),
        _ if cfs_master::master::access::users::policy::is_known(text) => Ok(text.to_owned()),
        _ => Err(format!("{text:?} is not read-only, read-write or a known policy")),
    }
}

async fn find(ctl: &Ctl, name: &str) -> Result<User, String> {
    Ok(ctl.read(to("/user/info").with("user", name)).await?)
}

async fn held(ctl: &Ctl, name: &str, volume: &str) -> Result<String, String> {
    ctl.read::<VolumeRow>(to("/status/volume").with("name", volume)).await?;
    Ok(find(ctl, name)
        .await?
        .policy
        .authorized_vols
        .get(volume)
        .map_or("none".into(), |it| it.join(", ")))
}

fn kind(user: &User) -> &'static str {
    match user.user_type {
        UserType::ROOT => "root",
        UserType::ADMIN => "admin",
        _ => "normal",
    }
}

async fn list(ctl: &Ctl) -> Outcome {
    let mut all: Vec<User> = ctl.read(to("/user/list")).await?;
    all.iter_mut().for_each(|it| it.secret_key.clear());
    if ctl.json {
        return print_json(&all);
    }
    let rows = all.iter().map(|it| {
        let granted = it.policy.authorized_vols.keys().cloned().collect::<Vec<_>>();
        [
            &it.user_id,
            kind(it),
            &it.policy.own_vols.join(", "),
            &granted.join(", "),
            &it.description,
        ]
        .map(text)
    });
    print(&table(["NAME", "TYPE", "OWNS", "MAY USE", "DESCRIPTION"], rows, "No users."))
}

fn show(ctl: &Ctl, mut it: User, with_secret: bool) -> Outcome {
    if !with_secret {
        it.secret_key.clear();
    }
    if ctl.json {
        return print_json(&it);
    }
    let secret = if with_secret { &it.secret_key } else { "hidden; use --secret" };
    let own = [
        ("user", &*it.user_id),
        ("type", kind(&it)),
        ("description", &it.description),
        ("created", &it.create_time),
        ("access key", &it.access_key),
        ("secret key", secret),
        ("owns", &it.policy.own_vols.join(", ")),
    ]
    .map(|(label, value)| (label, text(value)));
    let granted = it
        .policy
        .authorized_vols
        .iter()
        .map(|(volume, all)| ("may use", text(format!("{volume}: {}", all.join(", ")))));
    print(&fields(own.into_iter().chain(granted)))
}

async fn create(ctl: &Ctl, values: &Values) -> Outcome {
    let (lines, body) = values.request(["id", "ak", "sk", "pwd"], Some("normal"))?;
    // The route would replace such a key with a random one.
    if let Some(key) = &values.access_key
        && let Ok(User { user_id, .. }) = ctl.read(to("/user/akInfo").with("ak", key)).await
    {
        return Err(format!("user {user_id} has this access key"));
    }
    let mut change = ctl.preview(format!("Create user {}:{lines}", values.name));
    let Some(answer) = change.send(to("/user/create").posting(body)).await? else {
        return change.previewed();
    };
    let it: User = parse(&answer)?;
    change.data = json!(it);
    change.done(format!(
        "Created user {}.\naccess key  {}\nsecret key  {}",
        it.user_id, it.access_key, it.secret_key
    ))
}
