//! Pages from storage: one read from one copy, another copy when that one fails.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use aurora_page::{Lsn, Page, PageId};
use aurora_proto::{NodeId, ReadRouter, Volume};
use aurora_redo::{History, PgId};
use aurora_store::{CaughtUp, NodeStore, StoreError};
use parking_lot::Mutex;

use crate::error::Error;
use crate::node::is_fatal;
use crate::remote::{PROBE_EVERY, Remote};
use crate::storage::disk_cache::DiskCache;
use crate::volume::EmbeddedVolume;

/// This many records in memory are applied faster than the page is written to the disk cache again.
const REPLAYED_MAX: usize = 16;

/// Reads pages of a volume, and remembers which copies are fast and which are damaged.
pub(crate) struct Fetcher {
    router: Mutex<ReadRouter>,
    pub(crate) remote: Option<Arc<Remote>>,
    pub(crate) disk_cache: DiskCache,
    /// Pages whose copy at a node was found damaged: the maintenance thread has them rewritten from a peer.
    damaged: Mutex<BTreeSet<(NodeId, PageId)>>,
}

impl Fetcher {
    pub(crate) fn new(disk_cache: DiskCache, remote: Option<Arc<Remote>>) -> Fetcher {
        Fetcher {
            remote,
            disk_cache,
            router: Mutex::new(ReadRouter::new(PROBE_EVERY)),
            damaged: Mutex::default(),
        }
    }

    /// The page as of `at`, from any copy that has everything of its group up to there.
    ///
    /// # Errors
    /// [`Error::Corrupt`] when every copy that could be asked is damaged, [`Error::OutsideWindow`] when `at` was collected,
    /// [`Error::QuorumLost`] when no copy is left.
    pub(crate) fn page(
        &self,
        volume: &EmbeddedVolume,
        page: PageId,
        at: Lsn,
    ) -> Result<Page, Error> {
        let geometry = volume.geometry();
        let pg = PgId(geometry.segment_of(page) as u32);
        let history = volume.history();
        let mut candidates = volume.readable(pg, at).difference(volume.lost());
        let mut failures: Vec<(NodeId, StoreError)> = Vec::new();
        let mut cached = self.disk_cache.get(page, at, &history);
        let is_current =
            |(_, right_upto): &mut (Page, Lsn)| volume.changes.newest(page) <= *right_upto;
        if let Some((found, _)) = cached.take_if(is_current) {
            return Ok(found);
        }
        if let Some(remote) = &self.remote {
            let is_durable = at <= volume.vdl();
            let found = remote.page(volume, page, at)?;
            // The nodes read on the timeline of their epoch, which a backtrack may have changed meanwhile.
            if is_durable && Arc::ptr_eq(&history, &volume.history()) {
                self.disk_cache.put(&found, at, &history);
            }
            return Ok(found);
        }
        loop {
            // A statement of its own: a guard in a loop's head would live as long as its body.
            let chosen = self.router.lock().choose(candidates);
            let Some(id) = chosen else { break };
            candidates.remove(id);
            let Some(node) = volume.node(id) else {
                continue;
            };
            let asked = Instant::now();
            match self.read(
                &node.store,
                (page, cached.take()),
                at,
                &history,
                at <= volume.vdl(),
            ) {
                Ok(found) => {
                    let took_us = u64::try_from(asked.elapsed().as_micros()).unwrap_or(u64::MAX);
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
                        volume.lose(&node, &error.to_string());
                    }
                    let away = error.is_away();
                    failures.push((id, error));
                    if away {
                        // The others wait for the same object.
                        break;
                    }
                }
            }
        }
        Err(self.failed(volume, page, at, failures))
    }

    /// The page from one copy, which builds on the disk cache's version if there is one.
    fn read(
        &self,
        store: &NodeStore,
        (id, cached): (PageId, Option<(Page, Lsn)>),
        at: Lsn,
        history: &History,
        is_durable: bool,
    ) -> Result<Page, StoreError> {
        // Only a read without the cached version tells whether the copy is at fault.
        let caught_up = cached.and_then(|cached| store.catch_up(cached, at, history).ok());
        let (page, is_worth_keeping) = match caught_up {
            Some(CaughtUp {
                page,
                records,
                layers,
            }) => (page, layers > 0 || !(1..=REPLAYED_MAX).contains(&records)),
            None => (store.materialise(id, at, history)?, true),
        };
        if is_durable && is_worth_keeping {
            self.disk_cache.put(&page, at, history);
        }
        Ok(page)
    }

    fn failed(
        &self,
        volume: &EmbeddedVolume,
        page: PageId,
        at: Lsn,
        mut failures: Vec<(NodeId, StoreError)>,
    ) -> Error {
        if failures.is_empty() {
            return volume.unreadable(at);
        }
        // What is on its way, or has no room where it should go, is not damaged.
        let wanting =
            |error: &StoreError| error.is_away() || matches!(error, StoreError::Full { .. });
        if let Some(at) = failures.iter().position(|(_, error)| wanting(error)) {
            return failures.swap_remove(at).1.into();
        }
        let below = failures.iter().find_map(|(_, error)| match error {
            StoreError::BelowFloor { floor, .. } => Some(*floor),
            _ => None,
        });
        if let Some(floor) = below {
            return Error::lsn_outside(at, floor, volume.vdl());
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

    /// Has damaged pages be there for the next call of [`Fetcher::take_damaged`].
    pub(crate) fn put_back_damaged(&self, pages: impl Iterator<Item = (NodeId, PageId)>) {
        self.damaged.lock().extend(pages);
    }

    /// Takes the damaged pages found since the last call.
    pub(crate) fn take_damaged(&self) -> Vec<(NodeId, PageId)> {
        std::mem::take(&mut *self.damaged.lock())
            .into_iter()
            .collect()
    }
}
