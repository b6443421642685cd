//! Prefetches the columns of the leaves that a scan will read next.
//!
//! Reading a column takes three dependent memory accesses: the leaf, the column's header, and its values. A scan
//! therefore prefetches in stages: a leaf itself while it is still several leaves away, and its values when it is next.

use aurora_page::{SealedData, SealedRef, prefetch};

use crate::cpu::prefetch::{LINE_BYTES, prefetch_all};
use crate::execute::job::Job;

/// The maximum number of cache lines prefetched per buffer. The hardware prefetcher takes over from there.
const LINES_MAX: usize = 12;

fn prefetch_bytes(bytes: &[u8]) {
    prefetch_all(&bytes[..bytes.len().min(LINES_MAX * LINE_BYTES)]);
}

impl Job {
    /// Prefetches the headers of the columns that the plan reads.
    pub fn prefetch_heads(&self, leaf: &SealedRef<'_>) {
        for column in &self.plan().columns {
            let head = leaf.column_entry_bytes(*column);
            prefetch(head.as_ptr());
            if let Some(last) = head.last() {
                prefetch(last);
            }
        }
    }

    /// Prefetches the values of the columns that the plan reads. Their headers should have been prefetched earlier.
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
