//! Span locks, with which the writers of an exclusion constraint wait for each other.
//!
//! A span lock conflicts with other transactions' locks on overlapping spans of its group. Each has an id of its own, so
//! its entry in the lock table has at most one holder or one waiter, and deadlock detection needs no special case.
//!
//! These locks only decide who waits. The commit checks the constraint in any case, so a new sequencer does not
//! restore their spans.

use std::hash::BuildHasher;

use rustc_hash::{FxBuildHasher, FxHashMap};
use serde::{Deserialize, Serialize};

use crate::lock_wait::TxnId;

/// The positions `first..=last` in a group of rows, such as the bookings of one room.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(crate) struct Span {
    pub group: u32,
    /// Two spans with the same party do not conflict, unless it is 0. This serves the operator `<>`.
    pub party: u16,
    pub first: u64,
    pub last: u64,
}

impl Span {
    /// The id of a transaction's lock. Its low half is the group, so a group shares one slot of `ReleaseLsns`.
    pub fn lock_id(self, txn: TxnId) -> u64 {
        FxBuildHasher.hash_one((self, txn)) << 32 | u64::from(self.group)
    }

    fn conflicts_with(self, other: Span) -> bool {
        self.first <= other.last
            && other.first <= self.last
            && (self.party == 0 || self.party != other.party)
    }
}

/// The granted span locks by group, each with its holder and its id.
#[derive(Default)]
pub(super) struct SpanLocks(FxHashMap<u32, Vec<(Span, TxnId, u64)>>);

impl SpanLocks {
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn insert(&mut self, span: Span, txn: TxnId) {
        self.0
            .entry(span.group)
            .or_default()
            .push((span, txn, span.lock_id(txn)));
    }

    /// Returns whether the id was that of a span lock.
    pub fn remove(&mut self, lock_id: u64) -> bool {
        let group = lock_id as u32;
        let Some(held) = self.0.get_mut(&group) else {
            return false;
        };
        let removed = held
            .iter()
            .rposition(|lock| lock.2 == lock_id)
            .map(|at| held.remove(at));
        if held.is_empty() {
            self.0.remove(&group);
        }
        removed.is_some()
    }

    /// The transactions that hold a conflicting span. One may appear twice.
    pub fn holders(&self, span: Span) -> Vec<TxnId> {
        let held = self.0.get(&span.group).into_iter().flatten();
        held.filter(|lock| lock.0.conflicts_with(span))
            .map(|lock| lock.1)
            .collect()
    }
}
