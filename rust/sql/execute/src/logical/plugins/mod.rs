//! The output plugins, which give changes their format.

mod pgoutput;
mod test_decoding;
mod wal2json;

use std::borrow::Cow;
use std::rc::Rc;

use aurora_datum::{Context, Datum, Error, Result, SqlState, Type};
use aurora_engine::LogEntry;
use aurora_session::TruncateOptions;

use super::history::History;
use super::lsn::end_lsn;
use super::messages::Message;
use super::order::RowStep;
use super::progress::Progress;
use super::relation::{Names, Relation};

/// A name, with its value if it has one.
pub type PluginOption = (String, Option<String>);

/// One piece of a plugin's output.
pub struct Sent<'s> {
    pub lsn: u64,
    /// 0 outside a transaction.
    pub xid: u32,
    /// Whether it only describes what follows.
    pub is_preamble: bool,
    pub bytes: &'s [u8],
}

/// Takes a plugin's output.
pub trait Sink {
    fn send(&mut self, sent: Sent<'_>) -> Result<()>;

    /// Called now and then during a long commit. Earlier commits may be confirmed meanwhile.
    fn poll(&mut self, progress: &mut Progress<'_>) -> Result<()>;
}

#[derive(Clone, Copy)]
pub(super) struct Commit {
    /// The log has no transaction IDs, so this one is made from the position.
    pub xid: u32,
    pub time_us: i64,
    pub lsn: u64,
    pub end: u64,
    /// The OID of the subscription that has applied it.
    pub origin: Option<u32>,
}

impl Commit {
    pub fn of(entry: &LogEntry) -> Commit {
        /// The lower ones are reserved.
        const FIRST_XID: u64 = 3;
        let origin = (entry.journal.as_ref()).and_then(|journal| journal.origin.first_chunk());
        Commit {
            origin: origin.map(|oid| u32::from_le_bytes(*oid)),
            xid: (FIRST_XID + entry.position % (u64::from(u32::MAX) - FIRST_XID)) as u32,
            time_us: entry.time_us,
            lsn: end_lsn(entry.position) - 1,
            end: end_lsn(entry.position),
        }
    }
}

/// What a plugin works with during one commit.
pub(super) struct Output<'o, 'a> {
    pub sink: &'o mut dyn Sink,
    /// The piece that is being written.
    pub buffer: &'o mut Vec<u8>,
    pub names: &'o Names<'a>,
    /// The catalog at the present change.
    pub history: Cow<'o, History>,
    pub commit: Commit,
    /// That of the present change.
    pub lsn: u64,
    /// Whether the plugin has announced the transaction.
    pub has_begun: bool,
}

impl Output<'_, '_> {
    pub fn put(&mut self, text: &str) {
        self.buffer.extend_from_slice(text.as_bytes());
    }

    /// Sends the buffer, and empties it.
    pub fn send(&mut self) -> Result<()> {
        self.send_as(false)
    }

    pub fn send_as(&mut self, is_preamble: bool) -> Result<()> {
        let sent = self.sink.send(Sent {
            lsn: self.lsn,
            xid: if self.has_begun { self.commit.xid } else { 0 },
            is_preamble,
            bytes: self.buffer,
        });
        self.buffer.clear();
        sent
    }

    /// Sends the buffer as the end of the transaction.
    pub fn send_last(&mut self) -> Result<()> {
        self.lsn = self.commit.end;
        self.send()
    }

    pub fn commit_time(&self) -> String {
        let time = Datum::TimestampTz(self.commit.time_us);
        time.to_text(&self.names.slots.context).unwrap_or_default()
    }
}

pub(super) trait Plugin {
    fn is_binary(&self) -> bool;

    /// Whether it leaves out the commits that a subscription has applied.
    fn is_only_local(&self) -> bool;

    /// Forgets what it has derived from relations and from the history.
    fn forget(&mut self);

    /// Prepares for changes of a relation. Returns false if it would send none of them.
    fn select(&mut self, relation: &Rc<Relation>, out: &mut Output<'_, '_>) -> Result<bool>;

    /// Whether a delete and an insert can stand for an update of the relation that was selected last.
    fn sends_every_row_change(&self) -> bool;

    /// A change of the relation that was selected last.
    fn change(
        &mut self,
        relation: &Relation,
        step: RowStep<'_>,
        out: &mut Output<'_, '_>,
    ) -> Result<()>;

    fn truncate(
        &mut self,
        relations: &[Rc<Relation>],
        options: TruncateOptions,
        out: &mut Output<'_, '_>,
    ) -> Result<()>;

    fn message(&mut self, message: &Message<'_>, out: &mut Output<'_, '_>) -> Result<()>;

    /// Ends a transaction of the slot's database, which may have had nothing to send.
    fn commit(&mut self, out: &mut Output<'_, '_>) -> Result<()>;
}

pub(super) fn start(name: &str, options: &[PluginOption]) -> Result<Box<dyn Plugin>> {
    Ok(match name {
        "pgoutput" => Box::new(pgoutput::PgOutput::new(options)?),
        "wal2json" => Box::new(wal2json::Wal2Json::new(options)?),
        "test_decoding" => Box::new(test_decoding::TestDecoding::new(options)?),
        _ => return Err(Error::unsupported(format!("the output plugin \"{name}\""))),
    })
}

fn invalid_option((name, value): &PluginOption) -> Error {
    let value = value.as_deref().unwrap_or_default();
    Error::invalid_parameter(format!(
        "could not parse value \"{value}\" for parameter \"{name}\""
    ))
}

fn unknown_option((name, value): &PluginOption) -> Error {
    let message = format!(
        "option \"{name}\" = \"{}\" is unknown",
        value.as_deref().unwrap_or("(null)")
    );
    Error::new(SqlState::INVALID_PARAMETER_VALUE, message)
}

/// What the value of a Boolean option says, if it is valid. An option without a value is on.
pub fn flag_value(value: Option<&str>) -> Option<bool> {
    match value.map(|text| Datum::parse(&Context::default(), text, Type::Bool)) {
        None => Some(true),
        Some(Ok(Datum::Bool(is_on))) => Some(is_on),
        Some(_) => None,
    }
}

/// A Boolean option of a plugin or of a command.
pub fn option_flag(option: &PluginOption) -> Result<bool> {
    flag_value(option.1.as_deref()).ok_or_else(|| invalid_option(option))
}

/// Whether the text formats write the values of a type without quotes.
fn is_number(ty: Type) -> bool {
    ty.is_integer() || matches!(ty, Type::Oid | Type::Float4 | Type::Float8 | Type::Numeric)
}
