//! Returns a member's reserved auto-increment values to the owner, and asks which value comes next.

use aurora_engine::UnusedNumbers;
use aurora_page::{Lsn, ObjectId};

use crate::cluster::sequences::numbers_deadline;
use crate::error::Error;
use crate::shared::member::Member;
use crate::shared::message::Call;

impl Member {
    /// See [`crate::Cluster::take_back_numbers`].
    ///
    /// # Errors
    /// The owner's, or [`Error::Interrupted`] if it does not answer in time.
    pub fn take_back_numbers(&self, unused: &UnusedNumbers) -> Result<Lsn, Error> {
        let call = Call::TakeBackNumbers(unused.clone());
        self.core.ask(&call, &numbers_deadline())
    }

    /// Ends its ranges. If that fails, the next writer skips their numbers.
    pub(super) fn return_unused_numbers(&self) {
        let is_late = numbers_deadline();
        if let Some(unused) = self.core.instance.give_up_numbers()
            && let Ok(lsn) = self.take_back_numbers(&unused)
        {
            let _ = self.wait_durable(lsn, &is_late);
        }
    }

    /// A number above all that a table's counter has given. If only the owner's process takes numbers, it is the next one.
    ///
    /// # Errors
    /// As [`Member::run`].
    pub fn peek_number(&self, table: ObjectId, interrupt: &dyn Fn() -> bool) -> Result<i64, Error> {
        let (core, is_late) = (&self.core, numbers_deadline());
        let knows_best =
            core.instance.reserved_range(table).is_some() || core.own_cluster().is_some();
        let asks = !knows_best && core.link.lock().is_up;
        if asks && let Ok(next) = core.ask(&Call::PeekNumber(table), &|| is_late() || interrupt()) {
            return Ok(next);
        }
        self.run(interrupt, |engine| engine.peek_number_beside(table, None))
    }
}
