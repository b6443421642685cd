//! Drives [`TailTrim`] for the nodes of this process: log-only copies drop the layers that all full copies have.

use std::sync::Arc;

use aurora_coordinator::{Roster, TailFacts, TailTrim, release_point};
use aurora_node::{Out, ToNode};
use aurora_page::Lsn;
use aurora_proto::{NodeSet, Volume};
use aurora_volume::node::Node;

use crate::maintenance::Maintenance;

impl Maintenance {
    /// Lets log-only copies drop the layers that all full copies have. The caller holds the maintenance lock, so the
    /// timeline cannot change.
    pub(crate) fn release_tails(&self, trim: &mut TailTrim) {
        trim.skip_pause();
        // Two ticks suffice, because local nodes answer at once. In the first, the full copies persist their state
        // (they *settle*). In the second, the log-only copies drop their layers.
        if (0..2).try_for_each(|_| self.tick_trim(trim)).is_none() {
            *trim = TailTrim::default();
        }
    }

    /// Runs one tick of the trim and delivers its messages. Returns `None` if the trim must start over, because no
    /// layer can be dropped or a full copy failed to persist its state.
    fn tick_trim(&self, trim: &mut TailTrim) -> Option<()> {
        let tails = self.storage.tails();
        let holding = |upto| {
            let nodes = tails.iter().filter(|node| node.store.holds_upto(upto));
            Some(nodes.map(|node| node.id()).collect()).filter(|it: &NodeSet| !it.is_empty())
        };
        holding(Lsn::MAX)?;
        let (vdl, nodes) = (self.volume.vdl(), self.storage.acknowledging_nodes());
        let (roster, mut sends) = (self.roster_of(&nodes), Vec::new());
        let responsive: NodeSet = nodes.iter().map(|node| node.id()).collect();
        let (pgcl, scl) = (|pg| self.volume.pgcl(pg), |pg, id| roster.scl(pg, id));
        let facts = TailFacts {
            responsive,
            with_layers: holding(release_point(&roster.manifest, vdl, pgcl, scl))?,
            is_loading: self.is_loading(),
        };
        // Do not start a trim that cannot drop anything, because it costs each full copy an fsync.
        let is_reachable = !facts.with_layers.intersection(responsive).is_empty();
        if facts.is_loading || !is_reachable || !roster.manifest.full().is_subset(responsive) {
            return None;
        }
        trim.tick(&roster, &self.volume.lock_writer(), facts, &mut sends);
        // Drop the `Skip` messages, which let a lagging log-only copy skip records that the full copies have. In an
        // embedded cluster, the repair queue sends them instead.
        sends.retain(|(_, message)| !matches!(message, ToNode::Skip { .. }));
        for (id, message) in sends {
            let settles = matches!(message, ToNode::Settle { .. });
            let outs = self.storage.trim_step(&*self.volume.node(id)?, message);
            match outs
                .map_err(|it| self.storage.background.note(it))
                .as_deref()
            {
                Ok([Out::Reply(reply)]) => trim.on_settled(&roster, reply),
                _ if settles => return None,
                _ => {}
            }
        }
        Some(())
    }

    /// Builds a roster (the writer's table of each copy's SCL) from the current acknowledgements of these nodes.
    fn roster_of(&self, nodes: &[Arc<Node>]) -> Roster {
        let mut roster = Roster::new(self.storage.manifest());
        roster.uninstalled = NodeSet::EMPTY;
        (nodes.iter().flat_map(|node| node.acks())).for_each(|ack| roster.on_ack(&ack));
        roster
    }

    /// Whether a bulk load may be under way.
    pub(super) fn is_loading(&self) -> bool {
        let is_loading = self.instances.serve(|engine| Ok(engine.is_loading()));
        is_loading.unwrap_or(true)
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

    /// Makes one copy of an idle group complete up to the VDL, which is beyond the group's last record.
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

    /// A range that a log-only copy skips must end at a record of its group. Otherwise, a recovery that truncates the
    /// next record finds a hole in the log.
    #[test]
    fn a_skipped_range_ends_at_a_record_of_its_group() {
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

    /// One copy's SCL may lie beyond the group's last record. If a new writer's first record named that SCL as its
    /// predecessor, only that copy could acknowledge the record, and losing the copy would leave a hole in the log.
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

    /// After a backtrack and its undo, a group must end at its last record again, even if it got no write in between.
    /// Otherwise a copy that lacks those records looks complete.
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

    /// If a full copy misses a backtrack and has not persisted the VDL, its SCL may fall back to an earlier record. It
    /// could then need records that the log-only copies have dropped.
    #[test]
    fn full_copies_persist_the_vdl_before_a_trim() {
        let cluster = in_two_groups();
        let (parts, pg) = (cluster.parts(), PgId(0));
        let _work = parts.storage.lock_maintenance().unwrap();
        let tail = parts.storage.tails().swap_remove(0);
        // Flushes only this node, as if it had its own WAL.
        tail.write_states().unwrap();
        parts.maintenance.release_tails(&mut TailTrim::default());
        let released = tail.store.released(pg);
        assert!(!released.is_none());
        for full in parts.storage.full() {
            let written = &full.store.states()[0];
            assert!(written.scl.min(written.vdl_hint) >= released, "{written:?}");
        }
    }

    /// When a copy's SCL advances over a range without records, replaying the WAL cannot restore it. Unless the SCL is
    /// persisted, the copy has a gap there after a crash.
    #[test]
    fn a_copy_persists_an_scl_that_no_record_proves() {
        let cluster = in_two_groups();
        let job = fill_up_to_the_vdl(cluster.parts());
        let filled = cluster.parts().volume.node(job.to).unwrap();
        let written = filled.store.states().into_iter().find(|of| of.pg == job.pg);
        assert_eq!(written.map(|state| state.scl), Some(job.upto));
    }

    /// Gossip skips a copy with a queued repair. A repair whose only source is lost must end, so that log-only copies
    /// can supply the records.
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
