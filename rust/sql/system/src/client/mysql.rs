//! What a session of MySQL remembers from one statement to the next.

use std::sync::Arc;

use aurora_datum::{Datum, Error, Result, SqlState, Type};
use aurora_sql_catalog::error::Signaled;
use aurora_sql_catalog::mysql::Collation;
use rustc_hash::FxHashMap;

/// The most warnings that are kept of a statement. It is `max_error_count`.
const WARNINGS_MAX: usize = 1024;
/// The memory for the user variables of a session, and what each takes besides its name and its value.
const BYTES_MAX: usize = 64 << 20;
const VARIABLE_BYTES: usize = 4 << 10;

/// By their names in lower case. A checkpoint shares them until one changes.
type UserVariables = Arc<FxHashMap<String, (Datum, Type, Collation)>>;

/// A row of `SHOW WARNINGS`.
#[derive(Clone, Debug)]
pub struct Warning {
    /// `Note`, `Warning` or `Error`.
    pub level: &'static str,
    pub number: u16,
    pub message: String,
    pub signaled: Option<Signaled>,
}

/// The counts in the text that ends a data change. Drivers read the changed rows from it.
#[derive(Clone, Copy, Debug)]
pub enum Tally {
    /// Of `UPDATE`.
    Updated { matched: u64, changed: u64 },
    /// Of `INSERT` and `REPLACE` with several rows, and of `ALTER TABLE`.
    Inserted { records: u64, duplicates: u64 },
    /// Of `LOAD DATA`.
    Loaded {
        records: u64,
        deleted: u64,
        skipped: u64,
    },
}

impl std::fmt::Display for Tally {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Tally::Updated { matched, changed } => {
                write!(f, "Rows matched: {matched}  Changed: {changed}")
            }
            Tally::Inserted {
                records,
                duplicates,
            } => write!(f, "Records: {records}  Duplicates: {duplicates}"),
            Tally::Loaded {
                records,
                deleted,
                skipped,
            } => write!(
                f,
                "Records: {records}  Deleted: {deleted}  Skipped: {skipped}"
            ),
        }
    }
}

/// What a statement reports besides its rows.
#[derive(Debug, Default)]
pub struct Diagnostics {
    pub warnings: Vec<Warning>,
    /// It includes those that were not kept.
    pub warning_count: u64,
    /// The first auto-increment value that it has generated.
    pub generated_id: Option<u64>,
    /// The last one that it was given.
    pub given_id: Option<u64>,
    /// The rows that a query with `SQL_CALC_FOUND_ROWS` would have without its limit.
    pub found_rows: Option<u64>,
    pub tally: Option<Tally>,
}

impl Diagnostics {
    pub fn error_count(&self) -> u64 {
        self.warnings
            .iter()
            .filter(|row| row.level == "Error")
            .count() as u64
    }

    pub fn add(&mut self, level: &'static str, number: u16, message: String) {
        self.push(Warning {
            level,
            number,
            message,
            signaled: None,
        });
    }

    pub fn push(&mut self, warning: Warning) {
        // MySQL warns of a null or a missing value once for each column, and not for each row.
        if warning.level == "Warning"
            && matches!(warning.number, 1048 | 1364)
            && self.warnings.iter().any(|of| of.message == warning.message)
        {
            return;
        }
        self.warning_count += 1;
        if self.warnings.len() < WARNINGS_MAX {
            self.warnings.push(warning);
        }
    }
}

/// No rollback takes any of it back.
#[derive(Debug, Default)]
pub struct MySqlState {
    /// Those of the running statement.
    pub current: Diagnostics,
    /// Those of the statement before it.
    pub previous: Diagnostics,
    /// Whether `autocommit` is off. The session has the setting itself, and keeps this copy for `@@autocommit`.
    pub commits_by_hand: bool,
    pub last_insert_id: u64,
    pub row_count: i64,
    pub found_rows: u64,
    /// The OIDs of the stored programs that are running, outermost first.
    pub programs: Vec<u32>,
    /// The system variables that functions and triggers have set, until the client's session takes them over.
    pub set_by_programs: std::collections::BTreeMap<&'static str, String>,
    pub user_variables: UserVariables,
    /// The calls of `GET_LOCK` that still hold, each with its number and the lock's name.
    pub user_locks: Vec<(u64, String)>,
    pub user_locks_taken: u64,
}

/// What a statement can change in a [`MySqlState`], so that a repeated one does so only once.
pub struct Checkpoint {
    user_variables: UserVariables,
    warning_count: u64,
    last_insert_id: u64,
    generated_id: Option<u64>,
    given_id: Option<u64>,
    user_locks_taken: u64,
}

impl MySqlState {
    pub fn note_lock(&mut self, name: String) {
        self.user_locks.push((self.user_locks_taken, name));
        self.user_locks_taken += 1;
    }

    pub fn forget_lock(&mut self, name: &str) {
        if let Some(at) = self.user_locks.iter().rposition(|(_, own)| own == name) {
            self.user_locks.remove(at);
        }
    }

    /// Assigns all of these user variables, or none. The collation is that of a text.
    pub fn assign(&mut self, values: Vec<(&str, (Datum, Collation))>) -> Result<()> {
        let variables = Arc::make_mut(&mut self.user_variables);
        let bytes_of = |name: &str, value: &Datum| VARIABLE_BYTES + name.len() + value.heap_bytes();
        let old = values
            .iter()
            .filter_map(|(name, _)| Some(bytes_of(name, &variables.get(*name)?.0)));
        let new = values
            .iter()
            .map(|(name, (value, _))| bytes_of(name, value));
        let all = variables
            .iter()
            .map(|(name, (value, ..))| bytes_of(name, value));
        let bytes = all.chain(new).sum::<usize>().saturating_sub(old.sum());
        if bytes > BYTES_MAX {
            let message =
                "the session's user variables exceed 64 MiB; keep large values in a table";
            return Err(Error::new(SqlState::OUT_OF_MEMORY, message));
        }
        if !values.is_empty() {
            aurora_memory::check_holder(bytes, &|| false)?;
        }
        for (name, (value, collation)) in values {
            let ty = match value {
                Datum::Null => Type::Unknown,
                Datum::Int(_) => Type::Int8,
                Datum::Numeric(_) => Type::Numeric,
                Datum::Float8(_) => Type::Float8,
                Datum::Bytes(_) => Type::Bytea,
                _ => Type::Text,
            };
            variables.insert(name.to_owned(), (value, ty, collation));
        }
        Ok(())
    }

    pub fn checkpoint(&self) -> Checkpoint {
        Checkpoint {
            user_variables: self.user_variables.clone(),
            warning_count: self.current.warning_count,
            last_insert_id: self.last_insert_id,
            generated_id: self.current.generated_id,
            given_id: self.current.given_id,
            user_locks_taken: self.user_locks_taken,
        }
    }

    /// Returns the locks that were taken since, which the caller must release.
    pub fn restore(&mut self, to: &Checkpoint) -> Vec<(u64, String)> {
        self.user_variables = to.user_variables.clone();
        self.current.warnings.truncate(to.warning_count as usize);
        (self.current.warning_count, self.last_insert_id) = (to.warning_count, to.last_insert_id);
        (self.current.generated_id, self.current.given_id) = (to.generated_id, to.given_id);
        let kept = (self.user_locks).partition_point(|(number, _)| *number < to.user_locks_taken);
        self.user_locks.split_off(kept)
    }
}
