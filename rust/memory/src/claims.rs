//! Memory for work that other threads do, and that cannot stop to ask.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use crate::ledger::{self, own_limit, small_bytes, spill_mark};
use crate::shortage::{Shortage, WAIT_MAX, take};

/// Bytes that count as used until it is dropped.
#[derive(Debug)]
pub struct Claim(usize);

impl Claim {
    /// Waits for room, for work that holds `held` bytes already.
    pub fn new(
        held: usize,
        bytes: usize,
        interrupted: &dyn Fn() -> bool,
    ) -> Result<Claim, Shortage> {
        take(held, bytes, WAIT_MAX, interrupted).map(|()| Claim(bytes))
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        ledger::subtract(self.0);
    }
}

/// The sum of all allowances.
static ALLOWED: AtomicUsize = AtomicUsize::new(0);

/// The limit for work that spills at a size which is fixed when it starts. Most such work needs far less, so the
/// bytes do not count as used. They only make later allowances smaller.
#[derive(Debug)]
pub struct Allowance(usize);

impl Allowance {
    /// As much as is wanted, up to a quarter of what is free.
    pub fn new(wanted: usize) -> Allowance {
        let taken = ledger::used().saturating_add(ALLOWED.load(Relaxed));
        let free = spill_mark(own_limit()).saturating_sub(taken);
        let bytes = wanted.min((free / 4).max(2 * small_bytes()));
        ALLOWED.fetch_add(bytes, Relaxed);
        Allowance(bytes)
    }

    /// The limit.
    pub fn bytes(&self) -> usize {
        self.0
    }
}

impl Drop for Allowance {
    fn drop(&mut self) {
        ALLOWED.fetch_sub(self.0, Relaxed);
    }
}
