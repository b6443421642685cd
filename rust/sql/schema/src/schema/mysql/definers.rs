//! The definers of views and stored programs. A definer is the name of an account, which is looked up at each use.

use aurora_datum::Result;
use aurora_sql_catalog::mysql::{Scope, no_definer};
use aurora_sql_catalog::{Catalog, Rights, Trigger, USER};
use aurora_sql_syntax::mysql::AccountName;

use super::fault;
use crate::schema::Ddl;

impl Ddl<'_> {
    /// Whether the session may name any definer, and leave an object without one.
    fn manages_definers(&self) -> Result<bool> {
        Ok(self.authority()?.allows_at(&Scope::default(), "SUPER"))
    }

    /// The definer that a `DEFINER` clause, or its absence, stands for.
    pub(super) fn definer(&self, named: Option<&String>) -> Result<String> {
        let (objects, current) = (self.objects()?, self.settings.identity.current_user());
        let written = named.map_or(current, String::as_str);
        let found = objects.definer_named(written).map(|of| &*of.name.name);
        if found != Some(current) && !self.manages_definers()? {
            return fault(1227, "Access denied; naming another definer needs SUPER");
        }
        let name = match found {
            Some(name) => name,
            // MySQL's built-in superuser is this engine's.
            None if AccountName::of_role(written).user == "root" => USER,
            None => {
                self.settings
                    .note(1449, no_definer(written).message().to_owned());
                written
            }
        };
        if name != USER {
            self.allow_format_17()?;
        }
        Ok(name.to_owned())
    }

    /// Refuses to create, drop or rename an account that something names as its definer, unless the session has SUPER.
    pub(super) fn check_not_definer(&self, name: &str, verb: &str) -> Result<()> {
        let names_it = |rights: &Rights| rights.definer.as_deref() == Some(name);
        let mut is_definer = self.objects()?.all().any(|of| names_it(&of.rights));
        for table in self
            .catalog()?
            .tables()?
            .iter()
            .filter(|of| of.has_triggers)
        {
            let mut bodies = Trigger::of_table(table)?
                .into_iter()
                .filter_map(|of| of.body);
            is_definer |= bodies.any(|body| names_it(&body.rights()));
        }
        let account = AccountName::of_role(name);
        let role = "is referenced as a definer account in a view or a stored program";
        if is_definer && !self.manages_definers()? {
            let message = format!("Operation {verb} USER failed for {account} as it {role}");
            return fault(4006, message);
        } else if is_definer {
            self.settings.warn(4005, format!("User {account} {role}"));
        }
        Ok(())
    }
}
