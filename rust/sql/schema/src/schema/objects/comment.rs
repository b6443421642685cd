//! COMMENT ON.

use aurora_datum::{Result, SqlState};
use aurora_engine::{Subject, Table};
use aurora_sql_catalog::{
    NotNull, Object, ObjectBody, Serial, column_subject, constraint_member, has_key,
    is_unique_constraint, key_name, note, visible_column,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{ObjectKind, Part};

use super::find::{Found, as_relation};
use super::sequences::no_column;
use crate::schema::Ddl;
use crate::schema::alter::{has_rule, no_constraint};

impl Ddl<'_> {
    pub(super) fn comment(
        &self,
        kind: ObjectKind,
        name: &[String],
        part: Option<&Part>,
        text: Option<String>,
    ) -> Result<()> {
        let found = self
            .find_locked((kind, part.is_some()), name, false)
            .map_err(|error| as_relation(error, kind, name))?;
        let is_key = |table: &Table, name: &str| has_key(table) && key_name(table) == name;
        let (table, subject, label) = match (&found, part) {
            (Some(Found::Object(object)), Some(Part::Constraint(name)))
                if kind == ObjectKind::Domain =>
            {
                return self.comment_on_check(object, name, text);
            }
            (Some(Found::Object(object)), Some(Part::Column(name)))
                if object.as_type().is_some() =>
            {
                return self.comment_on_field(object, name, text);
            }
            (Some(Found::Object(object)), _) => {
                return self.store(&commented(Object::clone(object), part, text)?);
            }
            (Some(Found::Table(table)), None) => (table, Subject::Table, note::COMMENT),
            (Some(Found::Table(table)), Some(Part::Column(column))) => {
                let position = visible_column(&self.table(&table.name)?.columns, column)
                    .ok_or_else(|| no_column(column))?;
                (table, column_subject(table, position), note::COMMENT)
            }
            (Some(Found::Table(table)), Some(Part::Constraint(name))) if is_key(table, name) => {
                (table, Subject::Table, note::KEY_COMMENT)
            }
            (Some(Found::Table(table)), Some(Part::Constraint(name))) => {
                let member = constraint_member(table, name);
                if is_unique_constraint(table, &member) || has_rule(table, &member) {
                    (table, Subject::Member(member), note::COMMENT)
                } else if let Some(found) = NotNull::named(table, name) {
                    (
                        table,
                        column_subject(table, found.position),
                        note::NOT_NULL_COMMENT,
                    )
                } else {
                    return Err(no_constraint(&*self.table(&table.name)?, name));
                }
            }
            (Some(Found::Index(table, name)), None) if is_key(table, name) => {
                (table, Subject::Table, note::INDEX_COMMENT)
            }
            (Some(Found::Index(table, name)), None) => {
                (table, Subject::Member(name.clone()), note::INDEX_COMMENT)
            }
            (Some(Found::Serial(table)), None) => (
                table,
                column_subject(table, Serial::of(table).map_or(0, |serial| serial.position)),
                note::SEQUENCE_COMMENT,
            ),
            _ => return not_a_table(&name.join(".")),
        };
        self.annotate(&table.name, subject, label, text)
    }
}

fn commented(mut object: Object, part: Option<&Part>, text: Option<String>) -> Result<Object> {
    match (&mut object.body, part) {
        (_, None) => object.comment = text,
        (ObjectBody::View(view), Some(Part::Column(name))) => {
            view.columns
                .iter_mut()
                .find(|column| column.name == *name)
                .ok_or_else(|| no_column(name))?
                .comment = text;
        }
        _ => return not_a_table(&object.name.name),
    }
    Ok(object)
}

pub(in crate::schema) fn not_a_table<T>(name: &str) -> Result<T> {
    fail(
        SqlState::WRONG_OBJECT_TYPE,
        format!("\"{name}\" is not a table"),
    )
}
