//! The definitions and settings with which a spilled commit builds its pages.
//!
//! Schema changes outside of transactions do not wait for the commit. Its last MTR therefore makes the plan again, and
//! the commit starts over if that differs, as after the creation of an index.

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_page::{Lsn, ObjectId};
use aurora_proto::Volume;

use crate::changes::append::rejection_error;
use crate::engine::Engine;
use crate::error::{Attempt, EngineError, Stop};
use crate::schema::table::Table;
use crate::storage::edit::Edit;
use crate::storage::effects::Policy;
use crate::storage::overflow::Chains;
use crate::txn::conflicts::Conflicts;
use crate::txn::{Txn, Writes};
use crate::write::apply::Definitions;
use crate::write::commit::concurrency_of;
use crate::write::publish::Published;

/// A tree whose buffered changes the commit applies.
pub(super) struct Target {
    /// The definition with which its leaves are written.
    pub table: Table,
    /// Its newest definition, which has all its indexes.
    pub head: Arc<Table>,
    /// Whether the change log needs its rows.
    pub is_logged: bool,
    /// The tree that records which transaction last wrote each of its rows (SQL's `xmin`), if that is tracked.
    pub writers: Option<Arc<Table>>,
}

pub(super) struct Plan {
    /// In the order of their ids.
    pub targets: Vec<Target>,
    /// The parents and children of the targets, by name.
    pub related: BTreeMap<String, Arc<Table>>,
    /// The last bulk load of any related table. A load's foreign key checks do not wait for the commit, so the commit
    /// starts over if this LSN changes.
    related_load: Option<Lsn>,
    pub policy: Policy,
}

impl Target {
    fn matches(&self, other: &Target) -> bool {
        let writers = |target: &Target| target.writers.as_ref().map(|writers| writers.id);
        has_same_constraints(&self.head, &other.head)
            && self.is_logged == other.is_logged
            && writers(self) == writers(other)
    }
}

/// The names of a table's parents and children.
pub(super) fn related_names(table: &Table) -> impl Iterator<Item = &String> {
    let parents = table.references.iter().map(|key| &key.def.parent);
    parents.chain(&table.definition.referenced)
}

fn has_same_constraints(one: &Table, other: &Table) -> bool {
    one.objects().eq(other.objects())
        && one.definition.references == other.definition.references
        && one.definition.referenced == other.definition.referenced
        && one.enforces_foreign_keys == other.enforces_foreign_keys
}

impl Plan {
    /// Whether pages that were built with this plan are valid under a later plan of the same transaction.
    pub fn matches(&self, later: &Plan) -> bool {
        let log = |plan: &Plan| plan.policy.log.as_ref().map(|log| log.attachments.id);
        let mut related = self.related.values().zip(later.related.values());
        (self.targets.iter().zip(&later.targets)).all(|(one, other)| one.matches(other))
            && related.all(|(one, other)| has_same_constraints(one, other))
            && self.related_load == later.related_load
            && log(self) == log(later)
    }

    /// Removes the tables of `side_writes` from the targets. They have so few changes that the commit applies them in
    /// its last MTR, as an ordinary commit would.
    pub fn without(mut self, side_writes: &Writes) -> Plan {
        self.targets
            .retain(|it| side_writes.table(it.head.id).is_none());
        self
    }

    pub fn tables(&self) -> Vec<ObjectId> {
        self.targets.iter().map(|target| target.head.id).collect()
    }

    pub fn related_tables(&self) -> Vec<ObjectId> {
        let names = self.targets.iter().flat_map(|it| related_names(&it.head));
        names
            .filter_map(|name| Some(self.related.get(name)?.id))
            .collect()
    }
}

impl<V: Volume> Engine<V> {
    /// Validates the transaction and makes its plan, in an MTR that is discarded.
    pub(super) fn plan_now(&self, txn: &Txn, now_us: i64) -> Attempt<Plan> {
        let mut plan = None;
        let make = |edit: &mut Edit<'_>, conflicts: &Conflicts| {
            edit.check_branch(txn.branch)?;
            let mut heads = self.check_commit(txn, conflicts, edit.at)?;
            plan = Some(self.plan_in(edit, txn, conflicts, &mut heads)?.0);
            Err::<(), _>(Stop::Yield)
        };
        let discarded = self.mutate(concurrency_of(txn), now_us, make, |_, _, _| {});
        plan.ok_or_else(|| discarded.err().unwrap_or(Stop::Yield))
    }

    /// Writes the transaction's schema changes to the MTR, and makes the plan for its rows.
    pub(super) fn plan_in(
        &self,
        edit: &mut Edit<'_>,
        txn: &Txn,
        conflicts: &Conflicts,
        heads: &mut Definitions,
    ) -> Attempt<(Plan, Published)> {
        let published =
            self.commit_drafts(edit, (txn, &mut Chains::default()), conflicts, heads)?;
        edit.require_number(txn)?;
        let (mut targets, mut related) = (Vec::new(), BTreeMap::new());
        for (id, head) in heads.iter() {
            let Some(table) = txn.writes.table(*id) else {
                continue;
            };
            targets.push(Target {
                table: published.for_leaves(table).clone(),
                head: head.clone(),
                is_logged: edit.logs_rows_of(head),
                writers: edit.writers_of(*id),
            });
            for name in related_names(head) {
                match self.committed_table(edit, &published, name) {
                    Ok(table) => drop(related.insert(name.clone(), table)),
                    // A missing table is an error only if a check needs it.
                    Err(Stop::Failed(error))
                        if matches!(*error, EngineError::UnknownTable { .. }) => {}
                    Err(stop) => return Err(stop),
                }
            }
        }
        targets.sort_by_key(|target| target.head.id);
        let policy = edit.effects.policy.clone();
        if let Some(reason) = &policy.read_only
            && edit.effects.changes_rows
            && txn.applied.is_none()
        {
            return Err(rejection_error(reason).into());
        }
        let last_load = |table: &Arc<Table>| conflicts.load_since(table.id, Lsn::NONE);
        let plan = Plan {
            targets,
            related_load: related.values().filter_map(last_load).max(),
            related,
            policy,
        };
        Ok((plan, published))
    }
}
