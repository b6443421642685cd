//! Connects the protocol's [`Hub`] to this process: its cluster, and the sockets and threads of each member.

use std::sync::Arc;
use std::time::Instant;

use aurora_engine::member::{self, MemberRole, OwnerProcess};
use aurora_engine::{Attempt, Commit, Engine, MemoryLink};
use aurora_instance::instance::volume::InstanceVolume;
use aurora_os::error::{Error, Result};
use aurora_os::util::clock::wall_us;
use aurora_page::{Lsn, PageId};
use parking_lot::{Condvar, Mutex, RwLock};

use crate::faults::MemberReplicas;
use crate::shared::message::Report;
use crate::shared::owner::Server;
use crate::shared::socket::Socket;

pub(super) type Hub = member::Hub<Attached>;
pub(super) type Peer = member::Peer<Attached>;

/// What this process keeps for a member, besides the protocol's state.
pub(super) struct Attached {
    pub joined: Instant,
    pub socket: Arc<Socket>,
    pub report: Mutex<Option<Report>>,
    /// The MTRs that a replica has not reported as applied, from which its lag is measured.
    pub unapplied: Option<MemoryLink>,
    /// When the last report arrived.
    pub reported: Mutex<Instant>,
    /// Held by the thread that serves the link.
    pub serving: Mutex<()>,
    /// True while the link is being served. Each detached commit holds it, so the link cannot end before they do.
    pub may_commit: RwLock<bool>,
    /// Signals that rows of a spilled commit have arrived.
    pub rows_arrived: (Mutex<()>, Condvar),
}

impl Attached {
    pub fn new(socket: Arc<Socket>, unapplied: Option<MemoryLink>) -> Attached {
        Attached {
            joined: Instant::now(),
            socket,
            report: Mutex::default(),
            unapplied,
            reported: Mutex::new(Instant::now()),
            serving: Mutex::default(),
            may_commit: RwLock::new(false),
            rows_arrived: Default::default(),
        }
    }
}

impl OwnerProcess for Server {
    type Volume = InstanceVolume;
    type Error = Error;

    fn with_engine<T>(&self, work: impl FnOnce(&Engine<InstanceVolume>) -> T) -> T {
        work(&self.cluster.engine())
    }

    fn run<T>(&self, step: impl FnMut(&Engine<InstanceVolume>) -> Attempt<T>) -> Result<T> {
        self.cluster.run(&|| self.is_overdue(), step)
    }

    fn committing(
        &self,
        engine: &Engine<InstanceVolume>,
        commit: impl FnOnce(i64) -> Attempt<Commit>,
    ) -> Attempt<Commit> {
        self.cluster.committing(engine, |_| commit(wall_us()))
    }

    fn vdl(&self) -> Lsn {
        self.cluster.vdl()
    }

    fn is_durable(&self, lsn: Lsn) -> bool {
        self.cluster.is_durable_in_timeline(lsn)
    }

    fn wait_durable(&self, lsn: Lsn) -> Result<()> {
        self.cluster.wait_durable(lsn, &|| self.is_overdue())
    }

    fn confirm(&self, commit: &Commit) -> Result<()> {
        self.cluster.confirm(commit, &|| self.is_overdue())
    }

    fn confirm_epoch(&self) -> Result<()> {
        self.cluster.parts().storage.link.confirm_epoch()
    }

    fn is_replaced(&self) -> bool {
        Server::is_replaced(self)
    }

    fn lsn_at(&self, time_us: i64) -> Option<Lsn> {
        self.cluster.lsn_at(time_us).ok()
    }

    fn pages_changed(&self, after: Lsn, upto: Lsn) -> Option<Vec<PageId>> {
        let storage = Some(&self.cluster.parts().storage).filter(|it| !it.is_restoring())?;
        storage.link.pages_changed(after, upto)
    }
}

impl MemberReplicas for Server {
    fn names(&self) -> Vec<String> {
        let peers = self.hub.candidates().into_iter();
        let replicas = peers.filter(|peer| peer.role == MemberRole::Replica);
        replicas.map(|peer| peer.name.clone()).collect()
    }

    fn cut_off(&self, names: &[&str]) {
        self.hub
            .withhold(|peer| names.contains(&peer.name.as_str()));
    }
}
