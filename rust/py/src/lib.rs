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
//! | `host` | the same for the SQL crate |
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
//! | `audit` | the audit log |
//! | `changes` | the change log and region replicas |
//! | `server` | the PostgreSQL server |
//! | `node` | the storage server of a distributed cluster |
//! | `testing` | functions that only the tests call |

mod aio;
mod audit;
mod changes;
mod cluster;
mod convert;
mod db;
mod ddl;
mod event_loop;
mod exceptions;
mod expr;
mod files;
mod host;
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
    use super::{
        aio::{Aio, AsyncRowIterator, AsyncTransaction},
        audit::{AuditLog, audit_event, audit_schema_change, set_actor},
        changes::mysql::{MySqlApplier, MySqlQuery, is_binlog_position},
        changes::replication::{Applier, AttachedLog, replication_state, update_replication_state},
        changes::rows::RowChanges,
        changes::stream::{
            LogReader, LoggedLoad, change_log, change_log_at, purge_change_log, set_change_log,
        },
        changes::subscriptions::{
            PostgresApplier, PostgresLink, SubscriptionBatch, connection_parameters,
            on_subscription, subscriptions,
        },
        cluster::backup::{backups, copy_snapshot, explain_restore},
        cluster::budget::default_memory_bytes,
        cluster::faults::Faults,
        cluster::handle::Cluster,
        cluster::instance::{Instance, ReadSession},
        cluster::keys::{change_encryption_key, derived_backup_key, unlock_backup},
        convert::iterable::bounded,
        convert::schema::PySchema,
        ddl::alter::{add_column, drop_column, rename_column, set_default, widen_column},
        ddl::constraints::{
            add_check, add_reference, create_index, drop_constraint, drop_index, drop_not_null,
            set_not_null,
        },
        ddl::objects::{full_name, has_dependents, sql_in_database, stored_name},
        ddl::statistics::{analyze, statistics},
        ddl::tables::{
            create_table, drop_table, open_table, rename_table, table_name, table_names,
            table_schema, truncate,
        },
        event_loop::ready::Ready,
        expr::expression::{_case, Agg, Expr, coalesce, col, count, lit},
        expr::functions::{TextFunctions, TimeFunctions},
        expr::stored::has_rule_versions,
        expr::stored::index_key_lists,
        files::{Cells, CsvSplitter, TextStyle, TypeGuess, arrow_columns},
        interpreter::hooks::register_hooks,
        interpreter::signals::Cancellable,
        node::{
            MetadataServer, StorageNode, certificate_expiry, describe_certificates,
            drop_distributed, make_certificates, recover_manifest, reload_certificates, survey,
        },
        query::scan::{GroupBy, Scan},
        server::Listener,
        sql::block_file::BlockFile,
        sql::result::{SqlResult, SqlRows},
        sql::session::{SqlSession, split_sql, sql_statements},
        sql::stored_text::{sql_text_of, sql_value_of, sql_vector_of},
        statement::commit::PyCommit,
        statement::range::RowIterator,
        table::batches::Batches,
        table::handle::PyTable,
        table::index::PyIndex,
        testing::{lock_waiters, replace_deadline, sql_functions},
        transaction::blocking::Transaction,
        transaction::retry::Retry,
        transaction::savepoint::{AsyncSavepoint, Savepoint},
        transaction::view::View,
    };

    #[pymodule_init]
    fn init(module: &Bound<'_, PyModule>) -> PyResult<()> {
        crate::interpreter::allocator::configure();
        crate::interpreter::exit::watch(module)?;
        aurora_session::watch_forks();
        aurora_sql::install_sql_calls();
        aurora_wire::install_source_connector();
        module.add("__version__", env!("CARGO_PKG_VERSION"))
    }
}
