//! Decides who gets memory next, who waits and who fails. It has no clock or threads of its own.
//!
//! The queue knows the *holders*: work that has, or wants, more than a little memory. One that finds no room waits for
//! as long as the end of other work can make room. Two rules keep a crowd moving:
//!
//! - **The turn.** One modest holder at a time may grow beyond the mark for refusing, into a reserve. So when twenty
//!   statements have filled the budget with half of what each needs, they finish one after another.
//! - **Deadlocks.** A waiter is *stuck* if it would not fit even after all running work had ended. A holder that has made
//!   no progress for a while does not count as running for a waiter whose locks may be awaited. The
//!   stuck waiter that holds most fails, unless statements whose clients do not read can make room.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::ledger::{modest_bytes, refusal_mark, reserve_mark, small_bytes};

/// How long a holder counts as running after a sign of progress.
pub(crate) const PROGRESS_LIFETIME: Duration = Duration::from_secs(5);
/// The same for a waiter that blocks nobody. It is bounded, because a schema change can wait even for a reader.
const LOCK_FREE_LIFETIME: Duration = Duration::from_secs(600);
/// The turn passes on once its holder has not grown for so long.
const TURN_LIFETIME: Duration = Duration::from_secs(1);
/// How long a waiter must be stuck before it fails. The engine's own threads may free memory meanwhile.
const PATIENCE: Duration = Duration::from_secs(5);
/// The same for one that is not modest, and so is probably too large itself.
const SHORT_PATIENCE: Duration = Duration::from_secs(1);
/// A client that has taken no bytes for so long has stopped reading.
const STALL_MIN: Duration = Duration::from_secs(2);
/// The least and the most time that one search for deadlocks accounts for.
const SEARCH_STEP_MIN: Duration = Duration::from_millis(20);
const SEARCH_STEP_MAX: Duration = Duration::from_millis(200);

/// Identifies a holder. Older ones have lower numbers, and none has zero.
pub(crate) type Ticket = u64;

/// What a waiter asks for.
#[derive(Clone, Copy)]
pub(crate) struct Request {
    /// The size of the work once it has the bytes.
    pub needed: usize,
    pub bytes: usize,
    /// The budget as that work sees it.
    pub limit: usize,
    /// Whether somebody may be waiting for its locks.
    pub may_block_others: bool,
    /// Whether it may grow only with the turn, even while there is room.
    pub needs_turn: bool,
}

impl Request {
    fn is_modest(&self) -> bool {
        self.needed <= modest_bytes(self.limit)
    }

    fn fits_with_turn(&self, used: usize) -> bool {
        (self.is_modest() || self.needs_turn) && self.shortfall(used) == 0
    }

    /// The mark that applies to it with the turn.
    pub fn highest_mark(&self) -> usize {
        match self.is_modest() {
            true => reserve_mark(self.limit),
            false => refusal_mark(self.limit),
        }
    }

    /// The bytes that must be freed before it can be granted.
    fn shortfall(&self, used: usize) -> usize {
        (used.saturating_add(self.bytes)).saturating_sub(self.highest_mark())
    }
}

/// `W` wakes its thread.
struct Wait<W> {
    request: Request,
    waker: W,
    stuck: Duration,
    /// The least memory that was in use during the wait.
    lowest_used: usize,
}

enum State<W> {
    /// It counts as running until this time.
    Running(Instant),
    Waiting(Wait<W>),
    /// Its client has taken no bytes since this time.
    Stalled(Instant),
}

struct Holder<W> {
    /// The threads of one statement have the same group. If one of them waits, none can end.
    group: usize,
    bytes: usize,
    /// The size up to which it has had the turn.
    granted: usize,
    state: State<W>,
}

/// What a waiter does next.
#[derive(PartialEq, Eq, Debug)]
pub(crate) enum Verdict {
    /// It adds its bytes, unless the total would pass this mark.
    Take(usize),
    Wait,
    Fail,
}

pub(crate) struct Queue<W> {
    holders: BTreeMap<Ticket, Holder<W>>,
    last_ticket: Ticket,
    /// Who has the turn, and when it last grew.
    turn: Option<(Ticket, Instant)>,
    searched: Option<Instant>,
    victim: Option<Ticket>,
}

impl<W> Queue<W> {
    pub const fn new() -> Queue<W> {
        Queue {
            holders: BTreeMap::new(),
            last_ticket: 0,
            turn: None,
            searched: None,
            victim: None,
        }
    }

    pub fn new_ticket(&mut self) -> Ticket {
        self.last_ticket += 1;
        self.last_ticket
    }

    fn set(&mut self, ticket: Ticket, group: usize, bytes: usize, state: State<W>) {
        let granted = self.holders.get(&ticket).map_or(0, |old| old.granted);
        let holder = Holder {
            group,
            bytes,
            granted,
            state,
        };
        self.holders.insert(ticket, holder);
        self.victim.take_if(|victim| *victim == ticket);
    }

    pub fn run(&mut self, ticket: Ticket, group: usize, bytes: usize, until: Instant) {
        self.set(ticket, group, bytes, State::Running(until));
    }

    pub fn stall(&mut self, ticket: Ticket, group: usize, bytes: usize, since: Instant) {
        self.set(ticket, group, bytes, State::Stalled(since));
        self.turn.take_if(|(holder, _)| *holder == ticket);
    }

    pub fn wait(&mut self, ticket: Ticket, group: usize, bytes: usize, request: Request, waker: W) {
        let wait = Wait {
            request,
            waker,
            stuck: Duration::ZERO,
            lowest_used: usize::MAX,
        };
        self.set(ticket, group, bytes, State::Waiting(wait));
    }

    pub fn set_may_block_others(&mut self, ticket: Ticket, may_block: bool) {
        if let Some(State::Waiting(wait)) = self.holders.get_mut(&ticket).map(|of| &mut of.state) {
            wait.request.may_block_others = may_block;
        }
    }

    pub fn leave(&mut self, ticket: Ticket) {
        self.holders.remove(&ticket);
        self.turn.take_if(|(holder, _)| *holder == ticket);
    }

    fn waiters(&self) -> impl Iterator<Item = (Ticket, &Holder<W>, &Wait<W>)> {
        (self.holders.iter()).filter_map(|(ticket, holder)| match &holder.state {
            State::Waiting(wait) => Some((*ticket, holder, wait)),
            _ => None,
        })
    }

    /// The oldest waiter, and the bytes that new work must leave free for it.
    pub fn first_waiter(&self) -> Option<(Ticket, usize)> {
        (self.waiters().next()).map(|(ticket, _, wait)| (ticket, wait.request.bytes))
    }

    /// The oldest waiter that fits, or else the one that must fail.
    pub fn next_to_wake(&self, used: usize) -> Option<&W> {
        let fits = self.waiters().find(|of| of.2.request.shortfall(used) == 0);
        let fails = || self.waiters().find(|of| Some(of.0) == self.victim);
        fits.or_else(fails).map(|(.., wait)| &wait.waker)
    }

    /// What a waiter does next.
    pub fn decide(&mut self, ticket: Ticket, used: usize, now: Instant) -> Verdict {
        let Some(Holder {
            bytes,
            granted,
            state: State::Waiting(Wait { request, .. }),
            ..
        }) = self.holders.get(&ticket)
        else {
            return Verdict::Fail;
        };
        let (request, is_new) = (*request, *bytes <= small_bytes(request.limit));
        // Work that holds memory already may pass older waiters, because its end makes room for them.
        let first = self.first_waiter().filter(|of| is_new && of.0 < ticket);
        let mark = refusal_mark(request.limit).saturating_sub(first.map_or(0, |of| of.1));
        if !request.needs_turn && used.saturating_add(request.bytes) <= mark {
            return Verdict::Take(mark);
        }
        let has_grown = request.needed > *granted;
        if request.fits_with_turn(used)
            && (!has_grown || self.take_turn(ticket, request, used, now))
        {
            return Verdict::Take(request.highest_mark());
        }
        self.search_deadlock(used, now);
        match self.victim == Some(ticket) {
            true => Verdict::Fail,
            false => Verdict::Wait,
        }
    }

    fn take_turn(&mut self, ticket: Ticket, request: Request, used: usize, now: Instant) -> bool {
        let fits = |of: &Request| of.fits_with_turn(used);
        let next = match self.turn {
            Some((holder, grown)) if now < grown + TURN_LIFETIME => Some(holder),
            _ => self.waiters().find(|of| fits(&of.2.request)).map(|of| of.0),
        };
        let Some(holder) = (self.holders.get_mut(&ticket)).filter(|_| next == Some(ticket)) else {
            return false;
        };
        holder.granted = request.needed + small_bytes(request.limit) / 2;
        self.turn = Some((ticket, now));
        true
    }

    fn search_deadlock(&mut self, used: usize, now: Instant) {
        let step = now.saturating_duration_since(*self.searched.get_or_insert(now));
        if step < SEARCH_STEP_MIN {
            return;
        }
        self.searched = Some(now);
        let mut groups: Vec<_> = self.waiters().map(|of| of.1.group).collect();
        groups.sort_unstable();
        let running_bytes = |extension: Duration| -> usize {
            let can_end = |holder: &&Holder<W>| {
                matches!(holder.state, State::Running(until) if now < until + extension)
                    && groups.binary_search(&holder.group).is_err()
            };
            let running = self.holders.values().filter(can_end);
            running.map(|holder| holder.bytes).sum()
        };
        let mut freed = running_bytes(Duration::ZERO);
        let blocked = running_bytes(LOCK_FREE_LIFETIME) - freed;
        let (_, stalled_bytes) = self.stalled();
        let all_bytes: usize = self.holders.values().map(|holder| holder.bytes).sum();
        let mut waits: Vec<_> = (self.holders.iter_mut())
            .filter_map(|(ticket, holder)| match &mut holder.state {
                State::Waiting(wait) => Some((*ticket, holder.bytes, wait)),
                _ => None,
            })
            .collect();
        waits.sort_by_key(|(.., wait)| wait.request.shortfall(used));
        let (step, mut largest) = (step.min(SEARCH_STEP_MAX), None);
        for (ticket, bytes, wait) in waits {
            let request = wait.request;
            if used.saturating_add(small_bytes(request.limit)) < wait.lowest_used {
                (wait.lowest_used, wait.stuck) = (used, Duration::ZERO);
            } else if request.shortfall(used)
                <= freed + if request.may_block_others { 0 } else { blocked }
            {
                wait.stuck = wait.stuck.saturating_sub(step);
            } else {
                wait.stuck += step;
                let patience = match request.is_modest() || outweighs(stalled_bytes, request) {
                    true => PATIENCE,
                    false => SHORT_PATIENCE,
                };
                // No other victim would make enough room for such a waiter.
                let is_hopeless = request.shortfall(used) > all_bytes - bytes;
                let rank = (is_hopeless, bytes, request.needed, ticket);
                largest = largest.max(Some((rank, wait.stuck >= patience)));
            }
            if request.shortfall(used) <= freed {
                freed += bytes;
            }
        }
        self.victim = largest.and_then(|((.., ticket), is_due)| is_due.then_some(ticket));
    }

    /// The number of stalled holders, and their bytes.
    fn stalled(&self) -> (usize, usize) {
        let stalled = (self.holders.values()).filter(|of| matches!(of.state, State::Stalled(_)));
        stalled.fold((0, 0), |(count, sum), of| (count + 1, sum + of.bytes))
    }

    /// A stalled holder ends. Older waiters may take all of its memory, but a later one is in no deadlock if the stalled
    /// holders together have enough for it.
    pub fn note_yield(&mut self, used: usize) {
        let (_, stalled_bytes) = self.stalled();
        for holder in self.holders.values_mut() {
            if let State::Waiting(wait) = &mut holder.state
                && wait.request.shortfall(used) <= stalled_bytes
            {
                wait.stuck = wait.stuck.min(SHORT_PATIENCE);
            }
        }
    }

    /// Whether a stalled holder must end, because other work cannot go on otherwise. The larger ones end first.
    pub fn is_in_the_way(&self, ticket: Ticket, is_exhausted: bool, now: Instant) -> bool {
        let Some(holder) = (self.holders.get(&ticket))
            .filter(|of| matches!(of.state, State::Stalled(since) if now >= since + STALL_MIN))
        else {
            return false;
        };
        let (count, bytes) = self.stalled();
        let is_blocked = |wait: &Wait<W>| {
            wait.stuck >= SHORT_PATIENCE
                && (wait.request.is_modest() || outweighs(bytes, wait.request))
        };
        holder.bytes >= bytes / count && (is_exhausted || self.waiters().any(|of| is_blocked(of.2)))
    }
}

/// Whether stalled holders of so many bytes are a likely cause of a large waiter's shortage. A statement that grows
/// without end must not end a few slow readers on its way.
fn outweighs(stalled_bytes: usize, request: Request) -> bool {
    stalled_bytes > modest_bytes(request.limit) / 2
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;
    /// Its marks are 360 MiB for refusing and 450 MiB for the reserve. Modest work has up to 120 MiB.
    const LIMIT: usize = 512 * MIB;
    const IN_RESERVE: Verdict = Verdict::Take(450 * MIB);

    /// Each holder is a group of its own, and all sizes are in MiB.
    struct Scene {
        queue: Queue<()>,
        now: Instant,
        has_locks: bool,
    }

    impl Scene {
        fn new() -> Scene {
            let (queue, now) = (Queue::new(), Instant::now());
            Scene {
                queue,
                now,
                has_locks: true,
            }
        }

        fn run(&mut self, ticket: Ticket, held: usize) {
            let until = self.now + PROGRESS_LIFETIME;
            self.queue.run(ticket, ticket as usize, held * MIB, until);
        }

        fn ask(&mut self, ticket: Ticket, held: usize, more: usize) {
            let request = Request {
                needed: (held + more) * MIB,
                bytes: more * MIB,
                limit: LIMIT,
                may_block_others: self.has_locks,
                needs_turn: false,
            };
            (self.queue).wait(ticket, ticket as usize, held * MIB, request, ());
        }

        fn decide(&mut self, ticket: Ticket, used: usize) -> Verdict {
            self.queue.decide(ticket, used * MIB, self.now)
        }

        /// Polls for up to so many seconds, until the waiter may stop waiting.
        fn poll(&mut self, ticket: Ticket, used: usize, seconds: u32) -> Verdict {
            let mut verdicts = (0..10 * seconds).map(|_| {
                self.now += Duration::from_millis(100);
                self.decide(ticket, used)
            });
            let ended = verdicts.find(|verdict| *verdict != Verdict::Wait);
            ended.unwrap_or(Verdict::Wait)
        }
    }

    #[test]
    fn a_waiter_outlasts_running_work() {
        let mut scene = Scene::new();
        scene.ask(2, 0, 200);
        for _ in 0..60 {
            scene.run(1, 250);
            assert_eq!(scene.poll(2, 300, 1), Verdict::Wait);
        }
        scene.queue.leave(1);
        assert_eq!(scene.decide(2, 50), Verdict::Take(360 * MIB));
    }

    #[test]
    fn a_holder_without_progress_is_a_deadlock() {
        let mut scene = Scene::new();
        scene.run(1, 250);
        scene.ask(2, 0, 200);
        assert_eq!(scene.poll(2, 300, 5), Verdict::Wait);
        assert_eq!(scene.poll(2, 300, 2), Verdict::Fail);
    }

    #[test]
    fn a_waiter_without_locks_outlasts_a_holder_without_progress() {
        let mut scene = Scene::new();
        scene.has_locks = false;
        scene.run(1, 250);
        scene.ask(2, 0, 200);
        assert_eq!(scene.poll(2, 300, 300), Verdict::Wait);
    }

    #[test]
    fn the_largest_waiter_of_a_deadlock_fails() {
        let mut scene = Scene::new();
        scene.ask(1, 150, 50);
        scene.ask(2, 180, 50);
        assert_eq!(scene.poll(1, 350, 60), Verdict::Wait);
        assert_eq!(scene.decide(2, 350), Verdict::Fail);
    }

    #[test]
    fn a_waiter_whose_end_would_free_nothing_outlasts_a_deadlock_of_others() {
        let mut scene = Scene::new();
        scene.ask(1, 5, 1);
        scene.ask(3, 4, 1);
        scene.ask(2, 0, 8);
        assert_eq!(scene.poll(2, 450, 60), Verdict::Wait);
        assert_eq!(scene.decide(1, 450), Verdict::Fail);
    }

    #[test]
    fn a_waiter_goes_on_waiting_while_stalled_holders_end() {
        let mut scene = Scene::new();
        scene.ask(1, 0, 10);
        for _ in 0..20 {
            scene.queue.stall(2, 2, 10 * MIB, scene.now);
            assert_eq!(scene.poll(1, 450, 3), Verdict::Wait);
            scene.queue.note_yield(450 * MIB);
        }
        scene.queue.stall(2, 2, MIB, scene.now);
        assert_eq!(scene.poll(1, 450, 3), Verdict::Wait);
        scene.queue.note_yield(450 * MIB);
        assert_eq!(scene.poll(1, 450, 2), Verdict::Fail);
    }

    #[test]
    fn a_waiter_that_no_other_victim_would_help_fails_first() {
        let mut scene = Scene::new();
        scene.ask(1, 130, 1);
        scene.ask(2, 90, 200);
        assert_eq!(scene.poll(1, 360, 60), Verdict::Wait);
        assert_eq!(scene.decide(2, 360), Verdict::Fail);
    }

    #[test]
    fn the_oldest_has_the_turn_while_it_grows() {
        let mut scene = Scene::new();
        scene.ask(1, 20, 1);
        scene.ask(2, 20, 1);
        for held in 20..60 {
            scene.now += TURN_LIFETIME / 2;
            scene.ask(1, held, 1);
            assert_eq!(scene.decide(2, 340 + held), Verdict::Wait);
            assert_eq!(scene.decide(1, 340 + held), IN_RESERVE);
            scene.run(1, held + 1);
        }
        assert_eq!(scene.poll(2, 400, 1), IN_RESERVE);
        // Without the turn, the first may keep its size, but may not grow.
        scene.ask(1, 60, 0);
        assert_eq!(scene.decide(1, 401), IN_RESERVE);
        scene.ask(1, 60, 1);
        assert_eq!(scene.decide(1, 401), Verdict::Wait);
    }

    #[test]
    fn new_work_leaves_room_for_an_older_waiter() {
        let mut scene = Scene::new();
        scene.run(1, 150);
        scene.ask(2, 0, 200);
        scene.ask(3, 0, 130);
        assert_eq!(scene.decide(3, 200), Verdict::Wait);
        scene.ask(1, 150, 130);
        assert_eq!(scene.decide(1, 200), Verdict::Take(360 * MIB));
    }

    #[test]
    fn a_helper_does_not_wait_for_its_own_statement() {
        let mut scene = Scene::new();
        let until = scene.now + Duration::from_secs(3600);
        scene.queue.run(1, 2, 250 * MIB, until);
        scene.ask(2, 0, 200);
        assert_eq!(scene.poll(2, 300, 2), Verdict::Fail);
    }

    #[test]
    fn stalled_holders_end_before_a_waiter_fails() {
        let mut scene = Scene::new();
        scene.queue.stall(1, 1, 100 * MIB, scene.now);
        scene.queue.stall(2, 2, MIB, scene.now);
        scene.now += STALL_MIN;
        assert!(!scene.queue.is_in_the_way(1, false, scene.now));
        scene.ask(3, 0, 200);
        assert_eq!(scene.poll(3, 200, 3), Verdict::Wait);
        assert!(scene.queue.is_in_the_way(1, false, scene.now));
        assert!(!scene.queue.is_in_the_way(2, false, scene.now));
    }

    #[test]
    fn endless_growth_ends_no_slow_reader() {
        let mut scene = Scene::new();
        scene.queue.stall(1, 1, 10 * MIB, scene.now);
        scene.now += STALL_MIN;
        scene.ask(2, 300, 0);
        assert_eq!(scene.poll(2, 361, 2), Verdict::Fail);
        assert!(!scene.queue.is_in_the_way(1, false, scene.now));
    }
}
