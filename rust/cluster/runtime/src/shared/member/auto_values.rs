//! Draws auto-increment values from the owner, and asks which value comes next.

use aurora_engine::{AutoValueCall, Drawn, Numbering};
use aurora_os::error::Result;
use aurora_os::util::clock::wall_us;
use aurora_page::ObjectId;

use crate::cluster::sequences::sequence_call_deadline;
use crate::shared::member::{Core, Member};
use crate::shared::message::Call;

impl Core {
    pub(super) fn call_for_auto_values(
        &self,
        call: &AutoValueCall,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        self.check_writable()?;
        let drawn: Option<Drawn> = self.ask(&Call::AutoValues(call.request), interrupt)?;
        if let Some(drawn) = drawn {
            call.answer(drawn);
        }
        Ok(())
    }
}

impl Member {
    /// See [`crate::Cluster::end_numbering`].
    ///
    /// # Errors
    /// An error from the owner, or [`Error::Interrupted`](crate::Error::Interrupted) if the owner does not answer in
    /// time.
    pub fn end_numbering(&self, numbering: &mut Numbering) -> Result<()> {
        self.run(&sequence_call_deadline(), |engine| {
            engine.end_numbering(numbering, wall_us())
        })
    }

    /// Returns what [`aurora_engine::Engine::peek_counter`] returns at the owner. A replica that cannot reach the owner
    /// returns the stored counter.
    ///
    /// # Errors
    /// As [`Member::run`].
    pub fn peek_counter(
        &self,
        table: ObjectId,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(i64, bool)> {
        let (core, call) = (&self.core, Call::PeekAutoValue(table));
        if !self.forwards() {
            return self.run(interrupt, |engine| engine.peek_counter(table));
        }
        if let Some(next) = core.instance.peek_range(table) {
            return Ok((next, true));
        }
        if self.check_writable().is_ok() {
            return core.ask(&call, interrupt);
        }
        let (is_up, is_late) = (core.state.link.lock().is_up, sequence_call_deadline());
        if is_up && let Ok(next) = core.ask(&call, &|| is_late() || interrupt()) {
            return Ok(next);
        }
        self.run(interrupt, |engine| engine.peek_counter(table))
    }
}
