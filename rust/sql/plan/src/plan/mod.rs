//! Bound statements.
//!
//! Every column that a statement reads or computes has a [`Slot`] of its own in one array of values. An operator
//! produces a row by writing its slots. So a join copies nothing, the optimizer can move a condition without
//! renumbering it, and a correlated subquery simply reads the slots of the outer row.

mod access;
mod change;
mod collated;
mod estimates;
mod expr;
pub mod fulltext;
mod keys;
mod nearest;
mod nulls;
mod operator;
mod partitions;
mod probe;
mod rescan;
mod routine;
mod security;
mod shape;
mod slots;
mod user_variables;

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_datum::{Modifier, SqlState, Type};
use aurora_engine::Table;
use aurora_sql_catalog::{Needs, SqlTable};

pub use access::{Access, Intersection, Range, Reordered, Restriction, SMALL_TABLE_ROWS, Search};
pub use change::{
    Change, ChangeKind, ConflictAction, InTurn, LateWork, Merge, MergeArm, MergeCase, OnConflict,
    Routes, RowImages, Target, UniqueKey,
};
pub use collated::{CASE_FUNCTIONS, Derivation};
pub use estimates::Estimates;
pub use expr::{
    Comparison, Expr, ExprKind, Quantifier, Subquery, SubqueryKind, XMIN_FUNCTION, equality,
    is_identical, substitute,
};
pub use keys::{KEY_FUNCTIONS, KeyRule};
pub use nearest::Nearest;
pub use nulls::{is_null_with, rejects_nulls};
pub use operator::{
    Aggregate, AggregateCall, Frame, FrameBound, FrameExclusion, FrameUnit, HostScan, Join,
    JoinFilters, JoinKind, Lookup, LookupTest, OuterMatch, Plan, RowLock, Scan, SetCall, SetKind,
    SortKey, Window, WindowCall, WindowFunction,
};
pub use partitions::{
    Leaf, PARTITION_FUNCTION, Partition, PartitionKeyPart, PartitionTree, Partitioning,
};
pub use probe::{OperatorProbe, Probe, Probes};
pub use rescan::{KeySearch, Rescan, Wanted};
pub use routine::{Fold, ProcedureCall, RoutineCall};
pub use security::{CheckedRow, PolicyCheck};
pub use shape::{FieldType, Firmness, MySqlField, Shape};
pub use slots::{Slot, SlotSet};

/// A column of a result.
#[derive(Clone, Debug)]
pub struct OutputColumn {
    /// Its name. Names may repeat.
    pub name: String,
    /// Its type.
    pub ty: Type,
    /// Its length or precision, if it is a table's column or a cast.
    pub modifier: Modifier,
    /// Set if it only repeats a column of a table, a view or a sequence.
    pub base: Option<BaseColumn>,
    /// Set in MySQL's dialect if it only repeats a column of the FROM clause.
    pub origin: Option<Arc<ColumnOrigin>>,
    pub shape: Shape,
}

/// A column of a relation, as `pg_attribute` identifies it.
#[derive(Clone, Copy, Default, Debug)]
pub struct BaseColumn {
    /// The relation's OID.
    pub relation: u32,
    /// Its number among the relation's columns, from 1.
    pub number: u16,
    /// Whether it is known to have no null in this result. Only MySQL's dialect sets it.
    pub is_not_null: bool,
    /// The position of its origin among those that the binder has noted.
    pub origin: Option<usize>,
}

/// The names that tell a MySQL client where a column of a result comes from.
#[derive(Debug, Default)]
pub struct ColumnOrigin {
    /// The database of the table or view. It is empty if a subquery computes the column.
    pub database: Arc<str>,
    /// The name of that table or view, or empty.
    pub table: Arc<str>,
    /// The name that the FROM clause gives it.
    pub alias: Arc<str>,
    /// The column's name in the FROM clause.
    pub column: String,
    /// Set if it comes from a table, directly or through views and subqueries.
    pub declared: Option<aurora_sql_catalog::mysql::DeclaredField>,
}

impl OutputColumn {
    pub fn text(name: &str) -> OutputColumn {
        OutputColumn {
            name: name.to_owned(),
            ty: Type::Text,
            modifier: Modifier::None,
            base: None,
            origin: None,
            shape: Shape::default(),
        }
    }
}

/// An operator tree, and the slots that hold the columns of each row.
#[derive(Clone, Debug, PartialEq)]
pub struct Query {
    pub plan: Plan,
    pub slots: Vec<Slot>,
}

impl Query {
    pub fn new(plan: Plan, slots: Vec<Slot>) -> Query {
        Query { plan, slots }
    }
}

#[derive(Clone, Debug)]
#[expect(
    clippy::large_enum_variant,
    reason = "a statement has one, and most are queries"
)]
pub enum Action {
    Query(Query),
    Change(Box<Change>),
}

/// What a client that prepares a statement is told about the parameters whose types it has not declared.
#[derive(Clone, Debug, Default)]
pub struct Inferred {
    /// The parameters that are described with another type than their values have: a domain, or one like `regclass`.
    pub described: Vec<(usize, Type)>,
    /// The error, if a parameter has got two types or none.
    pub fault: Option<(SqlState, String)>,
}

/// A query or a data change. It is immutable, so sessions share it.
#[derive(Clone, Debug)]
pub struct Statement {
    pub action: Action,
    /// The columns of the result; `None` for a change without RETURNING.
    pub columns: Option<Vec<OutputColumn>>,
    pub parameters: Vec<Type>,
    pub inferred: Inferred,
    /// The name of each slot, for EXPLAIN.
    pub slot_names: Vec<String>,
    /// The queries that [`Plan::Shared`] reads. They are not correlated, and each runs at most once.
    pub shared: Vec<Query>,
    /// The data changes within WITH. Each takes the place of the shared query with its index, and runs exactly once.
    pub changes: BTreeMap<usize, Change>,
    /// The definitions that the plan rests on.
    pub tables: Vec<Arc<SqlTable>>,
    /// The trees of the partitioned tables that it names.
    pub partitions: Vec<Arc<PartitionTree>>,
    /// Other names of tables whose meaning it rests on, each with its definition or none.
    pub assumed: Vec<(String, Option<Arc<Table>>)>,
    /// Whether it changes or locks rows.
    pub writes: bool,
    /// Whether it calls MySQL's `LAST_INSERT_ID`.
    pub uses_insert_id: bool,
    /// Whether it is a query that computes the values for another statement of MySQL, such as `SET`, `IF` or `CALL`.
    pub is_expression: bool,
    /// Whether an invalid value gives a warning in place of an error: see [`aurora_datum::Context::warn`].
    pub forgives: bool,
    pub needs: Needs,
    /// Set for a `CALL`, whose query only computes the arguments.
    pub procedure: Option<Arc<ProcedureCall>>,
}

impl Drop for Statement {
    fn drop(&mut self) {
        if self.needs.large_stack {
            // The compiler's code for dropping a tree is recursive.
            aurora_sql_syntax::with_large_stack(|| {
                self.action = Action::Query(Query::new(Plan::one_row(), Vec::new()));
                self.shared.clear();
                self.changes.clear();
            });
        }
    }
}

impl Statement {
    /// Whether it calls a routine that may write, and must then run to its end in a transaction that can.
    #[inline]
    pub fn calls_volatile_routine(&self) -> bool {
        self.needs.routines == Some(aurora_datum::Volatility::Volatile)
    }

    /// The locks that a query takes for each row of its result, unless a table has partitions.
    pub fn final_locks(&self) -> &[RowLock] {
        let Action::Query(query) = &self.action else {
            return &[];
        };
        let mut plan = &query.plan;
        loop {
            plan = match plan {
                Plan::Limit { input, .. } | Plan::Compute { input, .. } => input,
                Plan::Lock { locks, .. }
                    if locks.iter().all(|lock| !lock.table.table().is_partitioned) =>
                {
                    return locks;
                }
                _ => return &[],
            };
        }
    }
}
