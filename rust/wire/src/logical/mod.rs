//! The commands of PostgreSQL's replication protocol, for logical replication.
//!
//! | module | contents |
//! |---|---|
//! | `command` | the syntax of the commands |
//! | `stream` | `START_REPLICATION`: changes one way, confirmations the other |

mod command;
mod stream;

use aurora_datum::custom::lsn_text;
use aurora_datum::{Datum, Error, Result, SqlState, Type};
use aurora_sql::logical::{NewSlot, PluginOption, current_lsn, option_flag};
use aurora_sql::{Host, OrSql, Session, SlotSnapshot};

pub(crate) use command::Command;
pub(crate) use stream::Consumer;

/// The one row that a command answers with: the name, the type and the value of each column.
pub(crate) type Answer = Vec<(&'static str, Type, Datum)>;

fn text(name: &'static str, value: Option<&str>) -> (&'static str, Type, Datum) {
    (name, Type::Text, value.map_or(Datum::Null, Datum::text))
}

fn unknown_option(name: &str) -> Error {
    Error::new(
        SqlState::SYNTAX_ERROR,
        format!("unrecognized option: {name}"),
    )
}

fn identify_system(session: &Session, host: &dyn Host) -> Result<Answer> {
    let slots = session.slots(host)?;
    let id = slots.cluster_id()?;
    let id = u64::from_str_radix(id.get(..15).unwrap_or("0"), 16).unwrap_or(0);
    let end = match current_lsn(&slots.db, host, None)? {
        Some(end) => end,
        None => slots.db.cluster().or_sql()?.vdl().0,
    };
    Ok(vec![
        text("systemid", Some(&id.to_string())),
        ("timeline", Type::Int8, Datum::Int(1)),
        text("xlogpos", Some(&lsn_text(end))),
        text("dbname", Some(&slots.settings.path.database)),
    ])
}

fn create_slot(
    session: &mut Session,
    mut new: NewSlot<'_>,
    options: &[PluginOption],
    host: &dyn Host,
) -> Result<Answer> {
    let mut snapshot = SlotSnapshot::Export;
    for option in options {
        match (option.0.as_str(), option.1.as_deref().unwrap_or_default()) {
            ("snapshot", "export") => snapshot = SlotSnapshot::Export,
            ("snapshot", "use") => snapshot = SlotSnapshot::Use,
            ("snapshot", "nothing") => snapshot = SlotSnapshot::Nothing,
            ("snapshot", value) => {
                return Err(Error::invalid_parameter(format!(
                    "unrecognized value for CREATE_REPLICATION_SLOT option \"snapshot\": \"{value}\""
                )));
            }
            ("two_phase", _) => new.two_phase = option_flag(option)?,
            ("failover", _) => new.failover = option_flag(option)?,
            (name, _) => return Err(unknown_option(name)),
        }
    }
    let (lsn, exported) = session.create_slot(&new, snapshot, host)?;
    Ok(vec![
        text("slot_name", Some(new.name)),
        text("consistent_point", Some(&lsn_text(lsn))),
        text("snapshot_name", exported.as_deref()),
        text("output_plugin", Some(new.plugin)),
    ])
}

fn alter_slot(
    session: &Session,
    name: &str,
    options: &[PluginOption],
    host: &dyn Host,
) -> Result<()> {
    let slots = session.slots(host)?;
    slots.with_slot(name, |held| {
        for option in options {
            match option.0.as_str() {
                "two_phase" => held.slot.two_phase = option_flag(option)?,
                "failover" => held.slot.failover = option_flag(option)?,
                name => return Err(unknown_option(name)),
            }
        }
        slots.store(held)
    })
}

impl Command {
    /// Runs it, and returns its row if it has one.
    pub fn run(
        &self,
        session: &mut Session,
        host: &dyn Host,
        consumer: &dyn Consumer,
    ) -> Result<Option<Answer>> {
        session.begin_replication_command(host)?;
        match self {
            Command::IdentifySystem => identify_system(session, host).map(Some),
            Command::Create {
                name,
                plugin,
                is_temporary,
                options,
            } => {
                let new = NewSlot {
                    name,
                    plugin,
                    is_temporary: *is_temporary,
                    two_phase: false,
                    failover: false,
                    creator: None,
                };
                create_slot(session, new, options, host).map(Some)
            }
            Command::Alter { name, options } => {
                alter_slot(session, name, options, host).map(|()| None)
            }
            Command::Drop { name, waits } => {
                session.slots(host)?.drop_slot(name, *waits).map(|()| None)
            }
            Command::Start { name, lsn, options } => {
                stream::run(session, (name, *lsn, options), host, consumer).map(|()| None)
            }
        }
    }
}
