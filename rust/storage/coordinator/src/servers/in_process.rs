//! Nodes in the writer's process, as a [`Fleet`]. Each node's directory counts as a server of its own.
//!
//! No report has to travel, because the writer looks at the directories. The nodes read the manifest from it too.

use std::time::Duration;

use aurora_node::wire::{Identity, Report};
use aurora_page::Lsn;
use aurora_proto::{Manifest, NodeInfo};

use crate::servers::{Fleet, Server};

/// What is in the directory of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Occupant {
    /// The node, in this incarnation.
    Node(u64),
    /// Nothing that is of use. The disk is there, so the node may be rebuilt.
    Nothing,
    /// It is not known, for example because the disk is not mounted. The node may return with its data.
    Unknown,
}

impl Fleet {
    /// The directories of a manifest's nodes.
    pub fn in_process(manifest: &Manifest, look: impl Fn(&NodeInfo) -> Occupant) -> Fleet {
        let server = |info: &NodeInfo| {
            let report = |identity| Report {
                zone: info.az.clone(),
                identity,
                manifest_version: u64::MAX,
                reviewed: Lsn::MAX,
                ..Report::default()
            };
            let report = match look(info) {
                Occupant::Node(incarnation) => Some(report(Some(Identity {
                    cluster: manifest.cluster,
                    node: info.id,
                    incarnation,
                }))),
                Occupant::Nothing => Some(report(None)),
                Occupant::Unknown => None,
            };
            let server = Server {
                is_down: report.is_none(),
                report,
                age: Duration::ZERO,
            };
            (info.path.clone(), server)
        };
        Fleet {
            servers: manifest.nodes.iter().map(server).collect(),
            silent_after: Duration::MAX,
            is_in_process: true,
        }
    }
}

#[cfg(test)]
mod tests {
    use aurora_proto::{NodeId, NodeSet, Writer, WriterStart};

    use super::*;
    use crate::Roster;
    use crate::servers::{
        NodeChange, Outbox, Refusal, Remedy, Replacer, Step, Successor, VolumeRecovery,
    };
    use crate::testing::first as manifest;

    fn fleet(manifest: &Manifest, lost: &[u16], unknown: &[u16]) -> Fleet {
        Fleet::in_process(manifest, |info| match info.id.0 {
            id if lost.contains(&id) => Occupant::Nothing,
            id if unknown.contains(&id) => Occupant::Unknown,
            _ => Occupant::Node(info.incarnation),
        })
    }

    /// Runs a recovery up to its fences, and returns the nodes that it has rebuilt. Those that `fail` cannot be created.
    fn rebuilt(lost: &[u16], unknown: &[u16], fail: &[u16]) -> Result<Vec<u16>, Refusal> {
        let (first, mut stored) = (manifest(), manifest());
        let mut recovery = VolumeRecovery::new(Duration::ZERO, false);
        let mut servers = fleet(&first, lost, unknown);
        loop {
            let mut out = Outbox::default();
            match recovery.tick((Duration::ZERO, 0), &stored, &servers, &mut out)? {
                Step::Claim { manifest, .. } => stored = *manifest,
                Step::Route(next) => {
                    let new = next.nodes.iter().filter(|it| !first.nodes.contains(it));
                    return Ok(new.map(|it| it.id.0).collect());
                }
                _ if out.requests.is_empty() => {}
                _ => {
                    servers = Fleet::in_process(&first, |info| match info.id.0 {
                        id if unknown.contains(&id) || fail.contains(&id) => Occupant::Unknown,
                        id => Occupant::Node(info.incarnation + u64::from(lost.contains(&id))),
                    });
                }
            }
        }
    }

    #[test]
    fn the_surviving_nodes_decide_how_a_cluster_opens() {
        for lost in [&[][..], &[4], &[0, 1], &[0, 1, 2]] {
            assert_eq!(rebuilt(lost, &[], &[]).unwrap(), lost);
        }
        let refusal = rebuilt(&[0, 1, 2, 3], &[], &[]).unwrap_err();
        let left = NodeSet::from_iter([NodeId(4), NodeId(5)]);
        assert!(matches!(refusal, Refusal::NoQuorum(nodes, Remedy::Salvage) if nodes == left));
    }

    #[test]
    fn a_node_on_a_missing_disk_is_not_rebuilt() {
        assert_eq!(rebuilt(&[3], &[4, 5], &[]).unwrap(), [3]);
        let refusal = rebuilt(&[], &[3, 4, 5], &[]).unwrap_err();
        assert!(matches!(refusal, Refusal::NoQuorum(_, Remedy::Spares)));
    }

    #[test]
    fn a_node_that_cannot_be_created_is_left_out_if_the_others_suffice() {
        assert_eq!(rebuilt(&[0, 1, 2], &[], &[0, 2]).unwrap(), [1]);
        let refusal = rebuilt(&[0, 1, 2], &[], &[0, 1, 2]).unwrap_err();
        assert!(matches!(refusal, Refusal::NotCreated(_)));
    }

    #[test]
    fn a_node_lost_while_running_is_rebuilt_in_place() {
        let replaced = |manifest: &Manifest, lost: &[u16], unknown: &[u16]| {
            let writer = Writer::new(WriterStart::of_new(manifest, 1 << 20));
            let fleet = &fleet(manifest, lost, unknown);
            let absent = NodeSet::from_iter(lost.iter().chain(unknown).map(|id| NodeId(*id)));
            let replacer = Replacer {
                fleet,
                manifest,
                roster: &Roster::new(manifest.clone()),
                absent,
                past_rebuild_after: absent,
                past_replace_after: absent,
            };
            let in_place = |Successor { node, .. }: &Successor| {
                let before = manifest.node(node.id).unwrap();
                assert_eq!(node.path, before.path);
                assert_eq!(node.incarnation, before.incarnation + 1);
                node.id.0
            };
            match &replacer.changes(|| &writer, 0)[..] {
                [] => Vec::new(),
                [NodeChange::Replaced(together)] => together.iter().map(in_place).collect(),
                other => panic!("{other:?}"),
            }
        };
        let mut manifest = manifest();
        assert_eq!(replaced(&manifest, &[], &[]), []);
        assert_eq!(replaced(&manifest, &[4, 5], &[]), [4, 5]);
        assert_eq!(replaced(&manifest, &[5], &[4]), [5]);
        let three = replaced(&manifest, &[0, 4, 5], &[]);
        assert_eq!(three, [], "the others are no write quorum");
        manifest.pgs[0] = manifest.pgs[0].begin_replace(NodeId(5), NodeId(6)).unwrap();
        assert_eq!(replaced(&manifest, &[4], &[]), [], "one thing at a time");
    }
}
