//! Maps the fields of flattened points to columns, without computing the new name of a field for each point.

use hashbrown::HashMap;
use model::{Column, Field, Name, Rows, SeriesTable, TagColumn, TagSet, Value};
use std::sync::Arc;

pub struct Naming {
    /// Tags whose values form the prefix.
    pub on: Vec<String>,
    /// Stands between the values, and before the field's own name.
    pub delimiter: String,
    /// The field's own name is left out.
    pub drop_name: bool,
}

impl Naming {
    /// Returns the prefix of the field names of points with these tags. The error is the index of the first
    /// missing tag in `on`.
    fn prefix(&self, tags: &TagSet) -> Result<String, u32> {
        let mut prefix = String::new();
        for (at, tag) in self.on.iter().enumerate() {
            let value = tags.get(tag).ok_or(at as u32)?;
            if at > 0 {
                prefix.push_str(&self.delimiter);
            }
            prefix.push_str(value);
        }
        Ok(prefix)
    }

    fn name(&self, prefix: &str, field: &str) -> String {
        if self.drop_name {
            prefix.to_owned()
        } else if prefix.is_empty() {
            field.to_owned()
        } else {
            [prefix, &self.delimiter, field].concat()
        }
    }
}

/// The rows of an entry or a batch, with the prefixes of their field names.
pub struct PrefixedRows<'a> {
    naming: &'a Naming,
    rows: &'a Rows,
    /// For each row, the index of its prefix, or [`LACKS`] and the index of the missing tag.
    of_row: Vec<u32>,
    prefixes: Vec<String>,
    /// For each prefix and field, the column, or [`UNKNOWN`].
    columns: Vec<u32>,
}

const LACKS: u32 = 1 << 31;
const UNKNOWN: u32 = u32::MAX;

impl<'a> PrefixedRows<'a> {
    /// Computes the prefixes of the rows, once for each series.
    pub fn of(naming: &'a Naming, rows: &'a Rows, series: &SeriesTable) -> PrefixedRows<'a> {
        let mut prefixes: Vec<String> = Vec::new();
        let mut by_text: HashMap<String, u32> = HashMap::new();
        let mut code = |tags: &TagSet| match naming.prefix(tags) {
            Err(tag) => LACKS | tag,
            Ok(text) => *by_text.entry(text).or_insert_with_key(|text| {
                prefixes.push(text.clone());
                (prefixes.len() - 1) as u32
            }),
        };

        let of_row = match &rows.tags {
            TagColumn::Series(ids) => {
                let mut known: HashMap<u32, u32> = HashMap::new();
                let mut cached_code =
                    |&id: &u32| *known.entry(id).or_insert_with(|| code(&series.get(id).tags));
                ids.iter().map(&mut cached_code).collect()
            }
            TagColumn::Sets(sets) => {
                let mut known: HashMap<&[u8], u32> = HashMap::new();
                let mut cached_code =
                    |tags: &'a TagSet| *known.entry(tags.as_bytes()).or_insert_with(|| code(tags));
                sets.iter().map(&mut cached_code).collect()
            }
        };

        let columns = vec![UNKNOWN; prefixes.len() * rows.fields.len()];
        PrefixedRows { naming, rows, of_row, prefixes, columns }
    }

    /// Returns the index of a row's prefix. The error is the index of the missing tag in `on`.
    pub fn prefix(&self, row: u32) -> Result<u32, u32> {
        match self.of_row[row as usize] {
            code if code & LACKS == 0 => Ok(code),
            code => Err(code & !LACKS),
        }
    }

    /// Calls `visit` for every field of a row with the column that it goes to, in order of the
    /// fields' own names.
    pub fn for_each_field(
        &mut self,
        builder: &mut ColumnBuilder,
        prefix: u32,
        row: u32,
        mut visit: impl FnMut(&mut ColumnBuilder, u32, &Column),
    ) {
        let fields = self.rows.fields.len();
        for (at, field) in self.rows.fields.iter().enumerate() {
            if !field.column.mask.get(row as usize) {
                continue;
            }
            let slot = &mut self.columns[prefix as usize * fields + at];
            if *slot == UNKNOWN {
                let name = self.naming.name(&self.prefixes[prefix as usize], &field.name);
                *slot = builder.column(&name);
            }
            visit(builder, *slot, &field.column);
        }
    }
}

/// The output columns, written row by row.
#[derive(Default)]
pub struct ColumnBuilder {
    rows: usize,
    index: HashMap<Name, u32>,
    columns: Vec<NamedColumn>,
}

pub struct NamedColumn {
    name: Name,
    column: Column,
}

impl ColumnBuilder {
    /// Returns the index of the column with this name, which is added if it is new.
    fn column(&mut self, name: &str) -> u32 {
        if let Some(&known) = self.index.get(name) {
            return known;
        }
        let name = Name::from(name);
        let new = self.columns.len() as u32;
        self.columns.push(NamedColumn { name: name.clone(), column: Column::default() });
        self.index.insert(name, new);
        new
    }

    pub fn name(&self, column: u32) -> &Name {
        &self.columns[column as usize].name
    }

    /// Writes a field of the current row. A later value replaces an earlier one.
    #[inline]
    pub fn put(&mut self, column: u32, from: &Column, row: usize) {
        self.cell(column).push_from(from, row);
    }

    /// The same, by name.
    pub fn put_value(&mut self, name: &Name, value: Value) {
        let column = self.column(name);
        self.cell(column).push(value);
    }

    #[inline]
    fn cell(&mut self, column: u32) -> &mut Column {
        let column = &mut self.columns[column as usize].column;
        column.truncate(self.rows);
        column.pad_sparse(self.rows);
        column
    }

    /// Completes the current row.
    pub fn end_row(&mut self) {
        self.rows += 1;
    }

    /// Returns the fields that have values, sorted by name.
    pub fn finish(self) -> Vec<Field> {
        let rows = self.rows;
        let field = |NamedColumn { name, mut column }: NamedColumn| {
            column.truncate(rows);
            column.pad_sparse(rows);
            (column.mask.count() > 0).then(|| Field { name, column: Arc::new(column) })
        };
        let mut fields: Vec<Field> = self.columns.into_iter().filter_map(field).collect();
        fields.sort_unstable_by(|a, b| a.name.cmp(&b.name));
        fields
    }
}
