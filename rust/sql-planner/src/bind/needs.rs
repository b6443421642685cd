//! Notes the privileges that a statement needs.

use std::cell::RefCell;

use crate::bind::Binder;
use crate::catalog::{FullName, Guarded, Need, Serial, SqlTable};
use crate::plan::{Action, Change, ChangeKind, ConflictAction, Expr, Plan, Slot, SlotSet};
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

    /// A query needs SELECT on a table whose columns are in these slots.
    pub(super) fn need_to_scan(&mut self, table: &SqlTable, slots: Vec<Slot>) {
        self.scanned.push((self.needs.privileges.len(), slots));
        self.need(Guarded::Table(table.table().clone()), Privileges::SELECT);
    }

    /// Adds the columns that the statement reads to those needs. The optimizer's plan would not do: it can sort by a
    /// column through an index, without reading it.
    pub(super) fn note_columns_read(&mut self, action: &mut Action) {
        if self.scanned.is_empty() {
            return;
        }
        let read = match action {
            Action::Query(query) => self.slots_in_use(&query.plan),
            Action::Change(change) => {
                let mut read = self.slots_in_use(&change.source.plan);
                for expr in change.exprs_mut() {
                    read.extend(slots_found(|note| expr.contains(note)));
                }
                read
            }
        };
        for (need, slots) in self.scanned.drain(..) {
            let positions = (0..slots.len()).filter(|position| read.contains(&slots[*position]));
            self.needs.privileges[need].columns = positions.collect();
        }
    }

    /// The slots that a select list, a WITH query or this plan reads.
    pub(super) fn slots_in_use(&self, plan: &Plan) -> SlotSet {
        let mut plans = self.shared.iter().map(|query| &query.plan).chain([plan]);
        let mut read = slots_found(|note| plans.any(|plan| plan.contains(note)));
        read.extend(&self.passed);
        read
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

/// The slots among all the expressions that a search tests, those of subqueries included.
fn slots_found(search: impl FnOnce(&dyn Fn(&Expr) -> bool) -> bool) -> SlotSet {
    let read = RefCell::new(SlotSet::new());
    search(&|expr| {
        read.borrow_mut().extend(expr.as_slot());
        false
    });
    read.into_inner()
}
