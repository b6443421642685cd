//! The versions of a source whose logs are known.
//!
//! A new version can change what its events mean without changing their form. MySQL 9.6 did, when it began to log the
//! rows that foreign keys change.

use aurora_datum::{Error, Result, SqlState};

const MYSQL_MAX: (u32, u32) = (9, 6);
const MARIADB_MAX: (u32, u32) = (11, 8);

/// Refuses a newer server. Its version looks like `8.4.3-log`, and may be padded with zeros.
pub(super) fn check(version: &[u8]) -> Result<()> {
    let version = String::from_utf8_lossy(version);
    let version = version.trim_end_matches('\0');
    let (own, greatest) = match version.contains("MariaDB") {
        // MariaDB 10 greets with this prefix, because old clients expect one digit.
        true => (version.trim_start_matches("5.5.5-"), MARIADB_MAX),
        false => (version, MYSQL_MAX),
    };
    let mut numbers = own.split('.').map(|digits| digits.parse::<u32>().ok());
    let (major, minor) = (numbers.next().flatten(), numbers.next().flatten());
    if major.zip(minor).is_some_and(|found| found <= greatest) {
        return Ok(());
    }
    let message = format!(
        "the source has the unknown version {own:.60}; this release follows MySQL up to {}.{} and MariaDB up to {}.{}, so upgrade it, or restore a dump instead",
        MYSQL_MAX.0, MYSQL_MAX.1, MARIADB_MAX.0, MARIADB_MAX.1
    );
    Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message))
}
