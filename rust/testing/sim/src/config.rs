//! The scenarios, and the parameters that a run derives from its seed.

use std::sync::Arc;

use aurora_node::schedule::FlushLimits;
use aurora_page::injected_bug::Bug;

use crate::env::net::NetConfig;
use crate::env::rng::Rng;
use crate::script::Script;
use crate::workloads::Workload;

/// A scenario: the topology, workload and faults of a run. Page-level scenarios run no database engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scenario {
    /// Page-level: random MTRs, checked page by page against the model.
    Pages,
    /// `Pages` with backups to an object store, and restores.
    Backup,
    /// The database engine and its clients.
    Database(Workload),
    /// Page-level, on up to 12 nodes. Copies move, zones leave the quorum and the volume grows.
    Wide,
    /// A database with replicas and failovers, on the topology of `Wide`.
    Together,
    /// Page-level, with backtracks in both directions and clones.
    Branches,
    /// Page-level, with backtracks and three log-only nodes.
    Tails,
    /// `Tails` on the topology of `Wide`.
    WideTails,
    /// Page-level. Nodes hang, join and leave, and `aurora-control` detects failures and reacts.
    Managed,
    /// `Managed` with a database and replicas.
    Service,
    /// `Managed` with fewer spare nodes. Lost nodes are rebuilt online, and copies may move to other zones.
    Repair,
    /// `Repair` with a database that preallocates segments and is read through its reader endpoint.
    Elastic,
    /// `Repair` where half of the copies are log-only.
    RepairTails,
    /// `Repair` with a database, replicas and bulk loads, with or without log-only copies.
    Loading,
    /// `Repair` with page-level bulk loads, where nodes share a machine and its WAL.
    Embedded,
    /// The workload of `Loading` on the topology of `Embedded`.
    EmbeddedLoading,
    /// Page-level, on one machine that converts its shared WAL to one WAL per zone. Faults corrupt one of these WALs at
    /// a time.
    ZoneWals,
    /// Shared mode: several processes send their locks and commits to one sequencer, which fails over.
    Shared,
    /// `Wide` on storage servers, whose writers also query them for epochs and commits.
    Servers,
    /// Page-level. Six storage servers lose power together, and one zone loses the ends of its WALs.
    Outages,
    /// `Pages` or `Wide` on storage servers, where the manifest is occasionally lost and rebuilt from the nodes.
    LostManifest,
    /// One of the scenarios that have a client workload, chosen by the seed. The write buffer is so small that most
    /// transactions spill their changes to temporary files.
    Spilled,
    /// `Shared` with the small write buffer of `Spilled`.
    SpilledShared,
    /// `Tails`, `WideTails`, `Together` or a `Database` on storage servers, chosen by the seed.
    Served,
}

impl Scenario {
    /// All scenarios.
    pub fn all() -> impl Iterator<Item = Scenario> {
        let bare = std::iter::once(Scenario::Pages);
        let databases = Workload::ALL.into_iter().map(Scenario::Database);
        bare.chain(databases).chain([
            Scenario::Backup,
            Scenario::Wide,
            Scenario::Together,
            Scenario::Branches,
            Scenario::Tails,
            Scenario::WideTails,
            Scenario::Managed,
            Scenario::Service,
            Scenario::Repair,
            Scenario::Elastic,
            Scenario::RepairTails,
            Scenario::Loading,
            Scenario::Embedded,
            Scenario::EmbeddedLoading,
            Scenario::ZoneWals,
            Scenario::Shared,
            Scenario::Servers,
            Scenario::Outages,
            Scenario::LostManifest,
            Scenario::Spilled,
            Scenario::SpilledShared,
            Scenario::Served,
        ])
    }

    /// The client workload, if the scenario has one.
    pub fn workload(self) -> Option<Workload> {
        match self {
            Scenario::Database(workload) => Some(workload),
            Scenario::Together | Scenario::Service => Some(Workload::Replicas),
            Scenario::Elastic => Some(Workload::Endpoints),
            Scenario::Loading | Scenario::EmbeddedLoading => Some(Workload::Followed),
            _ => None,
        }
    }

    /// Whether backtracks are frequent.
    pub fn backtracks(self) -> bool {
        matches!(
            self,
            Scenario::Branches
                | Scenario::Tails
                | Scenario::WideTails
                | Scenario::Database(Workload::Undo)
        )
    }

    /// Whether `aurora-control` decides on failovers, copy moves and repairs. Otherwise the simulator triggers them at
    /// random.
    pub(crate) fn is_managed(self) -> bool {
        matches!(self, Scenario::Managed | Scenario::Service) || self.rebuilds_online()
    }

    /// Whether zones are short of spare nodes, and lost nodes are rebuilt online.
    pub(crate) fn rebuilds_online(self) -> bool {
        matches!(
            self,
            Scenario::Repair | Scenario::Elastic | Scenario::RepairTails | Scenario::Loading
        ) || self.is_embedded()
    }

    /// Whether this is a managed scenario in which several nodes can share one machine and its WAL.
    pub(crate) fn is_embedded(self) -> bool {
        matches!(self, Scenario::Embedded | Scenario::EmbeddedLoading)
    }

    /// Whether segments are preallocated. Page-level runs do not preallocate: they write to random pages, so the volume
    /// would grow without bound.
    pub(crate) fn preallocates_segments(self) -> bool {
        self == Scenario::Elastic
    }

    /// Whether the scenario has page-level bulk loads.
    pub(crate) fn loads(self) -> bool {
        self.clones() || self == Scenario::Embedded
    }

    /// Whether the scenario creates clones.
    pub(crate) fn clones(self) -> bool {
        matches!(self, Scenario::Backup | Scenario::Branches)
    }

    /// Whether GC in this page-level scenario retains abandoned timelines.
    pub(crate) fn keeps_abandoned(self) -> bool {
        self.clones() || matches!(self, Scenario::Tails | Scenario::WideTails)
    }

    /// The scenario with this name.
    pub fn named(name: &str) -> Result<Scenario, String> {
        Scenario::all()
            .find(|kind| kind.name() == name)
            .ok_or_else(|| {
                let known = Vec::from_iter(Scenario::all().map(Scenario::name));
                format!("unknown kind {name}; known: {}", known.join(" "))
            })
    }

    /// The scenario's name on the command line.
    pub fn name(self) -> String {
        match self {
            Scenario::Repair => "mending".to_owned(),
            Scenario::RepairTails => "mendingtails".to_owned(),
            Scenario::Database(workload) => format!("{workload:?}").to_lowercase(),
            other => format!("{other:?}").to_lowercase(),
        }
    }
}

/// The parameters of a run.
#[derive(Clone, Debug)]
pub struct Config {
    /// The seed from which the parameters were drawn.
    pub seed: u64,
    /// The scenario that the caller asked for. Use this one, not `kind`, to replay the run.
    pub requested: Scenario,
    /// The scenario that actually runs. It equals `requested`, except for `Spilled`, `SpilledShared` and `Served`,
    /// which vary another scenario.
    pub kind: Scenario,
    /// The number of storage nodes. They are spread over three zones.
    pub nodes: u16,
    /// Whether each group has one log-only copy per zone.
    pub tails: bool,
    /// Whether zones leave the quorum and copies move under load.
    pub regroup: bool,
    /// Whether a copy may move to another zone when its own zone has no spare node.
    pub across_zones: bool,
    /// True for every eighth seed. The writer then reads from any copy, nodes transfer pages in small parts, and a
    /// backup merges few ranges at a time.
    pub is_stressed: bool,
    /// The number of machines, each with one disk and one WAL. The nodes are spread over them. A single machine models
    /// an embedded cluster.
    pub machines: usize,
    /// Whether each machine is a storage server. Otherwise its nodes share a WAL, as in an embedded cluster.
    pub servers: bool,
    /// The page size in bytes.
    pub page_bytes: usize,
    /// The number of pages per segment.
    pub segment_pages: u64,
    /// The initial number of segments.
    pub segments: u64,
    /// The LSN allocation limit: how far the writer may run ahead of the VDL.
    pub window: u64,
    /// The size of a WAL file in bytes.
    pub log_file_bytes: u64,
    /// The unflushed bytes at which a storage server's sync flushes. Upkeep flushes at a quarter of that.
    pub flush_bytes: u64,
    /// The maximum bytes of records that a node sends to a peer in one reply.
    pub gossip_reply_bytes: u64,
    /// The bytes of pages that repairs may transfer per control tick, in managed runs.
    pub repair_bytes: u64,
    /// The size of an engine's buffer pool.
    pub cache_bytes: u64,
    /// The size of an engine's index of recently changed keys, which detects conflicts.
    pub conflict_bytes: u64,
    /// The size at which a write buffer spills. `None` if it never does.
    pub spill_bytes: Option<u64>,
    /// The network.
    pub net: NetConfig,
    /// The typical interval between faults.
    pub fault_interval_us: u64,
    /// The multiplier for periodic intervals and fault durations. It is 1 in page-level runs.
    pub time_scale: u64,
    /// The time at which faults end and the run starts to quiesce.
    pub end_us: u64,
    /// The maximum number of faults. Shrinking lowers it.
    pub faults_max: u64,
    /// Whether data loss may exceed the fault model. The volume may then stop, but must not return wrong results.
    pub beyond: bool,
    /// The injected bug, if any.
    pub bug: Option<Bug>,
    /// The script that injects the faults, if any.
    pub script: Option<Arc<Script>>,
}

/// The default number of storage nodes.
pub const NODES: u16 = 6;

impl Config {
    /// Draws the parameters of a `Pages` run.
    pub fn draw(seed: u64) -> Config {
        let mut rng = Rng::new(seed ^ 0x5eed);
        Config {
            seed,
            requested: Scenario::Pages,
            kind: Scenario::Pages,
            nodes: NODES,
            tails: false,
            regroup: false,
            across_zones: false,
            is_stressed: seed % 8 == 7,
            machines: *rng.pick(&[1, 3, 6, 6]),
            servers: false,
            page_bytes: *rng.pick(&[1024, 2048]),
            segment_pages: rng.between(2, 6),
            segments: rng.between(1, 3),
            window: *rng.pick(&[20, 100, 1000]),
            log_file_bytes: *rng.pick(&[64 << 10, 256 << 10]),
            flush_bytes: *rng.pick(&[4 << 10, 32 << 10, 256 << 10]),
            gossip_reply_bytes: 2 << 10,
            repair_bytes: 0,
            cache_bytes: 0,
            conflict_bytes: 0,
            spill_bytes: None,
            net: NetConfig {
                delay_us_min: 50,
                delay_us_max: *rng.pick(&[200, 1000, 3000]),
                loss: *rng.pick(&[0, 10, 100]),
                duplicates: *rng.pick(&[0, 20, 100]),
            },
            fault_interval_us: *rng.pick(&[20_000, 50_000, 120_000]),
            time_scale: 1,
            end_us: 600_000,
            faults_max: u64::MAX,
            beyond: false,
            bug: None,
            script: None,
        }
    }

    /// Draws the parameters of a database run of 60 virtual seconds.
    pub fn database(seed: u64, workload: Workload) -> Config {
        let mut rng = Rng::new(seed ^ 0xda7a);
        let (page_sizes, cache_sizes) = match workload {
            // An excerpt is a quarter of a page at most, and only leaves that miss the pool are cut.
            Workload::Lookups => (&[4096; 3], &[32 << 10; 3]),
            _ => (&[1024, 2048, 4096], &[32 << 10, 64 << 10, 1 << 20]),
        };
        Config {
            requested: Scenario::Database(workload),
            kind: Scenario::Database(workload),
            spill_bytes: (workload == Workload::Bulk).then_some(1 << (10 + seed % 3)),
            page_bytes: *rng.pick(page_sizes),
            segment_pages: *rng.pick(&[64, 64, 128]),
            segments: 1,
            // The LSN allocation limit must exceed the largest MTR, and an MTR that frees pages has a little over 2,048
            // records.
            window: *rng.pick(&[2_500, 10_000]),
            log_file_bytes: *rng.pick(&[256 << 10, 1 << 20]),
            flush_bytes: *rng.pick(&[16 << 10, 64 << 10, 256 << 10]),
            gossip_reply_bytes: 128 << 10,
            cache_bytes: *rng.pick(cache_sizes),
            conflict_bytes: *rng.pick(&[512, 4 << 10, 1 << 20]),
            net: NetConfig {
                delay_us_min: 50,
                delay_us_max: *rng.pick(&[400, 1000, 3000]),
                loss: *rng.pick(&[0, 5, 40]),
                duplicates: *rng.pick(&[0, 20, 100]),
            },
            fault_interval_us: *rng.pick(&[500_000, 1_000_000, 3_000_000]),
            time_scale: 100,
            end_us: 60_000_000,
            ..Config::draw(seed)
        }
    }

    /// Draws the parameters of any scenario.
    pub fn of(seed: u64, kind: Scenario) -> Config {
        let drawn = match kind {
            Scenario::Spilled => {
                let bases =
                    Vec::from_iter(Scenario::all().filter(|base| base.workload().is_some()));
                return Config::of(seed, bases[seed as usize % bases.len()]).spilling(kind);
            }
            Scenario::SpilledShared => return Config::of(seed, Scenario::Shared).spilling(kind),
            Scenario::Served => {
                let workload = Workload::ALL[seed as usize / 4 % Workload::ALL.len()];
                let bases = [
                    Scenario::Tails,
                    Scenario::WideTails,
                    Scenario::Together,
                    Scenario::Database(workload),
                ];
                return Config {
                    requested: kind,
                    ..Config::of(seed, bases[seed as usize % 4]).on_servers()
                };
            }
            Scenario::ZoneWals => Config {
                machines: 1,
                fault_interval_us: 20_000,
                ..Config::draw(seed)
            },
            Scenario::Shared => Config {
                fault_interval_us: Config::draw(seed).fault_interval_us,
                end_us: 3_000_000,
                ..Config::database(seed, Workload::Append)
            },
            Scenario::Tails => Config {
                tails: true,
                // Use larger transfers, because two lost full copies may have to be rebuilt from one full copy and
                // three log-only ones.
                gossip_reply_bytes: 16 << 10,
                ..Config::draw(seed)
            },
            Scenario::Backup | Scenario::Branches => Config {
                fault_interval_us: Config::draw(seed).fault_interval_us / 2,
                ..Config::draw(seed)
            },
            Scenario::Database(workload) => Config::database(seed, workload),
            Scenario::Pages => Config::draw(seed),
            Scenario::Wide => Config::draw(seed).spread(),
            Scenario::Servers => Config::draw(seed).spread().on_servers(),
            Scenario::LostManifest if seed % 3 == 2 => Config::draw(seed).spread().on_servers(),
            Scenario::Outages | Scenario::LostManifest => Config::draw(seed).on_servers(),
            Scenario::WideTails => Config::of(seed, Scenario::Tails).spread(),
            Scenario::Together => Config::database(seed, Workload::Replicas).spread(),
            Scenario::Managed => Config {
                fault_interval_us: 20_000,
                ..Config::draw(seed).managed(kind, 16)
            },
            Scenario::Service => Config::database(seed, Workload::Replicas).managed(kind, 4),
            Scenario::Repair => Config {
                fault_interval_us: 20_000,
                ..Config::draw(seed).managed(kind, 12)
            },
            Scenario::Elastic => Config::database(seed, Workload::Endpoints).managed(kind, 2),
            Scenario::RepairTails => Config {
                fault_interval_us: 20_000,
                ..Config::of(seed, Scenario::Tails).managed(kind, 12)
            },
            Scenario::Loading => Config {
                tails: Rng::new(seed ^ 0x7a11).chance(400),
                ..Config::database(seed, Workload::Followed).managed(kind, 2)
            },
            Scenario::Embedded => {
                let mut rng = Rng::new(seed ^ 0xe3be);
                Config {
                    machines: *rng.pick(&[1, 1, 3, 6]),
                    tails: rng.chance(400),
                    // Slow repairs, so that more faults overlap with them.
                    repair_bytes: 4 << 10,
                    ..Config::of(seed, Scenario::RepairTails)
                }
            }
            Scenario::EmbeddedLoading => Config {
                machines: Config::of(seed, Scenario::Embedded).machines,
                ..Config::of(seed, Scenario::Loading)
            },
        };
        Config {
            requested: kind,
            kind,
            ..drawn
        }
    }

    /// Makes transactions spill from their first, second or third change on.
    fn spilling(self, requested: Scenario) -> Config {
        let spill_bytes = Some(*Rng::new(self.seed ^ 0x5b11).pick(&[1, 64, 200]));
        Config {
            requested,
            spill_bytes,
            ..self
        }
    }

    /// Gives each node a storage server.
    fn on_servers(self) -> Config {
        Config {
            servers: true,
            machines: self.nodes.into(),
            ..self
        }
    }

    /// Spreads the run over 6 to 12 nodes and enables membership changes.
    fn spread(self) -> Config {
        let mut rng = Rng::new(self.seed ^ 0x51de);
        let nodes = *rng.pick(&[6, 9, 9, 12]);
        Config {
            nodes,
            regroup: true,
            machines: *rng.pick(&[3, usize::from(nodes)]),
            segments: rng.between(2, 5),
            ..self
        }
    }

    /// Turns the run into a managed one, on twelve machines with one node each.
    fn managed(self, kind: Scenario, segments_max: u64) -> Config {
        let mut rng = Rng::new(self.seed ^ 0x3a9e);
        Config {
            nodes: 12,
            machines: 12,
            regroup: true,
            segments: rng.between(segments_max / 2, segments_max),
            repair_bytes: self.gossip_reply_bytes * rng.between(1, 4) / 2,
            across_zones: kind.rebuilds_online() && rng.chance(800),
            ..self
        }
    }

    /// The maximum bytes in one part of a transfer between nodes.
    pub(crate) fn part_bytes(&self) -> u64 {
        match self.is_stressed {
            true => self.gossip_reply_bytes,
            false => u64::MAX,
        }
    }

    /// The command that replays this run with its trace.
    pub fn replay_command(&self) -> String {
        let (what, drawn) = match &self.script {
            Some(script) => (
                format!("--script {}", script.path),
                script.config(self.seed),
            ),
            None => (
                format!("--kind {}", self.requested.name()),
                Config::of(self.seed, self.requested),
            ),
        };
        let mut out = format!(
            "cargo run --locked --release -p aurora-sim -- {what} --seeds {} --trace",
            self.seed
        );
        if let Some(bug) = self.bug.filter(|_| self.bug != drawn.bug) {
            out += &format!(" --planted {bug:?}");
        }
        if self.faults_max != drawn.faults_max {
            out += &format!(" --faults {}", self.faults_max);
        }
        if self.end_us != drawn.end_us {
            out += &format!(" --end {}", self.end_us);
        }
        if self.beyond {
            out += " --beyond";
        }
        out
    }

    /// Injects a bug.
    pub fn with(mut self, bug: Bug) -> Config {
        self.bug = Some(bug);
        self
    }

    /// Whether every commit that allocates an extent is staged: it writes the new extent's pages first and commits
    /// afterwards. Normally only very large commits do that.
    pub(crate) fn stages_commits(&self) -> bool {
        Rng::new(self.seed ^ 0x57a6).chance(250)
    }

    /// Whether each large commit combines its changes to a leaf into one log record.
    pub(crate) fn combines_records(&self) -> bool {
        self.stages_commits() || Rng::new(self.seed ^ 0xc0b1).chance(333)
    }

    /// The calls that the repair of a corrupt node makes before a round's time is up. With one, faults may fall between
    /// any two steps.
    pub(crate) fn repair_calls(&self) -> usize {
        *Rng::new(self.seed ^ 0xca11).pick(&[1, 16])
    }

    /// The sizes at which upkeep flushes.
    pub(crate) fn flush_limits(&self) -> FlushLimits {
        FlushLimits {
            memory_bytes: self.flush_bytes / 4,
            wal_bytes: 4 * self.log_file_bytes,
        }
    }

    /// With every third seed, new pages replace those that have been idle for a millisecond.
    pub fn idle_page_us(&self) -> Option<i64> {
        (self.seed % 3 == 2).then_some(1_000)
    }
}
