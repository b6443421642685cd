//! Blobs: immutable files that hold the pages of a bulk load or a repack.
//!
//! A blob is stored before the log records that refer to it, so an abandoned load leaves unreferenced blobs. The load
//! normally discards them. After a crash, garbage collection removes those from earlier epochs.

pub(crate) mod columns;
pub(crate) mod file;
pub(crate) mod run;
pub(crate) mod writer;

use std::collections::{BTreeSet, VecDeque};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use aurora_page::{Opened, PageId, crc32c_append};
use aurora_redo::BlobId;
use bytes::Bytes;
use parking_lot::{Mutex, RwLock};

use crate::blob::columns::StoredRun;
use crate::blob::file::Blob;
use crate::blob::run::BlobRun;
use crate::disk::link::link_or_copy;
use crate::disk::{Disk, OpenMode};
use crate::error::StoreError;
use crate::layer::dir::list_and_clean;

const NAME: &str = "blob-";
const TEMP: &str = "new-";
/// The maximum number of blob files kept open.
const OPEN_MAX: usize = 32;

fn name_of(id: BlobId) -> String {
    format!("{NAME}{:032x}", id.0)
}

/// Parses the blob id from a file name.
pub(crate) fn id_of(name: &str) -> Option<BlobId> {
    u128::from_str_radix(name.strip_prefix(NAME)?, 16)
        .ok()
        .map(BlobId)
}

/// The progress of an incremental blob check: the pages verified so far, and their digest.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CheckProgress {
    pages: u32,
    digest: u32,
}

/// The blobs of a node.
///
/// A clone shares its source's blob files. There may be thousands, and an in-memory clone is usually short-lived, so
/// hard links are created lazily. The clone *borrows* a blob by reading it from the source's directory. Before the
/// source removes a blob, it links the file into the directory of each borrower.
#[derive(Debug)]
pub(crate) struct Blobs {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    open: Mutex<VecDeque<(BlobId, Arc<Blob>)>>,
    borrowed: RwLock<Borrowed>,
    /// Held while borrowed blobs are linked into this directory.
    linking: Mutex<()>,
    /// Clones that may borrow blobs from this node.
    borrowers: Mutex<Vec<Weak<Blobs>>>,
    /// The cached list of blobs, for the next clone. Cleared on every change.
    listed: Mutex<Option<Arc<BTreeSet<BlobId>>>>,
    /// A counter that makes the names of temporary files unique.
    temp_counter: AtomicU64,
}

/// The borrowed blobs, by source node. A clone may have several sources, and more than one may have the same blob.
#[derive(Debug, Default)]
struct Borrowed(Vec<Lender>);

/// A source node on the same disk, and the blobs that are borrowed from it.
#[derive(Debug)]
struct Lender {
    dir: PathBuf,
    ids: Arc<BTreeSet<BlobId>>,
}

impl Borrowed {
    /// Whether this node has ever borrowed. If so, its blob directory is created lazily and may not exist yet.
    fn is_used(&self) -> bool {
        !self.0.is_empty()
    }

    /// The path of a borrowed blob in the source's directory.
    fn read_path(&self, id: BlobId) -> Option<PathBuf> {
        let lender = self.0.iter().find(|lender| lender.ids.contains(&id))?;
        Some(lender.dir.join(name_of(id)))
    }

    fn ids(&self) -> BTreeSet<BlobId> {
        let all = self.0.iter().flat_map(|lender| lender.ids.iter());
        all.copied().collect()
    }

    /// Stops borrowing a blob that is now local or no longer needed. Returns whether it was borrowed.
    fn forget(&mut self, id: BlobId) -> bool {
        let mut was_borrowed = false;
        for lender in self.0.iter_mut().filter(|l| l.ids.contains(&id)) {
            was_borrowed |= Arc::make_mut(&mut lender.ids).remove(&id);
        }
        was_borrowed
    }
}

impl Blobs {
    /// The disk that holds the blobs, which may differ from the disk of the layers.
    pub(crate) fn disk(&self) -> &Arc<dyn Disk> {
        &self.disk
    }

    pub(crate) fn new(disk: Arc<dyn Disk>, dir: PathBuf) -> Blobs {
        Blobs {
            disk,
            dir,
            open: Mutex::default(),
            borrowed: RwLock::default(),
            linking: Mutex::new(()),
            borrowers: Mutex::default(),
            listed: Mutex::default(),
            temp_counter: AtomicU64::new(0),
        }
    }

    fn path(&self, id: BlobId) -> PathBuf {
        self.dir.join(name_of(id))
    }

    /// The path to read a blob from: in the source's directory if it is borrowed, otherwise in this node's.
    pub(crate) fn read_path(&self, id: BlobId) -> PathBuf {
        let borrowed = self.borrowed.read().read_path(id);
        borrowed.unwrap_or_else(|| self.path(id))
    }

    /// Borrows all blobs of `source`. From now on, `source` links a blob into this directory before removing it.
    pub(crate) fn borrow_from(self: &Arc<Self>, source: &Blobs) -> Result<(), StoreError> {
        // Borrowing is not transitive, so the source must first link the blobs that it borrows itself.
        source.link_borrowed()?;
        let mut borrowers = source.borrowers.lock();
        let (dir, ids) = (source.dir.clone(), source.all()?);
        self.borrowed.write().0.push(Lender { dir, ids });
        borrowers.retain(|reader| reader.strong_count() > 0);
        borrowers.push(Arc::downgrade(self));
        Ok(())
    }

    /// The ids of all blobs. The result is cached until the next change.
    pub(crate) fn all(&self) -> Result<Arc<BTreeSet<BlobId>>, StoreError> {
        let mut listed = self.listed.lock();
        if let Some(all) = &*listed {
            return Ok(all.clone());
        }
        let all: BTreeSet<BlobId> = self.list()?.into_iter().collect();
        Ok(listed.insert(Arc::new(all)).clone())
    }

    fn changed(&self) {
        *self.listed.lock() = None;
    }

    /// Durably links all borrowed blobs into this directory, so that the source can be removed.
    pub(crate) fn link_borrowed(&self) -> Result<(), StoreError> {
        let _linking = self.linking.lock();
        let ids = self.borrowed.read().ids();
        if ids.is_empty() {
            return Ok(());
        }
        let made = self.disk.create_dir_all(&self.dir);
        made.map_err(StoreError::io(&self.dir))?;
        // Try every blob, even after a failure.
        let link_results: Vec<_> = ids.iter().map(|id| self.link_one(*id)).collect();
        link_results.into_iter().collect::<Result<(), _>>()?;
        let synced = self.disk.sync_dir(&self.dir);
        synced.map_err(StoreError::io(&self.dir))
    }

    /// Links one borrowed blob into this directory. The caller holds `linking`.
    fn link_one(&self, id: BlobId) -> Result<(), StoreError> {
        let from = self.read_path(id);
        let to = self.path(id);
        match link_or_copy(&*self.disk, &from, &to) {
            // Not an error: the blob was stored in this directory in the meantime.
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            linked => linked.map_err(StoreError::io(&to))?,
        }
        // Stop borrowing the blob, so that later reads use the local link.
        self.borrowed.write().forget(id);
        Ok(())
    }

    /// Makes every clone link the blobs that it still borrows. One clone's failure does not stop the others.
    pub(crate) fn link_into_clones(&self) -> Result<(), StoreError> {
        let borrowers = self.borrowers.lock().clone();
        let live_borrowers = borrowers.iter().filter_map(Weak::upgrade);
        let link_results: Vec<_> = live_borrowers
            .map(|reader| reader.link_borrowed())
            .collect();
        link_results.into_iter().collect()
    }

    /// Links a blob that is about to be removed into every clone that borrows it.
    fn link_one_into_clones(&self, id: BlobId) -> Result<(), StoreError> {
        let borrowers = self.borrowers.lock();
        for reader in borrowers.iter().filter_map(Weak::upgrade) {
            let _linking = reader.linking.lock();
            let borrows = reader.borrowed.read().read_path(id).is_some();
            if borrows {
                let (disk, dir) = (&reader.disk, &reader.dir);
                disk.create_dir_all(dir).map_err(StoreError::io(dir))?;
                reader.link_one(id)?;
            }
        }
        Ok(())
    }

    /// Removes unfinished files.
    pub(crate) fn clean(&self) -> Result<(), StoreError> {
        list_and_clean(&*self.disk, &self.dir, TEMP).map(drop)
    }

    pub(crate) fn list(&self) -> Result<Vec<BlobId>, StoreError> {
        // List borrowed blobs first, so that a blob that is linked concurrently is seen twice rather than missed.
        let (mut ids, borrower) = {
            let borrowed = self.borrowed.read();
            (borrowed.ids(), borrowed.is_used())
        };
        let names = match self.disk.list(&self.dir) {
            // A clone creates its blob directory lazily, so a missing directory means that it has no local blobs.
            Err(error) if borrower && error.kind() == ErrorKind::NotFound => Vec::new(),
            listed => listed.map_err(StoreError::io(&self.dir))?,
        };
        ids.extend(names.iter().filter_map(|name| id_of(name)));
        Ok(ids.into_iter().collect())
    }

    /// Whether the blob is present and intact. If so, also ensures that it survives a crash.
    pub(crate) fn keeps(&self, id: BlobId) -> Result<bool, StoreError> {
        if !self.has(id) || self.check(id).is_err() {
            return Ok(false);
        }
        if self.borrowed.read().read_path(id).is_some() {
            // Skip the directory sync for a borrowed blob. The source is responsible for its directory entry, and this
            // node's directory may not exist yet.
            return Ok(true);
        }
        // Sync the directory, because the blob's writer may have failed to do so.
        let synced = self.disk.sync_dir(&self.dir);
        synced.map_err(StoreError::io(&self.dir)).map(|()| true)
    }

    /// Returns a unique temporary path for writing a blob.
    pub(crate) fn temp_path(&self, id: BlobId) -> Result<PathBuf, StoreError> {
        if self.borrowed.read().is_used() {
            let made = self.disk.create_dir_all(&self.dir);
            made.map_err(StoreError::io(&self.dir))?;
        }
        let number = self.temp_counter.fetch_add(1, Ordering::Relaxed);
        Ok(self.dir.join(format!("{TEMP}{:032x}-{number}", id.0)))
    }

    /// Renames a synced temporary file to the blob's final name. Syncs the directory if `durable` is set.
    pub(crate) fn take(&self, id: BlobId, temp: &Path, durable: bool) -> Result<(), StoreError> {
        let path = self.path(id);
        let renamed = self.disk.rename(temp, &path);
        renamed.map_err(StoreError::io(&path))?;
        self.open.lock().retain(|(open, _)| *open != id);
        self.borrowed.write().forget(id);
        self.changed();
        match durable {
            true => self.disk.sync_dir(&self.dir),
            false => Ok(()),
        }
        .map_err(StoreError::io(&self.dir))
    }

    pub(crate) fn has(&self, id: BlobId) -> bool {
        // Also check the local path: a borrowed blob may just have been linked here and removed from the source.
        self.disk.exists(&self.read_path(id)) || self.disk.exists(&self.path(id))
    }

    /// Opens a blob. Falls back to the local path in case a borrowed blob was linked here concurrently.
    fn find(&self, id: BlobId) -> Result<Blob, StoreError> {
        let first_path = self.read_path(id);
        let blob = match Blob::open(&*self.disk, first_path.clone()) {
            Err(StoreError::Io { source, .. })
                if source.kind() == ErrorKind::NotFound && first_path != self.path(id) =>
            {
                Blob::open(&*self.disk, self.path(id))
            }
            opened => opened,
        }?;
        if blob.head.id != id {
            let fault = format!("the file holds blob {} instead of {id}", blob.head.id);
            return Err(StoreError::corrupt(&blob.path, 16, fault));
        }
        Ok(blob)
    }

    fn get(&self, id: BlobId) -> Result<Arc<Blob>, StoreError> {
        let mut open = self.open.lock();
        if let Some((_, blob)) = open.iter().find(|(o, _)| *o == id) {
            return Ok(blob.clone());
        }
        let blob = Arc::new(self.find(id)?);

        open.push_back((id, blob.clone()));
        if open.len() > OPEN_MAX {
            open.pop_front();
        }
        Ok(blob)
    }

    /// Reads `page` from block `index` of a blob.
    pub(crate) fn page(
        &self,
        id: BlobId,
        index: u32,
        page: PageId,
    ) -> Result<Opened<'static>, StoreError> {
        self.block(id, index, page)?.page()
    }

    /// Opens block `index` of a blob, which contains `page`.
    pub(crate) fn block(
        &self,
        id: BlobId,
        index: u32,
        page: PageId,
    ) -> Result<StoredRun, StoreError> {
        match self.get(id) {
            // Check for existence only after a failure, because this is a hot path.
            Err(_) if !self.has(id) => Err(StoreError::BlobMissing { page, blob: id }),
            got => StoredRun::new(got?, index, page),
        }
    }

    /// Reads consecutive pages of a blob into `run`, starting at index `first`, for up to about `wanted_bytes`.
    pub(crate) fn read_run(
        &self,
        id: BlobId,
        first: u32,
        wanted_bytes: usize,
        run: &mut BlobRun,
    ) -> Result<(), StoreError> {
        let blob = self.get(id)?;
        run.read((&*blob.file, &blob.path), &blob.table, first, wanted_bytes)
    }

    pub(crate) fn pages(&self, id: BlobId) -> Result<Vec<Bytes>, StoreError> {
        let blob = self.get(id)?;
        (0..blob.head.pages).filter_map(|i| blob.page(i)).collect()
    }

    pub(crate) fn digest(&self, id: BlobId) -> Result<u32, StoreError> {
        Ok(self.get(id)?.head.digest)
    }

    pub(crate) fn epoch(&self, id: BlobId) -> Result<u64, StoreError> {
        Ok(self.get(id)?.head.epoch)
    }

    /// Reads a whole blob and verifies its digest.
    pub(crate) fn check(&self, id: BlobId) -> Result<(), StoreError> {
        self.check_some(id, &mut CheckProgress::default(), u64::MAX)
            .map(drop)
    }

    /// Continues a blob check for about `budget` bytes. Returns the bytes read, and whether the check is finished.
    /// Reopens the file, because a cached header and table would hide corruption on disk.
    pub(crate) fn check_some(
        &self,
        id: BlobId,
        checked: &mut CheckProgress,
        budget: u64,
    ) -> Result<(u64, bool), StoreError> {
        let blob = self.find(id)?;

        let mut bytes = 0;
        while let Some(page) = blob.page(checked.pages) {
            if bytes >= budget {
                return Ok((bytes, false));
            }
            let page = page?;
            checked.digest = crc32c_append(checked.digest, &page);
            checked.pages += 1;
            bytes += page.len() as u64;
        }
        if checked.digest != blob.head.digest {
            return Err(StoreError::corrupt(
                &blob.path,
                52,
                "the pages of the blob fail their checksum",
            ));
        }
        Ok((bytes, true))
    }

    /// The blob's file size. Reads no content, which a restore in progress may not have downloaded yet.
    pub(crate) fn bytes(&self, id: BlobId) -> Result<u64, StoreError> {
        let path = self.read_path(id);
        let file = self.disk.open(&path, OpenMode::Read);
        let len = file.and_then(|file| file.len());
        len.map_err(StoreError::io(&path))
    }

    pub(crate) fn remove(&self, id: BlobId) -> Result<(), StoreError> {
        self.link_one_into_clones(id)?;
        self.changed();
        if self.borrowed.write().forget(id) {
            return Ok(());
        }
        self.open.lock().retain(|(open, _)| *open != id);
        let path = self.path(id);
        self.disk.remove_file(&path).map_err(StoreError::io(&path))
    }
}
