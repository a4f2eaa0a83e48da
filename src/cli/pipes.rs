//! Output whose reader may leave, such as `head`. The standard macros would panic, so the program has its own.
//!
//! A command finishes its work without a reader: an import must not stop halfway. One that only prints ends.

use std::fmt::Arguments;
use std::io::{ErrorKind, Write, stdout};
use std::os::fd::AsFd;
use tokio::io::Interest;
use tokio::net::unix::pipe::Sender;

macro_rules! print {
    ($($part:tt)*) => { $crate::cli::pipes::write(format_args!($($part)*)) };
}

macro_rules! println {
    () => { print!("\n") };
    ($($part:tt)*) => { $crate::cli::pipes::write(format_args!("{}\n", format_args!($($part)*))) };
}

macro_rules! eprintln {
    ($($part:tt)*) => {{
        let _ = std::io::Write::write_fmt(&mut std::io::stderr(), format_args!("{}\n", format_args!($($part)*)));
    }};
}

/// Exits 1 on any other error, such as a full disk.
pub fn write(text: Arguments<'_>) {
    if let Some(why) =
        stdout().write_fmt(text).err().filter(|it| it.kind() != ErrorKind::BrokenPipe)
    {
        eprintln!("cfs-master: standard output: {why}");
        std::process::exit(1);
    }
}

/// Returns when standard output has lost its reader.
pub async fn closed() {
    match stdout().as_fd().try_clone_to_owned().and_then(Sender::from_owned_fd_unchecked) {
        Ok(pipe) if pipe.ready(Interest::ERROR).await.is_ok() => {}
        // A file cannot be polled.
        _ => std::future::pending().await,
    }
}
