//! MERGE: a join of the source with the target, and an insert, an update or a delete for each WHEN clause.

use aurora_datum::{Result, Type};
use aurora_sql_catalog::SqlTable;
use aurora_sql_catalog::materialized::is_materialized;
use aurora_sql_plan::{ChangeKind, Expr, JoinKind, Merge, MergeArm, MergeCase};
use aurora_sql_syntax::queries::{OVERRIDING, marker_among};
use aurora_sql_syntax::refuse;
use aurora_sql_syntax::tables::TriggerEvent;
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
        "PostgreSQL has no such form of MERGE; write MERGE INTO ... USING ... ON ... WHEN [NOT] MATCHED THEN ...",
    )
}

fn event_of(clause: &ast::MergeClause) -> Option<TriggerEvent> {
    match clause.action {
        MergeAction::Insert(_) => Some(TriggerEvent::Insert),
        MergeAction::Update(_) => Some(TriggerEvent::Update),
        MergeAction::Delete { .. } => Some(TriggerEvent::Delete),
        MergeAction::DoNothing { .. } => None,
    }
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
        let returning = match output {
            None => None,
            Some(ast::OutputClause::Returning { select_items, .. }) => Some(&select_items[..]),
            Some(_) => return foreign_form(),
        };
        if !into || clauses.is_empty() {
            return foreign_form();
        }
        let (name, alias) = plain_table(table)?;
        self.target_events = Some(clauses.iter().filter_map(event_of).collect());
        let table = self.table(name)?;
        refuse(&[
            (
                is_materialized(table.table()),
                "MERGE into a materialized view",
            ),
            (
                is_only(&merge.table)
                    && self.changed_view.is_none()
                    && self.tree_of(&table).is_some(),
                "MERGE INTO ONLY a partitioned table",
            ),
        ])?;
        let (existing, mut source) = (self.scan(table.clone(), alias)?, self.factor(source)?);
        self.level.scope = existing.scope.clone();
        self.level.scope.extend(source.scope.clone())?;
        // `*` begins with the columns of the source.
        (self.level.scope.columns).rotate_left(existing.scope.columns.len());
        let on = self.condition(Clause::Plain("JOIN/ON"), on)?;
        let mut arms: Vec<MergeArm> = Vec::new();
        for clause in clauses {
            let (case, scope) = match clause.clause_kind {
                MergeClauseKind::Matched => (MergeCase::Matched, &self.level.scope),
                MergeClauseKind::NotMatchedBySource => (MergeCase::OnlyTarget, &existing.scope),
                MergeClauseKind::NotMatched | MergeClauseKind::NotMatchedByTarget => {
                    (MergeCase::OnlySource, &source.scope)
                }
            };
            if arms
                .iter()
                .any(|known| known.case == case && known.condition.is_none())
            {
                return syntax_error(
                    "unreachable WHEN clause specified after unconditional WHEN clause",
                );
            }
            let scope = scope.clone();
            arms.push(self.seeing(scope, |binder| binder.merge_arm(&table, clause, case))?);
        }
        let acts_on = |case| {
            arms.iter()
                .any(|arm| arm.case == case && arm.action.is_some())
        };
        let (keeps_source, keeps_target) = (
            acts_on(MergeCase::OnlySource),
            acts_on(MergeCase::OnlyTarget),
        );
        let mut has_source = None;
        if keeps_target {
            let slot = self.new_slot("has source");
            source.plan = source.plan.computing(vec![(slot, Expr::boolean(true))]);
            has_source = Some(Expr::slot(slot, Type::Bool));
            let mut relations = self.level.scope.relations.split_off(1);
            self.make_optional(&mut relations, &source.plan);
            self.level.scope.relations.append(&mut relations);
        }
        let (target, conditions) = (
            self.target_of(table, existing.plan.own_slots()),
            vec![on.clone()],
        );
        let join = match (keeps_source, keeps_target) {
            (false, false) => source
                .plan
                .joined(JoinKind::Inner, existing.plan, conditions),
            (true, false) => source
                .plan
                .joined(JoinKind::Left, existing.plan, conditions),
            (false, true) => existing
                .plan
                .joined(JoinKind::Left, source.plan, conditions),
            (true, true) => source
                .plan
                .joined(JoinKind::Full, existing.plan, conditions),
        };
        let merge = Merge {
            arms,
            on,
            recheck: Vec::new(),
            has_source,
        };
        self.change(target, join, ChangeKind::Merge(Box::new(merge)), returning)
    }

    fn merge_arm(
        &mut self,
        table: &SqlTable,
        clause: &ast::MergeClause,
        case: MergeCase,
    ) -> Result<MergeArm> {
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
            case,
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
