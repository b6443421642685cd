//! Seeded histories of writes, losses, power cuts and node changes, compared with a model.
//!
//! `NODES_SEEDS=100` runs more of them, and `NODES_SEED=7` one.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_engine::Table;
use aurora_page::SplitMix;
use aurora_runtime::{BackupOptions, Cluster, OpenOptions, RestoreAt};
use aurora_store::{Disk, MemDisk};

use super::{all_healthy_but_lost, check_bulk, level, place, spread};
use crate::common::seeds::run_seeds;
use crate::common::{WITHIN, accounts, balance, bulky, never, put, put_bulk};
use crate::objects::Objects;

/// A cluster on an in-memory disk, and its expected content.
struct Scenario {
    dice: SplitMix,
    disk: Arc<MemDisk>,
    /// The object store of the backup.
    objects: Arc<Objects>,
    zones: [usize; 3],
    tails: bool,
    cluster: Option<Cluster>,
    balances: BTreeMap<i64, i64>,
    bulk: i64,
    /// The number of nodes added after creation.
    added: u32,
}

impl Scenario {
    fn new(seed: u64) -> Scenario {
        let mut dice = SplitMix(seed);
        let zones = [(); 3].map(|()| 2 + dice.below(4) as usize);
        // Use at least seven nodes.
        let zones = [zones[0] + 1, zones[1], zones[2]];
        let mut scenario = Scenario {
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
        scenario.open();
        scenario
    }

    fn backup(&self) -> BackupOptions {
        BackupOptions {
            store: Some(self.objects.clone()),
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

    /// Adds a node, drains one, or removes the drained ones.
    fn regroup(&mut self) {
        let nodes = self.here().0.status().nodes;
        let az = format!("az{}", 1 + self.dice.below(3));
        let here: Vec<_> = nodes.iter().filter(|node| node.az == az).collect();
        let stay: Vec<_> = here.iter().filter(|node| !node.draining).collect();
        let (cluster, _) = self.here();
        // A zone keeps two nodes, or one full and one log-only node.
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

    /// Reopens the cluster after a power loss, or the loss of up to a zone and one more node.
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

    /// Removes a node while the cluster is open, and waits for its rebuild.
    fn lose_one(&mut self) {
        all_healthy_but_lost(self.here().0, "before a node is lost");
        let places: Vec<PathBuf> = self.places().into_values().flatten().collect();
        let node = self.pick(&places);
        self.lose(&node);
        self.write();
        self.here().0.repair_now().unwrap();
    }

    /// Checks the cluster, a clone of it and a restore of its backup against the model.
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
fn acknowledged_commits_survive_all_tolerated_faults() {
    run_seeds("NODES", 8, |seed| {
        let mut scenario = Scenario::new(seed);
        for step in 0..30 {
            match scenario.dice.below(12) {
                0..4 => scenario.write(),
                4..6 => scenario.write_much(),
                6 => scenario.here().0.flush_now().unwrap(),
                7 => scenario.lose_one(),
                8 => scenario.here().0.repair_now().unwrap(),
                9..11 => scenario.regroup(),
                _ => {
                    scenario.reopen();
                    scenario.check(&format!(
                        "seed {seed}, step {step}, {:?}, tails {}",
                        scenario.zones, scenario.tails
                    ));
                }
            }
        }
        level(scenario.here().0, &format!("seed {seed}"));
        scenario.check(&format!("seed {seed}, at the end"));
    });
}
