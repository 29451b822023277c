//! `tickfmt`: formats TICKscripts.

fn main() {
    cli::program::tickfmt()
}
