//! State of the stateful functions.

use serde::{Deserialize, Serialize};

/// The memory of one lambda's stateful functions for one group. It is plain data that can be saved,
/// loaded and moved. The default is the state before the first point.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct State(Slots);

/// Most lambdas have no state, and most of the others have one stateful function. Neither case
/// allocates.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
enum Slots {
    #[default]
    None,
    One(Slot),
    Many(Box<[Slot]>),
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Slot {
    Count(i64),
    Sigma { n: f64, mean: f64, m2: f64 },
    Spread { min: f64, max: f64 },
    Rand(u64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stateful {
    Count,
    Sigma,
    Spread,
    Rand,
}

impl Stateful {
    /// The memory before the first call. The slots of a lambda draw different random numbers, and a replay draws the
    /// same ones.
    fn fresh(self, number: usize) -> Slot {
        match self {
            Stateful::Count => Slot::Count(0),
            Stateful::Sigma => Slot::Sigma { n: 0.0, mean: 0.0, m2: 0.0 },
            Stateful::Spread => Slot::Spread { min: f64::INFINITY, max: f64::NEG_INFINITY },
            Stateful::Rand => Slot::Rand(mix(0x6661_7261_645f_726e ^ number as u64)),
        }
    }

    fn owns(self, slot: &Slot) -> bool {
        matches!(
            (self, slot),
            (Stateful::Count, Slot::Count(_))
                | (Stateful::Sigma, Slot::Sigma { .. })
                | (Stateful::Spread, Slot::Spread { .. })
                | (Stateful::Rand, Slot::Rand(_))
        )
    }
}

impl State {
    /// Returns the memory of slot `number`. A state that does not match the lambda, because it is new
    /// or another lambda wrote it, is reset first.
    #[inline]
    pub(crate) fn slot(&mut self, layout: &[Stateful], number: usize) -> &mut Slot {
        if !self.matches_layout(layout, number) {
            self.reset(layout);
        }
        match &mut self.0 {
            Slots::One(slot) => slot,
            Slots::Many(slots) => &mut slots[number],
            Slots::None => unreachable!("a layout with slots makes a state with slots"),
        }
    }

    #[inline]
    fn matches_layout(&self, layout: &[Stateful], number: usize) -> bool {
        match &self.0 {
            Slots::None => false,
            Slots::One(slot) => layout.len() == 1 && layout[0].owns(slot),
            Slots::Many(slots) => slots.len() == layout.len() && layout[number].owns(&slots[number]),
        }
    }

    #[cold]
    fn reset(&mut self, layout: &[Stateful]) {
        self.0 = match layout {
            [only] => Slots::One(only.fresh(0)),
            many => Slots::Many(many.iter().enumerate().map(|(i, s)| s.fresh(i)).collect()),
        };
    }
}

impl Slot {
    #[inline]
    pub(crate) fn count(&mut self) -> i64 {
        let Slot::Count(n) = self else { return 0 };
        *n = n.wrapping_add(1);
        *n
    }

    /// Returns the distance of `x` from the running mean, in standard deviations of the sample.
    #[inline]
    pub(crate) fn sigma(&mut self, x: f64) -> f64 {
        let Slot::Sigma { n, mean, m2 } = self else {
            return 0.0;
        };
        *n += 1.0;
        let delta = x - *mean;
        *mean += delta / *n;
        *m2 += delta * (x - *mean);
        let variance = *m2 / (*n - 1.0);
        if *n < 2.0 || variance == 0.0 { 0.0 } else { (x - *mean).abs() / variance.sqrt() }
    }

    /// Returns the largest value so far minus the smallest.
    #[inline]
    pub(crate) fn spread(&mut self, x: f64) -> f64 {
        let Slot::Spread { min, max } = self else {
            return 0.0;
        };

        // These are comparisons so that a NaN changes neither bound.
        if x < *min {
            *min = x;
        }
        if x > *max {
            *max = x;
        }
        *max - *min
    }

    /// Draws a non-negative integer, which is below `n` if `n` is positive. Each `seed` gives a different sequence.
    #[inline]
    pub(crate) fn rand(&mut self, n: Option<i64>, seed: u64) -> i64 {
        let Slot::Rand(state) = self else { return 0 };
        *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let bits = mix(*state ^ seed);
        let bits = match n {
            Some(n) => ((u128::from(bits) * u128::from(n as u64)) >> 64) as u64,
            None => bits,
        };
        (bits & i64::MAX as u64) as i64
    }
}

/// The output function of splitmix64.
fn mix(mut z: u64) -> u64 {
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_state_of_another_layout_is_reset() {
        let mut state = State::default();
        state.slot(&[Stateful::Count], 0).count();
        assert_eq!(state.slot(&[Stateful::Count], 0).count(), 2);
        assert_eq!(state.slot(&[Stateful::Sigma, Stateful::Count], 1).count(), 1);
        assert_eq!(state.slot(&[Stateful::Spread], 0).spread(4.0), 0.0);
    }

    #[test]
    fn random_numbers_repeat_from_the_same_state_and_stay_in_bounds() {
        let layout = [Stateful::Rand];
        let draw = |seed| {
            let mut state = State::default();
            (0..100).map(|_| state.slot(&layout, 0).rand(Some(10), seed)).collect::<Vec<_>>()
        };
        assert_eq!(draw(7), draw(7));
        assert_ne!(draw(7), draw(8));
        assert!(draw(7).iter().all(|n| (0..10).contains(n)));
        assert!((0..10).all(|n| draw(7).contains(&n)));

        let mut state = State::default();
        assert_eq!(state.slot(&layout, 0).rand(Some(0), 7), 0);
        assert!(state.slot(&layout, 0).rand(Some(-5), 7) >= 0);
    }

    #[test]
    fn saved_and_loaded_is_the_same() {
        let mut state = State::default();
        state.slot(&[Stateful::Sigma], 0).sigma(3.5);
        let bytes = postcard::to_vec(&state).expect("a state is plain data");
        assert_eq!(postcard::from_bytes::<State>(&bytes).expect("it was just written"), state);
    }
}
