//! `kapacitorctl`: manages a cluster through the server's HTTP API.

fn main() {
    cli::program::kapacitorctl()
}
