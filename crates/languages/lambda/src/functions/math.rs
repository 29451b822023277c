//! Mathematics on floats.

use super::math_go as go;
use super::{Body, Function, Signature};
use crate::types::Ty;

/// `name(float) -> float`, one function a line.
macro_rules! unary {
    ($name:literal, $body:expr, $doc:literal) => {
        Function {
            name: $name,
            doc: $doc,
            signatures: &[Signature { args: &[Ty::Float], result: Ty::Float }],
            body: Body::Float1($body),
        }
    };
}

/// `name(float, float) -> float`.
macro_rules! binary {
    ($name:literal, $body:expr, $doc:literal) => {
        Function {
            name: $name,
            doc: $doc,
            signatures: &[Signature { args: &[Ty::Float, Ty::Float], result: Ty::Float }],
            body: Body::Float2($body),
        }
    };
}

/// `name(int, float) -> float`.
macro_rules! order {
    ($name:literal, $body:expr, $doc:literal) => {
        Function {
            name: $name,
            doc: $doc,
            signatures: &[Signature { args: &[Ty::Int, Ty::Float], result: Ty::Float }],
            body: Body::IntFloat($body),
        }
    };
}

pub(super) const FUNCTIONS: &[Function] = &[
    unary!("abs", f64::abs, "The absolute value."),
    unary!("acos", libm::acos, "The arc cosine, in radians."),
    unary!("acosh", libm::acosh, "The inverse hyperbolic cosine."),
    unary!("asin", libm::asin, "The arc sine, in radians."),
    unary!("asinh", libm::asinh, "The inverse hyperbolic sine."),
    unary!("atan", libm::atan, "The arc tangent, in radians."),
    binary!("atan2", libm::atan2, "The arc tangent of the first argument divided by the second, in radians."),
    unary!("atanh", libm::atanh, "The inverse hyperbolic tangent."),
    unary!("cbrt", libm::cbrt, "The cube root."),
    unary!("ceil", f64::ceil, "Rounds up to a whole number."),
    unary!("cos", libm::cos, "The cosine of an angle in radians."),
    unary!("cosh", libm::cosh, "The hyperbolic cosine."),
    unary!("erf", libm::erf, "The error function."),
    unary!("erfc", libm::erfc, "The complementary error function."),
    unary!("exp", libm::exp, "e to the power of the argument."),
    unary!("exp2", libm::exp2, "Two to the power of the argument."),
    unary!("expm1", libm::expm1, "e to the power of the argument, minus one; accurate near zero."),
    unary!("floor", f64::floor, "Rounds down to a whole number."),
    unary!("gamma", go::gamma, "The gamma function."),
    binary!("hypot", libm::hypot, "The square root of the sum of the squares of the arguments."),
    unary!("j0", libm::j0, "The Bessel function of the first kind, of order zero."),
    unary!("j1", libm::j1, "The Bessel function of the first kind, of order one."),
    order!("jn", go::jn, "The Bessel function of the first kind, of the order given first."),
    unary!("log", libm::log, "The natural logarithm."),
    unary!("log10", go::log10, "The base-10 logarithm."),
    unary!("log1p", libm::log1p, "The natural logarithm of one plus the argument; accurate near zero."),
    unary!("log2", go::log2, "The base-2 logarithm."),
    unary!("logb", go::logb, "The binary exponent."),
    binary!("max", go::max, "The larger argument; NaN if either is NaN and neither is +Inf."),
    binary!("min", go::min, "The smaller argument; NaN if either is NaN and neither is -Inf."),
    binary!("mod", libm::fmod, "The remainder of a division, with the sign of the first argument."),
    binary!("pow", libm::pow, "The first argument to the power of the second."),
    Function {
        name: "pow10",
        doc: "Ten to the power of an integer.",
        signatures: &[Signature { args: &[Ty::Int], result: Ty::Float }],
        body: Body::Int1(go::pow10),
    },
    unary!("sin", libm::sin, "The sine of an angle in radians."),
    unary!("sinh", libm::sinh, "The hyperbolic sine."),
    unary!("sqrt", f64::sqrt, "The square root."),
    unary!("tan", libm::tan, "The tangent of an angle in radians."),
    unary!("tanh", libm::tanh, "The hyperbolic tangent."),
    unary!("trunc", f64::trunc, "Rounds toward zero to a whole number."),
    unary!("y0", libm::y0, "The Bessel function of the second kind, of order zero."),
    unary!("y1", libm::y1, "The Bessel function of the second kind, of order one."),
    order!("yn", go::yn, "The Bessel function of the second kind, of the order given first."),
];
