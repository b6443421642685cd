//! The engine's errors in PostgreSQL's words and with its fields. ORMs parse both.

use aurora_datum::{
    Coercion, Context, Datum, Error, Field, Modifier, SqlState, apply_modifier, quoted, truncated,
};
use aurora_engine::{DisplayCell, EngineError, ReferenceAction, Table};
use aurora_page::ValueError;
use aurora_sql_catalog::partitions::BOUND_CHECK;
use aurora_sql_catalog::{
    FullName, NotNull, column_with_id, constraint_name, generated_name, has_key, key_name,
    short_name,
};
use aurora_sql_syntax::overloads::without_marks;

use super::directory::{Attribute, Directory};

const RESTRICT_VIOLATION: SqlState = SqlState("23001");

/// What an error has in place of the values that its session may not read.
pub const HIDDEN: &str = "(hidden)";

/// Names the table that has this name in the engine.
pub fn about_table(error: Error, stored: &str) -> Error {
    let name = FullName::of_stored(stored);
    error
        .with(Field::Schema, name.schema)
        .with(Field::Table, name.name)
}

pub fn not_null_violation(table: &str, column: &str) -> Error {
    let name = short_name(table);
    let message = format!(
        "null value in column \"{column}\" of relation \"{name}\" violates not-null constraint"
    );
    about_table(Error::new(SqlState::NOT_NULL_VIOLATION, message), table)
        .with(Field::Column, column)
}

/// The error of a column that cannot become NOT NULL.
pub fn contains_nulls(table: &str, column: &str) -> Error {
    let name = short_name(table);
    let message = format!("column \"{column}\" of relation \"{name}\" contains null values");
    about_table(Error::new(SqlState::NOT_NULL_VIOLATION, message), table)
        .with(Field::Column, column)
}

/// The detail that shows a row's values.
pub fn failing_row(values: impl Iterator<Item = Option<String>>) -> String {
    const VALUE_BYTES_MAX: usize = 64;
    let texts = Vec::from_iter(values.map(|value| match value {
        Some(text) if text.len() > VALUE_BYTES_MAX => {
            format!("{}...", truncated(&text, VALUE_BYTES_MAX))
        }
        text => text.unwrap_or_else(|| "null".to_owned()),
    }));
    format!("Failing row contains ({}).", texts.join(", "))
}

pub fn check_violation(table: &str, constraint: &str) -> Error {
    let constraint = constraint_name(constraint);
    let name = short_name(table);
    if constraint == BOUND_CHECK {
        let message = format!("new row for relation \"{name}\" violates partition constraint");
        return about_table(Error::new(SqlState::CHECK_VIOLATION, message), table);
    }
    let message =
        format!("new row for relation \"{name}\" violates check constraint \"{constraint}\"");
    about_table(Error::new(SqlState::CHECK_VIOLATION, message), table)
        .with(Field::Constraint, constraint)
}

/// The same for a check of the engine, which may stand for a NOT NULL constraint.
pub fn engine_check_violation(table: &Table, check: &str) -> Error {
    match NotNull::checked_column(check).and_then(|id| column_with_id(table, id)) {
        Some(column) => not_null_violation(&table.name, &column.name),
        None => check_violation(&table.name, check),
    }
}

/// Adds PostgreSQL's message and fields to an error that the engine has caused. Its displayed text stays.
pub fn in_postgres_words(
    error: Error,
    cause: &EngineError,
    directory: &dyn Fn() -> Option<Directory>,
) -> Error {
    use EngineError as E;
    let message: &str = match cause {
        E::RowViolation { source, .. } | E::LoadRow { source, .. } => {
            if let (
                E::RowViolation { .. },
                E::CheckViolation {
                    table,
                    constraint,
                    fault: None,
                    ..
                },
            ) = (cause, &**source)
            {
                let (name, constraint) = (short_name(table), constraint_name(constraint));
                let message = format!(
                    "check constraint \"{constraint}\" of relation \"{name}\" is violated by some row"
                );
                return about_table(error, table)
                    .with(Field::Constraint, constraint)
                    .with(Field::Message, message);
            }
            return in_postgres_words(error, source, directory);
        }
        E::Deadlock { .. } => "deadlock detected",
        E::LockTimeout { .. } => "canceling statement due to lock timeout",
        E::WriteConflict { .. } => "could not serialize access due to concurrent update",
        E::SerializationFailure { .. } => {
            "could not serialize access due to read/write dependencies among transactions"
        }
        E::LockNotAvailable { table, key, .. } => {
            let part = if key.is_empty() { "" } else { "row in " };
            &format!(
                "could not obtain lock on {part}relation \"{}\"",
                short_name(table)
            )
        }
        E::UnknownTable { table, .. } | E::TableDropped { table, .. } => {
            &format!("relation \"{}\" does not exist", short_name(table))
        }
        E::TableExists { table, .. } => {
            &format!("relation \"{}\" already exists", short_name(table))
        }
        _ => {
            let is_violation = error.state().0.starts_with("23");
            let Some(theirs) = is_violation
                .then(|| directory()?.violation(cause))
                .flatten()
            else {
                return error;
            };
            let mut error = error.with(Field::Message, theirs.message());
            if theirs.state() == RESTRICT_VIOLATION {
                error = error.with_state(RESTRICT_VIOLATION);
            }
            return theirs
                .fields()
                .fold(error, |error, (field, text)| match field {
                    // The executor shows a row with its long values, which the engine has not read.
                    Field::Detail if error.field(field).is_some() => error,
                    _ => error.with(field, text),
                });
        }
    };
    error
        .with(Field::Message, message)
        .with_detail(cause.to_string())
}

impl Directory {
    /// Adds the schema to the violation of a domain's constraint. The error has only the domain's name, which must be unique.
    pub fn with_domain_schema(&self, error: Error) -> Error {
        let (name, check) = (error.field(Field::DataType), error.field(Field::Constraint));
        let named = self
            .own_objects()
            .filter(|of| of.as_domain().is_some() && Some(of.name.name.as_str()) == name);
        let [ty] = Vec::from_iter(named.filter_map(|of| of.as_type()))[..] else {
            return error;
        };
        let domain = self.type_text(ty, Modifier::None);
        let message = match check {
            Some(check) => {
                format!("value for domain {domain} violates check constraint \"{check}\"")
            }
            None => format!("domain {domain} does not allow null values"),
        };
        error
            .with(Field::Message, message)
            .with(Field::Schema, self.type_name(ty).schema)
    }

    fn violation(&self, cause: &EngineError) -> Option<Error> {
        use EngineError as E;
        Some(match cause {
            E::Value {
                table,
                source: ValueError::Null { column, .. },
            } => not_null_violation(table, column),
            E::CheckViolation {
                table,
                constraint,
                row,
                ..
            } => {
                let visible = row
                    .iter()
                    .filter(|cell| self.column_of(table, cell).is_some());
                let texts = Vec::from_iter(visible.map(|cell| self.cell_text(table, cell)));
                let error = match self.table(table) {
                    Some((_, table)) => engine_check_violation(table, constraint),
                    None => check_violation(table, constraint),
                };
                match texts.is_empty() {
                    true => error,
                    false => error.with_detail(failing_row(texts.into_iter())),
                }
            }
            E::ExclusionViolation {
                table,
                constraint,
                rows,
                ..
            } => self.exclusion(table, constraint, rows),
            E::DuplicateKey {
                table,
                index,
                parts,
                ..
            } => self.duplicate(table, index.as_deref(), parts),
            E::LoadDuplicate { table, key, .. } | E::LoadRepeat { table, key } => {
                let keyed = self.table(table).filter(|(_, of)| has_key(of));
                let columns = keyed.into_iter().flat_map(|(_, of)| {
                    of.schema
                        .key()
                        .iter()
                        .map(|part| of.schema.key_column(*part).name.clone())
                });
                let cells = columns
                    .zip(values_of(key))
                    .map(|(column, text)| DisplayCell {
                        column,
                        text: Some(text),
                    });
                self.duplicate(table, None, &Vec::from_iter(cells))
            }
            E::ParentMissing {
                table,
                constraint,
                parent,
                parts,
                ..
            } => {
                let constraint = constraint_name(constraint);
                let (name, parent) = (short_name(table), short_name(parent));
                let message = format!(
                    "insert or update on table \"{name}\" violates foreign key constraint \"{constraint}\""
                );
                let key = self.key_text(
                    table,
                    parts.iter().map(|of| of.column.clone()).collect(),
                    parts,
                );
                let detail = match parts.iter().any(|part| part.text.is_none()) {
                    true => "MATCH FULL does not allow mixing of null and nonnull key values."
                        .to_owned(),
                    false => format!("Key {key}is not present in table \"{parent}\"."),
                };
                foreign_key_violation(
                    Error::new(SqlState::FOREIGN_KEY_VIOLATION, message),
                    table,
                    constraint,
                )
                .with_detail(detail)
            }
            E::ParentReferenced {
                table,
                constraint,
                parent,
                parts,
                is_update,
                ..
            } => {
                let (state, rule, still) = match self.restricts(table, constraint, *is_update) {
                    true => (RESTRICT_VIOLATION, "RESTRICT setting of ", ""),
                    false => (SqlState::FOREIGN_KEY_VIOLATION, "", "still "),
                };
                let constraint = constraint_name(constraint);
                let (name, parent) = (short_name(table), short_name(parent));
                let message = format!(
                    "update or delete on table \"{parent}\" violates {rule}foreign key constraint \"{constraint}\" on table \"{name}\""
                );
                let names = self.referred_names(table, constraint, parts);
                let key = self.key_text(table, names.unwrap_or_default(), parts);
                foreign_key_violation(Error::new(state, message), table, constraint).with_detail(
                    format!("Key {key}is {still}referenced from table \"{name}\"."),
                )
            }
            _ => return None,
        })
    }

    /// Whether a foreign key has the action RESTRICT for an update of its parent, or else for a delete.
    fn restricts(&self, table: &str, name: &str, is_update: bool) -> bool {
        let mut keys = self
            .table(table)
            .into_iter()
            .flat_map(|(_, of)| of.references.iter());
        keys.find(|key| key.def.name == name).is_some_and(|key| {
            let action = if is_update {
                key.def.on_update
            } else {
                key.def.on_delete
            };
            action == ReferenceAction::Restrict
        })
    }

    /// Whether the failed statement was about to give the table this constraint or index.
    fn is_being_added(&self, table: &str, name: &str) -> bool {
        self.table(table).is_some_and(|(_, of)| {
            self.constraint_oid(of, name)
                .or(self.index_oid(of, name))
                .is_none()
        })
    }

    fn duplicate(&self, table: &str, index: Option<&str>, parts: &[DisplayCell]) -> Error {
        let found = self.table(table).map(|of| of.1);
        let primary = || {
            found.map_or_else(
                || generated_name(short_name(table), "", "pkey"),
                |of| key_name(of),
            )
        };
        let name = index.map_or_else(primary, str::to_owned);
        let (message, fault) = match self.is_being_added(table, &name) {
            true => (
                format!("could not create unique index \"{name}\""),
                "is duplicated",
            ),
            false => (
                format!("duplicate key value violates unique constraint \"{name}\""),
                "already exists",
            ),
        };
        let names = self.part_names(table, &name, parts);
        let error = about_table(Error::new(SqlState::UNIQUE_VIOLATION, message), table)
            .with(Field::Constraint, name);
        match parts {
            [] => error,
            _ => error.with_detail(format!(
                "Key {}{fault}.",
                self.key_text(table, names, parts)
            )),
        }
    }

    fn exclusion(&self, table: &str, name: &str, rows: &[Vec<DisplayCell>; 2]) -> Error {
        let (message, other) = match self.is_being_added(table, name) {
            true => ("could not create", "key"),
            false => ("conflicting key value violates", "existing key"),
        };
        let [new, old] = rows
            .each_ref()
            .map(|row| self.key_text(table, self.part_names(table, name, row), row));
        let error = Error::new(
            SqlState::EXCLUSION_VIOLATION,
            format!("{message} exclusion constraint \"{name}\""),
        );
        let detail = format!("Key {new}conflicts with {other} {old}");
        about_table(error, table)
            .with(Field::Constraint, name)
            .with_detail(format!("{}.", detail.trim_end()))
    }

    /// The columns or expressions of an index's parts.
    fn part_names(&self, table: &str, name: &str, parts: &[DisplayCell]) -> Vec<String> {
        let index = self
            .table(table)
            .and_then(|(_, table)| self.index(self.index_oid(table, name)?));
        match index {
            Some(index) => index
                .parts
                .iter()
                .take(parts.len())
                .map(|part| self.with_marked_types(&without_marks(&part.text)))
                .collect(),
            None => parts
                .iter()
                .map(|part| match self.column_of(table, part) {
                    Some(column) => quoted(&column.name),
                    None => part.column.clone(),
                })
                .collect(),
        }
    }

    /// The names of the parent's columns that the parts of a foreign key refer to.
    fn referred_names(
        &self,
        table: &str,
        name: &str,
        parts: &[DisplayCell],
    ) -> Option<Vec<String>> {
        let child = self.table(table)?.0.oid;
        let constraint = self.constraints_near(child).find(|of| of.name == name)?;
        let referred = self.referred(constraint)?;
        let name_of = |part: &DisplayCell| {
            let mut pairs = constraint.columns.iter().zip(&referred.columns);
            let (_, number) = pairs.find(|(own, _)| {
                self.attribute(child, **own)
                    .is_some_and(|of| of.name == part.column)
            })?;
            Some(self.attribute(referred.table, *number)?.name.clone())
        };
        parts.iter().map(name_of).collect()
    }

    fn column_of(&self, table: &str, cell: &DisplayCell) -> Option<&Attribute> {
        let columns = self.attributes(self.table(table)?.0.oid);
        columns.iter().find(|of| of.name == cell.column)
    }

    /// A value as the session would print it.
    fn cell_text(&self, table: &str, cell: &DisplayCell) -> Option<String> {
        let context = Context {
            zone: self.settings.zone.clone(),
            styles: self.settings.styles,
            ..Context::default()
        };
        let text = cell.text.as_ref()?;
        let printed = self.column_of(table, cell).and_then(|column| {
            let (ty, modifier) = column.ty.base_with(column.modifier);
            let value = Datum::parse(&Context::default(), text, ty).ok()?;
            apply_modifier(value, modifier, Coercion::Assignment)
                .ok()?
                .to_text(&context)
        });
        printed.or_else(|| Some(text.clone()))
    }

    /// `(a, b)=(1, 2) `, or nothing if the values are hidden.
    fn key_text(&self, table: &str, names: Vec<String>, parts: &[DisplayCell]) -> String {
        let values = parts.iter().map(|part| {
            self.cell_text(table, part)
                .unwrap_or_else(|| "null".to_owned())
        });
        match names.is_empty() {
            true => String::new(),
            false => format!(
                "({})=({}) ",
                names.join(", "),
                Vec::from_iter(values).join(", ")
            ),
        }
    }
}

fn foreign_key_violation(error: Error, table: &str, constraint: &str) -> Error {
    about_table(error, table).with(Field::Constraint, constraint)
}

/// The values of a key that the engine shows as `(1, "a")`. A long text has `...` in place of its end and its quote.
fn values_of(key: &str) -> Vec<String> {
    let inner = key
        .strip_prefix('(')
        .and_then(|rest| rest.strip_suffix(')'));
    let (mut rest, mut values) = (
        inner.filter(|_| key != HIDDEN).unwrap_or_default(),
        Vec::new(),
    );
    while !rest.is_empty() {
        // The engine's usual escapes are those of JSON.
        let mut texts = serde_json::Deserializer::from_str(rest).into_iter::<String>();
        let (value, length) = match texts.next() {
            Some(Ok(text)) => (text, texts.byte_offset()),
            _ => {
                let plain = rest.split(", ").next().unwrap_or(rest);
                (plain.trim_matches('"').to_owned(), plain.len())
            }
        };
        values.push(value);
        rest = rest[length..].strip_prefix(", ").unwrap_or_default();
    }
    values
}
