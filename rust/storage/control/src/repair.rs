//! Decides when lost nodes are rebuilt, and sets the order, bandwidth and back-off of repairs.
//!
//! At startup there are no writes, so lost nodes are replaced in one step under the recovery's fence. In a running
//! cluster they are rebuilt in place without blocking writes [14]. [`crate::placement`] decides which copies move to
//! other nodes instead.

use std::time::Duration;

use aurora_page::inject_bug;
use aurora_proto::{Manifest, Membership, NodeId, NodeInfo, NodeSet, Replacement};

/// The result of probing a node's directory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProbeResult {
    /// The directory has the identity and incarnation that the manifest lists.
    Intact,
    /// The directory is missing, or does not hold this node's data.
    Lost {
        /// The current device number of the nearest existing parent directory.
        device: u64,
    },
    /// The location is unavailable, so the node's state is unknown.
    Unknown,
}

/// The risks that the operator accepts when opening a cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Policy {
    /// Rebuild even if only a read quorum survives, after the loss of a zone and one more node. Until the rebuild ends,
    /// another failure loses data, so an operator may prefer to stay read-only and wait for the disks.
    pub rebuild_from_read_quorum: bool,
    /// Open with fewer copies than a read quorum, though acknowledged commits may be missing.
    pub accept_loss: bool,
}

/// How a cluster can be opened.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OpenDecision {
    /// Open for writing. Lost nodes are recreated empty and hydrated from the others.
    RecreateAndHydrate {
        /// The nodes to rebuild.
        replace: Vec<Replacement>,
        /// Nodes that are not rebuilt, because their device is missing and may return with its data.
        absent: NodeSet,
    },
    /// All durable data is available, but there is no write quorum.
    ReadOnly {
        /// The missing nodes. The return of one of them may be enough.
        missing: NodeSet,
    },
    /// So few copies survive that acknowledged commits may be on none of them.
    Refuse {
        /// The missing nodes.
        missing: NodeSet,
    },
}

/// Decides how a cluster can be opened, given the probes of its nodes. A node that is not in `seen` counts as unknown.
pub fn opening(
    manifest: &Manifest,
    seen: &[(NodeId, ProbeResult)],
    policy: Policy,
) -> OpenDecision {
    let found = |id| {
        seen.iter()
            .find(|(node, _)| *node == id)
            .map_or(ProbeResult::Unknown, |(_, seen)| *seen)
    };
    let surviving: NodeSet = manifest
        .nodes
        .iter()
        .map(|n| n.id)
        .filter(|id| found(*id) == ProbeResult::Intact)
        .collect();
    let missing = manifest.nodes_in_groups().difference(surviving);
    let all_groups = |holds: &dyn Fn(&Membership) -> bool| manifest.pgs.iter().all(holds);
    // Log-only copies count towards the read quorum, but each group also needs a copy with pages.
    let full = surviving.difference(manifest.tails());
    let has_pages = |pg: &Membership| !pg.nodes().intersection(full).is_empty();
    if !all_groups(&|pg| {
        has_pages(pg) && (policy.accept_loss || pg.read_quorum().satisfied(surviving))
    }) {
        return OpenDecision::Refuse { missing };
    }
    let replace: Vec<Replacement> = manifest
        .nodes
        .iter()
        .filter_map(|info| match found(info.id) {
            ProbeResult::Lost { device } if device == info.device => Some(rebuilt_in_place(info)),
            _ => None,
        })
        .collect();
    let rebuilt = replace
        .iter()
        .fold(surviving, |set, replacement| set.with(replacement.lost));
    let enough = if policy.rebuild_from_read_quorum {
        rebuilt
    } else {
        surviving
    };
    if !all_groups(&|pg| pg.write_quorum().satisfied(enough)) {
        return OpenDecision::ReadOnly { missing };
    }
    OpenDecision::RecreateAndHydrate {
        replace,
        absent: manifest.nodes_in_groups().difference(rebuilt),
    }
}

/// Replaces a node by an empty one with the same id. The higher incarnation distinguishes it from the lost one.
fn rebuilt_in_place(info: &NodeInfo) -> Replacement {
    Replacement {
        lost: info.id,
        with: NodeInfo {
            incarnation: info.incarnation + 1,
            ..info.clone()
        },
    }
}

/// The lost nodes that a running cluster can rebuild in place: those whose device is still present. Empty unless every
/// group has a write quorum of surviving nodes and no replacement in progress.
///
/// Rebuild only after [`Writer::forget`] succeeds. The survivors then have every durable record, and the lost nodes'
/// acknowledgements no longer count.
///
/// [`Writer::forget`]: aurora_proto::Writer::forget
pub fn rebuildable_nodes(manifest: &Manifest, lost: &[(NodeId, ProbeResult)]) -> Vec<Replacement> {
    inject_bug!(LossUnnoticed => return Vec::new());
    let gone: NodeSet = lost.iter().map(|(id, _)| *id).collect();
    let surviving = manifest.nodes_in_groups().difference(gone);
    let write = |pg: &Membership| pg.settled() && pg.write_quorum().satisfied(surviving);
    if !manifest.pgs.iter().all(write) {
        return Vec::new();
    }
    let is_on_its_device = |info: &&NodeInfo| {
        lost.contains(&(
            info.id,
            ProbeResult::Lost {
                device: info.device,
            },
        ))
    };
    manifest
        .nodes
        .iter()
        .filter(is_on_its_device)
        .map(rebuilt_in_place)
        .collect()
}

/// Sorts repairs by urgency: groups with the fewest healthy copies come first. The sort is stable.
pub fn sort_by_urgency<T>(repairs: &mut [T], healthy_copies: impl Fn(&T) -> usize) {
    repairs.sort_by_cached_key(healthy_copies);
}

/// The maximum number of copies that receive a repair chunk concurrently.
pub const CONCURRENT_REPAIRS_MAX: usize = 4;

/// A rate limiter for repair traffic. Chunks are indivisible, so a round may exceed its grant, and later rounds repay
/// the debt. Unused bytes do not carry over.
#[derive(Clone, Copy, Debug, Default)]
pub struct Budget {
    granted: u64,
    debt: u64,
}

impl Budget {
    /// Starts a round and returns how many bytes it may transfer. `earned` is the allowance for the time since the last
    /// round.
    pub fn grant(&mut self, earned: u64) -> u64 {
        self.granted = earned.saturating_sub(self.debt);
        self.debt = self.debt.saturating_sub(earned);
        self.granted
    }

    /// Records the bytes that the round transferred.
    pub fn spend(&mut self, moved: u64) {
        inject_bug!(DebtForgotten => return);
        self.debt += moved.saturating_sub(std::mem::take(&mut self.granted));
    }
}

/// The wait after a repair's first failure. It doubles with each failure, up to `BACK_OFF_MAX`.
const BACK_OFF: Duration = Duration::from_millis(200);
/// The longest wait before a failed repair is retried.
const BACK_OFF_MAX: Duration = Duration::from_secs(30);

/// Exponential back-off for one repair. Times are measured from any fixed starting point.
#[derive(Clone, Copy, Debug, Default)]
pub struct BackOff {
    failures: u32,
    until: Duration,
}

impl BackOff {
    /// Whether the back-off has elapsed, so that the repair may continue.
    pub fn is_ready(&self, now: Duration) -> bool {
        self.until <= now
    }

    /// Records a failure, and starts the wait.
    pub fn on_failure(&mut self, now: Duration) {
        let wait = BACK_OFF.saturating_mul(1 << self.failures.min(16));
        self.failures += 1;
        self.until = now + wait.min(BACK_OFF_MAX);
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::testing::manifest_of;

    fn manifest() -> Manifest {
        let node = |id: u16| NodeInfo {
            id: NodeId(id),
            az: format!("az{}", id / 2 + 1),
            path: format!("az{}/node{}", id / 2 + 1, id + 1),
            device: 1 + u64::from(id / 2),
            incarnation: 3,
        };
        manifest_of((0..6).map(node).collect())
    }

    fn nodes(ids: &[u16]) -> NodeSet {
        ids.iter().map(|&id| NodeId(id)).collect()
    }

    /// Probe results in which the nodes `ids` are lost but their devices are present.
    fn lost(ids: &[u16]) -> Vec<(NodeId, ProbeResult)> {
        let seen = |id| {
            if ids.contains(&id) {
                ProbeResult::Lost {
                    device: 1 + u64::from(id / 2),
                }
            } else {
                ProbeResult::Intact
            }
        };
        (0..6).map(|id| (NodeId(id), seen(id))).collect()
    }

    fn recreated(opening: &OpenDecision) -> Vec<(u16, u64)> {
        let OpenDecision::RecreateAndHydrate { replace, .. } = opening else {
            panic!("{opening:?}")
        };
        replace
            .iter()
            .map(|r| (r.lost.0, r.with.incarnation))
            .collect()
    }

    #[test]
    fn the_surviving_nodes_decide_how_a_cluster_opens() {
        let m = manifest();
        let decide = |ids: &[u16]| opening(&m, &lost(ids), Policy::default());
        assert_eq!(recreated(&decide(&[])), []);
        assert_eq!(recreated(&decide(&[4])), [(4, 4)]);
        assert_eq!(recreated(&decide(&[0, 1])), [(0, 4), (1, 4)]);
        assert_eq!(
            decide(&[0, 1, 2]),
            OpenDecision::ReadOnly {
                missing: nodes(&[0, 1, 2])
            }
        );
        assert_eq!(
            decide(&[0, 1, 2, 3]),
            OpenDecision::Refuse {
                missing: nodes(&[0, 1, 2, 3])
            }
        );
        let rebuild = Policy {
            rebuild_from_read_quorum: true,
            accept_loss: false,
        };
        assert_eq!(
            recreated(&opening(&m, &lost(&[0, 1, 2]), rebuild)),
            [(0, 4), (1, 4), (2, 4)]
        );
        assert!(matches!(
            opening(&m, &lost(&[0, 1, 2, 3]), rebuild),
            OpenDecision::Refuse { .. }
        ));
    }

    /// A disk that is not mounted is waited for: nothing is created in its place.
    #[test]
    fn a_node_on_a_missing_device_is_not_rebuilt() {
        let m = manifest();
        let mut seen = lost(&[]);
        seen[4].1 = ProbeResult::Lost { device: 99 };
        seen[5].1 = ProbeResult::Unknown;
        let open = opening(&m, &seen, Policy::default());
        assert_eq!(
            open,
            OpenDecision::RecreateAndHydrate {
                replace: vec![],
                absent: nodes(&[4, 5])
            }
        );
        seen[3].1 = ProbeResult::Unknown;
        let rebuild = Policy {
            rebuild_from_read_quorum: true,
            accept_loss: false,
        };
        assert_eq!(
            opening(&m, &seen, rebuild),
            OpenDecision::ReadOnly {
                missing: nodes(&[3, 4, 5])
            }
        );
        assert!(matches!(
            opening(&m, &seen[..2], rebuild),
            OpenDecision::Refuse { .. }
        ));
    }

    #[test]
    fn a_node_lost_while_running_is_rebuilt_in_place() {
        let m = manifest();
        let renewed = |m: &Manifest, seen: &[(NodeId, ProbeResult)]| -> Vec<(u16, u64)> {
            let rebuildable_nodes = rebuildable_nodes(m, seen);
            rebuildable_nodes
                .iter()
                .map(|r| (r.lost.0, r.with.incarnation))
                .collect()
        };
        let at = |id: u16, device| (NodeId(id), ProbeResult::Lost { device });
        assert_eq!(renewed(&m, &[]), []);
        assert_eq!(renewed(&m, &[at(4, 3)]), [(4, 4)]);
        assert_eq!(renewed(&m, &[at(4, 3), at(5, 3)]), [(4, 4), (5, 4)]);
        assert_eq!(renewed(&m, &[at(4, 9), at(5, 3)]), [(5, 4)]);
        assert_eq!(renewed(&m, &[(NodeId(4), ProbeResult::Unknown)]), []);
        let three = [at(0, 1), at(4, 3), at(5, 3)];
        assert_eq!(renewed(&m, &three), [], "the others are no write quorum");
        let mut moving = m.clone();
        moving.pgs[0] = m.pgs[0].begin_replace(NodeId(5), NodeId(6)).unwrap();
        assert_eq!(renewed(&moving, &[at(4, 3)]), [], "one thing at a time");
    }

    /// If the round that repays the last of a debt also got its full grant, repairs could use twice their budget.
    #[test]
    fn bytes_that_pay_a_debt_are_not_granted_again() {
        let (mut budget, mut moved) = (Budget::default(), 0);
        for _ in 0..190 {
            let chunks = budget.grant(100).div_ceil(190);
            budget.spend(chunks * 190);
            moved += chunks * 190;
        }
        assert_eq!((moved, budget.debt), (190 * 100, 0));
    }

    #[test]
    fn a_failed_repair_waits_twice_as_long_each_time() {
        let (mut back_off, now) = (BackOff::default(), Duration::from_secs(7));
        assert!(back_off.is_ready(Duration::ZERO));
        for times in [1, 2, 4, 8] {
            back_off.on_failure(now);
            let due = now + BACK_OFF * times;
            assert!(!back_off.is_ready(due - Duration::from_nanos(1)) && back_off.is_ready(due));
        }
        for _ in 0..40 {
            back_off.on_failure(now);
        }
        assert!(!back_off.is_ready(now + BACK_OFF_MAX / 2));
        assert!(back_off.is_ready(now + BACK_OFF_MAX));
    }

    #[test]
    fn the_fewest_healthy_copies_come_first_and_equals_stay_in_order() {
        let mut repairs = [("a", 5), ("b", 3), ("c", 5), ("d", 4), ("e", 3)];
        sort_by_urgency(&mut repairs, |(_, copies)| *copies);
        assert_eq!(repairs.map(|(name, _)| name), ["b", "e", "d", "a", "c"]);
    }
}
