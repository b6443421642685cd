//! Checks the foreign keys and exclusion constraints of a spilled commit, after all its changes are applied.
//!
//! The checks are sorted, so each distinct value is looked up once and each page is read once.
//!
//! ```text
//!   sort key   position of the `KeyCheck` (4 bytes) | the values, as a key prefix of the check's own tree
//! ```

use std::sync::Arc;

use aurora_page::{KeyBuf, Lsn, ObjectId, Value, decode_bound};
use aurora_proto::Volume;

use super::plan::Plan;
use super::{Building, Step};
use crate::engine::Engine;
use crate::error::{Attempt, EngineError};
use crate::index::maintain::IndexChanges;
use crate::pool::read_points::ReadPoint;
use crate::schema::table::Table;
use crate::spill::{RecordCursor, Sorter};
use crate::storage::edit::Edit;
use crate::txn::Txn;

/// The maximum number of checks in one batch.
const BATCH_CHECKS: usize = 4096;

/// What must hold for some values of a written table.
#[derive(Clone, Copy, PartialEq, Eq)]
enum KeyCheck {
    /// The foreign key at this position has a parent row.
    HasParent(usize),
    /// No row refers to the values of the unique index at this position, or of the primary key.
    Unreferenced(Option<usize>),
    /// The claim with this entry, in the exclusion constraint at this position, conflicts with no other.
    Exclusion(usize),
}

impl KeyCheck {
    /// The written table's tree that holds the values. Another transaction reads this tree when it checks the same
    /// foreign key from the other side.
    fn tree(self, table: &Table) -> &Table {
        match self {
            KeyCheck::HasParent(key) => &table.indexes[table.references[key].index].tree,
            KeyCheck::Unreferenced(Some(index)) | KeyCheck::Exclusion(index) => {
                &table.indexes[index].tree
            }
            KeyCheck::Unreferenced(None) => table,
        }
    }
}

/// Collects the checks while the rows are applied.
pub(super) struct CheckList {
    /// Each kind of check so far, with the position of its table in the plan.
    kinds: Vec<(usize, KeyCheck)>,
    sorter: Sorter,
}

/// The sorted checks that have not run yet.
pub(super) struct PendingChecks {
    kinds: Vec<(usize, KeyCheck)>,
    cursor: RecordCursor,
    /// The sort key of the last check that passed.
    passed: Vec<u8>,
    /// Keeps the snapshot of the checks readable.
    point: Arc<ReadPoint>,
}

impl CheckList {
    pub fn new(sorter: Sorter) -> CheckList {
        let kinds = Vec::new();
        CheckList { kinds, sorter }
    }

    /// Adds the checks for a batch of rows of the plan's table at position `target`.
    pub fn push(
        &mut self,
        target: usize,
        table: &Table,
        derived: &IndexChanges<'_>,
    ) -> Result<(), EngineError> {
        for (reference, values) in &derived.parents {
            let before = table
                .references
                .iter()
                .take_while(|it| !std::ptr::eq(*it, *reference));
            self.push_one((target, KeyCheck::HasParent(before.count())), table, values)?;
        }
        for (_, index, entry) in derived
            .added
            .iter()
            .filter(|(_, index, entry)| entry.claimant(index).is_some())
        {
            let before = table
                .indexes
                .iter()
                .take_while(|it| it.tree.id != index.tree.id);
            self.push_one(
                (target, KeyCheck::Exclusion(before.count())),
                table,
                &entry.values,
            )?;
        }
        for (_, name, values) in &derived.removed_parent_keys {
            let index = table.indexes.iter().position(|it| Some(it.name()) == *name);
            self.push_one((target, KeyCheck::Unreferenced(index)), table, values)?;
        }
        Ok(())
    }

    fn push_one(
        &mut self,
        kind: (usize, KeyCheck),
        table: &Table,
        values: &[Value],
    ) -> Result<(), EngineError> {
        let known = self.kinds.iter().rposition(|it| *it == kind);
        let position = known.unwrap_or_else(|| {
            self.kinds.push(kind);
            self.kinds.len() - 1
        });
        let mut sort_key = KeyBuf::from_slice(&(position as u32).to_be_bytes());
        sort_key.extend_from_slice(&kind.1.tree(table).key(values)?);
        self.sorter.push(&sort_key, &[])
    }

    fn trees(&self, plan: &Plan) -> Vec<ObjectId> {
        let tree = |(target, check): &(usize, KeyCheck)| check.tree(&plan.targets[*target].head).id;
        self.kinds.iter().map(tree).collect()
    }
}

impl PendingChecks {
    pub fn is_empty(&self) -> bool {
        self.cursor.peek().is_none()
    }

    fn check(
        &self,
        edit: &mut Edit<'_>,
        (plan, txn): (&Plan, &Txn),
        sort_key: &[u8],
    ) -> Attempt<()> {
        let (position, key) = sort_key.split_at(size_of::<u32>());
        let position = (position.iter()).fold(0, |number, byte| number << 8 | usize::from(*byte));
        let (target, check) = self.kinds[position];
        let (table, seen) = (
            &plan.targets[target].head,
            txn.seen_at_commit(self.point.at),
        );
        let values = decode_bound(&check.tree(table).schema, key).values;
        let related = |edit: &Edit<'_>, name: &str| -> Attempt<Arc<Table>> {
            let table = plan.related.get(name).cloned();
            table.ok_or_else(|| EngineError::unknown_table(name, edit.at).into())
        };
        match check {
            KeyCheck::Exclusion(index) => edit.check_exclusion(
                (table, &table.indexes[index]),
                &values[1..],
                txn.seen_at_commit(Lsn::MAX),
            ),
            KeyCheck::HasParent(key) => {
                let reference = &table.references[key];
                let parent = related(edit, &reference.def.parent)?;
                edit.check_parent(reference, &parent, &values, seen)
            }
            KeyCheck::Unreferenced(index) => {
                let name = index.map(|index| table.indexes[index].name());
                edit.check_unreferenced((table, name), &values, seen, &related)
            }
        }
    }
}

impl<V: Volume> Engine<V> {
    /// Sorts the checks, guards their trees (`engine::spilled_claims`) and then takes their snapshot.
    pub(super) fn begin_checks(&self, building: &mut Building) -> Attempt<PendingChecks> {
        let list = std::mem::replace(&mut building.checks, CheckList::new(self.sorter()?));
        let guarded = list.trees(&building.plan);
        let cursor = list.sorter.finish()?.cursor(&[])?;
        (self.committing.lock().spilled.of(&building.pages.upload)?).guarded = guarded;
        let point = self.points.open(false, || self.published());
        building.pages.read_at = Some(point.at);
        Ok(PendingChecks {
            kinds: list.kinds,
            cursor,
            passed: Vec::new(),
            point,
        })
    }

    /// Runs a batch of checks. They change nothing, so those before a stop are not repeated.
    pub(super) fn run_check_batch(
        &self,
        building: &mut Building,
        checks: &mut PendingChecks,
        Step { txn, now_us }: Step<'_>,
    ) -> Attempt<()> {
        let checked = building.pages.run_batch(self, now_us, |edit, batch| {
            while let Some((sort_key, _)) = checks.cursor.peek()
                && batch.done < BATCH_CHECKS
                && !batch.is_full(edit)
            {
                if checks.passed != sort_key {
                    match checks.check(edit, (&building.plan, txn), sort_key) {
                        // Only a completed batch evicts the pages that it has read.
                        Err(_) if batch.done > 0 => break,
                        checked => checked?,
                    }
                    sort_key.clone_into(&mut checks.passed);
                }
                checks.cursor.advance()?;
                batch.done += 1;
            }
            Ok(())
        });
        checked.map(drop)
    }
}
