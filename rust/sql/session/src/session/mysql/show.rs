//! `SHOW` of variables, warnings, connections and the binary log.

use std::sync::Arc;

use aurora_datum::{Datum, Error, Result, Type};
use aurora_runtime::wall_us;
use aurora_session::Host;
use aurora_sql_plan::OutputColumn;
use aurora_sql_syntax::mysql::{BinlogStatement, Shown};
use aurora_sql_system::client::without_passwords;
use aurora_sql_system::settings::SystemVariable;

use super::TextRows;
use crate::session::{Outcome, Parameter, Request, Session};

const SECOND_US: i64 = 1_000_000;
/// The characters of a statement that `SHOW PROCESSLIST` shows without `FULL`.
const INFO_CHARS: usize = 100;

impl Session {
    pub(super) fn show_mysql(&mut self, shown: &Shown, host: &dyn Host) -> Result<Outcome> {
        let TextRows { columns, rows } = match shown {
            Shown::Variables {
                is_global,
                condition,
            } => {
                let all = SystemVariable::all();
                let value =
                    |session: &Session, at: usize| session.text_of(&all[at], *is_global, host);
                self.named_values(
                    all.iter().map(|variable| variable.name),
                    &value,
                    condition.as_deref(),
                    host,
                )?
            }
            Shown::Status { condition } => {
                let all = self.status_values();
                let value = |_: &Session, at: usize| Ok(all[at].1.to_string());
                self.named_values(
                    all.iter().map(|(name, _)| *name),
                    &value,
                    condition.as_deref(),
                    host,
                )?
            }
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
                    BinlogStatement::Events { .. } | BinlogStatement::Replicas => {
                        &["REPLICATION SLAVE"]
                    }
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
    fn named_values<'n>(
        &mut self,
        names: impl Iterator<Item = &'n str>,
        value_at: &dyn Fn(&Session, usize) -> Result<String>,
        condition: Option<&str>,
        host: &dyn Host,
    ) -> Result<TextRows> {
        let test = condition.map(|test| {
            format!("SELECT 1 FROM (SELECT ? AS Variable_name, ? AS Value) AS t WHERE {test}")
        });
        let mut rows = Vec::new();
        for (at, name) in names.enumerate() {
            let row = vec![Datum::text(name), Datum::text(value_at(self, at)?)];
            let parameters: Vec<_> = row.iter().cloned().map(Parameter::text).collect();
            let found = test
                .as_ref()
                .map(|test| self.fetch_mysql(Request::new(test, &parameters, host)));
            if found.transpose()?.is_none_or(|found| found.fetched() > 0) {
                rows.push(row);
            }
        }
        let columns = vec![("Variable_name", Type::Text), ("Value", Type::Text)];
        Ok(TextRows { columns, rows })
    }

    /// The counters of `SHOW STATUS`.
    pub fn status_values(&self) -> [(&'static str, i64); 3] {
        let all = self.connections();
        let running = all
            .iter()
            .filter(|activity| activity.progress.lock().state == "active");
        [
            ("Threads_connected", all.len() as i64),
            ("Threads_running", running.count() as i64),
            ("Uptime", (wall_us() - self.mysql.started_us) / SECOND_US),
        ]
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
        let (sees_all, reader) = (
            self.has_privilege("PROCESS"),
            self.settings.identity.current().oid,
        );
        let mut rows = Vec::new();
        for activity in self.connections() {
            let of = activity.progress.lock().clone();
            let is_active = of.state == "active";
            let info = || {
                without_passwords(&of.query)
                    .chars()
                    .take(info_chars)
                    .collect::<String>()
            };
            if sees_all || of.user_oid == reader {
                rows.push(vec![
                    Datum::Int(activity.id.into()),
                    Datum::text(&*of.user),
                    Datum::text(format!("{}:{}", activity.host(), activity.peer.port())),
                    if of.database.is_empty() {
                        Datum::Null
                    } else {
                        Datum::text(&*of.database)
                    },
                    Datum::text(if is_active { "Query" } else { "Sleep" }),
                    Datum::Int((wall_us() - of.changed_us.max(activity.connected_us)) / SECOND_US),
                    Datum::text(if is_active { "executing" } else { "" }),
                    if is_active {
                        Datum::text(info())
                    } else {
                        Datum::Null
                    },
                ]);
            }
        }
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
