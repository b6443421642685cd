//! `pg_collation`, and the names of collations.

use aurora_datum::quoted;
use aurora_sql_catalog::{FullName, PG_CATALOG, TextCollation};
use aurora_sql_syntax::with_collations;

use super::directory::{Attribute, Directory};
use super::oids::{CATALOG_SCHEMA, OWNER};
use super::rows::{Rows, row};

pub(super) const PG_COLLATION: u32 = 3456;
const UTF8: i32 = 6;

impl Attribute {
    /// The OID of its collation; 0 if its type has none.
    pub(super) fn collation_oid(&self) -> u32 {
        self.collation
            .map_or(super::types::collation(self.ty), |of| of.oid)
    }
}

impl Directory {
    pub(super) fn collation_name(&self, of: &TextCollation) -> FullName {
        let object = self.objects.get(of.oid);
        object.map_or_else(
            || FullName::new(self.database(), PG_CATALOG, &of.name),
            |object| object.name.clone(),
        )
    }

    /// A stored text whose collations have the names by which the search finds them.
    pub(super) fn with_collation_names(&self, text: &str) -> String {
        if !text.to_ascii_lowercase().contains("collate") {
            return text.to_owned();
        }
        with_collations(text, &|path| {
            let named = || {
                self.own_objects()
                    .filter(|of| Some(&of.name.name) == path.last() && of.as_collation().is_some())
            };
            let found = named()
                .find(|of| of.name.schema == path[0])
                .or_else(|| named().next())?;
            Some(self.collation_text(found.as_collation()?))
        })
    }

    /// The name of a collation, with its schema unless the search finds it.
    pub fn collation_text(&self, of: &TextCollation) -> String {
        let name = self.collation_name(of);
        match of.is_predefined()
            || self.is_visible(&name, |name| self.objects.named_collation(name).is_some())
        {
            true => quoted(&name.name),
            false => format!("{}.{}", quoted(&name.schema), quoted(&name.name)),
        }
    }
}

/// A collation has no version, because its order never changes.
pub(super) fn collations(d: &Directory) -> Rows {
    let entry = |of: &TextCollation, schema: u32, owner: u32| {
        let (locale, name) = (&of.locale, Some(of.locale.name.as_str()));
        let (provider, libc, icu) = match locale.is_icu {
            _ if of.is_default() => ("d", None, None),
            _ if locale.libc.is_some() => (
                "c",
                locale.libc.as_ref().map(|of| of.collate.as_str()),
                None,
            ),
            _ if of.is_builtin() => ("b", None, Some(locale.name.clone())),
            true => ("i", None, locale.icu_name()),
            false => ("c", name, None),
        };
        let encoding =
            if of.is_builtin() || libc.is_some() && !matches!(of.name.as_str(), "C" | "POSIX") {
                UTF8
            } else {
                -1
            };
        row![
            of.oid,
            of.name,
            schema,
            owner,
            provider,
            locale.is_deterministic,
            encoding,
            libc,
            libc,
            icu,
            (),
            ()
        ]
    };
    let predefined = TextCollation::predefined()
        .iter()
        .map(|of| entry(of, CATALOG_SCHEMA, OWNER));
    let own = d.own_objects().filter(|of| of.name.schema != PG_CATALOG);
    let own = own.filter_map(|of| {
        Some(entry(
            of.as_collation()?,
            d.schema_oid(&of.name),
            of.rights.owner,
        ))
    });
    predefined.chain(own).collect()
}
