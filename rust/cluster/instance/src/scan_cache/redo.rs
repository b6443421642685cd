//! Buffers recent redo records for the scan cache, grouped by extent. A query gives the cache a link to the feed, which
//! the cache then follows as a replica does.
//!
//! After scattered updates, a query applies these records to the cached column runs without searching a node's layers.

use std::sync::Arc;

use aurora_engine::{Delivery, MemoryLink};
use aurora_os::sync::Mutex;
use aurora_page::Lsn;
use aurora_proto::Volume;
use aurora_redo::{History, Record};
use aurora_volume::volume::ClusterVolume;
use rustc_hash::FxHashMap;

/// Beyond this much redo, the cache stops following until the next query, so that commits do not pay for queries that
/// never come.
const BYTES_MAX: usize = 16 << 20;

#[derive(Default)]
struct Extent {
    /// The extent's records up to this LSN have been consumed.
    taken: Lsn,
    records: Vec<Record>,
}

/// All records of `history` in `(after, upto]`, except those already consumed.
struct BufferedRedo {
    link: MemoryLink,
    history: Arc<History>,
    after: Lsn,
    upto: Lsn,
    extents: FxHashMap<u64, Extent>,
    bytes: usize,
}

impl BufferedRedo {
    /// Appends the newly durable records. Returns false if they exceed the limit or leave a gap.
    fn extend(&mut self, volume: &ClusterVolume) -> bool {
        let mtrs = match self.link.next(volume.vdl(), usize::MAX) {
            Some(Delivery::Mtrs(mtrs)) => mtrs,
            Some(Delivery::UpTo(_)) => return true,
            Some(Delivery::Gap(_)) | None => return false,
        };
        let geometry = volume.geometry();
        for redo in mtrs {
            if self.history.next_after(self.upto) != Some(redo.numbered.base) {
                return false;
            }
            for record in redo.records() {
                self.bytes += record.weight();
                if self.bytes > BYTES_MAX {
                    return false;
                }
                match geometry.extent_of(record.page) {
                    Some(extent) => self.extents.entry(extent).or_default().records.push(record),
                    None => self.bytes -= record.weight(),
                }
            }
            self.upto = redo.numbered.last;
        }
        self.link.consume(self.upto);
        true
    }
}

/// The buffered redo. `None` while the cache is not following the feed.
#[derive(Default)]
pub struct RecentRedo(Mutex<Option<BufferedRedo>>);

impl RecentRedo {
    /// Opens a link to the feed, unless it has one.
    pub(crate) fn follow(
        &self,
        volume: &ClusterVolume,
        open_link: impl FnOnce() -> (MemoryLink, Lsn),
    ) {
        self.0.lock().get_or_insert_with(|| {
            let (history, (link, tip)) = (volume.history(), open_link());
            BufferedRedo {
                link,
                history,
                after: tip,
                upto: tip,
                extents: FxHashMap::default(),
                bytes: 0,
            }
        });
    }

    /// Moves the newly durable records from the link into the buffer. Closes the link if the timeline has changed,
    /// the buffer is full, or there is a gap.
    pub fn collect(&self, volume: &ClusterVolume) {
        self.0.lock().take_if(|followed| {
            !Arc::ptr_eq(&followed.history, &volume.history()) || !followed.extend(volume)
        });
    }

    /// Removes an extent's buffered records up to LSN `at`, and returns them sorted by page and LSN. Returns `None` if
    /// some records in `(known, at]` may be missing.
    pub(super) fn take(
        &self,
        extent: u64,
        history: &Arc<History>,
        (known, at): (Lsn, Lsn),
    ) -> Option<Vec<Record>> {
        let mut guard = self.0.lock();
        let followed = guard
            .as_mut()
            .filter(|followed| Arc::ptr_eq(&followed.history, history))?;
        let extent = followed.extents.get_mut(&extent)?;
        let is_complete = followed.after.max(extent.taken) <= known && at <= followed.upto;
        let later = extent.records.partition_point(|record| record.lsn <= at);
        let later = extent.records.split_off(later);
        let mut records = std::mem::replace(&mut extent.records, later);
        extent.taken = extent.taken.max(at);
        followed.bytes -= records.iter().map(Record::weight).sum::<usize>();
        drop(guard);
        records.sort_unstable_by_key(|record| (record.page, record.lsn));
        is_complete.then_some(records)
    }
}
