//! Buffers recent redo records for the scan cache, grouped by extent. A query subscribes the cache to the redo stream,
//! which the cache then follows as a replica does.
//!
//! After scattered updates, a query applies these records to the cached column runs without searching a node's layers.

use std::sync::Arc;

use aurora_os::sync::Mutex;
use aurora_page::Lsn;
use aurora_proto::{Next, Volume};
use aurora_redo::{History, Record};
use aurora_volume::volume::ClusterVolume;
use rustc_hash::FxHashMap;

/// The scan cache's subscriber id in the redo stream. No instance has this id.
const FOLLOWER: u64 = u64::MAX;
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
    history: Arc<History>,
    after: Lsn,
    upto: Lsn,
    extents: FxHashMap<u64, Extent>,
    bytes: usize,
}

impl BufferedRedo {
    /// Appends the newly durable records. Returns false if they exceed the limit or leave a gap.
    fn extend(&mut self, volume: &ClusterVolume) -> bool {
        let mtrs = match volume.stream.next(self.upto, volume.vdl(), usize::MAX) {
            Next::Apply(mtrs) => mtrs,
            Next::Nothing => return true,
            Next::Rejoin(_) => return false,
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
        volume.stream.took(FOLLOWER, self.upto);
        true
    }
}

/// The buffered redo. `None` while the cache is not following the stream.
#[derive(Default)]
pub struct RecentRedo(Mutex<Option<BufferedRedo>>);

impl RecentRedo {
    /// Joins the redo stream, unless already following it.
    pub(crate) fn follow(&self, volume: &ClusterVolume) {
        self.0.lock().get_or_insert_with(|| {
            let (history, tip) = (volume.history(), volume.join_stream(FOLLOWER));
            BufferedRedo {
                history,
                after: tip,
                upto: tip,
                extents: FxHashMap::default(),
                bytes: 0,
            }
        });
    }

    /// Moves the newly durable records from the redo stream into the buffer. Unsubscribes if the timeline has changed,
    /// the buffer is full, or there is a gap.
    pub fn collect(&self, volume: &ClusterVolume) {
        let mut followed = self.0.lock();
        let must_unsubscribe = |followed: &mut BufferedRedo| {
            !Arc::ptr_eq(&followed.history, &volume.history()) || !followed.extend(volume)
        };
        if followed.take_if(must_unsubscribe).is_some() {
            volume.stream.leave(FOLLOWER);
        }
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
