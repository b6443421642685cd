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
    /// Set if RETURNING may read `old`, `new` or `merge_action()`.
    pub images: Option<Box<RowImages>>,
    pub in_turn: Option<InTurn>,
    /// The conditions that CHECK OPTION puts on each new row, with the names of their views. That of MySQL's
    /// `PARTITION (...)` has no name.
    pub view_checks: Vec<(String, Expr)>,
    pub policy_checks: Vec<PolicyCheck>,
    /// See [`Change::has_subquery`].
    pub known_subquery: OnceLock<bool>,
}

/// The slots in which RETURNING finds what has happened to a row.
#[derive(Clone, Debug)]
pub struct RowImages {
    /// It holds `INSERT`, `UPDATE` or `DELETE`.
    pub action: Slot,
    /// Computed while the target's slots hold the old row. They are null after an insert.
    pub old: Vec<(Slot, Expr)>,
    /// The same for the new row. They are null after a delete.
    pub new: Vec<(Slot, Expr)>,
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
    Merge(Box<Merge>),
}

/// The target's slots are null in a row of the join that has no target row.
#[derive(Clone, Debug)]
pub struct Merge {
    pub arms: Vec<MergeArm>,
    /// The join's condition.
    pub on: Expr,
    /// What a view and the policies ask of a target row.
    pub recheck: Vec<Expr>,
    /// Set if the join keeps the target rows without a match. It is true in its other rows.
    pub has_source: Option<Expr>,
}

/// The sides that a row of MERGE's join has.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MergeCase {
    Matched,
    /// NOT MATCHED BY TARGET.
    OnlySource,
    /// NOT MATCHED BY SOURCE.
    OnlyTarget,
}

/// A WHEN clause of MERGE.
#[derive(Clone, Debug)]
pub struct MergeArm {
    pub case: MergeCase,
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
            if let Some(images) = &$($mutable)? self.images {
                let RowImages { old, new, action: _ } = &$($mutable)? **images;
                all.extend(old.$iter().chain(new).map(|(_, value)| value));
            }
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
                    ChangeKind::Merge(merge) => {
                        let Merge { arms, on, recheck, has_source } = &$($mutable)? **merge;
                        all.extend(recheck.$iter().chain([on]).chain(has_source));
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
            ChangeKind::Merge(_) => "MERGE",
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
    /// The conditions on its target rows; `None` for an insert, which has none.
    pub fn recheck_mut(&mut self) -> Option<&mut Vec<Expr>> {
        match self {
            ChangeKind::Insert { .. } => None,
            ChangeKind::Update { recheck, .. } | ChangeKind::Delete { recheck } => Some(recheck),
            ChangeKind::Merge(merge) => Some(&mut merge.recheck),
        }
    }

    /// The inserts, updates and deletes that it consists of.
    pub fn actions(&self) -> Vec<&ChangeKind> {
        match self {
            ChangeKind::Merge(merge) => merge.arms.iter().flat_map(|arm| &arm.action).collect(),
            _ => vec![self],
        }
    }
}
