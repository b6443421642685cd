//! Creates a table with its indexes and constraints, and updates its parent tables in the same MTR.

use std::sync::Arc;

use aurora_page::{Lsn, ObjectId, PageId};

use crate::catalog::alter_table::{check_unreferenced, latest_committed_table};
use crate::catalog::spec::TableSpec;
use crate::catalog::{index_exists, plain};
use crate::error::Attempt;
use crate::schema::constraints::{Check, Reference, ReferenceSpec};
use crate::schema::definition::{Definition, IndexState};
use crate::schema::evolve::{check_auto, check_constraint_name};
use crate::schema::index::Index;
use crate::schema::table::{FIRST_USER_OBJECT, Table};
use crate::storage::edit::Edit;

impl Edit<'_> {
    /// Creates the roots of a new table. Returns its definition, and those of its parents with the new child recorded.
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
        let mut definition = Definition {
            annotations: spec.annotations.clone(),
            ..Definition::default()
        };
        for check in &spec.checks {
            check_constraint_name(&table, &definition, &check.name)?;
            definition.checks.push(Check::def_from_spec(&table, check)?);
        }
        definition.auto = spec.auto.map(|auto| check_auto(&table, auto)).transpose()?;
        for (column, value) in &spec.defaults {
            definition.set_default(&table, column, value, None)?;
        }
        for (column, declaration) in &spec.declarations {
            definition.declare(&table, column, |of| of.clone_from(declaration))?;
        }
        if let Some(key_name) = &spec.key_name {
            check_constraint_name(&table, &definition, key_name)?;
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
            let def = Index::def_from_spec(&table, &index, id, IndexState::Ready(newest))?;
            definition
                .indexes
                .push(self.create_index_root(&table, def)?);
        }
        let mut parents: Vec<Table> = Vec::new();
        for reference in &spec.references {
            check_constraint_name(&table, &definition, &reference.name)?;
            self.register_foreign_key(&table, reference, &mut definition, &mut parents)?;
            definition.references.push(reference.def(&table));
        }
        let parents = parents.into_iter().map(Arc::new).collect();
        Ok((table.defined(1, definition)?, parents))
    }

    /// Validates a foreign key and records `table` as a child of its parent. A table may be its own parent.
    fn register_foreign_key(
        &self,
        table: &Table,
        reference: &ReferenceSpec,
        definition: &mut Definition,
        parents: &mut Vec<Table>,
    ) -> Attempt<()> {
        let child = table.name.clone();
        if reference.parent == table.name {
            Reference::check_spec(
                table,
                &table.clone().defined(1, definition.clone())?,
                reference,
            )?;
            definition.note_child(&child);
            return Ok(());
        }
        if let Some(parent) = parents
            .iter()
            .find(|parent| parent.name == reference.parent)
        {
            Reference::check_spec(table, parent, reference)?;
            return Ok(());
        }
        let parent = latest_committed_table(self, &reference.parent)?;
        Reference::check_spec(table, &parent, reference)?;
        parents.push(parent.redefined(|known| known.referenced.push(child))?);
        Ok(())
    }

    /// For a drop of `table`, returns its parents' definitions with that child removed. Fails if another table
    /// references `table`.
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
