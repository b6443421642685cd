//! Applies row events.
//!
//! Most sources do not log what their foreign keys change, so those actions are carried out here too. MySQL 9.6 does log
//! them, children first, and says so in each event.

use std::sync::Arc;

use aurora_datum::{Error, Result};
use aurora_engine::{Attempt, Table};
use aurora_page::Value;
use aurora_session::{Interruptible, Transaction};
use aurora_sql::{AppliedNumbers, FullName, OrSql};
use rustc_hash::FxHashMap;

use super::references::{Tables, diverged};
use super::target::Target;
use crate::binlog::event::{Event, kind};
use crate::binlog::input::Input;
use crate::binlog::layout::{
    Difference, ENDS_STATEMENT, TableMap, WITH_LOGGED_ACTIONS, WITHOUT_FOREIGN_KEYS,
};

/// The databases of the source's own accounts and statistics.
pub(super) fn is_system(database: &str) -> bool {
    matches!(database, "mysql" | "sys" | "performance_schema")
}

/// Applies the row events of one transaction of this cluster.
#[derive(Default)]
pub(super) struct RowApplier {
    /// By name in the engine.
    targets: FxHashMap<String, Arc<Target>>,
    /// The tables of the source's statement, by their number there. Those of the source itself have no target.
    mapped: FxHashMap<u64, Option<Arc<Target>>>,
    /// The table maps that have named them.
    maps: Vec<Vec<u8>>,
    numbers: AppliedNumbers,
    /// The table of the last row event, until the end of the source's transaction takes it.
    pub last_table: Option<Arc<Table>>,
    /// A table that could not be mapped, and the number of a collation that it has at the source.
    pub other_collation: Option<(String, u16)>,
}

impl RowApplier {
    /// Call it when a definition may have changed.
    pub fn forget_tables(&mut self) {
        self.targets.clear();
    }

    /// Looks the tables of the source's statement up again, after a change of one.
    pub fn map_again(&mut self, txn: &Transaction, waiter: Interruptible<'_>) -> Result<()> {
        self.forget_tables();
        std::mem::take(&mut self.maps)
            .iter()
            .try_for_each(|body| self.map_table(body, txn, waiter))
    }

    fn end_statement(&mut self) {
        self.mapped.clear();
        self.maps.clear();
    }

    pub fn map_table(
        &mut self,
        body: &[u8],
        txn: &Transaction,
        waiter: Interruptible<'_>,
    ) -> Result<()> {
        let map = TableMap::read(body)?;
        self.maps.push(body.to_vec());
        if is_system(map.database) {
            self.mapped.insert(map.id, None);
            return Ok(());
        }
        let name = FullName::new(map.database, "public", map.name).stored();
        let shown = || format!("{}.{}", map.database, map.name);
        if !self.targets.contains_key(&name) {
            let table = txn
                .step(waiter, |engine, txn| engine.table_in(txn, &name))
                .or_sql()?;
            let table = table.ok_or_else(|| {
                diverged(
                    &shown(),
                    "does not exist; the dump must have all the source's databases",
                )
            })?;
            self.targets.insert(
                name.clone(),
                Arc::new(Target::of(&table, &map, Tables { txn, waiter })?),
            );
        }
        let target = &self.targets[&name];
        let difference = match target.types.0 == map.types.0 {
            true => map.difference(&target.layout.columns)?,
            false => Some(Difference::Other),
        };
        if let Some(Difference::Collation(id)) = difference {
            self.other_collation = Some((name.clone(), id));
        }
        if difference.is_some() || target.types.1 != map.types.1 {
            return Err(diverged(
                &shown(),
                "has other columns or character sets than at the source",
            ));
        }
        self.mapped.insert(map.id, Some(target.clone()));
        Ok(())
    }

    /// It reads all images first, so it has changed nothing if a column must be extended for one of their values.
    pub fn apply(
        &mut self,
        event: &Event<'_>,
        txn: &Transaction,
        waiter: Interruptible<'_>,
    ) -> Result<()> {
        let mut input = Input(event.body, "row event");
        let (id, flags) = (input.number(6)?, input.number(2)? as u16);
        if event.kind >= kind::WRITE_ROWS {
            let extra = input.number(2)?;
            input.bytes(extra.saturating_sub(2))?;
        }
        let target = self
            .mapped
            .get(&id)
            .cloned()
            .ok_or_else(|| input.malformed())?;
        let images = target
            .as_ref()
            .map(|of| of.read_images(event.kind, input))
            .transpose()?;
        if flags & ENDS_STATEMENT != 0 {
            self.end_statement();
        }
        let Some((target, [before, after])) = target.zip(images) else {
            return Ok(());
        };
        self.last_table = Some(target.layout.table.clone());
        let tables = Tables { txn, waiter };
        let runs_actions = flags & (WITHOUT_FOREIGN_KEYS | WITH_LOGGED_ACTIONS) == 0;
        let checks_here = runs_actions && target.reaches_inexact_key;
        txn.step(waiter, |engine, txn| {
            engine.begin_statement(txn);
            txn.set_checks_foreign_keys(runs_actions && !checks_here);
            Attempt::Ok(())
        })
        .or_sql()?;
        let (table, mut after) = (&target.layout.table, after.into_iter());
        for (key, image) in target.scan_for(&before, tables)?.into_iter().zip(&before) {
            let (key, old) = target.old_row(image, key, tables)?;
            let mut new = after
                .next()
                .map(|image| target.new_row(Some(&old), image))
                .transpose()?;
            let changes = new.as_mut().map(|row| {
                self.number(&target, row, false, txn, waiter)?;
                let shown = target.layout.columns.iter();
                Ok::<_, Error>(Vec::from_iter(
                    shown.map(|(at, _)| (*at as u16, row[*at].clone())),
                ))
            });
            tables.change(table, &key, changes.transpose()?.as_deref())?;
            if checks_here {
                tables.cascade(table, &old, new.as_deref(), 0)?;
                new.map_or(Ok(()), |row| tables.check_parents(table, Some(&old), &row))?;
            }
        }
        for image in after {
            let mut row = target.new_row(None, image)?;
            self.number(&target, &mut row, true, txn, waiter)?;
            txn.later_step(waiter, |engine, txn| engine.insert(txn, table, row.clone()))
                .or_sql()?;
            if checks_here {
                tables.check_parents(table, None, &row)?;
            }
        }
        Ok(())
    }

    /// Gives a new row its hidden id, and moves the table's counter past a row's number.
    fn number(
        &mut self,
        target: &Target,
        row: &mut [Value],
        is_new: bool,
        txn: &Transaction,
        waiter: Interruptible<'_>,
    ) -> Result<()> {
        let table = &*target.layout.table;
        let takes_next = is_new && target.row_id == table.auto.map(usize::from);
        self.numbers.number((table, row), takes_next, txn, waiter)
    }

    /// Call it before the commit.
    pub fn finish(&mut self, txn: &Transaction, waiter: Interruptible<'_>) -> Result<()> {
        self.end_statement();
        self.numbers.finish(txn, waiter)
    }
}
