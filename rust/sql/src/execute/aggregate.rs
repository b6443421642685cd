//! GROUP BY and aggregates, through a hash table of groups.

use aurora_datum::{Accumulator, Body, Datum, Function, Result};

use super::env::{Env, Run, internal};
use super::expression::integer_of;
use super::operator::{Node, Operator};
use super::pushed::PushedGroups;
use super::rows::{KeySet, Reservation, Rows, bytes_of};
use super::sort::{compare_rows, sorted};
use crate::plan::{Aggregate, AggregateCall};

/// An estimate of the size of one accumulator.
const ACCUMULATOR_BYTES: usize = 80;

pub(super) fn accumulator(function: &Function) -> Result<Box<dyn Accumulator>> {
    match function.body {
        Body::Aggregate(start) => Ok(start()),
        _ => Err(internal("a function that is no aggregate is used as one")),
    }
}

/// Whether an aggregate ignores a row with these arguments.
#[inline]
pub(super) fn skips(function: &Function, arguments: &[Datum]) -> bool {
    function.strict && arguments.iter().any(Datum::is_null)
}

pub(super) struct HashAggregate<'p> {
    plan: &'p Aggregate,
    address: usize,
    input: Node<'p>,
    output: Option<Output<'p>>,
}

enum Output<'p> {
    /// The groups, and the next one to give.
    Local(Groups<'p>, usize),
    Pushed(PushedGroups<'p>),
}

struct Groups<'p> {
    plan: &'p Aggregate,
    /// The values of all keys, followed by the number of the grouping set if there are several.
    keys: KeySet<'p>,
    calls: Vec<CallState<'p>>,
    reserved: Reservation<'p>,
}

/// One aggregate, for all groups.
struct CallState<'p> {
    call: &'p AggregateCall,
    accumulators: Vec<Box<dyn Accumulator>>,
    /// For DISTINCT: the arguments, then the group's number.
    seen: Option<KeySet<'p>>,
    /// Rows that wait to be sorted: the sort keys, the arguments, then the group's number.
    unsorted: Option<Rows<'p>>,
    /// Whether the accumulators keep their arguments.
    collects: bool,
}

impl<'p> HashAggregate<'p> {
    pub fn new(run: &'p Run, plan: &'p Aggregate, address: usize) -> HashAggregate<'p> {
        HashAggregate {
            plan,
            address,
            input: Node::new(run, &plan.input),
            output: None,
        }
    }
}

impl<'p> Operator<'p> for HashAggregate<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.output = None;
        if let Some(groups) = PushedGroups::start(env, self.plan)? {
            env.caches.counts.entry(self.address).or_default().is_pushed = true;
            self.output = Some(Output::Pushed(groups));
            return Ok(());
        }
        let mut groups = Groups::new(env.run, self.plan)?;
        groups.read(env, &mut self.input)?;
        self.output = Some(Output::Local(groups, 0));
        Ok(())
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        match &mut self.output {
            Some(Output::Pushed(groups)) => groups.next(env),
            Some(Output::Local(groups, next)) if *next < groups.keys.len() => {
                groups.write(env, *next)?;
                *next += 1;
                Ok(true)
            }
            _ => {
                self.output = None;
                Ok(false)
            }
        }
    }
}

impl<'p> Groups<'p> {
    fn new(run: &'p Run, plan: &'p Aggregate) -> Result<Groups<'p>> {
        let mut groups = Groups {
            plan,
            keys: KeySet::new(
                &run.memory,
                plan.keys.len() + usize::from(plan.sets.len() > 1),
            ),
            calls: plan
                .calls
                .iter()
                .map(|call| CallState::new(run, call))
                .collect(),
            reserved: Reservation::new(&run.memory),
        };
        for set in (0..plan.sets.len()).filter(|set| plan.sets[*set].is_empty()) {
            groups.find_in_set(set, &[], &mut Vec::new())?;
        }
        Ok(groups)
    }

    fn read(&mut self, env: &mut Env<'_, 'p>, input: &mut Node<'p>) -> Result<()> {
        let plan = self.plan;
        let is_plain = matches!(&plan.sets[..], [set] if set.len() == plan.keys.len());
        let (mut values, mut key, mut groups) = (Vec::new(), Vec::new(), vec![0; plan.sets.len()]);
        input.open(env)?;
        while input.next(env)? {
            env.values(plan.keys.iter().map(|(_, key)| key), &mut values)?;
            if !is_plain {
                for (set, group) in groups.iter_mut().enumerate() {
                    env.tick()?;
                    *group = self.find_in_set(set, &values, &mut key)?;
                }
            } else if !values.is_empty() {
                groups[0] = self.find(&values)?;
            }
            for state in &mut self.calls {
                state.add(env, &groups, &mut values, &mut self.reserved)?;
            }
        }
        self.calls
            .iter_mut()
            .try_for_each(|state| state.add_sorted(env))
    }

    fn find_in_set(&mut self, set: usize, values: &[Datum], key: &mut Vec<Datum>) -> Result<usize> {
        key.clear();
        key.resize(self.plan.keys.len(), Datum::Null);
        for position in &self.plan.sets[set] {
            key[*position] = values[*position].clone();
        }
        key.extend((self.plan.sets.len() > 1).then_some(Datum::Int(set as i64)));
        self.find(key)
    }

    /// The number of a group, which is started if it is new.
    #[inline]
    fn find(&mut self, key: &[Datum]) -> Result<usize> {
        let (group, is_new) = self.keys.insert(key)?;
        if is_new {
            self.reserved.grow(ACCUMULATOR_BYTES * self.calls.len())?;
            for state in &mut self.calls {
                state.accumulators.push(accumulator(state.call.function)?);
            }
        }
        Ok(group)
    }

    fn write(&self, env: &mut Env<'_, 'p>, group: usize) -> Result<()> {
        let (plan, key) = (self.plan, self.keys.keys().row(group));
        for ((slot, _), value) in plan.keys.iter().zip(key) {
            env.slots[*slot] = value.clone();
        }
        for state in &self.calls {
            env.slots[state.call.slot] = state.accumulators[group].result(&env.run.context)?;
        }
        let set = key.get(plan.keys.len()).and_then(integer_of).unwrap_or(0);
        write_groupings(env, plan, set as usize);
        Ok(())
    }
}

fn write_groupings(env: &mut Env<'_, '_>, plan: &Aggregate, set: usize) {
    for (slot, keys) in &plan.groupings {
        let bits = keys.iter().fold(0, |bits, key| {
            bits << 1 | i64::from(!plan.sets[set].contains(key))
        });
        env.slots[*slot] = Datum::Int(bits);
    }
}

impl<'p> CallState<'p> {
    fn new(run: &'p Run, call: &'p AggregateCall) -> CallState<'p> {
        let (name, width) = (call.function.name, call.arguments.len() + 1);
        let collects = name.ends_with("_agg") || name.starts_with("percentile") || name == "mode";
        // PostgreSQL finds distinct values by sorting, and a collected result shows that order.
        let is_sorted = !call.order.is_empty() || call.distinct && collects;
        CallState {
            call,
            accumulators: Vec::new(),
            seen: call.distinct.then(|| KeySet::new(&run.memory, width)),
            unsorted: is_sorted.then(|| Rows::new(&run.memory, call.order.len() + width)),
            collects,
        }
    }

    /// Adds the current row to its group of each grouping set.
    #[inline]
    fn add(
        &mut self,
        env: &mut Env<'_, 'p>,
        groups: &[usize],
        arguments: &mut Vec<Datum>,
        reserved: &mut Reservation<'p>,
    ) -> Result<()> {
        let call = self.call;
        if !env.passes(&call.filter)? {
            return Ok(());
        }
        env.values(&call.arguments, arguments)?;
        if skips(call.function, arguments) {
            return Ok(());
        }
        for group in groups {
            if let Some(seen) = &mut self.seen {
                arguments.push(Datum::Int(*group as i64));
                let (_, is_new) = seen.insert(arguments)?;
                arguments.pop();
                if !is_new {
                    continue;
                }
            }
            if self.collects {
                reserved.grow(bytes_of(arguments))?;
            }
            match &mut self.unsorted {
                None => self.accumulators[*group].add(&env.run.context, arguments)?,
                Some(rows) => {
                    let keys = env.list(call.order.iter().map(|key| &key.value))?;
                    rows.push(
                        keys.into_iter()
                            .chain(arguments.iter().cloned())
                            .chain([Datum::Int(*group as i64)]),
                    )?;
                }
            }
        }
        Ok(())
    }

    fn add_sorted(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.seen = None;
        let Some(rows) = self.unsorted.take() else {
            return Ok(());
        };
        let AggregateCall {
            order, distinct, ..
        } = self.call;
        let compare = |a: &[Datum], b: &[Datum]| match compare_rows(order, a, b) {
            std::cmp::Ordering::Equal if *distinct => a[order.len()..].cmp(&b[order.len()..]),
            ordering => ordering,
        };
        for row in sorted(env, &rows, compare)? {
            env.tick()?;
            if let [arguments @ .., Datum::Int(group)] = &rows.row(row)[order.len()..] {
                self.accumulators[*group as usize].add(&env.run.context, arguments)?;
            }
        }
        Ok(())
    }
}
