//! The entry points of the three programs, which use the arguments and streams of the process.

use crate::Surroundings;
use std::io::{stderr, stdin, stdout};
use std::path::PathBuf;
use std::process::exit;

/// Runs the program that the name of this process begins with. Packages ship `kapacitor` alone, with links under the
/// other names.
pub fn by_name() -> ! {
    let path = PathBuf::from(std::env::args_os().next().unwrap_or_default());
    let name = path.file_name().unwrap_or_default().to_string_lossy();

    if name.starts_with("kapacitorctl") {
        kapacitorctl()
    } else if name.starts_with("tickfmt") {
        tickfmt()
    } else {
        kapacitor()
    }
}

fn kapacitor() -> ! {
    http_client::install_crypto_provider();
    exit(crate::kapacitor(&arguments(), &Surroundings::of_process(), &mut stdout(), &mut stderr()))
}

pub fn kapacitorctl() -> ! {
    http_client::install_crypto_provider();
    exit(crate::kapacitorctl(&arguments(), &Surroundings::of_process(), &mut stdout(), &mut stderr()))
}

pub fn tickfmt() -> ! {
    let color = Surroundings::of_process().color;
    let mut input = || files::read_input(stdin());
    exit(crate::tickfmt(&arguments(), color, &mut input, &mut stdout(), &mut stderr()))
}

fn arguments() -> Vec<String> {
    std::env::args_os().skip(1).map(|argument| argument.to_string_lossy().into_owned()).collect()
}
