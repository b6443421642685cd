//! Grows the volume one segment at a time, up to its maximum size.
//!
//! ```text
//!   no free extent -> NeedSegment -> CAS of the manifest with one more group [4] -> writer and nodes add the group
//!                        '-- at the maximum size: reclaim dropped extents, or else fail with VolumeFull
//! ```
//! Commits rarely wait for this, because the maintenance thread adds a segment when the last one is nearly full. Empty
//! groups whose space was released (see `maintenance::shrink`) are reused before a new group is added.
//!
//! An operation that fails with [`Error::VolumeFull`] has changed nothing. Reading, dropping, truncating and deleting
//! need no free space.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use aurora_os::error::{Error, Result};
use aurora_proto::{Manifest, Volume, VolumeState};
use aurora_redo::PgId;
use parking_lot::Mutex;

use crate::meta::manifest_store::Meta;
use crate::meta::placement;
use crate::storage::Storage;

/// For this long after space was reclaimed, or a segment was added that is still unused, further requests to grow add
/// nothing.
const RECENT: Duration = Duration::from_millis(200);

/// The volume's recent growth.
#[derive(Default)]
pub struct Growth {
    /// When the last segment was added.
    grown: Mutex<Option<Instant>>,
    /// The number of segments added in advance.
    ahead: AtomicU64,
}

impl Growth {
    /// The number of segments added in advance.
    pub fn ahead(&self) -> u64 {
        self.ahead.load(Ordering::Relaxed)
    }
}

/// Whether `moment` is so recent that a further request to grow should add nothing.
pub fn is_recent(moment: Option<Instant>) -> bool {
    moment.is_some_and(|moment| moment.elapsed() < RECENT)
}

/// The maximum number of segments: at least one, and no more than the manifest can list.
pub fn segments_max(volume_bytes_max: u64, segment_bytes: u64) -> u64 {
    (volume_bytes_max / segment_bytes).clamp(1, Manifest::PGS_MAX)
}

impl Storage {
    /// The size of a segment in bytes.
    pub fn segment_bytes(&self) -> u64 {
        let geometry = self.volume.geometry();
        geometry.segment_pages * geometry.page_bytes as u64
    }

    /// Lets the volume grow beyond `volume_bytes_max` while `work` runs.
    pub fn without_size_limit<T>(&self, work: impl FnOnce() -> T) -> T {
        self.volume.set_segments_max(Manifest::PGS_MAX);
        let done = work();
        let limit = segments_max(self.options.volume_bytes_max, self.segment_bytes());
        self.volume.set_segments_max(limit);
        done
    }

    /// Adds the next segment as soon as the last one is nearly full, so that no commit waits for it.
    pub fn grow_ahead(&self) -> Result<()> {
        if !self.volume.is_nearly_full() || !self.volume.can_grow() {
            return Ok(());
        }
        let mut meta = self.meta.lock();
        let lacks_room = self.volume.is_nearly_full() && meta.manifest.released().is_empty();
        if meta.manifest.state == VolumeState::Open && lacks_room && self.add_one(&mut meta)? {
            self.growth.ahead.fetch_add(1, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Adds a segment, unless the volume has grown since it had `seen` segments or has its maximum size.
    pub fn add_segment(&self, seen: u64) -> Result<()> {
        let mut meta = self.meta.lock();
        self.check_open()?;
        // If another thread has added the segment, return now: the engine finds it when it retries the operation.
        if self.volume.segments() > seen || self.has_just_grown() {
            return Ok(());
        }
        self.add_one(&mut meta).map(drop)
    }

    /// Adds a segment with one compare-and-swap of the manifest [4]. Returns false if the volume has its maximum size.
    pub fn add_one(&self, meta: &mut Meta) -> Result<bool> {
        // Check the size limit under the manifest's lock, because another thread may have added the last permitted
        // segment since the caller checked.
        if !self.volume.can_grow() {
            return Ok(false);
        }
        let membership = placement::of_next(&meta.manifest, self.volume.permanently_lost())?;
        let next = meta
            .manifest
            .add_segment(membership.clone())
            .map_err(Error::corrupt)?;
        meta.advance(next)?;
        self.volume.add_segment(membership);
        *self.growth.grown.lock() = Some(Instant::now());
        Ok(true)
    }

    /// Whether another thread has just added a segment that is still unused, which satisfies concurrent requests. The
    /// time limit keeps a caller that cannot use that segment from waiting forever.
    fn has_just_grown(&self) -> bool {
        let newest = PgId((self.volume.segments() - 1) as u32);
        is_recent(*self.growth.grown.lock()) && self.volume.tail(newest).is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::{SEGMENT_BYTES_DEFAULT, VOLUME_BYTES_MAX};

    #[test]
    fn a_volume_of_small_segments_ends_where_its_manifest_does() {
        assert_eq!(segments_max(VOLUME_BYTES_MAX, 1 << 20), Manifest::PGS_MAX);
        assert_eq!(
            segments_max(VOLUME_BYTES_MAX, SEGMENT_BYTES_DEFAULT),
            13_107
        );
        assert_eq!(segments_max(5 << 20, 2 << 20), 2);
        assert_eq!(segments_max(1, 2 << 20), 1, "it is there already");
    }
}
