//! Decides a filter once per series instead of once per point.

use crate::lambda::Lambda;
use crate::node::{Const, Node};
use crate::scope::{Env, TagScope};
use crate::state::State;
use model::TagSet;
use std::collections::BTreeMap;
use tick::ast::BinaryOp;

/// The comparisons of the form `"name" == 'text'` with which a condition begins, joined by `AND`. If all these names are tags
/// of a point and one has another value, the condition is false.
#[derive(Clone, Debug, PartialEq)]
pub struct RequiredTags {
    pub tags: TagSet,
    /// The condition consists of nothing else.
    pub is_complete: bool,
}

/// Collects the leading comparisons of `node`. Returns false if something else follows them.
fn collect_required<'a>(node: &'a Node, found: &mut BTreeMap<&'a str, &'a str>) -> bool {
    let binary = match node {
        Node::Lambda(body) => return collect_required(body, found),
        Node::Binary(binary) => binary,
        _ => return false,
    };

    match (binary.op, &binary.left, &binary.right) {
        // A type check of the right side could fail before the left side is evaluated.
        (BinaryOp::And, left, right) if !binary.checked => {
            collect_required(left, found) && collect_required(right, found)
        }
        (BinaryOp::Eq, Node::Ref(_, name), Node::Const(Const::Str(text)))
        | (BinaryOp::Eq, Node::Const(Const::Str(text)), Node::Ref(_, name)) => {
            *found.entry(name).or_insert(text) == &**text
        }
        _ => false,
    }
}

impl Lambda {
    /// `None` if the condition does not begin with such a comparison.
    pub fn required_tags(&self) -> Option<RequiredTags> {
        let mut found = BTreeMap::new();
        let is_complete = collect_required(&self.compiled.root, &mut found);
        (!found.is_empty()).then(|| RequiredTags { tags: TagSet::new(found), is_complete })
    }

    /// Evaluates the condition once for all points of a series. This works if every name it reads
    /// is a tag of the series, and if it depends on neither time nor earlier points.
    ///
    /// `is_field` reports which names may be fields of the series' points. If the lambda reads one of
    /// them there is no common result, because a name that is both tag and field is an error for
    /// that point. The result is also `None` if the evaluation fails, so that each point reports
    /// its error.
    pub fn fold_tags(&self, is_field: &dyn Fn(&str) -> bool, tags: &TagSet) -> Option<bool> {
        let constant = self.is_timeless()
            && self.references().iter().all(|name| tags.get(name).is_some() && !is_field(name));
        if !constant {
            return None;
        }
        let scope = TagScope { tags, time: 0 };
        self.eval_bool(&scope, &mut State::default(), &Env::utc(0)).ok()
    }
}
