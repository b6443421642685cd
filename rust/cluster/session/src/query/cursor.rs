//! Reads the stored rows of a range one at a time, with an optional filter and row locks.

use std::sync::Arc;
use std::vec::IntoIter;

use aurora_engine::{
    Cursor, IndexCursor, LockMode, LockWaitPolicy, LockingCursor, RangeSpec, RowView, Table, Txn,
};
use aurora_page::{Lsn, Schema};
use aurora_scan::expr::{BoundExpr, Expr};

use crate::error::{Error, Result};
use crate::fork::ForkSafe;
use crate::query::scan::Order;
use crate::statement::long_values::LongValues;
use crate::step::{Engine, Tried, Waiter};
use crate::typing::Typing;

/// Conditions that are bound to the columns of a table.
pub struct Filter(Vec<BoundExpr>);

impl Filter {
    /// Binds a condition and checks its type.
    pub fn bind(table: &Table, condition: &Expr) -> Result<Filter> {
        Filter::bind_typed(Typing::of(table), condition)
    }

    /// The same for a table whose database may have a collation.
    pub fn bind_typed(typing: Typing<'_>, condition: &Expr) -> Result<Filter> {
        let typed = typing.compared(condition);
        let typed =
            typed.map_err(|error| Error::expression(format!("where={condition}"), error))?;
        Filter::bind_all(typing.schema(), &[typed])
    }

    /// Binds conditions that must all be true. They stay a list: joined by AND, many would nest too deeply.
    pub(super) fn bind_all(schema: &Schema, conditions: &[Expr]) -> Result<Filter> {
        let bind = |condition: &Expr| {
            let bound = condition.bind(schema);
            let bound = bound.and_then(|bound| bound.expect_condition().map(|()| bound));
            bound.map_err(|error| Error::expression(format!("where={condition}"), error))
        };
        conditions
            .iter()
            .map(bind)
            .collect::<Result<_>>()
            .map(Filter)
    }

    /// Whether every condition is true for a row. Null counts as false.
    fn test(
        &self,
        engine: &Engine,
        at: Lsn,
        table: &Table,
        row: &RowView,
        long: &mut LongValues,
    ) -> Tried<bool> {
        for condition in &self.0 {
            match long.evaluate(engine, at, table, row, condition, |row| condition.test(row))? {
                Ok(Some(true)) => {}
                Ok(_) => return Ok(false),
                Err(source) => {
                    let context = format!("where={}", condition.expr());
                    return Err(Error::Evaluation { context, source }.into());
                }
            }
        }
        Ok(true)
    }
}

/// The engine's cursor.
enum Source {
    Plain(Cursor),
    Index(Box<IndexCursor>),
    Locking(Box<LockingCursor>),
}

/// A position in a range. It fetches one leaf's rows at a time.
///
/// Call [`RowCursor::peek`] in a step of the transaction, and [`RowCursor::advance`] once the row
/// has been consumed. A step that halts in between sees the same row again.
pub struct RowCursor {
    table: Arc<Table>,
    order: Order,
    range: RangeSpec,
    filter: Option<Filter>,
    locking: Option<(LockMode, LockWaitPolicy)>,
    source: Option<ForkSafe<Source>>,
    /// Further ranges, which are opened with the first and read after it.
    further_ranges: Vec<RangeSpec>,
    /// Their cursors. The next one is the last.
    further: Vec<ForkSafe<Source>>,
    /// The fetched rows after `current`.
    rows: ForkSafe<IntoIter<RowView>>,
    current: Option<RowView>,
    /// The read point of `current` and `rows`.
    at: Lsn,
    /// Rows that the limit still allows; 0 at the end.
    left: usize,
    long: LongValues,
}

impl RowCursor {
    /// A cursor before the first row of a range.
    pub fn new(
        table: Arc<Table>,
        order: Order,
        mut range: RangeSpec,
        filter: Option<Filter>,
    ) -> RowCursor {
        // With a filter, the limit counts the rows that pass, so the engine cannot apply it.
        let left = range.limit.take_if(|_| filter.is_some());
        RowCursor {
            table,
            order,
            range,
            filter,
            locking: None,
            source: None,
            further_ranges: Vec::new(),
            further: Vec::new(),
            rows: ForkSafe::new(Vec::new().into_iter()),
            current: None,
            at: Lsn::NONE,
            left: left.unwrap_or(usize::MAX),
            long: LongValues::default(),
        }
    }

    /// Makes it go on with other ranges. The limit of the first counts the rows of all.
    #[must_use]
    pub fn followed_by(mut self, ranges: Vec<RangeSpec>) -> RowCursor {
        if !ranges.is_empty() {
            self.left = self.range.limit.unwrap_or(self.left);
        }
        RowCursor {
            further_ranges: ranges,
            ..self
        }
    }

    /// Locks each row that passes the filter before returning it.
    pub fn set_locking(&mut self, locking: Option<(LockMode, LockWaitPolicy)>) {
        self.locking = locking;
    }

    /// Whether it has reached its end or was closed.
    #[inline]
    pub fn is_done(&self) -> bool {
        self.left == 0
    }

    /// The current row, its read point and the reader of its long values; `None` at the end.
    #[inline]
    pub fn peek(
        &mut self,
        waiter: impl Waiter,
        engine: &Engine,
        txn: &mut Txn,
    ) -> Tried<Option<(&RowView, Lsn, &mut LongValues)>> {
        while !self.is_done() {
            if self.current.is_none() {
                self.current = self.rows.get_mut().next();
            }
            let Some(row) = &self.current else {
                self.fetch(waiter, engine, txn)?;
                continue;
            };
            match &self.filter {
                Some(filter)
                    if !filter.test(engine, self.at, &self.table, row, &mut self.long)? =>
                {
                    self.discard()
                }
                _ => break,
            }
        }
        Ok(self
            .current
            .as_ref()
            .map(|row| (row, self.at, &mut self.long)))
    }

    /// Moves past the current row.
    #[inline]
    pub fn advance(&mut self) {
        self.discard();
        self.left = self.left.saturating_sub(1);
    }

    /// Ends the iteration and releases its pages.
    pub fn close(&mut self) {
        self.discard();
        (self.source, self.further) = (None, Vec::new());
        self.rows = ForkSafe::new(Vec::new().into_iter());
        self.left = 0;
    }

    #[inline]
    fn discard(&mut self) {
        self.current = None;
        self.long.clear();
    }

    /// Fetches more rows, or marks the end.
    fn fetch(&mut self, waiter: impl Waiter, engine: &Engine, txn: &mut Txn) -> Tried<()> {
        // A filter that few rows pass must not delay an interrupt.
        waiter.check_interrupt()?;
        let source = match &mut self.source {
            Some(source) => source,
            None => {
                engine.begin_statement(txn);
                let source = self.open(engine, txn, &self.range)?;
                let further = self.further_ranges.iter().rev();
                let further = further.map(|range| self.open(engine, txn, range).map(ForkSafe::new));
                self.further = further.collect::<Tried<Vec<_>>>()?;
                self.source.insert(ForkSafe::new(source))
            }
        };
        let fetched = match source.get_mut() {
            Source::Plain(cursor) => match cursor.next_block(engine)? {
                Some(block) => Some((block.rows()?, cursor.at())),
                None => None,
            },
            Source::Index(cursor) => cursor
                .next_rows(engine, txn)?
                .map(|rows| (rows, cursor.at())),
            // The filter runs first here, so that rows which fail it are not locked.
            Source::Locking(cursor) => {
                let mut wanted = |row: &RowView, at: Lsn| -> Tried<bool> {
                    let Some(filter) = &self.filter else {
                        return Ok(true);
                    };
                    waiter.check_interrupt()?;
                    let met = filter.test(engine, at, &self.table, row, &mut self.long)?;
                    self.long.clear();
                    Ok(met)
                };
                let row = cursor.next_if(engine, txn, &mut wanted)?;
                row.map(|row| (vec![row], txn.snapshot()))
            }
        };
        match fetched {
            Some((rows, at)) => (self.rows, self.at) = (ForkSafe::new(rows.into_iter()), at),
            None if !self.further.is_empty() => self.source = self.further.pop(),
            None => self.left = 0,
        }
        Ok(())
    }

    fn open(&self, engine: &Engine, txn: &Txn, range: &RangeSpec) -> Tried<Source> {
        let (table, range) = (&self.table, range.clone());
        Ok(match (&self.order, self.locking) {
            (Order::Key, None) => Source::Plain(engine.range(txn, table, range)?),
            (Order::Index(index), None) => {
                let index = engine.matching_index(txn, table, index)?;
                Source::Index(Box::new(engine.index_range(txn, table, &index, range)?))
            }
            (order, Some((mode, waiting))) => {
                let cursor = LockingCursor::new(table.clone(), range, waiting).in_mode(mode);
                Source::Locking(Box::new(match order {
                    Order::Key => cursor,
                    Order::Index(index) => cursor.by_index(index.clone()),
                }))
            }
        })
    }
}
