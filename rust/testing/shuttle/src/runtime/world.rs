//! A volume on memory disks: six nodes that are real, on as many log devices as a scenario asks for.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use aurora_page::{Geometry, Lsn, ObjectId, PageId, VolumeId};
use aurora_proto::{
    ClusterId, Manifest, NewCluster, NodeId, NodeInfo, NodeSet, Volume, Writer, WriterStart,
};
use aurora_redo::{Mtr, Op, Prev};
use aurora_store::{
    Disk, LogConfig, MemDisk, NodeConfig, NodeIdentity, NodeStore, WalLayout, WalLocation, WalSet,
    write_sequentially,
};

use crate::node::Node;
use crate::sync::Mutex;
use crate::sync::thread::{self, JoinHandle};
use crate::volume::ClusterVolume;
use crate::volume::log_device::Device;

#[path = "../../../../engine/tests/common/mod.rs"]
mod common;

pub(crate) use common::{Db, MemVolume as StillVolume, people};

pub(crate) const PAGE_BYTES: usize = 1024;
const SEGMENT_PAGES: u64 = 64;
const NODES: u16 = 6;
const CLUSTER: ClusterId = ClusterId(7);
const ORIGIN: VolumeId = VolumeId(9);
pub(crate) const LOG: LogConfig = LogConfig {
    file_bytes: 64 * 4096,
    spare_files_max: 1,
};

/// Nobody interrupts a wait.
pub(crate) fn never() -> bool {
    false
}

pub(crate) fn manifest() -> Manifest {
    let nodes = (0..NODES).map(|id| NodeInfo {
        id: NodeId(id),
        az: format!("az{}", id % 3),
        path: format!("node{id}"),
        device: 1,
        incarnation: 1,
    });
    Manifest::create(NewCluster {
        cluster: CLUSTER,
        origin: ORIGIN,
        region: "here".into(),
        page_bytes: PAGE_BYTES as u32,
        segment_pages: SEGMENT_PAGES,
        window: 1_000,
        nodes: nodes.collect(),
        config: Default::default(),
        created_us: 0,
    })
}

fn node(disk: &Arc<dyn Disk>, manifest: &Manifest, info: &NodeInfo) -> Arc<Node> {
    let dir = Path::new(&info.path).to_path_buf();
    let identity = NodeIdentity {
        cluster: CLUSTER,
        node: info.id,
        incarnation: info.incarnation,
    };
    let config = NodeConfig::new(PAGE_BYTES, SEGMENT_PAGES);
    let store = NodeStore::create(disk.clone(), &dir, identity, config).expect("a store");
    let node = Node::new(info.clone(), dir, info.device, store);
    node.with_state(|state| state.begin(manifest, Vec::new()));
    Arc::new(node)
}

/// Seeds the checksums of a log.
pub(crate) const SALT: u64 = 1;

/// A new volume whose nodes share so many log devices.
pub(crate) fn volume(devices: u16) -> Arc<ClusterVolume> {
    volume_on(Arc::new(MemDisk::new()), devices)
}

/// The same on a disk that others look at.
pub(crate) fn volume_on(disk: Arc<dyn Disk>, devices: u16) -> Arc<ClusterVolume> {
    let manifest = manifest();
    let nodes = manifest
        .nodes
        .iter()
        .map(|info| node(&disk, &manifest, info));
    let log = |number: u16| {
        let own = (0..NODES).filter(|id| id % devices == number).map(NodeId);
        let dir = format!("log{number}");
        let own: NodeSet = own.collect();
        let place = WalLocation {
            dir: dir.into(),
            blocks: own,
            config: LOG,
        };
        let layout = WalLayout {
            disk: disk.clone(),
            places: vec![place],
            salt: SALT,
            submit: write_sequentially,
        };
        let log = WalSet::create(layout).expect("a log");
        Arc::new(Device::new(&manifest, log, vec![own], devices == 1))
    };
    let volume = ClusterVolume::new(
        Writer::new(WriterStart::of_new(&manifest, 1 << 20)),
        Geometry::new(PAGE_BYTES, SEGMENT_PAGES),
        Arc::new(manifest.history.clone()),
        nodes.collect(),
        (0..devices).map(log).collect(),
        &manifest.nodes,
    );
    Arc::new(volume.expect("an eventfd is to be had"))
}

/// Commits that are numbered in the order of their times, as the engine's are.
#[derive(Default)]
pub(crate) struct Commits(Mutex<i64>);

impl Commits {
    /// Numbers a commit that changes one page: its LSN.
    pub(crate) fn number(&self, volume: &ClusterVolume, page: u64) -> Lsn {
        self.fill(volume, page..page + 1, b"content")
    }

    /// The same of one that fills some pages.
    pub(crate) fn fill(&self, volume: &ClusterVolume, pages: Range<u64>, bytes: &[u8]) -> Lsn {
        let mut time = self.0.lock();
        *time += 1;
        let mut mtr = Mtr::new(*time);
        let op = Op::FormatOverflow {
            object: ObjectId(1),
            next: PageId(0),
            bytes,
        };
        for page in pages {
            mtr.push(PageId(page), Prev::Lsn(Lsn::NONE), op.encode());
        }
        volume.append(mtr).expect("nothing stands in the way").last
    }
}

/// Runs bodies side by side to their ends.
pub(crate) fn together(bodies: Vec<Body>) {
    let threads: Vec<JoinHandle<()>> = bodies.into_iter().map(thread::spawn).collect();
    for thread in threads {
        thread.join().expect("a thread's failure ends the run");
    }
}

/// What one thread of a scenario does.
pub(crate) type Body = Box<dyn FnOnce() + Send>;

/// A body that does `work` with its own clone of `shared`.
pub(crate) fn body<T: Clone + Send + 'static>(
    shared: &T,
    work: impl FnOnce(T) + Send + 'static,
) -> Body {
    let shared = shared.clone();
    Box::new(move || work(shared))
}
