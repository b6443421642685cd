//! Rebuilds the manifest from the nodes' copies, after its store has lost it or gone back to an older one.
//!
//! ```text
//!   ask       the nodes testify, and `plan_manifest` decides whether to go on; nothing has changed so far
//!   fence     they promise that epoch on the timeline that each has, and testify again [12]
//!   CAS       `rebuild_manifest` gives the manifest, in the state `Recovering` [4]
//! ```
//! The next writer then recovers as after a crash. Each step may be repeated from the start [11].
//!
//! A writer hands each manifest to a write quorum before it acts on it, so the newest copy is normally the lost manifest.
//! But it waits only for a while, and safety does not rest on that. An acknowledged commit is on a write quorum, so some
//! witness has it, with its timeline and its group. A copy that knows neither is refused. The fence comes before the
//! decision, because a writer that still runs could otherwise commit under a manifest that no witness had yet.

use std::collections::BTreeMap;

use aurora_node::Testimony;
use aurora_node::wire::Identity;
use aurora_page::{inject_bug, mark};
use aurora_proto::{Manifest, NodeId, NodeSet};

use crate::clean_shutdown;

/// The epochs and versions that are left out, because a node that is away or an old process may have used them.
const EPOCH_GAP: u64 = 1_000;
const VERSION_GAP: u64 = 1_000_000;
/// So many nodes cannot be a write quorum, not even of a group or a membership that no copy names.
const ABSENT_MAX: usize = 2;

/// Why the manifest is not rebuilt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Doubt {
    /// The store has a manifest, and no node knows a newer one.
    NotLost,
    /// No node that answers has a copy.
    NoCopy,
    /// The nodes belong to several clusters.
    SeveralClusters,
    /// The nodes at these addresses may have the newest commits, or a newer copy.
    Absent(Vec<String>),
    /// The newest copy lacks a timeline or a group that a node has.
    Outdated {
        /// The epoch of the copy.
        epoch: u64,
        /// The node.
        node: NodeId,
    },
}

/// A manifest that can take the place of the lost one.
#[derive(Clone, Debug)]
pub struct Rebuilt {
    /// The manifest.
    pub manifest: Manifest,
    /// The epoch of the copy that it was made from.
    pub copy_epoch: u64,
    /// The addresses of its nodes that have not testified.
    pub absent: Vec<String>,
}

/// What the nodes must promise if the manifest can be rebuilt, and what it would be. Read `stored` after the nodes have
/// testified, or a writer that is well could seem to be ahead of it.
///
/// # Errors
/// Why nothing may be changed.
pub fn plan_manifest(stored: Option<&Manifest>, all: &[Testimony]) -> Result<Rebuilt, Doubt> {
    let witnesses = of_one_cluster(stored, all)?;
    let promised = witnesses.iter().map(|it| it.promised);
    let epoch = promised.chain(stored.map(|it| it.epoch)).max().unwrap_or(0);
    let rebuilt = rebuild(stored, &witnesses, epoch + EPOCH_GAP, |_| true)?;
    let is_current = |stored: &Manifest| {
        let knows =
            |it: &&Testimony| it.promised <= stored.epoch && it.seen_version <= stored.version;
        witnesses.iter().all(knows)
    };
    match stored.is_some_and(is_current) {
        true => Err(Doubt::NotLost),
        false => Ok(rebuilt),
    }
}

/// The manifest to store in place of `stored`, from what the nodes say once their promise of `epoch` is durable.
///
/// # Errors
/// Why it may not be stored.
pub fn rebuild_manifest(
    stored: Option<&Manifest>,
    all: &[Testimony],
    epoch: u64,
) -> Result<Rebuilt, Doubt> {
    let witnesses = of_one_cluster(stored, all)?;
    rebuild(stored, &witnesses, epoch, |it| it.promised == epoch)
}

/// Leaves out the few nodes that a dropped cluster of the same name may have left.
fn of_one_cluster<'t>(
    stored: Option<&Manifest>,
    all: &'t [Testimony],
) -> Result<Vec<&'t Testimony>, Doubt> {
    let mut clusters: BTreeMap<u128, Vec<&Testimony>> = BTreeMap::new();
    for one in all {
        clusters
            .entry(one.identity.cluster.0)
            .or_default()
            .push(one);
    }
    let largest = clusters.iter().max_by_key(|(_, nodes)| nodes.len());
    let own = (stored.map(|it| it.cluster.0)).or(largest.map(|(id, _)| *id));
    let own = own.and_then(|id| clusters.remove(&id)).unwrap_or_default();
    match clusters.values().any(|other| other.len() > ABSENT_MAX) {
        true => Err(Doubt::SeveralClusters),
        false => Ok(own),
    }
}

fn rebuild(
    stored: Option<&Manifest>,
    witnesses: &[&Testimony],
    epoch: u64,
    counts: impl Fn(&Testimony) -> bool,
) -> Result<Rebuilt, Doubt> {
    let copies = || witnesses.iter().filter_map(|it| it.manifest.as_ref());
    // Of equal versions the last is taken. The store's may be a write that failed, and was replaced later.
    let newest = (stored.into_iter().chain(copies())).max_by_key(|it| it.version);
    mark!("the nodes have different manifests" if copies().any(|it| Some(it.version) != newest.map(|it| it.version)));
    inject_bug!(FirstManifestTaken => let newest = copies().next());
    let copy = newest.ok_or(Doubt::NoCopy)?;

    // A node that was rebuilt since the copy may still be empty [20].
    let is_in_group = |it: &Testimony| Identity::of(copy, it.identity.node) == Some(it.identity);
    let membership = witnesses.iter().filter(|it| is_in_group(it) && counts(it));
    let present: NodeSet = membership.map(|it| it.identity.node).collect();
    let absent = copy.nodes.iter().filter(|info| !present.contains(info.id));
    let absent: Vec<String> = absent.map(|info| info.path.clone()).collect();
    let has_quorums = (copy.pgs.iter()).all(|pg| pg.write_quorum().satisfied(present));
    if !has_quorums || absent.len() > ABSENT_MAX {
        return Err(Doubt::Absent(absent));
    }

    let ahead = witnesses.iter().find(|it| is_ahead_of(it, copy));
    inject_bug!(ManifestCopyUnchecked => let ahead = None);
    if let Some(witness) = ahead {
        let (epoch, node) = (copy.epoch, witness.identity.node);
        return Err(Doubt::Outdated { epoch, node });
    }
    let seen = witnesses.iter().map(|it| it.seen_version);
    let mut manifest = copy.rebuilt(epoch, seen.fold(copy.version, u64::max) + VERSION_GAP);
    // A recovery would trust a stale record of a clean shutdown. Earlier releases did not clear it when the next writer
    // opened the volume.
    if clean_shutdown::closed_at(&manifest) < Some(manifest.history.first_new_lsn()) {
        clean_shutdown::forget(&mut manifest);
    }
    Ok(Rebuilt {
        manifest,
        copy_epoch: copy.epoch,
        absent,
    })
}

/// Whether a node may have commits that a recovery from this copy would drop. A higher promise alone says nothing: an
/// epoch has no commits before it has a timeline of its own.
fn is_ahead_of(witness: &Testimony, copy: &Manifest) -> bool {
    let branch = copy.history.first_new_lsn();
    let has_grown = (witness.last_group).is_some_and(|pg| copy.membership(pg).is_none());
    witness.branch > branch || witness.branch == branch && has_grown
}

#[cfg(test)]
mod tests {
    use aurora_page::Lsn;
    use aurora_proto::{ClusterId, NodeInfo};
    use aurora_redo::PgId;

    use super::*;
    use crate::testing::first;

    fn opened(recovering: &Manifest, vdl: u64) -> Manifest {
        let (pgs, nodes) = (recovering.pgs.clone(), recovering.nodes.clone());
        recovering.opened(Lsn(vdl), pgs, nodes).unwrap()
    }

    /// Of six nodes that have a manifest and follow it.
    fn following(manifest: &Manifest) -> Vec<Testimony> {
        let testimony = |info: &NodeInfo| Testimony {
            identity: Identity::of(manifest, info.id).unwrap(),
            manifest: Some(manifest.clone()),
            seen_version: manifest.version,
            promised: manifest.epoch,
            branch: manifest.history.first_new_lsn(),
            last_group: Some(PgId(0)),
        };
        manifest.nodes.iter().map(testimony).collect()
    }

    fn doubt(stored: Option<&Manifest>, all: &[Testimony]) -> Doubt {
        plan_manifest(stored, all).unwrap_err()
    }

    #[test]
    fn the_newest_copy_is_taken_though_only_one_node_has_it() {
        let (old, new) = (first(), first().with_snapshot("s", Lsn(5), 0).unwrap());
        let mut all = following(&old);
        all[3] = following(&new).remove(3);
        for stored in [None, Some(&old)] {
            let rebuilt = plan_manifest(stored, &all).unwrap().manifest;
            assert_eq!(rebuilt.snapshots, new.snapshots);
            assert!(rebuilt.epoch > new.epoch && rebuilt.version > new.version);
        }
        assert_eq!(doubt(Some(&new), &all), Doubt::NotLost);
    }

    #[test]
    fn a_copy_that_lacks_a_timeline_or_a_group_is_refused() {
        let (epoch, node) = (1, NodeId(4));
        let (mut branched, mut grown) = (following(&first()), following(&first()));
        branched[4].branch = opened(&first().recovering(), 7).history.first_new_lsn();
        grown[4].last_group = Some(PgId(1));
        for all in [branched, grown] {
            assert_eq!(doubt(None, &all), Doubt::Outdated { epoch, node });
        }
    }

    #[test]
    fn only_a_write_quorum_of_fenced_nodes_will_do() {
        let mut all = following(&first());
        assert_eq!(plan_manifest(None, &all[2..]).unwrap().absent, ["n0", "n1"]);
        assert!(matches!(doubt(None, &all[3..]), Doubt::Absent(_)));
        all[..4].iter_mut().for_each(|it| it.promised = 9);
        assert!(rebuild_manifest(None, &all, 9).is_ok());
        all[0].identity.incarnation += 1;
        let refused = rebuild_manifest(None, &all, 9).unwrap_err();
        assert_eq!(
            refused,
            Doubt::Absent(["n0", "n4", "n5"].map(Into::into).into())
        );
    }

    #[test]
    fn the_nodes_of_two_clusters_are_refused() {
        let cluster = ClusterId(2);
        let all = [
            following(&first()),
            following(&Manifest { cluster, ..first() }),
        ]
        .concat();
        assert_eq!(doubt(None, &all), Doubt::SeveralClusters);
        assert!(plan_manifest(None, &all[..8]).is_ok());
        assert_eq!(doubt(None, &[]), Doubt::NoCopy);
    }

    /// An opening that only an absent node has seen may have given that node a window of LSNs.
    #[test]
    fn no_lsn_of_an_unseen_opening_is_given_again() {
        let (mut all, mut unseen) = (following(&first()), opened(&first().recovering(), 7));
        for _ in 0..3 {
            all.iter_mut().for_each(|it| it.promised = unseen.epoch);
            let next = opened(&plan_manifest(None, &all).unwrap().manifest.recovering(), 7);
            assert!(next.history.first_new_lsn().0 >= unseen.history.first_new_lsn().0 + 100);
            assert_eq!(next.config, first().config);
            unseen = next;
        }
    }
}
