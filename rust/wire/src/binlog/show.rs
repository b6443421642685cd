//! The `SHOW` statements and the variables about the binary log.

use std::time::Duration;

use aurora_datum::{Datum, Error, Result, SqlState, Type};
use aurora_engine::LogBounds;
use aurora_session::LogFault;
use aurora_sql::{BinaryLog, BinlogStatement, Host, MYSQL_VERSION, TextRows};

use super::event::{self, Event, Query, kind};
use super::files::{Binlog, Step};
use super::gtid::{GtidSet, Uuid, decode_set};
use super::input::Input;
use super::layout::TableMap;
use super::transactions::{Interrupt, Sink, server_id};

const TEXT: Type = Type::Text;
const NUMBER: Type = Type::Int8;
/// `SHOW BINLOG EVENTS` keeps its rows in memory.
const EVENTS_MAX: usize = 1 << 20;

fn number(value: u64) -> Datum {
    Datum::Int(value.cast_signed())
}

impl Binlog {
    /// The value of a system variable about the log.
    pub(crate) fn variable(&self, name: &str, host: &dyn Host) -> Result<String> {
        let bounds = self.bounds(&|| host.check_interrupt().is_err())?;
        let id = bounds.map_or(0, |of| of.id);
        Ok(match (name, bounds) {
            ("server_id", _) => server_id(id).to_string(),
            ("server_uuid", _) => Uuid::of_log(id, 0).to_string(),
            ("gtid_executed", Some(of)) => GtidSet::up_to(id, of.last).to_string(),
            ("gtid_purged", Some(of)) if of.earliest != of.first => {
                GtidSet::up_to(id, of.earliest).to_string()
            }
            ("gtid_executed" | "gtid_purged", _) => String::new(),
            (_, Some(_)) => "ON".to_owned(),
            (_, None) => "OFF".to_owned(),
        })
    }
}

impl BinaryLog for Binlog {
    fn show(&self, statement: &BinlogStatement, host: &dyn Host) -> Result<TextRows> {
        let interrupt = &|| host.check_interrupt().is_err();
        match (statement, self.bounds(interrupt)?) {
            (BinlogStatement::Status, bounds) => self.status(bounds, interrupt),
            (_, None) => {
                let state = SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE;
                Err(Error::new(state, LogFault::Off.to_string()).mysql(1381))
            }
            (BinlogStatement::Logs, Some(bounds)) => self.logs(&bounds, interrupt),
            (
                BinlogStatement::Events {
                    log,
                    from,
                    offset,
                    limit,
                },
                Some(bounds),
            ) => {
                let first = self.head_of(log.as_deref().unwrap_or(""), &bounds, interrupt)?;
                let mut listing = Listing {
                    file: Datum::text(first.file_name()),
                    from: from.unwrap_or(0),
                    skipped: *offset,
                    wanted: limit.unwrap_or(u64::MAX),
                    rows: Vec::new(),
                };
                let mut cursor = self.open(first, interrupt)?;
                (cursor.passes_before, cursor.resumed) = (listing.from, self.resumed(interrupt)?);
                while listing.wanted > 0
                    && cursor.step(Duration::ZERO, &mut listing)? == Step::Entry
                {}
                let columns = vec![
                    ("Log_name", TEXT),
                    ("Pos", NUMBER),
                    ("Event_type", TEXT),
                    ("Server_id", NUMBER),
                    ("End_log_pos", NUMBER),
                    ("Info", TEXT),
                ];
                Ok(TextRows {
                    columns,
                    rows: listing.rows,
                })
            }
        }
    }
}

impl Binlog {
    fn status(&self, bounds: Option<LogBounds>, interrupt: Interrupt<'_>) -> Result<TextRows> {
        let mut rows = Vec::new();
        if let Some(bounds) = bounds {
            let file = self.file_up_to(bounds.last, interrupt)?;
            rows.push(vec![
                Datum::text(file.first.file_name()),
                number(self.end_of(file, interrupt)?),
                Datum::text(""),
                Datum::text(""),
                Datum::text(GtidSet::up_to(bounds.id, bounds.last).to_string()),
            ]);
        }
        let columns = vec![
            ("File", TEXT),
            ("Position", NUMBER),
            ("Binlog_Do_DB", TEXT),
            ("Binlog_Ignore_DB", TEXT),
            ("Executed_Gtid_Set", TEXT),
        ];
        Ok(TextRows { columns, rows })
    }

    fn logs(&self, bounds: &LogBounds, interrupt: Interrupt<'_>) -> Result<TextRows> {
        let (files, mut rows) = (
            self.files(bounds.first, bounds.last, interrupt)?,
            Vec::new(),
        );
        for (at, file) in files.iter().enumerate() {
            let rotation = files
                .get(at + 1)
                .map(|next| event::rotate(&next.first.file_name(), 0));
            let rotation =
                rotation.map_or(0, |body| Event::artificial(kind::ROTATE, 0, &body).length());
            let size = number(self.end_of(*file, interrupt)? + rotation);
            rows.push(vec![
                Datum::text(file.first.file_name()),
                size,
                Datum::text("No"),
            ]);
        }
        let columns = vec![
            ("Log_name", TEXT),
            ("File_size", NUMBER),
            ("Encrypted", TEXT),
        ];
        Ok(TextRows { columns, rows })
    }
}

struct Listing {
    file: Datum,
    from: u64,
    skipped: u64,
    wanted: u64,
    rows: Vec<Vec<Datum>>,
}

impl Sink for Listing {
    fn event(&mut self, offset: u64, event: &Event<'_>) -> Result<()> {
        if offset < self.from || self.wanted == 0 {
            return Ok(());
        }
        if self.skipped > 0 {
            self.skipped -= 1;
            return Ok(());
        }
        if self.rows.len() == EVENTS_MAX {
            let message = "the file has too many events to list; add a LIMIT";
            return Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        let (name, info) = describe(event)?;
        self.wanted -= 1;
        self.rows.push(vec![
            self.file.clone(),
            number(offset),
            Datum::text(name),
            number(event.server_id.into()),
            number(offset + event.length()),
            Datum::text(info),
        ]);
        Ok(())
    }
}

/// The name of an event's kind, and a summary of it.
fn describe(event: &Event<'_>) -> Result<(&'static str, String)> {
    let leading = |bytes| Input(event.body, "event").number(bytes);
    let rows = |name| leading(6).map(|id| (name, format!("table_id: {id} flags: STMT_END_F")));
    Ok(match event.kind {
        kind::FORMAT => (
            "Format_desc",
            format!("Server ver: {MYSQL_VERSION}, Binlog ver: 4"),
        ),
        kind::PREVIOUS_GTIDS => ("Previous_gtids", decode_set(event.body)?.to_string()),
        kind::GTID => {
            let (uuid, number) = event::read_gtid(event.body)?;
            (
                "Gtid",
                format!("SET @@SESSION.GTID_NEXT= '{uuid}:{number}'"),
            )
        }
        kind::QUERY => {
            let query = Query::read(event)?;
            let text = String::from_utf8_lossy(query.text);
            match query.database {
                "" => ("Query", text.into_owned()),
                database => ("Query", format!("use `{database}`; {text}")),
            }
        }
        kind::TABLE_MAP => {
            let map = TableMap::read(event.body)?;
            (
                "Table_map",
                format!("table_id: {} ({}.{})", map.id, map.database, map.name),
            )
        }
        kind::WRITE_ROWS => rows("Write_rows")?,
        kind::UPDATE_ROWS => rows("Update_rows")?,
        kind::DELETE_ROWS => rows("Delete_rows")?,
        kind::XID => ("Xid", format!("COMMIT /* xid={} */", leading(8)?)),
        _ => {
            let (file, offset) = event::read_rotate(event.body)?;
            ("Rotate", format!("{file};pos={offset}"))
        }
    })
}
