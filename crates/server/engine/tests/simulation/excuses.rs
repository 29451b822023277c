//! The limit in the manual that each excuse stands for, and the situation that it needs.

use super::coverage::{Excuse, Fault, Path};

const GUARANTEES: &str = "operate/guarantees.md";
const AVAILABILITY: &str = "operate/high-availability.md";

impl Excuse {
    /// A page of the manual, and words from it.
    fn limit(self) -> (&'static str, &'static str) {
        match self {
            Excuse::ShiftedByMissingPoints => {
                (AVAILABILITY, "A member lacks the latest points when it becomes isolated")
            }
            Excuse::PreviousLevelAfterRejoin => {
                (GUARANTEES, "`previousLevel` is a level that the receiver may have")
            }
            Excuse::RepeatWithoutData => (GUARANTEES, "A correction can lack the event's data"),
            Excuse::MissingBeforeProvisional => {
                (AVAILABILITY, "that the member has sent or superseded are discarded")
            }
            Excuse::OvertakenInRejoin => {
                (AVAILABILITY, "A member rejoins with an event that it has not delivered")
            }
            Excuse::OutOfOrder => (AVAILABILITY, "copy can follow a later level from the majority"),
            Excuse::ShiftedByLatePoints => (AVAILABILITY, "the backfilled ones are [late]"),
            Excuse::SumOfShare => (AVAILABILITY, "skip the windows that its backfill closes"),
            Excuse::HeldBeforeRecorded => (GUARANTEES, "between sending a routed alert and recording that"),
            Excuse::RepeatAfterRename => {
                (GUARANTEES, "renumbers its alert node, or an edit renames its receiver")
            }
            Excuse::HeldAfterWrongClock => {
                (GUARANTEES, "A member that starts with its clock that far behind")
            }
        }
    }

    /// Whether this simulation has had the fault that the limit is about. The checks add conditions on the notification itself.
    pub fn applies(self) -> bool {
        let was_isolated = Path::Isolated.times() > 0;
        let has_changed_owners = was_isolated
            || Path::StatusChanged.times() + Path::WaitedForDiskSpace.times() > 0
            || [Fault::Join, Fault::Removal, Fault::FullDisk, Fault::HungDisk, Fault::BrokenEgress]
                .iter()
                .any(|fault| fault.times() > 0);

        match self {
            Excuse::PreviousLevelAfterRejoin
            | Excuse::ShiftedByMissingPoints
            | Excuse::MissingBeforeProvisional
            | Excuse::ShiftedByLatePoints
            | Excuse::SumOfShare
            | Excuse::OutOfOrder => was_isolated,
            Excuse::OvertakenInRejoin => Path::PointsOvertaken.times() > 0,
            Excuse::RepeatWithoutData => has_changed_owners,
            Excuse::HeldBeforeRecorded => has_changed_owners || Path::ProcessEnded.times() > 0,
            Excuse::RepeatAfterRename => {
                Fault::TreeEdit.times() + Fault::MuteInterval.times() + Fault::RuleEdit.times() > 0
            }
            Excuse::HeldAfterWrongClock => Fault::Blackout.times() > 0,
        }
    }
}

/// The excuses that this simulation has used without their situation.
pub fn unfounded() -> Vec<String> {
    let unfounded = Excuse::ALL.iter().filter(|excuse| excuse.times() > 0 && !excuse.applies());
    unfounded
        .map(|excuse| format!("{excuse:?} was needed without its situation: {:?}", excuse.limit()))
        .collect()
}

#[test]
fn each_excuse_cites_the_manual() {
    for (page, words) in Excuse::ALL.iter().map(|excuse| excuse.limit()) {
        let text =
            std::fs::read_to_string(format!("{}/../../../docs/manual/{page}", env!("CARGO_MANIFEST_DIR")))
                .unwrap();
        assert!(text.replace('\n', " ").contains(words), "{page} lacks {words:?}");
    }
}
