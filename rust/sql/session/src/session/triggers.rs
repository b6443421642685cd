//! Fires the triggers that belong to no SQL statement: those of the Python API's writes, and the deferred ones.

use std::sync::Arc;

use aurora_datum::{Context, Result};
use aurora_session::{Host, RowChange, TableHandle, Transaction, Via};
use aurora_sql_binder::{
    Namespace, bind_domain_guard, bind_partition_tree, bind_trigger_condition,
};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::materialized::refuse_materialized;
use aurora_sql_catalog::{EngineCatalog, FullName, SqlTable};
use aurora_sql_execute::{
    DeferredTriggers, Firing, RowsWritten, SessionCheck, Timed, TriggerSupport,
    with_truncate_triggers, write_rows,
};
use aurora_sql_syntax::with_large_stack;
use aurora_sql_system::Inventory;
use aurora_sql_system::settings::Settings;

use super::database::SqlDatabase;
use super::notifications::with_own_outbox;
use super::partitions::write_partitioned;

pub(super) const SUPPORT: TriggerSupport = TriggerSupport {
    bind_condition: bind_trigger_condition,
    bind_domain: |catalog, path, column| {
        let names = Namespace::new(catalog, path)?;
        with_large_stack(|| bind_domain_guard(Some(&names), column))
    },
    bind_partitions: bind_partition_tree,
    read_checks: SessionCheck::all_of,
    at_commit,
};

fn at_commit(txn: &Transaction, host: &dyn Host) -> aurora_session::Result<()> {
    let fire = || match DeferredTriggers::of(txn, host)? {
        Some(state) => with_own_outbox(txn, &state.settings, host, |settings| {
            fire_deferred(txn, settings, host, true)
        }),
        None => Ok(()),
    };
    fire().map_err(|error| aurora_session::Error::Caller(Box::new(error)))
}

/// Fires the pending events that are no longer deferred, or all of them before a commit.
#[inline]
pub(super) fn fire_deferred(
    txn: &Transaction,
    settings: &Arc<Settings>,
    host: &dyn Host,
    is_commit: bool,
) -> Result<()> {
    let Some((txn, state)) =
        DeferredTriggers::of(txn, host)?.and_then(|state| Some((state.txn.upgrade()?, state)))
    else {
        return Ok(());
    };
    let timed = Timed {
        lock_timeout: settings.lock_timeout,
        ..Timed::starting(host, settings.statement_timeout)
    };
    let context = &Context {
        zone: settings.zone.clone(),
        styles: settings.styles,
        ..state.context.clone()
    };
    let firing = Firing {
        txn: &txn,
        settings,
        context,
        host: &timed,
    };
    timed
        .watch(|| DeferredTriggers::fire(firing, is_commit))
        .map_err(|error| timed.explain(error))
        .inspect_err(|_| {
            if is_commit {
                txn.rollback(Via(host));
            }
        })
}

/// An open transaction of the Python API, with its value of `now()`.
type Within<'a> = (&'a Arc<Transaction>, i64);

impl SqlDatabase {
    /// Changes rows of a table as one statement, and fires their triggers. A failure changes nothing.
    pub fn write_rows(
        &self,
        within: Within<'_>,
        host: &dyn Host,
        table: &TableHandle,
        changes: &mut dyn Iterator<Item = Result<RowChange>>,
    ) -> Result<RowsWritten> {
        let table = SqlTable::new(table.clone())?;
        refuse_materialized(table.table(), "change")?;
        self.as_statement(within, host, table.name(), |firing| {
            match table.table().is_partitioned {
                true => write_partitioned(firing, &table, changes),
                false => write_rows(firing, &table, changes),
            }
        })
    }

    /// Removes all rows of tables, restarts their auto-increment columns, and fires their triggers.
    pub fn truncate(&self, within: Within<'_>, host: &dyn Host, names: &[String]) -> Result<()> {
        let (txn, editor) = (within.0, within.0.schema(Via(host)));
        let (mut tables, mut names) = (Vec::new(), names.to_vec());
        for next in 0.. {
            let Some(name) = &names.get(next).cloned() else {
                break;
            };
            let table = editor.existing(name).or_sql()?;
            if table.is_partitioned {
                let mut below =
                    Inventory::of(&EngineCatalog::of(txn, Via(host))?, &self.defaults.path)?
                        .partitions_of(&table);
                below.retain(|of| !names.contains(&of.name));
                names.extend(below.iter().map(|of| of.name.clone()));
            }
            tables.extend(
                txn.drafted(Via(host), name)
                    .or_sql()?
                    .flatten()
                    .map(SqlTable::new)
                    .transpose()?
                    .map(Arc::new),
            );
        }
        let restarted = Vec::from_iter(names.iter().map(|name| (name.as_str(), Some(1))));
        self.as_statement(
            within,
            host,
            names.first().map_or("", String::as_str),
            |firing| {
                with_truncate_triggers(firing, &tables, &|| editor.truncate(&restarted).or_sql())
            },
        )
    }

    /// Does work with the default settings in the database of a table, and undoes it if it fails.
    fn as_statement<T>(
        &self,
        (txn, transaction_us): Within<'_>,
        host: &dyn Host,
        table: &str,
        work: impl FnOnce(Firing<'_>) -> Result<T>,
    ) -> Result<T> {
        let path = Settings::in_database(&FullName::of_stored(table).database).path;
        let settings = self.settings_in(txn, path);
        let context = &self.context(&settings, Some(transaction_us))?;
        let savepoint = txn.savepoint(Via(host), None).or_sql()?;
        let done = Timed::starting(host, None).watch(|| {
            with_own_outbox(txn, &settings, host, |settings| {
                work(Firing {
                    txn,
                    settings,
                    context,
                    host,
                })
            })
        });
        txn.leave_savepoint(Via(host), savepoint, done.is_err())
            .or_sql()?;
        done
    }
}
