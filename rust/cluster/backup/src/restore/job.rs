//! A restore: finds the objects of a point in time and downloads them into node directories.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use aurora_control::backup::{RestoreAt, RestoreObjects};
use aurora_page::Lsn;
use aurora_proto::Manifest;
use aurora_redo::{BlobId, History};
use aurora_store::{CommitPoint, NodeFile};

use super::catalog::{BackupList, Catalog, RestorePlan};
use super::download::{Content, DownloadTarget, for_each};
use super::histories;
use crate::error::{Error, Result};
use crate::lazy_restore::{Destination, LazyRestore, RequiredObject};
use crate::options::BackupOptions;
use crate::task::{RestoreProgress, Task, run_with_progress};

/// Lists the window and the snapshots that a backup can restore.
pub fn list_backup(from: &BackupOptions, interrupt: &dyn Fn() -> bool) -> Result<BackupList> {
    as_task(from, &|_| interrupt(), |from, _| histories::list(from))
}

/// Returns the wrapped data keys in a location. There are none unless its key derives from a cluster's data key.
pub fn wrapped_keys(from: &BackupOptions, interrupt: &dyn Fn() -> bool) -> Result<Vec<String>> {
    as_task(from, &|_| interrupt(), |from, _| {
        let objects = crate::wrapped_keys::read_all(&*from.open_store(false)?);
        let objects = objects.map_err(|error| error.of(from))?.into_iter();
        let texts = objects.map(|(_, bytes)| String::from_utf8_lossy(&bytes).into_owned());
        Ok(texts.collect())
    })
}

/// Lists the objects that a restore to a point in time would read.
pub fn explain_restore(
    from: &BackupOptions,
    to: &RestoreAt,
    now_us: i64,
    interrupt: &dyn Fn() -> bool,
) -> Result<RestorePlan> {
    as_task(from, &|_| interrupt(), |from, _| {
        let (catalog, found, alternatives) = histories::find(from, to, now_us)?;
        let plan = catalog.plan(&found)?;
        Ok(RestorePlan {
            alternatives,
            ..plan
        })
    })
}

/// Calls `create`, on another thread, to build a cluster from a point in a backup.
///
/// `watch` receives the progress about every 50 ms, and cancels the restore by returning true.
/// `create` must clean up when it fails: it is called again if the uploader has meanwhile merged
/// and deleted an object that it needed.
pub fn restore<T: Send>(
    from: &BackupOptions,
    to: &RestoreAt,
    now_us: i64,
    watch: &dyn Fn(RestoreProgress) -> bool,
    create: impl Fn(&Restore<'_>) -> Result<T> + Send,
) -> Result<(T, RestorePlan)> {
    as_task(from, watch, move |from, task| {
        let (mut catalog, found) = histories::find_only(from, to, now_us)?;
        loop {
            let plan = catalog.plan(&found)?;
            let created = create(&Restore {
                history: &found.history,
                lsn: found.lsn,
                wanted: catalog.wanted(&found)?,
                catalog: &catalog,
                task,
            });
            let failed = match created {
                Err(failed @ Error::Backup { .. }) => failed,
                created => return Ok((created?, plan)),
            };
            catalog = catalog
                .reload_if_objects_deleted(&plan)
                .ok()
                .flatten()
                .ok_or(failed)?;
        }
    })
}

/// Connects to the store and runs `work` as a task that the caller can cancel.
fn as_task<T: Send>(
    from: &BackupOptions,
    watch: &dyn Fn(RestoreProgress) -> bool,
    work: impl FnOnce(&BackupOptions, &Task) -> Result<T> + Send,
) -> Result<T> {
    let store = from.open_store_with_long_retries(false)?;
    let from = from.bound_to(&store);
    run_with_progress(&[&store], watch, |task| work(&from, task))
}

/// A callback that receives downloaded data: the target file, the offset in it and the bytes.
pub type PutPiece<'p> = &'p (dyn Fn(NodeFile, u64, &[u8]) -> Result<()> + Sync);

/// One attempt to restore a point in a backup.
pub struct Restore<'a> {
    /// The timeline that is being restored.
    pub history: &'a History,
    /// The LSN of the last commit to restore.
    pub lsn: Lsn,
    catalog: &'a Catalog,
    wanted: RestoreObjects<'a>,
    task: &'a Task,
}

impl Restore<'_> {
    /// Fails if the caller has cancelled the restore.
    pub fn check(&self) -> Result<()> {
        self.task.check()
    }

    /// Disables cancellation for the rest of the restore. Fails if the caller has already cancelled it.
    pub fn commit(&self) -> Result<()> {
        self.task.disable_cancellation()
    }

    /// The GC horizon of the restored layers, and the last commit at or below it.
    pub fn gc_horizon(&self) -> (Lsn, Option<CommitPoint>) {
        (Lsn(self.wanted.base.floor), self.wanted.base.floor_commit())
    }

    /// Maps the file number of each layer to restore to the name of its backup object.
    pub fn layers(&self) -> Result<BTreeMap<u64, String>> {
        let layers = self.wanted.layers();
        layers.map_err(|detail| self.catalog.options.failed(detail))
    }

    /// The manifest of the cluster that was backed up, with the fields that a clone inherits.
    pub fn parent_manifest(&self) -> Result<Manifest> {
        let parent = self.catalog.parent(&self.wanted);
        parent.map_err(|detail| self.catalog.options.failed(detail))
    }

    /// Downloads everything. Each node gets its own files, so that one bad sector affects one copy.
    /// With `hard_links`, for a disk in memory, the nodes share them.
    pub fn download(&self, to: &Destination, hard_links: bool) -> Result<()> {
        let (parts, dirs) = (self.prepare(to)?, to.page_dirs());
        let independent_copies = if hard_links { 1 } else { dirs.len() };
        let copies = |(part, name): &(NodeFile, String)| DownloadTarget {
            object: name.clone(),
            files: dirs[..independent_copies]
                .iter()
                .map(|dir| part.path(dir))
                .collect(),
        };
        let copies: Vec<DownloadTarget> = parts.iter().map(copies).collect();
        self.expect(&parts)?;
        let fetch = |copy: &DownloadTarget| copy.download(&to.disk, self.catalog, self.task);
        for_each(&copies, self.task, &fetch)?;
        for (part, _) in &parts {
            for dir in &dirs[independent_copies..] {
                let link = part.path(dir);
                let linked = to.disk.link(&part.path(&dirs[0]), &link);
                linked.map_err(|source| Error::io(&link, source))?;
            }
        }
        Ok(())
    }

    /// Downloads everything, and passes it to `put` in pieces, each with its offset. Several files are downloaded
    /// concurrently, so `put` is called from several threads.
    pub fn stream(&self, put: PutPiece<'_>) -> Result<()> {
        let (parts, options) = (self.files()?, &self.catalog.options);
        self.expect(&parts)?;
        for_each(&parts, self.task, &|(file, object)| {
            let content = Content::open(self.catalog, object, self.task);
            let (mut content, mut offset) = (content.map_err(|it| it.of(options))?, 0);
            while let Some(piece) = content.next().map_err(|it| it.of(options))? {
                put(*file, offset, &piece)?;
                offset += piece.len() as u64;
            }
            Ok(())
        })
    }

    /// Sets the total bytes for progress reports.
    fn expect(&self, parts: &[(NodeFile, String)]) -> Result<()> {
        let bytes = parts
            .iter()
            .map(|(_, object)| Ok(self.catalog.entry(object)?.bytes));
        self.task.expect(bytes.sum::<Result<u64>>()?);
        Ok(())
    }

    /// Starts a lazy restore. Downloads only the first and last bytes of each layer, which a node reads when it opens.
    /// The returned [`LazyRestore`] fetches the rest.
    pub fn download_lazily(
        &self,
        to: &Destination,
        bytes_per_s: Option<u64>,
    ) -> Result<Arc<LazyRestore>> {
        let needed = self.prepare(to)?.into_iter().map(|(part, name)| {
            Ok(RequiredObject {
                entry: self.catalog.entry(&name)?.clone(),
                name,
                file: part.path(Path::new("")),
            })
        });
        let needed = needed.collect::<Result<_>>()?;
        let restore = LazyRestore::begin(to, &self.catalog.options, needed, bytes_per_s)?;
        restore.download_layer_ends(self.task)?;
        restore.save()?;
        Ok(Arc::new(restore))
    }

    /// The files to restore, each with the name of its object, in download order.
    fn files(&self) -> Result<Vec<(NodeFile, String)>> {
        NodeFile::of_restore(&self.wanted).map_err(|detail| self.catalog.options.failed(detail))
    }

    /// Creates the directories for layers and blobs. Returns each file with its object.
    fn prepare(&self, to: &Destination) -> Result<Vec<(NodeFile, String)>> {
        let parts = self.files()?;
        let kinds = [NodeFile::Layer(0), NodeFile::Blob(BlobId(0))];
        let dirs = to.page_dirs();
        for path in dirs.iter().flat_map(|dir| kinds.map(|kind| kind.path(dir))) {
            if let Some(dir) = path.parent() {
                let made = to.disk.create_dir_all(dir);
                made.map_err(|source| Error::io(dir, source))?;
            }
        }
        Ok(parts)
    }
}
