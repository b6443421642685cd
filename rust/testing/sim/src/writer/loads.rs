//! Bulk loads in worlds without an engine: sealed pages go to every copy of their group as a blob, again and again; once a write quorum
//! has it, one MTR refers to all of them.
//!
//! What becomes of references and blobs after that - gossip, recoveries, repair, collection, backups, clones - is what becomes of those of
//! a database (`blobs`).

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
use crate::world::World;
use crate::writer::instance::Instance;
use crate::writer::random_mtrs::Draft;

/// Loads under way at a time.
const LOADS_MAX: usize = 2;
/// Pages of a blob at the most.
const PAGES_MAX: u64 = 4;

/// The loads of a world.
#[derive(Debug, Default)]
pub(crate) struct Loads {
    rng: Rng,
    begun: u128,
    open: BTreeMap<BlobId, Load>,
}

#[derive(Debug)]
struct Load {
    by: InstanceId,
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
        !self.open.is_empty()
    }
}

impl World {
    /// Loads begin, go on and end. One whose writer is gone is given up, and copies collect its blob.
    pub(crate) fn tend_loads(&mut self) {
        let writer = self.writer().filter(|_| !self.ending);
        let Some(mut loads) = self.loads.take() else {
            return;
        };
        loads.open.retain(|_, load| Some(load.by) == writer);
        if let Some(id) = writer {
            let due: Vec<BlobId> = loads.open.keys().copied().collect();
            for blob in due {
                self.go_on(&mut loads, id, blob);
            }
            if loads.open.len() < LOADS_MAX && loads.rng.chance(60) {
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
        let mut places: Vec<u64> = self.pages_of(pg).collect();
        rng.shuffle(&mut places);
        places.truncate(rng.between(1, PAGES_MAX.min(n)) as usize);
        let mut pages = Vec::with_capacity(places.len());
        let mut sealed = Vec::with_capacity(places.len());
        for page in places.into_iter().map(PageId) {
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
        loads.begun += 1;
        let blob = Arc::new(Blob {
            id: BlobId(loads.begun),
            pg,
            pages: sealed,
        });
        self.note(format_args!("{id} loads blob {} into {pg}", blob.id));
        let load = Load {
            by: id,
            upload: Upload::new(Arc::clone(&blob)),
            pages,
        };
        loads.open.insert(blob.id, load);
        self.go_on(loads, id, blob.id);
    }

    /// The blob goes to those that have not answered, or the pages are referred to.
    fn go_on(&mut self, loads: &mut Loads, id: InstanceId, blob: BlobId) {
        let Some(load) = loads.open.get(&blob) else {
            return;
        };
        if let Some(sends) = self.lacking_requests(id, &load.upload) {
            return self.send(id, sends);
        }
        if let Some(load) = loads.open.remove(&blob) {
            let draft = self.refer(load);
            self.number(id, draft);
        }
    }

    fn refer(&mut self, load: Load) -> Draft {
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

    /// A copy has a blob of a load on disk.
    pub(crate) fn on_load_stored(&mut self, to: InstanceId, from: (NodeId, u64), blob: BlobId) {
        let load = self
            .loads
            .as_mut()
            .and_then(|loads| loads.open.get_mut(&blob));
        if let Some(load) = load.filter(|load| load.by == to) {
            load.upload.on_stored(from.0, from.1);
        }
    }
}
