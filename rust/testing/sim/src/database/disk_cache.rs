//! The production disk cache of an instance, on a file that fails, loses writes and returns corrupt bytes.

use std::sync::Arc;

use aurora_engine::{CacheFile, DiskCache, Excerpt, ExcerptSource};
use aurora_page::{Lsn, Page, PageId, canonical};
use aurora_proto::Volume;
use aurora_redo::History;
use parking_lot::Mutex;

use crate::check::model::Content;
use crate::database::reads::Read;
use crate::env::rng::Rng;
use crate::managed::Occurrence;
use crate::simulation::Simulation;
use crate::writer::volume::SimVolume;

struct FaultyFile {
    bytes: Mutex<Vec<u8>>,
    rng: Mutex<Rng>,
}

impl FaultyFile {
    fn chance(&self, per_mille: u32) -> bool {
        self.rng.lock().chance(per_mille)
    }
}

impl CacheFile for FaultyFile {
    fn stored_bytes(&self, bytes: usize) -> usize {
        bytes
    }

    fn write(&self, offset: u64, pieces: Vec<Box<[u8]>>) -> bool {
        let (mut bytes, mut new, start) = (self.bytes.lock(), pieces.concat(), offset as usize);
        // A reader sees the same as after a lost or torn write, if it races with another thread's write.
        if self.chance(200) {
            let mut rng = self.rng.lock();
            let torn_at = rng.index(new.len());
            new.truncate(*rng.pick(&[0, torn_at]));
        }
        let end = bytes.len().max(start + new.len());
        bytes.resize(end, 0);
        bytes[start..start + new.len()].copy_from_slice(&new);
        !self.chance(2)
    }

    fn read(&self, offset: u64, bytes: usize) -> Vec<u8> {
        let stored = self.bytes.lock();
        let rest = stored.get(offset as usize..).unwrap_or_default();
        let mut read = rest[..bytes.min(rest.len())].to_vec();
        if !read.is_empty() && self.chance(10) {
            let at = self.rng.lock().index(read.len());
            read[at] ^= 1;
        }
        read
    }

    fn read_at_once(&self, offset: u64, bytes: usize) -> Option<Vec<u8>> {
        (!self.chance(50)).then(|| self.read(offset, bytes))
    }

    fn clear(&self) {
        self.bytes.lock().clear();
    }

    fn is_usable(&self) -> bool {
        true
    }

    fn can_read_at_once(&self) -> bool {
        true
    }
}

/// The cache that all engines of an instance share.
pub struct InstanceCache {
    cache: DiskCache<FaultyFile>,
    volume: Arc<SimVolume>,
    history: Arc<History>,
    /// The leaf, the read point and the version of each excerpt that was read, until they are checked.
    unchecked: Mutex<Vec<(PageId, Lsn, Lsn)>>,
}

impl InstanceCache {
    /// Creates an empty cache. A small one is soon full, and then gives its excerpts' slots to pages.
    pub(crate) fn new(volume: &Arc<SimVolume>, history: &Arc<History>, seed: u64) -> Arc<Self> {
        let (mut rng, page_bytes) = (Rng::new(seed), volume.geometry().page_bytes);
        let bytes_max = *rng.pick(&[100, 400, 2000, 2000]) * page_bytes as u64;
        let file = FaultyFile {
            bytes: Mutex::default(),
            rng: Mutex::new(rng),
        };
        Arc::new(InstanceCache {
            cache: DiskCache::new(file, page_bytes, bytes_max),
            volume: volume.clone(),
            history: history.clone(),
            unchecked: Mutex::default(),
        })
    }

    /// Offers a page that a storage node has returned.
    pub(crate) fn offer(&self, page: &Page, at: Lsn) {
        // Maintenance does this regularly, which revives the cache after a failed write.
        self.cache.fit(u64::MAX);
        if at <= self.volume.vdl() {
            self.cache.offer(page, (at, &self.history), true);
        }
    }
}

impl ExcerptSource for InstanceCache {
    fn excerpt(&self, leaf: PageId, at: Lsn, key: &[u8]) -> Option<Excerpt> {
        let lsns = (at, self.volume.last_change(leaf));
        let excerpt = self.cache.excerpt((leaf, key), lsns, &self.history)?;
        self.unchecked.lock().push((leaf, at, excerpt.page.lsn()));
        Some(excerpt)
    }
}

impl Simulation {
    /// Returns the page of a read from the instance's disk cache, and compares it with the model.
    pub(crate) fn cached_page(&mut self, read: &Read) -> Option<Page> {
        let (it, id, at) = (read.session.disk_cache.as_ref()?, read.page, read.at);
        // Engines start in many places, and none needs the source before its first miss.
        read.engine.set_excerpt_source(it.clone());
        self.check_excerpts(it);
        let lsns = (at, it.volume.last_change(id));
        let page = it.cache.current(id, lsns, &it.history).ok()?;
        let (lsn, content) = self.model.content(id, at, &it.history);
        if !matches!(content, Content::Replayed(right) if canonical(&right) == canonical(&page)) {
            self.fail(format!(
                "[5] the disk cache has {page:?} at {at}, and the page's newest change is {lsn}"
            ));
        }
        Some(page)
    }

    /// Checks that each excerpt was of the right version, even if the lookup wanted none of the rows that differ.
    fn check_excerpts(&mut self, cache: &InstanceCache) {
        for (leaf, at, got) in std::mem::take(&mut *cache.unchecked.lock()) {
            self.count(Occurrence::ExcerptRead);
            let newest = self
                .model
                .newest_change(leaf, Lsn(at.0 + 1), &cache.history);
            if got != newest {
                self.fail(format!(
                    "[5] an excerpt of page {leaf} at {at} is of version {got}, and the page's newest change is {newest}"
                ));
            }
        }
    }
}
