//! Runs the requests for a storage server's worker threads.

use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::Arc;

use aurora_net::Worker;
use aurora_node::{Blob, LocalNode, Node, NodeView, SuspectedLoss, wire};
use aurora_page::Lsn;
use aurora_proto::Manifest;
use aurora_redo::{BlobId, History};
use aurora_store::{Disk, ImmutableFile, Roots, Sealed};
use aurora_volume::abandoned_pages;
use aurora_volume::remote::work::{Bytes, PinnedLayerList, RequiredState, Work};
use aurora_volume::storage::discarded;
use parking_lot::Mutex;
use serde::Serialize;

use crate::storage_node::faults::ServerFaults;
use crate::storage_node::scans::Scanner;

/// The maximum number of pinned sets of layer files. The writer pins a set to read it over several requests, which
/// keeps the files on disk even after the node has deleted them. A set that the writer never releases is dropped when
/// the epoch changes, or after this many newer ones.
const PINS_MAX: usize = 8;
const READ_BYTES_MAX: u32 = 64 << 20;

/// The outcome of a request. `None` declines it, so that another node can be asked. An `Err` is reported to the caller.
type Outcome<T> = Option<Result<T, String>>;

pub(super) struct NodeWorker {
    scanner: Scanner,
    /// The server's directory.
    location: (Arc<dyn Disk>, PathBuf),
    faults: ServerFaults,
    /// The pinned sets of layer files, oldest first, as (epoch, id, files).
    pins: Mutex<VecDeque<(u64, u64, Arc<Sealed>)>>,
}

impl Worker for NodeWorker {
    fn keep(&self, node: &Node, manifest: &Manifest, loss: &SuspectedLoss) -> Result<(), String> {
        let (disk, dir) = &self.location;
        discarded::keep((disk, dir), node, manifest, loss).map_err(|it| it.to_string())
    }

    fn run(&self, node: &LocalNode<'_>, request: &[u8]) -> Option<Vec<u8>> {
        let canceled = &|| node.is_canceled();
        match wire::decode(request).ok()? {
            Work::Scan {
                state,
                changed,
                request,
            } => {
                let (view, request) = (self.view(node, &state)?, wire::decode(&request.0).ok()?);
                let answer = self.scanner.run((&view, &changed), request, canceled)?;
                // A group's copy may have moved to another node meanwhile.
                let complete = self.view(node, &state)?.complete;
                let is_whole = view.complete.iter().all(|pg| complete.contains(pg));
                is_whole.then(|| wire::encode(&answer, Vec::new()).ok())?
            }
            Work::Records {
                state,
                range,
                histories,
                max_bytes,
            } => encode(self.read(node, &state, |view| {
                Some(text(
                    view.store
                        .records_in(range.0, range.1, &histories, max_bytes),
                ))
            })),
            Work::PinLayers { state, pin } => encode(self.read(node, &state, |view| {
                node.flush()?;
                Some(self.pin(view, (state.epoch, pin)))
            })),
            Work::Read {
                pin,
                layer,
                offset,
                length,
            } => {
                let pins = self.pins.lock();
                let file = pins
                    .iter()
                    .find(|it| it.1 == pin)?
                    .2
                    .layers
                    .get(layer)?
                    .clone();
                drop(pins);
                encode((length <= READ_BYTES_MAX).then(|| read_at(&file, offset, length.into())))
            }
            Work::UnpinLayers(pin) => {
                self.pins.lock().retain(|it| it.1 != pin);
                encode(Some(Ok(())))
            }
            Work::Blob { blob } => encode(read_blob(node, blob)),
            Work::ReportCorruption { layer, offset } => {
                node.store()?.report_in_layer(&layer, offset);
                encode(Some(Ok(())))
            }
            Work::Put {
                file,
                offset,
                bytes,
            } => encode(node.receive(file, offset, &bytes.0).map(text)),
            Work::Adopt(seed) => encode(node.adopt(&seed).map(text)),
            Work::DiskFault { version, fault } => {
                self.faults.set(version, fault);
                encode(Some(Ok(())))
            }
            Work::Corrupt => {
                node.flush()?;
                encode(node.store().map(|it| text(self.faults.corrupt(&it))))
            }
            Work::Vacate {
                state,
                histories,
                floor,
            } => encode(self.read(node, &state, |view| vacate(node, view, histories, floor))),
            Work::DiscardBlobs(blobs) => {
                encode(node.store().map(|it| text(it.discard_blobs(&blobs))))
            }
            Work::StoreManifest(manifest) => encode(node.keep(&manifest).map(text)),
            Work::ReportManifest { promise } => encode(node.testify(promise).map(Ok)),
            Work::ExportAbandoned(state, request) => encode(self.read(node, &state, |view| {
                Some(text(abandoned_pages::export(&view.store, &request)))
            })),
            Work::ImportAbandoned(state, export) => encode(self.read(node, &state, |view| {
                node.without_collection(|| text(abandoned_pages::import(&view.store, &export)))
            })),
            Work::BlobPages(pg, id) => {
                let store = node.store()?;
                let pages = store.blob_pages(id).inspect_err(|it| store.report(it));
                encode(Some(text(pages).map(|pages| Blob { id, pg, pages })))
            }
            Work::StoreBlob(state, blob) => encode(self.read(node, &state, |view| {
                let store = || view.store.put_blob(blob.id, state.epoch, &blob.pages);
                node.without_collection(|| text(store().map(drop)))
            })),
            Work::Erase => {
                self.pins.lock().clear();
                encode(node.erase().map(text))
            }
        }
    }
}

impl NodeWorker {
    pub(super) fn new(
        cache_bytes: u64,
        location: (Arc<dyn Disk>, PathBuf),
        faults: ServerFaults,
    ) -> NodeWorker {
        NodeWorker {
            scanner: Scanner::new(cache_bytes),
            location,
            faults,
            pins: Mutex::default(),
        }
    }

    fn view(&self, node: &LocalNode<'_>, state: &RequiredState) -> Option<NodeView> {
        let view = node.view(state.epoch, &state.groups)?;
        self.pins.lock().retain(|it| it.0 == state.epoch);
        Some(view)
    }

    /// Calls `read` if the node has the epoch and SCLs in `state`. Checks again afterwards, because a group's copy may
    /// have moved to another node meanwhile.
    fn read<T>(
        &self,
        node: &LocalNode<'_>,
        state: &RequiredState,
        read: impl FnOnce(&NodeView) -> Outcome<T>,
    ) -> Outcome<T> {
        let complete = || {
            self.view(node, state)
                .filter(|it| it.complete.len() == state.groups.len())
        };
        let done = read(&complete()?);
        complete().and(done)
    }

    fn pin(&self, view: &NodeView, (epoch, pin_id): (u64, u64)) -> Result<PinnedLayerList, String> {
        let mut pins = self.pins.lock();
        // A repeated request must get the same layers.
        let sealed = match pins.iter().find(|it| it.1 == pin_id) {
            Some((.., sealed)) => sealed.clone(),
            None => {
                let sealed = Arc::new(text(view.store.sealed())?);
                if pins.len() == PINS_MAX {
                    pins.pop_front();
                }
                pins.push_back((epoch, pin_id, sealed.clone()));
                sealed
            }
        };
        Ok(PinnedLayerList {
            layers: sealed
                .layers
                .iter()
                .map(|it| (it.name.clone(), it.bytes))
                .collect(),
            blobs: sealed.blobs.clone(),
            floor: sealed.floor,
            floor_commit: sealed.floor_commit,
        })
    }
}

fn vacate(
    node: &LocalNode<'_>,
    view: &NodeView,
    histories: Vec<History>,
    floor: Lsn,
) -> Outcome<bool> {
    let roots = Roots {
        histories: histories.into_iter().map(Arc::new).collect(),
        vdl: floor,
        floor,
    };
    match view
        .store
        .reclaim_if_unused(*view.complete.first()?, &roots)
    {
        Ok(true) => node.flush_soon().map(|()| Ok(true)),
        Err(error) if error.other_copy_may_have_it() => None,
        answer => Some(text(answer)),
    }
}

fn read_blob(node: &LocalNode<'_>, blob: BlobId) -> Outcome<Bytes> {
    let store = node.store()?;
    let checked = || {
        let file = text(store.open_blob_file(blob))?;
        text(store.check_blob(blob).inspect_err(|it| store.report(it)))?;
        read_at(&file, 0, file.bytes)
    };
    Some(checked())
}

fn read_at(file: &ImmutableFile, offset: u64, length: u64) -> Result<Bytes, String> {
    let mut bytes = vec![0; length as usize];
    text(file.file.read_exact_at(&mut bytes, offset))?;
    Ok(Bytes(bytes))
}

fn text<T>(result: Result<T, impl ToString>) -> Result<T, String> {
    result.map_err(|error| error.to_string())
}

fn encode<T: Serialize>(done: Outcome<T>) -> Option<Vec<u8>> {
    wire::encode(&done?, Vec::new()).ok()
}
