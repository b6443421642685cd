//! The left side of a hash join. If it is read ahead, its rows wait in memory and its keys filter the right side.

use std::collections::VecDeque;

use aurora_datum::Result;
use aurora_sql_plan::{Join, Slot};

use crate::execute::batch::{
    BatchRows, Collected, INDEX_BYTES_PER_ROW, Input, Morsel, Output, Remaining, Supply,
    drain_while,
};
use crate::execute::env::Env;
use crate::execute::operator::{Node, output_slots};
use crate::execute::parallel_query::key_filter::{INTEGER_KEYS_MAX, KEYS_MAX, KeyFilter};
use crate::execute::rows::{Reservation, Rows, restore};

pub(super) struct LeftSide<'p> {
    pub input: Node<'p>,
    ahead: Ahead<'p>,
}

enum Ahead<'p> {
    Nothing,
    /// The keys and then the slots of each row, and the next row to give.
    Rows(Rows<'p>, Vec<Slot>, usize),
    Morsels(Box<Morsels<'p>>),
}

struct Morsels<'p> {
    waiting: VecDeque<Morsel<'p>>,
    /// Whether the input has no others.
    are_all: bool,
    rows: BatchRows<'p>,
    _reserved: Reservation<'p>,
}

impl<'p> LeftSide<'p> {
    pub fn new(input: Node<'p>) -> LeftSide<'p> {
        let ahead = Ahead::Nothing;
        LeftSide { input, ahead }
    }

    pub fn discard_ahead(&mut self) {
        self.ahead = Ahead::Nothing;
    }

    /// Reads as many rows of the open input as fit. Returns the filters for the right side, or `None` if it has no rows.
    pub fn read_ahead(
        &mut self,
        env: &mut Env<'_, 'p>,
        join: &'p Join,
    ) -> Result<Option<Vec<KeyFilter>>> {
        let keys = || join.keys.iter().map(|(left, _)| left);
        if self.input.is_batched(env.run, keys()) {
            return self.read_batches(env, join);
        }
        let (slots, mut key) = (output_slots(&join.left), Vec::new());
        let (mut rows, mut has_all) = (
            Rows::new(&env.run.memory, join.keys.len() + slots.len()),
            false,
        );
        while !has_all && rows.len() < KEYS_MAX && !rows.is_full() {
            has_all = !self.input.next(env)?;
            if !has_all {
                env.values(keys(), &mut key)?;
                let values = slots.iter().map(|slot| env.slots[*slot].clone());
                rows.push(key.drain(..).chain(values))?;
            }
        }
        let filters = match has_all {
            true => (rows.len() > 0).then(|| KeyFilter::of_rows(env.run, join, &rows)),
            false => Some(Vec::new()),
        };
        self.ahead = Ahead::Rows(rows, slots, 0);
        Ok(filters)
    }

    fn read_batches(
        &mut self,
        env: &mut Env<'_, 'p>,
        join: &'p Join,
    ) -> Result<Option<Vec<KeyFilter>>> {
        let (run, slots) = (env.run, output_slots(&join.left));
        let keys = join.keys.iter().map(|(left, _)| Output::Value(left));
        let outputs: Vec<_> = keys.chain(slots.iter().map(Output::kept)).collect();
        let (mut rows, mut refused) = (
            Collected::new(run, outputs.len(), INDEX_BYTES_PER_ROW),
            None,
        );
        let rest = drain_while(env, &mut self.input, outputs, |_, batch| {
            let fits = rows.len < INTEGER_KEYS_MAX && rows.append(run, &batch)?;
            refused = (!fits).then(|| Morsel::of_batch(batch));
            Ok(fits)
        })?;
        let ((mut batch, reserved), are_all) = (rows.into_batch(), refused.is_none());
        let keys = Vec::from_iter(batch.vectors.drain(..join.keys.len()).map(|key| key.column));
        let filters = match are_all {
            true => (batch.len > 0).then(|| KeyFilter::of_columns(run, join, &keys)),
            false => Some(Vec::new()),
        };
        batch.slots = slots.into_iter().map(Some).collect();
        let first = [Morsel::of_batch(batch)].into_iter();
        self.ahead = Ahead::Morsels(Box::new(Morsels {
            waiting: first.chain(refused).chain(rest).collect(),
            are_all,
            rows: BatchRows::default(),
            _reserved: reserved,
        }));
        Ok(filters)
    }

    pub fn supply(&mut self, env: &Env<'_, 'p>) -> Supply {
        match &self.ahead {
            Ahead::Rows(..) => Supply::Rows,
            Ahead::Morsels(morsels) if morsels.are_all => Supply::Streamed,
            Ahead::Morsels(_) => Supply::Drained,
            Ahead::Nothing => match self.input.supply(env.run) {
                Supply::Rows if self.input.is_batched(env.run, []) => Supply::Drained,
                supply => supply,
            },
        }
    }

    /// The input may rely on its slots, which have its last row again once the rows ahead are written.
    #[inline]
    pub fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        match &mut self.ahead {
            Ahead::Nothing => self.input.next(env),
            Ahead::Rows(rows, slots, next) if *next < rows.len() => {
                let row = rows.row(*next);
                restore(env.slots, slots, &row[row.len() - slots.len()..]);
                *next += 1;
                env.tick().map(|()| true)
            }
            Ahead::Rows(..) => {
                self.ahead = Ahead::Nothing;
                self.input.next(env)
            }
            Ahead::Morsels(morsels) => {
                let Morsels { waiting, rows, .. } = &mut **morsels;
                let input = &mut self.input;
                env.tick()?;
                rows.next(env, |env| Remaining { waiting, input }.next_morsel(env))
            }
        }
    }
}

impl<'p> Input<'p> for LeftSide<'p> {
    fn next_morsel(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>> {
        match &mut self.ahead {
            Ahead::Morsels(morsels) if !morsels.waiting.is_empty() => {
                Ok(morsels.waiting.pop_front())
            }
            _ => self.input.next_morsel(env),
        }
    }
}
