//! The options of `wal2json`.

use aurora_datum::{Error, Result};
use aurora_sql_catalog::FullName;
use aurora_sql_catalog::publications::Operation;

use crate::logical::plugins::{PluginOption, invalid_option, option_flag, unknown_option};

/// A schema and a table. `None` stands for any.
type Pattern = [Option<String>; 2];

#[derive(Default)]
pub(super) struct Options {
    pub is_version_2: bool,
    pub xids: bool,
    pub timestamp: bool,
    pub origin: bool,
    pub lsn: bool,
    pub schemas: bool,
    pub types: bool,
    pub typmod: bool,
    pub type_oids: bool,
    pub base_types: bool,
    pub positions: bool,
    pub not_null: bool,
    pub primary_key: bool,
    pub transaction: bool,
    pub empty_transactions: bool,
    pub numbers_as_strings: bool,
    pub is_pretty: bool,
    pub in_chunks: bool,
    pub operations: [bool; 4],
    excluded_tables: Vec<Pattern>,
    added_tables: Option<Vec<Pattern>>,
    excluded_prefixes: Vec<String>,
    added_prefixes: Vec<String>,
}

/// Splits at each separator that no backslash escapes. The parts keep their backslashes.
fn split(text: &str, separator: char) -> Vec<&str> {
    let mut is_escaped = false;
    let parts = text.split(|next| {
        let splits = next == separator && !is_escaped;
        is_escaped = next == '\\' && !is_escaped;
        splits
    });
    parts.collect()
}

fn unescaped(text: &str) -> String {
    let mut chars = text.chars();
    std::iter::from_fn(|| {
        chars.next().and_then(|next| {
            if next == '\\' {
                chars.next()
            } else {
                Some(next)
            }
        })
    })
    .collect()
}

fn items(option: &PluginOption) -> impl Iterator<Item = &str> {
    let text = option.1.as_deref().unwrap_or_default();
    split(text, ',')
        .into_iter()
        .map(str::trim)
        .filter(|item| !item.is_empty())
}

fn patterns(option: &PluginOption) -> Result<Vec<Pattern>> {
    let pattern = |item| match split(item, '.')[..] {
        [schema, table] => Ok([schema, table].map(|part| (part != "*").then(|| unescaped(part)))),
        _ => Err(invalid_option(option)),
    };
    items(option).map(pattern).collect()
}

impl Options {
    pub fn new(given: &[PluginOption]) -> Result<Options> {
        let mut all = Options {
            schemas: true,
            types: true,
            typmod: true,
            transaction: true,
            empty_transactions: true,
            ..Options::default()
        };
        let mut operations = None;
        for option in given {
            match (option.0.as_str(), option.1.as_deref()) {
                ("format-version", Some("1")) => all.is_version_2 = false,
                ("format-version", Some("2")) => all.is_version_2 = true,
                ("format-version", _) => return Err(invalid_option(option)),
                ("actions", _) if items(option).all(|item| Operation::NAMES.contains(&item)) => {
                    operations =
                        Some(Operation::NAMES.map(|name| items(option).any(|item| item == name)))
                }
                ("actions", _) => return Err(invalid_option(option)),
                ("filter-tables", _) => all.excluded_tables = patterns(option)?,
                ("add-tables", _) => all.added_tables = Some(patterns(option)?),
                ("filter-msg-prefixes", _) => {
                    all.excluded_prefixes = items(option).map(unescaped).collect()
                }
                ("add-msg-prefixes", _) => {
                    all.added_prefixes = items(option).map(unescaped).collect()
                }
                (name @ ("filter-origins" | "include-default" | "partition-root"), value) => {
                    if value != Some("") && !matches!(option_flag(option), Ok(false)) {
                        return Err(Error::unsupported(format!("the option {name} of wal2json")));
                    }
                }
                (name, _) => {
                    *all.flag(name).ok_or_else(|| unknown_option(option))? = option_flag(option)?
                }
            }
        }
        all.operations = operations.unwrap_or([true, true, true, all.is_version_2]);
        Ok(all)
    }

    fn flag(&mut self, name: &str) -> Option<&mut bool> {
        Some(match name {
            "include-xids" => &mut self.xids,
            "include-timestamp" => &mut self.timestamp,
            "include-origin" => &mut self.origin,
            "include-lsn" => &mut self.lsn,
            "include-schemas" => &mut self.schemas,
            "include-types" => &mut self.types,
            "include-typmod" => &mut self.typmod,
            "include-type-oids" => &mut self.type_oids,
            "include-domain-data-type" => &mut self.base_types,
            "include-column-positions" => &mut self.positions,
            "include-not-null" => &mut self.not_null,
            "include-pk" => &mut self.primary_key,
            "include-transaction" => &mut self.transaction,
            "include-empty-transaction" => &mut self.empty_transactions,
            "numeric-data-types-as-string" => &mut self.numbers_as_strings,
            "pretty-print" => &mut self.is_pretty,
            "write-in-chunks" => &mut self.in_chunks,
            _ => return None,
        })
    }

    pub fn has_table(&self, name: &FullName) -> bool {
        let fits = |[schema, table]: &Pattern| {
            schema.as_ref().is_none_or(|of| *of == name.schema)
                && table.as_ref().is_none_or(|of| *of == name.name)
        };
        !self.excluded_tables.iter().any(fits)
            && (self.added_tables.as_ref()).is_none_or(|all| all.iter().any(fits))
    }

    pub fn has_prefix(&self, prefix: &str) -> bool {
        !self.excluded_prefixes.iter().any(|of| of == prefix)
            && (self.added_prefixes.is_empty() || self.added_prefixes.iter().any(|of| of == prefix))
    }
}
