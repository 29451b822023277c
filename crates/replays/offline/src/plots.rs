//! Records the values that a run computes, for charts: what alerts compare with their thresholds, or the output of a node.

use crate::probe::attach;
use model::{Event, Level, Mask, Name, Rows, Time, Value};
use parking_lot::Mutex;
use pipeline::edge::Message;
use pipeline::graph::Graph;
use pipeline::node::{AnyNode, Build, Cx, Definition, Node};
use pipeline::nodes::alert::{Alert, Thresholds};
use pipeline::rowwise::{Expression, compile_lambda};
use pipeline::state::States;
use std::any::Any;
use std::sync::Arc;
use tick::ast::Expr;
use timeline::Plot;

/// Limits both the alerts and the fields that are plotted.
const PLOTS_MAX: usize = 6;

/// The plots of one run. Clones share them.
#[derive(Clone, Default)]
pub struct Plots(Arc<Mutex<PlotData>>);

#[derive(Default)]
struct PlotData {
    /// With the names of their nodes.
    alerts: Vec<(Name, Plot)>,
    fields: Vec<Plot>,
}

/// The thresholds of the alerts that are `node` or read its output, or of all alerts, with their positions in the graph.
pub fn thresholds_near(graph: &Graph, node: Option<usize>) -> Vec<(usize, Thresholds)> {
    let is_near = |at: &usize| node.is_none_or(|node| *at == node || graph.nodes[*at].parents == [node]);
    let compared = |at: usize| {
        let definition: &dyn Any = &*graph.nodes[at].definition;
        Some((at, definition.downcast_ref::<Alert>()?.thresholds()?))
    };
    (0..graph.nodes.len()).filter(is_near).filter_map(compared).take(PLOTS_MAX).collect()
}

impl Plots {
    /// Adds probes to a graph that is not built yet. With a `node`, they record its numeric fields and the alerts
    /// [near](thresholds_near) it. Without one, they record all alerts.
    pub fn attach(graph: &mut Graph, node: Option<usize>) -> Plots {
        let plots = Plots::default();
        for (slot, (at, compared)) in thresholds_near(graph, node).into_iter().enumerate() {
            let Some(alert) = graph.nodes[at].downcast::<Alert>() else { continue };
            let plot = Plot {
                unit_word: alert.word_after(&compared.title).unwrap_or_default().to_owned(),
                pending_period: alert.pending_period(),
                ..Plot::new(&compared.title)
            };
            plots.0.lock().alerts.push((graph.name(at).into(), plot));

            let conditions = alert.rules().map(|(_, condition)| condition.clone()).collect();
            let probe = Probe { plots: plots.clone(), alert: Some((slot, compared)), conditions };
            attach(graph, graph.nodes[at].parents[0], Box::new(probe));
        }

        if let Some(node) = node {
            attach(
                graph,
                node,
                Box::new(Probe { plots: plots.clone(), alert: None, conditions: Vec::new() }),
            );
        }
        plots
    }

    /// Marks the level of an event in the plot of its alert node.
    pub fn mark(&self, event: &Event) {
        let mut recorded = self.0.lock();
        if let Some((_, plot)) = recorded.alerts.iter_mut().find(|(node, _)| *node == event.node) {
            plot.set_level(&event.group, event.state.time, event.state.level);
        }
    }

    /// The plots that have points, those of alerts first.
    pub fn take(&self) -> Vec<Plot> {
        let PlotData { alerts, mut fields } = std::mem::take(&mut *self.0.lock());
        let mut plots: Vec<Plot> = alerts.into_iter().map(|(_, plot)| plot).collect();
        plots.retain(|plot| !plot.groups.is_empty());
        fields.retain(|field| !field.groups.is_empty() && plots.iter().all(|plot| plot.title != field.title));
        plots.extend(fields);
        plots
    }
}

#[derive(Clone)]
struct Probe {
    plots: Plots,
    /// The position of the alert's plot, and what it compares. `None` records all numeric fields.
    alert: Option<(usize, Thresholds)>,
    /// Those of the alert's levels.
    conditions: Vec<Arc<Expr>>,
}

struct Operator {
    probe: Probe,
    value: Option<Expression>,
    conditions: Vec<Expression>,
}

impl Definition for Probe {
    fn is_stateful(&self) -> bool {
        true
    }

    fn build(&self, _cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        let compile =
            |(_, compared): &(usize, Thresholds)| compile_lambda(&compared.value, "the plotted value");
        let value = self.alert.as_ref().map(compile).transpose()?.map(Expression::new);

        // The state of a group belongs to the value.
        let conditions = self.conditions.iter().filter_map(|condition| compile_lambda(condition, "").ok());
        let conditions =
            conditions.filter(|condition| !condition.is_stateful()).map(Expression::new).collect();
        Ok(Box::new(Operator { probe: self.clone(), value, conditions }))
    }
}

fn number(value: Option<Value>) -> Option<f64> {
    match value? {
        Value::Float(number) => Some(number),
        Value::Int(number) => Some(number as f64),
        _ => None,
    }
}

impl Operator {
    fn record(
        &self,
        cx: &Cx<'_>,
        states: &mut States<lambda::State>,
        rows: &Rows,
        group: &dyn Fn(usize) -> u32,
    ) {
        let places = (0..rows.len()).map(|row| (cx.group(group(row)).id(), rows.times[row]));
        let places: Vec<(String, Time)> = places.collect();
        let Some(((slot, compared), value)) = self.probe.alert.as_ref().zip(self.value.as_ref()) else {
            return self.record_fields(rows, &places);
        };

        // The alert node reports the errors.
        let mut active = Mask::all(rows.len());
        let (values, _) = value.column(cx, rows, &[], &mut active, group, states, 0, |state| state);
        let mut held = Vec::new();
        for (binding, condition) in (1..).zip(&self.conditions) {
            let mut all = Mask::all(rows.len());
            held.push(condition.column(cx, rows, &[], &mut all, group, states, binding, |state| state).0);
        }

        let mut recorded = self.probe.plots.0.lock();
        let Some((_, plot)) = recorded.alerts.get_mut(*slot) else { return };
        for (row, (group, time)) in places.iter().enumerate().filter(|(row, _)| active.get(*row)) {
            let Some(value) = number(values.get(row)) else { continue };
            let Some(series) = plot.add(group, *time, value) else { continue };
            let of_field = |(level, field): &(Level, String)| Some((*level, number(rows.value(field, row))?));
            series.thresholds.extend(compared.constants.iter().copied());
            series.thresholds.extend(compared.fields.iter().filter_map(of_field));
            series.meets_condition = held.iter().any(|column| column.get(row) == Some(Value::Bool(true)));
        }
    }

    fn record_fields(&self, rows: &Rows, places: &[(String, Time)]) {
        let plots = &mut self.probe.plots.0.lock().fields;
        for field in &rows.fields {
            for (row, (group, time)) in places.iter().enumerate() {
                let Some(value) = number(field.column.get(row)) else { continue };
                let at = plots.iter().position(|plot| *plot.title == *field.name).unwrap_or(plots.len());
                if at == plots.len() && at < PLOTS_MAX {
                    plots.push(Plot::new(&field.name));
                }
                let Some(plot) = plots.get_mut(at) else { break };
                plot.add(group, *time, value);
            }
        }
    }
}

impl Node for Operator {
    type State = lambda::State;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<lambda::State>, inputs: &mut [Message]) -> Message {
        match &inputs[0] {
            Message::None => {}
            Message::Stream(run) => self.record(cx, states, &run.rows, &|row| run.groups[row]),
            Message::Batches(batches) => {
                for batch in batches.iter() {
                    self.record(cx, states, &batch.rows, &|_| batch.group);
                }
            }
        }
        Message::None
    }
}
