//! A WITH query that depends on an outer row. All its readers get the same rows until that row changes.

use aurora_datum::{Datum, Result};
use aurora_sql_plan::{Query, Slot};

use super::env::{Env, internal};
use super::operator::{Node, Operator};
use super::spool::Spool;

pub(super) struct With<'p> {
    id: Slot,
    query: &'p Query,
    input: Node<'p>,
}

impl<'p> With<'p> {
    pub fn new(id: Slot, query: &'p Query, input: Node<'p>) -> With<'p> {
        With { id, query, input }
    }
}

impl<'p> Operator<'p> for With<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let (run, query) = (env.run, self.query);
        let spool = Spool::new(run, Node::new(run, &query.plan), &query.slots);
        env.caches.with_queries.insert(self.id, Box::new(spool));
        env.caches.with_runs += 1;
        env.slots[self.id] = Datum::Int(env.caches.with_runs);
        self.input.open(env)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        self.input.next(env)
    }
}

pub(super) struct WithScan<'p> {
    id: Slot,
    slots: &'p [Slot],
    next: usize,
}

impl<'p> WithScan<'p> {
    pub fn new(id: Slot, slots: &'p [Slot]) -> WithScan<'p> {
        WithScan { id, slots, next: 0 }
    }
}

impl<'p> Operator<'p> for WithScan<'p> {
    fn open(&mut self, _: &mut Env<'_, 'p>) -> Result<()> {
        self.next = 0;
        Ok(())
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        let Some(mut spool) = env.caches.with_queries.remove(&self.id) else {
            return Err(internal("a WITH query is read outside of its scope"));
        };
        let found = spool.read(env, self.next, self.slots);
        env.caches.with_queries.insert(self.id, spool);
        self.next += 1;
        found
    }
}
