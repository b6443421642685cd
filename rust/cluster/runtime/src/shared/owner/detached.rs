//! Runs a commit of unbounded duration on a thread of its own, so that it delays no other commit of its member.
//!
//! A commit is *detached* in this way if it is spilled, waits for a spilled commit, or computes SQL calls.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use aurora_engine::{LockRequest, Received, RowBatch, TxnId, Violation};
use aurora_os::error::Result;
use aurora_os::util::interrupt::{Interrupt, check_interrupt};
use parking_lot::{Condvar, Mutex};

use crate::shared::message::ToMember;
use crate::shared::owner::Server;
use crate::shared::owner::hub::Peer;
use crate::shared::owner::replies::Batch;
use crate::shared::owner::slow::{Forwarded, NEVER};
use crate::shared::socket::{POLL, malformed};

/// The row batches and the cancellation flag that the link's thread passes to one detached commit.
#[derive(Default)]
pub(super) struct Mailbox {
    rows: Mutex<Option<RowBatch>>,
    has_rows: Condvar,
    is_canceled: AtomicBool,
}

impl Mailbox {
    pub fn is_canceled(&self) -> bool {
        self.is_canceled.load(Ordering::Acquire)
    }

    fn take_rows(&self, interrupt: Interrupt<'_>) -> Result<RowBatch> {
        let mut rows = self.rows.lock();
        loop {
            check_interrupt(interrupt)?;
            if let Some(batch) = rows.take() {
                return Ok(batch);
            }
            self.has_rows.wait_for(&mut rows, POLL);
        }
    }
}

struct Running {
    slot: u32,
    txn: TxnId,
    mailbox: Arc<Mailbox>,
    postponed: Vec<LockRequest>,
}

/// The detached commits of one member.
#[derive(Default)]
pub(super) struct DetachedCommits {
    running: Mutex<Vec<Running>>,
    has_link_ended: AtomicBool,
}

impl DetachedCommits {
    fn mailbox(&self, slot: u32) -> Option<Arc<Mailbox>> {
        let running = self.running.lock();
        Some(running.iter().find(|it| it.slot == slot)?.mailbox.clone())
    }

    pub fn is_running(&self) -> bool {
        !self.running.lock().is_empty()
    }

    /// Delivers a batch of rows to the commit in `slot`. Drops the batch if that commit has failed since requesting it.
    pub fn deliver(&self, slot: u32, batch: RowBatch) -> io::Result<()> {
        if let Some(mailbox) = self.mailbox(slot) {
            if mailbox.rows.lock().replace(batch).is_some() {
                return Err(malformed("rows that were not requested"));
            }
            mailbox.has_rows.notify_one();
        }
        Ok(())
    }

    pub fn cancel(&self, slot: u32) {
        if let Some(mailbox) = self.mailbox(slot) {
            mailbox.is_canceled.store(true, Ordering::Release);
        }
    }

    /// Aborts the spilled commits and those that wait for one, because the member cannot reconnect until they end.
    pub fn end_link(&self) {
        self.has_link_ended.store(true, Ordering::Release);
    }

    pub fn has_link_ended(&self) -> bool {
        self.has_link_ended.load(Ordering::Acquire)
    }

    /// Postpones a lock request until its transaction's detached commit has ended. Returns the request if there is no
    /// such commit. A member that abandons a commit asks to release its locks, but the running commit still depends on
    /// them [16].
    pub fn postpone(&self, request: LockRequest) -> Option<LockRequest> {
        let mut running = self.running.lock();
        let Some(commit) = running.iter_mut().find(|it| it.txn == request.txn()) else {
            return Some(request);
        };
        commit.postponed.push(request);
        None
    }
}

impl Server {
    /// Continues a commit on a new thread, which also sends the reply.
    pub(super) fn detach(self: &Arc<Self>, peer: &Arc<Peer>, mut commit: Forwarded) {
        let (mailbox, member) = (Arc::<Mailbox>::default(), peer.clone());
        commit.mailbox = Some(mailbox.clone());
        peer.detached.running.lock().push(Running {
            slot: commit.id_and_branch.0.slot,
            txn: commit.set.txn(),
            mailbox: mailbox.clone(),
            postponed: Vec::new(),
        });
        let finish = move |server: &Arc<Server>| {
            let mut serve = |batch: &mut Batch| {
                server.commit(&member, &mut commit, NEVER, batch)?;
                let mut running = member.detached.running.lock();
                let ended = running.extract_if(.., |it| Arc::ptr_eq(&it.mailbox, &mailbox));
                let mut postponed = ended.flat_map(|it| it.postponed);
                postponed.try_for_each(|request| server.serve_lock(&member, request))
            };
            let mut batch = Batch::default();
            // Hold this guard, so that a hand-over or a reconnection of the member waits until the commit is done. If
            // the link is closing, the member repeats the request on its next one.
            let Some(serving) = member.may_take_locks.try_read().filter(|takes| **takes) else {
                return;
            };
            let served = catch_unwind(AssertUnwindSafe(|| serve(&mut batch)));
            drop(serving);
            // Release the transaction's temporary files before its caller learns the outcome.
            drop(commit);
            let reply = AssertUnwindSafe(|| server.reply(&member, batch));
            if !matches!(served, Ok(Ok(()))) || catch_unwind(reply).is_err() {
                member.outbox.close();
            }
        };
        if self.spawn("aurora-commit", finish).is_err() {
            // The thread could not start, so disconnect. The member reconnects and asks for the commit's outcome.
            peer.outbox.close();
        }
    }

    /// Fetches the rows of a spilled commit from its member.
    pub(super) fn fetch_rows(
        &self,
        peer: &Peer,
        (slot, mailbox): (u32, &Mailbox),
        mut received: Received,
        interrupt: Interrupt<'_>,
    ) -> Result<Result<Received, Violation>> {
        peer.send(&ToMember::SendRows { slot });
        while received.lacks_rows() {
            let batch = mailbox.take_rows(interrupt)?;
            // Request the next batch now, so that the member reads it while the engine checks this one.
            if !batch.is_last() {
                peer.send(&ToMember::SendRows { slot });
            }
            let checked = self.cluster.run(interrupt, |engine| {
                engine.receive_rows(&mut received, &batch)
            })?;
            if let Err(violation) = checked {
                return Ok(Err(violation));
            }
        }
        Ok(Ok(received))
    }
}
