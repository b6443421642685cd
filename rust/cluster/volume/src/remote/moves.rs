//! Adds nodes, and prepares them for the copies that move to them. `repair::rebalance` makes the moves.

use aurora_control::nodes::with_node;
use aurora_os::error::{Error, Result};
use aurora_os::util::clock::wall_us;
use aurora_page::Lsn;
use aurora_proto::{Manifest, NodeId, NodeSet};
use aurora_redo::PgId;

use crate::remote::{Phase, Remote};

impl Remote {
    /// Waits for the report of a server that may have just started. The caller holds no lock that statements need.
    pub fn find_server(&self, address: &str) -> Result<()> {
        self.list_servers()?;
        self.probe(|fleet| {
            let server = fleet.servers.get(address);
            server.is_none_or(|it| it.report(self.silent_after).is_some())
        });
        Ok(())
    }

    /// Creates an empty node on the spare server at `address`. Returns the next manifest, which lists the node. The
    /// caller must write it.
    pub fn add_node(
        &self,
        manifest: &Manifest,
        id: NodeId,
        (zone, address): (&str, &str),
    ) -> Result<Manifest> {
        let mut spares = self.fleet().spares_of(manifest);
        // Exclude spares at the address of an existing node, because they are reserved for rebuilding that node.
        let is_free = |address: &String| manifest.nodes.iter().all(|it| it.path != *address);
        spares.retain(|it| it.report.zone == zone && is_free(&it.address));
        let Some(spare) = spares.iter().find(|it| it.address == address) else {
            let known: Vec<&str> = spares.iter().map(|it| &*it.address).collect();
            let expected = match &known[..] {
                [] => format!(
                    "the HOST:PORT of a spare in {zone} (start one with `aurora-engine node`)"
                ),
                known => format!("the address of a spare in {zone} ({})", known.join(", ")),
            };
            return Err(Error::invalid("path", expected, address));
        };
        let next = with_node(manifest, spare.new_node(id, wall_us().unsigned_abs()));
        self.assign(&next, std::slice::from_ref(spare))?;
        Ok(next)
    }

    /// Prepares the writer to count acknowledgements from new copies. Returns false until their nodes have reported at
    /// least manifest `version` ([`aurora_coordinator::Roster::admit`]).
    pub fn admit(&self, copies: &[(PgId, NodeId)], version: u64) -> bool {
        let fleet = self.fleet();
        let Phase::Writing(roster) = &mut *self.phase.lock() else {
            return false;
        };
        let is_admitted = fleet.admit(roster, copies, version);
        self.route(roster);
        is_admitted
    }

    /// Whether a copy is known to be complete up to an LSN.
    pub fn has_upto(&self, pg: PgId, node: NodeId, lsn: Lsn) -> bool {
        self.with_roster(|roster| roster.scl(pg, node) >= lsn) == Some(true)
    }

    /// Returns the nodes whose servers respond but no longer have the node's data.
    pub fn wiped(&self) -> NodeSet {
        self.client.nodes_where(|route| {
            let report = route.endpoint.report(self.silent_after);
            report.is_some_and(|it| it.identity != Some(route.identity))
        })
    }
}
