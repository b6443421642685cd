//! MySQL's statements that control or describe a session. An expression in them is kept as the text of a query.

use aurora_datum::Datum;

use super::ddl::RoleChoice;
use super::load::LoadData;
use super::variables::Variable;
use crate::syntax::TransactionModes;

#[derive(Clone, Debug)]
pub enum SessionStatement {
    Begin {
        read_only: Option<bool>,
        takes_snapshot: bool,
    },
    End {
        commits: bool,
        chain: bool,
    },
    Savepoint(String),
    Release(String),
    RollbackTo(String),
    /// Unless `is_lasting`, it applies to the next transaction only.
    SetTransaction {
        modes: TransactionModes,
        is_lasting: bool,
    },
    /// The query has a column for each value that is computed.
    Set {
        assignments: Vec<(Variable, Given)>,
        query: Option<String>,
    },
    SelectInto {
        query: String,
        variables: Vec<String>,
    },
    Do(String),
    Use(String),
    SetRole(RoleChoice),
    Load(Box<LoadData>),
    Kill {
        id: String,
        only_query: bool,
    },
    /// For each table a query that reads it, and whether it is locked for writing.
    LockTables(Vec<(String, bool)>),
    UnlockTables,
    Flush {
        locks_all: bool,
    },
    /// The query gives the statement's text.
    Prepare {
        name: String,
        query: String,
    },
    Execute {
        name: String,
        variables: Vec<String>,
    },
    Deallocate(String),
    /// SIGNAL, RESIGNAL or GET DIAGNOSTICS, which runs as the body of a procedure.
    Program(String),
    Show(Shown),
}

/// The right side of an assignment.
#[derive(Clone, Debug)]
pub enum Given {
    Default,
    Value(Datum),
    Computed,
}

#[derive(Clone, Debug)]
pub enum Shown {
    /// The condition may use the columns `Variable_name` and `Value`.
    Variables {
        is_global: bool,
        condition: Option<String>,
    },
    Status {
        is_global: bool,
        condition: Option<String>,
    },
    Warnings {
        only_errors: bool,
        offset: u64,
        limit: Option<u64>,
    },
    WarningCount {
        only_errors: bool,
    },
    Processes {
        is_full: bool,
    },
    Binlog(BinlogStatement),
}

/// A `SHOW` statement about replication.
#[derive(Clone, Debug)]
pub enum BinlogStatement {
    /// `SHOW BINARY LOGS`
    Logs,
    /// `SHOW BINARY LOG STATUS` or `SHOW MASTER STATUS`
    Status,
    /// `SHOW BINLOG EVENTS`
    Events {
        /// The file after `IN`.
        log: Option<String>,
        /// The position after `FROM`.
        from: Option<u64>,
        /// The number of events to skip.
        offset: u64,
        /// The most events to show.
        limit: Option<u64>,
    },
}
