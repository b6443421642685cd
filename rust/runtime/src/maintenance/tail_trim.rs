//! Tails give up what all full members have: the runtime's part of `proto::tails`.
//!
//! ```text
//!   flush   every node puts its log into a layer, tails too: until then nobody else may have it
//!   look    up to where all full members have everything, in every History that is kept
//!   give up the layers of the tails that end there, after their states say that nothing of them is needed to open again
//! ```

use std::sync::Arc;
use std::sync::atomic::Ordering;

use aurora_page::Lsn;
use aurora_proto::{NodeId, Volume, shared_by_full};
use aurora_redo::PgId;
use aurora_store::StoreError;

use crate::cluster::Shared;
use crate::cluster::recover::device_of;
use crate::error::Error;
use crate::node::Node;

impl Shared {
    /// The nodes that can be read and keep pages.
    pub(crate) fn full(&self) -> Vec<Arc<Node>> {
        let mut full = self.living();
        full.retain(|node| !self.volume.is_tail(node.id()));
        full
    }

    /// The nodes that keep the end of the log and no pages.
    fn tails(&self) -> Vec<Arc<Node>> {
        let mut tails = self.living();
        tails.retain(|node| self.volume.is_tail(node.id()));
        tails
    }

    /// Whether there are any.
    pub(crate) fn has_tails(&self) -> bool {
        !self.volume.tails().is_empty()
    }

    /// Above it a node has every record of a group that it has heard of. `floor` is the volume's, up to which full copies collect.
    pub(crate) fn records_from(&self, node: &Node, pg: PgId, floor: Lsn) -> Lsn {
        match self.volume.is_tail(node.id()) {
            true => self.volume.history().floor(node.store.released(pg)),
            false => floor,
        }
    }

    /// Up to here a node can be given a group without its records: a full copy gets pages, and a tail need not have what all full copies have.
    /// Where one of those is away, other tails know: what they have given up it has. One that is being filled gets pages.
    pub(crate) fn passed_by(&self, node: &Node, pg: PgId) -> Lsn {
        if !self.volume.is_tail(node.id()) {
            return Lsn::MAX;
        }
        let mut tails = self.tails();
        tails.retain(|tail| tail.id() != node.id() && tail.holds(pg));
        let given_up = tails.iter().map(|tail| tail.store.released(pg));
        // As the writer knows them: whoever changes members has the manifest locked, and asks for this meanwhile.
        let full = self.volume.full_members(pg);
        let awaited = full.iter().filter(|id| !self.rebuilds.fills(*id));
        let scl = |id: NodeId| {
            let node = self.volume.node(id).filter(|node| node.has_log())?;
            Some(self.scl(&node, pg))
        };
        shared_by_full(awaited.map(scl), given_up)
    }

    /// A bulk load has come to its end: tails keep its blobs until the records that refer to them are in layers.
    pub(crate) fn loaded(&self) {
        if self.has_tails() {
            self.maintenance.flush_soon.store(true, Ordering::Relaxed);
            self.maintenance.wake();
        }
    }

    /// Has tails give up what all full members have. The caller does the background's work, so no branch begins meanwhile.
    pub(crate) fn release_tails(&self) {
        let mut tails = self.tails();
        tails.retain(|node| node.store.holds_upto(Lsn::MAX));
        if tails.is_empty() {
            return;
        }
        let upto = self.at_all_full();
        let histories = self.roots().histories;
        // Asked after that: a load whose first references are below has ended since, or is seen. One whose blob were gone would have all
        // commits wait until it is back.
        if self.serve(|engine| Ok(engine.is_loading())).unwrap_or(true) {
            return;
        }
        tails.retain(|node| node.store.holds_upto(upto));
        if tails.is_empty() {
            return;
        }
        if let Err(error) = self.settle_full() {
            return self.maintenance.note(error);
        }
        for node in &tails {
            let settled = self.settle_state(node);
            let released = settled.and_then(|()| Ok(node.store.release(upto, &histories)?));
            if let Err(error) = released {
                self.maintenance.note(error);
            }
        }
    }

    /// Up to where all full members have everything that counts in some History. Nothing where one of them is lost or not filled yet.
    fn at_all_full(&self) -> Lsn {
        // First: whatever is durable by now lies at or below the PGCLs that are asked for after it.
        let vdl = self.volume.vdl();
        let (full, known) = {
            let meta = self.meta.lock();
            (meta.manifest.full(), meta.manifest.full_know())
        };
        let here = |id: NodeId| self.volume.node(id).filter(|node| node.acknowledges());
        let Some(full) = full.iter().map(here).collect::<Option<Vec<_>>>() else {
            return Lsn::NONE;
        };
        let groups = (0..self.volume.segments() as u32).map(PgId);
        let at_all = |pg: PgId| {
            let complete = self.volume.pgcl(pg);
            let scls = full.iter().filter_map(|node| node.scl(pg));
            // A group in which nobody writes ends far below what the others have.
            let behind = scls.filter(|scl| *scl < complete).min();
            behind.unwrap_or(Lsn::MAX)
        };
        groups.map(at_all).fold(vdl.min(known), Lsn::min)
    }

    /// What has to be done before a tail gives anything up: see `proto::tails`.
    pub(crate) fn settle_full(&self) -> Result<(), Error> {
        let mut full = self.full();
        full.retain(|node| node.acknowledges());
        full.iter().try_for_each(|node| self.settle_state(node))
    }

    /// Writes down what a node's copies have by now: no layer is needed any more to find it out.
    fn settle_state(&self, node: &Node) -> Result<(), Error> {
        let vdl = self.volume.vdl();
        let devices = self.volume.devices();
        let Some(device) = device_of(&devices, node.id()) else {
            return Ok(());
        };
        let (states, unsettled) = {
            // Everything before this moment has reached the page store.
            let _io = device.io_unless_stalled()?;
            node.with_copies(|copies| copies.iter_mut().for_each(|copy| copy.hear_vdl(vdl)));
            node.states()
        };
        let quiet = unsettled.map_or(vdl, |lsn| lsn.prev().min(vdl));
        Ok(node.store.write_states(&states, quiet)?)
    }

    /// Damage at a tail goes with its layer. One that stays has a tail made anew, which takes no more than the end of the log.
    pub(crate) fn mend_tail(&self, node: &Node) {
        let damage = node.store.damage().into_iter().next();
        let refused = damage.map(|damage| StoreError::Corrupt {
            path: damage.path,
            offset: damage.offset,
            expected: "records that nobody else need have".into(),
            got: "damage".into(),
        });
        self.give_up_or_not(node, refused);
    }
}

#[cfg(test)]
mod tests {
    use aurora_proto::Job;

    use super::*;
    use crate::cluster::recover::hydrate;
    use crate::testing::make_table;
    use crate::{Cluster, OpenOptions, Target};

    fn tailed() -> Cluster {
        Cluster::open(OpenOptions {
            tails: Some(true),
            segment_bytes: Some(4 << 20),
            ..OpenOptions::memory()
        })
        .unwrap()
    }

    /// A cluster whose first group has records before and after those of another.
    fn in_two_groups() -> Cluster {
        let cluster = tailed();
        let volume = &cluster.shared().volume;
        let mut names = (0..1_000).map(|number| format!("t{number}"));
        while volume.segments() == 1 || volume.pgcl(PgId(1)).is_none() {
            make_table(&cluster, &names.next().unwrap());
        }
        make_table(&cluster, &names.next().unwrap());
        cluster
    }

    /// Tells one copy of a group that ends below the VDL that it has everything up to there.
    fn fill_up_to_the_vdl(shared: &Shared) -> Job {
        let _work = shared.working().unwrap();
        let (volume, full) = (&shared.volume, shared.full());
        let vdl = volume.vdl();
        let is_idle = |pg: &PgId| volume.tail(*pg) < vdl;
        let pg = [PgId(0), PgId(1)].into_iter().find(is_idle).unwrap();
        let job = Job {
            pg,
            from: full[0].id(),
            to: full[1].id(),
            after: volume.tail(pg),
            upto: vdl,
            pages: false,
        };
        let (nodes, devices) = (volume.nodes(), volume.devices());
        hydrate(&shared.manifest(), &nodes, &devices, &job, vdl, false).unwrap();
        job
    }

    /// A tail passed over to the VDL, which was no record of its group; the next one was cut off, and the volume did not open any more
    /// (the simulator's `embedded` 1018).
    #[test]
    fn a_tail_that_passes_over_gives_up_a_record_of_its_group() {
        let cluster = in_two_groups();
        let (shared, pg) = (cluster.shared(), PgId(0));
        let _work = shared.working().unwrap();
        let (full, tail) = (shared.full().swap_remove(0), shared.tails().swap_remove(0));
        let links = full.store.links(pg, Lsn::NONE).unwrap();
        let gap = links.windows(2).rfind(|two| two[0].lsn < two[1].lsn.prev());
        let (last, next) = gap
            .map(|two| (two[0].lsn, two[1].lsn))
            .expect("another group's records");
        assert!(tail.store.released(pg) < last);
        for (upto, released) in [(next.prev(), last), (next, next)] {
            shared.queue(vec![Job {
                pg,
                from: full.id(),
                to: tail.id(),
                after: Lsn::NONE,
                upto,
                pages: true,
            }]);
            shared.repair_pending().unwrap();
            assert_eq!(tail.store.released(pg), released);
        }
    }

    /// One copy had been filled up to the VDL. The next writer let the group go on from there, and only that copy acknowledged it; had it
    /// been lost, the volume would not have opened again. Found in review.
    #[test]
    fn a_new_writer_goes_on_from_the_last_record_of_a_group() {
        let cluster = in_two_groups();
        let volume = &cluster.shared().volume;
        let Job { pg, after, .. } = fill_up_to_the_vdl(cluster.shared());
        cluster.crash_writer().unwrap();
        cluster.failover(None, true, &|| false).unwrap();
        let full = cluster.shared().full().swap_remove(0);
        let next = full.store.links(pg, after).unwrap();
        assert_eq!(
            next.first().map_or(volume.tail(pg), |next| next.prev),
            after
        );
    }

    /// Where nothing had been written to a group since the way back, it ended there after the way forward too. Its records above were
    /// read, but no copy counted them, and one that lacked them passed for complete. Found in review.
    #[test]
    fn a_group_that_was_idle_in_between_goes_forward_too() {
        let cluster = in_two_groups();
        let (volume, pg) = (&cluster.shared().volume, PgId(1));
        let full = cluster.shared().full().swap_remove(0);
        let first = full.store.links(pg, Lsn::NONE).unwrap()[0].lsn;
        let (last, end) = (volume.tail(pg), volume.vdl());
        for to in [first.prev(), end] {
            cluster
                .backtrack(&Target::Lsn(to), false, &|| false)
                .unwrap();
        }
        assert!(volume.tail(pg) >= last && full.has_upto(pg, last));
    }

    /// A full copy that missed a backtrack fell back to the record before the cut, by a link that it still held, and tails had given up
    /// the stretch from there to the cut. Found in review.
    #[test]
    fn full_copies_have_written_down_a_vdl_above_what_tails_give_up() {
        let cluster = in_two_groups();
        let (shared, pg) = (cluster.shared(), PgId(0));
        let _work = shared.working().unwrap();
        let tail = shared.tails().swap_remove(0);
        // As where it has a log of its own.
        let (states, unsettled) = tail.states();
        tail.store.flush_settled(&states, unsettled).unwrap();
        shared.release_tails();
        let released = tail.store.released(pg);
        assert!(!released.is_none());
        for full in shared.full() {
            let written = &full.store.states()[0];
            assert!(written.scl.min(written.vdl_hint) >= released, "{written:?}");
        }
    }

    /// Only its memory knew that there is nothing in a stretch. After a crash it had a gap before the next record, which linked to the
    /// end of that stretch, and depended on the one copy that had told it. Found in review.
    #[test]
    fn a_copy_writes_down_what_no_record_proves() {
        let cluster = in_two_groups();
        let job = fill_up_to_the_vdl(cluster.shared());
        let filled = cluster.shared().volume.node(job.to).unwrap();
        let written = filled.store.states().into_iter().find(|of| of.pg == job.pg);
        assert_eq!(written.map(|state| state.scl), Some(job.upto));
    }

    /// Two full copies waited for ever for the third, which was lost while it filled them. Tails had what they lacked, but gossip leaves
    /// a copy alone that has a repair (the simulator's `mendingtails` 2).
    #[test]
    fn a_repair_that_no_full_copy_can_serve_is_left_to_gossip() {
        let cluster = tailed();
        let shared = cluster.shared();
        let _work = shared.working().unwrap();
        let (pg, full) = (PgId(0), shared.full());
        shared.queue(vec![Job {
            pg,
            from: full[0].id(),
            to: full[1].id(),
            after: Lsn::NONE,
            upto: Lsn(shared.volume.vdl().0 + 1_000),
            pages: true,
        }]);
        shared.repair_pending().unwrap();
        assert!(!shared.maintenance.repairs_group(full[1].id(), pg));
    }
}
