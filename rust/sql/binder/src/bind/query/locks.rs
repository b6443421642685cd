//! FOR UPDATE and FOR SHARE.

use std::ops::Range;
use std::rc::Rc;

use aurora_datum::{Result, SqlState};
use aurora_engine::{LockMode, LockWaitPolicy};
use aurora_sql_catalog::Guarded;
use aurora_sql_plan::{Plan, RowLock};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::queries::lock_marker_and_table;
use aurora_sql_syntax::{Privileges, Securable, name_parts, refuse};
use sqlparser::ast;

use crate::bind::flat::Flat;
use crate::bind::from::Source;
use crate::bind::scope::Relation;
use crate::bind::{Binder, unsupported};

/// A view or a subquery in the FROM clause of a query that locks rows.
pub(crate) struct Derived {
    plan: Plan,
    /// The indexes of the privileges that reading it needs.
    needs: Range<usize>,
}

impl Derived {
    /// For a subquery that locks its rows itself.
    pub fn locked_within() -> Rc<Derived> {
        Rc::new(Derived {
            plan: Plan::one_row(),
            needs: 0..0,
        })
    }
}

/// Of several clauses for one table, the strongest counts.
fn strongest(clauses: &[&ast::LockClause], is_mysql: bool) -> (LockMode, LockWaitPolicy) {
    let has = |option| clauses.iter().any(|clause| clause.nonblock == Some(option));
    let strength = |clause: &&ast::LockClause| {
        let is_full = lock_marker_and_table(clause).0.is_none();
        (clause.lock_type == ast::LockType::Update, is_full)
    };
    let mode = match clauses.iter().map(strength).max().unwrap_or_default() {
        (true, _) if is_mysql => LockMode::Exclusive,
        (false, _) if is_mysql => LockMode::Share,
        (true, true) => LockMode::ForUpdate,
        (true, false) => LockMode::ForNoKeyUpdate,
        (false, true) => LockMode::ForShare,
        (false, false) => LockMode::KeyShare,
    };
    let waiting = match (has(ast::NonBlock::Nowait), has(ast::NonBlock::SkipLocked)) {
        (true, _) => LockWaitPolicy::NoWait,
        (_, true) => LockWaitPolicy::Skip,
        _ => LockWaitPolicy::Wait,
    };
    (mode, waiting)
}

/// Whether a relation is on the nullable side of an outer join that no condition has reduced.
fn is_nullable(relation: &Relation, from: &Plan) -> bool {
    relation.is_optional && {
        let nullable = from.nullable_slots();
        relation.columns.is_empty()
            || relation
                .columns
                .iter()
                .any(|of| nullable.contains(&of.slot))
    }
}

impl Binder<'_> {
    /// Hands the locking clauses of this level that apply to a view or a subquery down to its query.
    pub(crate) fn pass_locks(&mut self, shown: Option<&str>) {
        let is_own = |name: &ast::ObjectName| matches!(name_parts(name).as_deref(), Ok([only]) if Some(only.as_str()) == shown);
        self.passed_locks = self
            .level
            .locks
            .iter()
            .filter(|clause| {
                !self.is_mysql() && lock_marker_and_table(clause).1.as_ref().is_none_or(is_own)
            })
            .map(|clause| ast::LockClause {
                of: lock_marker_and_table(clause).0,
                ..clause.clone()
            })
            .collect();
    }

    /// A query with the clauses that were passed to it, if it must lock its rows before its own limit.
    pub(crate) fn with_own_locks(&mut self, query: &ast::Query) -> Option<ast::Query> {
        if self.passed_locks.is_empty()
            || query.limit_clause.is_none() && query.fetch.is_none() && query.locks.is_empty()
        {
            return None;
        }
        let mut locking = query.clone();
        locking.locks.append(&mut self.passed_locks);
        Some(locking)
    }

    /// Keeps what locking needs to know about an item of FROM, whose privileges begin at `first_need`.
    pub(crate) fn note_derived(&self, source: &mut Source, first_need: usize) {
        if let [relation] = &mut source.scope.relations[..]
            && !self.level.locks.is_empty()
            && relation.derived.is_none()
            && relation.table.is_none()
            && !matches!(
                source.plan,
                Plan::Host(_)
                    | Plan::Functions { .. }
                    | Plan::Shared { .. }
                    | Plan::WithScan { .. }
            )
        {
            let (plan, needs) = (source.plan.clone(), first_need..self.needs.privileges.len());
            relation.derived = Some(Rc::new(Derived { plan, needs }));
        }
    }

    /// The relations of this level, each with the clauses that apply to it.
    fn locked_relations<'t>(
        &self,
        clauses: &'t [ast::LockClause],
    ) -> Result<Vec<(Relation, Vec<&'t ast::LockClause>)>> {
        let relations = &self.level.scope.relations;
        let mut applied = vec![Vec::new(); relations.len()];
        for clause in clauses {
            let Some(name) = &lock_marker_and_table(clause).1 else {
                applied.iter_mut().for_each(|own| own.push(clause));
                continue;
            };
            let named = self.relation(&name_parts(name)?)?;
            let Some(position) = relations.iter().position(|own| std::ptr::eq(own, named)) else {
                return fail(
                    SqlState::UNDEFINED_TABLE,
                    format!(
                        "relation \"{}\" in FOR UPDATE clause not found in FROM clause",
                        named.name
                    ),
                );
            };
            let is_stored = named.table.is_some() || named.derived.is_some();
            refuse(&[(
                !is_stored && !self.is_mysql(),
                "FOR UPDATE of a function or a WITH query",
            )])?;
            applied[position].push(clause);
        }
        let pairs = relations.iter().cloned().zip(applied);
        Ok(pairs
            .filter(|(of, clauses)| {
                !clauses.is_empty() && (of.table.is_some() || of.derived.is_some())
            })
            .collect())
    }

    /// Also returns the conditions and the computed columns of the views and subqueries whose tables are locked.
    pub(crate) fn row_locks(
        &mut self,
        clauses: &[ast::LockClause],
        from: &mut Plan,
    ) -> Result<(Vec<RowLock>, Flat)> {
        if !self.is_mysql() {
            from.reduce_outer_joins(&[]);
        }
        let (mut locks, mut inner) = (Vec::new(), Flat::default());
        for (relation, clauses) in self.locked_relations(clauses)? {
            // MySQL locks the rows that there are.
            refuse(&[(
                !self.is_mysql() && is_nullable(&relation, from),
                "FOR UPDATE on the nullable side of an outer join",
            )])?;
            let (mode, waiting) = strongest(&clauses, self.is_mysql());
            if let Some((table, slots)) = relation.table {
                aurora_sql_catalog::materialized::refuse_materialized(
                    table.table(),
                    "lock rows in",
                )?;
                if !self.is_mysql() || mode != LockMode::Share {
                    self.need_on_columns(&table, Privileges::UPDATE, Vec::new());
                }
                locks.push(RowLock {
                    table,
                    slots,
                    mode,
                    waiting,
                });
                continue;
            }
            let Some(derived) = relation.derived else {
                continue;
            };
            let mut plan = derived.plan.clone();
            plan.reduce_outer_joins(&Vec::from_iter(&from.row_conditions()));
            let Some(flat) = Flat::to_lock(&plan) else {
                // MySQL computes such a view first, and locks nothing.
                if self.is_mysql() {
                    continue;
                }
                return unsupported(
                    "FOR UPDATE on a view or a subquery with groups, set operations or a table on the nullable side of an outer join",
                );
            };
            if mode != LockMode::Share {
                self.need_to_lock(&flat, derived.needs.clone());
            }
            for scan in &flat.scans {
                let (table, slots) = (
                    scan.table.clone(),
                    scan.columns.iter().map(|(_, slot)| *slot).collect(),
                );
                locks.push(RowLock {
                    table,
                    slots,
                    mode,
                    waiting,
                });
            }
            inner.conditions.extend_from_slice(&flat.conditions);
            inner.computed.extend(
                flat.computed
                    .iter()
                    .filter(|(_, value)| !value.is_volatile())
                    .cloned(),
            );
        }
        self.writes |= !locks.is_empty();
        Ok((locks, inner))
    }

    /// Whoever reads a locked table or a view above it needs UPDATE too.
    fn need_to_lock(&mut self, flat: &Flat, needs: Range<usize>) {
        for index in needs {
            let is_locked = match &self.needs.privileges[index].on {
                Guarded::Table(table) => flat
                    .scans
                    .iter()
                    .any(|scan| scan.table.table().id == table.id),
                other => other.kind() == Securable::Table,
            };
            if is_locked {
                self.need_also(index, Privileges::UPDATE);
            }
        }
    }
}
