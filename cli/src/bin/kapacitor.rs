//! `kapacitor`: the client of the server's HTTP API.

fn main() {
    cli::program::by_name()
}
