//! The reader endpoint, modelled on `runtime::instances`. `control::load_balancing` picks each connection's replica.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use aurora_control::load_balancing::{Reader, pick};

use crate::check::reader_endpoint::Choices;
use crate::database::client::Client;
use crate::database::engine_set::SimEngine;

/// The load balancer that all readers of a run share.
#[derive(Debug, Default)]
pub(crate) struct Endpoint {
    turn: Cell<usize>,
    choices: RefCell<Choices>,
}

impl Endpoint {
    /// Picks the engine for the next reader. Falls back to the writer if no replica is alive.
    pub(crate) fn pick(&self, client: &Client) -> usize {
        let (engines, now_us) = (&client.session.engines, client.now_us());
        let replicas: Vec<usize> = (0..engines.count())
            .filter(|it| *it != engines.writer())
            .collect();
        let reader = |engine: Rc<SimEngine>| Reader {
            is_responsive: !engine.is_crashed(),
            connections: engine.connections.get(),
            lag_us: (!engine.has_missed()).then(|| engine.lag_us(now_us)),
        };
        let readers: Vec<Reader> = replicas.iter().map(|it| reader(engines.at(*it))).collect();
        let turn = self.turn.replace(self.turn.get() + 1);
        let engine_index = pick(&readers, turn).map_or(engines.writer(), |index| replicas[index]);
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
