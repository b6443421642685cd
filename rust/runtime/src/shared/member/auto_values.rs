//! Returns a member's reserved auto-increment values to the owner, and asks which value comes next.

use aurora_engine::UnusedAutoValues;
use aurora_page::{Lsn, ObjectId};

use crate::cluster::sequences::sequence_call_deadline;
use crate::error::Result;
use crate::shared::member::Member;
use crate::shared::message::Call;

impl Member {
    /// Returns unused auto-increment values to the owner, which runs [`crate::Cluster::reclaim_unused_auto_values`].
    ///
    /// # Errors
    /// An error from the owner, or [`Error::Interrupted`](crate::Error::Interrupted) if the owner does not answer in
    /// time.
    pub fn reclaim_unused_auto_values(&self, unused: &UnusedAutoValues) -> Result<Lsn> {
        let call = Call::ReclaimAutoValues(unused.clone());
        self.core.ask(&call, &sequence_call_deadline())
    }

    /// Releases the member's unused auto-increment values to the owner. If that fails, the next writer skips them.
    pub(super) fn return_unused_auto_values(&self) {
        let is_late = sequence_call_deadline();
        if let Some(unused) = self.core.instance.release_reserved_ranges()
            && let Ok(lsn) = self.reclaim_unused_auto_values(&unused)
        {
            let _ = self.wait_durable(lsn, &is_late);
        }
    }

    /// Returns a value above every auto-increment value issued for a table. It is exactly the next value, provided that
    /// no process other than the owner allocates values.
    ///
    /// # Errors
    /// As [`Member::run`].
    pub fn peek_auto_value(&self, table: ObjectId, interrupt: &dyn Fn() -> bool) -> Result<i64> {
        let (core, is_late) = (&self.core, sequence_call_deadline());
        let is_known_locally =
            core.instance.reserved_range(table).is_some() || core.own_cluster().is_some();
        let asks = !is_known_locally && core.link.lock().is_up;
        if asks
            && let Ok(next) = core.ask(&Call::PeekAutoValue(table), &|| is_late() || interrupt())
        {
            return Ok(next);
        }
        self.run(interrupt, |engine| {
            engine.peek_auto_value_with_range(table, None)
        })
    }
}
