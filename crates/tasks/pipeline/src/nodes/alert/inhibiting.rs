//! An alert that inhibits others. It is called whenever a group ends, for whatever reason, to release the
//! alerts that the group inhibited.

use super::operator::Operator;
use super::state::AlertState;
use crate::edge::{Flow, Mark, Message};
use crate::endpoint::EndpointRow;
use crate::node::{Cx, LatestRequest, LiveRequest, Node};
use crate::observed::Gap;
use crate::reshard::Targets;
use crate::state::States;
use model::{Event, Time};

pub(super) struct InhibitingOperator(pub Operator);

impl Node for InhibitingOperator {
    type State = AlertState;

    const TIMED: bool = true;

    const IS_EXTENSIBLE: bool = true;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<AlertState>, inputs: &mut [Message]) -> Message {
        self.0.release_inhibited(cx, states);
        self.0.feed(cx, states, inputs)
    }

    fn mark(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<AlertState>,
        input: usize,
        marks: Vec<Mark>,
    ) -> Vec<Flow> {
        self.0.mark(cx, states, input, marks)
    }

    fn show(&self, states: &States<AlertState>, shard: u32) -> Vec<EndpointRow> {
        Node::show(&self.0, states, shard)
    }

    fn skip_gap(&self, states: &mut States<AlertState>, gap: Gap) {
        Node::skip_gap(&self.0, states, gap);
    }

    fn expire(&self, cx: &mut Cx<'_>, states: &mut States<AlertState>, groups: &[u32]) {
        self.0.expire(cx, states, groups);
    }

    fn expiring(&self, states: &States<AlertState>) -> Vec<u32> {
        Node::expiring(&self.0, states)
    }

    fn latest(&self, states: &States<AlertState>, request: &LatestRequest<'_>) -> Vec<Event> {
        self.0.latest(states, request)
    }

    fn live(&self, states: &States<AlertState>, request: &LiveRequest<'_>) -> Vec<String> {
        self.0.live(states, request)
    }

    fn reshard(&self, states: &mut States<AlertState>, to: &mut Targets<'_, AlertState>) {
        self.0.reshard(states, to);
    }

    fn forget(&self, states: &mut States<AlertState>, group: u32) {
        self.0.forget(states, group);
        // The alerts are released at the next tick, because no events can be sent from here.
        states.wake_by(Time::MIN);
    }

    fn tick(&self, cx: &mut Cx<'_>, states: &mut States<AlertState>) -> Vec<Flow> {
        self.0.release_inhibited(cx, states);
        states.set_due(Time::MAX);
        Vec::new()
    }

    fn finish(&self, cx: &mut Cx<'_>, states: &mut States<AlertState>) -> Vec<Flow> {
        for group in states.used() {
            self.forget(states, group);
        }
        self.0.release_inhibited(cx, states);
        Vec::new()
    }
}
