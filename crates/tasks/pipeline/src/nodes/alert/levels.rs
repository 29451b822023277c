//! Determines the level of a point from the level before. This is only the order in which the script's
//! expressions are evaluated.

use model::Level;

/// Number of expressions that an alert can have: to enter three levels, and to leave them.
pub(super) const SLOTS: usize = 6;

/// Returns the slot of the expression that enters a level; OK has none.
pub(super) fn enters(level: Level) -> Option<usize> {
    (level as usize).checked_sub(1)
}

/// Returns the slot of the expression that leaves a level; OK has none.
pub(super) fn leaves(level: Level) -> Option<usize> {
    enters(level).map(|slot| slot + 3)
}

/// Returns the level of a point in a group whose level was `current`. `evaluate` evaluates the expression at a
/// slot, and returns `None` if there is none or it fails. Every evaluation changes the state of a stateful
/// expression. So expressions are evaluated only when Kapacitor does it, and some of them twice.
pub(super) fn determine(current: Level, mut evaluate: impl FnMut(usize) -> Option<bool>) -> Level {
    let mut matches = |level: &Level| enters(*level).is_some_and(|slot| evaluate(slot) == Some(true));
    let above = Level::ALL.into_iter().rev().take_while(|level| *level >= current);
    if let Some(level) = above.into_iter().find(&mut matches) {
        return level;
    }
    if leaves(current).is_some_and(|slot| evaluate(slot) == Some(false)) {
        return current;
    }

    let mut matches = |level: &Level| enters(*level).is_some_and(|slot| evaluate(slot) == Some(true));
    let below = Level::ALL.into_iter().rev().skip_while(|level| *level > current);
    below.into_iter().find(&mut matches).unwrap_or(Level::Ok)
}
