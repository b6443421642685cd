//! The maintenance round of a distributed cluster. The nodes flush, compact and fill their copies themselves.

use std::sync::atomic::Ordering;
use std::time::Instant;

use crate::error::Error;
use crate::maintenance::{Maintenance, Turn, UPKEEP_EVERY};
use crate::remote::Remote;
use crate::remote::rebuild::NodeChange;

impl Maintenance {
    pub(super) fn maintain_remote(&self, remote: &Remote, turn: &mut Turn) {
        self.storage.events.write();
        self.instances.fit_scan_cache();
        self.instances.warm_some();
        self.storage.fit_disk_cache();
        if self.volume.failure().is_some() {
            return;
        }
        let (left, back) = turn.absences.update(self.volume.mute());
        for (nodes, what) in [(left, "node unreachable"), (back, "node is back")] {
            for node in nodes {
                self.storage
                    .events
                    .note(what, &self.volume.path_of(node), None, None);
            }
        }
        let lacks_etcd = !remote.etcd_answers();
        if std::mem::replace(&mut turn.lacks_etcd, lacks_etcd) != lacks_etcd {
            let what = if lacks_etcd {
                "etcd unreachable"
            } else {
                "etcd is back"
            };
            self.storage.events.note(what, &remote.url(), None, None);
        }
        // A change of the manifest would hold its lock until etcd times out, and statements need that lock.
        if !lacks_etcd {
            self.storage.note_failure(self.storage.grow_ahead());
            self.storage.note_failure(self.change_nodes(remote, turn));
            let absent = || {
                (
                    remote.wiped(),
                    turn.absences.at_least(self.storage.options.replace_after),
                )
            };
            self.storage
                .note_failure(self.repair.rebalance_around(&absent));
            self.repack_some(&mut turn.next_repack);
            self.timeline.check_clock();
            if turn.gc_advanced.elapsed() >= self.gc_every() && !self.volume.lacks_quorum() {
                turn.gc_advanced = Instant::now();
                self.storage
                    .note_failure(self.advance_gc_horizon(&mut turn.short));
            }
        }
        remote.adopt(&self.storage.meta.lock().manifest);
        if turn.has_more_to_sweep || turn.upkept.elapsed() >= UPKEEP_EVERY {
            turn.upkept = Instant::now();
            turn.has_more_to_sweep = !self.volume.lacks_quorum() && self.engine_upkeep();
        }
    }

    fn change_nodes(&self, remote: &Remote, turn: &Turn) -> Result<(), Error> {
        let (manifest, options) = (self.storage.manifest(), &self.storage.options);
        let volume = (&*self.volume, &manifest);
        if remote.needs_recovery(volume, &turn.absences, options) {
            self.storage
                .background
                .recover_soon
                .store(true, Ordering::Relaxed);
            return Ok(());
        }
        let Some(NodeChange { node, what, detail }) =
            remote.next_change(volume, &turn.absences, options)?
        else {
            return Ok(());
        };
        let next = self
            .storage
            .edit(|it| Ok(it.renewed(std::slice::from_ref(&node))))?;
        *self.volume.members.write() = next.nodes.clone().into();
        remote.adopt(&next);
        self.storage.note_event(what, &node.path, detail);
        Ok(())
    }
}
