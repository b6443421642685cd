//! Converts between the errors of a cluster and those of the backup crate, without loss.

use aurora_backup::{Error as BackupError, HistorySummary};
use aurora_control::backup::BadTarget;
use aurora_control::clock::DoubtfulTimes;
use aurora_page::Lsn;

use crate::error::Error;
use crate::util::clock::utc;

impl From<BackupError> for Error {
    fn from(error: BackupError) -> Error {
        match error {
            BackupError::Interrupted => Error::Interrupted,
            BackupError::Closed => Error::Closed,
            BackupError::InvalidOption {
                option,
                expected,
                got,
            } => Error::InvalidOption {
                option,
                expected,
                got,
            },
            BackupError::Target(BadTarget::UnknownSnapshot { name }) => {
                Error::UnknownSnapshot { name }
            }
            BackupError::Target(BadTarget::LsnOutsideWindow { lsn, window }) => {
                Error::lsn_outside(lsn, *window.start(), *window.end())
            }
            BackupError::Target(BadTarget::TimeOutsideWindow { time_us, window_us }) => {
                Error::OutsideWindow {
                    what: "time",
                    expected: format!("{} to {}", utc(*window_us.start()), utc(*window_us.end())),
                    got: utc(time_us),
                }
            }
            BackupError::Target(BadTarget::DoubtfulTime {
                time_us,
                period,
                last,
            }) => Error::doubtful_time(time_us, &period, last),
            BackupError::Backup { url, detail } => Error::Backup { url, detail },
            BackupError::SeveralHistories { url, histories } => {
                let listed: Vec<String> = histories.iter().map(describe).collect();
                let detail = format!(
                    "the restore could mean {} histories; pass one as cluster= or --cluster: {}",
                    listed.len(),
                    listed.join(", ")
                );
                Error::Backup { url, detail }
            }
            BackupError::Incomplete { url, detail } => Error::Incomplete { url, detail },
            BackupError::Corrupt { detail } => Error::Corrupt { detail },
            BackupError::NewerFormat {
                path,
                expected,
                got,
            } => Error::NewerFormat {
                path,
                expected,
                got,
            },
            BackupError::DiskFull { path, shortage } => Error::DiskFull { path, shortage },
            BackupError::Io { path, source } => Error::io(&path, source),
            BackupError::Store(error) => error.into(),
            BackupError::Cluster(error) => match error.downcast::<Error>() {
                Ok(error) => *error,
                Err(other) => Error::corrupt(other),
            },
        }
    }
}

impl Error {
    /// Builds the error for a time in a period of unreliable commit timestamps. `last` is that period's last commit.
    pub fn doubtful_time(time_us: i64, period: &DoubtfulTimes, last: Lsn) -> Error {
        let (after, until) = (period.after, utc(period.until_us));
        Error::OutsideWindow {
            what: "time",
            expected: format!(
                "an LSN from {after} to {last}, a commit or a snapshot (the clock was ahead, so times after LSN {after} and before {until} are unreliable)"
            ),
            got: utc(time_us),
        }
    }
}

fn describe(history: &HistorySummary) -> String {
    let restored = |time_us| format!("restored at {}", utc(time_us));
    let origin = history.restored_us.map_or("the original".into(), restored);
    let (cluster, latest) = (&history.cluster, utc(history.latest_us));
    format!("{cluster} ({origin}, last commit at {latest})")
}

impl From<Error> for BackupError {
    fn from(error: Error) -> BackupError {
        match error {
            // A restore retries after `BackupError::Backup`, and would not recognize it inside `BackupError::Cluster`.
            Error::Backup { url, detail } => BackupError::Backup { url, detail },
            other => BackupError::Cluster(Box::new(other)),
        }
    }
}
