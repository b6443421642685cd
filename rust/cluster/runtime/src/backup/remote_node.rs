//! A storage server as the source of a backup or a clone. The data passes through the writer, which has the object
//! store's credentials.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_backup::{Error as BackupError, SourceNode};
use aurora_coordinator::read_point;
use aurora_os::error::Error;
use aurora_os::util::random::random_u64;
use aurora_page::Lsn;
use aurora_proto::{Manifest, NodeInfo};
use aurora_redo::{BlobId, History, PgId, Record};
use aurora_store::{DiskFile, ImmutableFile, ImmutableKind, Sealed, StoreError};
use aurora_volume::remote::Remote;
use aurora_volume::remote::client::Route;
use aurora_volume::remote::work::{Bytes, PinnedLayerList, RequiredState, Work};
use aurora_volume::volume::ClusterVolume;

/// How long to wait for slightly lagging nodes before choosing the source nodes. Without the wait, the choice would
/// change with each base backup, and every layer file would be uploaded again.
const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(200);

/// Reads a storage server's records and files over the network.
#[derive(Clone)]
struct RemoteNode {
    remote: Arc<Remote>,
    route: Route,
    info: NodeInfo,
    /// The epoch, and the protection groups to read from this node, each with the SCL that the node must have reached.
    state: RequiredState,
}

/// Returns the candidate sets of source nodes. The nodes of each set together hold every log record up to `vdl`. Nodes
/// with known corruption come last.
pub(super) fn covers(
    (remote, volume): (&Arc<Remote>, &ClusterVolume),
    manifest: &Manifest,
    vdl: Lsn,
) -> Vec<Vec<Arc<dyn SourceNode>>> {
    let (begun, responsive) = (
        Instant::now(),
        remote.responsive().difference(volume.unavailable_nodes()),
    );
    let writer = volume.lock_writer();
    let groups = (0..manifest.pgs.len() as u32).map(PgId);
    let needs: Vec<_> = groups
        .map(|pg| (pg, read_point(&writer, pg, vdl).0.need))
        .collect();
    drop(writer);
    let mut routes = remote.client.routes().to_vec();
    routes.retain(|it| responsive.difference(manifest.tails()).contains(it.id()));
    routes.sort_by_key(|route| route.endpoint.is_corrupt());
    let holds = |route: &Route, pg: PgId| manifest.pgs[pg.0 as usize].holds(route.id());
    let is_complete = |route: &Route, (pg, need): (PgId, Lsn)| {
        holds(route, pg) && remote.has_upto(pg, route.id(), need)
    };
    let lags = |route: &Route| {
        needs
            .iter()
            .any(|it| holds(route, it.0) && !is_complete(route, *it))
    };
    while routes.iter().any(lags) && begun.elapsed() < CATCH_UP_TIMEOUT {
        std::thread::sleep(CATCH_UP_TIMEOUT / 100);
    }
    let held_by = |route| needs.iter().map(|need| is_complete(route, *need)).collect();
    let held: Vec<Vec<bool>> = routes.iter().map(held_by).collect();
    let node = |at: usize| {
        let (route, groups) = (routes[at].clone(), needs.iter().zip(&held[at]));
        let info = manifest.node(route.id());
        Some(Arc::new(RemoteNode {
            remote: remote.clone(),
            info: info
                .filter(|it| it.incarnation == route.identity.incarnation)?
                .clone(),
            state: RequiredState {
                epoch: manifest.epoch,
                groups: groups
                    .filter(|(_, is_complete)| **is_complete)
                    .map(|(it, _)| *it)
                    .collect(),
            },
            route,
        }) as Arc<dyn SourceNode>)
    };
    let sets = aurora_control::covers(&held).into_iter();
    sets.filter_map(|set| set.into_iter().map(node).collect())
        .collect()
}

impl SourceNode for RemoteNode {
    fn info(&self) -> &NodeInfo {
        &self.info
    }

    fn dir(&self) -> &Path {
        Path::new(&self.route.endpoint.address)
    }

    fn records_in(
        &self,
        range: (Lsn, Lsn),
        histories: &[History],
        max_bytes: u64,
    ) -> Result<(Vec<Record>, Lsn), BackupError> {
        let work = Work::Records {
            state: self.state.clone(),
            range,
            histories: histories.to_vec(),
            max_bytes,
        };
        Ok(self.remote.work(&self.route, &work)?)
    }

    fn sealed(&self) -> Result<Sealed, BackupError> {
        let (state, pin_id) = (self.state.clone(), random_u64()?);
        let pin = Arc::new(LayerPin(self.clone(), pin_id));
        let work = Work::PinLayers { state, pin: pin_id };
        let found: PinnedLayerList = self.remote.work(&self.route, &work)?;
        let layer = |(layer, (name, bytes))| {
            let file = Arc::new(RemoteFile::Layer {
                pin: pin.clone(),
                layer,
                bytes,
            });
            ImmutableFile::new(
                self.dir().join::<String>(name),
                ImmutableKind::Layer,
                file,
                bytes,
            )
        };
        Ok(Sealed {
            layers: found.layers.into_iter().enumerate().map(layer).collect(),
            blobs: found.blobs,
            floor: found.floor,
            floor_commit: found.floor_commit,
        })
    }

    fn may_have_blob(&self, _: BlobId) -> bool {
        true
    }

    fn report(&self, error: &StoreError) {
        if let StoreError::Corrupt { path, offset, .. } = error {
            let layer = path
                .file_name()
                .unwrap_or_default()
                .to_string_lossy()
                .into_owned();
            let offset = *offset;
            self.remote
                .send_without_reply(&self.route, &Work::ReportCorruption { layer, offset });
        }
    }

    fn verified_blob(&self, blob: BlobId) -> Result<ImmutableFile, BackupError> {
        let work = Work::Blob { blob };
        let fetch = |route: &Route| self.remote.work::<Bytes>(route, &work);
        let Bytes(bytes) = fetch(&self.route).or_else(|first: Error| {
            let (routes, responsive) = (self.remote.client.routes(), self.remote.responsive());
            let others = responsive.without(self.info.id);
            let mut others = routes.iter().filter(|it| others.contains(it.id()));
            others.find_map(|route| fetch(route).ok()).ok_or(first)
        })?;
        let (path, length) = (self.dir().join(blob.to_string()), bytes.len() as u64);
        let file = Arc::new(RemoteFile::Fetched(bytes));
        Ok(ImmutableFile::new(path, ImmutableKind::Blob, file, length))
    }
}

/// Pins a node's layer files, so that they stay readable until this is dropped. Holds the node and the pin's id.
struct LayerPin(RemoteNode, u64);

impl Drop for LayerPin {
    fn drop(&mut self) {
        self.0
            .remote
            .send_without_reply(&self.0.route, &Work::UnpinLayers(self.1));
    }
}

/// A read-only file of a storage server: a layer file that is read on demand, or a blob that was fetched whole.
enum RemoteFile {
    Layer {
        pin: Arc<LayerPin>,
        layer: usize,
        bytes: u64,
    },
    Fetched(Vec<u8>),
}

impl std::fmt::Debug for RemoteFile {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("RemoteFile")
    }
}

impl DiskFile for RemoteFile {
    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        match self {
            RemoteFile::Fetched(bytes) => {
                let mut rest = bytes.get(offset as usize..).unwrap_or_default();
                io::Read::read_exact(&mut rest, buf)
            }
            RemoteFile::Layer { pin, layer, .. } => {
                let LayerPin(node, pin) = &**pin;
                let (pin, layer, length) = (*pin, *layer, buf.len() as u32);
                let work = Work::Read {
                    pin,
                    layer,
                    offset,
                    length,
                };
                let read = node.remote.work::<Bytes>(&node.route, &work);
                io::Read::read_exact(&mut &read.map_err(io::Error::other)?.0[..], buf)
            }
        }
    }

    fn len(&self) -> io::Result<u64> {
        Ok(match self {
            RemoteFile::Layer { bytes, .. } => *bytes,
            RemoteFile::Fetched(bytes) => bytes.len() as u64,
        })
    }

    fn is_linked(&self) -> io::Result<bool> {
        Ok(true)
    }

    fn write_all_at(&self, _: &[u8], _: u64) -> io::Result<()> {
        Err(io::ErrorKind::ReadOnlyFilesystem.into())
    }

    fn set_len(&self, _: u64) -> io::Result<()> {
        Err(io::ErrorKind::ReadOnlyFilesystem.into())
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }
}
