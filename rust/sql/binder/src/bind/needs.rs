//! Notes the privileges that a statement needs.

use std::cell::RefCell;
use std::sync::Arc;

use aurora_datum::{Function, Type, Volatility, resolve_function};
use aurora_sql_catalog::{ExtensionCall, FullName, Guarded, Need, Object, Serial, SqlTable, View};
use aurora_sql_plan::{
    Action, Change, ChangeKind, ConflictAction, Expr, OnConflict, Plan, Slot, SlotSet,
};
use aurora_sql_syntax::Privileges;

use crate::bind::function::overloads::scalar_extension;
use crate::bind::{Binder, Rows};

impl Binder<'_> {
    /// The view whose owner's privileges count for the query that is being bound. MySQL's invoker may be a view's definer.
    pub(crate) fn acting_view(&self) -> Option<&Arc<Object>> {
        let is_invoker = |object: &Object| object.as_view().is_some_and(View::is_invoker);
        let passes_on =
            |object: &Object| is_invoker(object) && object.as_view().is_some_and(|of| of.is_mysql);
        // The condition of a policy is bound as a view with OID 0, unless a real view leads to its table.
        let found = self.views.iter().rfind(|object| !passes_on(object));
        found.filter(|object| !is_invoker(object) && object.oid != 0)
    }

    fn view(&self) -> Option<u32> {
        self.acting_view().map(|view| view.oid)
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
        self.security
            .views
            .extend(slots.first().copied().zip(self.view()));
        self.scanned.push((self.needs.privileges.len(), slots));
        self.need(Guarded::Table(table.table().clone()), Privileges::SELECT);
    }

    /// Gives the columns of a view new slots, so that the reads of its own query do not count for the need with this index.
    pub(super) fn reading_by_column(&mut self, need: usize, rows: Rows) -> Rows {
        let columns = self.fresh_columns(&rows.columns);
        let values = columns
            .iter()
            .zip(&rows.columns)
            .map(|(new, old)| (new.slot, old.expr()))
            .collect();
        let rows = Rows::new(rows.plan.computing(values), columns);
        self.scanned.push((need, rows.slots()));
        rows
    }

    /// Notes a privilege on some columns of a table, or on any one if none is given.
    pub(super) fn need_on_columns(
        &mut self,
        table: &SqlTable,
        any_of: Privileges,
        columns: Vec<usize>,
    ) {
        let need = Need::new(table.guarded(), any_of).on_columns(columns);
        self.needs.privileges.push(Need {
            view: self.view(),
            ..need
        });
    }

    /// Adds the columns that the statement reads to those needs. The optimizer's plan would not do: it can sort by a
    /// column through an index, without reading it.
    pub(super) fn note_columns_read(&mut self, action: &Action) {
        // A `ctid` has the row's key and a checksum of all its values, which a view may be meant to hide.
        let need = |table: Arc<SqlTable>| Need::new(table.guarded(), Privileges::SELECT);
        (self.needs.privileges).extend(self.shown_ctid_of.drain(..).map(need));
        if self.scanned.is_empty() && self.table_sizes.is_empty() {
            return;
        }
        let read = match action {
            Action::Query(query) => self.slots_in_use(&query.plan),
            Action::Change(change) => {
                let mut read = self.slots_in_use(&change.source.plan);
                read.extend(slots_of_change(change));
                read
            }
        };
        self.needs.skips_table_sizes = !self.table_sizes.is_empty()
            && !self.table_sizes.iter().any(|slot| read.contains(slot));
        for (need, slots) in self.scanned.drain(..) {
            let positions = (0..slots.len()).filter(|position| read.contains(&slots[*position]));
            let need = &mut self.needs.privileges[need];
            (need.columns, need.is_by_column) = (positions.collect(), true);
        }
    }

    /// The slots that a select list, a WITH query or this plan reads.
    pub(super) fn slots_in_use(&self, plan: &Plan) -> SlotSet {
        let mut plans = self.shared.iter().map(|query| &query.plan).chain([plan]);
        let mut read = slots_found(|note| plans.any(|plan| plan.contains(note)));
        read.extend(&self.passed);
        read.extend(self.changes.values().flat_map(slots_of_change));
        read
    }

    /// Notes another privilege on the same relation, and for the same role, as the need with this index.
    pub(super) fn need_also(&mut self, index: usize, any_of: Privileges) {
        let known = &self.needs.privileges[index];
        let need = Need {
            view: known.view,
            ..Need::new(known.on.clone(), any_of)
        };
        self.needs.privileges.push(need);
    }

    /// Through a view, the user needs a privilege on the view, and each view's owner on the relation below it.
    fn need_on_target(
        &mut self,
        table: &SqlTable,
        any_of: Privileges,
        columns: Vec<usize>,
        read: &SlotSet,
        is_first: bool,
    ) {
        let Some(view) = &self.changed_view else {
            return self.need_on_columns(table, any_of, columns);
        };
        let mut read = read.clone();
        read.extend(&self.passed);
        for layer in view.needs.clone() {
            let own = view.needed_columns(layer, any_of, &columns, &read);
            let need = Need {
                any_of,
                is_by_column: own.is_some(),
                columns: own.unwrap_or_default(),
                ..self.needs.privileges[layer].clone()
            };
            // The view was bound as if it were read, which has noted SELECT on each of its layers.
            match is_first {
                true => self.needs.privileges[layer] = need,
                false => self.needs.privileges.push(need),
            }
        }
    }

    /// A function of an extension needs EXECUTE, and so does an operator. A hidden one does not.
    pub(crate) fn need_to_call(&mut self, function: &'static Function, count: usize) {
        if let Some(extension) = function.extension
            && !function.name.starts_with('_')
        {
            self.need_extension(extension, function.callable().map(|of| (of, count)));
        }
    }

    /// The same for a cast that is not one of texts.
    pub(crate) fn need_to_cast(&mut self, from: Type, to: Type) {
        let extension = [from, to].into_iter().find_map(scalar_extension);
        let is_text = |ty: Type| ty == Type::Unknown || ty.category_letter() == "S";
        if let Some(extension) = extension
            && !is_text(from)
            && !is_text(to)
        {
            let names = [format!("{from}_to_{to}"), to.name().to_owned()];
            let found = names
                .iter()
                .find_map(|name| resolve_function(name, &[from]).ok());
            self.need_extension(extension, found.map(|of| (of.function, 1)));
        }
    }

    pub(crate) fn need_extension(
        &mut self,
        extension: &'static str,
        function: Option<(&'static Function, usize)>,
    ) {
        if let Some(names) = self.names {
            self.needs.extension_calls.push(ExtensionCall {
                database: names.path.database.clone(),
                extension,
                function,
            });
        }
    }

    pub(super) fn need_passwords(&mut self) {
        self.needs.password_reads.push(self.view());
    }

    pub(super) fn need_system_table(&mut self, name: FullName) {
        let view = self.view();
        self.needs.system_reads.push((name, view));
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

    pub(super) fn need_for_change(&mut self, change: &Change) {
        let mut read = slots_of_change(change);
        // A subquery's select list can pass a column of the target on. A view's own select list does so too.
        read.extend(self.passed.iter().filter(|_| self.changed_view.is_none()));
        let (inserted, compared) = (
            std::mem::take(&mut self.security.inserted),
            self.security.compared.take(),
        );
        read.extend(compared.iter().flatten().map(|at| change.target.slots[*at]));
        // A default or a trigger can put a value into `excluded` that the user may not read.
        if let ChangeKind::Insert {
            on_conflict: Some(on_conflict),
            ..
        } = &change.kind
            && let ConflictAction::Update { excluded, .. } = &on_conflict.action
            && !self.is_mysql()
        {
            for (proposed, stored) in excluded.iter().zip(&change.target.slots) {
                if read.contains(proposed) {
                    read.insert(*stored);
                }
            }
        }
        for (target, kind) in change.targets() {
            if target.table.has_triggers() {
                self.needs.routines = Some(Volatility::Volatile);
            }
            let mut wanted = privileges_for(kind);
            let view = self.changed_view.as_ref();
            let is_read = compared.is_some()
                || target.slots.iter().any(|slot| read.contains(slot))
                || view.is_some_and(|view| view.is_read(&read) || view.is_read(&self.passed));
            self.security
                .read_targets
                .extend(is_read.then_some(target.slots[0]));
            wanted.extend((is_read || wanted.is_empty()).then_some(Privileges::SELECT));
            for (index, any_of) in wanted.into_iter().enumerate() {
                let columns = match any_of {
                    Privileges::INSERT => inserted.clone(),
                    Privileges::UPDATE => kind
                        .actions()
                        .into_iter()
                        .flat_map(assignments_of)
                        .map(|(at, _)| *at)
                        .collect(),
                    _ => (0..target.slots.len())
                        .filter(|at| read.contains(&target.slots[*at]))
                        .collect(),
                };
                self.need_on_target(&target.table, any_of, columns, &read, index == 0);
            }
        }
        let table = change.target.table.table().clone();
        let takes_number = |kind: &ChangeKind, position: usize| matches!(kind, ChangeKind::Insert { values, .. } if values[position].is_none());
        if let Some(serial) = Serial::of(&table)
            && !serial.is_identity
            && change.in_turn.is_none()
            && change
                .kind
                .actions()
                .iter()
                .any(|kind| takes_number(kind, serial.position))
        {
            self.need(
                Guarded::Serial(table),
                Privileges::USAGE | Privileges::UPDATE,
            );
        }
    }
}

fn assignments_of(kind: &ChangeKind) -> &[(usize, Expr)] {
    match kind {
        ChangeKind::Update { assignments, .. }
        | ChangeKind::Insert {
            on_conflict:
                Some(OnConflict {
                    action: ConflictAction::Update { assignments, .. },
                    ..
                }),
            ..
        } => assignments,
        _ => &[],
    }
}

fn privileges_for(kind: &ChangeKind) -> Vec<Privileges> {
    match kind {
        ChangeKind::Insert { on_conflict, .. } => match on_conflict.as_ref().map(|of| &of.action) {
            Some(ConflictAction::Update { .. }) => vec![Privileges::INSERT, Privileges::UPDATE],
            Some(ConflictAction::Replace) => vec![Privileges::INSERT, Privileges::DELETE],
            Some(ConflictAction::Nothing) | None => vec![Privileges::INSERT],
        },
        ChangeKind::Update { .. } => vec![Privileges::UPDATE],
        ChangeKind::Delete { .. } => vec![Privileges::DELETE],
        ChangeKind::Merge(_) => kind
            .actions()
            .into_iter()
            .flat_map(privileges_for)
            .collect(),
    }
}

/// The slots that a condition, a new value or RETURNING reads.
fn slots_of_change(change: &Change) -> SlotSet {
    slots_found(|note| {
        change.source.plan.contains(note) || change.exprs().iter().any(|expr| expr.contains(note))
    })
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
