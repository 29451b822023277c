//! Counts the faults that a simulation injects, the paths that its members take, and the excuses that its checks use. A simulation
//! runs in a separate process, so the counts are global. It prints them for its parent.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt::{Debug, Write};
use tracing::field::Field;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::{Context, Layer};
use tracing_subscriber::registry::LookupSpan;

/// Starts the line of a simulation's output that has its counts.
const PREFIX: &str = "coverage: ";

type Counts = BTreeMap<String, usize>;

static COUNTS: Mutex<Counts> = Mutex::new(Counts::new());

/// Defines an enum whose variants are counted, and lists them so that none can be left out of the report.
macro_rules! counted {
    ($(#[$doc:meta])* $kind:ident { $($(#[$variant_doc:meta])* $variant:ident,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq)]
        pub enum $kind { $($(#[$variant_doc])* $variant,)* }

        impl $kind {
            const NAMES: &[&str] = &[$(concat!(stringify!($kind), "::", stringify!($variant)),)*];

            #[allow(dead_code, reason = "not every kind needs it")]
            pub const ALL: &[$kind] = &[$($kind::$variant,)*];

            /// The count in this simulation so far.
            #[allow(dead_code, reason = "not every kind needs it")]
            pub fn times(self) -> usize {
                COUNTS.lock().get(Self::NAMES[self as usize]).copied().unwrap_or(0)
            }

            pub fn count(self) {
                *COUNTS.lock().entry(Self::NAMES[self as usize].to_owned()).or_default() += 1;
            }
        }
    };
}

counted! {
    /// A fault or an operator's request.
    Fault {
        Kill,
        PowerFailure,
        Blackout,
        PartialBlackout,
        OneWayCut,
        LinkCut,
        Partition,
        SlowLink,
        Stall,
        ClockJump,
        SlowDisk,
        BadSector,
        FullDisk,
        HungDisk,
        ReplacedDisk,
        DamagedFile,
        ReceiverError, BrokenEgress,
        LeadershipTransfer,
        Join,
        Removal,
        JoinAfterIsolation,
        RemovalAfterIsolation,
        ReplacedDiskAfterIsolation,
        TaskToggle,
        TaskEdit,
        HandlerToggle,
        SilenceToggle,
        RuleEdit,
        HandlerEdit,
        TreeEdit,
        MuteInterval,
        Acknowledgement,
    }
}

counted! {
    /// A fast path or a recovery that a member was seen to take.
    Path {
        UnkeyedWriteAcknowledged,
        UnkeyedWriteFailed,
        SmallWriteAlone,
        MergedInWindow,
        MergedUnderOverload,
        MergedByLeader,
        BatchSubmittedEarly,
        ForwardedToLeader,
        Relayed,
        SnapshotSent,
        LogReplayed,
        SeriesFreed,
        WaitedForDiskSpace,
        Isolated,
        PartialView,
        Backfilled,
        PointsOvertaken,
        ProcessEnded,
        StatusChanged,
        Repaired,
    }
}

counted! {
    /// A difference from a run without faults that the checks accept.
    Excuse {
        /// An event has the `previousLevel` of the other side of a partition.
        PreviousLevelAfterRejoin,
        /// A repeated event lacks its points.
        RepeatWithoutData,
        /// A provisional event or its correction has the right level, but another time, duration or sum.
        ShiftedByMissingPoints,
        /// An event is missing, and an isolated member has sent a later one.
        MissingBeforeProvisional,
        /// A level that has ended is missing: a rejoining member left its event to the backfill, and later points came first.
        OvertakenInRejoin,
        /// An event first arrived after a later one from the other side of a partition.
        OutOfOrder,
        /// An event after a late point of its host has the right level, but another time, duration or sum.
        ShiftedByLatePoints,
        /// The event of a sum is missing, because a member with a share of the points has backfilled its window.
        SumOfShare,
        /// A routed alert is held after its sender has failed without recording it, and need not get a recovery.
        HeldBeforeRecorded,
        /// An edit has given a queue to another member while a notification was in flight.
        RepeatAfterRename,
        /// Pages wait as after downtime, because a member has dated an alert by a clock that was far behind.
        HeldAfterWrongClock,
    }
}

impl Fault {
    pub fn count_after_isolation(self) {
        if Path::Isolated.times() > 0 {
            self.count();
        }
    }
}

/// Parts of the log messages that show a path.
const MESSAGES: [(&str, Path); 13] = [
    ("marked backfilled points as overtaken", Path::PointsOvertaken),
    ("a member's status has changed", Path::StatusChanged),
    ("a checkpoint file is damaged: fetching", Path::Repaired),
    ("submitted a small write alone", Path::SmallWriteAlone),
    ("merged the writes of a window", Path::MergedInWindow),
    ("merged writes under overload", Path::MergedUnderOverload),
    ("merged the batches of several members", Path::MergedByLeader),
    ("submitted a batch early", Path::BatchSubmittedEarly),
    ("replayed the log after the checkpoint", Path::LogReplayed),
    ("freed the series", Path::SeriesFreed),
    ("the group waits until there is space", Path::WaitedForDiskSpace),
    ("this member continues without quorum", Path::Isolated),
    ("quorum is restored: backfilling", Path::Backfilled),
];

struct MessageCounter;

impl<S: Subscriber> Layer<S> for MessageCounter {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        event.record(&mut |field: &Field, value: &dyn Debug| {
            if field.name() == "message" {
                let message = format!("{value:?}");
                for (_, path) in MESSAGES.iter().filter(|(part, _)| message.contains(part)) {
                    path.count();
                }
            }
        });
    }
}

/// Counts the paths that show in the members' log.
pub fn layer<S: Subscriber + for<'a> LookupSpan<'a>>() -> impl Layer<S> {
    MessageCounter.with_filter(targets())
}

pub fn targets() -> Targets {
    let crates = ["engine", "isolation", "notifier", "member", "shard", "cluster"];
    Targets::new().with_targets(crates.map(|target| (target, Level::TRACE)))
}

/// The counts of this simulation, as a line for [`Coverage::of`].
pub fn line() -> String {
    format!("{PREFIX}{}", serde_json::to_string(&*COUNTS.lock()).expect("JSON"))
}

/// The counts of several simulations.
pub struct Coverage(Vec<Counts>);

impl Coverage {
    pub fn of<'a>(outputs: impl Iterator<Item = &'a str>) -> Coverage {
        let lines = outputs.flat_map(str::lines).filter_map(|line| line.strip_prefix(PREFIX));
        Coverage(lines.map(|line| serde_json::from_str(line).expect("counts")).collect())
    }

    /// The faults and paths that no simulation has reached.
    pub fn unreached(&self) -> Vec<&'static str> {
        let required = Fault::NAMES.iter().chain(Path::NAMES).copied();
        required.filter(|name| !self.0.iter().any(|counts| counts.contains_key(*name))).collect()
    }

    pub fn table(&self) -> String {
        let mut table = format!("{:<44}{:>8}{:>8}", "", "times", "seeds");
        for name in [Fault::NAMES, Path::NAMES, Excuse::NAMES].concat() {
            let counts = || self.0.iter().filter_map(|counts| counts.get(name));
            write!(table, "\n{name:<44}{:>8}{:>8}", counts().sum::<usize>(), counts().count()).unwrap();
        }
        table
    }
}

#[test]
fn what_no_seed_has_counted_is_unreached() {
    let output = format!("a timeline\n{PREFIX}{{\"Fault::Kill\":2}}");
    let unreached = Coverage::of([&*output].into_iter()).unreached();
    assert!(unreached.contains(&"Fault::Stall") && unreached.contains(&"Path::MergedInWindow"));
    assert!(!unreached.contains(&"Fault::Kill"));
}
