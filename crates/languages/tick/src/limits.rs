//! The limits that keep a hostile script from exhausting the stack or the memory of a member.

pub const MAX_SCRIPT_BYTES: usize = 4 << 20;

/// The maximum number of tokens in a script. Each takes up to 160 bytes while it is parsed.
pub const MAX_TOKENS: usize = 200_000;

/// A template in a string counts as this many tokens for each of its actions, because it takes as much memory.
pub(crate) const ACTION_TOKENS: usize = 4;

/// The number of bytes that each action adds to the value of a string, for the same reason.
pub(crate) const ACTION_BYTES: usize = 200;

/// The maximum nesting of parentheses, calls and prefix operators.
pub const MAX_NESTING: usize = 200;

/// The maximum height of an expression tree. A chain of n links and a row of n operators both have
/// height n, so this bounds every recursion over a tree, in this crate and downstream.
pub const MAX_HEIGHT: usize = 1000;

/// The maximum number of expressions in one lambda. Embedded lambdas count each time they occur,
/// because a dozen lines that embed each other twice would otherwise cost exponential time.
pub(crate) const MAX_LAMBDA_SIZE: usize = 100_000;

/// The maximum number of bytes that the values of one evaluation may copy, for the same reason.
pub(crate) const MAX_VALUE_BYTES: usize = 8 << 20;

/// The maximum cost of compiling the regular expressions of one script, or of the variables of one task. A small pattern
/// costs 1.
pub const MAX_PATTERN_COST: usize = 3000;
