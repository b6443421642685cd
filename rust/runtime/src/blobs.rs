//! Blobs from one node to another, some pages at a time: a blob may have more of them than belong into memory.

use aurora_redo::BlobId;
use aurora_store::{BlobLayout, NodeStore, StoreError};

use crate::courtesy::give_way;
use crate::pace::Pace;
use crate::right_of_way::LOG_WRITES;

/// Pages that are laid out and written between two turns of a commit.
const PAGES_AT_ONCE: usize = 2;

/// What the disk gets at once: a commit that comes meanwhile waits for the whole of it.
fn step_bytes() -> u64 {
    match Pace::current().step_bytes() {
        Some(bytes) => bytes as u64,
        None if LOG_WRITES.are_idle() => 4 << 20,
        None => 512 << 10,
    }
}

/// Why a blob was not copied.
pub(crate) enum Uncopied {
    /// It could not be read.
    Giver(StoreError),
    /// It could not be written.
    Taker(StoreError),
}

impl Uncopied {
    pub(crate) fn into_error(self) -> StoreError {
        match self {
            Uncopied::Giver(error) | Uncopied::Taker(error) => error,
        }
    }
}

/// Gives a node a blob of another one; gives the bytes of its pages. One that is there and sound stays.
pub(crate) fn copy_blob(
    from: &NodeStore,
    to: &NodeStore,
    blob: BlobId,
    epoch: u64,
) -> Result<u64, Uncopied> {
    if to.keeps_blob(blob).map_err(Uncopied::Taker)? {
        return Ok(0);
    }
    // Nothing is made where there is nothing to copy.
    let mut pages = from.blob_part(blob, 0).map_err(Uncopied::Giver)?;
    let mut writer = to.begin_blob(blob).map_err(Uncopied::Taker)?;
    let (mut layout, mut bytes, mut written_back) = (BlobLayout::default(), 0, 0);
    while !pages.is_empty() {
        for some in pages.chunks(PAGES_AT_ONCE) {
            give_way();
            writer.write(&layout.add(some)).map_err(Uncopied::Taker)?;
            bytes += some.iter().map(|page| page.len() as u64).sum::<u64>();
            if bytes - written_back >= step_bytes() {
                writer.write_back().map_err(Uncopied::Taker)?;
                writer.read_back(&layout).map_err(Uncopied::Taker)?;
                written_back = bytes;
            }
        }
        pages = from
            .blob_part(blob, layout.pages())
            .map_err(Uncopied::Giver)?;
    }
    writer
        .finish_checked(&layout, epoch)
        .map_err(Uncopied::Taker)?;
    Ok(bytes)
}
