//! The waits for memory: it keeps the queue up to date, and does what that decides.

use std::fmt;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Mutex, OnceLock};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use aurora_fork::PerProcess;

use crate::admission::{self, note_pause};
use crate::allocator::purge_if_due;
use crate::ledger::{
    self, ACCOUNT, Account, Admission, is_short, locked, own_limit, refusal_mark, reserve_mark,
    small_bytes,
};
use crate::queue::{PROGRESS_LIFETIME, Queue, Request, Ticket, Verdict};
use crate::stacks::without_large_stack;
use crate::threads::are_many;
use crate::unseen::uncharged_bytes;

/// Freeing memory wakes nobody, so the oldest waiter polls. It wakes another that fits.
const FIRST_POLL_INTERVAL: Duration = Duration::from_millis(4);
/// The others poll only for their interrupts.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How often a running holder reports to the queue, if its size stays about the same.
const REPORT_INTERVAL: Duration = Duration::from_millis(200);
const NOBODY: usize = usize::MAX;

struct Shared {
    queue: Mutex<Queue<Thread>>,
    /// The bytes that the oldest waiter asks for, or [`NOBODY`].
    wanted: AtomicUsize,
}

static SHARED: PerProcess<Shared> = PerProcess::new(|| Shared {
    queue: Mutex::new(Queue::new()),
    wanted: AtomicUsize::new(NOBODY),
});
static HOOKS: OnceLock<WaitHooks> = OnceLock::new();

/// The budget has no room for some work.
#[derive(Clone, Copy, Debug)]
pub struct Shortage {
    /// What the work holds and asks for.
    pub needed: usize,
    /// The budget.
    pub limit: usize,
    /// Whether an interrupt has ended the wait for room. The caller then reports the interrupt instead.
    pub is_interrupted: bool,
}

impl fmt::Display for Shortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "out of memory: the process's budget of {} bytes is too full for work that needs {} or more; \
             handle less data at a time, try again later, or raise memory_bytes (--memory-bytes)",
            self.limit, self.needed
        )
    }
}

impl std::error::Error for Shortage {}

/// How a wait reaches the layers above. Each function is about the calling thread's statement.
pub struct WaitHooks {
    /// Learns that a wait begins or ends.
    pub show: fn(bool),
    /// Whether it should stop.
    pub is_interrupted: fn() -> bool,
    /// False if nobody is known to wait for its locks.
    pub may_block_others: fn() -> bool,
}

impl WaitHooks {
    /// Makes every wait use them.
    pub fn install(self) {
        let _ = HOOKS.set(self);
    }
}

/// Changes the queue, and wakes the waiter that may go on now.
pub(crate) fn update<T>(change: impl FnOnce(&mut Queue<Thread>) -> T) -> T {
    let mut queue = locked(&SHARED.queue);
    let result = change(&mut queue);
    let wanted = queue.first_waiter().map(|(_, bytes)| bytes);
    SHARED.wanted.store(wanted.unwrap_or(NOBODY), Relaxed);
    if wanted.is_some()
        && let Some(next) = queue.next_to_wake(ledger::used())
        && next.id() != thread::current().id()
    {
        next.unpark();
    }
    result
}

/// Whether some work waits for memory.
pub fn is_awaited() -> bool {
    SHARED.wanted.load(Relaxed) != NOBODY
}

fn ticket_of(account: &Account, queue: &mut Queue<Thread>) -> Ticket {
    if account.ticket.get() == 0 {
        account.ticket.set(queue.new_ticket());
    }
    account.ticket.get()
}

fn report_running(account: &Account, queue: &mut Queue<Thread>, bytes: usize, now: Instant) {
    let ticket = ticket_of(account, queue);
    queue.run(ticket, account.group(), bytes, now + PROGRESS_LIFETIME);
    account.reported.set(Some((bytes, now)));
}

/// Takes the thread's work out of the queue.
#[inline]
pub(crate) fn leave(account: &Account) {
    if account.ticket.get() != 0 {
        account.reported.set(None);
        update(|queue| queue.leave(account.ticket.take()));
        note_pause();
        account.admission.set(Admission::Small);
    }
}

/// Waits for a place. An interrupt ends the wait, and the caller's own check then finds it.
#[cold]
pub(crate) fn await_admission(account: &Account, interrupted: &dyn Fn() -> bool) {
    // Others may need the memory of a statement that has already become large, so it goes on.
    if account.own_bytes() > ledger::limit() / 64 || !are_many() {
        return account.admission.set(Admission::Passed);
    }
    let ticket = ticket_of(account, &mut locked(&SHARED.queue));
    if admission::ask(account, ticket) {
        return;
    }
    let hooks = HOOKS.get();
    let must_go_on = || {
        interrupted()
            || hooks.is_some_and(|it| (it.is_interrupted)())
            || account.may_hold_locks.get() && hooks.is_none_or(|it| (it.may_block_others)())
    };
    let is_statement = account.is_statement.replace(false);
    hooks.inspect(|it| (it.show)(true));
    without_large_stack(|| admission::wait(ticket, must_go_on));
    hooks.inspect(|it| (it.show)(false));
    account.is_statement.set(is_statement);
}

/// Tells the waiters that this thread's statement is getting on, so that they go on waiting for its memory. Returns
/// whether it holds enough for that to matter.
pub fn note_progress() -> bool {
    ACCOUNT.with(|account| {
        let (bytes, step) = (account.own_bytes(), small_bytes(ledger::limit()) / 4);
        if !account.is_statement.get() || bytes < step && account.ticket.get() == 0 {
            return false;
        }
        let now = Instant::now();
        let is_known = |(known, at): (usize, Instant)| {
            bytes.abs_diff(known) < step.max(known / 16) && now < at + REPORT_INTERVAL
        };
        if !account.reported.get().is_some_and(is_known) {
            update(|queue| report_running(account, queue, bytes, now));
            admission::keep_place(account, now);
        }
        true
    })
}

/// Call it now and then while the statement's client has taken no bytes `since` some time. Returns true if the statement
/// must end, because other work needs its memory.
pub fn note_stall(since: Instant) -> bool {
    ACCOUNT.with(|account| {
        let is_exhausted = ledger::used() + uncharged_bytes() > reserve_mark(ledger::limit());
        let mut queue = locked(&SHARED.queue);
        let ticket = ticket_of(account, &mut queue);
        queue.stall(ticket, account.group(), account.own_bytes(), since);
        account.reported.set(None);
        let must_end = queue.is_in_the_way(ticket, is_exhausted, Instant::now());
        if must_end {
            queue.note_yield(ledger::used());
        }
        must_end
    })
}

/// Lets something that has grown over many statements, such as a write buffer, grow further. If memory is short and
/// it is large, it waits or fails.
#[inline]
pub fn check_holder(held: usize, interrupted: &dyn Fn() -> bool) -> Result<(), Shortage> {
    match is_short() {
        true => take(held, 0, interrupted),
        false => Ok(()),
    }
}

/// Counts `bytes` as used for work that holds `held` already, once there is room.
pub(crate) fn take(
    held: usize,
    bytes: usize,
    interrupted: &dyn Fn() -> bool,
) -> Result<(), Shortage> {
    let (needed, limit) = (held.saturating_add(bytes), own_limit());
    let small = small_bytes(ledger::limit());
    if needed <= small {
        ledger::add(bytes);
        return Ok(());
    }
    let left_for_waiter = match SHARED.wanted.load(Relaxed) {
        wanted if wanted != NOBODY && held <= small => wanted,
        _ => 0,
    };
    purge_if_due(bytes);
    if ledger::add_within(bytes, refusal_mark(limit).saturating_sub(left_for_waiter)) {
        return Ok(());
    }
    take_in_queue(held, bytes, false, interrupted)
}

/// As [`take`], for work that has found no room or that `needs_turn`.
#[cold]
pub(crate) fn take_in_queue(
    held: usize,
    bytes: usize,
    needs_turn: bool,
    interrupted: &dyn Fn() -> bool,
) -> Result<(), Shortage> {
    let (needed, limit) = (held.saturating_add(bytes), own_limit());
    let waited = ACCOUNT.with(|account| {
        let request = Request {
            needed,
            bytes,
            limit,
            may_block_others: account.may_hold_locks.get(),
            needs_turn,
        };
        if needed > refusal_mark(limit) {
            return Err(false);
        }
        if account.may_wait.get() {
            return without_large_stack(|| wait(account, request, interrupted));
        }
        let mark = match (1..=small_bytes(ledger::limit())).contains(&bytes) {
            true => usize::MAX,
            false => request.highest_mark(),
        };
        ledger::add_within(bytes, mark).then_some(()).ok_or(false)
    });
    waited.map_err(|is_interrupted| Shortage {
        needed,
        limit,
        is_interrupted,
    })
}

/// The error tells whether it was interrupted.
#[cold]
fn wait(account: &Account, request: Request, interrupted: &dyn Fn() -> bool) -> Result<(), bool> {
    // An interrupt checks the budget too, and must not wait again.
    let is_statement = account.is_statement.replace(false);
    let held = (request.needed - request.bytes).saturating_sub(account.inherited.get());
    let held = held.max(if is_statement { account.own_bytes() } else { 0 });
    let (mut ticket, hooks) = (0, HOOKS.get());
    hooks.inspect(|it| (it.show)(true));
    let waited = loop {
        let may_block = request.may_block_others && hooks.is_none_or(|it| (it.may_block_others)());
        let (verdict, is_first) = update(|queue| {
            // The statement of a signal handler has used the account meanwhile, if it has lost its ticket.
            if ticket != ticket_of(account, queue) {
                ticket = account.ticket.get();
                queue.wait(ticket, account.group(), held, request, thread::current());
            }
            queue.set_may_block_others(ticket, may_block);
            let verdict = queue.decide(ticket, ledger::used(), Instant::now());
            let first = queue.first_waiter();
            (verdict, first.is_some_and(|(first, _)| first == ticket))
        });
        match verdict {
            Verdict::Take(mark) if ledger::add_within(request.bytes, mark) => break Ok(()),
            Verdict::Fail => break Err(false),
            _ if interrupted() || hooks.is_some_and(|it| (it.is_interrupted)()) => break Err(true),
            _ if is_first => thread::park_timeout(FIRST_POLL_INTERVAL),
            _ => thread::park_timeout(POLL_INTERVAL),
        }
        // While the budget is full, further statements should not grow.
        if is_short() {
            admission::keep_place(account, Instant::now());
        }
        purge_if_due(request.bytes);
    };
    hooks.inspect(|it| (it.show)(false));
    account.is_statement.set(is_statement);
    let bytes = held + waited.map_or(0, |()| request.bytes);
    match is_statement {
        true => update(|queue| report_running(account, queue, bytes, Instant::now())),
        false => leave(account),
    }
    waited
}
