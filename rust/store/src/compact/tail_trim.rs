//! Truncates a log-only copy up to the point that all full copies have. Such a copy never builds
//! pages, and serves none of a group once one of the group's records is gone.
//!
//! ```text
//!   released(group)   the newest record of the group that may be gone here; in the state file before anything goes
//!   above it          every record that the copy has heard of, as it came
//! ```
//! Whole layers go, as they are: a flush has written them, and nothing merges them.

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
    /// The newest record of a group that was given up here; none if it has everything.
    pub fn released(&self, pg: PgId) -> Lsn {
        let state = self.state();
        state.released.get(&pg).copied().unwrap_or(Lsn::NONE)
    }

    /// Whether it has layers that [`release`](Self::release) would look at.
    pub fn holds_upto(&self, upto: Lsn) -> bool {
        let set = self.map.set();
        set.deltas.iter().any(|l| l.footer.last_lsn <= upto)
    }

    /// Gives up the layers that end at or below an LSN up to which all full copies have everything, and the blobs to which only they
    /// refer; gives their bytes. `histories` are all that are kept. What the copies here are restored with stays: see
    /// [`write_states`](Self::write_states).
    pub fn release(&self, upto: Lsn, histories: &[Arc<History>]) -> Result<u64, StoreError> {
        // Nobody else who changes layers holds on to them.
        let _background = self.background.lock();
        let upto = upto.min(self.state().quiet);
        let set = self.map.set();
        let below =
            |layer: &&Arc<Layer>| layer.kind() == LayerKind::Delta && layer.footer.last_lsn <= upto;
        let gone: Vec<Arc<Layer>> = set.all().filter(below).cloned().collect();
        if gone.is_empty() {
            return Ok(0);
        }
        let (mut newest, mut blobs) = (BTreeMap::new(), BTreeSet::new());
        for layer in &gone {
            let found = self.newest_of_groups(layer, histories, &mut newest);
            found.inspect_err(|error| self.note(error))?;
            blobs.extend(layer.meta()?.blobs.iter().copied());
        }
        self.give_up(&newest)?;
        let numbers: Vec<u64> = gone.iter().map(|layer| layer.layer).collect();
        self.map.publish(Vec::new(), &numbers)?;
        self.damaged.lock().retain(|d| !numbers.contains(&d.layer));
        let bytes: u64 = gone.iter().map(|layer| layer.bytes).sum();
        let bytes = bytes + self.release_blobs(&blobs)?;
        // What loads have left that never came to their end.
        self.collect_blobs()?;
        Ok(bytes)
    }

    /// From now on the records of a group up to this one count as given up, whether they ever were here: full copies have them.
    pub fn release_group(&self, pg: PgId, upto: Lsn) -> Result<(), StoreError> {
        self.give_up(&BTreeMap::from([(pg, upto)]))
    }

    /// A tail that begins with nothing, beside full copies that have everything of these states.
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

    /// A page of which records were given up cannot be made here.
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

    /// The same of all pages of a range.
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

    /// The group of a page.
    pub fn group_of(&self, page: PageId) -> PgId {
        let group = page.0 / self.config.segment_pages.max(1);
        PgId(u32::try_from(group).unwrap_or(u32::MAX))
    }

    fn give_up(&self, newest: &BTreeMap<PgId, Lsn>) -> Result<(), StoreError> {
        self.persist_state(|state| {
            for (pg, lsn) in newest {
                let released = state.released.entry(*pg).or_default();
                *released = (*released).max(*lsn);
            }
        })
        .map(drop)
    }

    /// The newest record that a layer has of each group and that counts in some History: every full copy is known to be complete up to
    /// there, whatever a crash has cut off. Read are blocks with pages of several groups, and those that end with what does not count.
    fn newest_of_groups(
        &self,
        layer: &Layer,
        histories: &[Arc<History>],
        newest: &mut BTreeMap<PgId, Lsn>,
    ) -> Result<(), StoreError> {
        let counts = |lsn: Lsn| histories.iter().any(|h| h.origin_of(lsn).is_some());
        let mut note = |page: PageId, lsn: Lsn| {
            let known = newest.entry(self.group_of(page)).or_default();
            *known = (*known).max(lsn);
        };
        for block in &layer.meta()?.blocks {
            let (first, last) = (PageId(block.first_page), PageId(block.last_page));
            let last_lsn = Lsn(block.last_lsn);
            if self.group_of(first) == self.group_of(last) && counts(last_lsn) {
                note(first, last_lsn);
                continue;
            }
            for record in layer.records(block)? {
                let record = record?;
                let lsn = if counts(record.lsn) {
                    record.lsn
                } else {
                    Lsn::NONE
                };
                note(record.page, lsn);
            }
        }
        Ok(())
    }

    /// Removes these blobs where nothing that is left refers to them.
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
