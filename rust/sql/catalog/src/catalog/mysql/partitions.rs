//! MySQL's partitions. The table stays one table of the engine, and a partition is a condition on its rows.
//!
//! Unlike PostgreSQL's partitions, these have no names among the tables, share one counter, and allow unique keys beside an
//! expression. The binary log names only their table.

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{Subject, Table};
use aurora_sql_syntax::mysql::ddl::partitions::{MAXVALUE, Method, Partition, Scheme};
use serde::{Deserialize, Serialize};

use super::text::{RowText, mysql_name, mysql_string};
use super::{MySqlTable, MySqlType, notes};
use crate::catalog::position_of_id;

/// The label of the table's annotation.
pub const NOTE: &str = "mysql partitions";

/// The parts of its schemes are the texts of [`RowText`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Partitioning {
    pub scheme: Scheme,
    pub partitions: Vec<Partition>,
    /// With their number in each partition. Only the catalog shows them.
    pub subpartitions: Option<(Scheme, u64)>,
}

pub fn with_names_of(table: &Table, text: &RowText) -> String {
    text.with_names(|id| {
        position_of_id(table, id).map_or("", |at| table.schema.columns()[at].name.as_str())
    })
}

/// The condition that a key is less than a bound. A null is less than any value.
pub fn is_below(key: &[String], bound: &[String]) -> String {
    match (key, bound) {
        ([part, ..], _) if part == MAXVALUE => "FALSE".to_owned(),
        (_, [limit, ..]) if limit == MAXVALUE => "TRUE".to_owned(),
        ([part], [limit]) => format!("({part} IS NULL OR {part} < {limit})"),
        ([part, parts @ ..], [limit, limits @ ..]) => format!(
            "({part} IS NULL OR {part} < {limit} OR {part} = {limit} AND {})",
            is_below(parts, limits)
        ),
        _ => "FALSE".to_owned(),
    }
}

/// Such as `LINEAR HASH`.
pub fn method_name(scheme: &Scheme) -> String {
    let name = ["RANGE", "LIST", "HASH", "KEY"][scheme.method as usize];
    match (
        scheme.is_linear,
        scheme.has_columns && scheme.method != Method::Key,
    ) {
        (true, _) => format!("LINEAR {name}"),
        (_, true) => format!("{name} COLUMNS"),
        _ => name.to_owned(),
    }
}

impl Partitioning {
    /// Another interface may have dropped a column of the key. The table then has no partitions.
    pub fn of(table: &Table) -> Option<Partitioning> {
        notes::read(table, Subject::Table, NOTE).filter(|own: &Partitioning| {
            own.columns()
                .into_iter()
                .all(|id| position_of_id(table, id).is_some())
        })
    }

    /// The ids of the columns that it reads.
    pub fn columns(&self) -> Vec<u16> {
        let inner = self
            .subpartitions
            .iter()
            .flat_map(|(scheme, _)| &scheme.parts);
        RowText(
            self.scheme
                .parts
                .iter()
                .chain(inner)
                .map(String::as_str)
                .collect(),
        )
        .columns()
        .collect()
    }

    pub fn has_bounds(&self) -> bool {
        matches!(self.scheme.method, Method::Range | Method::List)
    }

    pub fn position(&self, name: &str) -> Result<usize> {
        let found = self
            .partitions
            .iter()
            .position(|of| of.name.to_lowercase() == name.to_lowercase());
        found.ok_or_else(|| {
            Error::new(
                SqlState::UNDEFINED_OBJECT,
                format!("Unknown partition '{name}'"),
            )
            .mysql(1735)
        })
    }

    fn is_listed(&self, partitions: &[Partition]) -> String {
        let parts = &self.scheme.parts;
        let keys = partitions.iter().flat_map(|of| &of.values);
        let (with_null, others): (Vec<_>, Vec<_>) =
            keys.partition(|key| key.iter().any(|value| value == "NULL"));
        let row = |values: &[String]| format!("({})", values.join(", "));
        let mut tests = Vec::from_iter(
            with_null
                .iter()
                .map(|key| format!("{} <=> {}", row(parts), row(key))),
        );
        if !others.is_empty() {
            let list = Vec::from_iter(others.iter().map(|key| row(key)));
            tests.push(format!(
                "{} IS NOT NULL AND {} IN {}",
                parts.join(" IS NOT NULL AND "),
                row(parts),
                row(&list)
            ));
        }
        tests.join(" OR ")
    }

    /// The hash of a row under `PARTITION BY KEY`. Without columns, that reads the key which identifies the row.
    fn key_hash(&self, table: &Table) -> Result<String> {
        let shown = MySqlTable::of(table, &|_| None)?;
        let mut ids = Vec::from_iter(RowText(self.scheme.parts.concat()).columns());
        if ids.is_empty() {
            let parts = shown
                .identifying_key()
                .into_iter()
                .flat_map(|key| &key.parts);
            ids.extend(parts.filter_map(|part| part.column()));
        }
        // MySQL hashes them in the order of the table.
        ids.sort_by_key(|id| position_of_id(table, *id));
        let argument = |id: &u16| {
            let bytes = match shown.columns.iter().find(|of| of.id == *id)?.ty {
                MySqlType::Bool => 1,
                MySqlType::Int { size, .. } => size.bytes(),
                _ => return None,
            };
            Some(format!("{}, {bytes}", RowText::column(*id)))
        };
        match ids.iter().map(argument).collect::<Option<Vec<_>>>() {
            Some(all) if !all.is_empty() && !self.scheme.has_old_hash => {
                Ok(format!("aurora_partition_hash({})", all.join(", ")))
            }
            _ => Err(Error::unsupported(
                "naming a single partition of PARTITION BY KEY with ALGORITHM = 1, or on other columns than integers,",
            )),
        }
    }

    fn condition(&self, table: &Table, at: usize) -> Result<String> {
        let (parts, count) = (&self.scheme.parts, self.partitions.len());
        let below = |at: usize| is_below(parts, &self.partitions[at].values[0]);
        let hash = || match self.scheme.method {
            Method::Key => self.key_hash(table),
            // MySQL hashes a null as the least integer.
            _ => Ok(format!(
                "IFNULL(CAST({} AS SIGNED), -9223372036854775807 - 1)",
                parts[0]
            )),
        };
        Ok(match self.scheme.method {
            Method::Range if at == 0 => below(0),
            Method::Range => format!("NOT {} AND {}", below(at - 1), below(at)),
            Method::List => self.is_listed(&self.partitions[at..=at]),
            _ if count == 1 => "TRUE".to_owned(),
            _ if self.scheme.is_linear => {
                let (hash, mask) = (hash()?, count.next_power_of_two() - 1);
                format!(
                    "IF(({hash} & {mask}) < {count}, {hash} & {mask}, {hash} & {}) = {at}",
                    mask / 2
                )
            }
            Method::Hash | Method::Key => format!("ABS({} % {count}) = {at}", hash()?),
        })
    }

    /// The condition for the rows of some partitions.
    pub fn selection(&self, table: &Table, names: &[String]) -> Result<RowText> {
        let all = names
            .iter()
            .map(|name| self.condition(table, self.position(name)?));
        Ok(RowText(all.collect::<Result<Vec<_>>>()?.join(" OR ")))
    }

    /// The condition that some partition takes a row, unless that holds for any row.
    pub fn coverage(&self) -> Option<RowText> {
        let last = self.partitions.last()?.values.first()?;
        match self.scheme.method {
            Method::List => Some(RowText(self.is_listed(&self.partitions))),
            _ => (last[0] != MAXVALUE).then(|| RowText(is_below(&self.scheme.parts, last))),
        }
    }

    /// The values of a partition, as the catalog shows them.
    pub fn description(&self, partition: &Partition) -> String {
        let key = |key: &Vec<String>| {
            if key.len() > 1 && self.scheme.method == Method::List {
                format!("({})", key.join(","))
            } else {
                key.join(",")
            }
        };
        Vec::from_iter(partition.values.iter().map(key)).join(",")
    }

    /// The end of SHOW CREATE TABLE.
    pub fn definition(&self, table: &Table) -> String {
        let clause = |scheme: &Scheme| {
            format!(
                "PARTITION BY {}{} ({})",
                method_name(scheme),
                if scheme.has_old_hash {
                    " ALGORITHM = 1"
                } else {
                    ""
                },
                with_names_of(table, &RowText(scheme.parts.join(",")))
            )
        };
        let mut lines = vec![clause(&self.scheme)];
        lines.extend(
            self.subpartitions
                .iter()
                .map(|(scheme, count)| format!("SUB{}\nSUBPARTITIONS {count}", clause(scheme))),
        );
        let is_plain = |(at, of): (usize, &Partition)| {
            of.values.is_empty() && of.comment.is_empty() && of.name == format!("p{at}")
        };
        lines.push(match self.partitions.iter().enumerate().all(is_plain) {
            true => format!("PARTITIONS {}", self.partitions.len()),
            false => format!(
                "({})",
                Vec::from_iter(
                    self.partitions
                        .iter()
                        .map(|of| self.partition_definition(of))
                )
                .join(",\n ")
            ),
        });
        let version = if self.scheme.has_columns && self.has_bounds() {
            50500
        } else {
            50100
        };
        format!("\n/*!{version} {} */", lines.join("\n"))
    }

    fn partition_definition(&self, of: &Partition) -> String {
        let values = match (self.scheme.method, self.description(of)) {
            (Method::Range, text) if text == MAXVALUE && !self.scheme.has_columns => {
                format!(" VALUES LESS THAN {text}")
            }
            (Method::Range, text) => format!(" VALUES LESS THAN ({text})"),
            (Method::List, text) => format!(" VALUES IN ({text})"),
            _ => String::new(),
        };
        let comment = if of.comment.is_empty() {
            String::new()
        } else {
            format!(" COMMENT = {}", mysql_string(&of.comment))
        };
        let name = if aurora_sql_syntax::mysql::is_plain_name(&of.name) {
            of.name.clone()
        } else {
            mysql_name(&of.name)
        };
        format!("PARTITION {name}{values}{comment} ENGINE = InnoDB")
    }
}
