//! A waiter behind a trait object.

use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};

use crate::error::Result;
use crate::step::Waiter;

type BlockingCall<'c> =
    dyn FnMut(&dyn Fn() -> bool) -> Result<(), aurora_runtime::Error> + Send + 'c;

/// [`Waiter`] as a trait object, for code that must not be generic.
pub trait Host {
    /// See [`Waiter::block`].
    fn block(&self, call: &mut BlockingCall<'_>) -> Result<()>;

    /// See [`Waiter::check_interrupt`].
    fn check_interrupt(&self) -> Result<()>;

    /// See [`Waiter::lock_timeout`].
    fn lock_timeout(&self) -> Option<Duration>;
}

impl<W: Waiter> Host for W {
    fn block(&self, call: &mut BlockingCall<'_>) -> Result<()> {
        Waiter::block(*self, call)
    }

    fn check_interrupt(&self) -> Result<()> {
        Waiter::check_interrupt(*self)
    }

    fn lock_timeout(&self) -> Option<Duration> {
        Waiter::lock_timeout(*self)
    }
}

/// The [`Waiter`] of a [`Host`].
#[derive(Clone, Copy)]
pub struct Via<'a>(pub &'a dyn Host);

impl Waiter for Via<'_> {
    fn block<T: Send>(
        self,
        call: impl FnOnce(&dyn Fn() -> bool) -> Result<T, aurora_runtime::Error> + Send,
    ) -> Result<T> {
        let (mut call, mut result) = (Some(call), None);
        self.0.block(&mut |interrupt| {
            result = call.take().map(|call| call(interrupt)).transpose()?;
            Ok(())
        })?;
        result.ok_or_else(|| aurora_runtime::Error::Interrupted.into())
    }

    fn lock<T: Send>(self, mutex: &Mutex<T>) -> MutexGuard<'_, T> {
        loop {
            if let Some(guard) = mutex.try_lock() {
                return guard;
            }
            // The holder may need what the host releases while it blocks, such as Python's GIL.
            let _ = self.0.block(&mut |_| {
                drop(mutex.lock());
                Ok(())
            });
        }
    }

    fn check_interrupt(self) -> Result<()> {
        self.0.check_interrupt()
    }

    fn lock_timeout(self) -> Option<Duration> {
        self.0.lock_timeout()
    }
}
