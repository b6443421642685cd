//! The tables that a publication lists, with their column lists and row filters.

use std::sync::Arc;

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_engine::{Subject, Table};
use aurora_sql_catalog::error::no_column_in;
use aurora_sql_catalog::publications::{Listing, Publication, RowFilter};
use aurora_sql_catalog::tuning::persistence;
use aurora_sql_catalog::{Object, SqlTable, no_relation, short_name, visible_column};
use aurora_sql_plan::{Expr, ExprKind};
use aurora_sql_syntax::error::{fail, syntax_error};
use aurora_sql_syntax::tables::PublishedTable;
use aurora_sql_syntax::{ObjectKind, marked_types, parse_expr};
use aurora_sql_system::is_system_column;

use crate::schema::Ddl;
use crate::schema::constraints::Target;
use crate::schema::objects::find::{Found, Wanted};
use crate::schema::objects::item::Item;

/// The listings whose column list or row filter has the column with this id.
pub(in crate::schema) fn listings_needing(table: &Table, column: u16) -> Vec<Item> {
    let needing = Listing::all(table).filter(|(_, listing)| listing.depends_on(column));
    Vec::from_iter(needing.map(|(oid, _)| Item::Listing(table.name.clone(), oid)))
}

/// Refuses a new type for a column that a row filter reads.
pub(in crate::schema) fn check_no_filter_reads(table: &Table, column: u16) -> Result<()> {
    match Listing::all(table).any(|(_, listing)| listing.filter_reads(column)) {
        true => fail(
            SqlState::FEATURE_NOT_SUPPORTED,
            "cannot alter type of a column used by a publication WHERE clause",
        ),
        false => Ok(()),
    }
}

fn column_list(table: &SqlTable, names: &[String]) -> Result<Vec<u16>> {
    let mut positions = Vec::new();
    for name in names {
        let refuse = |state, what: &str| {
            fail(
                state,
                format!("{what} \"{name}\" in publication column list"),
            )
        };
        match visible_column(&table.columns, name) {
            None if is_system_column(&Datum::text(name.as_str())) => {
                return refuse(
                    SqlState::INVALID_COLUMN_REFERENCE,
                    "cannot use system column",
                );
            }
            None => return Err(no_column_in(table.short_name(), name)),
            Some(at) if table.columns[at].is_virtual => {
                let what = "cannot use virtual generated column";
                return refuse(SqlState::INVALID_COLUMN_REFERENCE, what);
            }
            Some(at) if positions.contains(&at) => {
                return refuse(SqlState::DUPLICATE_OBJECT, "duplicate column");
            }
            Some(at) => positions.push(at),
        }
    }
    positions.sort_unstable();
    let columns = table.table().schema.columns();
    Ok(positions.into_iter().map(|at| columns[at].id).collect())
}

fn invalid_filter(detail: &str) -> Error {
    let message = "invalid publication WHERE expression";
    Error::new(SqlState::FEATURE_NOT_SUPPORTED, message).with_detail(detail)
}

impl Ddl<'_> {
    pub(in crate::schema) fn set_listing(
        &self,
        table: &str,
        publication: u32,
        listing: Option<&Listing>,
    ) -> Result<()> {
        let label = Listing::label(publication);
        self.annotate(table, Subject::Table, &label, listing.map(Listing::note))
    }

    /// Locks a table that a statement names.
    fn published_table(&self, name: &[String], needs_owner: bool) -> Result<Arc<Table>> {
        let wanted = Wanted {
            kind: ObjectKind::Table,
            is_any: true,
            is_optional: false,
            is_dropped: false,
        };
        let check = |found: &Found| match needs_owner {
            true => self.authority()?.require_owner(&found.guarded()),
            false => Ok(()),
        };
        let shown = name.last().map_or("", String::as_str);
        let kind = match self.find(wanted.kind, name)? {
            None => return Err(no_relation(&name.join("."))),
            Some(_) => match self.find_checked(wanted, name, check)? {
                Some(found) if found.kind() != ObjectKind::Table => found.kind().to_string(),
                Some(Found::Table(table)) => match persistence(&table) {
                    "p" => return Ok(table),
                    "u" => "unlogged table".to_owned(),
                    _ => "temporary table".to_owned(),
                },
                _ => return Err(no_relation(shown)),
            },
        };
        let message = format!("cannot add relation \"{shown}\" to publication");
        Err(Error::new(SqlState::INVALID_PARAMETER_VALUE, message)
            .with_detail(format!("This operation is not supported for {kind}s.")))
    }

    fn row_filter(&self, table: &SqlTable, text: &str) -> Result<RowFilter> {
        let (tree, target) = (parse_expr(text)?, Target::of(table, &[]));
        let (bound, _) = self.bind_on_row(&tree, target.name, target.columns, true)?;
        let stored_text = self.stored_text(&target, &tree)?;
        if bound.contains(&|part: &Expr| part.ty.scalar().is_defined())
            || !marked_types(&stored_text).is_empty()
        {
            return Err(invalid_filter("User-defined types are not allowed."));
        }
        let mutable =
            || invalid_filter("User-defined or built-in mutable functions are not allowed.");
        if bound.contains(&|part: &Expr| matches!(part.kind, ExprKind::Routine(..))) {
            return Err(mutable());
        }
        let condition = self.index_condition(&target, &tree).map_err(|error| {
            match error.state() == SqlState::INVALID_OBJECT_DEFINITION {
                true => mutable(),
                false => error,
            }
        })?;
        let reads = bound.slots().into_iter();
        Ok(RowFilter {
            text: stored_text,
            code: condition.encode(),
            reads: reads.filter_map(|at| target.ids.get(at).copied()).collect(),
        })
    }

    /// Adds a table. `added` has the stable ids of those that the statement has added.
    pub(super) fn list_table(
        &self,
        publication: &Object,
        written: &PublishedTable,
        added: &mut Vec<u64>,
    ) -> Result<()> {
        let table = self.table(&self.published_table(&written.name, true)?.name)?;
        let filter = written.filter.as_deref().map(|text| {
            let ddl = Ddl { text, ..*self };
            ddl.row_filter(&table, text)
                .map_err(Error::without_position)
        });
        let columns = (written.columns.as_deref()).map(|names| column_list(&table, names));
        let listing = Listing {
            columns: columns.transpose()?,
            filter: filter.transpose()?,
        };
        let (name, id) = (table.short_name(), table.table().stable_id().0);
        let message = match Listing::of(table.table(), publication.oid) {
            None => {
                added.push(id);
                return self.set_listing(table.name(), publication.oid, Some(&listing));
            }
            Some(_) if !added.contains(&id) => format!(
                "relation \"{name}\" is already member of publication \"{}\"",
                publication.name.name
            ),
            Some(old) if old.filter.is_some() || listing.filter.is_some() => {
                format!("conflicting or redundant WHERE clauses for table \"{name}\"")
            }
            Some(old) if old.columns.is_some() || listing.columns.is_some() => {
                format!("conflicting or redundant column lists for table \"{name}\"")
            }
            Some(_) => return Ok(()),
        };
        fail(SqlState::DUPLICATE_OBJECT, message)
    }

    pub(super) fn unlist_table(
        &self,
        publication: &Object,
        written: &PublishedTable,
    ) -> Result<()> {
        if written.filter.is_some() || written.columns.is_some() {
            return syntax_error(
                "cannot use a WHERE clause or a column list when removing a table from a publication",
            );
        }
        let table = self.published_table(&written.name, false)?;
        if Listing::of(&table, publication.oid).is_none() {
            let name = short_name(&table.name);
            let message = format!("relation \"{name}\" is not part of the publication");
            return fail(SqlState::UNDEFINED_OBJECT, message);
        }
        self.set_listing(&table.name, publication.oid, None)
    }

    fn listed_tables(&self, publication: &Object) -> Result<Vec<Arc<Table>>> {
        let mut tables = self.tables()?;
        tables.retain(|table| Listing::of(table, publication.oid).is_some());
        Ok(tables)
    }

    pub(in crate::schema) fn unlist_all(&self, publication: &Object) -> Result<()> {
        let tables = self.lock_found(|| self.listed_tables(publication))?;
        (tables.iter()).try_for_each(|table| self.set_listing(&table.name, publication.oid, None))
    }

    /// Refuses the column lists and row filters that the rest of a publication rules out.
    pub(super) fn check_listings(&self, object: &Object, publication: &Publication) -> Result<()> {
        let objects = self.objects()?;
        let has_schemas = (publication.schemas.iter()).any(|oid| objects.get(*oid).is_some());
        for table in self.listed_tables(object)? {
            let listing = Listing::of(&table, object.oid).unwrap_or_default();
            let what = match (&listing.columns, &listing.filter) {
                (Some(_), _) => "column list",
                (None, Some(_)) => "publication WHERE clause",
                (None, None) => continue,
            };
            let detail = if table.is_partitioned && !publication.is_via_root {
                "A partitioned table can have one only if publish_via_partition_root is true."
            } else if has_schemas && listing.columns.is_some() {
                "Column lists cannot be specified in publications containing FOR TABLES IN SCHEMA elements."
            } else {
                continue;
            };
            let message = format!(
                "cannot use {what} for relation \"{}\" in publication \"{}\"",
                short_name(&table.name),
                object.name.name
            );
            return Err(Error::new(SqlState::INVALID_PARAMETER_VALUE, message).with_detail(detail));
        }
        Ok(())
    }
}
