//! Deletes old change-log entries, and the attachments that no entry references, one batch per step.

use aurora_proto::Volume;

use crate::changes::format::EntryHeader;
use crate::changes::read::entry_from;
use crate::changes::slots::{LogHold, holds};
use crate::changes::tables::{RETENTION, first_from, key_of, last_id, setting, visit_from};
use crate::engine::Engine;
use crate::engine::claims::MtrConcurrency;
use crate::error::Attempt;
use crate::schema::table::Table;
use crate::storage::edit::{Edit, View};
use crate::storage::effects::LogTables;
use crate::txn::Commit;

/// The most chunks that one step deletes. Commits wait meanwhile.
const CHUNKS_MAX: usize = 256;

/// Which entries a purge deletes. It always keeps the newest one.
#[derive(Clone, Copy, Debug)]
pub enum PurgeBefore<'a> {
    /// Entries whose retention period has expired at this time, in microseconds, and that no replication slot needs.
    /// These slots do not count, unless they have changed since they were read.
    RetentionAt(i64, &'a [LogHold]),
    /// Entries before this log position.
    Position(u64),
}

type Keys = Vec<(i64, i64)>;

impl<V: Volume> Engine<V> {
    /// Deletes one batch of chunks. Returns `None` once nothing is left to delete.
    pub fn purge_changes(&self, before: PurgeBefore<'_>, now_us: i64) -> Attempt<Option<Commit>> {
        let Some(log) = self.policy(MtrConcurrency::Concurrent, now_us)?.log else {
            return Ok(None);
        };
        let (position, time_us) = match before {
            PurgeBefore::Position(position) => (position, i64::MAX),
            PurgeBefore::RetentionAt(at, _) => match setting(&log.entries, RETENTION) {
                Some(retention) => (u64::MAX, at.saturating_sub(retention)),
                None => return Ok(None),
            },
        };
        let delete = |edit: &mut Edit<'_>, _: &_| {
            // The log may have been switched off meanwhile.
            let Some(log) = edit.effects.policy.log.clone() else {
                return Ok(());
            };
            let (view, mut position) = (self.view(edit.at), position);
            if let (PurgeBefore::RetentionAt(_, released), Some(slots)) = (before, &log.slots) {
                let held = holds(&view, slots)?.into_iter();
                let held = held.filter(|hold| !released.contains(hold));
                position = held.fold(position, |least, hold| least.min(hold.position + 1));
            }
            let (table, keys) = match old_entries(&view, &log.entries, position, time_us)? {
                keys if keys.is_empty() => (
                    &log.attachments,
                    self.unused_attachment_chunks(&view, &log, time_us)?,
                ),
                keys => (&log.entries, keys),
            };
            edit.count(table.id, -(keys.len() as i64));
            keys.into_iter()
                .try_for_each(|(id, chunk)| edit.delete_row(table, &key_of(table, id, chunk)?))
        };
        Ok(self
            .mutate_system_with(MtrConcurrency::Concurrent, now_us, delete, |_, _, _| {})?
            .1)
    }

    /// Finds the oldest attachment begun before `before_us` that is neither referenced nor still being written, or
    /// else a later one that was abandoned. Returns the keys of a batch of its chunks.
    fn unused_attachment_chunks(
        &self,
        view: &View<'_>,
        log: &LogTables,
        before_us: i64,
    ) -> Attempt<Keys> {
        let (first, _) = entry_from(view, &log.entries, 0)?;
        let mut from = 0;
        while let Some(chunk) = first_from(view, &log.attachments, (from, 0))?
            && chunk.id < before_us
        {
            let is_needed = match chunk.bytes.as_slice().try_into() {
                Ok(until) if chunk.number == 0 => u64::from_le_bytes(until) >= first,
                _ => self.is_being_written(chunk.id),
            };
            if !is_needed {
                return first_chunks(view, &log.attachments, chunk.id);
            }
            from = chunk.id + 1;
        }
        self.abandoned_attachment_chunks(view, log, from)
    }

    /// Returns a batch of chunk keys of an attachment whose commit has failed. They can be deleted before the retention
    /// period ends. The search remembers its position, so it examines each committed attachment only once.
    fn abandoned_attachment_chunks(
        &self,
        view: &View<'_>,
        log: &LogTables,
        from: i64,
    ) -> Attempt<Keys> {
        for _ in 0..CHUNKS_MAX {
            let from = from.max(self.names.read().attachments_checked);
            match first_from(view, &log.attachments, (from, 0))? {
                Some(chunk) if chunk.number == 0 => {
                    self.names.write().attachments_checked = chunk.id + 1
                }
                Some(chunk) if !self.is_being_written(chunk.id) => {
                    return first_chunks(view, &log.attachments, chunk.id);
                }
                _ => break,
            }
        }
        Ok(Keys::new())
    }

    fn is_being_written(&self, attachment: i64) -> bool {
        let names = self.names.read();
        names
            .spools
            .get(&attachment)
            .is_some_and(|alive| alive.strong_count() > 0)
    }
}

fn first_chunks(view: &View<'_>, attachments: &Table, id: i64) -> Attempt<Keys> {
    let mut keys = Keys::new();
    visit_from(view, attachments, (id, 0), |chunk| {
        keys.extend((chunk.id == id).then_some((id, chunk.number)));
        chunk.id == id && keys.len() < CHUNKS_MAX
    })?;
    Ok(keys)
}

fn old_entries(view: &View<'_>, entries: &Table, position: u64, time_us: i64) -> Attempt<Keys> {
    let (end, mut keys) = (position.min(last_id(view, entries)? as u64), Keys::new());
    visit_from(view, entries, (0, 0), |chunk| {
        // Only chunk 0 has the entry's header. The scan reaches a later chunk only if chunk 0 was found to be old, in
        // this step or an earlier one, so delete it too.
        let is_old = chunk.number > 0
            || (chunk.id as u64) < end
                && EntryHeader::decode(&chunk.bytes).is_ok_and(|header| header.time_us < time_us);
        keys.extend(is_old.then_some((chunk.id, chunk.number)));
        is_old && keys.len() < CHUNKS_MAX
    })?;
    Ok(keys)
}
