//! Cuts: the points at which recoveries truncated the log without a reply from every node.
//!
//! A returning node uses the cuts to check whether the records that it is about to discard may have been acknowledged.
//! The cuts are a manifest setting, with one entry per recovery, oldest first:
//!
//! ```text
//!   cuts = <first LSN of the truncated interval>:<VDL>:<nodes that did not reply>:<group>=<its last LSN>,...
//! ```

use aurora_page::Lsn;
use aurora_redo::PgId;

use crate::manifest::Manifest;
use crate::quorum::{NodeId, NodeSet};

const CUTS_KEY: &str = "cuts";
/// How many recent cuts of each kind the manifest keeps. A cut is "unsure" if nodes that did not reply may hold
/// acknowledged commits above it, and "sure" otherwise.
const UNSURE_MAX: usize = 16;
const SURE_MAX: usize = 32;

/// The point at which one recovery truncated the timeline's last interval.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cut {
    /// The first LSN of that interval.
    pub first: Lsn,
    /// The VDL that the recovery found.
    pub at: Lsn,
    /// The nodes that did not take part in the recovery, and may hold acknowledged commits above `at`. Empty if no such
    /// commits can exist.
    pub possibly_ahead: NodeSet,
    /// The last record found in each of the most recently written groups. Empty if `possibly_ahead` is empty.
    pub ends: Vec<(PgId, Lsn)>,
}

impl Cut {
    /// The maximum length of `ends`, which keeps the manifest small.
    pub(crate) const ENDS_MAX: usize = 64;

    fn encode(&self) -> String {
        let possibly_ahead: Vec<_> = self
            .possibly_ahead
            .iter()
            .map(|id| id.0.to_string())
            .collect();
        let end = |(pg, lsn): &(PgId, Lsn)| format!("{}={}", pg.0, lsn.0);
        let ends: Vec<_> = self.ends.iter().map(end).collect();
        let (first, at) = (self.first.0, self.at.0);
        format!(
            "{first}:{at}:{}:{}",
            possibly_ahead.join(","),
            ends.join(",")
        )
    }

    fn decode(text: &str) -> Option<Cut> {
        let end = |text: &str| {
            let (pg, lsn) = text.split_once('=')?;
            Some((PgId(pg.parse().ok()?), Lsn(lsn.parse().ok()?)))
        };
        let node = |text: &str| text.parse().ok().filter(|id| *id < NodeId::LIMIT);
        let mut fields = text.split(':');
        let first = Lsn(fields.next()?.parse().ok()?);
        let at = Lsn(fields.next()?.parse().ok()?);
        let possibly_ahead = fields.next()?.split(',').filter_map(node).map(NodeId);
        Some(Cut {
            first,
            at,
            possibly_ahead: possibly_ahead.collect(),
            ends: fields.next()?.split(',').filter_map(end).collect(),
        })
    }
}

impl Manifest {
    /// Returns the nodes of any group that have not `answered` a recovery, and may hold acknowledged records that it
    /// did not find. `doubtful` nodes may have lost the ends of their logs, so their replies prove nothing.
    pub fn possibly_ahead(&self, answered: NodeSet, doubtful: NodeSet) -> NodeSet {
        let groups = self
            .pgs
            .iter()
            .map(|pg| pg.possibly_ahead(answered, doubtful));
        groups.fold(NodeSet::EMPTY, NodeSet::union)
    }

    /// Returns the recent truncation points that the manifest records, oldest first.
    pub fn cuts(&self) -> Vec<Cut> {
        let listed = self.config.get(CUTS_KEY).into_iter();
        let cuts = listed.flat_map(|text| text.split(' '));
        cuts.filter_map(Cut::decode).collect()
    }

    /// Records a cut. Call this on the manifest that ends the recovery, before storing it.
    pub fn record_cut(&mut self, cut: Cut) {
        let is_sure = cut.possibly_ahead.is_empty();
        let is_same_kind = |other: &Cut| other.possibly_ahead.is_empty() == is_sure;
        let mut cuts = self.cuts();
        let same_kind_count = cuts.iter().filter(|it| is_same_kind(it)).count();
        if same_kind_count >= if is_sure { SURE_MAX } else { UNSURE_MAX }
            && let Some(oldest) = cuts.iter().position(is_same_kind)
        {
            cuts.remove(oldest);
        }
        cuts.push(cut);
        let texts: Vec<_> = cuts.iter().map(Cut::encode).collect();
        self.config.insert(CUTS_KEY.into(), texts.join(" "));
    }
}
