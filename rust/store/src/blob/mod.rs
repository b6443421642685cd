//! Blobs hold the sealed pages of a bulk load. A blob that no log record refers to is left over
//! from an abandoned load. Its writer discards it, and after a crash it goes once it is older than the current epoch.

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
use crate::layer::writer::list_and_clean;

const NAME: &str = "blob-";
const TEMP: &str = "new-";
/// Files kept open.
const OPEN_MAX: usize = 32;

fn name_of(id: BlobId) -> String {
    format!("{NAME}{:032x}", id.0)
}

/// The blob that a file name stands for.
pub(crate) fn id_of(name: &str) -> Option<BlobId> {
    u128::from_str_radix(name.strip_prefix(NAME)?, 16)
        .ok()
        .map(BlobId)
}

/// How far a blob was read and found right.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Checked {
    pages: u32,
    digest: u32,
}

/// The blobs of a node.
///
/// Those of a clone are the files of its source. There may be thousands of them, and a clone in memory is gone soon: it reads them under
/// the names that they have there, and the source gives each a name in the clone before it gives it up.
#[derive(Debug)]
pub(crate) struct Blobs {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    open: Mutex<VecDeque<(BlobId, Arc<Blob>)>>,
    borrowed: RwLock<Borrowed>,
    /// Held by whoever gives what is borrowed names.
    naming: Mutex<()>,
    /// Clones that may read here.
    readers: Mutex<Vec<Weak<Blobs>>>,
    /// What is here, for the next clone; none after a change.
    listed: Mutex<Option<Arc<BTreeSet<BlobId>>>>,
    /// Files that were begun: each has a place of its own until it is whole.
    begun: AtomicU64,
}

/// Blobs that have no name here. They are of one node, or of several that together have everything: some may be of more than one.
#[derive(Debug, Default)]
struct Borrowed(Vec<Lender>);

/// A node whose blobs are read there, on the same disk.
#[derive(Debug)]
struct Lender {
    dir: PathBuf,
    ids: Arc<BTreeSet<BlobId>>,
}

impl Borrowed {
    /// Whether this is a clone that borrows, or did: its directory is made with the first name.
    fn is_used(&self) -> bool {
        !self.0.is_empty()
    }

    /// Where one that is borrowed lies.
    fn place_of(&self, id: BlobId) -> Option<PathBuf> {
        let lender = self.0.iter().find(|lender| lender.ids.contains(&id))?;
        Some(lender.dir.join(name_of(id)))
    }

    fn ids(&self) -> BTreeSet<BlobId> {
        let all = self.0.iter().flat_map(|lender| lender.ids.iter());
        all.copied().collect()
    }

    /// It has a name now, or is not needed any more. Whether it was borrowed.
    fn forget(&mut self, id: BlobId) -> bool {
        let mut was_borrowed = false;
        for lender in self.0.iter_mut().filter(|l| l.ids.contains(&id)) {
            was_borrowed |= Arc::make_mut(&mut lender.ids).remove(&id);
        }
        was_borrowed
    }
}

impl Blobs {
    /// Where they lie, which need not be where the layers do.
    pub(crate) fn disk(&self) -> &Arc<dyn Disk> {
        &self.disk
    }

    pub(crate) fn new(disk: Arc<dyn Disk>, dir: PathBuf) -> Blobs {
        Blobs {
            disk,
            dir,
            open: Mutex::default(),
            borrowed: RwLock::default(),
            naming: Mutex::new(()),
            readers: Mutex::default(),
            listed: Mutex::default(),
            begun: AtomicU64::new(0),
        }
    }

    fn path(&self, id: BlobId) -> PathBuf {
        self.dir.join(name_of(id))
    }

    /// Where a blob is to be read: here, or where it is borrowed from.
    pub(crate) fn place_of(&self, id: BlobId) -> PathBuf {
        let borrowed = self.borrowed.read().place_of(id);
        borrowed.unwrap_or_else(|| self.path(id))
    }

    /// Reads what another node has too, which gives a name here to whatever it gives up from now on.
    pub(crate) fn borrow_from(self: &Arc<Self>, source: &Blobs) -> Result<(), StoreError> {
        // What that one borrows itself, it gets first: nobody gives names to the clones of clones.
        source.name_all()?;
        let mut readers = source.readers.lock();
        let (dir, ids) = (source.dir.clone(), source.all()?);
        self.borrowed.write().0.push(Lender { dir, ids });
        readers.retain(|reader| reader.strong_count() > 0);
        readers.push(Arc::downgrade(self));
        Ok(())
    }

    /// What is here; it is looked for once, and after a change again.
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

    /// Gives everything that is borrowed a name here: its source may go.
    pub(crate) fn name_all(&self) -> Result<(), StoreError> {
        let _naming = self.naming.lock();
        let ids = self.borrowed.read().ids();
        if ids.is_empty() {
            return Ok(());
        }
        let made = self.disk.create_dir_all(&self.dir);
        made.map_err(StoreError::io(&self.dir))?;
        // Also after a failure: the others need theirs no less.
        let named: Vec<_> = ids.iter().map(|id| self.name(*id)).collect();
        named.into_iter().collect::<Result<(), _>>()?;
        let synced = self.disk.sync_dir(&self.dir);
        synced.map_err(StoreError::io(&self.dir))
    }

    /// Gives one that is borrowed a name here. The caller holds `naming`.
    fn name(&self, id: BlobId) -> Result<(), StoreError> {
        let from = self.place_of(id);
        let to = self.path(id);
        match link_or_copy(&*self.disk, &from, &to) {
            // It was stored here meanwhile.
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            linked => linked.map_err(StoreError::io(&to))?,
        }
        // From here on it is read there.
        self.borrowed.write().forget(id);
        Ok(())
    }

    /// Gives everything that clones still borrow here names of their own. The failure of one keeps none of the others from theirs.
    pub(crate) fn name_for_readers(&self) -> Result<(), StoreError> {
        let readers = self.readers.lock().clone();
        let living = readers.iter().filter_map(Weak::upgrade);
        let named: Vec<_> = living.map(|reader| reader.name_all()).collect();
        named.into_iter().collect()
    }

    /// The same for one that is to be removed here.
    fn name_one_for_readers(&self, id: BlobId) -> Result<(), StoreError> {
        let readers = self.readers.lock();
        for reader in readers.iter().filter_map(Weak::upgrade) {
            let _naming = reader.naming.lock();
            let borrows = reader.borrowed.read().place_of(id).is_some();
            if borrows {
                let (disk, dir) = (&reader.disk, &reader.dir);
                disk.create_dir_all(dir).map_err(StoreError::io(dir))?;
                reader.name(id)?;
            }
        }
        Ok(())
    }

    /// Removes unfinished files.
    pub(crate) fn clean(&self) -> Result<(), StoreError> {
        list_and_clean(&*self.disk, &self.dir, TEMP).map(drop)
    }

    pub(crate) fn list(&self) -> Result<Vec<BlobId>, StoreError> {
        // Before the names here: one that gets its name meanwhile is seen twice, and not missed.
        let (mut ids, borrower) = {
            let borrowed = self.borrowed.read();
            (borrowed.ids(), borrowed.is_used())
        };
        let names = match self.disk.list(&self.dir) {
            // There is none yet.
            Err(error) if borrower && error.kind() == ErrorKind::NotFound => Vec::new(),
            listed => listed.map_err(StoreError::io(&self.dir))?,
        };
        ids.extend(names.iter().filter_map(|name| id_of(name)));
        Ok(ids.into_iter().collect())
    }

    /// Whether a blob is here and sound. If so, it stays, whatever happens to the machine.
    pub(crate) fn keeps(&self, id: BlobId) -> Result<bool, StoreError> {
        if !self.has(id) || self.check(id).is_err() {
            return Ok(false);
        }
        if self.borrowed.read().place_of(id).is_some() {
            // Its name is the source's business, and there may be no directory here yet.
            return Ok(true);
        }
        // Whoever wrote it may have failed to sync its name.
        let synced = self.disk.sync_dir(&self.dir);
        synced.map_err(StoreError::io(&self.dir)).map(|()| true)
    }

    /// Where a blob is written before it has its name: a place that nobody else has.
    pub(crate) fn place_to_write(&self, id: BlobId) -> Result<PathBuf, StoreError> {
        if self.borrowed.read().is_used() {
            let made = self.disk.create_dir_all(&self.dir);
            made.map_err(StoreError::io(&self.dir))?;
        }
        let number = self.begun.fetch_add(1, Ordering::Relaxed);
        Ok(self.dir.join(format!("{TEMP}{:032x}-{number}", id.0)))
    }

    /// Gives a blob its name that was written and synced under another. The name is durable when it is to be.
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
        // Again: it may have got its name here meanwhile, and lost the other one.
        self.disk.exists(&self.place_of(id)) || self.disk.exists(&self.path(id))
    }

    /// Opens a blob; one that gets its name here meanwhile is found there.
    fn find(&self, id: BlobId) -> Result<Blob, StoreError> {
        let place = self.place_of(id);
        let blob = match Blob::open(&*self.disk, place.clone()) {
            Err(StoreError::Io { source, .. })
                if source.kind() == ErrorKind::NotFound && place != self.path(id) =>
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

    /// A page out of block `index` of a blob.
    pub(crate) fn page(
        &self,
        id: BlobId,
        index: u32,
        page: PageId,
    ) -> Result<Opened<'static>, StoreError> {
        self.block(id, index, page)?.page()
    }

    /// Block `index` of a blob, in which `page` is.
    pub(crate) fn block(
        &self,
        id: BlobId,
        index: u32,
        page: PageId,
    ) -> Result<StoredRun, StoreError> {
        match self.get(id) {
            // Asked when something is wrong only: pages are read by the thousand.
            Err(_) if !self.has(id) => Err(StoreError::BlobMissing { page, blob: id }),
            got => StoredRun::new(got?, index, page),
        }
    }

    /// See [`BlobRun::read`].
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

    /// Reads everything of a blob and compares the digest.
    pub(crate) fn check(&self, id: BlobId) -> Result<(), StoreError> {
        self.check_some(id, &mut Checked::default(), u64::MAX)
            .map(drop)
    }

    /// Goes on with that for about `budget` bytes. Gives those that were read, and whether it was the rest. What an open blob has in memory
    /// says nothing about the disk, so it is opened anew.
    pub(crate) fn check_some(
        &self,
        id: BlobId,
        checked: &mut Checked,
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

    /// Its length. Nothing of its content is read: it may still be on its way from elsewhere.
    pub(crate) fn bytes(&self, id: BlobId) -> Result<u64, StoreError> {
        let path = self.place_of(id);
        let file = self.disk.open(&path, OpenMode::Read);
        let len = file.and_then(|file| file.len());
        len.map_err(StoreError::io(&path))
    }

    pub(crate) fn remove(&self, id: BlobId) -> Result<(), StoreError> {
        self.name_one_for_readers(id)?;
        self.changed();
        if self.borrowed.write().forget(id) {
            return Ok(());
        }
        self.open.lock().retain(|(open, _)| *open != id);
        let path = self.path(id);
        self.disk.remove_file(&path).map_err(StoreError::io(&path))
    }
}
