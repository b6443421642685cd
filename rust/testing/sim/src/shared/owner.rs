//! The owner's process in shared mode. It admits members, serves their locks and commits, and streams redo (the feed)
//! to them.

use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use aurora_engine::{
    Attempt, CommitId, CommitReply, CommitRequest, Engine, EngineError, Guest, LockClaims,
    LockRequest, LockWaker, Publisher, Subscriber, TxnId, Update, Violation,
};
use aurora_page::{Lsn, Page, PageId};
use aurora_proto::Volume;
use parking_lot::Mutex;

use crate::managed::Occurrence;
use crate::shared::client::create_lists;
use crate::shared::commits::{Outcome, RunningCommit};
use crate::shared::link::{CommitError, Hello, Link, ToMember, ToOwner};
use crate::shared::volume::ModelVolume;
use crate::shared::{Cluster, LEASE_US};

/// How long a new owner waits for members to reconnect and reacquire the locks that they held under the previous owner.
/// It grants no other locks meanwhile.
const CLAIM_WITHIN: Duration = Duration::from_micros(LEASE_US / 2);

/// Redo or a lock grant from the engine. Both share one queue, so that a grant is sent after the redo of the commit
/// that released the lock.
enum Event {
    Feed(Update),
    Granted(TxnId),
}

#[derive(Default)]
struct Events(Mutex<Vec<Event>>);

impl Subscriber for Events {
    fn start(&self, _: Lsn, _: u64) {}

    fn publish(&self, update: Update) {
        self.0.lock().push(Event::Feed(update));
    }
}

impl LockWaker for Events {
    fn wake(&self, granted: &[TxnId]) {
        self.0
            .lock()
            .extend(granted.iter().copied().map(Event::Granted));
    }
}

struct Peer {
    number: u32,
    guest: Arc<Guest>,
    link: Rc<Link>,
    last_heartbeat_us: u64,
    running: Vec<RunningCommit>,
    /// Pending commit replies: the LSN that must be durable before sending, the slot number by which the member
    /// identifies the commit, and the reply.
    replies: Vec<(Lsn, u32, CommitReply<CommitError>)>,
    /// Pending sync requests: the LSN that must be durable before replying, and the request's ticket (sequence number).
    syncs: Vec<(Lsn, u64)>,
}

pub(super) struct Owner {
    engine: Engine<ModelVolume>,
    events: Arc<Events>,
    branch: u64,
    /// Links whose first message has not arrived.
    accepted: Vec<Rc<Link>>,
    peers: Vec<Peer>,
    started_us: u64,
    claims: LockClaims,
    publisher: Publisher<Update>,
    /// Whether the owner has run for one lease period. After that, members that have not reconnected may lose their
    /// snapshots to GC. `publisher` has the same timer, but the checker must not rely on the code under test.
    has_waited: bool,
}

impl Owner {
    /// Initializes a new volume and returns its first owner.
    pub fn create(cluster: &Cluster) -> Result<Owner, String> {
        let volume = &cluster.volume;
        let create = || {
            let engine = Engine::new(volume.clone(), cluster.engine_config())?;
            volume.run(&engine, |engine| engine.bootstrap(0))?;
            volume.run(&engine, create_lists).map(drop)
        };
        create().map_err(|error| format!("the volume cannot be created: {error}"))?;
        volume.sync(usize::MAX);
        Owner::take_over(cluster)
    }

    /// Recovers the volume [19].
    pub fn take_over(cluster: &Cluster) -> Result<Owner, String> {
        cluster.volume.recover();
        let engine = Engine::new(cluster.volume.clone(), cluster.engine_config());
        let engine = engine.map_err(|error| format!("an engine cannot begin: {error}"))?;
        engine.set_spill_store(cluster.spill_store.clone());
        let events = Arc::new(Events::default());
        engine.subscribe(Some(events.clone()));
        engine.set_guest_waker(events.clone());
        cluster.report.borrow_mut().opened += 1;
        cluster.note(format_args!("an owner opens at {}", engine.published()));
        let (word, branch) = (cluster.position.clone(), cluster.report.borrow().opened);
        let mut publisher = Publisher::new(move |_| word.fetch_add(1, Ordering::Relaxed) + 1);
        publisher.start(engine.published(), branch);
        publisher.set_history(&cluster.volume.history());
        publisher.begin_grace(&engine);
        Ok(Owner {
            engine,
            events,
            branch,
            accepted: Vec::new(),
            peers: Vec::new(),
            started_us: cluster.now_us.get(),
            claims: LockClaims::new(cluster.holders.take(), CLAIM_WITHIN),
            publisher,
            has_waited: false,
        })
    }

    /// Kills the process. A random prefix of its unsynced MTRs turns out to be durable.
    pub fn kill(self, cluster: &Cluster) {
        cluster.note(format_args!("the owner is killed"));
        cluster.volume.sync(cluster.between(0, 2) as usize);
        self.links().for_each(|link| link.cut(cluster));
    }

    /// Exits cleanly: finishes the pending commits, and records for the next owner which members hold locks.
    pub fn hand_over(mut self, cluster: &Cluster) {
        cluster.note(format_args!("the owner hands over"));
        cluster.volume.sync(usize::MAX);
        self.reply(cluster);
        let holders = self.peers.iter().filter(|peer| peer.guest.has_locks());
        *cluster.holders.borrow_mut() = holders.map(|peer| peer.number).collect();
        self.links().for_each(|link| link.to_member.close(cluster));
    }

    fn links(&self) -> impl Iterator<Item = &Rc<Link>> {
        self.peers
            .iter()
            .map(|peer| &peer.link)
            .chain(&self.accepted)
    }

    pub fn accept(&mut self, link: Rc<Link>) {
        self.accepted.push(link);
    }

    pub fn has_locks(&self) -> bool {
        self.peers.iter().any(|peer| peer.guest.has_locks())
    }

    pub fn run<T>(
        &self,
        step: impl FnMut(&Engine<ModelVolume>) -> Attempt<T>,
    ) -> Result<T, EngineError> {
        self.engine.volume().run(&self.engine, step)
    }

    /// Reads a page as of an LSN for a member.
    pub fn page(&self, page: PageId, at: Lsn) -> Result<Page, EngineError> {
        let volume = self.engine.volume();
        if volume.history().origin_of(at).is_none() || at > volume.last_assigned_lsn() {
            return Err(EngineError::Branched { at });
        }
        self.run(|engine| engine.page_at(page, at))
            .map(Arc::unwrap_or_clone)
    }

    pub fn step(&mut self, cluster: &Cluster) {
        let age = Duration::from_micros(cluster.now_us.get() - self.started_us);
        let lease = Duration::from_micros(LEASE_US);
        if cluster.chance(100) {
            cluster.volume.sync(cluster.between(1, 4) as usize);
        }
        for link in std::mem::take(&mut self.accepted) {
            match link.to_owner.next(cluster) {
                Some(ToOwner::Hello(hello)) => self.admit(cluster, &hello, link),
                _ if link.to_owner.has_ended() => {}
                _ => self.accepted.push(link),
            }
        }
        if self.claims.expire(age).is_none() {
            self.serve_links(cluster);
        }
        self.reply(cluster);
        self.publisher.expire_grace(age, lease);
        if age > lease && !std::mem::replace(&mut self.has_waited, true) {
            let is_missing = |number: &u32| self.peers.iter().all(|peer| peer.number != *number);
            let missing = (1..=cluster.members.get()).filter(is_missing);
            cluster.lapsed.borrow_mut().extend(missing);
        }
        cluster
            .volume
            .collect(self.engine.oldest_read_point().min(cluster.volume.vdl()));
    }

    fn admit(&mut self, cluster: &Cluster, hello: &Hello, link: Rc<Link>) {
        let number = hello.number;
        self.dismiss(cluster, number);
        let guest = self.engine.guest(number, &format!("m{number}"));
        let returning = hello.returning.as_ref();
        let applied = returning.map(|(applied, _)| *applied);
        let has_locks = returning.is_some_and(|(_, held)| self.claims.arrive(&guest, held));
        // A reconnecting member can be told which pages changed while it was away. Omit that list half of the time,
        // because real storage cannot always provide it.
        let missed = applied.filter(|_| cluster.chance(500)).and_then(|applied| {
            let upto = self.publisher.short_gap_after(applied)?;
            Some((upto, cluster.volume.pages_changed(applied, upto)))
        });
        let vdl = cluster.volume.vdl();
        let (admission, backlog) = self.publisher.admit(vdl, (applied, has_locks), missed);
        let (at, is_resumed) = (admission.start.at, admission.is_resumed);
        cluster.note(format_args!(
            "m{number} joins at {at}, resumed: {is_resumed}"
        ));
        if !is_resumed {
            guest.release_locks();
        } else if guest.has_locks() {
            cluster.count(Occurrence::LocksHandedOver);
        }
        link.to_member.put(ToMember::Welcome(admission));
        backlog
            .into_iter()
            .for_each(|update| link.to_member.put(ToMember::Feed(update)));
        self.send_durable(&link, 0);
        link.to_member.flush(cluster);
        self.peers.push(Peer {
            number,
            guest: Arc::new(guest),
            link,
            last_heartbeat_us: cluster.now_us.get(),
            running: Vec::new(),
            replies: Vec::new(),
            syncs: Vec::new(),
        });
    }

    /// Disconnects a member, and releases its locks and read points.
    fn dismiss(&mut self, cluster: &Cluster, number: u32) {
        if let Some(index) = self.peers.iter().position(|peer| peer.number == number) {
            self.peers.remove(index).link.cut(cluster);
            self.publisher.advance();
            cluster.lapsed.borrow_mut().insert(number);
            self.send_events(cluster);
        }
    }

    fn serve_links(&mut self, cluster: &Cluster) {
        let (now_us, mut disconnected) = (cluster.now_us.get(), Vec::new());
        for index in 0..self.peers.len() {
            while let Some(message) = self.peers[index].link.to_owner.next(cluster) {
                self.peers[index].last_heartbeat_us = now_us;
                if let Err(violation) = self.serve(cluster, index, message) {
                    cluster.fail(format!("[16] {violation}"));
                }
                self.send_events(cluster);
            }
            if let Err(violation) = self.advance_commits(cluster, index) {
                cluster.fail(format!("[16] {violation}"));
            }
            let peer = &self.peers[index];
            let has_expired = now_us - peer.last_heartbeat_us > LEASE_US;
            if has_expired {
                cluster.count(Occurrence::LeaseExpired);
            }
            if has_expired || peer.link.to_owner.has_ended() {
                disconnected.push(peer.number);
            }
        }
        disconnected
            .into_iter()
            .for_each(|number| self.dismiss(cluster, number));
    }

    fn serve(
        &mut self,
        cluster: &Cluster,
        index: usize,
        message: ToOwner,
    ) -> Result<(), Violation> {
        let peer = &self.peers[index];
        match message {
            ToOwner::Hello(_) => unreachable!("a link has one greeting"),
            ToOwner::Report(points) => peer.guest.report(points),
            ToOwner::Sync { ticket, durable } => {
                let durable = durable.min(self.engine.published());
                self.peers[index].syncs.push((durable, ticket));
            }
            ToOwner::Lock(request) => self.serve_lock(cluster, index, request)?,
            ToOwner::Commit(request) => {
                self.serve_commit(cluster, index, request)?;
                self.advance_commits(cluster, index)?;
            }
        }
        Ok(())
    }

    fn serve_lock(
        &mut self,
        cluster: &Cluster,
        index: usize,
        request: LockRequest,
    ) -> Result<(), Violation> {
        let peer = &mut self.peers[index];
        if let Some(commit) = peer.running.iter_mut().find(|it| it.txn == request.txn()) {
            commit.postponed.push(request);
        } else if let Some(reply) = self.engine.serve_lock(&peer.guest, request)? {
            peer.link.to_member.put(ToMember::Lock(reply));
            peer.link.to_member.flush(cluster);
        }
        Ok(())
    }

    fn serve_commit(
        &mut self,
        cluster: &Cluster,
        index: usize,
        request: CommitRequest,
    ) -> Result<(), Violation> {
        let (volume, engine, peer) = (&cluster.volume, &self.engine, &mut self.peers[index]);
        let link = peer.link.clone();
        let ask_for_rows = |commit: &RunningCommit| {
            if commit.received.lacks_rows() {
                link.to_member.put(ToMember::SendRows(commit.id.slot));
                link.to_member.flush(cluster);
            }
        };
        match request {
            CommitRequest::Resolve(id) => {
                let found = volume.run(engine, |engine| engine.commit_of(id));
                cluster.count(match found {
                    Ok(Some(_)) => Occurrence::CommitInDoubtFound,
                    _ => Occurrence::CommitInDoubtNotFound,
                });
                self.queue_reply(cluster, index, id, found);
            }
            CommitRequest::Commit {
                id, branch, set, ..
            } => {
                let named = (id, branch.wrapping_sub(self.branch));
                match volume.run(engine, |engine| engine.receive(&peer.guest, named, &set)) {
                    Ok(received) => {
                        let commit = RunningCommit {
                            id,
                            txn: set.txn(),
                            received: received?,
                            is_canceled: false,
                            postponed: Vec::new(),
                        };
                        ask_for_rows(&commit);
                        peer.running.push(commit);
                    }
                    Err(error) => self.queue_reply(cluster, index, id, Err(error)),
                }
            }
            CommitRequest::Rows(slot, rows) => {
                if let Some(commit) = peer.running.iter_mut().find(|it| it.id.slot == slot) {
                    let checked = volume.run(engine, |engine| {
                        engine.receive_rows(&mut commit.received, &rows)
                    });
                    checked.expect("these runs have no schema change and no full disk")?;
                    ask_for_rows(commit);
                }
                if !rows.is_last() {
                    cluster.count(Occurrence::RowsStreamed);
                }
            }
            CommitRequest::Cancel(slot) => {
                peer.running
                    .iter_mut()
                    .for_each(|it| it.is_canceled |= it.id.slot == slot);
            }
        }
        Ok(())
    }

    fn advance_commits(&mut self, cluster: &Cluster, index: usize) -> Result<(), Violation> {
        for mut commit in std::mem::take(&mut self.peers[index].running) {
            let Some(outcome) = commit.advance(cluster, &self.engine, &self.peers[index].guest)
            else {
                self.peers[index].running.push(commit);
                continue;
            };
            self.queue_reply(cluster, index, commit.id, outcome);
            self.send_events(cluster);
            for request in commit.postponed {
                self.serve_lock(cluster, index, request)?;
            }
        }
        self.send_events(cluster);
        Ok(())
    }

    fn queue_reply(&mut self, cluster: &Cluster, index: usize, id: CommitId, outcome: Outcome) {
        let depends_on_lsn = match &outcome {
            Ok(Some(commit)) => commit.lsn.max(commit.after),
            _ => Lsn::NONE,
        };
        let reply = match outcome {
            Ok(Some(commit)) => CommitReply::Committed(commit),
            Ok(None) => CommitReply::NotCommitted,
            Err(error) => CommitReply::Refused(error),
        };
        cluster.note(format_args!("m{} slot {}: {reply:?}", id.session, id.slot));
        if matches!(
            reply,
            CommitReply::Refused(EngineError::SnapshotTooOld { .. })
        ) {
            cluster.count(Occurrence::ValidationTooOld);
        }
        self.peers[index]
            .replies
            .push((depends_on_lsn, id.slot, reply));
    }

    /// Forwards the engine's events to the members. Lock grants are sent at once. Redo is only queued, and goes out
    /// with the next reply or heartbeat.
    fn send_events(&mut self, cluster: &Cluster) {
        let events = std::mem::take(&mut *self.events.0.lock());
        for event in events {
            match event {
                Event::Feed(update) => {
                    for peer in &self.peers {
                        peer.link.to_member.put(ToMember::Feed(update.clone()));
                    }
                    self.publisher.publish(&update, Some((&update, 0)));
                }
                Event::Granted(txn) => {
                    let peer = self.peers.iter().find(|peer| peer.number == txn.follower());
                    if let Some((peer, reply)) =
                        peer.and_then(|peer| Some((peer, peer.guest.granted(txn)?)))
                    {
                        cluster.report.borrow_mut().locks[0] += 1;
                        peer.link.to_member.put(ToMember::Lock(reply));
                        peer.link.to_member.flush(cluster);
                    }
                }
            }
        }
    }

    /// Sends heartbeats, and the replies whose LSNs have become durable.
    fn reply(&mut self, cluster: &Cluster) {
        let vdl = cluster.volume.vdl();
        if cluster.is_tick() {
            self.publisher.note_durable(vdl);
        }
        for index in 0..self.peers.len() {
            let peer = &mut self.peers[index];
            let replies: Vec<_> = peer
                .replies
                .extract_if(.., |(lsn, ..)| *lsn <= vdl)
                .collect();
            // Reply only with the highest ticket, which also answers all earlier sync requests.
            let synced = peer.syncs.iter().take_while(|(lsn, _)| *lsn <= vdl).count();
            let ticket = peer.syncs.drain(..synced).map(|(_, ticket)| ticket).max();
            if replies.is_empty() && ticket.is_none() && !cluster.is_tick() {
                continue;
            }
            let link = peer.link.clone();
            self.publisher.before_reply(vdl, self.peers.len() == 1);
            self.send_durable(&link, ticket.unwrap_or(0));
            for (_, slot, reply) in replies {
                link.to_member.put(ToMember::Committed(slot, reply));
            }
            link.to_member.flush(cluster);
        }
    }

    fn send_durable(&self, link: &Link, ticket: u64) {
        link.to_member.put(ToMember::Durable {
            lsn: self.publisher.durable(),
            position: self.publisher.position(),
            ticket,
        });
    }
}
