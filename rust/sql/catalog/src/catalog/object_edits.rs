//! A transaction's uncommitted changes of objects.
//!
//! They stay in memory, and the transaction sees them on top of the committed objects. Only its commit locks the table of
//! objects and writes their rows. So open transactions do not wait for each other unless they change related objects.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use aurora_datum::Result;
use aurora_engine::{Attempt, SchemaChange, Subject, Txn};
use aurora_page::Value;
use aurora_session::{CommitStage, Host, Transaction, Via, Waiter};
use parking_lot::Mutex;

use super::multimap::Multimap;
use super::object_reads::{CHANGES_NOTE, changes_with, decode};
use super::objects::{OBJECTS_TABLE, Object, Objects};
use crate::error::OrSql;

/// An OID with its new object, or with `None` if that is dropped.
pub struct ObjectEdit(pub u32, pub Option<Arc<Object>>);

#[derive(Clone, Default)]
pub struct ObjectEdits {
    by_oid: Multimap<Arc<ObjectEdit>>,
    /// Identifies this set of edits within the process. It is zero for the empty set.
    stamp: u64,
    last: Arc<Mutex<Option<Applied>>>,
}

/// The last result of [`ObjectEdits::apply`], from which the next one is derived.
struct Applied {
    committed: Arc<Objects>,
    edits: Multimap<Arc<ObjectEdit>>,
    result: Arc<Objects>,
}

impl ObjectEdits {
    /// `None` if the transaction has changed no object.
    pub fn of(txn: &Transaction, waiter: impl Waiter) -> Result<Option<ObjectEdits>> {
        if !txn.has_stage(CommitStage::Objects) {
            return Ok(None);
        }
        txn.later_step(waiter, |_, txn| Attempt::Ok(txn.attached().cloned()))
            .or_sql()
    }

    /// A plan is valid only where this number is the same as when it was made.
    #[inline]
    pub fn stamp_in(txn: &Txn) -> u64 {
        txn.attached::<ObjectEdits>().map_or(0, |edits| edits.stamp)
    }

    pub fn stamp(&self) -> u64 {
        self.stamp
    }

    /// Stores or drops an object. The table of objects must exist by the time of the commit.
    pub fn record(
        txn: &Transaction,
        waiter: Via<'_>,
        oid: u32,
        object: Option<&Object>,
    ) -> Result<()> {
        static NEXT_STAMP: AtomicU64 = AtomicU64::new(1);
        // The transaction must see exactly what others will read back.
        let object = object
            .map(|object| decode(&object.row()).map(Arc::new))
            .transpose()?;
        let mut edits = ObjectEdits::of(txn, waiter)?.unwrap_or_default();
        edits
            .by_oid
            .set((0, oid.into()), Some(Arc::new(ObjectEdit(oid, object))));
        edits.stamp = NEXT_STAMP.fetch_add(1, Ordering::Relaxed);
        txn.before_commit(CommitStage::Objects, write_at_commit);
        let attached = txn.later_step(waiter, |_, txn| {
            txn.attach(edits.clone());
            Attempt::Ok(())
        });
        attached.or_sql()
    }

    /// The edits that were made after an earlier state.
    pub fn since(&self, earlier: &ObjectEdits) -> Vec<&ObjectEdit> {
        let positions = self.by_oid.differences(&earlier.by_oid).into_iter();
        positions
            .filter_map(|position| Some(&**self.by_oid.at(position)?))
            .collect()
    }

    /// The committed objects with these edits.
    pub fn apply(&self, committed: Arc<Objects>) -> Arc<Objects> {
        let mut last = self.last.lock();
        let last = last.get_or_insert_with(|| Applied {
            committed: committed.clone(),
            edits: Multimap::default(),
            result: committed.clone(),
        });
        let edited = self
            .by_oid
            .differences(&last.edits)
            .into_iter()
            .map(|(_, oid)| oid as u32);
        for oid in edited.chain(committed.differences(&last.committed)) {
            let object = match self.by_oid.at((0, oid.into())) {
                Some(edit) => edit.1.clone(),
                None => committed.get(oid).cloned(),
            };
            Arc::make_mut(&mut last.result).set(oid, object);
        }
        (last.committed, last.edits) = (committed, self.by_oid.clone());
        last.result.clone()
    }
}

fn write_at_commit(txn: &Transaction, host: &dyn Host) -> aurora_session::Result<()> {
    let edits = txn.later_step(Via(host), |_, txn| {
        txn.finish_reads();
        Attempt::Ok(txn.attached::<ObjectEdits>().cloned())
    })?;
    let Some(edits) = edits else { return Ok(()) };
    let rows = edits
        .by_oid
        .values()
        .map(|edit| (edit.0, edit.1.as_deref()));
    write_objects(txn, Via(host), OBJECTS_TABLE, &Vec::from_iter(rows))
}

/// Locks a table of objects, and writes or deletes the rows with these ascending OIDs.
pub fn write_objects(
    txn: &Transaction,
    waiter: Via<'_>,
    table: &str,
    rows: &[(u32, Option<&Object>)],
) -> aurora_session::Result<()> {
    let table = txn.schema(waiter).existing(table)?;
    for (oid, object) in rows {
        let key = table.key(&[Value::Int((*oid).into())])?;
        txn.later_step(waiter, |engine, txn| match object {
            Some(object) => engine.upsert(txn, &table, object.row()).map(drop),
            None => engine.delete(txn, &table, &key).map(drop),
        })?;
    }
    // Any annotation gives the table a new definition, which tells all sessions that the objects have changed.
    let note = changes_with(&table, &Vec::from_iter(rows.iter().map(|(oid, _)| *oid)));
    let change = SchemaChange::Annotate(Subject::Table, CHANGES_NOTE.to_owned(), Some(note));
    txn.schema(waiter).change(&table.name, &change)
}
