//! `tickfmt`: formats TICKscripts.

use std::io::{stderr, stdin, stdout};
use std::process::exit;

fn main() {
    let args: Vec<String> =
        std::env::args_os().skip(1).map(|arg| arg.to_string_lossy().into_owned()).collect();
    let color = cli::Surroundings::of_process().color;
    let mut input = || files::read_input(stdin());
    exit(cli::tickfmt(&args, color, &mut input, &mut stdout(), &mut stderr()));
}
