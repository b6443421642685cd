//! A transaction's journal as it travels from a follower to the sequencer.

use std::sync::Arc;

use aurora_page::wire;
use aurora_proto::Volume;
use serde::{Deserialize, Serialize};

use crate::catalog::table_of;
use crate::engine::Engine;
use crate::engine::feed::StoredTable;
use crate::error::Attempt;
use crate::forwarding::write_set::TableRef;
use crate::schema::table::Table;
use crate::txn::Writes;
use crate::txn::journal::{Journal, JournalMode, JournalReader};

#[derive(Clone, Debug, Serialize, Deserialize)]
enum JournalTable {
    Committed(TableRef),
    Draft(Box<StoredTable>),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct SentJournal {
    mode: JournalMode,
    origin: Vec<u8>,
    /// Each with whether it is whole.
    tables: Vec<(JournalTable, bool)>,
    count: u64,
    /// If it is large, `steps` is empty, and they follow in later messages.
    pub is_large: bool,
    #[serde(with = "wire::bytes")]
    steps: Vec<u8>,
}

impl SentJournal {
    pub fn of(writes: &Writes) -> SentJournal {
        let sent = |table: &Arc<Table>| {
            let definition = match table.is_draft() {
                true => JournalTable::Draft(Box::new(StoredTable::of(table))),
                false => JournalTable::Committed(TableRef::of(table)),
            };
            (definition, writes.is_whole(table.id))
        };
        let journal = &writes.journal;
        SentJournal {
            mode: journal.mode,
            origin: journal.origin.clone(),
            tables: journal.tables.iter().map(sent).collect(),
            count: journal.count,
            is_large: journal.is_large(),
            steps: match journal.is_large() {
                true => Vec::new(),
                false => JournalReader::read_small(writes),
            },
        }
    }
}

impl<V: Volume> Engine<V> {
    /// Fills the empty journal of a follower's transaction.
    pub(super) fn receive_journal(&self, sent: &SentJournal, journal: &mut Journal) -> Attempt<()> {
        for (index, (table, is_whole)) in sent.tables.iter().enumerate() {
            let table = match table {
                JournalTable::Committed(table) => self.resolve(table)?,
                JournalTable::Draft(stored) => Arc::new(table_of(stored, &self.names)?),
            };
            if *is_whole {
                journal.runs.insert(table.id, Some(index));
            }
            journal.tables.push(table);
        }
        (journal.mode, journal.count) = (sent.mode, sent.count);
        journal.origin.clone_from(&sent.origin);
        journal.tail.clone_from(&sent.steps);
        Ok(())
    }
}
