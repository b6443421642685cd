//! Converts what earlier releases have stored in the catalog.

use std::sync::Arc;
use std::time::Duration;

use aurora_datum::{Context, Result, SqlState};
use aurora_session::{Host, Via};
use aurora_sql_catalog::EngineCatalog;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_execute::logical::Slots;
use aurora_sql_execute::{Timed, with_present_names};
use aurora_sql_schema::{Conversion, Ddl, pending_conversions};
use aurora_sql_syntax::with_large_stack;
use aurora_sql_system::settings::Settings;

use super::database::{SqlDatabase, commit};

/// Neither an unreachable page nor another transaction may hold up an open for longer.
const WAIT_MAX: Duration = Duration::from_secs(10);

impl SqlDatabase {
    /// Converts the old forms in the catalog, and returns what the operator should know. It cannot fail: what is not
    /// converted stays readable, and is tried again the next time.
    pub fn upgrade_catalog(&self, host: &dyn Host) -> Vec<String> {
        let find = || {
            self.db.cluster().or_sql()?.check_writable().or_sql()?;
            let timed = Timed::starting(host, Some(WAIT_MAX));
            pending_conversions(&EngineCatalog::seen_by(&self.db, None, Via(&timed))?)
        };
        // Whoever next creates, takes or drops a slot makes up for a failure.
        let _ = self.sweep_slots(&Timed::starting(host, Some(WAIT_MAX)));
        let mut lines = Vec::new();
        for conversion in find().unwrap_or_default() {
            let notes = match with_large_stack(|| self.convert(host, &conversion)) {
                Ok(notes) => notes,
                // A replica of another cluster takes no changes of its own.
                Err(error) if error.state() == SqlState::READ_ONLY_SQL_TRANSACTION => break,
                Err(error) if error.state() == SqlState::QUERY_CANCELED => {
                    lines.push(format!("the conversion of the catalog has stopped: {error}; the next open continues it"));
                    break;
                }
                // Only a fault of the statement, in SQL's classes 0A, 22, 23 and 42, comes again.
                Err(error) if !["0A", "22", "23", "42"].contains(&&error.state().0[..2]) => {
                    vec![format!(
                        "it was not converted: {error}; the next open tries again"
                    )]
                }
                Err(error) => vec![format!(
                    "it cannot be converted: {error}; replace or drop it"
                )],
            };
            let (subject, database) = (&conversion.subject, &conversion.database);
            let line = |note| format!("{subject} in database {database}: {note}");
            lines.extend(notes.into_iter().map(line));
        }
        lines
    }

    /// Deletes the temporary slots that a crash has left. No view shows them, and they would keep the log.
    fn sweep_slots(&self, host: &dyn Host) -> Result<()> {
        self.db.cluster().or_sql()?.check_writable().or_sql()?;
        let slots = Slots {
            db: self.db.clone(),
            settings: self.defaults.clone(),
            context: Context::default(),
            host,
            with_present_names,
        };
        slots.sweep().map(drop)
    }

    fn convert(&self, host: &dyn Host, conversion: &Conversion) -> Result<Vec<String>> {
        let mut settings = Settings::clone(&self.defaults);
        Arc::make_mut(&mut settings.path)
            .database
            .clone_from(&conversion.database);
        let (settings, txn) = (
            &Arc::new(settings),
            &self.begin(host, &self.defaults, false)?,
        );
        let timed = Timed {
            lock_timeout: Some(WAIT_MAX),
            ..Timed::starting(host, None)
        };
        let ddl = Ddl {
            txn,
            is_alone: true,
            waiter: Via(&timed),
            text: "",
            client: None,
            context: &Context {
                statement_us: self.now_us()?,
                ..Context::default()
            },
            settings,
            excludes_readers: false,
            states: None,
        };
        let notes = ddl.isolated(|ddl| (conversion.run)(ddl))?;
        commit(txn, host, settings).map(|()| notes)
    }
}
