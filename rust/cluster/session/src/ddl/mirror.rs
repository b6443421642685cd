//! Gives an applier's tables the definitions that they have at the source, and repeats its loads.

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_engine::{Attempt, EncodedRows, IndexDef, LogEvent, RowImages, Table, TableSpec};
use aurora_page::{KeyBuf, Value};

use crate::ddl::editor::SchemaEditor;
use crate::ddl::fill::Fill;
use crate::error::{Error, Result};
use crate::step::Interruptible;

/// The rows that go into a load at a time.
const LOAD_STEP_ROWS: usize = 128;

/// A [`LogEvent::Schema`].
pub(crate) struct Redefinition {
    before: Option<Arc<Table>>,
    after: Option<Arc<Table>>,
    is_emptied: bool,
}

impl Redefinition {
    pub fn of(event: &LogEvent) -> Option<Redefinition> {
        let LogEvent::Schema {
            before,
            after,
            is_emptied,
        } = event
        else {
            return None;
        };
        Some(Redefinition {
            before: before.clone(),
            after: after.clone(),
            is_emptied: *is_emptied,
        })
    }
}

/// The indexes of `tree` that have the names of those of `source`, in its order.
fn named_alike(tree: &Table, source: &Table) -> Vec<IndexDef> {
    let own = |def: &IndexDef| Some(tree.index(&def.name)?.def.clone());
    source.definition.indexes.iter().filter_map(own).collect()
}

/// The indexes that the source has kept, with the trees that `own` has for them.
fn kept(own: &Table, before: &Table, after: &Table) -> Vec<IndexDef> {
    let with_own_tree = |def: &IndexDef| {
        let old = before
            .definition
            .indexes
            .iter()
            .find(|old| old.id == def.id)?;
        // One that was built here at another moment than there may encode its keys differently.
        let own = own
            .index(&old.name)
            .filter(|own| own.is_ready() && own.def.parts == old.parts)?;
        Some(IndexDef {
            id: own.def.id,
            root: own.def.root,
            state: own.def.state,
            stamp: own.def.stamp.clone(),
            ..def.clone()
        })
    };
    after
        .definition
        .indexes
        .iter()
        .filter_map(with_own_tree)
        .collect()
}

impl SchemaEditor<'_, Interruptible<'_>> {
    /// Creates, changes and drops tables. [`SchemaEditor::mirror_indexes`] builds the indexes that they lack then.
    pub(crate) fn mirror_definitions(self, changes: &[Redefinition]) -> Result<()> {
        // All are looked up first, because tables may exchange their names.
        let mut tables = Vec::with_capacity(changes.len());
        for change in changes {
            tables.push(
                change
                    .before
                    .as_ref()
                    .map(|old| self.existing(&old.name))
                    .transpose()?,
            );
            change
                .after
                .iter()
                .try_for_each(|new| self.lock(&new.name).map(drop))?;
        }
        for (change, own) in changes.iter().zip(tables) {
            let Some(after) = &change.after else {
                own.iter()
                    .try_for_each(|own| self.step(|engine, txn| engine.mirror_drop(txn, own)))?;
                continue;
            };
            if TableSpec::of(after).needs_level_10() {
                self.txn.database().allow_format_10(self.waiter)?;
            }
            // A table has only its highest mark, and may also have a vector index, whose linker looks for level 14.
            if TableSpec::of(after).is_marked_with_level(17) {
                self.txn.database().allow_format_14(self.waiter)?;
                self.txn.database().allow_format_17(self.waiter)?;
            } else if TableSpec::of(after).is_marked_with_level(16) {
                self.txn.database().allow_format_14(self.waiter)?;
                self.txn.database().allow_format_16(self.waiter)?;
            } else if TableSpec::of(after).is_marked_with_level(14) {
                self.txn.database().allow_format_14(self.waiter)?;
            } else if TableSpec::of(after).is_marked_with_level(13) {
                self.txn.database().allow_format_13(self.waiter)?;
            }
            match own
                .as_ref()
                .zip(change.before.as_ref())
                .filter(|_| !change.is_emptied)
            {
                Some((own, before)) => {
                    self.define((Some(own), own), after, &kept(own, before, after))?
                }
                None => {
                    let fill = Fill::new(self, &after.name, &TableSpec::of(after))?;
                    self.take_scratch(own.as_ref(), &fill.scratch.name, after)?;
                }
            }
        }
        Ok(())
    }

    /// Builds the missing indexes, and adds the foreign keys that need them.
    pub(crate) fn mirror_indexes(self, changes: &[Redefinition]) -> Result<()> {
        for source in changes.iter().filter_map(|change| change.after.as_ref()) {
            let own = self.existing(&source.name)?;
            if own.indexes.len() == source.indexes.len() {
                continue;
            }
            let mut missing = source
                .indexes
                .iter()
                .filter(|of| own.index(of.name()).is_none());
            missing.try_for_each(|index| self.create_index(&source.name, &index.spec()))?;
            let own = self.existing(&source.name)?;
            self.define((Some(&own), &own), source, &named_alike(&own, source))?;
        }
        Ok(())
    }

    /// Builds a table again from its rows and from changes, which `more` gives in key order.
    pub(crate) fn mirror_load(
        self,
        own: &Arc<Table>,
        more: &mut dyn FnMut() -> Result<Option<Vec<RowImages>>>,
    ) -> Result<()> {
        // The source has checked the rows, and may have some that are older than a check.
        let spec = TableSpec {
            checks: Vec::new(),
            ..TableSpec::of(own)
        };
        let mut merge = Merge {
            fill: Fill::new(self, &own.name, &spec)?,
            table: own,
            more,
            changes: VecDeque::new(),
            has_ended: false,
            rows: EncodedRows::default(),
        };
        self.visit_rows(own, &mut |row| {
            let key = own.key_of(&row)?;
            match merge.push_changes(Some(&key))? {
                true => Ok(()),
                false => merge.push(key, &row),
            }
        })?;
        merge.push_changes(None)?;
        merge.fill.load(&mut merge.rows)?;
        let scratch = merge.fill.finish()?;
        if own.auto.is_some() {
            let next = self.next_auto_value(own)?;
            self.step(|engine, txn| {
                txn.mirror_counter(&own.name, engine.counter_state(own.id, next)?);
                Attempt::Ok(())
            })?;
        }
        self.take_scratch(Some(own), &scratch.name, own)
    }

    fn take_scratch(self, own: Option<&Arc<Table>>, scratch: &str, source: &Table) -> Result<()> {
        let tree = self.step(|engine, txn| engine.scratch(txn, scratch))?;
        self.define((own, &tree), source, &named_alike(&tree, source))
    }

    fn define(
        self,
        tables: (Option<&Arc<Table>>, &Table),
        source: &Table,
        indexes: &[IndexDef],
    ) -> Result<()> {
        self.step(|engine, txn| engine.mirror_definition(txn, tables, source, indexes.to_vec()))
    }
}

/// Writes a table's rows and their changes into a load.
struct Merge<'m, 't, 'i> {
    fill: Fill<'t, Interruptible<'i>>,
    table: &'m Table,
    more: &'m mut dyn FnMut() -> Result<Option<Vec<RowImages>>>,
    /// Keys, whether they had a row, and their new rows.
    changes: VecDeque<(KeyBuf, bool, Option<Vec<Value>>)>,
    has_ended: bool,
    rows: EncodedRows,
}

impl Merge<'_, '_, '_> {
    fn push(&mut self, key: KeyBuf, row: &[Value]) -> Result<()> {
        self.fill.allow_values(row.iter())?;
        self.rows
            .push(&self.table.schema, key, row.iter().map(Value::as_ref));
        let count = self.rows.rows().len();
        match count < LOAD_STEP_ROWS {
            true => Ok(()),
            false => self.fill.load(&mut self.rows),
        }
    }

    /// Writes the changes up to and including a key, or all of them. Returns whether that key had one.
    fn push_changes(&mut self, end: Option<&KeyBuf>) -> Result<bool> {
        loop {
            while self.changes.is_empty() && !self.has_ended {
                let rows = (self.more)()?;
                self.has_ended = rows.is_none();
                for RowImages { before, after } in rows.unwrap_or_default() {
                    let row = after.as_deref().or(before.as_deref()).unwrap_or_default();
                    self.changes
                        .push_back((self.table.key_of(row)?, before.is_some(), after));
                }
            }
            let is_due = |(key, ..): &(KeyBuf, _, _)| end.is_none_or(|end| key <= end);
            if !self.changes.front().is_some_and(is_due) {
                return Ok(false);
            }
            if let Some((key, had_row, row)) = self.changes.pop_front() {
                let is_end = end == Some(&key);
                if had_row != is_end {
                    return Err(Error::diverged(self.table));
                }
                row.map_or(Ok(()), |row| self.push(key, &row))?;
                if is_end {
                    return Ok(true);
                }
            }
        }
    }
}
