//! `SHOW` of variables, warnings, connections and the binary log.

use std::sync::Arc;

use aurora_datum::{Datum, Error, Result, Type};
use aurora_session::Host;
use aurora_sql_plan::OutputColumn;
use aurora_sql_syntax::mysql::{BinlogStatement, Shown};
use aurora_sql_system::mysql::process_list;

use super::TextRows;
use crate::session::{Outcome, Request, Session};

/// The characters of a statement that `SHOW PROCESSLIST` shows without `FULL`.
const INFO_CHARS: usize = 100;

impl Session {
    pub(super) fn show_mysql(&mut self, shown: &Shown, host: &dyn Host) -> Result<Outcome> {
        let TextRows { columns, rows } = match shown {
            Shown::Variables {
                is_global,
                condition,
            } => return self.named_values("variables", *is_global, condition.as_deref(), host),
            Shown::Status {
                is_global,
                condition,
            } => return self.named_values("status", *is_global, condition.as_deref(), host),
            &Shown::Warnings {
                only_errors,
                offset,
                limit,
            } => {
                let count = |number: u64| usize::try_from(number).unwrap_or(usize::MAX);
                let all = self.warnings(only_errors).0.into_iter().skip(count(offset));
                TextRows {
                    columns: vec![
                        ("Level", Type::Text),
                        ("Code", Type::Int8),
                        ("Message", Type::Text),
                    ],
                    rows: all.take(limit.map_or(usize::MAX, count)).collect(),
                }
            }
            &Shown::WarningCount { only_errors } => {
                let name = if only_errors {
                    "@@session.error_count"
                } else {
                    "@@session.warning_count"
                };
                TextRows {
                    columns: vec![(name, Type::Int8)],
                    rows: vec![vec![Datum::Int(self.warnings(only_errors).1.cast_signed())]],
                }
            }
            Shown::Processes { is_full } => {
                self.processes(if *is_full { usize::MAX } else { INFO_CHARS })
            }
            Shown::Binlog(statement) => {
                self.require_privilege(match statement {
                    BinlogStatement::Events { .. } => &["REPLICATION SLAVE"],
                    _ => &["SUPER", "REPLICATION CLIENT"],
                })?;
                if matches!(statement, BinlogStatement::Status) {
                    Arc::make_mut(&mut self.settings)
                        .mysql
                        .has_read_log_position = true;
                }
                let without = || {
                    Error::unsupported("a statement about replication without a binary log")
                        .mysql(1381)
                };
                self.mysql
                    .binary_log
                    .as_ref()
                    .ok_or_else(without)?
                    .show(statement, host)?
            }
        };
        let columns = columns.into_iter().map(|(name, ty)| OutputColumn {
            ty,
            ..OutputColumn::text(name)
        });
        Ok(Outcome::listing("SHOW", columns.collect(), rows.concat()))
    }

    /// The names and values for which a condition holds.
    fn named_values(
        &mut self,
        kind: &str,
        is_global: bool,
        condition: Option<&str>,
        host: &dyn Host,
    ) -> Result<Outcome> {
        let scope = if is_global { "global" } else { "session" };
        let test = condition.unwrap_or("TRUE");
        let query = format!("SELECT * FROM `show {scope} {kind}`(NULL, NULL, NULL) WHERE {test}");
        self.fetch_mysql(Request::new(&query, &[], host))
    }

    /// The warnings of the previous statement, and their number. They stay for the next statement.
    fn warnings(&self, only_errors: bool) -> (Vec<Vec<Datum>>, u64) {
        let mut state = self.state.mysql.lock();
        state.current = std::mem::take(&mut state.previous);
        let kept = &mut state.current;
        (kept.generated_id, kept.given_id) = (None, None);
        let shown = kept
            .warnings
            .iter()
            .filter(|row| !only_errors || row.level == "Error");
        let rows = shown.map(|row| {
            vec![
                Datum::text(row.level),
                Datum::Int(row.number.into()),
                Datum::text(&*row.message),
            ]
        });
        (
            rows.collect(),
            if only_errors {
                kept.error_count()
            } else {
                kept.warning_count
            },
        )
    }

    fn processes(&self, info_chars: usize) -> TextRows {
        let rows = process_list(&self.settings, self.has_privilege("PROCESS"), info_chars);
        let columns = vec![
            ("Id", Type::Int8),
            ("User", Type::Text),
            ("Host", Type::Text),
            ("db", Type::Text),
            ("Command", Type::Text),
            ("Time", Type::Int8),
            ("State", Type::Text),
            ("Info", Type::Text),
        ];
        TextRows { columns, rows }
    }
}
