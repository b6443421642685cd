//! Garbage collection: drops the bases and log ranges that neither the retention period nor a snapshot needs.

use aurora_page::Lsn;
use aurora_redo::RedoError;

use crate::backup as decide;
use crate::backup::manifest::{BackupManifest, BaseEntry};

/// Removes unneeded entries from `next`. Their objects are deleted after that manifest is written.
pub(super) fn collect(next: &mut BackupManifest, now_us: i64) -> Result<(), RedoError> {
    let (bases, ranges, eras) = (next.base_facts()?, next.range_facts(), next.eras()?);
    let snapshots: Result<Vec<_>, RedoError> = next
        .snapshots
        .iter()
        .map(|snapshot| Ok((snapshot.history.history()?, Lsn(snapshot.lsn))))
        .collect();
    let snapshots = snapshots?;
    let points = decide::points(&eras, &ranges, &snapshots, now_us, next.retention_days);
    let keep = decide::select_retained(&bases, &ranges, &points, snapshots.len());
    next.bases.retain(|base| keep.bases.contains(&base.id));
    let mut index = 0..;
    next.log
        .retain(|_| index.next().is_some_and(|i| keep.ranges.contains(&i)));
    let needed = next.needed();
    next.objects.retain(|name, _| needed.contains(name));
    // Drop the eras that ended before the oldest restorable time. A base reaches back to its GC horizon.
    let reaches_us = |base: &BaseEntry| base.floor_commit.map_or(i64::MIN, |(_, _, us)| us);
    let oldest_us = next.bases.iter().map(reaches_us).min();
    let oldest_us = oldest_us.unwrap_or(i64::MIN);
    let mut reached = eras
        .iter()
        .map(|era| decide::is_era_restorable(era, oldest_us));
    next.eras.retain(|_| reached.next().unwrap_or(true));
    Ok(())
}

#[cfg(test)]
mod tests {
    use aurora_page::VolumeId;
    use aurora_redo::History;

    use super::*;
    use crate::backup::manifest::{EraEntry, LogEntry, ObjectEntry, SnapshotEntry, VolumeFacts};

    const DAY_US: i64 = 24 * 3600 * 1_000_000;

    /// A manifest with one base per day, each followed by that day's log.
    fn manifest(days: u64) -> BackupManifest {
        let history = History::new(VolumeId(1));
        let mut manifest = BackupManifest::begin("ab".into(), VolumeFacts::default());
        manifest.retention_days = 7;
        manifest.eras.push(EraEntry {
            history: (&history).into(),
            since_us: 0,
            until_us: None,
        });
        for day in 0..days {
            let (base, log) = (format!("base/{day}"), format!("log/{day}"));
            for name in [&base, &log] {
                let object = ObjectEntry {
                    bytes: 1,
                    raw: 1,
                    sha256: String::new(),
                };
                manifest.objects.insert(name.clone(), object);
            }
            let begun_us = day as i64 * DAY_US;
            manifest.bases.push(BaseEntry {
                id: day + 1,
                node: 0,
                incarnation: 1,
                lsn: day * 10 + 1,
                time_us: begun_us,
                taken_us: begun_us,
                floor: day * 10 + 1,
                floor_commit: None,
                histories: vec![(&history).into()],
                segments: 1,
                objects: vec![base],
                blobs: Vec::new(),
                tables: None,
            });
            manifest.log.push(LogEntry {
                object: log,
                from: day * 10 + 1,
                to: day * 10 + 11,
                first_us: begun_us + 1,
                last_us: begun_us + DAY_US - 1,
                records: 10,
                commits: 10,
                level: 0,
                blobs: Vec::new(),
            });
        }
        manifest
    }

    #[test]
    fn expired_objects_are_dropped_unless_a_snapshot_needs_them() {
        let (now_us, history) = (20 * DAY_US, History::new(VolumeId(1)));
        let mut next = manifest(20);
        next.snapshots.push(SnapshotEntry {
            name: "old".into(),
            history: (&history.clip(Lsn(25))).into(),
            lsn: 25,
            time_us: 2 * DAY_US,
            created_us: 2 * DAY_US,
            tables: None,
        });
        collect(&mut next, now_us).expect("Histories");
        let days: Vec<u64> = next.bases.iter().map(|base| base.id - 1).collect();
        assert_eq!(
            days,
            [2, 13, 14, 15, 16, 17, 18, 19],
            "seven days, and the snapshot's base"
        );
        let log: Vec<&str> = next.log.iter().map(|log| &*log.object).collect();
        assert_eq!(log.first(), Some(&"log/2"));
        assert_eq!(next.objects.len(), next.bases.len() + next.log.len());
        assert!(next.objects.contains_key("base/2") && !next.objects.contains_key("base/3"));
    }
}
