//! A disk that encrypts its files.
//!
//! ```text
//!   file        | magic "AUe1" | salt, 28 bytes | unit 0 | unit 1 | ... |
//!   unit        a sealed message with 4 KiB of the content, or with its rest; the context is the unit's number
//!   WAL group   | salt, 16 bytes | a sealed message |
//! ```
//! A unit that fails authentication reads as random bytes. The checksum of whatever it held then fails, so tampering
//! takes the same path to a repair as any other corruption.
//!
//! A write that changes part of a unit seals the whole unit again, so tearing it loses the unit's other bytes too. That
//! is safe for files that count only once they are complete and synced. A WAL is not such a file: its files pass
//! through, and it seals each append with [`Disk::wal_cipher`].

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use aurora_store::{Disk, DiskFile, OpenMode, WalCipher, forward, is_wal_file};
use parking_lot::{Mutex, RwLock};

use crate::encryption::ClusterKey;
use crate::encryption::cipher::{Cipher, Nonces, OVERHEAD_BYTES, Secret, fill_random, random};

const MAGIC: &[u8; 4] = b"AUe1";
const HEADER_BYTES: usize = 32;
/// The content of a unit. It divides the chunks of a backup, so a lazy restore writes whole units.
const UNIT_BYTES: usize = 4096;
const STORED_BYTES: usize = UNIT_BYTES + OVERHEAD_BYTES;
const UNIT: u64 = UNIT_BYTES as u64;
/// A long read is decrypted in pieces that stay in the CPU's cache.
const UNITS_PER_READ: u64 = 64;
const WAL_SALT_BYTES: usize = 16;
/// Files that are needed before the key is known, or to drop a cluster without it, by their names up to the first `-`
/// or `.`. They hold no rows, and names only in sealed form.
const PLAIN_FILES: [&str; 5] = ["manifest", "volume", "identity", "creating", "stopped"];

type Header = [u8; HEADER_BYTES];

fn is_plain(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str());
    name.is_some_and(|name| {
        let stem = name.split(['-', '.']).next().unwrap_or(name);
        is_wal_file(name) || PLAIN_FILES.contains(&stem)
    })
}

/// See the module.
#[derive(Debug)]
pub struct EncryptedDisk {
    inner: Arc<dyn Disk>,
    /// `None` on a storage server that has no node yet.
    keys: RwLock<Option<Arc<Keys>>>,
    /// Makes the handles of one file take turns to write, because two of them could each seal the same unit.
    writers: Mutex<BTreeMap<PathBuf, Weak<Mutex<()>>>>,
}

impl EncryptedDisk {
    /// Wraps a disk. It opens only plain files until [`EncryptedDisk::set_key`] is called.
    pub fn over(inner: Arc<dyn Disk>) -> EncryptedDisk {
        EncryptedDisk {
            inner,
            keys: RwLock::default(),
            writers: Mutex::default(),
        }
    }

    /// Sets the key of the files that are opened from now on.
    pub fn set_key(&self, key: &ClusterKey) {
        *self.keys.write() = key.0.clone().map(|key| Arc::new(Keys::new(key)));
    }

    fn write_lock(&self, path: &Path) -> Arc<Mutex<()>> {
        let mut writers = self.writers.lock();
        if let Some(lock) = writers.get(path).and_then(Weak::upgrade) {
            return lock;
        }
        if writers.len().is_power_of_two() {
            writers.retain(|_, lock| lock.strong_count() > 0);
        }
        let lock = Arc::default();
        writers.insert(path.to_path_buf(), Arc::downgrade(&lock));
        lock
    }
}

impl Disk for EncryptedDisk {
    forward!(inner: create_dir_all, rename, link, remove_file, remove_dir_all);
    forward!(inner: list, exists, sync_dir, free_bytes, device_of);

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        if is_plain(path) {
            return self.inner.open(path, mode);
        }
        let locked = || io::Error::new(ErrorKind::PermissionDenied, "the data key is not known");
        let keys = self.keys.read().clone().ok_or_else(locked)?;
        Ok(Arc::new(EncryptedFile {
            inner: self.inner.open(path, mode)?,
            keys,
            key: OnceLock::new(),
            whole_units: AtomicU64::new(0),
            writing: match mode {
                OpenMode::Read => Arc::default(),
                _ => self.write_lock(path),
            },
        }))
    }

    fn wal_cipher(&self) -> Option<Arc<dyn WalCipher>> {
        let keys = self.keys.read().clone()?;
        Some(keys)
    }
}

/// A data key, and the WAL key that this process has derived from it.
#[derive(Debug)]
struct Keys {
    data_key: Secret,
    /// New for each open. Positions in a WAL are written again after a crash or a full disk, so they cannot be nonces.
    wal_salt: [u8; WAL_SALT_BYTES],
    wal: Cipher,
    /// The nonces continue from one append to the next, so a commit makes no system call for them.
    wal_nonces: Mutex<Nonces>,
    /// The salt and the key of the group that was replayed last. The next group nearly always has the same.
    replayed: Mutex<Option<(Vec<u8>, Arc<Cipher>)>>,
}

impl Keys {
    fn new(data_key: Secret) -> Keys {
        let wal_salt = random();
        Keys {
            wal: data_key.cipher("wal", &wal_salt),
            data_key,
            wal_salt,
            wal_nonces: Mutex::new(Nonces::random()),
            replayed: Mutex::default(),
        }
    }

    fn replay_cipher(&self, salt: &[u8]) -> Arc<Cipher> {
        let mut replayed = self.replayed.lock();
        replayed.take_if(|(known, _)| known != salt);
        let derive = || (salt.to_vec(), Arc::new(self.data_key.cipher("wal", salt)));
        replayed.get_or_insert_with(derive).1.clone()
    }
}

impl WalCipher for Keys {
    fn seal(&self, context: &[u8], group: &[u8]) -> Vec<u8> {
        let mut sealed = Vec::with_capacity(WAL_SALT_BYTES + OVERHEAD_BYTES + group.len());
        sealed.extend_from_slice(&self.wal_salt);
        let mut nonces = self.wal_nonces.lock();
        self.wal.seal_into(&mut nonces, context, group, &mut sealed);
        sealed
    }

    fn open(&self, context: &[u8], mut sealed: Vec<u8>) -> Option<Vec<u8>> {
        let (salt, message) = sealed.split_at_mut_checked(WAL_SALT_BYTES)?;
        Some(self.replay_cipher(salt).open(context, message)?.to_vec())
    }
}

/// A file's header, and the key that derives from it.
#[derive(Debug)]
struct FileKey {
    header: Header,
    cipher: Cipher,
}

#[derive(Debug)]
struct EncryptedFile {
    inner: Arc<dyn DiskFile>,
    keys: Arc<Keys>,
    /// Set by the first write, or once the key has opened a unit: a header that was misread must be read again.
    key: OnceLock<FileKey>,
    /// How many whole units the file was last seen to have. Reading those needs no call for the file's length.
    whole_units: AtomicU64,
    writing: Arc<Mutex<()>>,
}

/// The position of a unit in the stored file.
fn start_of(unit: u64) -> u64 {
    HEADER_BYTES as u64 + unit * STORED_BYTES as u64
}

/// The length of the stored file that has `len` bytes of content.
fn stored_len(len: u64) -> u64 {
    HEADER_BYTES as u64 + len + len.div_ceil(UNIT) * OVERHEAD_BYTES as u64
}

/// The inverse of [`stored_len`]. A truncated unit counts as a shorter one.
fn content_len(stored: u64) -> u64 {
    let units = stored.saturating_sub(HEADER_BYTES as u64);
    let rest = (units % STORED_BYTES as u64).saturating_sub(OVERHEAD_BYTES as u64);
    units / STORED_BYTES as u64 * UNIT + rest
}

/// The part of `bytes` that lies in a unit, as offsets into the unit and into `bytes`.
fn overlap(unit: u64, bytes: &Range<u64>) -> (Range<usize>, Range<usize>) {
    let base = unit * UNIT;
    let start = bytes.start.clamp(base, base + UNIT);
    let end = bytes.end.clamp(start, base + UNIT);
    let from = |origin: u64| (start - origin) as usize..(end - origin) as usize;
    match start < end {
        true => (from(base), from(bytes.start)),
        false => (0..0, 0..0),
    }
}

impl EncryptedFile {
    fn key_of(&self, header: Header) -> FileKey {
        let cipher = self.keys.data_key.cipher("file", &header);
        FileKey { header, cipher }
    }

    fn read_header(&self) -> io::Result<Header> {
        let mut header = [0; HEADER_BYTES];
        self.inner.read_exact_at(&mut header, 0)?;
        Ok(header)
    }

    /// Returns the key, and writes a header unless the file has one. A header of zeros was never synced, and neither
    /// was any unit.
    fn key_for_writing(&self, stored: u64) -> io::Result<&FileKey> {
        if let Some(key) = self.key.get() {
            return Ok(key);
        }
        let mut header = match stored < HEADER_BYTES as u64 {
            true => [0; HEADER_BYTES],
            false => self.read_header()?,
        };
        if header == [0; HEADER_BYTES] {
            header = random();
            header[..MAGIC.len()].copy_from_slice(MAGIC);
            self.inner.write_all_at(&header, 0)?;
        }
        Ok(self.key.get_or_init(|| self.key_of(header)))
    }

    /// Decrypts the units that lie in `content` bytes of the file, and copies their part of `wanted` into `out`.
    fn read_units(
        &self,
        content: Range<u64>,
        wanted: &Range<u64>,
        out: &mut [u8],
    ) -> io::Result<()> {
        let first = content.start / UNIT;
        // The header is read with the first unit, and fails it if it has changed. A scrub thus finds a corrupt header
        // while the key is still in memory.
        let from = if first == 0 { 0 } else { start_of(first) };
        let mut stored = vec![0; (stored_len(content.end) - from) as usize];
        self.inner.read_exact_at(&mut stored, from)?;
        let (header, units) = stored.split_at_mut((start_of(first) - from) as usize);
        let header = Header::try_from(&*header).ok();
        let mut unproven = None;
        let key = match self.key.get() {
            Some(key) => key,
            None => &*unproven.insert(self.key_of(header.map_or_else(|| self.read_header(), Ok)?)),
        };
        let mut is_proven = false;
        for (unit, sealed) in (first..).zip(units.chunks_mut(STORED_BYTES)) {
            let (source, target) = overlap(unit, wanted);
            let opened = key.cipher.open(&unit.to_le_bytes(), sealed);
            is_proven |= opened.is_some();
            match opened.filter(|_| unit > 0 || header == Some(key.header)) {
                Some(plain) => out[target].copy_from_slice(&plain[source]),
                None => fill_random(&mut out[target]),
            }
        }
        if let Some(key) = unproven.filter(|_| is_proven) {
            self.key.get_or_init(|| key);
        }
        Ok(())
    }

    /// Seals `units` again for a file whose length changes from `old_len` to `new_len`, with `bytes` at `offset`.
    fn rewrite(
        &self,
        key: &FileKey,
        units: Range<u64>,
        (old_len, new_len): (u64, u64),
        (bytes, offset): (&[u8], u64),
    ) -> io::Result<()> {
        let from = start_of(units.start);
        let old_end = stored_len(old_len).min(start_of(units.end));
        let mut old = vec![0; old_end.saturating_sub(from) as usize];
        if !old.is_empty() {
            self.inner.read_exact_at(&mut old, from)?;
        }
        let (mut old_units, mut nonces) = (old.chunks(STORED_BYTES), Nonces::random());
        let mut sealed = Vec::with_capacity((start_of(units.end) - from) as usize);
        let written = offset..offset + bytes.len() as u64;
        for unit in units {
            let (context, len) = (unit.to_le_bytes(), UNIT.min(new_len - unit * UNIT) as usize);
            let (target, source) = overlap(unit, &written);
            let old_unit = old_units.next().unwrap_or_default();
            if old_unit.is_empty() && target.len() == len {
                (key.cipher).seal_into(&mut nonces, &context, &bytes[source], &mut sealed);
                continue;
            }
            let mut opened = old_unit.to_vec();
            let before = key.cipher.open(&context, &mut opened);
            let mut plain = before.unwrap_or_default().to_vec();
            plain.resize(len, 0);
            plain[target].copy_from_slice(&bytes[source]);
            // A repeated write stores the same bytes again, so neither a crash nor a concurrent read sees it torn.
            match before == Some(&plain[..]) {
                true => sealed.extend_from_slice(old_unit),
                false => (key.cipher).seal_into(&mut nonces, &context, &plain, &mut sealed),
            }
        }
        self.inner.write_all_at(&sealed, from)
    }

    /// Seals the unit that is cut short by the smaller of the two lengths again, if there is one.
    fn resize_unit(&self, key: &FileKey, old_len: u64, new_len: u64) -> io::Result<()> {
        let end = old_len.min(new_len);
        let units = end / UNIT..end.div_ceil(UNIT);
        match units.is_empty() {
            true => Ok(()),
            false => self.rewrite(key, units, (old_len, new_len), (&[], 0)),
        }
    }
}

impl DiskFile for EncryptedFile {
    forward!(inner: sync_data, write_back, is_linked);

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        if buf.is_empty() {
            return Ok(());
        }
        let wanted = offset..offset.saturating_add(buf.len() as u64);
        let mut len = self.whole_units.load(Ordering::Relaxed) * UNIT;
        if wanted.end > len {
            len = self.len()?;
        }
        if wanted.end > len {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        let end = len.min(wanted.end.next_multiple_of(UNIT));
        let piece = UNITS_PER_READ * UNIT;
        let mut starts = (offset / UNIT * UNIT..end).step_by(piece as usize);
        starts.try_for_each(|start| self.read_units(start..end.min(start + piece), &wanted, buf))
    }

    fn write_all_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        if buf.is_empty() {
            return Ok(());
        }
        let _writing = self.writing.lock();
        let (stored, end) = (self.inner.len()?, offset + buf.len() as u64);
        let (key, old_len) = (self.key_for_writing(stored)?, content_len(stored));
        let (units, new_len) = (offset / UNIT..end.div_ceil(UNIT), old_len.max(end));
        if units.start > old_len / UNIT {
            self.resize_unit(key, old_len, new_len)?;
        }
        self.rewrite(key, units, (old_len, new_len), (buf, offset))
    }

    fn len(&self) -> io::Result<u64> {
        let len = content_len(self.inner.len()?);
        self.whole_units.store(len / UNIT, Ordering::Relaxed);
        Ok(len)
    }

    /// Whole units that this adds are holes, which read as corrupt until they are written.
    fn set_len(&self, len: u64) -> io::Result<()> {
        let _writing = self.writing.lock();
        let stored = self.inner.len()?;
        let (key, old_len) = (self.key_for_writing(stored)?, content_len(stored));
        if len != old_len {
            self.resize_unit(key, old_len, len)?;
        }
        self.whole_units.store(0, Ordering::Relaxed);
        self.inner.set_len(stored_len(len))
    }

    fn evict(&self, bytes: Range<u64>) {
        // Keep the units at both ends, which may be sealed again.
        let units = bytes.start.div_ceil(UNIT)..bytes.end / UNIT;
        self.inner.evict(start_of(units.start)..start_of(units.end));
    }

    fn prefetch(&self, bytes: Range<u64>) {
        let units = bytes.start / UNIT..bytes.end.div_ceil(UNIT);
        (self.inner).prefetch(start_of(units.start)..start_of(units.end));
    }
}

#[cfg(test)]
mod tests {
    use aurora_store::MemDisk;

    use super::*;

    const PATH: &str = "/layer";

    fn disks() -> (Arc<dyn Disk>, EncryptedDisk) {
        let stored: Arc<dyn Disk> = Arc::new(MemDisk::new());
        stored.create_dir_all(Path::new("/")).unwrap();
        let disk = EncryptedDisk::over(stored.clone());
        disk.set_key(&ClusterKey(Some(Secret([7; 32]))));
        (stored, disk)
    }

    fn read(disk: &dyn Disk) -> Vec<u8> {
        aurora_store::atomic_file::read(disk, Path::new(PATH), u64::MAX).unwrap()
    }

    #[test]
    fn pieces_can_be_written_in_any_order() {
        let content: Vec<u8> = (0..300_001_u32).map(|n| (n % 251) as u8).collect();
        let pieces = [64..5000, 9000..290_000, 5000..9000, 290_000..300_001, 0..64];
        let (_, disk) = disks();
        let file = disk.open(Path::new(PATH), OpenMode::Create).unwrap();
        for piece in pieces {
            let offset = piece.start as u64;
            file.write_all_at(&content[piece], offset).unwrap();
        }
        assert!(read(&disk) == content);
        file.set_len(4097).unwrap();
        assert!(read(&disk) == content[..4097]);
        assert!(file.read_exact_at(&mut [0; 2], 4096).is_err());
    }

    #[test]
    fn a_repeated_write_changes_no_stored_byte_and_another_write_changes_the_nonce() {
        let (stored, disk) = disks();
        let file = disk.open(Path::new(PATH), OpenMode::Create).unwrap();
        file.write_all_at(&[1; 5000], 0).unwrap();
        let before = read(&*stored);
        file.write_all_at(&[1; 5000], 0).unwrap();
        assert!(read(&*stored) == before);
        file.write_all_at(&[2], 0).unwrap();
        let nonce = HEADER_BYTES..HEADER_BYTES + 12;
        assert_ne!(read(&*stored)[nonce.clone()], before[nonce]);
    }

    #[test]
    fn a_unit_is_valid_only_in_its_place() {
        let (stored, disk) = disks();
        let file = disk.open(Path::new(PATH), OpenMode::Create).unwrap();
        file.write_all_at(&[1; 3 * UNIT_BYTES], 0).unwrap();
        let first = &read(&*stored)[HEADER_BYTES..][..STORED_BYTES];
        let raw = stored.open(Path::new(PATH), OpenMode::ReadWrite).unwrap();
        raw.write_all_at(first, start_of(1)).unwrap();
        let content = read(&disk);
        let is_intact = content.chunks(UNIT_BYTES).map(|it| it == [1; UNIT_BYTES]);
        assert_eq!(is_intact.collect::<Vec<_>>(), [true, false, true]);
    }
}
