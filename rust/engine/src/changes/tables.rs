//! The tables that store the change log. Each entry or attachment is split into chunks that fit in a leaf, keyed by
//! (id, chunk index).
//!
//! An entry's id is its log position. An attachment's id is the timestamp of the MTR that began it, and its chunk 0
//! holds the position of the last entry that may reference it. The commit writes chunk 0, so an attachment without one
//! is unfinished or abandoned.

use aurora_page::{
    DataType, KeyBuf, LeafRef, Schema, SchemaError, Value, ValueRef, encode_row_from, row_heap_max,
};

use crate::error::{Attempt, EngineError};
use crate::schema::definition::Subject;
use crate::schema::table::Table;
use crate::storage::btree::{Pages, descend_at_or_above, descend_below, descend_to};
use crate::storage::edit::Edit;

/// The table that holds one entry per commit.
pub const LOG_ENTRIES: &str = "aurora.internal.log.entries";
/// The table that holds the definitions that entries refer to, and the rows of bulk loads.
pub const LOG_ATTACHMENTS: &str = "aurora.internal.log.attachments";
/// The annotation of [`LOG_ENTRIES`] that has the retention in microseconds.
pub const RETENTION: &str = "retention";
/// The annotation of [`LOG_ENTRIES`] that has the time at which the log was switched on, in microseconds.
pub const STARTED: &str = "started";
/// The annotation of [`crate::LOG_STATE`] that makes the cluster read-only. Its text is the reason shown in the error
/// for a rejected write.
pub const READ_ONLY: &str = "read only";

/// The schema of [`LOG_ENTRIES`] and of [`LOG_ATTACHMENTS`].
pub fn chunk_schema() -> Result<Schema, SchemaError> {
    let columns = [
        ("id", DataType::Int64),
        ("chunk", DataType::Int64),
        ("bytes", DataType::Bytes),
    ];
    Schema::not_null(&columns, 2)
}

/// Reads a numeric annotation of the entries table: [`RETENTION`] or [`STARTED`].
pub(crate) fn setting(entries: &Table, label: &str) -> Option<i64> {
    let text = entries.definition.annotation(Subject::Table, label)?;
    text.parse().ok()
}

/// A row of [`LOG_ENTRIES`] or [`LOG_ATTACHMENTS`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Chunk {
    /// The id of the entry or attachment that the chunk belongs to.
    pub id: i64,
    /// The chunk's index within that entry or attachment, from 0.
    pub number: i64,
    /// The chunk's payload.
    pub bytes: Vec<u8>,
}

impl Chunk {
    fn of(leaf: &LeafRef<'_>, rank: usize, pages: &impl Pages, table: &Table) -> Attempt<Chunk> {
        match [0, 1, 2].map(|column| leaf.value_at(rank, column)) {
            [
                ValueRef::Int(id),
                ValueRef::Int(number),
                ValueRef::Bytes(bytes),
            ] => Ok(Chunk {
                id,
                number,
                bytes: bytes.to_vec(),
            }),
            _ => {
                let fault = "a row of the change log has other columns than a chunk";
                Err(EngineError::inconsistent(table.root, pages.at(), fault))
            }
        }
    }
}

pub(crate) fn key_of(table: &Table, id: i64, number: i64) -> Attempt<KeyBuf> {
    Ok(table.key(&[Value::Int(id), Value::Int(number)])?)
}

/// The first chunk at or after a key.
pub(crate) fn first_from(
    pages: &impl Pages,
    table: &Table,
    (id, number): (i64, i64),
) -> Attempt<Option<Chunk>> {
    let found = descend_at_or_above(pages, table, &key_of(table, id, number)?)?;
    let chunk = found.map(|(page, rank)| Chunk::of(&LeafRef::new(&page)?, rank, pages, table));
    chunk.transpose()
}

/// Returns the highest entry or attachment id in `table`; 0 if the table is empty.
pub(crate) fn last_id(pages: &impl Pages, table: &Table) -> Attempt<i64> {
    match descend_below(pages, table, &key_of(table, i64::MAX, 0)?)? {
        Some((page, rank)) => Ok(Chunk::of(&LeafRef::new(&page)?, rank, pages, table)?.id),
        None => Ok(0),
    }
}

/// Visits the chunks from a key on, until `visit` returns false.
pub(crate) fn visit_from(
    pages: &impl Pages,
    table: &Table,
    (id, number): (i64, i64),
    mut visit: impl FnMut(Chunk) -> bool,
) -> Attempt<()> {
    let mut from = Some(key_of(table, id, number)?);
    while let Some(key) = from {
        let (page, fences) = descend_to(pages, table, &key)?;
        let leaf = LeafRef::new(&page)?;
        for rank in leaf.lower_bound(&key)..leaf.len() {
            if !visit(Chunk::of(&leaf, rank, pages, table)?) {
                return Ok(());
            }
        }
        from = fences.upper;
    }
    Ok(())
}

impl Edit<'_> {
    /// Splits `bytes` into chunks and stores them under `id`, starting at index `first`. Returns the next unused index.
    pub fn put_chunks(
        &mut self,
        table: &Table,
        (id, first): (i64, i64),
        bytes: &[u8],
    ) -> Attempt<i64> {
        let mut number = first;
        for piece in bytes.chunks(row_heap_max(self.geometry.page_bytes)) {
            let values = [
                ValueRef::Int(id),
                ValueRef::Int(number),
                ValueRef::Bytes(piece),
            ];
            let row = encode_row_from(&table.schema, values);
            self.insert_row(table, &key_of(table, id, number)?, &row)?;
            self.count(table.id, 1);
            number += 1;
        }
        Ok(number)
    }
}
