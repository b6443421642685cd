//! Reads the change log for a consumer. Requests and replies have a stable encoding, because they cross regions.

use aurora_page::{put_length_prefixed, put_varint};
use aurora_proto::Volume;

use crate::changes::format::{EntryHeader, Input, Malformed};
use crate::changes::tables::{
    Chunk, LOG_ATTACHMENTS, LOG_ENTRIES, RETENTION, STARTED, first_from, last_id, setting,
    visit_from,
};
use crate::engine::Engine;
use crate::error::{Attempt, EngineError, Stop};
use crate::schema::table::Table;
use crate::storage::edit::View;
use crate::txn::Txn;

/// A reply ends with the chunk that exceeds this many bytes.
const REPLY_BYTES: usize = 1 << 20;
/// The first byte of an encoded request or reply.
const VERSION: u8 = 1;

/// A consumer's request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LogRequest {
    /// Requests only the [`LogBounds`].
    Bounds,
    /// Requests entries, starting at (log position, chunk index).
    Entries(i64, i64),
    /// Requests one attachment (table definitions or bulk-loaded rows that entries refer to), starting at (attachment
    /// id, chunk index).
    Attachment(i64, i64),
}

/// The identity, retention and range of positions of a change log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogBounds {
    /// When the log was switched on, in microseconds. This identifies the log, and clones keep it.
    pub id: u64,
    /// How long entries are kept, in microseconds.
    pub retention_us: i64,
    /// The position of the oldest entry.
    pub first: u64,
    /// The oldest position after which a consumer can resume.
    pub earliest: u64,
    /// The position of the newest entry.
    pub last: u64,
    /// The commit time of that entry.
    pub last_time_us: i64,
}

/// The answer to a [`LogRequest`], as of one read point.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LogReply {
    /// The log's bounds; `None` while the change log is disabled.
    pub bounds: Option<LogBounds>,
    /// The requested chunks. Empty at the end of the entries or of the attachment, and for a purged attachment.
    pub chunks: Vec<Chunk>,
    /// Whether the requested attachment exists.
    pub has_attachment: bool,
}

impl<V: Volume> Engine<V> {
    /// Reads the change log at a transaction's snapshot.
    pub fn read_log(&self, txn: &mut Txn, request: LogRequest) -> Attempt<LogReply> {
        let step = self.read_chunks(txn, request);
        self.update_step_pins(txn, &step);
        step
    }

    fn read_chunks(&self, txn: &Txn, request: LogRequest) -> Attempt<LogReply> {
        let both = (self.table_in(txn, LOG_ENTRIES)?).zip(self.table_in(txn, LOG_ATTACHMENTS)?);
        let Some((entries, attachments)) = both else {
            return Ok(LogReply::default());
        };
        let view = self.view_of(&txn.point);
        let mut reply = LogReply {
            bounds: Some(bounds(&view, &entries)?),
            ..LogReply::default()
        };
        let (table, from, only) = match request {
            LogRequest::Bounds => return Ok(reply),
            LogRequest::Entries(position, chunk) => (&entries, (position, chunk), None),
            LogRequest::Attachment(id, chunk) => {
                let first = first_from(&view, &attachments, (id, 0))?;
                reply.has_attachment = first.is_some_and(|of| (of.id, of.number) == (id, 0));
                (&attachments, (id, chunk), Some(id))
            }
        };
        let mut bytes = 0;
        let visited = visit_from(&view, table, from, |chunk| {
            let is_wanted = only.is_none_or(|id| id == chunk.id);
            bytes += chunk.bytes.len();
            reply.chunks.extend(is_wanted.then_some(chunk));
            is_wanted && bytes < REPLY_BYTES
        });
        match visited {
            // Return a partial reply, because a retry would read the same chunks again.
            Err(Stop::NeedPage { .. }) if bytes >= REPLY_BYTES / 8 => Ok(reply),
            visited => visited.map(|()| reply),
        }
    }
}

/// Returns the position and header of the first complete entry at or after `position`.
pub(crate) fn entry_from(
    view: &View<'_>,
    entries: &Table,
    mut position: i64,
) -> Attempt<(u64, EntryHeader)> {
    let corrupt = |fault: String| EngineError::inconsistent(entries.root, view.at, fault);
    loop {
        let chunk = first_from(view, entries, (position, 0))?;
        let chunk = chunk.ok_or_else(|| corrupt("the change log lacks its last entry".into()))?;
        if chunk.number == 0 {
            let header = EntryHeader::decode(&chunk.bytes);
            return Ok((
                chunk.id as u64,
                header.map_err(|error| corrupt(error.to_string()))?,
            ));
        }
        // Skip this entry, because a purge has deleted its first chunk.
        position = chunk.id + 1;
    }
}

pub(crate) fn bounds(view: &View<'_>, entries: &Table) -> Attempt<LogBounds> {
    let (first, oldest) = entry_from(view, entries, 0)?;
    let (last, newest) = entry_from(view, entries, last_id(view, entries)?)?;
    Ok(LogBounds {
        id: setting(entries, STARTED).unwrap_or(0) as u64,
        retention_us: setting(entries, RETENTION).unwrap_or(i64::MAX),
        first,
        earliest: if oldest.previous == 0 {
            first
        } else {
            oldest.previous
        },
        last,
        last_time_us: newest.time_us,
    })
}

fn encode_numbers(numbers: &[u64]) -> Vec<u8> {
    let mut out = vec![VERSION];
    numbers
        .iter()
        .for_each(|number| put_varint(&mut out, *number));
    out
}

fn versioned<'b>(bytes: &'b [u8], what: &'static str) -> Result<Input<'b>, Malformed> {
    match bytes.split_first() {
        Some((&VERSION, rest)) => Ok(Input(rest, what)),
        _ => Err(Malformed("message, or one of a newer release")),
    }
}

impl LogRequest {
    /// Encodes the request for the network.
    pub fn encode(self) -> Vec<u8> {
        let (kind, id, chunk) = match self {
            LogRequest::Bounds => (0, 0, 0),
            LogRequest::Entries(id, chunk) => (1, id, chunk),
            LogRequest::Attachment(id, chunk) => (2, id, chunk),
        };
        encode_numbers(&[kind, id as u64, chunk as u64])
    }

    /// The reverse of [`LogRequest::encode`].
    pub fn decode(bytes: &[u8]) -> Result<LogRequest, Malformed> {
        let mut input = versioned(bytes, "request")?;
        match (
            input.number()?,
            input.number()? as i64,
            input.number()? as i64,
        ) {
            (0, 0, 0) => Ok(LogRequest::Bounds),
            (1, id, chunk) => Ok(LogRequest::Entries(id, chunk)),
            (2, id, chunk) => Ok(LogRequest::Attachment(id, chunk)),
            _ => Err(input.malformed()),
        }
    }
}

impl LogReply {
    /// Encodes the reply for the network.
    pub fn encode(&self) -> Vec<u8> {
        let Some(of) = self.bounds else {
            return encode_numbers(&[]);
        };
        let (retention, time) = (of.retention_us as u64, of.last_time_us as u64);
        let has_attachment = u64::from(self.has_attachment);
        let mut out = encode_numbers(&[
            of.id,
            retention,
            of.first,
            of.earliest,
            of.last,
            time,
            has_attachment,
        ]);
        for chunk in &self.chunks {
            put_varint(&mut out, chunk.id as u64);
            put_varint(&mut out, chunk.number as u64);
            put_length_prefixed(&mut out, &chunk.bytes);
        }
        out
    }

    /// The reverse of [`LogReply::encode`].
    pub fn decode(bytes: &[u8]) -> Result<LogReply, Malformed> {
        let (mut input, mut reply) = (versioned(bytes, "reply")?, LogReply::default());
        if input.0.is_empty() {
            return Ok(reply);
        }
        reply.bounds = Some(LogBounds {
            id: input.number()?,
            retention_us: input.number()? as i64,
            first: input.number()?,
            earliest: input.number()?,
            last: input.number()?,
            last_time_us: input.number()? as i64,
        });
        reply.has_attachment = input.number()? != 0;
        while !input.0.is_empty() {
            reply.chunks.push(Chunk {
                id: input.number()? as i64,
                number: input.number()? as i64,
                bytes: input.bytes()?.to_vec(),
            });
        }
        Ok(reply)
    }
}
