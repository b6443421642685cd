//! Which nodes hold a protection group: two of each of three zones, and every node of a zone about as many groups.
//!
//! ```text
//!   zone az1    n0 n1 n2 n3     pg0 on n0 n2     pg1 on n1 n3     pg2 on n0 n3     ...
//!   zone az2    n4 n5 n6        pg0 on n4 n6     pg1 on n4 n5     pg2 on n5 n6
//!   zone az3    n7 n8           pg0 on n7 n8     pg1 on n7 n8     pg2 on n7 n8
//! ```
//! A new group goes to the nodes of a zone that have the fewest. Of equals it takes those with the highest weight, a hash of group
//! and node: so the groups of one node have their other copies on many nodes, and when it is lost, many fill what takes its place.
//!
//! In a volume with tails, a group has one full copy and one tail in each zone: both kinds of nodes are balanced by themselves.
//!
//! [`Placement`] gives groups to nodes; [`rebalance`] says what moves when nodes come or are to go, and moves as little as it can.

use std::collections::{BTreeMap, BTreeSet};

use aurora_proto::{Manifest, Membership, NodeId, NodeInfo, NodeSet, Place};
use aurora_redo::PgId;
use thiserror::Error;

/// Zones of a volume.
pub const ZONES: usize = 3;
/// Copies of a group in each zone.
pub const COPIES_PER_ZONE: usize = 2;

/// Why groups cannot be placed.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum PlacementError {
    /// Copies lie in three zones.
    #[error("a protection group needs {expected} zones, but the nodes are in {got}: {zones:?}")]
    Zones {
        /// Zones there must be.
        expected: usize,
        /// Zones there are.
        got: usize,
        /// Their names.
        zones: Vec<String>,
    },
    /// A zone has too few nodes that take a copy.
    #[error("too few nodes in {zone} can hold a copy of {pg}: expected {expected}, got {got}")]
    TooFew {
        /// The zone.
        zone: String,
        /// The group.
        pg: PgId,
        /// Nodes it needs.
        expected: usize,
        /// Nodes it has.
        got: usize,
    },
}

/// One copy goes from a node to another. To be made by membership steps, a few at a time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Move {
    /// The group.
    pub pg: PgId,
    /// Who has the copy.
    pub from: NodeId,
    /// Who is to have it.
    pub to: NodeId,
}

/// The nodes of a zone that take copies, and how many each has; of a zone with tails only those of one kind.
#[derive(Clone, Debug)]
struct Zone {
    name: String,
    /// Copies that a group has here.
    copies: usize,
    /// All of them, also those that are to go.
    nodes: NodeSet,
    loads: BTreeMap<NodeId, usize>,
}

impl Zone {
    /// The node with the fewest copies, but for these; of equals the one with the highest weight.
    fn least(&self, pg: PgId, but: NodeSet) -> Option<NodeId> {
        let free = self.loads.iter().filter(|(node, _)| !but.contains(**node));
        free.min_by_key(|(node, load)| (**load, u64::MAX - weight(pg, **node)))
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

/// Mixes group and node, as `splitmix64` does.
fn weight(pg: PgId, node: NodeId) -> u64 {
    let mut x = (u64::from(pg.0) << 16 | u64::from(node.0)).wrapping_add(0x9e37_79b9_7f4a_7c15);
    x = (x ^ (x >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    x = (x ^ (x >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    x ^ (x >> 31)
}

/// Who has how many copies, for groups that are to be placed.
#[derive(Clone, Debug)]
pub struct Placement {
    zones: Vec<Zone>,
}

impl Placement {
    /// The loads of these nodes with these groups. Nodes that are to go take no new copy.
    ///
    /// # Errors
    /// The nodes do not lie in three zones.
    pub fn of(
        nodes: &[NodeInfo],
        draining: NodeSet,
        pgs: &[Membership],
    ) -> Result<Placement, PlacementError> {
        Placement::with_tails(nodes, NodeSet::EMPTY, draining, pgs)
    }

    /// The same of the nodes and groups of a volume.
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
            holders(pg).for_each(|node| placement.count(node));
        }
        Ok(placement)
    }

    fn count(&mut self, node: NodeId) {
        let loads = self.zones.iter_mut().map(|zone| &mut zone.loads);
        if let Some(load) = loads.filter_map(|loads| loads.get_mut(&node)).next() {
            *load += 1;
        }
    }

    /// The members of a new group, which count from now on.
    pub fn place(&mut self, pg: PgId) -> Result<Membership, PlacementError> {
        let mut members = NodeSet::EMPTY;
        for zone in &self.zones {
            for got in 0..zone.copies {
                let node = zone.least(pg, members);
                members.insert(node.ok_or_else(|| zone.too_few(pg, zone.copies, got))?);
            }
        }
        members.iter().for_each(|node| self.count(node));
        Ok(Membership::new(1, members))
    }

    /// How many copies each node has that takes more.
    pub fn loads(&self) -> impl Iterator<Item = (NodeId, usize)> + '_ {
        let loads = self.zones.iter().flat_map(|zone| &zone.loads);
        loads.map(|(node, load)| (*node, *load))
    }
}

/// The members of a volume's next group: as far as that is possible, nodes that are neither gone nor to go.
///
/// # Errors
/// The volume has not two nodes in each of three zones.
pub fn place_next(manifest: &Manifest, gone: NodeSet) -> Result<Membership, PlacementError> {
    let pg = PgId(manifest.pgs.len() as u32);
    let place = |without| Placement::of_volume(manifest, without)?.place(pg);
    let leaving = manifest.draining();
    let members = place(leaving.union(gone)).or_else(|_| place(leaving));
    members.or_else(|_| place(NodeSet::EMPTY))
}

/// Whether the zone of a node keeps as many that are not leaving as it has copies of a group: two, or with tails one of its kind.
pub fn has_spare(manifest: &Manifest, id: NodeId, leaving: NodeSet) -> bool {
    let zone = manifest.node(id).map(|info| &info.az);
    let tails = manifest.tails();
    let needed = if tails.is_empty() { COPIES_PER_ZONE } else { 1 };
    let is_like = |other: NodeId| tails.contains(other) == tails.contains(id);
    let stays =
        |info: &&NodeInfo| Some(&info.az) == zone && is_like(info.id) && !leaving.contains(info.id);
    manifest.nodes.iter().filter(stays).count() >= needed
}

/// Those of the nodes that are away whose zones have too few others to take their copies. See [`crate::displaced`].
pub fn without_spare(manifest: &Manifest, away: NodeSet) -> NodeSet {
    let leaving = manifest.draining().union(away);
    away.iter()
        .filter(|id| !has_spare(manifest, *id, leaving))
        .collect()
}

/// Who holds a place, or is to hold it when a replacement under way is complete.
fn holders(pg: &Membership) -> impl Iterator<Item = NodeId> + '_ {
    pg.places.iter().map(|place| match *place {
        Place::Held(node) | Place::Out(node) | Place::Moving { to: node, .. } => node,
    })
}

/// What is to move so that nodes that are to go have nothing, and the others of each zone as many copies as each other, but for one.
/// Each copy moves once at the most; groups with a replacement under way are left alone.
///
/// # Errors
/// A zone has no node that could take what one that is to go has: nothing is to be moved then.
pub fn rebalance(
    nodes: &[NodeInfo],
    draining: NodeSet,
    pgs: &[Membership],
) -> Result<Vec<Move>, PlacementError> {
    moves(Placement::of(nodes, draining, pgs)?, draining, pgs)
}

/// The same for the nodes and groups of a volume.
///
/// # Errors
/// As [`rebalance`].
pub fn rebalance_volume(
    manifest: &Manifest,
    draining: NodeSet,
) -> Result<Vec<Move>, PlacementError> {
    moves(
        Placement::of_volume(manifest, draining)?,
        draining,
        &manifest.pgs,
    )
}

fn moves(
    mut placement: Placement,
    draining: NodeSet,
    pgs: &[Membership],
) -> Result<Vec<Move>, PlacementError> {
    let mut plan = Rebalance::new(pgs);
    for zone in &mut placement.zones {
        for node in zone.nodes.intersection(draining) {
            plan.empty(node, zone)?;
        }
        plan.level(zone);
    }
    Ok(plan.moves())
}

/// A group with a replacement under way, or with a zone out, stays where it is.
pub(crate) fn may_move(pg: &Membership) -> bool {
    pg.settled() && pg.out().is_empty()
}

/// A rebalancing in the making.
struct Rebalance {
    /// Members as they would be, of groups that may move.
    members: BTreeMap<PgId, NodeSet>,
    /// Groups of each node that may move.
    groups: BTreeMap<NodeId, BTreeSet<PgId>>,
    /// Where a copy that moves was, by group and where it would be.
    from: BTreeMap<(PgId, NodeId), NodeId>,
}

impl Rebalance {
    fn new(pgs: &[Membership]) -> Rebalance {
        let mut plan = Rebalance {
            members: BTreeMap::new(),
            groups: BTreeMap::new(),
            from: BTreeMap::new(),
        };
        for (number, members) in pgs.iter().enumerate().filter(|(_, pg)| may_move(pg)) {
            let pg = PgId(number as u32);
            plan.members.insert(pg, members.nodes());
            for node in members.nodes() {
                plan.groups.entry(node).or_default().insert(pg);
            }
        }
        plan
    }

    /// Everything that a node has goes to others.
    fn empty(&mut self, node: NodeId, zone: &mut Zone) -> Result<(), PlacementError> {
        for pg in self.groups.get(&node).cloned().unwrap_or_default() {
            let members = self.members[&pg];
            match zone.least(pg, members) {
                Some(to) => self.shift(pg, node, to, zone),
                // It is one too many here, and waits for room in its own zone.
                None if members.intersection(zone.nodes).len() > zone.copies => {}
                None => return Err(zone.too_few(pg, 1, 0)),
            }
        }
        Ok(())
    }

    /// While a node has two copies more than another, one goes from the fullest to the emptiest.
    fn level(&mut self, zone: &mut Zone) {
        let load = |(node, load): (&NodeId, &usize)| (*load, *node);
        while let Some((high, full)) = zone.loads.iter().map(load).max()
            && let Some((low, spare)) = zone.loads.iter().map(load).min()
            && high > low + 1
            && let Some(pg) = self.to_shift(full, spare)
        {
            self.shift(pg, full, spare, zone);
        }
    }

    /// A group of a node that another one has no copy of: best one whose copy comes to it anyway.
    fn to_shift(&self, from: NodeId, to: NodeId) -> Option<PgId> {
        let groups = self.groups.get(&from)?.iter().copied();
        let free = groups.filter(|pg| !self.members[pg].contains(to));
        free.max_by_key(|pg| (self.from.contains_key(&(*pg, from)), weight(*pg, to)))
    }

    fn shift(&mut self, pg: PgId, from: NodeId, to: NodeId, zone: &mut Zone) {
        if let Some(members) = self.members.get_mut(&pg) {
            *members = members.without(from).with(to);
        }
        if let Some(groups) = self.groups.get_mut(&from) {
            groups.remove(&pg);
        }
        self.groups.entry(to).or_default().insert(pg);
        let origin = self.from.remove(&(pg, from)).unwrap_or(from);
        self.from.insert((pg, to), origin);
        if let Some(load) = zone.loads.get_mut(&from) {
            *load -= 1;
        }
        *zone.loads.entry(to).or_default() += 1;
    }

    fn moves(self) -> Vec<Move> {
        let moves = self.from.into_iter();
        let mut moves: Vec<Move> = moves
            .filter(|((_, to), from)| to != from)
            .map(|((pg, to), from)| Move { pg, from, to })
            .collect();
        moves.sort_unstable();
        moves
    }
}
