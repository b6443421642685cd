//! The active roles of a session of MySQL, and what its user may do with the session.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_session::{Host, Thread, Via};
use aurora_sql_catalog::mysql::Scope;
use aurora_sql_catalog::{Catalog, EngineCatalog, living_role, present_objects};
use aurora_sql_syntax::mysql::ddl::RoleChoice;
use aurora_sql_system::mysql::Listing;

use crate::session::Session;

impl Session {
    /// Runs SET ROLE. The user keeps its own privileges, and gains those of the chosen roles.
    pub(super) fn activate_roles(&mut self, choice: &RoleChoice, host: &dyn Host) -> Result<()> {
        let mut identity = self.settings.identity.clone();
        if !self.state.mysql.lock().programs.is_empty() {
            let message = "SET ROLE is not allowed in stored programs";
            return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message).mysql(1314));
        }
        let objects = present_objects(&self.database.db, None, Via(host))?;
        let role = living_role(&objects, &identity.session)?;
        let chosen = objects.chosen_roles((&*identity.session.name, role), choice)?;
        identity.session.active_roles = Some(chosen.into());
        Arc::make_mut(&mut self.settings).set_identity(identity);
        Ok(())
    }

    /// Refuses a user who has no privilege within a database.
    pub(super) fn check_access(&self, database: &str, host: &dyn Host) -> Result<()> {
        if self.settings.identity.is_admin() {
            return Ok(());
        }
        let catalog = EngineCatalog::seen_by(&self.database.db, None, Via(host))?;
        let listing = Listing {
            objects: catalog.objects()?.0,
            catalog: &catalog,
            settings: &self.settings,
            db: &self.database.db,
            host,
            database: None,
            name: None,
            among: None,
            wants_sizes: false,
            locks: &|| Ok(Default::default()),
        };
        listing.check_access(database)
    }

    /// Whether the user has a privilege on `*.*`.
    pub(super) fn has_privilege(&self, name: &str) -> bool {
        let user = self.settings.identity.current();
        self.settings.identity.is_admin()
            || present_objects(&self.database.db, None, Thread)
                .is_ok_and(|objects| objects.allows_at(user, &Scope::default(), name))
    }

    /// Takes the `default_transaction_read_only` that was stored for its user, or for the database that it logs in to.
    pub(super) fn take_read_only_default(&mut self, database: &str, host: &dyn Host) -> Result<()> {
        const NAME: &str = "default_transaction_read_only";
        let objects = present_objects(&self.database.db, None, Via(host))?;
        let stored = objects.session_settings(database, self.settings.identity.login.oid);
        if let Some(setting) = stored.filter(|of| of.name == NAME).last() {
            let settings = Arc::make_mut(&mut self.settings);
            settings.set(NAME, Some(&setting.value))?;
            settings.modes.read_only = settings.default_modes.read_only;
        }
        Ok(())
    }
}
