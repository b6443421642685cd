//! The errors reported when a cluster has lost too much data to open, and the losses that `salvage=True` accepts.

use aurora_os::error::{Error, Result};
use aurora_page::Lsn;
use aurora_proto::{Manifest, Membership, NodeInfo, NodeSet, RecoveryError};
use aurora_store::NodeIdentity;
use aurora_volume::meta::{clean_shutdown, layout};
use aurora_volume::storage::site::Site;

use crate::startup::wals::{self, OpenWals};

/// The hint that error messages offer as a last resort.
const SALVAGE: &str = "or pass salvage=True to open what is left, which may lack many commits";

/// The losses that the user has accepted.
#[derive(Clone, Copy)]
pub(crate) struct AcceptedLosses {
    /// The remaining copies need not form a read quorum.
    pub(crate) too_few_copies: bool,
    /// The recovered log may end below the LSN at which the cluster was last closed.
    pub(crate) fewer_commits: bool,
}

impl AcceptedLosses {
    /// Fails if `vdl` is below the VDL of the last clean shutdown, unless the user accepts that. Returns whether it is
    /// below.
    pub(crate) fn check_closed(
        self,
        site: &mut Site,
        manifest: &Manifest,
        vdl: Lsn,
    ) -> Result<bool> {
        match clean_shutdown::check(manifest, vdl) {
            Err(loss) if self.fewer_commits => {
                note_salvage(site, &loss);
                Ok(true)
            }
            checked => checked.map(|()| false),
        }
    }
}

/// Records a `salvaged` event for the error that `salvage=True` has overridden.
pub(crate) fn note_salvage(site: &mut Site, loss: &Error) {
    let (home, text) = (site.dir.clone(), loss.to_string());
    let fault = text
        .rsplit_once("; ")
        .map_or(&*text, |(fault, _remedy)| fault);
    site.note("salvaged", &home, fault);
}

/// Whether these nodes are certain to have every acknowledged commit.
pub(crate) fn is_read_quorum(manifest: &Manifest, nodes: NodeSet) -> bool {
    let mut groups = manifest.pgs.iter();
    groups.all(|pg| pg.read_quorum().satisfied(nodes))
}

/// The error for `living` nodes that do not form a read quorum. It names the WALs if they are to blame.
pub(crate) fn no_read_quorum_error(
    site: &Site,
    manifest: &Manifest,
    logs: &[OpenWals],
    living: NodeSet,
) -> Error {
    let is_present = |info: &&NodeInfo| {
        let has_wal = wals::entries_of(logs, info.id).is_some();
        !has_wal && NodeIdentity::read(&*site.disk, &layout::node_dir(&site.dir, info)).is_ok()
    };
    let unlogged: NodeSet = manifest
        .nodes
        .iter()
        .filter(is_present)
        .map(|n| n.id)
        .collect();
    if !is_read_quorum(manifest, living.union(unlogged)) {
        return too_few(manifest, living.union(unlogged));
    }
    let detail = format!(
        "too much of the WAL is lost to be sure of the newest commits ({}); put its files back or restore a backup, {SALVAGE}",
        wals::losses(logs).join("; ")
    );
    let mut error = too_few(manifest, living);
    match &mut error {
        // With several devices, report a lost quorum rather than corruption, because nodes on other disks may still
        // come back.
        Error::QuorumLost { hint, .. } if logs.len() > 1 => *hint = detail,
        _ => error = Error::Corrupt { detail },
    }
    error
}

/// The error for nodes that lack a commit which one of them knows to be durable.
pub(crate) fn missing_commit(fault: &RecoveryError) -> Error {
    Error::corrupt(format!(
        "{fault}; bring back any missing nodes or restore a backup, {SALVAGE}"
    ))
}

pub(crate) fn refused(manifest: &Manifest, living: NodeSet, error: RecoveryError) -> Error {
    let tails = manifest.tails();
    let lacks_full =
        |pg: &Membership| !tails.is_empty() && !pg.nodes().difference(tails).is_subset(living);
    match error {
        RecoveryError::NotEnough { .. } => too_few(manifest, living),
        RecoveryError::Hole { pg, .. } if manifest.membership(pg).is_some_and(lacks_full) => {
            no_full_copy(
                manifest,
                living,
                &format!("{error}, but a missing full copy may have them"),
            )
        }
        other => Error::corrupt(other),
    }
}

/// Builds a `QuorumLost` error that lists the nodes missing from `living`.
pub(crate) fn too_few(manifest: &Manifest, living: NodeSet) -> Error {
    let missing = |info: &&NodeInfo| !living.contains(info.id);
    if !living.is_empty() && living.is_subset(manifest.tails()) {
        let why = "only log-only nodes (tails) are left, and they store no pages";
        return no_full_copy(manifest, living, why);
    }
    // Report the group with the fewest remaining copies.
    let left = |pg: &Membership| (pg.nodes().intersection(living).len(), pg.slots.len());
    let (have, of) = manifest.pgs.iter().map(left).min().unwrap_or_default();
    let last_resort = match have {
        0 => "or restore a backup",
        _ => SALVAGE,
    };
    Error::QuorumLost {
        have,
        of,
        need: of / 2 + 1,
        missing: manifest
            .nodes
            .iter()
            .filter(missing)
            .map(|info| info.path.clone())
            .collect(),
        hint: format!(
            "bring the directories back (mount their disks or restore them) and reopen the cluster, {last_resort}"
        ),
    }
}

/// The error for when no `living` node has all pages.
fn no_full_copy(manifest: &Manifest, living: NodeSet, why: &str) -> Error {
    let tails = manifest.tails();
    let full = manifest
        .nodes
        .iter()
        .filter(|info| !tails.contains(info.id));
    let missing = full.clone().filter(|info| !living.contains(info.id));
    Error::QuorumLost {
        have: 0,
        of: full.count(),
        need: 1,
        missing: missing.map(|info| info.path.clone()).collect(),
        hint: format!("{why}; bring a missing node back and reopen the cluster"),
    }
}
