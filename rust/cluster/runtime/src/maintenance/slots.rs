//! Decides which replication slots may keep the change log from being purged, and reports those that fall behind.

use std::collections::BTreeMap;

use aurora_engine::LogHold;
use aurora_os::error::Result;
use aurora_os::util::clock::wall_us;

use crate::maintenance::Maintenance;

/// A slot may keep `1 / FREE_DIVISOR` of the free space of the fullest disk, which may have several copies of the log.
const FREE_DIVISOR: u64 = 4;
/// The disks are not measured for a slot that keeps less.
const SMALL_BYTES: u64 = 64 << 20;

/// The last event that was reported for each slot that is behind.
pub(super) type Reported = BTreeMap<String, &'static str>;

impl Maintenance {
    /// The slots that keep nothing: those of another cluster, the lost ones, and those beyond their limit.
    pub(super) fn released_slots(&self) -> Result<Vec<LogHold>> {
        let should_abort = || self.must_not_commit();
        let holds = (self.instances).run(&should_abort, |engine| engine.log_holds(wall_us()))?;
        if holds.is_empty() {
            return Ok(Vec::new());
        }
        let manifest = self.storage.manifest();
        let cluster = format!("{:032x}", manifest.cluster.0);
        let (mut released, mut reported, mut free) = (Vec::new(), Reported::new(), None);
        for hold in holds {
            let kept = (self.instances).run(&should_abort, |engine| {
                engine.log_bytes_after(hold.position)
            })?;
            let Some(kept) = kept.filter(|_| hold.cluster == cluster) else {
                released.push(hold);
                continue;
            };
            let mut limit = hold.limit_bytes;
            if kept > SMALL_BYTES {
                let measure = || self.timeline.space(manifest.collection_floor).least_free();
                limit = limit.min(*free.get_or_insert_with(measure) / FREE_DIVISOR);
            }
            let (event, outlook) = if kept > limit {
                released.push(hold.clone());
                (
                    "slot over its limit",
                    "it is invalidated as soon as the log's retention allows",
                )
            } else if kept > limit / 2 {
                ("slot is behind", "start its consumer, or drop the slot")
            } else {
                continue;
            };
            if self.reported_slots.lock().get(&hold.name) != Some(&event) {
                let (kept, limit) = (kept >> 20, limit >> 20);
                let detail =
                    format!("it keeps {kept} MiB of changes, and may keep {limit} MiB; {outlook}");
                self.storage.note_event(event, &hold.name, detail);
            }
            reported.insert(hold.name, event);
        }
        *self.reported_slots.lock() = reported;
        Ok(released)
    }
}
