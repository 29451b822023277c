//! `kapacitor` acts as the program whose name it is called by.

use std::path::Path;
use std::process::{Command, Output};

fn help(program: &Path) -> Output {
    Command::new(program).arg("-h").output().expect("the program starts")
}

#[test]
fn a_link_to_kapacitor_acts_as_the_program_of_its_name() {
    let directory = tempfile::tempdir().unwrap();

    for (name, program) in [
        ("kapacitorctl", env!("CARGO_BIN_EXE_kapacitorctl")),
        ("kapacitorctl-0.5", env!("CARGO_BIN_EXE_kapacitorctl")),
        ("tickfmt", env!("CARGO_BIN_EXE_tickfmt")),
        ("kap", env!("CARGO_BIN_EXE_kapacitor")),
    ] {
        let link = directory.path().join(name);
        std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_kapacitor"), &link).unwrap();
        assert_eq!(help(&link), help(Path::new(program)), "{name}");
    }
}
