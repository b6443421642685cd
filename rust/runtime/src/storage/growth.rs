//! Growth: the volume gets another segment, until it has its largest size.
//!
//! ```text
//!   a step finds no free extent -> NeedSegment -> CAS of the manifest with one more group [4] -> writer and nodes have it
//!                                       '-- at the largest size: what was dropped is given back first, then VolumeFull
//! ```
//! Mostly nobody waits for that: as soon as the last segment is nearly full, the background adds the next one. Released groups
//! (`shrink`) are filled before any is added.
//!
//! Whoever gets [`Error::VolumeFull`] has changed nothing. Reads need no room, and neither do dropping, truncating and deleting.

use std::cell::RefCell;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use aurora_engine::{Engine, Stop, Swept};
use aurora_proto::{Manifest, Volume, VolumeState};
use aurora_redo::PgId;
use parking_lot::{Mutex, MutexGuard};

use crate::cluster::Shared;
use crate::error::Error;
use crate::meta::manifest_store::Meta;
use crate::meta::placement;
use crate::util::clock::wall_us;
use crate::volume::EmbeddedVolume;

/// For how long a segment that was added and is not used yet serves everybody who asks for one, and so does room that was made.
const LATELY: Duration = Duration::from_millis(200);

/// When the volume got more room.
#[derive(Default)]
pub(crate) struct Growth {
    /// When it grew last.
    grown: Mutex<Option<Instant>>,
    /// When extents of dropped tables were given back last, because there was no room. Held meanwhile, but for questions to the caller.
    given_back: Mutex<Option<Instant>>,
    /// Segments that were added before anybody needed them.
    ahead: AtomicU64,
}

impl Growth {
    /// Segments that were added before anybody needed them.
    pub(crate) fn ahead(&self) -> u64 {
        self.ahead.load(Ordering::Relaxed)
    }
}

fn is_lately(moment: Option<Instant>) -> bool {
    moment.is_some_and(|moment| moment.elapsed() < LATELY)
}

/// Segments that a volume of so many bytes may have, which is one at least: no more than the manifest has room for.
pub(crate) fn segments_max(volume_bytes_max: u64, segment_bytes: u64) -> u64 {
    (volume_bytes_max / segment_bytes).clamp(1, Manifest::PGS_MAX)
}

impl Shared {
    /// Grows the volume by a segment, unless it has grown since a step saw `seen` segments.
    ///
    /// # Errors
    /// [`Error::VolumeFull`] when it has its largest size and nothing can be given back.
    pub(crate) fn grow(&self, seen: u64, interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
        let released = self.released().into_iter().map(|pg| u64::from(pg.0));
        if self.instances.writer().offer_segments(released) {
            return Ok(());
        }
        if self.volume.can_grow() {
            return self.add_segment(seen);
        }
        if self.volume.segments() > seen || self.give_back(interrupt)? {
            return Ok(());
        }
        let segment_bytes = self.segment_bytes();
        Err(Error::VolumeFull {
            bytes_max: segments_max(self.options.volume_bytes_max, segment_bytes) * segment_bytes,
            segment_bytes,
        })
    }

    /// Bytes of a segment.
    pub(crate) fn segment_bytes(&self) -> u64 {
        let geometry = self.volume.geometry();
        geometry.segment_pages * geometry.page_bytes as u64
    }

    /// Adds the next segment as soon as the last one is nearly full, so that no commit waits for it.
    pub(crate) fn grow_ahead(&self) -> Result<(), Error> {
        if !self.volume.is_nearly_full() || !self.volume.can_grow() {
            return Ok(());
        }
        let mut meta = self.meta.lock();
        let lacks_room = self.volume.is_nearly_full() && meta.manifest.released().is_empty();
        if meta.manifest.state == VolumeState::Open && lacks_room {
            self.add_one(&mut meta)?;
            self.growth.ahead.fetch_add(1, Ordering::Relaxed);
        }
        Ok(())
    }

    fn add_segment(&self, seen: u64) -> Result<(), Error> {
        let mut meta = self.meta.lock();
        if self.is_closed() {
            return Err(Error::Closed);
        }
        // The last one may have gone to another: then there is nothing to be added, and the step finds out.
        if self.volume.segments() > seen || self.has_just_grown() || !self.volume.can_grow() {
            return Ok(());
        }
        self.add_one(&mut meta)
    }

    /// One compare-and-swap of the manifest [4].
    fn add_one(&self, meta: &mut Meta) -> Result<(), Error> {
        let members = placement::of_next(&meta.manifest, self.volume.gone())?;
        let next = meta
            .manifest
            .add_segment(members.clone())
            .map_err(|error| Error::Corrupt {
                detail: error.to_string(),
            })?;
        meta.advance(next)?;
        self.volume.add_segment(members);
        *self.growth.grown.lock() = Some(Instant::now());
        Ok(())
    }

    /// Whether another thread added a segment a moment ago that nobody uses yet. Who asked for one at the same time is served by
    /// it. After that moment the volume grows all the same, so that nobody who cannot use that segment waits for ever.
    fn has_just_grown(&self) -> bool {
        let newest = PgId((self.volume.segments() - 1) as u32);
        is_lately(*self.growth.grown.lock()) && self.volume.tail(newest).is_none()
    }

    /// Gives back what was dropped, or taken by a load that failed; whether there was something, now or a moment ago. The background does
    /// it by and by, which is too late for whoever finds no room.
    fn give_back(&self, interrupt: &dyn Fn() -> bool) -> Result<bool, Error> {
        let given_back = RefCell::new(self.growth.given_back.lock());
        if is_lately(**given_back.borrow()) {
            return Ok(true);
        }
        // The handler of a signal may write something, and find no room itself.
        let interrupt = || MutexGuard::unlocked(&mut given_back.borrow_mut(), interrupt);
        // One that asks for what it is to make has nothing to give.
        let step = |engine: &Engine<EmbeddedVolume>| match engine.make_room(wall_us()) {
            Err(Stop::NeedSegment) => Ok(Swept::default()),
            done => done,
        };
        let (mut has_freed, mut has_more) = (false, true);
        while has_more {
            let swept = self.run(&interrupt, step)?;
            (has_freed, has_more) = (has_freed || swept.has_freed, swept.has_more);
            if swept.has_freed {
                **given_back.borrow_mut() = Some(Instant::now());
            }
        }
        Ok(has_freed || is_lately(**given_back.borrow()))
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

    /// The lock was held for which everybody waits who finds no room: the handler of a signal that wrote something waited for itself.
    #[test]
    fn who_is_asked_about_an_interrupt_may_come_for_room() {
        let cluster = Cluster::open(OpenOptions {
            segment_bytes: Some(4 << 20),
            volume_bytes_max: 4 << 20,
            ..OpenOptions::memory()
        })
        .unwrap();
        let (shared, asked) = (cluster.shared(), Cell::new(0));
        let interrupt = || {
            assert!(!shared.growth.given_back.is_locked());
            asked.set(asked.get() + 1);
            false
        };
        // What was dropped is looked up in pages that have to be fetched, and the caller is asked after each.
        cluster.engine().evict_all();
        let refused = shared.grow(shared.volume.segments(), &interrupt);
        assert!(
            matches!(refused, Err(Error::VolumeFull { .. })),
            "{refused:?}"
        );
        assert!(asked.get() > 0);
    }

    /// A volume of 128 TiB in 13,107 groups, most of them empty: that many bytes are not at hand. All but the groups' pages is
    /// there - their copies on six nodes, a manifest that names them - and it opens, commits and refuses to grow.
    #[test]
    fn a_volume_of_128_tib_opens_and_commits_and_grows_no_more() {
        let disk = Arc::new(MemDisk::new());
        let options = OpenOptions::at("/large");
        let open = || Cluster::open_on(options.clone(), disk.clone()).unwrap();
        let cluster = open();
        let shared = cluster.shared();
        let groups = segments_max(VOLUME_BYTES_MAX, SEGMENT_BYTES_DEFAULT);
        {
            let mut meta = shared.meta.lock();
            let members = meta.manifest.next_members();
            let mut next = meta.manifest.add_segment(members.clone()).unwrap();
            next.pgs.resize(groups as usize, members.clone());
            meta.advance(next).unwrap();
            (1..groups).for_each(|_| shared.volume.add_segment(members.clone()));
        }
        for opened in 0..2 {
            let cluster = if opened == 0 { cluster.clone() } else { open() };
            let shared = cluster.shared();
            let now = cluster.now_us();
            let name = format!("t{opened}");
            let made = cluster.run(&|| false, |e| e.create_table(&name, ids(), false, now));
            let commit = made.unwrap().1.unwrap();
            cluster.wait_durable(commit.lsn, &|| false).unwrap();
            assert_eq!(cluster.status().segments, 13_107);
            let refused = shared.grow(shared.volume.segments(), &|| false);
            assert!(
                matches!(refused, Err(Error::VolumeFull { bytes_max, .. }) if bytes_max == 13_107 * SEGMENT_BYTES_DEFAULT),
                "{refused:?}"
            );
            cluster.close().unwrap();
        }
    }
}
