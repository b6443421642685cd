//! The Python binding of aurora-engine, and nothing else: it extracts arguments, calls, and wraps results.
//!
//! - An operation is tried once with the interpreter attached; only when it must wait (a page, a durable commit) is
//!   the interpreter given free, and Ctrl-C ends that wait.
//! - A row's Python objects are made straight from the page's columns, without values in between.
//! - No lock is waited for while the interpreter is attached, if its holder may want the interpreter.
//! - Errors are the classes of `aurora_engine.exceptions`, with what they say as attributes.
//! - A fork is refused: checked at every call, silent in destructors.
//!
//! | module | contents |
//! |---|---|
//! | `interpreter` | the GIL, signals, the allocator |
//! | `exceptions` | raising the classes of `aurora_engine.exceptions` |
//! | `convert` | values, rows, schemas and errors between Rust and Python |
//! | `expr` | expressions |
//! | `session` | how the session crate blocks and fails under Python |
//! | `db` | the open cluster that all classes share |
//! | `table` | table and index handles, input rows |
//! | `statement` | the operations of a transaction, for threads and event loops alike |
//! | `query` | scans and queries |
//! | `transaction` | transactions, savepoints and views for threads |
//! | `cluster` | the cluster, its instances and their administration |
//! | `aio` | the asyncio classes |
//! | `ddl` | schema changes and statistics |

mod aio;
mod cluster;
mod convert;
mod db;
mod ddl;
mod exceptions;
mod expr;
mod interpreter;
mod query;
mod session;
mod statement;
mod table;
mod transaction;

use pyo3::prelude::*;

/// The compiled part of aurora_engine.
#[pymodule]
mod _engine {
    use pyo3::prelude::*;

    #[pymodule_export]
    use super::aio::classes::{Aio, AsyncRowIterator, AsyncTransaction};
    #[pymodule_export]
    use super::aio::ready::Ready;
    #[pymodule_export]
    use super::cluster::backup::{backups, copy_snapshot, explain_restore};
    #[pymodule_export]
    use super::cluster::faults::Faults;
    #[pymodule_export]
    use super::cluster::handle::Cluster;
    #[pymodule_export]
    use super::cluster::instance::Instance;
    #[pymodule_export]
    use super::convert::schema::PySchema;
    #[pymodule_export]
    use super::ddl::alter::{
        add_column, check_owner_of, drop_column, rename_column, rename_table, set_default,
        truncate, widen_column,
    };
    #[pymodule_export]
    use super::ddl::constraints::{
        add_check, add_reference, create_index, drop_constraint, drop_index, drop_not_null,
        set_not_null,
    };
    #[pymodule_export]
    use super::ddl::statistics::{analyze, statistics};
    #[pymodule_export]
    use super::expr::expression::{_case, Agg, Expr, coalesce, col, count, lit};
    #[pymodule_export]
    use super::expr::functions::{TextFunctions, TimeFunctions};
    #[pymodule_export]
    use super::interpreter::hooks::register_hooks;
    #[pymodule_export]
    use super::interpreter::signals::Cancellable;
    #[pymodule_export]
    use super::query::scan::{GroupBy, Scan};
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
        aurora_session::watch_forks();
        module.add("__version__", env!("CARGO_PKG_VERSION"))
    }
}
