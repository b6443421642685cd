//! Finds the rows whose primary key another transaction has changed while the statement waited.
//!
//! Such a row looks deleted, because rows are known only by their keys. So the source is read again at the newest state,
//! and the statement goes on with those of its rows to which the missing ones have moved. If the engine no longer knows
//! all moves, PostgreSQL's dialect fails, and in MySQL's any row whose key did not exist before counts as moved.

use aurora_datum::{Datum, Result};
use aurora_engine::{MovedRows, RowPlace, Snapshot};
use aurora_page::Lsn;
use aurora_sql_catalog::has_key;
use aurora_sql_plan::{ChangeKind, Plan};

use super::Changer;
use super::source::has_effects;
use crate::execute::env::Env;
use crate::execute::lock::MAX_REREADS;
use crate::execute::moved_rows::{lost_row, place_of};
use crate::execute::rows::{KeySet, restore};
use crate::execute::spill::{RowKeys, RowQueue};

impl<'p> Changer<'p> {
    /// Acts on the rows that the source has at the snapshot `first`, wherever they are now.
    pub(super) fn change_all(
        &mut self,
        env: &mut Env<'_, 'p>,
        rows: &mut RowQueue<'p>,
        first: &Snapshot,
    ) -> Result<()> {
        self.change_rows(env, rows, first.at())?;
        let (mut rereads, mut read_at) = (0, first.at());
        while self.missed.len() > 0 {
            read_at = self.follow_missed(env, first, read_at, rereads < MAX_REREADS)?;
            rereads += 1;
        }
        Ok(())
    }

    /// Whether the locked row is another one, because the row that had its key at `read_at` has left it.
    #[inline]
    pub(super) fn has_moved(
        &self,
        env: &mut Env<'_, 'p>,
        key: &[u8],
        read_at: Lsn,
    ) -> Result<bool> {
        let is_here = |place| matches!(place, RowPlace::At(table, new) if table == self.table.table().id && *new == *key);
        Ok(place_of(env, self.table, key, read_at)?.is_some_and(|place| !is_here(place)))
    }

    /// Follows the missed rows, which were read at `read_at`. Returns the point at which it has read them again.
    #[cold]
    fn follow_missed(
        &mut self,
        env: &mut Env<'_, 'p>,
        first: &Snapshot,
        read_at: Lsn,
        may_reread: bool,
    ) -> Result<Lsn> {
        let (run, change) = (env.run, self.change);
        let new_queue = || RowQueue::new(run, change.source.slots.len());
        let mut missed = std::mem::replace(&mut self.missed, new_queue());
        let newest = env.at_newest(|env| env.step(|_, txn| Ok(txn.hold_snapshot())))?;
        let mut candidates = new_queue();
        let mut moves = self.moves_since(env, read_at)?;
        let mut may_have_moved = moves.is_none();
        if let Some(moves) = &mut moves {
            for number in 0..missed.len() {
                env.tick()?;
                restore(env.slots, &change.source.slots, missed.row(number)?);
                if let Some(key) = self.locate(env)? {
                    may_have_moved |= moves.follow(self.table.table(), &key);
                }
            }
        }
        let must_reread = may_have_moved && self.may_find_moved_rows();
        if must_reread && !run.settings.is_mysql() {
            if moves.is_none() || !may_reread {
                return Err(lost_row(
                    "too many primary keys have changed to follow a row",
                ));
            }
            if change.source.plan.contains(&has_effects) {
                return Err(lost_row(
                    "following a row to its new primary key would repeat volatile calls",
                ));
            }
        }
        if must_reread && may_reread {
            env.advance_to(&newest)?;
            env.prepare_xmin()?;
            candidates = RowQueue::of_query(env, &change.source)?;
        }
        // A moved row must still be joined with the same rows of the other tables.
        let width = change
            .source
            .slots
            .iter()
            .filter(|slot| !self.target.slots.contains(slot))
            .count();
        let (mut wanted, mut found) = (
            KeySet::new(&run.memory, width),
            KeySet::new(&run.memory, width),
        );
        if candidates.len() > 0 {
            for number in 0..missed.len() {
                env.tick()?;
                wanted.insert(&self.joined_values(missed.row(number)?))?;
            }
            // A row that has lost its match is now NOT MATCHED BY SOURCE.
            if matches!(&change.kind, ChangeKind::Merge(merge) if merge.has_source.is_some()) {
                wanted.insert(&vec![Datum::Null; width])?;
            }
        }
        let is_limited = change
            .source
            .plan
            .has_operator(&|plan| matches!(plan, Plan::Limit { .. }));
        let mut moved = new_queue();
        for number in 0..candidates.len() {
            env.tick()?;
            let row = candidates.row(number)?;
            restore(env.slots, &change.source.slots, row);
            let joined = self.joined_values(row);
            let has_room = !is_limited || moved.len() < missed.len();
            if has_room
                && wanted.find(&joined).is_some()
                && self.has_new_key(env, first, moves.as_ref())?
            {
                found.insert(&joined)?;
                moved.push(row.iter().cloned())?;
            }
        }
        env.at_newest(|_| Ok(()))?;
        self.touched.get_or_insert_with(RowKeys::default);
        self.change_rows(env, &mut moved, newest.at())?;
        if let ChangeKind::Merge(merge) = &change.kind {
            for number in 0..missed.len() {
                let row = missed.row(number)?;
                if found.find(&self.joined_values(row)).is_none() {
                    restore(env.slots, &change.source.slots, row);
                    self.merge_without_target(env, merge)?;
                }
            }
        }
        Ok(newest.at())
    }

    fn moves_since(&self, env: &Env<'_, 'p>, since: Lsn) -> Result<Option<MovedRows>> {
        env.step(|engine, _| {
            let leaves = self.target.routes.iter().flat_map(|of| &of.tree.leaves);
            let tables = leaves
                .map(|leaf| leaf.table.table())
                .chain([self.table.table()]);
            Ok(engine.moved_rows(&Vec::from_iter(tables.map(|table| table.id)), since))
        })
    }

    /// A hidden key never changes, and a lookup of the key cannot find a row that has another one.
    fn may_find_moved_rows(&self) -> bool {
        let plan = &self.change.source.plan;
        (has_key(self.target.table.table()) || self.target.routes.is_some())
            && !matches!(plan, Plan::Scan(scan) if scan.access.is_key_lookup(&scan.table))
            && !plan.has_operator(&|part| matches!(part, Plan::Lock { .. }))
    }

    /// The values of a source row that are not the target's.
    fn joined_values(&self, row: &[Datum]) -> Vec<Datum> {
        let values = self.change.source.slots.iter().zip(row);
        values
            .filter(|(slot, _)| !self.target.slots.contains(slot))
            .map(|(_, value)| value.clone())
            .collect()
    }

    /// Whether the row in the slots has a key that another transaction has given to a missed row since `first`.
    fn has_new_key(
        &mut self,
        env: &mut Env<'_, 'p>,
        first: &Snapshot,
        moves: Option<&MovedRows>,
    ) -> Result<bool> {
        let Some(key) = self.locate(env)? else {
            return Ok(false);
        };
        if self.has_touched(&key)? {
            return Ok(false);
        }
        match moves {
            Some(moves) if !moves.leads_to(self.table.table(), &key) => return Ok(false),
            // The key may be one that another row has left.
            Some(_) if self.change.in_turn.is_none() => return Ok(true),
            _ => {}
        }
        env.step(|engine, txn| {
            let present = txn.return_to(first);
            let row = engine.get(txn, self.table.table(), &key);
            txn.advance_to(&present);
            Ok(row?.is_none())
        })
    }
}
