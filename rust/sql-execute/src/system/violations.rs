//! The engine's errors in PostgreSQL's words and with its fields. ORMs parse both.

use aurora_datum::{Context, Datum, Error, Field, SqlState, Type};
use aurora_engine::EngineError;
use aurora_page::ValueError;

use super::directory::{Directory, RelationKind};
use crate::catalog::{FullName, constraint_name, generated_name, key_name, short_name};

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

pub fn check_violation(table: &str, constraint: &str) -> Error {
    let constraint = constraint_name(constraint);
    let name = short_name(table);
    let message =
        format!("new row for relation \"{name}\" violates check constraint \"{constraint}\"");
    about_table(Error::new(SqlState::CHECK_VIOLATION, message), table)
        .with(Field::Constraint, constraint)
}

/// Adds PostgreSQL's message and fields to an error that the engine has caused. Its displayed text stays.
pub fn in_postgres_words(
    error: Error,
    cause: &EngineError,
    directory: &dyn Fn() -> Option<Directory>,
) -> Error {
    use EngineError as E;
    let message: &str = match cause {
        E::RowBreaks { source, .. } | E::LoadRow { source, .. } => {
            if let (
                E::RowBreaks { .. },
                E::CheckViolation {
                    table, constraint, ..
                },
            ) = (cause, &**source)
            {
                let (name, constraint) = (short_name(table), constraint_name(constraint));
                let message = format!(
                    "check constraint \"{constraint}\" of relation \"{name}\" is violated by some row"
                );
                return in_postgres_words(error, source, directory).with(Field::Message, message);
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
            let error = error.with(Field::Message, theirs.message());
            return theirs
                .fields()
                .fold(error, |error, (field, text)| error.with(field, text));
        }
    };
    error
        .with(Field::Message, message)
        .with_detail(cause.to_string())
}

impl Directory {
    fn violation(&self, cause: &EngineError) -> Option<Error> {
        use EngineError as E;
        Some(match cause {
            E::Value {
                table,
                source: ValueError::Null { column, .. },
            } => not_null_violation(table, column),
            E::CheckViolation {
                table, constraint, ..
            } => check_violation(table, constraint),
            E::DuplicateKey {
                table,
                index,
                key,
                parts,
                ..
            } => self.duplicate(
                table,
                index.as_deref(),
                if key == HIDDEN { &[] } else { parts },
            ),
            E::LoadDuplicate { table, key, .. } | E::LoadRepeat { table, key } => {
                self.duplicate(table, None, &values_of(key))
            }
            E::ParentMissing {
                table,
                constraint,
                parent,
                key,
            } => {
                let constraint = constraint_name(constraint);
                let (name, parent) = (short_name(table), short_name(parent));
                let message = format!(
                    "insert or update on table \"{name}\" violates foreign key constraint \"{constraint}\""
                );
                let key = self
                    .foreign_key(table, constraint, false, key)
                    .unwrap_or_default();
                foreign_key_violation(message, table, constraint)
                    .with_detail(format!("Key {key}is not present in table \"{parent}\"."))
            }
            E::ParentReferenced {
                table,
                constraint,
                parent,
                key,
                ..
            } => {
                let constraint = constraint_name(constraint);
                let (name, parent) = (short_name(table), short_name(parent));
                let message = format!(
                    "update or delete on table \"{parent}\" violates foreign key constraint \"{constraint}\" on table \"{name}\""
                );
                let key = self
                    .foreign_key(table, constraint, true, key)
                    .unwrap_or_default();
                foreign_key_violation(message, table, constraint).with_detail(format!(
                    "Key {key}is still referenced from table \"{name}\"."
                ))
            }
            _ => return None,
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

    fn duplicate(&self, table: &str, index: Option<&str>, values: &[String]) -> Error {
        let found = self.table(table).map(|of| of.1);
        let primary = || {
            found.map_or_else(
                || generated_name(short_name(table), "", "pkey"),
                |of| key_name(of),
            )
        };
        let name = index.map_or_else(primary, str::to_owned);
        let message = match self.is_being_added(table, &name) {
            true => format!("could not create unique index \"{name}\""),
            false => format!("duplicate key value violates unique constraint \"{name}\""),
        };
        let key = found.and_then(|table| {
            let RelationKind::Index(index) = &self.relation(self.index_oid(table, &name)?)?.kind
            else {
                return None;
            };
            let ty = |number| {
                self.attribute(index.table, number)
                    .map_or(Type::Text, |of| of.ty)
            };
            let texts = Vec::from_iter(
                index
                    .parts
                    .iter()
                    .map(|part| crate::syntax::overloads::without_marks(&part.text)),
            );
            let columns = texts
                .iter()
                .zip(&index.parts)
                .map(|(text, part)| (&**text, ty(part.column)));
            // The engine puts JSON in quotes.
            let unquoted = columns.clone().zip(values).map(|((_, ty), text)| {
                serde_json::from_str::<String>(text)
                    .ok()
                    .filter(|_| ty == Type::Jsonb)
                    .unwrap_or_else(|| text.clone())
            });
            self.key_text(columns, &Vec::from_iter(unquoted))
        });
        let error = about_table(Error::new(SqlState::UNIQUE_VIOLATION, message), table)
            .with(Field::Constraint, name);
        match key {
            Some(key) => error.with_detail(format!("Key {key}already exists.")),
            None => error,
        }
    }

    /// The key of a violation, with the names of the child's columns or of the parent's.
    fn foreign_key(&self, table: &str, name: &str, in_parent: bool, key: &str) -> Option<String> {
        let child = self.table(table)?.0.oid;
        let constraint = self.constraints_near(child).find(|of| of.name == name)?;
        let (relation, numbers) = match in_parent {
            true => self.referred(constraint).map(|of| (of.table, of.columns))?,
            false => (child, constraint.columns.clone()),
        };
        let columns = numbers
            .into_iter()
            .filter_map(|number| self.attribute(relation, number));
        self.key_text(columns.map(|of| (&*of.name, of.ty)), &values_of(key))
    }

    /// `(a, b)=(1, 2) `, unless the values are hidden.
    fn key_text<'c>(
        &self,
        columns: impl Iterator<Item = (&'c str, Type)>,
        values: &[String],
    ) -> Option<String> {
        let context = Context {
            zone: self.settings.zone.clone(),
            styles: self.settings.styles,
            ..Context::default()
        };
        let pairs = columns.zip(values).map(|((name, ty), text)| {
            let value = Datum::parse(&Context::default(), text, ty)
                .ok()
                .filter(|_| ty != Type::Bytea);
            (
                name,
                value
                    .and_then(|value| value.to_text(&context))
                    .unwrap_or_else(|| text.clone()),
            )
        });
        let (names, values): (Vec<_>, Vec<_>) = pairs.unzip();
        (!values.is_empty()).then(|| format!("({})=({}) ", names.join(", "), values.join(", ")))
    }
}

fn foreign_key_violation(message: String, table: &str, constraint: &str) -> Error {
    about_table(Error::new(SqlState::FOREIGN_KEY_VIOLATION, message), table)
        .with(Field::Constraint, constraint)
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
