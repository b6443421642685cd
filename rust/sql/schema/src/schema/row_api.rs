//! What the Python API needs to create and drop tables among SQL's objects.

use std::sync::Arc;

use aurora_datum::{Context, Error, Result, SqlState};
use aurora_engine::{Index, IndexSource, Subject, TableSpec};
use aurora_page::{Column, KeyPart, Schema};
use aurora_session::{Database, Host, Transaction, Via};
use aurora_sql_catalog::{
    ADMIN, Catalog, DEFAULT_DATABASE, EngineCatalog, FullName, TextCollation, note,
};
use aurora_sql_plan::KeyRule;
use aurora_sql_plan::stored::KeyForm;
use aurora_sql_syntax::Securable;
use aurora_sql_system::Directory;
use aurora_sql_system::settings::Settings;

use super::Ddl;
use super::create::row_id;
use super::objects::{self, Item};

/// A table with these columns and a hidden key after them. `auto` is the position of its auto-increment column.
pub fn keyless_spec(schema: &Schema, auto: Option<u16>) -> Result<TableSpec> {
    let hidden = row_id(|name| schema.column_index(name).is_some(), auto.is_none())?;
    let (mut columns, position) = (schema.columns().to_vec(), schema.columns().len() as u16);
    columns.push(Column {
        id: schema.next_id() as u16,
        name: hidden.name.clone(),
        data_type: hidden.stored,
        nullable: false,
    });
    let key = auto.into_iter().chain([position]).map(|column| KeyPart {
        column,
        descending: false,
    });
    let schema = Schema::new(1, columns, key.collect())
        .map_err(|error| Error::new(SqlState::INVALID_TABLE_DEFINITION, error.to_string()))?;
    Ok(TableSpec {
        auto: auto.or(Some(position)),
        declarations: vec![(hidden.name.clone(), hidden.declaration())],
        ..TableSpec::new(schema)
    })
}

/// Gives a new table and its counter the default privileges of the built-in superuser, who will own them.
pub fn grant_defaults(
    (db, txn): (&Database, Option<&Transaction>),
    host: &dyn Host,
    table: &str,
    spec: &mut TableSpec,
) -> Result<()> {
    let objects = EngineCatalog::seen_by(db, txn, Via(host))?.objects()?.0;
    let name = FullName::of_stored(table);
    let mut grant = |kind, subject, label: &str| {
        let rights = objects.first_rights(ADMIN, kind, &name);
        let text = rights.note().filter(|_| rights.grants.is_some());
        spec.annotations
            .extend(text.map(|text| ((subject, label.to_owned()), text)));
    };
    grant(Securable::Table, Subject::Table, note::RIGHTS);
    if let Some(position) = spec.auto {
        let column = Subject::Column(spec.schema.columns()[usize::from(position)].id);
        grant(Securable::Sequence, column, note::SEQUENCE_RIGHTS);
    }
    Ok(())
}

/// The collation of a table's database, as a column would declare it. `None` if that is the order of code points.
pub fn default_collation(db: &Database, host: &dyn Host, table: &str) -> Result<Option<String>> {
    let database = FullName::of_stored(table).database;
    // It is created without one, and cannot be dropped.
    if database == DEFAULT_DATABASE {
        return Ok(None);
    }
    let objects = EngineCatalog::seen_by(db, None, Via(host))?.objects()?.0;
    let collation = objects.database_collation(&database);
    Ok(collation
        .filter(|of| of.locale.is_icu)
        .map(TextCollation::declaration))
}

/// Whether an index holds hashes, which have no order.
pub fn is_hashed(index: &Index) -> bool {
    index.parts().any(|(source, _)| match source {
        IndexSource::Expr(part) => {
            KeyForm::of(part.expr()).is_some_and(|form| form.rule == KeyRule::hash())
        }
        IndexSource::Column(_) => false,
    })
}

/// Keeps the schema of a new table from being dropped, and refuses a name that anything but a table has.
pub fn claim_table(txn: &Arc<Transaction>, host: &dyn Host, name: &FullName) -> Result<()> {
    let ddl = Ddl {
        txn,
        is_alone: false,
        waiter: Via(host),
        text: "",
        client: None,
        context: &Context::default(),
        settings: &Arc::new(Settings::in_database(&name.database)),
        excludes_readers: false,
        states: None,
    };
    ddl.new_full_name(&[name.schema.clone(), name.name.clone()])?;
    match ddl.try_lock(&name.stored())? {
        Some(_) => Ok(()),
        None => ddl.names(&name.stored())?.claim_relation(&name.name),
    }
}

/// Whether a view, a sequence or a default depends on a table or on one of its columns, in a transaction or else now.
pub fn has_dependents(
    (db, txn): (&Database, Option<&Transaction>),
    host: &dyn Host,
    table: &str,
    column: Option<&str>,
) -> Result<bool> {
    let catalog = EngineCatalog::seen_by(db, txn, Via(host))?;
    let settings = Arc::new(Settings::in_database(&FullName::of_stored(table).database));
    let item = match column {
        Some(column) => Item::Column(table.to_owned(), column.to_owned()),
        None => Item::Table(table.to_owned()),
    };
    Ok(objects::has_dependents(
        &Directory::of_all_sessions(&catalog, &settings)?,
        &item,
    ))
}

/// Refuses to change the name or the columns of a table whose row type is stored.
pub fn check_row_type_unused(
    (db, txn): (&Database, Option<&Transaction>),
    host: &dyn Host,
    table: &aurora_engine::Table,
) -> Result<()> {
    objects::check_row_type_unused(table, || {
        let settings = Settings::in_database(&FullName::of_stored(&table.name).database);
        Directory::new(
            &EngineCatalog::seen_by(db, txn, Via(host))?,
            &Arc::new(settings),
        )
    })
}
