//! The reader endpoint, modelled on `runtime::instances`. `control::load_balancing` picks each connection's replica.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use aurora_control::load_balancing::{Reader, pick};

use crate::check::reader_endpoint::Choices;
use crate::database::client::Client;
use crate::database::members::Member;

/// The load balancer that all readers of a run share.
#[derive(Debug, Default)]
pub(crate) struct Endpoint {
    turn: Cell<usize>,
    choices: RefCell<Choices>,
}

impl Endpoint {
    /// Picks the engine for the next reader. Falls back to the writer if no replica is alive.
    pub(crate) fn pick(&self, client: &Client) -> usize {
        let (members, now_us) = (&client.session.members, client.now_us());
        let replicas: Vec<usize> = (0..members.count())
            .filter(|it| *it != members.writer())
            .collect();
        let reader = |member: Rc<Member>| Reader {
            is_responsive: !member.is_crashed(),
            connections: member.connections.get(),
            lag_us: (!member.has_missed()).then(|| member.lag_us(now_us)),
        };
        let readers: Vec<Reader> = replicas.iter().map(|it| reader(members.at(*it))).collect();
        let turn = self.turn.replace(self.turn.get() + 1);
        let engine_index = pick(&readers, turn).map_or(members.writer(), |index| replicas[index]);
        if let Err(what) = self.choices.borrow_mut().check(client, engine_index) {
            client.fail(format!("readers: {what}"));
        }
        engine_index
    }
}

/// Counts an open read-only snapshot as a connection of its engine until dropped.
pub(crate) struct Connection(Rc<Member>);

impl Connection {
    pub(crate) fn new(member: Rc<Member>) -> Connection {
        member.connections.set(member.connections.get() + 1);
        Connection(member)
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.0.connections.set(self.0.connections.get() - 1);
    }
}
