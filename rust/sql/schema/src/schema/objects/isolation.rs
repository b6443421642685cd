//! Isolates concurrent changes of objects from each other.
//!
//! A statement changes objects optimistically, in its transaction's memory. At its end it takes the locks for what it has
//! changed. If a commit since its start conflicts with those changes, it is undone, and runs again under the locks.
//!
//! | Lock | Exclusive for | Shared for |
//! |---|---|---|
//! | Name | Creating an object, or renaming one, to that name | |
//! | Row | Any change of the object | A new membership that leads to the role, so that no cycle can form |
//! | Object | A drop, a rename, or any change of a type or a view | A new reference to it, or something new in the schema |
//!
//! For example, A runs `DROP VIEW v` while B runs `CREATE VIEW w AS TABLE v`. If A locks `v` first, B waits, runs again
//! after A's commit, and finds no `v`. Otherwise A waits, and then finds that `w` depends on `v`.
//!
//! The check for conflicts compares every state that the statement has read with the next. The first and the last would
//! not be enough: neither has a function that was created, named by the statement, and dropped again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::{INTERNAL_PREFIX, LockMode, LockWaitPolicy};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{
    Object, ObjectBody, ObjectEdit, ObjectEdits, ObjectStates, Objects, internal_name,
};

use crate::schema::Ddl;

/// The name that any change of an object locks.
pub(super) fn row_lock(oid: u32) -> String {
    format!("{INTERNAL_PREFIX}row.{oid}")
}

fn name_lock(object: &Object) -> String {
    let name = &object.name;
    // A database has one extension of each name, in whichever schema.
    let schema = if matches!(object.body, ObjectBody::Extension) {
        ""
    } else {
        &name.schema
    };
    format!(
        "{INTERNAL_PREFIX}name.{}.{schema}.{}",
        name.database, name.name
    )
}

/// The locks that some changes need, by name. The value says whether the lock is exclusive.
#[derive(Default)]
struct Locks(BTreeMap<String, bool>);

impl Locks {
    fn exclude(&mut self, name: String) {
        self.0.insert(name, true);
    }

    fn share(&mut self, name: String) {
        self.0.entry(name).or_default();
    }

    fn conflict_with(&self, other: &Locks) -> bool {
        other
            .0
            .iter()
            .any(|(name, theirs)| self.0.get(name).is_some_and(|own| *own || *theirs))
    }

    /// Adds the locks for the change of one object between the first and the last of some states.
    fn add_change(&mut self, oid: u32, states: &[Arc<Objects>]) {
        let [before, .., after] = states else { return };
        let (old, new) = (before.get(oid), after.get(oid));
        let keeps_name = old.zip(new).is_some_and(|(old, new)| old.name == new.name);
        self.exclude(row_lock(oid));
        // Dependents hold copies of a type's definition, and of a view's columns.
        if old.is_some_and(|old| !keeps_name || old.as_type().is_some() || old.as_view().is_some())
        {
            self.exclude(internal_name(oid));
        }
        let Some(new) = new else { return };
        if !keeps_name {
            self.exclude(name_lock(new));
            let schema = if new.name.name.is_empty() {
                ""
            } else {
                &new.name.schema
            };
            for container in states
                .iter()
                .filter_map(|state| state.schema(&new.name.database, schema))
            {
                self.share(internal_name(container.oid));
            }
        }
        let known: BTreeSet<u32> = old.map(|old| old.references()).unwrap_or_default();
        for needed in new.references().difference(&known) {
            self.share(internal_name(*needed));
        }
        if let Some((old, new)) = old.and_then(|old| old.as_role()).zip(new.as_role()) {
            let added = new
                .member_of
                .iter()
                .filter(|new| old.member_of.iter().all(|old| old.role != new.role));
            for role in added.flat_map(|membership| after.memberships(membership.role)) {
                self.share(row_lock(role));
            }
        }
    }

    /// The locks that the commits between some states have needed.
    fn of_commits(states: &[Arc<Objects>]) -> Locks {
        let mut locks = Locks::default();
        for pair in states.windows(2) {
            let (before, after) = (&pair[0], &pair[1]);
            for oid in after.differences(before) {
                // An unchanged object may have been decoded twice.
                if before.get(oid).map(|of| of.row()) != after.get(oid).map(|of| of.row()) {
                    locks.add_change(oid, pair);
                }
            }
        }
        locks
    }
}

impl Ddl<'_> {
    /// Runs a statement that may change objects, as often as it takes.
    pub fn isolated<T>(&self, mut statement: impl FnMut(&Ddl<'_>) -> Result<T>) -> Result<T> {
        self.begin(false)?;
        loop {
            let states = &ObjectStates::default();
            let ddl = Ddl {
                states: Some(states),
                ..*self
            };
            let (committed, edits) = (ddl.committed_objects()?, ddl.object_edits()?);
            let savepoint = self.txn.savepoint(self.waiter, None).or_sql()?;
            let done = statement(&ddl)
                .and_then(|outcome| Ok((outcome, ddl.lock_changes(committed, &edits, states)?)));
            // The locks outlast this rollback, so the next attempt meets no conflict on them.
            self.txn
                .leave_savepoint(self.waiter, savepoint, matches!(done, Ok((_, false))))
                .or_sql()?;
            if let (outcome, true) = done? {
                return Ok(outcome);
            }
        }
    }

    fn committed_objects(&self) -> Result<Arc<Objects>> {
        Ok(self.catalog()?.committed_objects()?.0)
    }

    fn object_edits(&self) -> Result<ObjectEdits> {
        Ok(ObjectEdits::of(self.txn, self.waiter)?.unwrap_or_default())
    }

    /// Locks what the statement has changed since it began in this state. Returns false if it must run again.
    fn lock_changes(
        &self,
        committed: Arc<Objects>,
        earlier: &ObjectEdits,
        states: &ObjectStates,
    ) -> Result<bool> {
        let edits = self.object_edits()?;
        if edits.stamp() == earlier.stamp() {
            return Ok(true);
        }
        let mut course = vec![earlier.apply(committed)];
        course.extend(states.to_vec());
        course.push(edits.apply(self.committed_objects()?));
        let mut locks = Locks::default();
        for ObjectEdit(oid, _) in edits.since(earlier) {
            locks.add_change(*oid, &course);
            if self.excludes_readers && course[0].get(*oid).is_some_and(|of| of.as_view().is_some())
            {
                let (name, waiting) = (internal_name(*oid), LockWaitPolicy::Wait);
                self.step(|engine, txn| {
                    engine.lock_table(txn, &name, LockMode::Redefine, waiting)
                })?;
            }
        }
        self.take_locks(&locks)?;
        // This adds the state under the locks.
        self.committed_objects()?;
        Ok(!locks.conflict_with(&Locks::of_commits(&states.to_vec())))
    }

    fn take_locks(&self, locks: &Locks) -> Result<()> {
        for (name, is_exclusive) in &locks.0 {
            self.step(|engine, txn| match is_exclusive {
                true => engine.lock_table(txn, name, LockMode::Exclusive, LockWaitPolicy::Wait),
                false => engine.hold_table(txn, name),
            })?;
        }
        self.step(|engine, txn| engine.move_snapshot(txn))
    }
}
