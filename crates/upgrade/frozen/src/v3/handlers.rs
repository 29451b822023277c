//! Commands about the handlers that users define on a topic.

use super::*;

/// A command's clock, and how much the outbox may keep.
pub(crate) type Terms<'a> = (Time, &'a OutboxLimits);

impl Machine<'_> {
    pub(crate) fn define_handler(&mut self, topic: &Name, spec: &HandlerSpec) -> Result<Outcome, Rejection> {
        let handler = checked(topic, spec)?;
        if self.topics.get(topic).is_some_and(|topic| topic.handler(&spec.id).is_some()) {
            return Err(Rejection::Alerting(Error::HandlerExists(spec.id.to_string())));
        }
        self.put_new(topic, handler);
        self.topics.entry(topic).open();
        Ok(Outcome::Done)
    }

    pub(crate) fn replace_handler(
        &mut self,
        topic: &Name,
        id: &Name,
        spec: &HandlerSpec,
        terms: Terms<'_>,
    ) -> Result<Outcome, Rejection> {
        let handler = checked(topic, spec)?;
        let there =
            self.topics.get(topic).ok_or_else(|| Rejection::Alerting(Error::NoHandler(id.to_string())))?;
        let before = there.handler(id).filter(|handler| handler.defined);
        if before.is_none() {
            return Err(Rejection::Alerting(Error::NoHandler(id.to_string())));
        }
        if spec.id != *id && there.handler(&spec.id).is_some() {
            return Err(Rejection::Alerting(Error::HandlerExists(spec.id.to_string())));
        }
        let goes_on = spec.id == *id && before.is_some_and(|before| before.spec.kind == spec.kind);
        let outcome = if goes_on { Outcome::Done } else { self.end_windows(topic, id, terms) };
        if spec.id != *id {
            self.drop_handler(topic, id);
        }
        self.put_new(topic, handler);
        Ok(outcome)
    }

    /// Routing and reminders also apply to the alerts that are already firing.
    fn put_new(&mut self, topic: &Name, handler: Handler) {
        let needs_firing = matches!(handler.role, Role::Route) || handler.repeat.is_some();
        self.put_defined(topic, vec![handler]);
        if needs_firing {
            self.recheck_firing(topic);
        }
    }

    pub(crate) fn delete_handler(&mut self, topic: &Name, id: &Name, terms: Terms<'_>) -> Outcome {
        let known = self.topics.get(topic).and_then(|topic| topic.handler(id));
        if !known.is_some_and(|handler| handler.defined) {
            return Outcome::Done;
        }
        let outcome = self.end_windows(topic, id, terms);
        self.drop_handler(topic, id);
        outcome
    }

    /// Puts handlers on a topic, which is made when it does not exist.
    pub(crate) fn put_defined(&mut self, name: &Name, handlers: Vec<Handler>) {
        for handler in handlers {
            self.dirty.insert(Key::Handler(name.clone(), handler.spec.id.clone()));
            self.dirty.insert(Key::Topic(name.clone()));
            self.topics.entry(name).define(handler);
        }
    }

    /// Closes the last window of a handler.
    fn end_windows(&mut self, topic: &Name, id: &Name, terms: Terms<'_>) -> Outcome {
        let outcome = self.close_window(topic, id, terms);
        self.outbox.closed.remove(&(topic.clone(), id.clone()));
        outcome
    }

    fn drop_handler(&mut self, topic: &Name, id: &Name) {
        self.topics.get_mut(topic).and_then(|topic: &mut Topic| topic.undefine(id));
        self.dirty.insert(Key::Handler(topic.clone(), id.clone()));
        self.outbox.forget_count(topic, id);
    }
}

fn checked(topic: &Name, spec: &HandlerSpec) -> Result<Handler, Rejection> {
    check_topic_name(topic)?;
    spec.check()?;
    Ok(Handler::new(spec.clone())?)
}
