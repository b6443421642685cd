//! Volumes on more than six nodes: a group has its six copies on some of them, two in each zone, and whatever is lost within the promise -
//! a zone and one node more - everything that was acknowledged is found.

use crate::common::{self, WITHIN};
use crate::objects::Objects;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::{Duration, Instant};

use aurora_engine::Table;
use aurora_page::Lsn;
use aurora_runtime::{
    BackupOptions, Cluster, Error, NodePlacement, NodeState, NodeStatus, OpenOptions, RestoreAt,
    Status, Target,
};
use aurora_store::{Disk, MemDisk};
use common::places::ShmDir;
use common::seeds::{Dice, run_seeds};
use common::{
    TempDir, accounts, balance, bulky, eventually, has_bulk, never, put, put_bulk, remove_dir,
};

/// So many nodes in each zone, from `az1/node1` on.
fn nodes(zones: [usize; 3]) -> Vec<NodePlacement> {
    let zones = (1..).zip(zones);
    let nodes = zones.flat_map(|(zone, count)| (0..count).map(move |_| format!("az{zone}")));
    let place = |(number, az): (i32, String)| NodePlacement {
        path: PathBuf::from(&az).join(format!("node{number}")),
        az,
    };
    (1..).zip(nodes).map(place).collect()
}

/// Segments of 32 pages, of which a few large rows fill one.
fn spread(dir: impl Into<PathBuf>, zones: [usize; 3]) -> OpenOptions {
    OpenOptions {
        nodes: Some(nodes(zones)),
        segment_bytes: Some(1 << 20),
        rebuild_after: Duration::ZERO,
        ..OpenOptions::at(dir)
    }
}

/// Writes large rows until the volume has so many groups; gives how many rows there are.
fn grow(cluster: &Cluster, from: i64, groups: u64) -> i64 {
    let table = bulky(cluster);
    let mut next = from;
    while cluster.status().segments < groups {
        put_bulk(cluster, &table, next).unwrap();
        next += 1;
    }
    next
}

fn check_bulk(cluster: &Cluster, rows: i64, about: &str) {
    let table = bulky(cluster);
    cluster.engine().evict_all();
    for id in 0..rows {
        assert!(has_bulk(cluster, &table, id), "{about}: row {id}");
    }
}

/// Copies that the nodes of each zone have, tails for themselves.
fn loads(status: &Status) -> BTreeMap<(&str, bool), Vec<usize>> {
    let mut loads: BTreeMap<(&str, bool), Vec<usize>> = BTreeMap::new();
    for node in &status.nodes {
        let kind = (&*node.az, node.tail);
        loads.entry(kind).or_default().push(node.groups);
    }
    loads
}

fn all_healthy(cluster: &Cluster, about: &str) {
    eventually(&format!("{about}: every copy has everything"), || {
        let status = cluster.status();
        let healthy = |node: &NodeStatus| node.state == NodeState::Healthy;
        status.nodes.iter().all(healthy) && status.copies == [(6, status.segments)]
    });
}

#[test]
fn each_node_has_its_share_of_the_groups_and_of_the_bytes() {
    let dir = TempDir::new();
    let cluster = Cluster::open(OpenOptions {
        // Images double a node's bytes, and those with few groups have theirs first.
        background_bytes_per_s: 1 << 20,
        ..spread(&dir.0, [5, 3, 2])
    })
    .unwrap();
    let rows = grow(&cluster, 0, 25);
    check_bulk(&cluster, rows, "while it is open");
    cluster.flush_now().unwrap();
    all_healthy(&cluster, "nothing was lost");
    let status = cluster.status();
    for (zone, loads) in loads(&status) {
        assert_eq!(
            loads.iter().sum::<usize>() as u64,
            2 * status.segments,
            "{zone:?}"
        );
        let spread = loads.iter().max().unwrap() - loads.iter().min().unwrap();
        assert!(spread <= 1, "{zone:?}: {loads:?}");
    }
    // Five nodes share two copies. How much of their layers is merged by now is the background's affair.
    let bytes = |node: usize| status.nodes[node].bytes;
    assert!(
        (0..5).map(bytes).sum::<u64>() < 4 * bytes(9),
        "{:?}",
        status.nodes
    );
    cluster.close().unwrap();
    let cluster = Cluster::open(spread(&dir.0, [5, 3, 2])).unwrap();
    check_bulk(&cluster, rows, "opened again");
    let rows = grow(&cluster, rows, 30);
    drop(cluster);
    let reader = OpenOptions {
        read_only: true,
        ..OpenOptions::at(&dir.0)
    };
    check_bulk(&Cluster::open(reader).unwrap(), rows, "read only");
}

/// Each zone with one node more, of which there are three: what is left is two copies of most groups and one of some... of three that any
/// recovery hears.
#[test]
fn a_zone_and_one_node_more_may_be_gone_before_an_opening() {
    let zones = [3, 3, 3];
    for zone in 1..=3 {
        let dir = TempDir::new();
        let cluster = Cluster::open(spread(&dir.0, zones)).unwrap();
        let table = accounts(&cluster);
        let mut rows = grow(&cluster, 0, 8);
        cluster.flush_now().unwrap();
        rows = grow(&cluster, rows, 12);
        put(&cluster, &table, &[(1, 1)]).unwrap();
        drop(cluster);
        for more in 0..3 {
            let about = format!("az{zone} and {more}");
            let other = zone % 3 + 1;
            remove_dir(dir.0.join(format!("az{zone}")));
            remove_dir(
                dir.0
                    .join(format!("az{other}/node{}", 3 * (other - 1) + 1 + more)),
            );
            let cluster = Cluster::open(spread(&dir.0, zones)).unwrap();
            check_bulk(&cluster, rows, &about);
            let table = accounts(&cluster);
            assert_eq!(balance(&cluster, &table, 1).unwrap(), Some(1), "{about}");
            rows = grow(&cluster, rows, cluster.status().segments + 1);
            cluster.repair_now().unwrap();
            all_healthy(&cluster, &about);
        }
    }
}

#[test]
fn too_many_lost_nodes_are_named() {
    let dir = TempDir::new();
    let cluster = Cluster::open(spread(&dir.0, [3, 3, 3])).unwrap();
    let rows = grow(&cluster, 0, 12);
    drop(cluster);
    let kept = TempDir::new();
    std::fs::create_dir_all(&kept.0).unwrap();
    let away = ["az1/node1", "az1/node2", "az2/node4", "az2/node5"];
    for (number, node) in away.iter().enumerate() {
        std::fs::rename(dir.0.join(node), kept.0.join(number.to_string())).unwrap();
    }
    let error = Cluster::open(spread(&dir.0, [3, 3, 3])).err().unwrap();
    match &error {
        Error::QuorumLost {
            have, of, missing, ..
        } => {
            assert!(*have < 3 && *of == 6, "{error}");
            assert_eq!(missing[..], away);
        }
        other => panic!("expected QuorumLost, got {other}"),
    }
    for (number, node) in away.iter().enumerate() {
        std::fs::rename(kept.0.join(number.to_string()), dir.0.join(node)).unwrap();
    }
    check_bulk(
        &Cluster::open(spread(&dir.0, [3, 3, 3])).unwrap(),
        rows,
        "brought back",
    );
}

#[test]
fn lost_nodes_are_made_anew_in_their_places_while_commits_go_on() {
    let dir = TempDir::new();
    let cluster = Cluster::open(spread(&dir.0, [3, 4, 2])).unwrap();
    let table = accounts(&cluster);
    let rows = grow(&cluster, 0, 12);
    cluster.flush_now().unwrap();
    let (stop, next) = (AtomicBool::new(false), AtomicI64::new(0));
    std::thread::scope(|scope| {
        let running = common::StopOnDrop(&stop);
        let writer = scope.spawn(|| {
            while !stop.load(Ordering::Acquire) {
                let id = next.load(Ordering::Acquire);
                put(&cluster, &table, &[(id, id)]).unwrap();
                next.store(id + 1, Ordering::Release);
            }
        });
        for lost in [
            &["az1/node1"][..],
            &["az2"],
            &["az3"],
            &["az1/node3", "az2/node7"],
        ] {
            lost.iter()
                .for_each(|place| remove_dir(common::move_aside(dir.0.join(place))));
            let before = next.load(Ordering::Acquire);
            eventually("the loss is noticed", || {
                let events = cluster.events();
                let is_lost = |place: &&str| {
                    let of = |event: &&aurora_runtime::Event| event.who.starts_with(*place);
                    events
                        .iter()
                        .filter(of)
                        .any(|event| event.what == "node repaired")
                };
                lost.iter().all(is_lost)
            });
            all_healthy(&cluster, &format!("{lost:?}"));
            eventually("commits go on", || {
                next.load(Ordering::Acquire) > before + 20
            });
        }
        drop(running);
        writer.join().unwrap();
    });
    check_bulk(&cluster, rows, "while it is open");
    drop(cluster);
    // What was made anew stands for itself.
    remove_dir(dir.0.join("az1"));
    remove_dir(dir.0.join("az2/node4"));
    let cluster = Cluster::open(spread(&dir.0, [3, 4, 2])).unwrap();
    check_bulk(&cluster, rows, "without the others");
    let table = accounts(&cluster);
    for id in 0..next.load(Ordering::Acquire) {
        assert_eq!(balance(&cluster, &table, id).unwrap(), Some(id));
    }
}

/// Logs of their own have what their nodes have, and no more.
#[test]
fn nodes_on_other_devices_have_logs_of_their_own_groups() {
    let (dir, shm) = (TempDir::new(), ShmDir::new());
    let options = || {
        let mut options = spread(&dir.0, [3, 3, 3]);
        for node in options
            .nodes
            .iter_mut()
            .flatten()
            .filter(|node| node.az != "az1")
        {
            node.path = shm.0.join(&node.path);
        }
        options
    };
    let mut rows = 0;
    for round in 1..=3 {
        let cluster = Cluster::open(options()).unwrap();
        check_bulk(&cluster, rows, "opened again");
        rows = grow(&cluster, rows, 6 * round);
        all_healthy(&cluster, "over two devices");
        if round == 2 {
            cluster.flush_now().unwrap();
        }
    }
    remove_dir(shm.0.join("az2"));
    remove_dir(shm.0.join("az3/node8"));
    check_bulk(
        &Cluster::open(options()).unwrap(),
        rows,
        "with a zone and a node lost",
    );
}

#[test]
fn back_and_forward_over_growth() {
    let disk = Arc::new(MemDisk::new());
    let cluster = Cluster::open_on(spread("/c", [3, 3, 2]), disk).unwrap();
    let table = accounts(&cluster);
    put(&cluster, &table, &[(1, 1)]).unwrap();
    let rows = grow(&cluster, 0, 6);
    let there = put(&cluster, &table, &[(1, 2)]).unwrap();
    let more = grow(&cluster, rows, 12);
    let last = put(&cluster, &table, &[(1, 3)]).unwrap();
    let go = |to: Lsn| cluster.backtrack(&Target::Lsn(to), false, &never).unwrap();
    go(there.lsn);
    assert_eq!(balance(&cluster, &table, 1).unwrap(), Some(2));
    check_bulk(&cluster, rows, "back");
    assert!(!has_bulk(&cluster, &bulky(&cluster), more - 1));
    put(&cluster, &table, &[(1, 4)]).unwrap();
    go(last.lsn);
    assert_eq!(balance(&cluster, &table, 1).unwrap(), Some(3));
    check_bulk(&cluster, more, "forward");
    all_healthy(&cluster, "forward");
}

#[test]
fn with_tails_a_group_has_one_full_copy_and_one_tail_in_each_zone() {
    let dir = TempDir::new();
    let options = || OpenOptions {
        tails: Some(true),
        ..spread(&dir.0, [4, 4, 2])
    };
    let cluster = Cluster::open(options()).unwrap();
    let rows = grow(&cluster, 0, 12);
    cluster.flush_now().unwrap();
    let status = cluster.status();
    let count = |tails: bool| {
        let of_kind = status.nodes.iter().filter(|node| node.tail == tails);
        of_kind.map(|node| node.groups as u64).sum::<u64>()
    };
    assert_eq!(
        (count(false), count(true)),
        (3 * status.segments, 3 * status.segments)
    );
    eventually("the tails have given up their layers", || {
        let status = cluster.status();
        let mut tails = status.nodes.iter().filter(|node| node.tail);
        tails.all(|node| node.bytes == 0)
    });
    check_bulk(&cluster, rows, "full copies have everything");
    drop(cluster);
    // Full nodes are node1, node3, node5, node7 and node9.
    for lost in ["az1/node1", "az2/node5", "az2/node7"] {
        remove_dir(dir.0.join(lost));
        let cluster = Cluster::open(options()).unwrap();
        check_bulk(&cluster, rows, lost);
        cluster.repair_now().unwrap();
        all_healthy(&cluster, lost);
    }
}

/// No node has everything: some that have it together are read.
#[test]
fn clones_of_now_and_of_before_have_everything() {
    let dir = TempDir::new();
    let cluster = Cluster::open(spread(dir.0.join("source"), [4, 3, 2])).unwrap();
    let table = accounts(&cluster);
    let rows = grow(&cluster, 0, 10);
    let before = put(&cluster, &table, &[(1, 1)]).unwrap();
    cluster.flush_now().unwrap();
    // Some of it is in layers, some in memory.
    let more = grow(&cluster, rows, 13);
    put(&cluster, &table, &[(1, 2)]).unwrap();
    let on_disk = OpenOptions::at(dir.0.join("clone"));
    let copy = cluster.clone_to(on_disk.clone(), None).unwrap();
    let in_memory = cluster.clone_to(OpenOptions::memory(), None).unwrap();
    let at = Target::Lsn(before.lsn);
    let earlier = cluster.clone_to(OpenOptions::memory(), Some(&at)).unwrap();
    drop(cluster);
    remove_dir(dir.0.join("source"));
    let check = |cluster: &Cluster, rows: i64, value: i64, about: &str| {
        check_bulk(cluster, rows, about);
        let found = balance(cluster, &accounts(cluster), 1).unwrap();
        assert_eq!(found, Some(value), "{about}");
    };
    check(&in_memory, more, 2, "in memory");
    check(&earlier, rows, 1, "as it was before");
    check(&copy, more, 2, "on disk");
    // Layers of several nodes are merged, and none takes another one's place.
    let all = grow(&copy, more, 16);
    copy.close().unwrap();
    let copy = Cluster::open(on_disk).unwrap();
    check(&copy, all, 2, "on disk, opened again");
}

/// A cluster on a disk in memory, and what it must have.
struct Life {
    dice: Dice,
    disk: Arc<MemDisk>,
    /// Where its backup lies.
    objects: Arc<Objects>,
    zones: [usize; 3],
    tails: bool,
    cluster: Option<Cluster>,
    balances: BTreeMap<i64, i64>,
    bulk: i64,
    /// Nodes that came later.
    added: u32,
}

impl Life {
    fn new(seed: u64) -> Life {
        let mut dice = Dice(seed);
        let zones = [(); 3].map(|()| 2 + dice.below(4) as usize);
        // One more than six at the least.
        let zones = [zones[0] + 1, zones[1], zones[2]];
        let mut life = Life {
            dice,
            disk: Arc::new(MemDisk::faulty()),
            objects: Arc::default(),
            zones,
            tails: seed % 2 == 1,
            cluster: None,
            balances: BTreeMap::new(),
            bulk: 0,
            added: 0,
        };
        life.open();
        life
    }

    fn backup(&self) -> BackupOptions {
        BackupOptions {
            place: Some(self.objects.clone()),
            ..BackupOptions::new("/objects")
        }
    }

    fn open(&mut self) {
        let options = OpenOptions {
            backup: Some(self.backup()),
            tails: Some(self.tails),
            ..spread("/c", self.zones)
        };
        self.cluster = Some(Cluster::open_on(options, self.disk.clone()).unwrap());
    }

    fn here(&self) -> (&Cluster, Arc<Table>) {
        let cluster = self.cluster.as_ref().unwrap();
        (cluster, accounts(cluster))
    }

    fn write(&mut self) {
        let rows: Vec<(i64, i64)> = (0..1 + self.dice.below(20))
            .map(|_| (self.dice.below(500) as i64, self.dice.below(1000) as i64))
            .collect();
        let (cluster, table) = self.here();
        put(cluster, &table, &rows).unwrap();
        self.balances.extend(rows);
    }

    fn write_much(&mut self) {
        let large = 1 + self.dice.below(12) as i64;
        let (cluster, _) = self.here();
        let table = bulky(cluster);
        (0..large).for_each(|n| put_bulk(cluster, &table, self.bulk + n).unwrap());
        self.bulk += large;
    }

    /// The directories of the nodes, by zone.
    fn places(&self) -> BTreeMap<String, Vec<PathBuf>> {
        let mut places: BTreeMap<String, Vec<PathBuf>> = BTreeMap::new();
        for node in self.here().0.status().nodes {
            let dir = Path::new("/c").join(node.path);
            places.entry(node.az).or_default().push(dir);
        }
        places
    }

    fn pick<T: Clone>(&mut self, of: &[T]) -> T {
        of[self.dice.below(of.len() as u64) as usize].clone()
    }

    /// A node comes, one is to go, or those that have nothing any more do.
    fn regroup(&mut self) {
        let nodes = self.here().0.status().nodes;
        let az = format!("az{}", 1 + self.dice.below(3));
        let here: Vec<_> = nodes.iter().filter(|node| node.az == az).collect();
        let stay: Vec<_> = here.iter().filter(|node| !node.draining).collect();
        let (cluster, _) = self.here();
        // Two stay, or one of each kind.
        let least = if self.tails { 1 } else { 2 };
        let like = |tail: bool| stay.iter().filter(|node| node.tail == tail).count();
        let may_go: Vec<_> = stay.iter().filter(|n| like(n.tail) > least).collect();
        if !may_go.is_empty() && stay.len() == here.len() {
            let node = &may_go[(self.bulk % 3) as usize % may_go.len()].path;
            return cluster.drain_node(node, false).unwrap();
        }
        for node in here.iter().filter(|node| node.draining && node.groups == 0) {
            cluster.remove_node(&node.path).unwrap();
        }
        if here.len() < 5 {
            let path = format!("{az}/more{}", self.added);
            cluster.add_node(&place(&az, path)).unwrap();
            self.added += 1;
        }
    }

    fn lose(&self, place: &Path) {
        self.disk.remove_dir_all(place).unwrap();
    }

    /// Up to a zone and a node more are lost, or the power fails.
    fn reopen(&mut self) {
        all_healthy_but_lost(self.here().0, "before it is opened again");
        let places: Vec<Vec<PathBuf>> = self.places().into_values().collect();
        let close = self.dice.below(2) == 0;
        let cluster = self.cluster.take().unwrap();
        if close {
            cluster.close().unwrap();
        }
        drop(cluster);
        if self.dice.below(2) == 0 {
            self.disk = Arc::new(self.disk.crash(self.dice.next()));
        }
        let zone = self.dice.below(3) as usize;
        if self.dice.below(2) == 0 {
            places[zone].iter().for_each(|node| self.lose(node));
        }
        if self.dice.below(2) == 0 {
            let node = self.pick(&places[(zone + 1) % 3]);
            self.lose(&node);
        }
        self.open();
    }

    /// A node is lost while the cluster is open, and there again when this ends.
    fn lose_one(&mut self) {
        all_healthy_but_lost(self.here().0, "before a node is lost");
        let places: Vec<PathBuf> = self.places().into_values().flatten().collect();
        let node = self.pick(&places);
        self.lose(&node);
        self.write();
        self.here().0.repair_now().unwrap();
    }

    /// What is there, and what a clone and a restore make of it.
    fn check(&self, about: &str) {
        let (cluster, _) = self.here();
        self.check_in(cluster, about);
        let clone = cluster.clone_to(OpenOptions::memory(), None).unwrap();
        self.check_in(&clone, &format!("{about}, a clone"));
        cluster.backup_wait(None, WITHIN, &never).unwrap();
        let (from, latest) = (self.backup(), RestoreAt::Latest);
        let (restored, _) = Cluster::restore(OpenOptions::memory(), &from, &latest).unwrap();
        self.check_in(&restored, &format!("{about}, a restore"));
    }

    fn check_in(&self, cluster: &Cluster, about: &str) {
        let table = accounts(cluster);
        check_bulk(cluster, self.bulk, about);
        for id in 0..500 {
            let found = balance(cluster, &table, id).unwrap();
            assert_eq!(found, self.balances.get(&id).copied(), "{about}: row {id}");
        }
    }
}

#[test]
fn whatever_is_lost_within_the_promise_everything_acknowledged_is_found() {
    run_seeds("NODES", 8, |seed| {
        let mut life = Life::new(seed);
        for step in 0..30 {
            match life.dice.below(12) {
                0..4 => life.write(),
                4..6 => life.write_much(),
                6 => life.here().0.flush_now().unwrap(),
                7 => life.lose_one(),
                8 => life.here().0.repair_now().unwrap(),
                9..11 => life.regroup(),
                _ => {
                    life.reopen();
                    life.check(&format!(
                        "seed {seed}, step {step}, {:?}, tails {}",
                        life.zones, life.tails
                    ));
                }
            }
        }
        level(life.here().0, &format!("seed {seed}"));
        life.check(&format!("seed {seed}, at the end"));
    });
}

fn place(az: &str, path: impl Into<PathBuf>) -> NodePlacement {
    NodePlacement {
        az: az.into(),
        path: path.into(),
    }
}

/// Nothing moves any more, and each node of a zone has as many copies as the others, but for one.
fn level(cluster: &Cluster, about: &str) {
    let (started, mut pending) = (Instant::now(), None);
    eventually(&format!("{about}: nothing is on its way"), || {
        let status = cluster.status();
        // After a failure, the output tells slow moves from stuck ones.
        let moves = status.background.moves_pending;
        if pending.replace(moves) != Some(moves) {
            println!("{about}: {moves} moves left at {:.1?}", started.elapsed());
        }
        let mut staying = status.clone();
        staying
            .nodes
            .retain(|node| !node.draining && node.state != NodeState::Lost);
        let even =
            |loads: &Vec<usize>| loads.iter().max().unwrap() - loads.iter().min().unwrap() <= 1;
        let mut others = status.nodes.iter().filter(|node| node.draining);
        moves == 0 && loads(&staying).values().all(even) && others.all(|node| node.groups == 0)
    });
    all_healthy_but_lost(cluster, about);
}

fn all_healthy_but_lost(cluster: &Cluster, about: &str) {
    eventually(&format!("{about}: six copies of each group"), || {
        let status = cluster.status();
        status.copies == [(6, status.segments)]
    });
}

fn six_become_twelve_and_the_last_six_stay(tails: bool) {
    let dir = TempDir::new();
    let options = || OpenOptions {
        nodes: None,
        tails: Some(tails),
        ..spread(&dir.0, [2, 2, 2])
    };
    let cluster = Cluster::open(options()).unwrap();
    let mut rows = grow(&cluster, 0, 15);
    for number in 7..13 {
        let az = format!("az{}", number % 3 + 1);
        let path = format!("{az}/node{number}");
        cluster.add_node(&place(&az, path)).unwrap();
        rows = grow(&cluster, rows, cluster.status().segments + 1);
    }
    level(&cluster, "grown");
    // The first node had every group once. Up to an eighth may stay, and some groups have more than others.
    eventually("what went to others takes no room any more", || {
        let nodes = cluster.status().nodes;
        let of_group = |node: &NodeStatus| node.bytes as f64 / node.groups as f64;
        let last = nodes.iter().rfind(|node| !node.tail).unwrap();
        of_group(&nodes[0]) < 1.3 * of_group(last)
    });
    check_bulk(&cluster, rows, "grown");
    drop(cluster);
    let cluster = Cluster::open(options()).unwrap();
    check_bulk(&cluster, rows, "opened again");
    // The first six go, among them all places of the manifest but one.
    for node in 1..=6 {
        cluster
            .drain_node(&format!("az{}/node{node}", (node + 1) / 2), false)
            .unwrap();
    }
    rows = grow(&cluster, rows, cluster.status().segments + 3);
    level(&cluster, "drained");
    for node in 1..=6 {
        let path = format!("az{}/node{node}", (node + 1) / 2);
        cluster.remove_node(&path).unwrap();
        remove_dir(dir.0.join(path));
        put(&cluster, &accounts(&cluster), &[(node, node)]).unwrap();
    }
    check_bulk(&cluster, rows, "shrunk");
    drop(cluster);
    let cluster = Cluster::open(options()).unwrap();
    let nodes = cluster.status().nodes;
    let of_tails = nodes.iter().filter(|node| node.tail).count();
    assert_eq!((nodes.len(), of_tails), (6, if tails { 3 } else { 0 }));
    check_bulk(&cluster, rows, "shrunk and opened again");
    let table = accounts(&cluster);
    (1..=6).for_each(|id| assert_eq!(balance(&cluster, &table, id).unwrap(), Some(id)));
}

#[test]
fn a_cluster_of_six_grows_to_twelve_and_shrinks_again() {
    six_become_twelve_and_the_last_six_stay(false);
}

/// Copies with pages go to nodes with pages, tails to tails.
#[test]
fn a_cluster_with_tails_grows_to_twelve_and_shrinks_again() {
    six_become_twelve_and_the_last_six_stay(true);
}

/// The device of a node is gone and does not come back: others of its zone get what it had.
#[test]
fn what_a_lost_node_had_is_made_anew_on_others_when_its_place_is_gone() {
    let disk = Arc::new(MemDisk::faulty());
    disk.set_device(Path::new("/disk"), 2);
    let options = || {
        let mut options = OpenOptions {
            replace_after: Duration::from_millis(50),
            ..spread("/c", [4, 2, 2])
        };
        let nodes = options.nodes.as_mut().unwrap();
        nodes[0].path = "/disk/node1".into();
        options
    };
    let cluster = Cluster::open_on(options(), disk.clone()).unwrap();
    let rows = grow(&cluster, 0, 10);
    assert!(cluster.status().nodes[0].groups > 0);
    disk.set_device(Path::new("/disk"), 1);
    disk.remove_dir_all(Path::new("/disk")).unwrap();
    eventually("it has no copies any more", || {
        cluster.status().nodes[0].groups == 0
    });
    level(&cluster, "replaced");
    check_bulk(&cluster, rows, "replaced");
    cluster.drain_node("/disk/node1", false).unwrap();
    cluster.remove_node("/disk/node1").unwrap();
    assert_eq!(cluster.status().nodes.len(), 7);
    drop(cluster);
    check_bulk(
        &Cluster::open_on(OpenOptions::at("/c"), disk).unwrap(),
        rows,
        "opened again",
    );
}

#[test]
fn another_zone_takes_the_copies_until_their_own_has_a_node() {
    for tails in [false, true] {
        let disk = Arc::new(MemDisk::faulty());
        disk.set_device(Path::new("/disk"), 2);
        let mut options = OpenOptions {
            replace_after: Duration::from_millis(50),
            repair_across_zones: true,
            tails: Some(tails),
            ..spread("/c", [2, 4, 2])
        };
        options.nodes.as_mut().unwrap()[0].path = "/disk/node1".into();
        let cluster = Cluster::open_on(options, disk.clone()).unwrap();
        let rows = grow(&cluster, 0, 4);
        disk.set_device(Path::new("/disk"), 1);
        disk.remove_dir_all(Path::new("/disk")).unwrap();
        let rows = grow(&cluster, rows, 6);
        eventually("every group has six copies on the others", || {
            let status = cluster.status();
            status.nodes[0].groups == 0 && status.copies == [(6, status.segments)]
        });
        let said = cluster.status().fault_domains();
        assert!(said.contains("three copies in one zone"), "{said}");
        check_bulk(&cluster, rows, "displaced");
        drop(cluster);
        disk.create_dir_all(Path::new("/disk")).unwrap();
        disk.set_device(Path::new("/disk"), 2);
        let cluster = Cluster::open_on(OpenOptions::at("/c"), disk).unwrap();
        eventually("they are back", || cluster.status().displaced_groups == 0);
        all_healthy(&cluster, "back");
        check_bulk(&cluster, rows, "back");
    }
}

/// The bytes in use were those of the largest node, which on eighteen nodes has a third of the volume.
#[test]
fn the_bytes_in_use_are_those_of_one_copy_on_any_number_of_nodes() {
    for (zone, tails) in [(2, false), (6, false), (4, true)] {
        let options = OpenOptions {
            tails: Some(tails),
            volume_bytes_max: (64 << 20) + 5,
            ..spread("/c", [zone; 3])
        };
        let cluster = Cluster::open_on(options, Arc::new(MemDisk::new())).unwrap();
        let rows = grow(&cluster, 0, 7) as u64;
        let (status, written) = (cluster.status(), rows * 60_000);
        let used = status.used_bytes;
        assert!(
            (written..written * 3 / 2).contains(&used),
            "expected about {written}, got {used}"
        );
        assert_eq!(status.volume_bytes_max, 64 << 20);
        check_bulk(&cluster, 1, "from storage");
        let done = cluster.activity(Duration::MAX);
        assert!(
            done.commits >= rows && done.writes >= rows && done.reads > 0,
            "{done:?}"
        );
    }
}
