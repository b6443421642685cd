//! The threads of one member's link.
//!
//! The link's own thread reads the messages, and assigns LSNs to short commits. Other threads start when they are
//! needed: one for the [`ReplyQueue`], one for the slow commits, and one for each detached commit.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, SyncSender, channel, sync_channel};
use std::thread::Scope;
use std::time::Instant;
use std::{io, thread};

use aurora_engine::TxnId;
use aurora_engine::member::{self, Lane, Lease, PeerCommit, Progress, Replier, ReplyQueue, Served};
use aurora_os::error::{Error, Result};
use aurora_os::util::interrupt::{Interrupt, check_interrupt};
use aurora_proto::Volume;

use crate::shared::message::ToOwner;
use crate::shared::owner::Server;
use crate::shared::owner::hub::Peer;
use crate::shared::socket::{Inbox, POLL, malformed};

type Batch = member::Batch<Error>;

/// A link while it is served. After a drop, its other threads finish their queues and exit.
struct Link<'scope, 'env> {
    server: &'env Arc<Server>,
    peer: &'env Arc<Peer>,
    replies: &'env ReplyQueue<Error>,
    scope: &'scope Scope<'scope, 'env>,
    /// Wakes the reply thread, once it has started.
    wake_replies: Option<SyncSender<()>>,
    /// The queue of the thread for slow commits, once it has started.
    slow: Option<Sender<PeerCommit>>,
}

impl Link<'_, '_> {
    fn read(mut self, inbox: &mut Inbox) -> io::Result<()> {
        let (server, peer) = (self.server, self.peer);
        let mut lease = Lease::new(server.settings.lease());
        peer.socket.set_read_limit(lease.read_limit())?;
        while !lease.expels(peer) {
            let mut batch = Batch::default();
            while let Some(message) = inbox.next()? {
                self.serve(message, &mut batch)?;
            }
            self.answer(batch);
            let begun = Instant::now();
            lease.note_read(inbox.fill(&peer.socket)?, begun.elapsed());
        }
        let detail = format!(
            "it was unresponsive for {:?}, so its locks were released",
            server.settings.lease()
        );
        (server.cluster.parts().storage).note_event("lease expired", &peer.name, detail);
        Ok(())
    }

    fn serve(&mut self, message: ToOwner, batch: &mut Batch) -> io::Result<()> {
        let (server, peer) = (self.server, self.peer);
        let served = server.hub.serve(&**server, peer, message, batch);
        match served.map_err(malformed)? {
            Served::Done => {}
            Served::Status(report) => {
                (peer.unapplied.iter()).for_each(|it| it.consume(report.status.readable));
                *peer.report.lock() = Some(report);
                *peer.reported.lock() = Instant::now();
            }
            Served::Rows => {
                drop(peer.rows_arrived.0.lock());
                peer.rows_arrived.1.notify_all();
            }
            Served::Commit(mut commit) => {
                if commit.lane() == Lane::Link && server.commit(peer, &mut commit, batch)? {
                    return Ok(());
                }
                if commit.lane() == Lane::Detached {
                    server.detach(peer, commit);
                } else if let Some(slow) = self.slow_queue() {
                    // The send fails if the thread has closed the link. The member then asks for the outcome.
                    let _ = slow.send(commit);
                } else {
                    server.commit_slowly(peer, commit, batch)?;
                }
            }
        }
        Ok(())
    }

    fn answer(&mut self, batch: Batch) {
        let (server, peer) = (&**self.server, &**self.peer);
        let Some((replier, batch)) = server.hub.route(server, (peer, self.replies), batch) else {
            return;
        };
        match (replier == Replier::Queue).then(|| self.reply_waker()) {
            Some(Some(wake)) => queue_reply(self.replies, &wake, batch),
            _ => server.hub.reply(server, peer, batch),
        }
    }

    /// Starts the reply thread if needed. `None` if it cannot be started.
    fn reply_waker(&mut self) -> Option<SyncSender<()>> {
        if self.wake_replies.is_none() {
            let (server, peer, replies) = (&**self.server, &**self.peer, self.replies);
            let (wake, woken) = sync_channel(1);
            let answer_all = move || {
                for () in woken {
                    replies.answer(|batch| server.hub.reply(server, peer, batch));
                }
                Ok(())
            };
            self.wake_replies = self.spawn("aurora-reply", answer_all).map(|()| wake);
        }
        self.wake_replies.clone()
    }

    /// Starts the thread for slow commits if needed. `None` if it cannot be started.
    fn slow_queue(&mut self) -> Option<&Sender<PeerCommit>> {
        if self.slow.is_none() {
            let (server, peer, replies) = (self.server, self.peer, self.replies);
            let (wake, (queue, queued)) = (self.reply_waker()?, channel());
            let reply = move |batch| queue_reply(replies, &wake, batch);
            let commit_all = move || server.commit_all(peer, &queued, reply);
            self.slow = self.spawn("aurora-commit", commit_all).map(|()| queue);
        }
        self.slow.as_ref()
    }
}

impl<'scope> Link<'scope, '_> {
    fn spawn(
        &self,
        name: &str,
        body: impl FnOnce() -> io::Result<()> + Send + 'scope,
    ) -> Option<()> {
        let (peer, thread) = (self.peer, thread::Builder::new().name(name.into()));
        let spawned = thread.spawn_scoped(self.scope, move || or_disconnect(peer, body));
        spawned.ok().map(drop)
    }
}

fn queue_reply(replies: &ReplyQueue<Error>, wake: &SyncSender<()>, batch: Batch) {
    replies.push(batch);
    // The send fails only if a wake-up is already pending, or the thread has closed the link.
    let _ = wake.try_send(());
}

/// Ends the link if `work` fails or panics. The member then reconnects, and asks for the outcome of its commits.
fn or_disconnect(peer: &Peer, work: impl FnOnce() -> io::Result<()>) {
    if !matches!(catch_unwind(AssertUnwindSafe(work)), Ok(Ok(()))) {
        peer.outbox.close();
    }
}

/// Waits for the next rows of a spilled commit.
fn wait_rows(peer: &Peer, txn: TxnId, interrupt: Interrupt<'_>) -> Result<()> {
    let mut guard = peer.rows_arrived.0.lock();
    loop {
        check_interrupt(interrupt)?;
        if peer.has_rows(txn) {
            return Ok(());
        }
        peer.rows_arrived.1.wait_for(&mut guard, POLL);
    }
}

impl Server {
    /// Serves the link until it closes, the member violates the protocol, or the member's lease expires. On return, all
    /// of its commits have ended.
    pub(super) fn serve_link(self: &Arc<Self>, peer: &Arc<Peer>, inbox: &mut Inbox) {
        let _serving = peer.serving.lock();
        let replies = &ReplyQueue::default();
        // An error or a panic ends only this link.
        let _ = catch_unwind(AssertUnwindSafe(|| {
            self.pass_gate();
            self.open_own_locks();
            *peer.may_commit.write() = true;
            thread::scope(|scope| {
                let link = Link {
                    server: self,
                    peer,
                    replies,
                    scope,
                    wake_replies: None,
                    slow: None,
                };
                link.read(inbox)
            })
        }));
        peer.end_link();
        *peer.may_commit.write() = false;
    }

    /// Runs a commit, and adds its outcome to `batch`. Returns false instead if it has moved to another lane.
    fn commit(&self, peer: &Peer, commit: &mut PeerCommit, batch: &mut Batch) -> io::Result<bool> {
        let (cluster, parts, txn) = (&self.cluster, self.cluster.parts(), commit.txn());
        let should_abort = || self.is_overdue() || peer.is_abandoned(txn);
        let remote = parts.storage.remote.as_ref();
        let remote = remote.map(|remote| (remote, parts.volume.last_assigned_lsn()));
        let mut ready = cluster.check_writable();
        let outcome = loop {
            let step = |engine: &_| peer.step_commit(self, engine, commit);
            match ready.and_then(|()| cluster.run(&should_abort, step)) {
                Ok(progress) => match progress.map_err(malformed)? {
                    Progress::Committed(done) => break Ok(done),
                    Progress::Moved => return Ok(false),
                    Progress::LacksRows => ready = wait_rows(peer, txn, &should_abort),
                },
                Err(error) => break Err(error),
            }
        };
        // Attribute the LSNs since `before` to this member. If it is a courier, it will send those records to the
        // storage nodes. A detached commit ran for so long that most of those LSNs belong to other members.
        if let (Ok(done), Some((remote, before))) = (&outcome, remote)
            && commit.lane() != Lane::Detached
        {
            (remote.couriers).note_commit(peer.session, (before, done.lsn));
        }
        let ended = peer.end_commit(self, commit, outcome, batch);
        ended.map(|()| true).map_err(malformed)
    }

    /// Runs or detaches a slow commit. Returns it if it has finished, so that its rows can be freed after the reply.
    fn commit_slowly(
        self: &Arc<Self>,
        peer: &Arc<Peer>,
        mut commit: PeerCommit,
        batch: &mut Batch,
    ) -> io::Result<Option<PeerCommit>> {
        if self.commit(peer, &mut commit, batch)? {
            return Ok(Some(commit));
        }
        self.detach(peer, commit);
        Ok(None)
    }

    fn commit_all(
        self: &Arc<Self>,
        peer: &Arc<Peer>,
        queued: &Receiver<PeerCommit>,
        reply: impl Fn(Batch),
    ) -> io::Result<()> {
        for commit in queued {
            let mut batch = Batch::default();
            let finished = self.commit_slowly(peer, commit, &mut batch)?;
            if batch.causes_resend() {
                drop(finished);
                for later in Vec::from_iter(queued.try_iter()) {
                    self.commit_slowly(peer, later, &mut batch)?;
                }
            }
            reply(batch);
        }
        Ok(())
    }

    /// Continues a commit on a new thread, which also sends the reply.
    fn detach(self: &Arc<Self>, peer: &Arc<Peer>, mut commit: PeerCommit) {
        let member = peer.clone();
        let finish = move |server: &Arc<Server>| {
            or_disconnect(&member, || {
                // If the link has ended, the member asks for the outcome on its next one.
                let Some(may_commit) = member.may_commit.try_read().filter(|may| **may) else {
                    return Ok(());
                };
                let mut batch = Batch::default();
                server.commit(&member, &mut commit, &mut batch)?;
                drop((may_commit, commit));
                server.hub.reply(&**server, &member, batch);
                Ok(())
            });
        };
        or_disconnect(peer, || self.spawn("aurora-commit", finish).map(drop));
    }
}
