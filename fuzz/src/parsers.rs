//! The targets beyond the packet codec. Each has a folder of its name in `fuzz/corpus`, which a test replays.

mod frames;
mod peers;
mod reports;
mod service;
mod site;
mod stored;
mod texts;
mod torn_log;

macro_rules! targets {
    ($($module:ident::$name:ident,)*) => {
        pub fn find(name: &str) -> Option<fn(&[u8])> {
            match name {
                $(stringify!($name) => Some($module::$name),)*
                _ => None,
            }
        }

        #[cfg(test)]
        mod corpus {
            $(
                #[test]
                fn $name() {
                    super::replay(stringify!($name));
                }
            )*
        }
    };
}

targets! {
    frames::raft_frame,
    peers::extent_read,
    peers::meta_dump,
    peers::verifier,
    reports::report_scanner,
    service::graphql,
    service::http,
    service::ticket,
    stored::backup,
    stored::records,
    texts::config,
    texts::go_values,
    torn_log::torn_log,
}

/// An input with several parts has one on each line. The last one takes the rest.
fn parts<const N: usize>(input: &[u8]) -> [&[u8]; N] {
    let mut lines = input.splitn(N, |it| *it == b'\n');
    std::array::from_fn(|_| lines.next().unwrap_or_default())
}

#[cfg(test)]
fn replay(target: &str) {
    let corpus = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus").join(target);
    let mut inputs = Vec::from_iter(corpus.read_dir().unwrap().map(|it| it.unwrap().path()));
    inputs.sort();
    for input in inputs {
        println!("{}", input.display());
        find(target).unwrap()(&std::fs::read(input).unwrap());
    }
}
