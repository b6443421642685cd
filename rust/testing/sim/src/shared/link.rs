//! The link between a member and an owner: two ordered streams, like the product's socket.
//!
//! The network delays, duplicates and drops each packet. A stream retransmits, and delivers each message once and in
//! order. A link that breaks loses any suffix of each stream.

use std::cell::RefCell;
use std::collections::VecDeque;

use aurora_engine::{
    Admission, CommitReply, CommitRequest, EngineError, HeldLocks, LockReply, LockRequest,
    OldestReadPoints, Update,
};
use aurora_page::Lsn;

use crate::env::net::{Endpoint, InstanceId};
use crate::shared::Cluster;

const RETRANSMIT_US: u64 = 2_000;

/// A message from a member to the owner. The production messages are in `rust/cluster/runtime/src/shared/message.rs`.
pub(super) enum ToOwner {
    Hello(Hello),
    Lock(LockRequest),
    Commit(CommitRequest),
    Sync { ticket: u64, durable: Lsn },
    Report(OldestReadPoints),
}

pub(super) struct Hello {
    pub number: u32,
    /// For a member that reconnects: the last LSN that it applied, and the locks that it holds.
    pub returning: Option<(Lsn, HeldLocks)>,
}

/// A message from the owner to a member.
pub(super) enum ToMember {
    Welcome(Admission),
    Feed(Update),
    Durable {
        lsn: Lsn,
        position: u64,
        ticket: u64,
    },
    Lock(LockReply),
    SendRows(u32),
    Committed(u32, CommitReply<CommitError>),
}

/// Why a commit was not acknowledged.
#[derive(Debug)]
pub(super) enum CommitError {
    Refused(EngineError),
    Canceled,
    Unknown,
}

impl From<EngineError> for CommitError {
    fn from(error: EngineError) -> CommitError {
        CommitError::Refused(error)
    }
}

pub(super) struct Link {
    pub to_owner: Stream<ToOwner>,
    pub to_member: Stream<ToMember>,
}

impl Link {
    /// Connects the process with this number to the owner.
    pub fn new(process: u32) -> Link {
        let member = Endpoint::Instance(InstanceId(process));
        Link {
            to_owner: Stream::new(member, Endpoint::Owner),
            to_member: Stream::new(Endpoint::Owner, member),
        }
    }

    /// Closes both streams, dropping a random suffix of the messages in flight.
    pub fn cut(&self, cluster: &Cluster) {
        self.to_owner.cut(cluster);
        self.to_member.cut(cluster);
    }
}

pub(super) struct Stream<M>(RefCell<State<M>>);

struct State<M> {
    ends: (Endpoint, Endpoint),
    /// The queued messages, each with its arrival time. The time is `None` until the stream is flushed.
    messages: VecDeque<(M, Option<u64>)>,
    is_closed: bool,
}

impl<M> Stream<M> {
    fn new(from: Endpoint, to: Endpoint) -> Stream<M> {
        Stream(RefCell::new(State {
            ends: (from, to),
            messages: VecDeque::new(),
            is_closed: false,
        }))
    }

    /// Queues a message for the next flush.
    pub fn put(&self, message: M) {
        let mut state = self.0.borrow_mut();
        if !state.is_closed {
            state.messages.push_back((message, None));
        }
    }

    pub fn flush(&self, cluster: &Cluster) {
        let (mut state, mut net) = (self.0.borrow_mut(), cluster.net.borrow_mut());
        let (from, to) = state.ends;
        for (_, arrival_us) in state.messages.iter_mut().filter(|(_, at)| at.is_none()) {
            let mut attempts = (cluster.now_us.get()..).step_by(RETRANSMIT_US as usize);
            *arrival_us = attempts.find_map(|sent_us| {
                let first = net.arrivals(from, to).min()?;
                Some(sent_us + first)
            });
        }
    }

    /// The next message, if it has arrived.
    pub fn next(&self, cluster: &Cluster) -> Option<M> {
        let mut state = self.0.borrow_mut();
        let arrival_us = state.messages.front()?.1?;
        if arrival_us > cluster.now_us.get() {
            return None;
        }
        state.messages.pop_front().map(|(message, _)| message)
    }

    /// Closes the stream. Messages that are already queued are still delivered.
    pub fn close(&self, cluster: &Cluster) {
        self.flush(cluster);
        self.0.borrow_mut().is_closed = true;
    }

    fn cut(&self, cluster: &Cluster) {
        let mut state = self.0.borrow_mut();
        let sent = state.messages.partition_point(|(_, at)| at.is_some());
        state
            .messages
            .truncate(cluster.between(0, sent as u64) as usize);
        state.is_closed = true;
    }

    pub fn has_ended(&self) -> bool {
        let state = self.0.borrow();
        state.is_closed && state.messages.is_empty()
    }
}
