//! The keys and key ranges that an access path reads.

use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::LazyLock;

use aurora_datum::{Datum, Modifier, Result, Type};
use aurora_engine::{IndexSource, RangeSpec, Table};
use aurora_page::{KeyBuf, Value};
use smallvec::SmallVec;

use super::env::Env;
use crate::catalog::{SqlColumn, collated_column};
use crate::plan::{Bound, Scan};

/// Stands for a part of an index that holds collation keys.
static COLLATION_KEYS: LazyLock<Option<SqlColumn>> =
    LazyLock::new(|| SqlColumn::new(String::new(), Type::Bytea, Modifier::None).ok());

pub(super) enum Lookup {
    /// A whole primary key.
    Key(KeyBuf),
    Range(RangeSpec),
}

/// Lookups, the last one first.
pub(super) type Lookups = SmallVec<[Lookup; 1]>;

type Prefix = SmallVec<[Value; 4]>;

/// The tree that a scan reads.
struct Tree<'p> {
    scan: &'p Scan,
    tree: &'p Table,
}

/// Computes lookups that cover all rows of a scan. They may cover more, because its conditions are tested anyway.
pub(super) fn lookups<'p>(env: &mut Env<'_, 'p>, scan: &'p Scan, out: &mut Lookups) -> Result<()> {
    let access = &scan.access;
    let tree = Tree {
        scan,
        tree: access
            .index
            .as_ref()
            .map_or(scan.table.table(), |index| &index.tree),
    };
    let mut prefix = Prefix::new();
    out.clear();
    for expr in &access.equal {
        let Some(column) = tree.column(prefix.len()) else {
            break;
        };
        let Some(value) = column.key_value(&env.value(expr)?) else {
            return Ok(());
        };
        prefix.push(value);
    }
    let column = tree
        .column(prefix.len())
        .filter(|_| prefix.len() == access.equal.len());
    match (column, &access.any) {
        (Some(column), Some(array)) => {
            let Datum::Array(array) = env.value(array)? else {
                return Ok(());
            };
            let mut keys: Vec<KeyBuf> = array
                .items()
                .iter()
                .filter_map(|item| tree.key_with(&mut prefix, column.key_value(item)?))
                .collect();
            keys.sort_unstable_by(|a, b| if access.reverse { a.cmp(b) } else { b.cmp(a) });
            keys.dedup();
            out.extend(
                keys.into_iter()
                    .map(|key| tree.lookup(key, prefix.len() + 1)),
            );
        }
        (Some(column), None) if access.low.is_some() || access.high.is_some() => {
            out.extend(tree.range(env, column, &mut prefix)?.map(Lookup::Range));
        }
        (Some(_), None) if access.moves_nulls => out.extend(
            tree.nulls_apart(&mut prefix)
                .into_iter()
                .flatten()
                .map(Lookup::Range),
        ),
        // A key that is too long to encode was too long to store.
        _ => out.extend(
            tree.tree
                .key(&prefix)
                .ok()
                .map(|key| tree.lookup(key, prefix.len())),
        ),
    }
    Ok(())
}

impl<'p> Tree<'p> {
    /// The column at a place in the key, if its stored values can be searched.
    fn column(&self, place: usize) -> Option<&'p SqlColumn> {
        let position = match &self.scan.access.index {
            None => self.tree.schema.key().get(place)?.column,
            Some(index) => match index.parts().nth(place)? {
                (IndexSource::Column(position), _) => *position,
                (source, _) => return collated_column(source).and(COLLATION_KEYS.as_ref()),
            },
        };
        self.scan
            .table
            .columns
            .get(usize::from(position))
            .filter(|column| column.is_searchable())
    }

    fn key_with(&self, prefix: &mut Prefix, next: Value) -> Option<KeyBuf> {
        prefix.push(next);
        let key = self.tree.key(prefix).ok();
        prefix.pop();
        key
    }

    /// The rows whose first `parts` key values are those in `key`.
    fn lookup(&self, key: KeyBuf, parts: usize) -> Lookup {
        let reverse = self.scan.access.reverse;
        match parts {
            0 => Lookup::Range(RangeSpec {
                reverse,
                ..RangeSpec::default()
            }),
            _ if self.scan.access.index.is_none() && parts == self.tree.schema.key().len() => {
                Lookup::Key(key)
            }
            _ => Lookup::Range(RangeSpec {
                reverse,
                ..RangeSpec::prefix(key)
            }),
        }
    }

    /// The rows with a null in the next column and the others, in the order in which the index has them. Lookups run from
    /// the last to the first, so that moves the nulls to the other end.
    fn nulls_apart(&self, prefix: &mut Prefix) -> Option<[RangeSpec; 2]> {
        let reverse = self.scan.access.reverse;
        let descends = self.tree.schema.key().get(prefix.len())?.descending;
        let null = self.key_with(prefix, Value::Null)?;
        let open = if prefix.is_empty() {
            Unbounded
        } else {
            Included(self.tree.key(prefix).ok()?)
        };
        let (low, high) = if descends {
            (open, Excluded(null.clone()))
        } else {
            (Excluded(null.clone()), open)
        };
        let others = RangeSpec {
            low,
            high,
            reverse,
            limit: None,
        };
        let nulls = RangeSpec {
            reverse,
            ..RangeSpec::prefix(null)
        };
        Some(if descends == reverse {
            [nulls, others]
        } else {
            [others, nulls]
        })
    }

    /// `None` if no row can be within the bounds.
    fn range(
        &self,
        env: &mut Env<'_, 'p>,
        column: &SqlColumn,
        prefix: &mut Prefix,
    ) -> Result<Option<RangeSpec>> {
        let access = &self.scan.access;
        let Ok(common) = self.tree.key(prefix) else {
            return Ok(None);
        };
        let open = if prefix.is_empty() {
            Unbounded
        } else {
            Included(common)
        };
        let (mut low, mut high) = (open.clone(), open);
        // Null is the smallest stored value, and meets no bound.
        if column.nullable
            && let Some(null) = self.key_with(prefix, Value::Null)
        {
            low = Excluded(null);
        }
        for (bound, end) in [(&access.low, &mut low), (&access.high, &mut high)] {
            let Some(Bound { value, inclusive }) = bound else {
                continue;
            };
            let value = env.value(value)?;
            if value.is_null() {
                return Ok(None);
            }
            if let Some(key) = column
                .key_value(&value)
                .and_then(|value| self.key_with(prefix, value))
            {
                *end = if *inclusive {
                    Included(key)
                } else {
                    Excluded(key)
                };
            }
        }
        if self
            .tree
            .schema
            .key()
            .get(prefix.len())
            .is_some_and(|part| part.descending)
        {
            std::mem::swap(&mut low, &mut high);
        }
        Ok(Some(RangeSpec {
            low,
            high,
            reverse: access.reverse,
            limit: None,
        }))
    }
}
