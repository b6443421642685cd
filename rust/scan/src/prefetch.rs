//! Asks the processor for what will be read next: leaves lie anywhere in memory, so it cannot guess.
//!
//! A leaf's columns are reached in three steps, each of which waits for memory: the leaf, the heads of its columns, their
//! values. So a scan asks for the first of them some leaves ahead, for the last one leaf ahead.

use aurora_page::{SealedData, SealedRef, prefetch};

use crate::fold::Job;

/// Bytes that the processor fetches at once.
const LINE_BYTES: usize = 64;

/// Most lines of one column that are asked for: then the processor has seen where it goes.
const LINES_MAX: usize = 12;

/// Asks for the memory of a value, without what it points to.
#[inline]
pub fn prefetch_value<T>(value: &T) {
    let start = std::ptr::from_ref(value).cast::<u8>();
    (0..size_of::<T>() + LINE_BYTES)
        .step_by(LINE_BYTES)
        .for_each(|at| prefetch(start.wrapping_add(at)));
}

pub(crate) fn prefetch_all(bytes: &[u8]) {
    bytes
        .chunks(LINE_BYTES)
        .for_each(|line| prefetch(line.as_ptr()));
}

fn prefetch_bytes(bytes: &[u8]) {
    prefetch_all(&bytes[..bytes.len().min(LINES_MAX * LINE_BYTES)]);
}

impl Job {
    /// Asks for the heads of the columns that the plan reads.
    pub fn prefetch_heads(&self, leaf: &SealedRef<'_>) {
        for column in &self.plan().columns {
            let head = leaf.column_head(*column);
            prefetch(head.as_ptr());
            if let Some(last) = head.last() {
                prefetch(last);
            }
        }
    }

    /// Asks for the values of the columns that the plan reads, whose heads should be there already.
    pub fn prefetch_columns(&self, leaf: &SealedRef<'_>) {
        for column in self.plan().columns.iter().copied() {
            if column >= leaf.column_count() {
                continue;
            }
            match leaf.column(column).data {
                SealedData::Packed { offsets, .. } => prefetch_bytes(offsets.bytes()),
                SealedData::Dictionary { codes, values, .. } => {
                    prefetch_bytes(codes.bytes());
                    prefetch_bytes(values.bytes());
                }
                SealedData::Var { offsets, .. } => prefetch_bytes(offsets.bytes()),
                SealedData::VarDictionary {
                    codes,
                    offsets,
                    bytes,
                    ..
                } => {
                    prefetch_bytes(codes.bytes());
                    prefetch_bytes(offsets.bytes());
                    prefetch_bytes(bytes);
                }
            }
        }
    }
}
