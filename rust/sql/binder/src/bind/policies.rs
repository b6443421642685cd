//! Adds the policies of row security to a bound statement.
//!
//! This is the binder's last step, and it visits every scan of the plan. So no kind of statement or dialect can miss it, and
//! the columns that a policy reads do not count as read by the user.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_sql_catalog::policies::{ENABLED, Policy, is_set};
use aurora_sql_catalog::{Actor, FullName, Object, ObjectBody, SqlTable, Used, View};
use aurora_sql_plan::{
    Action, Change, ChangeKind, CheckedRow, ConflictAction, Expr, ExprKind, Plan, PolicyCheck,
    Slot, SlotSet, Target,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{Dialect, Privileges, parse_expr, query_text, recurse};
use rustc_hash::FxHashMap;

use crate::bind::function::overloads::marked_text;
use crate::bind::scope::{Clause, Relation, Scope, row_of, shape_in_postgres};
use crate::bind::{Binder, Namespace};

/// Policies can read tables that have policies, so their number could grow exponentially.
const CONDITIONS_MAX: usize = 5000;

/// What privileges and policies need to know about a statement. A use of a table is identified by its first slot.
#[derive(Default)]
pub(super) struct Security {
    /// The view through whose owner a table is used.
    pub views: FxHashMap<Slot, u32>,
    /// The targets of changes whose rows are also read, by WHERE or RETURNING for example.
    pub read_targets: SlotSet,
    /// Of the change that is being bound: the positions of the columns that INSERT lists, and that ON CONFLICT compares.
    pub inserted: Vec<usize>,
    pub compared: Option<Vec<usize>>,
    /// The conditions on the tables that are changed or locked. Any other table gets the policies for SELECT.
    filters: FxHashMap<Slot, Vec<Expr>>,
    /// The tables whose policies are being bound.
    open: Vec<String>,
    count: usize,
}

/// A condition, with the name of its policy if that is restrictive.
type Rule = (Option<String>, Expr);

/// Checks the condition of a new policy, and returns its stored form.
pub fn bind_policy(names: &Namespace<'_>, table: &FullName, text: &str) -> Result<View> {
    let bind = |binder: &mut Binder<'_>| -> Result<Plan> {
        (binder.is_statement, binder.keeps_text) = (true, true);
        binder.policy_on_table(&[table.schema.clone(), table.name.clone()])
    };
    let mut binder = Binder::new(text, Some(names));
    let plan = bind(&mut binder)?;
    if !binder.parameters.is_empty() {
        return fail(SqlState::UNDEFINED_PARAMETER, "a policy has no parameters");
    }
    let tree = parse_expr(text)?;
    let tree = crate::bind::expr::without_parentheses(&tree);
    let marked = marked_text(names, tree, |binder| bind(binder).map(drop))?;
    Ok(View {
        query: marked.unwrap_or_else(|| query_text(tree)),
        uses: binder.take_uses(&plan),
        ..View::default()
    })
}

/// The rows that an action must check, each with the command whose policies apply.
fn checked_rows(action: &ChangeKind, is_merged: bool) -> Vec<(CheckedRow, Privileges)> {
    let (inserted, updated) = (
        (CheckedRow::Inserted, Privileges::INSERT),
        (CheckedRow::Updated, Privileges::UPDATE),
    );
    let (to_update, to_delete) = (
        (CheckedRow::ToUpdate, Privileges::UPDATE),
        (CheckedRow::ToDelete, Privileges::DELETE),
    );
    match action {
        ChangeKind::Insert { on_conflict, .. } => match on_conflict.as_ref().map(|of| &of.action) {
            Some(ConflictAction::Update { .. }) => vec![inserted, to_update, updated],
            Some(ConflictAction::Replace) => vec![inserted, to_delete],
            Some(ConflictAction::Nothing) | None => vec![inserted],
        },
        ChangeKind::Update { .. } if is_merged => vec![to_update, updated],
        ChangeKind::Update { .. } => vec![updated],
        ChangeKind::Delete { .. } if is_merged => vec![to_delete],
        ChangeKind::Delete { .. } | ChangeKind::Merge(_) => Vec::new(),
    }
}

impl Binder<'_> {
    /// Binds the text as a condition on the table with this name.
    pub(super) fn policy_on_table(&mut self, parts: &[String]) -> Result<Plan> {
        let named = self.relation_rows(parts, &parts[1])?;
        let mut relation = Relation {
            table: named.table,
            origin: Some(named.name),
            own_row: named.own_row,
            ..Relation::new(parts[1].clone(), named.rows.columns)
        };
        self.note_policy_table(&mut relation);
        self.level.scope = Scope::of(relation);
        let condition = self.condition(Clause::Plain("POLICY"), &parse_expr(self.text)?)?;
        Ok(named.rows.plan.filtered(vec![condition]))
    }

    pub(super) fn add_policies(&mut self, action: &mut Action) -> Result<()> {
        if self.keeps_text || !self.tables.iter().any(|of| is_set(of.table(), ENABLED)) {
            return Ok(());
        }
        self.needs.policy_user = self.names.map(|names| names.path.user.oid);
        let shared = self.shared.len();
        match action {
            Action::Query(query) => self.secure_plan(&mut query.plan)?,
            Action::Change(change) => self.secure_change(change)?,
        }
        self.secure_shared(0..shared)?;
        // The subqueries of policies need privileges too.
        self.note_columns_read(action);
        Ok(())
    }

    fn secure_shared(&mut self, indexes: std::ops::Range<usize>) -> Result<()> {
        for index in indexes {
            if let Some(mut change) = self.changes.remove(&index) {
                self.secure_change(&mut change)?;
                self.changes.insert(index, change);
            } else {
                let mut plan = std::mem::replace(&mut self.shared[index].plan, Plan::one_row());
                self.secure_plan(&mut plan)?;
                self.shared[index].plan = plan;
            }
        }
        Ok(())
    }

    fn secure_expr(&mut self, expr: &mut Expr) -> Result<()> {
        let mut outcome = match &mut expr.kind {
            ExprKind::Subquery(of) => self.secure_plan(&mut of.query.plan),
            _ => Ok(()),
        };
        expr.each_operand_mut(&mut |operand| {
            if outcome.is_ok() {
                outcome = self.secure_expr(operand);
            }
        });
        outcome
    }

    fn secure_plan(&mut self, plan: &mut Plan) -> Result<()> {
        plan.exprs_mut()
            .into_iter()
            .try_for_each(|expr| self.secure_expr(expr))?;
        if let Plan::Lock { locks, recheck, .. } = plan {
            for lock in locks {
                let rows = Target {
                    table: lock.table.clone(),
                    slots: lock.slots.clone(),
                    routes: None,
                };
                self.limit_rows(&rows, &[Privileges::UPDATE, Privileges::SELECT], recheck)?;
            }
        }
        let Plan::Scan(scan) = plan else {
            return plan
                .inputs_mut()
                .into_iter()
                .try_for_each(|input| recurse(|| self.secure_plan(input)));
        };
        let rows = Target {
            table: scan.table.clone(),
            routes: None,
            slots: scan.columns.iter().map(|(_, slot)| *slot).collect(),
        };
        let conditions = match self.security.filters.get(&rows.slots[0]) {
            Some(known) => known.clone(),
            None => self.row_filter(&rows, &[Privileges::SELECT])?,
        };
        if !conditions.is_empty() {
            *plan = plan.clone().filtered(conditions).behind_barrier();
        }
        Ok(())
    }

    /// Sets the policies of rows that will be locked. They are tested again, and first, if a row has changed by then.
    fn limit_rows(
        &mut self,
        rows: &Target,
        commands: &[Privileges],
        recheck: &mut Vec<Expr>,
    ) -> Result<()> {
        let conditions = self.row_filter(rows, commands)?;
        recheck.splice(..0, conditions.clone());
        self.security.filters.insert(rows.slots[0], conditions);
        Ok(())
    }

    fn secure_change(&mut self, change: &mut Change) -> Result<()> {
        change
            .exprs_mut()
            .into_iter()
            .try_for_each(|expr| self.secure_expr(expr))?;
        let others = change
            .in_turn
            .iter_mut()
            .flat_map(|rules| &mut rules.others)
            .map(|(target, kind)| (&*target, kind));
        for (target, kind) in [(&change.target, &mut change.kind)]
            .into_iter()
            .chain(others)
        {
            let select = self
                .security
                .read_targets
                .contains(&target.slots[0])
                .then_some(Privileges::SELECT);
            let with_select = |command| Vec::from_iter([command].into_iter().chain(select));
            match kind {
                ChangeKind::Update { recheck, .. } => {
                    self.limit_rows(target, &with_select(Privileges::UPDATE), recheck)?
                }
                ChangeKind::Delete { recheck } => {
                    self.limit_rows(target, &with_select(Privileges::DELETE), recheck)?
                }
                ChangeKind::Merge(merge) => {
                    self.limit_rows(target, &[Privileges::SELECT], &mut merge.recheck)?
                }
                ChangeKind::Insert { .. } => {}
            }
            let is_merged = matches!(kind, ChangeKind::Merge(_));
            for (row, command) in kind
                .actions()
                .into_iter()
                .flat_map(|of| checked_rows(of, is_merged))
            {
                let is_returned = row == CheckedRow::Inserted && !change.returning.is_empty();
                let commands = if is_merged && row != CheckedRow::Updated && !is_returned {
                    vec![command]
                } else {
                    with_select(command)
                };
                for command in commands {
                    change
                        .policy_checks
                        .extend(self.policy_checks(target, row, command, is_merged)?);
                }
            }
        }
        self.secure_plan(&mut change.source.plan)
    }

    fn policy_checks(
        &mut self,
        target: &Target,
        row: CheckedRow,
        command: Privileges,
        is_merged: bool,
    ) -> Result<Vec<PolicyCheck>> {
        let is_new = matches!(row, CheckedRow::Inserted | CheckedRow::Updated);
        let (which, clause) = (
            if is_merged && !is_new {
                "target"
            } else {
                "new"
            },
            if is_new { "" } else { " (USING expression)" },
        );
        let rules = self.policy_rules(target, command, is_new && command != Privileges::SELECT)?;
        let check = |(name, holds): Rule| {
            let (name, table) = (
                name.map(|name| format!(" \"{name}\"")).unwrap_or_default(),
                target.table.short_name(),
            );
            let message = format!(
                "{which} row violates row-level security policy{name}{clause} for table \"{table}\""
            );
            PolicyCheck {
                target: target.slots[0],
                row,
                holds,
                message,
            }
        };
        Ok(rules.into_iter().map(check).collect())
    }

    fn row_filter(&mut self, rows: &Target, commands: &[Privileges]) -> Result<Vec<Expr>> {
        let mut conditions = Vec::new();
        for command in commands {
            for (_, condition) in self.policy_rules(rows, *command, false)? {
                if condition != Expr::boolean(true) && !conditions.contains(&condition) {
                    conditions.push(condition);
                }
            }
        }
        Ok(conditions)
    }

    /// The conditions that a command puts on a row. `is_new` selects WITH CHECK, where a policy has that.
    fn policy_rules(
        &mut self,
        rows: &Target,
        command: Privileges,
        is_new: bool,
    ) -> Result<Vec<Rule>> {
        let (names, view) = (
            self.names()?,
            self.security.views.get(&rows.slots[0]).copied(),
        );
        if names.path.is_past {
            self.needs.skips_policies = true;
            return Ok(Vec::new());
        }
        let role = view
            .and_then(|oid| names.objects.get(oid))
            .map_or(Actor::from(&names.path.user), |view| {
                names.objects.runs_as(view).into()
            });
        let Some(policies) = names.objects.policies_for(role, rows.table.table())? else {
            return Ok(Vec::new());
        };
        self.needs.limited_table = Some(rows.table.short_name().to_owned());
        let (mut permissive, mut rules) = (Vec::new(), Vec::new());
        for Policy {
            name,
            is_permissive,
            using,
            check,
            ..
        } in policies
            .into_iter()
            .filter(|of| of.command.is_none_or(|own| own == command))
        {
            let Some(stored) = check.filter(|_| is_new).or(using) else {
                continue;
            };
            let condition = self.policy_condition(rows, stored, view)?;
            if is_permissive {
                permissive.push(condition);
            } else {
                rules.push((Some(name), condition));
            }
        }
        rules.insert(0, (None, Expr::any(permissive)));
        Ok(rules)
    }

    /// Binds a stored condition. Its subqueries act as the same role as the use of the table does.
    fn policy_condition(&mut self, rows: &Target, stored: View, view: Option<u32>) -> Result<Expr> {
        self.security.count += 1;
        if self.security.count > CONDITIONS_MAX {
            return fail(
                SqlState::STATEMENT_TOO_COMPLEX,
                "the statement uses too many policies; simplify them",
            );
        }
        let (tree, table, first_shared) =
            (parse_expr(&stored.query)?, &rows.table, self.shared.len());
        (self.level, self.outer, self.common_tables, self.dialect) = (
            Default::default(),
            Vec::new(),
            Vec::new(),
            Dialect::Postgres,
        );
        self.level.scope = self.policy_scope(table, &rows.slots, &stored)?;
        self.views.push(Arc::new(Object::new(
            view.unwrap_or(0),
            FullName::of_stored(table.name()),
            ObjectBody::View(stored),
        )));
        let mut condition = self
            .condition(Clause::Plain("POLICY"), &tree)
            .map_err(Error::without_position)?;
        self.views.pop();
        if condition.has_subquery() {
            if self.security.open.iter().any(|open| open == table.name()) {
                return fail(
                    SqlState::INVALID_OBJECT_DEFINITION,
                    format!(
                        "infinite recursion detected in policy for relation \"{}\"",
                        table.short_name()
                    ),
                );
            }
            self.security.open.push(table.name().to_owned());
            self.secure_shared(first_shared..self.shared.len())?;
            self.secure_expr(&mut condition)?;
            self.security.open.pop();
        }
        Ok(condition)
    }

    /// A table's row under the names that it had when a condition was stored.
    fn policy_scope(
        &mut self,
        table: &Arc<SqlTable>,
        slots: &[Slot],
        stored: &View,
    ) -> Result<Scope> {
        let ((mut columns, fresh), mut ids) = (self.base_columns("", table), Vec::new());
        for column in &mut columns {
            let position = column.slot - fresh[0];
            column.slot = slots[position];
            // A session of MySQL must not compare in another way.
            column.shape = shape_in_postgres(&table.columns[position]);
            ids.push(table.table().schema.columns()[position].id);
        }
        let (own, own_row) = (&stored.uses[0], Some(row_of(&columns)));
        let columns = self.recorded_columns(
            own,
            Used::Table(table.table().stable_id().0),
            &columns,
            &ids,
        )?;
        Ok(Scope::of(Relation {
            table: Some((table.clone(), slots.to_vec())),
            origin: Some(own.name.clone()),
            own_row,
            ..Relation::new(own.name.name.clone(), columns)
        }))
    }
}
