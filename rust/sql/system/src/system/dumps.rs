//! Keeps a dump through PostgreSQL's catalog from leaving out what that catalog cannot describe.
//!
//! The catalog shows the nearest definition of everything, which serves a client that only looks. A session that has
//! turned `row_security` off, or restricted views, has asked for an error instead of an incomplete copy. It gets one when
//! it locks such a table for reading, or asks for the text of such a view or routine.

use std::fmt::Display;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{Subject, Table};
use aurora_sql_catalog::mysql::notes::{self, CheckNote, ReferenceNote, TableNote};
use aurora_sql_catalog::mysql::partitions::Partitioning;
use aurora_sql_catalog::mysql::{IntSize, MySqlType, undescribed};
use aurora_sql_catalog::partitions::column_with_other_default;
use aurora_sql_catalog::{FullName, Object, SqlColumn, Trigger};

use super::Directory;
use super::definitions::{constraint_definition, index_definition};
use super::directory::Relation;
use super::shown::Style;
use crate::settings::Settings;

/// The catalog shows an expression that PostgreSQL lacks as a call of this function.
const UNTRANSLATED: &str = "aurora_expression(";

/// Whether it is the session of a dump, or of its restore.
pub fn wants_complete_copy(settings: &Settings) -> bool {
    settings.restricts_views || settings.show("row_security").is_ok_and(|of| of == "off")
}

fn refusal(kind: impl Display, name: &FullName, lack: impl Display) -> Error {
    let object = format_args!("{kind} {}.{}", name.schema, name.name);
    undescribed(object, "PostgreSQL", lack, "mysqldump")
}

/// Refuses a view or a routine of MySQL's dialect to a session that wants a complete copy.
pub fn check_object_for_dump(settings: &Settings, object: &Object) -> Result<()> {
    let is_mysql = object.as_view().is_some_and(|of| of.is_mysql)
        || object.as_routine().is_some_and(|of| of.mysql.is_some());
    match is_mysql && wants_complete_copy(settings) {
        true => Err(refusal(
            object.kind(),
            &object.name,
            "the language of its text",
        )),
        false => Ok(()),
    }
}

/// The same for the table with a name in the engine, if a restore would give it another behavior.
pub fn check_table_for_dump(
    settings: &Settings,
    stored: &str,
    directory: impl FnOnce() -> Result<Directory>,
) -> Result<()> {
    if !wants_complete_copy(settings) {
        return Ok(());
    }
    let directory = directory()?;
    let Some((relation, table)) = directory.table(stored) else {
        return Ok(());
    };
    // Release 0.3 has allowed it.
    if let Some(parent) = directory.inventory.parent_table(table)
        && let Some(column) = column_with_other_default(parent, table)?
    {
        let message = format!(
            "partition {}.{} cannot be dumped, because a foreign key with SET DEFAULT would not restore while its column \"{column}\" has another default than in the parent; give it the parent's, or copy the cluster with a backup",
            relation.name.schema, relation.name.name
        );
        return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message));
    }
    match table_lack(table)?.or_else(|| expression_lack(&directory, relation, table)) {
        Some(lack) => Err(refusal("table", &relation.name, lack)),
        None => Ok(()),
    }
}

fn table_lack(table: &Table) -> Result<Option<String>> {
    for position in 0..table.schema.columns().len() {
        let column = SqlColumn::of(table, position)?;
        if let Some(lack) = column_lack(&column) {
            return Ok(Some(format!("{lack} of column \"{}\"", column.name)));
        }
    }
    let database = FullName::of_stored(&table.name).database;
    let foreign_key = table.references.iter().find(|key| {
        let noted = notes::of_member(table, &key.def.name, notes::REFERENCE);
        noted.is_some_and(|of: ReferenceNote| of.missing.is_some())
            || FullName::of_stored(&key.def.parent).database != database
    });
    let unenforced = table.checks.iter().find(|check| {
        notes::of_member(table, &check.name, notes::CHECK)
            .is_some_and(|of: CheckNote| !of.is_enforced)
    });
    let trigger = Trigger::of_table(table)?
        .into_iter()
        .find(|of| of.body.is_some());
    let lacks = [
        Partitioning::of(table).map(|_| "its kind of partitions".to_owned()),
        notes::engine_of(table).map(|engine| format!("the storage engine {engine}")),
        foreign_key.map(|of| format!("the parent of foreign key \"{}\"", of.def.name)),
        unenforced.map(|of| format!("NOT ENFORCED of check \"{}\"", of.name)),
        trigger.map(|of| format!("the language of trigger \"{}\"", of.name)),
    ];
    Ok(lacks.into_iter().flatten().next())
}

fn column_lack(column: &SqlColumn) -> Option<String> {
    let declared = column.mysql.as_ref()?;
    let is_tiny = matches!(
        declared.ty,
        MySqlType::Bool
            | MySqlType::Int {
                size: IntSize::Tiny,
                ..
            }
    );
    let lack = match &declared.ty {
        ty if ty.is_text()
            && (declared.collation.order().is_some() || declared.collation.pads()) =>
        {
            return Some(format!("the collation {}", declared.collation.name()));
        }
        _ if declared.sets_on_update => "the ON UPDATE clause",
        _ if declared.is_invisible => "the attribute INVISIBLE",
        _ if declared.generated.is_some() => "the generation expression",
        MySqlType::Enum(_) | MySqlType::Set(_) => "the order of the labels",
        MySqlType::Float { .. } | MySqlType::Double { .. } if declared.digits.fixed.is_some() => {
            "the rounding"
        }
        _ if is_tiny && !declared.is_limited => "the range",
        // Every TIMESTAMP counts as extended, and its check admits the zero.
        MySqlType::Timestamp(_) => return None,
        _ if declared.is_extended => "the partial dates or the long times",
        _ => return None,
    };
    Some(lack.to_owned())
}

/// The first default, constraint or index whose text calls a function that only this engine has.
fn expression_lack(directory: &Directory, relation: &Relation, table: &Table) -> Option<String> {
    let is_foreign = |text: &str| text.contains(UNTRANSLATED);
    let is_of_mysql = notes::read::<TableNote>(table, Subject::Table, notes::TABLE).is_some();
    let default = relation.attributes.iter().find(|of| {
        let text = of.default.as_deref().unwrap_or_default();
        is_foreign(text) || is_of_mysql && text.contains("mysql_")
    });
    let check = table.checks.iter().find(|check| {
        let oid = directory.constraint_oid(table, &check.name);
        oid.and_then(|oid| constraint_definition(directory, oid, Style::Written))
            .is_some_and(|text| is_foreign(&text))
    });
    let index = table.indexes.iter().find(|index| {
        let oid = directory.index_oid(table, index.name());
        oid.and_then(|oid| index_definition(directory, oid, 0, Style::Written))
            .is_some_and(|text| is_foreign(&text))
    });
    let lacks = [
        default.map(|of| format!("the default of column \"{}\"", of.name)),
        check.map(|of| format!("the expression of check \"{}\"", of.name)),
        index.map(|of| format!("the kind of index \"{}\"", of.name())),
    ];
    lacks.into_iter().flatten().next()
}
