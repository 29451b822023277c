//! Functions that keep state for each group and each lambda.

use super::{Body, Function, Signature};
use crate::state::Stateful;
use crate::types::Ty;

pub(super) const FUNCTIONS: &[Function] = &[
    Function {
        name: "sigma",
        doc: "How many standard deviations the value is away from the running mean.",
        signatures: &[Signature { args: &[Ty::Float], result: Ty::Float }],
        body: Body::Stateful(Stateful::Sigma),
    },
    Function {
        name: "count",
        doc: "The number of points that the expression has evaluated.",
        signatures: &[Signature { args: &[], result: Ty::Int }],
        body: Body::Stateful(Stateful::Count),
    },
    Function {
        name: "spread",
        doc: "The largest value so far minus the smallest.",
        signatures: &[Signature { args: &[Ty::Float], result: Ty::Float }],
        body: Body::Stateful(Stateful::Spread),
    },
    Function {
        name: "rand",
        doc: "A non-negative random integer, below the argument if given; a replay gets the same sequence.",
        signatures: &[
            Signature { args: &[], result: Ty::Int },
            Signature { args: &[Ty::Int], result: Ty::Int },
        ],
        body: Body::Stateful(Stateful::Rand),
    },
];
