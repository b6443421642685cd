//! Runs the production backup uploader against the simulated object store.
//!
//! A process crash is simulated by dropping the task at any await point.

use std::cell::{Cell, RefCell};
use std::future::{Future, poll_fn};
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;

use aurora_control::backup::NodeIncarnation;
use aurora_control::backup::driver::{
    BaseCapture, ClusterState, Driver, Event, Fault, LogRange, ObjectReader, PutMode, Status,
    Uploaded,
};
use aurora_control::backup::manifest::{BackupManifest, ObjectEntry};
use aurora_control::backup::uploader::{BaseFile, Rules, Uploader, upload_base};
use aurora_page::Lsn;
use aurora_proto::Snapshot;
use aurora_redo::{BlobId, CommitPoint, History, Record};

use super::mailbox::{Mailbox, until};
use super::objects::{Content, Failed, File, Reply, Request, Step, entry_of};
use crate::env::net::InstanceId;
use crate::env::rng::Rng;
use crate::simulation::Simulation;

/// The longest pause between successful rounds.
const ROUND_PAUSE_US_MAX: u64 = 4_000;
/// The longest pause after a failed round.
const BACK_OFF_US: u64 = 3_000;
/// The length of a blob object's random prefix. It makes two uploads of the same content differ, as encryption does.
pub(super) const SALT_BYTES: usize = 8;

/// The uploader's simulated I/O driver.
#[derive(Default)]
struct Owner {
    mailbox: Rc<Mailbox>,
    id: InstanceId,
    rng: RefCell<Rng>,
    /// The input of the next base upload, and the result of the last one.
    base_files: Cell<Option<Vec<BaseFile<NodeIncarnation, File>>>>,
    base_result: Cell<Option<Step<Uploaded>>>,
    /// Whether more log is pending than fitted into one range.
    has_more: Cell<bool>,
}

/// Runs an uploader until its instance dies or another uploader takes over.
pub(super) async fn run_uploader(mailbox: Rc<Mailbox>, id: InstanceId, rules: Rules, rng: Rng) {
    let owner = &Owner {
        mailbox,
        id,
        rng: rng.into(),
        ..Owner::default()
    };
    let mut rounds = pin!(owner.rounds(rules));
    // Base uploads run concurrently with the rounds, like their thread in production.
    let mut bases = pin!(async {
        loop {
            let files = until(|| owner.base_files.take()).await;
            let uploaded = upload_base(&owner, files).await;
            owner.base_result.set(Some(uploaded));
        }
    });
    poll_fn(|context| {
        let ended = rounds.as_mut().poll(context);
        let _: std::task::Poll<()> = bases.as_mut().poll(context);
        ended
    })
    .await;
}

impl Owner {
    async fn rounds(&self, rules: Rules) {
        let mut uploader = None;
        loop {
            let longest_us = match self.step(&mut uploader, rules).await {
                Ok(()) if self.has_more.take() => 2,
                Ok(()) => ROUND_PAUSE_US_MAX,
                Err(failed) => {
                    self.trace(failed.to_string());
                    if let Failed::Refused(_) = failed {
                        return;
                    }
                    BACK_OFF_US
                }
            };
            let wait_us = self.rng.borrow_mut().between(longest_us / 2, longest_us);
            self.mailbox.sleep(wait_us).await;
        }
    }

    async fn step<'a>(
        &'a self,
        uploader: &mut Option<Uploader<&'a Owner>>,
        rules: Rules,
    ) -> Step<()> {
        let uploader = match uploader {
            Some(uploader) => uploader,
            none => none.insert(Uploader::connect(self, rules, &self.cluster().await?).await?),
        };
        uploader.round().await?;
        self.mailbox
            .busy
            .set(!uploader.is_idle() || self.has_more.get());
        Ok(())
    }

    fn trace(&self, what: String) {
        let what = format!("backup of {}: {what}", self.id);
        self.mailbox
            .post(move |sim| sim.note(format_args!("{what}")));
    }

    /// Queries the cluster. Fails if the instance is gone or no node is complete and intact.
    async fn query_cluster<T: 'static>(
        &self,
        what: &'static str,
        get: impl FnOnce(&mut Simulation, InstanceId) -> Option<T> + 'static,
    ) -> Step<T> {
        let id = self.id;
        let got = self.mailbox.call(move |sim| get(sim, id)).await;
        got.ok_or_else(|| Failed::Other(format!("the cluster gives no {what}")))
    }
}

impl Driver for &Owner {
    type Error = Failed;
    type Node = NodeIncarnation;
    type File = File;
    type Object = Content;

    fn now_us(&self) -> i64 {
        self.mailbox.clock_us.get()
    }

    fn retention_now_us(&self) -> i64 {
        self.now_us()
    }

    fn elapsed_us(&self) -> u64 {
        self.mailbox.now_us.get()
    }

    fn random_id(&self) -> Step<u64> {
        Ok(self.rng.borrow_mut().bits())
    }

    fn report(&self, event: Event<'_>) {
        self.trace(format!("{event:?}"));
        match event {
            Event::Behind => self.has_more.set(true),
            Event::BaseLost(true) => self.mailbox.base_wanted.set(true),
            Event::Gap(from, to) => {
                self.mailbox.base_wanted.set(true);
                self.mailbox.post(move |sim| sim.on_log_gap(from, to));
            }
            _ => {}
        }
    }

    fn publish_status(&self, status: &Status<'_>) {
        self.mailbox.pinned.set(status.pinned.unwrap_or(Lsn::NONE));
        let cluster = status.cluster.filter(|_| status.is_whole);
        let reached = cluster.map(|it| (status.known.covered(), it.manifest.history.clone()));
        self.mailbox.reached.replace(reached);
    }

    async fn check_writable(&self) -> Step<()> {
        self.assigned_lsn().await.map(drop)
    }

    async fn cluster(&self) -> Step<ClusterState> {
        self.query_cluster("state", Simulation::cluster_of).await
    }

    async fn assigned_lsn(&self) -> Step<Lsn> {
        self.query_cluster("writer", Simulation::assigned_by).await
    }

    async fn gc_horizon(&self) -> Step<Lsn> {
        Ok(self.cluster().await?.manifest.collection_floor)
    }

    async fn commit_at(&self, lsn: Lsn, history: &History) -> Step<Option<CommitPoint>> {
        let history = history.clone();
        self.query_cluster("commit", move |sim, id| sim.commit_for(id, lsn, &history))
            .await
    }

    async fn snapshot_time_us(&self, snapshot: &Snapshot) -> Step<i64> {
        let commit = self.commit_at(snapshot.lsn, &snapshot.history).await?;
        Ok(commit.map_or(snapshot.created_us, |commit| commit.time_us))
    }

    async fn covering_nodes(
        &self,
        cluster: &ClusterState,
        from: Lsn,
    ) -> Step<Vec<NodeIncarnation>> {
        let cluster = cluster.clone();
        let node = self.query_cluster("node", move |sim, id| sim.backup_source(id, &cluster, from));
        Ok(vec![node.await?])
    }

    fn node_incarnation(node: &NodeIncarnation) -> NodeIncarnation {
        *node
    }

    async fn records(
        &self,
        &node: &NodeIncarnation,
        (from, to): (Lsn, Lsn),
        histories: &[History],
        max_bytes: u64,
    ) -> Step<(Vec<Record>, Lsn)> {
        let histories = histories.to_vec();
        self.trace(format!("{} is asked for {from}..{to}", node.0));
        let read = move |sim: &mut Simulation, _| {
            let store = sim.source_store(node)?;
            store.records_in(from, to, &histories, max_bytes).ok()
        };
        self.query_cluster("records", read).await
    }

    async fn blob(&self, _: &NodeIncarnation, blob: BlobId) -> Step<File> {
        let file = self
            .query_cluster("blob", move |sim, _| sim.blob_for(blob))
            .await?;
        let salt: [u8; SALT_BYTES] = self.random_id()?.to_le_bytes();
        Ok(Arc::new([&salt[..], &file].concat()))
    }

    fn file_bytes(file: &File) -> u64 {
        file.len() as u64
    }

    fn encode_range(records: Vec<Record>) -> Step<LogRange> {
        aurora_store::encode_range(records).map_err(Failed::other)
    }

    fn merge_ranges(files: &[Vec<u8>]) -> Step<LogRange> {
        aurora_store::merge_ranges(files).map_err(Failed::other)
    }

    fn is_base_wanted(&self) -> bool {
        self.mailbox.base_wanted.get()
    }

    fn begin_base(&self) -> bool {
        self.mailbox.busy.set(true);
        self.mailbox.base_wanted.take()
    }

    async fn capture_base(&self) -> Step<BaseCapture<NodeIncarnation, File>> {
        self.query_cluster("base", Simulation::capture_base_for)
            .await
    }

    fn start_base(&mut self, files: Vec<BaseFile<NodeIncarnation, File>>) -> Step<()> {
        self.base_files.set(Some(files));
        Ok(())
    }

    fn finished_base(&mut self) -> Option<Step<Uploaded>> {
        self.base_result.take()
    }

    fn objects(&self) -> impl ObjectReader<Error = Failed> {
        &*self.mailbox
    }

    async fn exists(&self, name: &str) -> Step<bool> {
        Ok(self.mailbox.tail(name).await?.is_some())
    }

    async fn stored_entry(&self, name: &str, raw_bytes: u64) -> Step<Option<ObjectEntry>> {
        let tail = self.mailbox.tail(name).await?;
        Ok(tail.filter(|tail| tail.raw == raw_bytes))
    }

    fn pack_range(&self, _: &str, raw: &[u8]) -> Step<(Content, ObjectEntry)> {
        Ok((Content::File(Arc::new(raw.to_vec())), entry_of(raw)))
    }

    fn pack_blob(&self, _: &str, _: &NodeIncarnation, file: &File) -> Step<(Content, ObjectEntry)> {
        Ok((Content::File(Arc::clone(file)), entry_of(file)))
    }

    fn pack_manifest(&self, _: &str, manifest: BackupManifest) -> Step<Content> {
        Ok(Content::Manifest(Arc::new(manifest)))
    }

    async fn put(&self, name: &str, content: Content, mode: PutMode) -> Step<()> {
        self.mailbox.busy.set(true);
        let put = Request::Put {
            name: name.into(),
            content,
            create: mode == PutMode::CreateOnly,
        };
        match self.mailbox.object(put).await {
            Reply::Done => Ok(()),
            Reply::Exists => Err(Failed::Object(name.into(), Fault::Exists)),
            _ => Err(Failed::late(name)),
        }
    }

    async fn put_layer(&self, name: &str, _: &NodeIncarnation, file: &File) -> Step<ObjectEntry> {
        self.check_writable().await?;
        self.put(name, Content::File(Arc::clone(file)), PutMode::Large)
            .await?;
        Ok(entry_of(file))
    }

    async fn delete(&self, name: &str) -> Step<()> {
        match self.mailbox.object(Request::Delete(name.into())).await {
            Reply::Done => Ok(()),
            _ => Err(Failed::late(name)),
        }
    }
}
