//! Keeps a dump through MySQL's catalog from leaving out what that catalog cannot describe.
//!
//! The catalog shows the nearest definition of a table, and omits what MySQL has no name for. That serves a client that
//! only looks. A client that copies says so in its settings:
//!
//! | The session has | It gets |
//! |---|---|
//! | set `information_schema_stats_expiry` to 0, for an exact catalog | the omitted objects too, in `SHOW TABLES` |
//! | set `character_set_results` to `binary`, for the exact text | an error instead of the nearest definition |
//! | read the position of the binary log, to seed a replica | the tables as that log defines them |
//!
//! The list cannot fail by itself, because a client may take a failed list for an empty one.

use aurora_datum::{Error, Result, SqlState, Type};
use aurora_engine::{Table, Timing};

use super::listing::Listing;
use crate::catalog::materialized::is_materialized;
use crate::catalog::mysql::partitions::Partitioning;
use crate::catalog::mysql::{
    ACCOUNTS, Charset, KeyKind, MySqlColumn, MySqlDefault, MySqlTable, MySqlType, Scope,
    not_in_mysql,
};
use crate::catalog::partitions::parent_id;
use crate::catalog::policies::{self, Policy};
use crate::catalog::predefined::is_predefined;
use crate::catalog::{
    ADMIN, ColumnDefault, FullName, Guarded, MYSQL_DATABASE, Object, ObjectBody, PUBLIC, SqlColumn,
    Trigger, Use, Used, note, position_of_id,
};
use crate::syntax::mysql::ddl::programs::ProgramKind;

impl Listing<'_> {
    fn wants_exact_text(&self) -> bool {
        self.settings.mysql.results_charset == Some(Charset::Binary)
    }

    /// Whether it gets a table as the binary log defines it. A replica needs no constraints, because its source has them.
    pub(super) fn seeds_replica(&self) -> bool {
        self.settings.mysql.has_read_log_position && self.wants_exact_text()
    }

    /// Stand-ins for what a database has beside the tables and views of its schema `public`, if the session asks for those.
    pub(super) fn omitted_names(&self, database: &str) -> Result<Vec<String>> {
        let expiry = self.settings.others.get("information_schema_stats_expiry");
        if expiry.is_none_or(|seconds| seconds != "0") || self.among.is_some() {
            return Ok(Vec::new());
        }
        // The log has no sequences and no accounts, so a replica needs none.
        let (objects, needs_all) = (&self.objects, !self.settings.mysql.has_read_log_position);
        if database == MYSQL_DATABASE {
            let has_accounts = objects
                .roles()
                .any(|(of, _)| of.oid != ADMIN && !is_predefined(of.oid));
            return Ok(Vec::from_iter(
                (has_accounts && needs_all).then(|| ACCOUNTS.to_owned()),
            ));
        }
        let is_omitted = |object: &Object| match object.body {
            ObjectBody::Sequence(_, owner) => needs_all && owner.is_none(),
            ObjectBody::View(_) | ObjectBody::Routine(_) => {
                needs_all
                    && object.name.schema != PUBLIC
                    && objects.extension_with(object).is_none()
            }
            _ => false,
        };
        let others = objects.within(database, "").filter(|of| is_omitted(of));
        let others = others.map(|of| (of.name.clone(), Guarded::Object(of.clone())));
        let tables = self.catalog.tables()?.into_iter();
        let tables = tables.map(|of| (FullName::of_stored(&of.name), Guarded::Table(of)));
        let tables = tables.filter(|(name, _)| name.database == database && name.schema != PUBLIC);
        let reads_all = objects.allows_at(self.role(), &Scope::of_database(database), "SELECT");
        let seen = tables.chain(others).filter(|(name, on)| {
            !name.is_temporary() && (self.allows(on, on.kind().privileges()) || reads_all)
        });
        let mut names = Vec::from_iter(seen.map(|(name, _)| match name.schema == PUBLIC {
            true => name.name,
            false => format!("{}.{}", name.schema, name.name),
        }));
        names.sort();
        names.dedup();
        Ok(names)
    }

    /// Refuses a view of PostgreSQL's dialect to a session that wants the exact text. A trigger on a view is PostgreSQL's too.
    pub(super) fn check_view_for_dump(&self, view: &Object) -> Result<()> {
        let lack = match view.triggers.first() {
            _ if !self.wants_exact_text() => return Ok(()),
            _ if view.as_view().is_some_and(|of| !of.is_mysql) => {
                "the language of its text".to_owned()
            }
            Some(trigger) => format!("trigger \"{}\"", trigger.name),
            None => return self.check_view_text(view),
        };
        Err(not_in_mysql("view", &view.name, &lack))
    }

    /// A view shows its query as it was written. Refuses one whose text would mean something else in a restore.
    fn check_view_text(&self, object: &Object) -> Result<()> {
        let Some(view) = object.as_view() else {
            return Ok(());
        };
        let has_star = selects_all_columns(&view.query);
        for used in &view.uses {
            let is_relation = matches!(used.target, Used::Table(_) | Used::Relation(_));
            if !is_relation || used.written.first().is_none_or(String::is_empty) {
                continue;
            }
            let fault = if used.written.len() == 1 && used.name.database != object.name.database {
                "lacks the database of"
            } else if has_star && self.has_other_columns(used)? {
                "has a * for the earlier columns of"
            } else {
                continue;
            };
            let (own, other) = (&object.name, &used.name);
            let message = format!(
                "view {}.{} cannot be dumped, because its text {fault} {}.{}; name that in ALTER VIEW, or copy the cluster with a backup",
                own.database, own.name, other.database, other.name
            );
            return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message));
        }
        Ok(())
    }

    /// Whether a relation now has other columns than when a view named it, or has them in another order.
    fn has_other_columns(&self, used: &Use) -> Result<bool> {
        let earlier = used.columns.iter().map(|of| &of.name);
        if let Some(table) = self.catalog.table(&used.name.stored())? {
            let present = table.columns.iter().filter(|of| !of.hidden);
            return Ok(!present.map(|of| &of.name).eq(earlier));
        }
        let view = self.objects.named(&used.name).and_then(|of| of.as_view());
        Ok(view.is_some_and(|view| !view.columns.iter().map(|of| &of.name).eq(earlier)))
    }

    /// The same for the list of routines of a kind, if the current database has one that the list would omit.
    pub(super) fn check_routines_for_dump(&self, kind: ProgramKind) -> Result<()> {
        if !self.wants_exact_text() || self.seeds_replica() {
            return Ok(());
        }
        let mut all = self.objects.within(&self.settings.path.database, PUBLIC);
        let found = all.find(|object| {
            object.as_routine().is_some_and(|of| {
                of.mysql.is_none()
                    && (of.program_kind() == Some(ProgramKind::Procedure))
                        == (kind == ProgramKind::Procedure)
            }) && self.objects.extension_with(object).is_none()
        });
        found.map_or(Ok(()), |of| {
            Err(not_in_mysql(
                "routine",
                &of.name,
                "the language of its text",
            ))
        })
    }

    /// The same for a table, whose definition is `own`, and is shown as `shown`.
    pub(super) fn check_table_for_dump(
        &self,
        table: &Table,
        own: &MySqlTable,
        shown: &MySqlTable,
    ) -> Result<()> {
        if !self.wants_exact_text() || self.seeds_replica() {
            return Ok(());
        }
        let lack = match table_lack(table, shown)? {
            None => column_lacks(table, own, shown)?.or_else(|| rule_lack(table, own, shown)),
            lack => lack,
        };
        lack.map_or(Ok(()), |lack| {
            Err(not_in_mysql(
                "table",
                &FullName::of_stored(&table.name),
                &lack,
            ))
        })
    }
}

/// Whether a query may take all columns of a relation. Those within `EXISTS` do not matter.
fn selects_all_columns(query: &str) -> bool {
    let text = String::from_iter(query.split_whitespace()).to_ascii_lowercase();
    let text = text.replace("exists(select*", "");
    let forms = [".*", ",*", "select*", "distinct*", "all*"];
    text.starts_with("table") || forms.into_iter().any(|form| text.contains(form))
}

fn table_lack(table: &Table, shown: &MySqlTable) -> Result<Option<String>> {
    let trigger = Trigger::of_table(table)?
        .into_iter()
        .find(|of| of.body.is_none());
    let has_policies =
        policies::is_set(table, policies::ENABLED) || !Policy::listed(table).is_empty();
    let loses_partitions =
        Partitioning::of(table).is_some() && shown.partition_clause(table).is_none();
    let lack = match trigger {
        _ if is_materialized(table) => "materialized views",
        _ if table.is_partitioned || parent_id(table).is_some() => "partitions that are tables",
        _ if has_policies => "row security",
        _ if loses_partitions => "partitions beside its keys",
        Some(trigger) => {
            return Ok(Some(format!(
                "the language of trigger \"{}\"",
                trigger.name
            )));
        }
        None => return Ok(None),
    };
    Ok(Some(lack.to_owned()))
}

fn column_lacks(table: &Table, own: &MySqlTable, shown: &MySqlTable) -> Result<Option<String>> {
    for (own, shown) in own.columns.iter().zip(&shown.columns) {
        let column = position_of_id(table, own.id).map(|at| SqlColumn::of(table, at));
        if let Some(lack) = column
            .transpose()?
            .and_then(|of| column_lack(&of, own, shown))
        {
            return Ok(Some(format!("{lack} of column \"{}\"", own.name)));
        }
    }
    Ok(None)
}

fn column_lack(column: &SqlColumn, own: &MySqlColumn, shown: &MySqlColumn) -> Option<&'static str> {
    let has_default = match column.default {
        ColumnDefault::None => false,
        ColumnDefault::Auto { always } if always || !shown.is_auto => return Some("the numbering"),
        ColumnDefault::Auto { .. } => false,
        _ => true,
    };
    // Text would compare in another way, and admit anything.
    let is_only_text = matches!(own.ty, MySqlType::Text(_) | MySqlType::Varchar(_))
        && !matches!(column.ty, Type::Text | Type::Varchar | Type::Char)
        && column.ty.element().is_none();
    Some(match () {
        () if own.name != shown.name => "the name",
        () if column.generation.is_some() && shown.generated.is_none() => {
            "the generation expression"
        }
        () if has_default && shown.default == MySqlDefault::None && shown.generated.is_none() => {
            "the default"
        }
        () if column.domain.is_some() => "the domain",
        () if column.collation.is_some() && column.mysql.is_none() => "the collation",
        () if own.ty != shown.ty || is_only_text => "the type",
        () => return None,
    })
}

/// The first constraint that `shown` lacks, or has with another meaning.
fn rule_lack(table: &Table, own: &MySqlTable, shown: &MySqlTable) -> Option<String> {
    let key = own
        .keys
        .iter()
        .filter(|of| of.kind != KeyKind::Plain)
        .find(|key| {
            !shown
                .keys
                .iter()
                .any(|of| of.member == key.member && of.kind == key.kind)
        });
    let index = table.indexes.iter().find(|index| {
        let def = &index.def;
        table
            .definition
            .member_annotation(index.name(), note::OPERATORS)
            .is_some()
            || def.unique && (def.nulls_equal || def.timing != Timing::Immediate)
    });
    let check = own
        .checks
        .iter()
        .find(|check| shown.checks.iter().all(|of| of.member != check.member));
    let foreign_key = table.references.iter().find(|key| {
        let name = &key.def.name;
        shown
            .foreign_keys
            .iter()
            .all(|of| of.member.as_ref() != Some(name) || of.parent.schema != PUBLIC)
            || key.def.timing != Timing::Immediate
            || key.is_full && key.columns.len() > 1
            || !key.delete_sets.is_empty()
            || !table.definition.is_validated(name)
    });
    let lacks = [
        key.map(|of| format!("key \"{}\"", of.name)),
        index.map(|of| format!("constraint \"{}\"", of.name())),
        check.map(|of| format!("check \"{}\"", of.name)),
        foreign_key.map(|of| format!("foreign key \"{}\"", of.def.name)),
    ];
    lacks
        .into_iter()
        .flatten()
        .next()
        .map(|rule| format!("a form for its {rule}"))
}
