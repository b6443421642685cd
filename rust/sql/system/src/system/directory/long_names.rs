//! The names in the catalog that are longer than PostgreSQL allows.
//!
//! PostgreSQL's dialect cuts a long name, unless something has it. The Python API, MySQL's dialect and earlier releases
//! can all store one.

use aurora_datum::{NAME_BYTES_MAX, Type, truncated};
use aurora_sql_catalog::ObjectBody;
use aurora_sql_catalog::policies::Policy;
use rustc_hash::FxHashSet;

use super::inventory::Inventory;

impl Inventory {
    /// What a name stands for in PostgreSQL's dialect.
    pub fn meant_name<'n>(&self, name: &'n str) -> &'n str {
        match self
            .long_names
            .get_or_init(|| self.list_long_names())
            .contains(name)
        {
            true => name,
            false => truncated(name, NAME_BYTES_MAX),
        }
    }

    fn list_long_names(&self) -> FxHashSet<String> {
        let mut all = FxHashSet::default();
        let mut add = |name: &str| {
            if name.len() > NAME_BYTES_MAX {
                all.insert(name.to_owned());
            }
        };
        for object in self.objects.all() {
            add(object.name.last());
            let fields = object.as_type().and_then(Type::fields).unwrap_or_default();
            fields.iter().for_each(|field| add(&field.name));
            if let ObjectBody::Routine(routine) = &object.body {
                routine.parameters.iter().for_each(|of| add(&of.name));
            }
        }
        for family in self.ordered() {
            family.constraints.iter().for_each(|of| add(&of.name));
            family.triggers.iter().for_each(|of| add(&of.name));
            for relation in &family.relations {
                add(&relation.name.name);
                relation.attributes.iter().for_each(|of| add(&of.name));
                let policies = relation.as_table().and_then(|of| Policy::all(of).ok());
                policies.iter().flatten().for_each(|of| add(&of.name));
            }
        }
        all
    }
}
