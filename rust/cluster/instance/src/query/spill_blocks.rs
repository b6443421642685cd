//! Holds the blocks of spilled groups: in memory while there is room, and otherwise in a temporary file.
//!
//! Encoded groups are much smaller than their hash tables, so many spills need no file at all.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use aurora_os::error::Result;
use aurora_os::io::temp_file::{TempBlock, TempFile, TempLocation};
use parking_lot::Mutex;

/// Stores blocks for several threads.
pub(super) struct BlockStore {
    location: TempLocation,
    /// The bytes that blocks may still take in memory.
    room: Arc<AtomicUsize>,
    file: Mutex<Option<Arc<TempFile>>>,
}

/// A stored block. A file is closed with its last block.
pub(super) enum Block {
    /// The bytes, and the room to which they are returned.
    Kept(Box<[u8]>, Arc<AtomicUsize>),
    Written(TempBlock, Arc<TempFile>),
}

impl BlockStore {
    pub(super) fn new(location: TempLocation, memory_bytes: usize) -> BlockStore {
        BlockStore {
            location,
            room: Arc::new(memory_bytes.into()),
            file: Mutex::default(),
        }
    }

    /// Returns a store that shares the memory of this one, but not its file.
    pub(super) fn with_new_file(&self) -> BlockStore {
        BlockStore {
            location: self.location.clone(),
            room: self.room.clone(),
            file: Mutex::default(),
        }
    }

    pub(super) fn put(&self, bytes: &[u8]) -> Result<Block> {
        let take = |room: usize| room.checked_sub(bytes.len());
        if (self
            .room
            .fetch_update(Ordering::Relaxed, Ordering::Relaxed, take))
        .is_ok()
        {
            return Ok(Block::Kept(bytes.into(), self.room.clone()));
        }
        let file = match &mut *self.file.lock() {
            Some(file) => file.clone(),
            none => none.insert(TempFile::new(&self.location)?.into()).clone(),
        };
        Ok(Block::Written(file.append(bytes)?, file))
    }
}

impl Block {
    /// Returns the block's bytes, which it reads into `buffer` if they are in a file.
    pub(super) fn read<'b>(&'b self, buffer: &'b mut Vec<u8>) -> Result<&'b [u8]> {
        match self {
            Block::Kept(bytes, _) => Ok(bytes),
            Block::Written(block, file) => {
                file.read(*block, buffer)?;
                Ok(buffer)
            }
        }
    }
}

impl Drop for Block {
    fn drop(&mut self) {
        if let Block::Kept(bytes, room) = self {
            room.fetch_add(bytes.len(), Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_blocks_without_room_go_to_a_file() {
        let store = BlockStore::new(TempLocation::System, 5);
        let kept = store.put(b"one").unwrap();
        assert!(store.file.lock().is_none());
        let written = store.put(b"two").unwrap();
        assert!(matches!(written, Block::Written(..)));
        assert_eq!(kept.read(&mut Vec::new()).unwrap(), b"one");
        assert_eq!(written.read(&mut Vec::new()).unwrap(), b"two");
        drop(kept);
        let again = store.with_new_file().put(b"three").unwrap();
        assert!(matches!(again, Block::Kept(..)));
    }
}
