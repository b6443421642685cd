//! The rows of an uncorrelated IN as a hash table, which single rows or whole batches search.

use std::sync::{Arc, OnceLock};

use aurora_datum::{Array, Datum, Result};
use aurora_sql_plan::Expr;

use super::Truth;
use crate::execute::batch::{
    ABSENT, Batch, Column, KeyTable, Output, Vector, drain, evaluate, hash_rows,
};
use crate::execute::env::{Env, Run};
use crate::execute::operator::Node;
use crate::execute::rows::{KeySet, Reservation};
use crate::execute::spill::{KeyFile, KeyFileWriter, RowQueue};

/// The values go to the storage nodes if they take at most this much.
const ARRAY_BYTES_MAX: usize = 1 << 20;
/// What a value of that array takes besides itself, in the hash table of a node.
const ENTRY_BYTES: usize = 24;

pub(crate) struct Members<'p> {
    held: Arc<HeldMembers<'p>>,
    /// The rows that came after memory was full.
    spilled: Option<Box<SpilledMembers<'p>>>,
}

/// The rows in memory, which all threads can search.
pub(crate) struct HeldMembers<'p> {
    /// The values to look for.
    pub probes: Vec<&'p Expr>,
    keys: Keys<'p>,
    /// The numbers of the keys that have a null.
    partial: Vec<u32>,
    /// A copy of a few keys that came as rows, once batches search them.
    copy: OnceLock<KeyTable>,
}

struct SpilledMembers<'p> {
    keys: KeyFile,
    /// The keys that have a null.
    partial: RowQueue<'p>,
}

enum Keys<'p> {
    Rows(KeySet<'p>),
    Columns {
        table: KeyTable,
        _reserved: Reservation<'p>,
    },
}

impl<'p> Keys<'p> {
    fn read_rows(
        env: &mut Env<'_, 'p>,
        root: &mut Node<'p>,
        values: &[&'p Expr],
    ) -> Result<(Keys<'p>, Option<KeyFileWriter<'p>>)> {
        let (mut set, mut key) = (KeySet::new(&env.run.memory, values.len()), Vec::new());
        let mut rest: Option<KeyFileWriter<'p>> = None;
        while root.next(env)? {
            env.values(values.iter().copied(), &mut key)?;
            if let Some(rest) = &mut rest {
                rest.push(env, &key)?;
            } else if set.insert(&key)?.1 && set.keys().is_full() {
                rest = Some(KeyFileWriter::new(env.run, values.len()));
            }
        }
        Ok((Keys::Rows(set), rest))
    }

    fn read_batches(
        env: &mut Env<'_, 'p>,
        root: &mut Node<'p>,
        values: &[&'p Expr],
    ) -> Result<(Keys<'p>, Option<KeyFileWriter<'p>>)> {
        let (run, width) = (env.run, values.len());
        let (mut table, mut reserved) = (KeyTable::new(width), Reservation::new(&run.memory));
        let (mut rest, mut key) = (None, Vec::new());
        let outputs = values.iter().copied().map(Output::Value).collect();
        let prepare = |batch: Batch| (hash_rows(&batch.vectors, batch.len), batch.vectors);
        drain(env, root, outputs, prepare, |env, (hashes, keys)| {
            let has_room =
                |table: &KeyTable, keys: &[Vector]| table.has_room(run, table.bytes(), keys, 0);
            if rest.is_none() && has_room(&table, &keys) {
                table.number(&keys, &hashes, true);
                return reserved.grow_to(table.bytes());
            }
            // The new rows may repeat a few long values, which still fit.
            for index in table.unknown_rows(&keys, &hashes) {
                let index = index as usize;
                if rest.is_none() {
                    let row: Vec<_> = keys.iter().map(|key| key.slice(index..index + 1)).collect();
                    let may_grow = has_room(&table, &row);
                    if table.number(&row, &[hashes[index]], may_grow) != [ABSENT] {
                        reserved.grow_to(table.bytes())?;
                        continue;
                    }
                }
                read_key(&keys, index, &mut key);
                rest.get_or_insert_with(|| KeyFileWriter::new(run, width))
                    .push(env, &key)?;
            }
            Ok(())
        })?;
        Ok((
            Keys::Columns {
                table,
                _reserved: reserved,
            },
            rest,
        ))
    }

    fn len(&self) -> usize {
        match self {
            Keys::Rows(set) => set.len(),
            Keys::Columns { table, .. } => table.len(),
        }
    }

    #[inline]
    fn has(&self, key: &[Datum]) -> bool {
        match self {
            Keys::Rows(set) => set.find(key).is_some(),
            Keys::Columns { table, .. } => table.contains(key),
        }
    }

    fn value(&self, number: usize, column: usize) -> Datum {
        match self {
            Keys::Rows(set) => set.keys().row(number)[column].clone(),
            Keys::Columns { table, .. } => table.columns[column].datum(number),
        }
    }

    /// See [`may_equal`].
    #[inline]
    fn may_equal(&self, number: usize, key: &[Datum]) -> bool {
        match self {
            Keys::Rows(set) => may_equal(set.keys().row(number), key),
            Keys::Columns { table, .. } => table.columns.iter().zip(key).all(|(column, value)| {
                value.is_null() || column.is_null(number) || column.equals(number, value)
            }),
        }
    }

    fn has_null(&self, number: usize) -> bool {
        match self {
            Keys::Rows(set) => has_null(set.keys().row(number)),
            Keys::Columns { table, .. } => {
                table.columns.iter().any(|column| column.is_null(number))
            }
        }
    }
}

impl<'p> SpilledMembers<'p> {
    fn new(
        env: &mut Env<'_, 'p>,
        keys: KeyFileWriter<'p>,
        width: usize,
    ) -> Result<SpilledMembers<'p>> {
        let (mut keys, mut partial) = (keys.finish(env)?, RowQueue::new(env.run, width));
        for index in 0..keys.len() {
            env.tick()?;
            let key = keys.key(index)?;
            if has_null(key) {
                partial.push(key.iter().cloned())?;
            }
        }
        Ok(SpilledMembers { keys, partial })
    }

    /// Whether any row [`may_equal`] a key that none equals.
    fn may_have(&mut self, env: &mut Env<'_, 'p>, key: &[Datum]) -> Result<bool> {
        let tries_all = has_null(key);
        let count = if tries_all {
            self.keys.len()
        } else {
            self.partial.len()
        };
        for index in 0..count {
            env.tick()?;
            let row = if tries_all {
                self.keys.key(index)?
            } else {
                self.partial.row(index)?
            };
            if may_equal(row, key) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

impl<'p> HeldMembers<'p> {
    /// The keys as a table that batches can search, unless they came as rows and are too many to copy.
    fn table(&self, run: &Run) -> Option<&KeyTable> {
        let set = match &self.keys {
            Keys::Columns { table, .. } => return Some(table),
            Keys::Rows(set) => set,
        };
        let copy = || {
            let column =
                |at: usize| Column::of_values(set.keys().iter().map(|row| &row[at])).into();
            let keys: Vec<Vector> = (0..self.probes.len()).map(column).collect();
            let mut table = KeyTable::new(keys.len());
            table.number(&keys, &hash_rows(&keys, set.len()), true);
            table
        };
        (set.bytes() <= run.batch_bytes()).then(|| self.copy.get_or_init(copy))
    }

    /// See [`SpilledMembers::may_have`].
    fn may_have(&self, env: &mut Env<'_, 'p>, key: &[Datum]) -> Result<bool> {
        let tries_all = has_null(key);
        let count = if tries_all {
            self.keys.len()
        } else {
            self.partial.len()
        };
        for index in 0..count {
            env.tick()?;
            let number = if tries_all {
                index
            } else {
                self.partial[index] as usize
            };
            if self.keys.may_equal(number, key) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

impl<'p> From<Arc<HeldMembers<'p>>> for Members<'p> {
    fn from(held: Arc<HeldMembers<'p>>) -> Members<'p> {
        Members {
            held,
            spilled: None,
        }
    }
}

impl<'p> Members<'p> {
    /// Runs the subquery. Each pair has a value of the outer row, and the value of the subquery that it must equal.
    pub fn read(
        env: &mut Env<'_, 'p>,
        root: &mut Node<'p>,
        pairs: Vec<(&'p Expr, &'p Expr)>,
    ) -> Result<Members<'p>> {
        let (probes, values): (Vec<_>, Vec<_>) = pairs.into_iter().unzip();
        root.open(env)?;
        let (keys, rest) = match root.is_batched(env.run, values.iter().copied()) {
            true => Keys::read_batches(env, root, &values)?,
            false => Keys::read_rows(env, root, &values)?,
        };
        let partial = (0..keys.len() as u32)
            .filter(|number| keys.has_null(*number as usize))
            .collect();
        let spilled = rest.map(|rest| SpilledMembers::new(env, rest, values.len()).map(Box::new));
        Ok(Members {
            held: Arc::new(HeldMembers {
                probes,
                keys,
                partial,
                copy: OnceLock::new(),
            }),
            spilled: spilled.transpose()?,
        })
    }

    /// All rows, unless some are in a file.
    pub fn in_memory(&self) -> Option<&Arc<HeldMembers<'p>>> {
        self.spilled.is_none().then_some(&self.held)
    }

    /// The values of the first column, unless they are many.
    pub fn as_array(&self) -> Option<Datum> {
        let (keys, mut bytes) = (&self.in_memory()?.keys, 0);
        let bytes_max =
            ARRAY_BYTES_MAX.checked_sub(keys.len() * (size_of::<Datum>() + ENTRY_BYTES))?;
        let values = (0..keys.len()).map(|number| {
            let value = keys.value(number, 0);
            bytes += value.heap_bytes();
            (bytes <= bytes_max).then_some(value)
        });
        Some(Array::new(values.collect::<Option<_>>()?).into())
    }

    fn is_empty(&self) -> bool {
        self.held.keys.len() == 0 && self.spilled.is_none()
    }

    /// The value of the IN for the current row.
    pub fn test_row(&mut self, env: &mut Env<'_, 'p>) -> Result<Truth> {
        if self.is_empty() {
            return Ok(Some(false));
        }
        if let [probe] = self.held.probes[..] {
            let key = [env.value(probe)?];
            return self.test_key(env, &key);
        }
        let key = env.list(self.held.probes.iter().copied())?;
        self.test_key(env, &key)
    }

    /// The value of the IN for each row. The values to look for must be small enough for [`evaluate`].
    pub fn test_batch(&mut self, env: &mut Env<'_, 'p>, batch: &Batch) -> Result<Vec<Truth>> {
        if self.is_empty() {
            return Ok(vec![Some(false); batch.len]);
        }
        let keys = self
            .held
            .probes
            .iter()
            .map(|probe| evaluate(env, probe, batch));
        let keys = keys.collect::<Result<Vec<_>>>()?;
        // Each row has its truth value, or `None` if the table alone cannot decide it.
        let decided: Vec<Option<Truth>> = match self.held.table(env.run) {
            None => vec![None; batch.len],
            Some(table) => {
                let if_absent = match (&self.spilled, &self.held.partial[..], keys.len()) {
                    (None, [], _) => Some(Some(false)),
                    (None, _, 1) => Some(None),
                    _ => None,
                };
                let decide = |number| match number {
                    ABSENT => if_absent,
                    _ => Some(Some(true)),
                };
                table
                    .find(&keys, &hash_rows(&keys, batch.len))
                    .into_iter()
                    .map(decide)
                    .collect()
            }
        };
        let (nulls, mut key) = (Vector::any_nulls(&keys), Vec::new());
        let mut truths = Vec::with_capacity(batch.len);
        for (index, decided) in decided.into_iter().enumerate() {
            truths.push(match decided {
                Some(truth) if nulls.get(index) != Some(&true) => truth,
                _ => {
                    env.tick()?;
                    read_key(&keys, index, &mut key);
                    self.test_key(env, &key)?
                }
            });
        }
        Ok(truths)
    }

    #[inline]
    fn test_key(&mut self, env: &mut Env<'_, 'p>, key: &[Datum]) -> Result<Truth> {
        let Members { held, spilled } = self;
        if !has_null(key)
            && (held.keys.has(key)
                || spilled
                    .as_mut()
                    .map_or(Ok(false), |rest| rest.keys.contains(key))?)
        {
            return Ok(Some(true));
        }
        let is_unknown = held.may_have(env, key)?
            || spilled
                .as_mut()
                .map_or(Ok(false), |rest| rest.may_have(env, key))?;
        Ok((!is_unknown).then_some(false))
    }
}

fn read_key(vectors: &[Vector], index: usize, key: &mut Vec<Datum>) {
    key.clear();
    key.extend(vectors.iter().map(|vector| vector.datum(index)));
}

fn has_null(row: &[Datum]) -> bool {
    row.iter().any(Datum::is_null)
}

/// Whether they differ only where one of them is null.
fn may_equal(row: &[Datum], key: &[Datum]) -> bool {
    row.iter()
        .zip(key)
        .all(|(a, b)| a.is_null() || b.is_null() || a == b)
}
