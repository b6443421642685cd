//! The things that have an owner and privileges, and what a statement needs of them.

use std::fmt;
use std::sync::Arc;

use aurora_datum::{Function, Volatility};
use aurora_engine::Table;
use aurora_page::ObjectId;
use aurora_sql_syntax::{Privileges, Securable};

use super::calls::CallFinder;
use super::members::Serial;
use super::names::{ADMIN, FullName, short_name};
use super::objects::{Object, Objects};
use super::rights::Rights;

#[derive(Clone, Debug)]
pub enum Guarded {
    Table(Arc<Table>),
    /// The sequence of a table's serial or identity column.
    Serial(Arc<Table>),
    Object(Arc<Object>),
}

impl Guarded {
    pub fn kind(&self) -> Securable {
        match self {
            Guarded::Table(_) => Securable::Table,
            Guarded::Serial(_) => Securable::Sequence,
            Guarded::Object(object) => object.securable(),
        }
    }

    pub fn rights(&self) -> Rights {
        match self {
            Guarded::Table(table) => Rights::of_table(table),
            Guarded::Serial(table) => Rights::of_serial(table),
            Guarded::Object(object) => object.rights.clone(),
        }
    }

    /// The key of a column in [`Rights::columns`].
    pub fn column_id(&self, name: &str) -> Option<u16> {
        match self {
            Guarded::Table(table) => {
                Some(table.schema.columns().iter().find(|of| of.name == name)?.id)
            }
            Guarded::Object(object) => Some(
                object
                    .as_view()?
                    .columns
                    .iter()
                    .position(|of| of.name == name)? as u16,
            ),
            Guarded::Serial(_) => None,
        }
    }

    /// The name of its schema.
    pub fn schema(&self) -> FullName {
        match self {
            Guarded::Table(table) | Guarded::Serial(table) => {
                FullName::of_stored(&table.name).sibling("")
            }
            Guarded::Object(object) => object.name.sibling(""),
        }
    }
}

impl fmt::Display for Guarded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Guarded::Table(table) => write!(f, "table {}", short_name(&table.name)),
            Guarded::Serial(table) => {
                let name = Serial::of(table).map(|serial| serial.name);
                write!(f, "sequence {}", name.unwrap_or_default())
            }
            Guarded::Object(object) => match object.as_routine() {
                Some(routine) => write!(f, "{} {}", routine.kind, object.name.name),
                None => write!(f, "{} {}", object.kind(), object.name.last()),
            },
        }
    }
}

/// A privilege that a statement needs.
#[derive(Clone, Debug)]
pub struct Need {
    pub on: Guarded,
    /// Those of `on`, decoded once.
    pub rights: Rights,
    pub any_of: Privileges,
    /// The view whose owner needs it, in place of the current user.
    pub view: Option<u32>,
    /// The positions of the columns that the statement reads or writes.
    pub columns: Vec<usize>,
    /// Whether grants on those columns suffice.
    pub is_by_column: bool,
}

impl Need {
    pub fn new(on: Guarded, any_of: Privileges) -> Need {
        Need {
            rights: on.rights(),
            on,
            any_of,
            view: None,
            columns: Vec::new(),
            is_by_column: false,
        }
    }

    /// The view that it is for, if that reads its relations as its owner or its definer.
    pub(super) fn view_with_own_rights(&self) -> Option<&Object> {
        match &self.on {
            Guarded::Object(object) if !object.as_view()?.is_invoker() => Some(object),
            _ => None,
        }
    }

    pub fn on_columns(self, columns: Vec<usize>) -> Need {
        Need {
            columns,
            is_by_column: true,
            ..self
        }
    }

    pub(super) fn column_ids(&self) -> Vec<u16> {
        let id = |at: &usize| match &self.on {
            Guarded::Table(table) => table.schema.columns()[*at].id,
            _ => *at as u16,
        };
        self.columns.iter().map(id).collect()
    }
}

/// A call of an extension's function, also by an operator or a cast.
#[derive(Clone, Debug)]
pub struct ExtensionCall {
    pub database: String,
    pub extension: &'static str,
    /// With the number of its arguments. `None` for an operator or a cast whose function has no name here.
    pub function: Option<(&'static Function, usize)>,
}

/// All that a plan needs. Sessions share plans, so each execution checks it.
#[derive(Clone, Default, Debug)]
pub struct Needs {
    /// Whether it joins the trees of several texts, and so can be far deeper than the parser allows.
    pub large_stack: bool,
    pub privileges: Vec<Need>,
    pub extension_calls: Vec<ExtensionCall>,
    /// Whether it has the name of a table of the embedding program. Its plan is then not cached: that would keep the
    /// table's rows alive, and the name means something else to a client on the network.
    pub names_host_table: bool,
    /// Whether it calls `pg_notify`, which needs a place for its notifications.
    pub outbox: bool,
    /// The name of a materialized view that it reads, and that must be refreshed first.
    pub unpopulated: Option<String>,
    /// The name of a table whose policies are a part of the plan.
    pub limited_table: Option<String>,
    /// Whether it was planned for the past, and so without policies.
    pub skips_policies: bool,
    /// If any of its tables has row security: the user for whom the policies were chosen.
    pub policy_user: Option<u32>,
    /// The highest volatility among the routines that it calls.
    pub routines: Option<Volatility>,
    /// The trees of the tables whose `xmin` it names.
    pub xmin_of: Vec<ObjectId>,
    /// For each read of the password verifiers, the view that reads them, if any.
    pub password_reads: Vec<Option<u32>>,
    /// The guarded relations of MySQL's built-in databases that it reads, each with the view that does, if any.
    pub system_reads: Vec<(FullName, Option<u32>)>,
    /// Whether it is known to read no size of a table from MySQL's catalog.
    pub skips_table_sizes: bool,
    /// Set if it reads the catalog.
    pub call_finder: Option<CallFinder>,
    /// The roles in the state for which the plan is valid.
    pub objects: Option<Arc<Objects>>,
}

impl Needs {
    /// Whether a view reads as another role than the built-in superuser, so that the plan can be refused to anyone.
    #[inline]
    pub fn borrows_rights(&self) -> bool {
        let mut views = self
            .privileges
            .iter()
            .filter_map(Need::view_with_own_rights);
        views.any(|view| view.rights.owner != ADMIN || view.rights.definer.is_some())
    }
}
