//! The rows that a cursor with FOR UPDATE has fetched, for WHERE CURRENT OF.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};

use aurora_session::Transaction;
use aurora_sql_catalog::SqlTable;
use aurora_sql_plan::Statement;
use aurora_sql_system::client::FetchedRow;

pub(super) struct LockedRows {
    /// It must not keep a transaction, and so its locks, from ending.
    txn: Weak<Transaction>,
    tables: Vec<Arc<SqlTable>>,
    /// For each row of the result from `first` on, the row that it has in each table.
    ids: VecDeque<Vec<Option<FetchedRow>>>,
    first: usize,
}

impl LockedRows {
    /// `None` if the statement does not lock the rows of its result.
    pub fn of(statement: &Statement, txn: &Arc<Transaction>) -> Option<Box<LockedRows>> {
        let locks = statement.final_locks();
        (!locks.is_empty()).then(|| {
            Box::new(LockedRows {
                txn: Arc::downgrade(txn),
                tables: locks.iter().map(|lock| lock.table.clone()).collect(),
                ids: VecDeque::new(),
                first: 0,
            })
        })
    }

    /// Adds the next row.
    pub fn push(&mut self, ids: Vec<Option<FetchedRow>>) {
        self.ids.push_back(ids);
    }

    /// Forgets the rows before the one with this index.
    pub fn forget_before(&mut self, index: usize) {
        while self.first < index && self.ids.pop_front().is_some() {
            self.first += 1;
        }
    }

    /// The name of each table, with the row that it has in a row of the result.
    pub fn ids_of(&self, index: Option<usize>) -> Vec<(String, Option<FetchedRow>)> {
        let ids = index
            .filter(|_| self.txn.strong_count() > 0)
            .and_then(|index| self.ids.get(index.checked_sub(self.first)?));
        let id = |table: usize| ids.and_then(|ids| ids[table].clone());
        let tables = self.tables.iter().enumerate();
        tables
            .map(|(at, table)| (table.name().to_owned(), id(at)))
            .collect()
    }
}
