//! Gossip: the copies of a group fetch missing records from each other, without the writer.
//!
//! 1. Each copy periodically sends its [`Summary`] to its peers.
//! 2. A peer [`asks`] for the ranges that it lacks and the summary lists.
//! 3. The first copy reads those records from its store, up to [`Copy::complete_prefix_end`], and builds an [`answer`]
//!    of bounded size.
//! 4. The peer handles the batch like one from the writer (receive, write, persisted). It then calls `Copy::hydrating`
//!    up to `complete_to`, because the answer omits no record in that range.
//!
//! ```text
//!   A has       (0, 20]  (30, 40]
//!   B has       (0, 25]  (28, 50]
//!   A asks for  (20, 25]  (28, 30]  (40, 50]
//! ```
//!
//! Records are filtered by timeline, so gossip cannot bring back a truncated record.
//!
//! A peer may have no records below its GC horizon. A request that starts there is answered with all of the group's
//! pages, however short the gap. An interrupted hydration can leave hundreds of such gaps, so they are merged into one
//! request.

use aurora_page::{Lsn, mark};
use aurora_redo::{History, PgBatch, PgId, Record};
use serde::{Deserialize, Serialize};

use crate::answer::Gap;
use crate::copy::Copy;
use crate::quorum::NodeId;

/// The maximum number of gaps in a summary. The oldest are listed.
pub const SUMMARY_GAPS_MAX: usize = 16;

/// The maximum number of gaps requested from one peer at a time. The oldest go first.
pub const REQUESTS_MAX: usize = 64;

/// The LSN ranges that a copy has on disk.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Summary {
    /// The protection group.
    pub pg: PgId,
    /// The node.
    pub node: NodeId,
    /// The copy's epoch. Peers with a different epoch ignore the summary.
    pub epoch: u64,
    /// The copy has every record up to this LSN.
    pub scl: Lsn,
    /// The copy has every record up to this LSN, except those in `gaps`.
    pub upto: Lsn,
    /// The missing ranges above the SCL, oldest first.
    pub gaps: Vec<Gap>,
    /// The copy's GC horizon. A request that starts below it is answered with pages.
    pub floor: Lsn,
}

/// A request for records.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Ask {
    /// The protection group.
    pub pg: PgId,
    /// The requester's epoch. A copy with a different epoch does not answer.
    pub epoch: u64,
    /// The requested range.
    pub gap: Gap,
}

/// The reply to an [`Ask`], with the requested records.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Answer {
    /// The records; possibly none.
    pub batch: PgBatch,
    /// The exclusive start of the requested range.
    pub after: Lsn,
    /// The batch holds all of the group's records in `(after, complete_to]`.
    pub complete_to: Lsn,
}

/// Summarizes the copy's durable records. `floor` is the GC horizon of its store.
pub fn summary(copy: &Copy, floor: Lsn) -> Summary {
    let state = copy.state();
    let mut gaps = copy.missing_on_disk();
    let upto = match gaps.get(SUMMARY_GAPS_MAX) {
        Some(beyond) => beyond.after,
        None => copy.highest_on_disk(),
    };
    gaps.truncate(SUMMARY_GAPS_MAX);
    Summary {
        pg: state.pg,
        node: state.node,
        epoch: state.epoch,
        scl: state.scl,
        upto,
        gaps,
        floor,
    }
}

/// Requests the oldest [`REQUESTS_MAX`] ranges that this copy lacks and the peer has. For each of the peer's contiguous
/// ranges, at most one request starts below the peer's GC horizon.
pub fn asks(copy: &Copy, peer: &Summary) -> Vec<Ask> {
    let state = copy.state();
    if peer.pg != state.pg
        || peer.epoch != state.epoch
        || peer.node == state.node
        || !copy.is_open()
    {
        return Vec::new();
    }
    let mut wanted = copy.missing();
    // Also request everything above this copy's highest record.
    wanted.push(Gap {
        after: copy.highest(),
        upto: Lsn::MAX,
    });
    let ask = |gap| Ask {
        pg: state.pg,
        epoch: state.epoch,
        gap,
    };
    complete_ranges(peer)
        .iter()
        .flat_map(|have| {
            let overlaps = wanted.iter().filter_map(|gap| overlap(gap, have));
            merge_gaps_below(peer.floor, overlaps)
        })
        .take(REQUESTS_MAX)
        .map(ask)
        .collect()
}

/// Merges the gaps that start below `floor` into one. `gaps` must ascend within one of the peer's contiguous ranges.
fn merge_gaps_below(floor: Lsn, gaps: impl Iterator<Item = Gap>) -> Vec<Gap> {
    let mut out: Vec<Gap> = Vec::new();
    for gap in gaps {
        match out.last_mut() {
            Some(last) if gap.after < floor => {
                mark!("gaps below a peer's horizon share one request");
                last.upto = gap.upto;
            }
            _ => out.push(gap),
        }
    }
    out
}

/// The contiguous ranges that the peer has.
fn complete_ranges(peer: &Summary) -> Vec<Gap> {
    let mut after = Lsn::NONE;
    let mut held = Vec::with_capacity(peer.gaps.len() + 1);
    for gap in &peer.gaps {
        held.push(Gap {
            after,
            upto: gap.after,
        });
        after = gap.upto;
    }
    held.push(Gap {
        after,
        upto: peer.upto,
    });
    held
}

fn overlap(a: &Gap, b: &Gap) -> Option<Gap> {
    let gap = Gap {
        after: a.after.max(b.after),
        upto: a.upto.min(b.upto),
    };
    (gap.after < gap.upto).then_some(gap)
}

/// Builds the answer to `ask` from ascending `records`. It stops at about `max_bytes`, but always includes the first
/// record. `upto` is the end of the range that `records` covers: [`Copy::complete_prefix_end`], or less if the store
/// stopped earlier.
pub fn answer(
    ask: &Ask,
    history: &History,
    vdl: Lsn,
    records: impl IntoIterator<Item = Record>,
    upto: Lsn,
    max_bytes: usize,
) -> Answer {
    let mut batch = PgBatch {
        pg: ask.pg,
        epoch: ask.epoch,
        vdl,
        records: Vec::new(),
    };
    let mut complete_to = upto.min(ask.gap.upto);
    let mut bytes = 0;
    for record in records {
        if record.lsn <= ask.gap.after || !history.contains(record.origin, record.lsn) {
            continue;
        }
        if record.lsn > ask.gap.upto {
            break;
        }
        bytes += record.weight();
        if bytes > max_bytes && !batch.records.is_empty() {
            complete_to = batch.last_lsn();
            break;
        }
        batch.records.push(record);
    }
    Answer {
        batch,
        after: ask.gap.after,
        complete_to,
    }
}
