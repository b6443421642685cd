//! Inverted indexes, which have an entry for each key of each row.
//!
//! ```text
//!   table    id | tags                index    key | id
//!             1 | {a, b}                       0 a |  1
//!             2 | {b}                          0 b |  1
//!                                              0 b |  2
//! ```
//! Each part of the index is an expression that returns a key list ([`pack_keys`]). The engine does not know what the keys
//! mean. All parts share one tree, so a stored key begins with the number of its part. The entries of one key, its
//! posting list, are in primary key order.

use std::ops::Bound;

use aurora_page::{DataType, KeyBuf, ValueRef, encode_part};

use crate::schema::index::Entry;

/// The most parts of an inverted index.
pub(crate) const PARTS_MAX: usize = 32;

/// The bytes that end a variable-length value in an encoded key.
const TERMINATOR_BYTES: usize = 2;

/// Encodes a key list: each key follows its length as a little-endian `u16`. The keys must be distinct and ascending.
pub fn pack_keys<'k>(keys: impl Iterator<Item = &'k [u8]>) -> Vec<u8> {
    let mut list = Vec::with_capacity(32 * keys.size_hint().0);
    keys.for_each(|key| push_key(&mut list, key));
    list
}

#[inline]
pub(crate) fn push_key(list: &mut Vec<u8>, key: &[u8]) {
    list.extend_from_slice(&(key.len() as u16).to_le_bytes());
    list.extend_from_slice(key);
}

pub(crate) fn unpack_keys(mut list: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = list.split_first_chunk()?;
        let (key, rest) = rest.split_at_checked(u16::from_le_bytes(*length).into())?;
        list = rest;
        Some(key)
    })
}

/// The first 16 bytes of a key, padded with zeros. A key with a smaller head is smaller.
#[inline]
pub(crate) fn key_head(key: &[u8]) -> u128 {
    let mut first = [0; 16];
    let length = key.len().min(first.len());
    first[..length].copy_from_slice(&key[..length]);
    u128::from_be_bytes(first)
}

/// The bytes with which all entries of a stored key begin.
pub(crate) fn entry_prefix(stored: &[u8]) -> KeyBuf {
    let mut prefix = KeyBuf::new();
    encode_part(
        &mut prefix,
        DataType::Bytes,
        ValueRef::Bytes(stored),
        false,
        false,
    );
    prefix
}

/// The bytes with which all entries of one key of a part begin.
pub(crate) fn key_prefix(part: u8, key: &[u8]) -> KeyBuf {
    entry_prefix(&[&[part], key].concat())
}

/// The same for all keys that begin with `start`.
pub(crate) fn open_prefix(part: u8, start: &[u8]) -> KeyBuf {
    let mut prefix = key_prefix(part, start);
    prefix.truncate(prefix.len() - TERMINATOR_BYTES);
    prefix
}

/// Converts a bound on the keys of a part to a bound on entries.
pub(crate) fn entry_bound(part: u8, bound: Bound<&[u8]>) -> Bound<KeyBuf> {
    match bound {
        Bound::Unbounded => Bound::Included(open_prefix(part, &[])),
        bound => bound.map(|key| key_prefix(part, key)),
    }
}

/// Removes the entries that two sorted lists share. Of a row's old and new entries, that leaves those to remove and to
/// add.
pub(crate) fn remove_common(old: &mut Vec<Entry>, new: &mut Vec<Entry>) {
    if old.is_empty() || new.is_empty() {
        return;
    }
    let mut rest = std::mem::take(old).into_iter().peekable();
    new.retain(|entry| {
        old.extend(std::iter::from_fn(|| {
            rest.next_if(|other| other.key < entry.key)
        }));
        rest.next_if(|other| other.key == entry.key).is_none()
    });
    old.extend(rest);
}
