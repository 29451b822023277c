//! Replaces the routing tree. Integrations are named by receiver and position, but a log belongs to the endpoint.

use crate::Facts;
use crate::log::Listing;
use crate::subscription::{Tree, compile_routes};
use alert_types::{Role, receiver_topic};
use model::Name;
use routing::{Integration, Route, Routes, secret_files};
use serde_json::Value;

struct Endpoint<'a> {
    topic: Name,
    integration: &'a Integration,
    settings: &'a Value,
    receiver: &'a str,
    root: &'a Route,
}

fn endpoints(tree: Option<&Tree>) -> Vec<Endpoint<'_>> {
    let Some(Tree { routes, .. }) = tree else { return Vec::new() };
    let all = routes
        .receivers
        .iter()
        .flat_map(|(name, integrations)| integrations.iter().map(move |integration| (name, integration)));

    all.map(|(name, integration)| Endpoint {
        topic: receiver_topic(name),
        integration,
        settings: routes.settings(integration),
        receiver: name,
        root: &routes.root,
    })
    .collect()
}

/// Pairs the endpoints of one kind that are unchanged, then those whose receiver was renamed, then those that were edited,
/// then those that were both, and last those of which only the routes have stayed.
fn successors<'a>(
    mut old: Vec<Endpoint<'a>>,
    mut new: Vec<Endpoint<'a>>,
) -> Vec<(Endpoint<'a>, Endpoint<'a>)> {
    type Test = fn(&Endpoint<'_>, &Endpoint<'_>) -> bool;

    let tests: [Test; 6] = [
        |old, new| old.topic == new.topic && old.settings == new.settings,
        |old, new| old.settings == new.settings,
        |old, new| old.topic == new.topic && has_same_address(old.settings, new.settings),
        |old, new| old.topic == new.topic,
        |old, new| has_same_address(old.settings, new.settings),
        has_taken_over_routes,
    ];

    let mut pairs = Vec::new();
    for is_successor in tests {
        for candidate in std::mem::take(&mut new) {
            match old.iter().position(|old| {
                old.integration.kind == candidate.integration.kind && is_successor(old, &candidate)
            }) {
                Some(at) => pairs.push((old.remove(at), candidate)),
                None => new.push(candidate),
            }
        }
    }
    pairs
}

fn has_taken_over_routes(old: &Endpoint<'_>, new: &Endpoint<'_>) -> bool {
    let before = old.root.keys_of(old.receiver);
    let after = new.root.keys_of(new.receiver);
    !before.is_empty() && before.iter().all(|route| after.contains(route))
}

fn has_same_address(old: &Value, new: &Value) -> bool {
    let keys = [
        "url",
        "api_url",
        "webhook_url",
        "channel",
        "to",
        "chat_id",
        "routing_key",
        "service_key",
        "api_key",
        "responders",
        "project",
        "room_id",
        "user_key",
        "to_user",
        "to_party",
        "topic_arn",
        "target_arn",
        "phone_number",
    ];
    keys.into_iter().all(|key| old[key] == new[key])
}

/// Whether a tree that does not see derived labels has only gained the files of its secrets, as at the first start in version 6.
fn is_still_older(old: &Tree, new: &Routes) -> bool {
    !old.sees_derived_labels
        && secret_files::without(&old.routes.document) == secret_files::without(&new.document)
}

impl Facts {
    pub fn set_routes(&mut self, json: Option<&str>) {
        let routes = json.map(compile_routes);
        // The load directory applies its file at every start, which must not change what an older tree matches.
        if routes.as_ref().map(|routes| &routes.document)
            == self.tree.as_ref().map(|tree| &tree.routes.document)
        {
            return;
        }

        self.urgency = routes.as_ref().and_then(|routes| routes.urgency).unwrap_or(self.urgency);
        let new = routes.map(|routes| {
            let sees_derived_labels = !self.tree.as_ref().is_some_and(|old| is_still_older(old, &routes));
            Tree::new(routes, sees_derived_labels)
        });
        let mut moved = Vec::new();
        let mut replaced = Vec::new();
        for (old, new) in successors(endpoints(self.tree.as_ref()), endpoints(new.as_ref())) {
            let Some(id) = self.log.id(&old.topic, &old.integration.id) else { continue };
            let handler = new.integration.id.clone();
            if old.topic != new.topic && !has_same_address(old.settings, new.settings) {
                let listings = self
                    .log
                    .of_receiver(id)
                    .filter_map(|(key, entry)| Some((key.group.clone(), entry.listing.clone()?)));
                replaced.push((new.topic, handler, listings.collect()));
            } else if let Some(receiver) = self.log.take_receiver(id) {
                moved.push((id, receiver.renamed(new.topic, handler)));
            }
        }

        if self.tree.is_none() {
            self.route_imported();
        }

        self.install_tree(None);
        for (id, receiver) in moved {
            self.log.put_receiver(id, receiver);
        }

        self.install_tree(new);
        for (topic, handler, listings) in replaced {
            self.inherit_groups(&topic, &handler, listings);
        }
    }

    /// An endpoint with a new name and a new address may be the same service with a rotated key, or another team. It is notified
    /// of the firing alerts like any new one, and also gets the recoveries that its predecessor would have needed.
    fn inherit_groups(&mut self, topic: &str, handler: &str, listings: Vec<(Name, Box<Listing>)>) {
        for (group, mut listing) in listings {
            let Some(key) = self.log.key(topic, handler, &group) else { continue };
            listing.doubt();
            self.log.edit(&key, |entry| entry.listing = Some(listing));
            self.tidy(&key);
        }
    }

    /// Imported alerts have had no event that a `route` handler could have seen.
    fn route_imported(&mut self) {
        let handlers = self
            .topics
            .iter()
            .flat_map(|(name, topic)| topic.handlers().iter().map(move |handler| (name, handler)));
        let routing = handlers.filter(|(_, handler)| matches!(handler.role, Role::Route));
        for (topic, handler) in
            routing.map(|(name, handler)| (name.clone(), handler.clone())).collect::<Vec<_>>()
        {
            self.subscribe(&topic, &handler);
        }
    }

    /// Integrations that keep their names keep their logs.
    pub fn install_tree(&mut self, tree: Option<Tree>) {
        let old = std::mem::replace(&mut self.tree, tree);
        for topic in
            old.iter().chain(&self.tree).flat_map(|tree| tree.handlers.keys()).cloned().collect::<Vec<_>>()
        {
            self.register_receivers(&topic);
        }
        self.index_groups();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_files_of_secrets_do_not_change_what_an_older_tree_matches() {
        let mut document = json!({ "route": { "receiver": "ops" }, "receivers": [{ "name": "ops" }] });
        let mut alerting = Facts::default();
        alerting.install_tree(Some(Tree::new(compile_routes(&document.to_string()), false)));
        let mut sees_derived_labels = |document: &Value| {
            alerting.set_routes(Some(&document.to_string()));
            alerting.tree.as_ref().expect("a tree").sees_derived_labels
        };

        document[secret_files::KEY] = json!({ "/global/slack_api_url": "/run/slack" });
        assert!(!sees_derived_labels(&document));

        document["route"]["group_by"] = json!(["host"]);
        assert!(sees_derived_labels(&document));
    }
}
