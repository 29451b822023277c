//! An agent that is too slow: its input waits up to a limit, beyond which points are counted.

use pipeline_cases::Server;

#[test]
fn the_input_queue_of_an_agent_is_bounded() {
    let mut server = Server::start("stream|from()@mirror()", 1).expect("a valid script");
    let text = "x".repeat(1 << 20);
    let mut write = |at: i64| server.write(format!("m s=\"{text}\" {at}\n").as_bytes()).expect("it is taken");
    for number in 0..40 {
        write(number);
    }

    let errors = server.observe().errors;
    assert_eq!((errors.len(), errors[0].count), (1, 9));
    assert!(
        errors[0].first.starts_with("points do not reach the agent: it is too slow"),
        "{}",
        errors[0].first
    );

    // A response frees capacity in the queue.
    server.respond("mirror2", 200, br#"{"taken":31}"#).expect("it is read");
    server.write(b"m v=1 41\n").expect("it is taken");
    assert_eq!(server.observe().errors[0].count, 9);
}
