//! The partitions of a design, and MySQL's rules for them.

use std::collections::BTreeSet;

use aurora_datum::{Datum, Result};
use aurora_engine::{CheckSpec, Subject, Table};
use aurora_sql_catalog::mysql::partitions::{NOTE, Partitioning, is_below, method_name};
use aurora_sql_catalog::mysql::{KeyKind, RowText, mysql_string, notes};
use aurora_sql_catalog::partitions::{BOUND_CHECK, parent_id};
use aurora_sql_syntax::mysql::ddl::partitions::{
    MAXVALUE, Method, Partition, PartitionAction, Scheme,
};
use aurora_sql_syntax::refuse;

use super::design::Design;
use super::members::Members;
use super::{error, fault};
use crate::schema::Ddl;

/// As in MySQL.
const PARTITIONS_MAX: u64 = 8192;
const PARTS_MAX: usize = 16;

fn resize(own: &mut Partitioning, count: u64) -> Result<()> {
    if own.has_bounds() {
        return fault(
            1492,
            format!(
                "For {} partitions each partition must be defined",
                method_name(&own.scheme)
            ),
        );
    }
    let named = |at| Partition {
        name: format!("p{at}"),
        values: Vec::new(),
        comment: String::new(),
        written_for: None,
    };
    let count = count.min(PARTITIONS_MAX + 1) as usize;
    own.partitions.truncate(count);
    own.partitions
        .extend((own.partitions.len()..count).map(named));
    Ok(())
}

/// The positions of some partitions, in ascending order.
fn positions(own: &Partitioning, names: &[String]) -> Result<Vec<usize>> {
    let all = BTreeSet::from_iter(names.iter().filter_map(|name| own.position(name).ok()));
    match all.len() == names.len() {
        true => Ok(Vec::from_iter(all)),
        false => fault(1507, "the list has an unknown or a repeated partition"),
    }
}

impl Ddl<'_> {
    pub(super) fn change_partitions(
        &self,
        design: &mut Design,
        action: &PartitionAction,
    ) -> Result<()> {
        use PartitionAction as A;
        let mut own = match (action, design.partitioning.take()) {
            (
                A::Define {
                    scheme,
                    subpartitions,
                    ..
                },
                _,
            ) => Partitioning {
                scheme: self.stored_scheme(design, scheme)?,
                partitions: Vec::new(),
                subpartitions: subpartitions
                    .as_ref()
                    .map(|(inner, count)| {
                        self.stored_scheme(design, inner)
                            .map(|inner| (inner, *count))
                    })
                    .transpose()?,
            },
            (_, Some(own)) => own,
            (_, None) => {
                return fault(
                    1505,
                    "Partition management on a not partitioned table is not possible",
                );
            }
        };
        let before = own.partitions.len();
        match action {
            A::Remove => return Ok(()),
            A::Define { count: Some(0), .. }
            | A::Define {
                subpartitions: Some((_, 0)),
                ..
            } => return fault(1504, "Number of partitions = 0 is not an allowed value"),
            A::Define {
                subpartitions: Some(_),
                ..
            } if !own.has_bounds() => {
                return fault(
                    1500,
                    "only RANGE and LIST partitions can have subpartitions",
                );
            }
            A::Define {
                count, partitions, ..
            } if partitions.is_empty() => resize(&mut own, count.unwrap_or(1))?,
            A::Define {
                count: Some(count),
                partitions,
                ..
            } if *count != partitions.len() as u64 => {
                return fault(1064, "Wrong number of partitions defined");
            }
            A::Define { partitions, .. } | A::Add(partitions) => {
                self.insert_partitions(&mut own, before, partitions)?
            }
            A::AddCount(count) => resize(&mut own, count.saturating_add(before as u64))?,
            A::Coalesce(_) if own.has_bounds() => {
                return fault(
                    1509,
                    "COALESCE PARTITION can only be used on HASH/KEY partitions",
                );
            }
            A::Coalesce(count) => resize(&mut own, (before as u64).saturating_sub(*count))?,
            A::Drop(_) if !own.has_bounds() => {
                return fault(
                    1512,
                    "DROP PARTITION can only be used on RANGE/LIST partitions",
                );
            }
            A::Drop(names) => {
                let dropped = positions(&own, names)?;
                self.delete_partition_rows(design, names)?;
                for at in dropped.into_iter().rev() {
                    own.partitions.remove(at);
                }
            }
            A::Truncate(names) => self.delete_partition_rows(design, names)?,
            A::Rebuild(names) => drop(positions(&own, names)?),
            A::Reorganize(names, partitions) => self.reorganize(&mut own, names, partitions)?,
            A::Exchange(name, table) => {
                self.exchange_partition(design, name, &self.full_name(table)?)?
            }
        }
        let (mut names, mut keys) = (BTreeSet::new(), BTreeSet::new());
        if own.partitions.is_empty() {
            return fault(1508, "Cannot remove all partitions, use DROP TABLE instead");
        } else if own
            .subpartitions
            .as_ref()
            .map_or(1, |of| of.1)
            .saturating_mul(own.partitions.len() as u64)
            > PARTITIONS_MAX
        {
            return fault(
                1499,
                "Too many partitions (including subpartitions) were defined",
            );
        } else if let Some(repeated) = own
            .partitions
            .iter()
            .find(|of| !names.insert(of.name.to_lowercase()))
        {
            return fault(1517, format!("Duplicate partition name {}", repeated.name));
        } else if !own
            .partitions
            .iter()
            .flat_map(|of| &of.values)
            .all(|key| keys.insert(key.clone()))
        {
            return fault(
                1495,
                "Multiple definition of same constant in list partitioning",
            );
        }
        design.partitioning = Some(own);
        Ok(())
    }

    fn stored_scheme(&self, design: &Design, scheme: &Scheme) -> Result<Scheme> {
        if scheme.parts.len() > PARTS_MAX {
            return fault(1655, "Too many fields in the list of partition fields");
        }
        let part = |text: &String| {
            if scheme.has_columns {
                let column = design.named(text).ok_or_else(|| {
                    error(
                        1488,
                        format!("the partition column '{text}' is not in the table"),
                    )
                })?;
                return Ok(RowText::column(column.id));
            }
            let (stored, columns) = (
                design.row_text(text)?,
                Vec::from_iter(design.columns.iter().map(|of| of.sql.clone())),
            );
            let (value, _) = Ddl { text, ..*self }.bind_on_row(
                &aurora_sql_syntax::mysql::parse_expr(text)?,
                &design.name.stored(),
                &columns,
                false,
            )?;
            if value.is_volatile() || value.slots().is_empty() {
                return fault(
                    1486,
                    "a partition function must depend on the row, and on nothing else",
                );
            } else if !value.ty.is_integer()
                && value.shape.field != Some(aurora_sql_plan::FieldType::LongLong)
                && !(value.ty == aurora_datum::Type::Numeric && value.shape.scale == Some(0))
            {
                return fault(
                    if value.as_slot().is_some() {
                        1659
                    } else {
                        1491
                    },
                    "a partition function must give an integer; use COLUMNS for other types",
                );
            }
            Ok(stored.0)
        };
        Ok(Scheme {
            parts: scheme.parts.iter().map(part).collect::<Result<_>>()?,
            ..*scheme
        })
    }

    /// A value of a bound as a literal.
    fn bound_literal(&self, scheme: &Scheme, text: &str) -> Result<String> {
        if text == MAXVALUE {
            return Ok(MAXVALUE.to_owned());
        }
        let value = self.constant(text)?;
        let shown = value
            .to_mysql_text(0, self.context)
            .unwrap_or_else(|| "NULL".to_owned());
        match value {
            Datum::Null if scheme.method == Method::Range => {
                fault(1566, "Not allowed to use NULL value in VALUES LESS THAN")
            }
            Datum::Null | Datum::Int(_) => Ok(shown),
            Datum::Numeric(_) if !shown.contains('.') => Ok(shown),
            _ if !scheme.has_columns => fault(1697, "the VALUES of a partition must have type INT"),
            Datum::Bytes(_) => Ok(format!(
                "X'{}'",
                self.constant(&format!("HEX({text})"))?
                    .to_text(self.context)
                    .unwrap_or_default()
            )),
            _ => Ok(mysql_string(&shown)),
        }
    }

    fn is_less(&self, one: &Partition, other: &Partition) -> Result<bool> {
        Ok(self.constant(&is_below(&one.values[0], &other.values[0]))? == Datum::Int(1))
    }

    fn insert_partitions(
        &self,
        own: &mut Partitioning,
        start: usize,
        written: &[Partition],
    ) -> Result<()> {
        for (at, mut new) in (start..).zip(written.iter().cloned()) {
            if new.written_for != own.has_bounds().then_some(own.scheme.method) {
                return fault(
                    if new.written_for.is_some() {
                        1480
                    } else {
                        1479
                    },
                    format!(
                        "the VALUES of partition '{}' do not suit {}",
                        new.name,
                        method_name(&own.scheme)
                    ),
                );
            } else if new
                .values
                .iter()
                .any(|key| key.len() != own.scheme.parts.len())
            {
                return fault(
                    1653,
                    "Inconsistency in usage of column lists for partitioning",
                );
            }
            for value in new.values.iter_mut().flatten() {
                *value = self.bound_literal(&own.scheme, value)?;
            }
            if let (Method::Range, Some(earlier)) = (own.scheme.method, own.partitions[..at].last())
                && !self.is_less(earlier, &new)?
            {
                return fault(
                    if earlier.values[0][0] == MAXVALUE && !own.scheme.has_columns {
                        1481
                    } else {
                        1493
                    },
                    "VALUES LESS THAN value must be strictly increasing for each partition",
                );
            }
            own.partitions.insert(at, new);
        }
        Ok(())
    }

    fn reorganize(
        &self,
        own: &mut Partitioning,
        names: &[String],
        new: &[Partition],
    ) -> Result<()> {
        let old = positions(own, names)?;
        let (first, last) = (old[0], old[old.len() - 1]);
        if last - first + 1 != old.len() {
            return fault(
                1519,
                "When reorganizing a set of partitions they must be in consecutive order",
            );
        } else if !own.has_bounds() && old.len() != new.len() {
            return fault(
                1510,
                "REORGANIZE PARTITION cannot change the number of HASH or KEY partitions",
            );
        }
        let (end, may_grow) = (
            own.partitions[last].clone(),
            last + 1 == own.partitions.len(),
        );
        own.partitions.drain(first..=last);
        self.insert_partitions(own, first, new)?;
        let new_end = &own.partitions[first + new.len() - 1];
        match own.scheme.method == Method::Range
            && (self.is_less(new_end, &end)? || !may_grow && self.is_less(&end, new_end)?)
        {
            true => fault(
                1520,
                "the new partitions must cover the same range; only the last can extend it",
            ),
            false => Ok(()),
        }
    }

    /// Checks the partitions of a complete design against its keys, and adds their annotation and their hidden check.
    pub(super) fn add_partitioning(
        &self,
        design: &Design,
        current: Option<&Table>,
        members: &mut Members,
    ) -> Result<()> {
        let Some(own) = &design.partitioning else {
            return Ok(());
        };
        let (columns, note) = (own.columns(), notes::text(own));
        refuse(&[
            (
                current.is_some_and(|of| of.is_partitioned || parent_id(of).is_some()),
                "PARTITION BY among PostgreSQL's partitions",
            ),
            (
                note.len() > 60_000,
                "a list of partitions with more than 60 kB of names and values",
            ),
        ])?;
        let mut unique = design
            .keys
            .iter()
            .filter(|key| matches!(key.kind, KeyKind::Primary | KeyKind::Unique));
        if design.name.is_temporary() {
            return fault(1562, "Cannot create temporary table with partitions");
        } else if columns.iter().any(|id| design.column(*id).is_none()) {
            return fault(
                3855,
                "a column of the partitioning function cannot be dropped",
            );
        } else if !design.foreign_keys.is_empty()
            || current.is_some_and(|of| !of.definition.referenced.is_empty())
        {
            return fault(
                1506,
                "Foreign keys are not yet supported in conjunction with partitioning",
            );
        } else if let Some(key) = unique.find(|key| {
            !columns
                .iter()
                .all(|id| key.parts.iter().any(|part| part.column() == Some(*id)))
        }) {
            return fault(
                1503,
                format!(
                    "the key '{}' must include all columns in the table's partitioning function",
                    key.name
                ),
            );
        }
        self.allow_format_14()?;
        members
            .notes
            .insert((Subject::Table, NOTE.to_owned()), note);
        if let Some(text) = own.coverage() {
            members.checks.push(CheckSpec {
                name: BOUND_CHECK.to_owned(),
                condition: self.stored_for(design, &text, true)?.0,
            });
        }
        Ok(())
    }
}
