//! The Python binding. It converts arguments, releases the GIL, calls `aurora_session` or the
//! runtime, and wraps the results.
//!
//! - An operation is first tried with the GIL held. The GIL is released only to wait, for example
//!   for a page or a durable commit, and Ctrl-C ends such a wait.
//! - Row objects are built directly from the page's columns.
//! - A thread that holds the GIL never waits for a lock whose holder may need the GIL.
//! - Errors are the classes of `aurora_engine.exceptions`, the only module of the package that is
//!   imported by name. Other Python objects are registered at import: see `interpreter::hooks`.
//! - Every call fails in a forked process, where destructors do nothing.
//!
//! A module imports only from those listed before it.
//!
//! | module | contents |
//! |---|---|
//! | `interpreter` | the GIL, signals, exit, the allocator, registered Python objects |
//! | `exceptions` | raising the classes of `aurora_engine.exceptions` |
//! | `convert` | values, rows, schemas and errors between Rust and Python |
//! | `expr` | expressions |
//! | `session` | how the session crate blocks and fails under Python |
//! | `db` | the open cluster that all classes share |
//! | `table` | table and index handles, input rows |
//! | `files` | splitting and converting the text of files |
//! | `statement` | the operations of a transaction, for threads and event loops alike |
//! | `query` | scans and queries |
//! | `sql` | SQL statements, sessions and results |
//! | `event_loop` | the futures behind the asyncio classes |
//! | `transaction` | transactions, savepoints, views and retries |
//! | `cluster` | the cluster, its instances and their administration |
//! | `aio` | the asyncio classes |
//! | `ddl` | schema changes and statistics |
//! | `changes` | the change log and region replicas |
//! | `server` | the PostgreSQL server |
//! | `node` | the storage server of a distributed cluster |
//! | `testing` | functions that only the tests call |

mod aio;
mod changes;
mod cluster;
mod convert;
mod db;
mod ddl;
mod event_loop;
mod exceptions;
mod expr;
mod files;
mod interpreter;
mod node;
mod query;
mod server;
mod session;
mod sql;
mod statement;
mod table;
mod testing;
mod transaction;

use pyo3::prelude::*;

/// The compiled part of aurora_engine.
// Rows are built through CPython's slots, and no test runs without the GIL.
#[pymodule(gil_used = true)]
mod _engine {
    use pyo3::prelude::*;

    #[pymodule_export]
    use super::aio::{Aio, AsyncRowIterator, AsyncTransaction};
    #[pymodule_export]
    use super::changes::mysql::{MySqlApplier, MySqlQuery, is_binlog_position};
    #[pymodule_export]
    use super::changes::replication::{
        Applier, AttachedLog, replication_state, update_replication_state,
    };
    #[pymodule_export]
    use super::changes::rows::RowChanges;
    #[pymodule_export]
    use super::changes::stream::{
        LogReader, LoggedLoad, change_log, change_log_at, purge_change_log, set_change_log,
    };
    #[pymodule_export]
    use super::cluster::backup::{backups, copy_snapshot, explain_restore};
    #[pymodule_export]
    use super::cluster::budget::default_memory_bytes;
    #[pymodule_export]
    use super::cluster::faults::Faults;
    #[pymodule_export]
    use super::cluster::handle::Cluster;
    #[pymodule_export]
    use super::cluster::instance::Instance;
    #[pymodule_export]
    use super::convert::iterable::bounded;
    #[pymodule_export]
    use super::convert::schema::PySchema;
    #[pymodule_export]
    use super::ddl::alter::{add_column, drop_column, rename_column, set_default, widen_column};
    #[pymodule_export]
    use super::ddl::constraints::{
        add_check, add_reference, create_index, drop_constraint, drop_index, drop_not_null,
        set_not_null,
    };
    #[pymodule_export]
    use super::ddl::objects::{full_name, has_dependents, sql_in_database, stored_name};
    #[pymodule_export]
    use super::ddl::statistics::{analyze, statistics};
    #[pymodule_export]
    use super::ddl::tables::{
        create_table, drop_table, open_table, rename_table, table_name, table_names, table_schema,
        truncate,
    };
    #[pymodule_export]
    use super::event_loop::ready::Ready;
    #[pymodule_export]
    use super::expr::expression::{_case, Agg, Expr, coalesce, col, count, lit};
    #[pymodule_export]
    use super::expr::functions::{TextFunctions, TimeFunctions};
    #[pymodule_export]
    use super::files::{Cells, CsvSplitter, TextStyle, TypeGuess, arrow_columns};
    #[pymodule_export]
    use super::interpreter::hooks::register_hooks;
    #[pymodule_export]
    use super::interpreter::signals::Cancellable;
    #[pymodule_export]
    use super::node::{
        MetadataServer, StorageNode, drop_distributed, make_certificates, recover_manifest, survey,
    };
    #[pymodule_export]
    use super::query::scan::{GroupBy, Scan};
    #[pymodule_export]
    use super::server::Listener;
    #[pymodule_export]
    use super::sql::result::{SqlResult, SqlRows};
    #[pymodule_export]
    use super::sql::session::{SqlSession, split_sql, sql_statements};
    #[pymodule_export]
    use super::sql::stored_text::{sql_text_of, sql_value_of};
    #[pymodule_export]
    use super::statement::commit::PyCommit;
    #[pymodule_export]
    use super::statement::range::RowIterator;
    #[pymodule_export]
    use super::table::batches::Batches;
    #[pymodule_export]
    use super::table::handle::PyTable;
    #[pymodule_export]
    use super::table::index::PyIndex;
    #[pymodule_export]
    use super::testing::{lock_waiters, sql_functions, stretch_deadlines};
    #[pymodule_export]
    use super::transaction::blocking::Transaction;
    #[pymodule_export]
    use super::transaction::retry::Retry;
    #[pymodule_export]
    use super::transaction::savepoint::{AsyncSavepoint, Savepoint};
    #[pymodule_export]
    use super::transaction::view::View;

    #[pymodule_init]
    fn init(module: &Bound<'_, PyModule>) -> PyResult<()> {
        crate::interpreter::allocator::configure();
        crate::interpreter::exit::watch(module)?;
        aurora_session::watch_forks();
        aurora_sql::install_sql_calls();
        module.add("__version__", env!("CARGO_PKG_VERSION"))
    }
}
