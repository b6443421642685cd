//! The options for opening a cluster, and the validation that needs no disk.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::path::{Path, PathBuf};
use std::time::Duration;

use aurora_backup::BackupOptions;
use aurora_control::TIER_MAX;
use aurora_control::placement::{COPIES_PER_ZONE, ZONES};
pub use aurora_engine::member::{MemberRole, ProcessKind};
use aurora_os::encryption::Encryption;
use aurora_os::error::{Error, Result};
use aurora_os::util::deadline::Deadline;
use aurora_os::util::text::plural;
use serde::{Deserialize, Serialize};

use crate::meta::layout::NodePlacement;
use crate::meta::placement::COPIES_PER_GROUP;
use crate::meta::wal_layout::WalMode;

/// The longest backtrack window: 72 hours, the limit in the Amazon Aurora User Guide.
pub(crate) const WINDOW_MAX: Duration = Duration::from_secs(72 * 3600);

/// The maximum number of replicas in a cluster.
pub const REPLICAS_MAX: usize = 15;

/// The maximum number of named writers in a shared cluster.
pub(crate) const WRITERS_MAX: usize = 4;
/// The default lease duration. It is long enough that a healthy process on a busy machine can renew in time.
pub const LEASE_DEFAULT: Duration = Duration::from_secs(5);
/// The minimum lease duration, which still spans a few heartbeats.
pub(crate) const LEASE_MIN: Duration = Duration::from_millis(500);

/// Page sizes a volume may have, in bytes.
pub(crate) const PAGE_BYTES_ALLOWED: [usize; 3] = [16 << 10, 32 << 10, 64 << 10];
/// A buffer pool below this cannot hold one root-to-leaf path for a few concurrent transactions.
pub(crate) const CACHE_BYTES_MIN: u64 = 4 << 20;
/// An automatically sized buffer pool takes `1 / MEMORY_DIVISOR` of the available memory.
const MEMORY_DIVISOR: u64 = 4;
/// Caps the automatically sized buffer pool of a replica or member. A machine may run many of them, and they read
/// through the writer's pool.
const REPLICA_CACHE_BYTES_MAX: u64 = 256 << 20;
/// Writes stop enlarging an automatically sized buffer pool once it has pages that have been idle for two minutes. A page
/// that is read less often saves too few misses to be worth its memory.
const IDLE_PAGE_US: i64 = 120_000_000;
/// A segment of fewer pages has no room for its own extent map and some data.
pub(crate) const SEGMENT_PAGES_MIN: u64 = 32;
/// The default segment size: 10 GiB, following the Aurora paper (Verbitski et al., SIGMOD 2017).
pub const SEGMENT_BYTES_DEFAULT: u64 = 10 << 30;
/// The default time after which an unresponsive instance is considered dead.
pub(crate) const DETECTION_DEFAULT: Duration = Duration::from_secs(1);
/// The minimum failure detection time. A shorter one would mistake a healthy instance's pauses for failures.
pub(crate) const DETECTION_MIN: Duration = Duration::from_millis(10);
/// The default delay before a lost node is rebuilt. It is long enough to detect all nodes of a lost zone together, and
/// for a briefly moved directory to return.
pub(crate) const REBUILD_AFTER_DEFAULT: Duration = Duration::from_secs(1);
/// The default I/O duration after which a disk counts as hung. A disk that is merely busy responds sooner.
pub(crate) const HUNG_AFTER_DEFAULT: Duration = Duration::from_secs(10);
/// The default delay before a lost node's copies move to other nodes. It leaves time to rebuild the node in place.
pub(crate) const REPLACE_AFTER_DEFAULT: Duration = Duration::from_secs(60);
/// The default time for which a zone must be down before it is excluded from quorums. A zone that is down this long may
/// stay down for hours, during which another node may fail.
pub(crate) const EXCLUDE_ZONE_AFTER_DEFAULT: Duration = Duration::from_secs(600);
/// The default time that a recovery waits for absent nodes. After a power failure, that is long enough for the
/// remaining machines to boot, if they are similar.
pub(crate) const RECOVERY_WAIT_DEFAULT: Duration = Duration::from_secs(30);
/// The maximum number of storage nodes.
pub const NODES_MAX: usize = 60;
/// The largest volume: 128 TiB, as in Aurora.
pub const VOLUME_BYTES_MAX: u64 = 128 << 40;

/// How a cluster is opened. Build it with [`OpenOptions::memory`] or [`OpenOptions::at`], then set fields.
#[derive(Clone, Debug)]
pub struct OpenOptions {
    /// The cluster's directory; `None` keeps everything on memory disks.
    pub path: Option<PathBuf>,
    /// Set for a distributed cluster, whose storage nodes are other processes. `path` is not used then.
    pub remote: Option<RemoteOptions>,
    /// Make the cluster if the directory is missing or empty.
    pub create: bool,
    /// Open without starting a new epoch. No file is changed, and writes fail.
    pub read_only: bool,
    /// Kill the process that holds the directory, and become the owner.
    pub takeover: bool,
    /// Set where several processes share the cluster; see the runtime's `Member`.
    pub shared: Option<SharedOptions>,
    /// Whether a new cluster's files are accessible only to the operating system user who creates them (modes 0700 and
    /// 0600). Otherwise the umask decides.
    pub private: bool,
    /// The key of an encrypted cluster. A new cluster is encrypted if it is given one.
    pub encryption: Encryption,
    /// Open a cluster that has lost too many copies, even though the newest commits may be missing.
    pub salvage: bool,
    /// How long a recovery waits for absent nodes, if those that answer have crashed and may have lost the ends of
    /// their WALs.
    pub recovery_wait: Duration,
    /// How nodes share WALs. A writable open converts the cluster to this mode. `None` keeps the stored mode, which
    /// defaults to one WAL per zone.
    pub wal: Option<WalMode>,
    /// The one region the cluster lives in; fixed when it is made.
    pub region: Option<String>,
    /// Budget of the buffer pool, in bytes.
    pub cache_bytes: u64,
    /// Whether `cache_bytes` was computed from the available memory instead of set by the caller. If so, replicas and
    /// the members of a shared cluster get smaller buffer pools than the engine that commits.
    pub cache_fits_machine: bool,
    /// The size limit of the local disk cache, which holds pages that repeatedly miss the buffer pool.
    pub disk_cache_bytes: u64,
    /// Whether to repack leaves into column runs in the background after a query had to read all of their columns.
    pub repack: bool,
    /// The scan cache's budget in bytes. With `None`, it borrows the memory that the writer's buffer pool does not use.
    pub scan_cache_bytes: Option<u64>,
    /// Budget for remembering which keys were changed since the oldest open snapshot, in bytes.
    pub conflict_bytes: u64,
    /// The size in bytes at which a transaction's changes move from memory to a temporary file.
    pub transaction_spill_bytes: u64,
    /// Page size of a new volume, in bytes.
    pub page_bytes: Option<usize>,
    /// Segment size of a new volume, in bytes.
    pub segment_bytes: Option<u64>,
    /// Whether one of the two nodes in each zone of a new volume is log-only: it stores recent log records but no
    /// pages.
    pub tails: Option<bool>,
    /// How far back reads at an older LSN or time are served.
    pub window: Option<Duration>,
    /// Placements for a new volume, two or more in each of three zones; `None` for `az1/node1` to `az3/node6`.
    pub nodes: Option<Vec<NodePlacement>>,
    /// Background bytes per second that compaction and scrub may use, over all nodes.
    pub background_bytes_per_s: u64,
    /// The rate limit for filling copies that are lost, lagging or moving to another node.
    pub repair_bytes_per_s: u64,
    /// The minimum number of replicas. If the cluster has fewer, the open adds temporary ones, which last until the
    /// close.
    pub replicas: usize,
    /// An instance that is unresponsive for this long is considered dead.
    pub detection: Duration,
    /// The delay before a lost node is rebuilt. [`Duration::MAX`] defers the rebuild to the next open.
    pub rebuild_after: Duration,
    /// A node on its own disk counts as hung when an I/O call takes this long. It is bypassed until the call returns.
    pub silent_after: Duration,
    /// After a node has been lost or hung for this long, its copies are rebuilt on other nodes of its zone, if the zone
    /// has more than two.
    pub replace_after: Duration,
    /// Whether a copy may move to another zone while its own has no node for it. A group with three copies in one zone
    /// does not tolerate the loss of that zone and one more node.
    pub repair_across_zones: bool,
    /// After a whole zone has been lost or hung for this long, the write quorum becomes three of the other four copies
    /// until the zone has caught up.
    pub narrow_after: Duration,
    /// The maximum size of the volume.
    pub volume_bytes_max: u64,
    /// The backup destination. Without a backup, losing every copy loses all data. The cluster stores this setting, and
    /// `None` keeps the stored one.
    pub backup: Option<BackupOptions>,
    /// Turns the backup off and removes the stored setting.
    pub backup_off: bool,
    /// The source of an unfinished lazy restore: the backup's new address, or its encryption key. An empty address
    /// means the original one.
    pub restore: Option<BackupOptions>,
    /// The rate limit of a lazy restore's background fetches, or `None` for no limit. Fetches that a read waits for are
    /// not limited.
    pub restore_bytes_per_s: Option<u64>,
}

/// How a process reaches a distributed cluster.
#[derive(Clone, Debug)]
pub struct RemoteOptions {
    /// Its `aurora://` URL.
    pub url: String,
    /// The directory with its certificates.
    pub tls: PathBuf,
    /// Another process may take over once the writer has been unresponsive for this long; [`LEASE_DEFAULT`] by default.
    pub lease: Option<Duration>,
    /// The `HOST:PORT` at which other instances reach this process while it is the writer. The default is a free port
    /// on the local address that is used to connect to etcd.
    pub listen: Option<String>,
    /// The instance id of a writer that is presumed dead. If that writer holds the lease, this process takes the lease
    /// without waiting for it to expire.
    pub replaces: Option<u64>,
}

impl RemoteOptions {
    /// Returns the default options for the cluster at `url`, with certificates in the directory `tls`.
    pub fn at(url: String, tls: PathBuf) -> RemoteOptions {
        RemoteOptions {
            url,
            tls,
            lease: None,
            listen: None,
            replaces: None,
        }
    }
}

/// How a process takes part in a shared cluster.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct SharedOptions {
    /// Its role.
    pub role: MemberRole,
    /// The name of a writer or replica; the owner picks one if none is given.
    pub name: Option<String>,
    /// The failover priority of a writer or replica. A lower tier takes over first.
    pub tier: Option<u8>,
    /// How many writers the cluster may have; one by default.
    pub writers: Option<usize>,
    /// A process that is unresponsive for this long loses its locks; [`LEASE_DEFAULT`] by default.
    pub lease: Option<Duration>,
    /// In a distributed cluster: whether this member sends its commits to the nodes itself, after the owner has
    /// assigned their LSNs.
    pub direct_commits: bool,
    /// In a distributed cluster: whether the replicas run parts of this member's large queries.
    pub share_queries: bool,
    /// How the process runs.
    pub kind: ProcessKind,
    /// A random id that the open sets, and that the children of a fork inherit. A PID would repeat across containers.
    pub opener: Option<u64>,
}

impl SharedOptions {
    /// Fails if a value is out of range.
    pub fn check(&self) -> Result<()> {
        if let Some(writers) = self
            .writers
            .filter(|writers| !(1..=WRITERS_MAX).contains(writers))
        {
            return Err(Error::invalid(
                "writers",
                format!("1 to {WRITERS_MAX}"),
                writers,
            ));
        }
        if let Some(tier) = self.tier.filter(|tier| *tier > TIER_MAX) {
            return Err(Error::invalid("tier", format!("0 to {TIER_MAX}"), tier));
        }
        if let Some(name) = self
            .name
            .as_ref()
            .filter(|name| !(1..=63).contains(&name.len()))
        {
            return Err(Error::invalid("name", "1 to 63 bytes", name.len()));
        }
        check_lease(self.lease)
    }
}

impl OpenOptions {
    /// Returns the default options of an in-memory cluster. It runs the same code as one on disk, but loses its data at
    /// the close.
    pub fn memory() -> OpenOptions {
        OpenOptions {
            path: None,
            remote: None,
            create: true,
            read_only: false,
            takeover: false,
            shared: None,
            private: true,
            encryption: Encryption::default(),
            salvage: false,
            recovery_wait: RECOVERY_WAIT_DEFAULT,
            wal: None,
            region: None,
            cache_bytes: 64 << 20,
            cache_fits_machine: false,
            disk_cache_bytes: 8 << 30,
            repack: true,
            scan_cache_bytes: None,
            conflict_bytes: 16 << 20,
            transaction_spill_bytes: aurora_engine::EngineConfig::default().tx_spill_bytes,
            page_bytes: None,
            segment_bytes: None,
            tails: None,
            window: None,
            nodes: None,
            background_bytes_per_s: 64 << 20,
            repair_bytes_per_s: 2 << 30,
            replicas: 0,
            detection: DETECTION_DEFAULT,
            rebuild_after: REBUILD_AFTER_DEFAULT,
            silent_after: Deadline::HungNode.or(HUNG_AFTER_DEFAULT),
            replace_after: REPLACE_AFTER_DEFAULT,
            repair_across_zones: false,
            narrow_after: EXCLUDE_ZONE_AFTER_DEFAULT,
            volume_bytes_max: VOLUME_BYTES_MAX,
            backup: None,
            backup_off: false,
            restore: None,
            restore_bytes_per_s: None,
        }
    }

    /// Sizes the buffer pool from the memory that the process may use, if that is known.
    pub fn fit_cache_to(&mut self, available_bytes: Option<u64>) {
        let share = available_bytes.map_or(REPLICA_CACHE_BYTES_MAX, |bytes| bytes / MEMORY_DIVISOR);
        self.cache_bytes = share.max(CACHE_BYTES_MIN);
        self.cache_fits_machine = true;
    }

    /// How long a page must be idle before a new page may replace it. A pool whose size the caller chose keeps its pages
    /// until it is full.
    pub fn idle_page_us(&self) -> Option<i64> {
        self.cache_fits_machine.then_some(IDLE_PAGE_US)
    }

    /// The buffer pool size of a replica of the default instance class.
    pub fn replica_cache_bytes(&self) -> u64 {
        match self.cache_fits_machine {
            true => self.cache_bytes.min(REPLICA_CACHE_BYTES_MAX),
            false => self.cache_bytes,
        }
    }

    /// The upper limit of a writer's buffer pool, whatever its instance class. With automatic sizing, it is half of the
    /// available memory, which leaves the rest for executing statements.
    pub fn cache_bytes_max(&self) -> u64 {
        match self.cache_fits_machine {
            true => self.cache_bytes.saturating_mul(MEMORY_DIVISOR / 2),
            false => u64::MAX,
        }
    }

    /// Options of a cluster in a directory, made if it is missing.
    pub fn at(path: impl Into<PathBuf>) -> OpenOptions {
        OpenOptions {
            path: Some(path.into()),
            ..OpenOptions::memory()
        }
    }

    /// Validates the options, without any disk access.
    ///
    /// # Errors
    /// [`Error::InvalidOption`] naming the option, what it accepts and what it got.
    pub fn check(&self) -> Result<()> {
        self.check_location()?;
        self.check_remote()?;
        self.shared.as_ref().map_or(Ok(()), SharedOptions::check)?;
        check_at_least("cache_bytes", self.cache_bytes, CACHE_BYTES_MIN)?;
        if let Some(page_bytes) = self.page_bytes
            && !PAGE_BYTES_ALLOWED.contains(&page_bytes)
        {
            return Err(Error::invalid(
                "page_bytes",
                "16384, 32768 or 65536",
                page_bytes,
            ));
        }
        let page_bytes = self.page_bytes.unwrap_or(32 << 10) as u64;
        if let Some(bytes) = self.segment_bytes {
            let least = SEGMENT_PAGES_MIN * page_bytes;
            if bytes < least || bytes % page_bytes != 0 || bytes > SEGMENT_BYTES_DEFAULT {
                let accepts = format!(
                    "a multiple of page_bytes ({page_bytes}) from {least} to {SEGMENT_BYTES_DEFAULT}"
                );
                return Err(Error::invalid("segment_bytes", accepts, bytes));
            }
        }
        let segment_bytes = self.segment_bytes.unwrap_or(page_bytes);
        if !(segment_bytes..=VOLUME_BYTES_MAX).contains(&self.volume_bytes_max) {
            let accepts = format!("one segment to 128 TiB ({segment_bytes} to {VOLUME_BYTES_MAX})");
            return Err(Error::invalid(
                "volume_bytes_max",
                accepts,
                self.volume_bytes_max,
            ));
        }
        self.window.map_or(Ok(()), check_window)?;
        check_at_least("repair_bytes_per_s", self.repair_bytes_per_s, 1)?;
        check_at_least("background_bytes_per_s", self.background_bytes_per_s, 1)?;
        if let Some(rate) = self.restore_bytes_per_s {
            check_at_least("restore_bytes_per_s", rate, 1)?;
        }
        if self.replicas > REPLICAS_MAX {
            let accepts = format!("at most {REPLICAS_MAX}");
            return Err(Error::invalid("replicas", accepts, self.replicas));
        }
        check_at_least("detection", self.detection, DETECTION_MIN)?;
        if let Some(backup) = &self.backup {
            backup.check()?;
            self.path
                .iter()
                .try_for_each(|path| backup.check_overlap(path))?;
        }
        self.check_nodes()
    }

    /// Rejects more than six nodes for a clone or a restore, whose nodes each start with the whole volume. More can be
    /// added later.
    pub fn check_at_most_six_nodes(&self) -> Result<()> {
        match &self.nodes {
            Some(nodes) if nodes.len() > COPIES_PER_GROUP => Err(Error::invalid(
                "nodes",
                format!("{COPIES_PER_GROUP} for a clone or a restore (add more nodes afterwards)"),
                nodes.len(),
            )),
            _ => Ok(()),
        }
    }

    /// The lease duration that the caller set in the shared or remote options, if any.
    pub fn configured_lease(&self) -> Option<Duration> {
        let shared = self.shared.as_ref().and_then(|it| it.lease);
        shared.or(self.remote.as_ref().and_then(|it| it.lease))
    }

    /// The lease duration, or its default.
    pub fn lease(&self) -> Duration {
        self.configured_lease().unwrap_or(LEASE_DEFAULT)
    }

    /// Rejects the options that a distributed cluster does not support.
    fn check_remote(&self) -> Result<()> {
        let Some(remote) = &self.remote else {
            return Ok(());
        };
        let given = [
            ("wal", self.wal.is_some()),
            ("nodes", self.nodes.is_some()),
            ("repair_across_zones", self.repair_across_zones),
        ];
        match given.into_iter().find(|(_, is_given)| *is_given) {
            Some((option, _)) => Err(Error::unavailable(
                option,
                format!("option {option}: a distributed cluster does not support it; leave it out"),
                "an embedded cluster",
                &remote.url,
            )),
            None => check_lease(remote.lease),
        }
    }

    /// Validates the paths, the region and the ownership options.
    fn check_location(&self) -> Result<()> {
        let placed = self.nodes.iter().flatten().map(|node| &node.path);
        if let Some(path) = self.path.iter().chain(placed).find(|path| has_nul(path)) {
            let accepts = "a path without a NUL byte";
            return Err(Error::invalid("path", accepts, format!("{path:?}")));
        }
        if self.read_only && self.takeover {
            let accepts = "False when read_only=True (a read-only open takes no ownership)";
            return Err(Error::invalid("takeover", accepts, "True"));
        }
        match self.region.as_deref().map(str::trim) {
            Some("") => Err(Error::invalid("region", "a name", "an empty string")),
            _ => check_name("region", self.region.as_deref().unwrap_or_default()),
        }
    }

    /// Checks that the node placements allow six copies of each protection group: at least two nodes in each of three
    /// zones, each in its own directory [10].
    fn check_nodes(&self) -> Result<()> {
        let Some(nodes) = &self.nodes else {
            return Ok(());
        };
        nodes
            .iter()
            .try_for_each(|node| check_name("zone", &node.az))?;
        let count_in = |az: &str| nodes.iter().filter(|other| other.az == *az).count();
        let zones: BTreeSet<&str> = nodes.iter().map(|node| node.az.as_str()).collect();
        let few = zones.iter().find(|az| count_in(az) < COPIES_PER_ZONE);
        if !(COPIES_PER_GROUP..=NODES_MAX).contains(&nodes.len())
            || zones.len() != ZONES
            || few.is_some()
        {
            let got = match few {
                Some(az) if nodes.len() >= COPIES_PER_GROUP => format!("{} in {az}", count_in(az)),
                _ => format!("{} in {}", nodes.len(), plural(zones.len(), "zone")),
            };
            let accepts = format!(
                "{COPIES_PER_GROUP} to {NODES_MAX} placements, at least two in each of {ZONES} zones"
            );
            return Err(Error::invalid("nodes", accepts, got));
        }
        for (at, node) in nodes.iter().enumerate() {
            if nodes[..at].iter().any(|other| other.path == node.path) {
                return Err(Error::invalid(
                    "nodes",
                    "different directories",
                    format!("{} twice", node.path.display()),
                ));
            }
        }
        Ok(())
    }
}

fn check_lease(lease: Option<Duration>) -> Result<()> {
    lease.map_or(Ok(()), |lease| check_at_least("lease", lease, LEASE_MIN))
}

fn check_at_least<T: Ord + Debug>(option: &'static str, value: T, least: T) -> Result<()> {
    if value >= least {
        return Ok(());
    }
    let accepts = format!("at least {least:?}");
    Err(Error::invalid(option, accepts, format!("{value:?}")))
}

fn has_nul(path: &Path) -> bool {
    path.as_os_str().as_encoded_bytes().contains(&0)
}

/// Fails if a backtrack window is too long.
pub fn check_window(window: Duration) -> Result<()> {
    if window <= WINDOW_MAX {
        return Ok(());
    }
    let got = format!("{} hours", window.as_secs_f64() / 3600.0);
    Err(Error::invalid("window", "0 to 72 hours", got))
}

/// Limits a name's length, because the manifest stores it and messages repeat it.
fn check_name(option: &'static str, name: &str) -> Result<()> {
    match name.len() {
        0..=255 => Ok(()),
        bytes => Err(Error::invalid(option, "a name of at most 255 bytes", bytes)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_cache_follows_the_memory_and_replicas_get_less() {
        let sizes = |available| {
            let mut options = OpenOptions::memory();
            options.fit_cache_to(available);
            (
                options.cache_bytes >> 20,
                options.replica_cache_bytes() >> 20,
            )
        };
        assert_eq!(sizes(Some(16 << 30)), (4096, 256));
        assert_eq!(sizes(Some(200 << 20)), (50, 50));
        assert_eq!(sizes(Some(0)), (4, 4));
        assert_eq!(sizes(None), (256, 256));
    }

    #[test]
    fn only_a_cache_of_the_default_size_evicts_idle_pages() {
        let mut options = OpenOptions::memory();
        assert_eq!(options.idle_page_us(), None);
        options.fit_cache_to(Some(16 << 30));
        assert_eq!(options.idle_page_us(), Some(IDLE_PAGE_US));
    }

    fn refused(options: OpenOptions) -> &'static str {
        match options.check() {
            Err(Error::InvalidOption { option, .. }) => option,
            other => panic!("expected InvalidOption, got {other:?}"),
        }
    }

    #[test]
    fn each_bad_option_is_named() {
        assert!(OpenOptions::memory().check().is_ok());
        assert_eq!(refused(OpenOptions::at("a\0b")), "path");
        assert_eq!(
            refused(OpenOptions {
                read_only: true,
                takeover: true,
                ..OpenOptions::at("a")
            }),
            "takeover"
        );
        assert_eq!(
            refused(OpenOptions {
                region: Some(" ".into()),
                ..OpenOptions::memory()
            }),
            "region"
        );
        assert_eq!(
            refused(OpenOptions {
                cache_bytes: 1,
                ..OpenOptions::memory()
            }),
            "cache_bytes"
        );
        assert_eq!(
            refused(OpenOptions {
                page_bytes: Some(4096),
                ..OpenOptions::memory()
            }),
            "page_bytes"
        );
        assert_eq!(
            refused(OpenOptions {
                segment_bytes: Some(32768),
                ..OpenOptions::memory()
            }),
            "segment_bytes"
        );
        for volume_bytes_max in [1 << 20, VOLUME_BYTES_MAX + 1] {
            let options = OpenOptions {
                segment_bytes: Some(2 << 20),
                volume_bytes_max,
                ..OpenOptions::memory()
            };
            assert_eq!(refused(options), "volume_bytes_max");
        }
        let node = |az: &str, path: &str| NodePlacement {
            az: az.into(),
            path: path.into(),
        };
        let same = vec![node("a", "x"); 6];
        assert_eq!(
            refused(OpenOptions {
                nodes: Some(same),
                ..OpenOptions::memory()
            }),
            "nodes"
        );
        let placed = |zones: &[usize]| {
            let zones = zones.iter().enumerate();
            let nodes = zones.flat_map(|(zone, count)| (0..*count).map(move |n| (zone, n)));
            let node = |(zone, n)| node(&format!("az{zone}"), &format!("az{zone}/{n}"));
            OpenOptions {
                nodes: Some(nodes.map(node).collect()),
                ..OpenOptions::memory()
            }
        };
        for zones in [
            &[2, 2][..],
            &[5, 1, 1],
            &[3, 3],
            &[2, 2, 2, 2],
            &[3, 4, 1],
            &[21, 20, 20],
        ] {
            assert_eq!(refused(placed(zones)), "nodes", "{zones:?}");
        }
        for zones in [[2, 2, 2], [3, 4, 2], [20, 20, 20]] {
            assert!(placed(&zones).check().is_ok(), "{zones:?}");
        }
        let backup = Some(BackupOptions::new("file:///backup"));
        let options = |zones: &[usize]| OpenOptions {
            backup: backup.clone(),
            ..placed(zones)
        };
        for zones in [[2, 2, 2], [3, 2, 2]] {
            assert!(options(&zones).check().is_ok(), "{zones:?}");
        }
    }
}
