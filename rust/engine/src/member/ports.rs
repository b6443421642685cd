//! What the protocol needs from its driver.

use std::fmt::Display;

use aurora_page::{Lsn, PageId};
use aurora_proto::Volume;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::engine::Engine;
use crate::engine::shared_ranges::SharedWords;
use crate::error::{Attempt, EngineError};
use crate::member::message::{Frame, frame_of};
use crate::txn::Commit;

/// The queue of frames that one end of a link sends. No method may block.
pub trait Outlet: Send + Sync {
    /// Queues a frame. Returns the queued bytes, not counting the largest frame.
    fn push(&self, frame: Frame) -> usize;
    /// The number of queued bytes.
    fn bytes(&self) -> usize;
    /// Starts sending what is queued.
    fn flush(&self);
    /// Drops what is queued, and ends the link in both directions.
    fn close(&self);
    /// Whether the other end has stopped reading.
    fn is_refused(&self) -> bool;
}

impl dyn Outlet {
    /// Queues a message. One that cannot be encoded ends the link, because the other end would wait for it.
    pub fn put(&self, message: &impl Serialize) {
        match frame_of(message) {
            Ok(frame) => _ = self.push(frame),
            Err(_) => self.close(),
        }
    }

    /// Sends a message, after those that are queued.
    pub fn send(&self, message: &impl Serialize) {
        self.put(message);
        self.flush();
    }
}

/// The counters that an owner publishes through memory instead of messages. It has no range words if no other process
/// can see that memory.
pub trait Counters: SharedWords {
    /// The feed's position.
    fn position(&self) -> u64;
    /// Increments the position, and returns the new value.
    fn advance(&self) -> u64;
    /// Allocates an id for a new member.
    fn next_member(&self) -> u32;
}

/// The driver's error, which travels on links.
pub trait LinkError: From<EngineError> + Display + Serialize + DeserializeOwned {
    /// Work was canceled, and had no effect.
    fn interrupted() -> Self;
    /// A recovery has discarded the LSN that a caller waits for.
    fn discarded() -> Self;
    /// A commit may or may not have happened.
    fn unknown_commit(cause: Self) -> Self;
    /// An error of which only the text is left.
    fn from_text(text: String) -> Self;
    /// Whether it is [`LinkError::interrupted`].
    fn is_interrupted(&self) -> bool;
    /// Whether it is [`LinkError::unknown_commit`].
    fn is_unknown_commit(&self) -> bool;
    /// The engine's error, if it is one.
    fn as_engine(&self) -> Option<&EngineError>;
}

/// Makes an error serializable. Errors about corrupt pages cannot be serialized, and keep only their text.
pub fn sendable<E: LinkError>(error: E) -> E {
    if postcard::to_stdvec(&error).is_ok() {
        return error;
    }
    let text = E::from_text(error.to_string());
    match error.is_unknown_commit() {
        // Any other error would tell the member that its commit has not happened [17].
        true => E::unknown_commit(text),
        false => text,
    }
}

/// The sequencer and its storage. A method that waits fails with [`LinkError::interrupted`] if the owner gives up.
pub trait OwnerProcess {
    /// The sequencer's volume.
    type Volume: Volume;
    /// The driver's error.
    type Error: LinkError;

    /// Calls `work` with the sequencer.
    fn with_engine<T>(&self, work: impl FnOnce(&Engine<Self::Volume>) -> T) -> T;
    /// Retries a step on the sequencer until it completes.
    fn run<T>(
        &self,
        step: impl FnMut(&Engine<Self::Volume>) -> Attempt<T>,
    ) -> Result<T, Self::Error>;
    /// Runs one step of a commit, and gives it the time in microseconds.
    fn committing(
        &self,
        engine: &Engine<Self::Volume>,
        commit: impl FnOnce(i64) -> Attempt<Commit>,
    ) -> Attempt<Commit>;
    /// The volume durable LSN.
    fn vdl(&self) -> Lsn;
    /// Whether `lsn` is durable and on the current timeline.
    fn is_durable(&self, lsn: Lsn) -> bool;
    /// Waits until `lsn` is durable.
    fn wait_durable(&self, lsn: Lsn) -> Result<(), Self::Error>;
    /// Waits until a commit can be acknowledged. A failure is [`LinkError::unknown_commit`].
    fn confirm(&self, commit: &Commit) -> Result<(), Self::Error>;
    /// Makes sure that no later owner has fenced this one.
    fn confirm_epoch(&self) -> Result<(), Self::Error>;
    /// Whether this owner can never commit again. It then leaves requests unanswered, and the members ask the next
    /// owner, which can determine their outcome [17].
    fn is_replaced(&self) -> bool;
    /// The LSN of the durable commit with this time, if the timeline still knows it.
    fn lsn_at(&self, time_us: i64) -> Option<Lsn>;
    /// The sorted pages that changed after one LSN and up to another, if storage can list them.
    fn pages_changed(&self, after: Lsn, upto: Lsn) -> Option<Vec<PageId>>;
}
