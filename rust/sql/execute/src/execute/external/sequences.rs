//! The functions on sequences. No rollback takes their effects back.

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_engine::{CounterState, Table};
use aurora_session::Transaction;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{Catalog, EngineCatalog, FullName, Objects, Sequence, no_relation};
use aurora_sql_syntax::Privileges;
use aurora_sql_syntax::error::fail;
use aurora_sql_system::client::CachedNumbers;
use aurora_sql_system::{Counter, Directory, Relation, RelationKind};

use super::call::{Scalar, Set, flag, integer, oid, text};
use super::reflection::relation_oid;
use crate::execute::env::Env;

/// A name is taken as text, which spares making a `regclass` of it for each row.
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("nextval(T) int8 volatile for regclass text", next_value),
    ("currval(T) int8 volatile for regclass text", current_value),
    (
        "setval(T, int8, bool?) int8 volatile for regclass text",
        set_value,
    ),
    ("lastval() int8 volatile", last_value),
    (
        "pg_sequence_last_value(regclass) int8 volatile",
        |env, a| {
            let (sequence, table) = find(env, &a[0], Privileges::USAGE | Privileges::SELECT)?;
            last_taken(env, sequence, &table)
        },
    ),
];

#[rustfmt::skip]
pub(super) const SETS: &[(&str, Set)] = &[
    // A query of a sequence calls it.
    ("aurora_sequence_state(text) last_value:int8 log_cnt:int8 is_called:bool volatile", |env, a| {
        let (sequence, table) = find(env, &a[0], Privileges::SELECT)?;
        let (last, is_called) = state(env, sequence, &table)?;
        Ok(vec![vec![Datum::Int(last), Datum::Int(0), Datum::Bool(is_called)]])
    }),
    // A dump calls it for all sequences at once, so one that the role cannot read gives nulls.
    ("pg_get_sequence_data(regclass) last_value:int8 is_called:bool volatile", |env, a| {
        let found = match find(env, &a[0], Privileges::SELECT) {
            Err(error) if matches!(error.state(), SqlState::INSUFFICIENT_PRIVILEGE | SqlState::UNDEFINED_TABLE | SqlState::WRONG_OBJECT_TYPE) => None,
            found => Some(found?),
        };
        let found = found.map(|(sequence, table)| state(env, sequence, &table)).transpose()?;
        Ok(vec![found.map_or(vec![Datum::Null; 2], |(last, is_called)| vec![Datum::Int(last), Datum::Bool(is_called)])])
    }),
    ("pg_sequence_parameters(oid) start_value:int8 minimum_value:int8 maximum_value:int8 increment:int8 cycle_option:bool \
      cache_size:int8 data_type:oid stable", |env, a| {
        let of = counter_of(oid(&a[0]), &*env.objects()?, || env.directory())?.sequence;
        env.require_on_sequence(oid(&a[0]), Privileges::USAGE | Privileges::SELECT | Privileges::UPDATE)?;
        let mut row = Vec::from([of.start, of.min, of.max, of.increment].map(Datum::Int));
        row.extend([Datum::Bool(of.cycles), Datum::Int(of.cache), Datum::Int(of.ty().oid().into())]);
        Ok(vec![row])
    }),
];

/// `last_value` and `is_called`.
fn state(env: &Env<'_, '_>, sequence: Sequence, table: &Table) -> Result<(i64, bool)> {
    let db = env.run.transaction()?.database();
    Ok(sequence.state(env.waiter.finish(db.counter_state(env.waiter, table))?))
}

/// `last_value`, or null if no call has taken it.
fn last_taken(env: &Env<'_, '_>, sequence: Sequence, table: &Table) -> Result<Datum> {
    Ok(match state(env, sequence, table)? {
        (last, true) => Datum::Int(last),
        (_, false) => Datum::Null,
    })
}

/// Completes the rows of `pg_sequences`.
pub(super) fn add_last_values(
    env: &mut Env<'_, '_>,
    directory: &Directory,
    rows: &mut aurora_sql_system::Rows,
) -> Result<()> {
    for ((relation, counter), row) in directory.counters().zip(rows) {
        match env.require_on_sequence(relation.oid, Privileges::USAGE | Privileges::SELECT) {
            Err(error) if error.state() == SqlState::INSUFFICIENT_PRIVILEGE => {
                row.push(Datum::Null);
                continue;
            }
            checked => checked?,
        }
        let (sequence, table) = with_table(&env.catalog()?, counter)?;
        row.push(last_taken(env, sequence, &table)?);
    }
    Ok(())
}

/// `directory` is only needed for the counter of a serial column.
fn counter_of(
    oid: u32,
    objects: &Objects,
    directory: impl FnOnce() -> Result<Arc<Directory>>,
) -> Result<Counter> {
    if let Some(counter) = objects.get(oid).and_then(|object| Counter::of(object)) {
        return Ok(counter);
    }
    match directory()?.relation(oid) {
        Some(Relation {
            kind: RelationKind::Sequence(counter),
            ..
        }) => Ok(counter.clone()),
        Some(other) => fail(
            SqlState::WRONG_OBJECT_TYPE,
            format!("\"{}\" is not a sequence", other.name.name),
        ),
        None => Err(no_relation(&oid.to_string())),
    }
}

fn with_table(catalog: &dyn Catalog, counter: &Counter) -> Result<(Sequence, Arc<Table>)> {
    let table = catalog
        .table(&counter.table)?
        .ok_or_else(|| no_relation(&counter.table))?;
    Ok((counter.sequence, table.table().clone()))
}

/// A sequence in the newest state. Its counter at the statement's snapshot would repeat the values of a later one.
fn newest(env: &Env<'_, '_>, oid: u32) -> Result<(Sequence, Arc<Table>)> {
    let db = env.run.transaction()?.database();
    let published = env.step(|engine, _| Ok(engine.published()))?;
    env.waiter.finish(db.wait_durable(env.waiter, published))?;
    let (view, _) = env
        .waiter
        .finish(Transaction::view(db.clone(), env.waiter, None, None))?;
    let catalog = EngineCatalog::of(&view, env.waiter)?;
    let directory = || Directory::new(&catalog, &env.run.settings).map(Arc::new);
    with_table(
        &catalog,
        &counter_of(
            oid,
            &catalog.objects_for(&env.run.settings.path)?.0,
            directory,
        )?,
    )
}

/// A read-only transaction may change only a temporary sequence.
fn check_changeable(env: &mut Env<'_, '_>, oid: u32, counter: &Counter) -> Result<()> {
    if !env.run.settings.modes.read_only {
        return Ok(());
    }
    let is_temporary = match env.objects()?.get(oid) {
        Some(sequence) => sequence.name.is_temporary(),
        None => FullName::of_stored(&counter.table).is_temporary(),
    };
    match is_temporary {
        true => Ok(()),
        false => fail(
            SqlState::READ_ONLY_SQL_TRANSACTION,
            "cannot change a sequence in a read-only transaction",
        ),
    }
}

/// A sequence and the table that has its counter. The session needs one of the privileges.
///
/// If UPDATE is among them, the caller changes the counter, and the sequence stays as it is until the transaction ends.
fn find(
    env: &mut Env<'_, '_>,
    argument: &Datum,
    any_of: Privileges,
) -> Result<(Sequence, Arc<Table>)> {
    let (key, changes) = (
        (argument.clone(), any_of),
        any_of.intersects(Privileges::UPDATE),
    );
    if let Some(known) = env.caches.catalog.sequences.get(&key) {
        return Ok(known.clone());
    }
    let oid = match argument {
        Datum::Text(_) => relation_oid(env, text(argument))?,
        _ => oid(argument),
    };
    let counter = counter_of(oid, &*env.objects()?, || env.directory())?;
    env.require_on_sequence(oid, any_of)?;
    let mut found = with_table(&env.catalog()?, &counter)?;
    if changes {
        check_changeable(env, oid, &counter)?;
        // Another process may have altered the sequence since the transaction began.
        env.waiter
            .finish(env.run.transaction()?.database().catch_up(env.waiter))?;
        if !env.run.transaction()?.options.read_only {
            env.step(|engine, txn| engine.hold_table(txn, &counter.table))?;
        }
        if !found.1.is_draft()
            && env.step(|engine, _| engine.latest_definition(&found.1))?.id != found.1.id
        {
            found = newest(env, oid)?;
        }
        env.caches.catalog.sequences.insert(key, found.clone());
    }
    Ok(found)
}

fn restart(env: &Env<'_, '_>, table: &Table, next: i64, is_called: bool) -> Result<()> {
    let (db, is_called) = (env.run.transaction()?.database(), Some(is_called));
    let state = CounterState { next, is_called };
    if let Some(session) = &env.run.settings.session {
        session
            .last_values
            .lock()
            .cached
            .remove(&table.stable_id().0);
    }
    if let Some(counter) = &table.draft_counter {
        counter.set(state);
        return Ok(());
    }
    if env.run.settings.mirrors_source() {
        return env.step(|_, txn| {
            txn.mirror_counter(&table.name, state);
            Ok(())
        });
    }
    let mut counters = table.earlier_counters.iter().chain([&table.id]);
    counters.try_for_each(|id| env.waiter.finish(db.set_counter(env.waiter, *id, state)))
}

/// The next number of a counter. With a CACHE, a session takes that many at a time.
fn next_auto_value(env: &Env<'_, '_>, sequence: Sequence, table: &Table) -> Result<Option<i64>> {
    let cluster = env.run.transaction()?.database().cluster().or_sql()?;
    let now_us = cluster.now_us();
    let numbering = &mut *env.caches.numbering.borrow_mut();
    let count = sequence.reserved_at_once();
    let mut take = || env.step(|engine, _| engine.next_auto_value(table, count, numbering, now_us));
    let Some(session) = env
        .run
        .settings
        .session
        .as_ref()
        .filter(|_| sequence.cache > 1)
    else {
        return take();
    };
    let (id, source) = (table.stable_id().0, (cluster.engine().branch(), table.id.0));
    if let Some(cached) = session.last_values.lock().cached.get_mut(&id)
        && cached.source == source
        && let Some(number) = cached.take()
    {
        return Ok(Some(number));
    }
    let (number, mut runs) = (take()?, VecDeque::new());
    let value = number.and_then(|number| sequence.value_of(number));
    let mut wanted = value.map_or(0, |value| sequence.cached_after(value));
    while wanted > 0 {
        env.check_interrupt()?;
        let run =
            env.step(|engine, _| engine.next_auto_values(table, wanted, numbering, now_us))?;
        if run.is_empty() {
            break;
        }
        wanted -= run.end - run.start;
        runs.push_back(run);
    }
    session
        .last_values
        .lock()
        .cached
        .insert(id, CachedNumbers { source, runs });
    Ok(number)
}

fn next_value(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    let (sequence, table) = find(env, &a[0], Privileges::USAGE | Privileges::UPDATE)?;
    let number = next_auto_value(env, sequence, &table)?;
    let Some(value) = number.and_then(|number| sequence.value_of(number)) else {
        // Further calls must not count on into another region.
        restart(env, &table, number.unwrap_or(i64::MAX), true)?;
        let (which, bound) = if sequence.increment > 0 {
            ("maximum", sequence.max)
        } else {
            ("minimum", sequence.min)
        };
        return fail(
            SqlState::SEQUENCE_GENERATOR_LIMIT_EXCEEDED,
            format!(
                "nextval: the sequence has reached its {which} value ({bound}); alter or restart it"
            ),
        );
    };
    env.run
        .settings
        .note_value(table.stable_id().0, value, true);
    Ok(Datum::Int(value))
}

fn set_value(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    let ((sequence, table), value, is_taken) = (
        find(env, &a[0], Privileges::UPDATE)?,
        integer(&a[1]),
        flag(a.get(2)).unwrap_or(true),
    );
    sequence.check("setval", value, SqlState::NUMERIC_VALUE_OUT_OF_RANGE)?;
    restart(env, &table, sequence.number_of(value, is_taken)?, is_taken)?;
    if is_taken {
        env.run
            .settings
            .note_value(table.stable_id().0, value, false);
    }
    Ok(Datum::Int(value))
}

fn current_value(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    let counter = find(env, &a[0], Privileges::USAGE | Privileges::SELECT)?
        .1
        .stable_id()
        .0;
    noted_value(env, Some(counter), "currval of this sequence")
}

fn last_value(env: &mut Env<'_, '_>, _: &[Datum]) -> Result<Datum> {
    let session = env.run.settings.session.as_ref();
    let mut last = session.and_then(|session| session.last_values.lock().last_counter);
    if let Some(counter) = last
        && !env.is_superuser()?
    {
        match sequence_with(env, counter)? {
            Some(oid) => env.require_on_sequence(oid, Privileges::USAGE | Privileges::SELECT)?,
            None => last = None,
        }
    }
    noted_value(env, last, "lastval")
}

/// The OID of the sequence whose counter is in the table with this stable id, unless it was dropped.
fn sequence_with(env: &mut Env<'_, '_>, id: u64) -> Result<Option<u32>> {
    let mut directory = env.directory()?;
    if let Some(table) = directory.table_with(id) {
        directory = Arc::new(directory.about(table.oid));
    }
    for (relation, counter) in directory.counters() {
        if with_table(&env.catalog()?, counter)?.1.stable_id().0 == id {
            return Ok(Some(relation.oid));
        }
    }
    Ok(None)
}

fn noted_value(env: &Env<'_, '_>, counter: Option<u64>, what: &str) -> Result<Datum> {
    let undefined = |remedy: &str| {
        Error::new(
            SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
            format!("{what} is not yet defined in this session; {remedy}"),
        )
    };
    let values = env
        .run
        .settings
        .session
        .as_ref()
        .ok_or_else(|| undefined("use db.sql_session(), or RETURNING"))?
        .last_values
        .lock();
    counter
        .and_then(|counter| values.by_counter.get(&counter))
        .map(|value| Datum::Int(*value))
        .ok_or_else(|| undefined("call nextval first"))
}
