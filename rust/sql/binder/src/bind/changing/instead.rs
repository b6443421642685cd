//! INSERT, UPDATE and DELETE on a view that has an INSTEAD OF trigger.
//!
//! The change is bound on a table that stands in for the view. At the end, the view's query replaces the scan of that table.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_sql_catalog::{Object, SqlTable};
use aurora_sql_plan::{Change, ChangeKind, ConflictAction, Expr, Plan};
use aurora_sql_syntax::refuse;

use crate::bind::Binder;

impl Binder<'_> {
    /// The table that stands in for a view, if the change that looks for its target fires a trigger there.
    pub(in crate::bind) fn stand_in(
        &mut self,
        view: &Arc<Object>,
    ) -> Result<Option<Arc<SqlTable>>> {
        let event = self
            .target_event
            .take_if(|event| view.has_instead_trigger(*event));
        let table = event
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
        let (ChangeKind::Update { recheck, .. } | ChangeKind::Delete { recheck }) = kind else {
            let updates = matches!(kind, ChangeKind::Insert { on_conflict: Some(of), .. } if !matches!(of.action, ConflictAction::Nothing));
            return refuse(&[(
                updates,
                "ON CONFLICT DO UPDATE on a view with an INSTEAD OF trigger",
            )]);
        };
        let rows = self.view_rows(object, view)?;
        self.passed.extend(rows.slots());
        let columns = Vec::from_iter(
            target
                .slots
                .iter()
                .copied()
                .zip(rows.columns.iter().map(|of| of.expr())),
        );
        // No row is locked or tested again. These only make the source give the whole old row.
        *recheck = columns
            .iter()
            .map(|(slot, value)| Expr::slot(*slot, value.ty))
            .collect();
        let mut scan = &mut source.plan;
        while !scan.inputs().is_empty() {
            scan = scan.inputs_mut().swap_remove(0);
        }
        *scan = Plan::Compute {
            input: Box::new(rows.plan),
            columns,
        };
        Ok(())
    }
}
