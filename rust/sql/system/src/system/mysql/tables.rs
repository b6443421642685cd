//! The rows about tables, columns, indexes and views.

use aurora_datum::{Datum, Error, Result, SqlMode, SqlState};
use aurora_engine::Table;
use aurora_session::Via;
use aurora_sql_catalog::error::{OrSql, unless_unreadable};
use aurora_sql_catalog::mysql::partitions::{Partitioning, method_name, with_names_of};
use aurora_sql_catalog::mysql::{
    Collation, IntSize, KeyKind, KeySource, MySqlColumn, MySqlDefault, MySqlTable, MySqlType,
    RowText, mysql_name, mysql_string,
};
use aurora_sql_catalog::{MYSQL_DATABASE, Used, View};
use aurora_sql_syntax::Privileges;
use aurora_sql_syntax::mysql::AccountName;
use aurora_sql_syntax::mysql::ddl::partitions::Scheme;

use super::listing::{Listed, Listing};
use crate::system::information_schema::yes;
use crate::system::rows::{Rows, row};

pub(super) const CATALOG: &str = "def";

/// A row that begins with the catalog, the database and the name of a relation.
pub(super) fn named(of: &Listed, rest: Vec<Datum>) -> Vec<Datum> {
    [row![CATALOG, of.name.database, of.name.name], rest].concat()
}

/// An estimate of a table's rows, and the bytes of the table and of its indexes.
fn sizes(listing: &Listing<'_>, table: &Table) -> Result<[u64; 3]> {
    if !listing.wants_sizes {
        return Ok([0; 3]);
    }
    let (db, waiter) = (listing.db, Via(listing.host));
    let size = db.step(waiter, |engine| engine.table_size(table, engine.readable()));
    let Some(size) = unless_unreadable(size.or_sql())? else {
        return Ok([0; 3]);
    };
    let rows = match size.rows {
        Some(counted) => counted,
        None => {
            let rows = db.step(waiter, |engine| engine.estimate_rows(table, &[], None));
            unless_unreadable(rows.or_sql())?.map_or(0, |rows| rows.round() as u64)
        }
    };
    let index_bytes = size.index_bytes.iter().map(|(_, bytes)| bytes).sum();
    Ok([rows, size.bytes, index_bytes])
}

/// Times are not known.
pub(super) fn table(listing: &Listing<'_>, of: &Listed) -> Result<Rows> {
    let Some(table) = of.table() else {
        let rest = match of.kind() {
            "BASE TABLE" => {
                let engine = if of.name.database == MYSQL_DATABASE {
                    "InnoDB"
                } else {
                    "PERFORMANCE_SCHEMA"
                };
                row![
                    engine,
                    10,
                    "Dynamic",
                    0,
                    0,
                    0,
                    0,
                    0,
                    0,
                    (),
                    (),
                    (),
                    (),
                    of.shape.collation.name(),
                    (),
                    ""
                ]
            }
            _ => vec![Datum::Null; 16],
        };
        let comment = of.view().map_or("", |_| "VIEW");
        return Ok(vec![named(
            of,
            [row![of.kind()], rest, row![comment]].concat(),
        )]);
    };
    let [rows, bytes, index_bytes] = sizes(listing, table)?;
    let format = of.shape.row_format.as_deref();
    let shown = format.map_or("Dynamic".to_owned(), |name| {
        name[..1].to_owned() + &name[1..].to_lowercase()
    });
    let options = format
        .map(|name| format!("row_format={name}"))
        .into_iter()
        .chain(Partitioning::of(table).map(|_| "partitioned".to_owned()));
    let options = Vec::from_iter(options).join(" ");
    Ok(vec![named(
        of,
        row![
            of.kind(),
            "InnoDB",
            10,
            shown,
            rows,
            bytes.checked_div(rows).unwrap_or(0),
            bytes,
            0,
            index_bytes,
            0,
            listing.next_number_of(of)?,
            (),
            (),
            (),
            of.shape.collation.name(),
            (),
            options,
            of.shape.comment,
        ],
    )])
}

fn key_word(shape: &MySqlTable, id: u16) -> &'static str {
    let primary = shape.identifying_key();
    let mut led = shape.keys.iter().filter(|key| {
        key.parts
            .first()
            .is_some_and(|part| part.column() == Some(id))
    });
    if primary.is_some_and(|key| key.parts.iter().any(|part| part.column() == Some(id))) {
        "PRI"
    } else if led
        .clone()
        .any(|key| key.kind == KeyKind::Unique && key.parts.len() == 1)
    {
        "UNI"
    } else {
        led.next().map_or("", |_| "MUL")
    }
}

/// The precision and the scale of a number.
fn digits(ty: &MySqlType) -> [Option<u32>; 2] {
    match *ty {
        MySqlType::Bool => [Some(3), Some(0)],
        MySqlType::Int { size, unsigned } => {
            let precision =
                [3, 5, 7, 10, 19][size as usize] + u32::from(unsigned && size == IntSize::Big);
            [Some(precision), Some(0)]
        }
        MySqlType::Decimal {
            precision, scale, ..
        } => [Some(precision.into()), Some(scale.into())],
        MySqlType::Float { .. } => [Some(12), None],
        MySqlType::Double { .. } => [Some(22), None],
        MySqlType::Bit(bits) => [Some(bits.into()), None],
        _ => [None, None],
    }
}

/// What the user may do with the columns. `None` if they are hidden.
pub(super) fn column_privileges(listing: &Listing<'_>, of: &Listed) -> Option<String> {
    let privileges = ["select", "insert", "update", "references"]
        .into_iter()
        .filter(|name| match &of.source {
            Some(on) => Privileges::named(name).is_some_and(|one| listing.allows(on, one)),
            None => *name == "select",
        });
    let privileges = Vec::from_iter(privileges).join(",");
    // A privilege that no column can have, such as DELETE, shows only the table.
    (!privileges.is_empty() || of.name.is_temporary()).then_some(privileges)
}

pub(super) fn columns(listing: &Listing<'_>, of: &Listed) -> Result<Rows> {
    let Some(privileges) = column_privileges(listing, of) else {
        return Ok(Rows::new());
    };
    let row = |(number, column): (usize, &MySqlColumn)| {
        let (ty, collation) = (
            &column.ty,
            Some(column.collation).filter(|of| column.ty.is_text() && *of != Collation::BINARY),
        );
        let default = match &column.default {
            MySqlDefault::None => None,
            MySqlDefault::Value(value) => Some(column.shown(value)),
            MySqlDefault::Now => Some(column.now()),
            MySqlDefault::Expression(text) => Some(text.clone()),
        };
        let extras = [
            column.is_auto.then(|| "auto_increment".to_owned()),
            matches!(
                column.default,
                MySqlDefault::Now | MySqlDefault::Expression(_)
            )
            .then(|| "DEFAULT_GENERATED".to_owned()),
            column
                .sets_on_update
                .then(|| format!("on update {}", column.now())),
            column
                .generated
                .as_ref()
                .map(|of| format!("{} GENERATED", of.keyword())),
            column.is_invisible.then(|| "INVISIBLE".to_owned()),
        ];
        let length = match ty {
            MySqlType::Enum(labels) => labels
                .iter()
                .map(|label| label.chars().count() as u32)
                .max(),
            MySqlType::Set(labels) => Some(labels.join(",").chars().count() as u32),
            _ => ty.length(),
        };
        let width = if ty.is_lob() {
            1
        } else {
            column.collation.charset().char_bytes_max()
        };
        let [precision, scale] = match column.digits.fixed {
            Some((precision, scale)) => [Some(precision.into()), Some(scale.into())],
            None => digits(ty),
        };
        named(
            of,
            row![
                column.name,
                number,
                default,
                yes(column.nullable),
                ty.name(),
                length,
                length.map(|of| of * width),
                precision,
                scale,
                ty.fraction_digits().map(u32::from),
                collation.map(|of| of.charset().name()),
                collation.map(Collation::name),
                column.type_text(),
                key_word(&of.shape, column.id),
                Vec::from_iter(extras.into_iter().flatten()).join(" "),
                privileges,
                column.comment,
                column.generation_text,
                (),
            ],
        )
    };
    Ok((1..).zip(&of.shape.columns).map(row).collect())
}

pub(super) fn statistics(_: &Listing<'_>, of: &Listed) -> Result<Rows> {
    let (shape, mut rows) = (&of.shape, Vec::new());
    for key in &shape.keys {
        for (number, part) in (1_usize..).zip(&key.parts) {
            let (column, expression) = match &part.source {
                KeySource::Column(id) => (Some(shape.column_name(*id)), None),
                KeySource::Expression(text) => (None, Some(shape.expression(text))),
            };
            rows.push(named(
                of,
                row![
                    i32::from(key.kind == KeyKind::Plain),
                    of.name.database,
                    key.name,
                    number,
                    column,
                    (!key.is_fulltext).then_some(if part.descending { "D" } else { "A" }),
                    (),
                    part.prefix,
                    (),
                    if shape.is_nullable(part) { "YES" } else { "" },
                    if key.is_fulltext { "FULLTEXT" } else { "BTREE" },
                    "",
                    key.comment,
                    yes(!key.is_invisible),
                    expression,
                ],
            ));
        }
    }
    Ok(rows)
}

fn security_of(view: &View) -> &'static str {
    if view.is_invoker() {
        "INVOKER"
    } else {
        "DEFINER"
    }
}

/// Whether the user may read the query of a view.
fn may_show(listing: &Listing<'_>, of: &Listed) -> bool {
    of.source.as_ref().is_some_and(|on| {
        listing.manages(on, &["SHOW VIEW"]) && listing.allows(on, Privileges::SELECT)
    })
}

pub(super) fn view(listing: &Listing<'_>, of: &Listed) -> Result<Rows> {
    let row = of.view().map(|(object, view)| {
        let definer = AccountName::of_role(listing.objects.definer_name(&object.rights)).unquoted();
        named(
            of,
            row![
                if may_show(listing, of) {
                    &*view.query
                } else {
                    ""
                },
                view.check_option
                    .map_or("none", |of| of.name())
                    .to_ascii_uppercase(),
                yes(!view.writable.is_empty()),
                definer,
                security_of(view),
                "utf8mb4",
                view.mysql_collation.unwrap_or_default().name()
            ],
        )
    });
    Ok(Vec::from_iter(row))
}

/// The tables and views that a view names.
pub(super) fn view_sources(listing: &Listing<'_>, of: &Listed) -> Rows {
    let Some((_, view)) = of.view().filter(|_| may_show(listing, of)) else {
        return Rows::new();
    };
    let is_relation = |target| matches!(target, Used::Table(_) | Used::Relation(_) | Used::System);
    let uses = (view.uses.iter()).filter(|used| !used.is_of_fields() && is_relation(used.target));
    let mut names = Vec::from_iter(uses.map(|used| &used.name));
    names.sort();
    names.dedup();
    Vec::from_iter(
        names
            .iter()
            .map(|name| named(of, row![CATALOG, name.database, name.name])),
    )
}

pub(super) fn create_table(listing: &Listing<'_>) -> Result<Rows> {
    let of = listing.shown_relation()?;
    let Some(table) = of.table() else {
        listing.check_built_in_for_dump(&of.name)?;
        return Ok(vec![row![
            of.name.name,
            of.shape.create_table(&of.name, None)
        ]]);
    };
    let find = |name: &str| Some(listing.catalog.table(name).ok()??.table().clone());
    let own = listing.shape_for_dump(table, MySqlTable::clone(&of.shape));
    let mut portable = own.clone().portable(table, &find);
    let refusal = listing.check_table_for_dump(table, &own, &portable)?;
    listing.carry_types(table, &mut portable)?;
    let mut text = portable.create_table(&of.name, listing.next_number_of(&of)?);
    // A replica has the rows in the tables of the partitions, so it must discard those that a dump reads here.
    if table.is_partitioned && listing.seeds_replica() {
        text = text.replacen("\n) ENGINE=InnoDB", "\n) ENGINE=BLACKHOLE", 1);
    }
    let lost = rule_count(&of.shape) - rule_count(&portable);
    if lost > 0 {
        text += &format!(" /* constraints that MySQL cannot enforce, left out: {lost} */");
    }
    let mode = listing.settings.path.sql_mode;
    // The options of a table are not standard SQL.
    if let Some(end) = text
        .rfind("\n) ENGINE=")
        .filter(|_| mode.has(SqlMode::ANSI))
    {
        text.truncate(end + "\n)".len());
    }
    text.extend(portable.partition_clause(table));
    if mode.has(SqlMode::ANSI_QUOTES) {
        text = aurora_sql_syntax::mysql::with_ansi_quotes(&text);
    }
    text.extend(refusal.map(|statement| format!(";\n{statement}")));
    Ok(vec![row![of.name.name, text]])
}

fn rule_count(table: &MySqlTable) -> usize {
    let unique = table.keys.iter().filter(|key| key.kind <= KeyKind::Unique);
    unique.count() + table.checks.len() + table.foreign_keys.len()
}

pub(super) fn create_view(listing: &Listing<'_>) -> Result<Rows> {
    let of = listing.shown_relation()?;
    let Some((object, view)) = of.view() else {
        let message = format!("'{}.{}' is not VIEW", of.name.database, of.name.name);
        return Err(Error::new(SqlState::WRONG_OBJECT_TYPE, message));
    };
    if !may_show(listing, &of) {
        let (user, name) = (listing.settings.identity.current_user(), &of.name.name);
        let message = format!("SHOW VIEW command denied to user '{user}' for table '{name}'");
        return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
    }
    listing.check_view_for_dump(object)?;
    let columns = Vec::from_iter(view.columns.iter().map(|column| mysql_name(&column.name)));
    let query = match view.is_mysql {
        true => listing.view_query(&of.name, view)?,
        // Its text could have another meaning in MySQL. No server has this function, so a restore fails there.
        false => format!(
            "SELECT postgresql_view({})",
            mysql_string(&aurora_sql_syntax::overloads::without_marks(&view.query))
        ),
    };
    let option = view
        .check_option
        .map(|of| format!(" WITH {} CHECK OPTION", of.name().to_ascii_uppercase()));
    let (option, security) = (option.unwrap_or_default(), security_of(view));
    let text = format!(
        "CREATE ALGORITHM=UNDEFINED DEFINER={} SQL SECURITY {security} VIEW {} ({}) AS {query}{option}",
        AccountName::of_role(listing.objects.definer_name(&object.rights)).in_backticks(),
        mysql_name(&of.name.name),
        columns.join(","),
    );
    Ok(vec![row![
        of.name.name,
        text,
        "utf8mb4",
        view.mysql_collation.unwrap_or_default().name()
    ]])
}

/// The rows about its partitions, if it has any.
pub(super) fn partitions(of: &Listed) -> Option<Rows> {
    let table = of.table()?;
    let (own, mut rows) = (Partitioning::of(table)?, Vec::new());
    let expression = |scheme: &Scheme| {
        (!scheme.parts.is_empty()).then(|| with_names_of(table, &RowText(scheme.parts.join(","))))
    };
    let inner = own.subpartitions.as_ref().map(|(scheme, _)| scheme);
    for (number, partition) in (1_usize..).zip(&own.partitions) {
        for at in 0..own.subpartitions.as_ref().map_or(1, |(_, count)| *count) {
            let head = row![
                partition.name,
                inner.map(|_| format!("{}sp{at}", partition.name)),
                number,
                inner.map(|_| at + 1),
                method_name(&own.scheme),
                inner.map(method_name),
                expression(&own.scheme),
                inner.and_then(expression),
                own.has_bounds().then(|| own.description(partition))
            ];
            rows.push(named(
                of,
                [
                    head,
                    vec![Datum::Null; 10],
                    row![partition.comment, "default", ()],
                ]
                .concat(),
            ));
        }
    }
    Some(rows)
}
