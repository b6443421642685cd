//! The copies of functions that checks, indexes and generated columns hold.
//!
//! The engine computes those expressions for every interface, without a session or a catalog. So a stored call carries the
//! function, and each object whose name appears in its body. The planner finds an index by comparing stored calls, so the
//! copies depend on no session and have no comments or grants.

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_datum::Extension;
use aurora_sql_syntax::ObjectKind;
use aurora_sql_syntax::routines::all_names;

use crate::catalog::names::{DEFAULT_DATABASE, FullName, PUBLIC, SearchPath};
use crate::catalog::{Object, Objects};

impl Object {
    /// The object as a stored call holds it. All copies are in one database, so that they stay equal when theirs is renamed.
    pub fn stored_copy(&self) -> Object {
        let name = FullName::new(DEFAULT_DATABASE, &self.name.schema, &self.name.name);
        let mut copy = Object::new(self.oid, name, self.body.clone());
        copy.rights.definer = self.rights.definer.clone();
        copy
    }

    /// Whether this is a routine whose body may ask who the current user is.
    pub fn may_ask_for_user(&self) -> bool {
        let is_separator = |letter: char| !letter.is_alphanumeric() && letter != '_';
        let asks = |word: &str| {
            let names = ["current_user", "current_role", "user"];
            names.iter().any(|name| word.eq_ignore_ascii_case(name))
        };
        self.as_routine()
            .is_some_and(|of| of.source.split(is_separator).any(asks))
    }

    /// Whether this is a routine whose code, outside literals and comments, asks for its session or builds a statement.
    pub fn may_ask_for_session(&self) -> bool {
        const WORDS: [&str; 7] = [
            "current_role",
            "current_setting",
            "current_user",
            "execute",
            "session_user",
            "system_user",
            "user",
        ];
        let asks = |name: &String| WORDS.iter().any(|word| name.eq_ignore_ascii_case(word));
        self.as_routine()
            .is_some_and(|of| all_names(&of.source).iter().flatten().any(asks))
    }

    /// Whether this is a routine whose body may have the name of another object in a literal.
    pub fn may_name(&self, other: &Object) -> bool {
        self.name.database == other.name.database
            && self.as_routine().is_some_and(|of| {
                of.source
                    .to_lowercase()
                    .contains(&other.name.name.to_lowercase())
            })
    }

    /// Where a function finds names if no session calls it.
    pub fn embedded_path(&self) -> SearchPath {
        let path = SearchPath {
            database: self.name.database.clone(),
            schemas: vec![self.name.schema.clone(), PUBLIC.to_owned()],
            ..SearchPath::default()
        };
        let own = self.as_routine().and_then(|of| {
            of.settings
                .iter()
                .find(|setting| setting.0 == "search_path")
        });
        own.and_then(|(_, text)| path.with_text(text))
            .unwrap_or(path)
    }
}

impl Objects {
    pub fn of_copies(copies: Vec<Object>) -> Objects {
        Objects::new(copies)
    }

    /// A function with all the objects that it may need.
    pub fn embedded_for(&self, function: &Arc<Object>) -> Objects {
        let (mut pending, mut copies) = (vec![function.clone()], BTreeMap::new());
        while let Some(object) = pending.pop() {
            if copies.contains_key(&object.oid) {
                continue;
            }
            copies.insert(
                object.oid,
                Object::new(object.oid, object.name.clone(), object.body.clone()),
            );
            let database = &object.name.database;
            pending.extend(
                ["", &object.name.schema]
                    .into_iter()
                    .filter_map(|schema| self.schema(database, schema))
                    .cloned(),
            );
            pending.extend(
                object
                    .search_mapping()
                    .iter()
                    .flatten()
                    .filter_map(|oid| self.get(*oid))
                    .cloned(),
            );
            let Some(routine) = object.as_routine() else {
                continue;
            };
            let named = routine
                .types()
                .filter_map(|ty| ty.defined_oid())
                .chain(routine.callees())
                .chain(routine.names.iter().flat_map(|_| routine.uses.clone()));
            pending.extend(
                named
                    .filter_map(|oid| self.get(oid))
                    .filter(|of| of.as_view().is_none())
                    .cloned(),
            );
            pending.extend(
                self.operations()
                    .filter(|of| of.may_apply_in(&object))
                    .cloned(),
            );
            pending.extend(
                self.of_kind(ObjectKind::SearchConfiguration)
                    .filter(|of| object.may_name(of))
                    .cloned(),
            );
            let path = object.embedded_path();
            for parts in all_names(&routine.source) {
                pending.extend(self.routines(&path, &parts).unwrap_or_default());
                pending.extend(self.find_type(&path, &parts).ok().flatten().cloned());
                let extension = parts.last().and_then(|name| Extension::needed_for(name));
                pending.extend(
                    extension
                        .and_then(|name| self.extension(database, name))
                        .cloned(),
                );
            }
        }
        Objects::new(copies.into_values().collect())
    }
}
