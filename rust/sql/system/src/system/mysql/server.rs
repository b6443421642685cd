//! The rows about the server's dialect and settings, and about the instances of its cluster.

use std::collections::BTreeMap;

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_runtime::wall_us;
use aurora_session::{Engine, Via, admin};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_syntax::mysql::reserved_words;

use super::listing::Listing;
use crate::client::ListedInstance;
use crate::settings::SystemVariable;
use crate::system::rows::{Rows, row};

pub(super) fn keywords() -> Rows {
    let others = include_str!("keywords.txt").split_whitespace();
    let mut all = Vec::from_iter(others.map(|word| (word.to_owned(), 0)));
    all.extend(
        reserved_words()
            .iter()
            .map(|word| (word.to_ascii_uppercase(), 1)),
    );
    all.sort();
    Vec::from_iter(
        all.into_iter()
            .map(|(word, is_reserved): (String, i32)| row![word, is_reserved]),
    )
}

/// The parts of MySQL that it has as plugins, and that are built in here.
pub(super) fn plugins() -> Result<Rows> {
    let all = [
        (
            "binlog",
            "STORAGE ENGINE",
            "The change log in the form of a binary log",
        ),
        (
            "caching_sha2_password",
            "AUTHENTICATION",
            "Logins with SHA-256",
        ),
        (
            "InnoDB",
            "STORAGE ENGINE",
            "All tables, with transactions, row locks and foreign keys",
        ),
        ("ngram", "FTPARSER", "Splits text into pairs of characters"),
        (
            "mysql_native_password",
            "AUTHENTICATION",
            "Logins with SHA-1",
        ),
    ];
    let license = SystemVariable::named("license")?.default;
    let rows = all.map(|(name, kind, text)| {
        row![
            name,
            "1.0",
            "ACTIVE",
            kind,
            "1.0",
            (),
            (),
            "aurora-engine",
            text,
            license,
            "FORCE"
        ]
    });
    Ok(rows.to_vec())
}

/// The names and values of the system variables.
pub(super) fn variables(listing: &Listing<'_>, is_global: bool) -> Result<Rows> {
    let (settings, mut rows) = (listing.settings, Rows::new());
    let collation = listing.objects.collation_of(&settings.path.database);
    for variable in SystemVariable::all() {
        if !(is_global && variable.is_of_session) {
            let instance = (listing.db, listing.host);
            let value = settings.mysql_value(variable, is_global, instance, &|| Ok(collation))?;
            rows.push(row![variable.name, value]);
        }
    }
    Ok(rows)
}

pub(super) const INSTANCE_COLUMNS: &str = "SERVER_ID SESSION_ID REPLICA_LAG_IN_MILLISECONDS IS_CURRENT LAST_UPDATE_TIMESTAMP DURABLE_LSN CURRENT_READ_LSN";

/// The rows of Aurora's `replica_host_status`. Drivers know a writer by its session id.
pub(super) fn instances(listing: &Listing<'_>) -> Result<Rows> {
    let status = listing
        .db
        .call(Via(listing.host), admin::Status {})
        .or_sql()?;
    let (now, mut rows) = (Datum::TimestampTz(wall_us()), Rows::new());
    for listed in ListedInstance::all(&status) {
        let (of, is_current) = (listed.status, Datum::Int(listed.is_current.into()));
        let (lag, read) = (Datum::Float8(of.lag_ms), of.readable.0);
        rows.push(row![
            of.name,
            listed.session_id,
            lag,
            is_current,
            now,
            read + of.lag_lsns,
            read
        ]);
    }
    Ok(rows)
}

fn require_any(listing: &Listing<'_>, privileges: &[&str]) -> Result<()> {
    let allows =
        |name: &&str| (listing.objects).allows_at(listing.role(), &Default::default(), name);
    if privileges.iter().any(allows) {
        return Ok(());
    }
    let message = format!(
        "Access denied; you need {} for this operation",
        privileges.join(" or ")
    );
    Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message).mysql(1227))
}

/// The readers of this instance's binary log that have registered. Of two with one id, the later connection counts.
pub(super) fn replicas(listing: &Listing<'_>) -> Result<Rows> {
    require_any(listing, &["REPLICATION SLAVE"])?;
    let (settings, instance) = (listing.settings, (listing.db, listing.host));
    let collation = || Ok(listing.objects.collation_of(&settings.path.database));
    let source = settings.mysql_value(
        SystemVariable::named("server_id")?,
        true,
        instance,
        &collation,
    )?;
    let (mut connections, source) = (settings.connections(), source.parse::<u32>().ok());
    connections.sort_by_key(|activity| activity.connected_us);
    let rows = connections.iter().filter_map(|activity| {
        let of = activity.progress.lock().replica.clone()?;
        Some((
            of.server_id,
            row![of.server_id, of.host, u32::from(of.port), source, of.uuid],
        ))
    });
    Ok(BTreeMap::from_iter(rows).into_values().collect())
}

/// As in Aurora, a replica on the same storage has no row. Only a cluster that follows another would have one.
pub(super) fn replica_status(listing: &Listing<'_>) -> Result<Rows> {
    require_any(listing, &["SUPER", "REPLICATION CLIENT"])?;
    if listing
        .db
        .step(Via(listing.host), Engine::is_read_only_cluster)
        .or_sql()?
    {
        let message = "SHOW REPLICA STATUS is not supported in a cluster that follows another; use status() or `aurora-engine status`";
        return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message));
    }
    Ok(Rows::new())
}
