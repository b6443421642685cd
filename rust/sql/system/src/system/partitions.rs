//! Partitioned tables in the catalog, and their keys and bounds as SQL text.

use std::sync::Arc;

use aurora_datum::{Context, Datum, Modifier, Type};
use aurora_engine::{Subject, Table};
use aurora_sql_catalog::partitions::{
    StoredBound, bound_of, counterpart, key_column, key_texts, parent_id, strategy_of,
};
use aurora_sql_catalog::{NotNull, SqlColumn, constraint_member, declared_type, hashed_oid, note};
use aurora_sql_syntax::called_function;
use aurora_sql_syntax::tables::{PartitionBound, RangeLimit};

use super::directory::{
    Constraint, ConstraintKind, Directory, Inventory, Key, Relation, named_text,
};
use super::rows::{Declaration, relation, row};
use super::shown::Style;
use super::types::operator_class;

type Limits = [RangeLimit<Option<String>>];

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    relation(2611, "pg_inherits", "inhrelid:oid inhparent:oid inhseqno:int4 inhdetachpending:bool",
        |d| d.relations().filter_map(|of| Some(row![of.oid, d.parent_of(of)?.oid, 1, false])).collect()),
    relation(3350, "pg_partitioned_table",
        "partrelid:oid partstrat:\"char\" partnatts:int2 partdefid:oid partattrs:int2vector partclass:oidvector \
         partcollation:oidvector partexprs:text",
        |d| d.relations().filter_map(|of| partitioned_table(d, of)).collect()),
];

fn partitioned_table(d: &Directory, of: &Relation) -> Option<Vec<Datum>> {
    let table = of.as_table()?;
    let strategy = strategy_of(table)?;
    let number = |text: &str| {
        let name = &table.schema.columns()[key_column(table, text)?].name;
        Some(
            of.attributes
                .iter()
                .position(|column| column.name == *name)?
                + 1,
        )
    };
    let numbers = Vec::from_iter(key_texts(table).map(|text| number(text).unwrap_or(0)));
    let class = |part: usize| {
        i64::from(operator_class(
            class_of(table, part),
            key_type(table, part).0,
        ))
    };
    let collation = |number: &usize| {
        i64::from(
            of.attribute(*number)
                .map_or(0, |column| column.collation_oid()),
        )
    };
    let texts = d.partition_key(table).into_iter().zip(&numbers);
    let expressions = Vec::from_iter(
        texts
            .filter(|(_, number)| **number == 0)
            .map(|(text, _)| text),
    );
    let default = d
        .inventory
        .default_partition(table)
        .and_then(|of| Some(d.table(&of.name)?.0.oid));
    Some(row![
        of.oid,
        strategy.name()[..1],
        numbers.len(),
        default.unwrap_or(0),
        Datum::vector(Type::Int2Vector, numbers.iter().map(|of| *of as i64)),
        Datum::vector(Type::OidVector, (0..numbers.len()).map(class)),
        Datum::vector(Type::OidVector, numbers.iter().map(collation)),
        (!expressions.is_empty()).then(|| expressions.join(", ")),
    ])
}

fn class_of(table: &Table, part: usize) -> Option<&str> {
    table
        .definition
        .annotation(Subject::Table, &note::operator_class(part))
}

fn key_type(table: &Table, part: usize) -> (Type, Modifier) {
    let column = key_texts(table)
        .nth(part)
        .and_then(|text| SqlColumn::of(table, key_column(table, text)?).ok());
    let noted = || {
        declared_type(
            table
                .definition
                .annotation(Subject::Table, &note::part_type(part))?,
        )
    };
    column
        .map(|of| (of.ty, of.modifier))
        .or_else(noted)
        .unwrap_or((Type::Text, Modifier::None))
}

impl Inventory {
    /// The partitions directly below a table, in the order of their creation.
    pub fn partitions_of(&self, table: &Table) -> Vec<Arc<Table>> {
        let id = table.stable_id().0;
        let found = self
            .find(Key::PartitionOf(id))
            .filter_map(|family| family.table());
        found
            .filter(|of| parent_id(of) == Some(id))
            .cloned()
            .collect()
    }

    pub fn default_partition(&self, table: &Table) -> Option<Arc<Table>> {
        self.partitions_of(table)
            .into_iter()
            .find(|of| matches!(bound_of(of), Some(PartitionBound::Default)))
    }

    /// The table whose partition it is.
    pub fn parent_table(&self, table: &Table) -> Option<&Arc<Table>> {
        self.of_stable(parent_id(table)?)?.table()
    }

    /// Whether all partitions below a table have the counterpart of one of its indexes.
    pub fn is_index_complete(&self, table: &Table, index: &str) -> bool {
        self.partitions_of(table).iter().all(|partition| {
            counterpart(table, index, partition).is_some_and(|own| {
                aurora_sql_syntax::recurse(|| self.is_index_complete(partition, &own.name))
            })
        })
    }
}

impl Directory {
    /// The table that a relation is, or that it is an index of.
    pub(super) fn table_behind<'d>(&'d self, of: &'d Relation) -> Option<&'d Arc<Table>> {
        of.as_index()
            .map_or(Some(of), |index| self.relation(index.table))?
            .as_table()
    }

    /// Whether it is a partitioned table, or an index of one.
    pub fn is_partitioned(&self, of: &Relation) -> bool {
        self.table_behind(of)
            .is_some_and(|table| table.is_partitioned)
    }

    /// What stands for a table or its index in another table of its tree.
    fn relative(&self, of: &Relation, other: &Table) -> Option<&Relation> {
        if of.as_index().is_none() {
            return Some(self.table(&other.name)?.0);
        }
        let index = counterpart(self.table_behind(of)?, &of.name.name, other)?;
        self.relation(self.index_oid(other, &index.name)?)
    }

    /// The table or the index whose partition it is.
    pub fn parent_of(&self, of: &Relation) -> Option<&Relation> {
        self.relative(of, self.inventory.parent_table(self.table_behind(of)?)?)
    }

    pub fn partitions_of(&self, of: &Relation) -> Vec<&Relation> {
        let tables = self
            .table_behind(of)
            .map(|table| self.inventory.partitions_of(table));
        tables
            .iter()
            .flatten()
            .filter_map(|table| self.relative(of, table))
            .collect()
    }

    /// The OID of the constraint that a constraint is inherited from.
    pub(super) fn parent_constraint(&self, of: &Constraint) -> Option<u32> {
        let (relation, name) = (self.relation(of.table)?, &of.name);
        let table = relation.as_table()?;
        let parent = self.inventory.parent_table(table)?;
        if matches!(of.kind, ConstraintKind::NotNull) {
            let column = &relation.attribute(*of.columns.first()?)?.name;
            return self.constraint_oid(parent, &NotNull::of_column(parent, column)?.name);
        }
        self.constraint_oid(
            parent,
            &counterpart(table, &constraint_member(table, name), parent)?.name,
        )
    }

    /// The parts of a partitioned table's key, each of which can be an operand.
    pub fn partition_key(&self, table: &Table) -> Vec<String> {
        let oid = self.table(&table.name).map_or(0, |(of, _)| of.oid);
        let part = |stored: &str| {
            let text = self.member_text(oid, &named_text(table, stored));
            match key_column(table, stored).is_some() || called_function(&text).is_some() {
                true => text,
                false => format!("({text})"),
            }
        };
        key_texts(table).map(part).collect()
    }

    /// What follows PARTITION BY.
    pub fn partition_key_definition(&self, table: &Table) -> Option<String> {
        let strategy = strategy_of(table)?.name().to_ascii_uppercase();
        let oid = self.table(&table.name)?.0.oid;
        let parts = key_texts(table).enumerate().map(|(at, stored)| {
            let text = self.member_text(oid, &named_text(table, stored));
            let text = match key_column(table, stored) {
                Some(_) => text,
                None => self.shown_key(&text, oid, Style::Plain),
            };
            class_of(table, at).map_or(text.clone(), |class| format!("{text} {class}"))
        });
        Some(format!("{strategy} ({})", Vec::from_iter(parts).join(", ")))
    }

    /// A value of a bound as a literal. With `is_typed`, its type follows unless the literal implies that.
    fn bound_literal(
        &self,
        (parent, part): (&Table, usize),
        value: Option<&str>,
        is_typed: bool,
    ) -> String {
        let Some(text) = value else {
            return "NULL".to_owned();
        };
        let (ty, modifier) = key_type(parent, part);
        let is_plain = text
            .bytes()
            .all(|byte| byte.is_ascii_digit() || byte == b'.');
        // An instant is shown in the session's time zone.
        let context = Context {
            zone: self.settings.zone.clone(),
            ..Context::default()
        };
        let local = (ty == Type::TimestampTz)
            .then(|| Datum::parse(&context, text, ty).ok()?.to_text(&context))
            .flatten();
        let literal = format!("'{}'", local.as_deref().unwrap_or(text).replace('\'', "''"));
        match ty {
            Type::Bool => matches!(
                Datum::parse(&Context::default(), text, ty),
                Ok(Datum::Bool(true))
            )
            .to_string(),
            Type::Int4 if is_plain => text.to_owned(),
            Type::Numeric if is_plain && text.contains('.') => text.to_owned(),
            _ if is_typed => format!("{literal}::{}", self.type_text(ty, modifier)),
            _ => literal,
        }
    }

    /// What follows a partition's name in ATTACH PARTITION.
    pub(super) fn partition_bound(&self, table: &Table) -> Option<String> {
        let parent: &Table = self.inventory.parent_table(table)?;
        let key = |limits: &Limits| {
            let texts = limits.iter().enumerate().map(|(part, limit)| match limit {
                RangeLimit::Min => "MINVALUE".to_owned(),
                RangeLimit::Value(value) => {
                    self.bound_literal((parent, part), value.as_deref(), false)
                }
                RangeLimit::Max => "MAXVALUE".to_owned(),
            });
            Vec::from_iter(texts).join(", ")
        };
        Some(match bound_of(table)? {
            PartitionBound::Default => "DEFAULT".to_owned(),
            PartitionBound::List(values) => {
                let texts = values
                    .iter()
                    .map(|value| self.bound_literal((parent, 0), value.as_deref(), false));
                format!("FOR VALUES IN ({})", Vec::from_iter(texts).join(", "))
            }
            PartitionBound::Range(from, to) => {
                format!("FOR VALUES FROM ({}) TO ({})", key(&from), key(&to))
            }
            PartitionBound::Hash { modulus, remainder } => {
                format!("FOR VALUES WITH (modulus {modulus}, remainder {remainder})")
            }
        })
    }

    /// The condition that the rows of a partition meet, with those of its ancestors. It is never null. `None` if the
    /// partition takes all rows.
    pub fn partition_condition(&self, table: &Table) -> Option<String> {
        self.condition_below(None, table)
    }

    /// The condition that some leaf below a table takes a row.
    pub fn coverage(&self, table: &Table) -> String {
        let (inner, leaves): (Vec<_>, Vec<_>) = self
            .inventory
            .partitions_of(table)
            .into_iter()
            .partition(|of| of.is_partitioned);
        let mut bounds = merged_bounds(&leaves);
        bounds.extend(
            leaves
                .iter()
                .filter_map(|of| bound_of(of))
                .filter(|of| matches!(of, PartitionBound::Default | PartitionBound::Hash { .. })),
        );
        let mut taken = Vec::from_iter(
            bounds
                .iter()
                .map(|bound| joined(&self.bound_conditions(table, bound), "AND")),
        );
        for below in &inner {
            let mut parts = Vec::from_iter(self.condition_below(Some(table), below));
            parts.push(aurora_sql_syntax::recurse(|| self.coverage(below)));
            taken.push(joined(&parts, "AND"));
        }
        joined(&taken, "OR")
    }

    /// As [`Directory::partition_condition`], without the bounds of the table `top` and its ancestors.
    pub fn condition_below(&self, top: Option<&Table>, table: &Table) -> Option<String> {
        let (mut parts, mut table) = (Vec::new(), table);
        while top.is_none_or(|top| top.name != table.name)
            && let Some(parent) = self.inventory.parent_table(table)
        {
            parts.splice(..0, self.bound_conditions(parent, &bound_of(table)?));
            table = parent;
        }
        (!parts.is_empty()).then(|| joined(&parts, "AND"))
    }

    fn bound_conditions(&self, parent: &Table, bound: &StoredBound) -> Vec<String> {
        let key = self.partition_key(parent);
        let mut parts = Vec::from_iter(key.iter().map(|part| format!("({part} IS NOT NULL)")));
        match bound {
            PartitionBound::List(values) => {
                let literal = |text: &String| self.bound_literal((parent, 0), Some(text), true);
                let listed = match &Vec::from_iter(values.iter().flatten().map(literal))[..] {
                    [] => None,
                    [only] => Some(format!("({} = {only})", key[0])),
                    several if key_type(parent, 0).0.element().is_some() => {
                        Some(format!("({} IN ({}))", key[0], several.join(", ")))
                    }
                    several => Some(format!(
                        "({} = ANY (ARRAY[{}]))",
                        key[0],
                        several.join(", ")
                    )),
                };
                parts.extend(listed);
                if values.contains(&None) {
                    parts[0] = format!("({} IS NULL)", key[0]);
                    return vec![joined(&parts, "OR")];
                }
            }
            PartitionBound::Range(from, to) => {
                parts.extend(self.limit_condition((parent, &key), from, true));
                parts.extend(self.limit_condition((parent, &key), to, false));
            }
            PartitionBound::Hash { modulus, remainder } => {
                let (oid, key) = (hashed_oid(parent, "table", ""), key.join(", "));
                return vec![format!(
                    "satisfies_hash_partition('{oid}'::oid, {modulus}, {remainder}, {key})"
                )];
            }
            PartitionBound::Default => {
                let others = merged_bounds(&self.inventory.partitions_of(parent));
                let taken = Vec::from_iter(
                    others
                        .iter()
                        .map(|other| joined(&self.bound_conditions(parent, other), "AND")),
                );
                return Vec::from_iter(
                    (!taken.is_empty()).then(|| format!("(NOT {})", joined(&taken, "OR"))),
                );
            }
        }
        parts
    }

    /// Compares a key with one end of a range. `FROM (1, 5)` gives `a > 1 OR a = 1 AND b >= 5`.
    fn limit_condition(
        &self,
        (parent, key): (&Table, &[String]),
        limits: &Limits,
        is_lower: bool,
    ) -> Option<String> {
        let (mut equal, mut branches) = (Vec::new(), Vec::new());
        for (part, limit) in limits.iter().enumerate() {
            let RangeLimit::Value(value) = limit else {
                break;
            };
            let operator = match (is_lower, limits.get(part + 1)) {
                (true, None | Some(RangeLimit::Min)) => ">=",
                (true, _) => ">",
                (false, Some(RangeLimit::Max)) => "<=",
                (false, _) => "<",
            };
            let value = self.bound_literal((parent, part), value.as_deref(), true);
            equal.push(format!("({} {operator} {value})", key[part]));
            branches.push(joined(&equal, "AND"));
            equal[part] = format!("({} = {value})", key[part]);
        }
        (!branches.is_empty()).then(|| joined(&branches, "OR"))
    }
}

/// Many parts are grouped, because the depth of an expression is limited.
fn joined(parts: &[String], operator: &str) -> String {
    const FLAT_PARTS_MAX: usize = 16;
    match parts {
        [] => (operator == "AND").to_string(),
        [only] => only.clone(),
        _ if parts.len() <= FLAT_PARTS_MAX => format!("({})", parts.join(&format!(" {operator} "))),
        _ => joined(
            &Vec::from_iter(
                parts
                    .chunks(FLAT_PARTS_MAX)
                    .map(|some| joined(some, operator)),
            ),
            operator,
        ),
    }
}

/// The bounds of some partitions, with all lists as one, and adjacent ranges too. A default partition tests each row
/// against them.
fn merged_bounds(partitions: &[Arc<Table>]) -> Vec<StoredBound> {
    let (mut listed, mut ranges) = (Vec::new(), Vec::<(Vec<_>, Vec<_>)>::new());
    for bound in partitions.iter().filter_map(|of| bound_of(of)) {
        match bound {
            PartitionBound::List(values) => listed.extend(values),
            PartitionBound::Range(mut from, mut to) => {
                if let Some(before) = ranges.iter().position(|other| other.1 == from) {
                    from = ranges.remove(before).0;
                }
                if let Some(after) = ranges.iter().position(|other| other.0 == to) {
                    to = ranges.remove(after).1;
                }
                ranges.push((from, to));
            }
            PartitionBound::Default | PartitionBound::Hash { .. } => {}
        }
    }
    let list = (!listed.is_empty()).then_some(PartitionBound::List(listed));
    ranges
        .into_iter()
        .map(|(from, to)| PartitionBound::Range(from, to))
        .chain(list)
        .collect()
}
