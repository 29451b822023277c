//! Changes to topics and their handlers through the API.

use crate::engine::Engine;
use crate::error::TaskError;
use alert_types::{HandlerSpec, Role};
use catalog::Command;
use futures::{StreamExt, TryStreamExt, stream};
use model::EventState;

/// Maximum concurrent proposals.
const CONCURRENT_RESTORES_MAX: usize = 128;

impl Engine {
    /// Gives a topic the states of events that it does not know yet, without any handler seeing them. Returns how many
    /// there were.
    pub async fn restore_events(&self, topic: &str, states: Vec<EventState>) -> Result<usize, TaskError> {
        alert_types::check_topic_name(topic).map_err(TaskError::invalid)?;
        self.check_topic(topic)?;
        let mut states = states;
        if let Some(topic) = self.catalog().topic(topic) {
            states.retain(|state| topic.event(&state.id).is_none());
        }

        let count = states.len();
        let now = self.now();
        let commands =
            states.into_iter().map(|state| Command::RestoreEvent { topic: topic.into(), state, now });
        let proposed = stream::iter(commands.map(|command| self.propose(command)));
        proposed.buffered(CONCURRENT_RESTORES_MAX).try_for_each(|_| async { Ok(()) }).await?;
        Ok(count)
    }

    /// Forgets the events of a topic. Its handlers stay, and see the next event; a topic that does
    /// not exist is no error.
    pub async fn delete_topic(&self, topic: &str) -> Result<(), TaskError> {
        self.propose(Command::DeleteTopic { topic: topic.into() }).await.map(|_| ())
    }

    /// Adds a handler to a topic, creating the topic if needed. An invalid handler gives [`TaskError::Invalid`].
    pub async fn define_handler(&self, topic: &str, handler: HandlerSpec) -> Result<(), TaskError> {
        self.check_handler(topic, &handler)?;
        let _guard = self.defining.lock().await;
        self.check_handler_memory(0, &handler)?;
        self.propose(Command::DefineHandler { topic: topic.into(), handler }).await.map(|_| ())
    }

    /// Replaces the handler `id` of a topic, possibly under another id. Its queued deliveries go to the new destination.
    pub async fn replace_handler(
        &self,
        topic: &str,
        id: &str,
        handler: HandlerSpec,
    ) -> Result<(), TaskError> {
        self.check_handler(topic, &handler)?;
        let _guard = self.defining.lock().await;
        let bytes = |topic: &alerting::Topic| Some(topic.handler(id)?.spec.bytes());
        let before = self.catalog().topic(topic).and_then(bytes);
        self.check_handler_memory(before.unwrap_or_default(), &handler)?;

        let topic = topic.into();
        let id = id.into();
        let now = self.now();
        let limits = self.host.replicated.outbox_limits();
        self.propose(Command::ReplaceHandler { topic, id, handler, now, limits }).await.map(|_| ())
    }

    /// Removes a handler from a topic; a missing one is no error. Its queued deliveries are still sent.
    pub async fn delete_handler(&self, topic: &str, id: &str) -> Result<(), TaskError> {
        let topic = topic.into();
        let id = id.into();
        let now = self.now();
        let limits = self.host.replicated.outbox_limits();
        self.propose(Command::DeleteHandler { topic, id, now, limits }).await.map(|_| ())
    }

    /// Rejects a topic name that the API cannot address, unless the topic exists.
    pub(crate) fn check_topic(&self, name: &str) -> Result<(), TaskError> {
        match self.catalog().topic(name) {
            Some(_) => Ok(()),
            None => alert_types::check_new_name(name).map_err(TaskError::invalid),
        }
    }

    /// Rejects a handler that exceeds the memory limit. It replaces one of `before` bytes.
    fn check_handler_memory(&self, before: usize, spec: &HandlerSpec) -> Result<(), TaskError> {
        let catalog = self.catalog();
        let defined = catalog.topics().flat_map(|(name, topic)| {
            let defined = topic.handlers().iter().filter(|handler| handler.defined);
            defined.map(move |handler| (format!("{} of topic {name}", handler.spec.id), handler.spec.bytes()))
        });
        self.check_memory(limits::Share::Handlers, defined, before, spec.bytes())
    }

    /// Checks a handler, also its match expression, without putting it on its topic.
    pub fn check_handler(&self, topic: &str, spec: &HandlerSpec) -> Result<(), TaskError> {
        self.check_topic(topic)?;
        alert_types::check_new_name(&spec.id).map_err(TaskError::invalid)?;
        spec.options.values().try_for_each(alert_types::spec::check_bounds).map_err(TaskError::invalid)?;

        let inside =
            [alert_types::PUBLISH, alert_types::AGGREGATE, alert_types::ESCALATE, alert_types::ROUTE]
                .contains(&&*spec.kind);
        match self.deliverer.check(spec) {
            Ok(()) => {}
            // As in Kapacitor, such a handler is kept, and does nothing until its kind is enabled.
            Err(handler::BuildError::Disabled(kind)) if !inside => {
                tracing::error!(service = "alert", handler = &*spec.id, "handler '{kind}' is disabled");
            }
            Err(error) => return Err(TaskError::Invalid(error.to_string())),
        }

        let handler = alert_types::Handler::new(spec.clone()).map_err(TaskError::invalid)?;
        match handler.role {
            Role::Deliver | Role::Route => Ok(()),
            Role::Publish(topics) => topics.iter().try_for_each(|topic| self.check_topic(topic)),
            Role::Aggregate(aggregate) => self.check_topic(&aggregate.topic),
            Role::Escalate(escalate) => self.check_topic(&escalate.topic),
        }
    }
}
