//! INSERT, UPDATE, DELETE and MERGE.

use std::sync::{Arc, OnceLock};

use aurora_engine::Index;
use aurora_sql_catalog::SqlTable;

use crate::plan::{Expr, PartitionTree, PolicyCheck, Query, Slot};

#[derive(Clone, Debug)]
pub struct Change {
    pub target: Target,
    /// Its slots are all that the expressions below read of it.
    pub source: Query,
    pub kind: ChangeKind,
    /// Computed with the target's slots holding the new row, or the deleted one.
    pub returning: Vec<Expr>,
    pub in_turn: Option<InTurn>,
    /// The conditions that CHECK OPTION puts on each new row, with the names of their views. That of MySQL's
    /// `PARTITION (...)` has no name.
    pub view_checks: Vec<(String, Expr)>,
    pub policy_checks: Vec<PolicyCheck>,
    /// See [`Change::has_subquery`].
    pub known_subquery: OnceLock<bool>,
}

/// Makes a change work as MySQL's do. An assignment sees those before it, constraints are checked after each row, a row
/// that keeps its values is not written, and null or 0 asks for the next number of the auto-increment column.
#[derive(Clone, Debug, Default)]
pub struct InTurn {
    /// Whether a row that violates a constraint is skipped, with a warning.
    pub skips_violations: bool,
    /// The further tables of an update or a delete.
    pub others: Vec<(Target, ChangeKind)>,
    /// Set if the statement has expressions that can see its earlier rows. Its assignments then wait for their row too.
    pub late: Option<LateWork>,
}

/// What was taken out of a source, to be computed just before each row is written.
#[derive(Clone, Debug, Default)]
pub struct LateWork {
    pub conditions: Vec<Expr>,
    /// The most rows that may pass them.
    pub limit: Option<Expr>,
    pub columns: Vec<(Slot, Expr)>,
    /// Whether a join of the source has such an expression too, so that each row is written before the next is read.
    pub is_in_step: bool,
}

#[derive(Clone, Debug)]
pub struct Target {
    pub table: Arc<SqlTable>,
    /// The slot of each of its columns.
    pub slots: Vec<Slot>,
    /// Set if it is partitioned.
    pub routes: Option<Routes>,
}

#[derive(Clone, Debug)]
pub struct Routes {
    pub tree: Arc<PartitionTree>,
    /// For each leaf, the target's slots in the order of that leaf's columns.
    pub slots: Vec<Vec<Slot>>,
}

/// The source of an update or a delete has the target's key among its slots. The row is locked and read again into the
/// target's slots, and is skipped unless `recheck` still holds. A row that the source gives twice is changed once.
#[derive(Clone, Debug)]
pub enum ChangeKind {
    /// One value for each column. `None` asks for the next number of the auto-increment column.
    Insert {
        values: Vec<Option<Expr>>,
        on_conflict: Option<OnConflict>,
    },
    /// Column positions and their new values.
    Update {
        assignments: Vec<(usize, Expr)>,
        recheck: Vec<Expr>,
    },
    Delete {
        recheck: Vec<Expr>,
    },
    /// The target's slots are null in a row of the source that has no match. `recheck` is the join's condition.
    Merge {
        arms: Vec<MergeArm>,
        recheck: Vec<Expr>,
    },
}

/// A WHEN clause of MERGE.
#[derive(Clone, Debug)]
pub struct MergeArm {
    pub is_matched: bool,
    pub condition: Option<Expr>,
    /// `None` for DO NOTHING.
    pub action: Option<ChangeKind>,
}

#[derive(Clone, Debug)]
pub struct OnConflict {
    pub keys: Vec<UniqueKey>,
    /// The same for each leaf of a partitioned table.
    pub leaf_keys: Vec<Vec<UniqueKey>>,
    pub action: ConflictAction,
}

#[derive(Clone, Debug)]
pub enum UniqueKey {
    Primary,
    Index(Arc<Index>),
}

#[derive(Clone, Debug)]
pub enum ConflictAction {
    Nothing,
    /// Deletes the rows that are in the way.
    Replace,
    /// The target's slots hold the existing row, and `excluded` the one that was to be inserted.
    Update {
        excluded: Vec<Slot>,
        assignments: Vec<(usize, Expr)>,
        condition: Option<Expr>,
    },
}

/// Defines the traversal of a change's expressions, by shared or by mutable reference.
macro_rules! traversal {
    ($exprs:ident, $iter:ident $(, $mutable:tt)?) => {
        /// Its expressions, apart from those of the source.
        pub fn $exprs(&$($mutable)? self) -> Vec<&$($mutable)? Expr> {
            let mut all: Vec<_> = self.returning.$iter().collect();
            all.extend(self.view_checks.$iter().map(|(_, condition)| condition));
            all.extend(self.policy_checks.$iter().map(|PolicyCheck { holds, .. }| holds));
            let mut kinds = Vec::new();
            if let Some(InTurn { others, late, .. }) = &$($mutable)? self.in_turn {
                kinds.extend(others.$iter().map(|(_, kind)| kind));
                if let Some(LateWork { conditions, limit, columns, is_in_step: _ }) = late {
                    all.extend(conditions.$iter().chain(limit));
                    all.extend(columns.$iter().map(|(_, value)| value));
                }
            }
            kinds.push(&$($mutable)? self.kind);
            while let Some(kind) = kinds.pop() {
                match kind {
                    ChangeKind::Insert { values, on_conflict } => {
                        all.extend(values.$iter().flatten());
                        if let Some(OnConflict { action, .. }) = on_conflict
                            && let ConflictAction::Update { assignments, condition, .. } = action
                        {
                            all.extend(assignments.$iter().map(|(_, value)| value).chain(condition));
                        }
                    }
                    ChangeKind::Update { assignments, recheck } => {
                        all.extend(assignments.$iter().map(|(_, value)| value).chain(recheck));
                    }
                    ChangeKind::Delete { recheck } => all.extend(recheck),
                    ChangeKind::Merge { arms, recheck } => {
                        all.extend(recheck);
                        for MergeArm { condition, action, .. } in arms {
                            all.extend(condition);
                            kinds.extend(action);
                        }
                    }
                }
            }
            all
        }
    };
}

impl ChangeKind {
    /// The first word of its statement.
    pub fn verb(&self) -> &'static str {
        match self {
            ChangeKind::Insert { .. } => "INSERT",
            ChangeKind::Update { .. } => "UPDATE",
            ChangeKind::Delete { .. } => "DELETE",
            ChangeKind::Merge { .. } => "MERGE",
        }
    }
}

impl Change {
    traversal!(exprs, iter);
    traversal!(exprs_mut, iter_mut, mut);

    /// Whether one of [`Change::exprs`] has a subquery. The answer is kept, so only a finished plan may be asked.
    #[inline]
    pub fn has_subquery(&self) -> bool {
        let find = || self.exprs().into_iter().any(Expr::has_subquery);
        *self.known_subquery.get_or_init(find)
    }

    /// Each table that it changes, and how.
    pub fn targets(&self) -> impl Iterator<Item = (&Target, &ChangeKind)> {
        let others = self.in_turn.iter().flat_map(|rules| &rules.others);
        std::iter::once((&self.target, &self.kind))
            .chain(others.map(|(target, kind)| (target, kind)))
    }
}

impl ChangeKind {
    /// The inserts, updates and deletes that it consists of.
    pub fn actions(&self) -> Vec<&ChangeKind> {
        match self {
            ChangeKind::Merge { arms, .. } => arms.iter().flat_map(|arm| &arm.action).collect(),
            _ => vec![self],
        }
    }
}
