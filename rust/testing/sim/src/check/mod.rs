//! Checks the invariants that must hold under any fault. Numbers in brackets refer to the design's
//! invariants.

pub mod model;
pub(crate) mod reader_endpoint;
pub(crate) mod structure;

use aurora_page::{ExtentRef, ExtentState, Lsn, Page, PageId, canonical};
use aurora_proto::{NodeId, NodeSet};
use aurora_redo::{BlobId, History, PgId};
use aurora_store::{NodeStore, StoreError};

use crate::check::model::{Content, read};
use crate::database::DatabaseLayer;
use crate::simulation::Simulation;
use crate::simulation::messages::Event;
use crate::writer::instance::Instance;

/// The number of pages compared in each periodic check.
const SAMPLE: u64 = 4;

impl Simulation {
    pub(crate) fn on_check(&mut self) {
        if !self.ending && self.queue.now_us() >= self.config.end_us {
            self.begin_quiescing();
        }
        self.tick_loads();
        self.tick_clones();
        self.tick_manifest_loss();
        self.send_server_queries();
        self.check_discarded();
        self.note_repaired_nodes();
        self.compare_sample();
        self.check_references();
        self.compare_replicas();
        if self.ending {
            if self.is_quiesced() && self.clients_are_done() && self.backup_checks_done() {
                self.note(format_args!("at rest"));
                self.check_nothing_lost();
                self.compare_everything();
                self.check_structure();
                self.delete_source_and_clones();
                // Emptying the queue ends the run.
                self.queue.clear();
                return;
            }
            self.replace_lost_at_end();
            self.begin_membership_change();
            if self.queue.now_us() > self.quiesce_deadline() {
                if self.config.beyond
                    && let Some(why) = self.refusal()
                {
                    // If the faults exceeded the durability guarantee, the volume may stop with an error. Everything
                    // that it returned before stopping has been checked.
                    self.note(format_args!("stopped: {why}"));
                    self.report.stopped = Some(why);
                    self.queue.clear();
                    return;
                }
                // Under heavy message loss, all retries of a transfer can be lost by chance. Turn the loss off and
                // allow a second deadline before failing the run.
                if !self.net.end_heavy_loss() {
                    let clients = self
                        .database
                        .as_ref()
                        .map(DatabaseLayer::describe)
                        .unwrap_or_default();
                    let why = self.why_not_quiesced() + &clients;
                    return self.fail(format!("[14] the volume does not come to rest: {why}"));
                }
                self.report.lossless_since_us = Some(self.queue.now_us());
                self.note(format_args!("the network stops losing messages"));
            }
        }
        self.queue
            .after(5_000 * self.config.time_scale, Event::Check);
    }

    /// Whether the clients have stopped and their final verification has passed.
    fn clients_are_done(&self) -> bool {
        let Some(database) = &self.database else {
            return true;
        };
        if database.clients_stopped() {
            database.context.quiesced.set(true);
        }
        database.context.verified.get()
    }

    /// Checks that every acknowledged MTR is on a retained timeline, and that the current timeline has no partial MTR
    /// [6][10].
    pub(crate) fn check_nothing_lost(&mut self) {
        let latest = self.meta.latest();
        let history = &latest.history;
        let mut wrong = None;
        for mtr in self.model.mtrs() {
            let (first, last) = (
                history.contains(mtr.origin, mtr.base),
                history.contains(mtr.origin, mtr.last),
            );
            // A timeline's intervals have no holes, so checking both ends is enough.
            if first != last {
                wrong.get_or_insert(format!("[6] {mtr:?} happened in part: {history}"));
            }
            let kept = latest.histories().any(|h| h.contains(mtr.origin, mtr.last));
            if mtr.acknowledged && !kept {
                wrong.get_or_insert(format!(
                    "[10] {mtr:?} was acknowledged and is lost: {history}"
                ));
            }
        }
        if let Some(what) = wrong {
            self.fail(what);
        }
    }

    /// Checks that a write quorum of every group is durable up to the VDL [10]. Runs after each recovery and membership
    /// change.
    pub(crate) fn check_quorum_of_opening(&mut self, vdl: Lsn) {
        let latest = self.meta.latest();
        for pg in (0..latest.pgs.len() as u32).map(PgId) {
            let tail = self.model.tail(self.pages_of(pg), vdl, &latest.history);
            let has = |id: NodeId| {
                let machine = &self.machines[self.home[&id]];
                // Use the acknowledged SCL, because those records are on disk even while the machine is down.
                let acked = machine.acked.get(&(id, pg)).copied();
                acked.unwrap_or_default() >= tail
            };
            let membership = &latest.pgs[pg.0 as usize];
            let nodes: NodeSet = membership.nodes().iter().filter(|id| has(*id)).collect();
            // Also count nodes with injected data loss, because the fault may have destroyed records that
            // they did receive.
            let nodes = nodes.union(self.data_loss_nodes);
            if !tail.is_none() && !membership.write_quorum().satisfied(nodes) {
                return self.fail(format!(
                    "[10] {pg} is to be complete to {tail} on a write quorum of {:?} at {vdl}, and only {nodes} have it", membership.slots
                ));
            }
        }
    }

    /// Checks after a restart that a machine's copies still have everything that they acknowledged [8].
    pub(crate) fn check_acknowledged(&mut self, machine: usize) {
        let history = self.meta.latest().history.clone();
        let lacks = |pg: PgId, scl: Lsn, acked: Lsn| {
            self.model.tail(self.pages_of(pg), acked, &history) > scl
        };
        let checked = self.machines[machine].check_acknowledged(lacks);
        if let Err(what) = checked.and_then(|()| self.machines[machine].check_promised()) {
            self.fail(what);
        }
    }

    /// Fails the run if a node is unreadable after a restart, although no injected fault deleted or corrupted its data.
    pub(crate) fn note_lost(&mut self, machine: usize) {
        let machine = &self.machines[machine];
        let lost: NodeSet = (machine.ids.iter())
            .filter(|id| machine.incarnation(*id).is_none())
            .collect();
        for node in lost {
            if !self.data_loss_nodes.contains(node) && self.meta.nodes().contains(node) {
                self.fail(format!("[8] {node} was synced and cannot be read any more"));
            }
        }
    }

    /// Compares some pages at the newest durable point, or at an older one that must still be readable.
    fn compare_sample(&mut self) {
        let Some((id, vdl, history)) = self.writer_position() else {
            return;
        };
        let floor = self.meta.latest().collection_floor;
        for _ in 0..SAMPLE {
            let page = PageId(
                self.fault_rng
                    .below(self.meta.latest().pgs.len() as u64 * self.config.segment_pages),
            );
            let back = if self.fault_rng.chance(300) {
                self.fault_rng.below(200)
            } else {
                0
            };
            let at = history.floor(Lsn(vdl.0.saturating_sub(back))).max(floor);
            self.compare(id, page, at.min(vdl), &history);
        }
    }

    fn compare_everything(&mut self) {
        let Some((id, vdl, history)) = self.writer_position() else {
            return;
        };
        let pages: Vec<PageId> = self.model.pages().collect();
        pages
            .into_iter()
            .for_each(|page| self.compare(id, page, vdl, &history));
    }

    /// Checks that every copy that can serve the read matches the model, and that all return the same page.
    fn compare(
        &mut self,
        writer: crate::env::net::InstanceId,
        page: PageId,
        at: Lsn,
        history: &History,
    ) {
        let pg = PgId((page.0 / self.config.segment_pages) as u32);
        let Some(writing) = self.instances.get_mut(&writer).and_then(Instance::writing) else {
            return;
        };
        let readable = writing.writer().readable(pg, at).difference(self.tails);
        let epoch = writing.writer().epoch();
        let expected = self.model.content(page, at, history);
        let mut same: Option<(NodeId, Page)> = None;
        // Skip a new node of an empty group if it has no copy yet. It creates the copy when the group's first message
        // arrives.
        let has_copy = |id: &NodeId| {
            self.machines[self.home[id]]
                .nodes
                .get(id)
                .is_some_and(|it| it.copies.contains_key(&pg))
        };
        let is_empty = || self.model.tail(self.pages_of(pg), at, history).is_none();
        for node in readable
            .iter()
            .filter(|id| has_copy(id) || !is_empty())
            .collect::<NodeSet>()
        {
            match self.materialise(node, page, at, epoch) {
                None => {}
                Some(got)
                    if is_older(&got, expected.0)
                        && self.was_vacated(page, expected.0, history) =>
                {
                    self.report.vacated += 1;
                }
                Some(Err(error))
                    if self.data_loss_nodes.contains(node) && error.other_copy_may_have_it() => {}
                Some(Err(error)) => {
                    return self.fail(format!(
                        "[21] {node} cannot read page {page} at {at}: {error}"
                    ));
                }
                Some(Ok(got)) => {
                    self.report.compared += 1;
                    if same.as_ref().is_some_and(|(_, checked)| *checked == got) {
                        continue;
                    }
                    let got_content = match self.is_database() {
                        false => read(&got),
                        true => compare_engine_page(&got, &expected.1),
                    };
                    match got_content {
                        Ok(content) if (got.lsn(), &content) == (expected.0, &expected.1) => {}
                        other => {
                            let (lsn, want) = (got.lsn(), expected.0);
                            let expected = &expected;
                            let what = match other {
                                Err(error) => error,
                                Ok(_) if lsn != want => format!("expected LSN {want}, got {lsn}"),
                                Ok(content) => {
                                    format!("expected {:?}, got {content:?}", expected.1)
                                }
                            };
                            return self.fail(format!("[5] page {page} at {at} of {node}: {what}"));
                        }
                    }
                    match &same {
                        Some((other, first)) if canonical(first) != canonical(&got) => {
                            return self.fail(format!(
                                "copies {other} and {node} of page {page} at {at} differ"
                            ));
                        }
                        Some(_) => {}
                        None => same = Some((node, got)),
                    }
                }
            }
        }
    }

    /// Whether storage may have discarded `page`, which last changed at the LSN `changed`. That is allowed if the
    /// extent map that covers the page showed every extent as free at some later LSN, at or below the GC horizon.
    fn was_vacated(&self, page: PageId, changed: Lsn, history: &History) -> bool {
        let latest = self.meta.latest();
        let geometry = latest.geometry();
        let Some(extent) = geometry.extent_of(page) else {
            return false;
        };
        let (map, _) = geometry.map_position(extent);
        let before = |lsn: &Lsn| Some(self.model.newest_change(map, *lsn, history));
        let versions = std::iter::successors(before(&latest.collection_floor.next()), before);
        let mut since = versions.take_while(|lsn| *lsn > changed);
        since.any(|lsn| is_vacant(&self.model.content(map, lsn, history).1))
    }

    /// Reads a page from a node. `None` unless the node is up and has installed `epoch`, and thus the reader's
    /// timeline.
    fn materialise(
        &mut self,
        node: NodeId,
        page: PageId,
        at: Lsn,
        epoch: u64,
    ) -> Option<Result<Page, StoreError>> {
        let machine = self.machines.get_mut(*self.home.get(&node)?)?;
        if !machine.up {
            return None;
        }
        let node = machine.alive(node).filter(|node| node.installed == epoch)?;
        Some(node.store.as_deref()?.materialise(page, at, &node.history))
    }

    /// Removes nodes from `data_loss_nodes` once they are complete and intact again.
    fn note_repaired_nodes(&mut self) {
        let Some((_, vdl, history)) = self.writer_position() else {
            return;
        };
        let latest = self.meta.latest();
        let mut healed = NodeSet::EMPTY;
        for id in self.data_loss_nodes {
            let machine = &self.machines[self.home[&id]];
            // Do not count a node as healed while an injected misdirected write is still undetectable, or while it has
            // unsynced records.
            if machine.has_hidden_misdirected_write(id) || machine.has_pending() {
                continue;
            }
            let Some(node) = machine.nodes.get(&id) else {
                continue;
            };
            let Some(store) = node.store.as_deref().filter(|store| store.is_alive()) else {
                continue;
            };
            let known = latest
                .node(id)
                .is_some_and(|info| info.incarnation == store.identity().incarnation);
            let held = latest.pgs.iter().enumerate();
            let held = held.filter(|(_, membership)| membership.nodes().contains(id));
            let whole = held.map(|(pg, _)| PgId(pg as u32)).all(|pg| {
                let scl = node.copies.get(&pg).map_or(Lsn::NONE, |copy| copy.scl());
                scl >= self.model.tail(self.pages_of(pg), vdl, &history)
            });
            // The node must have the current epoch, unless it belongs to no group, in which case it is never sent the
            // epoch. It must also pass a full scrub, which finds corruption that no read has hit yet.
            let has_epoch =
                node.installed == latest.epoch || !latest.nodes_in_groups().contains(id);
            if known && whole && has_epoch && passes_scrub(store) {
                healed.insert(id);
            }
        }
        for id in healed {
            self.data_loss_nodes.remove(id);
            let machine = &mut self.machines[self.home[&id]];
            machine.record_as_acknowledged(id);
            self.note(format_args!("{id} has everything"));
        }
    }

    /// Starts another recovery for lost nodes whose machine restarted after the last recovery began.
    fn replace_lost_at_end(&mut self) {
        let recovering = |i: &Instance| i.is_alive() && i.written().is_none();
        let idle = self.writer().is_some() && !self.instances.values().any(recovering);
        let all_up = self.machines.iter().all(|machine| machine.up);
        let lost = self
            .meta
            .nodes()
            .iter()
            .any(|id| self.machines[self.home[&id]].incarnation(id).is_none());
        if idle && all_up && lost && !self.config.servers {
            self.start_instance();
        }
    }

    fn describe_data_loss(&self, id: NodeId) -> String {
        let machine = &self.machines[self.home[&id]];
        let info = self.meta.latest().node(id).map(|info| info.incarnation);
        let Some(node) = machine.nodes.get(&id) else {
            return format!("{id}: machine up {}", machine.up);
        };
        let scls: Vec<_> = node
            .copies
            .values()
            .map(|copy| (copy.state().pg, copy.scl(), copy.is_open()))
            .collect();
        let damage = node.store.as_deref().map(|store| store.damage());
        let made = machine.incarnation(id);
        let armed = machine.has_hidden_misdirected_write(id);
        let sound = node.store.as_deref().map(passes_scrub);
        format!(
            "{id}: made {made:?} of {info:?}, installed {}, {scls:?}, damage {damage:?}, sound {sound:?}, armed {armed}, epoch {}",
            node.installed,
            self.meta.epoch()
        )
    }

    /// Whether the run has quiesced: the volume is open, every MTR is durable and every copy is complete.
    fn is_quiesced(&self) -> bool {
        self.why_not_quiesced().is_empty()
    }

    fn why_not_quiesced(&self) -> String {
        let Some(writing) = self.writer().and_then(|id| self.instances[&id].written()) else {
            let phases: Vec<String> = self
                .instances
                .values()
                .filter(|i| i.is_alive())
                .map(|i| format!("{i:?}"))
                .collect();
            return format!("no writer; {phases:?}")
                .chars()
                .take(4000)
                .collect();
        };
        let writer = writing.writer();
        if writer.vdl() != writer.last_assigned_lsn() {
            return format!("{:?}", writer.points());
        }
        if !self.data_loss_nodes.is_empty() {
            let why: Vec<String> = self
                .data_loss_nodes
                .iter()
                .map(|id| self.describe_data_loss(id))
                .collect();
            return format!("{} lack something: {why:?}", self.data_loss_nodes);
        }
        let latest = self.meta.latest();
        if !latest.excluded_nodes().is_empty() || !latest.pgs.iter().all(|pg| pg.settled()) {
            return format!("nodes change: {:?}", latest.pgs);
        }
        for pg in (0..writer.pgs() as u32).map(PgId) {
            let membership = latest.membership(pg).map(|membership| membership.nodes());
            let membership = membership.unwrap_or_default();
            let tail = self
                .model
                .tail(self.pages_of(pg), writer.vdl(), &writing.roster.history);
            for (id, home) in self.home.iter().filter(|(id, _)| membership.contains(**id)) {
                let copy = self.machines[*home]
                    .nodes
                    .get(id)
                    .and_then(|node| node.copies.get(&pg));
                let scl = copy.map_or(Lsn::NONE, |copy| copy.scl());
                if scl < tail {
                    return format!("{pg} of {id} is complete to {scl}, not to {tail}");
                }
            }
        }
        drop(writer);
        let mut nodes = self.machines.iter().flat_map(|it| it.nodes.values());
        if let Some(node) = nodes.find(|node| node.is_doubtful()) {
            return format!("{} is still in doubt, so a failover would wait", node.id);
        }
        if self.config.kind.is_managed()
            && let Some(why) = self.why_not_balanced()
        {
            return why;
        }
        self.why_not_released()
    }
}

/// Whether a read result lacks some of the page's changes up to `newest`.
fn is_older(got: &Result<Page, StoreError>, newest: Lsn) -> bool {
    match got {
        Ok(page) => page.lsn() < newest,
        Err(error) => matches!(error, StoreError::Gap { .. }),
    }
}

/// Whether `content` is an extent map in which every extent is free.
fn is_vacant(content: &Content) -> bool {
    let Content::Replayed(page) = content else {
        return false;
    };
    ExtentRef::new(page).is_ok_and(|map| {
        map.entries()
            .all(|entry| entry.is_ok_and(|e| e.state == ExtentState::Free))
    })
}

/// Compares an engine's page with the model in canonical form, which ignores differences in physical layout. Returns
/// the model's content if they match.
fn compare_engine_page(got: &Page, expected: &Content) -> Result<Content, String> {
    match expected {
        Content::Replayed(page) if canonical(page) == canonical(got) => Ok(expected.clone()),
        Content::Replayed(page) => Err(format!("expected {page:?}, got {got:?}")),
        other if got.lsn().is_none() => Ok(other.clone()),
        other => Err(format!("expected {other:?}, got {got:?}")),
    }
}

/// Whether a full scrub finds no corruption. A repaired blob counts only once its rename is durable, because a crash
/// could bring back the corrupt file.
fn passes_scrub(store: &NodeStore) -> bool {
    let is_durable = |blob: BlobId| store.has_durable_blob(blob).is_ok_and(|kept| kept);
    // The first call may only end the pass that the node's own scrub has begun.
    (0..2).all(|_| store.scrub(u64::MAX).is_ok())
        && store.damage().is_empty()
        && store.blobs().is_ok_and(|it| it.into_iter().all(is_durable))
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::Arc;

    use aurora_store::{MemDisk, NodeConfig};

    use super::*;
    use crate::storage::machine::{CLUSTER, node_identity};

    /// Covers a crash between the rename of a repaired blob and the sync of its directory.
    #[test]
    fn a_blob_that_counts_as_sound_is_so_after_a_crash() {
        let (dir, node, blob) = (Path::new("/node"), NodeId(0), BlobId(1));
        let (config, pages) = (NodeConfig::new(1024, 64), [vec![7; 500].into()]);
        let identity = node_identity(node, 1);
        let mut repaired = 0;
        for (changes, seed) in (0..12).flat_map(|it| (0..8).map(move |seed| (it, seed))) {
            let disk = MemDisk::faulty();
            let store = NodeStore::create(Arc::new(disk.clone()), dir, identity, config).unwrap();
            store.put_blob(blob, 1, &pages).unwrap();
            disk.flip(&disk.files(&dir.join("blobs"))[0], 200, 1)
                .unwrap();
            disk.stop_after(changes);
            let _ = store.put_blob(blob, 1, &pages);
            if passes_scrub(&store) {
                let left = NodeStore::open(Arc::new(disk.crash(seed)), dir, CLUSTER, node, config);
                assert_eq!(left.unwrap().blob_pages(blob).unwrap(), pages, "{changes}");
                repaired += 1;
            }
        }
        assert!(repaired > 0);
    }
}
