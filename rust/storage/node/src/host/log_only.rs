//! Log-only copies (Aurora's tail segments), which drop records that all full copies have.

use std::sync::Arc;

use aurora_page::{Lsn, inject_bug, mark};
use aurora_proto::{CopyState, NodeId};
use aurora_redo::{History, PgBatch, PgId};
use aurora_store::{LogEntry, NodeStore, StoreError};

use crate::host::log::{Waiting, ticket};
use crate::host::{At, Host, Task};
use crate::message::{Out, ToInstance, ToNode};
use crate::node::Node;

/// See [`Host::records_from`]. `tail` is the copy's state, if it is log-only.
pub(super) fn kept_from(store: &NodeStore, tail: Option<&CopyState>) -> Lsn {
    tail.map_or(store.floor(), |it| it.history.floor(store.released(it.pg)))
}

impl Host {
    pub(super) fn is_tail(&self, id: NodeId) -> bool {
        inject_bug!(LogOnlyCopyHidesTruncation => return false);
        self.tails.contains(id)
    }

    /// Above this LSN a node has kept every record of a group that it has received.
    pub fn records_from(&self, id: NodeId, pg: PgId) -> Lsn {
        let Some(node) = self.nodes.get(&id) else {
            return Lsn::NONE;
        };
        let tail = node.copies.get(&pg).filter(|_| self.is_tail(id));
        let store = node.store.as_deref();
        store.map_or(Lsn::NONE, |store| {
            kept_from(store, tail.map(|it| it.state()))
        })
    }

    /// A task that marks a group's records up to an LSN as dropped, and then hands `message` back. `None` if they are.
    pub(super) fn release_first(
        &self,
        id: NodeId,
        (pg, upto): (PgId, Lsn),
        message: impl FnOnce() -> ToNode,
    ) -> Option<Task> {
        let store = self.nodes.get(&id)?.store.clone();
        let (store, message) = (store.filter(|it| it.released(pg) < upto)?, message());
        Some(Box::new(move || {
            vec![match store.release_group(pg, upto) {
                Ok(()) => Out::Again(message),
                Err(error) => Out::Failed(error.into()),
            }]
        }))
    }

    /// A node whose copies are on the timeline of an epoch. Nobody tells the epoch to a node without copies.
    fn following(&mut self, id: NodeId, epoch: u64) -> Option<&mut Node> {
        let follows = |node: &&mut Node| {
            (node.installed, node.promised) == (epoch, epoch) || node.copies.is_empty()
        };
        self.alive(id).filter(follows)
    }

    /// A task that writes down the states of a node's copies with a VDL, and then does some `work`.
    fn after_settling(
        &mut self,
        id: NodeId,
        (epoch, vdl): (u64, Lsn),
        work: impl FnOnce(&NodeStore) -> Result<Vec<Out>, StoreError> + Send + 'static,
    ) -> Option<Task> {
        let node = self.following(id, epoch)?;
        node.raise_vdl_hint(vdl);
        let (store, states) = (node.store.clone()?, node.states()?);
        Some(Box::new(move || {
            if let Err(error) = states.write(vdl) {
                return vec![Out::Failed(error.into())];
            }
            match work(&store) {
                Ok(outs) => outs,
                Err(error) if error.other_copy_may_have_it() => vec![Out::Unreadable(error)],
                Err(error) => vec![Out::Failed(error.into())],
            }
        }))
    }

    pub(super) fn settle(
        &mut self,
        (id, from): At,
        (epoch, round): (u64, u64),
        vdl: Lsn,
        ends: Vec<(PgId, Lsn)>,
    ) -> Option<Task> {
        let (is_tail, node) = (self.tails.contains(id), self.nodes.get(&id)?);
        let (sender, history) = (node.sender(), Arc::clone(&node.history));
        let ends: Vec<_> = (ends.into_iter())
            .filter(|(pg, _)| node.copies.contains_key(pg))
            .collect();
        self.after_settling(id, (epoch, vdl), move |store| {
            let mut lasts = Vec::with_capacity(ends.len());
            for (pg, end) in ends {
                let last = match is_tail {
                    true => Some(history.floor(store.released(pg))),
                    false if end.is_none() => None,
                    false => store.last_upto(pg, end, &history)?,
                };
                lasts.extend(last.map(|last| (pg, last)));
            }
            Ok(vec![sender.reply(
                from,
                ToInstance::Settled {
                    epoch,
                    round,
                    lasts,
                },
            )])
        })
    }

    pub(super) fn release(
        &mut self,
        id: NodeId,
        settled: (u64, Lsn),
        upto: Lsn,
        histories: Vec<History>,
    ) -> Option<Task> {
        let store = self.nodes.get(&id)?.store.as_ref()?;
        // A release also removes the blobs that the store has no reference to.
        if !self.tails.contains(id) || !store.holds_upto(upto) || self.has_pending_reference() {
            return None;
        }
        mark!("a log-only node drops records", id);
        let histories: Vec<_> = histories.into_iter().map(Arc::new).collect();
        self.after_settling(id, settled, move |store| {
            let bytes = store.release(upto, &histories)?;
            Ok(vec![Out::Note(format!(
                "{id} drops {bytes} bytes, up to {upto}"
            ))])
        })
    }

    pub(super) fn skip(
        &mut self,
        (id, from): At,
        (epoch, vdl): (u64, Lsn),
        (pg, upto, last): (PgId, Lsn, Lsn),
        outs: &mut Vec<Out>,
    ) -> Option<Task> {
        let is_tail = self.tails.contains(id);
        let node = self.following(id, epoch);
        let node = node.filter(|node| is_tail && node.copies.contains_key(&pg))?;
        let after = node.scl(pg);
        if after >= upto {
            outs.extend(node.acknowledge(pg, from));
            return None;
        }
        let again = || ToNode::Skip {
            epoch,
            vdl,
            pg,
            upto,
            last,
        };
        if let Some(task) = self.release_first(id, (pg, last), again) {
            return Some(task);
        }
        mark!("a log-only copy skips beyond the last record of its group" if last < upto, id);
        let copy = self.nodes.get_mut(&id)?.copy(pg);
        copy.raise_vdl_hint(vdl);
        let number = copy.hydrating(after, upto);
        let batch = PgBatch {
            pg,
            epoch,
            vdl: Lsn::NONE,
            records: Vec::new(),
        };
        let entry = LogEntry::batch(Arc::new(batch), [ticket(id, pg, number)]);
        (self.pending).push(entry, [Waiting::Range { reply: Some(from) }]);
        None
    }
}
