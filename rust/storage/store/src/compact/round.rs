//! What a driver tells compaction and garbage collection in one call.

use crate::compact::shared::SharedWork;
use crate::types::Roots;

/// How much background work competes with commits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Load {
    /// Few records arrive. All work is done as soon as it is due.
    #[default]
    Light,
    /// Many records arrive, and pages are read from storage. Images, merges and garbage collection take turns, so that
    /// none of them starves, and layers with little garbage are examined less and less often.
    Mixed,
    /// Like `Mixed`, but caches serve the reads. Nobody gains from short record chains, so most images are postponed,
    /// and merges wait for more layers.
    WriteOnly,
}

impl Load {
    /// Whether many records arrive.
    pub fn is_heavy(self) -> bool {
        self != Load::Light
    }
}

/// The conditions of one round of compaction and garbage collection.
#[derive(Clone, Copy, Debug)]
pub struct Round<'a> {
    /// The page versions that must be kept.
    pub roots: &'a Roots,
    /// The load on the volume.
    pub load: Load,
    /// The results of the nodes that ran earlier in this round. They must have had the same roots.
    pub shared: Option<&'a SharedWork>,
}

impl<'a> Round<'a> {
    /// A round of a node that works alone, under a light load.
    pub fn new(roots: &'a Roots) -> Round<'a> {
        Round {
            roots,
            load: Load::Light,
            shared: None,
        }
    }
}
