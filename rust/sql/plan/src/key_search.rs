//! Turns a probe and the values of its arguments into a search of the engine.

use std::ops::Bound;
use std::sync::Arc;

use aurora_datum::index::{KEY_BYTES_MAX, KeyCondition, KeyQuery};
use aurora_datum::{Context, Datum, Result};
use aurora_engine::{Index, KeySearch};
use aurora_sql_catalog::SqlTable;

use crate::key_ranges::{Compute, intervals, unless_invalid};
use crate::plan::{OperatorProbe, Probe, Quantifier};

/// A search reads no more ranges than this, and leaves the rest of its condition to the recheck.
const RANGES_MAX: usize = 100_000;
/// The same for the levels of a condition.
const DEPTH_MAX: usize = 32;

/// A set of rows that includes all those which pass a condition.
pub struct Cover {
    /// `None` stands for the whole table.
    pub rows: Option<KeySearch>,
    /// Whether all its rows pass.
    pub is_exact: bool,
}

impl Cover {
    const TABLE: Cover = Cover {
        rows: None,
        is_exact: false,
    };

    fn of(rows: KeySearch, is_exact: bool) -> Cover {
        Cover {
            rows: Some(rows),
            is_exact,
        }
    }

    /// The rows that pass at least `needed` of some conditions.
    fn at_least(needed: usize, covers: Vec<Cover>) -> Cover {
        let (count, is_exact) = (covers.len(), covers.iter().all(|cover| cover.is_exact));
        let mut sets = Vec::from_iter(covers.into_iter().filter_map(|cover| cover.rows));
        match needed.saturating_sub(count - sets.len()) {
            0 => Cover::TABLE,
            1 if sets.len() == 1 => Cover {
                rows: sets.pop(),
                is_exact,
            },
            needed => Cover::of(KeySearch::AtLeast(needed, sets), is_exact),
        }
    }

    pub fn all(covers: Vec<Cover>) -> Cover {
        Cover::at_least(covers.len(), covers)
    }

    fn any(covers: Vec<Cover>) -> Cover {
        Cover::at_least(1, covers)
    }

    /// Computes the arguments of a probe and the ranges that it reads.
    pub fn of_probe<'e>(
        table: &SqlTable,
        probe: &'e Probe,
        context: &Context,
        compute: &mut Compute<'_, 'e>,
    ) -> Result<Cover> {
        let mut each = |parts: &'e [Probe]| -> Result<Vec<Cover>> {
            parts
                .iter()
                .map(|part| Cover::of_probe(table, part, context, compute))
                .collect()
        };
        Ok(match probe {
            Probe::And(parts) => Cover::all(each(parts)?),
            Probe::Or(parts) => Cover::any(each(parts)?),
            Probe::Unindexed => Cover::TABLE,
            Probe::Operator(probe) => {
                unless_invalid(Cover::of_operator(probe, context, compute))?.unwrap_or(Cover::TABLE)
            }
            Probe::Ranges(search) => match intervals(table, search, compute)? {
                found if found.len() > RANGES_MAX => Cover::TABLE,
                found => {
                    let ranges = found.iter().map(|interval| {
                        KeySearch::ordered(
                            table.table(),
                            search.index.as_ref(),
                            interval.range(false),
                        )
                    });
                    Cover::of(KeySearch::any_of(ranges.collect()), false)
                }
            },
        })
    }

    fn of_operator<'e>(
        probe: &'e OperatorProbe,
        context: &Context,
        compute: &mut Compute<'_, 'e>,
    ) -> Result<Cover> {
        let arguments = probe
            .arguments
            .iter()
            .map(compute)
            .collect::<Result<Vec<_>>>()?;
        let mut part = IndexedPart::new(&probe.index, probe.part);
        let mut cover = |arguments: &[Datum]| match arguments.iter().any(Datum::is_null) {
            true => Ok(Cover::any(Vec::new())),
            false => (probe.operator.query)(context, arguments).map(|query| part.cover(query)),
        };
        match (probe.quantifier, &arguments[..]) {
            (None, _) | (_, [Datum::Null]) => cover(&arguments),
            (Some(quantifier), [Datum::Array(array)]) if array.items().len() <= RANGES_MAX => {
                let covers = array.items().chunks(1).map(cover).collect::<Result<_>>()?;
                Ok(match quantifier {
                    Quantifier::Any => Cover::any(covers),
                    Quantifier::All => Cover::all(covers),
                })
            }
            _ => Ok(Cover::TABLE),
        }
    }
}

/// Translates the conditions on the keys of one part of an inverted index.
pub struct IndexedPart<'i> {
    index: &'i Arc<Index>,
    part: u8,
    ranges: usize,
}

impl<'i> IndexedPart<'i> {
    pub fn new(index: &'i Arc<Index>, part: u8) -> IndexedPart<'i> {
        IndexedPart {
            index,
            part,
            ranges: 0,
        }
    }

    pub fn cover(&mut self, query: KeyQuery) -> Cover {
        let cover = self.translate(query.condition, 0);
        Cover {
            is_exact: cover.is_exact && !query.recheck,
            ..cover
        }
    }

    fn translate(&mut self, condition: KeyCondition, depth: usize) -> Cover {
        let (index, part) = (self.index, self.part);
        self.ranges += 1;
        match condition {
            _ if depth > DEPTH_MAX || self.ranges > RANGES_MAX => Cover::TABLE,
            KeyCondition::All => Cover::TABLE,
            KeyCondition::Key(key) => {
                Cover::of(KeySearch::key(index, part, cut(&key)), is_whole(&key))
            }
            KeyCondition::Prefix(start) => Cover::of(
                KeySearch::prefix(index, part, cut(&start)),
                is_whole(&start),
            ),
            KeyCondition::Range(low, high) => {
                let mut is_exact = true;
                let bounds = [&low, &high].map(|bound| match bound {
                    Bound::Included(key) | Bound::Excluded(key) if !is_whole(key) => {
                        is_exact = false;
                        Bound::Included(cut(key))
                    }
                    _ => bound.as_ref().map(Vec::as_slice),
                });
                Cover::of(KeySearch::between(index, part, bounds), is_exact)
            }
            KeyCondition::And(parts) => Cover::all(self.each(flattened(parts, true), depth)),
            KeyCondition::Or(parts) => Cover::any(self.each(flattened(parts, false), depth)),
            KeyCondition::AtLeast(needed, parts) => {
                Cover::at_least(needed, self.each(parts, depth))
            }
            KeyCondition::Except(kept, removed) => {
                let (kept, removed) = (
                    self.translate(*kept, depth + 1),
                    self.translate(*removed, depth + 1),
                );
                match (kept.rows, removed.rows) {
                    (Some(rows), Some(others)) if removed.is_exact => {
                        Cover::of(KeySearch::Except(Box::new([rows, others])), kept.is_exact)
                    }
                    (rows, _) => Cover {
                        rows,
                        is_exact: false,
                    },
                }
            }
        }
    }

    fn each(&mut self, parts: Vec<KeyCondition>, depth: usize) -> Vec<Cover> {
        parts
            .into_iter()
            .map(|part| self.translate(part, depth + 1))
            .collect()
    }
}

/// The operands of nested ANDs, or of nested ORs.
fn flattened(mut pending: Vec<KeyCondition>, is_and: bool) -> Vec<KeyCondition> {
    let mut flat = Vec::with_capacity(pending.len());
    while let Some(part) = pending.pop() {
        match (part, is_and) {
            (KeyCondition::And(inner), true) | (KeyCondition::Or(inner), false) => {
                pending.extend(inner)
            }
            (other, _) => flat.push(other),
        }
    }
    flat
}

/// A key as the index stores it.
fn cut(key: &[u8]) -> &[u8] {
    &key[..key.len().min(KEY_BYTES_MAX)]
}

/// Whether no longer key is stored as the same bytes.
fn is_whole(key: &[u8]) -> bool {
    key.len() < KEY_BYTES_MAX
}
