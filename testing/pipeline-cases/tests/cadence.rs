//! A parent that is slow because of the script is not idle.

use model::units::SECOND;
use pipeline_cases::Server;
use pipeline_cases::server::CLOCK;

const SOURCES: &str = "var points = stream|from().measurement('m').groupBy('h')
var batches = points|window().period(1m).every(1m).align()
var maxima = batches|max('v').as('v')
var silent = stream|from().measurement('none').groupBy('h')|window().period(1m).every(1m).align()|max('v').as('v')";

/// Writes a live point every ten seconds. The first window ends after 40.
fn run(chain: &str, seconds: i64) -> Server {
    let mut server = Server::start(&format!("{SOURCES}\n{chain}|log()"), 1).expect(chain);
    for second in (0..=seconds).step_by(10) {
        server.tick(second * SECOND).expect("it ticks");
        server.write(format!("m,h=a v=7 {}", CLOCK + second * SECOND).as_bytes()).expect("a valid line");
    }
    server
}

#[test]
fn the_idle_timeout_changes_nothing_while_the_source_is_live() {
    for parent in [
        "batches|groupBy('h')|max('v').as('v')",
        "batches|groupBy('h')|groupBy('h')|max('v').as('v')",
        "maxima|sum('v').as('v')",
        "maxima|flatten().on('h')",
        "maxima|shift(-2m)",
        "maxima|shift(2m)",
        "batches|trickle()",
        "batches|first('v').as('v').usePointTimes()",
        "points|window().period(1m).every(1m).align().lateness(45s)|max('v').as('v')",
        "points|sum('v').as('v')|sum('v').as('v')|sum('v').as('v')",
        "maxima|join(silent).as('x', 'y').fill(1.0).idleTimeout(45s)",
    ] {
        for node in [format!("join({parent}).as('a', 'b').fill(0.0)"), format!("union({parent})")] {
            let log = |timeout: &str| {
                let mut server = run(&format!("maxima|{node}{timeout}"), 600);
                server.stop().expect("it stops");
                server.observe().logs
            };
            let waiting_forever = log(".idleTimeout(0s)");
            assert!(waiting_forever.len() > 5, "{node}");

            if node.starts_with("join") {
                assert_eq!(log(""), waiting_forever, "{node}");
            } else {
                let log = log("");
                assert!(log.iter().map(|line| line.rsplit(' ').next()).is_sorted(), "{node}: {log:#?}");
            }
        }
    }
}

#[test]
fn a_silent_source_is_filled_after_the_timeout_and_the_delay_of_its_branch() {
    for (chain, due) in [
        ("maxima|join(silent)", 60),
        ("maxima|join(silent|sum('v'))", 120),
        ("maxima|sum('v')|join(silent|sum('v'))", 120),
    ] {
        let joined = |seconds| run(&format!("{chain}.as('a', 'b').fill(0.0)"), seconds).observe().logs.len();
        assert_eq!((joined(due - 10), joined(due)), (0, 1), "{chain}");
    }
}

#[test]
fn a_union_orders_the_write_with_which_an_idle_parent_resumes() {
    let script = "stream|from().measurement('a')|union(stream|from().measurement('b'))|log()";
    let mut server = Server::start(script, 1).expect("a valid script");
    server.write(b"a v=1 1000000000").expect("a valid line");
    server.tick(30 * SECOND).expect("it ticks");
    server.write(b"a v=3 3000000000\nb v=2 2000000000").expect("valid lines");
    server.stop().expect("it stops");
    let log = server.observe().logs;
    assert_eq!(log.len(), 3, "{log:#?}");
    assert!(log.iter().map(|line| line.rsplit(' ').next()).is_sorted(), "{log:#?}");
}
