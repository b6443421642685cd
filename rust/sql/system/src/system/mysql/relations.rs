//! The relations of MySQL's built-in databases, and the results of SHOW. `relations.txt` has the columns of the former.

use std::sync::{LazyLock, OnceLock};

use aurora_datum::{Body, Datum, Function, Modifier, Result, Type};
use aurora_sql_catalog::mysql::{MySqlTable, MySqlType};
use aurora_sql_catalog::{FullName, INFORMATION_SCHEMA, MYSQL_DATABASE, PUBLIC};

use super::listing::{Listing, nearest, plain_shape};
use super::{FIRST_MYSQL_RELATION, grant_tables, information_schema, performance_schema, show};
use crate::system::rows::Rows;

/// Where the rows of a relation come from. A relation without any is empty.
#[derive(Clone, Copy)]
pub(super) struct Contents {
    name: &'static str,
    /// Of a SHOW: its columns, separated by spaces. One is text unless its name ends in `:type`, and `-` stands for a space.
    /// Of another relation: the columns that `rows` gives, or nothing if it gives all.
    columns: &'static str,
    rows: fn(&Listing<'_>) -> Result<Rows>,
    /// Whether the rows depend on more than the schema and the user.
    is_live: bool,
}

pub(super) const fn relation(
    name: &'static str,
    columns: &'static str,
    rows: fn(&Listing<'_>) -> Result<Rows>,
) -> Contents {
    Contents {
        name,
        columns,
        rows,
        is_live: true,
    }
}

/// A relation whose rows have all columns.
pub(super) const fn whole(name: &'static str, rows: fn(&Listing<'_>) -> Result<Rows>) -> Contents {
    relation(name, "", rows)
}

/// The same if the rows can be kept until the schema changes.
pub(super) const fn kept(name: &'static str, rows: fn(&Listing<'_>) -> Result<Rows>) -> Contents {
    Contents {
        is_live: false,
        ..whole(name, rows)
    }
}

/// A relation as it is declared.
#[derive(Default)]
pub(super) struct Heading {
    /// Empty for a SHOW.
    pub database: &'static str,
    pub name: &'static str,
    pub is_view: bool,
    pub is_guarded: bool,
    /// Each with its type.
    columns: Vec<(&'static str, &'static str)>,
}

pub(super) struct Relation {
    pub heading: Heading,
    pub function: Function,
    contents: Option<Contents>,
    shape: OnceLock<MySqlTable>,
}

fn headings() -> Vec<Heading> {
    let mut all: Vec<Heading> = Vec::new();
    let (mut database, mut ty) = ("", "text");
    for line in include_str!("relations.txt").lines() {
        if let Some(name) = line.strip_prefix('[') {
            database = name.trim_end_matches(']');
            continue;
        } else if line.starts_with('#') {
            continue;
        }
        let (head, columns) = line.split_once(':').unwrap_or(("", line));
        if let Some(name) = head.split_whitespace().next() {
            ty = "text";
            all.push(Heading {
                database,
                name,
                is_view: head.contains(" view"),
                is_guarded: head.contains(" guarded"),
                columns: Vec::new(),
            });
        }
        for word in columns.split_whitespace() {
            match (word.strip_prefix('<'), all.last_mut()) {
                (Some(name), _) => ty = name.trim_end_matches('>'),
                (None, Some(last)) => last.columns.push((word, ty)),
                (None, None) => {}
            }
        }
    }
    all.extend(show::CONTENTS.iter().map(|of| {
        let columns = of.columns.split(' ');
        Heading {
            name: of.name,
            columns: Vec::from_iter(columns.map(|of| of.split_once(':').unwrap_or((of, "text")))),
            ..Heading::default()
        }
    }));
    all
}

static ALL: LazyLock<Vec<Relation>> = LazyLock::new(|| {
    let declare = |(index, heading): (usize, Heading)| {
        let typed = |(name, ty): &(&str, &str)| {
            format!(
                "{name}:{} ",
                if ty.starts_with("set=") { "text" } else { *ty }
            )
        };
        let signature = format!(
            "{}(text?, text?, text?) {}nulls stable",
            heading.name.replace(' ', "_"),
            String::from_iter(heading.columns.iter().map(typed))
        );
        let (body, mut functions) = (Body::ExternalSet(FIRST_MYSQL_RELATION + index), Vec::new());
        Function::declare(signature.leak(), body, &mut functions);
        let contents = match heading.database {
            "" => show::CONTENTS,
            INFORMATION_SCHEMA => information_schema::CONTENTS,
            MYSQL_DATABASE => grant_tables::CONTENTS,
            _ => performance_schema::CONTENTS,
        };
        Relation {
            contents: contents.iter().find(|of| of.name == heading.name).copied(),
            function: functions.remove(0),
            heading,
            shape: OnceLock::new(),
        }
    };
    headings().into_iter().enumerate().map(declare).collect()
});

impl Relation {
    pub fn all() -> &'static [Relation] {
        &ALL
    }

    pub fn with_number(number: usize) -> Option<&'static Relation> {
        Relation::all().get(number.checked_sub(FIRST_MYSQL_RELATION)?)
    }

    /// Only the names in `information_schema` ignore case.
    pub fn named(database: &str, name: &str) -> Option<&'static Relation> {
        let folds = database == INFORMATION_SCHEMA;
        Relation::all().iter().find(|Relation { heading: of, .. }| {
            (of.name == name || folds && of.name.eq_ignore_ascii_case(name))
                && of.database == database
        })
    }

    pub fn full_name(&self) -> FullName {
        let Heading { database, name, .. } = self.heading;
        let schema = if database == INFORMATION_SCHEMA {
            ""
        } else {
            PUBLIC
        };
        FullName::new(database, schema, name)
    }

    pub fn is_live(&self) -> bool {
        self.contents.is_some_and(|of| of.is_live)
    }

    /// Its definition as the catalog shows it.
    pub fn shape(&self) -> &MySqlTable {
        let column = |((name, ty), (_, written)): (&(&str, Type), &(&str, &str))| {
            let mut described = nearest((*ty, Modifier::None));
            if let Some(labels) = written.strip_prefix("set=") {
                let labels = labels.split(',').map(|of| of.replace('-', " "));
                described.0 = MySqlType::Set(labels.collect());
            }
            ((*name).to_owned(), described)
        };
        self.shape.get_or_init(|| {
            let columns = self.function.columns.iter().zip(&self.heading.columns);
            plain_shape(columns.map(column))
        })
    }

    /// A column that its source does not fill is 0 if it has numbers, and else null.
    pub fn rows(&self, listing: &Listing<'_>) -> Result<Rows> {
        let Some(contents) = self.contents else {
            return Ok(Rows::new());
        };
        let rows = (contents.rows)(listing)?;
        if contents.columns.is_empty() || self.heading.database.is_empty() {
            return Ok(rows);
        }
        let filled = Vec::from_iter(contents.columns.split_whitespace());
        let sources = Vec::from_iter(self.function.columns.iter().map(|(name, ty)| {
            let blank = match ty {
                Type::Int4 | Type::Int8 => Datum::Int(0),
                Type::Float8 => Datum::Float8(0.0),
                _ => Datum::Null,
            };
            (filled.iter().position(|own| own == name), blank)
        }));
        debug_assert_eq!(
            sources.iter().filter(|of| of.0.is_some()).count(),
            filled.len()
        );
        let widened = |row: &Vec<Datum>| {
            let cells = sources
                .iter()
                .map(|(at, blank)| at.map_or(blank, |at| &row[at]));
            cells.cloned().collect()
        };
        Ok(rows.iter().map(widened).collect())
    }
}
