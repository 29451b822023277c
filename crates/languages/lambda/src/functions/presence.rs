//! Functions that check whether a point has a field or a tag.

use super::{Body, Function, Signature};
use crate::types::Ty;

pub(super) const FUNCTIONS: &[Function] = &[Function {
    name: "isPresent",
    doc: "Tests whether a tag or field exists in the point; a missing one is not an error.",
    signatures: &[
        Signature { args: &[Ty::Missing], result: Ty::Bool },
        Signature { args: &[Ty::Bool], result: Ty::Bool },
        Signature { args: &[Ty::Str], result: Ty::Bool },
        Signature { args: &[Ty::Int], result: Ty::Bool },
        Signature { args: &[Ty::Float], result: Ty::Bool },
    ],
    body: Body::IsPresent,
}];
