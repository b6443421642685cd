//! MySQL's statements that change the schema.
//!
//! CREATE TABLE and ALTER TABLE both edit a design of the table. The design is then checked as a whole, and the engine's
//! table is made to match it.
//!
//! | module | contents |
//! |---|---|
//! | `types`, `columns` | from the definition of a column to what is stored |
//! | `design`, `actions` | a table as it is to be, and the actions that edit it |
//! | `generated`, `temporary` | generated columns and keys, and temporary tables |
//! | `rules` | what MySQL demands of a whole table, and the names that it generates |
//! | `references` | the parents and children of a table |
//! | `expressions`, `members` | the indexes, checks and annotations that a design needs |
//! | `logged`, `logged_labels`, `logged_method`, `logged_values` | what a statement from another server's binary log needs |
//! | `methods` | `ALGORITHM`, `LOCK`, and the wait for readers |
//! | `modes` | extended columns, and other storage engines |
//! | `numbering` | the values of a new auto-increment column |
//! | `partitions`, `partition_rows` | the partitions of a design, and the actions on their rows |
//! | `definers` | the accounts that views and stored programs run as |
//! | `apply` | creates or changes the engine's table |
//! | `tables`, `create_as`, `databases`, `views`, `programs`, `triggers`, `accounts`, `grants` | the statements |

mod accounts;
mod actions;
mod apply;
mod columns;
mod create_as;
mod databases;
mod definers;
mod design;
mod expressions;
mod fulltext;
mod generated;
mod grants;
mod logged;
mod logged_labels;
mod logged_method;
mod logged_values;
mod members;
mod methods;
mod modes;
mod numbering;
mod partition_rows;
mod partitions;
mod programs;
mod references;
mod rules;
mod tables;
mod temporary;
mod triggers;
mod types;
mod views;

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::Attempt;
use aurora_session::{Transaction, Waiter};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::mysql::{Scope, no_target};
use aurora_sql_catalog::{Catalog, FullName, Guarded, PUBLIC, SearchPath, SqlTable};
use aurora_sql_syntax::mysql::ddl::Statement;
use aurora_sql_system::Directory;
use aurora_sql_system::settings::Settings;

use super::{Arguments, Ddl};

/// An error with MySQL's number, and with the SQLSTATE by which the other interfaces choose its class.
fn error(number: u16, message: impl Into<String>) -> Error {
    let state = match number {
        1007 => SqlState::DUPLICATE_DATABASE,
        1008 | 1049 => SqlState::INVALID_CATALOG_NAME,
        1044 | 1142 | 1227 => SqlState::INSUFFICIENT_PRIVILEGE,
        1050 => SqlState::DUPLICATE_TABLE,
        1051 | 1824 => SqlState::UNDEFINED_TABLE,
        1054 | 1072 | 3734 => SqlState::UNDEFINED_COLUMN,
        1060 => SqlState::DUPLICATE_COLUMN,
        1061 | 1826 | 3822 => SqlState::DUPLICATE_OBJECT,
        1091 | 1141 | 1176 | 1396 | 3821 | 3940 => SqlState::UNDEFINED_OBJECT,
        1347 => SqlState::WRONG_OBJECT_TYPE,
        1553 | 1701 | 1828 | 1829 | 3730 | 3837 | 3959 => SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
        _ => SqlState::INVALID_TABLE_DEFINITION,
    };
    Error::new(state, message).mysql(number)
}

fn fault<T>(number: u16, message: impl Into<String>) -> Result<T> {
    Err(error(number, message))
}

/// The names of columns, keys and constraints ignore case.
fn is_same_name(one: &str, other: &str) -> bool {
    one == other || one.to_lowercase() == other.to_lowercase()
}

/// Runs writes that neither check foreign keys nor run their actions.
pub fn ignoring_foreign_keys<T>(
    txn: &Transaction,
    waiter: impl Waiter,
    writes: impl FnOnce() -> Result<T>,
) -> Result<T> {
    let set = |checks: bool| {
        let step = txn.step(waiter, |_, txn| {
            let before = txn.checks_foreign_keys();
            txn.set_checks_foreign_keys(checks);
            Attempt::Ok(before)
        });
        step.or_sql()
    };
    let (before, outcome) = (set(false)?, writes());
    let restored = set(before);
    outcome.and_then(|outcome| restored.map(|_| outcome))
}

impl Ddl<'_> {
    /// Runs a statement, and returns its command tag. Its query can read the `variables` of a stored program.
    pub fn run_mysql(&self, statement: &Statement, variables: &Arguments<'_>) -> Result<String> {
        self.begin(true)?;
        self.db().allow_format_8(self.waiter).or_sql()?;
        match self.settings.mysql.foreign_key_checks {
            true => self.dispatch_mysql(statement, variables),
            false => ignoring_foreign_keys(self.txn, self.waiter, || {
                self.dispatch_mysql(statement, variables)
            }),
        }
    }

    fn dispatch_mysql(&self, statement: &Statement, variables: &Arguments<'_>) -> Result<String> {
        match statement {
            Statement::CreateDatabase {
                name,
                is_optional,
                encoding,
            } => self.create_mysql_database(name, *is_optional, encoding),
            Statement::AlterDatabase(name, encoding) => {
                self.alter_mysql_database(name.as_deref(), encoding)
            }
            Statement::DropDatabase { name, is_optional } => {
                self.drop_mysql_database(name, *is_optional)
            }
            Statement::CreateTable {
                name,
                is_temporary,
                is_optional,
                actions,
                source,
            } => match self.create_mysql_table(
                self.new_table_name(name, *is_temporary)?,
                *is_optional,
                actions,
                source.as_ref(),
                variables,
            )? {
                Some(rows) => return Ok(format!("SELECT {rows}")),
                None => Ok(()),
            },
            Statement::AlterTable(name, actions, methods) => {
                self.alter_mysql_table(name, actions, methods)
            }
            Statement::RenameTables(pairs) => pairs.iter().try_for_each(|(old, new)| {
                self.check_not_host_table(old)?;
                self.rename_relation(&self.full_name(old)?, new)
            }),
            Statement::ExtendColumn { table, column } => self.extend_column(table, column),
            Statement::LearnCollation { table, collation } => {
                self.learn_collation(table, *collation)
            }
            Statement::Truncate(name) => self.truncate_mysql_table(name),
            // The session does the other kinds of maintenance, which change nothing.
            Statement::Maintain(operation, names) => self.analyze_mysql_tables(operation, names),
            Statement::Drop {
                is_view,
                names,
                is_optional,
            } => self.drop_relations(*is_view, names, *is_optional),
            Statement::DropTemporary { names, is_optional } => {
                self.drop_temporary_tables(names, *is_optional)
            }
            Statement::Program(statement) => self.run_on_program(statement),
            Statement::View(view) => self.create_mysql_view(view),
            Statement::Account(statement) => self.run_on_accounts(statement),
        }?;
        if statement.awaits_readers() {
            self.await_readers()?;
        }
        Ok(statement.tag().to_owned())
    }

    /// The full name of a table or a view that may be changed.
    fn full_name(&self, path: &[String]) -> Result<FullName> {
        let name = self.path().mysql_name(path)?;
        match name.schema == PUBLIC {
            true => Ok(name),
            false => fault(1044, "information_schema cannot be changed"),
        }
    }

    /// Runs the parts of a change that look names up in the session's database, as if that were another.
    fn in_database<T>(
        &self,
        database: &str,
        work: impl FnOnce(&Ddl<'_>) -> Result<T>,
    ) -> Result<T> {
        let settings = Arc::new(Settings {
            path: Arc::new(SearchPath {
                database: database.to_owned(),
                ..self.path().clone()
            }),
            ..Settings::clone(self.settings)
        });
        work(&Ddl {
            settings: &settings,
            ..*self
        })
    }

    fn directory_of(&self, database: &str) -> Result<Directory> {
        self.in_database(database, |ddl| ddl.directory())
    }

    /// Refuses a user who neither has a privilege on something, nor owns it by PostgreSQL's rules.
    fn require_mysql(&self, on: &Guarded, privilege: &str) -> Result<()> {
        let authority = self.authority()?;
        let is_granted = Scope::around(on).is_some_and(|of| authority.allows_at(&of, privilege));
        if is_granted || authority.owns(on)? {
            return Ok(());
        }
        let user = self.settings.identity.current_user();
        let number = if on.schema().schema.is_empty() {
            1044
        } else {
            1142
        };
        fault(
            number,
            format!("{privilege} command denied to user '{user}' for {on}"),
        )
    }

    /// Locks a table for a change that needs a privilege.
    fn lock_for(&self, name: &FullName, privilege: &str) -> Result<Arc<SqlTable>> {
        let stored = name.stored();
        if self.catalog()?.table(&stored)?.is_none() {
            return Err(match self.objects()?.named(name) {
                Some(_) => error(
                    1347,
                    format!("'{}.{}' is not BASE TABLE", name.database, name.name),
                ),
                None => no_target(&*self.objects()?, name),
            });
        }
        self.lock_checked(&stored, |table| {
            self.require_mysql(&Guarded::Table(table.clone()), privilege)?;
            // Writers then wait at their start, where `lock_wait_timeout` applies.
            self.step(|engine, txn| engine.announce_table_lock(txn, &stored))
        })
    }

    /// With IF EXISTS or IF NOT EXISTS, the error is only a note.
    fn unless_optional(&self, is_optional: bool, number: u16, message: String) -> Result<()> {
        if !is_optional {
            return fault(number, message);
        }
        self.settings.note(number, message);
        Ok(())
    }
}
