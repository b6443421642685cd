//! The statement that a thread runs. Its size is what the thread has allocated and not freed since it began.

use std::marker::PhantomData;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use crate::allocator::purge_if_due;
use crate::ledger::{self, ACCOUNT, Account, Admission};
use crate::shortage::{
    Shortage, await_admission, check_holder, leave, note_progress, take, take_in_queue,
};
use crate::stacks::ORDINARY_BYTES;
use crate::threads::are_many;

/// Smaller values need no [`reserve`]: the next [`check`] comes soon enough.
pub const LARGE_BYTES: usize = 64 << 10;

/// A statement, as the threads that help it know it.
#[derive(Clone, Copy)]
pub struct Lead {
    held: usize,
    group: usize,
    may_hold_locks: bool,
}

impl Lead {
    /// This thread's statement, unless there is none or it is [`Spilling`].
    pub fn current() -> Option<Lead> {
        ACCOUNT.with(|account| {
            account.is_statement.get().then(|| Lead {
                held: account.held.get(),
                group: account.group(),
                may_hold_locks: account.may_hold_locks.get(),
            })
        })
    }
}

/// While it lives, the thread's work can be refused.
pub struct Statement {
    was_statement: bool,
    /// The thread's `inherited` and `lead_group` before.
    outer: (usize, usize),
    _stays_on_its_thread: PhantomData<*const ()>,
}

impl Statement {
    /// Begins a statement that holds nothing yet.
    #[inline]
    pub fn begin() -> Statement {
        Statement::helping(Lead {
            held: 0,
            group: 0,
            may_hold_locks: true,
        })
    }

    /// Begins a helper thread's part of a statement.
    #[inline]
    pub fn helping(lead: Lead) -> Statement {
        ACCOUNT.with(|account| {
            account.held.set(lead.held);
            account.may_hold_locks.set(lead.may_hold_locks);
            Statement {
                was_statement: account.is_statement.replace(true),
                outer: (
                    account.inherited.replace(lead.held),
                    account.lead_group.replace(lead.group),
                ),
                _stays_on_its_thread: PhantomData,
            }
        })
    }

    /// Charges this thread's statement with what its helper threads have allocated.
    pub fn adopt(bytes: usize) {
        ACCOUNT.with(|account| account.held.set(account.held.get().saturating_add(bytes)));
    }
}

impl Drop for Statement {
    #[inline]
    fn drop(&mut self) {
        ACCOUNT.with(|account| {
            withdraw_promise(account);
            leave(account);
            account.inherited.set(self.outer.0);
            account.lead_group.set(self.outer.1);
            account.raised_limit.set(0);
            account.may_hold_locks.set(true);
            account.is_statement.set(self.was_statement);
        });
    }
}

/// While it lives, the thread's statement neither waits nor fails for lack of memory, because it is making room.
pub struct Spilling {
    was_statement: bool,
    _stays_on_its_thread: PhantomData<*const ()>,
}

impl Spilling {
    /// The statement begins to write its rows to a file.
    pub fn begin() -> Spilling {
        Spilling {
            was_statement: ACCOUNT.with(|account| account.is_statement.replace(false)),
            _stays_on_its_thread: PhantomData,
        }
    }
}

impl Drop for Spilling {
    fn drop(&mut self) {
        ACCOUNT.with(|account| account.is_statement.set(self.was_statement));
    }
}

#[inline]
fn withdraw_promise(account: &Account) {
    let promised = account.promised.take();
    if promised > 0 {
        ledger::subtract(promised);
    }
}

/// The size of this thread's statement.
#[inline]
pub fn held() -> usize {
    ACCOUNT.with(|account| account.held.get())
}

/// Says whether this thread's statement may hold locks, as it is taken to at its start. Without any, it cannot be part
/// of a deadlock, and waits even for the memory of statements that wait for locks.
#[inline]
pub fn note_locks(may_hold: bool) {
    ACCOUNT.with(|account| account.may_hold_locks.set(may_hold));
}

/// Does work that gets memory at once or not at all. It may use the reserve out of turn.
#[inline]
pub fn without_waiting<T>(work: impl FnOnce() -> T) -> T {
    struct Restore(bool);
    impl Drop for Restore {
        fn drop(&mut self) {
            ACCOUNT.with(|account| account.may_wait.set(self.0));
        }
    }
    let _restore = Restore(ACCOUNT.with(|account| account.may_wait.replace(false)));
    work()
}

/// Lets this thread's statement act as if the budget were so large.
pub fn raise_limit(bytes: usize) {
    ACCOUNT.with(|account| account.raised_limit.set(bytes));
}

/// A point at which a statement can wait or fail. It also counts as progress.
pub fn check(interrupted: &dyn Fn() -> bool) -> Result<(), Shortage> {
    purge_if_due(0);
    if note_progress() {
        take_place(interrupted);
    }
    if !ledger::is_short() {
        return Ok(());
    }
    ACCOUNT.with(|account| {
        withdraw_promise(account);
        match account.is_statement.get() {
            true => check_holder(account.held.get(), interrupted),
            false => Ok(()),
        }
    })
}

/// Waits for the statement's turn in a crowd. Call it before work that grows without passing a [`check`].
pub fn admit() {
    if are_many() {
        take_place(&|| false);
    }
}

fn take_place(interrupted: &dyn Fn() -> bool) {
    ACCOUNT.with(|account| {
        let is_lead = account.is_statement.get() && account.lead_group.get() == 0;
        if account.admission.get() == Admission::Small && is_lead && account.may_wait.get() {
            await_admission(account, interrupted);
        }
    });
}

/// Gives up what [`reserve`] has promised and the statement has not allocated.
pub fn end_promise() {
    ACCOUNT.with(withdraw_promise);
}

/// Asks before the statement allocates so many bytes. They count as used at once, so that many threads cannot all be
/// granted the same room. The promise replaces the last one, and the thread's allocations use it up.
#[inline]
pub fn reserve(bytes: usize) -> Result<(), Shortage> {
    match bytes < LARGE_BYTES {
        true => Ok(()),
        false => ACCOUNT.with(|account| promise(account, bytes)),
    }
}

fn promise(account: &Account, bytes: usize) -> Result<(), Shortage> {
    if !account.is_statement.get() || bytes <= account.promised.get() {
        return Ok(());
    }
    withdraw_promise(account);
    // With some spare, a value that grows in a loop seldom gets this far.
    let bytes = bytes.saturating_add(bytes / 32);
    take(account.held.get(), bytes, &|| false)?;
    account.promised.set(bytes);
    note_progress();
    Ok(())
}

/// The sum of all [`Frames`].
static FRAMES: AtomicUsize = AtomicUsize::new(0);

/// Frames that count as a part of the thread's statement until this is dropped. The allocator does not see them.
pub struct Frames {
    bytes: usize,
    _stays_on_its_thread: PhantomData<*const ()>,
}

impl Frames {
    /// Call it at each level of a recursion. Now and then it charges the frames so far, and so may wait or fail.
    pub fn charge() -> Result<Option<Frames>, Shortage> {
        ACCOUNT.with(|account| {
            let bytes = aurora_stack::used().saturating_sub(account.frames.get());
            if bytes < ORDINARY_BYTES || !account.is_statement.get() {
                return Ok(None);
            }
            // A recursion cannot spill, so several that filled the budget together would be in a deadlock.
            match FRAMES.load(Relaxed) > ledger::limit() / 32 {
                true => take_in_queue(account.held.get(), bytes, true, &|| false)?,
                false => take(account.held.get(), bytes, &|| false)?,
            }
            FRAMES.fetch_add(bytes, Relaxed);
            account.frames.set(account.frames.get() + bytes);
            account.held.set(account.held.get() + bytes);
            Ok(Some(Frames {
                bytes,
                _stays_on_its_thread: PhantomData,
            }))
        })
    }
}

impl Drop for Frames {
    fn drop(&mut self) {
        FRAMES.fetch_sub(self.bytes, Relaxed);
        ledger::subtract(self.bytes);
        ACCOUNT.with(|account| {
            account.frames.set(account.frames.get() - self.bytes);
            (account.held).set(account.held.get().saturating_sub(self.bytes));
        });
    }
}
