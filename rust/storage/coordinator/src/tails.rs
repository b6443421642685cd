//! Lets log-only copies drop, or skip, what all full copies have. `aurora_proto::tails` says why each step is needed.
//!
//! ```text
//!   Settle    full copies write down the VDL, and name the last record of each range that is to be skipped
//!   Skip      a log-only copy that is empty, or below the GC horizon, counts as having that range
//!   Release   log-only copies drop the layers that all full copies have
//! ```
//! A message that is late or repeated is harmless: it holds for its epoch, and copies of another epoch ignore it.

use std::collections::BTreeMap;

use aurora_node::{Reply, ToInstance, ToNode};
use aurora_page::{Lsn, inject_bug};
use aurora_proto::{Manifest, NodeId, NodeSet, Writer};
use aurora_redo::PgId;

use crate::Send;
use crate::opener::FULL_COPIES_MIN;
use crate::roster::Roster;

/// In ticks: the pause between two rounds, the longest wait for a node to settle, and that for one to catch up.
const PAUSE: u32 = 10;
const SETTLE_MAX: u32 = 300;
const CATCH_UP_MAX: u32 = 10;
/// A round skips ranges of so many groups, because a node syncs once for each.
const SKIPS_MAX: usize = 256;

/// Up to where all full copies have everything that counts on any timeline. Read the `vdl` before the others.
pub fn release_point(
    manifest: &Manifest,
    vdl: Lsn,
    pgcl: impl Fn(PgId) -> Lsn,
    scl: impl Fn(PgId, NodeId) -> Lsn,
) -> Lsn {
    inject_bug!(LogOnlyCopyTrimsEarly => return vdl);
    let (full, mut upto) = (
        manifest.full(),
        vdl.min(manifest.trim_limit_for_backtrack()),
    );
    for (pg, membership) in (0..).map(PgId).zip(&manifest.pgs) {
        let (complete, nodes) = (pgcl(pg), membership.nodes().intersection(full));
        // An idle group ends far below the others, and must not hold them back.
        let behind = nodes
            .iter()
            .map(|it| scl(pg, it))
            .filter(|it| *it < complete);
        upto = behind.fold(upto, Lsn::min);
    }
    upto
}

/// What the driver knows at a tick.
#[derive(Clone, Copy, Debug)]
pub struct TailFacts {
    /// The nodes that answer.
    pub responsive: NodeSet,
    /// The nodes that have layers.
    pub with_layers: NodeSet,
    /// Whether a bulk load is under way. More references may then come to a blob that a release would remove.
    pub is_loading: bool,
}

/// The rounds of one writer.
#[derive(Debug, Default)]
pub struct TailTrim {
    epoch: u64,
    /// Whether a round of the epoch has settled. A log-only copy may have skipped a range during the recovery.
    has_settled: bool,
    rounds: u64,
    /// Since the round or the pause began.
    ticks: u32,
    round: Option<Round>,
}

#[derive(Debug)]
struct Round {
    vdl: Lsn,
    /// The nodes that have not answered, and the full ones that have.
    awaited: NodeSet,
    settled: NodeSet,
    skips: BTreeMap<PgId, Skip>,
    /// The log-only nodes that have not been told to release, and up to where they may.
    releasing: NodeSet,
    release: Lsn,
    /// The last record of each group at a moment without loads. A node releases once it has these.
    references: Option<Vec<Lsn>>,
}

/// A range of a group that some log-only copies lack.
#[derive(Debug)]
struct Skip {
    nodes: NodeSet,
    /// How far all full copies have it, and its last record up to there.
    upto: Lsn,
    last: Lsn,
    /// What another log-only copy has dropped. This serves while a full copy is away.
    released: Lsn,
    /// The group's PGCL. After a backtrack, `released` may lie between this and the next record.
    complete: Lsn,
}

impl TailTrim {
    /// Begins a round if one is due, or goes on with it.
    pub fn tick(
        &mut self,
        roster: &Roster,
        writer: &Writer,
        facts: TailFacts,
        sends: &mut Vec<Send>,
    ) {
        let epoch = roster.manifest.epoch;
        if writer.epoch() != epoch || roster.manifest.tails().is_empty() {
            return;
        }
        if self.epoch != epoch {
            *self = TailTrim {
                epoch,
                ticks: PAUSE,
                ..TailTrim::default()
            };
        }
        self.ticks += 1;
        if self.round.is_none() && self.ticks > PAUSE {
            let round = Round::new(roster, writer, facts);
            let is_due =
                !self.has_settled || !round.skips.is_empty() || !round.releasing.is_empty();
            (self.round, self.rounds, self.ticks) = (is_due.then_some(round), self.rounds + 1, 0);
        }
        let Some(round) = &mut self.round else {
            return;
        };
        round.awaited = round.awaited.intersection(facts.responsive);
        if round.awaited.is_empty() {
            self.has_settled |= roster.manifest.full().is_subset(round.settled);
            round.skip(roster, sends);
            round.release(roster, writer, facts, sends);
            self.ticks = self.ticks.max(SETTLE_MAX - CATCH_UP_MAX);
        } else if self.ticks == 0 || self.ticks >= 4 && self.ticks.is_power_of_two() {
            // The pauses grow, because a node that has not answered may just be slow.
            let settle = ToNode::Settle {
                epoch,
                round: self.rounds,
                vdl: round.vdl,
                ends: round.skips.iter().map(|(pg, it)| (*pg, it.upto)).collect(),
            };
            sends.extend(round.awaited.iter().map(|node| (node, settle.clone())));
        }
        if round.awaited.union(round.releasing).is_empty() || self.ticks >= SETTLE_MAX {
            (self.round, self.ticks) = (None, 0);
        }
    }

    /// Lets the next tick begin a round. For a driver that knows when there is something to release.
    pub fn skip_pause(&mut self) {
        if self.round.is_none() {
            self.ticks = PAUSE;
        }
    }

    /// Takes a [`ToInstance::Settled`] that the roster counts.
    pub fn on_settled(&mut self, roster: &Roster, reply: &Reply) {
        let (
            Some(own),
            ToInstance::Settled {
                epoch,
                round,
                lasts,
            },
        ) = (&mut self.round, &reply.message)
        else {
            return;
        };
        if (*epoch, *round) != (self.epoch, self.rounds) || !own.awaited.remove(reply.node) {
            return;
        }
        let is_tail = roster.manifest.tails().contains(reply.node);
        if !is_tail {
            own.settled.insert(reply.node);
        }
        for (pg, lsn) in lasts {
            match own.skips.get_mut(pg) {
                Some(skip) if is_tail => skip.released = skip.released.max(skip.complete.min(*lsn)),
                Some(skip) => skip.last = skip.last.min(*lsn),
                None => {}
            }
        }
    }
}

impl Round {
    fn new(roster: &Roster, writer: &Writer, facts: TailFacts) -> Round {
        let (manifest, vdl) = (&roster.manifest, writer.vdl());
        let present = facts.responsive.difference(roster.uninstalled);
        let (full, tails) = (manifest.full(), manifest.tails().intersection(present));
        let skip = |(pg, membership): (PgId, NodeSet)| {
            let horizon = manifest.collection_floor.max(Lsn(1)).min(writer.pgcl(pg));
            let copies = membership.intersection(tails).iter();
            let nodes: NodeSet = copies.filter(|it| roster.scl(pg, *it) < horizon).collect();
            let scl = |node| {
                if present.contains(node) {
                    roster.scl(pg, node)
                } else {
                    Lsn::NONE
                }
            };
            let upto = membership
                .intersection(full)
                .iter()
                .map(scl)
                .fold(vdl, Lsn::min);
            // A node reads all records above an end to name the last one below it, so it gets no end that is of no use.
            let upto = if upto < horizon { Lsn::NONE } else { upto };
            let skip = || Skip {
                nodes,
                upto,
                last: writer.last_upto(pg, upto).unwrap_or(upto),
                released: Lsn::NONE,
                complete: writer.pgcl(pg),
            };
            (!nodes.is_empty()).then(|| (pg, skip()))
        };
        let groups = (0..)
            .map(PgId)
            .zip(manifest.pgs.iter().map(|it| it.nodes()));
        let skips: BTreeMap<_, _> = groups.filter_map(skip).take(SKIPS_MAX).collect();
        let witnesses = tails.intersection(manifest.nodes_in_groups());
        let witnesses = if skips.is_empty() {
            NodeSet::EMPTY
        } else {
            witnesses
        };
        let may_release = full.is_subset(present) && !facts.is_loading;
        let releasing = manifest.tails().intersection(facts.with_layers);
        Round {
            vdl,
            awaited: full.intersection(facts.responsive).union(witnesses),
            settled: NodeSet::EMPTY,
            skips,
            releasing: if may_release {
                releasing
            } else {
                NodeSet::EMPTY
            },
            release: release_point(
                manifest,
                vdl,
                |pg| writer.pgcl(pg),
                |pg, it| roster.scl(pg, it),
            ),
            references: None,
        }
    }

    fn skip(&mut self, roster: &Roster, sends: &mut Vec<Send>) {
        let (manifest, vdl) = (&roster.manifest, self.vdl);
        for (pg, skip) in std::mem::take(&mut self.skips) {
            let membership = manifest.membership(pg).map(|it| it.nodes());
            let full = manifest.full().intersection(membership.unwrap_or_default());
            let (upto, last) = match full.is_subset(self.settled) && skip.upto >= skip.released {
                true => (skip.upto, skip.last),
                false => (skip.released, skip.released),
            };
            let having = full.intersection(self.settled).iter();
            let having = having.filter(|node| roster.scl(pg, *node) >= last).count();
            inject_bug!(GivenUpBetweenRecords => let last = upto);
            let (epoch, may_skip) = (manifest.epoch, having >= FULL_COPIES_MIN && upto <= vdl);
            let behind = skip
                .nodes
                .iter()
                .filter(|it| may_skip && roster.scl(pg, *it) < upto);
            sends.extend(behind.map(|node| {
                (
                    node,
                    ToNode::Skip {
                        epoch,
                        vdl,
                        pg,
                        upto,
                        last,
                    },
                )
            }));
        }
    }

    fn release(
        &mut self,
        roster: &Roster,
        writer: &Writer,
        facts: TailFacts,
        sends: &mut Vec<Send>,
    ) {
        let manifest = &roster.manifest;
        self.releasing = self.releasing.intersection(facts.responsive);
        // A load whose first references are below the release point has ended since the round began, or is seen here.
        if !manifest.full().is_subset(self.settled) || facts.is_loading && self.references.is_none()
        {
            self.releasing = NodeSet::EMPTY;
        }
        let groups = || (0..writer.pgs() as u32).map(PgId);
        let references =
            (self.references).get_or_insert_with(|| groups().map(|pg| writer.tail(pg)).collect());
        for node in self.releasing {
            let lacks = |(pg, last): (PgId, &Lsn)| {
                writer.recipients(pg).contains(node) && roster.scl(pg, node) < *last
            };
            if !groups().zip(references.iter()).any(lacks) {
                self.releasing.remove(node);
                let release = ToNode::Release {
                    epoch: manifest.epoch,
                    vdl: self.vdl,
                    upto: self.release,
                    histories: manifest.histories().cloned().collect(),
                };
                sends.push((node, release));
            }
        }
    }
}
