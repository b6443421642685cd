//! Adapts a table's definition until a real MySQL accepts it, and with it every row that is valid here.
//!
//! Dumps and the binary log both use it, so a replica's tables match the row events. A replica needs no constraint, because
//! its source enforces them all. A definition that MySQL accepts as it is stays the same.
//!
//! | module | contents |
//! |---|---|
//! | `names` | names and comments |
//! | `sizes` | the limits on rows and keys |
//! | `rules` | the checks, indexes and foreign keys that are left out |

mod names;
mod rules;
mod sizes;

use std::sync::Arc;

use aurora_datum::{Context, Datum};
use aurora_engine::Table;

use super::column::MySqlColumn;
use super::default::MySqlDefault;
use super::partitions::Partitioning;
use super::table::{KeyKind, MySqlKey, MySqlTable};
use super::types::{LobSize, MySqlType};

pub use names::portable_name;
pub use rules::is_portable;

/// Gives the table with a name in the engine, if it is known.
type Find<'a> = &'a dyn Fn(&str) -> Option<Arc<Table>>;

impl MySqlTable {
    /// Adapts what [`MySqlTable::of`] has given for the same arguments.
    #[must_use]
    pub fn portable(mut self, table: &Table, find: Find<'_>) -> MySqlTable {
        self.fit_columns_and_keys(table);
        rules::drop_checks(&mut self, table);
        self.foreign_keys.retain(|key| {
            let mut references = table.references.iter();
            references
                .any(|of| key.member.as_ref() == Some(&of.def.name) && is_portable(table, of, find))
        });
        names::adapt(&mut self, table);
        self
    }

    /// Its `PARTITION BY` clause, unless another interface has given it what MySQL does not allow beside partitions.
    pub fn partition_clause(&self, table: &Table) -> Option<String> {
        let partitioning = Partitioning::of(table)?;
        let columns = partitioning.columns();
        let fits = |key: &MySqlKey| {
            let has = |id: &u16| key.parts.iter().any(|part| part.column() == Some(*id));
            !key.is_fulltext && (key.kind == KeyKind::Plain || columns.iter().all(has))
        };
        let is_linked = !table.references.is_empty() || !table.definition.referenced.is_empty();
        (!is_linked && self.keys.iter().all(fits)).then(|| partitioning.definition(table))
    }

    fn fit_columns_and_keys(&mut self, table: &Table) {
        self.columns.iter_mut().for_each(adapt_values);
        sizes::fit_row(self, table);
        rules::drop_keys(self, table);
        sizes::fit_keys(self);
        for column in &mut self.columns {
            column.is_auto &= self.keys.iter().any(|key| key.begins_with(&[column.id]));
        }
    }
}

fn adapt_values(column: &mut MySqlColumn) {
    if let MySqlType::Enum(labels) = &column.ty
        && (labels.is_empty() || labels.iter().any(|label| label.ends_with(' ')))
    {
        column.ty = MySqlType::Varchar(LobSize::Tiny.bytes_max());
    }
    if let MySqlDefault::Value(value) = &column.default
        && !holds(&column.ty, value)
    {
        column.default = MySqlDefault::None;
    }
}

fn holds(ty: &MySqlType, value: &Datum) -> bool {
    let text = value.to_text(&Context::default()).unwrap_or_default();
    match ty {
        MySqlType::Float { .. } | MySqlType::Double { .. } | MySqlType::Decimal { .. } => {
            text.parse().is_ok_and(f64::is_finite)
        }
        MySqlType::Date | MySqlType::DateTime(_) => text != "infinity",
        MySqlType::Varchar(length) => text.chars().count() <= *length as usize,
        _ => true,
    }
}
