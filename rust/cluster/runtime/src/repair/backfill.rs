//! Copies abandoned timelines, and so the snapshots on them, to the nodes that lack them. `aurora_control::backfill`
//! decides which. Embedded and distributed clusters both run this.
//!
//! A backfill goes through the node's groups a part at a time, and promises nothing until the manifest lists the node.
//! It starts over after anything that may have dropped a part that had arrived.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use aurora_control::backfill::{Holdings, with_backfilled};
use aurora_control::backup::NodeIncarnation;
use aurora_os::error::Result;
use aurora_page::{Lsn, PageId};
use aurora_proto::{Manifest, NodeId, NodeSet, Volume};
use aurora_redo::{History, PgId};
use aurora_volume::abandoned_pages::PartRequest;
use aurora_volume::link::backfill::Transfer;
use aurora_volume::storage::TICK;
use parking_lot::Mutex;

use crate::repair::Repair;

/// The pause after a failed step. The next one asks another source.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The running backfills. Changed only under the maintenance lock.
#[derive(Default)]
pub(crate) struct Backfills(Mutex<BTreeMap<NodeIncarnation, Backfill>>);

impl Backfills {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.lock().is_empty()
    }
}

struct Backfill {
    /// Empty once the backfill has ended.
    timelines: Vec<History>,
    epoch: u64,
    /// The membership epoch of each group that the node held at the start, or `None` for the other groups.
    memberships: Vec<Option<u64>>,
    /// The cluster's count of repaired parts at the start. Until the manifest lists the node, such a repair may replace
    /// its pages with those of a peer that lacks the timelines.
    repaired_parts: u64,
    /// The groups that remain, each with the LSN up to which the node must have the current timeline.
    groups: VecDeque<(PgId, Lsn)>,
    /// Where the next part of the first group begins.
    resume: Option<PageId>,
    failures: usize,
    not_before: Instant,
}

fn memberships(manifest: &Manifest, node: NodeId) -> Vec<Option<u64>> {
    let groups = manifest.pgs.iter();
    groups
        .map(|pg| pg.holds(node).then_some(pg.epoch))
        .collect()
}

impl Repair {
    /// The nodes that a backfill has yet to complete.
    pub(crate) fn awaiting_backfill(&self, manifest: &Manifest) -> NodeSet {
        if manifest.abandoned.is_empty() || self.storage.read_only.is_some() {
            return NodeSet::EMPTY;
        }
        let available = &self.storage.link.available_nodes(manifest);
        let lacking = Holdings {
            manifest,
            available,
        }
        .lacking();
        lacking.into_iter().map(|(id, _)| id).collect()
    }

    /// Advances the backfills until about `budget` bytes are copied or a tick has passed. Returns the bytes. The caller
    /// holds the maintenance lock.
    pub(crate) fn backfill_some(&self, budget: u64) -> u64 {
        let begun = Instant::now();
        self.backfill_while(|moved| moved < budget && begun.elapsed() < TICK)
    }

    /// Advances the backfills until none can go on, or `may_go_on` rejects the bytes copied so far.
    pub(super) fn backfill_while(&self, may_go_on: impl Fn(u64) -> bool) -> u64 {
        let mut running = std::mem::take(&mut *self.backfills.0.lock());
        if self.storage.meta.lock().manifest.abandoned.is_empty() {
            return 0;
        }
        let (mut moved, mut has_advanced) = (0, true);
        while has_advanced && may_go_on(moved) && self.volume.check().is_ok() {
            let manifest = &self.storage.manifest();
            let available = &self.storage.link.available_nodes(manifest);
            let holdings = Holdings {
                manifest,
                available,
            };
            let lacking = holdings.lacking();
            running
                .retain(|node, it| lacking.contains(node) && self.is_valid(it, holdings, node.0));
            has_advanced = false;
            for node in lacking {
                let begin = || self.begin_backfill(holdings, node);
                let backfill = running.entry(node).or_insert_with(begin);
                match self.backfill_step(holdings, node, backfill) {
                    Ok(bytes) => {
                        has_advanced |= bytes.is_some();
                        moved += bytes.unwrap_or(0);
                    }
                    Err(error) => {
                        backfill.failures += 1;
                        backfill.not_before = Instant::now() + RETRY_AFTER;
                        self.storage.background.note(error);
                    }
                }
            }
        }
        *self.backfills.0.lock() = running;
        moved
    }

    fn begin_backfill(&self, holdings: Holdings<'_>, node: NodeIncarnation) -> Backfill {
        let (memberships, vdl) = (memberships(holdings.manifest, node.0), self.volume.vdl());
        let held = (0..).map(PgId).zip(&memberships);
        let held = held.filter_map(|(pg, epoch)| epoch.map(|_| pg));
        Backfill {
            timelines: holdings.next_timelines(node),
            epoch: holdings.manifest.epoch,
            groups: held.map(|pg| (pg, self.volume.pgcl(pg).min(vdl))).collect(),
            memberships,
            repaired_parts: self.repaired_parts.load(Ordering::Relaxed),
            resume: None,
            failures: 0,
            not_before: Instant::now(),
        }
    }

    /// Whether a backfill may continue. Groups that the volume has grown by meanwhile hold nothing of its timelines.
    fn is_valid(&self, backfill: &Backfill, holdings: Holdings<'_>, node: NodeId) -> bool {
        let manifest = holdings.manifest;
        let sources = holdings.sources(&backfill.timelines).without(node);
        let has_source = |(pg, _): &(PgId, Lsn)| {
            let membership = manifest.membership(*pg);
            membership.is_some_and(|it| !it.nodes().intersection(sources).is_empty())
        };
        backfill.epoch == manifest.epoch
            && backfill.repaired_parts == self.repaired_parts.load(Ordering::Relaxed)
            && memberships(manifest, node).starts_with(&backfill.memberships)
            && !sources.is_empty()
            && backfill.groups.front().is_none_or(has_source)
    }

    /// Copies a part, or records the end. Returns the bytes, or `None` if the backfill must wait.
    fn backfill_step(
        &self,
        holdings: Holdings<'_>,
        node: NodeIncarnation,
        backfill: &mut Backfill,
    ) -> Result<Option<u64>> {
        let (manifest, link) = (holdings.manifest, &self.storage.link);
        if Instant::now() < backfill.not_before {
            return Ok(None);
        }
        let Some(&(pg, need)) = backfill.groups.front() else {
            (self.storage).edit(|now| Ok(with_backfilled(now, node, &backfill.timelines)))?;
            backfill.timelines.clear();
            return Ok(Some(0));
        };
        let holders = manifest.membership(pg).map(|it| it.nodes());
        let sources = holdings.sources(&backfill.timelines).without(node.0);
        let sources = sources.intersection(holders.unwrap_or_default());
        let from = sources.iter().nth(backfill.failures % sources.len().max(1));
        let Some(from) = from.filter(|_| link.takes_backfill(node.0, pg, need)) else {
            return Ok(None);
        };
        // A snapshot may be below the GC horizon, where its timeline alone does not retain its pages.
        let is_wanted =
            |history: &&History| backfill.timelines.iter().any(|it| it.includes(history));
        let first = u64::from(pg.0) * manifest.segment_pages;
        let last = PageId(first + manifest.segment_pages - 1);
        let request = PartRequest {
            pages: (backfill.resume.unwrap_or(PageId(first)), last),
            wanted: manifest.histories().filter(is_wanted).cloned().collect(),
            current: manifest.history.clone(),
        };
        let transfer = Transfer {
            pg,
            epoch: manifest.epoch,
            from,
            to: node.0,
        };
        let (next, bytes) = link.backfill(transfer, request)?;
        backfill.resume = next;
        if next.is_none() {
            backfill.groups.pop_front();
        }
        Ok(Some(bytes))
    }
}
