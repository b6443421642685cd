//! Tells whether a source has copied a table for `ALTER TABLE`, which its log does not say.
//!
//! It matters because a copy stores each value again, and so may change one that stays as it is otherwise.

use aurora_sql_catalog::SqlColumn;
use aurora_sql_catalog::mysql::{Charset, MySqlType, PRIMARY};
use aurora_sql_syntax::mysql::ddl::partitions::PartitionAction;
use aurora_sql_syntax::mysql::ddl::{Action, DefaultClause, Member};

use super::columns::Column;
use super::design::Design;
use super::logged_labels::keeps_label_bytes;
use crate::schema::Ddl;

/// InnoDB's choice. It is unknown in all but the plain cases.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Method {
    InPlace,
    Copy,
    Unknown,
}

fn column_method(old: &Column, new: &Column) -> Method {
    let [from, to] = [old, new].map(|of| of.sql.collation().charset());
    let has_labels = matches!(old.ty, MySqlType::Enum(_) | MySqlType::Set(_));
    let is_same = old.ty == new.ty && old.sql.collation() == new.sql.collation();
    match (old.ty.int_range(), new.ty.int_range()) {
        _ if is_same || keeps_label_bytes(&old.sql, &new.sql) => {
            let attributes = |of: &Column| {
                (
                    of.sql.nullable,
                    of.is_auto(),
                    of.sql.digits(),
                    of.sql.mysql_generated().cloned(),
                )
            };
            match attributes(old) == attributes(new) {
                true => Method::InPlace,
                false => Method::Unknown,
            }
        }
        (Some(from), Some(to)) if from == to => Method::Unknown,
        _ if old.ty.length().is_some() && new.ty.length().is_some() && to == Charset::Binary => {
            Method::Unknown
        }
        _ if old.ty.name() != new.ty.name() => Method::Copy,
        _ if has_labels => Method::Unknown,
        _ if old.ty.is_text()
            && from != to
            && (to < from || from == Charset::Latin1 || to == Charset::Latin1) =>
        {
            Method::Copy
        }
        _ if old.ty.length().is_some() => Method::Unknown,
        _ => Method::Copy,
    }
}

impl Ddl<'_> {
    /// How the source has turned the `old` design into the `new` one.
    pub(super) fn source_method(&self, actions: &[Action], old: &Design, new: &Design) -> Method {
        if self.logged().is_none_or(|of| of.is_mariadb) {
            return Method::Unknown;
        }
        let columns = Vec::from_iter(
            old.columns
                .iter()
                .filter_map(|of| Some(column_method(of, new.column(of.id)?))),
        );
        let copies = |action: &Action| match action {
            Action::AddColumn(def) => def.generation.is_some() && def.is_stored,
            Action::AddCheck { is_enforced, .. } => *is_enforced,
            Action::AddForeignKey(_) => self.settings.mysql.foreign_key_checks,
            Action::Partitions(action) => matches!(
                action,
                PartitionAction::Remove | PartitionAction::Define { .. }
            ),
            Action::Drop(Member::Key, name) => name == PRIMARY && new.primary_key().is_none(),
            _ => false,
        };
        if columns.contains(&Method::Copy) || actions.iter().any(copies) {
            return Method::Copy;
        }
        let mut parts = new.keys.iter().flat_map(|key| &key.parts);
        let has_virtual =
            parts.any(|part| part.column().is_none()) || old.columns.iter().any(Column::is_virtual);
        let is_in_key = |column: &Column| {
            let mut parts = old.keys.iter().flat_map(|key| &key.parts);
            parts.any(|part| part.column() == Some(column.id))
        };
        let is_plain = match actions {
            [Action::AddColumn(def)] if def.generation.is_some() => {
                def.place.is_none() && new.partitioning.is_none()
            }
            [Action::AddColumn(def)] => {
                let is_computed =
                    def.is_auto || matches!(def.default, Some(DefaultClause::Expression(_)));
                !is_computed && !has_virtual
            }
            [Action::Drop(Member::Column, name)] => {
                !has_virtual && !old.named(name).is_some_and(is_in_key)
            }
            [Action::AddKey(key)] => {
                !key.is_primary
                    && !key.is_fulltext
                    && (!key.is_unique || old.primary_key().is_some())
            }
            [Action::Drop(Member::Key, _)] => new.primary_key().is_some(),
            [Action::ChangeColumn(_, def)] => def.place.is_none(),
            [Action::RenameColumn(..)] => !has_virtual,
            [
                Action::Convert(_)
                | Action::SetDefault(..)
                | Action::SetInvisible(..)
                | Action::RenameKey(..)
                | Action::SetComment(_),
            ] => true,
            _ => false,
        };
        let is_in_place = is_plain
            && columns.iter().all(|method| *method == Method::InPlace)
            && new.engine.is_none()
            && !old.keys.iter().any(|key| key.is_fulltext)
            && !self.text.to_ascii_lowercase().contains("algorithm");
        if is_in_place {
            Method::InPlace
        } else {
            Method::Unknown
        }
    }

    /// Whether a copy at the source tests the dates of a column against the statement's mode again.
    pub(super) fn copy_tests_dates(&self, column: &SqlColumn) -> bool {
        // In a strict mode, a copy with such a date would have failed.
        column.has_partial_dates() && !self.settings.mysql.is_strict
    }

    /// Whether the source has stored the values of a column again, although its type stays.
    pub(super) fn stores_again(&self, design: &Design, column: &SqlColumn) -> bool {
        design.source_method == Method::Copy && self.copy_tests_dates(column)
    }
}
