//! Computes the bound of a new partition, and checks it against those of the others.

use aurora_datum::{Context, Datum, Modifier, Result, SqlState};
use aurora_sql_binder::{bind_new_default, comparable_bound};
use aurora_sql_catalog::partitions::{StoredBound, bound_note, bound_of, strategy_of};
use aurora_sql_catalog::{SqlColumn, SqlTable, short_name};
use aurora_sql_plan::PartitionKeyPart;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::tables::{PartitionBound, RangeLimit, Strategy};
use sqlparser::ast;

use crate::schema::Ddl;

impl Ddl<'_> {
    /// `name` is that of the new partition.
    pub(super) fn new_bound(
        &self,
        parent: &SqlTable,
        name: &str,
        written: &PartitionBound<ast::Expr>,
    ) -> Result<StoredBound> {
        let parts = self.partition_key(parent)?;
        check_form(written, strategy_of(parent.table()), parts.len())?;
        let mut stored = written.try_map(&|at, tree| self.bound_value(parent, &parts[at], tree))?;
        if let PartitionBound::List(values) = &mut stored {
            let mut seen = std::collections::BTreeSet::new();
            values.retain(|value| seen.insert(value.clone()));
        }
        if bound_note(&stored).len() > usize::from(u16::MAX) {
            return fail(
                SqlState::PROGRAM_LIMIT_EXCEEDED,
                "the values of the bound have more than 64 KiB; use several partitions",
            );
        }
        let new = comparable_bound(&stored, &parts)?;
        if let PartitionBound::Range(from, to) = &new {
            if from
                .iter()
                .chain(to)
                .any(|limit| matches!(limit, RangeLimit::Value(Datum::Null)))
            {
                return fail(
                    SqlState::INVALID_OBJECT_DEFINITION,
                    "cannot specify NULL in range bound",
                );
            }
            if from >= to {
                return fail(
                    SqlState::INVALID_OBJECT_DEFINITION,
                    format!("empty range bound specified for partition \"{name}\""),
                );
            }
        }
        for other in self.inventory()?.partitions_of(parent.table()) {
            if let Some(bound) = bound_of(&other) {
                check_apart(
                    (name, &new),
                    (short_name(&other.name), &comparable_bound(&bound, &parts)?),
                )?;
            }
        }
        Ok(stored)
    }

    fn bound_value(
        &self,
        parent: &SqlTable,
        part: &PartitionKeyPart,
        tree: &ast::Expr,
    ) -> Result<Option<String>> {
        let key = part.value();
        let modifier = key
            .as_slot()
            .map_or(Modifier::None, |at| parent.columns[at].modifier);
        let column = SqlColumn::new(part.text.clone(), key.ty, modifier)?;
        let (value, slots) =
            self.binding(|names| bind_new_default((self.text, Some(names)), tree, &column))?;
        Ok(self
            .evaluating(slots, |evaluate| evaluate(&value, &[]))?
            .to_text(&Context::default()))
    }
}

fn check_form(
    bound: &PartitionBound<ast::Expr>,
    strategy: Option<Strategy>,
    part_count: usize,
) -> Result<()> {
    let invalid = |message: &str| fail(SqlState::INVALID_TABLE_DEFINITION, message);
    match (bound, strategy) {
        (PartitionBound::Default, Some(Strategy::Hash)) => {
            invalid("a hash-partitioned table may not have a default partition")
        }
        (PartitionBound::Default, _) | (PartitionBound::List(_), Some(Strategy::List)) => Ok(()),
        (PartitionBound::Hash { modulus, remainder }, Some(Strategy::Hash)) => {
            match remainder < modulus {
                true => Ok(()),
                false => invalid("remainder for hash partition must be less than modulus"),
            }
        }
        (PartitionBound::Range(from, to), Some(Strategy::Range)) => {
            for (word, limits) in [("FROM", from), ("TO", to)] {
                if limits.len() != part_count {
                    return invalid(&format!(
                        "{word} must specify exactly one value per partitioning column"
                    ));
                }
                if limits
                    .windows(2)
                    .any(|pair| !matches!(pair[0], RangeLimit::Value(_)) && pair[0] != pair[1])
                {
                    return fail(
                        SqlState::DATATYPE_MISMATCH,
                        "MINVALUE or MAXVALUE is followed by another value; repeat it for all later columns",
                    );
                }
            }
            Ok(())
        }
        _ => invalid(&format!(
            "invalid bound specification for a {} partition",
            strategy.map_or("", Strategy::name)
        )),
    }
}

fn check_apart(
    (name, new): (&str, &PartitionBound<Datum>),
    (other, old): (&str, &PartitionBound<Datum>),
) -> Result<()> {
    use PartitionBound::{Default, Hash, List, Range};
    let invalid = |message: &str| fail(SqlState::INVALID_OBJECT_DEFINITION, message);
    let overlaps = match (new, old) {
        (Default, Default) => {
            return invalid(&format!(
                "partition \"{name}\" conflicts with existing default partition \"{other}\""
            ));
        }
        (List(new), List(old)) => new.iter().any(|value| old.contains(value)),
        (Range(from, to), Range(start, end)) => from < end && start < to,
        (
            &Hash { modulus, remainder },
            &Hash {
                modulus: old_modulus,
                remainder: old_remainder,
            },
        ) => {
            let least = modulus.min(old_modulus);
            if !modulus.max(old_modulus).is_multiple_of(least) {
                return invalid(
                    "every hash partition modulus must be a factor of the next larger modulus",
                );
            }
            remainder % least == old_remainder % least
        }
        _ => false,
    };
    match overlaps {
        true => invalid(&format!(
            "partition \"{name}\" would overlap partition \"{other}\""
        )),
        false => Ok(()),
    }
}
