//! Daemon threads at interpreter exit.
//!
//! Before 3.14, Python ends a thread with `pthread_exit` when it asks for the GIL during
//! finalization. That unwinds the stack, and aborts the process at the first Rust frame. Any Python
//! code that the binding calls can ask for the GIL, so no single call can be guarded. Instead, a
//! thread that uses the binding gets a cancellation handler, which runs before the unwinding and
//! parks the thread until the process ends. Python 3.14 does the same.

use std::ffi::{c_int, c_void};
use std::ptr::null_mut;
use std::sync::OnceLock;
use std::thread::{self, ThreadId};

use pyo3::marker::Ungil;
use pyo3::prelude::*;

/// Room for the C library's record of a handler, which has at most four words.
type Record = [usize; 4];

unsafe extern "C" {
    fn _pthread_cleanup_push(
        record: *mut Record,
        handler: extern "C" fn(*mut c_void),
        argument: *mut c_void,
    );
    fn _pthread_cleanup_pop(record: *mut Record, execute: c_int);
}

/// The thread that finalizes the interpreter, once it has begun to exit.
static EXITING: OnceLock<ThreadId> = OnceLock::new();

/// A thread's handler. The record is on the heap, because glibc runs a handler as soon as the
/// unwinding is past its record, which for an address outside the stack is at once.
struct Handler(*mut Record);

thread_local! {
    static HANDLER: Handler = Handler::push();
}

impl Handler {
    fn push() -> Handler {
        let record = Box::into_raw(Box::<Record>::default());
        // SAFETY: the record is large enough, and stays allocated until `drop` has removed it.
        unsafe { _pthread_cleanup_push(record, on_thread_exit, null_mut()) };
        Handler(record)
    }
}

impl Drop for Handler {
    fn drop(&mut self) {
        // SAFETY: `push` made and registered the record in this thread, which is ending and has no later handler.
        unsafe {
            _pthread_cleanup_pop(self.0, 0);
            drop(Box::from_raw(self.0));
        }
    }
}

extern "C" fn on_thread_exit(_: *mut c_void) {
    if EXITING.get().is_some() {
        park_forever();
    }
}

fn park_forever() -> ! {
    loop {
        thread::park();
    }
}

/// Lets the interpreter exit while this thread is inside the binding. Call it before running Python code.
#[inline]
pub fn protect_thread() {
    // It fails only in a thread that is already ending.
    let _ = HANDLER.try_with(|_| ());
}

/// [`Python::detach`], in a thread that the interpreter may end when it attaches again.
pub fn detach<T: Ungil>(py: Python<'_>, call: impl FnOnce() -> T + Ungil) -> T {
    protect_thread();
    py.detach(call)
}

/// Never returns in a thread that can no longer attach, because another thread has finalized the interpreter.
pub fn park_if_finalized() {
    if !is_running() && EXITING.get() != Some(&thread::current().id()) {
        park_forever();
    }
}

/// False once the interpreter has begun to shut down: what is dropped then must not attach.
pub fn is_running() -> bool {
    // SAFETY: it may be asked at any time and by any thread.
    unsafe { pyo3::ffi::Py_IsInitialized() != 0 }
}

#[pyfunction]
fn note_exit() {
    EXITING.get_or_init(|| thread::current().id());
}

/// Has the interpreter report its exit. Called when the module is loaded.
pub fn watch(module: &Bound<'_, PyModule>) -> PyResult<()> {
    let note = wrap_pyfunction!(note_exit, module)?;
    let atexit = module.py().import("atexit")?;
    atexit.call_method1("register", (note,)).map(drop)
}
