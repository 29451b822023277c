//! `kapacitorctl secret`

use super::session::{Failure, Session};
use super::{Arguments, Command};
use serde_json::json;

pub(super) const SECRET: Command = Command {
    name: "secret",
    arguments: "",
    summary: "Generate a shared secret for a new cluster.",
    more: "
	Prints 64 random characters; no server is contacted. Set them on all members as [cluster]
	shared-secret or in the environment variable KAPACITOR_CLUSTER_SHARED_SECRET.
",
    flags: &[],
    run,
};

fn run(session: &mut Session<'_>, given: &Arguments) -> Result<(), Failure> {
    given.nothing()?;
    let mut bytes = [0; 32];
    let random = http_client::crypto_provider().secure_random.fill(&mut bytes);
    random
        .map_err(|_| Failure::Failed("the operating system's random number generator failed".to_owned()))?;

    let secret: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    if session.json {
        return session.print(&json!({"secret": secret}));
    }
    Ok(writeln!(session.out, "{secret}")?)
}
