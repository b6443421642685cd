//! LOCK TABLE.

use aurora_datum::{Result, SqlState};
use aurora_engine::{LockMode, LockWaitPolicy};
use sqlparser::ast::{self, LockTableMode};

use super::Ddl;
use crate::error::fail;
use crate::syntax::Privileges;

impl Ddl<'_> {
    pub(super) fn lock_tables(&self, lock: &ast::Lock) -> Result<()> {
        use LockTableMode::{AccessShare, RowExclusive, RowShare, Share};
        let ast::Lock {
            tables,
            lock_mode,
            nowait,
        } = lock;
        if self.is_alone {
            return fail(
                SqlState::NO_ACTIVE_SQL_TRANSACTION,
                "LOCK TABLE can only be used in a transaction block; run BEGIN first",
            );
        }
        let mode = match lock_mode {
            Some(AccessShare) => LockMode::AccessShare,
            Some(RowShare) => LockMode::RowShare,
            Some(RowExclusive) => LockMode::Write,
            Some(LockTableMode::ShareUpdateExclusive) => LockMode::ShareUpdateExclusive,
            Some(Share) => LockMode::Share,
            Some(LockTableMode::ShareRowExclusive) => LockMode::ShareRowExclusive,
            Some(LockTableMode::Exclusive) => LockMode::ExclusiveButReads,
            Some(LockTableMode::AccessExclusive) | None => LockMode::Exclusive,
        };
        let waiting = if *nowait {
            LockWaitPolicy::NoWait
        } else {
            LockWaitPolicy::Wait
        };
        let changes = Privileges::UPDATE | Privileges::DELETE | Privileges::TRUNCATE;
        let any_of = match lock_mode {
            Some(AccessShare) => Privileges::SELECT,
            Some(RowExclusive) => Privileges::INSERT | changes,
            _ => changes,
        };
        for target in tables {
            let name = self.table_name(&target.name)?;
            self.check_table(&name, |table| self.require_on(table, any_of))?;
            // A transaction that only reads keeps its tables through its snapshot.
            if !self.txn.options.read_only {
                self.step(|engine, txn| engine.lock_table(txn, &name, mode, waiting))?;
            }
            self.require_on(self.table(&name)?.table(), any_of)?;
        }
        Ok(())
    }
}
