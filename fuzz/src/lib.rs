//! What the fuzz targets share: parsing line protocol as the server does.

use inputs::Lines;
use line::{Builder, Limits, MORE_NONE, Parser, Precision, Router, SeriesIndex, Slot};
use model::{Origin, TagSet};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Sends all series to one lane.
struct OneLane {
    origin: Arc<Origin>,
    series: Vec<String>,
}

impl Router for OneLane {
    fn resolve(&mut self, measurement: &str, tags: &TagSet) -> Slot {
        self.series.push(format!("{measurement:?} {tags:?}"));
        Slot { origin: 0, plan: 0, lane: 0, series: self.series.len() as u32 - 1, more: MORE_NONE }
    }

    fn more(&self, _: u32) -> &[(u32, u32)] {
        &[]
    }

    fn origin(&self, _: u32) -> &Arc<Origin> {
        &self.origin
    }
}

/// Parses a write in chunks and keeps its valid lines. Returns a description of each point, and the error.
pub fn parse_write(body: &[u8], chunk_bytes: usize) -> (Vec<String>, Option<line::Error>) {
    let origin = Arc::new(Origin { db: "db".into(), rp: "rp".into(), name: "m".into() });
    let mut index = SeriesIndex::default();
    let mut builder = Builder::new();
    let mut router = OneLane { origin, series: Vec::new() };
    let mut parser = Parser::new(Precision::Nano, 0, Limits::default());
    parser.keep_valid_lines();

    for chunk in body.chunks(chunk_bytes) {
        parser.feed(chunk, &mut index, &mut router, &mut builder);
    }

    let error = parser.finish(&mut index, &mut router, &mut builder).err();
    let mut points = Vec::new();
    for run in builder.take().flat_map(|(_, runs)| runs) {
        for (row, (time, series)) in run.times.iter().zip(&run.series).enumerate() {
            let fields = run.fields.iter().filter_map(|(name, column)| Some((name, column.get(row)?)));
            let fields: BTreeMap<_, _> = fields.collect();
            points.push(format!("{} {fields:?} {time}", router.series[*series as usize]));
        }
    }
    (points, error)
}

/// Runs the parser of an input. It may reject the input, but the server must accept each point that it produces.
pub fn check_input<T>(parse: impl FnOnce(&mut Lines<'_>) -> Result<T, inputs::Error>) {
    let mut text = Vec::new();
    let mut sink = |chunk: &[u8]| text.extend_from_slice(chunk);
    let mut lines = Lines::new(1 << 20, &mut sink);
    let _ = parse(&mut lines);
    let written = lines.finish().points;
    let (points, error) = parse_write(&text, usize::MAX);
    assert_eq!((points.len() as u64, error), (written, None), "{}", String::from_utf8_lossy(&text));
}
