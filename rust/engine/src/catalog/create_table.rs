//! Creates a table with its indexes and constraints, and updates its parent tables in the same MTR.

use std::sync::Arc;

use aurora_page::{Lsn, ObjectId, PageId};

use crate::catalog::alter_table::{at_head, check_unreferenced};
use crate::catalog::{TableSpec, index_exists, plain};
use crate::error::{Attempt, EngineError};
use crate::schema::constraints::{
    Check, Reference, ReferenceSpec, constraint_error, constraint_fault,
};
use crate::schema::definition::{Definition, IndexState};
use crate::schema::index::{INDEX_NAME_BYTES_MAX, Index};
use crate::schema::table::{FIRST_USER_OBJECT, Table};
use crate::storage::edit::Edit;

/// The auto-increment column is one of whole numbers.
fn check_auto(table: &Table, auto: u16) -> Result<u16, EngineError> {
    let wrong = |got: String| {
        let expected = "an integer column that is not nullable";
        constraint_error(&table.name, "auto-increment", expected, got)
    };
    match table.schema.columns().get(usize::from(auto)) {
        Some(column) if column.data_type.int_range().is_some() && !column.nullable => Ok(column.id),
        Some(column) => Err(wrong(format!(
            "column {:?}: {}",
            column.name, column.data_type
        ))),
        None => Err(wrong(format!("column position {auto}"))),
    }
}

impl Edit<'_> {
    /// The table, with the roots of its trees; and the tables that it refers to, which know of it now.
    pub fn make_table(
        &mut self,
        name: &str,
        spec: &TableSpec,
        newest: Lsn,
    ) -> Attempt<(Table, Vec<Arc<Table>>)> {
        let id = ObjectId(FIRST_USER_OBJECT + newest.0);
        let mut table = plain(name, id, PageId::default(), &spec.schema);
        table.dropped = self.names.write().mark(id);
        table.root = self.create_root(&table)?;
        let mut definition = Definition::default();
        for check in &spec.checks {
            self.check_constraint_name(&table, &definition, &check.name)?;
            definition.checks.push(Check::def_of(&table, check)?);
        }
        definition.auto = spec.auto.map(|auto| check_auto(&table, auto)).transpose()?;
        for (column, value) in &spec.defaults {
            definition.set_default(&table, column, value, None)?;
        }
        for (column, declaration) in &spec.declarations {
            definition.declare(&table, column, |of| of.clone_from(declaration))?;
        }
        if let Some(key_name) = &spec.key_name {
            self.check_constraint_name(&table, &definition, key_name)?;
            definition.key_name = Some(key_name.clone());
        }
        let indexes = spec.indexes.iter().cloned();
        let indexes = indexes.chain(spec.references.iter().map(ReferenceSpec::index));
        for (index, number) in indexes.zip(1..) {
            if definition
                .indexes
                .iter()
                .any(|other| other.name == index.name)
            {
                return Err(index_exists(name, &index.name).into());
            }
            let id = ObjectId(id.0 + number);
            let def = Index::def_of(&table, &index, id, IndexState::Ready(newest))?;
            definition
                .indexes
                .push(self.create_index_root(&table, def)?);
        }
        let mut parents: Vec<Table> = Vec::new();
        for reference in &spec.references {
            self.check_constraint_name(&table, &definition, &reference.name)?;
            self.refer(&table, reference, &mut definition, &mut parents)?;
            definition.references.push(reference.def(&table));
        }
        let parents = parents.into_iter().map(Arc::new).collect();
        Ok((table.defined(1, definition)?, parents))
    }

    /// Lets the parent know of the table, which may be the parent itself.
    fn refer(
        &self,
        table: &Table,
        reference: &ReferenceSpec,
        definition: &mut Definition,
        parents: &mut Vec<Table>,
    ) -> Attempt<()> {
        let child = table.name.clone();
        if reference.parent == table.name {
            Reference::check_spec(table, table, reference)?;
            if !definition.referenced.contains(&child) {
                definition.referenced.push(child);
            }
            return Ok(());
        }
        if let Some(parent) = parents
            .iter()
            .find(|parent| parent.name == reference.parent)
        {
            Reference::check_spec(table, parent, reference)?;
            return Ok(());
        }
        let parent = at_head(self, &reference.parent)?;
        Reference::check_spec(table, &parent, reference)?;
        parents.push(parent.redefined(|known| known.referenced.push(child))?);
        Ok(())
    }

    pub fn check_constraint_name(
        &self,
        table: &Table,
        definition: &Definition,
        name: &str,
    ) -> Attempt<()> {
        let checks = definition.checks.iter().map(|check| &check.name);
        let references = definition
            .references
            .iter()
            .map(|reference| &reference.name);
        if name.is_empty() || name.len() > INDEX_NAME_BYTES_MAX {
            let expected = format!("a name of 1 to {INDEX_NAME_BYTES_MAX} bytes");
            let got = format!("{} bytes", name.len());
            return Err(constraint_error(&table.name, name, expected, got).into());
        }
        if checks.chain(references).any(|other| other == name) {
            let fault = "the name is already in use; choose another name";
            let error = constraint_fault(&table.name, name, fault, "a unique name", "a duplicate");
            return Err(error.into());
        }
        Ok(())
    }

    /// The tables that a table refers to, when it is dropped: they know of it no more. A table that another refers to
    /// stays.
    pub fn without_child(&self, table: &Table) -> Attempt<Vec<Arc<Table>>> {
        check_unreferenced(table)?;
        let mut parents: Vec<Arc<Table>> = Vec::new();
        for reference in &table.references {
            let name = &reference.def.parent;
            if *name == table.name || parents.iter().any(|parent| parent.name == *name) {
                continue;
            }
            let parent = self.read_table(name)?;
            let parent = parent.redefined(|known| known.forget_child(&table.name))?;
            parents.push(Arc::new(parent));
        }
        Ok(parents)
    }
}
