//! Starts an engine when an instance opens the volume. When the instance ends, fails its clients' pending waits.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;

use aurora_engine::{Engine, EngineConfig, MemorySpillStore};

use crate::database::client::{Actor, Client};
use crate::database::disk_cache::InstanceCache;
use crate::database::engine_set::EngineSet;
use crate::database::failover::switch_writers;
use crate::database::session::{Granted, Response, Session, Task};
use crate::database::{TaskId, Wait};
use crate::env::net::InstanceId;
use crate::managed::promotions::watch_engines;
use crate::simulation::Simulation;
use crate::workloads::Workload;
use crate::writer::instance::Instance;

/// The retention period of commit tokens, the ids by which clients look up the outcome of in-doubt commits.
const TOKENS_KEPT_US: i64 = 15_000_000;

impl Simulation {
    /// Starts an engine and its background tasks for an instance that has opened the volume.
    pub(crate) fn open_session(&mut self, id: InstanceId) {
        let last_time_us = self.model.mtrs().map(|mtr| mtr.time_us).max().unwrap_or(0);
        let skew_us = self.fault_rng.between(0, 4_000_000) as i64 - 2_000_000;
        let (cache_bytes, conflict_bytes) = (self.config.cache_bytes, self.config.conflict_bytes);
        let Some(database) = &mut self.database else {
            return;
        };
        let Some(writing) = self.instances.get_mut(&id).and_then(Instance::writing) else {
            return;
        };
        let (stages, combines) = (self.config.stages_commits(), self.config.combines_records());
        let config = EngineConfig {
            cache_bytes,
            idle_page_us: self.config.idle_page_us(),
            conflict_bytes,
            // So small that slow replicas sometimes miss redo.
            feed_log_bytes: 48 << 10,
            last_time_us,
            // A threshold of 12 changes makes the workloads exercise both the small and the large commit path.
            large_changes: if stages { 1 } else { 12 },
            staged_bytes: if stages { 1 } else { u64::MAX },
            combined_records: if combines { 1 } else { usize::MAX },
            tx_spill_bytes: self
                .config
                .spill_bytes
                .unwrap_or(EngineConfig::default().tx_spill_bytes),
            ..EngineConfig::default()
        };
        let engine = match Engine::new(writing.volume.clone(), config) {
            Ok(engine) => engine,
            Err(error) => return self.fail(format!("an engine cannot begin: {error}")),
        };
        engine.set_spill_store(Arc::new(MemorySpillStore::default()));
        let granted = Arc::new(Granted::default());
        engine.set_lock_waker(granted.clone());
        let epoch = writing.writer().epoch();
        let disk_cache = (self.config.kind.workload() == Some(Workload::Lookups)).then(|| {
            InstanceCache::new(
                &writing.volume,
                &writing.roster.history,
                self.fault_rng.bits(),
            )
        });
        let session = Rc::new(Session {
            id,
            epoch,
            history: Arc::clone(&writing.roster.history),
            volume: writing.volume.clone(),
            engines: Rc::new(EngineSet::new(engine, config)),
            disk_cache,
            engine_index: None,
            granted,
            skew_us: Rc::new(Cell::new(skew_us)),
            alive: Rc::new(Cell::new(true)),
        });
        database.sessions.push(session.clone());
        *database.context.newest.borrow_mut() = Some(session.clone());
        let first_task = database.tasks.len();
        let client = Actor::new(&database.context, 100 + id.0).with_session(session.clone());
        let mut wake: Vec<(TaskId, u64)> = vec![(first_task, 0)];
        let mut background_tasks: Vec<Task> = vec![Box::pin(housekeeping(client.clone()))];
        let workload = self.config.kind.workload();
        let is_replicated = workload.is_some_and(Workload::has_replicas);
        if is_replicated {
            wake.push((first_task + 1, 0));
            background_tasks.push(match self.config.kind.is_managed() {
                true => Box::pin(watch_engines(client, self.config.clone())),
                false => Box::pin(switch_writers(client)),
            });
        }
        for (at, task) in background_tasks.into_iter().enumerate() {
            database.tasks.push(Some(task));
            database.bound.insert(first_task + at, id);
        }
        wake.extend(database.waiting_for(|wait| matches!(wait, Wait::Session)));
        for (task, ticket) in wake {
            let delay = self.work.between(100, 20_000);
            self.wake_after(delay, (task, ticket), Response::Done);
        }
        if is_replicated {
            self.start_following(&session);
        }
    }

    /// Ends the sessions of dead or fenced instances, and fails their clients' pending waits.
    pub(crate) fn reap_sessions(&mut self) {
        let Some(database) = &mut self.database else {
            return;
        };
        database.context.epoch.set(self.meta.epoch());
        let instances = &self.instances;
        let dead = |session: &Rc<Session>| {
            let writing = instances.get(&session.id).and_then(Instance::written);
            writing.is_none_or(|writing| writing.writer().fenced_by().is_some())
        };
        if !database.sessions.iter().any(dead) {
            return;
        }
        let (ended, alive) = database
            .sessions
            .drain(..)
            .partition(|session| dead(session));
        database.sessions = alive;
        let ended: Vec<Rc<Session>> = ended;
        let mut wake = Vec::new();
        for session in &ended {
            session.alive.set(false);
            wake.extend(database.waiting_for(|wait| match wait {
                Wait::Durable(of, _) | Wait::Read(of) | Wait::Store(of) | Wait::Lock(of, _) => {
                    of.id == session.id
                }
                Wait::Timer | Wait::Session => false,
            }));
        }
        database.reads.retain(|_, read| read.session.alive.get());
        database
            .scans
            .retain(|_, scanning| scanning.session.alive.get());
        database
            .stores
            .retain(|_, storing| storing.session.alive.get());
        for session in ended {
            self.note(format_args!("{session:?} ends"));
        }
        for (task, ticket) in wake {
            let delay = self.work.between(0, 2_000);
            self.wake_after(delay, (task, ticket), Response::Gone);
        }
    }

    /// The newest session, if its instance may write.
    pub(crate) fn session(&self) -> Option<Rc<Session>> {
        let database = self.database.as_ref()?;
        let newest = database.context.newest.borrow().clone()?;
        (newest.alive.get() && newest.epoch == self.meta.epoch()).then_some(newest)
    }
}

/// An engine's housekeeping task: deletes old commit tokens and frees unused extents.
async fn housekeeping(client: Client) {
    // Give clients time to resolve the in-doubt commits of an earlier writer first.
    client.sleep(TOKENS_KEPT_US as u64).await;
    while client.session.alive.get() && !client.ending() {
        client.pause(1_000_000, 5_000_000).await;
        let now = client.now_us();
        let _ = client
            .step(|engine| engine.purge_tokens(now - TOKENS_KEPT_US, client.now_us()))
            .await;
        let _ = client.step(|engine| engine.sweep(client.now_us())).await;
    }
}
