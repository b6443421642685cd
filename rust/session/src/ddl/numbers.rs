//! Reads and sets auto-increment counters, and keeps what they have reserved short.

use aurora_engine::{CounterState, Table};
use aurora_page::ObjectId;

use crate::backend::Backend;
use crate::database::Database;
use crate::ddl::calls;
use crate::error::Result;
use crate::step::Waiter;

impl Database {
    /// The state of a table's counter. A replica asks the writer, because its own pages show the reserved numbers as
    /// given.
    pub fn counter_state(&self, waiter: impl Waiter, table: &Table) -> Result<CounterState> {
        if let Some(counter) = &table.draft_counter {
            return Ok(counter.get());
        }
        let table = table.id;
        let next = match self.cluster()?.member() {
            Some(member) => waiter.block(|interrupt| member.peek_auto_value(table, interrupt))?,
            None => self.step(waiter, |engine| {
                engine.peek_auto_value_with_range(table, None)
            })?,
        };
        self.step(waiter, |engine| engine.counter_state(table, next))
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

    /// Shortens the range that a statement of many rows has reserved, also after an interrupt. A failure only skips
    /// numbers.
    pub fn return_surplus_numbers(&self, waiter: impl Waiter, table: ObjectId) {
        if let Ok(backend) = self.cluster()
            && let Some(unused) = backend.engine().release_surplus_values(table)
        {
            let _ = waiter.block(|_| match backend {
                Backend::Local(cluster, _) => cluster.reclaim_unused_auto_values(&unused),
                Backend::Member(member) => member.reclaim_unused_auto_values(&unused),
            });
        }
    }
}
