//! Decides when a running owner hands over without being asked. The caller passes in all times.
//!
//! Ownership cannot circulate among the same processes. Each move goes to a better [`ProcessKind`], except that an idle
//! owner gives way to an equal that writes. That one then keeps it against every equal that was there.

use std::time::Duration;

use aurora_engine::member::{MemberRole, ProcessKind, Profile};
use serde::{Deserialize, Serialize};

/// How long a process must be attached before it takes over from an interactive one. Most scripts have ended by then.
const SETTLE: Duration = Duration::from_secs(1);
/// A process counts as writing for this many leases after a write.
const WRITING_LEASES: u32 = 2;

/// Why an owner hands over to a certain member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Cause {
    /// Someone has asked for a failover.
    Requested,
    /// The successor is a server.
    Server,
    /// The successor is less likely to be suspended.
    Steadier,
    /// The successor writes, and the owner does not.
    Writes,
}

impl Cause {
    /// Explains a hand-over that nobody has asked for, from the successor's side.
    pub fn explanation(self) -> Option<&'static str> {
        match self {
            Cause::Requested => None,
            Cause::Server => Some("which is not a server"),
            Cause::Steadier => Some("which a user may suspend"),
            Cause::Writes => Some("which was not writing"),
        }
    }
}

/// A member that answers, and what it has been doing.
#[derive(Clone, Copy, Debug)]
pub(super) struct Standing {
    pub profile: Profile,
    /// The time since it joined this owner.
    pub attached_for: Duration,
    /// The time since its last write, or [`Duration::MAX`].
    pub quiet_for: Duration,
}

/// The present owner.
#[derive(Clone, Copy, Debug)]
pub(super) struct Tenure {
    pub owner: Standing,
    /// Why the previous owner chose it, unless it was elected.
    pub cause: Option<Cause>,
    pub lease: Duration,
    pub is_distributed: bool,
}

impl Tenure {
    /// Returns the index of the member that should be the owner instead, and the reason.
    pub fn better_owner(&self, others: &[Standing]) -> Option<(usize, Cause)> {
        let claims = others.iter().enumerate();
        let claims = claims.filter_map(|(index, other)| Some((index, self.claim_of(other)?)));
        claims.min_by_key(|(index, cause)| {
            let other = &others[*index];
            let precedence = other.profile.precedence();
            (*cause != Cause::Server, precedence, other.quiet_for)
        })
    }

    fn claim_of(&self, other: &Standing) -> Option<Cause> {
        let (own, theirs) = (&self.owner.profile, &other.profile);
        let was_requested = self.cause == Some(Cause::Requested);
        if own.keeps_ownership() || was_requested && theirs.is_returning {
            return None;
        }
        match (theirs.role, theirs.kind) {
            (MemberRole::Writer | MemberRole::Replica, ProcessKind::Server) => {
                return Some(Cause::Server);
            }
            // A replica has asked not to write, so only a failover promotes it.
            (MemberRole::Replica | MemberRole::Reader, _) => return None,
            (MemberRole::Writer | MemberRole::Worker, _) => {}
        }
        if own.is_interactive() && !theirs.is_interactive() {
            return (other.attached_for >= SETTLE).then_some(Cause::Steadier);
        }
        let period = self.lease * WRITING_LEASES;
        // A distributed cluster replaces a suspended owner by itself, and not every machine can reach every other.
        // The forks of one program are suspended together, and their parent outlives them.
        if was_requested
            || self.is_distributed
            || own.opener == theirs.opener
            || other.attached_for < period
        {
            return None;
        }
        let (owner_writes, other_writes) =
            (self.owner.quiet_for < period, other.quiet_for < period);
        if theirs.kind < own.kind {
            return (other_writes || !owner_writes).then_some(Cause::Steadier);
        }
        let is_settled = self.cause == Some(Cause::Writes) && theirs.is_returning;
        (theirs.kind == own.kind && other_writes && !owner_writes && !is_settled)
            .then_some(Cause::Writes)
    }
}

#[cfg(test)]
mod tests {
    use MemberRole::{Reader, Replica, Worker, Writer};
    use ProcessKind::{Background, Interactive, Server, Terminal};

    use super::*;

    fn idle(role: MemberRole, kind: ProcessKind) -> Standing {
        Standing {
            profile: Profile {
                role,
                tier: 1,
                kind,
                opener: Some(2),
                is_returning: true,
            },
            attached_for: Duration::from_secs(60),
            quiet_for: Duration::MAX,
        }
    }

    fn writing(role: MemberRole, kind: ProcessKind) -> Standing {
        Standing {
            quiet_for: Duration::ZERO,
            ..idle(role, kind)
        }
    }

    fn newcomer(mut member: Standing) -> Standing {
        member.profile.is_returning = false;
        member
    }

    fn tenure(mut owner: Standing, cause: Option<Cause>) -> Tenure {
        owner.profile.opener = Some(1);
        Tenure {
            owner,
            cause,
            lease: Duration::from_secs(5),
            is_distributed: false,
        }
    }

    #[test]
    fn ownership_moves_to_servers_steadier_processes_and_those_that_write() {
        use Cause::{Steadier, Writes};
        let (notebook, service) = (writing(Worker, Interactive), writing(Worker, Background));
        let (resting, script) = (idle(Worker, Background), writing(Worker, Terminal));
        for (owner, other, cause) in [
            (service, idle(Replica, Server), Some(Cause::Server)),
            (notebook, resting, Some(Steadier)),
            (idle(Replica, Interactive), resting, Some(Steadier)),
            (script, service, Some(Steadier)),
            (idle(Worker, Terminal), resting, Some(Steadier)),
            (resting, service, Some(Writes)),
            (script, resting, None),
            (service, service, None),
            (resting, resting, None),
            (resting, script, None),
            (resting, notebook, None),
            (notebook, idle(Replica, Background), None),
            (notebook, idle(Reader, Background), None),
            (idle(Writer, Terminal), writing(Writer, Server), None),
        ] {
            let found = tenure(owner, None).claim_of(&other);
            assert_eq!(found, cause, "{owner:?} against {other:?}");
        }
    }

    #[test]
    fn only_a_server_takes_over_as_soon_as_it_joins() {
        let notebook = tenure(idle(Worker, Interactive), None);
        let mut others = [writing(Writer, Background), idle(Replica, Server)];
        assert_eq!(notebook.better_owner(&others), Some((1, Cause::Server)));
        others = others.map(|other| Standing {
            attached_for: Duration::ZERO,
            ..other
        });
        assert_eq!(notebook.better_owner(&others), Some((1, Cause::Server)));
        assert_eq!(notebook.better_owner(&others[..1]), None);
    }

    #[test]
    fn a_chosen_owner_gives_way_only_to_newcomers() {
        let (service, server) = (writing(Worker, Background), idle(Replica, Server));
        for (kind, cause, other, yields) in [
            (Background, Cause::Writes, service, true),
            (Background, Cause::Requested, service, false),
            (Background, Cause::Requested, server, true),
            (Interactive, Cause::Requested, service, true),
        ] {
            let chosen = tenure(idle(Worker, kind), Some(cause));
            assert_eq!(chosen.claim_of(&other), None);
            assert_eq!(chosen.claim_of(&newcomer(other)).is_some(), yields);
        }
    }

    #[test]
    fn writes_move_nothing_between_forks_or_machines() {
        let mut resting = tenure(idle(Worker, Background), None);
        let mut fork = writing(Worker, Background);
        fork.profile.opener = resting.owner.profile.opener;
        assert_eq!(resting.claim_of(&fork), None);
        resting.is_distributed = true;
        assert_eq!(resting.claim_of(&writing(Worker, Background)), None);
    }
}
