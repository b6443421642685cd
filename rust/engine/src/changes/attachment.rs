//! Writes row changes to the change log ahead of their commit, because they do not fit in the commit's own MTR.
//!
//! The changes go into an attachment over several MTRs. No consumer sees them until a commit's entry names the
//! attachment, and a purge deletes an attachment that was abandoned.

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_page::Lsn;
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::engine::claims::MtrConcurrency;
use crate::error::{Attempt, Stop};
use crate::schema::table::Table;
use crate::storage::edit::Edit;
use crate::storage::effects::{LogTables, Policy, Spooled};

/// The bytes that one MTR adds to an attachment.
const PART_BYTES: usize = 1 << 20;

/// An attachment that is being written.
pub(super) struct Attachment {
    log: Arc<LogTables>,
    /// The encoded row changes that are not written yet.
    pub buffer: Vec<u8>,
    written_bytes: u64,
    /// The LSN of the last part.
    written_at: Lsn,
    /// The attachment's id and the index of its next chunk. `None` until the first chunk is written.
    next_chunk: Option<(i64, i64)>,
    /// While this is alive, a purge does not treat the attachment as abandoned.
    alive: Arc<()>,
}

impl Attachment {
    pub fn new(log: &Arc<LogTables>) -> Attachment {
        Attachment {
            log: log.clone(),
            buffer: Vec::new(),
            written_bytes: 0,
            written_at: Lsn::NONE,
            next_chunk: None,
            alive: Arc::default(),
        }
    }

    /// Whether the attachment belongs to the change log of `policy`.
    pub fn is_for(&self, policy: &Policy) -> bool {
        let is_same = |log: &Arc<LogTables>| log.attachments.id == self.log.attachments.id;
        policy.log.as_ref().is_some_and(is_same)
    }

    /// Its id, once a part has been written.
    pub fn id(&self) -> Option<i64> {
        self.next_chunk.map(|(id, _)| id)
    }

    /// Whether the buffer has enough bytes for an MTR.
    pub fn is_full(&self) -> bool {
        self.buffer.len() >= PART_BYTES
    }

    /// Describes the finished attachment for its commit's entry.
    pub fn finished(&self, table: &Arc<Table>, is_difference: bool) -> Spooled {
        Spooled {
            table: table.clone(),
            attachment: self.id(),
            bytes: self.written_bytes,
            is_difference,
        }
    }
}

/// The row images of a spilled commit, in one attachment for each table.
#[derive(Default)]
pub(crate) struct RowSpools {
    queued: VecDeque<(Arc<Table>, Vec<u8>)>,
    attachments: Vec<(Arc<Table>, Attachment)>,
}

impl RowSpools {
    /// Queues the encoded row changes of a batch. All changes of one table must come before those of the next.
    pub fn push(&mut self, rows: Vec<(Arc<Table>, Vec<u8>)>) {
        self.queued.extend(rows);
    }
}

impl<V: Volume> Engine<V> {
    /// Writes an attachment's buffer. A retry after a [`Stop`] resumes where it left off.
    pub(super) fn flush_attachment(
        &self,
        attachment: &mut Attachment,
        branch: u64,
        now_us: i64,
    ) -> Attempt<()> {
        while !attachment.buffer.is_empty() {
            // Keep one part in flight, so that other commits do not queue behind many in the log.
            let previous = attachment.written_at.min(self.published());
            if branch == self.branch() && self.volume.vdl() < previous {
                return Err(Stop::WaitLsn(previous));
            }
            // A buffer is usually a little over `PART_BYTES`, and its excess is not worth an MTR.
            let part = &attachment.buffer[..attachment.buffer.len().min(2 * PART_BYTES)];
            let write = |edit: &mut Edit<'_>, _: &_| {
                edit.check_branch(branch)?;
                if !attachment.is_for(&edit.effects.policy) {
                    return Err(Stop::WaitCommit);
                }
                let (id, first) = attachment.next_chunk.unwrap_or((edit.time_us, 1));
                Ok((
                    id,
                    edit.put_chunks(&attachment.log.attachments, (id, first), part)?,
                ))
            };
            let keep = |_: &mut _, _: Lsn, (id, _): &(i64, i64)| {
                let spools = &mut self.names.write().spools;
                spools.retain(|_, alive| alive.strong_count() > 0);
                spools.insert(*id, Arc::downgrade(&attachment.alive));
            };
            let (next_chunk, commit) =
                self.mutate_system_with(MtrConcurrency::Concurrent, now_us, write, keep)?;
            let bytes = part.len();
            attachment.next_chunk = Some(next_chunk);
            attachment.written_at = commit.map_or(Lsn::NONE, |commit| commit.lsn);
            attachment.written_bytes += bytes as u64;
            attachment.buffer.drain(..bytes);
        }
        Ok(())
    }

    /// Writes the queued changes. Unless `is_last`, less than one MTR's worth may stay in memory. A retry after a
    /// [`Stop`] resumes where it left off.
    pub(crate) fn write_row_spools(
        &self,
        spools: &mut RowSpools,
        log: &Arc<LogTables>,
        is_last: bool,
        branch: u64,
        now_us: i64,
    ) -> Attempt<()> {
        loop {
            if let Some((table, open)) = spools.attachments.last_mut() {
                let has_ended = spools
                    .queued
                    .front()
                    .map_or(is_last, |(next, _)| next.id != table.id);
                if has_ended || open.is_full() {
                    self.flush_attachment(open, branch, now_us)?;
                    open.buffer = Vec::new();
                }
            }
            let Some((table, buffer)) = spools.queued.pop_front() else {
                return Ok(());
            };
            match spools.attachments.last_mut() {
                Some((last, open)) if last.id == table.id => open.buffer.extend(buffer),
                _ => spools.attachments.push((
                    table,
                    Attachment {
                        buffer,
                        ..Attachment::new(log)
                    },
                )),
            }
        }
    }
}

impl Edit<'_> {
    /// Refers to a spilled commit's attachments from this MTR's change-log entry.
    pub fn log_row_spools(&mut self, spools: &RowSpools) -> Attempt<()> {
        for (table, attachment) in &spools.attachments {
            if !attachment.is_for(&self.effects.policy) {
                return Err(Stop::WaitCommit);
            }
            if self.logs_rows_of(table) {
                self.effects.spooled.push(attachment.finished(table, false));
            }
        }
        Ok(())
    }
}
