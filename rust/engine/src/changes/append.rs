//! The last step of every MTR: appends its logical changes (its effects) to the change log. On a read-only cluster,
//! rejects them instead.

use std::sync::Arc;

use aurora_page::{ObjectId, PageKind, put_length_prefixed, put_varint};
use aurora_proto::Volume;

use crate::changes::format::{EntryHeader, encode_definition, put_schema_change, tag};
use crate::changes::journal::Order;
use crate::changes::slots::{CHANGES_PER_POSITION, LOG_SLOTS};
use crate::changes::tables::{LOG_ATTACHMENTS, LOG_ENTRIES, READ_ONLY, last_id};
use crate::engine::Engine;
use crate::engine::log_head::{DefinitionLocation, LogHead};
use crate::error::{Attempt, EngineError};
use crate::naming::{INTERNAL_PREFIX, LOG_STATE, is_replicated};
use crate::schema::definition::Subject;
use crate::schema::table::Table;
use crate::storage::btree::Pages;
use crate::storage::edit::Edit;
use crate::storage::effects::{Effects, LogTables, Policy};
use crate::txn::Txn;

/// A table definition stored in the log serves this many entries, and is then stored again. The bound tells a purge
/// when an old copy is no longer referenced.
const DEFINITION_ENTRIES: u64 = 1 << 16;

/// After an entry with at least this many bytes of attachments, the next entry uses its commit time as its log
/// position, instead of the next integer. Such a gap starts a new file of the MySQL binary log, whose offsets have only
/// 32 bits.
const JUMP_AFTER_BYTES: u64 = 128 << 20;

/// The entry position and the definitions that an MTR has added to the change log.
pub(crate) struct Appended {
    position: u64,
    /// Whether the next entry takes the next position, instead of its commit time.
    is_continued: bool,
    definitions: Vec<((ObjectId, u64), DefinitionLocation)>,
}

fn read_only_reason(state: &Table) -> Option<&str> {
    state.definition.annotation(Subject::Table, READ_ONLY)
}

pub(crate) fn rejection_error(reason: &str) -> EngineError {
    let reason = reason.to_owned();
    EngineError::ReadOnlyCluster { reason }
}

impl<V: Volume> Engine<V> {
    /// Whether the cluster rejects all changes except those replicated from its source.
    pub fn is_read_only_cluster(&self) -> Attempt<bool> {
        Ok(self.read_only_error()?.is_some())
    }

    fn read_only_error(&self) -> Attempt<Option<EngineError>> {
        let state = self.table(LOG_STATE, self.published())?;
        Ok(state
            .as_deref()
            .and_then(read_only_reason)
            .map(rejection_error))
    }

    /// Rejects a change on a read-only cluster early. The commit would refuse it anyway.
    pub fn check_cluster_writable(&self, txn: &Txn, table: &str) -> Attempt<()> {
        if !self.config.replication || txn.applied.is_some() || !is_replicated(table) {
            return Ok(());
        }
        self.read_only_error()?
            .map_or(Ok(()), |error| Err(error.into()))
    }

    /// Updates the cached last position and definition locations of the change log. Called under the commit lock, once
    /// the MTR has its LSN.
    #[inline]
    pub(crate) fn advance_log(
        &self,
        head: &mut Option<LogHead>,
        appended: Option<Appended>,
        effects: &Effects,
    ) {
        if effects.changes_policy && self.config.replication {
            *head = None;
            // Discard the reserved auto-increment ranges. A read-only cluster could not return them, and its source may
            // hand them out.
            if effects.changes_state {
                self.sequences.lock().clear();
            }
        } else if let (Some(head), Some(appended)) = (head, appended) {
            (head.last, head.is_continued) = (appended.position, appended.is_continued);
            if !appended.definitions.is_empty() {
                head.definitions
                    .retain(|_, of| of.until > appended.position);
                head.definitions.extend(appended.definitions);
            }
        }
    }
}

impl Edit<'_> {
    fn table_if_any(&self, name: &str) -> Attempt<Option<Arc<Table>>> {
        let table = self.entry(name)?.map(|_| self.read_table(name));
        Ok(table.transpose()?.map(Arc::new))
    }

    fn log_tables(&self) -> Attempt<Option<Arc<LogTables>>> {
        let both = (self.table_if_any(LOG_ENTRIES)?).zip(self.table_if_any(LOG_ATTACHMENTS)?);
        let Some((entries, attachments)) = both else {
            return Ok(None);
        };
        Ok(Some(Arc::new(LogTables {
            is_ordered: Order::of(&entries).is_some(),
            entries,
            attachments,
            slots: self.table_if_any(LOG_SLOTS)?,
        })))
    }

    #[cold]
    pub fn read_log_head(&self) -> Attempt<LogHead> {
        if self.segments == 0 || self.page(self.system.tables.root)?.kind() == PageKind::Free {
            return Ok(LogHead::default());
        }
        let (log, state) = (self.log_tables()?, self.table_if_any(LOG_STATE)?);
        let last = log.as_ref().map(|log| last_id(self, &log.entries));
        let read_only = state.as_deref().and_then(read_only_reason).map(Arc::from);
        Ok(LogHead {
            last: last.transpose()?.unwrap_or(0) as u64,
            policy: Policy {
                log,
                read_only,
                writers: self.read_writer_tables()?,
            },
            ..LogHead::default()
        })
    }

    /// Appends the entry for this MTR, if it needs one.
    #[inline]
    pub fn log_effects(&mut self, head: &LogHead) -> Attempt<Option<Appended>> {
        match self.effects.is_watched() || self.effects.changes_policy {
            true => self.log_watched(head),
            false => Ok(None),
        }
    }

    fn log_watched(&mut self, head: &LogHead) -> Attempt<Option<Appended>> {
        let effects = std::mem::take(&mut self.effects);
        self.effects.changes_policy = effects.changes_policy;
        self.effects.changes_state = effects.changes_state;
        let (mut schema, counters_and_tokens) = (
            schema_events(&effects),
            self.counter_and_token_events(&effects)?,
        );
        self.put_parents(&effects, &mut schema)?;
        let has_others = !schema.is_empty() || !counters_and_tokens.is_empty();
        if let Some(reason) = &effects.policy.read_only
            && !effects.is_applied
            && (has_others || effects.changes_rows)
        {
            return Err(rejection_error(reason).into());
        }
        let log = match effects.changes_policy {
            true => self.log_tables()?,
            false => effects.policy.log.clone(),
        };
        let Some(log) = log else {
            return Ok(None);
        };
        let is_same = |old: &Arc<LogTables>| old.entries.id == log.entries.id;
        if !effects.policy.log.as_ref().is_some_and(is_same) {
            // A new log begins with an empty entry, so that it always has a position.
            let nothing = (&Effects::default(), &[][..], &[][..]);
            return self.append(&log, &LogHead::default(), nothing).map(Some);
        }
        let has_loads = effects.spooled.iter().any(|of| of.attachment.is_some());
        let has_steps = effects.journal.as_ref().is_some_and(|of| of.count > 0);
        (has_others || has_loads || has_steps || !effects.rows.is_empty())
            .then(|| self.append(&log, head, (&effects, &schema, &counters_and_tokens)))
            .transpose()
    }

    /// Encodes a no-op schema event for the unchanged parent table of each added or dropped foreign key, because
    /// consumers need the parent's columns. A change of types logs the other end of each foreign key too, because MySQL
    /// has none between different types.
    fn put_parents(&self, effects: &Effects, out: &mut Vec<u8>) -> Attempt<()> {
        let mut parents = std::collections::BTreeSet::new();
        for child in &effects.added {
            let before = (effects.removed.iter()).find(|old| old.stable_id() == child.stable_id());
            let known = before.map_or(&[][..], |old| &old.definition.references);
            let new = (child.definition.references.iter()).filter(|key| !known.contains(key));
            let dropped = (known.iter()).filter(|key| !child.definition.references.contains(key));
            parents.extend(new.chain(dropped).map(|key| &key.parent));
            if before.is_some_and(|old| {
                old.id != child.id && old.schema.columns() != child.schema.columns()
            }) {
                parents.extend(child.definition.references.iter().map(|key| &key.parent));
                parents.extend(&child.definition.referenced);
            }
        }
        for name in parents {
            let is_changed = |new: &Table| {
                let before =
                    (effects.removed.iter()).find(|old| old.stable_id() == new.stable_id());
                before.is_none_or(|old| encode_definition(old) != encode_definition(new))
            };
            if let Some(parent) = self.table_if_any(name)?
                && !(effects.added.iter()).any(|new| new.name == *name && is_changed(new))
            {
                let definition = encode_definition(&parent);
                put_schema_change(out, (Some(&definition), Some(&definition)), false);
            }
        }
        Ok(())
    }

    /// Encodes the change-log events for auto-increment counters and idempotency tokens.
    fn counter_and_token_events(&self, effects: &Effects) -> Attempt<Vec<u8>> {
        let (mut out, mut auto_values) = (Vec::new(), Vec::new());
        // Log the counter of each new or rewritten table. It may have advanced while the table was being built under a
        // hidden name, which is not logged.
        let is_new = |table: &&Table| effects.removed.iter().all(|old| old.id != table.id);
        for table in effects.added.iter().filter(is_new) {
            auto_values.extend(
                self.encoded_counter_values(table.id)?
                    .map(|encoded| (table.id, encoded)),
            );
        }
        for (id, next) in auto_values.iter().chain(&effects.auto_values) {
            let name = match effects.added.iter().find(|table| table.id == *id) {
                Some(table) => Some(table.name.clone()),
                None => self.name_of(*id)?,
            };
            if let Some(name) = name.filter(|name| is_replicated(name)) {
                out.push(tag::NUMBERS);
                put_length_prefixed(&mut out, name.as_bytes());
                put_varint(&mut out, *next as u64);
            }
        }
        for token in &effects.tokens {
            out.push(tag::TOKEN);
            put_length_prefixed(&mut out, token.as_bytes());
        }
        Ok(out)
    }

    fn append(
        &mut self,
        log: &LogTables,
        head: &LogHead,
        (effects, schema, counters_and_tokens): (&Effects, &[u8], &[u8]),
    ) -> Attempt<Appended> {
        // A writer's first entry uses its commit time as its position. Commit times rise across all timelines, and
        // faster than positions do. So this is above every earlier position, and a consumer from an abandoned timeline
        // cannot find its own position here [22].
        let highest = (head.last + 1).max(self.time_us.max(0) as u64);
        let attached_bytes: u64 = effects.spooled.iter().map(|of| of.bytes).sum();
        let changes_max = match &effects.journal {
            Some(journal) => journal.count,
            // A consumer may get an update as two changes, and no change in an attachment has fewer than two bytes.
            None => 2 * effects.row_count + attached_bytes / 2,
        };
        let position = match (head.is_continued, log.is_ordered) {
            (true, false) => head.last + 1,
            (true, true) => highest.min(head.last + 1 + changes_max / CHANGES_PER_POSITION),
            (false, _) => highest,
        };
        let loads = || {
            let spooled = effects.spooled.iter();
            spooled.filter_map(|of| Some((&of.table, of.attachment?)))
        };
        let tables = (loads().map(|(table, _)| table)).chain(effects.rows.iter().map(|(of, _)| of));
        let (mut tables, mut journal_indexes) = (Vec::from_iter(tables), Vec::new());
        for table in effects.journal.iter().flat_map(|journal| &journal.tables) {
            let known = tables.iter().position(|of| Arc::ptr_eq(of, table));
            journal_indexes.push(known.unwrap_or(tables.len()));
            tables.extend(known.is_none().then_some(table));
        }
        let mut entry = Vec::with_capacity(effects.row_bytes as usize + 128);
        entry.resize(EntryHeader::BYTES, 0);
        put_varint(&mut entry, tables.len() as u64);
        let definitions = self.refer_to_definitions(log, (head, position), &tables, &mut entry)?;
        entry.extend_from_slice(schema);
        let mut indexes = 0..;
        for ((_, attachment), index) in loads().zip(&mut indexes) {
            self.put_chunks(&log.attachments, (attachment, 0), &position.to_le_bytes())?;
            entry.push(tag::LOAD);
            put_varint(&mut entry, index);
            put_varint(&mut entry, attachment as u64);
        }
        for ((_, rows), index) in effects.rows.iter().zip(indexes) {
            entry.push(tag::ROWS);
            put_varint(&mut entry, index);
            put_length_prefixed(&mut entry, rows);
        }
        entry.extend_from_slice(counters_and_tokens);
        if let Some(journal) = &effects.journal {
            if let Some(attachment) = journal.attachment {
                self.put_chunks(&log.attachments, (attachment, 0), &position.to_le_bytes())?;
            }
            journal.put(&mut entry, &journal_indexes, &effects.rows);
        }
        let header = EntryHeader {
            length: entry.len() as u64,
            previous: head.last,
            time_us: self.time_us,
        };
        entry[..EntryHeader::BYTES].copy_from_slice(&header.encode());
        self.put_chunks(&log.entries, (position as i64, 0), &entry)?;
        Ok(Appended {
            position,
            is_continued: attached_bytes < JUMP_AFTER_BYTES,
            definitions,
        })
    }

    /// Appends to `entry` the location (attachment id and index) of each table's definition. Definitions that are not
    /// in the log yet go into a new attachment, and their locations are returned.
    fn refer_to_definitions(
        &mut self,
        log: &LogTables,
        (head, position): (&LogHead, u64),
        tables: &[&Arc<Table>],
        entry: &mut Vec<u8>,
    ) -> Attempt<Vec<((ObjectId, u64), DefinitionLocation)>> {
        let (mut added, mut bytes, mut count) = (Vec::new(), Vec::new(), 0);
        let (attachment, until) = (self.time_us, position + DEFINITION_ENTRIES);
        for table in tables {
            let key = (table.id, table.version);
            // The version of an uncommitted definition does not identify it.
            let known =
                (head.definitions.get(&key)).filter(|of| of.until >= position && !table.is_draft());
            let location = known.copied().unwrap_or_else(|| {
                let location = DefinitionLocation {
                    attachment,
                    index: count,
                    until,
                };
                bytes.extend(encode_definition(table));
                added.extend((!table.is_draft()).then_some((key, location)));
                count += 1;
                location
            });
            put_varint(entry, location.attachment as u64);
            put_varint(entry, location.index as u64);
        }
        if count > 0 {
            self.put_chunks(&log.attachments, (attachment, 0), &until.to_le_bytes())?;
            self.put_chunks(&log.attachments, (attachment, 1), &bytes)?;
        }
        Ok(added)
    }
}

/// Encodes a change-log event for each table that the MTR creates, alters or drops.
fn schema_events(effects: &Effects) -> Vec<u8> {
    let mut out = Vec::new();
    // An MTR may rewrite a catalog entry twice, so compare the first one removed with the last one added.
    let before_of = |id| effects.removed.iter().find(|old| old.stable_id() == id);
    let after_of = |id| effects.added.iter().rfind(|new| new.stable_id() == id);
    for before in &effects.removed {
        if after_of(before.stable_id()).is_none() {
            put_schema_change(&mut out, (Some(&encode_definition(before)), None), false);
        }
    }
    for after in &effects.added {
        let id = after.stable_id();
        let mut spooled = effects.spooled.iter();
        if after_of(id).is_some_and(|last| !std::ptr::eq(last, after))
            || spooled.any(|of| of.table.id == after.id && of.is_difference)
        {
            continue;
        }
        let is_internal = after.name.starts_with(INTERNAL_PREFIX);
        let is_emptied = before_of(id).is_some_and(|before| before.id != after.id);
        let (before, after) = (
            before_of(id).map(encode_definition),
            encode_definition(after),
        );
        // Log an internal table even if its definition is unchanged: the SQL layer redefines such a table to invalidate
        // its caches of the rows.
        if before.as_ref() != Some(&after) || is_internal {
            put_schema_change(&mut out, (before.as_deref(), Some(&after)), is_emptied);
        }
    }
    out
}
