//! Remembers when locks were last released. A follower that has applied the feed up to that LSN has seen the previous
//! holder's changes, and so may take the lock without waiting for a reply in the feed.

use aurora_page::Lsn;

use super::mode::LockMode;
use super::spec::{LockId, LockSpec};

const SLOTS: usize = 4096;

#[derive(Clone, Copy)]
struct Slot {
    /// The last release that may have followed any change.
    any_change: Lsn,
    /// The last release that may have followed a change of a table's definition, or of a row's keys.
    key_change: Lsn,
}

/// The LSN of the latest commit at the time of each lock's last release. Locks share slots, so this is an upper bound.
pub(super) struct ReleaseLsns {
    slots: Vec<Slot>,
    /// The last release of packed locks, which counts for all slots.
    packed: Lsn,
}

impl Default for ReleaseLsns {
    fn default() -> ReleaseLsns {
        let never = Slot {
            any_change: Lsn::NONE,
            key_change: Lsn::NONE,
        };
        ReleaseLsns {
            slots: vec![never; SLOTS],
            packed: Lsn::NONE,
        }
    }
}

impl ReleaseLsns {
    #[inline]
    pub fn record(&mut self, lock_id: LockId, mode: LockMode, newest: Lsn) {
        use LockMode::{ForNoKeyUpdate, KeyShare, Read, RowShare, SnapshotRead, Update, Write};
        let slot = &mut self.slots[lock_id as usize % SLOTS];
        slot.any_change = slot.any_change.max(newest);
        if !matches!(
            mode,
            Read | SnapshotRead | Write | RowShare | KeyShare | ForNoKeyUpdate | Update
        ) {
            slot.key_change = slot.key_change.max(newest);
        }
    }

    pub fn record_packed(&mut self, newest: Lsn) {
        self.packed = self.packed.max(newest);
    }

    /// An upper bound on the commit LSNs of the lock's earlier holders that would have blocked the request.
    #[inline]
    pub fn of(&self, spec: &LockSpec) -> Lsn {
        let slot = self.slots[spec.lock_id as usize % SLOTS];
        self.packed.max(match spec.mode {
            LockMode::Read
            | LockMode::SnapshotRead
            | LockMode::Write
            | LockMode::RowShare
            | LockMode::KeyShare => slot.key_change,
            _ => slot.any_change,
        })
    }
}
