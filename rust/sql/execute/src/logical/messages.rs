//! SQL's notes in a transaction's journal: the messages of `pg_logical_emit_message`, and the changes of the objects that
//! decide what is published.

use aurora_datum::{Result, SqlState};
use aurora_engine::{Malformed, VALUE_BYTES_MAX};
use aurora_session::{Database, Host, Transaction, Via};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{Object, ObjectBody};
use aurora_sql_syntax::error::fail;

/// The database of the message that a backtrack leaves in the log.
pub(super) const BACKTRACK_MARK: u32 = 0;

/// The first byte of the note about an object. That of a message says whether it is transactional.
const OBJECT: u8 = 2;

#[derive(Clone, Copy)]
pub struct Message<'m> {
    /// The OID of its database.
    pub database: u32,
    pub is_transactional: bool,
    pub prefix: &'m str,
    pub content: &'m [u8],
}

pub(super) enum Note<'m> {
    Message(Message<'m>),
    /// An OID with its new object as JSON, unless that is dropped.
    Object(u32, Option<&'m str>),
}

impl<'m> Note<'m> {
    pub fn decode(note: &'m [u8]) -> Result<Note<'m>> {
        let decode = || {
            let (kind, rest) = note.split_first()?;
            let (oid, rest) = rest.split_first_chunk()?;
            let oid = u32::from_le_bytes(*oid);
            if *kind == OBJECT {
                let json = std::str::from_utf8(rest).ok()?;
                return Some(Note::Object(oid, (!json.is_empty()).then_some(json)));
            }
            let (length, rest) = rest.split_first_chunk()?;
            let (prefix, content) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
            Some(Note::Message(Message {
                database: oid,
                is_transactional: *kind != 0,
                prefix: std::str::from_utf8(prefix).ok()?,
                content,
            }))
        };
        decode().ok_or(Malformed("note")).or_sql()
    }
}

fn record(txn: &Transaction, waiter: Via<'_>, note: &[u8]) -> Result<()> {
    (txn.later_step(waiter, |engine, txn| engine.record_note(txn, note))).or_sql()
}

/// Notes that an object is replaced by `new`, or dropped. Its row is only written by the commit, which is too late for the
/// transaction's own changes.
pub fn note_object(
    txn: &Transaction,
    waiter: Via<'_>,
    object: &Object,
    new: Option<&Object>,
) -> Result<()> {
    if !matches!(object.body, ObjectBody::Schema | ObjectBody::Publication(_)) {
        return Ok(());
    }
    let json = new.map_or(String::new(), |new| serde_json::json!(new).to_string());
    let note = [&[OBJECT][..], &object.oid.to_le_bytes(), json.as_bytes()].concat();
    record(txn, waiter, &note)
}

impl Message<'_> {
    fn record(self, txn: &Transaction, waiter: Via<'_>) -> Result<()> {
        if (self.prefix.len() + self.content.len()) as u64 > VALUE_BYTES_MAX {
            let megabytes = VALUE_BYTES_MAX >> 20;
            let fault = format!("the message exceeds {megabytes} MB; send it in parts");
            return fail(SqlState::PROGRAM_LIMIT_EXCEEDED, fault);
        }
        let mut note = vec![u8::from(self.is_transactional)];
        note.extend(self.database.to_le_bytes());
        note.extend((self.prefix.len() as u32).to_le_bytes());
        note.extend_from_slice(self.prefix.as_bytes());
        note.extend_from_slice(self.content);
        record(txn, waiter, &note)
    }
}

/// Commits a message at once. The mark of a backtrack is written to a read-only cluster too.
pub(super) fn emit_alone(db: &Database, host: &dyn Host, message: Message<'_>) -> Result<()> {
    let waiter = Via(host);
    let txn = Transaction::read_committed(db, waiter, None).or_sql()?;
    if message.database == BACKTRACK_MARK {
        txn.become_applier(&|| false).or_sql()?;
    }
    message.record(&txn, waiter)?;
    txn.commit(waiter).or_sql().map(drop)
}

/// Sends a message with the commit of `txn` if it is transactional, or else at once.
pub fn emit_message(txn: &Transaction, host: &dyn Host, message: Message<'_>) -> Result<()> {
    match message.is_transactional {
        true => message.record(txn, Via(host)),
        false => emit_alone(txn.database(), host, message),
    }
}
