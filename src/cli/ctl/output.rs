//! Tables and text for people. Every cell is made printable, because names come from users and nodes.

use super::Outcome;
use cfs_master::view::units::size;
use cfs_master::wire::reply::printable;
use comfy_table::{
    Attribute, Cell, CellAlignment, Color, ColumnConstraint, ContentArrangement, Table, presets,
};
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::future::Future;
use std::io::{ErrorKind, Write, stderr, stdout};
use std::process::ExitCode;

const COLUMNS: u16 = 100;
/// A column up to the width of an IPv4 address and port is not wrapped.
const UNWRAPPED_MAX: u16 = 21;

/// Prints a result. A reader that has left, such as `head`, is no error.
pub fn print(text: &str) -> Outcome {
    match writeln!(stdout(), "{}", text.trim_end()) {
        Err(why) if why.kind() != ErrorKind::BrokenPipe => Err(format!("standard output: {why}")),
        _ => Ok(ExitCode::SUCCESS),
    }
}

/// Runs a command that only prints, until it ends or nobody reads its output.
pub async fn while_read(command: impl Future<Output = Outcome>) -> Outcome {
    tokio::select! {
        biased;
        () = crate::cli::pipes::closed() => Ok(ExitCode::SUCCESS),
        outcome = command => outcome,
    }
}

pub fn print_json(value: &impl Serialize) -> Outcome {
    print(&serde_json::to_string(value).map_err(|why| why.to_string())?)
}

/// Prints a preview or progress. A change is not abandoned because nobody reads that.
pub fn note(text: &str) {
    let _ = writeln!(stderr(), "{}", text.trim_end());
}

pub fn text(value: impl Display) -> Cell {
    let value = printable(&value.to_string());
    Cell::new(if value.is_empty() { "-" } else { &value })
}

pub fn number(value: impl Display) -> Cell {
    text(value).set_alignment(CellAlignment::Right)
}

/// `value` in the colour of a state.
pub fn coloured(state: &str, value: impl Display) -> Cell {
    text(value).fg(match state {
        "ok" | "up" | "writable" | "leader" | "follower" | "done" => Color::Green,
        "error" | "down" | "broken" | "lost" | "missing" | "failed" | "unavailable" | "full"
        | "damaged" | "differs" => Color::Red,
        _ if state.starts_with("no ") => Color::Red,
        _ => Color::Yellow,
    })
}

pub fn state(word: &str) -> Cell {
    coloured(word, word)
}

/// The word that JSON has for a variant.
pub fn word(variant: impl Serialize) -> String {
    serde_json::json!(variant).as_str().unwrap_or_default().to_owned()
}

/// Used, size and percent; empty if the size is unknown.
pub fn usage(used: u64, total: u64) -> [String; 3] {
    let known = || [size(used), size(total), format!("{:.0}%", used as f64 * 100.0 / total as f64)];
    (total > 0).then(known).unwrap_or_default()
}

pub fn usage_text(used: u64, total: u64) -> String {
    match usage(used, total) {
        _ if total == 0 => "unknown".into(),
        [used, total, percent] => format!("{used} of {total} ({percent})"),
    }
}

/// A table, or `empty` if there is no row.
pub fn table<const N: usize>(
    header: [&str; N],
    rows: impl IntoIterator<Item = [Cell; N]>,
    empty: &str,
) -> String {
    let mut table = Table::new();
    table.set_header(header.map(|it| Cell::new(it).add_attribute(Attribute::Bold))).add_rows(rows);
    if table.is_empty() { empty.to_owned() } else { laid_out(table) }
}

/// Labels with their values.
pub fn fields<'a>(rows: impl IntoIterator<Item = (&'a str, Cell)>) -> String {
    let mut table = Table::new();
    table.add_rows(rows.into_iter().map(|(label, value)| [Cell::new(printable(label)), value]));
    laid_out(table)
}

/// The items of each volume as `render` shows them, under its name.
pub fn by_volume<T>(
    items: Vec<T>,
    volume: impl Fn(&T) -> &str,
    render: impl Fn(&[T]) -> String,
) -> String {
    let mut groups: BTreeMap<String, Vec<T>> = BTreeMap::new();
    items.into_iter().for_each(|it| groups.entry(printable(volume(&it))).or_default().push(it));
    sections(
        groups.iter().map(|(name, all)| format!("volume {name} ({})\n{}", all.len(), render(all))),
    )
}

/// Those that are not empty, with blank lines between.
pub fn sections(all: impl IntoIterator<Item = String>) -> String {
    all.into_iter().filter(|it| !it.is_empty()).collect::<Vec<_>>().join("\n\n")
}

fn laid_out(mut table: Table) -> String {
    // A narrow terminal wraps lines itself, which reads better than addresses in pieces.
    let width = table.width().unwrap_or_default().max(COLUMNS);
    table
        .load_style(presets::NOTHING)
        .set_content_arrangement(ContentArrangement::Dynamic)
        .set_width(width);
    if std::env::var_os("NO_COLOR").is_some_and(|it| !it.is_empty()) {
        table.force_no_tty();
    }
    let (widths, mut room) = (table.column_max_content_widths(), width / 2);
    for (at, column) in table.column_iter_mut().enumerate() {
        column.set_padding((0, if at + 1 == widths.len() { 0 } else { 2 }));
        // The first column has the name that people copy.
        if widths[at] <= room && (at == 0 || widths[at] <= UNWRAPPED_MAX) {
            column.set_constraint(ColumnConstraint::ContentWidth);
            room -= widths[at];
        }
    }
    table.trim_fmt()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_fits_and_names_stay_text() {
        let mut table = Table::new();
        table.force_no_tty().add_row([
            text("192.168.100.200:17310"),
            text("z".repeat(255)),
            state("a\x1b[2J\nb"),
        ]);
        let shown = laid_out(table);
        assert!(
            shown.starts_with("192.168.100.200:17310  z") && shown.contains(r"[2J\nb"),
            "{shown}"
        );
        assert!(shown.lines().all(|it| it.len() <= 100 && !it.contains('\x1b')), "{shown}");
    }
}
