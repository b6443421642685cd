//! Scratch tables: hidden tables in which transactional DDL builds a new tree. A table or an index then adopts that
//! tree as its own.

use std::sync::Arc;

use aurora_page::{Lsn, ObjectId};
use aurora_proto::Volume;

use super::EncodedRows;
use super::change::{children, parents};
use crate::catalog::index_exists;
use crate::catalog::spec::TableSpec;
use crate::engine::Engine;
use crate::error::{Attempt, EngineError};
use crate::lock_wait::LockName;
use crate::locks::LockMode::{Exclusive, ShareRowExclusive};
use crate::locks::{LockWaitPolicy, scratch_lock};
use crate::naming::SCRATCH_PREFIX;
use crate::schema::constraints::{Reference, ReferenceSpec};
use crate::schema::definition::{IndexDef, IndexState};
use crate::schema::evolve::NewConstraint;
use crate::schema::index::{Index, IndexSpec};
use crate::schema::table::Table;
use crate::txn::{Commit, Row, Txn, Write};

impl Table {
    /// Resolves `spec` to an index that has no storage yet, so that the caller can derive its entries and their schema.
    pub fn planned_index(&self, spec: &IndexSpec) -> Result<Index, EngineError> {
        if self.index(&spec.name).is_some() {
            return Err(index_exists(&self.name, &spec.name));
        }
        Index::resolve(
            self,
            &Index::def_from_spec(self, spec, ObjectId(0), IndexState::Ready(Lsn::NONE))?,
        )
    }

    /// The same for an index that is to replace one of the table's.
    pub fn replanned_index(&self, old: &Index) -> Result<Index, EngineError> {
        let def = IndexDef {
            id: ObjectId(0),
            root: Default::default(),
            state: IndexState::Ready(Lsn::NONE),
            ..old.restamped()
        };
        Index::resolve(self, &def)
    }
}

impl<V: Volume> Engine<V> {
    /// Generates and locks a name for a scratch table. The lock keeps the table alive until the transaction ends.
    ///
    /// Pass the same `name` on each retry.
    pub fn reserve_scratch(&self, txn: &mut Txn, name: &mut Option<String>) -> Attempt<String> {
        // Include an LSN to make the name unique, because transaction ids restart with each engine.
        let (at, id, number) = (self.published().0, txn.id().0, txn.writes.scratch.len());
        let name = name.get_or_insert_with(|| format!("{SCRATCH_PREFIX}{at}.{id}.{number}"));
        txn.check_writable("a schema change")
            .map_err(|error| self.with_writer(error))?;
        // Take the lock without advancing the snapshot, because a query may still be reading the rows that will fill
        // this table.
        let named = || LockName {
            table: name.clone(),
            key: String::new(),
        };
        txn.locks
            .take(scratch_lock(name), LockWaitPolicy::Wait, named)?;
        txn.writes.scratch.push(name.clone());
        Ok(name.clone())
    }

    /// Creates a scratch table. It gets the indexes of the spec's foreign keys, but not the keys themselves.
    pub fn create_scratch(
        &self,
        name: &str,
        spec: &TableSpec,
        now_us: i64,
    ) -> Attempt<(Arc<Table>, Option<Commit>)> {
        if !name.starts_with(SCRATCH_PREFIX) {
            let (expected, got) = ("a reserved name of a scratch table", name.to_owned());
            return Err(EngineError::TableName { expected, got }.into());
        }
        let mut spec = spec.clone();
        spec.indexes
            .extend(spec.references.drain(..).map(|reference| reference.index()));
        self.create_named(name, &spec, false, now_us)
    }

    /// Advances the snapshot so that the transaction sees its scratch table `name`, and returns that table's
    /// definition.
    pub fn scratch(&self, txn: &mut Txn, name: &str) -> Attempt<Arc<Table>> {
        self.move_snapshot(txn)?;
        let found = self
            .table_in(txn, name)?
            .filter(|_| txn.writes.scratch.iter().any(|own| own == name));
        Ok(found.ok_or_else(|| EngineError::unknown_table(name, txn.snapshot()))?)
    }

    /// Turns a scratch table into the table `name`, replacing any existing one, and adds the foreign keys `references`.
    ///
    /// The caller checks the rows against `references`, and against other tables' foreign keys to this table.
    pub fn adopt_table(
        &self,
        txn: &mut Txn,
        name: &str,
        scratch: &str,
        references: &[ReferenceSpec],
    ) -> Attempt<Arc<Table>> {
        let before = self
            .draft(txn, name)?
            .map(|_| self.draft_existing(txn, name))
            .transpose()?;
        let scratch = self.scratch(txn, scratch)?;
        let mut table = Table {
            name: name.to_owned(),
            ..Table::clone(&scratch)
        }
        .redefined(|of| {
            let others = before
                .iter()
                .flat_map(|before| children(before))
                .filter(|child| *child != name);
            of.referenced = others.cloned().collect();
        })?;
        // A key that the table already has needs no lock on its parent: whoever drops, renames or rewrites the parent
        // locks this table too.
        let is_new = |spec: &ReferenceSpec| {
            let mut known = before.iter().flat_map(|of| &of.definition.references);
            !known.any(|of| of.parent == spec.parent && of.parent_index == spec.parent_index)
        };
        for spec in references {
            let other = (spec.parent != name)
                .then(|| match is_new(spec) {
                    true => self.draft_existing_as(txn, &spec.parent, ShareRowExclusive),
                    false => self.latest_table_for_txn(txn, &spec.parent),
                })
                .transpose()?;
            Reference::check_spec(&table, other.as_deref().unwrap_or(&table), spec)?;
            table = table.with_constraint(&NewConstraint::Reference(spec.clone()))?;
        }
        for child in children(&table).filter(|child| *child != name) {
            let child = self.draft_existing(txn, child)?;
            let mut to_table = child.references.iter().filter(|of| of.def.parent == name);
            to_table.try_for_each(|of| Reference::check_spec(&child, &table, &of.spec()))?;
        }
        let former = before.iter().flat_map(|before| parents(before));
        let former = former.filter(|parent| parents(&table).all(|kept| kept != *parent));
        self.change_linked(txn, &table, former, Exclusive, |of| of.forget_child(name))?;
        let added = references
            .iter()
            .filter(|spec| is_new(spec))
            .map(|spec| &spec.parent);
        self.change_linked(txn, &table, added, ShareRowExclusive, |of| {
            of.note_child(name)
        })?;
        self.redraft(txn, before.as_ref(), Some(table))?;
        self.latest_table_for_txn(txn, name)
    }

    /// Notes that a table which was just adopted continues the auto-increment numbers of the one that it replaces.
    /// `next` is its own next number.
    pub fn continue_counter(
        &self,
        txn: &mut Txn,
        name: &str,
        replaced: &Table,
        next: i64,
    ) -> Attempt<Arc<Table>> {
        let before = self.draft_existing(txn, name)?;
        if let Some(counter) = &replaced.draft_counter {
            counter.advance_to(next);
        }
        let after = Table {
            draft_counter: replaced.draft_counter.clone(),
            earlier_counters: [&replaced.earlier_counters[..], &[replaced.id]].concat(),
            ..Table::clone(&before)
        };
        self.redraft(txn, Some(&before), Some(after))?;
        self.latest_table_for_txn(txn, name)
    }

    /// Turns a scratch table's tree into an index of the table `name`. The tree and the extra entries in `more` must
    /// together cover all rows that the transaction sees. It replaces any index with its name.
    ///
    /// The caller checks that a unique index has no duplicates.
    pub fn adopt_index(
        &self,
        txn: &mut Txn,
        name: &str,
        (planned, scratch): (&Index, &str),
        more: &EncodedRows,
    ) -> Attempt<Arc<Index>> {
        let before = self.draft_existing(txn, name)?;
        let scratch = self.scratch(txn, scratch)?;
        let def = IndexDef {
            id: scratch.id,
            root: scratch.root,
            ..planned.def.clone()
        };
        let replaced = before.indexes.iter().position(|of| of.name() == def.name);
        let after = before.redefined(|of| match replaced {
            Some(at) => of.indexes[at] = def,
            None => of.indexes.push(def),
        })?;
        let index = after.indexes[replaced.unwrap_or(before.indexes.len())].clone();
        let position = self.redraft(txn, Some(&before), Some(after))?;
        txn.writes.drafts[position].fresh.push(scratch.id);
        let limits = self.limits_of(txn);
        for (key, row) in more.rows() {
            self.spill_if_full(txn)?;
            let row = Row::Inline(row.to_vec());
            txn.writes.put(
                &index.tree,
                key.clone(),
                Write::Put { row, new: false },
                limits,
            )?;
        }
        Ok(index)
    }
}
