//! Copies a blob (a file of bulk-loaded pages) between nodes a few pages at a time, because it may not fit in memory.

use aurora_os::io::priority::LOG_WRITES;
use aurora_os::io::throttle::Pace;
use aurora_os::util::cpu_yield::yield_cpu;
use aurora_redo::BlobId;
use aurora_store::{BlobLayout, BlobRun, BlobWriter, NodeStore, StoreError};

/// Returns how many bytes to copy before each write-back to the disk. The amount is small while commits run, because a
/// WAL sync may have to wait for all of it.
fn step_bytes() -> usize {
    match Pace::current().step_bytes() {
        Some(bytes) => bytes,
        None if LOG_WRITES.are_idle() => 4 << 20,
        None => 512 << 10,
    }
}

/// Why a blob was not copied.
pub enum BlobCopyError {
    /// Reading from the source failed.
    Source(StoreError),
    /// Writing to the target failed.
    Target(StoreError),
}

impl BlobCopyError {
    /// The store's error, whichever side it came from.
    pub fn into_error(self) -> StoreError {
        match self {
            BlobCopyError::Source(error) | BlobCopyError::Target(error) => error,
        }
    }
}

/// Copies a blob unless the target has an intact one. Returns the total size of the copied pages.
pub fn copy_blob(
    from: &NodeStore,
    to: &NodeStore,
    blob: BlobId,
    epoch: u64,
) -> Result<u64, BlobCopyError> {
    if to.has_durable_blob(blob).map_err(BlobCopyError::Target)? {
        return Ok(0);
    }
    let (mut layout, mut run) = (BlobLayout::default(), BlobRun::default());
    let read = |first, wanted_bytes, run: &mut BlobRun| {
        let read = from.read_blob_run(blob, first, wanted_bytes, run);
        read.map_err(BlobCopyError::Source)
    };
    let (mut bytes, mut step_left) = (0, step_bytes());
    // Read first, so that no file is created if the source lacks the blob.
    read(0, step_left, &mut run)?;
    let mut writer = to.begin_blob(blob).map_err(BlobCopyError::Target)?;
    while !run.is_empty() {
        yield_cpu();
        writer
            .append(&mut layout, &run)
            .map_err(BlobCopyError::Target)?;
        let run_bytes: usize = run.pages().map(<[u8]>::len).sum();
        bytes += run_bytes as u64;
        step_left = step_left.saturating_sub(run_bytes);
        if step_left == 0 {
            end_step(&mut writer, &layout).map_err(BlobCopyError::Target)?;
            step_left = step_bytes();
        }
        read(layout.pages(), step_left, &mut run)?;
    }
    writer
        .finish_checked(&layout, epoch)
        .map_err(BlobCopyError::Target)?;
    Ok(bytes)
}

fn end_step(writer: &mut BlobWriter, layout: &BlobLayout) -> Result<(), StoreError> {
    writer.write_back()?;
    writer.read_back(layout)?;
    // Evict the copied pages from the OS page cache. They will not be read soon, and allocating fresh cache memory for
    // the next step would cost more than the copy itself.
    writer.evict(layout);
    Ok(())
}
