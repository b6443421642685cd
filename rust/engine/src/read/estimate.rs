//! Estimates the rows of a key range from the pages on the paths to its two ends.
//!
//! The paths diverge at some inner page. On each level below it, one of the pages strictly between them is sampled, and
//! the others are assumed to be equally full. A range within two leaves is counted exactly.
//!
//! ```text
//!   first leaf: 30 rows in range | 4 leaves between; the sample has 100 rows | last leaf: 20 rows in range
//!   estimate: 30 + 4 * 100 + 20 = 450
//! ```

use aurora_page::{InnerRef, LeafRef, Lsn, Page, PageId, PageKind};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::Attempt;
use crate::schema::table::Table;
use crate::storage::btree::{LEVELS_MAX, too_deep, tree_page};

/// A page of a tree, whose items are its children or its rows.
enum Node<'a> {
    Inner(InnerRef<'a>),
    Leaf(LeafRef<'a>),
}

impl<'a> Node<'a> {
    fn of(page: &'a Page) -> Attempt<Node<'a>> {
        Ok(match page.kind() {
            PageKind::Leaf => Node::Leaf(LeafRef::new(page)?),
            _ => Node::Inner(InnerRef::new(page)?),
        })
    }

    fn items(&self) -> usize {
        match self {
            Node::Inner(inner) => inner.len() + 1,
            Node::Leaf(leaf) => leaf.len(),
        }
    }

    /// The number of items that lie wholly before a key. `None` stands for the end of the tree.
    fn position(&self, key: Option<&[u8]>) -> usize {
        match self {
            Node::Inner(inner) => key.map_or(inner.len(), |key| inner.child_for(key).0),
            Node::Leaf(leaf) => key.map_or(leaf.len(), |key| leaf.lower_bound(key)),
        }
    }

    fn child(&self, position: usize) -> Option<PageId> {
        match self {
            Node::Inner(inner) => Some(inner.child(position)),
            Node::Leaf(_) => None,
        }
    }
}

impl<V: Volume> Engine<V> {
    /// Estimates the committed rows of a table or an index with `low <= key < high`.
    pub fn estimate_rows(&self, tree: &Table, low: &[u8], high: Option<&[u8]>) -> Attempt<f64> {
        self.estimate_rows_at(self.readable(), tree, low, high)
    }

    pub(crate) fn estimate_rows_at(
        &self,
        at: Lsn,
        tree: &Table,
        low: &[u8],
        high: Option<&[u8]>,
    ) -> Attempt<f64> {
        Ok(self.estimate_range(at, tree, low, high)?.0)
    }

    /// Estimates the rows of a range, and the leaves between its first and its last one.
    pub(crate) fn estimate_range(
        &self,
        at: Lsn,
        tree: &Table,
        low: &[u8],
        high: Option<&[u8]>,
    ) -> Attempt<(f64, f64)> {
        let view = self.view(at);
        tree.check_not_dropped(at)?;
        let (mut first, mut last) = (tree.root, tree.root);
        // `between` estimates the pages strictly between `first` and `last` on this level. `example` is the one to
        // sample.
        let (mut between, mut example) = (0.0, None);
        for _ in 0..LEVELS_MAX {
            let pages = (
                tree_page(&view, tree, first)?,
                tree_page(&view, tree, last)?,
            );
            let (left, right) = (Node::of(&pages.0)?, Node::of(&pages.1)?);
            let (start, end) = (left.position(Some(low)), right.position(high));
            let mut items = match first == last {
                true => end.saturating_sub(start) as f64,
                false => (left.items() - start + end) as f64,
            };
            example = match example {
                Some(page) => {
                    let page = tree_page(&view, tree, page)?;
                    let middle = Node::of(&page)?;
                    items += between * middle.items() as f64;
                    middle.child(middle.items() / 2)
                }
                None if items < 2.0 => None,
                None if first == last => left.child(start.midpoint(end)),
                None if end > 0 => right.child(end / 2),
                None => left.child(start + 1),
            };
            let Some(children) = left.child(start).zip(right.child(end)) else {
                return Ok((items, between));
            };
            // Descend one level. `items` includes the first path's child but not the last path's, so subtract one to
            // count the pages between them.
            ((first, last), between) = (children, (items - 1.0).max(0.0));
        }
        Err(too_deep(tree, at))
    }
}
