//! The kinds of trouble, and the sequence that a seed draws from them.

use super::model::{Due, Rules};
use crate::rule_files::fake_store::{QueryFault, WriteFault};
use test_support::chance::Chance;

/// So many consecutive seeds share one shuffled list of all kinds of trouble.
pub const SEEDS_PER_SHUFFLE: u64 = 3;

/// The host whose problem lasts from the first round to the last.
pub const STEADY: &str = "steady";

/// The expressions of the recording rule, and of the query in an annotation.
pub const SCRAPED: &str = "broken";
pub const ANNOTATION_QUERY: &str = "owners";

pub const RECORDED: &str = "host:broken";
pub const RECORDED_STEADY: &str = r#"host:broken{host="steady"}"#;

#[derive(Clone, Copy, Debug)]
pub enum Trouble {
    /// Problems begin and end during the fault.
    Fault(Fault),
    /// A pending alert has no result for longer than its `for`.
    Gap(GapCause, GapHistory),
}

#[derive(Clone, Copy, Debug)]
pub enum Fault {
    Queries(QueryFault),
    Writes(WriteFault),
    Wipe,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum GapCause {
    StoreErrors,
    Downtime,
}

/// What the store later says about the slots of a gap.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum GapHistory {
    ProblemLasted,
    ProblemPaused,
    NoData,
}

impl Fault {
    pub fn due(self) -> Due {
        match self {
            Fault::Wipe | Fault::Queries(QueryFault::Error(_) | QueryFault::NoStores) => {
                Due { pages: Rules::None, recoveries: Rules::None }
            }
            Fault::Writes(WriteFault::Error(_)) | Fault::Queries(QueryFault::ErrorOf(SCRAPED, _)) => {
                Due { pages: Rules::Scraped, recoveries: Rules::Scraped }
            }
            // The refused series is that of the steady host, which has paged before.
            Fault::Writes(_) | Fault::Queries(QueryFault::ErrorOf(..)) => Due::ALL,
            Fault::Queries(_) => Due { pages: Rules::All, recoveries: Rules::None },
        }
    }

    /// The selector of the recorded series that get no samples, although the store responds to their readers.
    pub fn unwritten(self) -> Option<&'static str> {
        match self {
            Fault::Writes(WriteFault::Refusing(selector)) => Some(selector),
            Fault::Writes(WriteFault::Error(_)) | Fault::Queries(QueryFault::ErrorOf(SCRAPED, _)) => {
                Some(RECORDED)
            }
            _ => None,
        }
    }
}

pub fn draw(seed: u64) -> Vec<Trouble> {
    let chance = Chance::new(seed / SEEDS_PER_SHUFFLE);
    let mut troubles = all_troubles(&chance);
    troubles.sort_by_cached_key(|_| chance.next_u64());

    let own = troubles.into_iter().skip((seed % SEEDS_PER_SHUFFLE) as usize);
    own.step_by(SEEDS_PER_SHUFFLE as usize).collect()
}

fn all_troubles(chance: &Chance) -> Vec<Trouble> {
    let status = |choices: &[u16]| chance.pick(choices).unwrap();
    let of_queries = [
        QueryFault::Error(status(&[429, 500, 502, 503])),
        QueryFault::ErrorOf(SCRAPED, status(&[422, 503])),
        QueryFault::ErrorOf(ANNOTATION_QUERY, 503),
        QueryFault::EverySecondQuery,
        QueryFault::EverySecondEvaluation,
        QueryFault::Warning,
        QueryFault::Partial(STEADY),
        QueryFault::NoStores,
        QueryFault::EmptyReplica { one_in: 3 },
    ];
    let of_writes = [WriteFault::Error(status(&[403, 429, 500, 503])), WriteFault::Refusing(RECORDED_STEADY)];

    let mut troubles = vec![Trouble::Fault(Fault::Wipe)];
    troubles.extend(of_queries.map(Fault::Queries).map(Trouble::Fault));
    troubles.extend(of_writes.map(Fault::Writes).map(Trouble::Fault));
    for cause in [GapCause::StoreErrors, GapCause::Downtime] {
        let histories = [GapHistory::ProblemLasted, GapHistory::ProblemPaused, GapHistory::NoData];
        troubles.extend(histories.map(|history| Trouble::Gap(cause, history)));
    }
    troubles
}
