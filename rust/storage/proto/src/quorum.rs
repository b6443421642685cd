//! Node sets and quorum expressions.
//!
//! A quorum is monotone: adding nodes to a satisfying set keeps it satisfied. [`Quorum::reached`] relies on this to
//! find the highest LSN that a quorum has reached. For four of six with SCLs 105, 105, 103, 103, 103 and 101, that is
//! the fourth highest, 103.

use std::fmt;

use aurora_page::Lsn;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

/// The id of a storage node within its cluster. Ids are small, so that a node set is a bitmap that is cheap to copy.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct NodeId(pub u16);

impl NodeId {
    /// The exclusive upper bound of node ids.
    pub const LIMIT: u16 = 1024;
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", self.0)
    }
}

/// The number of words in a node set's bitmap.
const WORDS: usize = NodeId::LIMIT as usize / 64;

/// A set of nodes, one bit each.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct NodeSet([u64; WORDS]);

impl NodeSet {
    /// No node.
    pub const EMPTY: NodeSet = NodeSet([0; WORDS]);
    /// All possible node ids.
    pub const ALL: NodeSet = NodeSet([u64::MAX; WORDS]);

    /// The set of one node.
    pub fn one(node: NodeId) -> NodeSet {
        NodeSet::EMPTY.with(node)
    }

    /// Builds a set from a bitmap in which bit n stands for node n.
    pub const fn of_low_bits(bits: u64) -> NodeSet {
        let mut words = [0; WORDS];
        words[0] = bits;
        NodeSet(words)
    }

    /// Returns the set as a 64-bit bitmap, or `None` if it has a node id of 64 or more.
    pub fn low_bits(self) -> Option<u64> {
        self.0[1..]
            .iter()
            .all(|&word| word == 0)
            .then_some(self.0[0])
    }

    /// Whether the set contains `node`.
    pub fn contains(self, node: NodeId) -> bool {
        let (word, bit) = word_and_bit(node);
        self.0.get(word).is_some_and(|held| held & bit != 0)
    }

    /// Adds a node. Returns false if it was already in the set.
    pub fn insert(&mut self, node: NodeId) -> bool {
        let fresh = !self.contains(node);
        *self = self.with(node);
        fresh
    }

    /// Removes a node. Returns false if it was not in the set.
    pub fn remove(&mut self, node: NodeId) -> bool {
        let held = self.contains(node);
        *self = self.without(node);
        held
    }

    /// Returns this set with `node` added.
    #[must_use]
    pub fn with(mut self, node: NodeId) -> NodeSet {
        let (word, bit) = word_and_bit(node);
        if let Some(held) = self.0.get_mut(word) {
            *held |= bit;
        }
        self
    }

    /// Returns this set with `node` removed.
    #[must_use]
    pub fn without(mut self, node: NodeId) -> NodeSet {
        let (word, bit) = word_and_bit(node);
        if let Some(held) = self.0.get_mut(word) {
            *held &= !bit;
        }
        self
    }

    /// The nodes that are in either set.
    #[must_use]
    pub fn union(self, other: NodeSet) -> NodeSet {
        self.word_by_word(other, |a, b| a | b)
    }

    /// The nodes that are in both sets.
    #[must_use]
    pub fn intersection(self, other: NodeSet) -> NodeSet {
        self.word_by_word(other, |a, b| a & b)
    }

    /// Nodes of this set that are not in the other.
    #[must_use]
    pub fn difference(self, other: NodeSet) -> NodeSet {
        self.word_by_word(other, |a, b| a & !b)
    }

    /// Every node that is not in this set.
    #[must_use]
    pub fn complement(self) -> NodeSet {
        NodeSet::ALL.difference(self)
    }

    fn word_by_word(self, other: NodeSet, of: impl Fn(u64, u64) -> u64) -> NodeSet {
        NodeSet(std::array::from_fn(|word| of(self.0[word], other.0[word])))
    }

    /// Whether every node of this set is in `other`.
    pub fn is_subset(self, other: NodeSet) -> bool {
        self.difference(other).is_empty()
    }

    /// How many nodes.
    pub fn len(self) -> usize {
        self.0.iter().map(|word| word.count_ones() as usize).sum()
    }

    /// Whether the set is empty.
    pub fn is_empty(self) -> bool {
        self == NodeSet::EMPTY
    }

    /// The node with the lowest id.
    pub fn first(self) -> Option<NodeId> {
        self.iter().next()
    }

    /// The nodes, lowest id first.
    pub fn iter(self) -> NodeSetIter {
        NodeSetIter {
            left: self.0,
            word: 0,
        }
    }
}

/// A node's word index and bit mask in the bitmap.
fn word_and_bit(node: NodeId) -> (usize, u64) {
    debug_assert!(
        node.0 < NodeId::LIMIT,
        "node id {} is not below {}",
        node.0,
        NodeId::LIMIT
    );
    (usize::from(node.0 / 64), 1 << (node.0 % 64))
}

/// Iterates over a [`NodeSet`], lowest id first.
#[derive(Clone, Debug)]
pub struct NodeSetIter {
    left: [u64; WORDS],
    /// The current index in `left`. Earlier words are exhausted.
    word: usize,
}

impl Iterator for NodeSetIter {
    type Item = NodeId;

    fn next(&mut self) -> Option<NodeId> {
        while self.word < WORDS {
            let left = &mut self.left[self.word];
            if *left != 0 {
                let bit = left.trailing_zeros() as u16;
                *left &= *left - 1;
                return Some(NodeId(self.word as u16 * 64 + bit));
            }
            self.word += 1;
        }
        None
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        let n = NodeSet(self.left).len();
        (n, Some(n))
    }
}

impl ExactSizeIterator for NodeSetIter {}

impl IntoIterator for NodeSet {
    type Item = NodeId;
    type IntoIter = NodeSetIter;

    fn into_iter(self) -> NodeSetIter {
        self.iter()
    }
}

impl FromIterator<NodeId> for NodeSet {
    fn from_iter<I: IntoIterator<Item = NodeId>>(nodes: I) -> NodeSet {
        nodes.into_iter().fold(NodeSet::EMPTY, NodeSet::with)
    }
}

impl fmt::Display for NodeSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("{")?;
        for (i, node) in self.iter().enumerate() {
            if i > 0 {
                f.write_str(" ")?;
            }
            write!(f, "{node}")?;
        }
        f.write_str("}")
    }
}

impl fmt::Debug for NodeSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A condition on the set of nodes that have responded.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Quorum {
    /// At least `k` nodes of the set.
    AtLeast {
        /// The number of nodes required.
        k: u8,
        /// The nodes that count.
        of: NodeSet,
    },
    /// All of these quorums. An empty list is always satisfied.
    All(Vec<Quorum>),
    /// At least one of these quorums. An empty list is never satisfied.
    Any(Vec<Quorum>),
}

impl Quorum {
    /// Whether `nodes` satisfy the quorum.
    pub fn satisfied(&self, nodes: NodeSet) -> bool {
        match self {
            Quorum::AtLeast { k, of } => nodes.intersection(*of).len() >= usize::from(*k),
            Quorum::All(parts) => parts.iter().all(|part| part.satisfied(nodes)),
            Quorum::Any(parts) => parts.iter().any(|part| part.satisfied(nodes)),
        }
    }

    /// Whether the quorum is unreachable without the `lost` nodes.
    pub fn blocked(&self, lost: NodeSet) -> bool {
        !self.satisfied(lost.complement())
    }

    /// The highest LSN that a satisfying set of nodes has reached, where `at(n)` is node n's LSN. With SCLs this is the
    /// PGCL. It is the k-th highest for `AtLeast`, the minimum for `All` and the maximum for `Any`.
    pub fn reached(&self, at: &impl Fn(NodeId) -> Lsn) -> Lsn {
        match self {
            Quorum::AtLeast { k: 0, .. } => Lsn::MAX,
            Quorum::AtLeast { k, of } => {
                let mut lsns: SmallVec<[Lsn; 8]> = of.iter().map(at).collect();
                let k = usize::from(*k);
                if k > lsns.len() {
                    return Lsn::NONE;
                }
                lsns.sort_unstable_by(|a, b| b.cmp(a));
                lsns[k - 1]
            }
            Quorum::All(parts) => parts
                .iter()
                .map(|part| part.reached(at))
                .min()
                .unwrap_or(Lsn::MAX),
            Quorum::Any(parts) => parts
                .iter()
                .map(|part| part.reached(at))
                .max()
                .unwrap_or(Lsn::NONE),
        }
    }
}

impl fmt::Display for Quorum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (parts, word) = match self {
            Quorum::AtLeast { k, of } => return write!(f, "{k}/{} {of}", of.len()),
            Quorum::All(parts) => (parts, " AND "),
            Quorum::Any(parts) => (parts, " OR "),
        };
        f.write_str("(")?;
        for (i, part) in parts.iter().enumerate() {
            if i > 0 {
                f.write_str(word)?;
            }
            write!(f, "{part}")?;
        }
        f.write_str(")")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(ids: &[u16]) -> NodeSet {
        ids.iter().map(|&id| NodeId(id)).collect()
    }

    fn four_of_six() -> Quorum {
        Quorum::AtLeast {
            k: 4,
            of: set(&[0, 1, 2, 3, 4, 5]),
        }
    }

    #[test]
    fn a_group_counts_its_own_nodes_only() {
        let quorum = four_of_six();
        assert!(quorum.satisfied(set(&[0, 1, 2, 3])));
        assert!(!quorum.satisfied(set(&[0, 1, 2, 9])));
        assert!(!quorum.blocked(set(&[4, 5])));
        assert!(quorum.blocked(set(&[3, 4, 5])));
    }

    #[test]
    fn empty_combinations() {
        assert!(Quorum::All(vec![]).satisfied(NodeSet::EMPTY));
        assert!(!Quorum::Any(vec![]).satisfied(NodeSet::ALL));
    }

    #[test]
    fn reached_is_the_kth_highest() {
        let scls = [105, 103, 103, 103, 101, 105];
        let at = |n: NodeId| Lsn(scls[usize::from(n.0)]);
        assert_eq!(four_of_six().reached(&at), Lsn(103));
        let half = Quorum::AtLeast {
            k: 2,
            of: set(&[0, 5]),
        };
        assert_eq!(
            Quorum::All(vec![four_of_six(), half.clone()]).reached(&at),
            Lsn(103)
        );
        assert_eq!(
            Quorum::Any(vec![four_of_six(), half]).reached(&at),
            Lsn(105)
        );
    }

    #[test]
    fn the_text_of_a_joint_quorum() {
        let of = set(&[0, 1, 2, 3, 4, 6]);
        let joint = Quorum::All(vec![four_of_six(), Quorum::AtLeast { k: 4, of }]);
        assert_eq!(
            joint.to_string(),
            "(4/6 {n0 n1 n2 n3 n4 n5} AND 4/6 {n0 n1 n2 n3 n4 n6})"
        );
    }

    #[test]
    fn sets_behave_like_sets() {
        let mut s = set(&[3, 1]);
        assert!(s.insert(NodeId(63)) && !s.insert(NodeId(1)));
        assert_eq!(s.iter().map(|n| n.0).collect::<Vec<_>>(), [1, 3, 63]);
        assert!(s.remove(NodeId(1)) && !s.remove(NodeId(1)));
        assert_eq!((s.len(), s.first()), (2, Some(NodeId(3))));
        assert!(set(&[3]).is_subset(s) && !set(&[1]).is_subset(s));
    }

    #[test]
    fn sets_of_many_nodes_behave_like_sets() {
        let ids = [0, 63, 64, 127, 500, NodeId::LIMIT - 1];
        let s = set(&ids);
        assert_eq!(s.iter().map(|n| n.0).collect::<Vec<_>>(), ids);
        assert_eq!((s.len(), s.iter().len(), s.low_bits()), (6, 6, None));
        assert!(s.contains(NodeId(500)) && !s.contains(NodeId(436)));
        assert_eq!(s.difference(set(&ids[3..])), set(&ids[..3]));
        assert_eq!(s.complement().len(), usize::from(NodeId::LIMIT) - 6);
        assert_eq!(set(&[1, 63]).low_bits(), Some(2 | 1 << 63));
        assert_eq!(NodeSet::of_low_bits(2 | 1 << 63), set(&[1, 63]));
    }
}
