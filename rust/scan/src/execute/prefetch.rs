//! Prefetches the columns of the leaves that a scan will read next.
//!
//! A leaf's columns are reached in three steps, each of which waits for memory: the leaf, the heads of its columns, their
//! values. So a scan asks for the first of them some leaves ahead, for the last one leaf ahead.

use aurora_page::{SealedData, SealedRef, prefetch};

use crate::cpu::prefetch::{LINE_BYTES, prefetch_all};
use crate::execute::fold::Job;

/// Most lines of one column that are asked for: then the processor has seen where it goes.
const LINES_MAX: usize = 12;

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
