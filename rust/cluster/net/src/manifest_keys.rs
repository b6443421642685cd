//! The manifest's bytes in etcd. A large manifest is split into immutable parts, so that every request stays small.
//!
//! ```text
//!   manifest                  header | part count u32 | SHA-256 of each part | front | tail       (the index)
//!   manifest-parts/<SHA-256>  64 KiB
//! ```
//!
//! The manifest is the front, the parts and the tail, in that order. The front has the fields that every edit changes.
//! The current timeline follows them, and grows at its end, so the parts with its old intervals stay the same.
//!
//! Parts are written first, and the swap of the index commits them [4]. Two rules make their deletion safe:
//!
//! - A part is deleted only if an index omits it, and only at a revision below that index's.
//! - A writer writes each part that the index it replaces omits, even one that exists. That raises the part's revision,
//!   so a delayed deletion fails.

use aurora_etcd::{Entry, Etcd, NetError, Refusal};
use aurora_proto::{Manifest, ManifestError};
use ring::digest::{SHA256, SHA256_OUTPUT_LEN, digest};

const MANIFEST_KEY: &str = "manifest";
const PARTS_KEY: &str = "manifest-parts/";
/// Stands in place of the feature level, so that a release which cannot join parts refuses the index as too new.
const INDEX_FORMAT: u32 = 1000;
/// A manifest up to this size is stored whole if etcd accepts it, so that older releases can read it.
const WHOLE_BYTES_MAX: usize = 1 << 20;
const FRONT_BYTES: usize = 128;
const PART_BYTES: usize = 64 << 10;
/// More than a part, and more than the index of the largest manifest that a node accepts.
const SPLIT_REQUEST_BYTES: usize = 100 << 10;

type Hash = [u8; SHA256_OUTPUT_LEN];

fn hash_of(part: &[u8]) -> Hash {
    let mut hash = Hash::default();
    hash.copy_from_slice(digest(&SHA256, part).as_ref());
    hash
}

fn key_of(hash: &Hash) -> String {
    PARTS_KEY.to_owned() + &hash.map(|byte| format!("{byte:02x}")).concat()
}

/// The value of the manifest's key. A whole manifest has only a front.
#[derive(Default)]
struct Index<'a> {
    front: &'a [u8],
    parts: &'a [Hash],
    tail: &'a [u8],
}

impl<'a> Index<'a> {
    /// A corrupt index reads as an empty one.
    fn decode(value: &'a [u8]) -> Index<'a> {
        match Manifest::unframe(value, INDEX_FORMAT - 1) {
            Err(ManifestError::NewerFormat {
                got: INDEX_FORMAT, ..
            }) => {
                let body = Manifest::unframe(value, INDEX_FORMAT).ok();
                body.and_then(Index::from_body).unwrap_or_default()
            }
            _ => Index {
                front: value,
                ..Index::default()
            },
        }
    }

    fn from_body(body: &'a [u8]) -> Option<Index<'a>> {
        let (count, rest) = body.split_first_chunk::<4>()?;
        let bytes = (u32::from_le_bytes(*count) as usize).checked_mul(SHA256_OUTPUT_LEN)?;
        let (hashes, rest) = rest.split_at_checked(bytes)?;
        let (front, tail) = rest.split_at_checked(FRONT_BYTES)?;
        let parts = hashes.as_chunks().0;
        Some(Index { front, parts, tail })
    }

    fn encode(&self) -> Vec<u8> {
        let count = (self.parts.len() as u32).to_le_bytes();
        let body = [&count[..], self.parts.as_flattened(), self.front, self.tail];
        Manifest::frame(INDEX_FORMAT, &body.concat())
    }
}

/// The keys that hold a cluster's manifest, used like a single key.
pub struct ManifestKeys<'a>(pub &'a Etcd);

impl ManifestKeys<'_> {
    /// The manifest's bytes and revision. The bytes end before a missing or corrupt part. They then fail to decode, and
    /// can be replaced, like any corrupt manifest.
    pub fn get(&self) -> Result<Option<Entry>, NetError> {
        while let Some(entry) = self.0.get(MANIFEST_KEY)? {
            let mut value = Vec::new();
            let is_complete = self.join(&Index::decode(&entry.value), &mut value)?;
            // A writer may have replaced the index and deleted its parts meanwhile.
            if is_complete || self.0.revision(MANIFEST_KEY)? == Some(entry.revision) {
                return Ok(Some(Entry { value, ..entry }));
            }
        }
        Ok(None)
    }

    /// Appends the manifest to `out`. Returns false at a missing or corrupt part.
    fn join(&self, index: &Index<'_>, out: &mut Vec<u8>) -> Result<bool, NetError> {
        out.extend_from_slice(index.front);
        for hash in index.parts {
            match self.0.get(&key_of(hash))? {
                Some(part) if hash_of(&part.value) == *hash => out.extend_from_slice(&part.value),
                _ => return Ok(false),
            }
        }
        out.extend_from_slice(index.tail);
        Ok(true)
    }

    /// The revisions of all keys, which change whenever the result of [`ManifestKeys::get`] does.
    pub fn revisions(&self) -> Result<Vec<i64>, NetError> {
        let keys = self.0.list_keys(MANIFEST_KEY)?;
        Ok(keys.iter().map(|it| it.revision).collect())
    }

    /// Replaces the manifest, with the contract of [`Etcd::swap`].
    pub fn swap(&self, revision: i64, value: &[u8]) -> Result<Option<i64>, NetError> {
        if value.len() <= WHOLE_BYTES_MAX {
            match self.0.swap(MANIFEST_KEY, revision, value, 0) {
                Err(NetError::Refused {
                    refusal: Refusal::TooLarge,
                    ..
                }) if value.len() >= FRONT_BYTES + PART_BYTES => {}
                swapped => return swapped,
            }
        }
        let replaced = self.0.get(MANIFEST_KEY)?;
        if replaced.as_ref().map_or(0, |it| it.revision) != revision {
            return Ok(None);
        }
        let replaced = replaced.map(|it| it.value).unwrap_or_default();
        let in_use = Index::decode(&replaced).parts;
        let (front, rest) = value.split_at(FRONT_BYTES);
        let (parts, tail) = rest.as_chunks::<PART_BYTES>();
        let hashes = parts.iter().map(|part| self.put_part(part, in_use));
        let hashes = hashes.collect::<Result<Vec<Hash>, NetError>>()?;
        let index = Index {
            front,
            parts: &hashes,
            tail,
        };
        self.0.swap(MANIFEST_KEY, revision, &index.encode(), 0)
    }

    /// Writes a part, unless it is in use and intact.
    fn put_part(&self, part: &[u8], in_use: &[Hash]) -> Result<Hash, NetError> {
        let hash = hash_of(part);
        let (key, mut is_protected) = (key_of(&hash), in_use.contains(&hash));
        loop {
            let revision = match self.0.get(&key)? {
                Some(found) if is_protected && found.value == part => return Ok(hash),
                found => found.map_or(0, |it| it.revision),
            };
            if self.0.swap(&key, revision, part, 0)?.is_some() {
                return Ok(hash);
            }
            // The key has changed since the read, so if it exists, it has a new revision.
            is_protected = true;
        }
    }

    /// Fails as a swap to a manifest of this size would, and changes nothing.
    pub fn check_write(&self, bytes: usize) -> Result<(), NetError> {
        self.0
            .check_write(MANIFEST_KEY, bytes.min(SPLIT_REQUEST_BYTES))
    }

    /// Deletes the parts that the manifest does not use, if it still has this revision.
    pub fn collect_garbage(&self, revision: i64) -> Result<(), NetError> {
        let mut parts = self.0.list_keys(PARTS_KEY)?;
        if parts.is_empty() {
            return Ok(());
        }
        let Some(entry) = self
            .0
            .get(MANIFEST_KEY)?
            .filter(|it| it.revision == revision)
        else {
            return Ok(());
        };
        let in_use: Vec<String> = Index::decode(&entry.value)
            .parts
            .iter()
            .map(key_of)
            .collect();
        parts.retain(|it| it.revision < revision && !in_use.contains(&it.key));
        self.remove_parts(&parts)
    }

    /// Deletes the manifest with all parts, if it has this revision.
    pub fn remove(&self, revision: i64) -> Result<(), NetError> {
        // List them first, to spare the parts of a new cluster with the same name.
        let parts = self.0.list_keys(PARTS_KEY)?;
        if self.0.remove(MANIFEST_KEY, revision)? || self.0.revision(MANIFEST_KEY)?.is_none() {
            self.remove_parts(&parts)?;
        }
        Ok(())
    }

    fn remove_parts(&self, parts: &[Entry]) -> Result<(), NetError> {
        parts
            .iter()
            .try_for_each(|it| self.0.remove(&it.key, it.revision).map(drop))
    }
}
