//! What a seed decides before anything happens.

use crate::env::net::NetConfig;
use crate::env::rng::Rng;
use crate::injected_bug::InjectedBug;
use crate::workloads::Workload;

/// What is above the copies of a world.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Nothing: random MTRs, page by page against a model.
    Pages,
    /// The same, with a backup of it in an object store, and restores.
    Backup,
    /// The database engine and its clients.
    Database(Workload),
    /// Bare pages on more nodes, whose groups move while zones go out and the volume grows.
    Wide,
    /// A database with replicas and failovers, on nodes like those.
    Together,
    /// Bare pages of a volume that goes back and forward, and is cloned.
    Branches,
    /// Bare pages of a volume that goes back and forward, and of which three nodes keep the end of the log only.
    Tails,
    /// The same on more nodes, whose groups move.
    WideTails,
    /// Bare pages on nodes that hang, come and go, where `aurora-control` finds failures and decides what follows.
    Managed,
    /// A database with replicas in such a world.
    Service,
    /// Bare pages in such a world with fewer nodes: lost ones are made anew beside the writer, and copies may leave their zone.
    Mending,
    /// A database in a world like that, which grows ahead of need and is read through its reader endpoint.
    Elastic,
    /// A world like `Mending` in which half of the copies are tails.
    MendingTails,
    /// A database with replicas and bulk loads in a world like `Mending`, with tails or without.
    Loading,
    /// Bare pages and bulk loads in such a world, where nodes share a machine and its log.
    Embedded,
    /// The database of `Loading` above nodes like those.
    EmbeddedLoading,
    /// Bare pages on one machine, which converts its shared WAL to one for each zone, and then has them damaged one at a time.
    ZoneWals,
    /// Followers in several processes, which lock and commit at a sequencer that changes.
    Shared,
    /// A world like `Wide` whose nodes act as storage servers: they drop copies by a manifest that they hear late, and
    /// the writers ask them for their epochs and for commits.
    Servers,
    /// Bare pages on six machines that lose their power together, and with it the ends of one zone's WALs.
    Outages,
    /// A world like `Pages` or `Wide` whose manifest is lost now and then, and rebuilt from the nodes.
    LostManifest,
}

impl Kind {
    /// All of them.
    pub fn all() -> impl Iterator<Item = Kind> {
        let bare = std::iter::once(Kind::Pages);
        let databases = Workload::ALL.into_iter().map(Kind::Database);
        bare.chain(databases).chain([
            Kind::Backup,
            Kind::Wide,
            Kind::Together,
            Kind::Branches,
            Kind::Tails,
            Kind::WideTails,
            Kind::Managed,
            Kind::Service,
            Kind::Mending,
            Kind::Elastic,
            Kind::MendingTails,
            Kind::Loading,
            Kind::Embedded,
            Kind::EmbeddedLoading,
            Kind::ZoneWals,
            Kind::Shared,
            Kind::Servers,
            Kind::Outages,
            Kind::LostManifest,
        ])
    }

    /// What clients do, where there are any.
    pub fn workload(self) -> Option<Workload> {
        match self {
            Kind::Pages | Kind::Backup | Kind::Wide | Kind::Managed | Kind::Servers => None,
            Kind::Branches | Kind::Tails | Kind::WideTails | Kind::Mending => None,
            Kind::MendingTails | Kind::Embedded | Kind::ZoneWals | Kind::Shared => None,
            Kind::Outages | Kind::LostManifest => None,
            Kind::Database(workload) => Some(workload),
            Kind::Together | Kind::Service => Some(Workload::Replicas),
            Kind::Elastic => Some(Workload::Endpoints),
            Kind::Loading | Kind::EmbeddedLoading => Some(Workload::Followed),
        }
    }

    /// Does the volume go back and forward all the time?
    pub fn travels(self) -> bool {
        matches!(
            self,
            Kind::Branches | Kind::Tails | Kind::WideTails | Kind::Database(Workload::Undo)
        )
    }

    /// Do failovers, moves and repairs come from `aurora-control`, and not from the seed?
    pub(crate) fn is_managed(self) -> bool {
        matches!(self, Kind::Managed | Kind::Service) || self.mends()
    }

    /// Are zones short of nodes, and lost nodes made anew while the writer writes?
    pub(crate) fn mends(self) -> bool {
        matches!(
            self,
            Kind::Mending | Kind::Elastic | Kind::MendingTails | Kind::Loading
        ) || self.is_embedded()
    }

    /// Do the nodes of a cluster that looks after itself share logs?
    pub(crate) fn is_embedded(self) -> bool {
        matches!(self, Kind::Embedded | Kind::EmbeddedLoading)
    }

    /// Does the volume grow before anybody needs it? Bare pages are written anywhere, and would call for segments without end.
    pub(crate) fn grows_ahead(self) -> bool {
        self == Kind::Elastic
    }

    /// Are there bulk loads into bare pages?
    pub(crate) fn loads(self) -> bool {
        self.clones() || self == Kind::Embedded
    }

    /// Are clones made of bare pages?
    pub(crate) fn clones(self) -> bool {
        matches!(self, Kind::Backup | Kind::Branches)
    }

    /// Does the collection floor heed what backtracks of bare pages have left?
    pub(crate) fn keeps_left(self) -> bool {
        self.clones() || matches!(self, Kind::Tails | Kind::WideTails)
    }

    /// Its name for a command line.
    pub fn name(self) -> String {
        match self {
            Kind::Pages => "pages".to_owned(),
            Kind::Backup => "backup".to_owned(),
            Kind::Wide => "wide".to_owned(),
            Kind::Together => "together".to_owned(),
            Kind::Branches => "branches".to_owned(),
            Kind::Tails => "tails".to_owned(),
            Kind::WideTails => "widetails".to_owned(),
            Kind::Managed => "managed".to_owned(),
            Kind::Service => "service".to_owned(),
            Kind::Mending => "mending".to_owned(),
            Kind::Elastic => "elastic".to_owned(),
            Kind::MendingTails => "mendingtails".to_owned(),
            Kind::Loading => "loading".to_owned(),
            Kind::Embedded => "embedded".to_owned(),
            Kind::EmbeddedLoading => "embeddedloading".to_owned(),
            Kind::ZoneWals => "zonewals".to_owned(),
            Kind::Shared => "shared".to_owned(),
            Kind::Servers => "servers".to_owned(),
            Kind::Outages => "outages".to_owned(),
            Kind::LostManifest => "lostmanifest".to_owned(),
            Kind::Database(workload) => format!("{workload:?}").to_lowercase(),
        }
    }
}

/// What a world is like.
#[derive(Clone, Debug)]
pub struct Config {
    /// The seed that it was drawn from.
    pub seed: u64,
    /// What is above the copies.
    pub kind: Kind,
    /// Storage nodes, in three zones.
    pub nodes: u16,
    /// Does one copy of a group in each zone keep the end of the log only?
    pub tails: bool,
    /// Do zones go out, and copies move, while the writer writes?
    pub regroup: bool,
    /// May a copy go to another zone when its own has no node for it?
    pub across_zones: bool,
    /// Machines, each with one disk and one log; the nodes are spread over them. One is the embedded case.
    pub machines: usize,
    /// Bytes of a page.
    pub page_bytes: usize,
    /// Pages of a segment.
    pub segment_pages: u64,
    /// Segments at the start.
    pub segments: u64,
    /// The LAL window.
    pub window: u64,
    /// Bytes of a log file.
    pub log_file_bytes: u64,
    /// Unflushed bytes of a node at which its machine flushes.
    pub flush_bytes: u64,
    /// Bytes of records in one answer to a peer.
    pub give_bytes: u64,
    /// Bytes that repairs may move from one look to the next, where they have a budget.
    pub repair_bytes: u64,
    /// Bytes of an engine's pool.
    pub cache_bytes: u64,
    /// Bytes of an engine's memory of changed keys.
    pub conflict_bytes: u64,
    /// The network.
    pub net: NetConfig,
    /// How often something goes wrong.
    pub chaos_us: u64,
    /// How much slower than in a world of pages time goes for everything that is periodic, and for faults.
    pub pace: u64,
    /// When the faults end and the world comes to rest.
    pub end_us: u64,
    /// How many faults there are at the most. Shrinking makes it smaller.
    pub faults_max: u64,
    /// More may be lost than the volume promises to bear: it may stop, and must not lie.
    pub beyond: bool,
    /// What is built in.
    pub bug: Option<InjectedBug>,
}

/// Storage nodes of most volumes.
pub const NODES: u16 = 6;

impl Config {
    /// The world of bare pages of a seed.
    pub fn draw(seed: u64) -> Config {
        let mut rng = Rng::new(seed ^ 0x5eed);
        Config {
            seed,
            kind: Kind::Pages,
            nodes: NODES,
            tails: false,
            regroup: false,
            across_zones: false,
            machines: *rng.pick(&[1, 3, 6, 6]),
            page_bytes: *rng.pick(&[1024, 2048]),
            segment_pages: rng.between(2, 6),
            segments: rng.between(1, 3),
            window: *rng.pick(&[20, 100, 1000]),
            log_file_bytes: *rng.pick(&[64 << 10, 256 << 10]),
            flush_bytes: *rng.pick(&[4 << 10, 32 << 10, 256 << 10]),
            give_bytes: 2 << 10,
            repair_bytes: 0,
            cache_bytes: 0,
            conflict_bytes: 0,
            net: NetConfig {
                delay_us_min: 50,
                delay_us_max: *rng.pick(&[200, 1000, 3000]),
                loss: *rng.pick(&[0, 10, 100]),
                duplicates: *rng.pick(&[0, 20, 100]),
            },
            chaos_us: *rng.pick(&[20_000, 50_000, 120_000]),
            pace: 1,
            end_us: 600_000,
            faults_max: u64::MAX,
            beyond: false,
            bug: None,
        }
    }

    /// The world of a seed with a database and its clients: 60 virtual seconds.
    pub fn database(seed: u64, workload: Workload) -> Config {
        let mut rng = Rng::new(seed ^ 0xda7a);
        Config {
            kind: Kind::Database(workload),
            page_bytes: *rng.pick(&[1024, 2048, 4096]),
            segment_pages: *rng.pick(&[64, 64, 128]),
            segments: 1,
            // An MTR must fit in the window, and one that frees pages has a little over 2,048 records.
            window: *rng.pick(&[2_500, 10_000]),
            log_file_bytes: *rng.pick(&[256 << 10, 1 << 20]),
            flush_bytes: *rng.pick(&[16 << 10, 64 << 10, 256 << 10]),
            give_bytes: 128 << 10,
            cache_bytes: *rng.pick(&[32 << 10, 64 << 10, 1 << 20]),
            conflict_bytes: *rng.pick(&[512, 4 << 10, 1 << 20]),
            net: NetConfig {
                delay_us_min: 50,
                delay_us_max: *rng.pick(&[400, 1000, 3000]),
                loss: *rng.pick(&[0, 5, 40]),
                duplicates: *rng.pick(&[0, 20, 100]),
            },
            chaos_us: *rng.pick(&[500_000, 1_000_000, 3_000_000]),
            pace: 100,
            end_us: 60_000_000,
            ..Config::draw(seed)
        }
    }

    /// The world of a seed and a kind.
    pub fn of(seed: u64, kind: Kind) -> Config {
        match kind {
            Kind::Pages => Config::draw(seed),
            Kind::ZoneWals => Config {
                kind,
                machines: 1,
                chaos_us: 20_000,
                ..Config::draw(seed)
            },
            Kind::Outages => Config {
                kind,
                machines: 6,
                ..Config::draw(seed)
            },
            Kind::Shared => Config {
                kind,
                chaos_us: Config::draw(seed).chaos_us,
                end_us: 3_000_000,
                ..Config::database(seed, Workload::Append)
            },
            Kind::Tails => Config {
                kind,
                tails: true,
                // Two full copies that were lost together are filled by one and three tails.
                give_bytes: 16 << 10,
                ..Config::draw(seed)
            },
            Kind::Backup | Kind::Branches => Config {
                kind,
                chaos_us: Config::draw(seed).chaos_us / 2,
                ..Config::draw(seed)
            },
            Kind::Database(workload) => Config::database(seed, workload),
            Kind::Wide | Kind::Servers => Config::draw(seed).spread(kind),
            Kind::LostManifest if seed % 3 == 2 => Config::draw(seed).spread(kind),
            Kind::LostManifest => Config {
                kind,
                ..Config::draw(seed)
            },
            Kind::WideTails => Config::of(seed, Kind::Tails).spread(kind),
            Kind::Together => Config::database(seed, Workload::Replicas).spread(kind),
            Kind::Managed => Config {
                chaos_us: 20_000,
                ..Config::draw(seed).managed(kind, 16)
            },
            Kind::Service => Config::database(seed, Workload::Replicas).managed(kind, 4),
            Kind::Mending => Config {
                chaos_us: 20_000,
                ..Config::draw(seed).managed(kind, 12)
            },
            Kind::Elastic => Config::database(seed, Workload::Endpoints).managed(kind, 2),
            Kind::MendingTails => Config {
                chaos_us: 20_000,
                ..Config::of(seed, Kind::Tails).managed(kind, 12)
            },
            Kind::Loading => Config {
                tails: Rng::new(seed ^ 0x7a11).chance(400),
                // A node has megabytes of blobs, and several may have to move in the time that a world has to come to rest.
                repair_bytes: 512 << 10,
                ..Config::database(seed, Workload::Followed).managed(kind, 2)
            },
            Kind::Embedded => {
                let mut rng = Rng::new(seed ^ 0xe3be);
                Config {
                    kind,
                    machines: *rng.pick(&[1, 1, 3, 6]),
                    tails: rng.chance(400),
                    // Repairs last, so that more can happen in the middle of them.
                    repair_bytes: 4 << 10,
                    ..Config::of(seed, Kind::MendingTails)
                }
            }
            Kind::EmbeddedLoading => Config {
                kind,
                machines: Config::of(seed, Kind::Embedded).machines,
                ..Config::of(seed, Kind::Loading)
            },
        }
    }

    /// The same world on more nodes, whose groups move.
    fn spread(self, kind: Kind) -> Config {
        let mut rng = Rng::new(self.seed ^ 0x51de);
        let nodes = *rng.pick(&[6, 9, 9, 12]);
        Config {
            kind,
            nodes,
            regroup: true,
            machines: *rng.pick(&[3, usize::from(nodes)]),
            segments: rng.between(2, 5),
            ..self
        }
    }

    /// The same world on twelve machines with a node each, which looks after itself.
    fn managed(self, kind: Kind, segments_max: u64) -> Config {
        let mut rng = Rng::new(self.seed ^ 0x3a9e);
        Config {
            kind,
            nodes: 12,
            machines: 12,
            regroup: true,
            segments: rng.between(segments_max / 2, segments_max),
            repair_bytes: self.give_bytes * rng.between(1, 4) / 2,
            across_zones: kind.mends() && rng.chance(800),
            ..self
        }
    }

    /// Every eighth world has a writer that asks any copy for a page, and nodes that transfer pages in small parts.
    pub(crate) fn is_rough(&self) -> bool {
        self.seed % 8 == 7
    }

    /// Bytes in one part of a transfer between nodes. The repairs of a managed world expect a whole group at once.
    pub(crate) fn part_bytes(&self) -> u64 {
        match self.is_rough() && !self.kind.is_managed() {
            true => self.give_bytes,
            false => u64::MAX,
        }
    }

    /// The same world with a mistake built in.
    pub fn with(mut self, bug: InjectedBug) -> Config {
        self.bug = Some(bug);
        self
    }

    /// Is this mistake built in?
    pub fn has(&self, bug: InjectedBug) -> bool {
        self.bug == Some(bug)
    }
}
