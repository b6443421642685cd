//! A query whose rows are fetched while its transaction runs other statements.
//!
//! Its unread rows are computed and spilled at a commit that it outlives, and at a schema change. If they would lock
//! rows or call volatile functions, they stay unread, and a schema change of their tables fails with `55006`.

use std::sync::Arc;

use aurora_datum::{Result, row_id};
use aurora_engine::{LockMode, LockWaitPolicy};
use aurora_session::Host;
use aurora_sql_plan::RowLock;
use aurora_sql_system::client::FetchedRow;
use aurora_sql_system::settings::Settings;

use super::env::{CatalogCaches, Env};
use super::expression::nested::Running;
use super::lock::key_in_slots;
use super::spill::RowQueue;
use super::{Execution, Inputs, Output, State};

impl Execution {
    /// Starts a query, and computes nothing of it before a fetch. Its transaction must stay open.
    pub fn on_demand(inputs: Inputs, host: &dyn Host) -> Result<Execution> {
        Execution::begin(inputs, true, usize::MAX, host)
    }

    /// Makes the later fetches see what the transaction sees now, whatever it does meanwhile.
    pub fn keep_view(&mut self, host: &dyn Host) -> Result<()> {
        self.with_state(|state| {
            state.view = Some(state.enter(host, |env, _| env.keep_view())?);
            Ok(())
        })
    }

    /// Prepares for a fetch by another statement. Its functions then find the present objects and settings.
    pub fn resume(&mut self, settings: &Arc<Settings>) {
        self.with_state(|state| {
            let caches = &mut state.caches;
            caches.catalog = CatalogCaches {
                relations: std::mem::take(&mut caches.catalog.relations),
                ..CatalogCaches::default()
            };
            caches.fetch_settings = Some(settings.clone());
            state.time_left = settings.statement_timeout;
        });
    }

    /// Makes its expressions use these settings from now on.
    pub fn follow_settings(&mut self, settings: &Arc<Settings>) {
        let run = self.run();
        if !Arc::ptr_eq(&run.settings, settings) {
            run.reassigned.push(run, settings.clone());
            self.with_state(|state| {
                state.caches.constants.clear();
                state.caches.memos.clear();
            });
        }
    }

    /// Keeps this thread from altering the query's tables, for as long as the result lives.
    pub fn using_tables(&self) -> Running {
        Running::new(&self.run().statement)
    }

    /// The row that each table of [`Statement::final_locks`] has in the last fetched row.
    pub fn locked_rows(&mut self, host: &dyn Host) -> Result<Vec<Option<FetchedRow>>> {
        let locked_rows = |env: &mut Env<'_, '_>| -> Result<Vec<_>> {
            let moves = env.step(|_, txn| Ok(txn.move_count()))?;
            let row_in = |RowLock { table, slots, .. }: &RowLock| {
                let values = table
                    .key()
                    .into_iter()
                    .map(|at| env.slots[slots[at]].clone());
                let id = row_id(&Vec::from_iter(values))?;
                Ok(key_in_slots(env, table, slots)?.map(|key| FetchedRow { id, key, moves }))
            };
            env.run.statement.final_locks().iter().map(row_in).collect()
        };
        self.with_state(|state| state.enter(host, |env, _| locked_rows(env)))
    }

    /// Computes the remaining rows, which spill to disk, and lets go of the transaction.
    pub fn store_rest(&mut self, host: &dyn Host) -> Result<()> {
        self.with_state(|state| {
            state.read(host, |env, output| {
                output.open(env)?;
                if let Output::Streamed(root, slots) = output {
                    *output = Output::Stored(RowQueue::rest_of(env, root, slots)?, 0);
                }
                Ok(())
            })
        })?;
        self.detach()
    }

    /// Lets go of its transaction, if its rows are all computed and wait in a temporary file. Returns whether they do.
    pub fn detach_spilled(&mut self) -> Result<bool> {
        let is_spilled = self.with_state(|state| match &state.output {
            Output::Stored(rows, _) => rows.is_spilled(),
            _ => false,
        });
        if is_spilled {
            self.detach()?;
        }
        Ok(is_spilled)
    }

    fn detach(&mut self) -> Result<()> {
        let mut detached = Execution::new(Inputs {
            txn: None,
            ..Inputs::clone(self.run())
        });
        self.with_state(|from| detached.with_state(|to| to.take_result(from)))?;
        *self = detached;
        Ok(())
    }
}

impl<'p> State<'p> {
    /// Takes over the stored rows of another execution.
    fn take_result(&mut self, from: &mut State<'_>) -> Result<()> {
        if let Output::Stored(rows, fetched) = &mut from.output {
            self.output = Output::Stored(rows.move_to(self.run)?, *fetched);
        }
        self.changed_rows = from.changed_rows;
        Ok(())
    }

    /// As [`State::enter`], within the kept view if there is one.
    #[inline]
    pub(super) fn read<T>(
        &mut self,
        host: &dyn Host,
        work: impl FnOnce(&mut Env<'_, 'p>, &mut Output<'p>) -> Result<T>,
    ) -> Result<T> {
        let Some(view) = self.view.take() else {
            return self.enter(host, work);
        };
        let result = self.enter(host, |env, output| {
            if let Some(settings) = &env.caches.fetch_settings {
                env.waiter.lock_timeout = settings.lock_timeout;
            }
            env.in_kept_view(&view, |env| work(env, output))
        });
        self.view = Some(view);
        result
    }
}

impl Env<'_, '_> {
    /// Keeps others from altering the tables whose rows later fetches will lock.
    pub(super) fn hold_locked_tables(&self) -> Result<()> {
        for RowLock { table, mode, .. } in self.run.statement.final_locks() {
            self.step(|engine, txn| {
                engine.lock_table(txn, table.name(), LockMode::RowShare, LockWaitPolicy::Wait)?;
                // This fails if the table has been altered meanwhile, so that the query is planned again.
                engine.lock_rows(txn, table.table(), &mut &[][..], *mode)
            })?;
        }
        Ok(())
    }
}
