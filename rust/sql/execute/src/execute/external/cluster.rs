//! The functions that show and control the cluster. They act at once, and no rollback takes them back.

use aurora_datum::{Context, Datum, Result, SqlState, Type};
use aurora_engine::LogRequest;
use aurora_page::Lsn;
use aurora_runtime::Error::OutsideWindow;
use aurora_runtime::Target;
use aurora_session::{Actor, Database, LocalSource, LogSource, OwnerCall, admin, block};
use aurora_sql_catalog::count_catalog_work;
use aurora_sql_catalog::error::cluster_cause;
use aurora_sql_syntax::error::fail;
use aurora_sql_system::settings::AURORA_VERSION;

use super::call::{Scalar, Set, text};
use crate::execute::env::Env;
use crate::execute::expression::invocation::runner_in;
use crate::execute::host::Timed;

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("aurora_version() text stable", |_, _| Ok(Datum::text(AURORA_VERSION))),
    ("aurora_lsn() int8 stable", |env, _| env.snapshot().map(lsn)),
    ("aurora_stat_catalog_work() int8 volatile", |_, _| Ok(Datum::Int(count_catalog_work(0) as i64))),
    ("aurora_snapshot(text) int8 volatile", |env, a| {
        check_control(env, "aurora_snapshot")?;
        Ok(lsn(act(env, |db, actor| db.snapshot(env.waiter, actor, text(&a[0])))?.lsn))
    }),
    ("aurora_delete_snapshot(text) text volatile", |env, a| {
        check_control(env, "aurora_delete_snapshot")?;
        act(env, |db, actor| db.delete_snapshot(env.waiter, actor, text(&a[0]))).map(|()| a[0].clone())
    }),
    ("aurora_backtrack(T) int8 volatile for text int8 timestamptz", |env, a| {
        check_control(env, "aurora_backtrack")?;
        let to = match &a[0] {
            Datum::Int(lsn) => Target::Lsn(Lsn((*lsn).try_into().or_else(|_| fail(SqlState::INVALID_PARAMETER_VALUE, "an LSN cannot be negative"))?)),
            Datum::TimestampTz(us) => Target::Time(*us),
            other => target_of(text(other), &env.run.context, env.catalog()?.db, env.waiter)?,
        };
        let (txn, settings) = (env.run.transaction()?, &env.run.settings);
        let done = act(env, |db, actor| db.backtrack(env.waiter, actor, to, false))?;
        for line in runner_in(settings).into_iter().flat_map(|runner| runner.upgrade_catalog(txn, env.waiter.host)) {
            settings.notify("WARNING", SqlState("01000"), format!("upgrade: {line}"));
        }
        Ok(lsn(done.to))
    }),
    ("aurora_failover(text?) text volatile", failover),
    ("aurora_read_change_log(bytea) bytea volatile", read_change_log),
];

#[rustfmt::skip]
pub(super) const SETS: &[(&str, Set)] = &[
    ("aurora_snapshots() name:text lsn:int8 commit_time:timestamptz created:timestamptz volatile", |env, _| {
        let snapshots = ask(env, admin::Snapshots {})?.into_iter();
        Ok(snapshots.map(|of| vec![Datum::text(of.name), lsn(of.lsn), Datum::TimestampTz(of.time_us), Datum::TimestampTz(of.created_us)]).collect())
    }),
];

/// The point in time that a text names: a snapshot if there is one with this name, an LSN, or a time that begins with its year.
///
/// Digits that name both a snapshot and an available LSN need the prefix `snapshot:` or `lsn:`.
pub fn target_of(
    text: &str,
    context: &Context,
    db: &Database,
    waiter: Timed<'_>,
) -> Result<Target> {
    let lsn = |digits: &str| digits.parse().ok().map(|lsn| Target::Lsn(Lsn(lsn)));
    let snapshots = waiter.finish(db.call(waiter, admin::Snapshots {}))?;
    if snapshots.iter().any(|snapshot| snapshot.name == text) {
        if let Some(target) = lsn(text) {
            match waiter.finish(db.call(waiter, admin::Find { target })) {
                Ok(_) => {
                    let message = format!(
                        "{text} is both an LSN and the name of a snapshot; write 'lsn:{text}' or 'snapshot:{text}'"
                    );
                    return fail(SqlState::INVALID_PARAMETER_VALUE, message);
                }
                Err(error) if matches!(cluster_cause(&error), Some(OutsideWindow { .. })) => {}
                Err(error) => return Err(error),
            }
        }
        return Ok(Target::Snapshot(text.to_owned()));
    }
    if let Some(name) = text.strip_prefix("snapshot:") {
        return Ok(Target::Snapshot(name.to_owned()));
    }
    if let Some(target) = lsn(text.strip_prefix("lsn:").unwrap_or(text)) {
        return Ok(target);
    }
    let has_year = text
        .split_once('-')
        .is_some_and(|(year, _)| year.len() == 4 && year.parse::<u16>().is_ok());
    Ok(
        match has_year
            .then(|| Datum::parse(context, text, Type::TimestampTz))
            .transpose()?
        {
            Some(Datum::TimestampTz(us)) => Target::Time(us),
            _ => Target::Snapshot(text.to_owned()),
        },
    )
}

/// Only a superuser controls the cluster, and not in a read-only transaction.
fn check_control(env: &Env<'_, '_>, function: &str) -> Result<()> {
    env.require_superuser(&format!("function {function}"))?;
    env.check_read_write(function)
}

pub(super) fn lsn(lsn: Lsn) -> Datum {
    Datum::Int(lsn.0.cast_signed())
}

pub(super) fn ask<C: OwnerCall>(env: &Env<'_, '_>, call: C) -> Result<C::Reply> {
    env.waiter.finish(env.catalog()?.db.call(env.waiter, call))
}

/// Runs an action that the audit log records, in the name of the session.
fn act<T>(
    env: &Env<'_, '_>,
    action: impl FnOnce(&Database, &Actor) -> aurora_session::Result<T>,
) -> Result<T> {
    env.waiter
        .finish(action(env.catalog()?.db, &env.run.settings.actor()))
}

/// Serves a region replica that follows this cluster over the network.
fn read_change_log(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    env.require_superuser("function aurora_read_change_log")?;
    let request = match &a[0] {
        Datum::Bytes(bytes) => LogRequest::decode(bytes).ok(),
        _ => None,
    };
    let Some(request) = request else {
        let message = "the argument is no request for the change log, or one of a newer release";
        return fail(SqlState::INVALID_PARAMETER_VALUE, message);
    };
    let mut source = LocalSource(env.catalog()?.db.clone(), None);
    let reply = block(env.waiter, |interrupt| source.fetch(request, interrupt));
    Ok(Datum::Bytes(env.waiter.finish(reply)?.encode().into()))
}

/// Returns the name of the new writer.
fn failover(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    check_control(env, "aurora_failover")?;
    let session = env.run.settings.session.as_ref();
    if let Some(activity) = session.and_then(|session| session.activity.get()) {
        activity.progress.lock().is_failing_over = true;
    }
    let to = a.first().map(text);
    let done = act(env, |db, actor| db.fail_over(env.waiter, actor, to, false))?;
    Ok(Datum::text(done.to))
}
