//! What the external functions share: their types, their arguments and the catalog.

use std::sync::Arc;

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_sql_catalog::{Catalog, EngineCatalog, Objects};
use aurora_sql_system::{Directory, Rows};

use crate::execute::env::Env;
use crate::execute::host::Timed;

pub(super) type Scalar = fn(&mut Env<'_, '_>, &[Datum]) -> Result<Datum>;
pub(super) type Set = fn(&mut Env<'_, '_>, &[Datum]) -> Result<Rows>;

/// The value of an integer argument, or the OID of one like `regclass`.
pub(super) fn integer(argument: &Datum) -> i64 {
    match argument {
        Datum::Int(value) => *value,
        Datum::Label(label) => label.number,
        _ => 0,
    }
}

pub(super) fn oid(argument: &Datum) -> u32 {
    integer(argument) as u32
}

pub(super) fn text(argument: &Datum) -> &str {
    if let Datum::Text(text) = argument {
        text
    } else {
        ""
    }
}

pub(super) fn flag(argument: Option<&Datum>) -> Option<bool> {
    if let Some(Datum::Bool(value)) = argument {
        Some(*value)
    } else {
        None
    }
}

pub(super) fn optional(text: Option<String>) -> Datum {
    text.map_or(Datum::Null, Datum::text)
}

impl<'a, 'p: 'a> Env<'a, 'p> {
    pub(super) fn catalog(&self) -> Result<EngineCatalog<'a, Timed<'a>>> {
        EngineCatalog::of(self.run.transaction()?, self.waiter)
    }

    pub(super) fn objects(&mut self) -> Result<Arc<Objects>> {
        if let Some(objects) = &self.caches.catalog.objects {
            return Ok(objects.clone());
        }
        let objects = self.catalog()?.objects_for(&self.run.settings.path)?.0;
        Ok(self.caches.catalog.objects.insert(objects).clone())
    }

    pub(super) fn directory(&mut self) -> Result<Arc<Directory>> {
        if let Some(directory) = &self.caches.catalog.directory {
            return Ok(directory.clone());
        }
        let directory = Arc::new(Directory::new(&self.catalog()?, &self.run.settings)?);
        Ok(self.caches.catalog.directory.insert(directory).clone())
    }

    pub(super) fn check_read_write(&self, function: &str) -> Result<()> {
        match self.run.settings.modes.read_only {
            true => Err(Error::new(
                SqlState::READ_ONLY_SQL_TRANSACTION,
                format!("cannot execute {function}() in a read-only transaction"),
            )),
            false => Ok(()),
        }
    }
}
