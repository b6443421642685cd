//! Trims log-only copies to what some full copy still lacks: the driver of `proto::tails`.
//!
//! ```text
//!   flush   every node puts its log into a layer, tails too: until then nobody else may have it
//!   look    up to where all full members have everything, in every History that is kept
//!   give up the layers of the tails that end there, after their states say that nothing of them is needed to open again
//! ```

use aurora_coordinator::release_point;
use aurora_node::ToNode;
use aurora_page::Lsn;
use aurora_proto::{NodeId, Volume};

use crate::maintenance::Maintenance;

impl Maintenance {
    /// Has tails give up what all full members have. The caller does the background's work, so no branch begins meanwhile.
    pub(crate) fn release_tails(&self) {
        let mut tails = self.storage.tails();
        tails.retain(|node| node.store.holds_upto(Lsn::MAX));
        if tails.is_empty() {
            return;
        }
        let upto = self.at_all_full();
        let histories = Vec::from_iter(self.storage.manifest().histories().cloned());
        // Asked after that: a load whose first references are below has ended since, or is seen. One whose blob were gone would have all
        // commits wait until it is back.
        if self.is_loading() {
            return;
        }
        tails.retain(|node| node.store.holds_upto(upto));
        if tails.is_empty() {
            return;
        }
        let (epoch, vdl) = (self.volume.epoch(), self.volume.vdl());
        if let Err(error) = self.storage.settle_full() {
            return self.storage.background.note(error);
        }
        for node in &tails {
            let release = ToNode::Release {
                epoch,
                vdl,
                upto,
                histories: histories.clone(),
            };
            let released = self.storage.trim_step(node, release);
            self.storage.note_failure(released.map(drop));
        }
    }

    /// Whether a bulk load may be under way.
    pub(super) fn is_loading(&self) -> bool {
        let is_loading = self.instances.serve(|engine| Ok(engine.is_loading()));
        is_loading.unwrap_or(true)
    }

    /// See [`release_point`]. It is none while a full member does not take part.
    fn at_all_full(&self) -> Lsn {
        let (vdl, meta) = (self.volume.vdl(), self.storage.meta.lock());
        let here = |id: NodeId| self.volume.node(id).filter(|node| node.acknowledges());
        if !meta.manifest.full().iter().all(|id| here(id).is_some()) {
            return Lsn::NONE;
        }
        let scl = |pg, id| here(id).and_then(|node| node.scl(pg)).unwrap_or_default();
        release_point(&meta.manifest, vdl, |pg| self.volume.pgcl(pg), scl)
    }
}

#[cfg(test)]
mod tests {
    use aurora_proto::{Answer, Job};
    use aurora_redo::{PgBatch, PgId};

    use super::*;
    use crate::cluster::Parts;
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
        let volume = &cluster.parts().volume;
        let mut names = (0..1_000).map(|number| format!("t{number}"));
        while volume.segments() == 1 || volume.pgcl(PgId(1)).is_none() {
            make_table(&cluster, &names.next().unwrap());
        }
        make_table(&cluster, &names.next().unwrap());
        cluster
    }

    /// Tells one copy of a group that ends below the VDL that it has everything up to there.
    fn fill_up_to_the_vdl(parts: &Parts) -> Job {
        let _work = parts.storage.lock_maintenance().unwrap();
        let (volume, full) = (&parts.volume, parts.storage.full());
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
        let exchange = parts.repair.exchange();
        let nothing = Answer {
            batch: PgBatch {
                pg,
                epoch: exchange.epoch,
                vdl,
                records: Vec::new(),
            },
            after: job.after,
            complete_to: vdl,
        };
        let answer = ToNode::Answer(job.from, nothing);
        exchange.deliver(job.to, answer, &|_| Ok(())).unwrap();
        job
    }

    /// A tail passed over to the VDL, which was no record of its group; the next one was cut off, and the volume did not open any more
    /// (the simulator's `embedded` 1018).
    #[test]
    fn a_tail_that_passes_over_gives_up_a_record_of_its_group() {
        let cluster = in_two_groups();
        let (parts, pg) = (cluster.parts(), PgId(0));
        let _work = parts.storage.lock_maintenance().unwrap();
        let (full, tail) = (
            parts.storage.full().swap_remove(0),
            parts.storage.tails().swap_remove(0),
        );
        let links = full.store.links(pg, Lsn::NONE).unwrap();
        let gap = links.windows(2).rfind(|two| two[0].lsn < two[1].lsn.prev());
        let (last, next) = gap
            .map(|two| (two[0].lsn, two[1].lsn))
            .expect("another group's records");
        assert!(tail.store.released(pg) < last);
        parts.repair.drop_copy(pg, tail.id());
        tail.add_copy(pg);
        for (upto, released) in [(next.prev(), last), (next, next)] {
            parts.repair.queue(vec![Job {
                pg,
                from: full.id(),
                to: tail.id(),
                after: Lsn::NONE,
                upto,
                pages: true,
            }]);
            parts.repair.repair_pending().unwrap();
            assert_eq!(tail.store.released(pg), released);
        }
    }

    /// One copy had been filled up to the VDL. The next writer let the group go on from there, and only that copy acknowledged it; had it
    /// been lost, the volume would not have opened again. Found in review.
    #[test]
    fn a_new_writer_goes_on_from_the_last_record_of_a_group() {
        let cluster = in_two_groups();
        let volume = &cluster.parts().volume;
        let Job { pg, after, .. } = fill_up_to_the_vdl(cluster.parts());
        cluster.crash_writer().unwrap();
        cluster.failover(None, true, &|| false).unwrap();
        let full = cluster.parts().storage.full().swap_remove(0);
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
        let (volume, pg) = (&cluster.parts().volume, PgId(1));
        let full = cluster.parts().storage.full().swap_remove(0);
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
        let (parts, pg) = (cluster.parts(), PgId(0));
        let _work = parts.storage.lock_maintenance().unwrap();
        let tail = parts.storage.tails().swap_remove(0);
        // As where it has a log of its own.
        tail.write_states().unwrap();
        parts.maintenance.release_tails();
        let released = tail.store.released(pg);
        assert!(!released.is_none());
        for full in parts.storage.full() {
            let written = &full.store.states()[0];
            assert!(written.scl.min(written.vdl_hint) >= released, "{written:?}");
        }
    }

    /// Only its memory knew that there is nothing in a stretch. After a crash it had a gap before the next record, which linked to the
    /// end of that stretch, and depended on the one copy that had told it. Found in review.
    #[test]
    fn a_copy_writes_down_what_no_record_proves() {
        let cluster = in_two_groups();
        let job = fill_up_to_the_vdl(cluster.parts());
        let filled = cluster.parts().volume.node(job.to).unwrap();
        let written = filled.store.states().into_iter().find(|of| of.pg == job.pg);
        assert_eq!(written.map(|state| state.scl), Some(job.upto));
    }

    /// Two full copies waited for ever for the third, which was lost while it filled them. Tails had what they lacked, but gossip leaves
    /// a copy alone that has a repair (the simulator's `mendingtails` 2).
    #[test]
    fn a_repair_that_no_full_copy_can_serve_is_left_to_gossip() {
        let cluster = tailed();
        let parts = cluster.parts();
        let _work = parts.storage.lock_maintenance().unwrap();
        let (pg, full) = (PgId(0), parts.storage.full());
        parts.repair.queue(vec![Job {
            pg,
            from: full[0].id(),
            to: full[1].id(),
            after: Lsn::NONE,
            upto: Lsn(parts.volume.vdl().0 + 1_000),
            pages: true,
        }]);
        parts.repair.repair_pending().unwrap();
        assert!(!parts.repair.repairs_group(full[1].id(), pg));
    }
}
