//! What a changing request says besides what its route reads. v3.5.3 drops it in silence: a dry run
//! would be carried out, and a mistyped limit would mean "no limit".

mod request_values;

use crate::api::routing::request::Ctx;
use crate::api::routing::route::{DRY_RUN, Effect, Role, Route, TICKET};
use crate::go::number::parse_bool;
use crate::limits;
use crate::wire::reply::{ApiError, abridged, quoted};
use request_values::{Item, Place};

/// The parameter by which some routes show what they would do.
const PLAN: &str = "plan";
/// What the programs of CubeFS call themselves. They send parameters that no master reads.
const CUBEFS: &str = "cubefs-sdk";
/// Names that a reply lists.
const NAMED_MAX: usize = 10;

/// Names that ask for a dry run, as [`plain`] writes them. So does each with "dry" in it.
const DRY_WORDS: &[&str] = &[
    "plan",
    "preview",
    "simulate",
    "simulation",
    "pretend",
    "noop",
    "whatif",
    "check",
    "test",
    "validate",
    "noact",
    "nochange",
    "nochanges",
    "noexec",
    "noexecute",
    "explain",
    "trial",
    "rehearse",
    "show",
    "print",
    "recon",
];
/// Names that ask for one when they are false.
const FOR_REAL: &[&str] =
    &["yes", "confirm", "apply", "execute", "exec", "commit", "act", "run", "really"];
/// Texts that are lists, tickets or documents.
const LONG: &[&str] =
    &["addr", "slots", "query", "owner", "keep", "drop", "delete", "dataNode", "metaNode", TICKET];

/// The request asks for a dry run, and its route offers one.
pub(crate) fn is_dry_run(ctx: &Ctx) -> bool {
    ctx.route.has_dry_run && ctx.form().is_ok_and(|it| parse_bool(it.get(DRY_RUN.name)) == Ok(true))
}

/// The request changes nothing, although its route can.
pub fn only_reads(ctx: &Ctx) -> bool {
    let route = ctx.route;
    let Ok(form) = &ctx.form.explicit else { return route.effect == Effect::Read };
    let is_off =
        |param: &str| form.get(param).is_empty() || parse_bool(form.get(param)) == Ok(false);
    (route.effect == Effect::Read && route.unless.is_none())
        || (declares(route, PLAN) && parse_bool(form.get(PLAN)) == Ok(true))
        || is_dry_run(ctx)
        || route.acts_with.is_some_and(is_off)
        || route.only_reads_with.is_some_and(|(param, value)| form.get(param) == value)
        || route
            .unless
            .is_some_and(|unless| unless.values.contains(&ctx.glimpse(unless.param).as_str()))
}

/// Returns a warning that names what the route ignores, if there is something.
///
/// # Errors
/// The request asks for a dry run that the route does not offer, has a text that is too long, or
/// says something that must not be ignored.
pub fn examine(ctx: &Ctx) -> Result<Option<String>, ApiError> {
    let route = ctx.route;
    if route.effect != Effect::Change {
        return Ok(None);
    }
    // Handlers read it after their change.
    if declares(route, "format") {
        ctx.wants_json()?;
    }
    let unchanged = |why: String| Err(ApiError::param(why).more("nothing was changed"));
    let acts = !only_reads(ctx);
    let is_cubefs = ctx.header("user-agent").starts_with(CUBEFS);
    let mut ignored = Vec::new();
    for item in request_values::by(ctx)? {
        let Item { name, value, place, is_read } = &item;
        if acts && asks_for_a_dry_run(route, &item) {
            let how = match (declares(route, PLAN), route.acts_with) {
                (true, _) => "pass plan=true exactly once, in the query string".to_owned(),
                _ if route.has_dry_run => {
                    "pass dryRun=true exactly once, in the query string".to_owned()
                }
                (_, Some(param)) => format!("omit {param}"),
                _ => format!("{} does not support dry runs", route.path),
            };
            return unchanged(format!("{} requests a dry run: {how}", quoted(name)));
        }
        let most = match name.as_str() {
            "zoneName" if route.role == Role::Node => limits::ZONE_NAME_BYTES_MAX,
            name if LONG.contains(&name) && route.role != Role::Node => limits::LONG_TEXT_BYTES_MAX,
            _ => limits::TEXT_BYTES_MAX,
        };
        if *is_read && value.len() > most {
            return unchanged(format!(
                "{} is {} bytes long; the limit is {most}",
                quoted(name),
                value.len()
            ));
        }
        if *is_read || *place == Place::Header || is_cubefs {
            continue;
        }
        let meant = meant(ctx, &item);
        // Scripts send `format` to every route. It is about the reply alone.
        let matters = (route.is_strict && name != "format") || meant.is_some();
        if (acts || is_dry_run(ctx)) && route.role != Role::Node && matters {
            let hint = meant.map(|it| format!("; did you mean {it}?")).unwrap_or_default();
            return unchanged(format!(
                "{} would be ignored by {}{hint}",
                described(route, &item),
                route.path
            ));
        }
        ignored.push(described(route, &item));
    }
    ignored.dedup();
    Ok((!ignored.is_empty()).then(|| format!("ignored: {}", abridged(&ignored, NAMED_MAX))))
}

fn declares(route: &Route, name: &str) -> bool {
    name == TICKET || route.params().any(|input| input.name == name)
}

/// Lower case, letters and digits alone.
fn plain(text: &str) -> String {
    /// No name of a parameter is longer.
    const CHARS_MAX: usize = 64;
    let letters = text.chars().filter(char::is_ascii_alphanumeric).take(CHARS_MAX);
    letters.map(|it| it.to_ascii_lowercase()).collect()
}

/// Whether so many typos turn one [`plain`] word into the other.
fn is_within(typos: usize, one: &str, other: &str) -> bool {
    one.len().abs_diff(other.len()) <= typos && strsim::damerau_levenshtein(one, other) <= typos
}

fn is_dry_word(word: &str) -> bool {
    let bare = ["x", "cfs", "is", "only", "just", "show"].iter().fold(word, |word, prefix| {
        word.strip_prefix(prefix).filter(|it| !it.is_empty()).unwrap_or(word)
    });
    let bare = ["only", "mode", "run"]
        .iter()
        .fold(bare, |word, end| word.strip_suffix(end).unwrap_or(word));
    let is_mistyped = |known: &&str| is_within(1, bare, known);
    word.contains("dry")
        || DRY_WORDS.contains(&bare)
        || ["plan", "preview", "simulate"].iter().any(is_mistyped)
        || is_within(1, word, "dryrun")
}

fn asks_for_a_dry_run(route: &Route, Item { name, value, place, is_read }: &Item) -> bool {
    let (word, value) = (plain(name.rsplit('.').next().unwrap_or_default()), plain(value));
    let is_false = ["false", "f", "0", "no", "n", "off"].contains(&value.as_str());
    match place {
        Place::Header if word == "prefer" => value.contains("dry"),
        Place::Header => is_dry_word(&word) && !is_false,
        _ if *is_read => {
            [PLAN, DRY_RUN.name].contains(&name.as_str()) && declares(route, name) && !is_false
        }
        _ if FOR_REAL.contains(&word.as_str()) => is_false,
        _ => (is_dry_word(&word) && !is_false) || (value != "test" && is_dry_word(&value)),
    }
}

/// The parameter that is missing, and that this unknown one resembles.
fn meant(ctx: &Ctx, item: &Item) -> Option<&'static str> {
    /// Shorter names resemble each other by chance.
    const CHARS_MIN: usize = 5;
    let word = plain(&item.name);
    let resembles = |known: &&str| {
        let allowed =
            usize::from(known.len() >= CHARS_MIN) + usize::from(known.len() >= 2 * CHARS_MIN);
        is_within(allowed, &plain(known), &word)
    };
    let params = ctx.route.params().map(|input| input.name);
    let mut missing = params.filter(|name| ctx.form.implicit.first(name).is_none());
    missing.find(resembles).filter(|known| *known != item.name && !declares(ctx.route, &item.name))
}

fn described(route: &Route, item: &Item) -> String {
    let name = quoted(&item.name);
    match item.place {
        Place::Member => format!("the body field {name}"),
        Place::Body => format!("{name} in the body"),
        _ if declares(route, &item.name) => format!("a duplicate or malformed {name}"),
        _ => format!("the unknown parameter {name}"),
    }
}
