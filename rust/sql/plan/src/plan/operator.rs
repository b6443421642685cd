//! Operators. The binder leaves the fields that say how to run one at their defaults, and the optimizer sets them.

use std::sync::Arc;

use aurora_datum::{Function, Volatility};
use aurora_engine::{LockMode, LockWaitPolicy};
use aurora_sql_catalog::{HostTable, SqlTable};
use aurora_sql_syntax::recurse;

use crate::plan::{Access, Expr, Query, Rescan, Slot, SlotSet};

#[derive(Clone, Debug, PartialEq)]
pub enum Plan {
    Scan(Box<Scan>),
    Host(Box<HostScan>),
    /// Rows of expressions. A query without FROM has one row without columns.
    Values {
        rows: Vec<Vec<Expr>>,
        slots: Vec<Slot>,
    },
    /// Set-returning functions side by side. One that ends early gives nulls. `ordinality` counts from 1.
    Functions {
        calls: Vec<SetCall>,
        ordinality: Option<Slot>,
    },
    /// The rows of one of the statement's shared queries.
    Shared {
        index: usize,
        slots: Vec<Slot>,
    },
    /// The rows of `input`, within which `WithScan`s read a WITH query that depends on an outer row. Each run computes
    /// `query` at most once, and writes its own number to the slot `id`.
    With {
        id: Slot,
        query: Box<Query>,
        input: Box<Plan>,
    },
    /// The rows of the query of the `With` with this id. `run` reads that slot, so the operators above count as correlated,
    /// and keep no rows from one run to the next.
    WithScan {
        id: Slot,
        run: Expr,
        slots: Vec<Slot>,
    },
    Filter {
        input: Box<Plan>,
        conditions: Vec<Expr>,
    },
    /// Adds columns to each row.
    Compute {
        input: Box<Plan>,
        columns: Vec<(Slot, Expr)>,
    },
    Join(Box<Join>),
    Aggregate(Box<Aggregate>),
    Window(Box<Window>),
    /// `keep` lists the input's slots that later operators read. Only the first `first` rows are read, if it is set.
    /// The input is already in the order of the first `presorted` keys.
    Sort {
        input: Box<Plan>,
        keys: Vec<SortKey>,
        keep: Vec<Slot>,
        first: Option<Expr>,
        presorted: usize,
        /// If it is not zero, the reader wants only the first of the rows that are equal in so many keys.
        distinct: usize,
    },
    /// The first row with each value of the keys, in the input's order.
    Distinct {
        input: Box<Plan>,
        keys: Vec<Slot>,
    },
    /// Null counts are absent ones. Rows that equal the last in the slots `ties` are kept too, if there are such slots.
    Limit {
        input: Box<Plan>,
        offset: Option<Expr>,
        count: Option<Expr>,
        ties: Vec<Slot>,
        /// Whether it reads its whole input, and counts the rows for MySQL's `FOUND_ROWS()`.
        counts_all: bool,
    },
    /// A union has any number of inputs; the others have two. Only a union keeps its duplicates without `all`: a
    /// `Distinct` above it removes them. A union with an `order` merges inputs that have that order.
    Set {
        kind: SetKind,
        all: bool,
        inputs: Vec<Query>,
        slots: Vec<Slot>,
        order: Vec<SortKey>,
    },
    /// The rows of `first`, then those of `step` on the rows of the round before, until there are none.
    Recursive {
        id: usize,
        first: Box<Query>,
        step: Box<Query>,
        all: bool,
        /// The positions of the columns that are duplicates by a collation of MySQL, each with its order.
        collated: Vec<(usize, aurora_scan::collation::Order)>,
        slots: Vec<Slot>,
    },
    /// The rows of the last round of the `Recursive` with this id.
    WorkTable {
        id: usize,
        slots: Vec<Slot>,
    },
    /// FOR UPDATE. `recheck` is tested again on a row that changed before it was locked, after `outer_joins`.
    Lock {
        input: Box<Plan>,
        locks: Vec<RowLock>,
        outer_joins: Vec<OuterMatch>,
        recheck: Vec<Expr>,
    },
}

/// A left join below FOR UPDATE. If a changed row no longer meets the conditions, the right side becomes null.
#[derive(Clone, Debug, PartialEq)]
pub struct OuterMatch {
    pub conditions: Vec<Expr>,
    pub right: Vec<Slot>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Scan {
    pub table: Arc<SqlTable>,
    pub alias: String,
    /// The positions of the columns that are read, and their slots.
    pub columns: Vec<(usize, Slot)>,
    /// The slots among those that only its own conditions read. A scan need not write them.
    pub tested_only: Vec<Slot>,
    /// All conditions, also those that `access` stands for: it only has to cover the rows that pass.
    pub conditions: Vec<Expr>,
    /// For a partition: a condition without columns. A run in which it does not hold has no rows.
    pub gate: Option<Expr>,
    /// The names in MySQL's `FORCE INDEX`.
    pub forced_indexes: Vec<String>,
    pub access: Access,
    /// The expected number of rows that `access` covers, or 0 if that has not been estimated.
    pub rows_read: f64,
    /// The rows that it is expected to read before a limit ends it. A scan in batches would then waste work.
    pub reads_first: Option<usize>,
    /// The expected number of rows that pass, in one run.
    pub rows: f64,
    /// Set if it compares a column with an outer row, and no index serves that.
    pub rescan: Option<Box<Rescan>>,
}

impl Scan {
    /// The position of the column that a slot holds.
    pub fn position_of(&self, slot: Slot) -> Option<usize> {
        let (position, _) = self.columns.iter().find(|(_, own)| *own == slot)?;
        Some(*position)
    }
}

/// All rows of a table of the embedding program.
#[derive(Clone, Debug, PartialEq)]
pub struct HostScan {
    pub table: Arc<HostTable>,
    pub alias: String,
    /// The positions of the columns that are read, and their slots.
    pub columns: Vec<(usize, Slot)>,
}

impl HostScan {
    /// The expected number of its rows. A stream of unknown length counts as large, so that a join does not keep it.
    pub fn rows(&self) -> f64 {
        const UNKNOWN_ROWS: usize = 1_000_000;
        self.table.rows.unwrap_or(UNKNOWN_ROWS) as f64
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct SetCall {
    /// A set-returning function, or a scalar one, which gives one row.
    pub function: &'static Function,
    pub arguments: Vec<Expr>,
    pub slots: Vec<Slot>,
    /// Set for a relation of the catalog that may leave out the rows that fail a test. The only argument is the value.
    pub lookup: Option<Lookup>,
}

impl SetCall {
    pub fn new(function: &'static Function, arguments: Vec<Expr>, slots: Vec<Slot>) -> SetCall {
        SetCall {
            function,
            arguments,
            slots,
            lookup: None,
        }
    }
}

/// A test of one column of a relation of the catalog.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lookup {
    pub column: usize,
    pub test: LookupTest,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LookupTest {
    Equal,
    /// The value is an array.
    Any,
    Like,
    Regex,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinKind {
    Inner,
    Left,
    Full,
    /// The left rows that have a match, once each.
    Semi,
    /// The left rows that have none.
    Anti,
}

/// With keys, or if it is a full join, a hash join: it reads `right` once and keeps its rows. Otherwise a nested loop:
/// it runs `right` again for each left row, whose slots `right` may read. Both keep the order of the left rows.
#[derive(Clone, Debug, PartialEq)]
pub struct Join {
    pub kind: JoinKind,
    pub left: Plan,
    pub right: Plan,
    /// Pairs of a left and a right expression that must be equal and not null.
    pub keys: Vec<(Expr, Expr)>,
    pub conditions: Vec<Expr>,
    /// The slots of `right` that the conditions or later operators read.
    pub keep: Vec<Slot>,
    pub filters: JoinFilters,
    /// Whether it must stay a nested loop over its left rows, as when it adds those of set-returning functions to sorted rows.
    pub is_fixed: bool,
    /// The expected number of its rows, in one run.
    pub rows: f64,
}

/// How the keys of one side of a hash join filter the scans of the other.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct JoinFilters {
    /// Whether the left side is read first and filters the right one.
    pub from_left: bool,
    /// For each key, the most distinct values with which a filter still removes enough rows.
    pub keys_max: Vec<usize>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Aggregate {
    pub input: Plan,
    pub keys: Vec<(Slot, Expr)>,
    /// The grouping sets, as positions in `keys`. A plain GROUP BY has one with all keys. An empty set gives a row even
    /// without input. Keys outside of a set are null in its rows.
    pub sets: Vec<Vec<usize>>,
    pub calls: Vec<AggregateCall>,
    /// GROUPING(): a bit for each listed key, the last the lowest, that is set if the key is not in the row's set.
    pub groupings: Vec<(Slot, Vec<usize>)>,
    /// The positions of the keys by which the input is ordered. A change in one of them ends the groups so far.
    pub presorted: Vec<usize>,
    /// The expected number of groups, in one run.
    pub rows: f64,
}

#[derive(Clone, Debug, PartialEq)]
pub struct AggregateCall {
    pub slot: Slot,
    pub function: &'static Function,
    pub arguments: Vec<Expr>,
    pub distinct: bool,
    pub filter: Option<Expr>,
    pub order: Vec<SortKey>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct SortKey {
    pub value: Expr,
    pub descending: bool,
    pub nulls_first: bool,
}

impl SortKey {
    /// Nulls come last.
    pub fn ascending(value: Expr) -> SortKey {
        SortKey {
            value,
            descending: false,
            nulls_first: false,
        }
    }

    pub fn ascending_from_null(value: Expr) -> SortKey {
        SortKey {
            nulls_first: true,
            ..SortKey::ascending(value)
        }
    }

    /// What follows a key in SQL text.
    pub fn order_words(descending: bool, nulls_first: bool) -> &'static str {
        match (descending, nulls_first) {
            (false, false) => "",
            (false, true) => " NULLS FIRST",
            (true, true) => " DESC",
            (true, false) => " DESC NULLS LAST",
        }
    }
}

/// Sorts its input by partition and order, and adds columns to each row.
#[derive(Clone, Debug, PartialEq)]
pub struct Window {
    pub input: Plan,
    pub partition: Vec<Expr>,
    pub order: Vec<SortKey>,
    pub calls: Vec<WindowCall>,
    /// The number of the partition's and the order's keys by which the input is ordered already.
    pub presorted: usize,
    /// The input's slots that the calls or later operators read.
    pub keep: Vec<Slot>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct WindowCall {
    pub slot: Slot,
    pub function: WindowFunction,
    /// `Lag` and `Lead` always have three: the value, the offset and the default.
    pub arguments: Vec<Expr>,
    pub filter: Option<Expr>,
    pub frame: Frame,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum WindowFunction {
    RowNumber,
    Rank,
    DenseRank,
    PercentRank,
    CumeDist,
    Ntile,
    Lag,
    Lead,
    FirstValue,
    LastValue,
    NthValue,
    Aggregate(&'static Function),
}

#[derive(Clone, Debug, PartialEq)]
pub struct Frame {
    pub unit: FrameUnit,
    pub start: FrameBound,
    pub end: FrameBound,
    pub exclusion: FrameExclusion,
}

/// The rows that EXCLUDE takes out of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameExclusion {
    NoOthers,
    CurrentRow,
    /// The current row and its peers.
    Group,
    /// Only its peers.
    Ties,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameUnit {
    Rows,
    Range,
    Groups,
}

#[derive(Clone, Debug, PartialEq)]
#[allow(clippy::large_enum_variant, reason = "a window has only two bounds")]
pub enum FrameBound {
    /// The start or the end of the partition.
    Unbounded,
    CurrentRow,
    /// `offset` must not be null or negative. For RANGE, `edge` is the current row's sort value moved by the offset; it
    /// compares with sort values without a cast.
    Offset {
        offset: Expr,
        preceding: bool,
        edge: Option<Expr>,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SetKind {
    Union,
    Intersect,
    Except,
}

/// A table whose rows FOR UPDATE locks.
#[derive(Clone, Debug, PartialEq)]
pub struct RowLock {
    pub table: Arc<SqlTable>,
    /// The slot of each of its columns.
    pub slots: Vec<Slot>,
    pub mode: LockMode,
    pub waiting: LockWaitPolicy,
}

/// Defines the traversal of an operator's inputs and expressions, by shared or by mutable reference.
macro_rules! traversal {
    ($inputs:ident, $exprs:ident, $iter:ident $(, $mutable:tt)?) => {
        /// The operators directly below this one.
        pub fn $inputs(&$($mutable)? self) -> Vec<&$($mutable)? Plan> {
            match self {
                Plan::Scan(_) | Plan::Host(_) | Plan::Values { .. } | Plan::Functions { .. } | Plan::Shared { .. } | Plan::WithScan { .. } | Plan::WorkTable { .. } => Vec::new(),
                Plan::With { query, input, .. } => vec![&$($mutable)? query.plan, input],
                Plan::Filter { input, .. }
                | Plan::Compute { input, .. }
                | Plan::Sort { input, .. }
                | Plan::Distinct { input, .. }
                | Plan::Limit { input, .. }
                | Plan::Lock { input, .. } => vec![input],
                Plan::Join(join) => vec![&$($mutable)? join.left, &$($mutable)? join.right],
                Plan::Aggregate(aggregate) => vec![&$($mutable)? aggregate.input],
                Plan::Window(window) => vec![&$($mutable)? window.input],
                Plan::Set { inputs, .. } => inputs.$iter().map(|query| &$($mutable)? query.plan).collect(),
                Plan::Recursive { first, step, .. } => vec![&$($mutable)? first.plan, &$($mutable)? step.plan],
            }
        }

        /// The expressions of this operator alone.
        pub fn $exprs(&$($mutable)? self) -> Vec<&$($mutable)? Expr> {
            let mut all = Vec::new();
            match self {
                Plan::Host(_) | Plan::Shared { .. } | Plan::WorkTable { .. } | Plan::Distinct { .. } | Plan::Recursive { .. } | Plan::With { .. } => {}
                Plan::WithScan { run, .. } => all.push(run),
                Plan::Set { order, .. } => all.extend(order.$iter().map(|key| &$($mutable)? key.value)),
                Plan::Scan(scan) => {
                    all.extend(scan.conditions.$iter().chain(scan.gate.$iter()));
                    all.extend(scan.access.$exprs());
                }
                Plan::Values { rows, .. } => all.extend(rows.$iter().flatten()),
                Plan::Functions { calls, .. } => all.extend(calls.$iter().flat_map(|call| call.arguments.$iter())),
                Plan::Filter { conditions, .. } => all.extend(conditions),
                Plan::Lock { outer_joins, recheck, .. } => {
                    all.extend(outer_joins.$iter().flat_map(|join| join.conditions.$iter()));
                    all.extend(recheck);
                }
                Plan::Compute { columns, .. } => all.extend(columns.$iter().map(|(_, value)| value)),
                Plan::Sort { keys, first, .. } => all.extend(keys.$iter().map(|key| &$($mutable)? key.value).chain(first)),
                Plan::Limit { offset, count, .. } => all.extend(offset.$iter().chain(count)),
                Plan::Join(join) => {
                    all.extend(join.keys.$iter().flat_map(|(left, right)| [left, right]));
                    all.extend(join.conditions.$iter());
                }
                Plan::Aggregate(aggregate) => {
                    all.extend(aggregate.keys.$iter().map(|(_, value)| value));
                    for call in aggregate.calls.$iter() {
                        all.extend(call.arguments.$iter().chain(call.filter.$iter()));
                        all.extend(call.order.$iter().map(|key| &$($mutable)? key.value));
                    }
                }
                Plan::Window(window) => {
                    all.extend(window.partition.$iter());
                    all.extend(window.order.$iter().map(|key| &$($mutable)? key.value));
                    for call in window.calls.$iter() {
                        all.extend(call.arguments.$iter().chain(call.filter.$iter()));
                        for bound in [&$($mutable)? call.frame.start, &$($mutable)? call.frame.end] {
                            if let FrameBound::Offset { offset, edge, .. } = bound {
                                all.push(offset);
                                all.extend(edge);
                            }
                        }
                    }
                }
            }
            all
        }
    };
}

impl Plan {
    traversal!(inputs, exprs, iter);
    traversal!(inputs_mut, exprs_mut, iter_mut, mut);

    /// One row without columns.
    pub fn one_row() -> Plan {
        Plan::Values {
            rows: vec![Vec::new()],
            slots: Vec::new(),
        }
    }

    pub fn functions(calls: Vec<SetCall>) -> Plan {
        Plan::Functions {
            calls,
            ordinality: None,
        }
    }

    pub fn filtered(self, conditions: Vec<Expr>) -> Plan {
        match conditions.is_empty() {
            true => self,
            false => Plan::Filter {
                input: Box::new(self),
                conditions,
            },
        }
    }

    pub fn computing(self, columns: Vec<(Slot, Expr)>) -> Plan {
        match columns.is_empty() {
            true => self,
            false => Plan::Compute {
                input: Box::new(self),
                columns,
            },
        }
    }

    pub fn sorted(self, keys: Vec<SortKey>) -> Plan {
        match keys.is_empty() {
            true => self,
            false => Plan::Sort {
                input: Box::new(self),
                keys,
                keep: Vec::new(),
                first: None,
                presorted: 0,
                distinct: 0,
            },
        }
    }

    pub fn limited(self, count: Expr) -> Plan {
        Plan::Limit {
            input: Box::new(self),
            offset: None,
            count: Some(count),
            ties: Vec::new(),
            counts_all: false,
        }
    }

    /// The conditions of WHERE and of inner joins, which every row of an unoptimized FROM clause meets.
    pub fn row_conditions(&self) -> Vec<Expr> {
        match self {
            Plan::Filter { input, conditions } => {
                [input.row_conditions(), conditions.clone()].concat()
            }
            Plan::Join(join) if join.kind == JoinKind::Inner => [
                join.left.row_conditions(),
                join.right.row_conditions(),
                join.conditions.clone(),
            ]
            .concat(),
            Plan::Join(join) if join.kind == JoinKind::Left => join.left.row_conditions(),
            _ => Vec::new(),
        }
    }

    /// The left joins of an unoptimized FROM clause that are on no nullable side, innermost first.
    pub fn outer_matches(&self) -> Vec<OuterMatch> {
        match self {
            Plan::Filter { input, .. } => input.outer_matches(),
            Plan::Join(join) if join.kind == JoinKind::Inner => {
                [join.left.outer_matches(), join.right.outer_matches()].concat()
            }
            Plan::Join(join) if join.kind == JoinKind::Left => {
                let mut all = join.left.outer_matches();
                all.push(OuterMatch {
                    conditions: join.conditions.clone(),
                    right: join.right.slots().into_iter().collect(),
                });
                all
            }
            _ => Vec::new(),
        }
    }

    /// Visits the expressions of this operator and of all below it.
    pub fn each_expr_mut(&mut self, visit: &mut dyn FnMut(&mut Expr)) {
        self.exprs_mut().into_iter().for_each(&mut *visit);
        for input in self.inputs_mut() {
            recurse(|| input.each_expr_mut(visit));
        }
    }

    /// A nested loop.
    pub fn joined(self, kind: JoinKind, right: Plan, conditions: Vec<Expr>) -> Plan {
        Plan::Join(Box::new(Join {
            kind,
            left: self,
            right,
            keys: Vec::new(),
            conditions,
            keep: Vec::new(),
            filters: JoinFilters::default(),
            is_fixed: false,
            rows: 0.0,
        }))
    }

    /// Visits this operator and all below it, but not those of subqueries.
    pub fn walk<'p>(&'p self, visit: &mut dyn FnMut(&'p Plan)) {
        visit(self);
        for input in self.inputs() {
            recurse(|| input.walk(visit));
        }
    }

    /// Whether a column of a table can come out as null although its rows have none.
    pub fn may_add_nulls(&self) -> bool {
        let mut found = false;
        self.walk(&mut |plan| {
            found |= match plan {
                Plan::Join(join) => join.kind != JoinKind::Inner,
                Plan::Aggregate(_) => true,
                other => other.inputs().into_iter().nth(1).is_some(),
            };
        });
        found
    }

    /// Whether the test holds for any expression in the tree.
    pub fn contains(&self, test: &dyn Fn(&Expr) -> bool) -> bool {
        let mut found = false;
        self.walk(&mut |plan| found = found || plan.exprs().iter().any(|expr| expr.contains(test)));
        found
    }

    /// Whether the test holds for any operator in the tree, those of subqueries included.
    pub fn has_operator(&self, test: &dyn Fn(&Plan) -> bool) -> bool {
        let mut found = false;
        self.walk(&mut |plan| {
            found = found || test(plan) || plan.exprs().iter().any(|expr| expr.has_operator(test))
        });
        found
    }

    /// Whether two runs with the same outer slots may give different rows.
    pub fn is_volatile(&self) -> bool {
        let mut found = self.contains(&|expr| expr.own_volatility() == Volatility::Volatile);
        self.walk(&mut |plan| {
            if let Plan::Functions { calls, .. } = plan {
                found |= calls
                    .iter()
                    .any(|call| call.function.volatility == Volatility::Volatile);
            }
        });
        found
    }

    /// The slots that this operator alone writes.
    pub fn own_slots(&self) -> Vec<Slot> {
        match self {
            Plan::Scan(scan) => scan.columns.iter().map(|(_, slot)| *slot).collect(),
            Plan::Host(scan) => scan.columns.iter().map(|(_, slot)| *slot).collect(),
            Plan::With { id, .. } => vec![*id],
            Plan::Values { slots, .. }
            | Plan::WithScan { slots, .. }
            | Plan::Shared { slots, .. }
            | Plan::Set { slots, .. }
            | Plan::Recursive { slots, .. }
            | Plan::WorkTable { slots, .. } => slots.clone(),
            Plan::Functions { calls, ordinality } => calls
                .iter()
                .flat_map(|call| &call.slots)
                .chain(ordinality)
                .copied()
                .collect(),
            Plan::Compute { columns, .. } => columns.iter().map(|(slot, _)| *slot).collect(),
            Plan::Aggregate(aggregate) => {
                let keys = aggregate.keys.iter().map(|(slot, _)| *slot);
                let calls = aggregate.calls.iter().map(|call| call.slot);
                keys.chain(calls)
                    .chain(aggregate.groupings.iter().map(|(slot, _)| *slot))
                    .collect()
            }
            Plan::Window(window) => window.calls.iter().map(|call| call.slot).collect(),
            Plan::Filter { .. }
            | Plan::Join(_)
            | Plan::Sort { .. }
            | Plan::Distinct { .. }
            | Plan::Limit { .. }
            | Plan::Lock { .. } => Vec::new(),
        }
    }

    /// The slots that the tree writes.
    pub fn slots(&self) -> SlotSet {
        let mut slots = SlotSet::new();
        self.walk(&mut |plan| slots.extend(plan.own_slots()));
        slots
    }

    /// The slots that the tree reads from outside of itself.
    pub fn outer_slots(&self) -> SlotSet {
        let mut read = SlotSet::new();
        self.walk(&mut |plan| {
            plan.exprs()
                .iter()
                .for_each(|expr| expr.add_slots(&mut read))
        });
        &read - &self.slots()
    }

    /// Whether it reads the work table of a recursion outside of itself. Its rows then differ from round to round.
    pub fn reads_work_table(&self) -> bool {
        let (mut read, mut own) = (Vec::new(), Vec::new());
        self.walk(&mut |plan| match plan {
            Plan::WorkTable { id, .. } => read.push(*id),
            Plan::Recursive { id, .. } => own.push(*id),
            _ => {}
        });
        read.iter().any(|id| !own.contains(id))
    }
}
