//! Where a change log is fetched from: an open cluster, or a link to one.

use std::sync::Arc;

use aurora_engine::{EngineError, LogBounds, LogReply, LogRequest, Mode};
use aurora_runtime::Error::Engine;
use aurora_runtime::Instance;

use crate::database::Database;
use crate::error::{Error, Result};
use crate::step::{Interruptible, Waiter};
use crate::transaction::Transaction;

/// Answers a consumer's requests.
pub trait LogSource: Send {
    /// One reply, from a state that is durable.
    fn fetch(&mut self, request: LogRequest, interrupt: &dyn Fn() -> bool) -> Result<LogReply>;
}

/// The log of a cluster that this process has open, read at one of its instances or else at the writer.
pub struct LocalSource(pub Database, pub Option<Arc<Instance>>);

impl LocalSource {
    fn read(&self, waiter: Interruptible<'_>, request: LogRequest) -> Result<LogReply> {
        let (db, instance) = (&self.0, self.1.as_ref());
        loop {
            let mut view = db.step_at(waiter, instance, |engine| {
                engine.begin(Mode::ReadOnly { at: None })
            })?;
            match db.step_at(waiter, instance, |engine| {
                engine.read_log(&mut view, request)
            }) {
                // The timeline changed during the read: ask the current one.
                Err(Error::Cluster(Engine(EngineError::Branched { .. }))) => {
                    waiter.check_interrupt()?
                }
                reply => return reply,
            }
        }
    }
}

impl LogSource for LocalSource {
    fn fetch(&mut self, request: LogRequest, interrupt: &dyn Fn() -> bool) -> Result<LogReply> {
        let waiter = Interruptible(interrupt);
        if let LogRequest::Entries(next, _) = request {
            self.0.catch_up(waiter)?;
            let reply = self.read(waiter, request)?;
            if reply
                .bounds
                .is_some_and(|of| of.last as i64 >= next.saturating_sub(1))
            {
                return Ok(reply);
            }
        }
        // The consumer may come from an instance that is ahead of this one. That must not look like a backtrack.
        if !matches!(request, LogRequest::Attachment(..)) {
            self.0.sync(waiter)?;
            if let Some(instance) = &self.1 {
                let cluster = self.0.cluster()?;
                cluster.wait_until_visible(instance, cluster.vdl(), None, interrupt)?;
            }
        }
        self.read(waiter, request)
    }
}

impl Database {
    /// What the change log holds now; `None` while it is off.
    pub fn change_log(&self, interrupt: &dyn Fn() -> bool) -> Result<Option<LogBounds>> {
        let reply = LocalSource(self.clone(), None).fetch(LogRequest::Bounds, interrupt)?;
        Ok(reply.bounds)
    }
}

impl Transaction {
    /// What the change log holds at the snapshot. Its last position is that of the last commit which the snapshot has.
    pub fn change_log(&self, waiter: impl Waiter) -> Result<Option<LogBounds>> {
        let (reply, read) = self.step(waiter, |engine, txn| {
            let reply = engine.read_log(txn, LogRequest::Bounds);
            reply.map(|reply| (reply, txn.snapshot()))
        })?;
        // A read-write transaction also sees commits that a crash could still undo.
        self.database().wait_durable(waiter, read)?;
        Ok(reply.bounds)
    }
}
