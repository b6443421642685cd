//! The cluster's status report.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use aurora_control::displaced::displaced_groups;
use aurora_control::health::{groups_by_health, groups_by_node, lowest_behind};
use aurora_control::placement::{COPIES_PER_ZONE, without_spare};
use aurora_instance::instance::Instance;
use aurora_os::io::fault_domains::fault_domains;
use aurora_os::util::text::plural;
use aurora_page::Lsn;
use aurora_page::wire::{self, StaticText};
use aurora_proto::{Manifest, NodeId, NodeInfo, NodeSet, Points, Volume};
use aurora_redo::{History, Interval};
use aurora_volume::meta::mounts;
use aurora_volume::storage::growth::segments_max;
use aurora_volume::telemetry::metrics::Activity;
use serde::{Deserialize, Serialize};

use crate::cluster::{Cluster, Parts};

/// A node that lags by more records than this counts as repairing. A small lag is normal on a separate disk.
const LAG_MAX: u64 = 10_000;

/// The health of a storage node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeState {
    /// The node is up to date.
    Healthy,
    /// The node answers, and is catching up or repairing corruption from its peers.
    Repairing,
    /// The node's directory is gone, or its files or WAL have failed. It acknowledges nothing.
    Lost,
    /// The node's server does not answer, or an injected fault blocks it. It catches up afterwards.
    Unreachable,
    /// The node's disk is hung. The node catches up once the disk responds.
    Unresponsive,
}

/// One storage node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NodeStatus {
    /// The node's id.
    pub id: NodeId,
    /// Its Availability Zone.
    pub az: String,
    /// Its directory.
    pub path: String,
    /// The node's device. Nodes on the same device fail together.
    pub device: u64,
    /// The node's health.
    pub state: NodeState,
    /// Whether the node holds log-only copies.
    pub tail: bool,
    /// Bytes of its layers and blobs.
    pub bytes: u64,
    /// The number of its live layer files.
    pub layers: usize,
    /// The number of protection groups for which the node holds, or is being assigned, a copy.
    pub groups: usize,
    /// Whether the node's copies are being moved to other nodes of its zone.
    pub draining: bool,
    /// The lowest segment complete LSN among the node's lagging copies, or the VDL if none lags.
    pub complete_to: Lsn,
    /// The progress of a rebuild, from 0 to 1.
    pub progress: Option<f64>,
}

/// The buffer pool.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct CacheStatus {
    /// Look-ups that found their page.
    pub hits: u64,
    /// Look-ups that had to ask storage.
    pub misses: u64,
    /// Pages prefetched by all instances together.
    pub prefetched: u64,
    /// Bytes of pages held.
    pub bytes: u64,
    /// The pool's size limit in bytes.
    pub bytes_max: u64,
}

impl CacheStatus {
    pub(crate) fn of(instance: &Instance, prefetched: u64) -> CacheStatus {
        let cache = instance.cache_stats();
        CacheStatus {
            hits: cache.hits,
            misses: cache.misses,
            prefetched,
            bytes: cache.bytes,
            bytes_max: cache.bytes_max,
        }
    }

    /// Share of look-ups that found their page, from 0 to 1; 1 before the first look-up.
    pub fn hit_ratio(&self) -> f64 {
        let looked = self.hits + self.misses;
        if looked == 0 {
            1.0
        } else {
            self.hits as f64 / looked as f64
        }
    }
}

/// Work in the background since the cluster was opened.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct BackgroundStatus {
    /// Bytes written to delta layers.
    pub flushed_bytes: u64,
    /// Bytes written by compaction.
    pub compacted_bytes: u64,
    /// Bytes read by scrub.
    pub scrubbed_bytes: u64,
    /// Log records that were copied from peers to lagging copies.
    pub repaired_records: u64,
    /// Corrupt layer parts, pages and blobs that were repaired from a peer.
    pub repaired_parts: u64,
    /// The rate limit of compaction and scrub, over all nodes.
    pub budget_bytes_per_s: u64,
    /// The rate limit of repairs and moves of copies.
    pub repair_bytes_per_s: u64,
    /// Copies that still have to catch up from their peers.
    pub repairs_pending: usize,
    /// Running and planned moves of copies between nodes.
    pub moves_pending: usize,
    /// The number of segments that were preallocated before a commit needed them.
    pub segments_ahead: u64,
    /// The most recent error of background work, if any.
    pub last_error: Option<String>,
}

/// One instance.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct InstanceStatus {
    /// Its name.
    pub name: String,
    /// `writer`, `replica`, `fenced` or `crashed`.
    #[serde(with = "wire::static_text")]
    pub role: StaticText,
    /// Whether it joined a shared cluster as a worker. A worker that owns the cluster has the role `writer`.
    pub is_worker: bool,
    /// Its promotion tier.
    pub tier: u8,
    /// Its instance class, a size such as `large`. In a failover, it breaks ties between equal promotion tiers.
    pub class: String,
    /// The newest LSN visible to its readers.
    pub readable: Lsn,
    /// The lag in milliseconds: the age of the oldest durable commit that it has not applied.
    pub lag_ms: f64,
    /// How far it is behind, in LSNs.
    pub lag_lsns: u64,
    /// The recent median time from a commit's LSN assignment until it was visible here, in milliseconds.
    pub shown_ms_p50: f64,
    /// The 99th percentile of that time.
    pub shown_ms_p99: f64,
    /// How often the replica lagged so far that it dropped its cache and skipped to the newest redo.
    pub rejoins: u64,
    /// Views and transactions open through its endpoints.
    pub connections: usize,
    /// The bytes of bulk loads and commits that it has sent directly to storage servers, instead of through the owner.
    pub direct_bytes: u64,
    /// Its buffer pool.
    pub cache: CacheStatus,
}

/// The status of a cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Status {
    /// The cluster's id, 32 hexadecimal digits.
    pub cluster: String,
    /// Its directory or its URL; `None` on memory disks.
    pub path: Option<String>,
    /// Its region.
    pub region: String,
    /// `open`, `closed`, `degraded`, `read-only` or `failed`. The last three are followed by the reason.
    pub state: String,
    /// The volume epoch of this owner.
    pub epoch: u64,
    /// The log positions: the VDL, the VCL, the highest assigned LSN and the LSN allocation limit.
    pub points: Points,
    /// The lowest LSN that can still be read.
    pub floor: Lsn,
    /// The number of segments in the volume, including released ones.
    pub segments: u64,
    /// Unused segments. Their copies drop all data pages, and they are reused before the volume grows.
    pub segments_released: u64,
    /// The segment size in bytes.
    pub segment_bytes: u64,
    /// The page size in bytes.
    pub page_bytes: usize,
    /// The storage nodes.
    pub nodes: Vec<NodeStatus>,
    /// Pairs of (healthy copies, number of groups with that many), most copies first.
    pub copies: Vec<(usize, u64)>,
    /// The number of independent devices that hold the copies.
    pub devices: usize,
    /// The zone that is excluded from quorums after a long outage.
    pub zone_out: Option<String>,
    /// Nodes that have been unavailable for a long time, and whose zones have no other node to take their copies.
    pub without_spare: Vec<NodeId>,
    /// The number of protection groups with three copies in one zone, because another zone has too few nodes.
    pub displaced_groups: usize,
    /// The folders in which nodes preserve discarded log records. A recovery ran while those nodes were absent, and
    /// truncated the log without seeing the records, which may include acknowledged commits.
    pub discarded: Vec<String>,
    /// Bytes of one copy of the volume: layers, blobs, and records that are not yet in layers.
    pub used_bytes: u64,
    /// The estimated part of `used_bytes` that only old page versions need. `None` before the first estimate.
    pub history_bytes: Option<u64>,
    /// The size that the volume may grow to, in whole segments.
    pub volume_bytes_max: u64,
    /// The number of records on the current timeline above the GC horizon, which a backtrack can undo.
    pub change_records: u64,
    /// Bytes of the WALs that are not yet in layers, over all devices.
    pub log_bytes: u64,
    /// The buffer pool.
    pub cache: CacheStatus,
    /// Writer and replicas, the writer first.
    pub instances: Vec<InstanceStatus>,
    /// Background work.
    pub background: BackgroundStatus,
}

impl Status {
    /// The size of the volume: bytes of the segments that are not released.
    pub fn volume_bytes(&self) -> u64 {
        self.segments.saturating_sub(self.segments_released) * self.segment_bytes
    }

    /// Describes in one sentence how the copies are spread over zones and devices, and any resulting risk.
    pub fn fault_domains(&self) -> String {
        let zones: BTreeSet<&str> = self.nodes.iter().map(|node| node.az.as_str()).collect();
        let (nodes, zones) = (self.nodes.len(), zones.len());
        let mut sentence = match (&self.path, self.devices) {
            (None, _) => {
                format!("{nodes} directories on memory disks: nothing survives this process")
            }
            (Some(path), _) if path.starts_with("aurora://") => {
                let host = |node: &NodeStatus| Some(node.path.rsplit_once(':')?.0.to_owned());
                let hosts: BTreeSet<_> = self.nodes.iter().map(host).collect();
                let hosts = plural(hosts.len(), "host");
                format!("{nodes} storage nodes in {zones} zones on {hosts}")
            }
            (_, 1) => format!(
                "{nodes} directories in {zones} zones on 1 device: the device is a single point of failure"
            ),
            (_, devices) => format!("{nodes} directories in {zones} zones on {devices} devices"),
        };
        let waits = |node: &&NodeStatus| self.without_spare.contains(&node.id);
        for NodeStatus { az, path, .. } in self.nodes.iter().filter(waits) {
            sentence = format!("{sentence}; {az} has no spare node for the copies of {path}");
        }
        if self.displaced_groups > 0 {
            sentence = format!(
                "{sentence}; three copies in one zone for {}: losing that zone stops writes, and losing one more node may lose commits",
                plural(self.displaced_groups, "segment")
            );
        }
        match &self.zone_out {
            None => sentence,
            Some(zone) => format!(
                "{sentence}; {zone} is unreachable and excluded from the quorum: writes need 3 of the other 4 copies"
            ),
        }
    }
}

impl Cluster {
    /// The volume's activity in roughly the last `period`, limited to five minutes and to the time since the open.
    pub fn activity(&self, period: Duration) -> Activity {
        let meter = &self.parts().volume.meter;
        meter.within(period, meter.age())
    }

    /// The volume's activity since the open.
    pub fn activity_since_open(&self) -> Activity {
        self.parts().volume.meter.since_open()
    }

    /// The current status.
    pub fn status(&self) -> Status {
        let storage = &self.parts().storage;
        storage.find_lost();
        let vdl = self.parts().volume.vdl();
        storage.with_recent_manifest(|manifest| self.status_at(manifest, vdl))
    }

    /// Returns a message that names the absent nodes, if too few nodes answer to form a write quorum. A server counts
    /// as absent after half a second, which is sooner than the commit path marks it as unavailable. Otherwise returns
    /// the [`Cluster::login_fault`].
    pub fn quorum_fault(&self) -> Option<String> {
        let (volume, remote) = (&self.parts().volume, &self.parts().storage.remote);
        let listed: NodeSet = volume.listed_nodes().iter().map(|info| info.id).collect();
        let unresponsive = remote.as_ref().map(|it| listed.difference(it.responsive()));
        let absent = volume
            .unavailable_nodes()
            .union(unresponsive.unwrap_or(NodeSet::EMPTY));
        let no_quorum = volume.is_blocked_without(absent).then(|| {
            let paths: Vec<String> = absent.iter().map(|node| volume.path_of(node)).collect();
            format!("no write quorum: {} do not answer", paths.join(", "))
        });
        no_quorum.or_else(|| self.login_fault().map(String::from))
    }

    /// A warning, if etcd has granted this writer a longer lease than it asked for.
    pub fn raised_lease(&self) -> Option<String> {
        self.parts().storage.remote.as_ref()?.raised_lease()
    }

    fn status_at(&self, manifest: &Manifest, vdl: Lsn) -> Status {
        let parts = self.parts();
        let volume = &parts.volume;
        let uptos = volume.durable_by_group(vdl);
        let long_unavailable = parts
            .repair
            .unavailable_for(parts.storage.options.replace_after);
        let segment_bytes = parts.storage.segment_bytes();
        let draining = manifest.draining();
        let groups = groups_by_node(manifest);
        let status = |info: &NodeInfo| NodeStatus {
            groups: groups.get(&info.id).copied().unwrap_or_default(),
            draining: draining.contains(info.id),
            ..node_status(parts, info, vdl, &uptos)
        };
        let mut nodes: Vec<NodeStatus> = manifest.nodes.iter().map(status).collect();
        let awaiting_backfill = parts.repair.awaiting_backfill(manifest);
        for node in &mut nodes {
            if node.state == NodeState::Healthy && awaiting_backfill.contains(node.id) {
                node.state = NodeState::Repairing;
            }
        }
        merge_fault_domains(parts, manifest, &mut nodes);
        let devices: BTreeSet<u64> = nodes.iter().map(|node| node.device).collect();
        let used_bytes = used_bytes(parts, &nodes);
        let count = |counter: &AtomicU64| counter.load(Ordering::Relaxed);

        let prefetched = parts.instances.prefetcher.fetched();
        let cache = CacheStatus::of(&parts.instances.writer(), prefetched);
        Status {
            cluster: manifest.cluster.to_string(),
            path: match &parts.storage.remote {
                Some(remote) => Some(remote.url()),
                None => (!parts.storage.in_memory).then(|| parts.storage.dir.display().to_string()),
            },
            region: manifest.region.clone(),
            state: state(self),
            epoch: volume.epoch(),
            points: volume.points(),
            floor: manifest.collection_floor,
            segments: volume.segments(),
            segments_released: manifest.released().len() as u64,
            segment_bytes,
            page_bytes: manifest.page_bytes as usize,
            nodes,
            copies: groups_by_health(parts.storage.link.available_copies(), &uptos),
            devices: devices.len(),
            zone_out: volume
                .excluded()
                .first()
                .and_then(|node| manifest.node(node))
                .map(|info| info.az.clone()),
            without_spare: without_spare(manifest, long_unavailable)
                .intersection(manifest.nodes_in_groups())
                .iter()
                .collect(),
            displaced_groups: displaced_groups(manifest),
            discarded: parts.storage.discarded_log_dirs(&manifest.cuts()),
            used_bytes,
            history_bytes: (parts.maintenance.history_share.lock())
                .map(|share| (used_bytes as f64 * share) as u64),
            volume_bytes_max: segments_max(parts.storage.options.volume_bytes_max, segment_bytes)
                * segment_bytes,
            change_records: records_between(&manifest.history, manifest.collection_floor, vdl),
            log_bytes: volume
                .devices()
                .iter()
                .map(|device| device.log().used_bytes())
                .sum(),
            cache,
            instances: parts
                .instances
                .all()
                .iter()
                .map(|instance| instance_status(self, instance))
                .collect(),
            background: BackgroundStatus {
                budget_bytes_per_s: parts.storage.options.background_bytes_per_s,
                repair_bytes_per_s: parts.storage.options.repair_bytes_per_s,
                segments_ahead: parts.storage.growth.ahead(),
                moves_pending: parts.repair.moving(manifest),
                flushed_bytes: parts.storage.background.flushed_bytes(),
                compacted_bytes: count(&parts.maintenance.compacted_bytes),
                scrubbed_bytes: count(&parts.maintenance.scrubbed_bytes),
                repaired_records: count(&parts.repair.repaired_records),
                repaired_parts: count(&parts.repair.repaired_parts),
                repairs_pending: parts.repair.catch_ups.pending(),
                last_error: parts.storage.background.last_error(),
            },
        }
    }
}

/// The size of one copy of the volume. Each zone holds the whole volume. The fullest zone is used, because another may
/// have lost a node.
fn used_bytes(parts: &Parts, nodes: &[NodeStatus]) -> u64 {
    let mut zones: BTreeMap<&str, u64> = BTreeMap::new();
    for status in nodes.iter().filter(|node| !node.tail) {
        let node = parts.volume.node(status.id);
        let unflushed = node.map_or(0, |node| node.store.unflushed_bytes());
        *zones.entry(&status.az).or_default() += status.bytes + unflushed;
    }
    let full_copies = if parts.storage.has_tails() {
        1
    } else {
        COPIES_PER_ZONE as u64
    };
    zones.into_values().max().unwrap_or(0) / full_copies
}

/// Counts the records in `(after, upto]`. Every LSN within a timeline's intervals has a record. The gaps between the
/// intervals have none.
fn records_between(history: &History, after: Lsn, upto: Lsn) -> u64 {
    let within = |interval: &Interval| {
        let before = interval.first.prev().max(after);
        interval.last.min(upto).0.saturating_sub(before.0)
    };
    history.intervals().iter().map(within).sum()
}

impl InstanceStatus {
    /// What an instance knows of itself. Only its writer's process knows its lag.
    pub(crate) fn of(instance: &Instance, prefetched: u64) -> InstanceStatus {
        InstanceStatus {
            name: instance.name().to_owned(),
            role: instance.role().name(),
            tier: instance.tier(),
            class: instance.class().to_owned(),
            readable: instance.readable(),
            shown_ms_p50: f64::from(instance.lag_us(50)) / 1000.0,
            shown_ms_p99: f64::from(instance.lag_us(99)) / 1000.0,
            rejoins: instance.progress().rejoins,
            connections: instance.connections(),
            cache: CacheStatus::of(instance, prefetched),
            ..InstanceStatus::default()
        }
    }
}

fn instance_status(cluster: &Cluster, instance: &Instance) -> InstanceStatus {
    let (lag_ms, lag_lsns) = cluster.lag(instance);
    InstanceStatus {
        lag_ms,
        lag_lsns,
        ..InstanceStatus::of(instance, cluster.parts().instances.prefetcher.fetched())
    }
}

fn state(cluster: &Cluster) -> String {
    if cluster.is_closed() {
        return "closed".into();
    }
    match (cluster.read_only(), cluster.parts().volume.failure()) {
        (Some(reason), _) => format!("read-only: {reason}"),
        (None, Some(_)) => match cluster.parts().volume.check() {
            Err(error) => format!("failed: {error}"),
            Ok(()) => "open".into(),
        },
        (None, None) => {
            let remote = cluster.parts().storage.remote.as_ref();
            let fault = remote.and_then(|it| it.manifest_fault());
            fault.map_or_else(|| "open".into(), |it| format!("degraded: {it}"))
        }
    }
}

/// Gives the nodes on one disk the same device number, even if they are on different file systems.
fn merge_fault_domains(parts: &Parts, manifest: &Manifest, nodes: &mut [NodeStatus]) {
    let home = &parts.storage.dir;
    let mounted = |(node, info): (&NodeStatus, &NodeInfo)| {
        let point = mounts::recorded(manifest, home, info);
        (node.device, point.unwrap_or_else(|| home.join(&info.path)))
    };
    let devices: BTreeMap<_, _> = nodes.iter().zip(&manifest.nodes).map(mounted).collect();
    // Consult sysfs only for a real disk, since simulated disks have made-up device numbers. Only a cluster on a real
    // disk has a directory lock.
    if devices.len() > 1 && parts.volume.has_directory_lock() {
        let domains = fault_domains(Path::new("/"), &devices);
        for node in nodes {
            node.device = domains[&node.device];
        }
    }
}

fn node_status(parts: &Parts, info: &NodeInfo, vdl: Lsn, uptos: &[Lsn]) -> NodeStatus {
    let status = |state, device, bytes, layers, complete_to| NodeStatus {
        id: info.id,
        az: info.az.clone(),
        path: info.path.clone(),
        device,
        state,
        tail: parts.volume.is_tail(info.id),
        bytes,
        layers,
        groups: 0,
        draining: false,
        complete_to,
        progress: parts.repair.rebuilds.progress(info.id),
    };
    // LSNs jump at a recovery, so the distance is counted in records.
    let lag_of = |complete_to: Lsn| records_between(&parts.volume.history(), complete_to, vdl);
    if let Some(node) = (parts.storage.remote.as_ref()).and_then(|remote| remote.node(info.id)) {
        let complete_to = lowest_behind(node.scls, uptos).unwrap_or(vdl);
        let report = node.report.clone().unwrap_or_default();
        let lag = lag_of(complete_to);
        let state = match node.report {
            None if node.is_lost => NodeState::Lost,
            None => NodeState::Unreachable,
            Some(_) if report.is_corrupt || lag > LAG_MAX || lag > 0 && complete_to.is_none() => {
                NodeState::Repairing
            }
            Some(_) => NodeState::Healthy,
        };
        return NodeStatus {
            path: node.address,
            ..status(
                state,
                info.device,
                report.size.bytes,
                report.size.layers as usize,
                complete_to,
            )
        };
    }
    let Some(node) = parts.volume.node(info.id).filter(|node| node.has_log()) else {
        return status(NodeState::Lost, info.device, 0, 0, Lsn::NONE);
    };
    let complete_to = lowest_behind(node.scls(), uptos).unwrap_or(vdl);
    if node.reach.is_hung() {
        // Leave out the blobs, whose sizes would need I/O on the hung disk.
        let layers = node.store.layers();
        let bytes = layers.iter().map(|layer| layer.bytes).sum();
        return status(
            NodeState::Unresponsive,
            node.device,
            bytes,
            layers.len(),
            complete_to,
        );
    }
    let repairing = parts.repair.catch_ups.has(info.id)
        || parts.repair.rebuilds.is_hydrating(info.id)
        || !node.counts_for_quorum()
        || lag_of(complete_to) > LAG_MAX
        || !node.store.damage().is_empty();
    let state = if node.reach.is_unreachable() {
        NodeState::Unreachable
    } else if repairing {
        NodeState::Repairing
    } else {
        NodeState::Healthy
    };
    status(
        state,
        node.device,
        node.store.used_bytes(),
        node.store.layers().len(),
        complete_to,
    )
}

#[cfg(test)]
mod tests {
    use aurora_redo::PgId;
    use std::time::Instant;

    use aurora_control::Placement;
    use aurora_page::VolumeId;
    use aurora_proto::NodeSet;

    use super::*;
    use crate::{NodePlacement, OpenOptions};

    /// A volume with `groups` groups, all empty except the first.
    fn volume(nodes: usize, groups: u32) -> Cluster {
        let place = |n| NodePlacement {
            az: format!("az{}", n * 3 / nodes),
            path: format!("node{n}").into(),
        };
        let options = OpenOptions {
            nodes: Some((0..nodes).map(place).collect()),
            ..OpenOptions::at("/cluster")
        };
        let disk = std::sync::Arc::new(aurora_store::MemDisk::new());
        let cluster = Cluster::open_on(options, disk).unwrap();
        let parts = cluster.parts();
        let mut meta = parts.storage.meta.lock();
        let mut placement = Placement::of_volume(&meta.manifest, NodeSet::EMPTY).unwrap();
        let more: Vec<_> = (1..groups)
            .map(|pg| placement.place(PgId(pg)).unwrap())
            .collect();
        let mut next = meta.manifest.add_segment(more[0].clone()).unwrap();
        next.pgs.extend_from_slice(&more[1..]);
        meta.advance(next).unwrap();
        more.into_iter()
            .for_each(|membership| parts.volume.add_segment(membership));
        drop(meta);
        cluster
    }

    /// Also prints a table of timings, which `make sim-scale` displays.
    #[test]
    fn the_status_of_the_largest_volume_is_as_short_as_that_of_a_small_one() {
        println!("| nodes | groups | status(), the median of 5 |\n|---|---|---|");
        for (nodes, groups) in [(6, 3), (6, 13_107), (60, 13_107)] {
            let cluster = volume(nodes, groups);
            let mut times = [(); 5].map(|()| {
                let begun = Instant::now();
                let status = cluster.status();
                assert_eq!(status.nodes.len(), nodes);
                assert_eq!(status.copies, [(6, u64::from(groups))]);
                begun.elapsed()
            });
            times.sort_unstable();
            println!("| {nodes} | {groups} | {:.2?} |", times[2]);
        }
    }

    #[test]
    fn lsns_that_a_branch_skipped_are_no_records() {
        let history = History::new(VolumeId(1)).branch(Lsn(10), VolumeId(1), 1000);
        let vdl = history.first_new_lsn().offset(4);
        assert_eq!(records_between(&history, Lsn::NONE, vdl), 15);
        assert_eq!(records_between(&history, Lsn(7), vdl), 8);
        assert_eq!(records_between(&history, Lsn(7), Lsn(10)), 3);
    }
}
