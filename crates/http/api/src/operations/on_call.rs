//! Silences, acknowledgements and manual recoveries. Their audit lines name the authenticated user, because a request can name
//! any author.

use super::Actor;
use crate::error::ApiError;
use crate::merged_alerts::{find, matchers};
use alert_types::SilenceSpec;
use alert_types::labels::Matcher;
use alerting::record::SelectedAlert;
use api_types::{Acknowledgement, Resolution};
use http::Method;
use model::{Level, TagSet};
use serde_json::json;
use std::collections::BTreeSet;

pub const ACKNOWLEDGE: &str = "/alerts/acknowledge";
const RESOLVE: &str = "/alerts/resolve";
pub const SILENCES: &str = "/alerts/silences";

/// Alert IDs in one audit line.
const AUDITED_IDS_MAX: usize = 100;

/// The alerts that all matchers of a request match.
struct Selection {
    alerts: Vec<SelectedAlert>,
    response: api_types::Selected,
    /// The tags that the matchers require. Empty if one of them does more than compare a tag with a value.
    tags: TagSet,
}

fn no_match() -> ApiError {
    ApiError::NotFound("no alert matches; GET /kapacitor/v1/alerts or kapacitor alerts shows them".to_owned())
}

impl Actor {
    pub async fn put_silence(&self, spec: SilenceSpec) -> Result<(), ApiError> {
        self.authorize(&Method::POST, SILENCES)?;
        let id = spec.id.clone();
        let matchers = spec.matchers.join(" ");
        self.engine().put_silence(spec, self.user.as_deref()).await?;

        if let Some(user) = &self.user {
            tracing::info!(
                service = "audit",
                user = &*user.name,
                silence = &*id,
                matchers,
                "silenced alerts"
            );
        }
        Ok(())
    }

    pub async fn end_silence(&self, id: &str) -> Result<(), ApiError> {
        self.authorize(&Method::DELETE, &format!("{SILENCES}/{id}"))?;
        let exists = self.engine().catalog().silences().get(id).is_some();
        self.engine().end_silence(id, self.user.as_deref()).await?;
        if exists && let Some(user) = self.user.as_ref() {
            tracing::info!(service = "audit", user = &*user.name, silence = id, "ended a silence");
        }
        Ok(())
    }

    pub async fn acknowledge(&self, request: Acknowledgement) -> Result<api_types::Selected, ApiError> {
        self.authorize(&Method::POST, ACKNOWLEDGE)?;
        let Selection { alerts, response, .. } = self.select(&request.matchers)?;
        if alerts.is_empty() {
            return Err(no_match());
        }

        if request.undo {
            self.unacknowledge_selected(alerts).await?;
        } else {
            self.acknowledge_selected(alerts, request.author, request.comment).await?;
        }
        Ok(response)
    }

    pub async fn acknowledge_selected(
        &self,
        alerts: Vec<SelectedAlert>,
        author: String,
        comment: String,
    ) -> Result<(), ApiError> {
        self.authorize(&Method::POST, ACKNOWLEDGE)?;
        self.engine().acknowledge(alerts.clone(), author, comment, self.user.as_deref()).await?;
        self.audit("acknowledged alerts", &alerts);
        Ok(())
    }

    pub async fn unacknowledge_selected(&self, alerts: Vec<SelectedAlert>) -> Result<(), ApiError> {
        self.authorize(&Method::POST, ACKNOWLEDGE)?;
        self.engine().unacknowledge(&alerts, self.user.as_deref()).await?;
        self.audit("withdrew the acknowledgement of alerts", &alerts);
        Ok(())
    }

    pub async fn resolve(&self, request: Resolution) -> Result<api_types::Selected, ApiError> {
        self.authorize(&Method::POST, RESOLVE)?;
        let Resolution { matchers, author, mut comment, forget, .. } = request;
        let Selection { alerts, response, tags } = self.select(&matchers)?;

        // A host can be retired before its deadman fires.
        let retires_host = forget && !tags.is_empty();
        if alerts.is_empty() && !retires_host {
            return Err(no_match());
        }

        if forget {
            self.engine().forget_groups(&alerts, tags).await?;
            if let Some(user) = &self.user {
                tracing::info!(
                    service = "audit",
                    user = &*user.name,
                    matchers = matchers.join(" "),
                    "forgot groups"
                );
            }

            if comment.is_empty() {
                "forgotten until it reports again".clone_into(&mut comment);
            }
        }

        self.resolve_selected(alerts, author, comment).await?;
        Ok(response)
    }

    pub async fn resolve_selected(
        &self,
        alerts: Vec<SelectedAlert>,
        author: String,
        comment: String,
    ) -> Result<(), ApiError> {
        self.authorize(&Method::POST, RESOLVE)?;
        self.engine().resolve(alerts.clone(), author, comment).await?;
        self.audit("resolved alerts", &alerts);
        Ok(())
    }

    fn select(&self, expressions: &[String]) -> Result<Selection, ApiError> {
        if expressions.is_empty() {
            return Err(ApiError::invalid(r#"must provide matchers, such as ["id=cpu db1"]"#));
        }

        let matchers = matchers(expressions)?;
        let catalog = self.engine().catalog_in_turn();
        let found =
            find(&catalog, Level::Info, |labels, _| matchers.iter().all(|matcher| matcher.matches(labels)));
        let tags: Option<Vec<_>> = matchers.iter().map(Matcher::required_tag).collect();
        let tags = tags.map(TagSet::new).filter(|tags| tags.len() == matchers.len()).unwrap_or_default();

        let alerts = found.iter().flat_map(|alert| &alert.records).map(|&(topic, record)| SelectedAlert {
            topic: topic.clone(),
            id: record.state.id.as_str().into(),
            task: Some(record.source.task.clone()),
            level: record.level(),
        });

        let shown = found.iter().map(|alert| {
            let state = &alert.first().state;
            json!({"id": state.id, "level": state.level.name(), "topics": alert.topics()})
        });

        Ok(Selection {
            alerts: alerts.collect(),
            response: api_types::Selected { alerts: shown.collect() },
            tags,
        })
    }

    fn audit(&self, what: &str, alerts: &[SelectedAlert]) {
        if alerts.is_empty() {
            return;
        }

        let Some(user) = self.user.as_ref() else { return };
        let ids: BTreeSet<&str> = alerts.iter().map(|alert| &*alert.id).collect();
        let named = Vec::from_iter(ids.iter().copied().take(AUDITED_IDS_MAX)).join(", ");
        tracing::info!(service = "audit", user = &*user.name, count = ids.len(), alerts = named, "{what}");
    }
}
