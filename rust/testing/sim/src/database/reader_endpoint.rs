//! The reader endpoint: picks the engine for each connection as production does, and has the choice checked.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use aurora_engine::InstanceSet;

use crate::check::reader_endpoint::Choices;
use crate::database::client::Client;
use crate::database::engine_set::{EngineSet, SimEngine};

/// The load balancer that all readers of a run share.
#[derive(Debug, Default)]
pub(crate) struct Endpoint {
    turn: Cell<usize>,
    choices: RefCell<Choices>,
}

impl Endpoint {
    /// Picks the engine for the next reader. Falls back to the writer if no replica is alive.
    pub(crate) fn pick(&self, client: &Client) -> usize {
        let engines = &client.session.engines;
        let (replicas, turn) = (engines.replicas(), self.turn.replace(self.turn.get() + 1));
        let picked = EngineSet::pick_reader(&replicas, turn, client.now_us());
        let engine_index = picked.map_or(engines.writer(), |it| engines.engine_index(it));
        if let Err(what) = self.choices.borrow_mut().check(client, engine_index) {
            client.fail(format!("readers: {what}"));
        }
        engine_index
    }
}

/// Counts an open read-only snapshot as a connection of its engine until dropped.
pub(crate) struct Connection(Rc<SimEngine>);

impl Connection {
    pub(crate) fn new(engine: Rc<SimEngine>) -> Connection {
        engine.connections.set(engine.connections.get() + 1);
        Connection(engine)
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.0.connections.set(self.0.connections.get() - 1);
    }
}
