//! Cuts long names to 63 bytes, as PostgreSQL does.

use std::borrow::Cow;
use std::sync::Arc;

use aurora_datum::{Datum, NAME_BYTES_MAX, Result, SqlState, Type};
use aurora_session::{Host, Transaction, Via};
use aurora_sql_catalog::EngineCatalog;
use aurora_sql_syntax::{may_have_long_name, with_short_names};
use aurora_sql_system::Inventory;
use aurora_sql_system::settings::Settings;

use super::database::SqlDatabase;
use super::request::Request;

impl SqlDatabase {
    fn inventory(
        &self,
        txn: Option<&Transaction>,
        settings: &Settings,
        host: &dyn Host,
    ) -> Result<Arc<Inventory>> {
        Inventory::of(
            &EngineCatalog::seen_by(&self.db, txn, Via(host))?,
            &settings.path,
        )
    }

    /// The text of a request, with its long names cut.
    #[inline]
    pub(super) fn with_short_names<'t>(
        &self,
        request: Request<'t>,
        txn: Option<&Transaction>,
        settings: &Settings,
    ) -> Result<Cow<'t, str>> {
        match !settings.is_mysql() && may_have_long_name(request.text) {
            true => self.cut_names(request, txn, settings),
            false => Ok(Cow::Borrowed(request.text)),
        }
    }

    #[cold]
    fn cut_names<'t>(
        &self,
        request: Request<'t>,
        txn: Option<&Transaction>,
        settings: &Settings,
    ) -> Result<Cow<'t, str>> {
        let mut inventory = None;
        let text = with_short_names(request.text, &mut |name| {
            let read = || self.inventory(txn, settings, request.host);
            let Ok(inventory) = inventory.get_or_insert_with(read) else {
                return false;
            };
            // A routine of an earlier release has declared its variables with their full names.
            let is_variable = request.names().is_some_and(|of| {
                of.names
                    .iter()
                    .flat_map(|of| &of.0)
                    .any(|part| part == name)
            });
            let short = inventory.meant_name(name);
            let cuts = short != name && !is_variable;
            if cuts {
                let message = format!("identifier \"{name}\" will be truncated to \"{short}\"");
                settings.notify("NOTICE", SqlState::NAME_TOO_LONG, message);
            }
            cuts
        });
        inventory.transpose().map(|_| text)
    }

    /// Cuts the parameters of the type `name`, with which clients search the catalog.
    #[inline]
    pub(super) fn cut_name_values(
        &self,
        (values, types): (&mut [Datum], &[Type]),
        txn: &Transaction,
        settings: &Settings,
        host: &dyn Host,
    ) -> Result<()> {
        for (value, _) in values
            .iter_mut()
            .zip(types)
            .filter(|(_, ty)| **ty == Type::Name)
        {
            if let Datum::Text(name) = value
                && name.len() > NAME_BYTES_MAX
            {
                *value = Datum::text(self.inventory(Some(txn), settings, host)?.meant_name(name));
            }
        }
        Ok(())
    }
}
