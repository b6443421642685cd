//! INSERT, UPDATE, DELETE and MERGE on a view that has an INSTEAD OF trigger.
//!
//! The change is bound on a table that stands in for the view. At the end, the view's query replaces the scan of that table.

use std::sync::Arc;

use aurora_datum::{Datum, Result, Type};
use aurora_sql_catalog::{Object, SqlTable};
use aurora_sql_plan::{Change, ChangeKind, ConflictAction, Expr, Plan};
use aurora_sql_syntax::refuse;

use crate::bind::Binder;
use crate::bind::changing::change::target_scan;

impl Binder<'_> {
    /// The table that stands in for a view, if the change that looks for its target fires a trigger there in each action.
    pub(in crate::bind) fn stand_in(
        &mut self,
        view: &Arc<Object>,
    ) -> Result<Option<Arc<SqlTable>>> {
        let events = self
            .target_events
            .take_if(|events| events.iter().all(|event| view.has_instead_trigger(*event)));
        let table = events
            .and(self.names)
            .map(|names| SqlTable::of_view(names.catalog.cluster()?, view));
        Ok(table.transpose()?.map(Arc::new))
    }

    /// Completes a change whose target may stand in for a view.
    pub(super) fn read_through_view(&mut self, change: &mut Change) -> Result<()> {
        let Change {
            target,
            kind,
            source,
            ..
        } = change;
        let Some((object, view)) = target
            .table
            .view
            .as_ref()
            .and_then(|object| Some((object, object.as_view()?)))
        else {
            return Ok(());
        };
        let is_merge = matches!(kind, ChangeKind::Merge(_));
        let Some(recheck) = kind.recheck_mut() else {
            let updates = matches!(kind, ChangeKind::Insert { on_conflict: Some(of), .. } if !matches!(of.action, ConflictAction::Nothing));
            return refuse(&[(
                updates,
                "ON CONFLICT DO UPDATE on a view with an INSTEAD OF trigger",
            )]);
        };
        let rows = self.view_rows(object, view)?;
        self.passed.extend(rows.slots());
        let mut columns = Vec::from_iter(
            target
                .slots
                .iter()
                .copied()
                .zip(rows.columns.iter().map(|of| of.expr())),
        );
        // The hidden key tells whether a row of the join has a row of the view.
        let key = target.slots.last().filter(|_| is_merge);
        columns.extend(key.map(|slot| (*slot, Expr::constant(Datum::Int(1), Type::Int8))));
        // No row is locked or tested again. These only make the source give the whole old row.
        *recheck = columns
            .iter()
            .map(|(slot, value)| Expr::slot(*slot, value.ty))
            .collect();
        *target_scan(&mut source.plan, target.slots[0]) = Plan::Compute {
            input: Box::new(rows.plan),
            columns,
        };
        Ok(())
    }
}
