//! Foreign keys to a partitioned table.
//!
//! The engine links single tables. So such a key has a hidden part for each leaf, which covers only the rows whose values lie
//! within that leaf's bounds. The declared key covers the remaining rows. It refers to the partitioned table itself, which
//! is empty, and so refuses them all.

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_datum::{Result, Type};
use aurora_engine::{Annotations, NewConstraint, ReferenceSpec, SchemaChange, Subject, Table};
use aurora_scan::expr::Expr as Stored;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::partitions::{counterpart, part_name, whole_key};
use aurora_sql_catalog::{SqlColumn, SqlTable, constraint_name};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::overloads::with_citext_mark;
use aurora_sql_syntax::{parse_expr, refuse};

use crate::schema::Ddl;
use crate::schema::constraints::Target;

/// The hidden parts of a table's foreign key.
pub(in crate::schema) fn parts_of(table: &Table, key: &str) -> Vec<String> {
    let names = table.references.iter().map(|of| &of.def.name);
    names
        .filter(|name| whole_key(name) == Some(key))
        .cloned()
        .collect()
}

impl Ddl<'_> {
    /// Makes a change of a foreign key to its parts too. Returns false if the change is of a part that is gone already.
    pub(in crate::schema) fn change_key_parts(
        &self,
        table: &str,
        change: &SchemaChange,
    ) -> Result<bool> {
        let (SchemaChange::DropConstraint(key)
        | SchemaChange::SetTiming(key, _)
        | SchemaChange::RenameMember(key, _)) = change
        else {
            return Ok(true);
        };
        let stored = self.edit().existing(table).or_sql()?;
        for part in parts_of(&stored, key) {
            let own = match change {
                SchemaChange::SetTiming(_, timing) => SchemaChange::SetTiming(part, *timing),
                SchemaChange::RenameMember(_, to) => {
                    SchemaChange::RenameMember(part.clone(), part.replacen(key.as_str(), to, 1))
                }
                _ => SchemaChange::DropConstraint(part),
            };
            self.edit().change(table, &own).or_sql()?;
        }
        Ok(whole_key(key).is_none() || stored.definition.has_member(key))
    }

    /// Has the foreign keys to a table and to its ancestors follow a change of its partitions.
    pub(super) fn relink_children(&self, parent: &str) -> Result<()> {
        let mut next = Some(self.table(parent)?.table().clone());
        while let Some(table) = next {
            table
                .definition
                .referenced
                .iter()
                .try_for_each(|child| self.link_partitions(child))?;
            next = self.parent_table(&table)?;
        }
        Ok(())
    }

    /// Gives the foreign keys of a table the parts that they need now, and checks the rows of those that have changed.
    pub(in crate::schema) fn link_partitions(&self, name: &str) -> Result<()> {
        let child = self.lock(name)?;
        let (stored, editor) = (child.table(), self.edit());
        for key in stored
            .references
            .iter()
            .filter(|of| whole_key(&of.def.name).is_none())
        {
            let (parent, declared) = (self.table(&key.def.parent)?, &key.def.name);
            if !parent.table().is_partitioned {
                continue;
            }
            let mut missing = self.key_parts(&child, &key.spec(), &parent)?;
            for old in stored
                .references
                .iter()
                .filter(|of| whole_key(&of.def.name).unwrap_or(&of.def.name) == declared)
            {
                match missing.iter().position(|wanted| *wanted == old.spec()) {
                    Some(at) => drop(missing.remove(at)),
                    None => editor
                        .change(name, &SchemaChange::DropConstraint(old.def.name.clone()))
                        .or_sql()?,
                }
            }
            for part in missing {
                let notes = stored
                    .definition
                    .annotations
                    .iter()
                    .filter(|((subject, _), _)| *subject == Subject::Member(declared.clone()));
                let notes: Annotations = notes
                    .map(|((_, label), text)| {
                        (
                            (Subject::Member(part.name.clone()), label.clone()),
                            text.clone(),
                        )
                    })
                    .collect();
                let rule = NewConstraint::Reference(part);
                editor.add_unchecked(name, &rule, &notes).or_sql()?;
                if stored.definition.is_validated(declared) {
                    editor.check_rows(name, &rule).or_sql()?;
                }
            }
        }
        Ok(())
    }

    /// The parts that a key needs, and then the key itself.
    fn key_parts(
        &self,
        child: &SqlTable,
        key: &ReferenceSpec,
        parent: &SqlTable,
    ) -> Result<Vec<ReferenceSpec>> {
        let leaves = self.hold_leaves(parent.name())?;
        let (directory, columns) = (self.directory()?, as_referred(child, key, parent)?);
        let mut parts = Vec::new();
        for leaf in &leaves {
            let Some(unique) = key
                .parent_index
                .as_ref()
                .and_then(|index| counterpart(parent.table(), index, leaf))
            else {
                let message = format!(
                    "a partition lacks the unique constraint that foreign key \"{}\" references; add it there",
                    constraint_name(&key.name)
                );
                return fail(aurora_datum::SqlState::INVALID_FOREIGN_KEY, message);
            };
            let condition = directory.condition_below(Some(parent.table()), leaf);
            parts.push(ReferenceSpec {
                name: part_name(&key.name, leaf),
                parent: leaf.name.clone(),
                parent_index: leaf.index(&unique.name).map(|_| unique.name.clone()),
                filter: condition
                    .map(|text| self.key_filter(child, &columns, &text))
                    .transpose()?,
                ..key.clone()
            });
        }
        let rest = format!("NOT {}", directory.coverage(parent.table()));
        parts.push(ReferenceSpec {
            filter: Some(self.key_filter(child, &columns, &rest)?),
            ..key.clone()
        });
        Ok(parts)
    }

    /// The leaves below a partitioned table. Only the lists of partitions are locked, so writers go on.
    fn hold_leaves(&self, name: &str) -> Result<Vec<Arc<Table>>> {
        let (mut parents, mut leaves) = (VecDeque::from([name.to_owned()]), Vec::new());
        while let Some(name) = parents.pop_front() {
            self.edit().lock_partition_list(&name).or_sql()?;
            for partition in self.inventory()?.partitions_of(self.table(&name)?.table()) {
                match partition.is_partitioned {
                    true => parents.push_back(partition.name.clone()),
                    false => leaves.push(partition),
                }
            }
        }
        Ok(leaves)
    }

    fn key_filter(&self, child: &SqlTable, columns: &[SqlColumn], text: &str) -> Result<Stored> {
        let target = Target {
            columns,
            ..Target::of(child, &[])
        };
        let text = &with_citext_mark(text);
        self.with_generated_text(text, |ddl| ddl.index_condition(&target, &parse_expr(text)?))
    }
}

/// The columns of a table as a partition's condition reads them: those of a foreign key have the names of the parent's.
fn as_referred(child: &SqlTable, key: &ReferenceSpec, parent: &SqlTable) -> Result<Vec<SqlColumn>> {
    let mut columns = child.columns.clone();
    for column in &mut columns {
        (column.name, column.hidden) = (String::new(), true);
    }
    let referred = parent.table().referred_columns(key.parent_index.as_deref());
    for (own, other) in key.columns.iter().zip(referred.iter().flatten()) {
        let (own, other) = (
            &mut columns[usize::from(*own)],
            &parent.columns[usize::from(*other)],
        );
        let types = [own.ty, other.ty];
        let is_alike = own.ty == other.ty
            || types.iter().all(|ty| ty.is_integer())
            || types
                .iter()
                .all(|ty| matches!(ty, Type::Text | Type::Varchar));
        refuse(&[(
            !is_alike,
            "a foreign key to a partitioned table's column of another type",
        )])?;
        (own.name, own.hidden, own.collation) = (other.name.clone(), false, other.collation);
    }
    Ok(columns)
}
