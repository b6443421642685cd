//! Batches, fences and installs: accept, write to the WAL, fsync, and only then answer [8].

use std::sync::Arc;

use aurora_page::{Lsn, inject_bug};
use aurora_proto::{NodeId, NodeSet, Refuse};
use aurora_redo::{History, PgBatch, PgId};
use aurora_store::{Appended, LogEntry, LogError, PersistedToken, Ticket, WalSet};

use crate::host::{At, Host};
use crate::message::{Caller, Out, ToInstance};
use crate::node::fresh_part;

/// Something accepted that waits for the disk.
#[derive(Debug)]
pub(super) struct Accepted {
    pub(super) entry: LogEntry,
    /// One for each ticket of the entry.
    pub(super) waits: Vec<Waiting>,
}

impl Accepted {
    pub(super) fn is_for(&self, node: NodeId) -> bool {
        self.entry.nodes().contains(node)
    }
}

/// What to do for a ticket once it is on disk.
#[derive(Debug)]
pub(super) enum Waiting {
    /// Pass the new records to the page store, and acknowledge.
    Records {
        fresh: Arc<PgBatch>,
        reply: Option<Caller>,
    },
    /// The copy has a whole range now: acknowledge it.
    Range { reply: Option<Caller> },
    /// Send the inventory.
    Promise { reply: Caller },
}

/// The entries of one WAL write.
#[derive(Debug)]
pub struct Group {
    /// The entries.
    pub entries: Vec<LogEntry>,
    waits: Vec<Waiting>,
    log: Arc<WalSet>,
}

impl Group {
    /// Writes and syncs the entries. The host may handle messages meanwhile.
    pub fn append(&self) -> Result<Appended, LogError> {
        self.log.append(&self.entries)
    }
}

/// An epoch, its timeline, and how much of that timeline the node is known to have.
type Epoch<'h> = (u64, &'h Arc<History>, Lsn);

impl Host {
    pub(super) fn on_batch(&mut self, (id, from): At, batch: Arc<PgBatch>, outs: &mut Vec<Out>) {
        let Some(node) = self.nodes.get_mut(&id) else {
            return;
        };
        let needs_blobs = node.copy(batch.pg).state().epoch == batch.epoch;
        inject_bug!(ReferenceWithoutBlob => let needs_blobs = false);
        if needs_blobs && !self.has_blobs((id, from), None, (&batch, &[]), outs) {
            return;
        }
        let Some(node) = self.nodes.get_mut(&id) else {
            return;
        };
        let (sender, copy) = (node.sender(), node.copy(batch.pg));
        let answer = match copy.receive(&batch) {
            Ok(accepted) if accepted.is_duplicate() => ToInstance::Ack(copy.ack()),
            Ok(accepted) => {
                let waits = vec![Waiting::Records {
                    fresh: fresh_part(&batch, &accepted.fresh),
                    reply: Some(from),
                }];
                let ticket = ticket(id, batch.pg, accepted.ticket);
                let entry = LogEntry::batch(batch, [ticket]);
                return self.pending.push(Accepted { entry, waits });
            }
            Err(Refuse::StaleEpoch { have, .. }) => ToInstance::Stale { epoch: have },
            Err(Refuse::NotInstalled { .. }) => ToInstance::NotInstalled,
            Err(refuse) => {
                let what = format!("{id} refuses a batch of its own epoch: {refuse}");
                return outs.push(Out::Violation(what));
            }
        };
        outs.push(sender.reply(from, answer));
    }

    pub(super) fn on_fence(
        &mut self,
        (id, from): At,
        pg: PgId,
        (epoch, history, recalled): Epoch<'_>,
        outs: &mut Vec<Out>,
    ) {
        let Some(node) = self.nodes.get_mut(&id) else {
            return;
        };
        let (sender, copy) = (node.sender(), node.copy(pg));
        let (before, recalls) = (copy.scl(), copy.agreed(history) < recalled);
        match copy.fence_complete(epoch, history, recalled) {
            Ok(promise) => {
                self.unlinked |= copy.scl() < before || recalls;
                node.promise(epoch, history);
                let entry = LogEntry::Fence {
                    nodes: NodeSet::one(id),
                    tickets: [ticket(id, pg, promise.ticket)].into_iter().collect(),
                    epoch,
                    history: History::clone(history),
                };
                let waits = vec![Waiting::Promise { reply: from }];
                self.pending.push(Accepted { entry, waits });
            }
            Err(Refuse::StaleEpoch { have, .. }) => {
                outs.push(sender.reply(from, ToInstance::Stale { epoch: have }));
            }
            Err(refuse) => outs.push(Out::Violation(format!("{id} refuses a fence: {refuse}"))),
        }
    }

    pub(super) fn on_install(
        &mut self,
        (id, from): At,
        pgs: &[PgId],
        (epoch, history, recalled): Epoch<'_>,
        outs: &mut Vec<Out>,
    ) {
        let Some(node) = self.nodes.get_mut(&id) else {
            return;
        };
        let (sender, known) = (node.sender(), node.installed);
        for pg in pgs {
            let copy = node.copy(*pg);
            let before = copy.scl();
            let recalls = copy.state().epoch < epoch && copy.agreed(history) < recalled;
            if recalls && copy.fence_complete(epoch, history, recalled).is_err() {
                return;
            }
            if let Err(refuse) = copy.install(epoch, history) {
                let epoch = copy.state().epoch;
                outs.push(Out::Note(format!("{id} refuses to install: {refuse}")));
                return outs.push(sender.reply(from, ToInstance::Stale { epoch }));
            }
            self.unlinked |= copy.scl() < before || recalls;
        }
        if epoch <= known {
            // A writer that has sent a group nothing learns only here which copies can serve its reads.
            for pg in pgs {
                outs.push(sender.reply(from, ToInstance::Ack(node.copy(*pg).ack())));
            }
            return outs.push(sender.reply(from, ToInstance::Installed { epoch: known }));
        }
        node.install(epoch, history);
        let entry = LogEntry::Install {
            nodes: NodeSet::one(id),
            tickets: Default::default(),
            epoch,
            history: History::clone(history),
        };
        let waits = Vec::new();
        self.pending.push(Accepted { entry, waits });
    }

    /// Takes everything that waits for the disk. No other sync and no checkpoint may begin before [`Host::finish_sync`].
    pub fn begin_sync(&mut self) -> Option<Group> {
        let accepted = merge(std::mem::take(&mut self.pending));
        let mut group = Group {
            entries: Vec::with_capacity(accepted.len()),
            waits: Vec::with_capacity(accepted.len()),
            log: self.log.clone()?,
        };
        for Accepted { entry, waits } in accepted {
            group.entries.push(entry);
            group.waits.extend(waits);
        }
        Some(group)
    }

    /// Gives the answers that waited for a WAL write.
    pub fn finish_sync(&mut self, group: Group, appended: Result<Appended, LogError>) -> Vec<Out> {
        let tokens = match appended {
            Ok(appended) => appended.tokens,
            Err(error) => return vec![Out::Failed(error.to_string())],
        };
        let redeemed = tokens.into_iter().zip(group.waits);
        let outs = redeemed.filter_map(|(token, waiting)| self.redeem(token, waiting));
        let outs: Vec<Out> = outs.collect();
        if std::mem::take(&mut self.unlinked)
            && let Err(error) = self.flush()
        {
            return vec![Out::Failed(error.to_string())];
        }
        outs
    }

    fn redeem(&mut self, token: PersistedToken, waiting: Waiting) -> Option<Out> {
        let (id, pg) = (token.node(), token.pg());
        let is_tail = self.is_tail(id);
        let node = self.nodes.get_mut(&id).filter(|node| node.alive())?;
        let (sender, store) = (node.sender(), node.store.as_ref()?);
        if let Waiting::Records { fresh, .. } = &waiting
            && !fresh.records.is_empty()
        {
            store.ingest(Arc::clone(fresh));
        }
        // The copy may have moved to another node meanwhile.
        let copy = node.copies.get_mut(&pg)?;
        let (to, answer) = match waiting {
            Waiting::Records { reply, .. } => (reply, ToInstance::Ack(copy.persisted(token))),
            Waiting::Range { reply } => {
                let before = copy.scl();
                let ack = copy.persisted(token);
                self.unlinked |= ack.scl > before;
                (reply, ToInstance::Ack(ack))
            }
            Waiting::Promise { reply } => {
                let answer = ToInstance::Inventory {
                    inventory: copy.fenced(token)?,
                    released: is_tail.then(|| store.released(pg)),
                };
                (Some(reply), answer)
            }
        };
        Some(sender.reply(to?, answer))
    }
}

pub(super) fn ticket(node: NodeId, pg: PgId, number: u64) -> Ticket {
    Ticket { node, pg, number }
}

/// Makes one entry of a batch that came for several nodes of the host.
fn merge(pending: Vec<Accepted>) -> Vec<Accepted> {
    let mut merged: Vec<Accepted> = Vec::with_capacity(pending.len());
    for accepted in pending {
        if let Some(last) = merged.last_mut()
            && let LogEntry::Batch {
                batch,
                tickets,
                nodes,
            } = &accepted.entry
            && let LogEntry::Batch {
                batch: same,
                tickets: more,
                nodes: all,
            } = &mut last.entry
            && Arc::ptr_eq(batch, same)
            && tickets.len() == 1
        {
            more.extend(tickets.iter().copied());
            *all = all.union(*nodes);
            last.waits.extend(accepted.waits);
            continue;
        }
        merged.push(accepted);
    }
    merged
}
