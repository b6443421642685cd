//! The writer and the replicas of an open volume.
//!
//! As in production, they live in one process and share its volume, and the replicas follow the writer's feed. The event
//! loop stands in for their threads.

use std::cell::{Cell, RefCell};
use std::ops::Deref;
use std::rc::Rc;
use std::sync::Arc;

use aurora_engine::{Engine, EngineConfig, InstanceSet};
use aurora_page::{Lsn, Page};
use aurora_proto::Volume;

use crate::check::model::Content;
use crate::database::session::Session;
use crate::env::net::InstanceId;
use crate::simulation::Simulation;
use crate::simulation::messages::Event;
use crate::writer::volume::SimVolume;

/// The number of replicas, in workloads that have any.
pub(crate) const REPLICAS: usize = 2;
/// The number of a replica's cached pages compared in each check.
const SAMPLE: usize = 6;

/// An engine of an instance: its writer, or a replica.
pub struct SimEngine {
    /// A name that is never reused within the instance.
    pub name: String,
    engine: Engine<SimVolume>,
    /// The promotion tier and the rank of the class. A restarted engine keeps them.
    pub(crate) rank: Cell<(u8, u8)>,
    /// The newest LSN that was visible to readers.
    last_readable: Cell<Lsn>,
    /// The number of open read-only snapshots routed here by the reader endpoint.
    pub(crate) connections: Cell<usize>,
}

impl Deref for SimEngine {
    type Target = Engine<SimVolume>;

    fn deref(&self) -> &Engine<SimVolume> {
        &self.engine
    }
}

impl std::fmt::Debug for SimEngine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} at {}", self.name, self.published())
    }
}

/// The engines of an instance. An engine keeps its index in this list when it restarts.
#[derive(Debug)]
pub struct EngineSet {
    engines: RefCell<Vec<Rc<SimEngine>>>,
    writer: Cell<usize>,
    made: Cell<u32>,
    config: EngineConfig,
}

impl EngineSet {
    pub(crate) fn new(engine: Engine<SimVolume>, config: EngineConfig) -> EngineSet {
        EngineSet {
            engines: RefCell::new(vec![SimEngine::new(0, engine)]),
            writer: Cell::new(0),
            made: Cell::new(1),
            config,
        }
    }

    /// The number of engines.
    pub fn count(&self) -> usize {
        self.engines.borrow().len()
    }

    /// The index of the current or most recent writer.
    pub fn writer(&self) -> usize {
        self.writer.get()
    }

    /// The engine at an index.
    pub fn at(&self, engine_index: usize) -> Rc<SimEngine> {
        self.engines.borrow()[engine_index].clone()
    }

    /// The index of the engine with this name.
    pub(crate) fn index_of(&self, name: &str) -> Option<usize> {
        self.engines
            .borrow()
            .iter()
            .position(|engine| engine.name == name)
    }

    /// The oldest read point of any engine.
    pub fn oldest_read_point(&self) -> Lsn {
        let engines = self.engines.borrow();
        let oldest = engines
            .iter()
            .map(|engine| engine.oldest_read_point())
            .min();
        oldest.unwrap_or(Lsn::NONE)
    }

    /// Starts a replica with an empty cache. It replaces the engine at `engine_index`, or is appended.
    pub(crate) fn add_follower(&self, engine_index: Option<usize>) -> Result<usize, String> {
        let writer = self.at(self.writer());
        let made = self.made.replace(self.made.get() + 1);
        let engine = writer
            .replica(self.config, &writer.name)
            .map_err(|error| error.to_string())?;
        let engine = SimEngine::new(made, engine);
        let mut engines = self.engines.borrow_mut();
        match engine_index {
            Some(engine_index) => {
                engine.rank.set(engines[engine_index].rank.get());
                engines[engine_index].link().close();
                engines[engine_index] = engine;
                Ok(engine_index)
            }
            None => {
                engines.push(engine);
                Ok(engines.len() - 1)
            }
        }
    }

    /// Records that the engine at `engine_index` has been promoted to writer.
    pub(crate) fn set_writer(&self, engine_index: usize) {
        self.writer.set(engine_index);
    }

    /// Returns the index of an engine. Panics if the engine has been replaced.
    pub(crate) fn engine_index(&self, engine: &SimEngine) -> usize {
        self.index_of(&engine.name)
            .expect("the engine is in the set")
    }
}

impl InstanceSet for EngineSet {
    type Volume = SimVolume;
    type Instance = Rc<SimEngine>;
    /// An invariant violation, or `None` for a cancelled failover.
    type Error = Option<String>;

    fn name(engine: &Rc<SimEngine>) -> &str {
        &engine.name
    }

    fn rank(engine: &Rc<SimEngine>) -> (u8, u8) {
        engine.rank.get()
    }

    fn connections(engine: &Rc<SimEngine>) -> usize {
        engine.connections.get()
    }

    fn replicas(&self) -> Vec<Rc<SimEngine>> {
        let mut engines = self.engines.borrow().clone();
        engines.remove(self.writer());
        engines
    }

    fn restart(&self, _: &Rc<SimEngine>) -> Result<Rc<SimEngine>, Option<String>> {
        Ok(self.at(self.add_follower(Some(self.writer()))?))
    }

    fn follow(&self, replica: &Rc<SimEngine>) -> Result<bool, Option<String>> {
        replica.follow(usize::MAX).map_err(Some)
    }

    fn lag_error(replica: &Rc<SimEngine>, expected: Lsn) -> Option<String> {
        Some(format!("{replica:?} does not come to {expected}"))
    }
}

impl SimEngine {
    fn new(number: u32, engine: Engine<SimVolume>) -> Rc<SimEngine> {
        Rc::new(SimEngine {
            name: format!("engine-{number}"),
            engine,
            rank: Cell::default(),
            last_readable: Cell::default(),
            connections: Cell::default(),
        })
    }

    /// Applies up to `count_max` MTRs, if this is a replica. Returns whether it made progress, or a violation.
    fn follow(&self, count_max: usize) -> Result<bool, String> {
        let (vdl, mut last) = (self.volume().vdl(), Lsn::NONE);
        let worked = self.follow_link(count_max, |applied| {
            last = applied.map_or(last, |(redo, _)| redo.numbered.last);
        });
        if last > vdl {
            let name = &self.name;
            return Err(format!("[15] {name} is given {last}, above the VDL {vdl}"));
        }
        self.check_read_point().map_or(Ok(worked), Err)
    }

    /// Whether the replica has skipped over discarded redo, and its engine has not yet advanced to its link's position.
    /// The engine advances at the next poll.
    pub(crate) fn is_rejoining(&self) -> bool {
        self.link().position() > Some(self.published())
    }

    /// Checks that the LSN visible to readers is durable and never decreases [15].
    fn check_read_point(&self) -> Option<String> {
        let (readable, vdl) = (self.readable(), self.volume().vdl());
        let last_readable = self.last_readable.replace(readable);
        if readable > vdl {
            return Some(format!(
                "[15] {} shows {readable}, above the VDL {vdl}",
                self.name
            ));
        }
        (readable < last_readable).then(|| {
            format!(
                "{} shows {readable} after it has shown {last_readable}",
                self.name
            )
        })
    }
}

impl Simulation {
    /// Lets a replica poll for redo.
    pub(crate) fn on_follow(&mut self, id: InstanceId, engine_index: usize) {
        let Some(session) = self.session_of(id) else {
            return;
        };
        // Occasionally stall for so long that the feed's log discards redo that the replica needs.
        let delay = match self.work.chance(15) {
            true => self.work.between(300_000, 3_000_000),
            false => self.work.between(200, 25_000),
        };
        let count = self.work.between(1, 8) as usize;
        if let Err(what) = session.engines.at(engine_index).follow(count) {
            return self.fail(what);
        }
        self.queue.after(delay, Event::Follow(id, engine_index));
    }

    /// Starts a session's replicas.
    pub(crate) fn start_following(&mut self, session: &Rc<Session>) {
        // Schedule redo polls for the writer too, because a failover turns that engine into a replica.
        self.queue.after(1_000, Event::Follow(session.id, 0));
        for _ in 0..REPLICAS {
            match session.engines.add_follower(None) {
                Ok(engine_index) => self
                    .queue
                    .after(1_000, Event::Follow(session.id, engine_index)),
                Err(error) => self.fail(format!("a replica cannot begin: {error}")),
            }
        }
    }

    fn session_of(&self, id: InstanceId) -> Option<Rc<Session>> {
        let sessions = &self.database.as_ref()?.sessions;
        sessions.iter().find(|session| session.id == id).cloned()
    }

    /// Compares a sample of each replica's cached pages with the model, as of the last commit that the replica has
    /// applied.
    pub(crate) fn compare_replicas(&mut self) {
        let Some(database) = &self.database else {
            return;
        };
        let mut samples: Vec<(String, Lsn, Arc<Page>, Rc<Session>)> = Vec::new();
        for session in &database.sessions {
            for engine_index in 0..session.engines.count() {
                if engine_index == session.engines.writer() {
                    continue;
                }
                let engine = session.engines.at(engine_index);
                let mut latest_pages = engine.cached_heads();
                latest_pages.sort_by_key(|page| page.id());
                while latest_pages.len() > SAMPLE {
                    latest_pages.swap_remove(self.fault_rng.index(latest_pages.len()));
                }
                let at = engine.published();
                let of = |page| (engine.name.clone(), at, page, session.clone());
                samples.extend(latest_pages.into_iter().map(of));
            }
        }
        for (name, at, page, session) in samples {
            let (lsn, content) = self.model.content(page.id(), at, &session.history);
            let same = match &content {
                Content::Replayed(expected) => {
                    aurora_page::canonical(expected) == aurora_page::canonical(&page)
                }
                _ => page.lsn().is_none(),
            };
            if !same {
                let id = session.id;
                return self.fail(format!(
                    "[5] {name} of {id} has {page:?} at {at}, and the page's newest change is {lsn}"
                ));
            }
        }
    }
}
