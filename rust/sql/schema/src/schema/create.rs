//! CREATE TABLE.

use std::borrow::Cow;

use aurora_datum::{Error, Field, Modifier, Result, SqlState, Type};
use aurora_engine::{Subject, TableSpec};
use aurora_page::{Column, KeyPart, Schema, SchemaError};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::partitions::STRATEGY;
use aurora_sql_catalog::{ColumnDefault, SqlColumn, note, short_name, tuning};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::name_of;
use aurora_sql_syntax::tables::{Clauses, ColumnTuning, CreateTable, Element, Persistence};
use sqlparser::ast;

use super::Ddl;
use super::columns::{is_identity, serial_type};
use super::constraints::{Constraint, Kind, Target};
use super::create_as::Arguments;
use super::keys::{check_virtual_keys, generation_of, is_virtual};
use super::names::{Names, check_new_column};
use super::tables::{Tuned, declared_not_nulls, declares_not_null, parameter_text};

/// The engine's limit.
const COLUMNS_MAX: usize = 1024;

impl Ddl<'_> {
    pub(super) fn create_table(
        &self,
        create: &CreateTable,
        arguments: Arguments<'_>,
    ) -> Result<String> {
        let full = self.new_relation_name(&create.name, create.persistence)?;
        let (name, tag) = (full.stored(), create.tag());
        // Writers lock a parent before its partitions.
        let parent = create
            .partition_of
            .as_ref()
            .map(|(parent, _)| self.lock_partitioned(parent))
            .transpose()?;
        let mut names = self.lock_name(&full)?;
        if create.is_optional && names.has_relation(short_name(&name)) {
            self.settings.notify_skipped(format_args!(
                "relation \"{}\" already exists",
                short_name(&name)
            ));
            return Ok(tag.to_owned());
        }
        if let Err(taken) = names.claim_relation(short_name(&name)) {
            // PostgreSQL finds the faults of columns first.
            for element in create
                .elements
                .iter()
                .filter(|_| taken.state() == SqlState::DUPLICATE_TABLE && parent.is_none())
            {
                if let Element::Column(def, _) = element {
                    self.new_column(def)?;
                }
            }
            return Err(taken);
        }
        names.notes = self.owner_notes(&name)?;
        if let Some(action) = create.on_commit {
            self.note_commit_action(&full, action, &mut names.notes)?;
        }
        if let Some(text) = parameter_text(Tuned::Table, &create.parameters)? {
            names.note_on(Subject::Table, tuning::OPTIONS, text);
        }
        if create.persistence == Persistence::Unlogged {
            names.note_on(Subject::Table, tuning::UNLOGGED, String::new());
        }
        if let Some(source) = &create.source {
            if create.is_materialized {
                self.note_materialized(&full, source, &mut names)?;
            }
            let count = self.create_table_as(&name, source, arguments, names.notes)?;
            return Ok(count.map_or(tag.to_owned(), |count| format!("SELECT {count}")));
        }
        let (mut elements, mut likenesses) = (Vec::new(), Vec::new());
        if let Some(key) = &create.partition_by {
            names.note_on(Subject::Table, STRATEGY, key.strategy.name().to_owned());
        }
        let inherited = create
            .partition_of
            .as_ref()
            .map(|(parent, _)| self.partition_elements(parent, &create.elements))
            .transpose()?;
        for element in inherited.as_ref().unwrap_or(&create.elements) {
            if let Element::Like(source, included) = element {
                let like = self.likeness(source, included)?;
                elements.extend(like.elements()?);
                likenesses.push(like);
            } else {
                elements.push(element.clone());
            }
        }
        self.create_declared(&name, &elements, &mut names)?;
        let table = self.table(&name)?;
        check_virtual_keys(&table, None)?;
        self.name_not_nulls(table.table(), None, &declared_not_nulls(&elements))?;
        if let Some(key) = &create.partition_by {
            self.declare_partition_key(&name, key)?;
        }
        self.link_partitions(&name)?;
        if let (Some(parent), Some((_, bound))) = (&parent, &create.partition_of) {
            self.attach_partition(parent, &name, bound)?;
            let is_own = |column: &str| declares_not_null(&create.elements, column);
            self.mark_local_not_nulls(self.table(&name)?.table(), is_own, true)?;
        }
        for like in &likenesses {
            self.complete_likeness(&name, like)
                .map_err(Error::without_position)?;
        }
        Ok(tag.to_owned())
    }

    fn create_declared(
        &self,
        name: &str,
        elements: &[Element],
        names: &mut Names<'_>,
    ) -> Result<()> {
        let declared = Vec::from_iter(elements.iter().filter_map(|element| match element {
            Element::Column(def, clauses) => Some((&**def, clauses)),
            _ => None,
        }));
        check_width(declared.len())?;
        let (mut columns, mut constraints, mut start) = (Vec::new(), Vec::new(), 1);
        // Partitions share the sequences of their table, so those cannot be its counter.
        let (mut defs, mut sequences, mut has_counter) =
            (Vec::new(), Vec::new(), will_be_partitioned(names));
        for &(def, _) in &declared {
            let (plain, sequence) = self.sequence_for((name, names), def, has_counter)?.unzip();
            has_counter |=
                plain.is_none() && (is_identity(def) || serial_type(&def.data_type).is_some());
            sequences.extend(sequence);
            defs.push(plain.map_or(Cow::Borrowed(def), Cow::Owned));
        }
        for (def, (_, clauses)) in defs.iter().zip(&declared) {
            let new = self.new_column(def)?;
            check_new_column(&columns, &new.column.name)?;
            if let ColumnDefault::Auto { .. } = new.column.default {
                names.claim_sequence((columns.len() as u16, &new.column.name), is_identity(def))?;
            }
            columns.push(new.column);
            constraints.extend(new.constraints.into_iter().map(|of| of.with(clauses)));
            start = start.max(new.start);
        }
        for element in elements {
            if let Element::Constraint(constraint, clauses) = element {
                constraints.push(Constraint::of_table(constraint)?.with(clauses));
            } else if let Element::NotNull(column, _) = element {
                let position = self.position(&columns, column)?;
                columns[position].nullable = false;
            }
        }
        let generations: Vec<_> = defs.iter().map(|def| generation_of(def)).collect();
        self.declare_generated(name, &mut columns, &generations)?;
        let mut spec = self.table_spec(name, columns, &constraints, names)?;
        if let Some(auto) = spec.auto.filter(|_| start > 1) {
            spec.declarations[usize::from(auto)].1.default = Some(start.to_string());
        }
        let table = self.edit().new_table(name, spec).or_sql()?;
        table
            .start_numbers(start)
            .and_then(|()| table.finish())
            .or_sql()?;
        declared
            .iter()
            .try_for_each(|(def, clauses)| self.note_storage(name, def, clauses))?;
        defs.iter()
            .try_for_each(|def| self.note_new_default(name, def))?;
        self.enforce_types(name)?;
        sequences
            .iter()
            .try_for_each(|sequence| self.attach(name, sequence))
    }

    /// Records the clauses VIRTUAL, STORAGE and COMPRESSION of a new column.
    pub(super) fn note_storage(
        &self,
        table: &str,
        def: &ast::ColumnDef,
        clauses: &Clauses,
    ) -> Result<()> {
        if is_virtual(def) {
            let table = self.table(table)?;
            let position = self.position(&table.columns, &def.name)?;
            self.allow_format_17()?;
            self.annotate_column(table.table(), position, note::VIRTUAL, Some(String::new()))?;
        }
        let actions = [
            clauses.storage.clone().map(ColumnTuning::Storage),
            clauses.compression.clone().map(ColumnTuning::Compression),
        ];
        for action in actions.iter().flatten() {
            self.tune_column(&*self.table(table)?, &name_of(&def.name), action)?;
        }
        Ok(())
    }

    fn table_spec(
        &self,
        name: &str,
        mut columns: Vec<SqlColumn>,
        constraints: &[Constraint<'_>],
        names: &mut Names<'_>,
    ) -> Result<TableSpec> {
        let mut keys = constraints
            .iter()
            .filter(|constraint| matches!(constraint.kind, Kind::PrimaryKey));
        let (mut key, mut key_name, mut indexed_key) = (Vec::new(), None, None);
        if let Some(constraint) = keys.next() {
            let orders_rows;
            (key, orders_rows) = self.key_positions(&columns, constraint)?;
            // A partitioned table always has a hidden key: see [`aurora_sql_plan::PartitionTree`].
            match orders_rows && !will_be_partitioned(names) {
                true => {
                    key_name = Some(
                        names.claim_key(constraint.name.clone(), &constraint.clauses.parameters)?,
                    )
                }
                false => indexed_key = Some(constraint),
            }
        }
        if keys.next().is_some() {
            return Err(second_primary_key(name));
        }
        for position in &key {
            columns[*position].nullable = false;
        }
        let (mut indexes, mut checks, mut references) = (Vec::new(), Vec::new(), Vec::new());

        let table = Target {
            name,
            columns: &columns,
            key: &key,
            ids: (0..).take(columns.len()).collect(),
        };
        if let Some(key) = indexed_key {
            indexes.push(self.unique_spec(&table, key, names)?);
        }
        for (at, constraint) in constraints.iter().enumerate() {
            let is_repeated = || {
                constraints
                    .iter()
                    .enumerate()
                    .any(|(own, other)| match other.kind {
                        Kind::PrimaryKey => constraint.repeats(other),
                        Kind::Unique => own < at && constraint.repeats(other),
                        _ => false,
                    })
            };
            match constraint.kind {
                // As in PostgreSQL, a repeated constraint gets no second index.
                Kind::Unique if is_repeated() => {}
                Kind::Unique | Kind::Exclusion(_) => {
                    indexes.push(self.unique_spec(&table, constraint, names)?)
                }
                Kind::Check(expr) => {
                    let check = self.check_spec(&table, constraint, expr, names)?;
                    if constraint.clauses.is_no_inherit {
                        names.note(&check.name, note::NO_INHERIT, String::new());
                    }
                    checks.push(check);
                }
                Kind::PrimaryKey | Kind::ForeignKey(_) => {}
            }
        }
        // A foreign key may refer to a unique constraint that follows it.
        for constraint in constraints {
            if let Kind::ForeignKey(foreign) = constraint.kind {
                references.push(self.reference_spec(
                    (&table, &indexes),
                    constraint,
                    foreign,
                    names,
                )?);
            }
        }
        if indexed_key.is_some() {
            key.clear();
        }
        Ok(TableSpec {
            indexes,
            checks,
            references,
            annotations: std::mem::take(&mut names.notes),
            key_name: key_name.filter(|key_name| *key_name != format!("{name}_pkey")),
            ..spec_of_columns(&mut columns, key)?
        })
    }
}

fn will_be_partitioned(names: &Names<'_>) -> bool {
    names
        .notes
        .contains_key(&(Subject::Table, STRATEGY.to_owned()))
}

pub(super) fn check_width(columns: usize) -> Result<()> {
    if columns <= COLUMNS_MAX {
        return Ok(());
    }
    fail(
        SqlState::TOO_MANY_COLUMNS,
        format!("a table can have at most {COLUMNS_MAX} columns, its hidden key included"),
    )
}

pub(super) fn second_primary_key(table: &str) -> Error {
    let message = format!("table \"{table}\" cannot have more than one primary key");
    Error::new(SqlState::INVALID_TABLE_DEFINITION, message).with(
        Field::Message,
        format!("multiple primary keys for table \"{table}\" are not allowed"),
    )
}

/// A table without constraints other than its key. If `key` is empty, it gets a hidden one, whose column is added to `columns`.
pub(super) fn spec_of_columns(columns: &mut Vec<SqlColumn>, key: Vec<usize>) -> Result<TableSpec> {
    spec_with_ids(columns, key, &|position| position as u16)
}

/// The same for columns whose ids are not their positions.
pub(super) fn spec_with_ids(
    columns: &mut Vec<SqlColumn>,
    mut key: Vec<usize>,
    id_of: &dyn Fn(usize) -> u16,
) -> Result<TableSpec> {
    if key.is_empty() {
        // The engine numbers one column. A serial column need not be unique, so a random id then completes the key.
        let serial = columns.iter().position(is_auto);
        key.extend(serial.into_iter().chain([columns.len()]));
        let is_taken = |name: &str| columns.iter().any(|column| column.name == name);
        columns.push(row_id(is_taken, serial.is_none())?);
    }
    check_width(columns.len())?;
    let stored = columns.iter().enumerate().map(|(position, column)| Column {
        id: id_of(position),
        name: column.name.clone(),
        data_type: column.stored,
        nullable: column.nullable,
    });
    let key = key.iter().map(|position| KeyPart {
        column: *position as u16,
        descending: false,
    });
    let schema = Schema::new(1, stored.collect(), key.collect()).map_err(|error| match error {
        SchemaError::ColumnName { .. } => Error::new(SqlState::INVALID_NAME, error.to_string()),
        _ => Error::new(SqlState::INVALID_TABLE_DEFINITION, error.to_string()),
    })?;
    let mut spec = TableSpec::new(schema);
    spec.auto = columns
        .iter()
        .position(is_auto)
        .map(|position| position as u16);
    for column in columns {
        if let ColumnDefault::Value(value) = &column.default {
            spec.defaults
                .push((column.name.clone(), column.to_value(value)?));
        }
        spec.declarations
            .push((column.name.clone(), column.declaration()));
    }
    Ok(spec)
}

pub(super) fn is_auto(column: &SqlColumn) -> bool {
    matches!(column.default, ColumnDefault::Auto { .. })
}

pub(super) fn row_id(is_taken: impl Fn(&str) -> bool, is_numbered: bool) -> Result<SqlColumn> {
    let mut name = "rowid".to_owned();
    while is_taken(&name) {
        name.push('_');
    }
    let (ty, default) = match is_numbered {
        true => (Type::Int8, ColumnDefault::Auto { always: false }),
        false => (
            Type::Uuid,
            ColumnDefault::Expression("gen_random_uuid()".to_owned()),
        ),
    };
    Ok(SqlColumn {
        nullable: false,
        hidden: true,
        default,
        ..SqlColumn::new(name, ty, Modifier::None)?
    })
}
