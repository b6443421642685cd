//! Operations on an event loop that could not be done at once.
//!
//! - What waits for a row's lock waits without a thread: hundreds of tasks may wait for one row, and a thread pool full of
//!   them would leave no thread to whoever is to give the lock back. The wake-up comes through the volume's completions, as a
//!   durable commit's does; then the operation is tried again.
//! - A commit waits in the same way for the commit gate.
//! - An error waits in the same way until the commit that caused it is durable.
//! - An operation that waits for a page continues in the loop's thread pool until it is done or meets one of those waits.
//! - The operations of one transaction are done one after the other, in the order in which they were called.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread::{self, ThreadId};
use std::time::Instant;

use aurora_engine::LockWait;
use aurora_session::{HeldError, Progress};
use parking_lot::Mutex;
use pyo3::exceptions::PyRuntimeError;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::{PyDict, PyTuple};

use crate::convert::errors::raise;
use crate::event_loop::cancel::CancelCommit;
use crate::event_loop::in_flight::InFlight;
use crate::event_loop::ready::{Failed, Ready, Unseen};
use crate::event_loop::running_loop;
use crate::exceptions::{Raise, is_a};
use crate::interpreter::hooks::hooks;
use crate::session::{OrRaise, raise_session};
use crate::statement::ops::Operation;
use crate::statement::txn::{AnyCall, Call, Core};

/// A loop and the thread that ran it.
struct Place {
    event_loop: Py<PyAny>,
    thread: ThreadId,
}

impl Place {
    /// Whether the loop runs in the calling thread. A thread runs one loop at a time, so the loop's own word is enough
    /// where it ran before: asking for the running one costs a call of the kernel. A loop that went on in another
    /// thread, while this one still uses the transaction, is not noticed.
    fn is_here(&self, py: Python<'_>) -> PyResult<bool> {
        if self.thread == thread::current().id() {
            let running = self
                .event_loop
                .call_method0(py, intern!(py, "is_running"))?;
            return running.is_truthy(py);
        }
        Ok(running_loop(py)?.is_some_and(|here| here.is(&self.event_loop)))
    }
}

/// A transaction as an event loop uses it.
pub struct AsyncCore {
    pub core: Arc<Core>,
    pub in_flight: Arc<InFlight>,
    /// Operations that are not done, in their order; the first is under way.
    line: Mutex<VecDeque<Py<Pending>>>,
    /// Where the transaction was begun, if a loop was running there.
    home: OnceLock<Option<Place>>,
    /// Immediate errors that nobody has awaited yet.
    unseen: Arc<Unseen>,
    /// Futures whose outcome nobody has retrieved: each failed operation with its error, and a commit with `None`.
    /// A future removes itself, because its traceback may then refer to the transaction.
    unseen_futures: PyOnceLock<Py<PyDict>>,
    /// Savepoints whose blocks are open, the innermost last.
    blocks: Mutex<Vec<usize>>,
}

impl AsyncCore {
    pub fn new(core: Core, in_flight: Arc<InFlight>) -> Arc<AsyncCore> {
        Arc::new(AsyncCore {
            core: Arc::new(core),
            in_flight,
            line: Mutex::default(),
            home: OnceLock::new(),
            unseen: Arc::default(),
            unseen_futures: PyOnceLock::new(),
            blocks: Mutex::default(),
        })
    }

    /// The transaction belongs to the running loop from now on.
    pub fn settle_here(&self, py: Python<'_>) -> PyResult<()> {
        let home = running_loop(py)?.map(|event_loop| Place {
            event_loop: event_loop.unbind(),
            thread: thread::current().id(),
        });
        let _ = self.home.set(home);
        Ok(())
    }

    /// Refuses an operation from another loop than the transaction's own.
    pub fn check_loop(&self, py: Python<'_>) -> PyResult<()> {
        let Some(Some(home)) = self.home.get() else {
            return Ok(());
        };
        if home.is_here(py)? {
            return Ok(());
        }
        let got = match running_loop(py)? {
            Some(_) => "another event loop",
            None => "no event loop",
        };
        let message = format!(
            "the transaction was used with {got} running: use it only on the event loop where it began"
        );
        Err(Raise::new(py, "AsyncMisuse", message).err())
    }

    /// The loop that runs the transaction, once [`AsyncCore::check_loop`] has found nothing wrong.
    pub fn event_loop<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        match self.home.get() {
            Some(Some(home)) => Ok(home.event_loop.bind(py).clone()),
            _ => require_loop(py),
        }
    }

    /// Gives up every change. Operations that wait for a lock find the transaction ended.
    pub fn roll_back(&self, py: Python<'_>) -> PyResult<()> {
        self.core.roll_back(py);
        let first = self.line.lock().front().map(|first| first.clone_ref(py));
        let Some(first) = first else { return Ok(()) };
        let waits = first.get().wait.lock().is_some();
        if waits {
            first.get().stop_waiting(py);
            Pending::try_again(first.bind(py))?;
        }
        Ok(())
    }

    /// Whether operations are not done.
    ///
    /// Finished ones leave the line first. Their callbacks run only in the loop's next turn, and a task that awaits a
    /// finished future goes on at once.
    pub fn is_busy(&self, py: Python<'_>) -> PyResult<bool> {
        loop {
            let first = self.line.lock().front().map(|first| first.clone_ref(py));
            let Some(first) = first else { return Ok(false) };
            if !first.get().is_done(py)? {
                return Ok(true);
            }
            Pending::leave_line(first.bind(py))?;
        }
    }

    /// The error of an operation that nobody knows of, as it was not awaited.
    pub fn unseen(&self, py: Python<'_>) -> Option<PyErr> {
        self.unseen.first(py).or_else(|| {
            let mut futures = self.unseen_futures.get(py)?.bind(py).iter();
            let (_, error) = futures.find(|(_, error)| !error.is_none())?;
            Some(PyErr::from_value(error))
        })
    }

    /// The future of a commit whose outcome nobody has retrieved or given up on.
    pub fn unseen_commit<'py>(&self, py: Python<'py>) -> PyResult<Option<Bound<'py, PyAny>>> {
        let futures = self.unseen_futures.get(py);
        let commit = futures.and_then(|all| all.bind(py).iter().find(|(_, error)| error.is_none()));
        let Some((future, _)) = commit else {
            return Ok(None);
        };
        if future.call_method0(intern!(py, "cancelled"))?.is_truthy()? {
            self.unseen_futures(py).del_item(future)?;
            return Ok(None);
        }
        Ok(Some(future))
    }

    /// Records a future of [`AsyncCore::new_future`] as that of the commit.
    pub fn watch_commit(&self, future: &Bound<'_, PyAny>) -> PyResult<()> {
        let py = future.py();
        self.unseen_futures(py).set_item(future, py.None())
    }

    /// A future that tells the transaction when its outcome is retrieved.
    pub fn new_future<'py>(&self, event_loop: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
        let py = event_loop.py();
        let make = hooks(py)?.operation_future.bind(py);
        make.call1((event_loop, self.unseen_futures(py)))
    }

    fn unseen_futures<'py>(&self, py: Python<'py>) -> &Bound<'py, PyDict> {
        let new = || PyDict::new(py).unbind();
        self.unseen_futures.get_or_init(py, new).bind(py)
    }

    /// The block of a savepoint begins: its number.
    pub fn enter_block(&self, py: Python<'_>) -> PyResult<usize> {
        self.check_block(py)?;
        let number = BLOCKS.fetch_add(1, Ordering::Relaxed);
        let around = open_blocks(py)?;
        let inside = [&around[..], &[number]].concat();
        block_variable(py)?.call_method1(intern!(py, "set"), (PyTuple::new(py, inside)?,))?;
        self.blocks.lock().push(number);
        Ok(number)
    }

    /// It ends; false if one that began later has not.
    pub fn leave_block(&self, py: Python<'_>, number: usize) -> PyResult<bool> {
        let mut around = open_blocks(py)?;
        around.retain(|block| *block != number);
        block_variable(py)?.call_method1(intern!(py, "set"), (PyTuple::new(py, around)?,))?;
        let mut blocks = self.blocks.lock();
        let is_last = blocks.last() == Some(&number);
        blocks.retain(|block| *block != number);
        Ok(is_last)
    }

    /// Refuses what a task does that is not within the innermost block: that would be taken back with it.
    pub fn check_block(&self, py: Python<'_>) -> PyResult<()> {
        let Some(innermost) = self.blocks.lock().last().copied() else {
            return Ok(());
        };
        if open_blocks(py)?.contains(&innermost) {
            return Ok(());
        }
        let message = "another task has a savepoint block open on this transaction: wait until that block ends";
        Err(Raise::new(py, "AsyncMisuse", message).err())
    }

    /// Starts the operation that `make` gives; the awaitable of its result, or of its error. The wrong use of a loop is
    /// refused at once.
    pub fn run<'py, O: Operation>(
        self: &Arc<Self>,
        py: Python<'py>,
        make: impl FnOnce() -> PyResult<O>,
    ) -> PyResult<Bound<'py, PyAny>> {
        match make().and_then(|op| self.start(py, Call::new(op))) {
            Err(error) if !is_a(py, &error, "AsyncMisuse") => Failed::with(py, error, &self.unseen),
            started => started,
        }
    }

    /// Starts a call; the awaitable of its result.
    pub fn start<'py>(
        self: &Arc<Self>,
        py: Python<'py>,
        mut call: impl AnyCall + 'static,
    ) -> PyResult<Bound<'py, PyAny>> {
        self.check_loop(py)?;
        self.check_block(py)?;
        let first = if self.is_busy(py)? {
            None
        } else {
            match call.poll(py, &self.core)? {
                Progress::Done(done) => return Ready::with(py, done),
                waits => Some(waits),
            }
        };
        self.enqueue(py, call, first)
    }

    /// Puts a call in the line and returns its future. `first` is the result of its first try, if it had one.
    pub fn enqueue<'py>(
        self: &Arc<Self>,
        py: Python<'py>,
        call: impl AnyCall + 'static,
        first: Option<Progress<Bound<'py, PyAny>>>,
    ) -> PyResult<Bound<'py, PyAny>> {
        let event_loop = self.event_loop(py)?;
        let future = self.new_future(&event_loop)?;
        let pending = Pending {
            txn: self.clone(),
            is_at_gate: AtomicBool::new(
                call.is_commit() && matches!(first, Some(Progress::Lock(_))),
            ),
            call: Mutex::new(Some(Box::new(call))),
            future: future.clone().unbind(),
            event_loop: event_loop.unbind(),
            wait: Mutex::new(None),
        };
        let pending = Bound::new(py, pending)?;
        // Called before whoever awaits the future goes on, as it is the first to ask for it.
        future.call_method1(intern!(py, "add_done_callback"), (pending.clone(),))?;
        self.line.lock().push_back(pending.clone().unbind());
        if let Some(waits) = first {
            Pending::go_on(&pending, waits)?;
        }
        Ok(future)
    }

    /// The first operation in the line is done: the next one's turn.
    fn next(&self, py: Python<'_>, done: &Bound<'_, Pending>) -> PyResult<()> {
        let mut line = self.line.lock();
        let Some(at) = line.iter().position(|pending| pending.is(done)) else {
            return Ok(());
        };
        line.remove(at);
        let next = line
            .front()
            .filter(|_| at == 0)
            .map(|next| next.clone_ref(py));
        drop(line);
        next.map_or(Ok(()), |next| Pending::try_again(next.bind(py)))
    }
}

/// The number of the next block.
static BLOCKS: AtomicUsize = AtomicUsize::new(0);
static BLOCK_VARIABLE: PyOnceLock<Py<PyAny>> = PyOnceLock::new();

/// The blocks of savepoints that a task is in are in its context, which the tasks that it starts take over.
fn block_variable(py: Python<'_>) -> PyResult<&Bound<'_, PyAny>> {
    let variable = BLOCK_VARIABLE.get_or_try_init(py, || {
        let class = py.import("contextvars")?.getattr("ContextVar")?;
        class
            .call1(("aurora_engine_savepoints",))
            .map(Bound::unbind)
    });
    variable.map(|variable| variable.bind(py))
}

fn open_blocks(py: Python<'_>) -> PyResult<Vec<usize>> {
    let blocks = block_variable(py)?.call_method1(intern!(py, "get"), (PyTuple::empty(py),))?;
    blocks.extract()
}

/// The loop that is running in this thread.
pub fn require_loop(py: Python<'_>) -> PyResult<Bound<'_, PyAny>> {
    running_loop(py)?.ok_or_else(|| {
        let message = "no event loop is running in this thread: await this in a coroutine, or use db.transaction()";
        Raise::new(py, "AsyncMisuse", message).err()
    })
}

/// A wait for a lock that a loop has registered.
struct Awaited {
    wait: LockWait,
    id: u64,
    begun: Instant,
    timer: Option<Py<PyAny>>,
}

/// An operation that was not done at once, and the future of its result. It is also the future's callback.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct Pending {
    txn: Arc<AsyncCore>,
    /// Whether it is a commit that waits for a lock on the loop. Its transaction is still open.
    is_at_gate: AtomicBool,
    call: Mutex<Option<Box<dyn AnyCall>>>,
    future: Py<PyAny>,
    event_loop: Py<PyAny>,
    wait: Mutex<Option<Awaited>>,
}

#[pymethods]
impl Pending {
    /// The future is done, or was cancelled by whoever awaited it.
    fn __call__(slf: &Bound<'_, Self>, future: &Bound<'_, PyAny>) -> PyResult<()> {
        let _ = future;
        Pending::leave_line(slf)
    }
}

impl Pending {
    /// Gives the next operation its turn. A second call does nothing.
    fn leave_line(slf: &Bound<'_, Self>) -> PyResult<()> {
        let (py, this) = (slf.py(), slf.get());
        this.stop_waiting(py);
        if this.is_at_gate.swap(false, Ordering::Relaxed) {
            // It was canceled or has timed out, and a commit ends its transaction whatever the outcome.
            this.txn.core.roll_back(py);
        }
        this.txn.next(py, slf)
    }

    /// Does what the operation waits for.
    fn go_on(slf: &Bound<'_, Self>, waits: Progress<Bound<'_, PyAny>>) -> PyResult<()> {
        let (py, this) = (slf.py(), slf.get());
        let waiting = match waits {
            Progress::Done(value) => return this.resolve(py, Ok(value)),
            Progress::Lock(wait) => Pending::await_lock(slf, wait),
            Progress::Durable(held) => {
                this.txn
                    .in_flight
                    .wait_cause(this.event_loop.bind(py), slf, held)
            }
            Progress::Blocked => Pending::go_to_pool(slf),
        };
        // Nothing would end a wait that could not begin, as after a close.
        waiting.or_else(|error| this.resolve(py, Err(error)))
    }

    /// The commit that caused the operation's error is durable, or the wait for it has failed.
    pub fn fail(
        &self,
        py: Python<'_>,
        held: HeldError,
        outcome: Result<(), aurora_runtime::Error>,
    ) -> PyResult<()> {
        let error = held.release(self.txn.core.db.cluster_any(py)?, outcome);
        self.resolve(py, Err(raise_session(py, error)))
    }

    /// The lock has come, or it is the operation's turn.
    pub fn try_again(slf: &Bound<'_, Self>) -> PyResult<()> {
        let (py, this) = (slf.py(), slf.get());
        if this.is_done(py)? {
            return Ok(());
        }
        if this.is_at_gate.swap(false, Ordering::Relaxed) {
            return Pending::submit_again(slf).or_else(|error| this.resolve(py, Err(error)));
        }
        let Some(mut call) = this.call.lock().take() else {
            return Ok(());
        };
        let tried = call.poll(py, &this.txn.core);
        *this.call.lock() = Some(call);
        match tried {
            Ok(waits) => Pending::go_on(slf, waits),
            Err(error) => this.resolve(py, Err(error)),
        }
    }

    /// Tries a commit again once the gate has opened.
    fn submit_again(slf: &Bound<'_, Self>) -> PyResult<()> {
        let (py, this) = (slf.py(), slf.get());
        let submitted = match this.txn.core.try_submit().or_raise(py)? {
            Progress::Done(submitted) => submitted,
            Progress::Lock(wait) => {
                this.is_at_gate.store(true, Ordering::Relaxed);
                return Pending::go_on(slf, Progress::Lock(wait));
            }
            Progress::Durable(held) => return Pending::go_on(slf, Progress::Durable(held)),
            Progress::Blocked => return Pending::go_on(slf, Progress::Blocked),
        };
        let (event_loop, future) = (this.event_loop.bind(py), this.future.bind(py));
        if let Some(commit) = submitted.forwarded() {
            let cancel = future.getattr(intern!(py, "on_cancel"))?;
            cancel.cast::<CancelCommit>()?.get().set_commit(py, commit);
        }
        (this.txn.in_flight).wait(event_loop, future, &this.txn.core, submitted)
    }

    /// The lock has come, or the cluster has closed.
    pub fn wake(slf: &Bound<'_, Self>, outcome: Result<(), aurora_runtime::Error>) -> PyResult<()> {
        let (py, this) = (slf.py(), slf.get());
        if let Some(awaited) = this.wait.lock().take() {
            this.stop_timer(py, &awaited);
        }
        match outcome {
            Ok(()) => Pending::try_again(slf),
            Err(error) => this.resolve(py, Err(raise(py, error))),
        }
    }

    fn await_lock(slf: &Bound<'_, Self>, wait: LockWait) -> PyResult<()> {
        let (py, this) = (slf.py(), slf.get());
        let event_loop = this.event_loop.bind(py);
        let timer = match this.txn.core.options.lock_timeout {
            Some(limit) => {
                let expired = Bound::new(py, Expired(slf.clone().unbind()))?;
                let timer = event_loop
                    .call_method1(intern!(py, "call_later"), (limit.as_secs_f64(), expired))?;
                Some(timer.unbind())
            }
            None => None,
        };
        let id = this.txn.in_flight.new_id();
        *this.wait.lock() = Some(Awaited {
            wait,
            id,
            begun: Instant::now(),
            timer,
        });
        this.txn.in_flight.wait_lock(event_loop, slf, &wait, id)
    }

    fn expire(slf: &Bound<'_, Self>) -> PyResult<()> {
        let (py, this) = (slf.py(), slf.get());
        let mut place = this.wait.lock();
        let Some(awaited) = &*place else {
            return Ok(());
        };
        let cluster = this.txn.core.db.cluster(py)?;
        let Err(error) = cluster.cancel_lock_wait(&awaited.wait, awaited.begun.elapsed()) else {
            // It has come after all; its wake-up is on the way.
            return Ok(());
        };
        this.txn.in_flight.forget(awaited.id);
        *place = None;
        drop(place);
        this.resolve(py, Err(raise(py, error)))
    }

    /// Nobody waits for the lock any more.
    fn stop_waiting(&self, py: Python<'_>) {
        let Some(awaited) = self.wait.lock().take() else {
            return;
        };
        self.stop_timer(py, &awaited);
        self.txn.in_flight.forget(awaited.id);
        if let Ok(cluster) = self.txn.core.db.cluster(py) {
            cluster.abandon_lock_wait(&awaited.wait);
        }
    }

    fn stop_timer(&self, py: Python<'_>, awaited: &Awaited) {
        if let Some(timer) = &awaited.timer {
            // Cancelling a timer cannot fail.
            let _ = timer.call_method0(py, intern!(py, "cancel"));
        }
    }

    fn go_to_pool(slf: &Bound<'_, Self>) -> PyResult<()> {
        let (py, this) = (slf.py(), slf.get());
        let job = Bound::new(py, PoolJob(slf.clone().unbind()))?;
        let running =
            this.event_loop
                .call_method1(py, intern!(py, "run_in_executor"), (py.None(), job))?;
        let back = Bound::new(py, PoolDone(slf.clone().unbind()))?;
        running.call_method1(py, intern!(py, "add_done_callback"), (back,))?;
        Ok(())
    }

    fn is_done(&self, py: Python<'_>) -> PyResult<bool> {
        self.future
            .call_method0(py, intern!(py, "done"))?
            .is_truthy(py)
    }

    fn resolve(&self, py: Python<'_>, outcome: PyResult<Bound<'_, PyAny>>) -> PyResult<()> {
        // A task that was cancelled while it waited has cancelled the future.
        if self.is_done(py)? {
            return Ok(());
        }
        match outcome {
            Ok(value) => self
                .future
                .call_method1(py, intern!(py, "set_result"), (value,))?,
            Err(error) => {
                let (error, unseen) = (error.into_value(py), self.txn.unseen_futures(py));
                // A commit is there already.
                if !unseen.contains(&self.future)? {
                    unseen.set_item(&self.future, &error)?;
                }
                self.future
                    .call_method1(py, intern!(py, "set_exception"), (error,))?
            }
        };
        Ok(())
    }
}

/// The end of a loop's patience with a lock.
#[pyclass(module = "aurora_engine._engine", frozen)]
struct Expired(Py<Pending>);

#[pymethods]
impl Expired {
    fn __call__(&self, py: Python<'_>) -> PyResult<()> {
        Pending::expire(self.0.bind(py))
    }
}

/// What an operation that comes back from the pool waits for on the loop.
#[pyclass(module = "aurora_engine._engine", frozen)]
struct Wanted(Want);

enum Want {
    Lock(LockWait),
    Durable(HeldError),
}

/// An operation in the loop's thread pool.
#[pyclass(module = "aurora_engine._engine", frozen)]
struct PoolJob(Py<Pending>);

#[pymethods]
impl PoolJob {
    fn __call__(&self, py: Python<'_>) -> PyResult<Py<PyAny>> {
        let this = self.0.get();
        let Some(mut call) = this.call.lock().take() else {
            return Err(PyRuntimeError::new_err(
                "the operation is already running in another thread",
            ));
        };
        let outcome = call.resume(py, &this.txn.core);
        *this.call.lock() = Some(call);
        let wanted = |want| Py::new(py, Wanted(want)).map(Py::into_any);
        match outcome? {
            Progress::Lock(wait) => wanted(Want::Lock(wait)),
            Progress::Durable(held) => wanted(Want::Durable(held)),
            Progress::Done(value) => Ok(value.unbind()),
            Progress::Blocked => Err(PyRuntimeError::new_err(
                "the operation did not finish in the thread pool",
            )),
        }
    }
}

/// An operation has come back from the pool, on the loop's thread.
#[pyclass(module = "aurora_engine._engine", frozen)]
struct PoolDone(Py<Pending>);

#[pymethods]
impl PoolDone {
    fn __call__(&self, py: Python<'_>, running: &Bound<'_, PyAny>) -> PyResult<()> {
        let pending = self.0.bind(py);
        match running.call_method0(intern!(py, "result")) {
            Err(error) => pending.get().resolve(py, Err(error)),
            Ok(value) => match value.cast::<Wanted>().map(|wanted| &wanted.get().0) {
                Ok(Want::Lock(wait)) if pending.get().is_done(py)? => {
                    // Cancelled meanwhile: its place in the queue is of no use.
                    let cluster = pending.get().txn.core.db.cluster(py)?;
                    cluster.abandon_lock_wait(wait);
                    Ok(())
                }
                Ok(Want::Lock(wait)) => Pending::go_on(pending, Progress::Lock(*wait)),
                Ok(Want::Durable(held)) => Pending::go_on(pending, Progress::Durable(held.clone())),
                Err(_) => pending.get().resolve(py, Ok(value)),
            },
        }
    }
}
