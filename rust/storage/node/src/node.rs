//! One storage node: its page store, its copies, and the epochs that bind it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use aurora_page::{Lsn, PageId, mark};
use aurora_proto::{Answer, Copy, CopyState, Fresh, Gap, Manifest, NodeId, VolumeState};
use aurora_redo::{BlobId, History, PgBatch, PgId};
use aurora_store::{Damage, NodeStore, StoreError};

use crate::asking::Asking;
use crate::comparison::{Mismatch, PartDigest, PartId};
use crate::message::{Caller, Out, PageRequest, Reply, ToInstance, ToNode, referred_to};
use crate::states::{FrozenNode, States, Turns};

/// A storage node while its host runs.
#[derive(Debug)]
pub struct Node {
    /// Its id.
    pub id: NodeId,
    /// `None` if the directory is lost or cannot be read.
    pub store: Option<Arc<NodeStore>>,
    /// Its copies.
    pub copies: BTreeMap<PgId, Copy>,
    /// The highest epoch that any copy here has promised. It also binds a new copy.
    pub promised: u64,
    /// The epoch whose History is installed.
    pub installed: u64,
    /// That History.
    pub history: Arc<History>,
    /// The History of the newest promise or install.
    pub(crate) aligned: Arc<History>,
    /// Which peer was asked for a blob last, counted from this node.
    pub(crate) asked: u16,
    /// The transfers of pages that have begun. A restart begins them again.
    pub(crate) filling: BTreeMap<PgId, Filling>,
    /// The transfers of pages that a second peer checks.
    pub(crate) checks: BTreeMap<PgId, Check>,
    /// The transfers that wait for blobs.
    pub(crate) fetching: BTreeMap<PgId, Fetching>,
    /// The copies that have asked a peer for what they lack.
    pub(crate) asking: BTreeMap<PgId, Asking>,
    /// The repairs of corrupt parts that have begun, by their layers and offsets.
    pub(crate) patching: BTreeMap<(u64, u64), Patching>,
    /// The group that gossip goes on with, and the number of complete passes over the groups, which chooses the peer.
    pub(crate) gossip: (PgId, usize),
    /// The newest ticket of a dropped copy, so that its late tokens match no ticket of a new copy.
    spent: u64,
    turns: Turns,
    /// The copies whose SCL is not what the links of their records prove.
    owing: BTreeMap<PgId, Owing>,
    /// See [`HostConfig::checks_files`](crate::HostConfig::checks_files).
    pub(crate) checks_directory: bool,
    doubt: Option<Doubt>,
}

/// What a node that has crashed must have before it is trusted again.
#[derive(Debug, Default)]
struct Doubt {
    /// The epoch of the writer that named `ends`; 0 until one has.
    epoch: u64,
    ends: Vec<(PgId, Lsn)>,
}

/// A copy that answers nothing until its state is on disk.
#[derive(Debug)]
struct Owing {
    turn: u64,
    /// Its newest answer. Whoever waited for an older one asks again.
    answer: Option<Out>,
}

/// The pages that a corrupt part needs from peers.
#[derive(Debug)]
pub(crate) struct Patching {
    pub(crate) damage: Damage,
    pub(crate) epoch: u64,
    /// The first page that has not arrived; `None` once all have.
    pub(crate) next: Option<PageId>,
    /// The request for that page. No other request's answer counts.
    pub(crate) request: Option<PageRequest>,
}

/// A transfer of a group's pages to this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Filling {
    pub(crate) epoch: u64,
    /// The range that the copy has once all parts are here.
    pub(crate) gap: Gap,
    /// Where the next part begins.
    pub(crate) next: PageId,
}

/// The comparison of one transfer with a second peer, the witness.
#[derive(Debug, Default)]
pub(crate) struct Check {
    pub(crate) witness: Option<NodeId>,
    /// The source was chosen as the witness, because no other peer is complete.
    pub(crate) lacks_second_peer: bool,
    pub(crate) held: Option<HeldPart>,
}

/// A stored part that waits for its witness.
#[derive(Debug)]
pub(crate) struct HeldPart {
    pub(crate) source: NodeId,
    pub(crate) answer: Answer,
    pub(crate) digest: Arc<PartDigest>,
    /// Where the next part begins.
    pub(crate) next: Option<PageId>,
    pub(crate) asking: Asking,
    /// Consecutive summaries from peers that cannot be the witness.
    pub(crate) unsuitable: u32,
    /// A difference that a witness has found. The part is then held until a peer other than its source confirms it.
    pub(crate) dispute: Option<Mismatch>,
}

/// The blobs that a part of a transfer refers to, and that are not here yet.
#[derive(Debug)]
pub(crate) struct Fetching {
    pub(crate) source: NodeId,
    /// Those that were asked for, and the others.
    pub(crate) awaited: BTreeSet<BlobId>,
    pub(crate) missing: BTreeSet<BlobId>,
    /// The request for the part.
    pub(crate) again: ToNode,
}

/// A node as the sender of answers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sender {
    pub(crate) node: NodeId,
    pub(crate) incarnation: u64,
}

impl Sender {
    #[inline]
    pub(crate) fn reply(self, to: Caller, message: ToInstance) -> Out {
        Out::Reply(Reply {
            to,
            node: self.node,
            incarnation: self.incarnation,
            message,
        })
    }
}

impl Node {
    /// A node of which nothing is known yet.
    pub fn new(id: NodeId, store: Option<Arc<NodeStore>>) -> Node {
        let (copies, history) = (BTreeMap::new(), Arc::<History>::default());
        let aligned = Arc::clone(&history);
        Node {
            id,
            store,
            copies,
            promised: 0,
            installed: 0,
            history,
            aligned,
            asked: 0,
            filling: BTreeMap::new(),
            checks: BTreeMap::new(),
            fetching: BTreeMap::new(),
            asking: BTreeMap::new(),
            patching: BTreeMap::new(),
            gossip: Default::default(),
            spent: 0,
            turns: Turns::default(),
            owing: BTreeMap::new(),
            checks_directory: true,
            doubt: None,
        }
    }

    /// Whether it may answer. A node whose directory is gone is lost, whatever it has in memory.
    #[inline]
    pub fn alive(&self) -> bool {
        (self.store.as_deref()).is_some_and(|it| !self.checks_directory || it.is_alive())
    }

    /// The node starts after a crash, and nothing shows where its WAL ended.
    pub fn doubt(&mut self) {
        self.doubt = Some(Doubt::default());
    }

    /// Whether it may lack records that it has acknowledged.
    #[inline]
    pub fn is_doubtful(&self) -> bool {
        self.doubt.is_some()
    }

    /// Takes the ends of its groups, as the writer of `epoch` saw them after the crash. The doubt ends at the first
    /// call at which the node has reached the first ends of that writer. Later ones would keep ahead of it under load.
    pub fn vouch(&mut self, epoch: u64, ends: Vec<(PgId, Lsn)>) {
        let is_current = (self.promised, self.installed) == (epoch, epoch);
        let Some(mut doubt) = self.doubt.take_if(|_| is_current) else {
            return;
        };
        if doubt.epoch == epoch {
            // A copy may have moved away since.
            let is_held = |pg: &PgId| ends.binary_search_by_key(pg, |(pg, _)| *pg).is_ok();
            doubt.ends.retain(|(pg, _)| is_held(pg));
        } else {
            doubt = Doubt { epoch, ends };
        }
        doubt.ends.retain(|(pg, end)| self.scl(*pg) < *end);
        self.doubt = Some(doubt).filter(|it| !it.ends.is_empty());
    }

    /// The timeline of its newest promise or install. All of its records that count are on it.
    pub fn timeline(&self) -> &History {
        &self.aligned
    }

    /// Its incarnation, if it has a store.
    #[inline]
    pub fn incarnation(&self) -> Option<u64> {
        Some(self.store.as_ref()?.identity().incarnation)
    }

    #[inline]
    pub(crate) fn sender(&self) -> Sender {
        Sender {
            node: self.id,
            incarnation: self.incarnation().unwrap_or(0),
        }
    }

    /// How far its copy of a group is complete. A node without that copy has nothing.
    pub fn scl(&self, pg: PgId) -> Lsn {
        self.copies.get(&pg).map_or(Lsn::NONE, Copy::scl)
    }

    /// Tells the copies a VDL, which they otherwise learn only with their next batch.
    pub fn raise_vdl_hint(&mut self, vdl: Lsn) {
        self.copies
            .values_mut()
            .for_each(|copy| copy.raise_vdl_hint(vdl));
    }

    /// The copy of a group, which is created if there is none.
    pub fn copy(&mut self, pg: PgId) -> &mut Copy {
        let blank = blank(self.id, (self.promised, self.installed), &self.aligned);
        self.copies.entry(pg).or_insert_with(|| {
            self.store.iter().for_each(|store| store.join(pg));
            Copy::restore(blank(pg), []).with_tickets_above(self.spent)
        })
    }

    /// Drops the copy of a group that has moved to another node. Returns whether there was one.
    pub fn leave(&mut self, pg: PgId) -> bool {
        self.filling.remove(&pg);
        self.checks.remove(&pg);
        self.fetching.remove(&pg);
        self.asking.remove(&pg);
        self.owing.remove(&pg);
        let copy = self.copies.remove(&pg);
        self.spent = copy
            .iter()
            .map(Copy::last_ticket)
            .fold(self.spent, u64::max);
        self.store.iter().for_each(|store| store.leave([pg]));
        copy.is_some()
    }

    /// Whether a manifest is of the node's epoch. Another epoch has another timeline.
    pub fn follows(&self, manifest: &Manifest) -> bool {
        manifest.state != VolumeState::Recovering
            && (self.promised, self.installed) == (manifest.epoch, manifest.epoch)
            && *self.history == manifest.history
    }

    /// Drops the copies that a manifest puts on other nodes, and returns whether there were any. The states must then
    /// be written before any garbage collection, or a restart would take such a copy for complete.
    pub fn leave_groups(&mut self, manifest: &Manifest) -> bool {
        if !self.follows(manifest) || manifest.receiving().contains(self.id) {
            return false;
        }
        let is_elsewhere =
            |pg: &PgId| (manifest.membership(*pg)).is_some_and(|it| !it.holds(self.id));
        let held = Vec::from_iter(self.copies.keys().copied().filter(is_elsewhere));
        for pg in &held {
            self.leave(*pg);
        }
        self.note_absent_groups(manifest);
        !held.is_empty()
    }

    /// Tells the store which groups are on other nodes. After a restart it does not know that their pages are garbage.
    pub fn note_absent_groups(&self, manifest: &Manifest) {
        let groups = (0..).map(PgId).zip(&manifest.pgs);
        let absent = groups.filter(|(pg, it)| !it.holds(self.id) && !self.copies.contains_key(pg));
        if let Some(store) = &self.store {
            store.leave(absent.map(|(pg, _)| pg));
        }
    }

    pub(crate) fn blank(&self, pg: PgId) -> CopyState {
        blank(self.id, (self.promised, self.installed), &self.aligned)(pg)
    }

    /// The part of a group's transfer that waits for its witness.
    pub(crate) fn held(&self, pg: PgId) -> Option<&HeldPart> {
        self.checks.get(&pg)?.held.as_ref()
    }

    /// Whether a witness has objected to the part of a group that the node holds.
    pub fn has_dispute(&self, pg: PgId) -> bool {
        self.held(pg).is_some_and(|held| held.dispute.is_some())
    }

    /// For a driver that knows that no message of a copy is on its way. The copy acts on the next summary without a
    /// pause, and looks for a second peer again if it has had to do without one.
    pub fn ask_again(&mut self, pg: PgId) {
        self.asking.entry(pg).or_default().on_lost();
        if let Some(check) = self.checks.get_mut(&pg) {
            check.lacks_second_peer = false;
            check.held.iter_mut().for_each(|it| it.asking.on_lost());
        }
    }

    /// The blobs that the node must have before it takes a witness's answer about a part.
    pub fn blobs_of_held(&self, part: &PartId) -> BTreeSet<BlobId> {
        let held = self.held(part.pg);
        referred_to(held.map_or(&[], |it| &it.answer.batch.records), &[])
    }

    /// A blob has arrived. Returns the message with which its transfer goes on.
    pub(crate) fn on_fetched(&mut self, pg: PgId, blob: BlobId) -> Option<(NodeId, ToNode)> {
        let fetching = self.fetching.get_mut(&pg)?;
        fetching.awaited.take(&blob)?;
        self.asking.entry(pg).or_default().on_progress();
        if let Some(blob) = fetching.missing.pop_first() {
            fetching.awaited.insert(blob);
            let asker = self.id;
            return Some((fetching.source, ToNode::WantBlob { asker, pg, blob }));
        }
        let ended = fetching
            .awaited
            .is_empty()
            .then(|| self.fetching.remove(&pg))?;
        ended.map(|it| (it.source, it.again))
    }

    /// A copy of this node has promised an epoch.
    pub(crate) fn promise(&mut self, epoch: u64, history: &Arc<History>) {
        if epoch >= self.promised {
            (self.promised, self.aligned) = (epoch, Arc::clone(history));
            self.asking.clear();
            self.checks.clear();
        }
    }

    /// The node has installed an epoch. Its copies must do so too.
    pub fn install(&mut self, epoch: u64, history: &Arc<History>) {
        self.promise(epoch, history);
        (self.installed, self.history) = (epoch, Arc::clone(history));
    }

    /// Gives a new node the epoch of a manifest, these copies, and empty ones of its other groups. Nothing is written.
    pub fn begin(&mut self, manifest: &Manifest, states: Vec<CopyState>) {
        self.install(manifest.epoch, &Arc::new(manifest.history.clone()));
        let copy = |state: CopyState| (state.pg, Copy::restore(state, []));
        self.copies.extend(states.into_iter().map(copy));
        self.join_groups(manifest);
    }

    /// Gives a new node empty copies of its groups, and binds it durably to the manifest's epoch.
    pub fn begin_empty(&mut self, manifest: &Manifest) -> Result<(), StoreError> {
        mark!("a node begins empty", self.id);
        self.promise(manifest.epoch, &Arc::new(manifest.history.clone()));
        self.join_groups(manifest);
        self.freeze().map_or(Ok(0), FrozenNode::write).map(drop)
    }

    fn join_groups(&mut self, manifest: &Manifest) {
        for (pg, membership) in (0..).map(PgId).zip(&manifest.pgs) {
            if membership.holds(self.id) {
                self.copy(pg);
            }
        }
    }

    /// The states of its copies, if it has a store. A node without copies keeps its promises in a blank state.
    pub fn states(&mut self) -> Option<States> {
        let promises = (self.promised > 0 && self.copies.is_empty()).then(|| self.blank(PgId(0)));
        mark!("a node without copies stores its epoch" if promises.is_some(), self.id);
        let copies = self.copies.values().map(|copy| copy.state().clone());
        let states = copies.chain(promises).collect();
        let oldest_tracked_lsn = self
            .copies
            .values()
            .filter_map(Copy::oldest_tracked_lsn)
            .min();
        Some(
            self.turns
                .take(self.store.clone()?, states, oldest_tracked_lsn),
        )
    }

    /// The same with the records that are only in memory.
    pub fn freeze(&mut self) -> Option<FrozenNode> {
        self.states().map(States::with_memory)
    }

    /// A copy's SCL would not come back after a crash, so its answers wait until its state is on disk.
    pub(crate) fn owe_state(&mut self, pg: PgId) {
        let (turn, answer) = (self.turns.next(), None);
        self.owing.entry(pg).or_insert(Owing { turn, answer }).turn = turn;
    }

    /// Whether a copy waits for a write of the states.
    pub fn owes_states(&self) -> bool {
        (self.owing.values()).any(|it| !self.turns.is_written(it.turn))
    }

    /// Whether a copy waits for such a write, or for [`Node::take_answers`] after it.
    pub(crate) fn holds_answers(&self) -> bool {
        !self.owing.is_empty()
    }

    /// An answer about a copy, unless it has to wait.
    #[inline]
    pub(crate) fn answer(&mut self, pg: PgId, to: Caller, message: ToInstance) -> Option<Out> {
        let answer = self.sender().reply(to, message);
        match self.owing.get_mut(&pg) {
            Some(owing) if !self.turns.is_written(owing.turn) => {
                owing.answer = Some(answer);
                None
            }
            _ => Some(answer),
        }
    }

    /// The acknowledgement of a copy as it stands, unless it has to wait.
    pub(crate) fn acknowledge(&mut self, pg: PgId, to: Caller) -> Option<Out> {
        let ack = self.copy(pg).ack();
        self.answer(pg, to, ToInstance::Ack(ack))
    }

    /// The answers that have waited for states which are on disk now.
    pub fn take_answers(&mut self) -> Vec<Out> {
        let mut answers = Vec::new();
        self.owing.retain(|_, owing| {
            let is_written = self.turns.is_written(owing.turn);
            answers.extend(owing.answer.take_if(|_| is_written));
            !is_written
        });
        answers
    }

    /// The highest VDL that the node has heard of.
    pub fn vdl_hint(&self) -> Lsn {
        let hints = self.copies.values().map(|copy| copy.state().vdl_hint);
        self.history.floor(hints.max().unwrap_or(Lsn::NONE))
    }
}

/// Whether a node that gets an empty copy from its own process must write its states before that copy counts:
///
/// - The node is new, so no WAL entry records the epoch that it has promised.
/// - It still stores the state of an earlier copy of the group. After a crash, the empty one would look complete.
pub fn must_store_new_copy(store: &NodeStore, pg: PgId) -> bool {
    let stored = store.states();
    stored.is_empty() || stored.iter().any(|state| state.pg == pg)
}

/// Makes the state of an empty copy, under the epochs that its node has promised and installed.
fn blank(
    node: NodeId,
    (epoch, installed): (u64, u64),
    history: &Arc<History>,
) -> impl FnOnce(PgId) -> CopyState {
    move |pg| CopyState {
        pg,
        node,
        epoch,
        installed,
        history: Arc::clone(history),
        scl: Lsn::NONE,
        vdl_hint: Lsn::NONE,
    }
}

/// The records of a batch that are new here.
#[inline]
pub(crate) fn fresh_part(batch: &Arc<PgBatch>, fresh: &Fresh) -> Arc<PgBatch> {
    match fresh {
        Fresh::All => Arc::clone(batch),
        Fresh::Some(indices) => {
            let records = indices
                .iter()
                .map(|index| batch.records[*index].clone())
                .collect();
            Arc::new(PgBatch { records, ..**batch })
        }
    }
}
