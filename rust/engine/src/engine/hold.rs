//! Keeps transactions away from the first state of a new timeline, until the driver has corrected it.
//!
//! A backtrack restores the roles of the past along with all other rows. The driver commits the present ones again, and
//! nobody else may see the state before that commit. The hold is the lowest LSN at which a transaction may begin. It is
//! compared after the read point is chosen, so a thread that is delayed in between cannot miss it.

use aurora_page::Lsn;
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::{Attempt, EngineError, Stop};
use crate::sync::Mutex;
use crate::sync::atomic::{AtomicU64, Ordering};

/// The hold while the driver is at work.
pub(crate) const HELD: Lsn = Lsn(u64::MAX);
/// The hold after the driver has given up.
const FAILED: Lsn = Lsn(u64::MAX - 1);

/// Whether the calling thread is the one that the hold exempts.
type IsHolder = Box<dyn Fn() -> bool + Send>;

#[derive(Default)]
pub(crate) struct Hold {
    until: AtomicU64,
    holder: Mutex<Option<IsHolder>>,
}

impl<V: Volume> Engine<V> {
    /// Makes the new transactions of all other threads and of all followers wait, until [`Engine::end_hold`].
    pub fn begin_hold(&self, is_holder: IsHolder) {
        *self.hold.holder.lock() = Some(is_holder);
        self.publish_hold(HELD);
    }

    /// Lets transactions begin again, at the newest durable state or later.
    pub fn end_hold(&self) {
        self.publish_hold(self.readable());
        *self.hold.holder.lock() = None;
    }

    /// Makes the waiting transactions fail, and all later ones.
    pub fn fail_hold(&self) {
        self.publish_hold(FAILED);
        *self.hold.holder.lock() = None;
    }

    /// Whether transactions have to wait. They get [`Stop::Yield`] meanwhile.
    pub fn is_held(&self) -> bool {
        self.held_until() == HELD
    }

    /// Takes over the hold of the sequencer.
    pub fn follow_hold(&self, until: Lsn) {
        self.hold.until.store(until.0, Ordering::SeqCst);
    }

    #[inline]
    pub(crate) fn held_until(&self) -> Lsn {
        Lsn(self.hold.until.load(Ordering::SeqCst))
    }

    fn publish_hold(&self, until: Lsn) {
        let _committing = self.committing.lock();
        self.follow_hold(until);
        self.feed.publish_hold(until);
    }

    /// Stops a caller that has just taken `at` for the newest state, if that is held.
    #[inline]
    pub fn check_hold(&self, at: Lsn) -> Attempt<()> {
        match self.held_until() {
            until if at >= until => Ok(()),
            until => self.stop_for_hold(until),
        }
    }

    #[cold]
    fn stop_for_hold(&self, until: Lsn) -> Attempt<()> {
        match until {
            HELD if (self.hold.holder.lock().as_ref()).is_some_and(|is_holder| is_holder()) => Ok(()),
            HELD => Err(Stop::Yield),
            FAILED => Err(EngineError::ReadOnlyCluster {
                reason: "a backtrack could not be completed, so it serves no reads either; open it again".to_owned(),
            }
            .into()),
            _ => Err(Stop::WaitLsn(until)),
        }
    }
}
