//! Finds the parents of a design's foreign keys, and what the foreign keys of other tables need of it.
//!
//! Without `foreign_key_checks`, a foreign key may name a table that does not exist. It then refers to an empty internal
//! table, so that every interface is refused a row that would need a parent. It moves when the table is created.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::{
    INTERNAL_PREFIX, Index, IndexSpec, ReferenceAction, ReferenceSpec, Table, can_refer,
};
use aurora_scan::collation::Order;
use aurora_scan::expr::{ColumnName, Expr};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::mysql::notes::{self, ReferenceNote};
use aurora_sql_catalog::mysql::{KeyKind, MySqlForeignKey, MySqlKey, MySqlType};
use aurora_sql_catalog::{Catalog, ColumnDefault, FullName, Guarded, SqlColumn, position_of_id};
use aurora_sql_syntax::Privileges;

use super::columns::Column;
use super::design::Design;
use super::{error, fault, ignoring_foreign_keys};
use crate::schema::Ddl;
use crate::schema::create::spec_of_columns;

/// A foreign key of a design. Its spec has no name yet, and has the ids of its columns.
pub(super) struct Link {
    pub spec: ReferenceSpec,
    pub note: ReferenceNote,
    /// The columns of the unique key that it refers to, if that is one of the design's own.
    pub own_target: Option<Vec<u16>>,
}

/// `may_differ` allows two collations, so that tables can be converted one by one.
fn check_pair(key: &str, own: &SqlColumn, referred: &SqlColumn, may_differ: bool) -> Result<()> {
    let (from, to) = (own.mysql_type(), referred.mysql_type());
    let is_alike = match (&from, &to) {
        _ if own.mysql.is_none() || referred.mysql.is_none() => true,
        _ if from.is_text() => {
            may_differ || own.collation().current() == referred.collation().current()
        }
        (MySqlType::DateTime(_), _) | (_, MySqlType::DateTime(_)) => true,
        _ => from.int_range() == to.int_range(),
    };
    if is_alike && can_refer(own.stored, referred.stored) {
        return Ok(());
    }
    let (own, referred) = (&own.name, &referred.name);
    fault(
        3780,
        format!(
            "Referencing column '{own}' and referenced column '{referred}' in foreign key constraint '{key}' are incompatible."
        ),
    )
}

impl Design {
    /// The keys by which a foreign key's columns find the `referred` ones in their collations. There are none if a
    /// collation differs or is a legacy one, and the foreign key then compares text exactly.
    fn collation_keys(&self, own: &[u16], parent: &Design, referred: &[u16]) -> Vec<(usize, Expr)> {
        let mut keys = Vec::new();
        for (at, (own, referred)) in own.iter().zip(referred).enumerate() {
            let order = self.column(*own).and_then(Column::order);
            if order == Some(Order::ICU)
                || order != parent.column(*referred).and_then(Column::order)
            {
                return Vec::new();
            }
            keys.extend(order.map(|order| (at, order.key_of(Expr::Column(ColumnName::Id(*own))))));
        }
        keys
    }

    /// The unique key that has exactly these columns.
    pub fn unique_key(&self, columns: &[u16]) -> Option<&MySqlKey> {
        let found = self.keys.iter().filter(|key| {
            key.kind != KeyKind::Plain
                && key.parts.len() == columns.len()
                && key.begins_with(columns)
        });
        found.min_by_key(|key| key.kind)
    }

    /// The ids of the columns that a foreign key refers to in this table, and their key.
    fn referred_by(&self, key: &MySqlForeignKey) -> Result<(Vec<u16>, &MySqlKey)> {
        let place = format!(
            "for constraint '{}' in the referenced table '{}'",
            key.name, self.name.name
        );
        let id = |name: &String| {
            let missing = || error(3734, format!("Missing column '{name}' {place}"));
            self.named(name).map(|column| column.id).ok_or_else(missing)
        };
        let ids: Vec<u16> = key.parent_columns.iter().map(id).collect::<Result<_>>()?;
        if ids
            .iter()
            .filter_map(|id| self.column(*id))
            .any(Column::is_wide_decimal)
        {
            return Err(aurora_datum::Error::unsupported(
                "a foreign key to a DECIMAL of more than 38 digits",
            ));
        }
        let unique = self
            .unique_key(&ids)
            .ok_or_else(|| error(6125, format!("Missing unique key {place}")))?;
        Ok((ids, unique))
    }
}

fn has_collation(index: &Index) -> bool {
    index
        .parts()
        .any(|(source, _)| source.collated_column().is_some())
}

fn ids_of(table: &Table, positions: &[u16]) -> Vec<u16> {
    let id = |position: &u16| table.schema.columns()[usize::from(*position)].id;
    positions.iter().map(id).collect()
}

impl Ddl<'_> {
    /// Finds the parent of each foreign key. A column may take its parent's way to store `bigint unsigned`.
    pub(super) fn link(&self, design: &mut Design, current: Option<&Table>) -> Result<Vec<Link>> {
        let keys = design.foreign_keys.clone();
        keys.iter()
            .map(|key| self.link_one(design, key, current))
            .collect()
    }

    fn link_one(
        &self,
        design: &mut Design,
        key: &MySqlForeignKey,
        current: Option<&Table>,
    ) -> Result<Link> {
        let mut old = current
            .iter()
            .flat_map(|table| &table.definition.references);
        let old = old.find(|of| key.member.as_ref() == Some(&of.name));
        let own = || key.columns.iter().filter_map(|id| design.column(*id));
        if [key.on_delete, key.on_update].contains(&ReferenceAction::SetNull)
            && let Some(column) = own().find(|column| !column.sql.nullable)
        {
            let (column, key) = (column.name(), &key.name);
            let message = format!(
                "Column '{column}' cannot be NOT NULL: needed in a foreign key constraint '{key}' SET NULL"
            );
            return fault(1830, message);
        }
        let mut link = Link {
            spec: ReferenceSpec {
                columns: key.columns.clone(),
                parent: key.parent.stored(),
                on_delete: key.on_delete,
                on_update: key.on_update,
                timing: old.map(|of| of.timing).unwrap_or_default(),
                ..ReferenceSpec::default()
            },
            note: ReferenceNote::default(),
            own_target: None,
        };
        let table = match key.parent == design.name {
            true => None,
            false => match self.referenced_table(key)? {
                None if key.member.is_none() && self.settings.mysql.foreign_key_checks => {
                    return fault(
                        1824,
                        format!("Failed to open the referenced table '{}'", key.parent.name),
                    );
                }
                None => {
                    if key.member.is_none() {
                        self.require_future_parent(&key.parent)?;
                    }
                    link.note.missing = Some((link.spec.parent, key.parent_columns.clone()));
                    link.spec.parent = self.empty_parent(own().collect())?;
                    return Ok(link);
                }
                found => found,
            },
        };
        let parent = table
            .as_ref()
            .map_or_else(|| Ok(design.clone()), |of| self.design_of(of))?;
        let (ids, unique) = parent.referred_by(key)?;
        for (own, referred) in key
            .columns
            .iter()
            .zip(ids.iter().filter_map(|id| parent.column(*id)))
        {
            for column in design.columns.iter_mut().filter(|column| column.id == *own) {
                if referred.sql.ty.is_integer() {
                    column.narrow();
                }
                let may_differ = old.is_some() && !self.settings.mysql.foreign_key_checks;
                check_pair(&key.name, &column.sql, &referred.sql, may_differ)?;
            }
        }
        if !unique.is_adopted {
            link.spec.keys = design.collation_keys(&key.columns, &parent, &ids);
        }
        let is_collated = !link.spec.keys.is_empty();
        let was_collated = old
            .and_then(|old| current?.index(&old.name))
            .is_some_and(|index| has_collation(index));
        match (
            table,
            old.filter(|old| old.parent == link.spec.parent && !was_collated),
        ) {
            (Some(_), _) if is_collated => link.spec.parent_index.clone_from(&unique.member),
            (None, _) if is_collated => link.own_target = Some(ids),
            (Some(_), Some(old)) => link.spec.parent_index.clone_from(&old.parent_index),
            _ if unique.kind == KeyKind::Primary && parent.is_ordered_by_key() => {}
            (Some(table), None) => {
                link.spec.parent_index = Some(self.target_index(&table, &ids, &unique.name)?)
            }
            (None, _) => link.own_target = Some(ids),
        }
        Ok(link)
    }

    /// Only a new foreign key needs a privilege and a lock.
    fn referenced_table(&self, key: &MySqlForeignKey) -> Result<Option<Arc<Table>>> {
        let stored = key.parent.stored();
        let table = match self.catalog()?.table(&stored)? {
            Some(_) if key.member.is_none() => Some(self.lock_checked(&stored, |parent| {
                self.require_on(parent, Privileges::REFERENCES)
            })?),
            found => found,
        };
        Ok(table.map(|table| table.table().clone()))
    }

    /// Nobody is asked when a missing parent is created, so the privilege must cover its whole database.
    fn require_future_parent(&self, parent: &FullName) -> Result<()> {
        let database = FullName::new(&parent.database, "", "");
        let database = self.objects()?.named(&database).cloned();
        let authority = self.authority()?;
        if authority.is_superuser
            || authority.allows_in(&parent.database, "REFERENCES")
            || database.map_or(Ok(false), |of| authority.owns(&Guarded::Object(of)))?
        {
            return Ok(());
        }
        let name = &parent.name;
        fault(
            1142,
            format!("REFERENCES command denied for table '{name}'"),
        )
    }

    /// The name of a unique index on the plain values of columns, which is built if there is none.
    fn target_index(&self, parent: &Table, ids: &[u16], key: &str) -> Result<String> {
        let mut indexes = parent.indexes.iter().filter(|index| !has_collation(index));
        let is_it = |columns: Vec<u16>| ids_of(parent, &columns) == ids;
        if let Some(index) = indexes.find(|index| index.referable_columns().is_some_and(is_it)) {
            return Ok(index.name().to_owned());
        }
        let position = |id: &u16| position_of_id(parent, *id);
        let parts = Vec::from_iter(ids.iter().filter_map(position).map(|at| (at as u16, false)));
        let mut names = self.member_names(&parent.name, Some(parent))?;
        names.keep_all(parent);
        let name = names.claim(&format!("{key}_target"));
        self.edit()
            .create_index(&parent.name, &IndexSpec::by(&name, &parts, true))
            .or_sql()?;
        let note = Some(notes::text(&key));
        self.annotate_member(&parent.name, &name, notes::TARGET, note)?;
        Ok(name)
    }

    /// The name of the empty table whose key has the types of these columns.
    fn empty_parent(&self, columns: Vec<&Column>) -> Result<String> {
        let types = Vec::from_iter(columns.iter().map(|column| column.sql.stored.to_string()));
        let name = format!("{INTERNAL_PREFIX}missing parent ({})", types.join(", "));
        if self.edit().lock(&name).or_sql()?.is_none() {
            let key = columns.iter().enumerate().map(|(at, column)| SqlColumn {
                name: format!("key {at}"),
                nullable: false,
                default: ColumnDefault::None,
                ..column.sql.clone()
            });
            let spec = spec_of_columns(&mut key.collect(), (0..columns.len()).collect())?;
            self.edit().create_table(&name, &spec).or_sql()?;
        }
        Ok(name)
    }

    /// Checks a design against the foreign keys of other tables. Returns the unique indexes that they refer to.
    pub(super) fn needed_by_children(
        &self,
        design: &Design,
        table: &Table,
    ) -> Result<Vec<(String, Vec<u16>)>> {
        let mut targets = Vec::new();
        for name in table
            .definition
            .referenced
            .iter()
            .filter(|name| **name != table.name)
        {
            let child = self.table(name)?;
            for key in child
                .table()
                .references
                .iter()
                .filter(|key| key.def.parent == table.name)
            {
                let index = key.def.parent_index.as_deref();
                let ids = ids_of(table, &table.referred_columns(index).unwrap_or_default());
                let user = format!(
                    "foreign key constraint '{}' of table '{}'",
                    key.def.name,
                    child.short_name()
                );
                for (own, id) in key.columns.iter().zip(&ids) {
                    let dropped = || {
                        error(
                            1829,
                            format!("Cannot drop a column that is needed in {user}"),
                        )
                    };
                    let referred = design.column(*id).ok_or_else(dropped)?;
                    check_pair(
                        &key.def.name,
                        &child.columns[usize::from(*own)],
                        &referred.sql,
                        !self.settings.mysql.foreign_key_checks,
                    )?;
                }
                if design
                    .unique_key(&ids)
                    .is_none_or(|key| index.is_none() && key.kind != KeyKind::Primary)
                {
                    return fault(1553, format!("Cannot drop the index: needed in {user}"));
                }
                targets.extend(index.map(|name| (name.to_owned(), ids)));
            }
        }
        Ok(targets)
    }

    /// Lets the foreign keys at a table follow its new collations. The children come first, so that their parents can
    /// drop the indexes which only they needed.
    pub(super) fn relink(&self, stored: &str) -> Result<()> {
        let table = self.table(stored)?.table().clone();
        let parents = table
            .references
            .iter()
            .map(|key| &key.def.parent)
            .filter(|name| !name.starts_with(INTERNAL_PREFIX));
        for name in table
            .definition
            .referenced
            .iter()
            .chain([&table.name])
            .chain(parents)
        {
            let linked = self.lock(name)?;
            if linked.columns.iter().any(|column| column.mysql.is_some()) {
                let design = self.design_of(linked.table())?;
                ignoring_foreign_keys(self.txn, self.waiter, || self.change_to(design))?;
            }
        }
        Ok(())
    }

    /// Moves the foreign keys that have waited for a table to it. As in MySQL, their rows are not checked.
    pub(super) fn adopt_children(&self, parent: &str) -> Result<()> {
        let waits = |table: &Table| {
            table.references.iter().any(|key| {
                let note: Option<ReferenceNote> =
                    notes::of_member(table, &key.def.name, notes::REFERENCE);
                note.and_then(|note| note.missing)
                    .is_some_and(|(name, _)| name == parent)
            })
        };
        let find = || {
            let inventory = self.inventory()?;
            let children = inventory.tables_awaiting(parent).filter(|of| waits(of));
            let mut children: Vec<_> = children.cloned().collect();
            children.sort_by(|a, b| a.name.cmp(&b.name));
            Ok(children)
        };
        self.lock_found(find)?.iter().try_for_each(|child| {
            let design = self.design_of(child)?;
            ignoring_foreign_keys(self.txn, self.waiter, || self.change_to(design))
        })
    }
}
