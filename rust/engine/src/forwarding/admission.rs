//! Decides whether a member process that connects to the cluster's owner keeps its locks, its open transactions and its
//! cache [19]. The member runs a follower, and the owner runs the sequencer that sends it the feed of commits.

use std::time::Duration;

use aurora_page::{Lsn, PageId, inject_bug};
use aurora_proto::Volume;
use aurora_redo::History;
use serde::{Deserialize, Serialize};

use crate::engine::Engine;
use crate::engine::feed::BranchUpdate;
use crate::forwarding::sequencer::Guest;
use crate::locks::forwarded::HeldLocks;

/// The state after which a member's feed begins.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct FeedStart {
    /// The last LSN before the feed.
    pub at: Lsn,
    /// The durable LSN at the start of the feed.
    pub durable: Lsn,
    /// The timeline at the start of the feed.
    pub history: History,
    /// Identifies the owner's current timeline. Starts at a random value and increases by one with each timeline
    /// switch.
    pub branch: u64,
    /// The last [`crate::Update::Hold`].
    pub held_until: Lsn,
}

/// The owner's reply to a joining member.
#[derive(Debug, Serialize, Deserialize)]
pub struct Admission {
    /// Where the member's feed begins.
    pub start: FeedStart,
    /// Whether the feed continues exactly where the member's previous feed ended, so that the member keeps its locks.
    /// If not, the owner releases the locks that the member has reclaimed.
    pub is_resumed: bool,
    /// The sorted ids of the pages that changed between the end of the member's previous feed and `start`, if the owner
    /// knows them.
    pub missed: Option<Vec<PageId>>,
}

/// Stops a new owner from granting locks until the members that held some at the handover have reclaimed them.
pub struct LockClaims {
    awaited: Vec<u32>,
    within: Duration,
}

impl LockClaims {
    /// Waits for the members with these follower ids, for at most `within`.
    pub fn new(awaited: Vec<u32>, within: Duration) -> LockClaims {
        LockClaims { awaited, within }
    }

    /// Restores a returning member's locks, and returns whether it now has all that it believes it holds. Only an
    /// awaited member gets them back, because only then is it certain that nobody else held them in between.
    pub fn arrive(&mut self, guest: &Guest, held: &HeldLocks) -> bool {
        let has_claimed = self.awaited.contains(&guest.follower) && guest.claim(held);
        self.awaited.retain(|other| *other != guest.follower);
        inject_bug!(LostLocksAssumed => return true);
        has_claimed || held.is_empty()
    }

    /// Stops waiting for absent members after the deadline. Returns the remaining time while some are still awaited.
    pub fn expire(&mut self, elapsed: Duration) -> Option<Duration> {
        if elapsed >= self.within {
            self.awaited.clear();
        }
        (!self.is_over()).then(|| self.within - elapsed)
    }

    /// Whether locks may be granted.
    pub fn is_over(&self) -> bool {
        self.awaited.is_empty()
    }
}

impl<V: Volume> Engine<V> {
    /// Starts to follow an owner's feed, as `admission` specifies. A reconnecting follower has applied the timeline
    /// `old` up to `applied`. The `switch` callback must set the volume's timeline and LSNs to `admission.start`.
    /// Returns whether the follower had to discard its cache.
    ///
    /// Unless `admission.is_resumed`, open transactions can still read, but their writes fail with a retryable error.
    pub fn join_feed(
        &self,
        admission: &Admission,
        (old, applied): (&History, Option<Lsn>),
        switch: impl FnOnce(),
    ) -> bool {
        // Neither the old state nor the new one may be seen without its hold.
        let until = admission.start.held_until;
        self.follow_hold(until.max(self.held_until()));
        let is_discarded = self.move_to_start(admission, (old, applied), switch);
        self.follow_hold(until);
        is_discarded
    }

    fn move_to_start(
        &self,
        admission: &Admission,
        (old, applied): (&History, Option<Lsn>),
        switch: impl FnOnce(),
    ) -> bool {
        let Some(applied) = applied.filter(|_| !admission.is_resumed) else {
            switch();
            return false;
        };
        let (history, at) = (admission.start.history.clone(), admission.start.at);
        let common = old.common_prefix(&history);
        let has_missed = at > applied.min(common);
        inject_bug!(MissedCommitsIgnored => let has_missed = at > common);
        // Ignore the list of missed pages if recovery discarded commits that this follower had applied, because the
        // list does not cover their pages.
        let missed = admission.missed.as_ref().filter(|_| applied <= common);
        let mut valid_pages = missed.map_or(Vec::new(), |_| self.cached_heads());
        let is_unchanged = |page| missed.is_some_and(|missed| missed.binary_search(&page).is_err());
        valid_pages.retain(|head| head.lsn() <= applied && is_unchanged(head.id()));
        if let Some(forwarded) = self.forwarded_locks() {
            forwarded.lose_all();
        }
        let update = BranchUpdate {
            history,
            common,
            kept: (!has_missed).then_some(at),
            at,
        };
        self.follow_branch(update, || {
            if has_missed {
                self.names.write().missed_upto = at;
            }
            switch();
        });
        self.warm_with(self.branch(), valid_pages, at);
        has_missed && missed.is_none()
    }
}
