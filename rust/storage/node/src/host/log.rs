//! Batches, fences and installs: accept, write to the WAL, fsync, and only then answer [8].

use std::sync::Arc;

use aurora_page::{Lsn, VolumeId, inject_bug, invariant, mark};
use aurora_proto::{Ack, NodeId, NodeSet, Refuse};
use aurora_redo::{History, Op, PgBatch, PgId};
use aurora_store::{Appended, LogEntry, LogError, PersistedToken, Ticket, WalSet};

use crate::host::{At, Host};
use crate::message::{Caller, Out, ToInstance};
use crate::node::{Node, fresh_part};

/// What was accepted and waits for the disk.
#[derive(Debug, Default)]
pub(super) struct Pending {
    pub(super) entries: Vec<LogEntry>,
    /// One for each ticket of the entries, in their order.
    waits: Vec<Waiting>,
}

impl Pending {
    /// Adds an entry. What comes for several copies of the host in a row is written once.
    pub(super) fn push(&mut self, entry: LogEntry, waits: impl IntoIterator<Item = Waiting>) {
        self.waits.extend(waits);
        match self.entries.last_mut().filter(|last| is_same(last, &entry)) {
            Some(
                LogEntry::Batch { nodes, tickets, .. }
                | LogEntry::Fence { nodes, tickets, .. }
                | LogEntry::Install { nodes, tickets, .. },
            ) => {
                *nodes = nodes.union(entry.nodes());
                tickets.extend_from_slice(entry.tickets());
            }
            _ => self.entries.push(entry),
        }
    }

    /// Drops the part of one node.
    pub(super) fn forget(&mut self, id: NodeId) {
        let mut all = self.entries.iter().flat_map(LogEntry::tickets);
        self.waits
            .retain(|_| all.next().is_some_and(|it| it.node != id));
        self.entries.retain_mut(|entry| {
            if let LogEntry::Batch { nodes, tickets, .. }
            | LogEntry::Fence { nodes, tickets, .. }
            | LogEntry::Install { nodes, tickets, .. } = entry
            {
                tickets.retain(|it| it.node != id);
                nodes.remove(id);
            }
            !entry.nodes().is_empty()
        });
        let tickets = self.entries.iter().flat_map(LogEntry::tickets).count();
        invariant!(
            tickets == self.waits.len(),
            "[8] an answer waits for the token of another write"
        );
    }
}

/// Whether two entries differ only in their nodes. An epoch has one fence and one install.
fn is_same(a: &LogEntry, b: &LogEntry) -> bool {
    match (a, b) {
        (LogEntry::Batch { batch: a, .. }, LogEntry::Batch { batch: b, .. }) => Arc::ptr_eq(a, b),
        (LogEntry::Fence { epoch: a, .. }, LogEntry::Fence { epoch: b, .. })
        | (LogEntry::Install { epoch: a, .. }, LogEntry::Install { epoch: b, .. }) => a == b,
        _ => false,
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
    pub(super) fn on_batch(&mut self, (id, from): At, batch: &Arc<PgBatch>, outs: &mut Vec<Out>) {
        inject_bug!(CopyDiverges => let batch = &diverged(id, batch));
        let is_current = |node: &mut Node| node.copy(batch.pg).state().epoch == batch.epoch;
        let needs_blobs =
            self.config.checks_files && self.nodes.get_mut(&id).is_some_and(is_current);
        inject_bug!(ReferenceWithoutBlob => let needs_blobs = false);
        if !needs_blobs || self.has_blobs((id, from), None, (batch.pg, &batch.records, &[]), outs) {
            // The volume may have grown by a group of which nothing has come here yet.
            self.nodes
                .entry(id)
                .and_modify(|node| _ = node.copy(batch.pg));
            self.offer(batch, [id], from, |_, out| outs.push(out));
        }
    }

    /// Offers a batch to those of these nodes that have a copy of its group, as one entry of the WAL. They must have
    /// its blobs. `answer` gets what does not wait for the disk.
    ///
    /// An embedded commit calls this directly, because a message for each copy would cost it a few percent.
    pub fn offer(
        &mut self,
        batch: &Arc<PgBatch>,
        nodes: impl IntoIterator<Item = NodeId>,
        from: Caller,
        mut answer: impl FnMut(NodeId, Out),
    ) {
        let (pg, waits) = (batch.pg, &mut self.pending.waits);
        waits.reserve(self.nodes.len());
        let accept = |id| {
            let node = self
                .nodes
                .get_mut(&id)
                .filter(|node| node.store.is_some())?;
            let out = match node.copies.get_mut(&pg)?.receive(batch) {
                Ok(accepted) if accepted.is_duplicate() => node.acknowledge(pg, from)?,
                Ok(accepted) => {
                    waits.push(Waiting::Records {
                        fresh: fresh_part(batch, &accepted.fresh),
                        reply: Some(from),
                    });
                    return Some(ticket(id, pg, accepted.ticket));
                }
                Err(refuse) => refusal(node, from, &refuse),
            };
            answer(id, out);
            None
        };
        let entry = LogEntry::batch(batch.clone(), nodes.into_iter().filter_map(accept));
        if !entry.tickets().is_empty() {
            self.pending.push(entry, []);
        }
    }

    pub(crate) fn on_fence(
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
        inject_bug!(InventoryUnfenced => if copy.state().epoch < epoch {
            let (inventory, released, is_doubtful) = (copy.survey(epoch), None, false);
            let answer = ToInstance::Inventory { inventory, released, is_doubtful };
            return outs.push(sender.reply(from, answer));
        });
        let is_unproven = copy.loses_back_link(history) || copy.scl_on_timeline(history) < recalled;
        match copy.fence_complete(epoch, history, recalled) {
            Ok(promise) => {
                if is_unproven {
                    node.owe_state(pg);
                }
                node.promise(epoch, history);
                inject_bug!(FenceNotPersisted => let epoch = 0);
                let entry = LogEntry::Fence {
                    nodes: NodeSet::one(id),
                    tickets: [ticket(id, pg, promise.ticket)].into_iter().collect(),
                    epoch,
                    history: History::clone(history),
                };
                self.pending.push(entry, [Waiting::Promise { reply: from }]);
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
        inject_bug!(HistoryIgnored => let history = &Arc::new(History::new(VolumeId(1))));
        let (sender, known) = (node.sender(), node.installed);
        for pg in pgs {
            let copy = node.copy(*pg);
            let is_cut = copy.loses_back_link(history);
            let recalls = copy.state().epoch < epoch && copy.scl_on_timeline(history) < recalled;
            if recalls && copy.fence_complete(epoch, history, recalled).is_err() {
                return;
            }
            if let Err(refuse) = copy.install(epoch, history) {
                let epoch = copy.state().epoch;
                outs.push(Out::Note(format!("{id} refuses to install: {refuse}")));
                return outs.push(sender.reply(from, ToInstance::Stale { epoch }));
            }
            if is_cut || recalls {
                node.owe_state(*pg);
            }
        }
        if epoch <= known {
            // A writer that has sent a group nothing learns only here which copies can serve its reads.
            outs.extend(pgs.iter().filter_map(|pg| node.acknowledge(*pg, from)));
            return outs.push(sender.reply(from, ToInstance::Installed { epoch: known }));
        }
        invariant!(
            pgs.iter()
                .all(|pg| node.copies[pg].state().installed == epoch),
            "[12] {id} installs epoch {epoch} without its copies"
        );
        mark!("a node installs an epoch", id);
        node.install(epoch, history);
        let entry = LogEntry::Install {
            nodes: NodeSet::one(id),
            tickets: Default::default(),
            epoch,
            history: History::clone(history),
        };
        self.pending.push(entry, []);
    }

    /// Takes everything that waits for the disk. No other sync and no checkpoint may begin before the group comes back.
    pub fn begin_sync(&mut self) -> Option<Group> {
        let Pending { entries, waits } = std::mem::take(&mut self.pending);
        let log = self.log.clone()?;
        Some(Group {
            entries,
            waits,
            log,
        })
    }

    /// Gives the answers that waited for a WAL write. Some may go on waiting, for the states of their copies.
    pub fn finish_sync(&mut self, group: Group, appended: Appended) -> Vec<Out> {
        let mut outs = Vec::with_capacity(group.waits.len());
        self.finish_sync_with(group, appended, |out| outs.push(out));
        outs
    }

    /// The same, but each answer goes to `answer`. The compiler then builds only what a commit reads of it.
    pub fn finish_sync_with(
        &mut self,
        group: Group,
        appended: Appended,
        mut answer: impl FnMut(Out),
    ) {
        assert_eq!(
            appended.tokens.len(),
            group.waits.len(),
            "[8] each answer needs the token of its own write"
        );
        for (token, waiting) in appended.tokens.into_iter().zip(group.waits) {
            if let Some(out) = self.redeem(token, waiting) {
                answer(out);
            }
        }
    }

    /// The WAL had no room for a group. It goes first in the next sync.
    pub fn put_back(&mut self, Group { entries, waits, .. }: Group) {
        self.pending.entries.splice(..0, entries);
        self.pending.waits.splice(..0, waits);
    }

    /// A group was not written. Its copies forget its records, and take them again from a later message.
    pub fn withdraw(&mut self, group: Group) {
        for ticket in group.entries.iter().flat_map(LogEntry::tickets) {
            let node = self.nodes.get_mut(&ticket.node);
            if let Some(copy) = node.and_then(|node| node.copies.get_mut(&ticket.pg)) {
                copy.withdraw(ticket.number);
            }
        }
    }

    /// The nodes with a copy whose answers wait for a write of its state.
    pub(crate) fn nodes_holding_answers(&self) -> NodeSet {
        let holding = self.nodes.values().filter(|node| node.holds_answers());
        holding.map(|node| node.id).collect()
    }

    #[inline]
    fn redeem(&mut self, token: PersistedToken, waiting: Waiting) -> Option<Out> {
        let (id, pg) = (token.node(), token.pg());
        let is_tail = self.is_tail(id);
        let node = self.nodes.get_mut(&id).filter(|node| node.alive())?;
        let (store, is_doubtful) = (node.store.as_ref()?, node.is_doubtful());
        if let Waiting::Records { fresh, .. } = &waiting
            && !fresh.records.is_empty()
        {
            invariant!(
                fresh.pg == pg,
                "[8] {id} takes a token of {pg} for records of {}",
                fresh.pg
            );
            store.ingest(Arc::clone(fresh));
        }
        // The copy may have moved to another node meanwhile.
        let copy = node.copies.get_mut(&pg)?;
        let (to, answer) = match waiting {
            Waiting::Records { reply, fresh } => {
                let ack = copy.persisted(token);
                inject_bug!(FenceIgnored => let ack = Ack { epoch: fresh.epoch, ..ack });
                (reply, ToInstance::Ack(ack))
            }
            Waiting::Range { reply } => {
                let before = copy.scl();
                let ack = copy.persisted(token);
                if ack.scl > before {
                    node.owe_state(pg);
                }
                (reply, ToInstance::Ack(ack))
            }
            Waiting::Promise { reply } => {
                let inventory = copy.fenced(token)?;
                // Only the node's promise binds the copies that it gets later.
                assert!(
                    inventory.epoch <= node.promised,
                    "[12] {id} answers a fence that it has not promised"
                );
                let answer = ToInstance::Inventory {
                    inventory,
                    released: is_tail.then(|| store.released(pg)),
                    is_doubtful,
                };
                (Some(reply), answer)
            }
        };
        node.answer(pg, to?, answer)
    }
}

/// For an injected bug: the batch with one bit changed in each update, if it is for node 2.
fn diverged(id: NodeId, batch: &PgBatch) -> Arc<PgBatch> {
    let mut batch = batch.clone();
    for record in batch.records.iter_mut().filter(|_| id == NodeId(2)) {
        let mut op = record.op.to_vec();
        if let (Ok(Op::LeafUpdate { .. }), Some(last)) = (Op::parse(&record.op), op.last_mut()) {
            *last ^= 1;
            record.op = op.into();
        }
    }
    batch.into()
}

#[cold]
fn refusal(node: &Node, to: Caller, refuse: &Refuse) -> Out {
    let answer = match refuse {
        Refuse::StaleEpoch { have, .. } => ToInstance::Stale { epoch: *have },
        Refuse::NotInstalled { .. } => ToInstance::NotInstalled,
        _ => {
            let id = node.id;
            return Out::Violation(format!("{id} refuses a batch of its own epoch: {refuse}"));
        }
    };
    node.sender().reply(to, answer)
}

pub(super) fn ticket(node: NodeId, pg: PgId, number: u64) -> Ticket {
    Ticket { node, pg, number }
}
