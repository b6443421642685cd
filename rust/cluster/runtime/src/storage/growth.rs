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

use aurora_proto::{Manifest, Volume, VolumeState};
use aurora_redo::PgId;
use parking_lot::Mutex;

use crate::error::{Error, Result};
use crate::meta::manifest_store::Meta;
use crate::meta::placement;
use crate::storage::Storage;

/// For this long after space was reclaimed, or a segment was added that is still unused, further requests to grow add
/// nothing.
const RECENT: Duration = Duration::from_millis(200);

/// The volume's recent growth.
#[derive(Default)]
pub(crate) struct Growth {
    /// When the last segment was added.
    grown: Mutex<Option<Instant>>,
    /// The number of segments added in advance.
    ahead: AtomicU64,
}

impl Growth {
    /// The number of segments added in advance.
    pub(crate) fn ahead(&self) -> u64 {
        self.ahead.load(Ordering::Relaxed)
    }
}

pub(crate) fn is_recent(moment: Option<Instant>) -> bool {
    moment.is_some_and(|moment| moment.elapsed() < RECENT)
}

/// The maximum number of segments: at least one, and no more than the manifest can list.
pub(crate) fn segments_max(volume_bytes_max: u64, segment_bytes: u64) -> u64 {
    (volume_bytes_max / segment_bytes).clamp(1, Manifest::PGS_MAX)
}

impl Storage {
    /// The size of a segment in bytes.
    pub(crate) fn segment_bytes(&self) -> u64 {
        let geometry = self.volume.geometry();
        geometry.segment_pages * geometry.page_bytes as u64
    }

    /// Lets the volume grow beyond `volume_bytes_max` while `work` runs.
    pub(crate) fn without_size_limit<T>(&self, work: impl FnOnce() -> T) -> T {
        self.volume.set_segments_max(Manifest::PGS_MAX);
        let done = work();
        let limit = segments_max(self.options.volume_bytes_max, self.segment_bytes());
        self.volume.set_segments_max(limit);
        done
    }

    /// Adds the next segment as soon as the last one is nearly full, so that no commit waits for it.
    pub(crate) fn grow_ahead(&self) -> Result<()> {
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

    pub(crate) fn add_segment(&self, seen: u64) -> Result<()> {
        let mut meta = self.meta.lock();
        self.check_open()?;
        // If another thread has added the segment, return now: the engine finds it when it retries the operation.
        if self.volume.segments() > seen || self.has_just_grown() {
            return Ok(());
        }
        self.add_one(&mut meta).map(drop)
    }

    /// Adds a segment with one compare-and-swap of the manifest [4]. Returns false if the volume has its maximum size.
    fn add_one(&self, meta: &mut Meta) -> Result<bool> {
        // Check the size limit under the manifest's lock, because another thread may have added the last permitted
        // segment since the caller checked.
        if !self.volume.can_grow() {
            return Ok(false);
        }
        let members = placement::of_next(&meta.manifest, self.volume.permanently_lost())?;
        let next = meta
            .manifest
            .add_segment(members.clone())
            .map_err(Error::corrupt)?;
        meta.advance(next)?;
        self.volume.add_segment(members);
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
    use std::cell::Cell;
    use std::sync::Arc;

    use aurora_store::MemDisk;

    use super::*;
    use crate::cluster::Cluster;
    use crate::options::OpenOptions;
    use crate::options::{SEGMENT_BYTES_DEFAULT, VOLUME_BYTES_MAX};
    use crate::testing::ids;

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

    /// `grow_ahead` checks the size before it waits for the lock, and another thread may add the last segment
    /// meanwhile.
    #[test]
    fn no_segment_is_added_beyond_the_maximum_size() {
        let cluster = Cluster::open(OpenOptions {
            segment_bytes: Some(4 << 20),
            volume_bytes_max: 8 << 20,
            ..OpenOptions::memory()
        })
        .unwrap();
        let storage = &cluster.parts().storage;
        let add = || storage.add_one(&mut storage.meta.lock()).unwrap();
        assert_eq!([add(), add()], [true, false]);
        assert_eq!(cluster.status().segments, 2);
    }

    /// Polling the interrupt under the reclaim lock would deadlock a signal handler that writes to a full volume.
    #[test]
    fn reclaiming_space_polls_its_interrupt_without_the_lock() {
        let cluster = Cluster::open(OpenOptions {
            segment_bytes: Some(4 << 20),
            volume_bytes_max: 4 << 20,
            ..OpenOptions::memory()
        })
        .unwrap();
        let (parts, asked) = (cluster.parts(), Cell::new(0));
        let interrupt = || {
            assert!(!parts.instances.last_reclaim.is_locked());
            asked.set(asked.get() + 1);
            false
        };
        // Reclaiming then has to fetch pages, and polls the interrupt after each.
        cluster.engine().evict_all();
        let refused = parts.instances.grow(parts.volume.segments(), &interrupt);
        assert!(
            matches!(refused, Err(Error::VolumeFull { .. })),
            "{refused:?}"
        );
        assert!(asked.get() > 0);
    }

    /// A volume of 128 TiB has 13,107 groups. They are mostly empty here, but each has its six copies and its manifest
    /// entry.
    #[test]
    fn a_volume_of_128_tib_opens_and_commits_and_grows_no_more() {
        let disk = Arc::new(MemDisk::new());
        let options = OpenOptions::at("/large");
        let open = || Cluster::open_on(options.clone(), disk.clone()).unwrap();
        let cluster = open();
        let parts = cluster.parts();
        let groups = segments_max(VOLUME_BYTES_MAX, SEGMENT_BYTES_DEFAULT);
        {
            let mut meta = parts.storage.meta.lock();
            let members = meta.manifest.next_members();
            let mut next = meta.manifest.add_segment(members.clone()).unwrap();
            next.pgs.resize(groups as usize, members.clone());
            meta.advance(next).unwrap();
            (1..groups).for_each(|_| parts.volume.add_segment(members.clone()));
        }
        for opened in 0..2 {
            let cluster = if opened == 0 { cluster.clone() } else { open() };
            let parts = cluster.parts();
            let now = cluster.now_us();
            let name = format!("t{opened}");
            let made = cluster.run(&|| false, |e| e.create_table(&name, ids(), false, now));
            let commit = made.unwrap().1.unwrap();
            cluster.wait_durable(commit.lsn, &|| false).unwrap();
            assert_eq!(cluster.status().segments, 13_107);
            let refused = parts.instances.grow(parts.volume.segments(), &|| false);
            assert!(
                matches!(refused, Err(Error::VolumeFull { bytes_max, .. }) if bytes_max == 13_107 * SEGMENT_BYTES_DEFAULT),
                "{refused:?}"
            );
            cluster.close().unwrap();
        }
    }
}
