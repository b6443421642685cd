//! The extensions that a database has installed.
//!
//! Each is an object in the schema that holds its functions. If it has a type, the lookup of types finds that object too.

use std::sync::Arc;

use aurora_datum::Extension;
use aurora_sql_syntax::ObjectKind;

use super::objects::{Object, Objects};

impl Objects {
    /// All but `plpgsql`, which is not stored.
    pub fn extensions(&self, database: &str) -> impl Iterator<Item = &Arc<Object>> {
        self.of_kind(ObjectKind::Extension)
            .filter(move |of| of.name.database == database)
    }

    pub fn extension(&self, database: &str, name: &str) -> Option<&Arc<Object>> {
        self.extensions(database).find(|of| of.name.name == name)
    }

    /// The stored views, functions and types that belong to an extension. They are known by their names in its schema.
    pub fn extension_members(&self, extension: &Object) -> Vec<Arc<Object>> {
        if extension.name.name == Extension::TABLEFUNC {
            let names = Extension::CROSSTAB_TYPES.map(|name| extension.name.sibling(name));
            return names
                .iter()
                .filter_map(|name| self.named_type(name))
                .cloned()
                .collect();
        }
        if extension.name.name != Extension::STATEMENTS {
            return Vec::new();
        }
        let names = ["", "_info", "_reset"].map(|end| format!("{}{end}", Extension::STATEMENTS));
        let all = self.within(&extension.name.database, &extension.name.schema);
        let members = all.filter(|of| match of.kind() {
            ObjectKind::View => names[..2].contains(&of.name.name),
            ObjectKind::Function => names.contains(&of.name.name),
            _ => false,
        });
        members.cloned().collect()
    }

    /// The installed version. That of `pg_stat_statements` stays 1.10 for as long as it has the view of release 0.3.
    pub fn extension_version(&self, extension: &Object) -> Option<&'static str> {
        let is_old = |member: &Arc<Object>| {
            let view = member.as_view();
            view.is_some_and(|view| view.columns.iter().any(|of| of.name == "blk_read_time"))
        };
        match self.extension_members(extension).iter().any(is_old) {
            true => Some("1.10"),
            false => Extension::named(&extension.name.name).map(|of| of.version),
        }
    }

    /// The extension that a stored object belongs to.
    pub fn extension_with(&self, member: &Object) -> Option<&Arc<Object>> {
        let has_it = |of: &&Arc<Object>| {
            self.extension_members(of)
                .iter()
                .any(|own| own.oid == member.oid)
        };
        self.extensions(&member.name.database).find(has_it)
    }
}
