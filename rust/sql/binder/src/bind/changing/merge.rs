//! MERGE: a join of the source with the target, and an insert, an update or a delete for each WHEN clause.

use aurora_datum::Result;
use aurora_sql_catalog::SqlTable;
use aurora_sql_plan::{ChangeKind, JoinKind, MergeArm};
use aurora_sql_syntax::queries::{OVERRIDING, marker_among};
use aurora_sql_syntax::refuse;
use sqlparser::ast::{self, MergeAction, MergeClauseKind};

use super::parts::listed_parts;
use crate::bind::changing::change::is_default;
use crate::bind::changing::insert::check_width;
use crate::bind::from::plain_table;
use crate::bind::partitions::is_only;
use crate::bind::scope::Clause;
use crate::bind::{Binder, Bound, syntax_error};

fn foreign_form<T>() -> Result<T> {
    syntax_error(
        "PostgreSQL 15 has no such form of MERGE; write MERGE INTO ... USING ... ON ... WHEN [NOT] MATCHED THEN ...",
    )
}

impl Binder<'_> {
    pub(in crate::bind) fn merge(&mut self, merge: &ast::Merge) -> Result<Bound> {
        let ast::Merge {
            merge_token: _,
            optimizer_hints: _,
            into,
            table,
            source,
            on,
            clauses,
            output,
        } = merge;
        if !into || output.is_some() || clauses.is_empty() {
            return foreign_form();
        }
        let (name, alias) = plain_table(table)?;
        let table = self.table(name)?;
        refuse(&[(self.changed_view.is_some(), "MERGE into a view")])?;
        refuse(&[(
            is_only(&merge.table) && self.tree_of(&table).is_some(),
            "MERGE INTO ONLY a partitioned table",
        )])?;
        let (existing, source) = (self.scan(table.clone(), alias)?, self.factor(source)?);
        self.level.scope = existing.scope;
        self.level.scope.extend(source.scope.clone())?;
        let recheck = vec![self.condition(Clause::Plain("JOIN/ON"), on)?];
        let mut arms: Vec<MergeArm> = Vec::new();
        for clause in clauses {
            let arm = match clause.clause_kind {
                MergeClauseKind::Matched => self.merge_arm(&table, clause)?,
                MergeClauseKind::NotMatched => self.seeing(source.scope.clone(), |binder| {
                    binder.merge_arm(&table, clause)
                })?,
                _ => return foreign_form(),
            };
            if arms
                .iter()
                .any(|known| known.is_matched == arm.is_matched && known.condition.is_none())
            {
                return syntax_error(
                    "unreachable WHEN clause specified after unconditional WHEN clause",
                );
            }
            arms.push(arm);
        }
        let inserts = arms
            .iter()
            .any(|arm| !arm.is_matched && arm.action.is_some());
        let kind = if inserts {
            JoinKind::Left
        } else {
            JoinKind::Inner
        };
        let target = self.target_of(table, existing.plan.own_slots());
        let join = source.plan.joined(kind, existing.plan, recheck.clone());
        self.change(target, join, ChangeKind::Merge { arms, recheck }, None)
    }

    fn merge_arm(&mut self, table: &SqlTable, clause: &ast::MergeClause) -> Result<MergeArm> {
        let condition = clause
            .predicate
            .as_ref()
            .map(|tree| self.condition(Clause::Plain("WHEN"), tree))
            .transpose()?;
        let action = match &clause.action {
            MergeAction::DoNothing { .. } => None,
            MergeAction::Delete { .. } => Some(ChangeKind::Delete {
                recheck: Vec::new(),
            }),
            MergeAction::Update(ast::MergeUpdateExpr {
                update_token: _,
                kind: ast::MergeUpdateKind::Set(written),
                update_predicate: None,
                delete_predicate: None,
            }) => Some(ChangeKind::Update {
                assignments: self.assignments(table, written)?,
                recheck: Vec::new(),
            }),
            MergeAction::Update(_) => return foreign_form(),
            MergeAction::Insert(insert) => Some(self.merge_insert(table, insert)?),
        };
        Ok(MergeArm {
            is_matched: clause.clause_kind == MergeClauseKind::Matched,
            condition,
            action,
        })
    }

    fn merge_insert(
        &mut self,
        table: &SqlTable,
        insert: &ast::MergeInsertExpr,
    ) -> Result<ChangeKind> {
        let overriding = match insert
            .insert_predicate
            .as_ref()
            .map(|tree| marker_among(tree, &OVERRIDING))
        {
            None => None,
            Some(Some(0)) => Some(ast::InsertOverriding::System),
            Some(Some(_)) => Some(ast::InsertOverriding::User),
            Some(None) => return foreign_form(),
        };
        let ast::MergeInsertKind::Values(values) = &insert.kind else {
            return foreign_form();
        };
        let [row] = self.rows_of(values)? else {
            return foreign_form();
        };
        let listed = self.listed_columns(table, &insert.columns)?;
        let mut given = Vec::new();
        for tree in &row.content {
            if is_default(tree) {
                given.push(None);
                continue;
            }
            let fields = self.in_clause(Clause::Plain("VALUES"), |binder| {
                binder.row_fields(std::slice::from_ref(tree))
            })?;
            given.extend(fields.into_iter().map(Some));
        }
        check_width(given.len(), listed.len(), !insert.columns.is_empty())?;
        for (value, column) in
            given
                .iter_mut()
                .zip(listed_parts(self, table, &insert.columns, &listed)?)
        {
            *value = value
                .take()
                .map(|value| self.assign(value, &column))
                .transpose()?;
        }
        self.join_parts(table, &insert.columns, &listed, &mut given)?;
        let values = self.inserted_row(table, &listed, given, overriding.as_ref())?;
        Ok(ChangeKind::Insert {
            values,
            on_conflict: None,
        })
    }
}
