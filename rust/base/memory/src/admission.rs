//! Lets the statements of a crowd grow a few at a time.
//!
//! Every statement begins small, and small work never waits in the [queue](crate::queue). Hundreds that begin together
//! would therefore fill the budget before any of them asked for room. So a statement that outgrows a quarter of the small
//! size needs one of a few *places*, and waits for it while it holds little.
//!
//! A statement loses its place when it ends, pauses, or shows no progress for a second. Long statements must not keep the
//! others out, so each second the oldest also loses its place, and runs on without one.

use std::collections::VecDeque;
use std::sync::Mutex;
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use aurora_fork::PerProcess;

use crate::ledger::{ACCOUNT, Account, Admission, is_short, locked};
use crate::queue::Ticket;

const PLACES: usize = 32;
const PLACE_LIFETIME: Duration = Duration::from_secs(1);
/// While memory is short, the oldest place is taken away less often, so that running work can end first.
const SHORT_PERIOD: Duration = Duration::from_secs(4);
/// How often a waiter looks for lapsed places and for its interrupt.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The places and their waiters. It has no clock or threads of its own. `W` wakes a waiter's thread.
struct Gate<W> {
    /// Who has a place, oldest first, and the last sign of its progress.
    places: Vec<(Ticket, Instant)>,
    waiters: VecDeque<(Ticket, W)>,
    /// The oldest and the newest waiter take turns, so a crowd does not hold up a client that comes after it.
    prefers_newest: bool,
    /// Since when there have been waiters, or when the oldest place was last taken away for them.
    contended: Option<Instant>,
}

impl<W> Gate<W> {
    fn new() -> Gate<W> {
        Gate {
            places: Vec::with_capacity(PLACES),
            waiters: VecDeque::new(),
            prefers_newest: false,
            contended: None,
        }
    }

    /// Gives the free places to waiters.
    fn admit(&mut self, now: Instant, is_short: bool, mut wake: impl FnMut(W)) {
        (self.places).retain(|(_, renewed)| now < *renewed + PLACE_LIFETIME);
        let period = if is_short {
            SHORT_PERIOD
        } else {
            PLACE_LIFETIME
        };
        let is_due = |since: &mut Instant| now >= *since + period;
        if self.contended.take_if(is_due).is_some() && !self.places.is_empty() {
            self.places.remove(0);
        }
        while self.places.len() < PLACES
            && let Some((ticket, waker)) = match self.prefers_newest {
                true => self.waiters.pop_back(),
                false => self.waiters.pop_front(),
            }
        {
            self.prefers_newest = !self.prefers_newest;
            self.places.push((ticket, now));
            wake(waker);
        }
        self.contended = (!self.waiters.is_empty()).then(|| self.contended.unwrap_or(now));
    }

    fn is_waiting(&self, ticket: Ticket) -> bool {
        self.waiters.iter().any(|(waiter, _)| *waiter == ticket)
    }

    fn renew(&mut self, ticket: Ticket, now: Instant) {
        let place = self.places.iter_mut().find(|(holder, _)| *holder == ticket);
        if let Some((_, renewed)) = place {
            *renewed = now;
        }
    }

    fn leave(&mut self, ticket: Ticket) {
        self.places.retain(|(holder, _)| *holder != ticket);
        self.waiters.retain(|(waiter, _)| *waiter != ticket);
    }
}

static GATE: PerProcess<Mutex<Gate<Thread>>> = PerProcess::new(|| Mutex::new(Gate::new()));

/// Changes the gate, and hands out the places. Returns whether the ticket still waits for one.
fn update(ticket: Ticket, change: impl FnOnce(&mut Gate<Thread>, Instant)) -> bool {
    let (mut gate, now) = (locked(&GATE), Instant::now());
    change(&mut gate, now);
    gate.admit(now, is_short(), |waiter| {
        if waiter.id() != thread::current().id() {
            waiter.unpark();
        }
    });
    gate.is_waiting(ticket)
}

/// Asks for a place. Returns false if the statement must [`wait`] for it.
pub(crate) fn ask(account: &Account, ticket: Ticket) -> bool {
    account.admission.set(Admission::Asked(ticket));
    !update(ticket, |gate, _| {
        gate.waiters.push_back((ticket, thread::current()));
    })
}

/// Waits for the place, unless the statement `must_go_on` without it.
pub(crate) fn wait(ticket: Ticket, must_go_on: impl Fn() -> bool) {
    while update(ticket, |_, _| ()) {
        if must_go_on() {
            return note_pause();
        }
        thread::park_timeout(POLL_INTERVAL);
    }
}

/// Whether some statement waits for a place.
pub fn has_gate_waiters() -> bool {
    !locked(&GATE).waiters.is_empty()
}

/// A statement that is getting on keeps its place.
pub(crate) fn keep_place(account: &Account, now: Instant) {
    if let Admission::Asked(ticket) = account.admission.get() {
        locked(&GATE).renew(ticket, now);
    }
}

/// Call it now and then during a statement's work that passes no checks.
pub fn keep_admission() {
    ACCOUNT.with(|account| {
        // A wait for memory is no such work.
        if account.is_statement.get() {
            keep_place(account, Instant::now());
        }
    });
}

/// Call it before a wait for a lock, a client or a timer. Another statement may grow meanwhile.
pub fn note_pause() {
    ACCOUNT.with(|account| {
        if let Admission::Asked(ticket) = account.admission.get() {
            account.admission.set(Admission::Passed);
            update(ticket, |gate, _| gate.leave(ticket));
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: Ticket = PLACES as Ticket;

    /// A gate whose places belong to the first tickets, and at which the next ten wait.
    fn full_gate(now: Instant) -> Gate<Ticket> {
        let mut gate = Gate::new();
        (gate.places).extend((1..=ALL).map(|ticket| (ticket, now)));
        (gate.waiters).extend((ALL + 1..=ALL + 10).map(|ticket| (ticket, ticket)));
        gate
    }

    fn admitted(gate: &mut Gate<Ticket>, now: Instant) -> Vec<Ticket> {
        let mut woken = Vec::new();
        gate.admit(now, false, |ticket| woken.push(ticket));
        woken
    }

    #[test]
    fn the_oldest_and_the_newest_waiter_get_places_in_turn() {
        let now = Instant::now();
        let mut gate = full_gate(now);
        assert_eq!(admitted(&mut gate, now), []);
        (1..=3).for_each(|ticket| gate.leave(ticket));
        assert_eq!(admitted(&mut gate, now), [ALL + 1, ALL + 10, ALL + 2]);
        assert!(gate.is_waiting(ALL + 3) && !gate.is_waiting(ALL + 10));
    }

    #[test]
    fn a_place_lapses_without_progress() {
        let now = Instant::now();
        let mut gate = full_gate(now);
        (3..=ALL).for_each(|ticket| gate.renew(ticket, now + PLACE_LIFETIME / 2));
        assert_eq!(
            admitted(&mut gate, now + PLACE_LIFETIME),
            [ALL + 1, ALL + 10]
        );
    }

    #[test]
    fn long_statements_let_one_more_in_each_second_and_fewer_while_memory_is_short() {
        let mut now = Instant::now();
        let (mut gate, mut count) = (full_gate(now), 0);
        for (is_short, expected) in [(false, 3), (true, 4), (false, 8)] {
            for _ in 0..8 {
                now += PLACE_LIFETIME / 2;
                (1..=ALL + 10).for_each(|ticket| gate.renew(ticket, now));
                gate.admit(now, is_short, |_| count += 1);
            }
            assert_eq!(count, expected);
        }
    }
}
