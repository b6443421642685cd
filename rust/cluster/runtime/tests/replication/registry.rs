//! Instances and custom endpoints persist across a close and a crash. A clone has its own.

use crate::common;

use std::sync::Arc;

use aurora_runtime::{Cluster, EndpointRule, OpenOptions, ReplicaSpec};
use aurora_store::MemDisk;
use common::{TempDir, eventually, never, small};

fn names(cluster: &Cluster) -> Vec<String> {
    let all = cluster.instances();
    all.iter().map(|one| one.name().to_owned()).collect()
}

fn add(cluster: &Cluster, name: &str) {
    let spec = ReplicaSpec {
        name: Some(name.into()),
        ..ReplicaSpec::default()
    };
    cluster.add_replica(spec).unwrap();
}

#[test]
fn instances_are_there_after_a_close_as_they_were() {
    let (dir, place) = (TempDir::new(), TempDir::new());
    let ranks = |cluster: &Cluster| {
        let all = cluster.instances();
        let rank = all.iter().map(|one| {
            let cache_bytes = one.cache_stats().bytes_max;
            let (name, class) = (one.name().to_owned(), one.class().to_owned());
            (name, one.tier(), class, cache_bytes)
        });
        rank.collect::<Vec<_>>()
    };
    let cluster = Cluster::open(small(&dir)).unwrap();
    let reports = ReplicaSpec {
        name: Some("reports".into()),
        tier: Some(9),
        class: Some("small".into()),
        region: None,
    };
    cluster.add_replica(reports).unwrap();
    add(&cluster, "gone");
    add(&cluster, "other");
    cluster.remove_replica("gone").unwrap();
    cluster.failover(Some("reports"), false, &never).unwrap();
    let listed = Some(vec!["other".to_owned()]);
    let endpoint: EndpointRule = ("monthly".into(), "READER".into(), listed, vec![]);
    let endpoints = vec![endpoint];
    cluster.set_endpoints(endpoints.clone()).unwrap();
    let before = ranks(&cluster);
    assert_eq!(names(&cluster), ["reports", "other", "instance-1"]);
    cluster.close().unwrap();

    let cluster = Cluster::open(small(&dir)).unwrap();
    assert_eq!(ranks(&cluster), before);
    assert_eq!(cluster.endpoints(), endpoints);
    for options in [OpenOptions::memory(), OpenOptions::at(&place.0)] {
        let clone = cluster.clone_to(options, None).unwrap();
        assert_eq!(names(&clone), ["instance-1"]);
        assert!(clone.endpoints().is_empty());
    }
}

#[test]
fn instances_survive_a_crash() {
    let (options, disk) = (OpenOptions::at("/cluster"), MemDisk::faulty());
    let cluster = Cluster::open_on(options.clone(), Arc::new(disk.clone())).unwrap();
    let after_crash = || {
        let crashed = Arc::new(disk.crash(1));
        names(&Cluster::open_on(options.clone(), crashed).unwrap())
    };
    add(&cluster, "gone");
    add(&cluster, "other");
    assert_eq!(after_crash(), ["instance-1", "gone", "other"]);
    cluster.remove_replica("gone").unwrap();
    assert_eq!(after_crash(), ["instance-1", "other"]);
    cluster.failover(Some("other"), true, &never).unwrap();
    // The registry is written asynchronously.
    eventually("the list has the new writer", || {
        after_crash() == ["other", "instance-1"]
    });
}

#[test]
fn an_opening_has_as_many_replicas_as_it_asks_for_and_keeps_none_of_them() {
    let dir = TempDir::new();
    let open = |replicas| {
        let options = OpenOptions {
            replicas,
            ..small(&dir)
        };
        Cluster::open(options).unwrap()
    };
    let cluster = open(2);
    assert_eq!(names(&cluster), ["instance-1", "instance-2", "instance-3"]);
    add(&cluster, "reports");
    // The new writer replaces the old one in the registry, so the old one lasts only until the close.
    cluster.failover(Some("instance-3"), false, &never).unwrap();
    cluster.close().unwrap();
    for (replicas, expected) in [
        (0, &["instance-3", "reports"][..]),
        (2, &["instance-3", "reports", "instance-1"][..]),
        (1, &["instance-3", "reports"][..]),
    ] {
        let cluster = open(replicas);
        assert_eq!(names(&cluster), expected);
        cluster.close().unwrap();
    }
}
