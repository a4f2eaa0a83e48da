//! Log files with the names and the line form of v3.5.3: `<logDir>/master/master_<level>.log`, one
//! file per level, each line `2006/01/02 15:04:05.000000 [ERROR] file.rs:12: text`. A file over its
//! size is renamed `….20060102150405.old` and begun again. `audit.log` has who asked for which
//! change, as `2006-01-02 15:04:05.000000 +00, who route, parameters, ERR: nil`.
//!
//! A thread of its own writes: a log directory that hangs stops nothing else. Lines
//! that do not fit are dropped and counted.
//!
//! Knows nothing of what is logged: the code that emits an event keeps secrets out.

mod files;

use super::{ALWAYS, AUDIT, alarms, level};
use crate::config::LogLevel;
use files::Files;
use std::fmt::Write as _;
use std::io;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::Duration;
use time::format_description::BorrowedFormatItem;
use time::macros::format_description;
use time::{OffsetDateTime, UtcOffset};
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::{Context, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;

const MIB: u64 = 1 << 20;
/// Lines that wait for the writer.
const WAITING_MAX: usize = 16_384;
/// The writer pauses so long when it has written all lines. Under load, no request then has to wake it.
const GATHERED_FOR: Duration = Duration::from_millis(5);
/// Period of checking the free space on the disk.
const TIDY_INTERVAL: Duration = Duration::from_secs(10);
/// Longest wait for the writer at the end of the process.
const FLUSH_WITHIN: Duration = Duration::from_secs(1);
/// Upper limit of the space kept free where `logRotateHeadRoom` is not set, MiB.
const HEAD_ROOM_DEFAULT_MIB: u64 = 50 * 1024;
const STAMP: &[BorrowedFormatItem<'_>] =
    format_description!("[year]/[month]/[day] [hour]:[minute]:[second].[subsecond digits:6]");

const AUDIT_STAMP: &[BorrowedFormatItem<'_>] = format_description!(
    "[year]-[month]-[day] [hour]:[minute]:[second].[subsecond digits:6] [offset_hour sign:mandatory]"
);
/// Its place among the files.
const AUDIT_FILE: usize = 4;

/// Where the log goes.
pub struct Options {
    /// `logDir`; `None`: lines go to standard error.
    pub dir: Option<PathBuf>,
    pub level: LogLevel,
    /// A file is renamed when it is larger.
    pub rotate_size_mib: u64,
    /// `logRotateHeadRoom`: below it renamed files are deleted; 0: `left_space_ratio` counts.
    pub head_room_mib: u64,
    /// `logLeftSpaceLimitRatio`: share of the disk that is kept free.
    pub left_space_ratio: f64,
    /// Of the local time zone.
    pub offset: UtcOffset,
}

impl Options {
    fn head_room(&self, disk_bytes: u64) -> u64 {
        match self.head_room_mib {
            0 => ((disk_bytes as f64 * self.left_space_ratio) as u64)
                .min(HEAD_ROOM_DEFAULT_MIB * MIB),
            mib => mib * MIB,
        }
    }
}

/// Messages to the writer.
enum Work {
    /// Number of the file, line, and when it was logged.
    Line(usize, String, OffsetDateTime),
    Flush(SyncSender<()>),
}

static WRITER: OnceLock<SyncSender<Work>> = OnceLock::new();
static DROPPED: AtomicU64 = AtomicU64::new(0);

/// Sends all events of this process to the log from now on.
///
/// # Errors
/// The directory or a file cannot be made, or a log was set up before.
pub fn init(options: Options) -> io::Result<()> {
    level::set(options.level);
    let files = match &options.dir {
        None => None,
        Some(dir) => {
            let limit = options.rotate_size_mib.max(1) * MIB;
            Some(Files::open(dir.join("master"), limit, |disk| options.head_room(disk))?)
        }
    };
    let (lines, waiting) = sync_channel(WAITING_MAX);
    start_writer(waiting, files)?;
    WRITER.set(lines.clone()).map_err(|_| io::Error::other("logging is already initialized"))?;
    tracing_subscriber::registry()
        .with(Lines { lines, offset: options.offset })
        .try_init()
        .map_err(io::Error::other)?;
    log_panics();
    Ok(())
}

/// Panics go into the log too, with their place.
fn log_panics() {
    let before = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        let payload = panic.payload();
        let text = payload
            .downcast_ref::<&str>()
            .copied()
            .or_else(|| payload.downcast_ref::<String>().map(String::as_str));
        let reason = text.unwrap_or("unknown reason");
        let place = panic.location().map(ToString::to_string).unwrap_or_default();
        tracing::error!(target: ALWAYS, place, "panic: {reason}");
        before(panic);
    }));
}

/// Waits up to 1 s until what was logged so far is written.
pub fn flush() {
    let (done, written) = sync_channel(1);
    if WRITER.get().is_some_and(|writer| writer.try_send(Work::Flush(done)).is_ok()) {
        let _ = written.recv_timeout(FLUSH_WITHIN);
    }
}

#[allow(
    clippy::disallowed_methods,
    reason = "no task of the runtime may wait for the log directory"
)]
fn start_writer(waiting: Receiver<Work>, files: Option<Files>) -> io::Result<()> {
    std::thread::Builder::new()
        .name("log".into())
        .spawn(move || write_all(&waiting, files))
        .map(drop)
}

#[allow(
    clippy::disallowed_methods,
    reason = "a thread of the operating system, outside any runtime"
)]
fn write_all(waiting: &Receiver<Work>, mut files: Option<Files>) {
    let mut tidied: Option<OffsetDateTime> = None;
    loop {
        let next = waiting.try_recv().or_else(|_| {
            std::thread::sleep(GATHERED_FOR);
            waiting.recv_timeout(TIDY_INTERVAL)
        });
        let work = match next {
            Ok(work) => Some(work),
            Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Disconnected) => return,
        };
        let now = OffsetDateTime::now_utc();
        let write = |files: &mut Option<Files>, at: usize, line: &str, now| match files {
            Some(files) => files.write(at, line, now),
            None => eprintln!("{line}"),
        };
        match work {
            Some(Work::Line(at, line, logged)) => {
                write(&mut files, at, &line, logged);
                let dropped = DROPPED.swap(0, Ordering::Relaxed);
                if dropped > 0 {
                    write(
                        &mut files,
                        at,
                        &format!(
                            "{dropped} lines were dropped: the log could not be written fast enough"
                        ),
                        logged,
                    );
                }
            }
            // The caller may have stopped waiting.
            Some(Work::Flush(done)) => _ = done.try_send(()),
            None => {}
        }
        let due = tidied.is_none_or(|at| (now - at).unsigned_abs() >= TIDY_INTERVAL);
        if let Some(files) = files.as_mut().filter(|_| due) {
            files.tidy();
            tidied = Some(now);
        }
    }
}

struct Lines {
    lines: SyncSender<Work>,
    offset: UtcOffset,
}

impl<S: Subscriber> Layer<S> for Lines {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let meta = event.metadata();
        if meta.target() == AUDIT {
            let now = OffsetDateTime::now_utc().to_offset(self.offset);
            let mut text = Text::default();
            event.record(&mut text);
            let stamp = now.format(AUDIT_STAMP).unwrap_or_default();
            self.write(AUDIT_FILE, format!("{stamp}, {}", text.message), now);
            return;
        }
        let (at, name, level) = match *meta.level() {
            // Errors are written at every log level.
            Level::ERROR => (0, "[ERROR]", LogLevel::Critical),
            Level::WARN => (1, "[WARN ]", LogLevel::Warn),
            Level::INFO => (2, "[INFO ]", LogLevel::Info),
            Level::DEBUG => (3, "[DEBUG]", LogLevel::Debug),
            Level::TRACE => return,
        };
        if matches!(*meta.level(), Level::ERROR | Level::WARN) {
            alarms::count();
        }
        if !level::writes(level) && meta.target() != ALWAYS {
            return;
        }
        let now = OffsetDateTime::now_utc().to_offset(self.offset);
        let file = meta.file().and_then(|f| f.rsplit('/').next()).unwrap_or("?");
        let mut line = format!(
            "{} {name} {file}:{}: ",
            now.format(STAMP).unwrap_or_default(),
            meta.line().unwrap_or(0)
        );
        let mut text = Text::default();
        event.record(&mut text);
        line.push_str(&text.message);
        line.push_str(&text.fields);
        self.write(at, line, now);
    }
}

impl Lines {
    /// One event is one line that no terminal obeys, whatever a client put into a name.
    fn write(&self, at: usize, line: String, now: OffsetDateTime) {
        let line = line.replace(char::is_control, " ");
        if self.lines.try_send(Work::Line(at, line, now)).is_err() {
            DROPPED.fetch_add(1, Ordering::Relaxed);
        }
    }
}

#[derive(Default)]
struct Text {
    message: String,
    fields: String,
}

impl Visit for Text {
    fn record_str(&mut self, field: &Field, value: &str) {
        match field.name() {
            "message" => self.message.push_str(value),
            name => _ = write!(self.fields, ", {name}[{value}]"),
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn std::fmt::Debug) {
        match field.name() {
            "message" => _ = write!(self.message, "{value:?}"),
            name => _ = write!(self.fields, ", {name}[{value:?}]"),
        }
    }
}
