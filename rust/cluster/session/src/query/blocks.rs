//! The input of a scan at this instance: blocks of rows in key or index order.

use aurora_engine::{Block, Cursor, IndexCursor, LeafWalk};
use aurora_page::Lsn;
use aurora_runtime::{Error, NotChosen};

use crate::fork::ForkSafe;
use crate::step::Waiter;
use crate::transaction::Transaction;

/// Of several cursors, the next one is the last.
enum Source {
    Table(Vec<Cursor>),
    Index(Vec<IndexCursor>),
}

/// Blocks of rows, with the read point of the last one.
pub(super) struct BlockSource {
    source: ForkSafe<Source>,
    at: Lsn,
}

impl BlockSource {
    /// The rows of ranges of a table as of a read point, beginning with the last cursor.
    pub fn table(cursors: Vec<Cursor>, at: Lsn) -> BlockSource {
        let source = ForkSafe::new(Source::Table(cursors));
        BlockSource { source, at }
    }

    /// The rows of ranges of an index, beginning with the last cursor. The transaction must stay open while they are read.
    pub fn index(cursors: Vec<IndexCursor>, at: Lsn) -> BlockSource {
        let source = ForkSafe::new(Source::Index(cursors));
        BlockSource { source, at }
    }

    /// The leaves of the range for the storage nodes, or the reason why they cannot run the scan.
    pub fn leaf_walk(&self) -> Result<LeafWalk, NotChosen> {
        let Source::Table(cursors) = &*self.source else {
            return Err(NotChosen::RangeScan);
        };
        match &cursors[..] {
            [cursor] if cursor.is_reverse() => Err(NotChosen::RangeScan),
            [cursor] if cursor.has_own_changes() => Err(NotChosen::OwnChanges),
            [cursor] => cursor.leaf_walk().ok_or(NotChosen::Serializable),
            _ => Err(NotChosen::RangeScan),
        }
    }

    /// The read point of the last block.
    pub fn at(&self) -> Lsn {
        self.at
    }

    /// The next rows; `None` at the end.
    pub fn next(
        &mut self,
        waiter: impl Waiter,
        txn: &Transaction,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Option<Block>, Error> {
        match self.source.get_mut() {
            Source::Table(cursors) => txn.scan_step(interrupt, |engine| {
                while let [.., _, cursor] = &mut cursors[..] {
                    if let Some(block) = cursor.next_block(engine)? {
                        return Ok(Some(block));
                    }
                    cursors.pop();
                }
                cursors[0].next_block(engine)
            }),
            Source::Index(cursors) => {
                let next = txn.scan_step_within(waiter, interrupt, |engine, txn| {
                    while let Some(cursor) = cursors.last_mut() {
                        if let Some(block) = cursor.next_block(engine, txn)? {
                            return Ok(Some((block, txn.snapshot())));
                        }
                        cursors.pop();
                    }
                    Ok(None)
                })?;
                Ok(next.map(|(block, at)| {
                    self.at = at;
                    block
                }))
            }
        }
    }
}
