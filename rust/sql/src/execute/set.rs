//! UNION, INTERSECT, EXCEPT and recursive queries.

use std::sync::Arc;

use aurora_datum::{Datum, Result};

use super::env::{Env, Run, internal};
use super::operator::{Node, Operator};
use super::rows::{KeySet, Rows, gather, restore};
use crate::plan::{Query, SetKind, Slot};

/// An input, and the slots of its columns.
struct Branch<'p> {
    node: Node<'p>,
    slots: &'p [Slot],
}

impl<'p> Branch<'p> {
    fn new(run: &'p Run, query: &'p Query) -> Branch<'p> {
        Branch {
            node: Node::new(run, &query.plan),
            slots: &query.slots,
        }
    }

    fn read(&mut self, env: &mut Env<'_, 'p>, row: &mut Vec<Datum>) -> Result<bool> {
        let has_row = self.node.next(env)?;
        if has_row {
            gather(env.slots, self.slots, row);
        }
        Ok(has_row)
    }
}

pub(super) struct Append<'p> {
    inputs: Vec<Branch<'p>>,
    slots: &'p [Slot],
    current: usize,
    row: Vec<Datum>,
}

impl<'p> Append<'p> {
    pub fn new(run: &'p Run, inputs: &'p [Query], slots: &'p [Slot]) -> Append<'p> {
        let inputs = inputs.iter().map(|query| Branch::new(run, query)).collect();
        Append {
            inputs,
            slots,
            current: 0,
            row: Vec::new(),
        }
    }

    fn begin(&mut self, env: &mut Env<'_, 'p>, input: usize) -> Result<()> {
        self.current = input;
        self.inputs
            .get_mut(input)
            .map_or(Ok(()), |input| input.node.open(env))
    }
}

impl<'p> Operator<'p> for Append<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.begin(env, 0)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        while let Some(input) = self.inputs.get_mut(self.current) {
            if input.read(env, &mut self.row)? {
                restore(env.slots, self.slots, &self.row);
                return Ok(true);
            }
            self.begin(env, self.current + 1)?;
        }
        Ok(false)
    }
}

/// INTERSECT or EXCEPT. It counts the right rows, then streams the left ones.
pub(super) struct SetOperation<'p> {
    kind: SetKind,
    all: bool,
    inputs: Vec<Branch<'p>>,
    slots: &'p [Slot],
    keys: KeySet<'p>,
    /// For each key, the right rows that no left row has used up.
    counts: Vec<u64>,
    row: Vec<Datum>,
}

impl<'p> SetOperation<'p> {
    pub fn new(
        run: &'p Run,
        (kind, all): (SetKind, bool),
        inputs: &'p [Query],
        slots: &'p [Slot],
    ) -> SetOperation<'p> {
        let inputs = inputs.iter().map(|query| Branch::new(run, query)).collect();
        let keys = KeySet::new(&run.memory, slots.len());
        SetOperation {
            kind,
            all,
            inputs,
            slots,
            keys,
            counts: Vec::new(),
            row: Vec::new(),
        }
    }

    fn keeps_row(&mut self) -> Result<bool> {
        if self.kind == SetKind::Except && !self.all {
            return Ok(self.keys.insert(&self.row)?.1);
        }
        let count = self
            .keys
            .find(&self.row)
            .map(|key| &mut self.counts[key])
            .filter(|count| **count > 0);
        let has_match = count.is_some();
        if let Some(count) = count {
            *count = if self.all { *count - 1 } else { 0 };
        }
        Ok(has_match == (self.kind == SetKind::Intersect))
    }
}

impl<'p> Operator<'p> for SetOperation<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let [left, right] = self.inputs.as_mut_slice() else {
            return Err(internal("INTERSECT and EXCEPT take two inputs"));
        };
        self.keys.clear();
        self.counts.clear();
        right.node.open(env)?;
        while right.read(env, &mut self.row)? {
            match self.keys.insert(&self.row)? {
                (_, true) => self.counts.push(1),
                (key, false) => self.counts[key] += 1,
            }
        }
        left.node.open(env)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        while self.inputs[0].read(env, &mut self.row)? {
            if self.keeps_row()? {
                restore(env.slots, self.slots, &self.row);
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// It gives each row as soon as it is found, so a limit can end a recursion that has no end of its own.
pub(super) struct Recursion<'p> {
    id: usize,
    first: Branch<'p>,
    step: Branch<'p>,
    is_first: bool,
    slots: &'p [Slot],
    /// `None` for UNION ALL.
    seen: Option<KeySet<'p>>,
    round: Rows<'p>,
    row: Vec<Datum>,
}

impl<'p> Recursion<'p> {
    pub fn new(
        run: &'p Run,
        id: usize,
        [first, step]: [&'p Query; 2],
        all: bool,
        slots: &'p [Slot],
    ) -> Recursion<'p> {
        Recursion {
            id,
            first: Branch::new(run, first),
            step: Branch::new(run, step),
            is_first: true,
            slots,
            seen: (!all).then(|| KeySet::new(&run.memory, slots.len())),
            round: Rows::new(&run.memory, slots.len()),
            row: Vec::new(),
        }
    }
}

impl<'p> Operator<'p> for Recursion<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.is_first = true;
        self.seen.iter_mut().for_each(KeySet::clear);
        self.round.clear();
        self.first.node.open(env)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        loop {
            let input = if self.is_first {
                &mut self.first
            } else {
                &mut self.step
            };
            if input.read(env, &mut self.row)? {
                if let Some(seen) = &mut self.seen
                    && !seen.insert(&self.row)?.1
                {
                    continue;
                }
                restore(env.slots, self.slots, &self.row);
                self.round.push(self.row.drain(..))?;
                return Ok(true);
            }
            if self.round.len() == 0 {
                return Ok(false);
            }
            let round = std::mem::replace(
                &mut self.round,
                Rows::new(&env.run.memory, self.slots.len()),
            );
            env.caches.work_tables.insert(self.id, Arc::new(round));
            self.is_first = false;
            self.step.node.open(env)?;
        }
    }
}
