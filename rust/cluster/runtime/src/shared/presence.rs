//! The counters that the owner of a shared cluster publishes through memory instead of messages: the position of its
//! change stream (the feed) [18], the allocator of member ids, and the ranges of auto-increment values.

use std::sync::atomic::{AtomicU64, Ordering};

use aurora_engine::SharedWords;
use aurora_engine::member::Counters;
use aurora_os::io::members_file::{MembersFile, member_id_for};

/// Where the owner's counters are stored.
pub(super) enum Presence {
    /// In a file that all members map into memory.
    File(MembersFile),
    /// In the owner's memory, in a distributed cluster. Members in other processes cannot read them, and ask the owner
    /// before each transaction instead.
    Local {
        position: AtomicU64,
        /// The counter for member ids. It starts at a random value to avoid collisions, because members keep the ids
        /// that earlier owners gave them.
        members: AtomicU64,
    },
}

impl SharedWords for Presence {
    fn range_words(&self) -> &[AtomicU64] {
        match self {
            Presence::File(file) => file.range_words(),
            Presence::Local { .. } => &[],
        }
    }
}

impl Counters for Presence {
    fn position(&self) -> u64 {
        match self {
            Presence::File(file) => file.position(),
            Presence::Local { position, .. } => position.load(Ordering::Acquire),
        }
    }

    fn advance(&self) -> u64 {
        match self {
            Presence::File(file) => file.advance(),
            Presence::Local { position, .. } => position.fetch_add(1, Ordering::AcqRel) + 1,
        }
    }

    fn next_member(&self) -> u32 {
        match self {
            Presence::File(file) => file.next_member(),
            Presence::Local { members, .. } => {
                member_id_for(members.fetch_add(1, Ordering::AcqRel))
            }
        }
    }
}

impl Presence {
    /// Replaces the list of members that hold locks across a change of owner, and returns the old list. In a
    /// distributed cluster it is always empty, because the list travels in a [`crate::shared::message::Succession`].
    pub fn swap_holders(&self, holders: &[u32]) -> Vec<u32> {
        match self {
            Presence::File(file) => file.swap_holders(holders),
            Presence::Local { .. } => Vec::new(),
        }
    }
}
