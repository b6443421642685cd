//! The columns by which rows of the catalog are found without computing the others.
//!
//! A value of such a column leads to some families. The relation's rows are then computed as if there were no others.

use std::sync::Arc;

use aurora_datum::{Body, Datum, Function, Type};
use aurora_sql_plan::LookupTest;
use rustc_hash::FxHashSet;

use super::FIRST_RELATION;
use super::directory::{Family, Inventory, Key};
use super::mysql::FIRST_MYSQL_RELATION;

/// What the value of a column is to the family that a row is about. The best key comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum KeyKind {
    /// The OID or the name of one of its parts.
    Own,
    /// The same of a family that it refers to, or of itself.
    Referred,
    /// The relation is not about families, and has few rows.
    Plain,
}

/// The relations that grow with the number of tables: their rows for each table, their own keys and their referring ones.
const GROWING: [(&str, f64, &str, &str); 32] = [
    ("pg_class", 4.0, "oid relname", "reltype"),
    ("pg_attribute", 16.0, "attrelid", ""),
    ("pg_attrdef", 2.0, "oid adrelid", ""),
    ("pg_rewrite", 1.0, "oid ev_class", ""),
    ("pg_index", 2.0, "indexrelid indrelid", ""),
    (
        "pg_constraint",
        2.0,
        "oid conname conrelid",
        "conindid confrelid contypid",
    ),
    ("pg_trigger", 1.0, "oid tgrelid", ""),
    ("pg_sequence", 1.0, "seqrelid", ""),
    ("pg_description", 1.0, "objoid", ""),
    ("pg_depend", 10.0, "objid", "refobjid"),
    ("pg_tables", 1.0, "tablename", ""),
    ("pg_views", 1.0, "viewname", ""),
    ("pg_indexes", 2.0, "tablename indexname", ""),
    ("pg_sequences", 1.0, "sequencename", ""),
    (
        "pg_stat_all_tables pg_stat_user_tables pg_statio_all_tables pg_statio_user_tables",
        1.0,
        "relid relname",
        "",
    ),
    (
        "pg_stat_all_indexes pg_stat_user_indexes pg_statio_all_indexes pg_statio_user_indexes",
        2.0,
        "relid indexrelid relname indexrelname",
        "",
    ),
    (
        "table_privileges role_table_grants column_privileges role_column_grants",
        10.0,
        "table_name",
        "",
    ),
    ("tables", 1.0, "table_name", ""),
    ("columns", 10.0, "table_name", ""),
    ("views", 1.0, "table_name", ""),
    ("sequences", 1.0, "sequence_name", ""),
    ("table_constraints", 2.0, "constraint_name table_name", ""),
    ("key_column_usage", 2.0, "constraint_name table_name", ""),
    (
        "constraint_column_usage",
        2.0,
        "constraint_name",
        "table_name",
    ),
    (
        "referential_constraints",
        1.0,
        "constraint_name",
        "unique_constraint_name",
    ),
    ("check_constraints", 1.0, "constraint_name", ""),
    ("COLUMNS", 10.0, "TABLE_NAME", ""),
    (
        "KEY_COLUMN_USAGE",
        2.0,
        "TABLE_NAME",
        "REFERENCED_TABLE_NAME",
    ),
    (
        "REFERENTIAL_CONSTRAINTS",
        1.0,
        "TABLE_NAME",
        "REFERENCED_TABLE_NAME",
    ),
    ("STATISTICS", 2.0, "TABLE_NAME", ""),
    ("TABLE_CONSTRAINTS", 2.0, "TABLE_NAME", ""),
    ("TABLES VIEWS PARTITIONS", 1.0, "TABLE_NAME", ""),
];

fn is_among(name: &str, names: &str) -> bool {
    names.split(' ').any(|own| own == name)
}

/// The number of a relation of the catalog in either dialect, if the function gives the rows of one.
pub fn relation_number(function: &Function) -> Option<usize> {
    match function.body {
        Body::ExternalSet(number) if number >= FIRST_RELATION => Some(number),
        _ => None,
    }
}

/// The usual number of rows that a relation has for each table, if it has such rows.
pub fn rows_per_table(function: &Function) -> Option<f64> {
    let found = GROWING.iter().find(|of| is_among(function.name, of.0));
    found.map(|of| of.1)
}

/// What kind of key a column of a relation is, if it is one.
pub fn key_kind(function: &Function, column: usize) -> Option<KeyKind> {
    let (name, ty) = function.columns[column];
    match GROWING.iter().find(|of| is_among(function.name, of.0)) {
        Some((_, _, own, _)) if is_among(name, own) => Some(KeyKind::Own),
        Some((.., referring)) => is_among(name, referring).then_some(KeyKind::Referred),
        None => {
            let is_key = matches!(ty, Type::Oid | Type::Name) && name != "tableoid";
            (is_key && relation_number(function)? < FIRST_MYSQL_RELATION).then_some(KeyKind::Plain)
        }
    }
}

/// The values that a lookup is for. The conditions are tested on its rows, so it may admit too many.
pub enum Sought {
    Values(FxHashSet<Datum>),
    /// The first characters of a name, where `None` stands for any, and whether the name may go on.
    Start(Vec<Option<char>>, bool),
}

impl Sought {
    /// `None` if the value tells nothing about the rows.
    pub fn new(test: LookupTest, value: &Datum) -> Option<Sought> {
        let values = match (test, value) {
            (LookupTest::Like, Datum::Text(pattern)) => return Sought::like(pattern),
            (LookupTest::Regex, Datum::Text(pattern)) => return Sought::regex(pattern),
            (LookupTest::Any, Datum::Array(array)) => array.items(),
            (LookupTest::Equal, _) | (_, Datum::Null) => std::slice::from_ref(value),
            _ => return None,
        };
        let values = values.iter().filter(|value| !value.is_null());
        let values = values.map(|value| match value {
            Datum::Int(number) => Some(Datum::Int(i64::from(*number as u32))),
            Datum::Label(label) => Some(Datum::Int(label.number)),
            Datum::Text(_) => Some(value.clone()),
            _ => None,
        });
        values.collect::<Option<_>>().map(Sought::Values)
    }

    fn like(pattern: &str) -> Option<Sought> {
        let (mut rest, mut start) = (pattern.chars(), Vec::new());
        while let Some(next) = rest.next() {
            start.push(match next {
                '%' => return Sought::starting(start, true),
                '_' => None,
                '\\' => Some(rest.next()?),
                _ => Some(next),
            });
        }
        Sought::starting(start, false)
    }

    /// Knows `^text` and `^(text)$`, which psql writes.
    fn regex(pattern: &str) -> Option<Sought> {
        let body = pattern.strip_prefix('^')?;
        let (body, is_whole) = match body.strip_prefix('(') {
            Some(group) => (group.strip_suffix(")$")?, true),
            None => body
                .strip_suffix('$')
                .map_or((body, false), |body| (body, true)),
        };
        if body.contains(['|', '(', ')']) {
            return None;
        }
        let is_plain = |next: char| next.is_alphanumeric() || matches!(next, '_' | '-' | ' ');
        let rest = body.trim_start_matches(is_plain);
        let mut start = Vec::from_iter(body[..body.len() - rest.len()].chars().map(Some));
        if rest.starts_with(['*', '?', '{']) {
            start.pop();
        }
        Sought::starting(start, !is_whole || !rest.is_empty())
    }

    fn starting(start: Vec<Option<char>>, may_go_on: bool) -> Option<Sought> {
        match start.iter().copied().collect::<Option<String>>() {
            Some(name) if !may_go_on => {
                Some(Sought::Values([Datum::text(name)].into_iter().collect()))
            }
            _ => (!start.is_empty()).then_some(Sought::Start(start, may_go_on)),
        }
    }

    pub fn admits(&self, value: &Datum) -> bool {
        match (self, value) {
            (Sought::Values(values), _) => values.contains(value),
            (Sought::Start(..), Datum::Text(name)) => self.admits_name(name),
            (Sought::Start(..), _) => false,
        }
    }

    pub(super) fn admits_name(&self, name: &str) -> bool {
        let Sought::Start(start, may_go_on) = self else {
            return self.admits(&Datum::text(name));
        };
        let mut rest = name.chars();
        let fits = |wanted: &Option<char>| {
            rest.next()
                .is_some_and(|next| wanted.is_none_or(|of| of == next))
        };
        start.iter().all(fits) && (*may_go_on || rest.next().is_none())
    }

    /// How many lookups of one value it is worth.
    pub fn weight(&self, inventory: &Inventory) -> usize {
        match self {
            Sought::Values(values) => values.len(),
            Sought::Start(..) => inventory.count() / 32,
        }
    }

    /// The families that can have such rows; `None` if any can.
    pub fn families(&self, inventory: &Inventory, kind: KeyKind) -> Option<Vec<Arc<Family>>> {
        let mut found: Vec<&Arc<Family>> = Vec::new();
        match self {
            _ if kind == KeyKind::Plain => return None,
            Sought::Values(values) => {
                for value in values {
                    let before = found.len();
                    found.extend(inventory.find(match value {
                        Datum::Text(name) => Key::Name(name),
                        Datum::Int(oid) => Key::Oid(*oid as u32),
                        _ => return None,
                    }));
                    // It may be the OID of a schema or a type.
                    if kind == KeyKind::Referred
                        && found.len() == before
                        && matches!(value, Datum::Int(_))
                    {
                        return None;
                    }
                }
            }
            Sought::Start(..) if kind == KeyKind::Referred => return None,
            Sought::Start(..) => {
                let all = inventory.ordered().iter();
                found.extend(all.filter(|of| of.names().any(|name| self.admits_name(name))));
            }
        }
        if kind == KeyKind::Referred {
            let referring = found.iter().flat_map(|&of| inventory.referring(of));
            found.extend(Vec::from_iter(referring));
        }
        Some(Family::in_order(found))
    }
}
