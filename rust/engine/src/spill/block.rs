//! A block of records, with a directory for binary search.
//!
//! ```text
//!   block     record ... | offset u32 of each record | offset u32 of the directory
//!   record    key length u16 | filtered length u16 | key | value
//! ```
//!
//! Only the process that wrote a block reads it, and the file verifies its checksum. So the offsets are trusted.

const OFFSET_BYTES: usize = size_of::<u32>();
const HEADER_BYTES: usize = 2 * size_of::<u16>();

#[derive(Clone, Copy)]
pub(super) struct Record<'b> {
    pub key: &'b [u8],
    /// The length of the key prefix that goes into the Bloom filter. Zero if the run needs no filter.
    pub filtered_len: usize,
    pub value: &'b [u8],
}

#[derive(Default)]
pub(super) struct BlockBuilder {
    bytes: Vec<u8>,
    offsets: Vec<u32>,
}

impl BlockBuilder {
    pub fn push(&mut self, record: Record<'_>) {
        debug_assert!(record.key.len() <= usize::from(u16::MAX));
        self.offsets.push(self.bytes.len() as u32);
        for len in [record.key.len(), record.filtered_len] {
            self.bytes.extend_from_slice(&(len as u16).to_le_bytes());
        }
        self.bytes.extend_from_slice(record.key);
        self.bytes.extend_from_slice(record.value);
    }

    pub fn bytes(&self) -> usize {
        self.bytes.len() + self.offsets.len() * OFFSET_BYTES
    }

    /// Returns the block, and leaves the builder empty.
    pub fn finish(&mut self) -> Block {
        let mut bytes = Vec::with_capacity(self.bytes() + OFFSET_BYTES);
        self.offsets.push(self.bytes.len() as u32);
        bytes.append(&mut self.bytes);
        bytes.extend(self.offsets.drain(..).flat_map(u32::to_le_bytes));
        Block::new(bytes)
    }
}

pub(super) struct Block {
    pub bytes: Vec<u8>,
    directory: usize,
}

#[inline]
fn offset_at(bytes: &[u8], at: usize) -> usize {
    let bytes = &bytes[at..at + OFFSET_BYTES];
    u32::from_le_bytes([bytes[0], bytes[1], bytes[2], bytes[3]]) as usize
}

impl Block {
    pub fn new(bytes: Vec<u8>) -> Block {
        let directory = offset_at(&bytes, bytes.len() - OFFSET_BYTES);
        Block { bytes, directory }
    }

    /// The number of records, which is at least one.
    #[inline]
    pub fn count(&self) -> usize {
        (self.bytes.len() - self.directory) / OFFSET_BYTES - 1
    }

    #[inline]
    pub fn record(&self, index: usize) -> Record<'_> {
        let offset = |index: usize| offset_at(&self.bytes, self.directory + index * OFFSET_BYTES);
        let (header, rest) = self.bytes[offset(index)..offset(index + 1)].split_at(HEADER_BYTES);
        let (key, value) = rest.split_at(u16::from_le_bytes([header[0], header[1]]).into());
        Record {
            key,
            filtered_len: u16::from_le_bytes([header[2], header[3]]).into(),
            value,
        }
    }

    pub fn last_key(&self) -> &[u8] {
        self.record(self.count() - 1).key
    }

    /// The index of the first record whose key is at least `key`.
    pub fn lower_bound(&self, key: &[u8]) -> usize {
        let (mut low, mut high) = (0, self.count());
        while low < high {
            let middle = low.midpoint(high);
            match self.record(middle).key < key {
                true => low = middle + 1,
                false => high = middle,
            }
        }
        low
    }
}
