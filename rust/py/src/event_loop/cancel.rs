//! Cancels an asyncio commit that waits for the commit gate.

use std::sync::{Arc, Weak};

use aurora_runtime::ForwardedCommit;
use aurora_session::{Error, Waiter};
use parking_lot::{Mutex, MutexGuard};
use pyo3::prelude::*;

use crate::session::Gil;
use crate::statement::txn::Core;

/// The `on_cancel` of a commit's future. Its references are weak, because the future may outlive the transaction.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct CancelCommit {
    core: Weak<Core>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    commit: Weak<ForwardedCommit>,
    is_canceled: bool,
}

impl CancelCommit {
    pub fn new(core: &Arc<Core>) -> CancelCommit {
        CancelCommit {
            core: Arc::downgrade(core),
            state: Mutex::default(),
        }
    }

    /// Sets the commit once it has been sent, and cancels it if its future is already canceled.
    pub fn set_commit(&self, py: Python<'_>, commit: Weak<ForwardedCommit>) {
        self.state.lock().commit = commit;
        self.cancel_if_requested(py);
    }

    fn cancel_if_requested(&self, py: Python<'_>) {
        let state = self.state.lock();
        let commit = state.commit.upgrade().filter(|_| state.is_canceled);
        drop(state);
        let Some((commit, core)) = commit.zip(self.core.upgrade()) else {
            return;
        };
        if let Ok(cluster) = core.db.cluster(py)
            && let Some(member) = cluster.member()
        {
            member.cancel_forwarded(&commit);
        }
    }
}

#[pymethods]
impl CancelCommit {
    fn __call__(&self, py: Python<'_>) {
        self.state.lock().is_canceled = true;
        self.cancel_if_requested(py);
    }
}

/// The waiter of a commit that this process numbers itself. Once its future is canceled, it waits for no lock.
#[derive(Clone, Copy)]
pub struct Cancelable<'a>(pub Gil<'a>, pub &'a CancelCommit);

impl Waiter for Cancelable<'_> {
    fn block<T: Send>(
        self,
        call: impl FnOnce(&dyn Fn() -> bool) -> Result<T, aurora_runtime::Error> + Send,
    ) -> Result<T, Error> {
        self.0.block(call)
    }

    fn block_for_lock(
        self,
        call: impl FnOnce(&dyn Fn() -> bool) -> Result<(), aurora_runtime::Error> + Send,
    ) -> Result<(), Error> {
        let state = &self.1.state;
        self.block(|interrupt| call(&|| interrupt() || state.lock().is_canceled))
    }

    fn lock<T: Send>(self, mutex: &Mutex<T>) -> MutexGuard<'_, T> {
        self.0.lock(mutex)
    }

    fn check_interrupt(self) -> Result<(), Error> {
        self.0.check_interrupt()
    }
}
