//! DISTINCT for a reader of morsels. A table numbers the keys of each batch, and the rows with new numbers go on.

use std::collections::VecDeque;

use aurora_datum::{Datum, Result};
use aurora_sql_plan::Slot;

use super::rest::{Rest, SortedRest};
use crate::execute::batch::{Batch, KeyTable, Morsel, Packer, Step, Steps, hash_rows};
use crate::execute::env::{Env, Run};
use crate::execute::operator::Node;
use crate::execute::rows::Reservation;

pub(super) struct DistinctBatches<'p> {
    steps: Steps<'p>,
    /// The slots of the input, and those of the key, which may also belong to an outer row.
    slots: Vec<Slot>,
    /// `None` after the input has ended.
    seen: Option<Seen<'p>>,
    ready: VecDeque<Batch>,
    sorted_rest: Option<SortedRest<'p>>,
}

struct Seen<'p> {
    keys: &'p [Slot],
    table: KeyTable,
    reserved: Reservation<'p>,
    /// Set once the table is full.
    rest: Option<Rest<'p>>,
}

impl<'p> Seen<'p> {
    /// Returns the rows that are the first with their key, unless they have to wait in `rest`.
    fn add(&mut self, env: &mut Env<'_, 'p>, slots: &[Slot], batch: &Batch) -> Result<Batch> {
        let (run, table) = (env.run, &mut self.table);
        let keys = self.keys.iter().filter_map(|slot| batch.vector(*slot));
        let keys: Vec<_> = keys.cloned().collect();
        let hashes = hash_rows(&keys, batch.len);
        if self.rest.is_none() && table.has_room(run, table.bytes(), &keys, 0) {
            let firsts = table.add_new(&keys, &hashes);
            self.reserved.grow_to(table.bytes())?;
            return Ok(batch.take(firsts));
        }
        let rest = (self.rest).get_or_insert_with(|| Rest::new(run, keys.len(), slots.to_vec()));
        for row in table.unknown_rows(&keys, &hashes) {
            env.tick()?;
            rest.push(env, self.keys, |slot| {
                (batch.vector(*slot)).map_or(Datum::Null, |values| values.datum(row as usize))
            })?;
        }
        Ok(Batch::default())
    }
}

impl<'p> DistinctBatches<'p> {
    pub fn new(run: &'p Run, keys: &'p [Slot], mut slots: Vec<Slot>) -> DistinctBatches<'p> {
        slots.extend(keys);
        slots.sort_unstable();
        slots.dedup();
        DistinctBatches {
            steps: Steps::default(),
            slots,
            seen: Some(Seen {
                keys,
                table: KeyTable::new(keys.len()),
                reserved: Reservation::new(&run.memory),
                rest: None,
            }),
            ready: VecDeque::new(),
            sorted_rest: None,
        }
    }

    /// Reads a step of the open input whenever it has no rows left.
    pub fn next_morsel(
        &mut self,
        env: &mut Env<'_, 'p>,
        input: &mut Node<'p>,
    ) -> Result<Option<Morsel<'p>>> {
        while let (true, Some(seen)) = (self.ready.is_empty(), &mut self.seen) {
            if let Some(barrier) = self.steps.barrier() {
                return Ok(Some(barrier));
            }
            if self.steps.has_ended() {
                let rest = self.seen.take().and_then(|seen| seen.rest);
                self.sorted_rest = rest.map(|rest| rest.finish(env)).transpose()?;
                break;
            }
            (self.steps).read(env, (input, &self.slots), Step::Full, |env, batch| {
                let firsts = seen.add(env, &self.slots, &batch)?;
                self.ready.extend((firsts.len > 0).then_some(firsts));
                Ok(())
            })?;
        }
        if let Some(batch) = self.ready.pop_front() {
            return Ok(Some(Morsel::of_batch(batch)));
        }
        let Some(rows) = &mut self.sorted_rest else {
            return Ok(None);
        };
        let morsel = Packer::new(self.slots.clone()).next_morsel(env, |env| rows.next(env))?;
        if morsel.is_none() {
            self.sorted_rest = None;
        }
        Ok(morsel)
    }
}
