//! What the commands of PostgreSQL's replication protocol need of a session.

use std::sync::Arc;
use std::time::Duration;

use aurora_datum::{Result, SqlState};
use aurora_engine::Isolation;
use aurora_session::{Host, Via};
use aurora_sql_execute::logical::{NewSlot, Slots};
use aurora_sql_execute::{Timed, with_present_names};
use aurora_sql_syntax::error::fail;
use aurora_sql_system::client::Export;

use super::connection::Session;

/// How long a session that ends tries to drop its temporary slots.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// What becomes of the snapshot after which the changes of a new slot begin.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum SlotSnapshot {
    /// Other sessions can import it until this one's next command.
    Export,
    /// The session's transaction takes it.
    Use,
    /// Nobody reads it.
    Nothing,
}

impl Session {
    /// The replication slots, as this session may use them.
    pub fn slots<'h>(&self, host: &'h dyn Host) -> Result<Slots<'h>> {
        Ok(Slots {
            db: self.database.db.clone(),
            settings: self.settings.clone(),
            context: self.context()?,
            host,
            with_present_names,
        })
    }

    /// Begins a command of the replication protocol. It ends the export of a snapshot.
    pub fn begin_replication_command(&mut self, host: &dyn Host) -> Result<()> {
        self.check_not_failed()?;
        if !self.is_in_block() {
            self.state.exports.lock().clear();
        }
        self.refresh_role(host)
    }

    fn check_snapshot_use(&self, snapshot: SlotSnapshot) -> Result<()> {
        let fault = match (snapshot, &self.block) {
            (SlotSnapshot::Export, Some(_)) => "'export') must not be called inside a transaction",
            (SlotSnapshot::Use, None) => "'use') must be called inside a transaction",
            (SlotSnapshot::Use, _) if self.settings.modes.isolation != Isolation::Snapshot => {
                "'use') must be called in REPEATABLE READ isolation mode transaction"
            }
            (SlotSnapshot::Use, _) if !self.settings.modes.read_only => {
                "'use') must be called in a read-only transaction"
            }
            (SlotSnapshot::Use, Some(block)) if block.txn.is_some() || !block.marks.is_empty() => {
                "'use') must be called before any query"
            }
            _ => return Ok(()),
        };
        let message = format!("CREATE_REPLICATION_SLOT ... (SNAPSHOT {fault}");
        fail(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
    }

    /// Creates a slot. Returns its LSN, and the name of its snapshot if that is exported.
    pub fn create_slot(
        &mut self,
        new: &NewSlot<'_>,
        snapshot: SlotSnapshot,
        host: &dyn Host,
    ) -> Result<(u64, Option<String>)> {
        self.check_snapshot_use(snapshot)?;
        let slots = self.slots(host)?;
        let (txn, lsn) = slots.create(new, || match snapshot {
            SlotSnapshot::Use => Ok(self.transaction(host)?.0),
            _ => slots.view(),
        })?;
        if snapshot != SlotSnapshot::Export {
            return Ok((lsn, None));
        }
        let export: Arc<Export> = Export::of(&txn, Via(host), &self.settings.path.database)?;
        let name = export.name.clone();
        self.state.exports.lock().push(export);
        Ok((lsn, Some(name)))
    }

    pub(super) fn drop_temporary_slots(&self, host: &dyn Host) {
        if !self.state.slots.lock().is_empty()
            && let Ok(slots) = self.slots(&Timed::starting(host, Some(CLOSE_TIMEOUT)))
        {
            slots.drop_temporary();
        }
    }
}
