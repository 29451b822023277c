//! Golden bytes of the values that only earlier versions store.

use crate::commands::{decode_command, no_change};
use crate::records::{
    Group, Heard, LAYOUTS, Records, Routed, Sent, StoredTopic, Suppressed, Unsettled, decode,
};
use alert_types::HandlerSpec;
use catalog::version_5;
use model::{Event, EventState, TagSet};
use serde::Serialize;
use serde::de::DeserializeOwned;
use test_support::golden::{self, Samples};

const DROPPED_COMMANDS: [&str; 6] =
    ["CloseWindow", "FlushGroups", "ForgetAlerts", "Hear", "Merge", "MergeReports"];

#[test]
fn formats_are_unchanged() {
    golden::check("convert", |samples| {
        value::<StoredTopic>(samples, "Topic", b"t");
        value::<Vec<HandlerSpec>>(samples, "FormerHandlers", b"T");
        value::<EventState>(samples, "EventState", b"e");
        value::<Vec<Sent>>(samples, "Sent", b"N");
        value::<Unsettled>(samples, "Unsettled", b"P");
        value::<u64>(samples, "Pruned", b"Q");
        value::<(u64, Event)>(samples, "Journal", b"J");
        value::<HandlerSpec>(samples, "Handler", b"h");
        value::<u64>(samples, "Collected", b"n");
        value::<Suppressed>(samples, "Suppressed", b"u");
        value::<Heard>(samples, "Heard", b"A");
        value::<TagSet>(samples, "EventTags", b"v");
        value::<alert_types::Ack>(samples, "Ack", b"j");
        value::<String>(samples, "Routes", b"Y");
        value::<Vec<Routed>>(samples, "Routed", b"I");
        value::<Group>(samples, "Group", b"0");
        value::<alert_types::Change>(samples, "Change", b"H");
        value::<alert_types::Cause>(samples, "Cause", b"C");
        value::<Vec<alert_types::LostDelivery>>(samples, "Lost", b"L");

        for name in DROPPED_COMMANDS {
            samples
                .readable(&format!("command {name}"), &[], |bytes| decode_command(bytes) == Ok(no_change()));
        }
    });
}

fn value<T: Serialize + DeserializeOwned>(samples: &mut Samples, name: &str, key: &[u8]) {
    let encode = |value: &T| {
        let postcard =
            LAYOUTS.encode(&version_5::record_layout(key), value).expect("the value has its layout");
        [vec![1], postcard].concat()
    };
    // The key is valid if only the missing value is an error.
    let is_read = |key: &[u8]| {
        Records::default().load(key, &[]).is_err_and(|error| error.to_string().contains("it is empty"))
    };
    samples.readable(&format!("key {name}"), &[], |recorded| recorded.starts_with(key) && is_read(recorded));

    samples.released(&format!("value of {name}"), encode, |bytes| decode::<T>(key, bytes));
}
