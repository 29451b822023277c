//! Golden bytes of the values that only earlier versions store.

use crate::records::{Group, Heard, Routed, Sent, StoredTopic, Suppressed, Unsettled};
use alert_types::HandlerSpec;
use catalog::codec;
use model::{Event, EventState, TagSet};
use serde::Serialize;
use serde::de::DeserializeOwned;
use test_support::golden::{self, Hint, Samples};

#[test]
fn formats_are_unchanged() {
    golden::check("convert", |samples| {
        samples.hint("HandlerSpec.options", Hint::Text(r#"{"path":"alerts.log"}"#));
        value::<StoredTopic>(samples, "Topic");
        value::<Vec<HandlerSpec>>(samples, "FormerHandlers");
        value::<EventState>(samples, "EventState");
        value::<Vec<Sent>>(samples, "Sent");
        value::<Unsettled>(samples, "Unsettled");
        value::<u64>(samples, "Pruned");
        value::<(u64, Event)>(samples, "Journal");
        value::<HandlerSpec>(samples, "Handler");
        value::<u64>(samples, "Collected");
        value::<Suppressed>(samples, "Suppressed");
        value::<Heard>(samples, "Heard");
        value::<TagSet>(samples, "EventTags");
        value::<alert_types::Ack>(samples, "Ack");
        value::<String>(samples, "Routes");
        value::<Vec<Routed>>(samples, "Routed");
        value::<Group>(samples, "Group");
        value::<alert_types::Change>(samples, "Change");
        value::<alert_types::Cause>(samples, "Cause");
        value::<Vec<alert_types::LostDelivery>>(samples, "Lost");
        samples.require_types("convert", &[]);
    });
}

fn value<T: Serialize + DeserializeOwned>(samples: &mut Samples, key: &str) {
    samples.generated(&format!("value of {key}"), codec::encode::<T>, |bytes| {
        codec::decode::<T>("a sample", bytes)
    });
}
