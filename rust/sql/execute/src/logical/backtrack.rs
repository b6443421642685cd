//! Carries the slots across a backtrack.

use aurora_datum::Result;
use aurora_page::Value;
use aurora_session::{Database, Host};
use serde::{Deserialize, Serialize};

use super::journals;
use super::messages::{BACKTRACK_MARK, Message, emit_alone};
use super::slot::{Loss, Slot, SlotTable, loss_at};

/// The slots just before a backtrack. It does not rewind them, because it cannot rewind their consumers.
#[derive(Default, Serialize, Deserialize)]
pub struct KeptSlots(Vec<Vec<Value>>);

impl KeptSlots {
    pub fn read(db: &Database, host: &dyn Host) -> Result<KeptSlots> {
        Ok(KeptSlots(
            SlotTable::all(db, host)?.iter().map(Slot::row).collect(),
        ))
    }

    /// Replaces the rewound slots, and invalidates those whose position was undone.
    pub fn restore(&self, db: &Database, host: &dyn Host) -> Result<()> {
        let rewound = SlotTable::all(db, host)?;
        if rewound.is_empty() && self.0.is_empty() {
            return Ok(());
        }
        let table = SlotTable::for_change(db, host)?;
        rewound
            .iter()
            .try_for_each(|slot| table.delete(slot.name()))?;
        for mut slot in self.0.iter().filter_map(|row| Slot::of(row)) {
            let is_off = || db.change_log(&|| false).is_ok_and(|log| log.is_none());
            if loss_at(db, host, slot.hold.position)? == Some(Loss::Undone) || is_off() {
                slot.hold.position = 0;
            }
            table.put(&slot)?;
        }
        table.commit()?;
        if self.0.is_empty() {
            return journals::end_if_unused(db, host);
        }
        // A slot may be newer than the state that is back, and yet have its position there.
        journals::require_at_once(db, host)?;
        // A consumer may have more than it has confirmed. The LSNs that were undone lie in the gap before this entry.
        let mark = Message {
            database: BACKTRACK_MARK,
            is_transactional: false,
            prefix: "",
            content: &[],
        };
        emit_alone(db, host, mark)
    }
}
