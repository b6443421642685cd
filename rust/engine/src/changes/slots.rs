//! Replication slots, as far as the change log knows them: each keeps the entries after a position from being purged.

use aurora_page::{DataType, KeyBuf, LeafRef, Schema, SchemaError, ValueRef};
use aurora_proto::Volume;

use crate::changes::read::{bounds, entry_from};
use crate::changes::tables::{LOG_ATTACHMENTS, LOG_ENTRIES, key_of};
use crate::engine::Engine;
use crate::engine::claims::MtrConcurrency;
use crate::error::{Attempt, EngineError};
use crate::schema::table::Table;
use crate::storage::btree::descend_to;
use crate::storage::edit::View;

/// The table that holds one row per slot. It is created with the first slot, and is not replicated.
pub const LOG_SLOTS: &str = "aurora.internal.log.slots";
/// While there are slots, an entry leaves a position for each so many of its changes, so that each change can have
/// a number of its own.
pub const CHANGES_PER_POSITION: u64 = 2000;

/// The schema of [`LOG_SLOTS`]. The last column belongs to the SQL layer.
pub fn slot_schema() -> Result<Schema, SchemaError> {
    let columns = [
        ("name", DataType::Text),
        ("cluster", DataType::Text),
        ("position", DataType::Int64),
        ("limit", DataType::Int64),
        ("state", DataType::Text),
    ];
    Schema::not_null(&columns, 1)
}

/// What a slot asks of the log.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LogHold {
    /// The slot's name.
    pub name: String,
    /// The id of the cluster in which it was created. A clone has the rows of its source's slots, but not the slots.
    pub cluster: String,
    /// It needs the entries after this position.
    pub position: u64,
    /// The most bytes that it may keep.
    pub limit_bytes: u64,
}

impl LogHold {
    /// Reads the first columns of a row of [`LOG_SLOTS`].
    pub fn of(values: [ValueRef<'_>; 4]) -> Option<LogHold> {
        use ValueRef::{Int, Text};
        let [Text(name), Text(cluster), Int(position), Int(limit)] = values else {
            return None;
        };
        Some(LogHold {
            name: name.to_owned(),
            cluster: cluster.to_owned(),
            position: position as u64,
            limit_bytes: limit as u64,
        })
    }
}

pub(crate) fn holds(view: &View<'_>, slots: &Table) -> Attempt<Vec<LogHold>> {
    let (mut all, mut from) = (Vec::new(), Some(KeyBuf::new()));
    while let Some(key) = from {
        let (page, fences) = descend_to(view, slots, &key)?;
        let leaf = LeafRef::new(&page)?;
        for rank in leaf.lower_bound(&key)..leaf.len() {
            let hold = LogHold::of([0, 1, 2, 3].map(|column| leaf.value_at(rank, column)));
            let fault = "a replication slot has other columns than expected";
            all.push(hold.ok_or_else(|| EngineError::inconsistent(slots.root, view.at, fault))?);
        }
        from = fences.upper;
    }
    Ok(all)
}

impl<V: Volume> Engine<V> {
    /// What the slots ask of the log. Only the writer answers.
    pub fn log_holds(&self, now_us: i64) -> Attempt<Vec<LogHold>> {
        let log = self.policy(MtrConcurrency::Concurrent, now_us)?.log;
        match log.as_ref().and_then(|log| log.slots.as_ref()) {
            Some(slots) => holds(&self.view(self.published()), slots),
            None => Ok(Vec::new()),
        }
    }

    /// Estimates the bytes of the log after a position, without the attachments of the very next entry. `None` if the
    /// log is off, or no longer continues there.
    pub fn log_bytes_after(&self, position: u64) -> Attempt<Option<u64>> {
        let at = self.readable();
        let both = (self.table(LOG_ENTRIES, at)?).zip(self.table(LOG_ATTACHMENTS, at)?);
        let Some((entries, attachments)) = both else {
            return Ok(None);
        };
        let view = self.view(at);
        let bounds = bounds(&view, &entries)?;
        if position < bounds.earliest {
            return Ok(None);
        } else if position >= bounds.last {
            return Ok(Some(0));
        }
        let (next, header) = entry_from(&view, &entries, position as i64 + 1)?;
        let mut leaves = 0.0;
        for (table, id) in [(&entries, next as i64), (&attachments, header.time_us + 1)] {
            leaves += self
                .estimate_range(at, table, &key_of(table, id, 0)?, None)?
                .1;
        }
        Ok(Some(leaves as u64 * self.geometry.page_bytes as u64))
    }
}
