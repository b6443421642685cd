//! Changes the settings of a session, and resets its state.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_session::{Host, Transaction};
use aurora_sql_catalog::SearchPath;
use aurora_sql_system::client::{Assignment, ChannelRequest, LastValues};
use aurora_sql_system::settings::{Definition, IDENTITY, Settings};

use super::connection::Session;
use super::database::SqlDatabase;

impl SqlDatabase {
    /// Changes the setting `role` or `session_authorization`.
    pub(super) fn assume(
        &self,
        settings: &mut Settings,
        setting: (&str, Option<&str>),
        txn: Option<&Transaction>,
        host: &dyn Host,
    ) -> Result<()> {
        let identity = self.assumed_identity(settings, setting, txn, host)?;
        settings.set_identity(identity);
        settings.shows_superuser = self.is_superuser(&settings.identity, host).unwrap_or(false);
        Ok(())
    }
}

impl Session {
    /// Changes a setting. Without a value, it returns to the one that the session began with.
    pub(super) fn assign(
        &mut self,
        host: &dyn Host,
        name: &str,
        value: Option<String>,
        is_local: bool,
    ) -> Result<()> {
        let value = self.settings.or_initial(name, value);
        if Definition::named(name).is_ok_and(Definition::needs_superuser)
            && value != self.settings.show(name).ok()
            && !self.is_superuser()
        {
            let message = format!("permission denied to set parameter \"{name}\"");
            return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
        }
        self.assign_permitted(host, name, value, is_local)
    }

    /// Changes a setting, even one that only a superuser may change.
    pub(super) fn assign_permitted(
        &mut self,
        host: &dyn Host,
        name: &str,
        value: Option<String>,
        is_local: bool,
    ) -> Result<()> {
        match IDENTITY.contains(&name) {
            true => self.assume(host, (name, value.as_deref()), is_local)?,
            false => self.set(is_local, |settings| settings.set(name, value.as_deref()))?,
        }
        if let Some(inner) = &mut self.inner {
            inner
                .assignments
                .retain(|earlier| (earlier.name.as_str(), earlier.is_local) != (name, is_local));
            inner.assignments.push(Assignment {
                name: name.to_owned(),
                value,
                shown: self.settings.show(name).unwrap_or_default(),
                is_local,
                is_permitted: true,
            });
        }
        if name == "aurora_read_at" && self.begun().is_none() {
            // A snapshot may have been replaced, and a clone holds memory.
            self.past = None;
        }
        Ok(())
    }

    /// Carries out the calls of `set_config`.
    #[inline]
    pub(super) fn apply_assignments(&mut self, host: &dyn Host) -> Result<()> {
        let assignments = std::mem::take(&mut *self.state.assignments.lock());
        assignments
            .into_iter()
            .try_for_each(|call| match call.is_permitted {
                true => self.assign_permitted(host, &call.name, call.value, call.is_local),
                false => self.assign(host, &call.name, call.value, call.is_local),
            })
    }

    pub(super) fn reset_all(&mut self) -> Result<()> {
        let initial = self
            .settings
            .initial
            .as_ref()
            .unwrap_or(&self.database.defaults)
            .clone();
        self.set(false, |settings| {
            let identity = settings.identity.clone();
            *settings = Settings {
                modes: settings.modes,
                path: Arc::new(SearchPath {
                    database: settings.path.database.clone(),
                    ..SearchPath::clone(&initial.path)
                }),
                session: settings.session.clone(),
                is_standby: settings.is_standby,
                shows_superuser: settings.shows_superuser,
                initial: settings.initial.clone(),
                ..Settings::clone(&initial)
            };
            settings.set_identity(identity);
            Ok(())
        })
    }

    /// Makes the present settings those to which `RESET` returns.
    pub(super) fn keep_as_initial(&mut self) {
        let initial = Settings {
            initial: None,
            ..Settings::clone(&self.settings)
        };
        Arc::make_mut(&mut self.settings).initial = Some(Arc::new(initial));
    }

    pub(super) fn discard_sequences(&self) {
        *self.state.last_values.lock() = LastValues::default();
    }

    /// Returns the session to the state in which it began.
    pub(super) fn discard_all(&mut self, host: &dyn Host) -> Result<()> {
        if self.block.is_some() {
            return Err(Error::new(
                SqlState::ACTIVE_SQL_TRANSACTION,
                "DISCARD ALL cannot run inside a transaction block",
            ));
        }
        self.portals.close_from(0);
        self.deallocate(None)?;
        self.state.advisory_locks.lock().unlock_all();
        self.discard_sequences();
        self.discard_temporary(host)?;
        self.request_channel(ChannelRequest::Unlisten(None), host)?;
        self.assume(host, ("session_authorization", None), false)?;
        self.assign(host, "role", None, false)?;
        self.reset_all()
    }

    /// Changes one of the settings that say who the session is.
    fn assume(
        &mut self,
        host: &dyn Host,
        setting: (&str, Option<&str>),
        local: bool,
    ) -> Result<()> {
        let (database, txn) = (
            self.database.clone(),
            self.block.as_ref().and_then(|block| block.txn.clone()),
        );
        self.set(local, |settings| {
            database.assume(settings, setting, txn.as_deref(), host)
        })
    }

    /// Refuses new settings that lift the memory budget, unless a superuser makes them.
    pub(super) fn check_query_memory(&self, new: &Settings) -> Result<()> {
        let is_raised = new.exceeds_budget && new.memory_bytes != self.settings.memory_bytes;
        if !is_raised || self.is_superuser() {
            return Ok(());
        }
        let message = format!(
            "permission denied to raise aurora_query_memory beyond the memory budget of {} bytes; choose less, or ask a superuser",
            aurora_memory::limit()
        );
        Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message).mysql(1227))
    }

    /// Changes the settings. A local change lasts until the end of the transaction.
    pub(super) fn set(
        &mut self,
        local: bool,
        change: impl Fn(&mut Settings) -> Result<()>,
    ) -> Result<()> {
        let mut changed = Settings::clone(&self.settings);
        change(&mut changed)?;
        self.check_query_memory(&changed)?;
        let Some(block) = &mut self.block else {
            if !local {
                self.restore(Arc::new(changed));
            }
            return Ok(());
        };
        let (old, new) = (self.settings.modes, changed.modes);
        let is_late = block.txn.is_some() || !block.marks.is_empty();
        if is_late && (new.isolation != old.isolation || (old.read_only && !new.read_only)) {
            let message = "the isolation level and READ WRITE must be set before the transaction's first query or savepoint";
            return Err(Error::new(SqlState::ACTIVE_SQL_TRANSACTION, message));
        }
        if block.txn.is_some() && changed.read_at != self.settings.read_at {
            let message = "aurora_read_at must be set before the transaction's first query";
            return Err(Error::new(SqlState::ACTIVE_SQL_TRANSACTION, message));
        }
        if !local {
            change(Arc::make_mut(&mut block.after_commit))?;
        }
        self.settings = Arc::new(changed);
        Ok(())
    }
}
