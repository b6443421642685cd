//! MySQL's functions that act on the session.

use std::time::Duration;

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_engine::{LockMode, LockWaitPolicy};
use aurora_sql_plan::{Action, Plan};
use aurora_sql_syntax::mysql::AccountName;
use aurora_sql_system::client::{Activity, MySqlState, Signal};
use aurora_sql_system::settings::{AURORA_VERSION, MYSQL_VERSION};

use super::call::{Scalar, integer, optional, text};
use super::session::{connection_id, session, sleep};
use crate::execute::env::{Env, Rehearsal};
use crate::execute::expression::invocation::routine_depth;
use crate::execute::host::{Timed, statement_timeout};

/// What the names of the locks of `GET_LOCK` begin with in the engine.
const LOCK_PREFIX: &str = "aurora.internal.user_lock.";
/// Each of those locks has a gate. See [`behind_gate`].
const GATE_PREFIX: &str = "aurora.internal.gate.";
const LOCK_NAME_CHARS_MAX: usize = 64;

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("mysql_version() text stable", |_, _| Ok(Datum::text(MYSQL_VERSION))),
    ("mysql_aurora_version() text stable", |_, _| Ok(Datum::text(AURORA_VERSION))),
    ("mysql_database() text stable", database),
    ("mysql_schema() text stable", database),
    ("mysql_user() text stable", user),
    ("mysql_session_user() text stable", user),
    ("mysql_system_user() text stable", user),
    ("mysql_current_user() text stable", |env, _| Ok(Datum::text(AccountName::of_role(env.run.settings.identity.current_user()).unquoted()))),
    ("mysql_current_role() text stable", current_role),
    ("mysql_connection_id() int8 stable", connection_id),
    ("mysql_row_count() int8 volatile", |env, _| remembered(env, "ROW_COUNT()", |state| state.row_count)),
    ("mysql_found_rows() int8 volatile", |env, _| remembered(env, "FOUND_ROWS()", |state| state.found_rows.cast_signed())),
    ("mysql_last_insert_id() int8 volatile", |env, _| remembered(env, "LAST_INSERT_ID()", |state| state.last_insert_id.cast_signed())),
    ("mysql_last_insert_id(int8) int8 volatile nulls", |env, a| {
        let id = integer(&a[0]).cast_unsigned();
        let mut state = session(env, "LAST_INSERT_ID()")?.mysql.lock();
        (state.last_insert_id, state.current.given_id) = (id, Some(id));
        Ok(a[0].clone())
    }),
    ("within_group_concat_max_len(text, bool) text stable", cut_concatenation),
    ("mysql_sleep(float8) int8 volatile", |env, a| match is_left_out(env) {
        true => Ok(Datum::Int(0)),
        false => sleep(env, a).map(|_| Datum::Int(0)).or_else(|error| cut_short(env, error)),
    }),
    ("mysql_get_lock(text, float8) int8 volatile nulls", |env, a| {
        let seconds = if let Datum::Float8(seconds) = a[1] { seconds } else { 0.0 };
        let name = lock_name(&a[0])?;
        if is_left_out(env) {
            return Ok(Datum::Int(1));
        }
        let is_taken = take_lock(env, name.clone(), seconds)?
            || behind_gate(env, &name, || take_lock(env, name.clone(), 0.0))?;
        if is_taken {
            session(env, "GET_LOCK()")?.mysql.lock().note_lock(name);
        }
        Ok(Datum::Int(is_taken.into()))
    }),
    ("mysql_release_lock(text) int8 volatile nulls", |env, a| {
        let name = lock_name(&a[0])?;
        if is_left_out(env) {
            return Ok(Datum::Int(1));
        }
        session(env, "RELEASE_LOCK()")?.mysql.lock().forget_lock(&name);
        let was_held = session(env, "RELEASE_LOCK()")?.advisory_locks.lock().unlock(&name, LockMode::Exclusive);
        Ok(if !was_held && is_free(env, &name)? { Datum::Null } else { Datum::Int(was_held.into()) })
    }),
    ("mysql_release_all_locks() int8 volatile", |env, _| {
        if is_left_out(env) {
            return Ok(Datum::Int(0));
        }
        session(env, "RELEASE_ALL_LOCKS()")?.mysql.lock().user_locks.clear();
        let mut locks = session(env, "RELEASE_ALL_LOCKS()")?.advisory_locks.lock();
        Ok(Datum::Int(locks.unlock_where(|name| name.starts_with(LOCK_PREFIX)).cast_signed()))
    }),
    ("mysql_is_free_lock(text) int8 volatile nulls", |env, a| Ok(Datum::Int(is_free(env, &lock_name(&a[0])?)?.into()))),
];

#[expect(clippy::unnecessary_wraps, reason = "it is the body of a function")]
fn database(env: &mut Env<'_, '_>, _: &[Datum]) -> Result<Datum> {
    let name = &env.run.settings.path.database;
    Ok(optional((!name.is_empty()).then(|| name.clone())))
}

/// Whether a call must not take effect yet: see [`Rehearsal`].
fn is_left_out(env: &mut Env<'_, '_>) -> bool {
    let is_on = env.caches.rehearsal != Rehearsal::Off;
    if is_on {
        env.caches.rehearsal = Rehearsal::Incomplete;
    }
    is_on
}

/// `SLEEP` gives 1 if `KILL QUERY` or the time limit has ended it, and its query only computes one row of values.
/// Any other query of MySQL notices the interrupt when it reads on.
fn cut_short(env: &Env<'_, '_>, error: Error) -> Result<Datum> {
    fn is_one_row(plan: &Plan) -> bool {
        match plan {
            Plan::Compute { input, .. } => is_one_row(input),
            Plan::Values { rows, .. } => rows.len() == 1,
            _ => false,
        }
    }
    let signal = env.run.settings.activity().and_then(Activity::signal);
    let is_stopped = error.state() == SqlState::QUERY_CANCELED
        && (signal == Some(Signal::Cancel)
            || error.mysql_number() == statement_timeout().mysql_number());
    let is_bare = routine_depth() == 0
        && matches!(&env.run.statement.action, Action::Query(query) if is_one_row(&query.plan));
    match is_stopped && is_bare {
        true => Ok(Datum::Int(1)),
        false => Err(error),
    }
}

fn current_role(env: &mut Env<'_, '_>, _: &[Datum]) -> Result<Datum> {
    let objects = env.objects()?;
    let active = objects.active_roles(env.run.settings.identity.current().into());
    let names = active.filter_map(|oid| objects.get(oid));
    let mut names =
        Vec::from_iter(names.map(|of| AccountName::of_role(&of.name.name).in_backticks()));
    names.sort();
    Ok(match names.is_empty() {
        true => Datum::text("NONE"),
        false => Datum::text(names.join(",")),
    })
}

fn user(env: &mut Env<'_, '_>, _: &[Datum]) -> Result<Datum> {
    let settings = &env.run.settings;
    let activity = settings.session.as_ref().and_then(|of| of.activity.get());
    let host = activity.map_or_else(|| "localhost".to_owned(), |activity| activity.host());
    Ok(Datum::text(format!(
        "{}@{host}",
        AccountName::of_role(settings.identity.session_user()).user
    )))
}

/// Cuts the result of `GROUP_CONCAT`. The flag says whether each character stands for one byte.
fn cut_concatenation(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    let (whole, most) = (text(&a[0]), env.run.settings.mysql.concatenation_bytes_max);
    let kept = match a[1] {
        Datum::Bool(true) => (whole.char_indices().nth(most)).map_or(whole, |(at, _)| &whole[..at]),
        _ => aurora_datum::truncated(whole, most),
    };
    if kept.len() == whole.len() || !env.run.settings.is_mysql() {
        return Ok(a[0].clone());
    }
    let message =
        format!("A row was cut by GROUP_CONCAT() at {most} bytes; raise group_concat_max_len");
    let fault = Error::new(SqlState::STRING_DATA_RIGHT_TRUNCATION, message).mysql(1260);
    env.run.context.warn(fault).map(|()| Datum::text(kept))
}

fn remembered(env: &Env<'_, '_>, what: &str, read: fn(&MySqlState) -> i64) -> Result<Datum> {
    Ok(Datum::Int(read(&session(env, what)?.mysql.lock())))
}

fn lock_name(given: &Datum) -> Result<String> {
    let name = text(given);
    if !(1..=LOCK_NAME_CHARS_MAX).contains(&name.chars().count()) {
        let message =
            format!("invalid name of a lock; it needs 1 to {LOCK_NAME_CHARS_MAX} characters");
        let number = if name.is_empty() { 3057 } else { 4163 };
        return Err(Error::new(SqlState::INVALID_NAME, message).mysql(number));
    }
    Ok(format!("{LOCK_PREFIX}{}", name.to_lowercase()))
}

/// Returns false if the lock is not free within the time. A negative time has no end.
fn take_lock(env: &Env<'_, '_>, name: String, seconds: f64) -> Result<bool> {
    let limit = Duration::try_from_secs_f64(seconds).ok();
    let waiting = match limit {
        Some(Duration::ZERO) => LockWaitPolicy::NoWait,
        _ => LockWaitPolicy::Wait,
    };
    let waiter = Timed {
        lock_timeout: limit.filter(|limit| limit.as_secs() < u32::MAX.into()),
        ..env.waiter
    };
    let mut locks = session(env, "GET_LOCK()")?.advisory_locks.lock();
    match locks.lock(
        (env.catalog()?.db, Some(super::session::lock_group(env)?)),
        waiter,
        name,
        (LockMode::Exclusive, waiting),
    ) {
        Err(error) if error.state() == SqlState::LOCK_NOT_AVAILABLE => Ok(false),
        // Unlike a deadlock of rows, it leaves the transaction open.
        Err(error) if error.state() == SqlState::DEADLOCK_DETECTED => Err(error.mysql(3058)),
        taken => taken.map_err(|error| waiter.explain(error)),
    }
}

/// Runs an attempt to take a lock while no [`is_free`] holds that lock. The attempt must not wait.
fn behind_gate(
    env: &Env<'_, '_>,
    name: &str,
    attempt: impl FnOnce() -> Result<bool>,
) -> Result<bool> {
    let gate = format!("{GATE_PREFIX}{name}");
    take_lock(env, gate.clone(), -1.0)?;
    let outcome = attempt();
    let locks = &session(env, "GET_LOCK()")?.advisory_locks;
    locks.lock().unlock(&gate, LockMode::Exclusive);
    outcome
}

/// Only an attempt to take a lock reaches the other instances. The gate hides it from other sessions.
fn is_free(env: &Env<'_, '_>, name: &str) -> Result<bool> {
    let locks = &session(env, "IS_FREE_LOCK()")?.advisory_locks;
    if locks.lock().holds(name) {
        return Ok(false);
    }
    behind_gate(env, name, || {
        Ok(take_lock(env, name.to_owned(), 0.0)? && locks.lock().unlock(name, LockMode::Exclusive))
    })
}
