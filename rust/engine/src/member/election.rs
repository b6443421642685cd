//! Who becomes the owner when there is none.
//!
//! The directory lock, or the writer's lease, admits only one owner. The election only decides who tries first: the
//! owner gives each member a *rank* in advance, and a member waits the longer, the higher its rank is. The caller
//! passes in all times.

use std::sync::Arc;
use std::time::Duration;

use aurora_page::inject_bug;
use serde::Serialize;

use crate::member::hub::{Hub, Peer};
use crate::member::message::MemberRole;

/// The delay for each rank is this part of the lease, clamped to `RANK_DELAY`. With a 10 s lease, rank 0 tries at once,
/// rank 1 after 200 ms and rank 2 after 400 ms.
const RANK_DELAY_LEASE_PART: u32 = 50;
const RANK_DELAY: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(1));
/// When a hand-over names a successor, this is added to every other member's rank.
const RANK_AFTER_SUCCESSOR: u32 = 20;
/// How long a new process waits for an existing member to take over. Existing members know the cluster's options, and
/// their caches are warm.
const MEMBER_TAKEOVER_WAIT: Duration = Duration::from_secs(3);

impl<X> Hub<X> {
    /// Returns the members that can take over, in the order of promotion.
    pub fn candidates(&self) -> Vec<Arc<Peer<X>>> {
        let mut peers = self.peers();
        peers.retain(|peer| !peer.is_own && peer.role != MemberRole::Reader);
        peers.sort_by_key(|peer| peer.profile.precedence());
        peers
    }

    /// Sends each member its rank: the number of groups of equal members that take over before it. The member with the
    /// session `successor` comes before all.
    pub fn send_ranks<N: Serialize>(&self, successor: Option<u64>, notice: impl Fn(u32) -> N) {
        let mut kinds = Vec::from_iter(self.candidates().iter().map(|it| it.profile.precedence()));
        kinds.dedup();
        for peer in self.peers() {
            let rank = match peer.is_own {
                true => kinds.len(),
                false => kinds.partition_point(|kind| *kind < peer.profile.precedence()),
            };
            peer.notify(notice(match successor {
                Some(session) if session == peer.session => 0,
                Some(_) => rank as u32 + RANK_AFTER_SUCCESSOR,
                None => rank as u32,
            }));
        }
    }
}

/// How long a member waits for each rank before its own.
pub fn rank_delay(lease: Duration) -> Duration {
    (lease / RANK_DELAY_LEASE_PART).clamp(RANK_DELAY.0, RANK_DELAY.1)
}

/// The part in an election of a member whose link has ended.
#[derive(Debug)]
pub struct Candidacy {
    head_start: Duration,
    is_distributed: bool,
    free_since: Option<Duration>,
}

impl Candidacy {
    /// `delay` is the [`rank_delay`].
    pub fn new(rank: u32, delay: Duration, is_distributed: bool) -> Candidacy {
        Candidacy {
            head_start: delay * rank,
            is_distributed,
            free_since: None,
        }
    }

    /// Whether the member tries to become the owner now. It has found no owner, `waited` after its link ended.
    ///
    /// The head start of the others begins when the cluster `is_free`, because a large process takes long to exit.
    pub fn is_turn(&mut self, waited: Duration, is_free: impl FnOnce() -> bool) -> bool {
        let is_free = self.free_since.is_some() && !self.is_distributed || is_free();
        let since = self.free_since.unwrap_or(waited);
        inject_bug!(HeadStartSpentEarly => let since = Duration::ZERO);
        self.free_since = is_free.then_some(since);
        is_free && waited - since >= self.head_start
    }
}

/// The part in an election of a process that has not been a member yet.
#[derive(Debug, Default)]
pub struct FirstCandidacy {
    free_since: Option<Duration>,
    has_tried: bool,
}

impl FirstCandidacy {
    /// Whether the process tries to become the owner now. It has found no owner, `waited` after it began to look.
    pub fn is_turn(&mut self, waited: Duration, is_free: bool, has_members: bool) -> bool {
        self.free_since = is_free.then(|| self.free_since.unwrap_or(waited));
        match has_members {
            true => (self.free_since).is_some_and(|since| waited - since >= MEMBER_TAKEOVER_WAIT),
            // Try once even if the cluster seems to be owned, so that an unusable directory is reported.
            false => is_free || !std::mem::replace(&mut self.has_tried, true),
        }
    }
}
