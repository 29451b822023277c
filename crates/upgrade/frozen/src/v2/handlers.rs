//! Checks, defines and deletes the handlers of topics.

use super::{Machine, Terms};
use alert_types::{Handler, HandlerSpec, check_topic_name};
use catalog::Rejection;
use model::Name;
use std::collections::BTreeSet;

impl Machine<'_> {
    pub(super) fn handler(&self, topic: &str, id: &str) -> Option<&Handler> {
        self.topics.get(topic)?.handler(id)
    }

    pub(super) fn check_script_handlers(&self, topic: &Name, specs: &[HandlerSpec]) -> Result<(), Rejection> {
        check_topic_name(topic)?;
        let defined = self.handlers(topic).iter().filter(|handler| handler.defined);
        let mut ids: BTreeSet<&Name> = defined.map(|handler| &handler.spec.id).collect();
        for spec in specs {
            checked(topic, spec)?;
            if !ids.insert(&spec.id) {
                return Err(alerting::Error::HandlerExists(spec.id.to_string()).into());
            }
        }
        Ok(())
    }

    pub(super) fn define_handler(&mut self, name: &Name, spec: &HandlerSpec) -> Result<(), Rejection> {
        let handler = checked(name, spec)?;
        if self.handler(name, &spec.id).is_some() {
            return Err(alerting::Error::HandlerExists(spec.id.to_string()).into());
        }
        let topic = self.topics.entry(name);
        topic.define(handler);
        topic.open();
        Ok(())
    }

    pub(super) fn replace_handler(
        &mut self,
        topic: &Name,
        id: &Name,
        spec: &HandlerSpec,
        terms: Terms,
    ) -> Result<(), Rejection> {
        let handler = checked(topic, spec)?;
        let Some(before) = self.handler(topic, id).filter(|handler| handler.defined) else {
            return Err(alerting::Error::NoHandler(id.to_string()).into());
        };
        if spec.id != *id {
            if self.handler(topic, &spec.id).is_some() {
                return Err(alerting::Error::HandlerExists(spec.id.to_string()).into());
            }
            self.delete_handler(topic, id, terms);
        } else if before.spec.kind != spec.kind {
            self.close_last_window(&(topic.clone(), id.clone()), terms);
        }
        self.topics.entry(topic).define(handler);
        Ok(())
    }

    pub(super) fn delete_handler(&mut self, topic: &Name, id: &Name, terms: Terms) {
        if self.handler(topic, id).is_some_and(|handler| handler.defined) {
            self.close_last_window(&(topic.clone(), id.clone()), terms);
            self.topics.entry(topic).undefine(id);
            self.outbox.forget_count(topic, id);
        }
    }
}

fn checked(topic: &Name, spec: &HandlerSpec) -> Result<Handler, Rejection> {
    check_topic_name(topic)?;
    spec.check()?;
    Ok(Handler::new(spec.clone())?)
}
