//! A map whose copies share what they have in common, so that a new state of the catalog costs only its changes.

use std::hash::{BuildHasher, Hash};
use std::sync::Arc;

use rustc_hash::FxBuildHasher;

const BITS: u32 = 4;
const LEAF_ENTRIES_MAX: usize = 24;

/// It keeps only the hashes of its keys. So a search may also give the values of another key, and callers test them.
#[derive(Clone, Debug)]
pub struct Multimap<V>(Arc<Node<V>>);

#[derive(Clone, Debug)]
enum Node<V> {
    Leaf(Vec<(u64, V)>),
    Branch(Vec<Multimap<V>>),
}

/// What a key is stored as.
pub fn hash_of(key: impl Hash) -> u64 {
    FxBuildHasher.hash_one(key)
}

fn child_at(hash: u64, shift: u32) -> usize {
    (hash >> shift) as usize & ((1 << BITS) - 1)
}

impl<V> Default for Multimap<V> {
    fn default() -> Self {
        Multimap(Arc::new(Node::Leaf(Vec::new())))
    }
}

impl<V: Clone> Multimap<V> {
    pub fn get(&self, hash: u64) -> impl Iterator<Item = &V> {
        let (mut node, mut shift) = (&*self.0, 0);
        let entries = loop {
            match node {
                Node::Leaf(entries) => break entries,
                Node::Branch(children) => node = &children[child_at(hash, shift)].0,
            }
            shift += BITS;
        };
        let own = entries.iter().filter(move |entry| entry.0 == hash);
        own.map(|entry| &entry.1)
    }

    pub fn insert(&mut self, hash: u64, value: V) {
        self.insert_at(hash, value, 0);
    }

    fn insert_at(&mut self, hash: u64, value: V, shift: u32) {
        let node = Arc::make_mut(&mut self.0);
        match node {
            Node::Branch(children) => {
                children[child_at(hash, shift)].insert_at(hash, value, shift + BITS);
            }
            // No split can part the values of one key.
            Node::Leaf(entries) if entries.len() < LEAF_ENTRIES_MAX || entries[0].0 == hash => {
                entries.push((hash, value));
            }
            Node::Leaf(entries) => {
                let mut parts = vec![Vec::new(); 1 << BITS];
                for entry in entries.drain(..).chain([(hash, value)]) {
                    parts[child_at(entry.0, shift)].push(entry);
                }
                let leaf = |entries| Multimap(Arc::new(Node::Leaf(entries)));
                *node = Node::Branch(parts.into_iter().map(leaf).collect());
            }
        }
    }

    /// Removes the values of a key that `is_it` selects.
    pub fn remove(&mut self, hash: u64, is_it: impl Fn(&V) -> bool) {
        let (mut map, mut shift) = (self, 0);
        loop {
            match Arc::make_mut(&mut map.0) {
                Node::Leaf(entries) => {
                    return entries.retain(|entry| entry.0 != hash || !is_it(&entry.1));
                }
                Node::Branch(children) => map = &mut children[child_at(hash, shift)],
            }
            shift += BITS;
        }
    }

    /// Visits all values, in no particular order.
    pub fn each(&self, visit: &mut impl FnMut(&V)) {
        match &*self.0 {
            Node::Leaf(entries) => entries.iter().for_each(|entry| visit(&entry.1)),
            Node::Branch(children) => children.iter().for_each(|child| child.each(visit)),
        }
    }
}
