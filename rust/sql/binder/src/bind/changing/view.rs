//! INSERT, UPDATE, DELETE and MERGE through a view that selects rows and columns of one table.
//!
//! The change is bound on that table, with the view's columns in scope. The view's conditions and computed columns are
//! added at the end, so that they do not count as reads of the user.

use std::ops::Range;
use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_sql_catalog::error::no_column_in;
use aurora_sql_catalog::materialized::is_materialized;
use aurora_sql_catalog::{
    CheckOption, ColumnDefault, FullName, Guarded, Object, SqlColumn, SqlTable, Used,
};
use aurora_sql_plan::{Action, Change, ChangeKind, Expr, Plan, Slot, SlotSet};
use aurora_sql_syntax::tables::TriggerEvent;
use aurora_sql_syntax::{Privileges, mysql, name_of, parse_query, refuse};
use sqlparser::ast;

use crate::bind::changing::change::{column_position, generated_always, target_scan};
use crate::bind::flat::Flat;
use crate::bind::from::{Source, aliased, plain_table};
use crate::bind::scope::{Column, set_base};
use crate::bind::{Binder, Rows};

pub(in crate::bind) struct ChangedView {
    name: FullName,
    columns: Vec<Column>,
    flat: Flat,
    checks: Vec<(String, Expr)>,
    /// The indexes of the privileges on the view, on the views below it, and on the table.
    pub needs: Range<usize>,
    /// The slots of the columns of those relations, by the same indexes. A view without grants on columns may be missing.
    layers: Vec<(usize, Vec<Slot>)>,
    /// The slots that the queries of the views read.
    read_within: SlotSet,
}

/// The only SELECT of a query, if that reads one table or view.
fn plain_select(query: &ast::Query) -> Option<&ast::Select> {
    match &*query.body {
        _ if query.with.is_some() => None,
        ast::SetExpr::Query(inner) => plain_select(inner),
        ast::SetExpr::Select(select) => {
            let [only] = &select.from[..] else {
                return None;
            };
            (only.joins.is_empty() && plain_table(&only.relation).is_ok()).then_some(&**select)
        }
        _ => None,
    }
}

/// The positions of the columns that a change could set through a view with this query.
pub fn writable_columns(written: &ast::Query, bound: &Action) -> Vec<usize> {
    let (Some(_), Action::Query(query)) = (plain_select(written), bound) else {
        return Vec::new();
    };
    let flat = Flat::of(&query.plan)
        .filter(|flat| flat.has_one_table() && !is_materialized(flat.scans[0].table.table()))
        .unwrap_or_default();
    (0..query.slots.len())
        .filter(|at| flat.position_of(query.slots[*at]).is_some())
        .collect()
}

/// The same by MySQL's rules, which also allow inner joins.
pub fn columns_of_tables(bound: &Action) -> Vec<usize> {
    let Action::Query(query) = bound else {
        return Vec::new();
    };
    let flat = Flat::of(&query.plan)
        .filter(|flat| !flat.has_other_rows)
        .unwrap_or_default();
    (0..query.slots.len())
        .filter(|at| flat.column_of(query.slots[*at]).is_some())
        .collect()
}

fn not_updatable(view: &Object) -> Error {
    let message = format!(
        "cannot change rows of view \"{}\", because it does more than select from one table; change the table instead",
        view.name.name
    );
    Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message).mysql(1288)
}

impl ChangedView {
    /// All rows of the table, with the view's names.
    pub fn source(&self, alias: Option<&ast::TableAlias>) -> Result<Source> {
        let rows = Rows {
            plan: Plan::Scan(Box::new(self.flat.scans[0].clone())),
            columns: self.columns.clone(),
        };
        let mut source = aliased(rows, self.name.name.clone(), alias)?;
        source.scope.relations[0].origin = alias.is_none().then(|| self.name.clone());
        Ok(source)
    }

    pub fn is_read(&self, read: &SlotSet) -> bool {
        self.columns
            .iter()
            .any(|column| read.contains(&column.slot))
    }

    /// The columns of a layer on which a change needs a privilege. `stored` has those of the table that the change names, and
    /// `read` the slots that it reads.
    pub fn needed_columns(
        &self,
        layer: usize,
        any_of: Privileges,
        stored: &[usize],
        read: &SlotSet,
    ) -> Option<Vec<usize>> {
        let (_, slots) = self.layers.iter().find(|of| of.0 == layer)?;
        let is_read = |slot: Slot| {
            read.contains(&slot) || layer != self.needs.start && self.read_within.contains(&slot)
        };
        let is_needed = |slot: Slot| {
            any_of == Privileges::SELECT && is_read(slot)
                || self
                    .flat
                    .position_of(slot)
                    .is_some_and(|at| stored.contains(&at))
        };
        Some(
            (0..slots.len())
                .filter(|at| is_needed(slots[*at]))
                .collect(),
        )
    }

    /// The positions in the table of the first columns, up to one that is computed or repeated.
    pub fn leading_positions(&self) -> Vec<usize> {
        let mut seen = std::collections::BTreeSet::new();
        self.columns
            .iter()
            .map_while(|column| {
                self.flat
                    .position_of(column.slot)
                    .filter(|at| seen.insert(*at))
            })
            .collect()
    }

    /// Adds the view's conditions, checks and computed columns to a change.
    pub fn complete(self, change: &mut Change) -> Result<()> {
        if let Some(recheck) = change.kind.recheck_mut() {
            recheck.splice(..0, self.flat.conditions.clone());
            let scan = target_scan(&mut change.source.plan, change.target.slots[0]);
            *scan = self.flat.restricted(scan.clone());
        }
        if !matches!(change.kind, ChangeKind::Delete { .. }) {
            change.view_checks = self.checks;
        }
        let mut outcome = self.flat.inline(change.exprs_mut());
        change.source.plan.each_expr_mut(&mut |expr| {
            if outcome.is_ok() {
                outcome = self.flat.inline([expr]);
            }
        });
        outcome
    }
}

impl Binder<'_> {
    /// Begins a change through a view, and returns its table.
    pub(in crate::bind) fn change_through(
        &mut self,
        object: &Arc<Object>,
    ) -> Result<Arc<SqlTable>> {
        let view = object.as_view().ok_or_else(|| not_updatable(object))?;

        let (first_need, events) = (self.needs.privileges.len(), self.target_events.clone());
        self.need(Guarded::Object(object.clone()), Privileges::SELECT);
        let Rows { plan, mut columns } = self.view_rows(object, view)?;
        set_base(&mut columns, object.oid);
        let read_within = self.slots_in_use(&plan);
        // Only a select list of the statement itself makes it read these.
        for column in &columns {
            self.passed.remove(&column.slot);
        }
        let mut flat = Flat::of(&plan)
            .filter(|flat| {
                flat.has_one_table()
                    || self.is_mysql()
                        && flat.scans.len() > 1
                        && !flat.has_other_rows
                        && flat.barriers.is_empty()
            })
            .ok_or_else(|| not_updatable(object))?;
        // FROM is bound first, so the privileges begin with the views on the way to the table.
        let layers = self.needs.privileges[first_need..]
            .iter()
            .map_while(|need| match &need.on {
                Guarded::Object(layer)
                    if flat.scans[0]
                        .table
                        .view
                        .as_ref()
                        .is_none_or(|target| target.oid != layer.oid) =>
                {
                    Some((layer, layer.as_view()?))
                }
                _ => None,
            });
        let (mut conditions, mut checks, mut is_cascaded) =
            (flat.conditions.iter().rev(), Vec::new(), false);
        let mut needs = first_need..first_need + 1;
        for (layer, view) in layers {
            refuse(&[(
                self.is_mysql() && !layer.triggers.is_empty(),
                "changing rows through a view with triggers",
            )])?;
            let query = if view.is_mysql {
                mysql::parse_query(&view.query)?
            } else {
                parse_query(&view.query)?
            };
            let Some(select) = plain_select(&query) else {
                if flat.scans.len() == 1 || !view.is_mysql {
                    return Err(not_updatable(layer));
                }
                refuse(&[
                    (
                        view.uses
                            .iter()
                            .any(|of| !matches!(of.target, Used::Table(_))),
                        "changing rows through a join of views",
                    ),
                    (
                        is_cascaded || view.check_option.is_some() || !checks.is_empty(),
                        "changing rows through a join with CHECK OPTION",
                    ),
                ])?;
                needs.end += 1;
                break;
            };
            refuse(&[(
                (events.iter().flatten()).any(|event| layer.has_instead_trigger(*event)),
                "MERGE into a view with INSTEAD OF triggers for only some of its actions",
            )])?;
            is_cascaded |= view.check_option == Some(CheckOption::Cascaded);
            if let Some(condition) = select.selection.as_ref().and_then(|_| conditions.next())
                && (is_cascaded || view.check_option.is_some())
            {
                checks.insert(0, (layer.name.name.clone(), condition.clone()));
            }
            needs.end += 1;
        }
        if flat.scans.len() > 1 {
            self.choose_joined_table(object, &mut flat, &columns, needs.end - 1)?;
        }
        let inserts = events
            .iter()
            .flatten()
            .any(|of| *of == TriggerEvent::Insert);
        let table = self.with_view_defaults(&flat, inserts)?;
        let mut layers = vec![(first_need, columns.iter().map(|of| of.slot).collect())];
        layers.extend(self.scanned.extract_if(.., |of| needs.contains(&of.0)));
        self.changed_view = Some(ChangedView {
            name: object.name.clone(),
            columns,
            flat,
            checks,
            needs,
            layers,
            read_within,
        });
        Ok(table)
    }

    /// Makes the table of the first assigned column the first of a join, and gives its privilege the index `need`.
    fn choose_joined_table(
        &mut self,
        view: &Object,
        flat: &mut Flat,
        columns: &[Column],
        need: usize,
    ) -> Result<()> {
        let Some(name) = self.level.mysql.first_assigned.take() else {
            let message = format!(
                "a change through the join view '{}' must name the columns that it sets",
                view.name.name
            );
            return Err(
                Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message).mysql(1395),
            );
        };
        let column = columns
            .iter()
            .find(|of| self.dialect.same_column(&of.name, &name));
        let scan = column
            .and_then(|of| flat.column_of(of.slot))
            .map_or(0, |(scan, _)| scan);
        flat.scans.swap(0, scan);
        let own = self.scanned.iter().find(|(_, slots)| {
            slots
                .iter()
                .any(|slot| flat.scans[0].position_of(*slot).is_some())
        });
        let own = own.ok_or_else(|| not_updatable(view))?.0;
        self.needs.privileges.swap(need, own);
        for (index, _) in self
            .scanned
            .iter_mut()
            .filter(|of| of.0 == need || of.0 == own)
        {
            *index = need + own - *index;
        }
        Ok(())
    }

    /// The table below a view, with the defaults of the views in place of its own. The outermost view decides.
    fn with_view_defaults(&self, flat: &Flat, inserts: bool) -> Result<Arc<SqlTable>> {
        let table = &flat.scans[0].table;
        if self.view_defaults.is_empty() {
            return Ok(table.clone());
        }
        let mut columns = table.columns.clone();
        for (slot, text) in &self.view_defaults {
            if let Some(column) = flat
                .position_of(*slot)
                .map(|position| &mut columns[position])
            {
                if column.generation.is_some() || column.is_always_numbered() == Some(true) {
                    if inserts {
                        return generated_always(column, false);
                    }
                    continue;
                }
                column.default = ColumnDefault::Expression(text.clone());
            }
        }
        let mut copy = SqlTable::new(table.handle.clone())?;
        (copy.columns, copy.view) = (columns, table.view.clone());
        Ok(Arc::new(copy))
    }

    /// The position in the table of a column that a change names.
    pub(in crate::bind) fn target_position(&self, table: &SqlTable, name: &str) -> Result<usize> {
        let Some(view) = &self.changed_view else {
            return column_position(table, name);
        };
        let relation = &view.name.name;
        let Some(column) = view
            .columns
            .iter()
            .find(|column| self.dialect.same_column(&column.name, name))
        else {
            return Err(no_column_in(relation, name));
        };
        let computed = || {
            Error::unsupported(format!(
                "setting the computed column \"{name}\" of view \"{relation}\""
            ))
        };
        match view.flat.column_of(column.slot) {
            Some((0, position)) => Ok(position),
            Some(_) => Err(Error::unsupported(format!(
                "changing several tables through the join view '{relation}'"
            ))
            .mysql(1393)),
            None => Err(computed().mysql(1348)),
        }
    }

    /// The table's columns, under the names by which the target of ON CONFLICT refers to them.
    pub(in crate::bind) fn conflict_columns(
        &self,
        table: &SqlTable,
        target: Option<&ast::ConflictTarget>,
    ) -> Result<Vec<SqlColumn>> {
        let mut named = table.columns.clone();
        let Some(view) = &self.changed_view else {
            return Ok(self.with_recorded_names(named));
        };
        named.iter_mut().for_each(|column| column.name.clear());
        for column in view.columns.iter().rev() {
            if let Some(position) = view.flat.position_of(column.slot) {
                named[position].name.clone_from(&column.name);
            }
        }
        // A view can show one column under several names.
        if let Some(ast::ConflictTarget::Columns {
            columns,
            predicate: None,
        }) = target.filter(|_| self.stored_target.is_none())
        {
            for name in columns {
                named[self.target_position(table, &name_of(name))?].name = name_of(name);
            }
        }
        Ok(self.with_recorded_names(named))
    }

    /// The columns of `excluded`, and the slots of the table's row that they come from.
    pub(in crate::bind) fn excluded_columns(
        &mut self,
        table: &SqlTable,
    ) -> Result<(Vec<Column>, Vec<Slot>)> {
        let (visible, slots) = self.table_columns("excluded", &table.columns);
        let Some(mut view) = self.changed_view.take() else {
            return Ok((visible, slots));
        };
        let mut moved = view.flat.clone();
        let stored = view.flat.scans[0].columns.iter();
        moved
            .computed
            .extend(stored.map(|&(at, slot)| (slot, Expr::slot(slots[at], table.columns[at].ty))));
        let mut values: Vec<Expr> = view.columns.iter().map(Column::expr).collect();
        moved.inline(&mut values)?;
        let columns = self.fresh_columns(&view.columns);
        view.flat
            .computed
            .extend(columns.iter().map(|column| column.slot).zip(values));
        self.changed_view = Some(view);
        Ok((columns, slots))
    }
}
