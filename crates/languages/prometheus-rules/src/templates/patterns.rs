//! The regular expressions of templates. Each is compiled once, and its work is charged to the rendering's budget.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::sync::Arc;
use template::Budget;
use tick::re2::{self, Regex};

/// The steps for 32 KiB of a compiled pattern.
const STEPS_PER_COST: usize = 500;

/// The most states in 32 KiB of a compiled pattern.
const STATES_PER_COST: usize = 1024;

/// A search can take each state over each byte. This many of those are a step.
const TRANSITIONS_PER_STEP: usize = 256;

/// A search can read this many bytes beyond its match for a step.
const LOOKAHEAD_BYTES_PER_STEP: usize = 1024;

/// The patterns are forgotten once they have taken this many steps to compile, which bounds their memory.
const KEPT_STEPS_MAX: usize = 1_000_000;

/// The patterns that the templates of one evaluation or notification have used.
#[derive(Default)]
pub struct Patterns {
    compiled: RefCell<BTreeMap<String, Arc<Pattern>>>,
    /// What the patterns in `compiled` were charged.
    steps: Cell<usize>,
}

impl Patterns {
    pub(super) fn compile(&self, source: &str, budget: &Budget) -> Result<Arc<Pattern>, String> {
        if let Some(known) = self.find(source) {
            return Ok(known);
        }

        // The parser expands each Unicode class before any limit on the size applies.
        let classes = source.matches(r"\p").count() + source.matches(r"\P").count();
        budget.charge(source.len() + classes * STEPS_PER_COST)?;
        re2::check_syntax(source).map_err(|error| error.to_string())?;
        let (regex, cost) = match re2::compile_with_cost(source) {
            Ok(compiled) => compiled,
            Err(error) => {
                budget.charge(re2::COST_MAX * STEPS_PER_COST)?;
                return Err(error.to_string());
            }
        };

        // A search keeps the position of each group for each state.
        let steps = cost * regex.captures_len() * STEPS_PER_COST;
        budget.charge(steps)?;

        let mut compiled = self.compiled.borrow_mut();
        self.steps.update(|kept| kept + steps);
        if self.steps.get() > KEPT_STEPS_MAX {
            compiled.clear();
            self.steps.set(steps);
        }

        let pattern = Arc::new(Pattern {
            regex,
            states: unrolled_length(source).min(cost * STATES_PER_COST),
            has_repetition: source.contains(['*', '+', '{']),
        });
        compiled.insert(source.to_owned(), pattern.clone());
        Ok(pattern)
    }

    /// Finds a pattern that a function has just used.
    pub fn find(&self, source: &str) -> Option<Arc<Pattern>> {
        self.compiled.borrow().get(source).cloned()
    }
}

pub struct Pattern {
    pub regex: Regex,
    /// About the most states that can be active at a time.
    states: usize,
    has_repetition: bool,
}

impl Pattern {
    pub(super) fn is_match(&self, text: &str, budget: &Budget) -> Result<bool, String> {
        budget.charge(self.search_steps(text))?;
        Ok(self.regex.is_match(text))
    }

    pub(super) fn replace_all(
        &self,
        text: &str,
        replacement: &str,
        budget: &Budget,
    ) -> Result<String, String> {
        budget.charge(self.search_steps(text))?;
        let references = replacement.matches('$').count();

        let mut replaced = String::new();
        let mut end = 0;
        for groups in self.regex.captures_iter(text) {
            let whole = groups.get_match();
            // A pattern such as `.*x|a` reads all the remaining text for each match.
            let lookahead = if self.has_repetition { text.len() - whole.end() } else { 0 };
            budget.charge(1 + references + lookahead / LOOKAHEAD_BYTES_PER_STEP)?;
            budget.charge_bytes(replacement.len() + references.saturating_mul(whole.len()))?;

            replaced.push_str(&text[end..whole.start()]);
            re2::expand(replacement, &groups, &mut replaced);
            end = whole.end();
            budget.check_length(replaced.len())?;
        }

        replaced.push_str(&text[end..]);
        Ok(replaced)
    }

    fn search_steps(&self, text: &str) -> usize {
        text.len().saturating_mul(self.states) / TRANSITIONS_PER_STEP
    }
}

/// An upper bound on the length of a pattern with its counted repetitions, such as `{1,3}`, written out.
fn unrolled_length(source: &str) -> usize {
    let count = |part: &str| {
        let bounds = part.strip_suffix('}')?.trim_end_matches(',');
        bounds.rsplit(['{', ',']).next()?.parse::<usize>().ok()
    };
    let counts = source.split_inclusive('}').filter_map(count);
    counts.fold(source.len(), |length, count| length.saturating_mul(count.max(1)))
}
