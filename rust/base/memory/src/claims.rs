//! Memory for work that other threads do, and that cannot stop to ask.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use crate::ledger::{self, ACCOUNT, Account, own_limit, refusal_mark, small_bytes, spill_mark};
use crate::queue::Ticket;
use crate::shortage::{Shortage, take, update};

/// The work of a claim cannot report its progress, so others wait for it this long.
const CLAIM_LIFETIME: Duration = Duration::from_secs(60);

/// The sum of all claims.
static CLAIMED: AtomicUsize = AtomicUsize::new(0);

/// The bytes that a commit can still get for its pages. Claims were made for such pages, so they count as free here.
pub fn free_for_commit() -> usize {
    let used = ledger::used().saturating_sub(CLAIMED.load(Relaxed));
    let limit = own_limit();
    // A few hundred scattered rows must still commit while memory is short.
    refusal_mark(limit).saturating_sub(used).max(limit / 64)
}

/// Bytes that count as used until it is dropped.
#[derive(Debug)]
pub struct Claim {
    bytes: usize,
    /// Its place in the queue, unless it is small.
    ticket: Option<Ticket>,
}

impl Claim {
    /// Waits for room, for work that holds `held` bytes already.
    pub fn new(
        held: usize,
        bytes: usize,
        interrupted: &dyn Fn() -> bool,
    ) -> Result<Claim, Shortage> {
        take(held, bytes, interrupted)?;
        CLAIMED.fetch_add(bytes, Relaxed);
        let ticket = (bytes > small_bytes(ledger::limit())).then(|| {
            let (group, until) = (
                ACCOUNT.with(Account::group),
                Instant::now() + CLAIM_LIFETIME,
            );
            update(|queue| {
                let ticket = queue.new_ticket();
                queue.run(ticket, group, held + bytes, until);
                ticket
            })
        });
        Ok(Claim { bytes, ticket })
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        CLAIMED.fetch_sub(self.bytes, Relaxed);
        ledger::subtract(self.bytes);
        if let Some(ticket) = self.ticket {
            update(|queue| queue.leave(ticket));
        }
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
        // Work holds a second copy while it hands over its result.
        let taken = ledger::used().saturating_add(ALLOWED.load(Relaxed).saturating_mul(2));
        let free = spill_mark(own_limit()).saturating_sub(taken);
        let bytes = wanted.min((free / 4).max(2 * small_bytes(ledger::limit())));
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

/// The number of shares.
static SHARES: AtomicUsize = AtomicUsize::new(0);

/// An equal part of the memory for rows on their way to an operator. Such buffers cannot spill, so all of them
/// together must fit between the mark for spilling and the mark for refusing.
#[derive(Debug)]
pub struct Share(());

impl Share {
    /// Makes all other shares smaller until it is dropped.
    pub fn join() -> Share {
        SHARES.fetch_add(1, Relaxed);
        Share(())
    }

    /// Its size at present. Ask again before each buffer.
    pub fn bytes(&self) -> usize {
        ledger::limit() / 16 / SHARES.load(Relaxed).max(1)
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        SHARES.fetch_sub(1, Relaxed);
    }
}
