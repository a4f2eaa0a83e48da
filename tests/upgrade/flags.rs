//! The documented commands and flags.

use std::process::Command;

#[test]
fn every_command_has_its_flags() {
    let lines = include_str!("flags.txt").lines().filter(|it| !it.starts_with('#'));
    assert_eq!(lines.clone().count(), 104);
    for line in lines {
        let (flags, command): (Vec<_>, Vec<_>) =
            line.split(' ').partition(|it| it.starts_with('-'));
        let mut program = Command::new(env!("CARGO_BIN_EXE_cfs-master"));
        let ran = program.args(&command[1..]).arg("--help").output().unwrap();
        let help = String::from_utf8([ran.stdout, ran.stderr].concat()).unwrap();
        assert!(help.contains(&command.join(" ")) && !help.starts_with("error"), "{line}: {help}");
        let options = help.lines().map(str::trim).filter(|it| it.starts_with('-'));
        let declared =
            Vec::from_iter(options.flat_map(|it| it.split([' ', ',', '[', '.']).take(3)));
        for flag in flags {
            assert!(declared.contains(&flag), "{line}: {flag} is missing: {help}");
        }
    }
}
