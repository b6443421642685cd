//! Triggers as they are stored: in the annotations of their table, or in the object of their view.

use std::sync::Arc;

use aurora_datum::{Error, Modifier, Result, SqlState, Type, quoted};
use aurora_engine::{Subject, Table, Timing};
use aurora_page::{Column, KeyPart, Schema};
use aurora_session::{Database, TableHandle};
use aurora_sql_syntax::tables::{TriggerEvent, TriggerMode, TriggerTiming};
use aurora_sql_syntax::with_column_names;
use serde::{Deserialize, Serialize};

use super::SqlTable;
use super::column::SqlColumn;
use super::guarded::Guarded;
use super::members::hashed_oid;
use super::names::FullName;
use super::objects::{Object, Use, View};
use super::routines::TriggerBody;
use super::storage::declared_type;

/// The label of a trigger's annotation is this prefix and its name. The text is JSON.
pub const TRIGGER_NOTE: &str = aurora_engine::TRIGGER_NOTE;

/// The OIDs and the names of the built-in trigger functions.
pub const BUILT_IN_TRIGGERS: [(u32, &str); 3] = [
    (1291, "suppress_redundant_updates_trigger"),
    (3752, "tsvector_update_trigger"),
    (3753, "tsvector_update_trigger_column"),
];

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Trigger {
    pub oid: u32,
    pub name: String,
    pub timing: TriggerTiming,
    pub events: Vec<TriggerEvent>,
    /// The ids of the columns after UPDATE OF.
    pub columns: Vec<u16>,
    pub is_row: bool,
    pub condition: Option<TriggerCondition>,
    /// It is 0 if the trigger has a `body`.
    pub function: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body: Option<Box<TriggerBody>>,
    pub arguments: Vec<String>,
    pub old_table: Option<String>,
    pub new_table: Option<String>,
    pub constraint: Option<TriggerConstraint>,
    pub mode: TriggerMode,
    /// In a partition: the OID of the parent's trigger of which this one is a copy.
    pub parent: Option<u32>,
    pub comment: Option<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TriggerCondition {
    /// `new.$3` stands for the column with id 3 of the new row.
    pub text: String,
    /// The ids of the columns that it names.
    pub columns: Vec<u16>,
    pub uses: Vec<Use>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TriggerConstraint {
    pub oid: u32,
    pub timing: Timing,
    /// The OID of the table after FROM.
    pub from: Option<u32>,
}

impl Trigger {
    /// The name of its function, if that is built in.
    pub fn built_in(&self) -> Option<&'static str> {
        BUILT_IN_TRIGGERS
            .iter()
            .find(|of| of.0 == self.function)
            .map(|of| of.1)
    }

    /// A table's triggers in the order in which they fire, which is that of their names unless they are MySQL's.
    pub fn of_table(table: &Table) -> Result<Vec<Trigger>> {
        let notes = table.definition.annotations.iter();
        let own = notes.filter(|((subject, label), _)| {
            *subject == Subject::Table && label.starts_with(TRIGGER_NOTE)
        });
        let mut all = own
            .map(|(_, text)| Trigger::from_note(text))
            .collect::<Result<Vec<_>>>()?;
        all.sort_by_key(|of| of.body.as_ref().map(|body| body.position));
        Ok(all)
    }

    pub fn from_note(text: &str) -> Result<Trigger> {
        let fault =
            "a stored trigger cannot be read; open the cluster with the release that wrote it";
        serde_json::from_str(text).map_err(|_| Error::new(SqlState::DATA_CORRUPTED, fault))
    }

    pub fn note(&self) -> String {
        serde_json::to_string(self).expect("a trigger has no maps, so it is always JSON")
    }

    pub fn level(&self) -> &'static str {
        if self.is_row { "ROW" } else { "STATEMENT" }
    }

    #[inline]
    pub fn constraint_timing(&self) -> Timing {
        self.constraint
            .as_ref()
            .map_or(Timing::Immediate, |of| of.timing)
    }

    /// The ids of the columns that UPDATE OF or WHEN names.
    pub fn named_columns(&self) -> impl Iterator<Item = u16> {
        self.columns
            .iter()
            .chain(self.condition.iter().flat_map(|of| &of.columns))
            .copied()
    }
}

impl TriggerCondition {
    /// Its names keep their first meanings, as those of a view do. This view has the condition in place of a query.
    pub fn as_view(&self, target: &TriggerTarget) -> View {
        let columns = target.column_ids();
        let name_of = |id| {
            columns
                .iter()
                .find(|column| column.0 == id)
                .map(|column| quoted(column.1))
        };
        View {
            query: with_column_names(&self.text, &name_of),
            uses: self.uses.clone(),
            ..View::default()
        }
    }
}

/// A relation that can have triggers.
#[derive(Clone, Debug)]
pub enum TriggerTarget {
    Table(Arc<Table>),
    View(Arc<Object>),
}

impl TriggerTarget {
    pub fn oid(&self) -> u32 {
        match self {
            TriggerTarget::Table(table) => hashed_oid(table, "table", ""),
            TriggerTarget::View(view) => view.oid,
        }
    }

    pub fn name(&self) -> FullName {
        match self {
            TriggerTarget::Table(table) => FullName::of_stored(&table.name),
            TriggerTarget::View(view) => view.name.clone(),
        }
    }

    pub fn guarded(&self) -> Guarded {
        match self {
            TriggerTarget::Table(table) => Guarded::Table(table.clone()),
            TriggerTarget::View(view) => Guarded::Object(view.clone()),
        }
    }

    pub fn triggers(&self) -> Result<Vec<Trigger>> {
        match self {
            TriggerTarget::Table(table) => Trigger::of_table(table),
            TriggerTarget::View(view) => Ok(view.triggers.clone()),
        }
    }

    /// The id and the name of each column. In a view, the id is the position.
    pub fn column_ids(&self) -> Vec<(u16, &str)> {
        match self {
            TriggerTarget::Table(table) => table
                .schema
                .columns()
                .iter()
                .map(|of| (of.id, of.name.as_str()))
                .collect(),
            TriggerTarget::View(view) => {
                let columns = view.as_view().into_iter().flat_map(|view| &view.columns);
                (0..).zip(columns.map(|of| of.name.as_str())).collect()
            }
        }
    }

    /// All columns, hidden ones included.
    pub fn columns(&self) -> Result<Vec<SqlColumn>> {
        match self {
            TriggerTarget::Table(table) => (0..table.schema.columns().len())
                .map(|at| SqlColumn::of(table, at))
                .collect(),
            TriggerTarget::View(view) => {
                let columns = view.as_view().into_iter().flat_map(|view| &view.columns);
                let columns = columns.map(|column| {
                    let (ty, modifier) =
                        declared_type(&column.ty).unwrap_or((Type::Text, Modifier::None));
                    SqlColumn::new(column.name.clone(), ty, modifier)
                });
                columns.collect()
            }
        }
    }
}

impl Object {
    /// Whether it is a view with an INSTEAD OF trigger for an event.
    pub fn has_instead_trigger(&self, event: TriggerEvent) -> bool {
        self.triggers
            .iter()
            .any(|of| of.timing == TriggerTiming::InsteadOf && of.events.contains(&event))
    }
}

impl SqlTable {
    #[inline]
    pub fn has_triggers(&self) -> bool {
        self.table().has_triggers || self.view.is_some()
    }

    /// A table that stands in for a view as the target of a change. A hidden key follows the view's columns.
    pub fn of_view(db: &Database, view: &Arc<Object>) -> Result<SqlTable> {
        let mut columns = TriggerTarget::View(view.clone()).columns()?;
        for (column, declared) in columns
            .iter_mut()
            .zip(view.as_view().into_iter().flat_map(|of| &of.columns))
        {
            if let Some(text) = &declared.default {
                column.default = super::ColumnDefault::Expression(text.clone());
            }
        }
        let key = KeyPart {
            column: columns.len() as u16,
            descending: false,
        };
        columns.push(SqlColumn {
            hidden: true,
            nullable: false,
            ..SqlColumn::new(String::new(), Type::Int8, Modifier::None)?
        });
        let stored = (0..).zip(&columns).map(|(id, of)| Column {
            id,
            name: format!("c{id}"),
            data_type: of.stored,
            nullable: of.nullable,
        });
        let schema = Schema::new(1, stored.collect(), vec![key])
            .map_err(|_| Error::unsupported("changing a view with so many columns"))?;
        let table = Arc::new(Table::stand_in(view.name.stored(), schema));
        Ok(SqlTable {
            columns,
            view: Some(view.clone()),
            ..SqlTable::new(TableHandle::new(db.clone(), table, 0))?
        })
    }

    /// What has its privileges.
    pub fn guarded(&self) -> Guarded {
        self.view
            .clone()
            .map_or_else(|| Guarded::Table(self.table().clone()), Guarded::Object)
    }
}
