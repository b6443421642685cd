//! Creates on each of some spares the node that a manifest lists at its address.

use std::sync::Arc;
use std::time::Duration;

use aurora_node::wire::{Identity, Request};
use aurora_proto::Manifest;

use crate::servers::{Fleet, Outbox, Server, Spare, is_due};

/// How long a server may take to erase its directory and create a node.
const ASSIGN_LIMIT: Duration = Duration::from_secs(30);
/// A request is lost with its connection. A repeated one is harmless, because it names the node that it replaces.
const REPEAT_AFTER: Duration = Duration::from_secs(2);

/// A server that has not created its node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotCreated {
    /// Its address.
    pub address: String,
    /// The fault of its disk, if it has reported one.
    pub failure: Option<String>,
}

/// See the module.
#[derive(Debug)]
pub struct Assignment {
    manifest: Arc<Manifest>,
    /// The spares that have not reported their new identity.
    pending: Vec<(Spare, Identity)>,
    begun: Duration,
    sent: Option<Duration>,
}

impl Assignment {
    /// An assignment that begins now.
    pub fn new(manifest: &Manifest, spares: &[Spare], now: Duration) -> Assignment {
        let with_identity = |spare: &Spare| {
            let listed = manifest.nodes.iter().filter(|it| it.path == spare.address);
            let newest = listed.max_by_key(|info| info.incarnation)?;
            Some((spare.clone(), Identity::of(manifest, newest.id)?))
        };
        Assignment {
            manifest: Arc::new(manifest.clone()),
            pending: spares.iter().filter_map(with_identity).collect(),
            begun: now,
            sent: None,
        }
    }

    /// Asks the spares that are not done. Returns the outcome once there is one.
    pub fn tick(
        &mut self,
        now: Duration,
        fleet: &Fleet,
        out: &mut Outbox,
    ) -> Option<Result<(), NotCreated>> {
        let unknown = Server::default();
        let server = |spare: &Spare| fleet.servers.get(&spare.address).unwrap_or(&unknown);
        (self.pending).retain(|(spare, identity)| !server(spare).serves(*identity, Duration::MAX));
        let Some((first, _)) = self.pending.first() else {
            return Some(Ok(()));
        };
        let pending = self.pending.iter();
        let mut awaited = pending
            .filter(|(it, _)| !server(it).is_down && !server(it).has_failed())
            .peekable();
        if awaited.peek().is_none() || now - self.begun >= ASSIGN_LIMIT {
            return Some(Err(NotCreated {
                address: first.address.clone(),
                failure: (server(first).report.as_ref()).and_then(|it| it.failure.clone()),
            }));
        }
        if is_due(&mut self.sent, now, REPEAT_AFTER) {
            out.requests.extend(awaited.map(|(spare, identity)| {
                let request = Request::Assign {
                    replaces: spare.report.identity,
                    identity: *identity,
                    manifest: Arc::clone(&self.manifest),
                };
                (spare.address.clone(), request)
            }));
        }
        None
    }
}
