//! Golden bytes of the values that only earlier versions store.

use crate::{v2, v3};
use alert_types::HandlerSpec;
use catalog::codec;
use catalog::retired::{Heard, Sent};
use model::{Event, EventState, TagSet};
use serde::Serialize;
use serde::de::DeserializeOwned;
use test_support::golden::{self, Hint, Samples};

#[test]
fn formats_are_unchanged() {
    golden::check("frozen", |samples| {
        samples.hint("HandlerSpec.options", Hint::Text(r#"{"path":"alerts.log"}"#));
        value::<v3::store::StoredTopic>(samples, "Topic");
        value::<Vec<HandlerSpec>>(samples, "FormerHandlers");
        value::<EventState>(samples, "EventState");
        value::<Vec<Sent>>(samples, "Sent");
        value::<v3::Unsettled>(samples, "Unsettled");
        value::<u64>(samples, "Pruned");
        value::<(u64, Event)>(samples, "Journal");
        value::<HandlerSpec>(samples, "Handler");
        value::<u64>(samples, "Collected");
        value::<v2::records::Suppressed>(samples, "Suppressed");
        value::<Heard>(samples, "Heard");
        value::<TagSet>(samples, "EventTags");
        value::<alert_types::Ack>(samples, "Ack");
        value::<String>(samples, "Routes");
        value::<Vec<v3::dispatcher::Tracked>>(samples, "Routed");
        value::<v3::dispatcher::Group>(samples, "Group");
        samples.require_types("frozen", &[]);
    });
}

fn value<T: Serialize + DeserializeOwned>(samples: &mut Samples, key: &str) {
    samples.generated(&format!("value of {key}"), codec::encode::<T>, |bytes| {
        codec::decode::<T>("a sample", bytes)
    });
}
