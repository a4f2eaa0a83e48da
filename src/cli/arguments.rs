//! What holds for the arguments of all commands: keywords ignore case, and an empty value is refused.

use cfs_master::api::routing::typed;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{ArgMatches, Command, Parser};

/// Free text, which may be empty.
const TEXTS: [&str; 2] = ["reason", "description"];

/// Exits 2 if they are wrong.
pub fn parse<T: Parser>() -> T {
    let mut command = ignoring_case(T::command());
    let matches = command.get_matches_mut();
    refuse_empty(&mut command, &matches);
    T::from_arg_matches(&matches).unwrap_or_else(|it| it.exit())
}

fn ignoring_case(command: Command) -> Command {
    let command = command
        .mut_args(|it| if it.get_action().takes_values() { it.ignore_case(true) } else { it });
    command.mut_subcommands(ignoring_case)
}

/// An unset variable in a script must not mean "the default", or "all".
fn refuse_empty(command: &mut Command, matches: &ArgMatches) {
    let is_empty = |id: &str| {
        matches.value_source(id) == Some(ValueSource::CommandLine)
            && matches
                .get_raw(id)
                .into_iter()
                .flatten()
                .any(|it| typed::list(&it.to_string_lossy()).next().is_none())
    };
    let mut values = command
        .get_arguments()
        .filter(|it| it.get_action().takes_values() && !TEXTS.contains(&it.get_id().as_str()));
    let empty = values
        .find(|it| is_empty(it.get_id().as_str()))
        .map(|it| format!("the value of '{it}' is empty"));
    drop(values);
    if let Some(why) = empty {
        command.error(ErrorKind::InvalidValue, why).exit();
    }
    if let Some((name, matches)) = matches.subcommand() {
        command.find_subcommand_mut(name).into_iter().for_each(|it| refuse_empty(it, matches));
    }
}

pub fn keyword<const N: usize>(words: [&'static str; N]) -> impl TypedValueParser<Value = String> {
    PossibleValuesParser::new(words).map(|it| typed::keyword(&it))
}

fn expected(what: &str) -> String {
    format!("expected {what}")
}

pub fn switch(text: &str) -> Result<bool, String> {
    typed::switch(text).map_err(expected)
}

/// With single commas between its items.
pub fn list(text: &str) -> Result<String, String> {
    Ok(typed::list(text).collect::<Vec<_>>().join(","))
}

pub fn bytes(text: &str) -> Result<u64, String> {
    typed::size(text, 1).map_err(expected)
}

pub fn mib(text: &str) -> Result<u64, String> {
    whole(typed::size(text, 1 << 20), 1 << 20, "MiB")
}

pub fn gib(text: &str) -> Result<u64, String> {
    whole(typed::size(text, 1 << 30), 1 << 30, "GiB")
}

pub fn hours(text: &str) -> Result<u64, String> {
    text.trim().parse().or_else(|_| {
        whole(
            typed::duration(text).map(|it| it.as_nanos().div_ceil(1_000_000_000) as u64),
            3_600,
            "hours",
        )
    })
}

pub fn days(text: &str) -> Result<u64, String> {
    text.trim().parse().or_else(|_| whole(Ok(hours(text)?), 24, "days"))
}

/// Nothing is rounded: 0 often means no limit.
fn whole(value: Result<u64, &str>, unit: u64, name: &str) -> Result<u64, String> {
    let value = value.map_err(expected)?;
    (value % unit == 0)
        .then_some(value / unit)
        .ok_or_else(|| expected(&format!("a whole number of {name}")))
}
