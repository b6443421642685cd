//! The directory lock, and the check that the right process takes it.
//!
//! The winner of an election starts the owner's process, and goes on as an ordinary member.

use std::time::Duration;

use aurora_engine::member::{
    Candidacy, FirstCandidacy, MemberRole, ProcessKind, Profile, rank_delay,
};
use serde::{Deserialize, Serialize};

use crate::managed::Occurrence;
use crate::shared::{Cluster, LEASE_US};

/// The product's waits suit a lease of seconds, so the clock of an election runs so many times faster.
const SPEED: u64 = 50;

/// The state of the directory lock.
#[derive(Clone, Copy)]
pub(super) enum Lock {
    /// The owner has it.
    Owned,
    /// An owner has ended. Its process has the lock until this time.
    FreeFrom(u64),
    /// The winner has it, and ends its recovery at this time.
    OpensAt(u64),
}

/// An owner's notice to a member.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Ranking {
    pub rank: u32,
    /// For the checker: the number that all notices of one ranking share, and the session that it prefers.
    pub number: u64,
    pub successor: Option<u64>,
}

/// A process's part in elections.
pub(super) struct Voter {
    pub session: u64,
    pub profile: Profile,
    /// The last ranking that it has heard.
    pub ranking: Ranking,
    /// When its link ended or the process started, and its candidacy since then.
    search: Option<(u64, Search)>,
    /// From when on it has looked for an owner without a break.
    watches_since_us: Option<u64>,
}

enum Search {
    Member(Candidacy),
    Newcomer(FirstCandidacy),
}

fn scaled(us: u64) -> Duration {
    Duration::from_micros(us * SPEED)
}

impl Voter {
    pub fn new(cluster: &Cluster, session: u64, role: MemberRole) -> Voter {
        use ProcessKind::{Background, Interactive, Server, Terminal};
        let kinds = [Server, Background, Terminal, Interactive];
        let kind = *cluster.rng.borrow_mut().pick(&kinds);
        Voter {
            session,
            profile: Profile {
                role,
                tier: cluster.between(0, 1) as u8,
                kind,
                opener: None,
                is_returning: false,
            },
            ranking: Ranking::default(),
            search: None,
            watches_since_us: None,
        }
    }

    pub fn can_own(&self) -> bool {
        self.profile.role != MemberRole::Reader
    }

    pub fn on_joined(&mut self) {
        (self.search, self.profile.is_returning) = (None, true);
    }

    /// The process is paused, or talks to an owner.
    pub fn look_away(&mut self) {
        self.watches_since_us = None;
    }

    /// The process has found no owner. Returns whether it takes the lock.
    pub fn wins(&mut self, cluster: &Cluster, has_members: bool) -> bool {
        if !self.can_own() {
            return false;
        }
        let now_us = cluster.now_us.get();
        let is_free = matches!(cluster.lock.get(), Lock::FreeFrom(us) if us <= now_us);
        self.watches_since_us.get_or_insert(now_us);
        let (begun_us, search) = self.search.get_or_insert_with(|| {
            let member = Candidacy::new(self.ranking.rank, rank_delay(scaled(LEASE_US)), false);
            match self.profile.is_returning {
                true => (now_us, Search::Member(member)),
                false => (now_us, Search::Newcomer(FirstCandidacy::default())),
            }
        });
        let waited = scaled(now_us - *begun_us);
        let tries = match search {
            Search::Member(it) => it.is_turn(waited, || is_free),
            Search::Newcomer(it) => it.is_turn(waited, is_free, has_members),
        };
        tries && is_free
    }

    /// Whether the manual promises that this process comes before another. Members that have heard different rankings
    /// may come in any order.
    fn is_preferred_to(&self, other: &Voter) -> bool {
        let key = |it: &Voter| {
            let Profile {
                role, tier, kind, ..
            } = it.profile;
            let is_passed_over = it.ranking.successor != Some(it.session);
            let is_interactive = kind == ProcessKind::Interactive;
            (is_passed_over, is_interactive, role, tier, kind)
        };
        let number = self.ranking.number;
        let is_same_ranking = number > 0 && number == other.ranking.number;
        match (self.profile.is_returning, other.profile.is_returning) {
            (true, true) => is_same_ranking && key(self) < key(other),
            (is_member, _) => is_member,
        }
    }
}

impl Cluster {
    /// Gives the lock to the winner. Fails the run if a better process has been watching since the lock became free.
    pub(super) fn elect<'a>(&self, winner: &Voter, mut all: impl Iterator<Item = &'a Voter>) {
        let (now_us, session) = (self.now_us.get(), winner.session);
        self.note(format_args!("m{session} takes the lock"));
        let opens = Lock::OpensAt(now_us + self.between(500, 8_000));
        let Lock::FreeFrom(free_us) = self.lock.replace(opens) else {
            return self.fail(format!("election: m{session} takes a lock that is held"));
        };
        // A process that has missed a whole term has done its waiting in the election before.
        let elected_us = self.elected_us.replace(now_us);
        let is_fresh = winner.search.as_ref().is_some_and(|it| it.0 > elected_us);
        let is_watching = |it: &Voter| it.watches_since_us.is_some_and(|us| us <= free_us);
        if let Some(better) = all.find(|it| is_watching(it) && it.is_preferred_to(winner))
            && is_fresh
        {
            let better = better.session;
            self.fail(format!("election: m{session} takes over before m{better}"));
        }
        if winner.ranking.successor == Some(session) {
            self.count(Occurrence::SuccessorElected);
        } else if winner.ranking.rank > 0 {
            self.count(Occurrence::LaterRankElected);
        }
    }
}
