//! The links from a node to the other nodes of its volume.

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_proto::{Manifest, NodeId};

use crate::message::{Caller, ToNode};
use crate::storage_server::environment::{Environment, PeerLink};
use crate::wire::{Identity, Request};

/// The newest manifest that a writer has sent, and a link to each other node in it.
#[derive(Default)]
pub(super) struct Peers {
    pub(super) manifest: Option<Arc<Manifest>>,
    /// By address.
    links: BTreeMap<String, Arc<dyn PeerLink>>,
}

impl Peers {
    /// Adopts a manifest, unless it has a newer one.
    pub(super) fn configure(
        &mut self,
        manifest: Arc<Manifest>,
        own: NodeId,
        env: &dyn Environment,
    ) {
        if manifest.version <= self.version() {
            return;
        }
        let mut known = std::mem::take(&mut self.links);
        for info in manifest.nodes.iter().filter(|info| info.id != own) {
            let link = known.remove(&info.path);
            let link = link.unwrap_or_else(|| env.link(&info.path));
            self.links.insert(info.path.clone(), link);
        }
        self.manifest = Some(manifest);
    }

    pub(super) fn version(&self) -> u64 {
        self.manifest.as_ref().map_or(0, |it| it.version)
    }

    /// The way to a peer.
    pub(super) fn route(&self, node: NodeId) -> Option<Route> {
        let manifest = self.manifest.as_ref()?;
        Some(Route {
            to: Identity::of(manifest, node)?,
            link: self.links.get(&manifest.node(node)?.path)?.clone(),
        })
    }
}

/// A peer and the link to it.
pub(super) struct Route {
    to: Identity,
    pub(super) link: Arc<dyn PeerLink>,
}

impl Route {
    pub(super) fn send(&self, from: Caller, message: ToNode) {
        let to = self.to;
        self.link.send(Request::Message { to, from, message });
    }
}
