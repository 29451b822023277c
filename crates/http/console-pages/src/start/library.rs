//! Rules from the template library: a form for a template's variables, and its script with their values filled in.

use super::source::{Errors, Measurement, Rule, group_fields, groups, reference};
use crate::limit::quote;
use crate::text::{short, value};
use crate::url::Query;
use crate::variable::{self, as_typed};
use maud::{Html, html};
use model::Value;
use tick::ValueType;
use tick::ast::{Expr, ExprKind};

/// The variables that the builder's other steps and fields set.
const MEASUREMENT: &str = "measurement";
const GROUPS: &str = "groups";

/// The variables that name a field.
const FIELDS: [&str; 3] = ["field", "errors", "total"];

/// The variables that most rules leave as they are.
const ADVANCED: [&str; 6] = ["row", "subject", "ignored_types", "filter", "topic", "runbook"];

/// The templates whose default grouping would merge series.
const BY_SERIES: [&str; 2] = ["threshold", "week_over_week"];

/// The parameter that distinguishes a submitted form from a new one.
const SENT: &str = "set";

pub struct Template {
    name: &'static str,
    script: &'static str,
    variables: Vec<Variable>,
}

struct Variable {
    name: String,
    kind: ValueType,
    default: Option<Expr>,
    description: String,
    /// The position in the script after its name. The declaration ends with that line.
    name_end: usize,
}

/// What a template detects.
pub fn about(script: &str) -> &str {
    script.lines().next().unwrap_or_default().trim_start_matches("// ")
}

pub fn title(name: &str) -> String {
    // It stands beside the simple threshold.
    if name == "threshold" { "Two levels with a delay".to_owned() } else { crate::text::label(name) }
}

pub fn is_sent(query: &Query) -> bool {
    !query.get(SENT).is_empty()
}

fn numeric_fields(measurement: &Measurement) -> impl Iterator<Item = &(String, Value)> {
    measurement.fields.iter().filter(|(_, last)| matches!(last, Value::Float(_) | Value::Int(_)))
}

impl Variable {
    fn parameter(&self) -> String {
        format!("var.{}", self.name)
    }

    fn is_field(&self) -> bool {
        FIELDS.contains(&&*self.name)
    }

    /// What the reader has typed, or else the default.
    fn text(&self, query: &Query) -> Option<String> {
        let typed = query.get(&self.parameter()).trim();
        if typed.is_empty() { self.default.as_ref().map(as_typed) } else { Some(typed.to_owned()) }
    }

    /// The value as a script has it. The error is for the reader.
    fn literal(&self, measurement: &Measurement, query: &Query) -> Result<String, String> {
        match &*self.name {
            MEASUREMENT => return Ok(quote(&measurement.name)),
            GROUPS => return Ok(format!("[{}]", groups(query))),
            _ => {}
        }

        let text = self.text(query).ok_or("Enter a value.")?;
        let is_known = measurement.fields.iter().any(|(name, _)| *name == text);
        match self.kind {
            ValueType::String if self.is_field() && !is_known => {
                Err(format!("{} has no field {text}: choose one.", measurement.name))
            }
            ValueType::Lambda if is_known => Ok(format!("lambda: {}", reference(&text))),
            kind => variable::parse(kind, &text).map(|value| variable::literal(&value)),
        }
    }

    fn input(&self, measurement: &Measurement, query: &Query, errors: &Errors) -> Html {
        let name = self.parameter();
        let text = self.text(query);
        let invalid = errors.invalid(&name);
        let about = format!("about-{}", self.name);
        let is_required = self.default.is_none();

        // An expression without a default is the value to watch, which is usually one field.
        let suggests = is_required && self.kind == ValueType::Lambda;
        html! {
            div.variable {
                label for=(name) { (crate::text::variable_label(&self.name)) }
                @if self.is_field() {
                    select id=(name) name=(name) required aria-invalid=[invalid] aria-describedby=(about) {
                        option value="" { "Choose a field" }
                        @for (field, last) in numeric_fields(measurement) {
                            option value=(field) selected[text.as_ref() == Some(field)] {
                                (short(field, 60)) " (last " (value(last)) ")"
                            }
                        }
                    }
                } @else {
                    input id=(name) name=(name) value=[&text] required[is_required] list=[suggests.then_some("fields")]
                        spellcheck="false" autocapitalize="off" aria-invalid=[invalid] aria-describedby=(about);
                }
                p id=(about) { span.meta { (self.description) } (errors.remark(&name)) }
            }
        }
    }
}

impl Template {
    /// `None` if the script is invalid.
    pub fn read(name: &'static str, script: &'static str) -> Option<Template> {
        let program = tick::parse(script).ok()?;
        // Variables that hold nodes have no static type.
        let variables = tick::declared_vars(&program).into_iter().filter_map(|declared| {
            Some(Variable {
                name: declared.name.name.clone(),
                kind: declared.value_type?,
                default: declared.default.cloned(),
                description: declared.description,
                name_end: declared.name.span.end as usize,
            })
        });
        Some(Template { name, script, variables: variables.collect() })
    }

    /// The script ends with its alert node, as all templates do.
    pub fn rule(&self, measurement: &Measurement, query: &Query, errors: &mut Errors) -> Rule {
        let mut script = measurement.dbrp();
        let mut copied = 0;
        for variable in &self.variables {
            match variable.literal(measurement, query) {
                Ok(literal) => {
                    let (before, rest) = self.script.split_at(variable.name_end);
                    script += &format!("{} = {literal}", &before[copied..]);
                    copied = before.len() + rest.find('\n').unwrap_or(rest.len());
                }
                Err(why) => errors.add(&variable.parameter(), why),
            }
        }

        script += &self.script[copied..];
        let id = match query.get("id") {
            "" => measurement.task_id(self.name),
            id => id.to_owned(),
        };
        Rule { id, script, test_points: None }
    }

    /// The tags that the template groups by, of those that the measurement has. Empty means all: a rule that watches a value
    /// gets one alert for each series, because one series would reset the alert of another.
    fn usual_groups(&self, measurement: &Measurement) -> Vec<String> {
        if BY_SERIES.contains(&self.name) {
            return Vec::new();
        }

        let default = self
            .variables
            .iter()
            .find(|variable| variable.name == GROUPS)
            .and_then(|variable| variable.default.as_ref());
        let Some(ExprKind::List(tags)) = default.map(|default| &default.kind) else { return Vec::new() };
        tags.iter()
            .map(as_typed)
            .filter(|tag| measurement.tags.iter().any(|(known, _)| known == tag))
            .collect()
    }

    pub fn fields(&self, measurement: &Measurement, query: &Query, errors: &Errors) -> Html {
        let own = self.variables.iter().filter(|variable| ![MEASUREMENT, GROUPS].contains(&&*variable.name));
        let (advanced, basic): (Vec<_>, Vec<_>) =
            own.partition(|variable| ADVANCED.contains(&&*variable.name));
        let is_changed =
            |variable: &&Variable| variable.text(query) != variable.default.as_ref().map(as_typed);
        let usual = self.usual_groups(measurement);

        let is_grouped = |tag: &str| {
            if is_sent(query) {
                query.all("group").any(|name| name == tag)
            } else {
                usual.is_empty() || usual.iter().any(|name| name == tag)
            }
        };

        html! {
            input type="hidden" name="rule" value=(self.name);
            input type="hidden" name=(SENT) value="yes";
            p { (about(self.script)) }
            @for variable in basic { (variable.input(measurement, query, errors)) }
            datalist #fields { @for (field, _) in numeric_fields(measurement) { option value=(reference(field)) {} } }
            (group_fields(measurement, is_grouped))
            details open[advanced.iter().any(is_changed)] {
                summary { "Filter, topic and runbook" }
                @for variable in &advanced { (variable.input(measurement, query, errors)) }
            }
        }
    }
}
