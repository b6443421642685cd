//! The thread of a replica whose writer is in the same process. It applies the feed as the VDL advances.
//!
//! It can delay the writer only through the lock of the feed's log, which it holds to copy a few pointers.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;

use aurora_engine::Role;
use aurora_os::util::helpers::spawn_named;
use aurora_proto::Volume;
use aurora_volume::storage::Storage;
use aurora_volume::volume::wake_chain::Follower;

use crate::instance::Instance;

/// The maximum number of MTRs that a replica takes from its link in one batch.
const BATCH_MTRS: usize = 64;

impl Instance {
    /// Applies up to `count_max` pending MTRs. Returns false if there was nothing to do.
    pub(super) fn follow(&self, count_max: usize) -> bool {
        let worked = self.follow_link(count_max, |applied| match applied {
            Some((redo, pages)) => self.applied(pages, redo.time_us()),
            None => self.rejoined(),
        });
        if worked {
            self.waiters.advance(self.readable(), false);
        }
        worked
    }

    /// Starts the thread. It ends when the instance is no longer a replica, or the cluster closes.
    pub(super) fn spawn_follower(
        self: &Arc<Self>,
        storage: &Arc<Storage>,
    ) -> std::io::Result<JoinHandle<()>> {
        let (replica, storage) = (self.clone(), storage.clone());
        // A promotion and a demotion may both pass while the previous thread sleeps.
        let number = self.threads_started.fetch_add(1, Ordering::AcqRel) + 1;
        spawn_named("aurora-replica", move || {
            if catch_unwind(AssertUnwindSafe(|| replica.run(&storage, number))).is_err() {
                // Let the failure detector find it.
                replica.crash();
            }
        })
    }

    fn run(&self, storage: &Storage, number: u64) {
        let volume = &storage.volume;
        let should_continue = || {
            self.threads_started.load(Ordering::Acquire) == number
                && matches!(self.role(), Role::Replica { .. })
                && !self.is_removed()
                && !storage.is_closed()
        };
        volume.followers.run(Follower {
            vdl: &|| volume.vdl(),
            should_continue: &should_continue,
            follow: &|| !self.is_paused() && self.follow(BATCH_MTRS),
            may_sleep: &|| self.is_paused() || self.readable() >= volume.vdl(),
        });
    }
}
