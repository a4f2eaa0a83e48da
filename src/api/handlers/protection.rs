//! Who may do what, and who changed what. Our own routes.

use crate::api::routing::params::Params;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::ids::Index;
use crate::master::access::rights::{self, Grant};
use crate::master::access::stages;
use crate::model::{Key, Mode, Proof, Protection, Right, Role};
use crate::state::{State, Txn};
use crate::view::protection::{
    AskerView, AuditView, LackingView, ProtectionView, RightView, UnentitledView, stage_text,
};
use crate::wire::reply::{ApiError, quoted};

pub const ROUTES: &[Route] = &[
    open("/whoami", GET, Leader, Read, Anyone, "the caller's identity and roles")
        .reads(&[FORMAT])
        .to(&whoami),
    open(
        "/protection",
        GET,
        Leader,
        Read,
        Operator,
        "access control mode, and callers that lack a required role",
    )
    .reads(&[FORMAT])
    .to(&protection),
    route(
        "/protection/set",
        GET_POST,
        Leader,
        Change,
        Admin,
        "set the access control mode: off, warn, learn, standard or enforce",
    )
    .reads(&[must("mode", Text), may("force", Bool), FORMAT])
    .own_ticket("master:protectionset")
    .dry_runs()
    .to(&protect),
    open("/right/list", GET, Leader, Read, Operator, "list granted roles")
        .reads(&[FORMAT])
        .to(&list),
    route(
        "/right/grant",
        GET_POST,
        Leader,
        Change,
        Admin,
        "grant a role to a token, an address or a certificate",
    )
    .reads(SHOWN)
    .reads(&[
        must("role", Text),
        may("volume", Text),
        may("days", U64),
        may("relaysBrowsers", Bool),
        FORMAT,
    ])
    .own_ticket("master:rightgrant")
    .strict()
    .dry_runs()
    .to(&grant),
    route("/right/revoke", GET_POST, Leader, Change, Admin, "revoke a role")
        .reads(SHOWN)
        .reads(&[may("force", Bool), FORMAT])
        .own_ticket("master:rightrevoke")
        .dry_runs()
        .to(&revoke),
    open("/audit", GET, Leader, Read, Operator, "audit log of changes, newest last")
        .reads(&[
            may("since", Text),
            may("who", Text),
            may("volume", Text),
            may("count", U32),
            FORMAT,
        ])
        .to(&audited),
];

const FORMAT: Input = may("format", Text);
/// One of them says who has the role.
const SHOWN: &[Input] = &[may("token", Text), may("address", Text), may("certificate", Text)];
const DAY_SECS: u64 = 86_400;
const DAYS_MAX: u64 = 100 * 366;

/// The only one of [`SHOWN`] that is there.
fn shown(p: &Params) -> Result<(Proof, &str), ApiError> {
    let given = |proof: &Proof| Some((*proof, p.optional(proof.text())?));
    let mut all = Proof::ALL.iter().filter_map(given);
    match (all.next(), all.next()) {
        (Some((Proof::Token, name)), None) if rights::has_secret(name) => Err(ApiError::param(
            "token must be only the name, which has no '.' or ':'; nothing was changed",
        )),
        (Some(shown), None) => Ok(shown),
        _ => Err(ApiError::param("specify exactly one of token, address or certificate")),
    }
}

fn one_of(param: &str, found: &str, names: impl Iterator<Item = &'static str>) -> ApiError {
    let names: Vec<&str> = names.collect();
    ApiError::param(format!("{param} must be one of {}, found {}", names.join(", "), quoted(found)))
}

/// `/whoami`.
pub async fn whoami(ctx: Ctx) -> Result<Reply, ApiError> {
    let view = AskerView {
        address: ctx.asker.addr.clone(),
        name: ctx.asker.name.clone(),
        roles: ctx.asker.roles(&ctx.master.state()),
        has_invalid_token: ctx.asker.has_void_token,
    };
    ctx.answer(&view, view.text())
}

/// `/protection`.
pub async fn protection(ctx: Ctx) -> Result<Reply, ApiError> {
    let state = ctx.master.state();
    let unentitled = ctx.service.guard.all().into_iter();
    let view = ProtectionView {
        mode: state.access_mode().text(),
        stage: stage_text(&state, ctx.master.env.wall().secs()),
        programs: state.protection.as_ref().map(|it| it.programs.clone()).unwrap_or_default(),
        off_here: ctx.master.config.protection_off,
        unentitled: unentitled
            .map(|(route, caller, count)| UnentitledView { route, caller, count })
            .collect(),
        lacking: ctx.service.guard.lacking(&state, ctx.master.env.now()),
    };
    ctx.answer(&view, view.text())
}

/// The state after a change that is not committed.
fn with(state: &State, change: impl FnOnce(&mut Txn<'_>)) -> State {
    let (mut txn, mut after) = (Txn::new(state), state.clone());
    change(&mut txn);
    after.apply(Index(state.applied.0 + 1), &txn.finish("", 0));
    after
}

/// Storage nodes that a refusal names.
const SILENCED_NAMED_MAX: usize = 5;

/// Refuses a state in which storage nodes have no right to report.
fn silences_no_node(ctx: &Ctx, state: &State) -> Result<(), ApiError> {
    let silenced = ctx.service.guard.would_silence(state, ctx.master.env.now());
    if silenced.is_empty() {
        return Ok(());
    }
    let (count, first) =
        (silenced.len(), silenced[..silenced.len().min(SILENCED_NAMED_MAX)].join(", "));
    let text =
        format!("{count} storage nodes would be denied access and considered unreachable: {first}");
    Err(ApiError::param(text)
        .more("grant the node role to the addresses that they report from, or repeat the ctl command with --force"))
}

/// `/protection/set`. To enforce access control, the caller must be an admin, and the storage nodes
/// must be allowed to report: without their reports the whole cluster is unavailable.
pub async fn protect(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let text = p.required("mode")?;
    let mode = Mode::parse(text)
        .ok_or_else(|| one_of("mode", text, Mode::ALL.iter().map(|mode| mode.text())))?;
    let (state, force) = (ctx.master.state(), p.bool_val_or("force", false)?);
    let after = with(&state, |txn| {
        let mut record = Protection::clone(&state.protection.clone().unwrap_or_default());
        stages::set_mode(&mut record, mode, 0);
        txn.put(record);
    });
    if mode == Mode::Enforce && !ctx.asker.may(&after, Admin, "") {
        return Err(ApiError::param(
            "you do not have the admin role and could not undo this change",
        )
        .more("retry with a token that has the admin role"));
    }
    let ends_learning = mode == Mode::Standard && state.access_mode() == Mode::Learn;
    if ends_learning && !force && !stages::has_heard_all(&ctx.master) {
        return Err(ApiError::param("this leader may not have heard every object node yet")
            .more("wait until it has led for 11 minutes, or repeat the ctl command with --force"));
    }
    if mode >= Mode::Standard && !force {
        silences_no_node(&ctx, &after)?;
    }
    rights::protect(&ctx.master, ctx.route.path, mode).await?;
    let mut said = format!("access control mode is now {}", mode.text());
    let lacking = ctx.service.guard.lacking(&after, ctx.master.env.now());
    if mode.refuses() && !lacking.is_empty() {
        said += "\nwarning: these callers are now denied access:\n";
        said += lacking.iter().map(LackingView::lines).collect::<String>().trim_end();
    }
    ctx.answer(&said, format!("{said}\n"))
}

/// `/right/list`.
pub async fn list(ctx: Ctx) -> Result<Reply, ApiError> {
    let now = ctx.master.env.wall().secs();
    let state = ctx.master.state();
    let all: Vec<RightView> =
        state.rights.values().map(|right| RightView::of(right, now)).collect();
    let text = all.iter().map(RightView::line).collect();
    ctx.answer(&all, text)
}

/// `/right/grant`. The secret of a new token is in this reply only.
pub async fn grant(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let (proof, name) = shown(&p)?;
    let text = p.required("role")?;
    let role = Role::parse(text)
        .ok_or_else(|| one_of("role", text, Role::ALL.iter().skip(1).map(|role| role.text())))?;
    let is_relay = p.bool_val_or("relaysBrowsers", false)?;
    let days = p.valid_or::<u64>("days", 0)?;
    if days > DAYS_MAX {
        return Err(ApiError::param(format!("days must be at most {DAYS_MAX}, found {days}")));
    }
    let until = match days {
        0 => 0,
        days => ctx.master.env.wall().secs() + (days * DAY_SECS) as i64,
    };
    let volume = p.optional("volume").unwrap_or_default().to_owned();
    let grant = Grant { proof, name: name.to_owned(), role, volume, until };
    let before = ctx.master.state().rights.get(&(proof, name.to_owned())).cloned();
    let before = before.filter(|it| (it.role(), &it.volume) != (role, &grant.volume));
    let replaced =
        before.map(|it| format!(", replacing {} {}", it.role, it.volume)).unwrap_or_default();
    let said = match rights::grant_with(&ctx.master, ctx.route.path, &grant, is_relay).await? {
        Some(token) => token,
        None => format!("{} {name} now has the {text} role{}", proof.text(), replaced.trim_end()),
    };
    ctx.answer(&said, format!("{said}\n"))
}

/// `/right/revoke`. An address from which storage nodes report keeps its role, unless it is forced.
pub async fn revoke(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let (proof, name) = shown(&p)?;
    let (state, force) = (ctx.master.state(), p.bool_val_or("force", false)?);
    if proof == Proof::Address && !force && ctx.service.mode(&state).refuses() {
        let after = with(&state, |txn| {
            rights::forget_programs(txn, name);
            txn.delete::<Right>(&Key::Right(proof, name.to_owned()).to_string());
        });
        silences_no_node(&ctx, &after)?;
    }
    rights::revoke(&ctx.master, ctx.route.path, proof, name).await?;
    let said = format!("{} {name} no longer has a role", proof.text());
    ctx.answer(&said, format!("{said}\n"))
}

/// `/audit`: since a time ago, such as `24h`, of one caller, of one volume; the last `count`.
pub async fn audited(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let since = p.secs("since")?.map_or(0, |ago| ctx.master.env.wall().secs().saturating_sub(ago));
    let (who, volume) = (p.optional("who"), p.optional("volume"));
    let state = ctx.master.state();
    let count = p.valid_or("count", u32::MAX)? as usize;
    let mut all: Vec<AuditView> = state
        .audited
        .values()
        .filter(|record| record.at >= since)
        .filter(|record| {
            who.is_none_or(|who| {
                record.by.contains(who) || record.from.split([',', ' ']).any(|addr| addr == who)
            })
        })
        .filter(|record| volume.is_none_or(|volume| record.volume == volume))
        .rev()
        .take(count)
        .map(|record| AuditView::of(record))
        .collect();
    all.reverse();
    let text = match all.is_empty() {
        true => "no changes\n".to_owned(),
        false => all.iter().map(AuditView::line).collect(),
    };
    ctx.answer(&all, text)
}
