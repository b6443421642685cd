//! Truncates a log-only copy up to the LSN that all full copies have reached.
//!
//! A group's *released LSN* is the newest record that may have been discarded. It is persisted before anything is
//! removed, and the copy keeps every later record that it has received. A log-only copy builds no page images, and
//! rejects page reads for a group once any of the group's records is released.
//!
//! The layers of a log-only copy are never merged, so truncation simply deletes whole layer files.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use aurora_page::{Lsn, PageId};
use aurora_proto::CopyState;
use aurora_redo::{BlobId, History, PgId};

use crate::error::StoreError;
use crate::layer::Layer;
use crate::node::{ForkTarget, NodeStore};
use crate::types::LayerKind;

impl NodeStore {
    /// The LSN up to which the group's records have been truncated, or `Lsn::NONE` if none have.
    pub fn released(&self, pg: PgId) -> Lsn {
        let state = self.state();
        state.released.get(&pg).copied().unwrap_or(Lsn::NONE)
    }

    /// Whether any delta layer ends at or below `upto`, and so is a candidate for [`release`](Self::release).
    pub fn holds_upto(&self, upto: Lsn) -> bool {
        let set = self.map.set();
        set.deltas.iter().any(|l| l.footer.last_lsn <= upto)
    }

    /// Deletes the layers that end at or below `upto`, and the blobs that only they refer to. Returns the bytes freed.
    ///
    /// All full copies must be complete up to `upto`, and `histories` must list every retained timeline. Records that a
    /// restart needs to rebuild the copies' state are kept: see [`write_states`](Self::write_states).
    pub fn release(&self, upto: Lsn, histories: &[Arc<History>]) -> Result<u64, StoreError> {
        // Exclude other background work that changes layers.
        let _background = self.background.lock();
        let upto = upto.min(self.state().skippable_lsn);
        let set = self.map.set();
        let below =
            |layer: &&Arc<Layer>| layer.kind() == LayerKind::Delta && layer.footer.last_lsn <= upto;
        let obsolete: Vec<Arc<Layer>> = set.all().filter(below).cloned().collect();
        if obsolete.is_empty() {
            return Ok(0);
        }
        let (mut newest, mut blobs) = (BTreeMap::new(), BTreeSet::new());
        for layer in &obsolete {
            let found = self.newest_of_groups(layer, histories, &mut newest);
            found.inspect_err(|error| self.record_corruption(error))?;
            blobs.extend(layer.meta()?.blobs.iter().copied());
        }
        self.persist_released(&newest)?;
        let numbers: Vec<u64> = obsolete.iter().map(|layer| layer.layer).collect();
        self.map.publish(Vec::new(), &numbers)?;
        self.damaged.lock().retain(|d| !numbers.contains(&d.layer));
        let bytes: u64 = obsolete.iter().map(|layer| layer.bytes).sum();
        let bytes = bytes + self.release_blobs(&blobs)?;
        // Also remove the blobs of abandoned loads.
        self.collect_blobs()?;
        Ok(bytes)
    }

    /// Marks a group's records up to `upto` as truncated, even if this node never had them. The full copies have them.
    pub fn release_group(&self, pg: PgId, upto: Lsn) -> Result<(), StoreError> {
        self.persist_released(&BTreeMap::from([(pg, upto)]))
    }

    /// Creates an empty log-only node. The full copies must be complete up to the SCLs in `states`.
    pub fn create_released(
        target: &ForkTarget,
        states: &[CopyState],
    ) -> Result<NodeStore, StoreError> {
        let made = NodeStore::create(
            target.disk.clone(),
            &target.dir,
            target.identity,
            target.config,
        )?;
        made.persist_state(|state| {
            state.copies = states.to_vec();
            state.released = states.iter().map(|copy| (copy.pg, copy.scl)).collect();
        })?;
        Ok(made)
    }

    /// Fails if the page's group has been truncated, because the page cannot be built here.
    pub(crate) fn check_unreleased(&self, page: PageId) -> Result<(), StoreError> {
        let state = self.state();
        if state.released.is_empty() {
            return Ok(());
        }
        match state.released.get(&self.group_of(page)) {
            Some(&released) if !released.is_none() => Err(StoreError::Released { page, released }),
            _ => Ok(()),
        }
    }

    /// Fails if the group of any page in `first..=last` has been truncated.
    pub(crate) fn check_all_unreleased(
        &self,
        first: PageId,
        last: PageId,
    ) -> Result<(), StoreError> {
        let (from, to) = (self.group_of(first), self.group_of(last));
        let state = self.state();
        let mut groups = state.released.range(from..=to);
        match groups.find(|(_, released)| !released.is_none()) {
            Some((_, &released)) => Err(StoreError::Released {
                page: first,
                released,
            }),
            None => Ok(()),
        }
    }

    /// The protection group that contains a page.
    pub fn group_of(&self, page: PageId) -> PgId {
        let group = page.0 / self.config.segment_pages.max(1);
        PgId(u32::try_from(group).unwrap_or(u32::MAX))
    }

    fn persist_released(&self, newest: &BTreeMap<PgId, Lsn>) -> Result<(), StoreError> {
        self.persist_state(|state| {
            for (pg, lsn) in newest {
                let released = state.released.entry(*pg).or_default();
                *released = (*released).max(*lsn);
            }
        })
        .map(drop)
    }

    /// Raises `newest` to each group's newest record in the layer that is on a retained timeline. Every full copy is
    /// complete up to that record. Records that a recovery discarded are ignored, because full copies may lack them.
    ///
    /// For most blocks, the last LSN in the layer's index is enough. A block is read only if it spans several groups,
    /// or if its last LSN is on no retained timeline.
    fn newest_of_groups(
        &self,
        layer: &Layer,
        histories: &[Arc<History>],
        newest: &mut BTreeMap<PgId, Lsn>,
    ) -> Result<(), StoreError> {
        let is_retained = |lsn: Lsn| histories.iter().any(|h| h.origin_of(lsn).is_some());
        let mut note = |page: PageId, lsn: Lsn| {
            let known = newest.entry(self.group_of(page)).or_default();
            *known = (*known).max(lsn);
        };
        for block in &layer.meta()?.blocks {
            let (first, last) = (PageId(block.first_page), PageId(block.last_page));
            let last_lsn = Lsn(block.last_lsn);
            if self.group_of(first) == self.group_of(last) && is_retained(last_lsn) {
                note(first, last_lsn);
                continue;
            }
            for record in layer.records(block)? {
                let record = record?;
                let lsn = if is_retained(record.lsn) {
                    record.lsn
                } else {
                    Lsn::NONE
                };
                note(record.page, lsn);
            }
        }
        Ok(())
    }

    /// Removes those of `blobs` that no remaining record refers to. Returns the bytes freed.
    pub(crate) fn release_blobs(&self, blobs: &BTreeSet<BlobId>) -> Result<u64, StoreError> {
        if blobs.is_empty() {
            return Ok(0);
        }
        let Some(used) = self.blobs_in_use()? else {
            return Ok(0);
        };
        let mut bytes = 0;
        for blob in blobs.difference(&used).filter(|b| self.blobs.has(**b)) {
            bytes += self.blobs.bytes(*blob)?;
            self.blobs.remove(*blob)?;
        }
        Ok(bytes)
    }
}
