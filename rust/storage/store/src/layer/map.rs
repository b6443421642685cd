//! The set of layers that a node reads from, and changes to it.

use std::collections::BTreeSet;
use std::sync::Arc;

use aurora_page::{Lsn, PageId, VolumeId};
use parking_lot::{Mutex, RwLock};

use crate::error::StoreError;
use crate::layer::cache::BlockCache;
use crate::layer::{ImageEntry, Layer, LayerDir};
use crate::meta::layer_list;
use crate::meta::rewrite::Rewrite;
use crate::types::{Damage, LayerKind};

/// A snapshot of a node's layers. A read uses one snapshot throughout.
#[derive(Clone, Debug, Default)]
pub(crate) struct LayerSet {
    /// Sorted by last LSN, newest first.
    pub(crate) deltas: Vec<Arc<Layer>>,
    pub(crate) images: Vec<Arc<Layer>>,
    /// Layers that cannot be opened. Until they are repaired, any page may be affected.
    pub(crate) broken: Vec<Damage>,
}

impl Damage {
    /// The error of a read that needs a layer which cannot be opened.
    pub(crate) fn unreadable(&self) -> StoreError {
        StoreError::corrupt(&self.path, 0, "the layer file cannot be opened")
    }
}

impl LayerSet {
    /// Builds a set from layers of both kinds, in any order.
    pub(crate) fn of(layers: Vec<Arc<Layer>>) -> LayerSet {
        let is_delta = |layer: &Arc<Layer>| layer.kind() == LayerKind::Delta;
        let (mut deltas, mut images): (Vec<_>, Vec<_>) = layers.into_iter().partition(is_delta);
        newest_first(&mut deltas);
        newest_first(&mut images);
        LayerSet {
            deltas,
            images,
            broken: Vec::new(),
        }
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &Arc<Layer>> {
        self.deltas.iter().chain(&self.images)
    }

    /// The newest image of a page at or below `upto` that `valid` accepts, and its layer.
    pub(crate) fn image(
        &self,
        cache: &BlockCache,
        page: PageId,
        upto: Lsn,
        valid: impl Fn(VolumeId, Lsn) -> bool,
    ) -> Result<Option<(Arc<Layer>, ImageEntry)>, StoreError> {
        self.image_after(cache, page, Lsn::NONE, upto, valid)
    }

    /// Like [`image`](Self::image), but considers only images above `after`.
    pub(crate) fn image_after(
        &self,
        cache: &BlockCache,
        page: PageId,
        after: Lsn,
        upto: Lsn,
        valid: impl Fn(VolumeId, Lsn) -> bool,
    ) -> Result<Option<(Arc<Layer>, ImageEntry)>, StoreError> {
        let mut best: Option<(Arc<Layer>, ImageEntry)> = None;
        let mut found = Vec::new();
        for layer in &self.images {
            let after = best.as_ref().map_or(after, |(_, image)| image.lsn);
            if !layer.overlaps(page, after, upto) {
                continue;
            }
            found.clear();
            layer.images_of(cache, page, upto, &mut found)?;
            let newest = found
                .iter()
                .filter(|i| i.lsn > after && valid(i.origin, i.lsn))
                .max_by_key(|i| i.lsn);
            if let Some(image) = newest {
                best = Some((layer.clone(), *image));
            }
        }
        Ok(best)
    }
}

/// Owns a node's current layer set, and allocates layer numbers.
#[derive(Debug)]
pub(crate) struct LayerMap {
    pub(crate) dir: LayerDir,
    pub(crate) cache: BlockCache,
    set: RwLock<Arc<LayerSet>>,
    next: Mutex<u64>,
    /// Locked while the set and the on-disk list change. Holds the removed layers whose files are yet to be deleted.
    listing: Mutex<BTreeSet<u64>>,
    list_rewrite: Rewrite,
}

impl LayerMap {
    pub(crate) fn empty(dir: LayerDir, cache_bytes: usize) -> LayerMap {
        LayerMap {
            dir,
            cache: BlockCache::new(cache_bytes),
            set: RwLock::default(),
            next: Mutex::new(1),
            listing: Mutex::default(),
            list_rewrite: Rewrite::default(),
        }
    }

    /// Opens a node's layers by reading their footers. Deletes unfinished layer files, and those that a newer layer has
    /// replaced.
    pub(crate) fn open(dir: LayerDir, cache_bytes: usize) -> Result<LayerMap, StoreError> {
        let map = LayerMap::empty(dir, cache_bytes);
        let mut layers = Vec::new();
        let mut set = LayerSet::default();
        let listed = layer_list::read(&*map.dir.disk, &map.dir.dir)?;
        let numbers = map.dir.list()?;
        let mut missing: BTreeSet<u64> = listed
            .difference(&numbers.iter().copied().collect())
            .copied()
            .collect();
        for number in numbers {
            map.reserve(number);
            match Layer::open(&map.dir, number) {
                Ok(layer) => layers.push(Arc::new(layer)),
                Err(StoreError::Corrupt { path, .. }) => {
                    let pages = PageId(0)..=PageId(u64::MAX);
                    set.broken.push(Damage {
                        layer: number,
                        path,
                        offset: 0,
                        pages,
                    });
                }
                Err(error) => return Err(error),
            }
        }
        let replaced: BTreeSet<u64> = layers
            .iter()
            .flat_map(|l| l.footer.replaced.iter().copied())
            .collect();
        missing.retain(|number| !replaced.contains(number));
        if let Some(number) = missing.first() {
            // Fail if a listed layer is missing, because the remaining layers would look complete but return wrong
            // pages. The node must be rebuilt from its peers.
            let path = map.dir.path(*number);
            return Err(StoreError::corrupt(&path, 0, "the layer file is missing"));
        }
        for number in &replaced {
            map.reserve(*number);
            if map.dir.disk.exists(&map.dir.path(*number)) {
                map.dir.remove(*number)?;
            }
        }
        set.broken.retain(|d| !replaced.contains(&d.layer));
        layers.retain(|l| !replaced.contains(&l.layer));
        for layer in layers {
            add(&mut set, layer);
        }
        *map.set.write() = Arc::new(set);
        Ok(map)
    }

    /// Initialises the map with another node's layers. New layers are numbered from `next`.
    pub(crate) fn share(&mut self, set: Arc<LayerSet>, next: u64) {
        *self.next.get_mut() = next;
        *self.set.get_mut() = set;
    }

    fn reserve(&self, number: u64) {
        let mut next = self.next.lock();
        *next = (*next).max(number + 1);
    }

    /// Allocates a new layer number.
    pub(crate) fn number(&self) -> u64 {
        let mut next = self.next.lock();
        *next += 1;
        *next - 1
    }

    pub(crate) fn set(&self) -> Arc<LayerSet> {
        self.set.read().clone()
    }

    /// The layer numbers that belong in the on-disk list.
    fn numbers_to_list(&self) -> BTreeSet<u64> {
        let set = self.set();
        let broken = set.broken.iter().map(|damage| damage.layer);
        set.all().map(|layer| layer.layer).chain(broken).collect()
    }

    /// Verifies the on-disk list, and rewrites it if it is corrupt.
    pub(crate) fn repair_list(&self) -> Result<(), StoreError> {
        let _listing = self.listing.lock();
        let found = layer_list::read(&*self.dir.disk, &self.dir.dir);
        self.list_rewrite.repair_if_corrupt(&found, || {
            layer_list::write(&*self.dir.disk, &self.dir.dir, &self.numbers_to_list())
        })
    }

    /// Atomically adds and removes layers, then deletes the files of the removed ones.
    ///
    /// The in-memory set changes even if this fails. The next call then deletes the files, which would otherwise be
    /// loaded again at a restart.
    pub(crate) fn publish(&self, added: Vec<Layer>, removed: &[u64]) -> Result<(), StoreError> {
        let mut listing = self.listing.lock();
        let needs_dir_sync = added.is_empty() || !listing.is_empty();
        let is_shared = |layer: &&Arc<Layer>| !is_own(&self.dir, layer);
        let shared: BTreeSet<u64> = self
            .set()
            .all()
            .filter(is_shared)
            .map(|l| l.layer)
            .collect();
        {
            let mut present = self.set.write();
            let mut set = LayerSet::clone(&present);
            set.deltas.retain(|l| !removed.contains(&l.layer));
            set.images.retain(|l| !removed.contains(&l.layer));
            set.broken.retain(|d| !removed.contains(&d.layer));
            for layer in added {
                add(&mut set, Arc::new(layer));
            }
            *present = Arc::new(set);
        }
        removed.iter().for_each(|number| self.cache.forget(*number));
        listing.extend(removed.iter().filter(|number| !shared.contains(number)));
        layer_list::write(&*self.dir.disk, &self.dir.dir, &self.numbers_to_list())?;
        let to_delete = std::mem::take(&mut *listing);
        drop(listing);
        self.remove_files(&to_delete, needs_dir_sync)
            .inspect_err(|_| self.listing.lock().extend(&to_delete))
    }

    fn remove_files(
        &self,
        removed: &BTreeSet<u64>,
        needs_dir_sync: bool,
    ) -> Result<(), StoreError> {
        for number in removed {
            if self.dir.disk.exists(&self.dir.path(*number)) {
                self.dir.remove(*number)?;
            }
        }
        // Sync the directory if a removed layer may have no replacement, so that it cannot reappear after a crash. A
        // replaced layer needs no sync, because its replacement's footer names it and the next open deletes it.
        if needs_dir_sync && !removed.is_empty() {
            self.dir.sync()?;
        }
        Ok(())
    }
}

fn add(set: &mut LayerSet, layer: Arc<Layer>) {
    let list = match layer.kind() {
        LayerKind::Delta => &mut set.deltas,
        LayerKind::Image => &mut set.images,
    };
    list.push(layer);
    newest_first(list);
}

fn newest_first(list: &mut [Arc<Layer>]) {
    list.sort_by_key(|l| {
        (
            std::cmp::Reverse(l.footer.last_lsn),
            std::cmp::Reverse(l.layer),
        )
    });
}

/// Whether the layer's file is in this node's directory. A file shared from another node must not be deleted here.
pub(crate) fn is_own(dir: &LayerDir, layer: &Layer) -> bool {
    layer.path == dir.path(layer.layer)
}
