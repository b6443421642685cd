//! `ANALYZE`, `CHECK`, `CHECKSUM`, `OPTIMIZE` and `REPAIR TABLE`. Tools such as `mysqlcheck` read their rows.

use std::hash::{DefaultHasher, Hash, Hasher};

use aurora_datum::{Datum, Result, SqlState, Type};
use aurora_session::Via;
use aurora_sql_catalog::error::mysql_code;
use aurora_sql_catalog::mysql::mysql_name;
use aurora_sql_catalog::present_objects;
use aurora_sql_plan::OutputColumn;
use aurora_sql_syntax::mysql::ddl::{Maintenance, Path, Statement};
use aurora_sql_system::mysql::system_table;

use super::running::streamed;
use crate::session::schema_change::SchemaChange;
use crate::session::{Outcome, Request, Session};

/// The errors that are reported as rows: an unknown database, an unknown table, a view, and wrong partitions.
const REPORTED: [u16; 5] = [1049, 1146, 1347, 1505, 1507];

/// The kinds and the texts of the messages about one table.
type Messages = Vec<(&'static str, String)>;

fn word_of(operation: &Maintenance) -> &'static str {
    match operation {
        Maintenance::Analyze => "analyze",
        Maintenance::Histograms { .. } => "histogram",
        Maintenance::Check => "check",
        Maintenance::Checksum => "checksum",
        Maintenance::Optimize => "optimize",
        Maintenance::Repair => "repair",
        Maintenance::Partitions(inner, _) => word_of(inner),
    }
}

impl Session {
    pub(super) fn maintain(
        &mut self,
        request: Request<'_>,
        operation: &Maintenance,
        tables: &[Path],
    ) -> Result<Outcome> {
        if *operation == Maintenance::Checksum {
            return self.checksums(request, tables);
        }
        let mut values = Vec::new();
        self.commit(request.host)?;
        for table in tables {
            let messages = match self.maintain_table(request, operation, table) {
                Err(error) if REPORTED.contains(&mysql_code(&error).0) => vec![
                    ("Error", error.to_string()),
                    ("status", "Operation failed".to_owned()),
                ],
                Err(error) if error.state() == SqlState::DATA_CORRUPTED => vec![
                    ("Error", error.to_string()),
                    ("error", "Corrupt".to_owned()),
                ],
                messages => messages?,
            };
            for (kind, text) in messages {
                values.extend([
                    self.shown_name(table)?,
                    word_of(operation).to_owned(),
                    kind.to_owned(),
                    text,
                ]);
            }
        }
        self.commit(request.host)?;
        Ok(Outcome::text(
            "ANALYZE",
            &["Table", "Op", "Msg_type", "Msg_text"],
            values,
        ))
    }

    fn maintain_table(
        &mut self,
        request: Request<'_>,
        operation: &Maintenance,
        table: &Path,
    ) -> Result<Messages> {
        let analysis = SchemaChange::MySql(Box::new(Statement::Maintain(
            operation.clone(),
            vec![table.clone()],
        )));
        let objects = present_objects(&self.database.db, None, Via(request.host))?;
        let is_built_in = system_table(&objects, &self.settings.path.mysql_name(table)?).is_some();
        match operation {
            // Its rows are computed, so it has no statistics.
            _ if is_built_in => _ = self.checksum(request, table)?,
            // Every page that is read from storage has its checksum verified.
            Maintenance::Check | Maintenance::Repair => _ = self.checksum(request, table)?,
            Maintenance::Partitions(inner, _)
                if matches!(**inner, Maintenance::Check | Maintenance::Repair) =>
            {
                self.change_mysql_schema(request, &analysis)?;
                self.checksum(request, table)?;
            }
            _ => _ = self.change_mysql_schema(request, &analysis)?,
        }
        let (ok, note) = (("status", "OK".to_owned()), |text: &str| {
            ("note", text.to_owned())
        });
        Ok(match operation {
            Maintenance::Optimize => vec![
                note("Table does not support optimize, doing recreate + analyze instead"),
                ok,
            ],
            Maintenance::Partitions(inner, _) if **inner == Maintenance::Optimize => vec![
                note(
                    "Table does not support optimize on partitions. All partitions will be rebuilt and analyzed.",
                ),
                ok,
            ],
            Maintenance::Repair => vec![note(
                "The storage engine for the table doesn't support repair",
            )],
            Maintenance::Histograms { columns, is_drop } => {
                let done = if *is_drop { "removed" } else { "created" };
                Vec::from_iter(columns.iter().map(|name| {
                    (
                        "status",
                        format!("Histogram statistics {done} for column '{name}'."),
                    )
                }))
            }
            _ => vec![ok],
        })
    }

    fn checksums(&mut self, request: Request<'_>, tables: &[Path]) -> Result<Outcome> {
        let mut values = Vec::new();
        for table in tables {
            let sum = match self.checksum(request, table) {
                Err(error) if REPORTED.contains(&mysql_code(&error).0) => {
                    self.settings.warn(mysql_code(&error).0, error.to_string());
                    Datum::Null
                }
                sum => Datum::Int(sum?.into()),
            };
            values.extend([Datum::text(self.shown_name(table)?), sum]);
        }
        let columns = vec![
            OutputColumn::text("Table"),
            OutputColumn {
                ty: Type::Int8,
                ..OutputColumn::text("Checksum")
            },
        ];
        Ok(Outcome::listing("CHECKSUM", columns, values))
    }

    /// Reads a whole table, and adds up the hashes of its rows, so that their order does not matter.
    fn checksum(&mut self, request: Request<'_>, table: &Path) -> Result<u32> {
        let name = Vec::from_iter(table.iter().map(|part| mysql_name(part))).join(".");
        // The limit overrides `sql_select_limit`.
        let query = format!("SELECT * FROM {name} LIMIT {}", u64::MAX);
        let (mut rows, mut sum) = (
            self.dispatch_mysql(streamed(&query, &[], request.host))?,
            0_u32,
        );
        for index in 0.. {
            if index == rows.fetched() {
                rows.advance(request.host)?;
            }
            let Some(row) = rows.row(index)? else {
                break;
            };
            let mut hasher = DefaultHasher::new();
            row.hash(&mut hasher);
            sum = sum.wrapping_add(hasher.finish() as u32);
        }
        Ok(sum)
    }

    fn shown_name(&self, table: &Path) -> Result<String> {
        let name = self.settings.path.mysql_name(table)?;
        Ok(format!("{}.{}", name.database, name.name))
    }
}
