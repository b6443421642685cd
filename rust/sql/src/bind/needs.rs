//! Notes the privileges that a statement needs.

use crate::bind::Binder;
use crate::catalog::{FullName, Guarded, Need, Serial};
use crate::plan::{Change, ChangeKind, ConflictAction, Expr};
use crate::syntax::Privileges;

impl Binder<'_> {
    /// The view whose query is being bound.
    fn view(&self) -> Option<u32> {
        self.views.last().map(|view| view.oid)
    }

    pub(super) fn need(&mut self, on: Guarded, any_of: Privileges) {
        let view = self.view();
        self.needs.privileges.push(Need {
            view,
            ..Need::new(on, any_of)
        });
    }

    pub(super) fn need_passwords(&mut self) {
        self.needs.password_reads.push(self.view());
    }

    /// Naming a relation needs USAGE on its schema, and in another database the right to connect to that.
    pub(super) fn need_schema_of(&mut self, name: &FullName) {
        if let Some(names) = self
            .names
            .filter(|names| names.path.database != name.database)
            && let Some(database) = names.objects.named(&FullName::new(&name.database, "", ""))
        {
            self.need(Guarded::Object(database.clone()), Privileges::CONNECT);
        }
        if let Some(schema) = self
            .names
            .and_then(|names| names.objects.named(&name.sibling("")))
        {
            self.need(Guarded::Object(schema.clone()), Privileges::USAGE);
        }
    }

    pub(super) fn need_for_change(&mut self, change: &mut Change) {
        let table = change.target.table.table().clone();
        let mut need = |any_of| self.need(Guarded::Table(table.clone()), any_of);
        match &change.kind {
            ChangeKind::Insert { on_conflict, .. } => {
                need(Privileges::INSERT);
                if on_conflict
                    .as_ref()
                    .is_some_and(|of| matches!(of.action, ConflictAction::Update { .. }))
                {
                    need(Privileges::UPDATE);
                }
            }
            ChangeKind::Update { .. } => need(Privileges::UPDATE),
            ChangeKind::Delete { .. } => need(Privileges::DELETE),
        }
        if reads_target(change) {
            need(Privileges::SELECT);
        }
        if let (ChangeKind::Insert { values, .. }, Some(serial)) =
            (&change.kind, Serial::of(&table))
            && !serial.is_identity
            && values[serial.position].is_none()
        {
            self.need(
                Guarded::Serial(table),
                Privileges::USAGE | Privileges::UPDATE,
            );
        }
    }
}

/// Whether a condition, a new value or RETURNING reads a column of the changed table.
fn reads_target(change: &mut Change) -> bool {
    let target = change.target.slots.clone();
    let reads = |expr: &Expr| expr.slots().iter().any(|slot| target.contains(slot));
    let mut found = change.exprs_mut().into_iter().any(|expr| reads(expr));
    change
        .source
        .plan
        .walk(&mut |plan| found |= plan.exprs().into_iter().any(reads));
    found
}
