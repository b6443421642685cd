//! What the state of replication holds for a subscription. Each name begins with `subscription` and the OID.

use std::collections::BTreeMap;

use aurora_datum::custom::{lsn_text, parse_lsn};
use aurora_session::ReplicationState;

/// One of its names. The Python package has the same list.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Entry {
    /// Present while it is enabled. Each change of the definition gives it a new text, which ends the running applier.
    Run,
    /// The identity of the cluster that its slot belongs to. A clone, a restore and a backtrack give another one.
    Home,
    /// The source's position before which every commit is applied.
    Position,
    /// The identifier of the source's cluster.
    System,
    Tables,
    /// The position of the commit that `ALTER SUBSCRIPTION ... SKIP` has named.
    Skip,
    /// The source's time of the last applied commit, and about that of the oldest one that waits.
    Time,
    BehindSince,
    /// When the position was stored.
    Contact,
    LinkError,
    ApplyError,
    /// How often applying and copying have failed.
    ApplyErrors,
    CopyErrors,
    /// The process that applies it.
    Process,
    /// The bytes of log that the source keeps for its slot.
    Retained,
    /// The position at which a comparison of both sides holds it, and until when.
    Hold,
    HoldEnd,
}

const NAMES: [&str; 17] = [
    "run",
    "home",
    "position",
    "system",
    "tables",
    "skip",
    "time",
    "behind since",
    "contact",
    "link error",
    "apply error",
    "apply errors",
    "copy errors",
    "process",
    "retained",
    "hold",
    "hold end",
];

impl Entry {
    /// Its name for the subscription with an OID.
    pub fn name(self, oid: u32) -> String {
        format!("subscription {oid} {}", NAMES[self as usize])
    }

    /// The names of all entries.
    pub fn all_names(oid: u32) -> impl Iterator<Item = String> {
        (NAMES.iter()).map(move |name| format!("subscription {oid} {name}"))
    }
}

/// How far a table of a subscription is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TableState {
    /// It waits for its copy, and its changes are left out until then.
    Uncopied,
    /// It has the commits before this position, and gets the others. The position is 0 if it was never copied.
    From(u64),
}

/// The tables of a subscription, by their stable ids. Some may have been dropped.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct TableStates(pub BTreeMap<u64, TableState>);

impl TableStates {
    /// The position from which on the tables agree with each other. `None` while one waits for its copy.
    pub fn consistent_from(&self) -> Option<u64> {
        self.0
            .values()
            .try_fold(0_u64, |latest, state| match state {
                TableState::Uncopied => None,
                TableState::From(from) => Some(latest.max(*from)),
            })
    }

    pub fn text(&self) -> String {
        let items = self.0.iter().map(|(id, state)| match state {
            TableState::Uncopied => format!("{id}=i"),
            TableState::From(lsn) => format!("{id}={}", lsn_text(*lsn)),
        });
        Vec::from_iter(items).join(" ")
    }
}

/// The entries of one subscription.
#[derive(Clone, Copy)]
pub struct Progress<'s> {
    pub state: &'s ReplicationState,
    pub oid: u32,
}

impl<'s> Progress<'s> {
    pub fn get(self, entry: Entry) -> Option<&'s str> {
        self.state.get(&entry.name(self.oid)).map(String::as_str)
    }

    pub fn lsn(self, entry: Entry) -> Option<u64> {
        parse_lsn(self.get(entry)?)
    }

    pub fn number(self, entry: Entry) -> Option<i64> {
        self.get(entry)?.parse().ok()
    }

    /// The cluster's id and its timeline. A state that was read under a lock lacks them.
    pub fn identity(self) -> Option<&'s str> {
        self.state.get("identity").map(String::as_str)
    }

    /// Whether the slot is that of this very history.
    pub fn is_at_home(self) -> bool {
        self.identity().is_some() && self.get(Entry::Home) == self.identity()
    }

    /// Whether the slot is this cluster's, if perhaps from before a backtrack.
    pub fn owns_slot(self) -> bool {
        let cluster = |identity: Option<&'s str>| identity?.split(' ').next();
        self.identity().is_some() && cluster(self.get(Entry::Home)) == cluster(self.identity())
    }

    pub fn is_enabled(self) -> bool {
        self.get(Entry::Run).is_some() && self.is_at_home()
    }

    pub fn tables(self) -> TableStates {
        let items = self.get(Entry::Tables).unwrap_or_default().split(' ');
        let states = items.filter_map(|item| {
            let (id, lsn) = item.split_once('=')?;
            let state = parse_lsn(lsn).map_or(TableState::Uncopied, TableState::From);
            Some((id.parse().ok()?, state))
        });
        TableStates(states.collect())
    }
}
