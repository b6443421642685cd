//! Runs statements and steps within a transaction, with or without blocking.

use std::time::Duration;

use aurora_engine::{Attempt, EngineError, Isolation, Txn};

use crate::error::Result;
use crate::statement::Statement;
use crate::step::{Engine, Halt, Progress, Tried, Wait, Waiter};
use crate::transaction::{State, Transaction};

/// The state of one execution of a statement, kept between its attempts.
#[derive(Default)]
pub struct Call {
    /// At READ COMMITTED the snapshot advances once per statement, not once per attempt.
    begun: bool,
}

impl Transaction {
    /// Runs a statement to its end.
    #[inline]
    pub fn execute<S: Statement>(
        &self,
        waiter: impl Waiter,
        mut statement: S,
    ) -> Result<S::Output> {
        self.admit(&statement)?;
        if statement.writes() {
            self.check_memory(waiter)?;
        }
        if statement.may_cascade() || statement.writes_in_steps() {
            return self.execute_atomically(waiter, &mut statement);
        }
        let mut call = Call::default();
        self.step(waiter, |engine, txn| {
            self.attempt(&mut call, &mut statement, engine, txn)
        })
    }

    fn execute_atomically<S: Statement>(
        &self,
        waiter: impl Waiter,
        statement: &mut S,
    ) -> Result<S::Output> {
        self.step(waiter, |engine, txn| {
            engine.begin_statement(txn);
            Attempt::Ok(())
        })?;
        self.cascading_step(waiter, |engine, txn| {
            statement.attempt(&self.db, engine, txn)
        })
    }

    /// Tries a statement once, without blocking. Pass the same `call` until the statement is done.
    #[inline]
    pub fn poll<S: Statement>(
        &self,
        call: &mut Call,
        statement: &mut S,
    ) -> Result<Progress<S::Output>> {
        let cluster = self.db.cluster()?;
        self.admit(statement)?;
        if statement.writes() && aurora_memory::is_short() || statement.writes_in_steps() {
            return Ok(Progress::Blocked);
        }
        let is_behind = !call.begun && self.reads_newest() && !cluster.is_current();
        let Some(mut state) = self.state.try_lock().filter(|_| !is_behind) else {
            return Ok(Progress::Blocked);
        };
        let txn = state.open(&self.db)?;
        let step = |engine: &Engine| self.attempt(call, statement, engine, txn);
        Ok(match self.db.attempt(self.pinned(), step)? {
            Ok(done) => Progress::Done(done),
            Err(Wait::Lock(wait)) => Progress::Lock(wait),
            Err(Wait::Failure(held)) => Progress::Durable(held),
            // `resume` tries again before it waits: by then another caller may have served the stop.
            Err(Wait::Storage { .. }) => Progress::Blocked,
        })
    }

    /// Continues a statement for which [`Transaction::poll`] returned [`Progress::Blocked`].
    ///
    /// It does not block for row locks or for other commits, so that those waits cannot exhaust a thread pool.
    /// The exception is a statement that [`Statement::writes_in_steps`]. It never returns `Blocked`.
    pub fn resume<S: Statement>(
        &self,
        waiter: impl Waiter,
        call: &mut Call,
        statement: &mut S,
    ) -> Result<Progress<S::Output>> {
        if statement.writes() && !call.begun {
            self.check_memory(waiter)?;
        }
        if statement.writes_in_steps() {
            return self
                .execute_atomically(waiter, statement)
                .map(Progress::Done);
        }
        let mut state = waiter.lock(&self.state);
        let txn = state.open(&self.db)?;
        if !call.begun && self.reads_newest() {
            self.db.catch_up(waiter)?;
        }
        loop {
            let step = |engine: &Engine| self.attempt(call, statement, engine, txn);
            match self.db.attempt(self.pinned(), step)? {
                Ok(done) => return Ok(Progress::Done(done)),
                Err(Wait::Lock(wait)) => return Ok(Progress::Lock(wait)),
                Err(Wait::Failure(held)) => return Ok(Progress::Durable(held)),
                Err(wait) => self.db.wait(waiter, wait, None)?,
            }
        }
    }

    /// Runs a step to its end as a part of the current statement. The step may begin that statement.
    #[inline]
    pub fn step<T, H: Into<Halt>>(
        &self,
        waiter: impl Waiter,
        step: impl FnMut(&Engine, &mut Txn) -> Result<T, H>,
    ) -> Result<T> {
        self.run_step(waiter, self.reads_newest(), step)
    }

    /// The same for a statement that has its snapshot, and so need not wait for other processes' commits.
    #[inline]
    pub fn later_step<T, H: Into<Halt>>(
        &self,
        waiter: impl Waiter,
        step: impl FnMut(&Engine, &mut Txn) -> Result<T, H>,
    ) -> Result<T> {
        self.run_step(waiter, false, step)
    }

    /// As [`Transaction::later_step`], for a write that may set off the actions of foreign keys. It happens whole or not at
    /// all, and yet a wait for a page or a lock does not start its actions again.
    pub fn cascading_step<T, H: Into<Halt>>(
        &self,
        waiter: impl Waiter,
        write: impl FnMut(&Engine, &mut Txn) -> Result<T, H>,
    ) -> Result<T> {
        let mut state = waiter.lock(&self.state);
        let txn = state.open(&self.db)?;
        let atomic = txn.begin_atomic()?;
        let done = self.complete(waiter, txn, write).and_then(|done| {
            let finish = |engine: &Engine, txn: &mut Txn| engine.finish_atomic(txn, &atomic);
            while !self.complete(waiter, txn, finish)? {
                waiter.check_interrupt()?;
            }
            Ok(done)
        });
        txn.end_atomic(&atomic, done.is_err())?;
        done
    }

    #[inline]
    fn run_step<T, H: Into<Halt>>(
        &self,
        waiter: impl Waiter,
        catches_up: bool,
        step: impl FnMut(&Engine, &mut Txn) -> Result<T, H>,
    ) -> Result<T> {
        let mut state = waiter.lock(&self.state);
        let txn = state.open(&self.db)?;
        if catches_up {
            self.db.catch_up(waiter)?;
        }
        self.complete(waiter, txn, step)
    }

    #[inline]
    fn complete<T, H: Into<Halt>>(
        &self,
        waiter: impl Waiter,
        txn: &mut Txn,
        mut step: impl FnMut(&Engine, &mut Txn) -> Result<T, H>,
    ) -> Result<T> {
        loop {
            let step = |engine: &Engine| {
                engine.enter(txn);
                step(engine, txn)
            };
            match self.db.attempt(self.pinned(), step)? {
                Ok(done) => return Ok(done),
                Err(wait) => self.db.wait(waiter, wait, self.lock_timeout(waiter))?,
            }
        }
    }

    /// Runs a step of a scan at the transaction's instance. The caller is already free to block,
    /// and `interrupt` is polled after every wait.
    pub fn scan_step<T>(
        &self,
        interrupt: &dyn Fn() -> bool,
        step: impl FnMut(&Engine) -> Attempt<T>,
    ) -> Result<T, aurora_runtime::Error> {
        let cluster = self.db.cluster().or(Err(aurora_runtime::Error::Closed))?;
        match self.pinned() {
            Some(instance) => cluster.run_on(instance, interrupt, step),
            None => cluster.run(interrupt, step),
        }
    }

    /// As [`Transaction::scan_step`], for a step that needs the open transaction. `waiter` only takes its mutex.
    pub fn scan_step_within<T>(
        &self,
        waiter: impl Waiter,
        interrupt: &dyn Fn() -> bool,
        mut step: impl FnMut(&Engine, &mut Txn) -> Attempt<T>,
    ) -> Result<T, aurora_runtime::Error> {
        let State::Open(txn) = &mut *waiter.lock(&self.state) else {
            return Err(EngineError::TransactionClosed { operation: "scan" }.into());
        };
        self.scan_step(interrupt, |engine| {
            engine.enter(txn.get_mut());
            step(engine, txn.get_mut())
        })
    }

    /// The limit of a lock wait: the caller's own, or else the transaction's.
    pub(super) fn lock_timeout(&self, waiter: impl Waiter) -> Option<Duration> {
        waiter.lock_timeout().or(self.options.lock_timeout)
    }

    /// Whether each statement must see the commits that were acknowledged before it.
    #[inline]
    fn reads_newest(&self) -> bool {
        self.options.isolation == Isolation::ReadCommitted
    }

    #[inline]
    fn admit(&self, statement: &impl Statement) -> Result<()> {
        if statement.writes() {
            self.db.cluster()?.check_writable()?;
        }
        Ok(())
    }

    #[inline]
    fn attempt<S: Statement>(
        &self,
        call: &mut Call,
        statement: &mut S,
        engine: &Engine,
        txn: &mut Txn,
    ) -> Tried<S::Output> {
        engine.enter(txn);
        if !call.begun {
            engine.begin_statement(txn);
            call.begun = true;
        }
        statement.attempt(&self.db, engine, txn)
    }
}
