//! Whether a node holds commits that a recovery has missed.
//!
//! A node that was absent from a recovery often has records above its VDL. Mostly they never reached a write quorum,
//! and are discarded without a word. These are the cases in which they may have been acknowledged.

use std::fmt;
use std::path::{Path, PathBuf};

use aurora_page::{Lsn, inject_bug};
use aurora_proto::{Copy, Manifest};
use aurora_redo::PgId;
use aurora_store::{Disk, NodeStore};

use crate::node::Node;

/// The name of each folder with such records begins with this.
pub const DISCARDED_PREFIX: &str = "discarded-";
/// Such a folder while it is being written.
pub const DISCARDING: &str = "discarding";

/// Records of a node that the volume lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SuspectedLoss {
    /// The VDL of the recovery that missed them.
    pub cut: Lsn,
    /// The first LSN of the interval that the recovery has ended.
    pub first: Lsn,
    /// The newest LSN that the node knows of.
    pub newest: Lsn,
    /// Whether some were certainly durable. Otherwise they may have been in flight.
    pub is_certain: bool,
    /// Whether the new timeline does not exclude them all. The node would then serve other pages than its peers, so it
    /// must be rebuilt.
    pub conflicts: bool,
}

impl SuspectedLoss {
    /// The folder in a node's directory that keeps the records.
    pub fn folder(&self, dir: &Path) -> PathBuf {
        let (cut, first) = (self.cut.0, self.first.0);
        // A recovery that finds no commit of its interval cuts where the recovery before it did.
        dir.join(match cut < first {
            true => format!("{DISCARDED_PREFIX}{cut}-{first}"),
            false => format!("{DISCARDED_PREFIX}{cut}"),
        })
    }
}

impl fmt::Display for SuspectedLoss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (cut, newest) = (self.cut, self.newest);
        let were = if self.is_certain { "were" } else { "may be" };
        write!(
            f,
            "acknowledged commits {were} lost: the cluster recovered at LSN {cut} without this node, whose log reaches LSN {newest}"
        )
    }
}

/// The folders of discarded records in a node's directory.
pub fn discarded_in(disk: &dyn Disk, dir: &Path) -> Vec<PathBuf> {
    let names = disk.list(dir).unwrap_or_default().into_iter();
    let kept = names.filter(|name| name.starts_with(DISCARDED_PREFIX));
    kept.map(|name| dir.join(name)).collect()
}

impl Node {
    /// What the node would lose to the timeline of a manifest. Ask before a fence or an install brings that timeline.
    pub fn suspected_loss(&self, manifest: &Manifest) -> Option<SuspectedLoss> {
        let first = self.timeline().first_new_lsn();
        let cut = manifest.cuts().into_iter().find(|cut| cut.first == first)?;
        let is_unheard = cut.possibly_ahead.contains(self.id);
        inject_bug!(DiscardedUnnoticed => return None);
        // The VDL of one group's copy can hide that the last records of another group were on none that answered.
        let has_more = |&(pg, end): &(PgId, Lsn)| {
            let after = end.max(first.prev());
            let found = |store: &NodeStore| store.records(pg, after, cut.at, 1);
            let store = self.store.as_deref().filter(|_| after < cut.at);
            self.copies.contains_key(&pg)
                && store.is_some_and(|it| found(it).is_ok_and(|records| !records.is_empty()))
        };
        let has_skipped = is_unheard && cut.ends.iter().any(has_more);
        let highest = self.copies.values().map(Copy::highest_on_disk).max();
        let highest = self.timeline().floor(highest.unwrap_or_default());
        // After a backtrack, a fence brings the new timeline before it is installed. A hint from the abandoned one proves
        // nothing.
        let hints = self.copies.values().map(|copy| copy.state().vdl_hint);
        let durable = self.timeline().floor(hints.max().unwrap_or_default());
        let is_certain = has_skipped || durable > cut.at;
        // The next interval begins one window above the cut, or above the start of an interval without commits.
        let is_reused = highest.0 > cut.at.max(first.prev()).0.saturating_add(manifest.window);
        (is_certain || is_unheard && highest > cut.at).then(|| SuspectedLoss {
            cut: cut.at,
            first,
            newest: highest.max(durable),
            is_certain,
            conflicts: has_skipped || is_reused,
        })
    }
}

#[cfg(test)]
mod tests {
    use aurora_page::PageId;
    use aurora_proto::{Cut, NodeId, NodeSet};
    use aurora_store::MemDisk;

    use super::*;
    use crate::message::ToNode;
    use crate::testing::{commit_to, handle, host, manifest, sync};

    /// The writer dies after it has stored a backtrack, and a node is absent from the next recovery. Every other node
    /// reported that acknowledged commits were lost.
    #[test]
    fn commits_that_a_backtrack_has_abandoned_are_no_loss() {
        let (id, at) = (NodeId(0), Lsn(2));
        let mut host = host(id, &MemDisk::new());
        (1..=5).for_each(|lsn| commit_to(&mut host, id, lsn, PageId(lsn)));
        let recovering = manifest().backtracked(at, Lsn(5), 0).unwrap().recovering();
        let loss_after = |host: &crate::Host, mut opened: Manifest| {
            opened.record_cut(Cut {
                first: opened.history.first_new_lsn(),
                at,
                possibly_ahead: NodeSet::EMPTY,
                ends: Vec::new(),
            });
            host.nodes[&id].suspected_loss(&opened)
        };
        assert!(
            loss_after(&host, manifest()).is_some_and(|it| it.is_certain),
            "without a backtrack"
        );
        let fence = ToNode::Fence {
            pg: PgId(0),
            epoch: recovering.epoch,
            history: recovering.history.clone().into(),
            incarnation: 2,
            recalled: Lsn::NONE,
        };
        handle(&mut host, id, fence);
        sync(&mut host);
        assert_eq!(host.nodes[&id].timeline(), &recovering.history);
        assert_eq!(loss_after(&host, recovering), None);
    }
}
