//! The volume grows up to its maximum size, and no further.

use std::cell::Cell;
use std::sync::Arc;

use aurora_os::error::Error;
use aurora_proto::Volume;
use aurora_store::MemDisk;
use aurora_volume::options::{OpenOptions, SEGMENT_BYTES_DEFAULT, VOLUME_BYTES_MAX};
use aurora_volume::storage::growth::segments_max;

use crate::Cluster;
use crate::testing::ids;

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
        assert!(!parts.instances.is_reclaim_locked());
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
        let membership = meta.manifest.next_membership();
        let mut next = meta.manifest.add_segment(membership.clone()).unwrap();
        next.pgs.resize(groups as usize, membership.clone());
        meta.advance(next).unwrap();
        (1..groups).for_each(|_| parts.volume.add_segment(membership.clone()));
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
