//! The encoded lists inside an op: the rows of a leaf, or the separator keys of an inner page. A list is validated once
//! when it is parsed, and then iterated without copying.

use aurora_page::PageId;

use crate::RedoError;
use crate::varint::{Reader, put_u64};

/// A list of encoded rows or other byte strings, each prefixed with its length.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RowsRef<'a> {
    bytes: &'a [u8],
}

impl<'a> RowsRef<'a> {
    /// Encodes a list of rows for [`RowsRef::parse`].
    pub fn encode<R: AsRef<[u8]>>(rows: impl IntoIterator<Item = R>) -> Vec<u8> {
        let mut out = Vec::new();
        rows.into_iter()
            .for_each(|row| RowsRef::push(&mut out, row.as_ref()));
        out
    }

    /// Appends a row to an encoded list.
    pub fn push(list: &mut Vec<u8>, row: &[u8]) {
        put_u64(list, row.len() as u64);
        list.extend_from_slice(row);
    }

    /// Validates that all of `bytes` is a well-formed list.
    pub fn parse(bytes: &'a [u8]) -> Result<Self, RedoError> {
        let mut reader = Reader::new("row list", bytes);
        while reader.remaining() > 0 {
            next_slice(&mut reader)?;
        }
        Ok(RowsRef { bytes })
    }

    /// The encoded list.
    pub fn bytes(&self) -> &'a [u8] {
        self.bytes
    }

    /// The rows, in order.
    pub fn iter(&self) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        let mut reader = Reader::new("row list", self.bytes);
        std::iter::from_fn(move || next_slice(&mut reader).ok())
    }
}

/// Separators of an inner page, each with the child to its right.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EntriesRef<'a> {
    bytes: &'a [u8],
}

impl<'a> EntriesRef<'a> {
    /// Encodes a list of separators for [`EntriesRef::parse`].
    pub fn encode<K: AsRef<[u8]>>(entries: impl IntoIterator<Item = (K, PageId)>) -> Vec<u8> {
        let mut out = Vec::new();
        for (key, child) in entries {
            put_u64(&mut out, key.as_ref().len() as u64);
            out.extend_from_slice(key.as_ref());
            put_u64(&mut out, child.0);
        }
        out
    }

    /// Validates that all of `bytes` is a well-formed list.
    pub fn parse(bytes: &'a [u8]) -> Result<Self, RedoError> {
        let mut reader = Reader::new("separator list", bytes);
        while reader.remaining() > 0 {
            next_entry(&mut reader)?;
        }
        Ok(EntriesRef { bytes })
    }

    /// The encoded list.
    pub fn bytes(&self) -> &'a [u8] {
        self.bytes
    }

    /// The separators, in order.
    pub fn iter(&self) -> impl Iterator<Item = (&'a [u8], PageId)> + use<'a> {
        let mut reader = Reader::new("separator list", self.bytes);
        std::iter::from_fn(move || next_entry(&mut reader).ok())
    }
}

fn next_slice<'a>(reader: &mut Reader<'a>) -> Result<&'a [u8], RedoError> {
    let len = reader.length()?;
    reader.bytes(len)
}

fn next_entry<'a>(reader: &mut Reader<'a>) -> Result<(&'a [u8], PageId), RedoError> {
    let key = next_slice(reader)?;
    Ok((key, PageId(reader.u64()?)))
}
