//! Tests the mirrored WALs of a disk. No append (group) is lost to the corruption of one file, or to a crash during a
//! repair or conversion.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_proto::NodeId;
use aurora_store::{
    Disk, FoundWals, KnownEnd, LogConfig, LogError, MemDisk, OpenMode, WalLayout, WalLocation,
    WalSet, write_sequentially,
};

use crate::common::{batches, entry, payload_batch};

const STRIPES_PER_FILE: u64 = 8;
const GROUPS: u64 = 60;

fn layout(disk: &MemDisk, wals: u16) -> WalLayout {
    let blocks = 6 / wals;
    let place = |n: u16| WalLocation {
        dir: format!("/{wals}/wal{n}").into(),
        blocks: (n * blocks..(n + 1) * blocks).map(NodeId).collect(),
        config: LogConfig {
            file_bytes: STRIPES_PER_FILE * u64::from(blocks) * 4096,
            spare_files_max: 2,
        },
    };
    WalLayout {
        disk: Arc::new(disk.clone()),
        places: (0..wals).map(place).collect(),
        salt: 42,
        submit: write_sequentially,
    }
}

fn append(set: &WalSet, lsn: u64) -> Result<(), LogError> {
    let batch = payload_batch(lsn, lsn as usize * 331 % 3000);
    set.append(&[entry(batch, 6)]).map(drop)
}

/// A disk whose WALs have several files, and whose first 20 groups are trimmed.
fn written(wals: u16) -> MemDisk {
    let disk = MemDisk::faulty();
    let set = WalSet::create(layout(&disk, wals)).unwrap();
    for lsn in 1..=GROUPS {
        append(&set, lsn).unwrap();
        if lsn == 20 {
            set.trim(set.position()).unwrap();
        }
    }
    disk
}

fn open(disk: &MemDisk, wals: u16) -> FoundWals {
    WalSet::open(layout(disk, wals), KnownEnd::default()).unwrap()
}

/// Opens a subset of the three WALs.
fn part(disk: &MemDisk, range: std::ops::Range<usize>) -> WalSet {
    let mut part = layout(disk, 3);
    part.places = part.places[range].to_vec();
    WalSet::open(part, KnownEnd::default()).unwrap().set
}

fn lsns(found: &FoundWals) -> Vec<u64> {
    let batches = batches(&found.entries);
    batches.iter().map(|batch| batch.last_lsn().0).collect()
}

#[track_caller]
fn assert_whole(found: &FoundWals, last: u64) {
    assert!(found.is_complete, "{:?}", found.set.faults());
    assert_eq!(lsns(found), (21..=last).collect::<Vec<_>>());
}

fn repair(set: &WalSet) -> Result<(), LogError> {
    let mut faults = set.faults().into_iter();
    faults.try_for_each(|(index, _)| set.repair(index))
}

type Damage = fn(&MemDisk, &Path);

fn overwrite(disk: &MemDisk, path: &Path, from: u64, byte: u8) {
    let file = disk.open(path, OpenMode::ReadWrite).unwrap();
    let len = file.len().unwrap() - from;
    file.write_durable_at(&vec![byte; len as usize], from)
        .unwrap();
}

fn truncate(disk: &MemDisk, path: &Path, len: u64) {
    let file = disk.open(path, OpenMode::ReadWrite).unwrap();
    file.set_len(len).and_then(|()| file.sync_data()).unwrap();
}

const DAMAGES: [Damage; 6] = [
    |disk, path| disk.remove_file(path).unwrap(),
    |disk, path| truncate(disk, path, 0),
    |disk, path| truncate(disk, path, 8192),
    |disk, path| overwrite(disk, path, 0, 0),
    |disk, path| overwrite(disk, path, 8192, 0),
    |disk, path| overwrite(disk, path, 5000, 0xa5),
];

fn files(disk: &MemDisk, dir: &str) -> Vec<PathBuf> {
    disk.files(Path::new(dir))
}

fn zero_all(disk: &MemDisk, dir: &str) {
    for path in files(disk, dir) {
        overwrite(disk, &path, 0, 0);
    }
}

#[test]
fn any_damage_to_any_file_is_repaired() {
    let original = written(3);
    for path in files(&original, "/") {
        for damage in DAMAGES {
            let disk = original.crash(0);
            damage(&disk, &path);
            let found = open(&disk, 3);
            assert_whole(&found, GROUPS);
            repair(&found.set).unwrap();
            append(&found.set, GROUPS + 1).unwrap();
            // After the repair, each WAL is complete on its own.
            for index in 0..3 {
                let mut alone = layout(&disk, 3);
                alone.places = vec![alone.places.remove(index)];
                let found = WalSet::open(alone, KnownEnd::default()).unwrap();
                assert_whole(&found, GROUPS + 1);
            }
        }
    }
}

#[test]
fn a_truncated_file_is_damage_even_where_it_held_nothing() {
    let disk = written(1);
    let newest = files(&disk, "/").pop().unwrap();
    truncate(&disk, &newest, STRIPES_PER_FILE * 6 * 4096 - 1);
    let found = open(&disk, 1);
    assert!(!found.is_complete);
    assert!(found.set.faults()[0].1.contains("truncated"));
}

#[test]
fn one_wal_of_three_is_enough_only_after_a_close() {
    let disk = written(3);
    zero_all(&disk, "/3/wal0");
    disk.remove_dir_all(Path::new("/3/wal1")).unwrap();
    let found = open(&disk, 3);
    assert_eq!(
        (found.is_complete, found.is_sound),
        (false, vec![false, false, true])
    );
    let closed_at = |groups| {
        let is_final = true;
        WalSet::open(layout(&disk, 3), KnownEnd { groups, is_final }).unwrap()
    };
    assert_whole(&closed_at(GROUPS), GROUPS);
    assert!(!closed_at(GROUPS + 1).is_complete);
}

#[test]
fn a_crash_in_an_append_and_then_any_damage_lose_no_acknowledged_group() {
    let original = written(3);
    for (step, seed) in (0..8).flat_map(|step| (0..12).map(move |seed| (step, seed))) {
        let disk = original.crash(0);
        let set = open(&disk, 3).set;
        disk.stop_after(step);
        let acknowledged = GROUPS + u64::from(append(&set, GROUPS + 1).is_ok());
        let disk = disk.crash(seed);
        zero_all(&disk, &format!("/3/wal{}", seed % 3));
        let found = open(&disk, 3);
        let last = *lsns(&found).last().unwrap();
        assert!(last >= acknowledged, "step {step}, seed {seed}");
        assert_whole(&found, last);
        repair(&found.set).unwrap();
        assert_eq!(open(&disk, 3).set.faults(), []);
    }
}

#[test]
fn a_crash_at_any_step_of_a_repair_loses_nothing() {
    let original = written(3);
    zero_all(&original, "/3/wal1");
    for step in 0.. {
        let disk = original.crash(0);
        let set = open(&disk, 3).set;
        disk.stop_after(step);
        let is_done = repair(&set).is_ok();
        for seed in 0..4 {
            let disk = disk.crash(seed);
            let found = open(&disk, 3);
            assert_whole(&found, GROUPS);
            repair(&found.set).unwrap();
            zero_all(&disk, "/3/wal0");
            assert_whole(&open(&disk, 3), GROUPS);
        }
        if is_done {
            return assert!(step > 10);
        }
    }
}

#[test]
fn a_crash_at_any_step_of_a_conversion_loses_nothing() {
    for (from, to) in [(1, 3), (3, 1)] {
        let original = written(from);
        for step in 0.. {
            let disk = original.crash(0);
            let set = open(&disk, from).set;
            disk.stop_after(step);
            let is_done = set.convert(layout(&disk, to)).is_ok();
            let disk = disk.crash(step);
            let old = open(&disk, from);
            assert_whole(&old, GROUPS);
            if !is_done {
                old.set.convert(layout(&disk, to)).unwrap();
            }
            old.set.layout().remove().unwrap();
            let new = open(&disk.crash(step), to);
            assert_whole(&new, GROUPS);
            assert_eq!(new.set.faults(), []);
            if is_done {
                break;
            }
        }
    }
}

#[test]
fn appends_go_on_without_one_wal_and_stop_without_two() {
    let disk = written(3);
    let set = open(&disk, 3).set;
    disk.fail_syncs(1);
    (GROUPS + 1..GROUPS + 5).for_each(|lsn| append(&set, lsn).unwrap());
    assert_eq!(set.faults().len(), 1);
    disk.fail_syncs(1);
    assert!(append(&set, GROUPS + 5).is_err());
    assert!(set.failure().is_some() && append(&set, GROUPS + 6).is_err());
    let found = open(&disk.crash(1), 3);
    assert_whole(&found, GROUPS + 5);
}

#[test]
fn a_wal_that_was_left_out_does_not_bring_back_an_abandoned_group() {
    let disk = written(3);
    append(&part(&disk, 0..1), 999).unwrap();
    let others = part(&disk, 1..3);
    (GROUPS + 1..=GROUPS + 2).for_each(|lsn| append(&others, lsn).unwrap());
    repair(&open(&disk, 3).set).unwrap();
    zero_all(&disk, "/3/wal1");
    zero_all(&disk, "/3/wal2");
    assert_eq!(lsns(&open(&disk, 3)), (21..=GROUPS + 2).collect::<Vec<_>>());
}

#[test]
fn a_salvage_keeps_the_readable_part_and_the_damaged_files_whenever_it_crashes() {
    for wals in [1, 3] {
        let original = written(wals);
        let before = files(&original, &format!("/{wals}/wal0"));
        for wal in 0..wals {
            let files = files(&original, &format!("/{wals}/wal{wal}"));
            truncate(&original, &files[files.len() - 2], 3 * 8192);
        }
        let salvage = |disk: &MemDisk| {
            let layout = layout(disk, wals);
            let entries = layout.readable_entries();
            layout.salvage(&entries)?.layout().end_salvage()
        };
        let readable = batches(&layout(&original, wals).readable_entries());
        let last = readable.last().unwrap().last_lsn().0;
        assert!((22..GROUPS).contains(&last));
        for step in 0.. {
            let disk = original.crash(0);
            disk.stop_after(step);
            let is_done = salvage(&disk).is_ok();
            let disk = disk.crash(step);
            if !open(&disk, wals).is_complete {
                salvage(&disk).unwrap();
            }
            assert_whole(&open(&disk, wals), last);
            if is_done {
                let kept = files(&disk, &format!("/{wals}/wal0/damaged-1"));
                assert_eq!(kept.len(), before.len());
                break;
            }
        }
    }
}

/// Inspection must not truncate the first half of an append whose second half is in a temporarily missing file.
#[test]
fn an_inspection_changes_nothing() {
    let disk = written(1);
    let set = open(&disk, 1).set;
    set.append(&[entry(payload_batch(GROUPS + 1, 40_000), 6)])
        .unwrap();
    let (newest, away) = (files(&disk, "/").pop().unwrap(), Path::new("/1/away"));
    disk.rename(&newest, away).unwrap();
    let found = WalSet::inspect(layout(&disk, 1), KnownEnd::default()).unwrap();
    assert_whole(&found, GROUPS);
    disk.rename(away, &newest).unwrap();
    assert_whole(&open(&disk, 1), GROUPS + 1);
}

#[test]
fn an_abandoned_group_loses_to_the_one_that_most_wals_have() {
    for len in [10, 2_000, 5_000] {
        let disk = written(3);
        let abandoned = [entry(payload_batch(999, len), 6)];
        part(&disk, 2..3).append(&abandoned).unwrap();
        append(&part(&disk, 0..2), GROUPS + 1).unwrap();
        assert_whole(&open(&disk, 3), GROUPS + 1);
    }
}

#[test]
fn a_spare_file_does_not_pass_for_an_empty_wal() {
    let disk = MemDisk::new();
    let set = WalSet::create(layout(&disk, 1)).unwrap();
    append(&set, 1).unwrap();
    while set.prepare().unwrap() {}
    disk.remove_file(&files(&disk, "/")[0]).unwrap();
    assert!(!open(&disk, 1).is_complete);
}

#[test]
fn filling_the_first_file_after_a_reopening_overwrites_no_record() {
    let disk = MemDisk::new();
    let mut layout = layout(&disk, 3);
    for place in &mut layout.places {
        place.config.file_bytes = 4 << 20;
    }
    let set = WalSet::create(layout.clone()).unwrap();
    (1..=GROUPS).for_each(|lsn| append(&set, lsn).unwrap());
    let set = WalSet::open(layout.clone(), KnownEnd::default())
        .unwrap()
        .set;
    append(&set, GROUPS + 1).unwrap();
    while set.prepare().unwrap() {}
    let found = WalSet::open(layout, KnownEnd::default()).unwrap();
    assert_eq!(lsns(&found), (1..=GROUPS + 1).collect::<Vec<_>>());
    assert_eq!(found.set.faults(), []);
}
