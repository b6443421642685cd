//! The outcomes of a restartable step, and how a caller blocks.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use aurora_engine::{EngineError, LockWait, Stop};
use aurora_page::Lsn;
use aurora_proto::Volume;
use aurora_runtime::Instance;
use parking_lot::{Mutex, MutexGuard};

use crate::backend::Backend;
use crate::error::{Error, Result};

pub use crate::backend::Engine;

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

/// How far a statement or a submit got without blocking.
#[derive(Debug)]
pub enum Progress<T> {
    /// It finished.
    Done(T),
    /// It waits for a row lock. Register the wait with `Cluster::notify_lock`, then poll again.
    Lock(LockWait),
    /// It failed because of a commit that is not durable yet. Register [`HeldError::durable_at`] with
    /// `Cluster::notify_durable`, then report [`HeldError::release`].
    Durable(HeldError),
    /// It waits for storage or for another thread. Continue it in a thread that may block.
    Blocked,
}

/// An error that another commit caused. A crash could still undo that commit, so the error is
/// reported only once the commit is durable [15].
#[derive(Clone, Debug)]
pub struct HeldError {
    pub(crate) error: Box<EngineError>,
    lsn: Lsn,
}

impl HeldError {
    /// The LSN that must be durable before the error is reported.
    pub fn durable_at(&self) -> Lsn {
        self.lsn
    }

    /// The error to report, given the outcome that `Cluster::notify_durable` delivered. A blocking call reports the
    /// same.
    pub fn release(self, cluster: &Backend, outcome: Result<(), aurora_runtime::Error>) -> Error {
        match outcome {
            // The outcome is the committer's, who also gets an error if the writer crashed after the commit became
            // durable.
            Err(failure) if !cluster.is_durable_in_timeline(self.lsn) => failure.into(),
            _ => {
                cluster.publish(self.lsn);
                (*self.error).into()
            }
        }
    }
}

/// How a caller blocks. The Python binding releases the GIL and checks for signals here.
pub trait Waiter: Copy {
    /// Runs a call that may block. The call polls its argument, and ends early once that returns true.
    fn block<T: Send>(
        self,
        call: impl FnOnce(&dyn Fn() -> bool) -> Result<T, aurora_runtime::Error> + Send,
    ) -> Result<T>;

    /// As [`Waiter::block`], for a call that waits for a lock of another transaction, which may never end.
    fn block_for_lock(
        self,
        call: impl FnOnce(&dyn Fn() -> bool) -> Result<(), aurora_runtime::Error> + Send,
    ) -> Result<()> {
        self.block(call)
    }

    /// Takes a mutex whose holder may be blocked.
    fn lock<T: Send>(self, mutex: &Mutex<T>) -> MutexGuard<'_, T> {
        mutex.lock()
    }

    /// Fails if the caller was interrupted. Long work that does not block calls this between steps.
    fn check_interrupt(self) -> Result<()> {
        Ok(())
    }

    /// How long the caller waits for a lock, if it has a limit other than its transaction's.
    fn lock_timeout(self) -> Option<Duration> {
        None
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

/// The waiter of a thread that may block, and stops once the function returns true.
#[derive(Clone, Copy)]
pub struct Interruptible<'a>(pub &'a dyn Fn() -> bool);

impl Waiter for Interruptible<'_> {
    fn block<T: Send>(
        self,
        call: impl FnOnce(&dyn Fn() -> bool) -> Result<T, aurora_runtime::Error> + Send,
    ) -> Result<T> {
        Ok(call(self.0)?)
    }

    fn check_interrupt(self) -> Result<()> {
        match (self.0)() {
            true => Err(aurora_runtime::Error::Interrupted.into()),
            false => Ok(()),
        }
    }
}

/// [`Waiter::block`] for a call that returns this crate's errors.
pub fn block<T: Send>(
    waiter: impl Waiter,
    call: impl FnOnce(&dyn Fn() -> bool) -> Result<T> + Send,
) -> Result<T> {
    waiter.block(|interrupt| {
        let interrupted = Cell::new(false);
        let result = call(&|| {
            let now = interrupt();
            interrupted.set(interrupted.get() || now);
            now
        });
        // The scan kernel reports an interrupted read of a long value as an error of its own.
        match result {
            Err(_) if interrupted.get() => Err(aurora_runtime::Error::Interrupted),
            result => Ok(result),
        }
    })?
}

/// What a halted step waits for.
pub(crate) enum Wait {
    /// A row lock.
    Lock(LockWait),
    /// The commit that made the step fail.
    Failure(HeldError),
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
        cluster: &Backend,
        instance: Arc<Instance>,
        pinned: bool,
    ) -> Result<Wait> {
        let stop = match halt {
            Halt::Failed(error) => return Err(error),
            Halt::Stop(Stop::WaitLock(wait)) => return Ok(Wait::Lock(wait)),
            Halt::Stop(Stop::Failed(error)) => match *error {
                _ if !cluster.is_durable_in_timeline(error.depends_on_lsn()) => {
                    let lsn = error
                        .depends_on_lsn()
                        .min(instance.volume().last_assigned_lsn());
                    return Ok(Wait::Failure(HeldError { error, lsn }));
                }
                // The runtime knows whether these pass.
                EngineError::Volume(_) | EngineError::WriterMoved { .. } => Stop::Failed(error),
                EngineError::ReadOnlyInstance { .. } if !pinned => Stop::Failed(error),
                _ => {
                    cluster.publish(error.depends_on_lsn());
                    return Err((*error).into());
                }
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
