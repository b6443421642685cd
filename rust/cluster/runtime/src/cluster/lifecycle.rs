//! Builds the parts of an opened cluster, and shuts them down in order.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use aurora_backup::{BackupSetup, record_backup_status};
use aurora_engine::{DiskCache, Engine, EngineConfig};
use aurora_instance::instance::registry::Registry;
use aurora_instance::instance::set::{Instances, ReplicaSpec, cache_bytes};
use aurora_instance::instance::volume::InstanceVolume;
use aurora_instance::instance::{Instance, engine_config};
use aurora_instance::query::Query;
use aurora_node::CommitQuery;
use aurora_os::encryption::wrapped_key;
use aurora_os::error::{Error, Result};
use aurora_os::util::clock::wall_us;
use aurora_proto::{Job, Volume, Writer};
use aurora_redo::History;
use aurora_volume::link::NodeLink;
use aurora_volume::meta::clean_shutdown;
use aurora_volume::meta::manifest_store::Meta;
use aurora_volume::meta::placement::COPIES_PER_GROUP;
use aurora_volume::options::{OpenOptions, RemoteOptions};
use aurora_volume::remote::Remote;
use aurora_volume::storage::abandoned_blobs::AbandonedBlobs;
use aurora_volume::storage::cache_file::TempCacheFile;
use aurora_volume::storage::fetch::Fetcher;
use aurora_volume::storage::growth::{Growth, segments_max};
use aurora_volume::storage::site::StartupEvent;
use aurora_volume::storage::{Background, Storage};
use aurora_volume::telemetry::events::Events;
use aurora_volume::volume::nodes::first_acks;
use aurora_volume::volume::{ClusterVolume, Failure};
use parking_lot::Mutex;

use crate::backup::{Backups, setup_of};
use crate::cluster::{Cluster, Handle, Parts, threads};
use crate::failover::Supervisor;
use crate::faults::Faults;
use crate::maintenance::Maintenance;
use crate::repair::Repair;
use crate::startup::clone_links::{self, CloneLinks};
use crate::startup::{self, open};
use crate::timeline::{Timeline, kept};

/// Lets the owner of a shared cluster take part in the start of the writer's engine.
pub(crate) trait WriterSetup {
    fn create(
        &mut self,
        (volume, config): (Arc<InstanceVolume>, EngineConfig),
        _: &History,
        _: Option<&Remote>,
    ) -> Result<Engine<InstanceVolume>> {
        Ok(Engine::new(volume, config)?)
    }

    /// Gets the engine before anything can commit.
    fn prepare(&mut self, _: &Engine<InstanceVolume>, _: &History) {}
}

/// The setup of an exclusive open.
impl WriterSetup for () {}

impl Cluster {
    pub(crate) fn start(options: OpenOptions, opened: open::Opened) -> Result<Cluster> {
        Cluster::start_with(options, opened, None, ())
    }

    /// Takes the lease of a distributed cluster, and starts the volume that `open` returns.
    pub(crate) fn start_remote(
        (at, mut options): (RemoteOptions, OpenOptions),
        open: impl FnOnce(&Remote, &OpenOptions) -> Result<open::Opened>,
        setup: impl WriterSetup,
    ) -> Result<Cluster> {
        options.check()?;
        if options.read_only {
            let fault = "a reader of a distributed cluster attaches to its writer";
            return Err(Error::embedded_only("read_only", fault));
        }
        startup::key_check::check_key(&options)?;
        let remote = Remote::connect(&at, &options)?;
        options.path = Some(remote.temp_dir.clone());
        let started = open(&remote, &options).and_then(|mut opened| {
            // The writer's temporary directory gets the event log.
            opened.site.unlock(&options, &opened.manifest)?;
            Cluster::start_with(options, opened, Some(remote.clone()), setup)
        });
        started.inspect_err(|_| remote.close())
    }

    /// Opens an embedded or a distributed cluster.
    pub(crate) fn open_with(
        options: OpenOptions,
        interrupt: &dyn Fn() -> bool,
        setup: impl WriterSetup,
    ) -> Result<Cluster> {
        match options.remote.clone() {
            Some(at) => Cluster::start_remote(
                (at, options),
                |remote, options| startup::remote::open(remote, options, interrupt),
                setup,
            ),
            None => {
                let opened = open::open(&options, interrupt)?;
                Cluster::start_with(options, opened, None, setup)
            }
        }
    }

    /// Starts an opened cluster.
    pub(crate) fn start_with(
        options: OpenOptions,
        opened: open::Opened,
        remote: Option<Arc<Remote>>,
        mut setup: impl WriterSetup,
    ) -> Result<Cluster> {
        let manifest = opened.manifest;
        let read_only = opened.read_only.is_some();
        let key = (options.encryption).unlock(wrapped_key(&manifest), "the cluster")?;
        let backup = setup_of(&options, &opened.site, (&manifest, &key), read_only)?;
        let mut writer = Writer::new(opened.writer);
        first_acks(&mut writer, &opened.nodes);
        let geometry = manifest.geometry();
        let history = Arc::new(manifest.history.clone());
        let mut volume = ClusterVolume::new(
            writer,
            geometry,
            history.clone(),
            opened.nodes,
            opened.devices,
            &manifest.nodes,
        )?;
        if let Some(remote) = remote.clone() {
            volume.set_remote(remote);
        }
        volume.set_tails(manifest.tails());
        volume.leave_groups(&manifest);
        volume.update_lost();
        if let Some(reason) = &opened.read_only {
            volume.fail(Failure::ReadOnly {
                reason: reason.clone(),
            });
        }
        let segment_bytes = manifest.segment_pages * u64::from(manifest.page_bytes);
        volume.set_segments_max(segments_max(options.volume_bytes_max, segment_bytes));
        let volume = Arc::new(volume);
        if let Some(remote) = &remote {
            remote.attach(&volume, manifest.clone())?;
        }
        let mut last_time_us = manifest.created_us;
        for history in manifest.histories() {
            last_time_us = last_time_us.max(last_commit_us(&volume, remote.as_deref(), history)?);
        }
        let (registry, registry_error) = Registry::read(&manifest, &key);
        let first = registry.writer();
        let cache_bytes = cache_bytes(&first.class, options.cache_bytes);
        let config = EngineConfig {
            last_time_us,
            ..engine_config(&options, cache_bytes.min(options.cache_bytes_max()))
        };
        let owned = Arc::new(InstanceVolume::Owned(volume.clone()));
        let engine = setup.create((owned, config), &history, remote.as_deref())?;
        let ends_backtrack = kept::is_pending(&manifest) && !read_only;
        // The members of a shared cluster could not tell that its roles are those of the past.
        if let Some(reason) = &opened.read_only
            && options.shared.is_some()
            && kept::is_pending(&manifest)
        {
            let reason =
                format!("{reason}, and a backtrack was interrupted; open it with read_only=True");
            return Err(Error::ReadOnly { reason });
        }
        if ends_backtrack {
            kept::begin_hold(&engine);
        }
        setup.prepare(&engine, &history);

        let writer = Instance::new(0, first, engine);
        let replicas = options.replicas;
        let site = opened.site;
        if opened.read_only.is_none() && site.lock.is_some() {
            for (_, home) in clone_links::homes(&*site.disk, &site.dir, &volume.nodes())? {
                clone_links::clear(&*site.disk, &home);
            }
        }
        let file = TempCacheFile::new(site.dir.clone(), key.is_encrypted());
        let disk_cache = DiskCache::new(file, geometry.page_bytes, options.disk_cache_bytes);
        let link = Arc::new(NodeLink::new(volume.clone(), remote.clone()));
        let storage = Arc::new(Storage {
            disk: site.disk,
            disk_faults: site.disk_faults,
            dir: site.dir,
            in_memory: options.path.is_none(),
            options,
            key,
            volume,
            link: link.clone(),
            fetcher: Arc::new(Fetcher { link, disk_cache }),
            remote,
            meta: Mutex::new(Meta {
                store: opened.meta,
                manifest,
            }),
            read_only: opened.read_only,
            lazy_restore: site.lazy_restore,
            stop: AtomicBool::new(false),
            events: Events::default(),
            background: Background::default(),
            growth: Growth::default(),
            abandoned_blobs: AbandonedBlobs::default(),
        });
        storage.resize_disk_cache();
        writer.set_spill_store(Arc::new(storage.temp_location()));
        writer.set_excerpt_source(storage.fetcher.excerpts(&storage.volume));
        let instances = Arc::new(Instances::new(storage.clone(), writer, registry));
        let parts = Parts::new(storage, instances, opened.jobs, opened.parent_links, backup);
        parts.backups.store_setting()?;
        parts.instances.prefetcher.serve(&parts.instances.writer());
        if !parts.storage.in_memory {
            let writes = parts.storage.read_only.is_none();
            parts
                .storage
                .events
                .persist_in(parts.storage.disk.clone(), &parts.storage.dir, writes);
        }
        for StartupEvent { what, who, detail } in site.findings {
            parts.storage.note_event(what, &who, detail);
        }
        parts.storage.report_absent_nodes();
        parts.storage.note_discarded();
        if registry_error.is_some() {
            let writer = parts.instances.writer();
            let events = &parts.storage.events;
            events.note(
                "instance list unreadable",
                writer.name(),
                registry_error,
                None,
            );
        }
        // Install the disk watchdogs before any thread does I/O.
        parts.repair.check_nodes(Duration::ZERO);
        let threads = Mutex::new(threads::start(&parts)?);
        let lock = site.lock.map(Arc::new);
        if let Some(lock) = &lock {
            parts.volume.set_owner(lock);
        }
        let lock = Mutex::new(lock);
        let cluster = Cluster {
            handle: Arc::new(Handle {
                parts,
                threads,
                closing: AtomicBool::new(false),
                lock,
                pid: std::process::id(),
            }),
        };
        if ends_backtrack {
            cluster.end_backtrack()?;
        }
        if cluster.read_only().is_none() {
            // Readers see only durable data, so if this creates the system tables, wait until they are durable.
            if let Some(made) = cluster.run(&|| false, |engine| engine.bootstrap(wall_us()))? {
                cluster.wait_durable(made.lsn, &|| false)?;
            }
            let parts = cluster.parts();
            parts.timeline.check_clock();
            parts.instances.start_persistent_replicas();
            for _ in parts.instances.replicas().len()..replicas {
                parts.instances.add_replica(ReplicaSpec::default(), false)?;
            }
        }
        Ok(cluster)
    }
}

impl Handle {
    pub(super) fn close(&self, interrupt: &dyn Fn() -> bool) -> Result<()> {
        let parts = &self.parts;
        let Parts {
            volume,
            storage,
            instances,
            ..
        } = parts;
        if self.pid != std::process::id() {
            // This is a forked child. Leave the threads and the directory lock alone, because they belong to the
            // parent.
            storage.stop.store(true, Ordering::Release);
            return Ok(());
        }
        if self.closing.swap(true, Ordering::AcqRel) {
            return Ok(());
        }
        parts.return_unused_auto_values();
        volume.flush_pending();
        parts.timeline.check_clock();
        let finished = parts.backups.finish_backup(interrupt);
        if finished {
            parts.maintenance.reclaim_before_close();
        }
        if storage.stop.swap(true, Ordering::AcqRel) {
            return Ok(());
        }
        parts.backups.state.stop();
        if let Some(lazy_restore) = &storage.lazy_restore {
            lazy_restore.stop();
        }
        parts.end_all_faults();
        if storage.options.shared.is_some() {
            // A commit after the last flush would be lost, and with it the open transactions of all members.
            instances.writer().leave();
        }
        volume.flush_pending();
        let healthy = volume.failure().is_none();
        volume.fail(Failure::Closed);
        instances.locks.close();
        volume.wake_threads();
        storage.background.wake();
        parts.supervisor.control.wake();
        parts.maintenance.linking.rounds.wake();
        instances.wake_all();
        // Wait for any failover or replica change in progress. No new one can start, because the cluster is closed.
        drop(instances.changing.lock());
        instances.join_threads();
        volume.fault_link.join();
        instances.prefetcher.close();
        storage.link.close();
        for thread in self.threads.lock().drain(..) {
            // A thread that panicked has been reported on standard error; closing goes on.
            let _ = thread.join();
        }
        storage.fetcher.disk_cache.clear();
        parts.repair.stop_watchdogs();
        // Wait for running maintenance and manifest changes before another owner can open the cluster. Any that start
        // later see that this cluster is closed.
        storage.background.work.end();
        drop(storage.meta.lock());
        // If the directory was moved, another cluster may use its old path, so write nothing there.
        let owns = self.lock.lock().as_ref().is_none_or(|lock| lock.is_held());
        if owns {
            for node in volume.nodes().iter() {
                node.store.abort_background_job();
            }
            volume.link_blobs_into_clones();
            if let Some(lazy_restore) = &storage.lazy_restore {
                // Ignore a failure: if the restore's progress is not saved, the data is only downloaded again.
                let _ = lazy_restore.save();
            }
        }
        for device in volume.devices().iter() {
            device.write_last(volume);
            device.close();
        }
        if owns {
            storage.events.write();
        }
        // A failed volume has already reported its error, so closing it succeeds. The next open recovers.
        let closed = if healthy && owns {
            if !storage.in_memory && storage.read_only.is_none() {
                instances.save_warmup();
            }
            parts.mark_closed()
        } else {
            Ok(())
        };
        *self.lock.lock() = None;
        storage.remote.iter().for_each(|remote| remote.close());
        // Release the hard links to the parent cluster's blobs. Clones of this cluster have their own links by now.
        drop(parts.timeline.parent_links.lock().take());
        match finished {
            true => closed,
            false => closed.and(Err(Error::Interrupted)),
        }
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        // There is no caller to report an error to, and the next open recovers.
        let _ = self.close(&|| false);
    }
}

impl Parts {
    fn new(
        storage: Arc<Storage>,
        instances: Arc<Instances>,
        jobs: Vec<Job>,
        parent_links: Option<CloneLinks>,
        backup: BackupSetup,
    ) -> Parts {
        let query = Arc::new(Query::new(storage.clone(), instances.clone()));
        let faults = Arc::new(Faults::new(storage.clone(), instances.clone()));
        let repair = Arc::new(Repair::new(storage.clone(), faults.clone(), jobs));
        let timeline = Arc::new(Timeline::new(
            storage.clone(),
            instances.clone(),
            faults.clone(),
            repair.clone(),
            parent_links,
        ));
        let supervisor = Arc::new(Supervisor::new(
            storage.clone(),
            instances.clone(),
            repair.clone(),
            timeline.clone(),
        ));
        let backups = Arc::new(Backups::new(
            storage.clone(),
            repair.clone(),
            timeline.clone(),
            backup,
        ));
        let maintenance = Arc::new(Maintenance::new(
            storage.clone(),
            instances.clone(),
            faults.clone(),
            repair.clone(),
            timeline.clone(),
            backups.clone(),
        ));
        Parts {
            volume: storage.volume.clone(),
            storage,
            instances,
            query,
            faults,
            repair,
            timeline,
            supervisor,
            backups,
            maintenance,
        }
    }

    /// Records a clean shutdown. The next open recovers in any case, so a failure here loses nothing.
    fn mark_closed(&self) -> Result<()> {
        let remote = self.storage.remote.as_ref();
        let is_etcd_down = remote.is_some_and(|remote| !remote.is_etcd_reachable());
        if self.storage.read_only.is_some() || self.storage.in_memory || is_etcd_down {
            return Ok(());
        }
        let backup = self.backups.status();
        let mut meta = self.storage.meta.lock();
        let registry_saved = match self.instances.registry.is_in(&meta.manifest) {
            true => Ok(()),
            false => {
                let next = self.instances.registry.put_into(&meta.manifest);
                meta.advance(next)
            }
        };
        let Ok(mut next) = meta.manifest.closed() else {
            return Ok(());
        };
        clean_shutdown::note(&mut next, self.volume.vdl());
        self.storage.note_log_end(&mut next);
        if let Some(status) = &backup {
            let mut status = status.clone();
            for name in &mut status.snapshots {
                *name = self.storage.key.seal_name(name);
            }
            record_backup_status(&mut next, &status);
        }
        let is_registry_saved = registry_saved.is_ok();
        match registry_saved
            .and_then(|()| meta.advance(next))
            .map_err(Error::from)
        {
            Ok(()) => {}
            // Ignore these errors. Commits are durable without the clean-shutdown marker, and the next open recovers.
            Err(Error::DiskFull { .. } | Error::Unreachable { .. } | Error::Fenced { .. })
                if is_registry_saved =>
            {
                return Ok(());
            }
            // Ignore the error if most node directories are lost, because writes have already reported that.
            Err(_) if self.may_lack_manifest_quorum() => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Whether so many node directories are lost that a majority of the manifest's replicas may be missing.
    fn may_lack_manifest_quorum(&self) -> bool {
        let lost = self.volume.lost();
        lost.len() > COPIES_PER_GROUP / 2 && self.volume.is_blocked_without(lost)
    }

    /// Ends every injected fault, including a crash that is armed for the next commit.
    pub(super) fn end_all_faults(&self) {
        self.supervisor.disarm_crash();
        self.faults.end_faults();
    }
}

/// Returns the newest commit timestamp on any copy. Every copy is queried, because a corrupt one may miss commits.
fn last_commit_us(
    volume: &ClusterVolume,
    remote: Option<&Remote>,
    history: &History,
) -> Result<i64> {
    if let Some(remote) = remote {
        let last = remote.find_commit(volume, CommitQuery::AtTime(i64::MAX), history)?;
        return Ok(last.map_or(i64::MIN, |commit| commit.time_us));
    }
    let mut failed = None;
    let mut answered = false;
    let mut last_us = i64::MIN;
    for node in volume.nodes().iter() {
        match node.store.latest(history) {
            Ok(latest) => {
                answered = true;
                last_us = latest.map_or(last_us, |latest| last_us.max(latest.time_us));
            }
            Err(error) => failed = Some(error),
        }
    }
    match failed {
        Some(error) if !answered => Err(error.into()),
        _ => Ok(last_us),
    }
}
