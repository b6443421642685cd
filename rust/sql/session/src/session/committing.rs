//! Commits in two steps, so that a server needs no thread for a client whose commit waits for the disk.
//!
//! The first step runs the statement, and ends when the commit needs no more work from this thread. The statement is
//! either a `COMMIT`, whose block stays open until the second step, or a data change outside a block.

use std::sync::Arc;
use std::time::Instant;

use aurora_datum::{Error, Result};
use aurora_session::{CommitStage, Host, Submitted, Transaction};
use aurora_sql_execute::Cost;
use aurora_sql_system::client::Checkpoint;
use aurora_sql_system::settings::Settings;

use super::connection::Session;
use super::database::{await_commit, submit};
use super::outcome::Outcome;
use super::portals::HeldAnswer;
use super::prepared::Prepared;
use super::request::{Parameter, Request};
use super::retry::is_transient;

/// A commit that has its LSN, and only waits to be durable.
pub(super) struct Submission {
    txn: Arc<Transaction>,
    submitted: Submitted,
    since: Instant,
}

impl Submission {
    /// Starts a commit. One that needs more than a wait for durability is completed here, and gives `None`.
    pub fn start(
        txn: Arc<Transaction>,
        settings: &Settings,
        host: &dyn Host,
    ) -> Result<Option<Submission>> {
        let submitted = submit(&txn, host, settings)?;
        match txn.only_awaits_durability(&submitted) {
            true => Ok(Some(Submission {
                txn,
                submitted,
                since: Instant::now(),
            })),
            false => await_commit(&txn, submitted, host, settings).map(|()| None),
        }
    }
}

/// Whether the end of a transaction has no work for temporary tables, triggers, notifications or settings.
pub(super) fn only_commit_remains(txn: &Transaction, settings: &Settings) -> bool {
    settings.path.temporary.is_none()
        && !txn.has_stage(CommitStage::Triggers)
        && settings.session.as_ref().is_some_and(|state| {
            state.outbox.lock().position() == 0 && state.assignments.lock().is_empty()
        })
}

/// A statement outside a block. It runs again if its commit is lost, as in a failover.
struct LoneStatement {
    text: String,
    parameters: Vec<Parameter>,
    is_described: bool,
    prepared: Arc<Prepared>,
    settings: Arc<Settings>,
    checkpoint: Option<Checkpoint>,
}

/// A session's part in a commit of two steps.
#[derive(Default)]
pub(super) struct Committing {
    is_allowed: bool,
    pending: Option<(Submission, Option<LoneStatement>)>,
    pub answer: Option<Box<HeldAnswer>>,
}

impl Committing {
    /// Whether the statement that starts may leave a commit unfinished. The statements within it may not.
    #[inline]
    pub fn take_permission(&mut self) -> bool {
        std::mem::take(&mut self.is_allowed)
    }
}

impl Session {
    /// Starts a statement. If it `is_allowed`, it may return before its commit is durable: see
    /// [`Session::is_committing`].
    #[inline]
    pub fn deferring_commit<T>(
        &mut self,
        is_allowed: bool,
        start: impl FnOnce(&mut Session) -> T,
    ) -> T {
        self.committing.is_allowed = is_allowed;
        let started = start(self);
        self.committing.is_allowed = false;
        started
    }

    /// Whether the last statement has a commit whose outcome is not known yet. The caller must then tell its client
    /// nothing, and call [`Session::finish_commit`] or [`Session::answer_after_commit`] next.
    #[inline]
    pub fn is_committing(&self) -> bool {
        self.committing.pending.is_some()
    }

    /// Waits until the commit is durable, and ends its block. Replaces the statement's outcome if it has to run again.
    pub fn finish_commit(&mut self, outcome: &mut Outcome, host: &dyn Host) -> Result<()> {
        let Some((submission, alone)) = self.committing.pending.take() else {
            return Ok(());
        };
        let call = outcome.call.take();
        let committed = await_commit(&submission.txn, submission.submitted, host, &self.settings);
        let ended = match alone {
            Some(alone) => self.end_alone(&alone, committed, outcome, host),
            None => self.end_commit(committed.map(|()| true), host).map(drop),
        };
        if let Some(mut call) = call {
            let cost = Cost {
                time: submission.since.elapsed(),
                ..Cost::default()
            };
            match ended {
                Ok(()) => call.add(cost, outcome.counted_rows(), outcome.spilled_bytes),
                Err(_) => call.discard(),
            }
        }
        ended
    }

    fn end_alone(
        &mut self,
        alone: &LoneStatement,
        committed: Result<()>,
        outcome: &mut Outcome,
        host: &dyn Host,
    ) -> Result<()> {
        self.settings.count_transaction(committed.is_ok());
        let ended = match committed {
            Err(error) if is_transient(&error, alone.settings.modes.isolation) => self
                .run_again(alone, outcome, host)
                .map(|again| *outcome = again),
            committed => committed,
        };
        match self.settings.is_mysql() {
            true => ended,
            false => self.end_statement(ended, host),
        }
    }

    #[cold]
    fn run_again(
        &mut self,
        alone: &LoneStatement,
        first: &Outcome,
        host: &dyn Host,
    ) -> Result<Outcome> {
        alone.settings.return_to(alone.checkpoint.as_ref());
        let request = Request {
            described: first.columns().filter(|_| alone.is_described),
            ..Request::new(&alone.text, &alone.parameters, host)
        };
        let run = |of: &mut Session| {
            of.source()
                .autocommit(request, &alone.prepared, &alone.settings, false)
        };
        let outcome = self
            .timed(request)
            .watch(|| match self.settings.is_mysql() {
                true => self.extending_columns(request, run),
                false => run(self),
            });
        // The text may have parameters where the client's has literals.
        outcome.map_err(Error::without_position)
    }

    /// Runs a statement in a transaction of its own. If it `may_defer`, it can leave the commit unfinished.
    #[inline]
    pub(super) fn run_and_commit(
        &mut self,
        request: Request<'_>,
        prepared: Arc<Prepared>,
        settings: Arc<Settings>,
        may_defer: bool,
    ) -> Result<Outcome> {
        let checkpoint = settings.checkpoint();
        let mut outcome = (self.source()).autocommit(request, &prepared, &settings, may_defer);
        if let Some(submission) = outcome.as_mut().ok().and_then(|of| of.submission.take()) {
            let alone = LoneStatement {
                text: request.text.to_owned(),
                parameters: request.parameters.to_vec(),
                is_described: request.described.is_some(),
                prepared,
                settings,
                checkpoint,
            };
            self.committing.pending = Some((*submission, Some(alone)));
        }
        outcome
    }

    /// Takes the first step of a `COMMIT`, and also the second unless that only waits. Returns false if the block needs
    /// more at its end than a commit, and is left to [`Session::commit`].
    pub(super) fn submit_commit(&mut self, host: &dyn Host) -> Result<bool> {
        let block = (self.block.as_ref()).filter(|block| !block.is_failed && !block.is_implicit);
        let Some(txn) = block.and_then(|block| block.txn.clone()) else {
            return Ok(false);
        };
        // The rest of a held cursor runs here, and may notify or set off a trigger.
        if let Err(error) = self.prepare_commit(host) {
            return self.end_commit(Err(error), host);
        }
        if self.temporary.is_some() || !only_commit_remains(&txn, &self.settings) {
            return Ok(false);
        }
        match Submission::start(txn, &self.settings, host) {
            Ok(Some(submission)) => {
                self.committing.pending = Some((submission, None));
                Ok(true)
            }
            ended => self.end_commit(ended.map(|_| true), host),
        }
    }
}
