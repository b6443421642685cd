//! Deadlock detection: one search for cycles over row, table and advisory locks, when a request begins to wait.
//!
//! ```text
//!   T1 holds a and waits for b; T2 holds b and waits for c; T3 holds c and now requests a
//!   the search from T3 reaches T1, then T2, then T3: the request of T3 is a deadlock
//! ```
//!
//! A cycle that depends on the order of a queue is not a deadlock, because the order can change:
//!
//! ```text
//!   T1 shares a; T2 waits for a exclusively; T3 holds b, and waits behind T2 to share a; T1 now requests b
//!   T3 passes T2 and shares a, so all three can finish
//! ```

use std::collections::VecDeque;
use std::collections::hash_map::Entry;

use rustc_hash::FxHashMap;

use super::table::LockTable;
use crate::lock_wait::{TxnId, WaitsFor};

/// An edge of the wait-for graph.
#[derive(Clone, Copy)]
struct Edge {
    waiter: TxnId,
    blocker: TxnId,
    /// Whether the blocker is only ahead in the queue, and does not hold the lock.
    is_queue_order: bool,
}

impl LockTable {
    /// Reorders queues until no cycle passes through the new waiter `start`. Fails with the cycle if each transaction
    /// in it waits for a lock holder, because no reordering can break that cycle. The graph was acyclic before, so
    /// there are no other cycles.
    pub(super) fn resolve_cycles(
        &mut self,
        start: TxnId,
        woken: &mut Vec<TxnId>,
    ) -> Result<(), Vec<WaitsFor>> {
        while let Some(any_cycle) = self.shortest_cycle(start, true) {
            let cycle = self.shortest_cycle(start, false).unwrap_or(any_cycle);
            let Some(edge) = cycle.iter().find(|edge| edge.is_queue_order) else {
                let describe = |edge: &Edge| WaitsFor {
                    txn: edge.waiter,
                    lock: self.waits[&edge.waiter].name.clone(),
                    holder: edge.blocker,
                };
                return Err(cycle.iter().map(describe).collect());
            };
            let lock_id = self.waits[&edge.waiter].spec.lock_id;
            for waiter in &mut self.locks.entry(lock_id).or_default().queue {
                waiter.skips_queue |= waiter.txn == edge.waiter;
            }
            self.serve_queue(lock_id, woken);
        }
        Ok(())
    }

    /// The transaction whose wait keeps `txn` from releasing its locks: itself, or another one of its lock group.
    fn waiter_for(&self, txn: TxnId) -> Option<TxnId> {
        if self.is_waiting(txn) {
            return Some(txn);
        }
        self.groups.get(&txn)?;
        self.waits
            .keys()
            .copied()
            .find(|waiter| self.are_grouped(txn, *waiter))
    }

    fn edges_from(&self, waiter: TxnId) -> impl Iterator<Item = Edge> + '_ {
        let wait = self.waits.get(&waiter).filter(|wait| wait.gate.is_none());
        wait.into_iter().flat_map(move |wait| {
            let edge = move |blocker, is_queue_order| Edge {
                waiter,
                blocker,
                is_queue_order,
            };
            // A request of the same mode waits for the same holders, so it leads nowhere new. Leaving it out keeps the
            // search linear when thousands wait for one row.
            let ahead = self
                .waiters_ahead(waiter, wait.spec)
                .filter(move |other| other.mode != wait.spec.mode);
            let holders = self
                .blocking_holders(waiter, wait.spec)
                .map(move |holder| edge(holder, false));
            holders.chain(ahead.map(move |other| edge(other.txn, true)))
        })
    }

    /// Searches breadth first for a path from `start` back to itself.
    fn shortest_cycle(&self, start: TxnId, follows_queues: bool) -> Option<Vec<Edge>> {
        // A cycle that passes through a queue leaves it at a holder, and usually no holder is waiting.
        let spec = self.waits.get(&start)?.spec;
        self.possible_holders(spec)
            .find_map(|holder| self.waiter_for(holder.txn))?;
        let (mut reached_by, mut next) = (FxHashMap::default(), VecDeque::from([start]));
        while !reached_by.contains_key(&start) {
            for edge in self.edges_from(next.pop_front()?) {
                if (follows_queues || !edge.is_queue_order)
                    && let Some(waiter) = self.waiter_for(edge.blocker)
                    && let Entry::Vacant(new) = reached_by.entry(waiter)
                {
                    new.insert(edge);
                    next.push_back(waiter);
                }
            }
        }
        let (mut cycle, mut txn) = (Vec::new(), start);
        while cycle.is_empty() || txn != start {
            let edge: Edge = reached_by[&txn];
            cycle.push(edge);
            txn = edge.waiter;
        }
        cycle.reverse();
        Some(cycle)
    }
}
