//! Lends the rows of a cursor's block, one at a time.
//!
//! A view of each row would count a reference to its page, which all cores contend for. So the rows of a leaf share one
//! view, and a reader that stops early pays nothing for the others.

use std::vec::IntoIter;

use aurora_page::LeafRef;

use crate::error::Attempt;
use crate::read::cursor::Block;
use crate::storage::row::RowView;

/// A position among some rows. A new walk is at the first of them.
#[derive(Default)]
pub struct RowWalk {
    current: Option<RowView>,
    /// The later rows, if they are in the leaf of the current one.
    slots: IntoIter<u16>,
    /// The later rows otherwise.
    rows: IntoIter<RowView>,
}

impl RowWalk {
    /// Walks the rows of a block, in the order of its range.
    pub fn of_block(block: &Block) -> Attempt<RowWalk> {
        let Some((page, ranks)) = block.leaf() else {
            return block.rows().map(RowWalk::from);
        };
        let leaf = LeafRef::new(page)?;
        let mut slots = Vec::from_iter(ranks.map(|rank| leaf.slot(rank)));
        if block.is_reverse() {
            slots.reverse();
        }
        let mut slots = slots.into_iter();
        Ok(RowWalk {
            current: slots.next().map(|slot| RowView::stored(page.clone(), slot)),
            slots,
            rows: IntoIter::default(),
        })
    }

    /// The current row; `None` at the end.
    #[inline]
    pub fn current(&self) -> Option<&RowView> {
        self.current.as_ref()
    }

    /// Goes to the next row.
    #[inline]
    pub fn advance(&mut self) {
        match (&mut self.current, self.slots.next()) {
            (Some(row), Some(slot)) => row.move_to(slot),
            _ => self.current = self.rows.next(),
        }
    }
}

impl From<Vec<RowView>> for RowWalk {
    fn from(rows: Vec<RowView>) -> RowWalk {
        let mut rows = rows.into_iter();
        RowWalk {
            current: rows.next(),
            slots: IntoIter::default(),
            rows,
        }
    }
}

impl From<Option<RowView>> for RowWalk {
    fn from(current: Option<RowView>) -> RowWalk {
        RowWalk {
            current,
            ..RowWalk::default()
        }
    }
}
