//! The extensions that a database has installed.
//!
//! Each is an object in the schema that holds its functions. If it has a type, the lookup of types finds that object too.

use std::sync::Arc;

use super::objects::{Object, Objects};
use crate::syntax::ObjectKind;

impl Objects {
    /// All but `plpgsql`, which is not stored.
    pub fn extensions(&self, database: &str) -> impl Iterator<Item = &Arc<Object>> {
        self.of_kind(ObjectKind::Extension)
            .filter(move |of| of.name.database == database)
    }

    pub fn extension(&self, database: &str, name: &str) -> Option<&Arc<Object>> {
        self.extensions(database).find(|of| of.name.name == name)
    }
}
