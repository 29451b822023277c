//! The limit in the manual that each excuse stands for, and the situation that it needs.

use super::coverage::{Excuse, Fault, Path};

impl Excuse {
    /// The page of the manual, and the anchor of the section, that state the limit.
    fn limit(self) -> (&'static str, &'static str) {
        match self {
            Excuse::ShiftedByMissingPoints | Excuse::OvertakenInRejoin | Excuse::OutOfOrder => {
                ("operate/high-availability.md", "known-limits")
            }
            Excuse::MissingBeforeProvisional | Excuse::ShiftedByLatePoints | Excuse::SumOfShare => {
                ("operate/high-availability.md", "notifications-after-a-rejoin")
            }
            Excuse::PreviousLevelAfterRejoin | Excuse::RepeatWithoutData | Excuse::RepeatAfterRename => {
                ("operate/guarantees.md", "what-can-be-duplicated")
            }
            Excuse::HeldBeforeRecorded => ("operate/guarantees.md", "known-limits"),
            Excuse::HeldAfterWrongClock => ("operate/guarantees.md", "alerts-after-downtime"),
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
    for (page, anchor) in Excuse::ALL.iter().map(|excuse| excuse.limit()) {
        let text =
            std::fs::read_to_string(format!("{}/../../../docs/manual/{page}", env!("CARGO_MANIFEST_DIR")))
                .unwrap();
        let headings = text.lines().filter(|line| line.starts_with('#'));
        let mut anchors =
            headings.map(|line| line.trim_start_matches(['#', ' ']).to_lowercase().replace(' ', "-"));
        assert!(anchors.any(|found| found == anchor), "{page} lacks #{anchor}");
    }
}
