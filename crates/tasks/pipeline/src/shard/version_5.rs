//! The bytes of a checkpoint in cluster version 5, which are written until the version rises. `version_5.json` has the layouts of
//! all node states. This module has the values that have changed since.
//!
//! Version 5 keeps some fields in a *trailer* after the value, which the checkpoints of earlier releases lack wholly or in part.

use super::records::{Outline, SavedTask};
use crate::nodes::alert::state::AlertState;
use crate::nodes::alert::timeline::{SeriesTiming, Timeline};
use crate::nodes::alert::warm_up::WarmUp;
use crate::nodes::autoscale::operator::Memory;
use crate::nodes::query::runs::Runs;
use crate::nodes::stats::PointCount;
use crate::state::{AnyStates, DUE, GroupState, LoadError, States};
use crate::task::FailureKind;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::any::Any;
use std::sync::LazyLock;
use stored::Encoding;
use stored::version_5::Layouts;

pub(crate) static LAYOUTS: LazyLock<Layouts> =
    LazyLock::new(|| Layouts::parse(include_str!("version_5.json")));

/// A value of a checkpoint other than a chunk of states.
pub(super) trait Record: Serialize + DeserializeOwned {
    fn write(&self) -> Option<Vec<u8>>;
    fn read(bytes: &[u8]) -> Result<Self, stored::Error>;
}

pub(super) fn encode<R: Record>(record: &R, encoding: Encoding) -> Vec<u8> {
    let released = if encoding == Encoding::Version5 { record.write() } else { None };
    released.unwrap_or_else(|| stored::encode(record))
}

/// Accepts both encodings.
pub(super) fn decode<R: Record>(bytes: &[u8]) -> Result<R, stored::Error> {
    match Encoding::of(bytes) {
        Encoding::Version5 => R::read(bytes),
        Encoding::Current => stored::decode(bytes),
    }
}

/// The trailer of an outline that has summaries.
const HAS_SUMMARIES: u8 = 1;

impl Record for Outline {
    fn write(&self) -> Option<Vec<u8>> {
        let mut bytes = LAYOUTS.encode("checkpoint outline", self)?;
        bytes.extend(self.has_summaries.then_some(HAS_SUMMARIES));
        Some(bytes)
    }

    fn read(mut bytes: &[u8]) -> Result<Outline, stored::Error> {
        let outline = LAYOUTS.take("checkpoint outline", &mut bytes)?;
        Ok(Outline { has_summaries: bytes.first() == Some(&HAS_SUMMARIES), ..outline })
    }
}

impl Record for SavedTask {
    fn write(&self) -> Option<Vec<u8>> {
        LAYOUTS.encode("checkpoint task", self)
    }

    fn read(mut bytes: &[u8]) -> Result<SavedTask, stored::Error> {
        let mut task: SavedTask = LAYOUTS.take("checkpoint task", &mut bytes)?;
        if let Some(failure) = &mut task.failed
            && failure.why.starts_with("node panicked: ")
        {
            failure.kind = FailureKind::Panic;
        }
        Ok(task)
    }
}

/// Translates the chunks of an [extensible](crate::node::Node::IS_EXTENSIBLE) state.
#[derive(Clone, Copy)]
pub(crate) struct ChunkCodec {
    upgrade: fn(&[u8]) -> Result<Vec<u8>, LoadError>,
    downgrade: fn(&[u8]) -> Option<Vec<u8>>,
}

impl ChunkCodec {
    pub fn of(states: &dyn AnyStates) -> Option<ChunkCodec> {
        let states: &dyn Any = states;
        ChunkCodec::if_of::<AlertState>(states)
            .or_else(|| ChunkCodec::if_of::<Memory>(states))
            .or_else(|| ChunkCodec::if_of::<PointCount>(states))
            .or_else(|| ChunkCodec::if_of::<Runs>(states))
    }

    fn if_of<S: State>(states: &dyn Any) -> Option<ChunkCodec> {
        states.is::<States<S>>().then_some(ChunkCodec { upgrade: upgrade::<S>, downgrade: downgrade::<S> })
    }

    /// Returns `None` if the chunk stays as it is.
    pub fn downgrade(self, chunk: u32, current: &[u8]) -> Option<Vec<u8>> {
        if chunk == DUE { None } else { (self.downgrade)(current) }
    }
}

/// Loads a chunk of either encoding.
pub fn load_chunk(states: &mut dyn AnyStates, chunk: u32, bytes: &[u8]) -> Result<(), LoadError> {
    match ChunkCodec::of(states) {
        Some(codec) if chunk != DUE && Encoding::of(bytes) == Encoding::Version5 => {
            states.load(chunk, &(codec.upgrade)(bytes)?)
        }
        _ => states.load(chunk, bytes),
    }
}

fn upgrade<S: State>(bytes: &[u8]) -> Result<Vec<u8>, LoadError> {
    let ((used, count), mut rest): ((u64, usize), _) = postcard::take_from_bytes(bytes)?;
    let mut states: Vec<S> =
        (0..count).map(|_| LAYOUTS.take(S::LAYOUT, &mut rest)).collect::<Result<_, _>>()?;
    S::read_trailer(&mut states, rest)?;
    Ok(stored::encode_compact(&(used, states)))
}

fn downgrade<S: State>(current: &[u8]) -> Option<Vec<u8>> {
    let (used, mut states): (u64, Vec<S>) = stored::decode(current).ok()?;
    let trailer = S::write_trailer(&mut states)?;

    let mut bytes = postcard::to_vec(&(used, states.len())).ok()?;
    for state in &states {
        bytes.extend(LAYOUTS.encode(S::LAYOUT, state)?);
    }
    bytes.extend(trailer);
    Some(bytes)
}

/// A node state that has changed since version 5.
trait State: GroupState {
    const LAYOUT: &str;

    /// Returns the trailer of a chunk, and may adapt the states that precede it.
    fn write_trailer(states: &mut [Self]) -> Option<Vec<u8>>;

    fn read_trailer(states: &mut [Self], trailer: &[u8]) -> Result<(), LoadError>;
}

/// Takes the next part of a trailer, which may have ended.
fn take_part<T: DeserializeOwned + Default>(layout: &str, trailer: &mut &[u8]) -> Result<T, stored::Error> {
    if trailer.is_empty() { Ok(T::default()) } else { LAYOUTS.take(layout, trailer) }
}

/// The trailer has the timeline of each state, any warm-ups with their positions, and the series of each timeline. It is empty for
/// most alerts.
impl State for AlertState {
    const LAYOUT: &str = "state of alert";

    fn write_trailer(states: &mut [AlertState]) -> Option<Vec<u8>> {
        let warm_ups = (0..).zip(&*states).filter_map(|(at, state)| Some((at, state.warm_up.as_deref()?)));
        let warm_ups: Vec<(u32, &WarmUp)> = warm_ups.collect();
        if warm_ups.is_empty() && states.iter().all(|state| state.timeline == Timeline::default()) {
            return Some(Vec::new());
        }

        let timelines: Vec<&Timeline> = states.iter().map(|state| &state.timeline).collect();
        let series: Vec<&[SeriesTiming]> = timelines.iter().map(|timeline| &*timeline.series).collect();
        let parts = [
            LAYOUTS.encode("trailer of alert states", &timelines)?,
            LAYOUTS.encode("warm-ups in the trailer of alert states", &warm_ups)?,
            LAYOUTS.encode("series in the trailer of alert states", &series)?,
        ];
        Some(parts.concat())
    }

    fn read_trailer(states: &mut [AlertState], mut trailer: &[u8]) -> Result<(), LoadError> {
        let timelines: Vec<Timeline> = take_part("trailer of alert states", &mut trailer)?;
        for (state, timeline) in states.iter_mut().zip(timelines) {
            state.timeline = timeline;
        }

        let warm_ups: Vec<(u32, WarmUp)> =
            take_part("warm-ups in the trailer of alert states", &mut trailer)?;
        for (at, warm_up) in warm_ups {
            let state = states.get_mut(at as usize).ok_or("a warm-up has no state")?;
            state.warm_up = Some(Box::new(warm_up));
        }

        let series: Vec<Vec<SeriesTiming>> =
            take_part("series in the trailer of alert states", &mut trailer)?;
        for (state, series) in states.iter_mut().zip(series) {
            state.timeline.series = series;
        }
        Ok(())
    }
}

/// The trailer has the names of each state's paused resources.
impl State for Memory {
    const LAYOUT: &str = "state of k8sAutoscale";

    fn write_trailer(states: &mut [Memory]) -> Option<Vec<u8>> {
        let paused = states.iter().map(|memory| {
            let paused = memory.resources.iter().filter(|(_, resource)| resource.is_paused);
            paused.map(|(name, _)| name).collect::<Vec<_>>()
        });
        LAYOUTS.encode("trailer of autoscale states", &paused.collect::<Vec<_>>())
    }

    fn read_trailer(states: &mut [Memory], mut trailer: &[u8]) -> Result<(), LoadError> {
        let paused: Vec<Vec<String>> = take_part("trailer of autoscale states", &mut trailer)?;
        for (memory, names) in states.iter_mut().zip(paused) {
            for name in names {
                memory.resources.entry(name).or_default().is_paused = true;
            }
        }
        Ok(())
    }
}

/// The bit of [`PointCount::emitted`] that stands for [`PointCount::is_seen`].
const SEEN: i64 = 1 << 52;

/// The trailer has one byte for each state, its `counts`.
impl State for PointCount {
    const LAYOUT: &str = "state of stats";

    fn write_trailer(states: &mut [PointCount]) -> Option<Vec<u8>> {
        for state in states.iter_mut().filter(|state| state.is_seen) {
            state.emitted |= SEEN;
        }
        Some(states.iter().map(|state| state.counts).collect())
    }

    fn read_trailer(states: &mut [PointCount], trailer: &[u8]) -> Result<(), LoadError> {
        for (at, state) in states.iter_mut().enumerate() {
            state.is_seen = state.emitted & SEEN != 0;
            state.emitted &= !SEEN;
            state.counts = trailer.get(at).copied().unwrap_or(0);
        }
        Ok(())
    }
}

/// The trailer has the progress of the node's only state.
impl State for Runs {
    const LAYOUT: &str = "state of query";

    fn write_trailer(states: &mut [Runs]) -> Option<Vec<u8>> {
        LAYOUTS.encode("trailer of query states", &states.first().map_or_default(|runs| runs.progress))
    }

    fn read_trailer(states: &mut [Runs], mut trailer: &[u8]) -> Result<(), LoadError> {
        if let Some(runs) = states.first_mut() {
            runs.progress = take_part("trailer of query states", &mut trailer)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use test_support::golden;

    fn assert_nothing_is_lost<S: State>(states: Vec<S>) {
        for state in states {
            let current = stored::encode_compact(&(1u64, [state]));
            let released = downgrade::<S>(&current).unwrap();
            assert_eq!(Encoding::of(&released), Encoding::Version5);
            assert_eq!(upgrade::<S>(&released).unwrap(), current, "{}", S::LAYOUT);
        }
    }

    #[test]
    fn the_trailers_have_what_the_states_of_version_5_lack() {
        assert_nothing_is_lost(golden::values::<AlertState>());
        assert_nothing_is_lost(golden::values::<PointCount>());

        let mut paused = Memory::default();
        paused.recall("web", 0, 1);
        assert_nothing_is_lost(vec![paused]);

        let mut runs = Runs::default();
        runs.progress = golden::values().remove(0);
        assert_nothing_is_lost(vec![runs]);
    }

    #[test]
    fn a_seen_group_has_a_bit_in_its_count() {
        let trailer = 2u8;
        let released = postcard::to_vec(&(1u64, vec![(1i64 << 52) + 7], trailer)).unwrap();
        let current = upgrade::<PointCount>(&released).unwrap();

        let (_, states): (u64, Vec<PointCount>) = stored::decode(&current).unwrap();
        assert_eq!((states[0].emitted, states[0].is_seen, states[0].counts), (7, true, 2));
        assert_eq!(downgrade::<PointCount>(&current), Some(released));
    }
}
