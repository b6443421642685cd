//! The simulated metadata store: one compare-and-swap register, which remembers every version for the checkers.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use aurora_coordinator::Register;
use aurora_page::crc32c;
use aurora_proto::{Manifest, MetaError, MetaStore, NodeSet};

use crate::env::digest::Contents;

/// All manifests that were ever written, in order.
#[derive(Debug, Default)]
pub struct SimMeta {
    versions: RefCell<Vec<Rc<Manifest>>>,
    /// Whether the store has lost its data. Only the checkers still see the versions.
    is_lost: Cell<bool>,
    contents: Contents,
}

impl SimMeta {
    /// Creates an empty store. Writes are hashed into `contents`.
    pub fn new(contents: &Contents) -> SimMeta {
        SimMeta {
            versions: RefCell::default(),
            is_lost: Cell::new(false),
            contents: contents.clone(),
        }
    }

    /// The current manifest. Every run starts by writing one.
    pub fn latest(&self) -> Rc<Manifest> {
        self.versions
            .borrow()
            .last()
            .cloned()
            .expect("a run begins with a manifest")
    }

    /// The epoch of the current manifest.
    pub fn epoch(&self) -> u64 {
        self.versions
            .borrow()
            .last()
            .map_or(0, |manifest| manifest.epoch)
    }

    /// The nodes of the current manifest.
    pub fn nodes(&self) -> NodeSet {
        let versions = self.versions.borrow();
        let nodes = versions.last().into_iter().flat_map(|last| &last.nodes);
        nodes.map(|info| info.id).collect()
    }

    /// Simulates the loss of the store's data. No write succeeds until [`SimMeta::restore`].
    pub fn lose(&self) {
        self.is_lost.set(true);
    }

    /// Whether the store has lost its data.
    pub fn is_lost(&self) -> bool {
        self.is_lost.get()
    }

    /// Replaces the lost manifest.
    pub fn restore(&self, manifest: Manifest) {
        self.is_lost.set(false);
        self.contents.add(crc32c(&manifest.encode()).into());
        self.versions.borrow_mut().push(Rc::new(manifest));
    }

    /// The number of manifests written so far.
    pub fn count(&self) -> usize {
        self.versions.borrow().len()
    }
}

impl MetaStore for SimMeta {
    fn read_latest(&self) -> Result<Option<Manifest>, MetaError> {
        Ok(self.versions.borrow().last().map(|it| Manifest::clone(it)))
    }

    fn cas(&self, expected: u64, next: &Manifest) -> Result<(), MetaError> {
        let mut versions = self.versions.borrow_mut();
        let found = versions.last().map_or(0, |manifest| manifest.version);
        if self.is_lost() {
            return Err(MetaError::Conflict { expected, found: 0 });
        }
        if found != expected {
            return Err(MetaError::Conflict { expected, found });
        }
        // Round-trip through the encoding, as a real store does.
        let bytes = next.encode();
        self.contents.add(crc32c(&bytes).into());
        versions.push(Rc::new(Manifest::decode(&bytes)?));
        Ok(())
    }
}

/// The simulated outcome of a manifest write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum WriteOutcome {
    /// The request and its reply both arrive.
    #[default]
    Answered,
    /// The reply is lost and the client retries. The retry then conflicts with the revision that the first attempt
    /// wrote.
    Repeated,
    /// The write takes effect, but the instance gets no reply.
    AnswerLost,
    /// The request is lost.
    RequestLost,
}

/// An instance's connection to the store.
#[derive(Clone, Copy, Debug)]
pub struct MetaLink<'m>(pub &'m SimMeta, pub WriteOutcome);

impl Register for MetaLink<'_> {
    type Error = String;

    fn get(&self) -> Result<Option<(i64, Vec<u8>)>, String> {
        let versions = self.0.versions.borrow();
        let stored = versions.last().filter(|_| !self.0.is_lost());
        Ok(stored.map(|it| (it.version as i64, it.encode())))
    }

    fn swap(&self, revision: i64, value: &[u8]) -> Result<Option<i64>, String> {
        let next = Manifest::decode(value).map_err(|error| error.to_string())?;
        let is_written =
            self.1 != WriteOutcome::RequestLost && self.0.cas(revision as u64, &next).is_ok();
        match self.1 {
            WriteOutcome::Answered => Ok(is_written.then_some(next.version as i64)),
            WriteOutcome::Repeated => Ok(None),
            WriteOutcome::AnswerLost | WriteOutcome::RequestLost => {
                Err("the store does not answer".into())
            }
        }
    }
}
