//! One clone: a single-copy volume whose store starts with the layers of another store.

use std::path::PathBuf;
use std::sync::Arc;

use aurora_control::branch::BranchPoint;
use aurora_page::{Lsn, VolumeId};
use aurora_proto::{Ack, Manifest, NodeId, NodeInfo, Writer, WriterStart};
use aurora_redo::PgId;
use aurora_store::{Disk, Fork, ForkTarget, NodeConfig, NodeStore, Roots, StoreError, fork_linked};

use crate::check::model::{Table, read};
use crate::env::rng::Rng;
use crate::storage::machine::{CLUSTER, node_identity};
use crate::writer::random_mtrs::{self, LatestPages};

/// The one node of a clone.
const NODE: NodeId = NodeId(0);
/// The byte budget of one compaction or GC step.
const WORK_BYTES: u64 = 64 << 10;

/// The initial state of a clone.
#[derive(Clone, Debug)]
pub(super) struct Seed {
    pub(super) parent: Manifest,
    pub(super) point: BranchPoint,
    /// Every page as of the branch point.
    pub(super) latest_pages: LatestPages,
}

/// The storage location of a clone.
#[derive(Clone, Debug)]
pub(super) struct Site {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) dir: PathBuf,
    /// For an in-memory clone: the directory on the source's disk that holds links to its blobs.
    pub(super) blobs: Option<PathBuf>,
}

/// An open clone.
#[derive(Debug)]
pub(super) struct Volume {
    manifest: Manifest,
    latest_pages: LatestPages,
    store: NodeStore,
    writer: Writer,
    tails: Vec<Lsn>,
    time_us: i64,
}

fn config_of(manifest: &Manifest) -> NodeConfig {
    let mut config = NodeConfig::new(manifest.page_bytes as usize, manifest.segment_pages);
    (config.cache_bytes, config.fan_in) = (64 << 10, 3);
    config
}

impl Volume {
    /// Forks a clone from the stores of a covering set of nodes.
    pub(super) fn fork(
        sources: Vec<&NodeStore>,
        seed: Seed,
        site: &Site,
        number: u32,
    ) -> Result<Volume, StoreError> {
        let Seed {
            parent,
            point,
            latest_pages,
        } = seed;
        let node = NodeInfo {
            id: NODE,
            ..parent.nodes[0].clone()
        };
        // Give each clone a unique origin, because its timeline also contains the origins of all its ancestors.
        let origin = VolumeId(100 + u64::from(number));
        let manifest = point.manifest(&parent, (CLUSTER, origin), vec![node]);
        let target = ForkTarget {
            disk: Arc::clone(&site.disk),
            dir: site.dir.clone(),
            identity: node_identity(NODE, 1),
            config: config_of(&manifest),
            blobs: site.blobs.clone(),
        };
        let states = manifest.branch_states(NODE, point.at, &point.tails);
        let fork = Fork {
            sources,
            target: &target,
            states: &states,
        };
        let store = match site.blobs {
            // Share the source's open files, because an in-memory clone need not survive a crash. The source hard-links
            // a blob for the clone only when it is about to delete that blob.
            Some(_) => fork.shared()?,
            None => {
                let store = fork_linked(&[fork])?.remove(0);
                store.link_borrowed_blobs()?;
                store
            }
        };
        Ok(Volume::begin(
            store,
            manifest,
            latest_pages,
            point.tails,
            point.at,
        ))
    }

    fn begin(
        store: NodeStore,
        manifest: Manifest,
        latest_pages: LatestPages,
        tails: Vec<Lsn>,
        vdl: Lsn,
    ) -> Volume {
        let start = WriterStart::of_branch(&manifest, vdl, &tails, u64::MAX);
        Volume {
            writer: Writer::new(start),
            manifest,
            latest_pages,
            store,
            tails,
            time_us: 0,
        }
    }

    /// Reopens a clone after a crash, and truncates its log at the known VDL.
    pub(super) fn reopen(
        closed: Box<ClosedVolume>,
        site: &Site,
    ) -> Result<Volume, (Box<ClosedVolume>, StoreError)> {
        let config = config_of(&closed.manifest);
        let opened = NodeStore::open(Arc::clone(&site.disk), &site.dir, CLUSTER, NODE, config);
        let store = match opened {
            Ok(store) => store,
            Err(error) => return Err((closed, error)),
        };
        let ClosedVolume {
            mut manifest,
            latest_pages,
            tails,
            vdl,
        } = *closed;
        manifest.epoch += 1;
        manifest.history = manifest
            .history
            .branch(vdl, manifest.origin, manifest.window);
        Ok(Volume::begin(store, manifest, latest_pages, tails, vdl))
    }

    /// The state needed to reopen and verify the clone after a crash.
    pub(super) fn closed(&self) -> ClosedVolume {
        ClosedVolume {
            manifest: self.manifest.clone(),
            latest_pages: self.latest_pages.clone(),
            tails: self.tails.clone(),
            vdl: self.writer.vdl(),
        }
    }

    pub(super) fn store(&self) -> &NodeStore {
        &self.store
    }

    /// The initial state of a clone of this clone.
    pub(super) fn seed(&self) -> Seed {
        let parent = self.manifest.clone();
        let mut point = BranchPoint::of_files(&parent, parent.history.clone(), self.writer.vdl());
        point.floor = point.floor.max(self.store.floor());
        let latest_pages = self.latest_pages.clone();
        Seed {
            parent,
            point,
            latest_pages,
        }
    }

    /// Writes a few random commits and makes them durable.
    pub(super) fn write(&mut self, rng: &mut Rng, table: &Table) -> Result<(), StoreError> {
        let pages = self.manifest.pgs.len() as u64 * self.manifest.segment_pages;
        let (mut latest_pages, mut tails) = (self.latest_pages.clone(), self.tails.clone());
        for _ in 0..rng.between(1, 6) {
            self.time_us += 1;
            let draft = random_mtrs::draft(rng, table, &latest_pages, pages, self.time_us);
            let Ok(numbered) = self.writer.append(draft.mtr) else {
                break;
            };
            for ((page, _), index) in draft.changes.iter().zip(0..) {
                latest_pages.entry(*page).or_default().0 = numbered.base.offset(index);
            }
            for (page, content) in draft.after {
                latest_pages.entry(page).or_default().1 = content;
            }
        }
        while let Some(batch) = self.writer.poll_send() {
            tails[batch.pg.0 as usize] = batch.last_lsn();
            self.store.ingest(batch);
        }
        let numbered = self.writer.last_assigned_lsn();
        self.store
            .flush(&self.manifest.branch_states(NODE, numbered, &tails))?;
        for (pg, scl) in (0..).map(PgId).zip(&tails) {
            let (node, epoch, scl) = (NODE, self.writer.epoch(), *scl);
            self.writer.on_ack(
                NODE,
                &Ack {
                    pg,
                    node,
                    epoch,
                    scl,
                },
            );
        }
        (self.latest_pages, self.tails) = (latest_pages, tails);
        Ok(())
    }

    /// Runs compaction and GC, which treat inherited layers like the clone's own.
    pub(super) fn tend(&mut self) -> Result<(), StoreError> {
        let vdl = self.writer.vdl();
        let roots = Roots {
            histories: vec![Arc::new(self.manifest.history.clone())],
            vdl,
            floor: vdl,
        };
        self.manifest.collection_floor = vdl;
        self.store.compact(WORK_BYTES, &roots)?;
        self.store.collect(WORK_BYTES, &roots).map(drop)
    }

    /// Compares every page with its expected content. Returns the number of pages.
    pub(super) fn compare(&self) -> Result<u64, CompareError> {
        let at = self.writer.vdl();
        for (page, (lsn, content)) in &self.latest_pages {
            let got = self
                .store
                .materialise(*page, at, &self.manifest.history)
                .map_err(CompareError::Unreadable)?;
            let found = read(&got).map_err(CompareError::Other)?;
            if (got.lsn(), &found) != (*lsn, content) {
                let what = format!(
                    "page {page} at {at}: expected {content:?} of {lsn}, got {found:?} of {}",
                    got.lsn()
                );
                return Err(CompareError::Other(what));
            }
        }
        Ok(self.latest_pages.len() as u64)
    }
}

/// The reason for a failed comparison.
#[derive(Debug)]
pub(super) enum CompareError {
    /// A page cannot be read.
    Unreadable(StoreError),
    /// A page has the wrong content or LSN.
    Other(String),
}

/// The state of a clone whose process has crashed, from which it can be reopened.
#[derive(Clone, Debug)]
pub(super) struct ClosedVolume {
    manifest: Manifest,
    latest_pages: LatestPages,
    tails: Vec<Lsn>,
    vdl: Lsn,
}
