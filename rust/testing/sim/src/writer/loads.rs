//! Bulk loads in runs without a database engine. A blob of compressed pages is resent until a write quorum has it. One
//! MTR then refers to all its pages.
//!
//! From there on, gossip, recovery, repair, GC, backups and clones treat it like a database's blob (`storage::blobs`).

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_coordinator::Upload;
use aurora_node::Blob;
use aurora_page::{Lsn, PageId, seal};
use aurora_proto::NodeId;
use aurora_redo::{BlobId, Mtr, PgId, Prev};

use crate::check::model::{Change, Content, Row};
use crate::env::net::InstanceId;
use crate::env::rng::Rng;
use crate::simulation::Simulation;
use crate::writer::instance::Instance;
use crate::writer::random_mtrs::Draft;

/// The maximum number of concurrent loads.
const LOADS_MAX: usize = 2;
/// The maximum number of pages in a blob.
const PAGES_MAX: u64 = 4;

/// The page-level loads of a run.
#[derive(Debug, Default)]
pub(crate) struct Loads {
    rng: Rng,
    started_count: u128,
    in_progress: BTreeMap<BlobId, Load>,
}

#[derive(Debug)]
struct Load {
    instance: InstanceId,
    upload: Upload,
    pages: Vec<(PageId, Vec<Row>)>,
}

impl Loads {
    pub(crate) fn new(rng: Rng) -> Loads {
        Loads {
            rng,
            ..Loads::default()
        }
    }

    /// Is a load under way?
    pub(crate) fn is_loading(&self) -> bool {
        !self.in_progress.is_empty()
    }
}

impl Simulation {
    /// Starts and advances loads. A load whose writer is gone is dropped, and GC removes its blob.
    pub(crate) fn tick_loads(&mut self) {
        let writer = self.writer().filter(|_| !self.ending);
        let Some(mut loads) = self.loads.take() else {
            return;
        };
        loads
            .in_progress
            .retain(|_, load| Some(load.instance) == writer);
        if let Some(id) = writer {
            let due: Vec<BlobId> = loads.in_progress.keys().copied().collect();
            for blob in due {
                self.advance_load(&mut loads, id, blob);
            }
            if loads.in_progress.len() < LOADS_MAX && loads.rng.chance(60) {
                self.begin_load(&mut loads, id);
            }
        }
        self.loads = Some(loads);
    }

    fn begin_load(&mut self, loads: &mut Loads, id: InstanceId) {
        let (n, rng) = (self.config.segment_pages, &mut loads.rng);
        let Some(written) = self.instances.get(&id).and_then(Instance::written) else {
            return;
        };
        let pg = PgId(rng.index(written.writer().pgs()) as u32);
        let mut page_ids: Vec<u64> = self.pages_of(pg).collect();
        rng.shuffle(&mut page_ids);
        page_ids.truncate(rng.between(1, PAGES_MAX.min(n)) as usize);
        let mut pages = Vec::with_capacity(page_ids.len());
        let mut sealed = Vec::with_capacity(page_ids.len());
        for page in page_ids.into_iter().map(PageId) {
            let count = rng.between(1, self.table.rows_max as u64) as i64;
            let row = |key| Row {
                key: key * 10,
                number: rng.bits() as i64,
                note: None,
            };
            let rows: Vec<Row> = (1..=count).map(row).collect();
            sealed.push(seal(&self.table.leaf(page, self.config.page_bytes, &rows)).into());
            pages.push((page, rows));
        }
        loads.started_count += 1;
        let blob = Arc::new(Blob {
            id: BlobId(loads.started_count),
            pg,
            pages: sealed,
        });
        self.note(format_args!("{id} loads blob {} into {pg}", blob.id));
        let load = Load {
            instance: id,
            upload: Upload::new(Arc::clone(&blob)),
            pages,
        };
        loads.in_progress.insert(blob.id, load);
        self.advance_load(loads, id, blob.id);
    }

    /// Resends a load's blob. Once a write quorum has the blob, appends the MTR that points the load's pages at it.
    fn advance_load(&mut self, loads: &mut Loads, id: InstanceId, blob: BlobId) {
        let Some(load) = loads.in_progress.get(&blob) else {
            return;
        };
        if let Some(sends) = self.pending_blob_requests(id, &load.upload) {
            return self.send(id, sends);
        }
        if let Some(load) = loads.in_progress.remove(&blob) {
            let draft = self.draft_blob_references(load);
            self.append_and_record(id, draft);
        }
    }

    fn draft_blob_references(&mut self, load: Load) -> Draft {
        self.commit_us += 1;
        let mut draft = Draft {
            mtr: Mtr::new(self.commit_us),
            changes: Vec::new(),
            after: BTreeMap::new(),
        };
        for (index, (page, rows)) in load.pages.into_iter().enumerate() {
            let change = Change::Refer(rows.clone(), load.upload.blob.id, index as u32);
            let op = self.table.op(&change);
            draft.mtr.push(page, Prev::Lsn(Lsn::NONE), op);
            draft.changes.push((page, change));
            draft.after.insert(page, Content::Leaf(rows));
        }
        draft
    }

    /// Handles a copy's acknowledgement that it has stored a load's blob. `from` is the node's id and incarnation.
    pub(crate) fn on_load_stored(&mut self, to: InstanceId, from: (NodeId, u64), blob: BlobId) {
        let load = self
            .loads
            .as_mut()
            .and_then(|loads| loads.in_progress.get_mut(&blob));
        if let Some(load) = load.filter(|load| load.instance == to) {
            load.upload.on_stored(from.0, from.1);
        }
    }
}
