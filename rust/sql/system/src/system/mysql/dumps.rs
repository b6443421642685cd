//! Keeps a dump through MySQL's catalog from leaving out what that catalog cannot describe.
//!
//! The catalog shows the nearest definition of a table, and omits what MySQL has no name for. That serves a client that
//! only looks. A client that copies says so in its settings:
//!
//! | The session has | It gets |
//! |---|---|
//! | set `information_schema_stats_expiry` to 0, for an exact catalog | the accounts, and in `SHOW TABLES` the omitted objects |
//! | set `character_set_results` to `binary`, for the exact text | each column's SQL type in a comment, and an error instead of any other nearest definition |
//! | done either | each `numeric` with the scale that it was stored with |
//! | set `aurora_replica_seed` | the tables as that log defines them, each with a statement that fails here if it differs |
//!
//! The list cannot fail by itself, because a client may take a failed list for an empty one.

use std::sync::atomic::Ordering;

use aurora_datum::{Error, Result, SqlState, Type};
use aurora_engine::{Table, Timing};
use aurora_sql_catalog::materialized::is_materialized;
use aurora_sql_catalog::mysql::partitions::Partitioning;
use aurora_sql_catalog::mysql::{
    ACCOUNTS, Charset, KeyKind, MySqlColumn, MySqlDefault, MySqlTable, MySqlType, Scope,
    mysql_string, not_in_mysql, notes,
};
use aurora_sql_catalog::partitions::parent_id;
use aurora_sql_catalog::policies::{self, Policy};
use aurora_sql_catalog::{
    ColumnDefault, FullName, Guarded, MYSQL_DATABASE, Object, ObjectBody, PUBLIC, SqlColumn,
    Trigger, Use, Used, View, note, position_of_id,
};
use aurora_sql_syntax::Dialect;
use aurora_sql_syntax::mysql::ddl::programs::ProgramKind;
use aurora_sql_syntax::mysql::{OWN_CODE, UsedRelation, spelled_out};

use super::accounts::added_roles;
use super::dumped_rules::with_dumped_rules;
use super::listing::Listing;

/// The most characters in the message of a SIGNAL.
const MESSAGE_CHARS_MAX: usize = 128;

/// A statement that MySQL skips.
pub(super) fn own_code(statement: &str) -> String {
    format!("{OWN_CODE}{statement} */")
}

/// A statement that keeps the seed of a replica from passing for a backup. It fails a restore into this server.
fn seed_refusal(lack: &str) -> String {
    let message = format!("this dump seeds a replica, and lacks {lack}").replace('/', " ");
    let message = mysql_string(&String::from_iter(message.chars().take(MESSAGE_CHARS_MAX)));
    own_code(&format!(
        "SIGNAL SQLSTATE '0A000' SET MYSQL_ERRNO = 1235, MESSAGE_TEXT = {message}"
    ))
}

impl Listing<'_> {
    fn wants_exact_text(&self) -> bool {
        self.settings.mysql.results_charset == Some(Charset::Binary)
    }

    /// Whether it gets a table as the binary log defines it. A replica needs no constraints, because its source has them.
    pub(super) fn seeds_replica(&self) -> bool {
        self.settings.mysql.is_replica_seed && self.wants_exact_text()
    }

    /// The error for an object that the seed of a replica may lack.
    fn needless_for_replica(&self, kind: &str, name: &FullName, lack: &str) -> Error {
        let error = not_in_mysql(kind, name, lack);
        if !self.settings.mysql.has_read_log_position {
            return error;
        }
        let option = "--init-command=\"SET aurora_replica_seed = ON\"";
        let message = format!("{error}; to seed a replica without it, pass {option}");
        Error::new(error.state(), message)
    }

    /// Whether no list of tables, views or routines has an object.
    fn is_omitted(&self, object: &Object) -> bool {
        match object.body {
            ObjectBody::Sequence(_, owner) => owner.is_none(),
            ObjectBody::View(_) | ObjectBody::Routine(_) => {
                object.name.schema != PUBLIC && self.objects.extension_with(object).is_none()
            }
            _ => false,
        }
    }

    fn lacks_accounts(&self) -> bool {
        let has_copied = &self.settings.mysql.has_copied_accounts;
        !has_copied.load(Ordering::Relaxed) && added_roles(&self.objects).next().is_some()
    }

    /// Whether the list of a database's tables is for a dump, which must not copy the rows of the accounts.
    pub(super) fn hides_tables_of(&self, database: &str) -> bool {
        self.settings.mysql.wants_exact_copy
            && database == MYSQL_DATABASE
            && self.objects.is_built_in_database(database)
    }

    /// Refuses the definition of a built-in relation to a session that wants the exact text.
    pub(super) fn check_built_in_for_dump(&self, name: &FullName) -> Result<()> {
        let FullName { database, name, .. } = name;
        let message = match database.as_str() {
            _ if !self.wants_exact_text() => return Ok(()),
            MYSQL_DATABASE => format!(
                "table mysql.{name} cannot be dumped: a dump carries the accounts only with the definition of the database \
                 mysql, and only if they have no attributes or rights of PostgreSQL's dialect; dump them with \
                 pg_dumpall --globals-only, or copy the cluster with a backup"
            ),
            _ => format!(
                "table {database}.{name} cannot be dumped, because its rows are computed; leave it out"
            ),
        };
        Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message))
    }

    /// The statements that follow the definition of the database `mysql`.
    pub(super) fn follows_mysql_database(&self) -> Result<Vec<String>> {
        let (mut all, session) = (self.account_statements()?, &self.settings.mysql);
        if session.wants_exact_copy && session.is_replica_seed && self.lacks_accounts() {
            all.push(seed_refusal("the accounts"));
        }
        Ok(all)
    }

    /// Stand-ins for what a database has beside the tables and views of its schema `public`, if the session asks for those.
    pub(super) fn omitted_names(&self, database: &str) -> Result<Vec<String>> {
        let (objects, session) = (&self.objects, &self.settings.mysql);
        if !session.wants_exact_copy || self.among.is_some() {
            return Ok(Vec::new());
        }
        // The log has no sequences and no accounts, so a replica needs none.
        let needs_all = !session.is_replica_seed;
        if database == MYSQL_DATABASE {
            let is_missing = needs_all && self.lacks_accounts();
            return Ok(Vec::from_iter(is_missing.then(|| ACCOUNTS.to_owned())));
        }
        let others = objects.within(database, "");
        let others = others.filter(|of| needs_all && self.is_omitted(of));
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
            None => return Ok(()),
        };
        Err(not_in_mysql("view", &view.name, &lack))
    }

    /// The query of a view of MySQL's dialect as it was written, but with what would mean something else in a restore
    /// spelled out. If that is impossible, a session that wants the exact text gets an error.
    pub(super) fn view_query(&self, own: &FullName, view: &View) -> Result<String> {
        let mut relations = Vec::new();
        for used in view.uses.iter().filter(|of| !of.is_of_fields()) {
            if matches!(used.target, Used::Table(_) | Used::Relation(_)) {
                let lacks_database = used.written.len() == 1 && used.name.database != own.database;
                relations.push(UsedRelation {
                    written: &used.written,
                    database: lacks_database.then_some(&used.name.database),
                    columns: self.earlier_columns(used)?,
                });
            }
        }
        match spelled_out(&view.query, &relations) {
            None if self.wants_exact_text() => {
                let message = format!(
                    "view {}.{} cannot be dumped, because its text has a * for earlier columns, or lacks the database of a table; name those in ALTER VIEW, or copy the cluster with a backup",
                    own.database, own.name
                );
                Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message))
            }
            text => Ok(text.unwrap_or_else(|| view.query.clone())),
        }
    }

    /// What `*` stands for in a view, if its relation now has other columns, or has them in another order.
    fn earlier_columns(&self, used: &Use) -> Result<Option<Vec<String>>> {
        let (table, view) = (
            self.catalog.table(&used.name.stored())?,
            self.objects.named(&used.name),
        );
        let present: Vec<&String> = match (&table, view.and_then(|of| of.as_view())) {
            (Some(table), _) => {
                let shown = table
                    .columns
                    .iter()
                    .filter(|of| !of.hidden && !of.is_invisible());
                shown.map(|of| &of.name).collect()
            }
            (None, Some(view)) => view.columns.iter().map(|of| &of.name).collect(),
            (None, None) => return Ok(None),
        };
        let earlier = Vec::from_iter(used.columns.iter().filter_map(|old| {
            let mut all = present.iter().copied();
            all.find(|name| Dialect::MySql.same_column(name, &old.name))
        }));
        Ok((earlier != present).then(|| earlier.into_iter().cloned().collect()))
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
            Err(self.needless_for_replica("routine", &of.name, "the language of its text"))
        })
    }

    /// The same for a table, whose definition is `own`, and is shown as `shown`. In place of the error, the seed of a replica
    /// gets a statement.
    pub(super) fn check_table_for_dump(
        &self,
        table: &Table,
        own: &MySqlTable,
        shown: &MySqlTable,
    ) -> Result<Option<String>> {
        if !self.wants_exact_text() {
            return Ok(None);
        }
        let name = FullName::of_stored(&table.name);
        let lack = match table_lack(table, shown)? {
            None => column_lacks(table, own, shown)?
                .or_else(|| self.enum_lack(table))
                .or_else(|| rule_lack(table, own, shown)),
            lack => lack,
        };
        if !self.seeds_replica() {
            return lack.map_or(Ok(None), |lack| {
                Err(self.needless_for_replica("table", &name, &lack))
            });
        }
        // A dump of one database has no definition of that, so each table tells what the database lacks.
        let other = || {
            let is_foreign = |object: &Object| {
                object.as_routine().is_some_and(|of| of.mysql.is_none())
                    && self.objects.extension_with(object).is_none()
            };
            let mut all = self.objects.within(&name.database, "");
            let found =
                all.find(|of| !of.name.is_temporary() && (self.is_omitted(of) || is_foreign(of)))?;
            Some(format!(
                "{} {}.{}",
                found.kind(),
                name.database,
                found.name.name
            ))
        };
        let lack = lack.map(|lack| format!("in {}.{} {lack}", name.database, name.name));
        let lack = lack
            .or_else(other)
            .filter(|_| self.settings.mysql.wants_exact_copy);
        Ok(lack.as_deref().map(seed_refusal))
    }

    /// A table's definition with the constraints that only a dump can describe, if the session makes one.
    pub(super) fn shape_for_dump(&self, table: &Table, shape: MySqlTable) -> MySqlTable {
        match self.wants_exact_text() && !self.seeds_replica() {
            true => with_dumped_rules(table, shape),
            false => shape,
        }
    }

    /// The first column whose enum a restore would create in another schema.
    fn enum_lack(&self, table: &Table) -> Option<String> {
        (0..table.schema.columns().len()).find_map(|at| {
            let column = SqlColumn::of(table, at).ok()?;
            let ty = self.objects.get(column.ty.as_enum()?.oid)?;
            (ty.name.schema != PUBLIC).then(|| format!("the type of column \"{}\"", column.name))
        })
    }

    /// Adds the SQL types of a table's columns, for a session that wants the exact text.
    pub(super) fn carry_types(&self, table: &Table, shown: &mut MySqlTable) -> Result<()> {
        for column in shown.columns.iter_mut().filter(|_| self.wants_exact_text()) {
            if let Some(at) = position_of_id(table, column.id) {
                column.sql_type = SqlColumn::of(table, at)?.carried_type(&column.ty);
            }
        }
        Ok(())
    }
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
        && !matches!(column.ty, Type::Text | Type::Varchar | Type::Char);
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

/// The first constraint or index that `shown` lacks, or has with another meaning.
fn rule_lack(table: &Table, own: &MySqlTable, shown: &MySqlTable) -> Option<String> {
    let key = own
        .keys
        .iter()
        .filter(|of| of.kind != KeyKind::Plain || of.is_adopted)
        .find(|key| {
            !shown
                .keys
                .iter()
                .any(|of| of.member == key.member && of.kind == key.kind)
        });
    let index = table.indexes.iter().find(|index| {
        let def = &index.def;
        notes::has(table, index.name(), note::OPERATORS)
            || !index.is_ordered() && !notes::has(table, index.name(), notes::KEY)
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
        index.map(|of| format!("index \"{}\"", of.name())),
        check.map(|of| format!("check \"{}\"", of.name)),
        foreign_key.map(|of| format!("foreign key \"{}\"", of.def.name)),
    ];
    lacks
        .into_iter()
        .flatten()
        .next()
        .map(|rule| format!("a form for its {rule}"))
}
