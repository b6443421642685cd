//! Events persist across restarts, and a corrupt event file does not prevent an open.

use crate::common;

use std::fs;

use aurora_runtime::{Cluster, OpenOptions};
use common::{TempDir, accounts, balance, eventually, never, put, small};

fn happened(cluster: &Cluster) -> Vec<(String, String)> {
    let events = cluster.events();
    let event = |event: &aurora_runtime::Event| (event.what.to_string(), event.who.clone());
    events.iter().map(event).collect()
}

#[test]
fn what_happened_is_listed_after_the_next_opening() {
    let dir = TempDir::new();
    let cluster = Cluster::open(OpenOptions {
        replicas: 1,
        ..small(&dir)
    })
    .unwrap();
    let table = accounts(&cluster);
    put(&cluster, &table, &[(1, 1)]).unwrap();
    cluster.failover(None, false, &never).unwrap();
    let before = cluster.events();
    assert_eq!(before.last().unwrap().what, "failover");
    // The maintenance thread persists events, so they do not depend on a clean close.
    eventually("the events are on disk", || {
        fs::metadata(dir.0.join("events")).is_ok_and(|file| file.len() > 100)
    });
    cluster.close().unwrap();

    let reader = Cluster::open(OpenOptions {
        read_only: true,
        ..small(&dir)
    })
    .unwrap();
    assert_eq!(reader.events(), before);
    reader.close().unwrap();

    let cluster = Cluster::open(small(&dir)).unwrap();
    assert_eq!(cluster.events(), before);
    cluster.add_replica(Default::default()).unwrap();
    let all = happened(&cluster);
    assert_eq!(all.len(), before.len() + 1);
    cluster.close().unwrap();
    let cluster = Cluster::open(small(&dir)).unwrap();
    assert_eq!(happened(&cluster), all);
}

#[test]
fn a_damaged_or_strange_file_hinders_no_opening() {
    let dir = TempDir::new();
    let cluster = Cluster::open(small(&dir)).unwrap();
    let table = accounts(&cluster);
    put(&cluster, &table, &[(1, 1)]).unwrap();
    cluster.add_replica(Default::default()).unwrap();
    cluster.close().unwrap();
    let path = dir.0.join("events");
    let well = fs::read(&path).unwrap();
    let strange: [&dyn Fn(); 4] = [
        &|| fs::write(&path, &well[..well.len() - 1]).unwrap(),
        &|| fs::write(&path, vec![0x5a; 1 << 20]).unwrap(),
        &|| fs::remove_file(&path).unwrap(),
        &|| {
            fs::remove_file(&path).unwrap();
            fs::create_dir(&path).unwrap();
        },
    ];
    for make in strange {
        make();
        let cluster = Cluster::open(small(&dir)).unwrap();
        let table = accounts(&cluster);
        assert_eq!(balance(&cluster, &table, 1).unwrap(), Some(1));
        assert_eq!(happened(&cluster), []);
        cluster.add_replica(Default::default()).unwrap();
        put(&cluster, &table, &[(2, 2)]).unwrap();
        cluster.close().unwrap();
    }
}
