//! Replaces a corrupt part of a layer with the pages of a peer.
//!
//! ```text
//!   Host::next_patch ──> WantPages ──> Patch ──> Host::next_patch ... ──> NodeStore::repair
//! ```
//! The driver chooses the peer of each request. That peer must have had as much of abandoned timelines, or the manifest
//! must say first that this node has lost them (`Manifest::is_as_complete_as`).

use std::sync::Arc;

use aurora_page::{PageId, mark};
use aurora_proto::NodeId;
use aurora_store::{Damage, NodeStore};

use crate::host::{At, Host, HostConfig, Task};
use crate::message::{Out, PageRequest, Pages, ToNode};
use crate::node::{Node, Patching};

/// What the repair of a corrupt part needs next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NextPatch {
    /// These pages. It is the same request until it is answered.
    Ask(PageRequest),
    /// Nothing: all pages are here, so the part may be dropped.
    Done,
    /// The node has stopped, and nothing is known.
    Stopped,
}

impl Host {
    /// What the repair of a part needs next.
    pub(crate) fn next_patch(&mut self, id: NodeId, damage: &Damage) -> NextPatch {
        let Some(node) = self.nodes.get_mut(&id) else {
            return NextPatch::Stopped;
        };
        match node.store.clone() {
            Some(store) => next_request((node, &store), damage, &self.config)
                .map_or(NextPatch::Done, NextPatch::Ask),
            None => NextPatch::Stopped,
        }
    }

    pub(super) fn give_pages(&self, at: At, asker: NodeId, request: PageRequest) -> Option<Task> {
        let copy = self.copy_of(at.0, request.pg, request.epoch)?;
        if !copy.is_open() || copy.scl() < request.need || self.tails.contains(at.0) {
            return None;
        }
        self.reading_for((at, asker), copy, move |source| {
            let (first, last) = request.pages;
            let pages = Pages {
                exports: Arc::new(vec![source.export(first, last)?]),
                ..Pages::default()
            };
            Ok(Some(ToNode::Patch { request, pages }))
        })
    }

    pub(super) fn on_patch(
        &mut self,
        (id, from): At,
        request: PageRequest,
        pages: Pages,
        outs: &mut Vec<Out>,
    ) -> Option<Task> {
        let all = self.nodes.get_mut(&id)?.patching.values_mut();
        let mut waiting = all.filter(|it| it.request == Some(request)).peekable();
        waiting.peek()?;
        mark!("pages arrive for a corrupt layer", id);
        if pages.is_stored {
            let next_group = || request.pages.1.0.checked_add(1).map(PageId);
            let next = pages.next().or_else(next_group);
            waiting.for_each(|it| (it.next, it.request) = (next, None));
            return None;
        }
        if !self.has_blobs((id, from), None, (request.pg, &[], &pages.exports), outs) {
            return None;
        }
        self.importing(id, pages, move |pages| ToNode::Patch { request, pages })
    }
}

/// The request for the first pages of a part that have not arrived, if there are any.
fn next_request(
    (node, store): (&mut Node, &NodeStore),
    damage: &Damage,
    config: &HostConfig,
) -> Option<PageRequest> {
    let epoch = node.promised;
    let place = (damage.layer, damage.offset);
    let begun = node.patching.remove(&place);
    let mut patching = (begun.filter(|it| it.damage == *damage && it.epoch == epoch))
        .unwrap_or_else(|| Patching {
            damage: damage.clone(),
            epoch,
            next: Some(*damage.pages.start()),
            request: None,
        });
    let (next, last) = (patching.next?, *damage.pages.end());
    // The pages of groups that have no copy here are garbage.
    let (pg, copy) = node.copies.range(store.group_of(next)..).next()?;
    let (first_of_group, last_of_group) = config.pages_of(*pg);
    let pages = (next.max(first_of_group), last.min(last_of_group));
    if pages.0 > pages.1 {
        return None;
    }
    // The corrupt part may belong to a transfer that has not ended.
    let filling = node.filling.get(pg).filter(|it| it.epoch == epoch);
    let need = (filling.iter().map(|it| it.gap.upto)).fold(copy.highest_on_disk(), Ord::max);
    let need = node
        .held(*pg)
        .map_or(need, |it| need.max(it.digest.part.at));
    let layer = store
        .layers()
        .into_iter()
        .find(|it| it.layer == damage.layer);
    let need = layer.map_or(need, |it| need.min(*it.lsns.end()));
    // A peer would never catch up with a need that grows with every commit.
    let request = patching.request.filter(|it| it.pages == pages);
    let request = *patching.request.insert(request.unwrap_or(PageRequest {
        pg: *pg,
        epoch,
        need,
        pages,
    }));
    node.patching.insert(place, patching);
    Some(request)
}
