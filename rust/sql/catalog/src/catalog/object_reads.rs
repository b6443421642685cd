//! Reads the objects of a definition of their table.
//!
//! The definition notes which objects the last commits have changed, with a random name for the state after each. Whoever
//! has decoded one of those states reads only the objects that have changed since.

use std::ops::RangeInclusive;
use std::sync::{Arc, Weak};
use std::time::Duration;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{RowScan, Subject, Table, Txn, temporary_owner};
use aurora_page::Value;
use aurora_session::{Engine, LongValues, Transaction, Waiter};
use parking_lot::Mutex;
use ring::rand::SystemRandom;

use super::object_set::count_catalog_work;
use super::objects::{Object, Objects};
use crate::error::OrSql;

/// The label of the note. Its text has a word for each commit, the newest last. The word `9f3c:7,10-12` says that a change
/// of the objects 7, 10, 11 and 12 has led to the state `9f3c`.
pub(super) const CHANGES_NOTE: &str = "changed";
const NOTE_BYTES_MAX: usize = 1500;

struct Decoded {
    table: Weak<Table>,
    is_temporary: bool,
    state: Option<String>,
    objects: Arc<Objects>,
}

/// The objects that were decoded last. A fork may inherit the mutex locked, so nobody waits long for it.
static DECODED: Mutex<Vec<Decoded>> = Mutex::new(Vec::new());
const DECODED_MAX: usize = 16;
const LOCK_WAIT: Duration = Duration::from_millis(5);

/// The committed states of the objects that a statement has read, in order. Each lock may move it to a newer one.
#[derive(Default)]
pub struct ObjectStates(Mutex<Vec<Arc<Objects>>>);

impl ObjectStates {
    pub(super) fn record(&self, state: &Arc<Objects>) {
        let mut states = self.0.lock();
        if !states.last().is_some_and(|last| Arc::ptr_eq(last, state)) {
            states.push(state.clone());
        }
    }

    pub fn to_vec(&self) -> Vec<Arc<Objects>> {
        self.0.lock().clone()
    }
}

/// The words of the note, each as a state and the OIDs that led to it.
fn changes(table: &Table) -> Vec<(&str, &str)> {
    let text = table.definition.annotation(Subject::Table, CHANGES_NOTE);
    text.unwrap_or_default()
        .split(' ')
        .filter_map(|word| word.split_once(':'))
        .collect()
}

fn parse_range(text: &str) -> Option<RangeInclusive<u32>> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    Some(first.parse().ok()?..=last.parse().ok()?)
}

/// The text of the note once the objects with these ascending OIDs have changed.
pub(super) fn changes_with(table: &Table, oids: &[u32]) -> String {
    let Ok(random) = ring::rand::generate(&SystemRandom::new()) else {
        return String::new();
    };
    let state = u64::from_le_bytes(random.expose());
    let ranges = oids
        .chunk_by(|oid, next| oid + 1 == *next)
        .map(|run| match run {
            [first, .., last] => format!("{first}-{last}"),
            _ => run[0].to_string(),
        });
    let mut note = format!("{state:x}:{}", Vec::from_iter(ranges).join(","));
    if note.len() > NOTE_BYTES_MAX {
        // The OIDs of the oldest word are never read.
        return format!("{state:x}:0");
    }
    for (state, oids) in changes(table).into_iter().rev() {
        if note.len() + oids.len() > NOTE_BYTES_MAX {
            return format!("{state}:0 {note}");
        }
        note = format!("{state}:{oids} {note}");
    }
    note
}

/// The objects of a definition, if they are decoded.
pub(super) fn decoded(table: &Arc<Table>) -> Option<Arc<Objects>> {
    let decoded = DECODED.try_lock_for(LOCK_WAIT)?;
    let mut all = decoded.iter();
    let found = all.find(|of| of.table.as_ptr() == Arc::as_ptr(table))?;
    Some(found.objects.clone())
}

/// The newest decoded state among the changes, and how many of them it has.
fn earlier(changes: &[(&str, &str)]) -> Option<(Arc<Objects>, usize)> {
    let decoded = DECODED.try_lock_for(LOCK_WAIT)?;
    (0..changes.len()).rev().find_map(|at| {
        let mut all = decoded.iter();
        let found = all.find(|of| of.state.as_deref() == Some(changes[at].0))?;
        Some((found.objects.clone(), at + 1))
    })
}

/// Reads the objects. `table` is the definition that the transaction sees.
#[inline(never)]
pub(super) fn read(
    txn: &Transaction,
    waiter: impl Waiter,
    table: &Arc<Table>,
) -> Result<Arc<Objects>> {
    let changes = changes(table);
    let objects = match earlier(&changes) {
        Some((mut objects, known)) => {
            let ranges = changes[known..]
                .iter()
                .flat_map(|(_, oids)| oids.split(','));
            for oid in ranges.filter_map(parse_range).flatten() {
                let object = read_one(txn, waiter, table, oid)?;
                Arc::make_mut(&mut objects).replace(oid, object);
            }
            objects
        }
        None => Arc::new(Objects::new(read_all(txn, waiter, table)?)),
    };
    // Another thread may have moved the transaction on meanwhile.
    let seen = txn
        .step(waiter, |engine, txn| {
            txn.forget_read(table);
            engine.table_in(txn, &table.name)
        })
        .or_sql()?;
    if seen.is_some_and(|seen| {
        (seen.id, seen.version, seen.since) == (table.id, table.version, table.since)
    }) && let Some(mut decoded) = DECODED.try_lock_for(LOCK_WAIT)
    {
        decoded.retain(|of| of.table.strong_count() > 0);
        let entry = Decoded {
            table: Arc::downgrade(table),
            is_temporary: temporary_owner(&table.name).is_some(),
            state: changes.last().map(|(state, _)| (*state).to_owned()),
            objects: objects.clone(),
        };
        decoded.insert(0, entry);
        // The temporary objects of many sessions must not push out those of the cluster.
        let mut counts = [0, 0];
        decoded.retain(|of| {
            let count = &mut counts[usize::from(of.is_temporary)];
            *count += 1;
            *count <= DECODED_MAX
        });
    }
    Ok(objects)
}

fn read_one(
    txn: &Transaction,
    waiter: impl Waiter,
    table: &Arc<Table>,
    oid: u32,
) -> Result<Option<Object>> {
    let key = table.key(&[Value::Int(oid.into())]).or_sql()?;
    let mut long = LongValues::default();
    let step = |engine: &Engine, txn: &mut Txn| {
        let row = engine.get(txn, table, &key)?;
        row.map(|row| long.row(engine, txn.snapshot(), table, &row))
            .transpose()
    };
    let row = txn.step(waiter, step).or_sql()?;
    row.as_deref().map(decode).transpose()
}

fn read_all(txn: &Transaction, waiter: impl Waiter, table: &Arc<Table>) -> Result<Vec<Object>> {
    let (mut scan, mut long, mut rows) = (
        RowScan::new(table.clone()),
        LongValues::default(),
        Vec::new(),
    );
    let mut step = |engine: &Engine, txn: &mut Txn| {
        scan.step(engine, txn, |row| {
            rows.push(long.row(engine, txn.snapshot(), table, row)?);
            long.clear();
            Ok(())
        })
    };
    while txn.step(waiter, &mut step).or_sql()? {}
    rows.iter().map(|row| decode(row)).collect()
}

pub(super) fn decode(row: &[Value]) -> Result<Object> {
    count_catalog_work(1);
    let object = if let [_, Value::Text(json)] = row {
        serde_json::from_str(json).ok()
    } else {
        None
    };
    let fault =
        "a stored SQL object cannot be read; open the cluster with the release that wrote it";
    object.ok_or_else(|| Error::new(SqlState::DATA_CORRUPTED, fault))
}
