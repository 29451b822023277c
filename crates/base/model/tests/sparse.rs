//! Sparse columns behave like any other column and take little memory.

use model::{Column, Data, Value};
use proptest::prelude::*;
use std::assert_matches;

/// Values of one column, each after this many rows without one.
fn gaps() -> impl Strategy<Value = Vec<(usize, Value)>> {
    let gap = prop_oneof![3 => 0..3usize, 2 => 60..300usize];
    let value = prop_oneof![
        6 => (0..9i64).prop_map(Value::Int),
        1 => any::<bool>().prop_map(Value::Bool),
        1 => "[a-c]{0,3}".prop_map(|text| Value::str(&text)),
    ];
    prop::collection::vec((gap, value), 0..40)
}

fn values(column: &Column) -> Vec<Option<Value>> {
    (0..column.len()).map(|row| column.get(row)).collect()
}

/// The column, with its values as a plain list.
fn column(gaps: &[(usize, Value)], last: usize) -> (Column, Vec<Option<Value>>) {
    let mut column = Column::default();
    let mut list = Vec::new();
    for (gap, value) in gaps {
        list.resize(list.len() + gap, None);
        column.pad_sparse(list.len());
        list.push(Some(value.clone()));
        column.push(value.clone());
    }

    list.resize(list.len() + last, None);
    column.pad_sparse(list.len());
    (column, list)
}

proptest! {
    #[test]
    fn a_sparse_column_behaves_like_a_list(gaps in gaps(), last in 0..200usize, seed in any::<u32>(), cut in any::<(u16, u16)>()) {
        let (column, list) = column(&gaps, last);
        prop_assert_eq!(values(&column), list.clone());
        prop_assert_eq!(values(&column.dense()), list.clone());
        prop_assert_eq!(column.mask.count(), gaps.len());
        prop_assert_eq!((column.is_whole(), column.mask.len()), (true, list.len()));
        let kinds: Vec<_> = (0..list.len()).map(|row| column.kind_at(row)).collect();
        prop_assert_eq!(kinds, list.iter().map(|v| v.as_ref().map(Value::kind)).collect::<Vec<_>>());

        let a = cut.0 as usize % (list.len() + 1);
        let b = cut.1 as usize % (list.len() + 1);
        let from = a.min(b);
        let to = a.max(b);
        prop_assert_eq!(values(&column.slice(from, to)), list[from..to].to_vec());
        let mut short = column.clone();
        short.truncate(to);
        prop_assert_eq!(values(&short), list[..to].to_vec());
        short.push(Value::Int(1));
        prop_assert_eq!(short.get(to), Some(Value::Int(1)));

        if !list.is_empty() {
            let mut rows: Vec<u32> =
                (0..100).map(|at: u32| at.wrapping_mul(seed) % list.len() as u32).collect();
            for _ in 0..2 {
                let picked: Vec<_> = rows.iter().map(|&row| list[row as usize].clone()).collect();
                prop_assert_eq!(values(&column.gather(&rows)), picked);
                rows.sort_unstable();
            }
        }
    }
}

#[test]
fn missing_values_use_no_memory() {
    let (mut column, _) = column(&[(100_000, Value::Int(7))], 1_000_000);
    assert_matches!(column.data, Data::Sparse(_));
    assert!(column.stored() < 10, "{}", column.stored());
    column = column.slice(100_000, 100_010);
    assert_matches!(column.data, Data::Int(_), "a short column is stored as it is");
}
