//! The nodes of a protection group, and how one is replaced without stopping I/O [14].
//!
//! A membership is a list of quorum slots ([`QuorumSlot`]). A slot holds one node, or two while one replaces the other.
//! Each way of choosing one node per slot is a *quorum set* ([`Membership::quorum_sets`]). A write needs a quorum in
//! every set, and a recovery needs one in any set. Each change increments the membership epoch and can be reverted. To
//! replace f with g:
//!
//! ```text
//!   epoch   slots            write quorum                      read quorum
//!     1     a b c d e f      4 of abcdef                       3 of abcdef
//!     2     a b c d e f->g   4 of abcdef AND 4 of abcdeg       3 of abcdef OR 3 of abcdeg
//!     3     a b c d e g      4 of abcdeg                       3 of abcdeg
//! ```
//!
//! During a long zone outage, the zone's two slots may be *excluded* ([`QuorumSlot::Excluded`]). They are still sent
//! every record, but count towards no quorum. Writes then need three of four and recovery two, so one more node may
//! fail [9].
//!
//! A change takes three steps, so that a recovery finds every durable record whichever membership it reads [4]:
//!
//! 1. The writer starts to require quorums of both the current and the next membership (`Writer::prepare`).
//! 2. Once all durable records have met both (`Writer::settled`), a CAS stores the next one in the manifest.
//! 3. The writer requires only the next membership (`Writer::set_membership`).

use serde::{Deserialize, Serialize};
use smallvec::{SmallVec, smallvec};
use thiserror::Error;

use crate::quorum::{NodeId, NodeSet, Quorum};

/// A quorum slot in a protection group.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum QuorumSlot {
    /// The normal case: one node occupies the slot.
    Held(NodeId),
    /// `from` is being replaced by `to`, which hydrates.
    Moving {
        /// The outgoing node.
        from: NodeId,
        /// The incoming node.
        to: NodeId,
    },
    /// Excluded during a long zone outage. The node is sent every record, but counts towards no quorum.
    Excluded(NodeId),
}

impl QuorumSlot {
    fn holders(self) -> NodeSet {
        self.node_ids().into_iter().collect()
    }

    /// The raw node ids, which may be out of range in a manifest that is not validated yet.
    pub(crate) fn node_ids(self) -> SmallVec<[NodeId; 2]> {
        match self {
            QuorumSlot::Held(node) | QuorumSlot::Excluded(node) => smallvec![node],
            QuorumSlot::Moving { from, to } => smallvec![from, to],
        }
    }
}

/// Why a membership change was rejected.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum MembershipError {
    /// The node is not in the group, is part of a replacement, or is excluded.
    #[error("{node} has no stable place in the group; its nodes are {membership}")]
    NotInGroup {
        /// The node named.
        node: NodeId,
        /// The nodes.
        membership: NodeSet,
    },
    /// The new node is in the group already.
    #[error("{node} is already in the group; its nodes are {membership}")]
    AlreadyInGroup {
        /// The node named.
        node: NodeId,
        /// The nodes.
        membership: NodeSet,
    },
    /// No such replacement is under way.
    #[error("no replacement of {from} by {to} is in progress")]
    NotMoving {
        /// The outgoing node.
        from: NodeId,
        /// The incoming node.
        to: NodeId,
    },
    /// Too few slots would remain for a write quorum to survive the loss of one node.
    #[error("too few nodes would remain in the quorum: expected at least {least}, got {counted}")]
    TooFewSlots {
        /// The number of slots that would remain.
        counted: usize,
        /// The minimum number.
        least: usize,
    },
    /// The node is not excluded.
    #[error("{node} is not excluded from the quorum; the excluded nodes are {out}")]
    NotExcluded {
        /// The node named.
        node: NodeId,
        /// The excluded nodes.
        out: NodeSet,
    },
    /// Concurrent replacements are limited, because each doubles the number of quorum sets.
    #[error("too many replacements are in progress (the limit is {limit})")]
    TooManyMoves {
        /// The limit.
        limit: usize,
    },
    /// The node id does not fit a node set.
    #[error("node id {node} is out of range: it must be below {limit}")]
    BadNodeId {
        /// The id given.
        node: u16,
        /// Ids are below this.
        limit: u16,
    },
}

/// The nodes of one protection group at one membership epoch.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Membership {
    /// The membership epoch, which each change increments.
    pub epoch: u64,
    /// The quorum slots, in their original order.
    pub slots: Vec<QuorumSlot>,
}

impl Membership {
    /// The maximum number of concurrent replacements in one group.
    pub const MOVES_MAX: usize = 2;

    /// A membership with no replacement in progress.
    pub fn new(epoch: u64, nodes: impl IntoIterator<Item = NodeId>) -> Membership {
        Membership {
            epoch,
            slots: nodes.into_iter().map(QuorumSlot::Held).collect(),
        }
    }

    /// The minimum number of slots that count towards the quorum: those of two zones.
    pub const COUNTED_MIN: usize = 4;

    /// The nodes that have not `answered` a recovery, and may hold acknowledged records that the recovery does not
    /// find. There are none once a read quorum has answered. The `doubtful` nodes do not count towards that quorum,
    /// because they may have lost the ends of their logs.
    pub fn possibly_ahead(&self, answered: NodeSet, doubtful: NodeSet) -> NodeSet {
        match self.write_quorum().blocked(answered.difference(doubtful)) {
            true => NodeSet::EMPTY,
            false => self
                .nodes()
                .difference(self.excluded_nodes())
                .difference(answered),
        }
    }

    /// The number of slots that are not excluded.
    pub fn counted(&self) -> usize {
        let out = |slot: &&QuorumSlot| matches!(slot, QuorumSlot::Excluded(_));
        self.slots.len() - self.slots.iter().filter(out).count()
    }

    /// The size of a write quorum: the smallest majority of the counted slots (4 of 6, 3 of 4).
    pub fn write_k(&self) -> u8 {
        (self.counted() / 2 + 1) as u8
    }

    /// The size of a read quorum: enough to overlap every write quorum (3 of 6, 2 of 4).
    pub fn read_k(&self) -> u8 {
        (self.counted() + 1) as u8 - self.write_k()
    }

    /// All nodes, including incoming and excluded ones. The writer sends to all of them.
    pub fn nodes(&self) -> NodeSet {
        self.slots
            .iter()
            .fold(NodeSet::EMPTY, |set, slot| set.union(slot.holders()))
    }

    /// Whether `node` is one of [`Membership::nodes`].
    pub fn holds(&self, node: NodeId) -> bool {
        let mut slots = self.slots.iter();
        slots.any(|slot| match *slot {
            QuorumSlot::Held(holder) | QuorumSlot::Excluded(holder) => holder == node,
            QuorumSlot::Moving { from, to } => [from, to].contains(&node),
        })
    }

    /// The quorum sets: all ways of choosing one node for each slot that is not excluded.
    pub fn quorum_sets(&self) -> Vec<NodeSet> {
        let mut groups = vec![NodeSet::EMPTY];
        for slot in &self.slots {
            groups = match *slot {
                QuorumSlot::Held(node) => {
                    groups.into_iter().map(|group| group.with(node)).collect()
                }
                QuorumSlot::Moving { from, to } => groups
                    .into_iter()
                    .flat_map(|group| [group.with(from), group.with(to)])
                    .collect(),
                QuorumSlot::Excluded(_) => groups,
            };
        }
        groups
    }

    /// The quorum that makes a record durable: a majority in every quorum set.
    pub fn write_quorum(&self) -> Quorum {
        let k = self.write_k();
        match self.quorum_sets().as_slice() {
            [of] => Quorum::AtLeast { k, of: *of },
            groups => Quorum::All(groups.iter().map(|&of| Quorum::AtLeast { k, of }).collect()),
        }
    }

    /// The quorum that recovery needs to find every durable record. It overlaps every write quorum.
    pub fn read_quorum(&self) -> Quorum {
        let k = self.read_k();
        match self.quorum_sets().as_slice() {
            [of] => Quorum::AtLeast { k, of: *of },
            groups => Quorum::Any(groups.iter().map(|&of| Quorum::AtLeast { k, of }).collect()),
        }
    }

    /// Whether no replacement is in progress.
    pub fn settled(&self) -> bool {
        self.moves().next().is_none()
    }

    /// The replacements under way, as (from, to).
    pub fn moves(&self) -> impl Iterator<Item = (NodeId, NodeId)> + '_ {
        self.slots.iter().filter_map(|slot| match *slot {
            QuorumSlot::Held(_) | QuorumSlot::Excluded(_) => None,
            QuorumSlot::Moving { from, to } => Some((from, to)),
        })
    }

    /// The nodes that are excluded from the quorum.
    pub fn excluded_nodes(&self) -> NodeSet {
        let out = self.slots.iter().filter_map(|slot| match *slot {
            QuorumSlot::Excluded(node) => Some(node),
            QuorumSlot::Held(_) | QuorumSlot::Moving { .. } => None,
        });
        out.collect()
    }

    /// Whether no node is excluded or being replaced.
    pub(crate) fn is_plain(&self) -> bool {
        self.slots
            .iter()
            .all(|slot| matches!(slot, QuorumSlot::Held(_)))
    }

    /// Excludes a zone's nodes from the quorum.
    pub fn without_zone(&self, zone: NodeSet) -> Result<Membership, MembershipError> {
        let mut next = self.clone();
        for node in zone {
            let position = self.slot_of(node)?;
            next.slots[position] = QuorumSlot::Excluded(node);
        }
        if next.counted() < Self::COUNTED_MIN {
            return Err(MembershipError::TooFewSlots {
                counted: next.counted(),
                least: Self::COUNTED_MIN,
            });
        }
        next.epoch += 1;
        Ok(next)
    }

    /// Readmits a zone's excluded nodes to the quorum.
    pub fn with_zone(&self, zone: NodeSet) -> Result<Membership, MembershipError> {
        let mut next = self.clone();
        for node in zone {
            let out = QuorumSlot::Excluded(node);
            let position = self.slots.iter().position(|slot| *slot == out);
            let position = position.ok_or(MembershipError::NotExcluded {
                node,
                out: self.excluded_nodes(),
            })?;
            next.slots[position] = QuorumSlot::Held(node);
        }
        next.epoch += 1;
        Ok(next)
    }

    /// Starts a replacement: `to` joins the slot of `from`.
    pub fn begin_replace(&self, from: NodeId, to: NodeId) -> Result<Membership, MembershipError> {
        self.check_new(to)?;
        if self.moves().count() >= Self::MOVES_MAX {
            return Err(MembershipError::TooManyMoves {
                limit: Self::MOVES_MAX,
            });
        }
        let position = self.slot_of(from)?;
        Ok(self.with_slot(position, QuorumSlot::Moving { from, to }))
    }

    /// Completes a replacement once `to` is hydrated: `from` leaves.
    pub fn complete(&self, from: NodeId, to: NodeId) -> Result<Membership, MembershipError> {
        Ok(self.with_slot(self.slot_of_move(from, to)?, QuorumSlot::Held(to)))
    }

    /// Cancels a replacement: `from` stays and `to` leaves.
    pub fn revert(&self, from: NodeId, to: NodeId) -> Result<Membership, MembershipError> {
        Ok(self.with_slot(self.slot_of_move(from, to)?, QuorumSlot::Held(from)))
    }

    /// Replaces lost nodes in one step. Only recovery may do this, because its fence has stopped all writes. A pair
    /// of equal ids means a node rebuilt in place, and changes nothing here.
    pub fn replace_fenced(
        &self,
        pairs: &[(NodeId, NodeId)],
    ) -> Result<Membership, MembershipError> {
        let mut next = self.clone();
        for &(from, to) in pairs.iter().filter(|(from, to)| from != to) {
            if !next.nodes().contains(from) {
                continue;
            }
            next.check_new(to)?;
            for slot in &mut next.slots {
                *slot = match *slot {
                    QuorumSlot::Held(node) if node == from => QuorumSlot::Held(to),
                    QuorumSlot::Moving { from: a, to: b } if a == from => {
                        QuorumSlot::Moving { from: to, to: b }
                    }
                    QuorumSlot::Moving { from: a, to: b } if b == from => {
                        QuorumSlot::Moving { from: a, to }
                    }
                    QuorumSlot::Excluded(node) if node == from => QuorumSlot::Excluded(to),
                    same => same,
                };
            }
        }
        if next.slots != self.slots {
            next.epoch += 1;
        }
        Ok(next)
    }

    fn check_new(&self, node: NodeId) -> Result<(), MembershipError> {
        if node.0 >= NodeId::LIMIT {
            return Err(MembershipError::BadNodeId {
                node: node.0,
                limit: NodeId::LIMIT,
            });
        }
        if self.nodes().contains(node) {
            return Err(MembershipError::AlreadyInGroup {
                node,
                membership: self.nodes(),
            });
        }
        Ok(())
    }

    fn slot_of(&self, node: NodeId) -> Result<usize, MembershipError> {
        self.slots
            .iter()
            .position(|slot| *slot == QuorumSlot::Held(node))
            .ok_or(MembershipError::NotInGroup {
                node,
                membership: self.nodes(),
            })
    }

    fn slot_of_move(&self, from: NodeId, to: NodeId) -> Result<usize, MembershipError> {
        self.slots
            .iter()
            .position(|slot| *slot == QuorumSlot::Moving { from, to })
            .ok_or(MembershipError::NotMoving { from, to })
    }

    fn with_slot(&self, position: usize, slot: QuorumSlot) -> Membership {
        let mut next = self.clone();
        next.slots[position] = slot;
        next.epoch += 1;
        next
    }
}
