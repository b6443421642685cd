//! Keeps a transaction that a source streams before its commit. It goes to a temporary file, which is encrypted as the
//! cluster is. After a crash, the source sends all of it again.

use aurora_datum::{Datum, Result};
use aurora_session::Database;
use aurora_sql::RowFile;
use rustc_hash::FxHashSet;

use crate::binlog::input::malformed;

pub(super) struct Spool {
    /// For each message: its tag, the id of its subtransaction, and its body.
    messages: RowFile,
    aborted: FxHashSet<u32>,
}

impl Spool {
    pub fn new(database: &Database) -> Spool {
        Spool {
            messages: RowFile::beside(Some(database), 3),
            aborted: FxHashSet::default(),
        }
    }

    /// Adds a message as a stream has it.
    pub fn push(&mut self, tag: u8, body: &[u8]) -> Result<()> {
        let (id, body) = match (tag, body.split_first_chunk()) {
            // The origin belongs to the whole transaction, and has no id.
            (b'O', _) => (0, body),
            (_, Some((id, rest))) => (u32::from_be_bytes(*id), rest),
            (_, None) => return Err(malformed("change")),
        };
        (self.messages).push([
            Datum::Int(tag.into()),
            Datum::Int(id.into()),
            Datum::Bytes(body.into()),
        ])
    }

    /// Takes back the changes of a subtransaction.
    pub fn abort(&mut self, id: u32) {
        self.aborted.insert(id);
    }

    /// Passes the tag and the body of each message that counts.
    pub fn replay(mut self, mut visit: impl FnMut(u8, &[u8]) -> Result<()>) -> Result<()> {
        for index in 0..self.messages.len() {
            let [Datum::Int(tag), Datum::Int(id), Datum::Bytes(body)] = self.messages.row(index)?
            else {
                return Err(malformed("kept change"));
            };
            // The source may count a table as described, even if it did so in a subtransaction that it has undone.
            if *tag == i64::from(b'R') || !self.aborted.contains(&(*id as u32)) {
                visit(*tag as u8, body)?;
            }
        }
        Ok(())
    }
}
