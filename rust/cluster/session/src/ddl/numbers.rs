//! Reads and sets auto-increment counters, and keeps what they have reserved short.

use aurora_engine::{CounterState, Numbering, Table};
use aurora_page::ObjectId;

use crate::backend::Backend;
use crate::database::Database;
use crate::ddl::calls;
use crate::error::Result;
use crate::step::Waiter;

impl Database {
    /// The state of a table's counter.
    pub fn counter_state(&self, waiter: impl Waiter, table: &Table) -> Result<CounterState> {
        if let Some(counter) = &table.draft_counter {
            return Ok(counter.get());
        }
        let (next, _) = self.peek_counter(waiter, table)?;
        self.step(waiter, |engine| engine.counter_state(table.id, next))
    }

    /// The next number of a table's counter, and whether the writer has drawn from it since it was set. A member asks
    /// the owner, because its own pages show the reserved numbers as given.
    pub fn peek_counter(&self, waiter: impl Waiter, table: &Table) -> Result<(i64, bool)> {
        if let Some(counter) = &table.draft_counter {
            return Ok((counter.get().next, false));
        }
        match self.cluster()?.member() {
            Some(member) => waiter.block(|interrupt| member.peek_counter(table.id, interrupt)),
            None => self.step(waiter, |engine| engine.peek_counter(table.id)),
        }
    }

    /// Sets the next number of a table's auto-increment column, which is at least 1. No rollback takes it back.
    pub fn restart_numbers(&self, waiter: impl Waiter, table: ObjectId, next: i64) -> Result<()> {
        let is_called = None;
        self.set_counter(waiter, table, CounterState { next, is_called })
    }

    /// The same for a counter that SQL shows as a sequence.
    #[inline(never)]
    pub fn set_counter(
        &self,
        waiter: impl Waiter,
        table: ObjectId,
        state: CounterState,
    ) -> Result<()> {
        if self.is_member() {
            return self.call(waiter, calls::SetCounter { table, state });
        }
        let commit = self.ddl_step(waiter, |engine, now_us| {
            engine.set_counter(table, state, now_us)
        })?;
        self.confirm(waiter, commit)
    }

    /// Returns the numbers that a statement has not used, also after an interrupt. A failure only skips numbers.
    #[inline]
    pub fn end_numbering(&self, waiter: impl Waiter, numbering: &mut Numbering) {
        if numbering.has_surplus()
            && let Ok(backend) = self.cluster()
        {
            let _ = waiter.block(|_| match backend {
                Backend::Local(cluster, _) => cluster.end_numbering(numbering),
                Backend::Member(member) => member.end_numbering(numbering),
            });
        }
    }
}
