//! Values that a fork inherits. A child has none of the parent's threads, and its locks may stay held for ever.
//!
//! The child must not even drop such a value, as dropping joins threads and takes locks. [`ForkSafe`] leaks it there.

use std::mem::ManuallyDrop;
use std::ops::Deref;

pub(crate) use aurora_runtime::generation;
pub use aurora_runtime::watch_forks;

/// A value that is dropped only in the process that made it.
pub struct ForkSafe<T> {
    inner: ManuallyDrop<T>,
    generation: u32,
}

impl<T> ForkSafe<T> {
    /// Belongs to this process from now on.
    pub fn new(inner: T) -> ForkSafe<T> {
        ForkSafe {
            inner: ManuallyDrop::new(inner),
            generation: generation(),
        }
    }

    /// Whether this is a fork of the process that made it.
    #[inline]
    pub fn is_foreign(&self) -> bool {
        self.generation != generation()
    }

    /// What is inside. Only the process that made it may ask.
    pub(crate) fn into_inner(self) -> T {
        let mut this = ManuallyDrop::new(self);
        // SAFETY: `this` is never dropped or used again, so the value is moved out once.
        unsafe { ManuallyDrop::take(&mut this.inner) }
    }

    /// What is inside, to be changed.
    pub fn get_mut(&mut self) -> &mut T {
        &mut self.inner
    }
}

impl<T> Deref for ForkSafe<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.inner
    }
}

impl<T> Drop for ForkSafe<T> {
    fn drop(&mut self) {
        if !self.is_foreign() {
            // SAFETY: dropped once, here, and never used again.
            unsafe { ManuallyDrop::drop(&mut self.inner) }
        }
    }
}
