//! What the owner offers the member in its own process. That member runs its transactions on the sequencer, as an
//! exclusive open does. Its link carries no feed and no locks: only reports, the failover order, and the commits that
//! were in flight at the takeover.

use std::sync::atomic::{AtomicBool, Ordering, fence};
use std::sync::{Arc, Weak};

use aurora_instance::instance::Instance;
use aurora_instance::instance::volume::InstanceVolume;
use aurora_page::{Lsn, PageId};

use crate::cluster::Cluster;
use crate::shared::owner::{Owner, Server, Stage};

/// The state that the server and its own member both read at each commit.
#[derive(Default)]
pub(super) struct OwnFlags {
    /// Whether another process may be following the feed. If not, commits stay out of it.
    pub has_followers: AtomicBool,
    /// Set once the member has gone back to its follower. The sequencer then commits nothing more.
    pub is_abandoned: AtomicBool,
}

/// The sequencer, as the member in its process uses it.
pub(in crate::shared) struct Sequencer {
    pub cluster: Cluster,
    /// Weak, so that a closed member does not keep the server's files open.
    server: Weak<Server>,
    flags: Arc<OwnFlags>,
}

impl Sequencer {
    /// Whether this instance is the sequencer, or has been until a failover within the process.
    pub fn runs_on(&self, instance: &Instance) -> bool {
        let volume = &self.cluster.parts().volume;
        matches!(&**instance.volume(), InstanceVolume::Owned(its) if Arc::ptr_eq(its, volume))
    }

    /// Makes the durable commits visible to the other members. Returns an LSN that all of them will see.
    pub fn publish_durable(&self) -> Lsn {
        let vdl = self.cluster.vdl();
        // A joining member is counted before its admission reads the VDL.
        fence(Ordering::SeqCst);
        match self.flags.has_followers.load(Ordering::Relaxed) {
            true => (self.server.upgrade()).map_or(vdl, |server| server.publish_durable()),
            false => vdl,
        }
    }

    /// Whether the owner has stopped or been replaced. An error of its cluster then says nothing about the member's
    /// work, which continues under the next owner.
    pub fn has_left(&self) -> bool {
        has_left(&self.server)
    }

    pub fn abandon(&self) {
        self.flags.is_abandoned.store(true, Ordering::SeqCst);
    }

    pub fn is_abandoned(&self) -> bool {
        self.flags.is_abandoned.load(Ordering::SeqCst)
    }
}

fn has_left(server: &Weak<Server>) -> bool {
    let has_left = |server: Arc<Server>| server.stage() == Stage::Stopped || server.is_replaced();
    server.upgrade().is_none_or(has_left)
}

/// A long operation of the own member, such as a load. A hand-over waits for it with the same timeout as for any
/// member's call, and then closes the cluster even if it is still running.
pub struct OwnCall {
    /// Weak, so that a stalled caller does not keep the server alive after a hand-over.
    server: Weak<Server>,
    cluster: Cluster,
}

impl Owner {
    /// Introduces the own member's follower, whose locks are in the sequencer's table.
    pub(in crate::shared) fn seat(&self, follower: &Arc<Instance>) -> Sequencer {
        let server = &self.server;
        server.cluster.engine().set_own_member(follower.name());
        let _ = server.own_follower.set(follower.clone());
        let is_open = server.hub.claims.lock().is_over();
        if is_open {
            server.open_own_locks();
        }
        Sequencer {
            cluster: server.cluster.clone(),
            server: Arc::downgrade(server),
            flags: server.own_flags.clone(),
        }
    }

    /// See [`aurora_engine::member::Hub::missed_after`].
    pub(in crate::shared) fn missed_after(&self, applied: Lsn) -> Option<(Lsn, Vec<PageId>)> {
        self.server.hub.missed_after(&*self.server, applied)
    }

    /// Pauses the feed if no other process follows it. The own member must have no commit on its link.
    pub(in crate::shared) fn pause_unused_feed(&self) {
        let server = &self.server;
        let Some(_admitting) = server.admitting.try_lock() else {
            return;
        };
        if !server.hub.is_followed()
            && (server.own_flags.has_followers).swap(false, Ordering::SeqCst)
        {
            server.cluster.engine().pause_feed();
        }
    }

    /// Starts an in-process call. Returns `None` if this owner is handing over.
    pub(in crate::shared) fn own_call(&self) -> Option<OwnCall> {
        self.server.begin_call().then(|| OwnCall {
            server: Arc::downgrade(&self.server),
            cluster: self.cluster().clone(),
        })
    }
}

impl Server {
    /// Resumes the feed for a member that is being admitted.
    pub(super) fn resume_feed(&self) {
        if !self.own_flags.has_followers.swap(true, Ordering::SeqCst) {
            while !self.cluster.engine().resume_feed() && !self.cluster.is_closed() {
                std::thread::sleep(std::time::Duration::from_millis(1));
            }
        }
        fence(Ordering::SeqCst);
    }

    pub(super) fn open_own_locks(&self) {
        if let Some(follower) = self.own_follower.get() {
            follower.open_locks(&self.cluster.engine());
        }
    }

    /// The own member's id, if it has locks or reads that it would claim from the next owner.
    pub(super) fn own_claimant(&self) -> Option<u32> {
        self.own_follower.get()?.claimant(&self.cluster.engine())
    }
}

impl OwnCall {
    /// Returns the owner's cluster.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Whether the owner has stopped or been replaced. Errors from its cluster then do not mean that the member's
    /// handle has failed.
    pub fn has_lost_owner(&self) -> bool {
        has_left(&self.server)
    }
}

impl Drop for OwnCall {
    fn drop(&mut self) {
        if let Some(server) = self.server.upgrade() {
            server.publish_durable();
            server.calls.fetch_sub(1, Ordering::SeqCst);
        }
    }
}
