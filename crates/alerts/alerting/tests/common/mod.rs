//! Drives alerting as a member does: through the commands and the store of a catalog.

#[path = "../../../../server/catalog/tests/common/member.rs"]
mod member;
pub mod owner;

pub use member::{Member, event, handler, task};

use alert_types::SilenceSpec;
use catalog::Command;

pub fn silence(matcher: &str, start: i64, end: i64) -> SilenceSpec {
    SilenceSpec {
        id: "s".into(),
        matchers: vec![matcher.to_owned()],
        start,
        end,
        every: 0,
        until: i64::MAX,
        zone: None,
        author: String::new(),
        comment: String::new(),
    }
}

impl Member {
    /// Has the newest cluster version.
    pub fn current() -> Member {
        let mut member = Member::default();
        member
            .apply(&Command::RaiseVersion { version: catalog::version::SUPPORTED })
            .expect("there are no members");
        member
    }
}
