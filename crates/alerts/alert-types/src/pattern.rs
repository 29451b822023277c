//! Patterns of matchers. Each is an automaton of limited size, so matching takes time in proportion to the value and keeps no
//! memory. The caches of the `regex` crate would grow with each pattern that is in use.

use regex_automata::dfa::{Automaton, StartKind, dense, sparse};
use regex_automata::nfa::thompson::{self, WhichCaptures, pikevm::PikeVM};
use regex_automata::util::syntax;
use regex_automata::{Anchored, Input};
use std::sync::Arc;

/// Bytes of a DFA. The limits of DFAs must not change, because they decide which patterns cluster version 3 accepts.
const DFA_BYTES_MAX: usize = 64 << 10;

/// Limits of the steps before a DFA, which are larger. They also limit the time for a pattern to some milliseconds.
const DFA_SOURCE_BYTES_MAX: usize = 256 << 10;
const DENSE_BYTES_MAX: usize = 512 << 10;
const DETERMINIZE_BYTES_MAX: usize = 256 << 10;

const NFA_BYTES_MAX: usize = 1 << 20;

/// Another release of the library builds other sizes, and must still compile a pattern that the cluster has committed.
const COMMITTED_NFA_BYTES_MAX: usize = 2 * NFA_BYTES_MAX;

pub const TOO_LARGE: &str = "the pattern is too large: it compiles to more than 1 MiB; use a simpler one";

/// Characters that a list of literal values does not have.
const SPECIAL: [char; 13] = ['\\', '.', '+', '*', '?', '(', ')', '[', ']', '{', '}', '^', '$'];

/// An RE2 pattern that matches whole values.
#[derive(Clone, Debug)]
pub struct Pattern {
    text: String,
    ignores_case: bool,
    engine: Engine,
}

#[derive(Clone, Debug)]
enum Engine {
    /// Values with `|` between them.
    Literals,
    Dfa(Arc<sparse::DFA<Vec<u8>>>),
    /// Slower, for patterns whose DFA is too large.
    Nfa {
        vm: Arc<PikeVM>,
        is_too_large: bool,
    },
}

impl Pattern {
    /// For a new pattern, the caller also checks [`Self::is_too_large`].
    pub fn compile(text: &str, ignores_case: bool) -> Result<Pattern, String> {
        let translated = tick::re2::translated(text).map_err(|error| error.to_string())?;
        let engine = if text.contains(SPECIAL) {
            let whole = format!("(?:{translated})$");
            let syntax = syntax::Config::new().case_insensitive(ignores_case);
            dfa(&whole, syntax)
                .or_else(|| nfa(&whole, syntax, NFA_BYTES_MAX))
                .or_else(|| nfa(&whole, syntax, COMMITTED_NFA_BYTES_MAX))
                .ok_or(TOO_LARGE)?
        } else {
            Engine::Literals
        };
        Ok(Pattern { text: text.to_owned(), ignores_case, engine })
    }

    pub fn text(&self) -> &str {
        &self.text
    }

    /// Bytes of the automaton.
    pub fn bytes(&self) -> usize {
        match &self.engine {
            Engine::Literals => 0,
            Engine::Dfa(dfa) => size_of_val(&**dfa) + dfa.memory_usage(),
            Engine::Nfa { vm, .. } => vm.get_nfa().memory_usage(),
        }
    }

    pub fn exceeds_version_3(&self) -> bool {
        matches!(self.engine, Engine::Nfa { .. })
    }

    pub fn is_too_large(&self) -> bool {
        matches!(self.engine, Engine::Nfa { is_too_large: true, .. })
    }

    pub fn matches(&self, value: &str) -> bool {
        let input = Input::new(value).anchored(Anchored::Yes);
        match &self.engine {
            Engine::Dfa(dfa) => matches!(dfa.try_search_fwd(&input), Ok(Some(_))),
            Engine::Nfa { vm, .. } => vm.is_match(&mut vm.create_cache(), input),
            Engine::Literals if self.ignores_case => {
                self.text.split('|').any(|literal| literal.eq_ignore_ascii_case(value))
            }
            Engine::Literals => self.text.split('|').any(|literal| literal == value),
        }
    }
}

/// `None` if it would be too large.
fn dfa(pattern: &str, syntax: syntax::Config) -> Option<Engine> {
    let limits = dense::Config::new()
        .start_kind(StartKind::Anchored)
        .dfa_size_limit(Some(DENSE_BYTES_MAX))
        .determinize_size_limit(Some(DETERMINIZE_BYTES_MAX));

    let dense = dense::Builder::new()
        .configure(limits)
        .syntax(syntax)
        .thompson(thompson::Config::new().nfa_size_limit(Some(DFA_SOURCE_BYTES_MAX)))
        .build(pattern);
    let dfa = dense.ok()?.to_sparse().ok().filter(|dfa| dfa.memory_usage() <= DFA_BYTES_MAX)?;
    Some(Engine::Dfa(Arc::new(dfa)))
}

/// `None` if it would be too large.
fn nfa(pattern: &str, syntax: syntax::Config, bytes_max: usize) -> Option<Engine> {
    let limits =
        thompson::Config::new().nfa_size_limit(Some(bytes_max)).which_captures(WhichCaptures::Implicit);
    let vm = PikeVM::builder().syntax(syntax).thompson(limits).build(pattern).ok()?;
    Some(Engine::Nfa { vm: Arc::new(vm), is_too_large: bytes_max > NFA_BYTES_MAX })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_values_match() {
        for (pattern, matching, others) in [
            ("db1|db2", &["db1", "db2"][..], &["db", "db1|db2", "xdb1", ""][..]),
            ("", &[""], &["a"]),
            ("a|", &["a", ""], &["b"]),
            ("db.*", &["db", "db1", "dbé"], &["xdb", "db\n"]),
            ("a|ab", &["a", "ab"], &["abc"]),
            ("(a|ab)", &["a", "ab"], &["abc"]),
            (r"\d+", &["12"], &["٣", "1a"]),
            (".", &["é", "a"], &["ab", ""]),
            ("(web|db)-[0-9]{1,3}", &["web-1", "db-123"], &["web-", "db-1234"]),
            (".*dev.*|.*test.*|.*staging.*|.*qa.*", &["eu-staging-2", "qa", "édev"], &["prod", "de\nv", ""]),
            ("[ab]*a[ab]{20}|b", &["b", "ababababababababababa"], &["bb", "ababababababababababac"]),
        ] {
            let pattern = Pattern::compile(pattern, false).expect("valid");
            for (values, expected) in [(matching, true), (others, false)] {
                for value in values {
                    assert_eq!(pattern.matches(value), expected, "{} {value:?}", pattern.text());
                }
            }
        }

        for pattern in ["info|ok", "inf[o]"] {
            assert!(Pattern::compile(pattern, true).expect("valid").matches("INFO"));
        }
    }

    #[test]
    fn automatons_are_small() {
        let names: Vec<String> = (100..300).map(|number| number.to_string()).collect();
        for pattern in [format!("db({})", names.join("|")), r".*web-\d+.*\.example\.com.*".to_owned()] {
            let bytes = Pattern::compile(&pattern, false).expect("valid").bytes();
            assert!((1..=DFA_BYTES_MAX + 2000).contains(&bytes), "{pattern}: {bytes}");
        }
        assert_eq!(Pattern::compile("db1|db2", false).expect("valid").bytes(), 0);
        assert!(Pattern::compile("[ab]*a[ab]{20}", false).expect("valid").exceeds_version_3());
        assert!(Pattern::compile(r"(\pL{90}){90}", false).is_err());
    }
}
