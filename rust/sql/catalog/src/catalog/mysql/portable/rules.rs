//! Finds the checks, indexes and foreign keys that MySQL would refuse, or that could refuse a valid row there.

use aurora_datum::Type;
use aurora_engine::{Reference, ReferenceAction, Table};

use super::Find;
use crate::catalog::mysql::notes;
use crate::catalog::mysql::table::{KeyKind, KeySource, MySqlKey, MySqlKeyPart, MySqlTable};
use crate::catalog::mysql::text::RowText;
use crate::catalog::mysql::types::MySqlType;
use crate::catalog::partitions::{is_hidden_check, whole_key};
use crate::catalog::{SqlColumn, position_of_id};

/// Whether MySQL computes another interface's expression as the engine does. It compares an `enum` by its label, for example.
fn means_the_same(text: &RowText, table: &Table) -> bool {
    use Type as T;
    let is_plain = |id| {
        let column = position_of_id(table, id).and_then(|at| SqlColumn::of(table, at).ok());
        column.is_some_and(|of| {
            matches!(
                of.ty,
                T::Bool
                    | T::Int2
                    | T::Int4
                    | T::Int8
                    | T::Numeric
                    | T::Float8
                    | T::Date
                    | T::Time
                    | T::Timestamp
                    | T::TimestampTz
                    | T::Uuid
                    | T::Bytea
            ) || matches!(of.ty, T::Text | T::Varchar) && of.mysql.is_none()
        })
    };
    text.is_translated() && text.columns().all(is_plain)
}

fn reads_counter(text: &RowText, declared: &MySqlTable) -> bool {
    text.columns()
        .any(|id| declared.column(id).is_none_or(|of| of.is_auto))
}

/// Whether a foreign key's actions assign its columns.
fn assigns(key: &Reference) -> bool {
    use ReferenceAction::{Cascade, SetNull};
    key.def.on_delete == SetNull || matches!(key.def.on_update, Cascade | SetNull)
}

pub(super) fn drop_checks(declared: &mut MySqlTable, table: &Table) {
    let is_assigned = |id| {
        table
            .references
            .iter()
            .any(|key| assigns(key) && key.def.columns.contains(&id))
    };
    let mut checks = std::mem::take(&mut declared.checks);
    checks.retain(|check| {
        let (text, member) = (
            &check.condition,
            check.member.as_deref().unwrap_or_default(),
        );
        // Only an operator is a condition for MySQL, and each has parentheses.
        (!check.is_adopted || text.0.starts_with('(') && means_the_same(text, table))
            && !is_hidden_check(member)
            && table.definition.is_validated(member)
            && !reads_counter(text, declared)
            && !text.columns().any(is_assigned)
    });
    declared.checks = checks;
}

pub(super) fn drop_keys(declared: &mut MySqlTable, table: &Table) {
    let mut keys = std::mem::take(&mut declared.keys);
    let is_possible = |key: &MySqlKey, part: &MySqlKeyPart| match &part.source {
        KeySource::Column(id) => declared
            .column(*id)
            .is_some_and(|of| of.ty != MySqlType::Json),
        KeySource::Expression(text) => {
            // For more than 512 characters, MySQL types their result as `text`, which a key cannot have.
            let keeps_type = ["lower(", "upper(", "concat(", "coalesce("]
                .iter()
                .any(|of| text.0.starts_with(of));
            let chars = text
                .columns()
                .filter_map(|id| declared.column(id)?.ty.length());
            let is_long = keeps_type && chars.fold(0, u32::saturating_add) > 512;
            // The size of its value is unknown, so long strings beside it could exceed the limit.
            let beside = key
                .parts
                .iter()
                .filter_map(|of| declared.column(of.column()?)?.ty.length());
            let is_crowded = beside.fold(0, u32::saturating_add) > 255;
            !is_long
                && !reads_counter(text, declared)
                && (!key.is_adopted || !is_crowded && means_the_same(text, table))
        }
    };
    keys.retain(|key| key.parts.iter().all(|part| is_possible(key, part)));
    declared.keys = keys;
}

/// The columns at one end of a foreign key, if MySQL has a key on them whole.
fn key_types(
    table: &Table,
    positions: &[u16],
    is_parent: bool,
) -> Option<Vec<impl PartialEq + use<>>> {
    let mut declared = MySqlTable::of(table, &|_| None).ok()?;
    declared.fit_columns_and_keys(table);
    let ids = Vec::from_iter(
        positions
            .iter()
            .map(|at| table.schema.columns()[usize::from(*at)].id),
    );
    let mut keys = declared.keys.iter();
    keys.find(|key| key.begins_with(&ids) && !(is_parent && key.kind == KeyKind::Plain))?;
    let family = |id: &u16| {
        let column = declared.column(*id)?;
        let ty = match &column.ty {
            MySqlType::Int { .. } | MySqlType::Bool => Ok(column.ty.int_range()),
            ty => Err(ty.length().map_or(ty.name(), |_| "string")),
        };
        Some((column.collation.id(), ty))
    };
    ids.iter().map(family).collect()
}

/// Whether a stored generated column reads one of a foreign key's columns.
fn feeds_stored_column(table: &Table, key: &Reference) -> bool {
    let columns = table.schema.columns();
    let is_own = |id| {
        key.columns
            .iter()
            .any(|at| columns[usize::from(*at)].id == id)
    };
    columns.iter().any(|column| {
        let subject = aurora_engine::Subject::Column(column.id);
        notes::read(table, subject, notes::COLUMN)
            .and_then(|of: notes::Declared| of.generated)
            .is_some_and(|of| of.is_stored && of.text.columns().any(is_own))
    })
}

/// Whether MySQL accepts a foreign key. A parent that `find` lacks is assumed to suit it.
pub fn is_portable(table: &Table, key: &Reference, find: Find<'_>) -> bool {
    let (def, columns) = (&key.def, || key.columns.iter().map(|at| usize::from(*at)));
    let has_action = |action| def.on_delete == action || def.on_update == action;
    let takes_null = columns().all(|at| table.schema.columns()[at].nullable);
    let is_adopted = !notes::has(table, &def.name, notes::REFERENCE);
    let (own, parent) = (key_types(table, &key.columns, false), find(&def.parent));
    let fits_parent = parent.is_none_or(|parent| {
        let referred = parent.referred_columns(def.parent_index.as_deref());
        !parent.is_partitioned
            && referred.is_none_or(|referred| key_types(&parent, &referred, true) == own)
    });
    own.is_some()
        && (fits_parent
            || notes::of_member(table, &def.name, notes::REFERENCE)
                .is_some_and(|of: notes::ReferenceNote| of.missing.is_some()))
        && whole_key(&def.name).is_none()
        && !(is_adopted && has_action(ReferenceAction::SetDefault))
        && !((assigns(key) || has_action(ReferenceAction::Cascade))
            && feeds_stored_column(table, key))
        && (takes_null || !has_action(ReferenceAction::SetNull))
}
