//! Searches of inverted indexes, alone or combined with other indexes.

use std::sync::Arc;

use aurora_datum::index::IndexOperator;
use aurora_engine::Index;

use crate::plan::{Expr, Quantifier, Search, SlotSet};

/// A scan that finds the primary keys of its rows in indexes, and reads the rows in that order.
#[derive(Clone, Debug, PartialEq)]
pub struct Probes {
    /// The rows pass all of these. Each has the position of the scan's condition that it stands for, if there is one.
    pub all: Vec<(Option<usize>, Probe)>,
    /// The slots that are read above the scan; `None` stands for all. If the indexes decide a condition, the scan does not
    /// decode a column that only this condition reads.
    pub output: Option<SlotSet>,
}

/// Finds at least the rows that pass a condition.
#[derive(Clone, Debug, PartialEq)]
pub enum Probe {
    Operator(OperatorProbe),
    /// Ranges of an ordered index or of the primary key.
    Ranges(Search),
    And(Vec<Probe>),
    Or(Vec<Probe>),
    /// A part of the condition that no index serves.
    Unindexed,
}

/// An operator on a part of an inverted index.
#[derive(Clone, Debug, PartialEq)]
pub struct OperatorProbe {
    pub index: Arc<Index>,
    pub part: u8,
    pub operator: &'static IndexOperator,
    /// The arguments other than the indexed one. They are computed when the scan starts.
    pub arguments: Vec<Expr>,
    /// Set if the only argument is an array of arguments, as in `name LIKE ANY ($1)`.
    pub quantifier: Option<Quantifier>,
}

/// Defines the list of a probe's expressions, by shared or by mutable reference.
macro_rules! traversal {
    ($exprs:ident, $iter:ident $(, $mutable:tt)?) => {
        impl Probe {
            pub fn $exprs(&$($mutable)? self) -> Vec<&$($mutable)? Expr> {
                match self {
                    Probe::Operator(probe) => probe.arguments.$iter().collect(),
                    Probe::Ranges(search) => search.$exprs().collect(),
                    Probe::And(parts) | Probe::Or(parts) => parts.$iter().flat_map(Probe::$exprs).collect(),
                    Probe::Unindexed => Vec::new(),
                }
            }
        }
    };
}

traversal!(exprs, iter);
traversal!(exprs_mut, iter_mut, mut);

impl Probe {
    /// Adds a search without ranges for each tree that it reads, unless `trees` has that already.
    pub fn add_trees(&self, trees: &mut Vec<Search>) {
        let index = match self {
            Probe::Operator(probe) => Some(probe.index.clone()),
            Probe::Ranges(search) => search.index.clone(),
            Probe::And(parts) | Probe::Or(parts) => {
                return parts.iter().for_each(|part| part.add_trees(trees));
            }
            Probe::Unindexed => return,
        };
        let id = |index: &Option<Arc<Index>>| index.as_ref().map(|index| index.tree.id);
        if trees.iter().all(|known| id(&known.index) != id(&index)) {
            trees.push(Search {
                index,
                ranges: Vec::new(),
            });
        }
    }

    /// Whether it reads an inverted index.
    pub fn has_operator(&self) -> bool {
        match self {
            Probe::Operator(_) => true,
            Probe::And(parts) | Probe::Or(parts) => parts.iter().any(Probe::has_operator),
            Probe::Ranges(_) | Probe::Unindexed => false,
        }
    }
}
