//! A node whose disk hangs is detected.
//!
//! A hung disk returns no error. Undetected, its node stays `healthy`, its groups stay one copy short, and the next
//! manifest update blocks, along with maintenance and `status()`.

use crate::common;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use aurora_runtime::{Cluster, Fault, NodePlacement, NodeState, OpenOptions};
use aurora_store::{Disk, MemDisk};
use common::moody::{SwitchableDisk, moody};
use common::{accounts, balance, eventually, put, states};

const NEVER: Duration = Duration::MAX;
const AT_ONCE: Duration = Duration::ZERO;
/// Long enough that no healthy node misses it on a busy machine.
const SILENT_AFTER: Duration = Duration::from_secs(5);

/// A cluster in which one path is on a disk that can hang.
struct Site {
    disk: Arc<SwitchableDisk>,
    cluster: Cluster,
    rows: i64,
}

impl Site {
    /// Runs a test on a new site.
    fn test(hangs: &str, replace_after: Duration, narrow_after: Duration, test: fn(&mut Site)) {
        let mut site = Site::new(hangs, replace_after, narrow_after);
        site.fill();
        test(&mut site);
    }

    fn new(hangs: &str, replace_after: Duration, narrow_after: Duration) -> Site {
        let disk = MemDisk::faulty();
        disk.set_device(Path::new(hangs), 5);
        let disk = moody(Arc::new(disk), hangs.into());
        let options = OpenOptions {
            silent_after: SILENT_AFTER,
            replace_after,
            narrow_after,
            ..common::places::options(Path::new("/cluster"), Path::new("/mnt"))
        };
        let cluster = Cluster::open_on(options, disk.clone()).unwrap();
        Site {
            disk,
            cluster,
            rows: 0,
        }
    }

    fn fill(&mut self) {
        self.commit_some();
        self.has_copies(6);
        // Finish all repairs first: if a repair's WAL write times out, its node is rebuilt.
        self.cluster.repair_now().unwrap();
    }

    fn hang(&self, hangs: bool) {
        self.disk.stalled.store(hangs, Ordering::Release);
    }

    fn commit_some(&mut self) {
        let table = accounts(&self.cluster);
        for id in self.rows..self.rows + 10 {
            put(&self.cluster, &table, &[(id, id)]).unwrap();
        }
        self.rows += 10;
    }

    fn has_copies(&self, copies: usize) {
        eventually(&format!("every group has {copies} copies"), || {
            let status = self.cluster.status();
            status.copies == [(copies, status.segments)]
        });
    }

    fn happened(&self, what: &str) -> bool {
        self.cluster.events().iter().any(|event| event.what == what)
    }

    fn add_node(&self, az: &str, path: &str) {
        let place = NodePlacement {
            az: az.into(),
            path: path.into(),
        };
        self.cluster.add_node(&place).unwrap();
    }

    /// Checks that every row can be read from zone 3 and one more node.
    fn check_zone_3(&mut self) {
        self.commit_some();
        self.has_copies(6);
        self.cluster.close().unwrap();
        for lost in ["/cluster/az1", "/mnt/az2/node3"] {
            self.disk.remove_dir_all(Path::new(lost)).unwrap();
        }
        let cluster = Cluster::open_on(OpenOptions::at("/cluster"), self.disk.clone()).unwrap();
        let table = accounts(&cluster);
        (0..self.rows).for_each(|id| assert_eq!(balance(&cluster, &table, id).unwrap(), Some(id)));
    }
}

impl Drop for Site {
    /// Unblocks the disk, because the close waits for it even after a failed test.
    fn drop(&mut self) {
        self.hang(false);
    }
}

#[test]
fn a_node_that_acknowledges_nothing_is_unresponsive_until_its_disk_answers() {
    Site::test("/mnt/az3/node6", NEVER, NEVER, |site| {
        site.hang(true);
        site.commit_some();
        eventually("it is silent", || {
            states(&site.cluster)[5] == NodeState::Unresponsive
        });
        assert!(site.happened("node unresponsive"));
        site.commit_some();
        site.has_copies(5);
        site.hang(false);
        site.has_copies(6);
        assert!(site.happened("node responsive"));
        site.check_zone_3();
    });
}

#[test]
fn the_manifest_changes_without_an_unresponsive_node_which_is_kept_when_back_in_time() {
    Site::test("/mnt/az3/node6", NEVER, NEVER, |site| {
        site.hang(true);
        site.cluster.snapshot("meanwhile").unwrap();
        assert_eq!(states(&site.cluster)[5], NodeState::Unresponsive);
        site.commit_some();
        site.hang(false);
        site.has_copies(6);
        assert!(!site.happened("node lost"));
        site.check_zone_3();
    });
}

#[test]
fn a_flush_that_meets_the_disk_first_gives_up_and_loses_no_node() {
    Site::test("/mnt/az3/node6", NEVER, NEVER, |site| {
        site.hang(true);
        site.cluster.flush_now().unwrap_err();
        site.commit_some();
        site.hang(false);
        site.has_copies(6);
        assert!(!site.happened("node lost"));
        site.check_zone_3();
    });
}

#[test]
fn copies_of_an_unresponsive_node_go_to_another_of_its_zone_and_to_no_other_zone() {
    Site::test("/mnt/az3/node6", AT_ONCE, NEVER, |site| {
        site.add_node("az2", "/mnt/az2/node7");
        site.hang(true);
        site.commit_some();
        eventually("it says what is wanting", || {
            let sentence = site.cluster.status().fault_domains();
            sentence.contains("az3 has no spare node for the copies of /mnt/az3/node6")
        });
        site.has_copies(5);
        site.add_node("az3", "/mnt/az3/node8");
        eventually("its copies have moved", || {
            site.cluster.status().nodes[5].groups == 0
        });
        site.commit_some();
        site.has_copies(6);
        assert_eq!(site.cluster.status().without_spare, []);
        let refused = site.cluster.remove_node("/mnt/az3/node6").unwrap_err();
        assert!(refused.to_string().contains("unresponsive"), "{refused}");
        site.hang(false);
        eventually("it is back", || {
            states(&site.cluster)[5] != NodeState::Unresponsive
        });
        site.commit_some();
        site.check_zone_3();
    });
}

/// A zone without a spare node must not block the moves of copies in other zones.
#[test]
fn a_zone_without_a_spare_keeps_no_other_from_healing() {
    Site::test("/mnt/az3/node6", AT_ONCE, NEVER, |site| {
        site.add_node("az3", "/mnt/az3/node7");
        let node = "az1-a".into();
        site.cluster.start_fault(Fault::NodeDown { node }).unwrap();
        site.hang(true);
        site.commit_some();
        eventually("its copies have moved", || {
            site.cluster.status().nodes[5].groups == 0
        });
        site.has_copies(5);
    });
}

#[test]
fn an_unresponsive_zone_goes_out_and_counts_again_when_it_has_caught_up() {
    Site::test("/mnt/az3", NEVER, AT_ONCE, |site| {
        site.hang(true);
        site.commit_some();
        eventually("the zone is out", || site.happened("zone excluded"));
        let node = "az1-a".into();
        site.cluster.start_fault(Fault::NodeDown { node }).unwrap();
        site.commit_some();
        site.cluster.end_faults();
        site.hang(false);
        eventually("the zone is back", || site.happened("zone included"));
        site.has_copies(6);
        site.check_zone_3();
    });
}

#[test]
fn a_zone_that_a_fault_cuts_off_for_long_goes_out_too() {
    Site::test("/mnt/az3", NEVER, AT_ONCE, |site| {
        let node = "az3".into();
        site.cluster.start_fault(Fault::Partition { node }).unwrap();
        eventually("the zone is out", || site.happened("zone excluded"));
        site.commit_some();
        site.cluster.end_faults();
        eventually("the zone is back", || site.happened("zone included"));
        site.check_zone_3();
    });
}
