//! An ordered map whose copies share what they have in common, so that a new state of the catalog costs only its changes.
//!
//! It is a copy-on-write B-tree. Nodes split when they are full, and disappear when they are empty.

use std::hash::{BuildHasher, Hash};
use std::sync::Arc;

use rustc_hash::FxBuildHasher;

const NODE_ENTRIES_MAX: usize = 32;

/// A key, and a number that distinguishes and orders the values of that key.
pub type Position = (u64, u64);

/// Keys are usually hashes. So a search may also give the values of another key, and callers test them.
#[derive(Clone, Debug)]
pub struct Multimap<V>(Arc<Node<V>>);

#[derive(Clone, Debug)]
enum Node<V> {
    Leaf(Vec<(Position, V)>),
    /// Each child comes with its last position.
    Branch(Vec<(Position, Multimap<V>)>),
}

/// What a key is stored as.
pub fn hash_of(key: impl Hash) -> u64 {
    FxBuildHasher.hash_one(key)
}

/// How many entries precede a position.
fn rank<T>(entries: &[(Position, T)], position: Position) -> usize {
    entries.partition_point(|entry| entry.0 < position)
}

fn split_if_full<T>(entries: &mut Vec<T>) -> Option<Vec<T>> {
    (entries.len() > NODE_ENTRIES_MAX).then(|| entries.split_off(NODE_ENTRIES_MAX / 2))
}

impl<V> Default for Multimap<V> {
    fn default() -> Self {
        Multimap(Arc::new(Node::Leaf(Vec::new())))
    }
}

impl<V: Clone> Multimap<V> {
    pub fn at(&self, position: Position) -> Option<&V> {
        let (found, value) = self.leaf_from(position).first()?;
        (*found == position).then_some(value)
    }

    /// The values of a key, in the order of their numbers.
    pub fn get(&self, key: u64) -> impl Iterator<Item = &V> {
        let own = self
            .entries_from((key, 0))
            .take_while(move |entry| entry.0.0 == key);
        own.map(|entry| &entry.1)
    }

    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.entries_from((0, 0)).map(|entry| &entry.1)
    }

    fn entries_from(&self, mut next: Position) -> impl Iterator<Item = &(Position, V)> {
        let leaves = std::iter::from_fn(move || {
            let leaf = self.leaf_from(next);
            let (key, number) = leaf.last()?.0;
            next = (key, number + 1);
            Some(leaf)
        });
        leaves.flatten()
    }

    /// The first entry at or after a position, and the rest of its leaf.
    fn leaf_from(&self, position: Position) -> &[(Position, V)] {
        match (&*self.0, self.child_for(position)) {
            (Node::Leaf(entries), _) => &entries[rank(entries, position)..],
            (_, Some(child)) => child.leaf_from(position),
            (_, None) => &[],
        }
    }

    fn child_for(&self, position: Position) -> Option<&Multimap<V>> {
        match &*self.0 {
            Node::Leaf(_) => None,
            Node::Branch(children) => Some(&children.get(rank(children, position))?.1),
        }
    }

    fn last(&self) -> Option<Position> {
        match &*self.0 {
            Node::Leaf(entries) => Some(entries.last()?.0),
            Node::Branch(children) => Some(children.last()?.0),
        }
    }

    /// Adds, replaces or removes the value at a position.
    pub fn set(&mut self, position: Position, value: Option<V>) {
        let children = Vec::from_iter(std::mem::take(self).with(position, value));
        match &children[..] {
            [] => {}
            [(_, only)] => *self = only.clone(),
            _ => *self = Multimap(Arc::new(Node::Branch(children))),
        }
    }

    /// The nodes that replace this one after a change: none, one or two.
    fn with(
        mut self,
        position: Position,
        value: Option<V>,
    ) -> impl Iterator<Item = (Position, Multimap<V>)> {
        let upper = match Arc::make_mut(&mut self.0) {
            Node::Leaf(entries) => {
                let at = rank(entries, position);
                let exists = entries.get(at).is_some_and(|entry| entry.0 == position);
                entries.splice(
                    at..at + usize::from(exists),
                    value.map(|value| (position, value)),
                );
                split_if_full(entries).map(Node::Leaf)
            }
            Node::Branch(children) => {
                let at = rank(children, position).min(children.len() - 1);
                let (_, child) = children.remove(at);
                children.splice(at..at, child.with(position, value));
                split_if_full(children).map(Node::Branch)
            }
        };
        let nodes = [self]
            .into_iter()
            .chain(upper.map(|node| Multimap(Arc::new(node))));
        nodes.filter_map(|node| Some((node.last()?, node)))
    }

    /// Visits the entries of the leaves that the other map does not share.
    fn each_unshared(&self, other: &Multimap<V>, visit: &mut dyn FnMut(Position, &V)) {
        let Some(last) = self.last() else { return };
        let mut path = std::iter::successors(Some(other), |node| node.child_for(last));
        match &*self.0 {
            _ if path.any(|node| Arc::ptr_eq(&node.0, &self.0)) => {}
            Node::Leaf(entries) => entries
                .iter()
                .for_each(|(position, value)| visit(*position, value)),
            Node::Branch(children) => children
                .iter()
                .for_each(|(_, child)| child.each_unshared(other, visit)),
        }
    }
}

impl<T> Multimap<Arc<T>> {
    /// The sorted positions at which the two maps do not hold the same allocation.
    pub fn differences(&self, other: &Self) -> Vec<Position> {
        let mut positions = Vec::new();
        for (this, that) in [(self, other), (other, self)] {
            this.each_unshared(that, &mut |position, value| {
                if !that
                    .at(position)
                    .is_some_and(|same| Arc::ptr_eq(same, value))
                {
                    positions.push(position);
                }
            });
        }
        positions.sort_unstable();
        positions.dedup();
        positions
    }
}
