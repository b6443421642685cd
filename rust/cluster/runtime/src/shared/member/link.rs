//! The member's background thread. It applies the feed (the owner's stream of changes), and finds or becomes the next
//! owner when the link breaks [19].

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use aurora_backup::BackupAccess;
use aurora_engine::Update;
use aurora_engine::member::{Applied, Candidacy, Connection, RejoinState, rank_delay};
use aurora_instance::instance::promotions;
use aurora_net::Backoff;
use aurora_os::error::{AtPath, Error, Result};
use aurora_os::io::dir_lock::{is_free, kill_owner, last_owner};
use aurora_os::io::members_file::{MembersFile, has_members};
use aurora_os::util::deadline::Deadline;
use aurora_page::Lsn;
use aurora_proto::Volume;
use aurora_volume::telemetry::events::PLANNED;

use crate::cluster::status::InstanceStatus;
use crate::shared::member::Core;
use crate::shared::member::hand_over::close_in_background;
use crate::shared::member::join::{Joined, NotJoined, RETRY, unresponsive_message};
use crate::shared::message::{Notice, Report, Succession, ToMember, ToOwner};
use crate::shared::owner::{Owner, Successor};
use crate::shared::presence::Presence;
use crate::shared::ranking::Cause;
use crate::shared::socket::{Outbox, POLL, malformed};

const REPORT_EVERY: Duration = Duration::from_millis(100);
/// How long requests wait for a new owner before they fail.
const OWNER_WAIT: Duration = Duration::from_secs(60);
/// The pause after a failed attempt to open the cluster or to join its owner.
const FAILURE_PAUSE: Duration = Duration::from_millis(500);
/// How long a killed owner may take to release the directory.
const DEATH_WAIT: Duration = Duration::from_secs(2);

/// The owner is busy if so many messages in a row each arrive within this time.
const BUSY_READS: (u32, Duration) = (5, Duration::from_millis(150));

/// What the member's thread remembers between two reads, to notice that its link is idle.
#[derive(Default)]
struct Reads {
    backoff: Backoff,
    /// The last LSN of the feed.
    numbered: u64,
    /// How many reads in a row have returned messages sooner than an idle owner sends them.
    quick: u32,
    was_idle: bool,
}

impl Core {
    pub(super) fn run(self: &Arc<Self>, mut joined: Joined) {
        loop {
            let followed = catch_unwind(AssertUnwindSafe(|| self.follow(&mut joined)));
            self.link_down();
            // After a panic or a malformed message, an update may be half applied, so the feed must not be resumed.
            let can_resume =
                matches!(followed, Ok(Err(error)) if error.kind() != io::ErrorKind::InvalidData);
            match self.find_owner(self.rank.load(Ordering::Acquire), can_resume) {
                Some(next) => joined = next,
                None => return,
            }
        }
    }

    /// Applies the link's messages until it ends.
    fn follow(self: &Arc<Self>, joined: &mut Joined) -> io::Result<std::convert::Infallible> {
        let lease = joined.welcome.details.settings.lease();
        let (mut silence, mut reported) = (Duration::ZERO, None::<Instant>);
        let idle_limit = joined.welcome.details.settings.idle_heartbeat() * 3 / 2;
        let mut reads = Reads::default();
        let backup_url = joined.welcome.details.backup_url.as_deref();
        let backup_access = backup_url.and_then(|url| self.owner_finder.backup_access(url));
        loop {
            while let Some(message) = joined.inbox.next()? {
                self.apply(message)?;
            }
            if reported.is_none_or(|reported| reported.elapsed() >= REPORT_EVERY) {
                self.report(backup_access.as_ref());
                self.review_ownership();
                reported = Some(Instant::now());
            }
            self.watch_gate();
            if self.is_owner_replaced() {
                return Err(io::ErrorKind::ConnectionAborted.into());
            }
            let is_idle = self.is_idle(&mut reads, silence >= idle_limit);
            let limit = if is_idle { idle_limit } else { POLL };
            if std::mem::replace(&mut reads.was_idle, is_idle) != is_idle {
                joined.socket.set_read_limit(limit)?;
            }
            let begun = Instant::now();
            if joined.inbox.fill(&joined.socket)? {
                let is_quick = silence + begun.elapsed() < BUSY_READS.1;
                reads.quick = if is_quick {
                    reads.quick.saturating_add(1)
                } else {
                    0
                };
                if std::mem::take(&mut silence) >= lease {
                    self.state.link.lock().fault = None;
                }
                continue;
            }
            // Each read counts only up to its limit, so that a pause of this process is not blamed on the owner.
            silence += begun.elapsed().min(limit);
            if silence < lease {
                continue;
            }
            // The owner has been silent for a whole lease period. Reconnect if the directory is unlocked: the owner has
            // died, and a child of it may have kept the connection open. In a distributed cluster, always reconnect,
            // since the owner may be healthy behind a broken connection. Callers then keep waiting, and the etcd lease
            // decides who the owner is.
            if self.owner_finder.locator.is_some() || is_free(&self.owner_finder.dir) {
                return Err(io::ErrorKind::ConnectionAborted.into());
            }
            self.handle_unresponsive_owner(joined.socket.peer_pid(), lease);
        }
    }

    /// Whether the link has only carried heartbeats for a while, and none is overdue. Otherwise the member and its
    /// locator watch the owner closely.
    fn is_idle(&self, reads: &mut Reads, is_overdue: bool) -> bool {
        let numbered = self.volume.last_assigned_lsn().0;
        if std::mem::replace(&mut reads.numbered, numbered) != numbered
            || self.volume.vdl().0 < numbered
            || self.state.waits_at_gate()
            || reads.quick >= BUSY_READS.0
            || is_overdue
        {
            reads.backoff.note_activity();
            self.note_activity();
        }
        reads.backoff.is_idle()
    }

    fn note_activity(&self) {
        if let Some(locator) = &self.owner_finder.locator {
            locator.backoff.note_activity();
        }
    }

    /// Whether a member of a distributed cluster must look for another owner.
    fn is_owner_replaced(&self) -> bool {
        let Some(locator) = &self.owner_finder.locator else {
            return false;
        };
        self.close_if_replaced();
        self.owner.lock().is_none() && locator.has_lost_lease(!self.owner_finder.can_own())
    }

    /// Closes this process's `Owner` in the background, if another writer of the distributed cluster has replaced it.
    fn close_if_replaced(&self) {
        let is_replaced = |owner: &mut Arc<Owner>| {
            let remote = owner.cluster().parts().storage.remote.as_ref();
            let mut both = remote.iter().zip(&self.owner_finder.locator);
            owner.is_replaced()
                || both.any(|(own, locator)| locator.has_seen_other_owner(own.instance))
        };
        if let Some(replaced) = self.owner.lock().take_if(is_replaced) {
            self.role_changes.note_activity();
            close_in_background(replaced, None);
        }
    }

    fn handle_unresponsive_owner(&self, pid: u32, lease: Duration) {
        if self.owner_finder.options.takeover
            && self.owner_finder.can_own()
            && self.kill_owner_and_wait(pid)
        {
            return;
        }
        self.state.link.lock().owner_process = format!("process {pid}");
        self.set_fault(unresponsive_message(lease));
    }

    /// Kills the owner, and returns whether it is gone. Another member may have killed it first.
    fn kill_owner_and_wait(&self, pid: u32) -> bool {
        let (dir, begun) = (&self.owner_finder.dir, Instant::now());
        while !(kill_owner(dir, pid) || is_free(dir) || last_owner(dir) != Some(pid)) {
            if begun.elapsed() > DEATH_WAIT {
                return false;
            }
            std::thread::sleep(RETRY);
        }
        // PID 0 stands for a process in another PID namespace, which cannot be killed from here.
        pid != 0
    }

    /// Marks the owner as unavailable. All waits for it fail with `fault` until it responds again or is replaced.
    fn set_fault(&self, fault: String) {
        let mut link = self.state.link.lock();
        link.fault = Some(fault);
        let error = link.unavailable();
        drop(link);
        let Some(error) = error else {
            return;
        };
        self.instance.fail_lock_waits(&error);
        // A commit on the link to this process's own sequencer may be running, and still needs its locks [16].
        if self.sequencer.read().is_none() {
            self.fail_waits(&|| error.clone().into());
        }
    }

    fn apply(self: &Arc<Self>, message: ToMember) -> io::Result<()> {
        if let (ToMember::Feed(Update::Mtr(update)), Some(direct)) = (&message, &self.direct) {
            direct.follow(self.volume.geometry(), update);
        }
        match self.state.apply(self, message).map_err(malformed)? {
            Applied::Mtr { pages, time_us } if self.owner_finder.is_replica() => {
                self.instance.applied(pages, time_us);
            }
            Applied::Done | Applied::Mtr { .. } => {}
            Applied::Answered(ended) => self.wake(ended),
            Applied::Notice(notice) => self.take_notice(notice)?,
        }
        Ok(())
    }

    fn take_notice(self: &Arc<Self>, notice: Notice) -> io::Result<()> {
        match notice {
            Notice::Rank(rank) => self.rank.store(rank, Ordering::Release),
            Notice::RunFragment { ticket, request } => self
                .begin_fragment(ticket, request)
                .map_err(io::Error::other)?,
            Notice::CancelFragment(ticket) => self.end_fragment(ticket),
            Notice::StepDown(session) => self.step_down(Successor {
                session,
                cause: Cause::Requested,
            }),
            Notice::Leaving(succession) => *self.succession.lock() = succession,
        }
        Ok(())
    }

    fn report(&self, backup_access: Option<&BackupAccess>) {
        let status = InstanceStatus {
            direct_bytes: (self.direct.as_ref())
                .map_or(0, |it| it.sent_bytes.load(Ordering::Relaxed)),
            ..InstanceStatus::of(&self.instance, self.hints.fetched())
        };
        let points = self.engine().oldest_points();
        let report = Report {
            status: Box::new(status),
            quiet_for: self.hand_overs.quiet_for(),
            backup_access: backup_access.cloned().map(Box::new),
        };
        self.state.uplink.send(&ToOwner::Report(points, report));
    }

    /// Joins the next owner, or takes over once the delay for `rank` has passed. Returns the new link, or `None` once
    /// the member is closed.
    fn find_owner(self: &Arc<Self>, rank: u32, mut can_resume: bool) -> Option<Joined> {
        let (begun, owner_finder) = (Instant::now(), &self.owner_finder);
        let settings = self.settings.lock().clone();
        let is_closed = || self.check_open().is_err();
        let delay = Deadline::HeadStart.or(rank_delay(settings.lease()));
        let mut candidacy = Candidacy::new(rank, delay, owner_finder.locator.is_some());
        let mut is_turn = || candidacy.is_turn(begun.elapsed(), || owner_finder.is_free());
        while !is_closed() {
            self.note_activity();
            can_resume = self.leave_sequencer().unwrap_or(can_resume);
            if is_closed() {
                break;
            }
            let told = self.state.rejoin_state(self, can_resume);
            let joined = owner_finder.join(None, Some(told.clone()), settings.lease(), &is_closed);
            self.close_if_replaced();
            let fault = match joined {
                Ok(joined) => match self.link_up(&joined, Some(&told)) {
                    Ok(()) => return Some(joined),
                    Err(error) => Some(format!("cannot be joined: {error}")),
                },
                Err(NotJoined::Refused(error)) => Some(format!(
                    "has gone, and its successor refuses this process: {error}"
                )),
                Err(NotJoined::Unresponsive(pid)) => {
                    self.handle_unresponsive_owner(pid, settings.lease());
                    None
                }
                Err(NotJoined::NoOwner)
                    if !owner_finder.can_own()
                        && owner_finder.locator.is_none()
                        && !has_members(&owner_finder.dir) =>
                {
                    Some("has gone, and no other process has the cluster open for writing".into())
                }
                Err(NotJoined::NoOwner)
                    if owner_finder.can_own() && self.sequencer().is_none() && is_turn() =>
                {
                    let options = settings.inherited(&owner_finder.options);
                    match self.take_over(options, told.applied, &mut can_resume) {
                        Ok(Some(owner)) => {
                            let detail = self.describe_takeover(&owner);
                            promotions::announce(&self.instance, &detail);
                            let events = &owner.cluster().parts().storage.events;
                            events.note(
                                "failover",
                                self.instance.name(),
                                Some(detail),
                                Some(begun.elapsed()),
                            );
                            // An owner that dies before its first round of maintenance would leave no trace.
                            events.write();
                            *self.owner.lock() = Some(Arc::new(owner));
                            continue;
                        }
                        Ok(None) => None,
                        Err(error) => Some(format!(
                            "has gone, and the cluster cannot be reopened: {error}"
                        )),
                    }
                }
                Err(NotJoined::NoOwner) => None,
            };
            let is_late = begun.elapsed() > OWNER_WAIT;
            let late = || match owner_finder.locator.as_ref().filter(|it| !it.is_free()) {
                Some(locator) => format!("cannot be reached: {}", locator.unreachable()),
                None => match last_owner(&owner_finder.dir).filter(|_| !owner_finder.is_free()) {
                    Some(pid) => format!(
                        "has gone, and its successor, process {pid}, {}",
                        unresponsive_message(OWNER_WAIT)
                    ),
                    None => {
                        format!("has gone, and no process has taken over within {OWNER_WAIT:?}")
                    }
                },
            };
            let fault = fault
                .or_else(|| is_late.then(late))
                .or_else(|| self.state.link.lock().fault.clone());
            let pause = if fault.is_some() {
                FAILURE_PAUSE
            } else {
                owner_finder.retry()
            };
            if let Some(fault) = fault.filter(|_| !is_closed()) {
                self.set_fault(fault);
            }
            std::thread::park_timeout(pause);
        }
        None
    }

    fn describe_takeover(&self, owner: &Owner) -> String {
        let detail = format!("took over from {}", self.state.link.lock().owner_name);
        if let Some(explanation) = self.succession.lock().cause.and_then(Cause::explanation) {
            return format!("{detail}, {explanation}, {PLANNED}");
        }
        let remote = owner.cluster().parts().storage.remote.as_ref();
        match remote.is_some_and(|it| it.follows_clean_close.load(Ordering::Relaxed)) {
            true => format!("{detail}, {PLANNED}"),
            false => detail,
        }
    }

    /// Starts to use a link. A rejoining member passes what it has told the owner.
    pub(super) fn link_up(&self, joined: &Joined, told: Option<&RejoinState>) -> Result<()> {
        let (welcome, dir) = (&joined.welcome, &self.owner_finder.dir);
        // A reader does not register in the members file: it would block an exclusive open, yet never take over.
        let is_member = welcome.is_shared && self.owner_finder.can_own();
        if self.sequencer().is_some() != welcome.is_own {
            let fault = "this process has been replaced as the owner";
            return Err(Error::io(dir, io::Error::other(fault)));
        }
        let members = match is_member && self.owner_finder.locator.is_none() {
            true => Some(MembersFile::open(dir, false).at_path(dir)?),
            false => None,
        };
        let connection = Connection {
            outbox: Outbox::of(joined.socket.clone()),
            counters: members.map(|file| Arc::new(Presence::File(file)) as _),
            owner_process: joined.process.clone(),
        };
        *self.settings.lock() = welcome.details.settings.clone();
        *self.succession.lock() = Succession::default();
        if self.state.link_up(self, (welcome, told), connection) {
            self.instance.rejoined();
        }
        self.changed.notify_all();
        self.role_changes.note_activity();
        if self.check_open().is_err() {
            self.link_down();
        }
        Ok(())
    }

    pub(super) fn link_down(&self) {
        self.state.link_down();
        self.channels.lock().clear();
        self.role_changes.note_activity();
        self.changed.notify_all();
    }

    pub(super) fn vdl(&self) -> Lsn {
        (self.sequencer.read().as_ref()).map_or_else(|| self.volume.vdl(), |own| own.cluster.vdl())
    }
}
