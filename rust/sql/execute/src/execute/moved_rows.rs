//! Follows a row whose primary key another transaction has changed since the statement read it.
//!
//! Rows are known only by their keys. So the old key may have no row now, or another one.

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{Isolation, LockMode, LockWaitPolicy, MovedRows, RowPlace};
use aurora_page::{KeyBuf, Lsn, ObjectId};
use aurora_sql_catalog::SqlTable;
use aurora_sql_plan::Slot;

use super::env::Env;
use super::lock::lock_row;

/// The moves of some tables between two snapshots.
#[derive(Default)]
pub(super) struct KnownMoves {
    between: (Lsn, Lsn),
    /// `None` if the engine no longer knows all moves of the table.
    tables: Vec<(ObjectId, Option<MovedRows>)>,
}

/// What has become of the row that had `key` at `read_at`, if it has left that key since. InnoDB knows rows only by their
/// keys too, and at the other levels a changed row is an error.
#[inline]
pub(super) fn place_of(
    env: &mut Env<'_, '_>,
    table: &SqlTable,
    key: &[u8],
    read_at: Lsn,
) -> Result<Option<RowPlace>> {
    let settings = &env.run.settings;
    if settings.is_mysql() || settings.modes.isolation != Isolation::ReadCommitted {
        return Ok(None);
    }
    let (stored, newest) = (table.table(), env.at_newest(|env| env.snapshot())?);
    if newest == read_at {
        return Ok(None);
    }
    let known = &mut env.caches.moves;
    if std::mem::replace(&mut known.between, (read_at, newest)) != (read_at, newest) {
        known.tables.clear();
    }
    if known.tables.iter().all(|(id, _)| *id != stored.id) {
        let moves = env.step(|engine, _| Ok(engine.moved_rows(&[stored.id], read_at)))?;
        env.caches.moves.tables.push((stored.id, moves));
    }
    let mut tables = env.caches.moves.tables.iter();
    let Some((_, Some(moves))) = tables.find(|(id, _)| *id == stored.id) else {
        return match env.step(|engine, _| Ok(engine.is_row_unchanged(stored, key, read_at)))? {
            true => Ok(None),
            false => Err(lost_row(
                "too many primary keys have changed to follow a row",
            )),
        };
    };
    if let Some(place) = moves.place_of(stored, key) {
        return Ok(Some(place.clone()));
    }
    let unknown_reuse_after = moves.unknown_reuse_after;
    if moves.has_deletions
        && env.step(|engine, _| Ok(engine.is_row_deleted(stored, key, read_at)))?
    {
        return Ok(Some(RowPlace::Gone));
    }
    let Some(since) = unknown_reuse_after else {
        return Ok(None);
    };
    let may_be_new = env.at_newest(|env| {
        env.step(|engine, txn| {
            Ok(!engine.is_row_unchanged(stored, key, since)
                && engine.get(txn, stored, key)?.is_some())
        })
    })?;
    match may_be_new {
        true => Err(lost_row(
            "too many rows were deleted to tell an updated row from a new one with its key",
        )),
        false => Ok(None),
    }
}

/// The error of a statement that cannot follow a row.
#[cold]
pub(super) fn lost_row(cause: &str) -> Error {
    let message = format!("could not serialize access due to concurrent update: {cause}");
    Error::new(SqlState::SERIALIZATION_FAILURE, message).with_hint("retry the transaction")
}

/// As [`lock_row`], for the row that had `key` at `read_at`, whichever key it has now.
pub(super) fn lock_wherever(
    env: &mut Env<'_, '_>,
    (table, slots): (&SqlTable, &[Slot]),
    (key, read_at): (&[u8], Lsn),
    how: (LockMode, LockWaitPolicy),
    is_wanted: &dyn Fn(Slot) -> bool,
) -> Result<Option<Lsn>> {
    let mut tried = KeyBuf::from_slice(key);
    loop {
        let locked = lock_row(env, (table, slots), &tried, how, is_wanted)?;
        if locked == Some(read_at) {
            return Ok(locked);
        }
        match place_of(env, table, key, read_at)? {
            Some(RowPlace::Gone) => return Ok(None),
            Some(RowPlace::At(id, _)) if id != table.table().id => {
                let message = "tuple to be locked was already moved to another partition due to concurrent update";
                let error = Error::new(SqlState::SERIALIZATION_FAILURE, message);
                return Err(error.with_hint("retry the transaction"));
            }
            Some(RowPlace::At(_, place)) if place != tried => tried = place,
            _ => return Ok(locked),
        }
        env.tick()?;
    }
}
