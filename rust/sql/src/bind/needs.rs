//! Notes the privileges that a statement needs.

use crate::bind::Binder;
use crate::catalog::{FullName, Guarded, Need, Serial};
use crate::plan::{Change, ChangeKind, ConflictAction, SlotSet};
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
        let read = slots_read(change);
        for (target, kind) in change.targets() {
            let mut need = |any_of| self.need(Guarded::Table(target.table.table().clone()), any_of);
            match kind {
                ChangeKind::Insert { on_conflict, .. } => {
                    need(Privileges::INSERT);
                    match on_conflict.as_ref().map(|of| &of.action) {
                        Some(ConflictAction::Update { .. }) => need(Privileges::UPDATE),
                        Some(ConflictAction::Replace) => need(Privileges::DELETE),
                        Some(ConflictAction::Nothing) | None => {}
                    }
                }
                ChangeKind::Update { .. } => need(Privileges::UPDATE),
                ChangeKind::Delete { .. } => need(Privileges::DELETE),
            }
            if target.slots.iter().any(|slot| read.contains(slot)) {
                need(Privileges::SELECT);
            }
        }
        let table = change.target.table.table().clone();
        if let (ChangeKind::Insert { values, .. }, Some(serial)) =
            (&change.kind, Serial::of(&table))
            && !serial.is_identity
            && change.in_turn.is_none()
            && values[serial.position].is_none()
        {
            self.need(
                Guarded::Serial(table),
                Privileges::USAGE | Privileges::UPDATE,
            );
        }
    }
}

/// The slots that a condition, a new value or RETURNING reads.
fn slots_read(change: &mut Change) -> SlotSet {
    let mut read = SlotSet::new();
    for expr in change.exprs_mut() {
        expr.add_slots(&mut read);
    }
    let plan = &change.source.plan;
    plan.walk(&mut |plan| {
        plan.exprs()
            .into_iter()
            .for_each(|expr| expr.add_slots(&mut read))
    });
    read
}
