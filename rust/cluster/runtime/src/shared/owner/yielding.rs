//! The owner's side of a hand-over that nobody has asked for. [`crate::shared::ranking`] chooses the successor, and this
//! module the moment: one at which the hand-over fails nobody's work.

use std::sync::atomic::Ordering;
use std::time::Duration;

use aurora_volume::options::MemberRole;

use crate::shared::owner::hub::Peer;
use crate::shared::owner::{Owner, Server, Successor};
use crate::shared::ranking::{Standing, Tenure};

/// A member answers each heartbeat. One that has missed this many may be suspended.
const MISSED_HEARTBEATS_MAX: u32 = 2;

impl Owner {
    /// Returns the member that should take over now, if there is one. The owner then accepts no more calls, so the
    /// caller must hand over. The member with the session `passed_over` is not considered.
    pub(in crate::shared) fn begin_yielding(&self, passed_over: Option<u64>) -> Option<Successor> {
        let server = &self.server;
        let successor = server.better_owner(passed_over)?;
        if !server.can_hand_over_unnoticed() {
            return None;
        }
        // A hand-over would interrupt a long call, such as a load. Set the flag before reading the count: a call
        // increments the count before it reads the flag.
        server.is_yielding.store(true, Ordering::SeqCst);
        let has_calls = server.calls.load(Ordering::SeqCst) > 0;
        server.is_yielding.store(!has_calls, Ordering::SeqCst);
        (!has_calls).then_some(successor)
    }
}

impl Server {
    fn better_owner(&self, passed_over: Option<u64>) -> Option<Successor> {
        let peers = self.hub.peers();
        let own = peers.iter().find(|it| it.session == self.own_session)?;
        let tenure = Tenure {
            owner: self
                .standing_of(own)
                .filter(|_| !own.profile.keeps_ownership())?,
            cause: self.cause,
            lease: self.settings.lease(),
            is_distributed: self.cluster.parts().storage.remote.is_some(),
        };
        let (sessions, others): (Vec<_>, Vec<_>) = (self.hub.candidates().iter())
            .filter(|peer| Some(peer.session) != passed_over && !self.would_stop_backup(own, peer))
            .filter_map(|peer| Some((peer.session, self.standing_of(peer)?)))
            .unzip();
        let (index, cause) = tenure.better_owner(&others)?;
        let session = sessions[index];
        Some(Successor { session, cause })
    }

    /// Whether the backup, which `own` uploads, would pause or go elsewhere under `successor`.
    fn would_stop_backup(&self, own: &Peer, successor: &Peer) -> bool {
        let access_of = |peer: &Peer| peer.report.lock().as_ref()?.backup_access.clone();
        let both = access_of(successor).zip(access_of(own));
        !both.is_some_and(|(next, present)| next.continues(&present))
            && self.cluster.parts().backups.is_uploading()
    }

    /// Returns `None` for a member that has not reported lately.
    fn standing_of(&self, peer: &Peer) -> Option<Standing> {
        let quiet_for = peer.report.lock().as_ref()?.quiet_for;
        let silence = peer.reported.lock().elapsed();
        (silence <= self.settings.idle_heartbeat() * MISSED_HEARTBEATS_MAX).then(|| Standing {
            profile: peer.profile,
            attached_for: peer.joined.elapsed(),
            quiet_for: quiet_for.unwrap_or(Duration::MAX),
        })
    }

    /// Whether a successor could open the cluster, and every transaction would continue under it.
    fn can_hand_over_unnoticed(&self) -> bool {
        let would_fail = |peer: &Peer| {
            let would_lose_locks = match peer.is_own {
                true => peer.profile.role == MemberRole::Replica && self.own_claimant().is_some(),
                false => self.standing_of(peer).is_none() && peer.guest.has_claims(),
            };
            peer.has_detached_commit() || would_lose_locks
        };
        let cluster = &self.cluster;
        !self.hub.peers().iter().any(|peer| would_fail(peer))
            && cluster.parts().volume.failure().is_none()
            && cluster.quorum_fault().is_none()
            // Injected faults end with their owner.
            && cluster.faults().is_empty()
    }
}
