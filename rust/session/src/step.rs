//! The outcomes of a restartable step, and how a caller blocks.

use std::sync::Arc;

use aurora_engine::{EngineError, LockWait, Stop};
use aurora_runtime::{Cluster, EmbeddedVolume, Instance};
use parking_lot::{Mutex, MutexGuard};

use crate::error::{Error, Result};

/// The engine of an embedded cluster.
pub type Engine = aurora_engine::Engine<EmbeddedVolume>;

/// Why a step did not finish.
#[derive(Debug)]
pub enum Halt {
    /// The engine needs something, or failed.
    Stop(Stop),
    /// The step failed outside of the engine.
    Failed(Error),
}

impl From<Stop> for Halt {
    fn from(stop: Stop) -> Halt {
        Halt::Stop(stop)
    }
}

impl From<Error> for Halt {
    fn from(error: Error) -> Halt {
        Halt::Failed(error)
    }
}

/// The result of one attempt at a step. A halted step has changed nothing and can be tried again.
pub type Tried<T> = Result<T, Halt>;

/// How far a statement got without blocking.
#[derive(Debug)]
pub enum Progress<T> {
    /// It finished.
    Done(T),
    /// It waits for a row lock. Register the wait with `Cluster::notify_lock`, then poll again.
    Lock(LockWait),
    /// It waits for storage or for another thread. Continue it in a thread that may block.
    Blocked,
}

/// How a caller blocks. The Python binding releases the GIL and checks for signals here.
pub trait Waiter: Copy {
    /// Runs a call that may block. The call polls its argument, and ends early once that returns true.
    fn block<T: Send>(
        self,
        call: impl FnOnce(&dyn Fn() -> bool) -> Result<T, aurora_runtime::Error> + Send,
    ) -> Result<T>;

    /// Takes a mutex whose holder may be blocked.
    fn lock<T: Send>(self, mutex: &Mutex<T>) -> MutexGuard<'_, T> {
        mutex.lock()
    }

    /// Fails if the caller was interrupted. Long work that does not block calls this between steps.
    fn check_interrupt(self) -> Result<()> {
        Ok(())
    }
}

/// The waiter of a plain thread that nothing interrupts.
#[derive(Clone, Copy, Debug)]
pub struct Thread;

impl Waiter for Thread {
    fn block<T: Send>(
        self,
        call: impl FnOnce(&dyn Fn() -> bool) -> Result<T, aurora_runtime::Error> + Send,
    ) -> Result<T> {
        Ok(call(&|| false)?)
    }
}

/// What a halted step waits for.
pub(crate) enum Wait {
    /// A row lock.
    Lock(LockWait),
    /// The step failed because of another commit, which is not durable yet. A crash could still
    /// undo that commit, so the error is reported only after the wait [15].
    Failure(Box<EngineError>),
    /// A page, a segment, an LSN, relief from back-pressure or a new writer.
    Storage {
        instance: Arc<Instance>,
        /// Whether the step must stay at this instance; otherwise it follows the writer.
        pinned: bool,
        stop: Stop,
    },
}

impl Wait {
    /// Decides whether a halt is a wait or a final error. Blocking and asynchronous callers share this decision.
    #[cold]
    pub(crate) fn of(
        halt: Halt,
        cluster: &Cluster,
        instance: Arc<Instance>,
        pinned: bool,
    ) -> Result<Wait> {
        let stop = match halt {
            Halt::Failed(error) => return Err(error),
            Halt::Stop(Stop::WaitLock(wait)) => return Ok(Wait::Lock(wait)),
            Halt::Stop(Stop::Failed(error)) => match error {
                _ if !cluster.is_there(error.rests_on()) => {
                    return Ok(Wait::Failure(Box::new(error)));
                }
                // The runtime knows whether these pass.
                EngineError::Volume(_) | EngineError::WriterMoved { .. } => Stop::Failed(error),
                EngineError::ReadOnlyInstance { .. } if !pinned => Stop::Failed(error),
                _ => return Err(error.into()),
            },
            Halt::Stop(stop) => stop,
        };
        Ok(Wait::Storage {
            instance,
            pinned,
            stop,
        })
    }
}
