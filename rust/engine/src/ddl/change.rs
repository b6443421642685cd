//! Transactional schema changes that only edit table definitions, without building a new B+tree.

use std::sync::Arc;

use aurora_proto::Volume;

use crate::catalog::alter_table::check_unreferenced;
use crate::ddl::draft::parent_mode;
use crate::engine::Engine;
use crate::error::{Attempt, EngineError};
use crate::locks::LockMode::{self, Exclusive, ShareRowExclusive};
use crate::schema::constraints::Reference;
use crate::schema::counter::{CounterState, DraftCounter};
use crate::schema::definition::{Definition, Subject, Timing};
use crate::schema::enforcement::PARTITION_CHANGES;
use crate::schema::evolve::{Alter, NewConstraint};
use crate::schema::table::Table;
use crate::txn::Txn;

/// A change of one table within a transaction.
#[derive(Clone, PartialEq, Debug)]
pub enum SchemaChange {
    /// Changes the table's columns or name.
    Alter(Alter),
    /// Adds a constraint. A foreign key needs its index first.
    AddConstraint(NewConstraint),
    /// Drops a check, or a foreign key with its index.
    DropConstraint(String),
    /// Drops an index.
    DropIndex(String),
    /// Gives the index with the first name the tree of the second, which must be equal to it and is dropped.
    SwapIndex(String, String),
    /// Renames an index or a constraint from the first name to the second.
    RenameMember(String, String),
    /// Sets or removes the annotation with this subject and label.
    Annotate(Subject, String, Option<String>),
    /// Changes when a foreign key or a unique index is checked.
    SetTiming(String, Timing),
    /// Drops the table.
    Drop,
}

impl<V: Volume> Engine<V> {
    /// Changes a table, and the tables that foreign keys link to it.
    pub fn change_schema(&self, txn: &mut Txn, name: &str, change: &SchemaChange) -> Attempt<()> {
        let SchemaChange::DropConstraint(constraint) = change else {
            return self.apply_change(txn, name, change);
        };
        // The constraint's deferred violations must not block its drop. They remain recorded, because a rollback to a
        // savepoint may bring the constraint back.
        txn.deferred.dropping = Some((name.to_owned(), constraint.clone()));
        let changed = self.apply_change(txn, name, change);
        txn.deferred.dropping = None;
        changed
    }

    #[inline(never)]
    fn apply_change(&self, txn: &mut Txn, name: &str, change: &SchemaChange) -> Attempt<()> {
        // Everything that may need a retry, such as a page read, runs before the first change, so a retry is safe.
        let table = match change {
            SchemaChange::Annotate(Subject::Table, label, _) if label == PARTITION_CHANGES => {
                self.draft_existing_as(txn, name, LockMode::ShareUpdateExclusive)?
            }
            _ => self.draft_existing(txn, name)?,
        };
        let after = match change {
            SchemaChange::Alter(alter @ Alter::Rename { to }) => {
                if self.draft(txn, to)?.is_some() {
                    return Err(EngineError::TableExists { table: to.clone() }.into());
                }
                let rename = |definition: &mut Definition| {
                    let parents = definition.references.iter_mut().map(|of| &mut of.parent);
                    parents
                        .chain(&mut definition.referenced)
                        .filter(|own| *own == name)
                        .for_each(|own| own.clone_from(to));
                };
                let renamed = table.altered(alter)?.redefined(rename)?;
                for child in children(&table) {
                    self.draft(txn, child)?;
                }
                self.change_linked(txn, &table, table.linked(), ShareRowExclusive, rename)?;
                renamed
            }
            SchemaChange::Alter(alter) => {
                let altered = table.altered(alter)?;
                self.check_fits(&altered)?;
                altered
            }
            SchemaChange::AddConstraint(rule) => {
                let changed = table.with_constraint(rule)?;
                if let NewConstraint::Reference(spec) = rule {
                    let mode = parent_mode(txn, &spec.parent, ShareRowExclusive);
                    let parent = self.draft_existing_as(txn, &spec.parent, mode)?;
                    Reference::check_spec(&table, &parent, spec)?;
                    self.change_linked(txn, &table, [&spec.parent], mode, |of| {
                        of.note_child(name)
                    })?;
                }
                changed
            }
            SchemaChange::DropConstraint(constraint) => {
                let (changed, parent) = table.without_constraint(constraint)?;
                let mode =
                    (parent.as_ref()).map_or(Exclusive, |of| parent_mode(txn, of, Exclusive));
                self.change_linked(txn, &table, &parent, mode, |of| of.forget_child(name))?;
                changed
            }
            SchemaChange::DropIndex(index) => {
                table
                    .index(index)
                    .ok_or_else(|| table.unknown_index(index, txn.snapshot(), "does not exist"))?;
                let children = children(&table).map(|child| self.latest_table_for_txn(txn, child));
                table.check_unused(index, &children.collect::<Attempt<Vec<_>>>()?)?;
                table.redefined(|of| of.indexes.retain(|def| def.name != *index))?
            }
            SchemaChange::SwapIndex(index, twin) => {
                let missing = || table.unknown_index(twin, txn.snapshot(), "does not exist");
                let mut new = table.index(twin).ok_or_else(missing)?.def.clone();
                new.name.clone_from(index);
                table.redefined(|of| {
                    of.indexes.retain(|def| def.name != *twin);
                    if let Some(old) = of.indexes.iter_mut().find(|def| def.name == *index) {
                        *old = new;
                    }
                })?
            }
            SchemaChange::RenameMember(member, to) => {
                let follow = |definition: &mut Definition| {
                    let to_table = definition
                        .references
                        .iter_mut()
                        .filter(|of| of.parent == name);
                    to_table
                        .flat_map(|of| &mut of.parent_index)
                        .filter(|own| *own == member)
                        .for_each(|own| own.clone_from(to));
                };
                let renamed = table.with_member_name(member, to)?.redefined(follow)?;
                self.change_linked(txn, &table, children(&table), Exclusive, follow)?;
                renamed
            }
            SchemaChange::Annotate(subject, label, text) => table.redefined(|of| {
                let about = (subject.clone(), label.clone());
                match text {
                    Some(text) => of.annotations.insert(about, text.clone()),
                    None => of.annotations.remove(&about),
                };
            })?,
            SchemaChange::SetTiming(member, timing) => table.redefined(|of| {
                let keys = of
                    .references
                    .iter_mut()
                    .map(|def| (&def.name, &mut def.timing));
                let unique = of.indexes.iter_mut().filter(|def| def.unique);
                for (_, own) in keys
                    .chain(unique.map(|def| (&def.name, &mut def.timing)))
                    .filter(|(name, _)| *name == member)
                {
                    *own = *timing;
                }
            })?,
            SchemaChange::Drop => {
                check_unreferenced(&table)?;
                self.change_linked(txn, &table, parents(&table), Exclusive, |of| {
                    of.forget_child(name)
                })?;
                return self.redraft(txn, Some(&table), None).map(drop);
            }
        };
        self.redraft(txn, Some(&table), Some(after)).map(drop)
    }

    /// Sets a table's auto-increment counter as part of the transaction. Unlike other changes, it is allowed while
    /// the table has deferred violations.
    pub fn restart_counter(&self, txn: &mut Txn, name: &str, state: CounterState) -> Attempt<()> {
        let before = self.draft(txn, name)?;
        let before = before.ok_or_else(|| EngineError::unknown_table(name, txn.snapshot()))?;
        let after = Table {
            draft_counter: Some(DraftCounter::new(state)),
            ..Table::clone(&before)
        };
        self.redraft(txn, Some(&before), Some(after)).map(drop)
    }

    /// Locks the named tables other than `table`, and then changes their definitions.
    pub(super) fn change_linked<'n>(
        &self,
        txn: &mut Txn,
        table: &Table,
        names: impl IntoIterator<Item = &'n String>,
        mode: LockMode,
        change: impl Fn(&mut Definition),
    ) -> Attempt<()> {
        let mut linked: Vec<Arc<Table>> = Vec::new();
        for name in names {
            if *name != table.name && linked.iter().all(|other| other.name != *name) {
                linked.push(self.draft_existing_as(txn, name, mode)?);
            }
        }
        for before in linked {
            let after = before.redefined(&change)?;
            if after.definition != before.definition {
                self.redraft(txn, Some(&before), Some(after))?;
            }
        }
        Ok(())
    }
}

pub(super) fn parents(table: &Table) -> impl Iterator<Item = &String> {
    table.definition.references.iter().map(|of| &of.parent)
}

pub(super) fn children(table: &Table) -> impl Iterator<Item = &String> {
    table.definition.referenced.iter()
}
