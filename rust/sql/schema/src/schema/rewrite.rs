//! Builds a table again with other columns or another key. Its indexes and constraints stay.

use std::sync::Arc;

use aurora_datum::{Datum, Error, Result};
use aurora_engine::{Alter, IndexOn, IndexSpec, ReferenceSpec, TableSpec};
use aurora_page::{Schema, Value};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{ColumnDefault, SqlColumn, SqlTable, has_key};
use aurora_sql_execute::with_present_names;
use aurora_sql_plan::Expr;
use aurora_sql_system::contains_nulls;

use super::Ddl;
use super::create::spec_with_ids;
use super::keys::refresh_types;

/// Where the values of a column come from.
pub(super) enum Source {
    /// The old column at this position, as it is stored.
    Stored(usize),
    /// An expression on the old row, with the number of its slots.
    Computed((Expr, usize)),
    /// The same value for all rows. Null in the auto-increment column asks for numbers.
    Constant(Value),
    /// A number for each row, in the order of the old key.
    Listed(Vec<i64>),
    /// A stored default, which is bound when the rows are copied.
    Default(String),
}

impl Source {
    pub fn default_of(column: &SqlColumn) -> Result<Source> {
        Ok(match &column.effective_default() {
            ColumnDefault::None | ColumnDefault::Auto { .. } => Source::Constant(Value::Null),
            ColumnDefault::Value(value) => Source::Constant(column.to_value(value)?),
            ColumnDefault::Expression(text) => Source::Default(text.clone()),
        })
    }
}

struct Part {
    /// Its position in the old table; `None` for a new column.
    old: Option<usize>,
    column: SqlColumn,
    source: Source,
}

/// The new shape of a table. Its methods take positions in the old one.
pub(super) struct Rewrite {
    table: Arc<SqlTable>,
    /// A hidden key is made again, so it is not among them.
    parts: Vec<Part>,
    key: Vec<usize>,
    key_name: Option<String>,
    /// The first number of a new auto-increment column.
    start: Option<i64>,
}

impl Rewrite {
    pub fn of(table: Arc<SqlTable>) -> Rewrite {
        let visible = table
            .columns
            .iter()
            .enumerate()
            .filter(|(_, column)| !column.hidden);
        let parts = visible.map(|(old, column)| Part {
            old: Some(old),
            column: column.clone(),
            source: Source::Stored(old),
        });
        Rewrite {
            parts: parts.collect(),
            key: if has_key(table.table()) {
                table.key()
            } else {
                Vec::new()
            },
            key_name: table.table().definition.key_name.clone(),
            start: None,
            table,
        }
    }

    /// Appends a column, in which each row gets the default.
    pub fn add(&mut self, column: SqlColumn, start: i64) -> Result<()> {
        if matches!(column.default, ColumnDefault::Auto { .. }) {
            self.start = Some(start);
        }
        self.parts.push(Part {
            old: None,
            source: Source::default_of(&column)?,
            column,
        });
        Ok(())
    }

    /// Appends a column that has the values of an expression.
    pub fn add_computed(&mut self, column: SqlColumn, values: (Expr, usize)) {
        self.parts.push(Part {
            old: None,
            source: Source::Computed(values),
            column,
        });
    }

    /// Drops a column that no index or constraint uses, other than the primary key. That goes with it.
    pub fn drop(&mut self, old: usize) {
        self.parts.retain(|part| part.old != Some(old));
        if self.key.contains(&old) {
            self.set_key(&[], None);
        }
    }

    /// Gives a column another definition, and the values of an expression if there is one.
    pub fn replace(&mut self, old: usize, column: SqlColumn, values: Option<(Expr, usize)>) {
        if let Some(part) = self.parts.iter_mut().find(|part| part.old == Some(old)) {
            (part.column, part.source) =
                (column, values.map_or(Source::Stored(old), Source::Computed));
        }
    }

    /// Makes an existing column begin its numbers here.
    pub fn start_numbers(&mut self, start: i64) {
        self.start = Some(start);
    }

    pub fn set_key(&mut self, key: &[usize], name: Option<String>) {
        (self.key, self.key_name) = (key.to_vec(), name);
        for part in &mut self.parts {
            part.column.nullable &= part.old.is_none_or(|old| !key.contains(&old));
        }
    }

    pub fn run(self, ddl: &Ddl<'_>) -> Result<()> {
        let (mut spec, columns) = self.spec()?;
        refresh_types(&mut spec, &*ddl.objects()?);
        // The engine would compute these columns again, with functions that may have been replaced since.
        let mut generations = Vec::new();
        for (name, declaration) in &mut spec.declarations {
            if !ddl.settings.is_mysql() && self.keeps_generated(name) {
                generations.extend(declaration.generation.take().map(|to| (name.clone(), to)));
            }
        }
        let Rewrite {
            table,
            parts,
            start,
            ..
        } = self;
        let sources = parts.into_iter().map(|part| part.source).collect();
        copy_rows(ddl, &table, (spec, &columns), sources, start)?;
        generations.into_iter().try_for_each(|(name, to)| {
            ddl.apply_alter(table.name(), Alter::SetGeneration { name, to })
        })
    }

    /// Whether the column with a name is generated, and neither it nor its inputs change.
    fn keeps_generated(&self, name: &str) -> bool {
        let is_kept = |at: &usize| {
            let old = &self.table.columns[*at];
            self.parts.iter().any(|Part { column, source, .. }| {
                matches!(source, Source::Stored(own) if own == at)
                    && (column.declared(), &column.generation) == (old.declared(), &old.generation)
            })
        };
        self.table.table().generated.iter().any(|of| {
            self.table.columns[of.position].name == name
                && is_kept(&of.position)
                && of.expr.columns().iter().all(is_kept)
        })
    }

    /// The new table, and its columns with any hidden one.
    fn spec(&self) -> Result<(TableSpec, Vec<SqlColumn>)> {
        let old = TableSpec::of(self.table.table());
        let moved = |position: usize| {
            self.parts
                .iter()
                .position(|part| part.old == Some(position))
                .unwrap_or_default()
        };
        // Checks, indexes and annotations name columns by id.
        let old_columns = old.schema.columns();
        let hidden = self.table.columns.iter().position(|column| column.hidden);
        let id_of = |position: usize| match self.parts.get(position).map_or(hidden, |of| of.old) {
            Some(old) => old_columns[old].id,
            None => {
                let earlier = self.parts[..position]
                    .iter()
                    .filter(|part| part.old.is_none())
                    .count();
                u16::try_from(old.schema.next_id() as usize + earlier).unwrap_or(u16::MAX)
            }
        };
        let mut columns: Vec<SqlColumn> =
            self.parts.iter().map(|part| part.column.clone()).collect();
        let mut new = spec_with_ids(
            &mut columns,
            self.key.iter().copied().map(moved).collect(),
            &id_of,
        )?;
        if self.key == self.table.key() {
            let directions = old.schema.key().iter().zip(new.schema.key());
            let key = directions.map(|(old, new)| aurora_page::KeyPart {
                descending: old.descending,
                ..*new
            });
            new.schema =
                Schema::new(1, new.schema.columns().to_vec(), key.collect()).unwrap_or(new.schema);
        }
        if let Some(auto) = new.auto.map(usize::from) {
            let kept = self
                .parts
                .get(auto)
                .and_then(|part| self.table.table().declaration(part.old?));
            let start = self
                .start
                .filter(|start| *start > 1)
                .map(|start| start.to_string());
            new.declarations[auto].1.default = start.or(kept
                .filter(|_| self.start.is_none())
                .and_then(|kept| kept.default.clone()));
        }
        (new.indexes, new.references) = (old.indexes, old.references);
        renumber_columns(&mut new.indexes, &mut new.references, |at| {
            moved(usize::from(at)) as u16
        });
        (new.checks, new.annotations, new.key_name) =
            (old.checks, old.annotations, self.key_name.clone());
        Ok((new, columns))
    }
}

/// Gives other numbers to the columns of indexes and foreign keys.
pub(super) fn renumber_columns(
    indexes: &mut [IndexSpec],
    references: &mut [ReferenceSpec],
    number: impl Fn(u16) -> u16,
) {
    for (on, _) in indexes.iter_mut().flat_map(|index| &mut index.parts) {
        if let IndexOn::Column(column) = on {
            *column = number(*column);
        }
    }
    for column in references.iter_mut().flat_map(|key| &mut key.columns) {
        *column = number(*column);
    }
}

/// Replaces a table by one with this spec and these columns. A hidden column needs no source.
pub(super) fn copy_rows(
    ddl: &Ddl<'_>,
    table: &SqlTable,
    (mut spec, columns): (TableSpec, &[SqlColumn]),
    mut sources: Vec<Source>,
    start: Option<i64>,
) -> Result<()> {
    // A later column with the id of a dropped one would pass for it in a read of the past.
    spec.schema = spec.schema.succeeding(&table.table().schema);
    sources.extend(
        columns
            .get(sources.len())
            .map(Source::default_of)
            .transpose()?,
    );
    for (source, column) in sources.iter_mut().zip(columns) {
        if let Source::Default(text) = source {
            *source = Source::Computed(ddl.bound_default(text, column)?);
        }
    }
    let computed = || {
        sources.iter().filter_map(|source| {
            if let Source::Computed(bound) = source {
                Some(bound)
            } else {
                None
            }
        })
    };
    let slots = computed()
        .map(|(_, slots)| *slots)
        .fold(table.columns.len(), usize::max);
    let is_read = |position: &usize| computed().any(|(expr, _)| expr.slots().contains(position));
    let read: Vec<usize> = (0..table.columns.len()).filter(is_read).collect();
    let needs_names = read.iter().any(|at| table.columns[*at].names_objects());
    let directory = needs_names.then(|| ddl.directory()).transpose()?;
    // An expression may draw from a sequence.
    let is_repeatable =
        computed().next().is_none() && !sources.iter().any(|of| matches!(of, Source::Listed(_)));
    // MySQL's dialect can give a stored value another collation.
    let kept = Vec::from_iter(
        sources
            .iter()
            .zip(spec.schema.columns())
            .filter(|(source, _)| matches!(source, Source::Stored(_)) && !ddl.settings.is_mysql())
            .map(|(_, column)| column.id),
    );
    // A hidden row id counts from the beginning.
    let start = start.or(spec
        .auto
        .filter(|auto| columns[usize::from(*auto)].hidden)
        .map(|_| 1));
    ddl.evaluating(slots, |evaluate| {
        let mut data = vec![Datum::Null; table.columns.len()];
        let mut count = 0;
        let mut convert = |mut old: Vec<Value>| -> Result<Vec<Value>> {
            count += 1;
            for position in &read {
                let column = &table.columns[*position];
                data[*position] = column.to_datum(old[*position].as_ref())?;
                if let Some(directory) = directory.as_ref().filter(|_| column.names_objects()) {
                    data[*position] = with_present_names(directory, &data[*position], column.ty)?;
                }
            }
            let mut row = Vec::with_capacity(columns.len());
            for (source, column) in sources.iter().zip(columns) {
                let value = match source {
                    Source::Stored(position) => std::mem::replace(&mut old[*position], Value::Null),
                    Source::Computed((expr, _)) => column.to_value(&evaluate(expr, &data)?)?,
                    Source::Constant(value) => value.clone(),
                    Source::Default(_) => unreachable!("the defaults were bound above"),
                    Source::Listed(numbers) => Value::Int(numbers[count - 1]),
                };
                if value.is_null() && !column.nullable && !matches!(source, Source::Constant(_)) {
                    return Err(contains_nulls(table.name(), &column.name));
                }
                row.push(value);
            }
            Ok(row)
        };
        let mut failure: Option<Error> = None;
        let explicit = ddl.settings.explicit_values();
        let rewritten = ddl.edit().rewrite(
            table.name(),
            (spec, start, explicit),
            &kept,
            is_repeatable,
            |old| {
                convert(old).map_err(|error| {
                    failure = Some(error);
                    aurora_runtime::Error::Interrupted.into()
                })
            },
        );
        let new = failure.map_or_else(|| rewritten.or_sql(), Err)?;
        let is_changed = |at: &usize| !kept.contains(&new.schema.columns()[*at].id);
        for check in &new.checks {
            if new.definition.is_validated(&check.name)
                && check.condition.columns().iter().any(is_changed)
            {
                ddl.validate_in_session(&new.name, &check.name)?;
            }
        }
        Ok(())
    })
}
