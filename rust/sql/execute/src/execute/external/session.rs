//! The functions that act on the session or on other connections.

use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_datum::{Body, Datum, Result, SqlState, Type, resolve_operator};
use aurora_engine::LockMode::{self, Exclusive, Share};
use aurora_engine::LockWaitPolicy::{self, NoWait, Wait};
use aurora_session::{Awaited, Engine, Waiter, Waiting};
use aurora_sql_catalog::predefined::READ_ALL_SETTINGS;
use aurora_sql_syntax::error::fail;
use aurora_sql_system::client::{
    Activity, Assignment, ChannelRequest, Export, Notification, SessionState, Signal, lock_name,
};
use aurora_sql_system::setting_rows;
use aurora_sql_system::settings::{IDENTITY, Settings};

use super::call::{Scalar, Set, flag, integer, text};
use super::monitoring::is_replica;
use crate::execute::env::Env;

// There is no type `void`, so the functions that have it in PostgreSQL give an empty text.
#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("set_config(text, text, bool) text volatile nulls", set_config),
    ("pg_is_in_recovery() bool volatile", is_in_recovery),
    ("pg_backend_pid() int4 stable", connection_id),
    ("pg_cancel_backend(int4) bool volatile", |env, a| signal(env, &a[0], Signal::Cancel)),
    ("aurora_cancel_statement(int4, timestamptz) bool volatile", cancel_statement),
    ("pg_terminate_backend(int4) bool volatile", |env, a| signal(env, &a[0], Signal::Terminate)),
    ("pg_terminate_backend(int4, int8) bool volatile", terminate_and_wait),
    ("pg_notify(text, text) text volatile nulls", notify),
    // The queue drops what is old, so it never fills up.
    ("pg_notification_queue_usage() float8 volatile", |_, _| Ok(Datum::Float8(0.0))),
    ("pg_export_snapshot() text volatile", export_snapshot),
    ("pg_sleep(float8) text volatile", sleep),
    ("pg_sleep_for(interval) text volatile", sleep_for),
    ("pg_sleep_until(timestamptz) text volatile", sleep_until),
    ("pg_advisory_lock(int8) text volatile", |env, a| lock(env, a, (Exclusive, Wait))),
    ("pg_advisory_lock(int4, int4) text volatile", |env, a| lock(env, a, (Exclusive, Wait))),
    ("pg_advisory_lock_shared(int8) text volatile", |env, a| lock(env, a, (Share, Wait))),
    ("pg_advisory_lock_shared(int4, int4) text volatile", |env, a| lock(env, a, (Share, Wait))),
    ("pg_try_advisory_lock(int8) bool volatile", |env, a| lock(env, a, (Exclusive, NoWait))),
    ("pg_try_advisory_lock(int4, int4) bool volatile", |env, a| lock(env, a, (Exclusive, NoWait))),
    ("pg_try_advisory_lock_shared(int8) bool volatile", |env, a| lock(env, a, (Share, NoWait))),
    ("pg_try_advisory_lock_shared(int4, int4) bool volatile", |env, a| lock(env, a, (Share, NoWait))),
    ("pg_advisory_xact_lock(int8) text volatile", |env, a| lock_in_transaction(env, a, (Exclusive, Wait))),
    ("pg_advisory_xact_lock(int4, int4) text volatile", |env, a| lock_in_transaction(env, a, (Exclusive, Wait))),
    ("pg_advisory_xact_lock_shared(int8) text volatile", |env, a| lock_in_transaction(env, a, (Share, Wait))),
    ("pg_advisory_xact_lock_shared(int4, int4) text volatile", |env, a| lock_in_transaction(env, a, (Share, Wait))),
    ("pg_try_advisory_xact_lock(int8) bool volatile", |env, a| lock_in_transaction(env, a, (Exclusive, NoWait))),
    ("pg_try_advisory_xact_lock(int4, int4) bool volatile", |env, a| lock_in_transaction(env, a, (Exclusive, NoWait))),
    ("pg_try_advisory_xact_lock_shared(int8) bool volatile", |env, a| lock_in_transaction(env, a, (Share, NoWait))),
    ("pg_try_advisory_xact_lock_shared(int4, int4) bool volatile", |env, a| lock_in_transaction(env, a, (Share, NoWait))),
    ("pg_advisory_unlock(int8) bool volatile", |env, a| unlock(env, a, Exclusive)),
    ("pg_advisory_unlock(int4, int4) bool volatile", |env, a| unlock(env, a, Exclusive)),
    ("pg_advisory_unlock_shared(int8) bool volatile", |env, a| unlock(env, a, Share)),
    ("pg_advisory_unlock_shared(int4, int4) bool volatile", |env, a| unlock(env, a, Share)),
    ("pg_advisory_unlock_all() text volatile", |env, _| {
        session(env, "pg_advisory_unlock_all")?.advisory_locks.lock().unlock_all();
        Ok(Datum::text(""))
    }),
];

#[rustfmt::skip]
pub(super) const SETS: &[(&str, Set)] = &[
    ("pg_listening_channels() text stable", |env, _| {
        let channels = env.run.settings.session.iter().flat_map(|of| of.channels.lock().clone());
        Ok(channels.map(|name| vec![Datum::text(name)]).collect())
    }),
    ("pg_show_all_settings() name:text setting:text unit:text category:text short_desc:text extra_desc:text context:text \
      vartype:text source:text min_val:text max_val:text enumvals:text[] boot_val:text reset_val:text sourcefile:text \
      sourceline:int4 pending_restart:bool stable", |env, _| Ok(setting_rows(&*env.directory()?))),
];

#[expect(clippy::unnecessary_wraps, reason = "it is the body of a function")]
pub(super) fn connection_id(env: &mut Env<'_, '_>, _: &[Datum]) -> Result<Datum> {
    let session = env.run.settings.session.as_ref();
    let activity = session.and_then(|session| session.activity.get());
    Ok(Datum::Int(
        activity.map_or(std::process::id().into(), |activity| activity.id.into()),
    ))
}

pub(super) fn session<'p>(env: &Env<'_, 'p>, what: &str) -> Result<&'p Arc<SessionState>> {
    match &env.run.settings.session {
        Some(session) => Ok(session),
        None => fail(
            SqlState::FEATURE_NOT_SUPPORTED,
            format!("{what} needs a session; run the statement on db.sql_session()"),
        ),
    }
}

fn warn(env: &Env<'_, '_>, message: impl Into<String>) {
    let settings = &env.run.settings;
    settings.notify("WARNING", SqlState("01000"), message);
}

fn notify(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    let notification = Notification {
        channel: text(&a[0]).to_owned(),
        payload: text(&a[1]).to_owned(),
        sender: integer(&connection_id(env, &[])?) as i32,
    };
    let mut outbox = session(env, "pg_notify in this statement")?.outbox.lock();
    outbox
        .push(ChannelRequest::Notify(notification))
        .map(|()| Datum::text(""))
}

fn export_snapshot(env: &mut Env<'_, '_>, _: &[Datum]) -> Result<Datum> {
    let settings = &env.run.settings;
    if !settings.read_at.is_empty() {
        return fail(
            SqlState::FEATURE_NOT_SUPPORTED,
            "a snapshot of the past cannot be exported; set aurora_read_at in each session",
        );
    }
    let export = Export::of(env.run.transaction()?, env.waiter, &settings.path.database)?;
    let name = Datum::text(export.name.as_str());
    session(env, "pg_export_snapshot")?
        .exports
        .lock()
        .push(export);
    Ok(name)
}

fn is_in_recovery(env: &mut Env<'_, '_>, _: &[Datum]) -> Result<Datum> {
    let db = env.catalog()?.db;
    let follows = || db.step(env.waiter, Engine::is_read_only_cluster);
    Ok(Datum::Bool(
        is_replica(env)? || env.waiter.finish(follows())?,
    ))
}

impl Env<'_, '_> {
    /// What `current_setting` gives.
    pub(in crate::execute) fn setting(&mut self, name: &str) -> Result<String> {
        let settings = &self.run.settings;
        settings.check_shown(name, || {
            let user = settings.identity.current();
            Ok(self.objects()?.has_privileges_of(user, READ_ALL_SETTINGS))
        })?;
        settings.show_latest(name)
    }
}

fn set_config(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    if a[0].is_null() {
        return fail(
            SqlState::NULL_VALUE_NOT_ALLOWED,
            "set_config needs the name of a parameter",
        );
    }
    let (name, value) = (
        text(&a[0]).to_ascii_lowercase(),
        (!a[1].is_null()).then(|| text(&a[1])),
    );
    let settings = &env.run.settings;
    let initial = || settings.initial.as_ref()?.show(&name).ok();
    let shown = match value.map(str::to_owned).or_else(initial) {
        // The session checks these when it takes the role.
        role if IDENTITY.contains(&&*name) => role.unwrap_or_default(),
        value => {
            let mut changed = Settings::clone(settings);
            changed.set(&name, value.as_deref())?;
            changed.show(&name)?
        }
    };
    let is_local = flag(a.get(2)) == Some(true);
    let mut assignments = session(env, "set_config")?.assignments.lock();
    assignments.retain(|earlier| (&earlier.name, earlier.is_local) != (&name, is_local));
    assignments.push(Assignment {
        name,
        value: value.map(str::to_owned),
        shown: shown.clone(),
        is_local,
        is_permitted: false,
    });
    drop(assignments);
    env.follow_assignments().map(|()| Datum::text(shown))
}

/// The connection with this id, after a check that the current role may signal it.
fn connection_to_signal(env: &Env<'_, '_>, id: &Datum) -> Result<Option<Arc<Activity>>> {
    let (settings, id) = (&env.run.settings, integer(id));
    let all = settings.connections();
    let Some(target) = all.iter().find(|activity| i64::from(activity.id) == id) else {
        warn(
            env,
            format!("no connection to this instance has the process id {id}"),
        );
        return Ok(None);
    };
    let owner = target.progress.lock().user_oid;
    if owner != settings.identity.current().oid {
        env.authority()?.require_signal(owner)?;
    }
    Ok(Some(target.clone()))
}

fn signal(env: &Env<'_, '_>, id: &Datum, signal: Signal) -> Result<Datum> {
    let target = connection_to_signal(env, id)?;
    Ok(Datum::Bool(
        target.inspect(|target| target.send(signal)).is_some(),
    ))
}

/// Cancels a connection's statement only if it is the one with this `query_start`.
fn cancel_statement(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    let Datum::TimestampTz(query_us) = a[1] else {
        return Ok(Datum::Null);
    };
    let target = connection_to_signal(env, &a[0])?;
    Ok(Datum::Bool(
        target.is_some_and(|target| target.cancel_statement(query_us)),
    ))
}

/// Ends a connection, and waits some milliseconds for it to be gone.
fn terminate_and_wait(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    let Ok(limit) = u64::try_from(integer(&a[1])).map(Duration::from_millis) else {
        return fail(
            SqlState::NUMERIC_VALUE_OUT_OF_RANGE,
            "\"timeout\" must not be negative",
        );
    };
    let (sent, start) = (signal(env, &a[0], Signal::Terminate)?, Instant::now());
    let (settings, id) = (env.run.settings.clone(), integer(&a[0]));
    while !limit.is_zero()
        && settings
            .connections()
            .iter()
            .any(|of| i64::from(of.id) == id)
    {
        if start.elapsed() > limit {
            warn(env, format!("connection {id} did not end within {limit:?}"));
            return Ok(Datum::Bool(false));
        }
        sleep(env, &[Datum::Float8(0.01)])?;
    }
    Ok(sent)
}

fn sleep_for(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    let sum = resolve_operator("+", &[Type::TimestampTz, Type::Interval])?;
    let Body::Scalar(add) = sum.function.body else {
        return Ok(Datum::Null);
    };
    let now = Datum::TimestampTz(aurora_runtime::wall_us());
    let end = add(&env.run.context, &[now, a[0].clone()])?;
    sleep_until(env, &[end])
}

fn sleep_until(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    let Datum::TimestampTz(end_us) = a[0] else {
        return Ok(Datum::Null);
    };
    let left_us = end_us.saturating_sub(aurora_runtime::wall_us());
    sleep(env, &[Datum::Float8(left_us as f64 / 1e6)])
}

pub(super) fn sleep(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    const STEP: Duration = Duration::from_millis(20);
    const REPORT_INTERVAL: Duration = Duration::from_secs(2);
    let seconds = if let Datum::Float8(seconds) = a[0] {
        seconds.max(0.0)
    } else {
        0.0
    };
    let (start, length) = (
        Instant::now(),
        Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX),
    );
    let _waiting = Waiting::on(Awaited::Sleep);
    let slept = env.waiter.block(|interrupt| {
        while let Some(left) = length.checked_sub(start.elapsed()) {
            if interrupt() {
                return Err(aurora_runtime::Error::Interrupted);
            }
            // Those that wait for this statement's memory must not take the sleep for a deadlock.
            let pause = match aurora_memory::note_progress() {
                true => left.min(REPORT_INTERVAL),
                false => left,
            };
            std::thread::park_timeout(pause.min(aurora_runtime::time_to_next_poll(STEP)));
        }
        Ok(Datum::text(""))
    });
    env.waiter.finish(slept)
}

fn name_of(env: &Env<'_, '_>, key: &[Datum]) -> String {
    lock_name(
        &env.run.settings.path.database,
        &key.iter().map(integer).collect::<Vec<_>>(),
    )
}

fn lock_result(env: &Env<'_, '_>, taken: Result<bool>, waiting: LockWaitPolicy) -> Result<Datum> {
    let is_taken = taken.map_err(|error| env.waiter.explain(error))?;
    Ok(if waiting == Wait {
        Datum::text("")
    } else {
        Datum::Bool(is_taken)
    })
}

/// Returns the session's lock group, after adding the present transaction to it. Later ones join when they begin.
pub(super) fn lock_group(env: &Env<'_, '_>) -> Result<aurora_engine::TxnId> {
    let known = &session(env, "this advisory lock")?.lock_group;
    env.step(|_, txn| {
        let group = *known.get_or_init(|| txn.id());
        txn.join_lock_group(group);
        Ok(group)
    })
}

fn lock(env: &Env<'_, '_>, key: &[Datum], how: (LockMode, LockWaitPolicy)) -> Result<Datum> {
    let mut locks = session(env, "this advisory lock")?.advisory_locks.lock();
    lock_result(
        env,
        locks.lock(
            (env.catalog()?.db, Some(lock_group(env)?)),
            env.waiter,
            name_of(env, key),
            how,
        ),
        how.1,
    )
}

fn lock_in_transaction(
    env: &Env<'_, '_>,
    key: &[Datum],
    how: (LockMode, LockWaitPolicy),
) -> Result<Datum> {
    let session = env.run.settings.session.clone().unwrap_or_default();
    let (txn, name) = (env.run.transaction()?, name_of(env, key));
    let mut locks = session.advisory_locks.lock();
    let taken = match txn.options.read_only && env.run.settings.session.is_some() {
        true => locks.lock_beside(
            (txn.database(), Some(lock_group(env)?)),
            env.waiter,
            &name,
            how,
        ),
        false => locks.lock_in(txn, env.waiter, name, how),
    };
    lock_result(env, taken, how.1)
}

fn unlock(env: &Env<'_, '_>, key: &[Datum], mode: LockMode) -> Result<Datum> {
    let was_held = session(env, "this advisory lock")?
        .advisory_locks
        .lock()
        .unlock(&name_of(env, key), mode);
    if !was_held {
        warn(env, "the session does not hold this advisory lock");
    }
    Ok(Datum::Bool(was_held))
}
