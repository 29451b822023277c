//! Pieces lose no point, keep the order, and are as large as they may be.

use super::*;
use model::{Column, Field, Origin, Rows, TagColumn};
use std::sync::Arc;

/// A run of points with these ordinals and fields. Its times are its ordinals.
fn run(ordinals: Vec<u32>, fields: impl IntoIterator<Item = String>) -> Run {
    let origin = Arc::new(Origin { db: "db".into(), rp: "rp".into(), name: "m".into() });
    let column = Arc::new(Column::from(vec![1.0; ordinals.len()]));
    let mut rows = Rows::empty(origin);
    rows.times = Arc::new(ordinals.iter().map(|&ordinal| ordinal.into()).collect());
    rows.tags = TagColumn::Series(Arc::new(vec![0; ordinals.len()]));
    rows.fields =
        fields.into_iter().map(|name| Field { name: name.into(), column: column.clone() }).collect();

    let groups = Arc::new(vec![0; ordinals.len()]);
    rows.ordinals = Arc::new(ordinals);
    Run { rows, groups, groups_end: 1 }
}

/// The ordinals of each piece, by source, with the number of fields that its runs have together.
fn cut(mut pieces: Pieces, points_a_row: u64) -> Vec<Vec<(Vec<u32>, usize)>> {
    let mut cut = Vec::new();
    while let Some(piece) = pieces.next() {
        let of_source = |runs: &Vec<Run>| {
            let mut ordinals: Vec<u32> = runs.iter().flat_map(|run| run.rows.ordinals.to_vec()).collect();
            ordinals.sort_unstable();
            let names: BTreeSet<_> = runs.iter().flat_map(|run| &run.rows.fields).map(|f| &f.name).collect();
            assert!(runs.iter().all(|run| run.rows.fields.iter().all(|f| f.column.len() == run.rows.len())));
            (ordinals, names.len())
        };
        let piece: Vec<(Vec<u32>, usize)> = piece.iter().map(of_source).collect();
        let rows: usize = piece.iter().map(|(ordinals, _)| ordinals.len()).sum();
        pieces.record_output(rows, rows as u64 * points_a_row);
        cut.push(piece);
    }
    cut
}

fn lengths(cut: &[Vec<(Vec<u32>, usize)>]) -> Vec<usize> {
    cut.iter().map(|piece| piece.iter().map(|(ordinals, _)| ordinals.len()).sum()).collect()
}

#[test]
fn an_entry_is_one_piece_unless_there_is_a_reason() {
    let mut pieces = Pieces::new(2, false);
    pieces.add(0, run((0..5000).collect(), ["a".into()]));
    pieces.add(1, run((0..5000).collect(), ["a".into()]));
    assert_eq!(lengths(&cut(pieces, 1_000_000)), [10_000]);
    assert_eq!(lengths(&cut(Pieces::new(1, false), 1)), [0; 0]);
}

#[test]
fn pieces_shrink_with_what_is_made_of_them() {
    let piece_sizes = |points| {
        let mut pieces = Pieces::new(1, true);
        pieces.add(0, run((0..5000).collect(), ["a".into()]));
        let cut = cut(pieces, points);
        let all: Vec<u32> = cut.iter().flat_map(|piece| piece[0].0.clone()).collect();
        assert_eq!(all, (0..5000).collect::<Vec<u32>>());
        lengths(&cut)
    };
    assert_eq!(piece_sizes(1), [16, 256, 4096, 632]);
    assert_eq!(piece_sizes(POINTS_GOAL / 100)[..4], [16, 100, 100, 100]);
    assert_eq!(piece_sizes(POINTS_GOAL * 9)[..4], [16, 1, 1, 1]);
}

#[test]
fn all_sources_are_cut_at_one_ordinal() {
    let mut pieces = Pieces::new(2, true);
    pieces.add(0, run((0..100).map(|at| at * 2).collect(), ["a".into()]));
    pieces.add(1, run((0..100).map(|at| at * 2 + 1).collect(), ["b".into()]));

    let cut = cut(pieces, 1);
    assert!(cut.len() > 1);

    let mut next = 0;
    for piece in &cut {
        let mut ordinals: Vec<u32> = piece.iter().flat_map(|(ordinals, _)| ordinals.clone()).collect();
        ordinals.sort_unstable();
        assert_eq!(ordinals, (next..next + ordinals.len() as u32).collect::<Vec<u32>>());
        next += ordinals.len() as u32;
    }
    assert_eq!(next, 200);
}

/// Like a write in which each line has a different field.
#[test]
fn runs_of_other_fields_come_together_only_while_they_are_small() {
    let mut pieces = Pieces::new(1, false);
    for part in 0..400u32 {
        let of_part = part * 70..(part + 1) * 70;
        pieces.add(0, run(of_part.clone().collect(), of_part.map(|field| format!("f{field}"))));
    }

    let cut = cut(pieces, 1);
    let mut rows = 0;
    for piece in &cut {
        let (ordinals, names) = &piece[0];
        assert!(ordinals.len() * names <= CELLS_MAX, "{} rows of {names} fields", ordinals.len());
        rows += ordinals.len();
    }

    assert_eq!(rows, 28_000);
    assert!(cut.len() < 40, "{} pieces", cut.len());
}
