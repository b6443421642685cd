//! What a process of the backup and its world share: what it asks for, and what it was answered.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::future::{Future, poll_fn};
use std::sync::Arc;
use std::task::Poll;

use aurora_control::backup::{BaseFacts, Lacks};
use aurora_page::Lsn;
use aurora_proto::Manifest;
use aurora_redo::{BlobId, History, Record};
use aurora_store::CommitPoint;

use super::objects::{Reply, Request};
use crate::env::net::InstanceId;

/// What the cluster is at one moment.
#[derive(Clone, Debug)]
pub struct Moment {
    /// As its owner has it.
    pub manifest: Manifest,
    /// What is durable.
    pub vdl: Lsn,
}

/// The layers of a node.
#[derive(Clone, Debug)]
pub struct Taken {
    /// What is to be known of the base that they make; its number and bytes are not.
    pub facts: BaseFacts,
    /// The newest commit at or below its floor.
    pub floor_commit: Option<CommitPoint>,
    /// Each with its number and the name of its object.
    pub layers: Vec<(u64, String, Arc<Vec<u8>>)>,
    /// The blobs that were there; some may go before they are asked for.
    pub blobs: Vec<BlobId>,
}

/// What a restore has read.
#[derive(Clone, Debug)]
pub struct Restored {
    /// How it came to this moment.
    pub why: String,
    /// What had happened.
    pub history: History,
    /// The commit.
    pub lsn: Lsn,
    /// Layer files by number.
    pub layers: BTreeMap<u64, Arc<Vec<u8>>>,
    /// Blob files.
    pub blobs: BTreeMap<BlobId, Arc<Vec<u8>>>,
    /// Of the base.
    pub floor: Lsn,
    /// Of the base.
    pub floor_commit: Option<CommitPoint>,
}

/// What a process wants.
#[derive(Clone, Debug)]
pub enum Ask {
    /// Time.
    Sleep(u64),
    /// Something of the object store.
    Object(Request),
    /// How its cluster is.
    Moment(InstanceId),
    /// The log of its cluster above an LSN and up to another, in so many bytes.
    Records(InstanceId, Box<Moment>, Lsn, Lsn, u64),
    /// The layers of a complete node.
    Seal(InstanceId),
    /// A blob as it lies on the disk of a sound node.
    Blob(InstanceId, BlobId),
    /// The records of a stretch cannot be given back any more: the store has lost them, and so has the cluster.
    GivenUp(Lsn, Lsn),
    /// A restore has found no way to its moment, for this reason.
    Lacks(String, Lacks),
    /// A restore names an object that is not there, or not as it was uploaded.
    Names(String, String),
    /// To be compared with the model.
    Compare(Box<Restored>),
    /// A line in the trace.
    Note(String),
    /// Something that must never happen.
    Violation(String),
}

/// What it gets.
#[derive(Clone, Debug)]
pub enum Answer {
    /// It is so.
    Done,
    /// Of the object store.
    Object(Reply),
    /// The cluster.
    Moment(Box<Moment>),
    /// Records, and the stretch of which they are all.
    Records(Vec<Record>, (Lsn, Lsn)),
    /// Layers.
    Taken(Box<Taken>),
    /// A file.
    File(Arc<Vec<u8>>),
    /// There is none: the instance is gone, no node is complete, or one is damaged.
    None,
}

/// What both look at.
#[derive(Debug, Default)]
pub struct Desk {
    /// Virtual time.
    pub now_us: Cell<u64>,
    /// The clock of commits and retention.
    pub clock_us: Cell<i64>,
    /// Below it nothing may be collected.
    pub pinned: Cell<Lsn>,
    /// Somebody asks for a base.
    pub base_wanted: Cell<bool>,
    /// What is covered of which History, once nothing waits.
    pub reached: RefCell<Option<(Lsn, History)>>,
    /// Names that wait to be deleted; whether anything is under way.
    pub doomed: RefCell<BTreeSet<String>>,
    /// A base is under way, or remains were not looked for since the last one.
    pub busy: Cell<bool>,
    next: Cell<u64>,
    asked: RefCell<Vec<(u64, Ask)>>,
    waiting: RefCell<BTreeSet<u64>>,
    answers: RefCell<BTreeMap<u64, Answer>>,
}

impl Desk {
    /// Asks, and waits for the answer.
    pub fn ask(&self, ask: Ask) -> impl Future<Output = Answer> {
        let ticket = self.next.get();
        self.next.set(ticket + 1);
        self.asked.borrow_mut().push((ticket, ask));
        self.waiting.borrow_mut().insert(ticket);
        poll_fn(move |_| {
            let answer = self.answers.borrow_mut().remove(&ticket);
            answer.map_or(Poll::Pending, Poll::Ready)
        })
    }

    /// Asks the object store.
    pub async fn object(&self, request: Request) -> Reply {
        match self.ask(Ask::Object(request)).await {
            Answer::Object(reply) => reply,
            _ => Reply::Late,
        }
    }

    /// What was asked for since the last call.
    pub(super) fn take_asked(&self) -> Vec<(u64, Ask)> {
        std::mem::take(&mut *self.asked.borrow_mut())
    }

    /// An answer; nothing if there was one already.
    pub(super) fn answer(&self, ticket: u64, answer: Answer) -> bool {
        let waits = self.waiting.borrow_mut().remove(&ticket);
        if waits {
            self.answers.borrow_mut().insert(ticket, answer);
        }
        waits
    }
}
