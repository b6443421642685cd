//! Fires triggers.
//!
//! BEFORE triggers run at once. AFTER triggers wait in a queue until the statement has written its last row, and deferred
//! ones move from there to a queue of the transaction. Both queues spill to disk.
//!
//! | module | contents |
//! |---|---|
//! | `set` | the triggers of one relation, ready to be called |
//! | `events`, `transition` | what one statement fires and queues, and its transition tables |
//! | `checks` | the checks whose functions may read tables |
//! | `deferred` | the queue of the transaction |
//! | `changer` | the calls from INSERT, UPDATE, DELETE and MERGE, also on views |
//! | `batches` | INSERT ... SELECT, whose rows are written together if no trigger can tell |
//! | `writer` | the writes that have no plan: those of foreign key actions and of the Python API |
//! | `moving` | an action that moves a row to another partition |

mod batches;
mod changer;
mod checks;
mod deferred;
mod events;
mod moving;
mod set;
mod text_search;
mod transition;
mod writer;

use std::sync::{Arc, OnceLock};

use aurora_datum::{Context, Result};
use aurora_engine::{Attempt, Table, Txn};
use aurora_session::{CommitWork, Engine, Host, Transaction, Via};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{
    Catalog, EngineCatalog, Objects, SearchPath, SqlColumn, SqlTable, TriggerCondition,
    TriggerTarget,
};
use aurora_sql_plan::{Expr, PartitionTree};
use aurora_sql_system::settings::Settings;

pub(super) use changer::Intent;
pub use checks::SessionCheck;
pub use deferred::DeferredTriggers;
pub(in crate::execute) use events::Events;
pub use events::with_truncate_triggers;
pub(in crate::execute) use set::is_within_trigger_of;
pub(in crate::execute) use transition::TransitionTable;
pub use writer::{RowsWritten, write_rows};

use crate::execute::env::internal;

type ConditionBinder =
    fn(&dyn Catalog, &SearchPath, &TriggerTarget, &TriggerCondition) -> Result<(Expr, usize)>;

type PartitionBinder =
    fn(&dyn Catalog, &SearchPath, &Arc<SqlTable>) -> Result<Option<Arc<PartitionTree>>>;

/// Binds the test of a value in slot 0 against a column's domain. Also returns its number of slots.
type DomainBinder = fn(&dyn Catalog, &SearchPath, &SqlColumn) -> Result<(Expr, usize)>;

/// What triggers need from the layers above the executor.
pub struct TriggerSupport {
    pub bind_condition: ConditionBinder,
    pub bind_domain: DomainBinder,
    pub bind_partitions: PartitionBinder,
    pub read_checks: fn(&Table, &Objects) -> Result<Vec<SessionCheck>>,
    /// Fires the deferred triggers that are left when a transaction commits without a session.
    pub at_commit: CommitWork,
}

static SUPPORT: OnceLock<TriggerSupport> = OnceLock::new();

impl TriggerSupport {
    pub fn install(self) {
        SUPPORT.get_or_init(|| self);
    }

    fn get() -> Result<&'static TriggerSupport> {
        SUPPORT
            .get()
            .ok_or_else(|| internal("a trigger fires without a database"))
    }
}

/// The statement within which triggers fire.
#[derive(Clone, Copy)]
pub struct Firing<'a> {
    pub txn: &'a Arc<Transaction>,
    pub settings: &'a Arc<Settings>,
    pub context: &'a Context,
    pub host: &'a dyn Host,
}

impl<'a> Firing<'a> {
    fn step<T>(self, step: impl FnMut(&Engine, &mut Txn) -> Attempt<T>) -> Result<T> {
        self.txn.later_step(Via(self.host), step).or_sql()
    }

    fn catalog(self) -> Result<EngineCatalog<'a, Via<'a>>> {
        EngineCatalog::of(self.txn, Via(self.host))
    }

    /// Checks for an interrupt in some of the rounds of a loop.
    fn tick(self, round: usize) -> Result<()> {
        match round % 64 {
            63 => self.host.check_interrupt().or_sql(),
            _ => Ok(()),
        }
    }
}
