//! Lets a timeout or a cancel request stop a function that takes long.
//!
//! Whoever runs a statement says with [`watching`] how to find out whether it should stop. A loop whose length depends on
//! its data reports its work to [`spend`], which asks now and then. A unit of work is about that of looking at one byte.
//!
//! The check belongs to the thread and not to the [`Context`](crate::Context), because it borrows from the caller, and
//! because the planner calls functions without a session.

use std::cell::Cell;
use std::ptr::NonNull;
use std::sync::{Arc, LazyLock};

use crate::error::{Error, Result, SqlState};

/// A check costs about as much as a hundred units.
const UNITS_PER_CHECK: usize = 1 << 16;
/// [`step`] reports this many rounds of a loop at a time.
const STEPS_AT_ONCE: usize = 1 << 10;
/// The length of a piece of a long string.
const PIECE_BYTES: usize = 1 << 16;

type Check<'a> = dyn Fn() -> Result<()> + 'a;

thread_local! {
    /// Points into a frame of [`watching`] that is still running.
    static CHECK: Cell<Option<NonNull<Check<'static>>>> = const { Cell::new(None) };
    /// The units until the next check. None are left after one that has failed.
    static LEFT: Cell<usize> = const { Cell::new(UNITS_PER_CHECK) };
}

/// Puts the earlier check back when it is dropped.
struct Replaced(Option<NonNull<Check<'static>>>);

impl Replaced {
    fn by(check: Option<NonNull<Check<'static>>>) -> Replaced {
        Replaced(CHECK.replace(check))
    }

    fn ask(&self) -> Result<()> {
        // SAFETY: a `Replaced` is a local of a function that runs within the `watching` that has set its pointer.
        self.0.map_or(Ok(()), |check| unsafe { check.as_ref() }())
    }
}

impl Drop for Replaced {
    fn drop(&mut self) {
        CHECK.set(self.0);
    }
}

/// Does `work`, in which long functions fail with the error of `check`, or of a check that is already in force.
///
/// Once `check` has failed because the statement should stop, it must keep failing.
#[inline]
pub fn watching<T>(check: &dyn Fn() -> Result<()>, work: impl FnOnce() -> T) -> T {
    let outer = Replaced::by(None);
    let both = || check().and_then(|()| outer.ask());
    let both: NonNull<Check<'_>> = NonNull::from(&both as &Check<'_>);
    // SAFETY: only the lifetime changes, and `_inner` removes the pointer before the closure is dropped.
    let both = unsafe { std::mem::transmute::<NonNull<Check<'_>>, NonNull<Check<'static>>>(both) };
    let _inner = Replaced::by(Some(both));
    work()
}

/// As [`watching`], but `check` replaces the checks that are in force. So they do not pile up in a deep recursion.
#[inline]
pub fn watching_only<T>(check: &dyn Fn() -> Result<()>, work: impl FnOnce() -> T) -> T {
    let _outer = Replaced::by(None);
    watching(check, work)
}

/// Does `work` to its end, for a caller that cannot fail. Its only errors must be those of [`spend`].
pub(crate) fn unwatched<T>(work: impl FnOnce() -> Result<T>) -> T {
    let (_outer, left) = (Replaced::by(None), LEFT.get());
    let done = work();
    LEFT.set(left);
    done.unwrap_or_else(|error| unreachable!("work that nothing can stop has failed: {error}"))
}

/// Does `work` without the check that is in force, and fails it after so many units instead.
pub fn limited<T>(units: usize, work: impl FnOnce() -> Result<T>) -> Result<T> {
    let checks = Cell::new(0);
    let check = || match checks.replace(checks.get() + 1) < units / UNITS_PER_CHECK {
        true => Ok(()),
        false => Err(SqlState::PROGRAM_LIMIT_EXCEEDED
            .error("an expression of the table takes too long to compute; simplify it")),
    };
    let (_outer, left) = (Replaced::by(None), LEFT.replace(UNITS_PER_CHECK));
    let done = watching(&check, || {
        work().and_then(|value| confirm().map(|()| value))
    });
    LEFT.set(left.saturating_sub(checks.get() * UNITS_PER_CHECK));
    done
}

/// Reports work, and fails if the statement should stop.
#[inline]
pub fn spend(units: usize) -> Result<()> {
    let left = LEFT.get().saturating_sub(units);
    LEFT.set(left);
    if left == 0 { check() } else { Ok(()) }
}

/// Fails if the last check has, even though its error was ignored.
///
/// Some code takes any error for an answer, such as "this is no JSON". Call this before a result is kept.
#[inline]
pub fn confirm() -> Result<()> {
    spend(0)
}

/// Fails if the statement should stop.
#[cold]
pub fn check() -> Result<()> {
    // The check may run a signal handler, whose own statements it does not apply to.
    let asked = Replaced::by(None).ask();
    LEFT.set(if asked.is_ok() { UNITS_PER_CHECK } else { 0 });
    asked
}

/// A wait for memory that an interrupt has ended gives the interrupt's error.
impl From<aurora_memory::Shortage> for Error {
    fn from(shortage: aurora_memory::Shortage) -> Error {
        let interrupt = shortage.is_interrupted.then(check).and_then(Result::err);
        interrupt.unwrap_or_else(|| SqlState::OUT_OF_MEMORY.error(shortage.to_string()))
    }
}

/// Frees a value of very many parts. If the statement has been stopped, another thread does it, so that the error need
/// not wait. A statement that goes on frees its own values, because its memory is counted by thread.
#[cold]
pub(crate) fn free_large(value: impl Send + 'static) {
    const THREADS_MAX: usize = 16;
    /// Each thread holds a clone, which counts it.
    static THREADS: LazyLock<Arc<()>> = LazyLock::new(Arc::default);
    if LEFT.get() > 0 {
        return;
    }
    let counted = Arc::clone(&*THREADS);
    if Arc::strong_count(&counted) - 1 <= THREADS_MAX {
        // If no thread can start, this one drops the closure and the value.
        let thread = std::thread::Builder::new().name("aurora-free".into());
        let _ = thread.spawn(move || drop((value, counted)));
    }
}

/// [`spend`] for a loop with cheap rounds, given a number that grows by one in each.
#[inline]
pub(crate) fn step(round: usize) -> Result<()> {
    match round % STEPS_AT_ONCE == STEPS_AT_ONCE - 1 {
        true => spend(16 * STEPS_AT_ONCE),
        false => Ok(()),
    }
}

/// The items, each of which is cheap to find and to use.
pub(crate) fn paced<T>(items: impl Iterator<Item = T>) -> impl Iterator<Item = Result<T>> {
    (items.enumerate()).map(|(round, item)| step(round).map(|()| item))
}

/// [`Iterator::any`] with a test that may be interrupted.
pub(crate) fn try_any<T>(
    items: impl IntoIterator<Item = T>,
    mut test: impl FnMut(T) -> Result<bool>,
) -> Result<bool> {
    for item in items {
        if test(item)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// [`Iterator::all`] with a test that may be interrupted.
pub(crate) fn try_all<T>(
    items: impl IntoIterator<Item = T>,
    mut test: impl FnMut(T) -> Result<bool>,
) -> Result<bool> {
    Ok(!try_any(items, |item| Ok(!test(item)?))?)
}

/// The bytes in pieces that take little time each.
pub(crate) fn byte_pieces(bytes: &[u8]) -> impl Iterator<Item = Result<&[u8]>> {
    (bytes.chunks(PIECE_BYTES)).map(|piece| spend(piece.len()).map(|()| piece))
}

/// The text in pieces that take little time each.
pub(crate) struct Pieces<'a>(pub &'a str);

impl Pieces<'_> {
    /// The start of the character that has this byte.
    fn boundary(&self, at: usize) -> usize {
        let start = (0..=at).rfind(|at| self.0.is_char_boundary(*at));
        start.unwrap_or(0)
    }
}

impl<'a> Iterator for Pieces<'a> {
    type Item = Result<&'a str>;

    fn next(&mut self) -> Option<Result<&'a str>> {
        let piece;
        (piece, self.0) = (self.0).split_at(self.boundary(self.0.len().min(PIECE_BYTES)));
        (!piece.is_empty()).then(|| spend(piece.len()).map(|()| piece))
    }
}

impl DoubleEndedIterator for Pieces<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        let piece;
        (self.0, piece) =
            (self.0).split_at(self.boundary(self.0.len().saturating_sub(PIECE_BYTES)));
        (!piece.is_empty()).then(|| spend(piece.len()).map(|()| piece))
    }
}
