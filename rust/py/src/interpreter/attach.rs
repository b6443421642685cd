//! Attaching to the interpreter in code that foreign code calls, such as whoever reads an Arrow stream.

use std::fmt;

use pyo3::{Bound, Py, PyAny, Python, ffi};

use crate::interpreter::exit::{park_if_finalized, protect_thread};

/// Lets go of what was taken, also when the call panics.
struct Held(ffi::PyGILState_STATE);

impl Drop for Held {
    fn drop(&mut self) {
        // SAFETY: `Held` is made by `attached` alone, with the state that this thread was given there, and never leaves it.
        unsafe { ffi::PyGILState_Release(self.0) };
    }
}

/// Runs with the interpreter attached, whoever has let go of it.
///
/// `Python::attach` asks its own counter, which says "attached" in a thread that is within a method of ours. But that method may
/// have called pyarrow, which lets go of the interpreter without that counter and then asks us for the next batch.
pub fn attached<T>(call: impl FnOnce(Python<'_>) -> T) -> T {
    protect_thread();
    park_if_finalized();
    // SAFETY: the interpreter runs, or this thread is the one that finalizes it; the state is given back by `Held`, in this thread.
    let _held = Held(unsafe { ffi::PyGILState_Ensure() });
    // SAFETY: the thread is attached. `Python::attach` would refuse the thread that finalizes the interpreter.
    unsafe { Python::attach_unchecked(call) }
}

/// A Python object that the SQL crate may drop while it has released the GIL.
pub struct Carried(Option<Py<PyAny>>);

impl Carried {
    pub fn new(object: Py<PyAny>) -> Carried {
        Carried(Some(object))
    }

    pub fn get<'py>(&self, py: Python<'py>) -> &Bound<'py, PyAny> {
        self.0
            .as_ref()
            .expect("it is taken only by `drop`")
            .bind(py)
    }
}

impl Drop for Carried {
    fn drop(&mut self) {
        attached(|_| self.0 = None);
    }
}

impl fmt::Debug for Carried {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a Python object")
    }
}

impl fmt::Display for Carried {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// As the cause of an error, it is the exception that a function has raised.
impl std::error::Error for Carried {}
