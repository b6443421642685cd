//! The transport to the nodes in this process. A read is a call to one copy, and to another when that one fails.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use aurora_node::{CommitQuery, DiskUsage};
use aurora_os::error::{Error, Result};
use aurora_os::util::clock::micros;
use aurora_page::{Lsn, Page, PageId};
use aurora_proto::{Manifest, NodeId, NodeSet, ReadRouter, Volume};
use aurora_redo::{BlobId, History, PgId};
use aurora_store::{CaughtUp, CommitPoint, NodeStore, Roots, StoreError};
use parking_lot::Mutex;

use crate::abandoned_pages::{self, PartRequest};
use crate::link::backfill::{Copied, Transfer, copy_part, gone};
use crate::link::blob_transfer::{BlobCopyError, copy_blob};
use crate::link::local_trim::LocalTrim;
use crate::link::transport::{Fetched, Transport};
use crate::meta::manifest_store::Meta;
use crate::node::{Node, is_fatal};
use crate::remote::{PROBE_EVERY, Remote};
use crate::volume::{ClusterVolume, group_of};

/// If a page in the disk cache is behind by at most this many records, all still in the node's memory, replaying them
/// at each read is cheaper than caching the new version.
const REPLAYED_MAX: usize = 16;

/// The storage nodes in this process, with their latencies and corrupt pages.
pub(super) struct InProcess {
    volume: Arc<ClusterVolume>,
    router: Mutex<ReadRouter>,
    /// Pages whose copy at a node was found corrupt. The maintenance thread rewrites them from a peer.
    damaged: Mutex<BTreeSet<(NodeId, PageId)>>,
    trim: Mutex<LocalTrim>,
}

impl InProcess {
    pub(super) fn new(volume: Arc<ClusterVolume>) -> InProcess {
        InProcess {
            volume,
            router: Mutex::new(ReadRouter::new(PROBE_EVERY)),
            damaged: Mutex::default(),
            trim: Mutex::default(),
        }
    }

    fn failed(&self, page: PageId, at: Lsn, mut failures: Vec<(NodeId, StoreError)>) -> Error {
        if failures.is_empty() {
            return self.volume.unreadable(at);
        }
        // Data that is not restored yet, or does not fit on the disk, is not corrupt.
        let is_temporary = |error: &StoreError| {
            error.is_not_restored_yet() || matches!(error, StoreError::Full { .. })
        };
        if let Some(at) = failures.iter().position(|(_, error)| is_temporary(error)) {
            return failures.swap_remove(at).1.into();
        }
        let below = failures.iter().find_map(|(_, error)| match error {
            StoreError::BelowFloor { floor, .. } => Some(*floor),
            _ => None,
        });
        if let Some(floor) = below {
            return Error::lsn_outside(at, floor, self.volume.vdl());
        }
        let tried: Vec<String> = failures
            .iter()
            .map(|(node, error)| format!("{node}: {error}"))
            .collect();
        Error::corrupt(format!(
            "no copy of page {page} is readable at LSN {at} ({}); bring back any missing nodes, or restore a backup",
            tried.join("; ")
        ))
    }
}

impl Transport for InProcess {
    fn servers(&self) -> Option<&Remote> {
        None
    }

    fn disk_usage(&self, free: &dyn Fn(&Path) -> Option<u64>) -> Vec<(String, DiskUsage)> {
        let mut by_device = BTreeMap::new();
        let usage = |node: Arc<Node>| {
            let free = *by_device
                .entry(node.device)
                .or_insert_with(|| free(&node.dir));
            (String::new(), DiskUsage::of(&node.store, node.device, free))
        };
        let nodes = self.volume.live_nodes().into_iter();
        let full = nodes.filter(|node| !self.volume.is_tail(node.id()));
        full.map(usage).collect()
    }

    fn vacate(
        &self,
        (pg, copies): (PgId, NodeSet),
        roots: &Roots,
        on_answer: &mut dyn FnMut(Result<bool>) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        let mut nodes = copies.iter().filter_map(|id| self.volume.node(id));
        nodes.try_for_each(|node| match node.store.reclaim_if_unused(pg, roots) {
            // Skip this copy. The store has recorded any corruption, and missing records will arrive later.
            Err(error) if error.other_copy_may_have_it() => ControlFlow::Continue(()),
            answer => on_answer(answer.map_err(Error::from)),
        })
    }

    fn page(
        &self,
        page: PageId,
        (at, history): (Lsn, &Arc<History>),
        mut older: Option<(Page, Lsn)>,
    ) -> Result<Fetched> {
        let volume = &self.volume;
        let pg = group_of(volume.geometry(), page);
        let mut candidates = volume.readable(pg, at).difference(volume.lost());
        let mut failures: Vec<(NodeId, StoreError)> = Vec::new();
        loop {
            // Keep this out of a `while let` condition, which would hold the router's lock for the whole loop body.
            let chosen = self.router.lock().choose(candidates);
            let Some(id) = chosen else { break };
            candidates.remove(id);
            let Some(node) = volume.node(id) else {
                continue;
            };
            let asked = Instant::now();
            match read(&node.store, (page, older.take()), at, history) {
                Ok(found) => {
                    let took_us = micros(asked.elapsed());
                    self.router.lock().on_reply(id, took_us);
                    volume.meter.read();
                    for (node, error) in failures {
                        if matches!(
                            error,
                            StoreError::Corrupt { .. }
                                | StoreError::Gap { .. }
                                | StoreError::BlobMissing { .. }
                        ) {
                            self.damaged.lock().insert((node, page));
                        }
                    }
                    return Ok(found);
                }
                Err(error) => {
                    self.router.lock().on_error(id);
                    if is_fatal(&error) && !node.is_alive() {
                        volume.mark_lost(&node, &error.to_string());
                    }
                    let is_not_restored = error.is_not_restored_yet();
                    failures.push((id, error));
                    if is_not_restored {
                        // A lazy restore cannot download the data. Do not try other copies, which need the same backup
                        // object.
                        break;
                    }
                }
            }
        }
        Err(self.failed(page, at, failures))
    }

    /// Asks every live node and takes the best answer, because a corrupt or lagging copy may miss commits.
    fn find_commit(&self, query: CommitQuery, history: &History) -> Result<Option<CommitPoint>> {
        let (mut best, mut answered, mut failed) = (None, false, None);
        let full = |node: &Arc<Node>| !self.volume.is_tail(node.id());
        for node in self.volume.live_nodes().into_iter().filter(full) {
            match query.ask(&node.store, history) {
                Ok(found) => {
                    answered = true;
                    best = query.best(best.into_iter().chain(found));
                }
                // A lazy restore cannot download the data. Fail now, because the other copies need the same backup
                // object.
                Err(error) if error.is_not_restored_yet() && !answered => return Err(error.into()),
                Err(error) => failed = Some(error),
            }
        }
        match failed {
            _ if answered => Ok(best),
            Some(error) => Err(error.into()),
            None => Err(self.volume.quorum_lost()),
        }
    }

    fn pages_changed(&self, after: Lsn, upto: Lsn) -> Option<Vec<PageId>> {
        let volume = &self.volume;
        let (mut asked, mut pages) = (NodeSet::EMPTY, BTreeSet::new());
        for group in (0..volume.segments() as u32).map(PgId) {
            let complete = volume.readable(group, upto).difference(volume.lost());
            if !complete.iter().any(|id| asked.contains(id)) {
                let id = complete.iter().next()?;
                asked.insert(id);
                pages.extend(volume.node(id)?.store.pages_changed(after, upto).ok()??);
            }
        }
        Some(pages.into_iter().collect())
    }

    fn available_nodes(&self, _: &Manifest) -> Vec<(NodeId, u64)> {
        let nodes = self.volume.nodes();
        let available = nodes.iter().filter(|node| node.acknowledges());
        available
            .map(|it| (it.info.id, it.info.incarnation))
            .collect()
    }

    fn available_copies(&self) -> Vec<(PgId, Lsn)> {
        let nodes = self.volume.nodes();
        let available = nodes.iter().filter(|node| node.acknowledges());
        available.flat_map(|node| node.scls()).collect()
    }

    fn has_all(&self, pg: PgId, node: NodeId) -> bool {
        let node = self.volume.node(node).filter(|node| node.acknowledges());
        node.is_some_and(|node| node.has_upto(pg, self.volume.pgcl(pg)))
    }

    fn complete_nodes(&self) -> Vec<(NodeId, u64)> {
        let has_all = |node: &&Arc<Node>| {
            // Lock order: `tail` takes the writer's lock, so call it before `has_upto` locks the node's protocol state.
            let is_complete = |pg: &PgId| node.has_upto(*pg, self.volume.tail(*pg));
            node.has_log() && node.groups().iter().all(is_complete)
        };
        let nodes = self.volume.nodes();
        let complete = nodes.iter().filter(has_all);
        complete.map(|it| (it.id(), it.info.incarnation)).collect()
    }

    /// The directory lock excludes any other writer.
    fn confirm_epoch(&self) -> Result<()> {
        Ok(())
    }

    /// Each byte is both read and written.
    fn collected_bytes_per_s(&self, limit: u64) -> u64 {
        limit / 2
    }

    fn discard_blobs(&self, blobs: &[BlobId]) -> bool {
        let mut is_done = true;
        for node in self.volume.nodes().iter().filter(|node| node.is_alive()) {
            is_done &= node.is_readable() && node.store.discard_blobs(blobs).is_ok();
        }
        is_done
    }

    fn trim_tails(&self, meta: &Mutex<Meta>, is_loading: &dyn Fn() -> bool) -> Result<()> {
        self.trim.lock().run(&self.volume, meta, is_loading)
    }

    fn takes_backfill(&self, node: NodeId, pg: PgId, lsn: Lsn) -> bool {
        let node = self.volume.node(node);
        node.is_some_and(|it| it.has_upto(pg, lsn) && it.store.damage().is_empty())
    }

    fn backfill(&self, transfer: Transfer, request: PartRequest) -> Result<Copied> {
        let node = |id| self.volume.node(id).ok_or_else(|| gone(id));
        let (from, to) = (node(transfer.from)?, node(transfer.to)?);
        copy_part(
            abandoned_pages::export(&from.store, &request)?,
            |export| Ok(abandoned_pages::import(&to.store, export)?),
            |blob| {
                let copied = copy_blob(&from.store, &to.store, blob, transfer.epoch);
                Ok(copied.map_err(BlobCopyError::into_error)?)
            },
        )
    }

    fn take_damaged(&self) -> Vec<(NodeId, PageId)> {
        Vec::from_iter(std::mem::take(&mut *self.damaged.lock()))
    }
}

/// Reads a page as of `at` from one copy. `older` is an optional earlier version of the page with the LSN as of which
/// it is valid. Only newer records are then applied to it.
fn read(
    store: &NodeStore,
    (id, older): (PageId, Option<(Page, Lsn)>),
    at: Lsn,
    history: &History,
) -> Result<Fetched, StoreError> {
    // If updating the older version fails, build the page from scratch. The first error is ignored, because the older
    // version may have caused it. Only a failure to build from scratch shows that this copy is at fault.
    let caught_up = older.and_then(|older| store.catch_up(older, at, history).ok());
    let (page, is_worth_keeping) = match caught_up {
        Some(CaughtUp {
            page,
            records,
            layers,
        }) => (page, layers > 0 || !(1..=REPLAYED_MAX).contains(&records)),
        None => (store.materialise(id, at, history)?, true),
    };
    Ok(Fetched {
        page,
        is_worth_keeping,
    })
}
