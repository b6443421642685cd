//! Reads auto-increment counters, and keeps what they have reserved short.

use aurora_page::ObjectId;

use crate::backend::Backend;
use crate::database::Database;
use crate::error::Result;
use crate::step::Waiter;

impl Database {
    /// The next number of a table's counter. A replica asks the writer, because its own pages show the reserved numbers as given.
    pub fn peek_number(&self, waiter: impl Waiter, table: ObjectId) -> Result<i64> {
        match self.cluster()?.member() {
            Some(member) => waiter.block(|interrupt| member.peek_number(table, interrupt)),
            None => self.step(waiter, |engine| engine.peek_number_beside(table, None)),
        }
    }

    /// Shortens the range that a statement of many rows has reserved, also after an interrupt. A failure only skips numbers.
    pub fn return_surplus_numbers(&self, waiter: impl Waiter, table: ObjectId) {
        if let Ok(backend) = self.cluster()
            && let Some(unused) = backend.engine().give_up_surplus(table)
        {
            let _ = waiter.block(|_| match backend {
                Backend::Local(cluster, _) => cluster.take_back_numbers(&unused),
                Backend::Member(member) => member.take_back_numbers(&unused),
            });
        }
    }
}
