//! Places protection groups on nodes: two copies in each of three zones, balanced across the nodes of each zone.
//!
//! ```text
//!   zone az1    n0 n1 n2 n3     pg0 on n0 n2     pg1 on n1 n3     pg2 on n0 n3     ...
//!   zone az2    n4 n5 n6        pg0 on n4 n6     pg1 on n4 n5     pg2 on n5 n6
//!   zone az3    n7 n8           pg0 on n7 n8     pg1 on n7 n8     pg2 on n7 n8
//! ```
//!
//! A new group goes to each zone's least loaded nodes. Ties are broken by a hash of group and node. This spreads a
//! node's peers over many nodes, so that many share the work of rebuilding it.
//!
//! With log-only copies, a group has one full and one log-only copy in each zone. The two kinds of node are balanced
//! separately.
//!
//! [`Placement`] places new groups. [`rebalance`] plans as few moves as it can when nodes join or drain.

use std::collections::{BTreeMap, BTreeSet};

use aurora_page::{SplitMix, invariant};
use aurora_proto::{Manifest, Membership, NodeId, NodeInfo, NodeSet, QuorumSlot};
use aurora_redo::PgId;
use thiserror::Error;

/// The number of zones in a volume.
pub const ZONES: usize = 3;
/// Copies of a group in each zone.
pub const COPIES_PER_ZONE: usize = 2;

/// Why groups cannot be placed.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum PlacementError {
    /// The nodes are not in exactly three zones.
    #[error("a protection group needs {expected} zones, but the nodes are in {got}: {zones:?}")]
    Zones {
        /// The required number of zones.
        expected: usize,
        /// The actual number.
        got: usize,
        /// Their names.
        zones: Vec<String>,
    },
    /// A zone has too few nodes that can take a copy.
    #[error("too few nodes in {zone} can hold a copy of {pg}: expected {expected}, got {got}")]
    TooFew {
        /// The zone.
        zone: String,
        /// The group.
        pg: PgId,
        /// The number of nodes required.
        expected: usize,
        /// The number available.
        got: usize,
    },
}

/// A planned move of one copy. Moves are executed as membership changes, a few at a time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Move {
    /// The group.
    pub pg: PgId,
    /// The source node.
    pub from: NodeId,
    /// The target node.
    pub to: NodeId,
}

/// A zone's nodes and their loads. With log-only copies, there is one `Zone` for each kind of node in a zone.
#[derive(Clone, Debug)]
struct Zone {
    name: String,
    /// The number of copies per group on these nodes.
    copies: usize,
    /// All nodes, including the draining ones, which `loads` omits.
    nodes: NodeSet,
    loads: BTreeMap<NodeId, usize>,
}

impl Zone {
    /// The node with the fewest copies that is not in `except`. Ties go to the node with the highest hash of group and
    /// node id.
    fn least_loaded(&self, pg: PgId, except: NodeSet) -> Option<NodeId> {
        let free = self
            .loads
            .iter()
            .filter(|(node, _)| !except.contains(**node));
        free.min_by_key(|(node, load)| (**load, u64::MAX - tie_break_hash(pg, **node)))
            .map(|(node, _)| *node)
    }

    fn too_few(&self, pg: PgId, expected: usize, got: usize) -> PlacementError {
        PlacementError::TooFew {
            zone: self.name.clone(),
            pg,
            expected,
            got,
        }
    }
}

/// Hashes a group and a node with `splitmix64`.
fn tie_break_hash(pg: PgId, node: NodeId) -> u64 {
    SplitMix(u64::from(pg.0) << 16 | u64::from(node.0)).next()
}

/// The load of each node, used to place new groups.
#[derive(Clone, Debug)]
pub struct Placement {
    zones: Vec<Zone>,
}

impl Placement {
    /// Counts the copies of `pgs` on each node. Draining nodes get no new copies.
    ///
    /// # Errors
    /// The nodes are not in exactly three zones.
    pub fn of(
        nodes: &[NodeInfo],
        draining: NodeSet,
        pgs: &[Membership],
    ) -> Result<Placement, PlacementError> {
        Placement::with_tails(nodes, NodeSet::EMPTY, draining, pgs)
    }

    /// Like [`Placement::of`], with a manifest's nodes, groups and log-only setting.
    ///
    /// # Errors
    /// As [`Placement::of`].
    pub fn of_volume(manifest: &Manifest, draining: NodeSet) -> Result<Placement, PlacementError> {
        Placement::with_tails(&manifest.nodes, manifest.tails(), draining, &manifest.pgs)
    }

    fn with_tails(
        nodes: &[NodeInfo],
        tails: NodeSet,
        draining: NodeSet,
        pgs: &[Membership],
    ) -> Result<Placement, PlacementError> {
        let names: BTreeSet<&str> = nodes.iter().map(|node| node.az.as_str()).collect();
        if names.len() != ZONES {
            return Err(PlacementError::Zones {
                expected: ZONES,
                got: names.len(),
                zones: names.into_iter().map(str::to_owned).collect(),
            });
        }
        let kinds: &[bool] = match tails.is_empty() {
            true => &[false],
            false => &[false, true],
        };
        let zone = |(name, is_tail): (&str, bool)| {
            let of_kind = |node: &&NodeInfo| node.az == name && tails.contains(node.id) == is_tail;
            let nodes: NodeSet = nodes.iter().filter(of_kind).map(|node| node.id).collect();
            Zone {
                name: name.to_owned(),
                copies: COPIES_PER_ZONE / kinds.len(),
                nodes,
                loads: nodes
                    .difference(draining)
                    .iter()
                    .map(|id| (id, 0))
                    .collect(),
            }
        };
        let zones = names
            .into_iter()
            .flat_map(|name| kinds.iter().map(move |kind| (name, *kind)));
        let zones = zones.map(zone);
        let mut placement = Placement {
            zones: zones.collect(),
        };
        for pg in pgs {
            final_nodes(pg).for_each(|node| placement.add_copy(node));
        }
        Ok(placement)
    }

    fn add_copy(&mut self, node: NodeId) {
        let loads = self.zones.iter_mut().map(|zone| &mut zone.loads);
        if let Some(load) = loads.filter_map(|loads| loads.get_mut(&node)).next() {
            *load += 1;
        }
    }

    /// Chooses the nodes of a new group, and adds its copies to their loads.
    pub fn place(&mut self, pg: PgId) -> Result<Membership, PlacementError> {
        let mut membership = NodeSet::EMPTY;
        for zone in &self.zones {
            for got in 0..zone.copies {
                let node = zone.least_loaded(pg, membership);
                membership.insert(node.ok_or_else(|| zone.too_few(pg, zone.copies, got))?);
            }
        }
        invariant!(
            membership.len() == ZONES * COPIES_PER_ZONE,
            "[10] {pg} is placed on {membership}"
        );
        membership.iter().for_each(|node| self.add_copy(node));
        Ok(Membership::new(1, membership))
    }

    /// The number of copies on each node that is not draining.
    pub fn loads(&self) -> impl Iterator<Item = (NodeId, usize)> + '_ {
        let loads = self.zones.iter().flat_map(|zone| &zone.loads);
        loads.map(|(node, load)| (*node, *load))
    }
}

/// Chooses the nodes of a volume's next group, avoiding draining and `unavailable` nodes if possible.
///
/// # Errors
/// The volume does not have two nodes in each of three zones.
pub fn place_next(manifest: &Manifest, unavailable: NodeSet) -> Result<Membership, PlacementError> {
    let pg = PgId(manifest.pgs.len() as u32);
    let place = |without| Placement::of_volume(manifest, without)?.place(pg);
    let leaving = manifest.draining();
    let membership = place(leaving.union(unavailable)).or_else(|_| place(leaving));
    membership.or_else(|_| place(NodeSet::EMPTY))
}

/// Whether the zone of node `id` has enough nodes for its share of a group without the `leaving` nodes. It needs two
/// nodes, or on a volume with log-only copies one node of the same kind (full or log-only) as `id`.
pub fn has_spare(manifest: &Manifest, id: NodeId, leaving: NodeSet) -> bool {
    let zone = manifest.node(id).map(|info| &info.az);
    let tails = manifest.tails();
    let needed = if tails.is_empty() { COPIES_PER_ZONE } else { 1 };
    let is_same_kind = |other: NodeId| tails.contains(other) == tails.contains(id);
    let stays = |info: &&NodeInfo| {
        Some(&info.az) == zone && is_same_kind(info.id) && !leaving.contains(info.id)
    };
    manifest.nodes.iter().filter(stays).count() >= needed
}

/// The unreachable nodes whose zones have too few other nodes to take their copies. See [`crate::displaced`].
pub fn without_spare(manifest: &Manifest, unreachable: NodeSet) -> NodeSet {
    let leaving = manifest.draining().union(unreachable);
    unreachable
        .iter()
        .filter(|id| !has_spare(manifest, *id, leaving))
        .collect()
}

/// The nodes that a group will have once its running replacements complete.
fn final_nodes(pg: &Membership) -> impl Iterator<Item = NodeId> + '_ {
    pg.slots.iter().map(|slot| match *slot {
        QuorumSlot::Held(node)
        | QuorumSlot::Excluded(node)
        | QuorumSlot::Moving { to: node, .. } => node,
    })
}

/// Plans the moves that empty the draining nodes and bring the loads in each zone within one of each other. Each copy
/// moves at most once. Groups with a replacement in progress are left alone.
///
/// # Errors
/// A zone has no node that can take a draining node's copy. No moves are planned then.
pub fn rebalance(
    nodes: &[NodeInfo],
    draining: NodeSet,
    pgs: &[Membership],
) -> Result<Vec<Move>, PlacementError> {
    plan_moves(Placement::of(nodes, draining, pgs)?, draining, pgs)
}

/// Like [`rebalance`], with a manifest's nodes, groups and log-only setting.
///
/// # Errors
/// As [`rebalance`].
pub fn rebalance_volume(
    manifest: &Manifest,
    draining: NodeSet,
) -> Result<Vec<Move>, PlacementError> {
    plan_moves(
        Placement::of_volume(manifest, draining)?,
        draining,
        &manifest.pgs,
    )
}

fn plan_moves(
    mut placement: Placement,
    draining: NodeSet,
    pgs: &[Membership],
) -> Result<Vec<Move>, PlacementError> {
    let mut plan = Rebalance::new(pgs);
    for zone in &mut placement.zones {
        for node in zone.nodes.intersection(draining) {
            plan.drain(node, zone)?;
        }
        plan.balance(zone);
    }
    Ok(plan.moves())
}

/// Whether a group may be rebalanced: it has no replacement in progress and no excluded zone.
pub(crate) fn may_move(pg: &Membership) -> bool {
    pg.settled() && pg.excluded_nodes().is_empty()
}

/// The working state of [`rebalance`].
struct Rebalance {
    /// Each movable group's nodes after the moves planned so far.
    membership: BTreeMap<PgId, NodeSet>,
    /// Each node's movable groups.
    groups: BTreeMap<NodeId, BTreeSet<PgId>>,
    /// Maps (group, planned target) to the copy's original node, so that successive moves collapse into one.
    original_nodes: BTreeMap<(PgId, NodeId), NodeId>,
}

impl Rebalance {
    fn new(pgs: &[Membership]) -> Rebalance {
        let mut plan = Rebalance {
            membership: BTreeMap::new(),
            groups: BTreeMap::new(),
            original_nodes: BTreeMap::new(),
        };
        for (number, membership) in pgs.iter().enumerate().filter(|(_, pg)| may_move(pg)) {
            let pg = PgId(number as u32);
            plan.membership.insert(pg, membership.nodes());
            for node in membership.nodes() {
                plan.groups.entry(node).or_default().insert(pg);
            }
        }
        plan
    }

    /// Moves all of a node's copies to other nodes in its zone.
    fn drain(&mut self, node: NodeId, zone: &mut Zone) -> Result<(), PlacementError> {
        for pg in self.groups.get(&node).cloned().unwrap_or_default() {
            let membership = self.membership[&pg];
            match zone.least_loaded(pg, membership) {
                Some(to) => self.plan_move(pg, node, to, zone),
                // This is an extra copy, placed here because its own zone had too few nodes. Leave it until it can move
                // back there.
                None if membership.intersection(zone.nodes).len() > zone.copies => {}
                None => return Err(zone.too_few(pg, 1, 0)),
            }
        }
        Ok(())
    }

    /// Moves copies from the fullest node to the emptiest until their loads differ by at most one.
    fn balance(&mut self, zone: &mut Zone) {
        let load = |(node, load): (&NodeId, &usize)| (*load, *node);
        while let Some((high, full)) = zone.loads.iter().map(load).max()
            && let Some((low, spare)) = zone.loads.iter().map(load).min()
            && high > low + 1
            && let Some(pg) = self.pick_group_to_move(full, spare)
        {
            self.plan_move(pg, full, spare, zone);
        }
    }

    /// Picks a group that `from` holds and `to` does not. Prefers a copy that is moving anyway, which costs no extra
    /// move.
    fn pick_group_to_move(&self, from: NodeId, to: NodeId) -> Option<PgId> {
        let groups = self.groups.get(&from)?.iter().copied();
        let free = groups.filter(|pg| !self.membership[pg].contains(to));
        free.max_by_key(|pg| {
            (
                self.original_nodes.contains_key(&(*pg, from)),
                tie_break_hash(*pg, to),
            )
        })
    }

    fn plan_move(&mut self, pg: PgId, from: NodeId, to: NodeId, zone: &mut Zone) {
        if let Some(membership) = self.membership.get_mut(&pg) {
            *membership = membership.without(from).with(to);
        }
        if let Some(groups) = self.groups.get_mut(&from) {
            groups.remove(&pg);
        }
        self.groups.entry(to).or_default().insert(pg);
        let origin = self.original_nodes.remove(&(pg, from)).unwrap_or(from);
        self.original_nodes.insert((pg, to), origin);
        if let Some(load) = zone.loads.get_mut(&from) {
            *load -= 1;
        }
        *zone.loads.entry(to).or_default() += 1;
    }

    fn moves(self) -> Vec<Move> {
        let moves = self.original_nodes.into_iter();
        let mut moves: Vec<Move> = moves
            .filter(|((_, to), from)| to != from)
            .map(|((pg, to), from)| Move { pg, from, to })
            .collect();
        moves.sort_unstable();
        moves
    }
}
