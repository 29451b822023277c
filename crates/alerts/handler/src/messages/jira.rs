//! Jira: one issue for each incident, which a label identifies.

use crate::DeliveryError;
use crate::error::FAILED;
use crate::web::{Request, below};
use serde_json::{Map, Value, json};

pub(crate) const SUMMARY_CHARS_MAX: usize = 255;
/// Half of Jira's 32,767, to allow for escapes.
pub(crate) const TEXT_CHARS_MAX: usize = 16_000;

#[derive(Default)]
pub(crate) struct Issue {
    /// Up to the version, as in `/rest/api/2`.
    pub api: String,
    pub search_url: String,
    /// The query that finds the issue.
    pub jql: String,
    pub fields: Fields,
    pub is_firing: bool,
    pub change: Change,
    /// Names of transitions. Without one, the issue keeps its status.
    pub resolve_transition: String,
    pub reopen_transition: String,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Fields {
    pub project: String,
    pub issue_type: String,
    pub summary: String,
    /// A string, or in version 3 of the API a document.
    pub description: Value,
    pub labels: Vec<String>,
    pub priority: String,
    /// By their IDs.
    pub custom: Map<String, Value>,
}

/// The change to an existing issue.
#[derive(Default)]
pub(crate) enum Change {
    #[default]
    None,
    /// The description is added as a comment.
    Comment,
    /// All fields are set again, except for these.
    Update { kept: Vec<&'static str> },
}

impl Fields {
    fn json(&self, omitted: &[&str]) -> Value {
        let priority = (!self.priority.is_empty()).then(|| json!({ "name": self.priority }));
        let labels = self.labels.iter().map(|label| label.replace(char::is_whitespace, "_"));
        let mut fields = Map::new();
        fields.insert("project".to_owned(), json!({ "key": self.project }));
        fields.insert("issuetype".to_owned(), json!({ "name": self.issue_type }));
        fields.extend(self.custom.clone());
        fields.extend(priority.map(|priority| ("priority".to_owned(), priority)));
        fields.insert("summary".to_owned(), self.summary.as_str().into());
        fields.insert("description".to_owned(), self.description.clone());
        fields.insert("labels".to_owned(), labels.collect());
        fields.retain(|name, _| !omitted.contains(&name.as_str()));
        json!({ "fields": fields })
    }
}

impl Issue {
    /// The search, which the other requests follow.
    pub fn request(self) -> Request {
        let search = json!({ "jql": self.jql, "maxResults": 1, "fields": ["status"] });
        // Transitions are found by name.
        let search = Request::json(&self.search_url, &search).header("Accept-Language", "en".to_owned());
        search.then(move |found| match found["issues"][0]["key"].as_str() {
            Some(key) => {
                self.amend(key, found["issues"][0]["fields"]["status"]["statusCategory"]["key"] == "done")
            }
            None => Ok(self
                .is_firing
                .then(|| Request::json(format!("{}/issue", self.api), &self.fields.json(&[])))),
        })
    }

    fn amend(self, key: &str, is_done: bool) -> Result<Option<Request>, DeliveryError> {
        let url = |part| below(&self.api, &["issue", key, part]);
        let change = match &self.change {
            Change::None => None,
            Change::Comment => {
                Some(Request::json(url("comment")?, &json!({ "body": self.fields.description })))
            }
            Change::Update { kept } => Some(Request::update(url("")?, &self.fields.json(kept))),
        };

        let name = match (self.is_firing, is_done) {
            (true, true) => self.reopen_transition.as_str(),
            (false, false) => &self.resolve_transition,
            _ => "",
        };

        let transition =
            if name.is_empty() { None } else { Some(transition(url("transitions")?, name.to_owned())) };
        Ok(Request::sequence(change.into_iter().chain(transition)))
    }
}

/// Whether Jira's response, which `refusal` quotes, names a field.
pub(crate) fn refuses_field(refusal: &str, name: &str) -> bool {
    refusal.contains(&format!("\"{name}\""))
}

/// Jira Cloud has replaced its search.
pub(crate) fn is_cloud(api: &str) -> bool {
    api.contains(".atlassian.")
}

/// The label of the issue for an event's ID.
pub(crate) fn label(id: &str) -> String {
    format!("farad-{:032x}", xxhash_rust::xxh3::xxh3_128(id.as_bytes()))
}

/// Looks up the id of a transition, and makes it.
fn transition(url: String, name: String) -> Request {
    Request::get(&url).then(move |offered| {
        let mut offered = offered["transitions"].as_array().into_iter().flatten();
        let found = offered.find(|transition| {
            transition["name"].as_str().is_some_and(|other| other.eq_ignore_ascii_case(&name))
        });
        let found = found.ok_or_else(|| {
            DeliveryError::permanent(FAILED, format!("the issue has no transition {name:?}"))
        })?;
        Ok(Some(Request::json(url, &json!({ "transition": { "id": found["id"] } }))))
    })
}
