//! Keeps records that may have been acknowledged, before the node takes a timeline that lacks them.

use std::sync::atomic::Ordering;

use aurora_proto::Manifest;

use crate::host::Host;
use crate::message::ToNode;
use crate::node::Node;
use crate::storage_server::StorageServer;
use crate::storage_server::served::Served;

/// Compares a node with a manifest. Returns whether it may follow that manifest, or be erased for it.
pub(super) fn review(storage: &StorageServer, served: &Served, manifest: &Manifest) -> bool {
    let first = manifest.history.first_new_lsn().0;
    if served.reviewed.load(Ordering::Acquire) >= first {
        return true;
    }
    let id = served.identity.node;
    // A node that was replaced stays on its timeline. Later manifests must not bring back a folder that the user has
    // removed.
    let kept = *served.kept.lock();
    let suspected = |host: &Host| {
        let node = host.nodes.get(&id)?;
        let is_new = kept != Some(node.timeline().first_new_lsn());
        node.suspected_loss(manifest).filter(|_| is_new)
    };
    let is_suspect = suspected(&served.server.host.lock()).is_some();
    if is_suspect {
        let _still = (
            served.server.background.lock(),
            served.marking.lock(),
            served.server.wal.lock(),
        );
        let mut host = served.server.host.lock();
        if let Some((node, loss)) = host.nodes.get(&id).zip(suspected(&host)) {
            if let Err(fault) = storage.env.keep(node, manifest, &loss) {
                let fault = format!("{loss}; its records cannot be kept: {fault}");
                served.server.fail(&mut host, fault);
                return false;
            }
            *served.kept.lock() = Some(node.timeline().first_new_lsn());
            let folder = loss.folder(storage.directory.path());
            storage.env.warn(&format!(
                "{loss}; its records are kept in {}, which opens with salvage=True",
                folder.display()
            ));
            storage.list_discarded();
            if loss.conflicts {
                let erased = storage.directory.clear().err().map(|it| it.to_string());
                let conflict = "the node's records conflict with the cluster's, so it is rebuilt";
                served
                    .server
                    .fail(&mut host, erased.as_deref().unwrap_or(conflict));
                return false;
            }
        }
    }
    served.reviewed.fetch_max(first, Ordering::AcqRel);
    true
}

/// Whether a message brings a timeline whose manifest has not been reviewed. The sender repeats it after that manifest.
pub(super) fn is_premature(served: &Served, message: &ToNode) -> bool {
    let (ToNode::Fence { history, .. } | ToNode::Install { history, .. }) = message else {
        return false;
    };
    let first = history.first_new_lsn();
    let is_older = |node: &Node| node.timeline().first_new_lsn() < first;
    served.reviewed.load(Ordering::Acquire) < first.0
        && served.server.host.lock().nodes.values().any(is_older)
}
