//! Lets an instance other than the writer read directly from the storage nodes. The writer only supplies a map of the
//! nodes.

use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_coordinator::{Next, Read};
use aurora_net::{Body, Dialer};
use aurora_node::wire::Identity;
use aurora_node::{ReadPoint, Reply, ToInstance, ToNode};
use aurora_os::util::deadline::Deadline;
use aurora_page::{Lsn, Page, PageId};
use aurora_proto::NodeSet;
use aurora_redo::{History, PgId};
use serde::{Deserialize, Serialize};

use crate::remote::client::{NodeClient, Route};
use crate::remote::endpoint::{Endpoint, Lane};
use crate::remote::{Phase, Remote};
use crate::volume::ClusterVolume;

/// How long a reader waits for new connections. Slower ones are still used once they are established.
const CONNECT_WAIT: Duration = Duration::from_millis(200);
/// How long a read waits for outstanding replies once there is no other copy to try.
const LAST_WAIT: Duration = Duration::from_millis(500);

/// The placement of a volume's copies on storage servers, valid for one epoch.
#[derive(Debug, Serialize, Deserialize)]
pub struct VolumeMap {
    /// The volume epoch.
    pub epoch: u64,
    /// The current timeline.
    pub history: History,
    /// The nodes that answer, with their addresses.
    nodes: Vec<(Identity, String)>,
    /// For each protection group: the nodes that store its pages, and the LSN of its last record.
    pub groups: Vec<(NodeSet, Lsn)>,
}

impl Remote {
    /// The current map of the volume, or `None` during a recovery.
    pub fn map(&self, volume: &ClusterVolume) -> Option<VolumeMap> {
        let Phase::Writing(roster) = &*self.phase.lock() else {
            return None;
        };
        let (routes, responsive) = (self.client.routes(), self.responsive());
        let answering = routes.iter().filter(|it| responsive.contains(it.id()));
        let writer = volume.writer.lock();
        let tails = roster.manifest.tails();
        let group = |pg| {
            (
                writer.recipients(PgId(pg)).difference(tails),
                writer.tail(PgId(pg)),
            )
        };
        (writer.epoch() == roster.manifest.epoch).then(|| VolumeMap {
            epoch: writer.epoch(),
            history: roster.manifest.history.clone(),
            nodes: answering
                .map(|it| (it.identity, it.endpoint.address.clone()))
                .collect(),
            groups: (0..writer.pgs() as u32).map(group).collect(),
        })
    }
}

impl NodeClient {
    /// Connects to the nodes of a map, and drops the links to all others.
    pub fn follow(&self, dialer: &Dialer, map: &VolumeMap, sends_commits: bool) {
        let (known, mut new) = (self.routes(), Vec::new());
        let route = |(identity, address): &(Identity, String)| {
            let same = known.iter().find(|it| it.endpoint.address == *address);
            let endpoint = same.map(|it| it.endpoint.clone()).unwrap_or_else(|| {
                let endpoint = Arc::new(Endpoint::of_member(
                    (dialer, address),
                    &self.calls,
                    sends_commits,
                ));
                new.push(endpoint.clone());
                endpoint
            });
            let identity = *identity;
            Route { identity, endpoint }
        };
        let routes = map.nodes.iter().map(route).collect();
        self.routes.write().nodes = routes;
        let begun = Instant::now();
        while new.iter().any(|it| it.is_connecting()) && begun.elapsed() < CONNECT_WAIT {
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    /// Drops all links.
    pub fn disconnect(&self) {
        self.routes.write().nodes = Arc::default();
    }

    /// Reads pages of one group, in order. Tries each copy only once, because the caller can fall back to the owner.
    ///
    /// The result ends before the first page that no copy returned.
    pub fn read_pages(&self, pages: &[PageId], point: ReadPoint, copies: NodeSet) -> Vec<Page> {
        let (read_id, call) = self.calls.begin_read();
        let copies = copies.intersection(self.nodes_where(|it| it.is_up(Lane::Read)));
        let (mut found, mut read) = (vec![None::<Page>; pages.len()], Read::default());
        let mut is_last = false;
        while !is_last && found.iter().any(Option::is_none) {
            let next = read.next(&mut self.router.lock(), copies, call.now_us());
            let timeout = match next {
                Next::Ask(node, hedge_us) => {
                    for (&page, _) in pages.iter().zip(&found).filter(|(_, it)| it.is_none()) {
                        let read = read_id;
                        if let Ok(body) = Body::new(&ToNode::Read { read, page, point }) {
                            self.ask(NodeSet::one(node), (Lane::Read, false), &body);
                        }
                    }
                    Duration::from_micros(hedge_us)
                }
                Next::Wait(_) | Next::Failed(_) => {
                    is_last = true;
                    Deadline::DirectRead.or(LAST_WAIT)
                }
            };
            while found.iter().any(Option::is_none)
                && read.is_awaiting()
                && let Ok(Reply { node, message, .. }) = call.answers.recv_timeout(timeout)
            {
                let router = &mut self.router.lock();
                match message {
                    ToInstance::Page { page: Ok(page), .. } => {
                        read.on_found(router, node, true, call.now_us());
                        if let Some(at) = pages.iter().position(|id| *id == page.id()) {
                            found[at] = Some(Arc::unwrap_or_clone(page));
                        }
                    }
                    ToInstance::Page { page: Err(why), .. }
                        if read.on_refusal(router, node, why) && !is_last =>
                    {
                        break;
                    }
                    _ => {}
                }
            }
        }
        found.into_iter().map_while(|page| page).collect()
    }
}
