//! Tests WAL writes that the disk misdirects by a few blocks.
//!
//! With several nodes, blocks land in other nodes' slots, and the WAL must not be rejected as belonging to other nodes.
//! With one node, the last acknowledged append must not be silently truncated as a torn write.

use crate::common;

use std::path::Path;
use std::sync::Arc;

use aurora_store::{Disk, DiskFile, LogConfig, LogDevice, LogError, MemDisk, OpenMode, Replay};
use common::{batches, entry, nodes, payload_batch};

const SALT: u64 = 42;
const BLOCK: usize = 4096;
const CONFIG: LogConfig = LogConfig {
    file_bytes: 64 * 6 * 4096,
    spare_files_max: 2,
};

fn open(disk: &MemDisk, count: u16) -> Result<(LogDevice, Replay), LogError> {
    let disk = Arc::new(disk.clone());
    LogDevice::open(disk, Path::new("log"), nodes(count), SALT, CONFIG)
}

fn lsns(replay: &Replay) -> Vec<u64> {
    let batches = batches(&replay.entries);
    batches.iter().map(|batch| batch.last_lsn().0).collect()
}

fn content(file: &dyn DiskFile) -> Vec<u8> {
    let mut bytes = vec![0; file.len().expect("its length") as usize];
    file.read_exact_at(&mut bytes, 0).expect("read");
    bytes
}

/// Rewrites the file as if the stripes changed since `before` had been written `by` blocks from their proper offset.
fn misdirect(file: &dyn DiskFile, before: &[u8], count: u16, by: i64) -> bool {
    let after = content(file);
    let stripe = usize::from(count) * BLOCK;
    let stripes = before.chunks(stripe).zip(after.chunks(stripe));
    let written: Vec<usize> = stripes
        .enumerate()
        .filter_map(|(index, (old, new))| (old != new).then_some(index))
        .collect();
    let (first, last) = (written[0], written[written.len() - 1] + 1);
    let place = (first * stripe) as i64 + by * BLOCK as i64;
    if place < 0 {
        return false;
    }
    file.write_all_at(before, 0).expect("as it was");
    file.write_all_at(&after[first * stripe..last * stripe], place as u64)
        .expect("beside it");
    file.sync_data().expect("synced");
    true
}

/// Makes `victim` appends and misdirects the last. Crashes during the first open, and returns the LSNs that the second
/// finds.
fn one_misdirected(
    count: u16,
    victim: u64,
    by: i64,
    crash: u64,
) -> Option<Result<Vec<u64>, LogError>> {
    let disk = MemDisk::faulty();
    let log = LogDevice::create(
        Arc::new(disk.clone()),
        Path::new("log"),
        nodes(count),
        SALT,
        CONFIG,
    );
    let log = log.expect("created");
    let path = disk.files(Path::new("log"))[0].clone();
    let file = disk.open(&path, OpenMode::ReadWrite).expect("open");
    for lsn in 1..=victim {
        let before = content(&*file);
        let payload = payload_batch(lsn, (lsn as usize * 1733) % 6000 + 100);
        log.append(&[entry(payload, count)]).expect("appended");
        if lsn == victim && !misdirect(&*file, &before, count, by) {
            return None;
        }
    }
    disk.stop_after(crash);
    drop(open(&disk, count));
    let disk = disk.crash(crash + victim);
    let (log, replay) = match open(&disk, count) {
        Ok(opened) => opened,
        Err(error) => return Some(Err(error)),
    };
    let found = lsns(&replay);
    // Appending still works, and no misdirected blocks remain.
    log.append(&[entry(payload_batch(victim + 1, 300), count)])
        .expect("appended");
    let (_, again) = open(&disk, count).expect("opened again");
    assert_eq!((again.misdirected, again.cut), (0, false));
    assert_eq!(lsns(&again).len(), found.len() + 1);
    Some(Ok(found))
}

#[test]
fn acknowledged_appends_are_recovered_or_reported_lost() {
    let (mut whole, mut missed) = (0, 0);
    for count in [1, 2, 6] {
        for victim in 1..=12 {
            for by in (-7..=7).filter(|by| *by != 0) {
                for crash in 0..4 {
                    let Some(opened) = one_misdirected(count, victim, by, crash) else {
                        continue;
                    };
                    let what = format!("{count} nodes, append {victim}, {by} blocks: {opened:?}");
                    match opened {
                        Ok(found) => {
                            assert_eq!(found, (1..=victim).collect::<Vec<_>>(), "{what}");
                            whole += 1;
                        }
                        // Data is lost only if a whole stripe was overwritten.
                        Err(LogError::Damaged { .. }) => {
                            assert!(by.unsigned_abs() >= u64::from(count), "{what}");
                            missed += 1;
                        }
                        Err(error) => panic!("{what}: {error}"),
                    }
                }
            }
        }
    }
    assert!(whole > 500 && missed > 50, "{whole} whole, {missed} missed");
}
