//! The directories whose files monitoring counts.

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_sql_catalog::predefined::MONITOR;
use aurora_sql_system::{DEFAULT_TABLESPACE, GLOBAL_TABLESPACE, Rows};

use super::call::{Set, oid};
use crate::execute::env::Env;

#[rustfmt::skip]
pub(super) const SETS: &[(&str, Set)] = &[
    // An instance sends its redo to the storage nodes, and keeps no files of it.
    ("pg_ls_waldir pg_ls_archive_statusdir pg_ls_summariesdir() name:text size:int8 modification:timestamptz volatile",
        |env, _| require_monitor(env).map(|()| Rows::new())),
    ("pg_ls_tmpdir(tablespace:oid?) name:text size:int8 modification:timestamptz volatile", temporary_files),
];

fn require_monitor(env: &mut Env<'_, '_>) -> Result<()> {
    let user = env.run.settings.identity.current();
    match env.objects()?.has_privileges_of(user, MONITOR) {
        true => Ok(()),
        false => env.require_superuser("listing a directory without pg_monitor"),
    }
}

fn temporary_files(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Rows> {
    require_monitor(env)?;
    match a.first().map_or(DEFAULT_TABLESPACE, oid) {
        DEFAULT_TABLESPACE => {}
        GLOBAL_TABLESPACE => return Ok(Rows::new()),
        other => {
            let message = format!("tablespace with OID {other} does not exist");
            return Err(Error::new(SqlState::UNDEFINED_OBJECT, message));
        }
    }
    let files = (env.run.settings.activities.iter()).flat_map(|all| all.temp_files.list());
    let rows = files.map(|file| {
        vec![
            Datum::text(file.name()),
            Datum::Int(file.bytes().cast_signed()),
            Datum::TimestampTz(file.written_us()),
        ]
    });
    Ok(rows.collect())
}
