//! The rows that an aggregate collects from its input, one for each grouping set.
//!
//! ```text
//! row    key | call | call | ...
//! key    the values of all keys | the number of the grouping set, if there are several
//! call   whether it takes the row, if it has a FILTER | the values of its ORDER BY | its arguments
//! ```

use aurora_datum::{Datum, Result};
use aurora_sql_plan::{Aggregate, AggregateCall, Slot};

use crate::execute::batch::Output;
use crate::execute::chunks::{Chunk, Shape};
use crate::execute::env::Env;
use crate::execute::rows::hash_of;

#[derive(Clone, Copy)]
pub(super) struct Layout<'p> {
    pub plan: &'p Aggregate,
    /// Whether there is one grouping set, with all keys.
    pub is_plain: bool,
    pub key_width: usize,
    pub width: usize,
}

pub(super) fn call_width(call: &AggregateCall) -> usize {
    usize::from(call.filter.is_some()) + call.order.len() + call.arguments.len()
}

impl<'p> Layout<'p> {
    pub fn new(plan: &'p Aggregate) -> Layout<'p> {
        let key_width = plan.keys.len() + usize::from(plan.sets.len() > 1);
        Layout {
            plan,
            is_plain: matches!(&plan.sets[..], [set] if set.len() == plan.keys.len()),
            key_width,
            width: key_width + plan.calls.iter().map(call_width).sum::<usize>(),
        }
    }

    /// The vectors of a batch: the values of all keys, then those of the calls.
    pub fn outputs(&self) -> Vec<Output<'p>> {
        let mut all: Vec<_> = self
            .plan
            .keys
            .iter()
            .map(|(_, key)| Output::Value(key))
            .collect();
        for call in &self.plan.calls {
            let values = call
                .order
                .iter()
                .map(|key| &key.value)
                .chain(&call.arguments);
            match &call.filter {
                Some(filter) => all.push(Output::Filtered(filter, values.collect())),
                None => all.extend(values.map(Output::Value)),
            }
        }
        all
    }

    /// The slots of GROUPING(), with their values in the rows of a grouping set.
    pub fn groupings(&self, set: usize) -> impl Iterator<Item = (Slot, Datum)> {
        let set = &self.plan.sets[set];
        self.plan.groupings.iter().map(move |(slot, keys)| {
            let add_bit = |bits, key| bits << 1 | i64::from(!set.contains(key));
            (*slot, Datum::Int(keys.iter().fold(0, add_bit)))
        })
    }

    pub fn write_groupings(&self, env: &mut Env<'_, 'p>, set: usize) {
        for (slot, bits) in self.groupings(set) {
            env.slots[slot] = bits;
        }
    }

    /// Appends the key in a grouping set, given the values of all keys.
    pub fn push_key(&self, set: usize, values: &[Datum], out: &mut Vec<Datum>) {
        let start = out.len();
        out.resize(start + self.plan.keys.len(), Datum::Null);
        for position in &self.plan.sets[set] {
            out[start + position] = values[*position].clone();
        }
        out.extend((self.plan.sets.len() > 1).then_some(Datum::Int(set as i64)));
    }
}

impl<'p> Shape<'p> for Layout<'p> {
    #[inline]
    fn write(&self, env: &mut Env<'_, 'p>, chunk: &mut Chunk) -> Result<()> {
        let (plan, start) = (self.plan, chunk.values.len());
        chunk.push_values(env, plan.keys.iter().map(|(_, key)| key))?;
        for call in &plan.calls {
            if let Some(filter) = &call.filter {
                if !env.passes([filter])? {
                    let end = chunk.values.len() + call_width(call);
                    chunk.values.resize(end, Datum::Null);
                    continue;
                }
                chunk.values.push(Datum::Bool(true));
            }
            chunk.push_values(env, call.order.iter().map(|key| &key.value))?;
            chunk.push_values(env, &call.arguments)?;
        }
        if self.is_plain {
            chunk.end_row(|row| hash_of(&row[..self.key_width]));
            return Ok(());
        }
        let row = chunk.values.split_off(start);
        let (keys, calls) = row.split_at(plan.keys.len());
        for set in 0..plan.sets.len() {
            env.tick()?;
            self.push_key(set, keys, &mut chunk.values);
            chunk.values.extend_from_slice(calls);
            chunk.end_row(|row| hash_of(&row[..self.key_width]));
        }
        Ok(())
    }
}
