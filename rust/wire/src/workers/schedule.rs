//! Decides which thread serves which connection. Its caller holds a lock, and does what it answers.
//!
//! Whenever a connection waits to be served, some worker with a seat will come to it: one that is between requests or
//! within a short one. A worker that leaves its seat calls another, and the watchdog does so for one that is stuck.

use std::collections::VecDeque;
use std::sync::Arc;
use std::thread::Thread;
use std::time::Instant;

use aurora_session::{Awaited, WaitSlot};
use rustc_hash::FxHashMap;

use super::gathering::Gathering;

/// Identifies a connection. None is used twice, so a late event does no harm.
pub(super) type Token = u64;
pub(super) type WorkerId = u64;

/// The index of the seat for commits.
const COMMIT_SEAT: usize = 0;
/// A request keeps its seat for so many ticks of the watchdog.
const REQUEST_TICKS_MAX: u32 = 1;
/// The same for a commit. The commits behind it then get a thread each, and so can be canceled.
const COMMIT_TICKS_MAX: u32 = 10;
/// The watchdog sleeps after so many ticks without a request.
const QUIET_TICKS_MAX: u32 = 16;

/// What a seat is for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Duty {
    /// Reading and running what the client has sent.
    Requests,
    /// Waiting until a commit is durable, and answering it.
    Commits,
}

/// Why a connection lets go of its thread.
pub(crate) enum Pause {
    /// It waits for input, or for this time.
    Idle(Option<Instant>),
    /// It has more to do, after the others that are ready. Nobody polls while any is, so it must not do this
    /// repeatedly.
    Ready,
    /// Its commit waits for the disk.
    Committing,
}

/// A connection, as its workers see it.
pub(crate) trait Task: Send {
    /// What its statement waits for.
    fn waits(&self) -> Arc<WaitSlot>;

    /// Works until it has to pause. Returns `None` at its end. Each arrival of input is reported to one turn only.
    fn advance(&mut self, duty: Duty, has_input: bool) -> Option<Pause>;
}

/// A connection that is not parked.
pub(super) struct Turn {
    pub token: Token,
    pub task: Box<dyn Task>,
    pub has_input: bool,
}

impl Turn {
    pub fn new(token: Token, task: Box<dyn Task>) -> Turn {
        Turn {
            token,
            task,
            has_input: false,
        }
    }
}

/// What a worker does next. It first calls the help.
pub(super) enum Next {
    Run(Turn, Duty, Option<Help>),
    /// It calls the help, and then asks again.
    Call(Help),
    /// It waits for input, and then calls [`Schedule::end_poll`].
    Poll,
    /// No seat is free.
    Rest(Option<Help>),
    Stop,
}

/// A thread to wake or start. The last two have been given a seat.
pub(super) enum Help {
    Poller,
    Spare(Thread),
    New(WorkerId),
}

#[derive(Default)]
struct Connection {
    /// Set while it is parked.
    task: Option<Box<dyn Task>>,
    waits: Arc<WaitSlot>,
    deadline: Option<Instant>,
    /// Set if input has arrived since its last turn for requests began.
    has_input: bool,
    /// No further event follows the end of the input, so it is never parked again.
    has_hung_up: bool,
    /// See [`Gathering::note_commit`].
    commit_period: Option<u64>,
}

#[derive(Clone, Copy, Default)]
struct Seat {
    holder: Option<WorkerId>,
    /// The ticks since its holder's turn began; `None` between turns.
    ticks: Option<u32>,
}

#[derive(Default)]
pub(super) struct Schedule {
    connections: FxHashMap<Token, Connection>,
    ready: VecDeque<Turn>,
    commits: VecDeque<Turn>,
    /// The number of commits at the front of that queue whose group is complete.
    due_commits: usize,
    /// The number that were in the queue at the last tick.
    old_commits: usize,
    /// The number that are behind a stuck commit.
    stalled_commits: usize,
    gathering: Gathering,
    seats: Vec<Seat>,
    /// The last one has slept least, so its memory is the most likely to be cached.
    spares: Vec<(WorkerId, Thread)>,
    /// The workers that wait for input.
    pollers: usize,
    /// No parked connection has an earlier deadline.
    next_deadline: Option<Instant>,
    quiet_ticks: u32,
    /// Set if the watchdog must be woken.
    has_alarm: bool,
    last_number: u64,
    is_stopping: bool,
}

impl Schedule {
    pub fn new(request_seats: usize) -> Schedule {
        Schedule {
            seats: vec![Seat::default(); 1 + request_seats],
            ..Schedule::default()
        }
    }

    pub fn new_worker(&mut self) -> WorkerId {
        self.last_number += 1;
        self.last_number
    }

    /// Adds a connection whose first turn the caller starts.
    pub fn add(&mut self, waits: Arc<WaitSlot>) -> Token {
        self.last_number += 1;
        let connection = Connection {
            waits,
            ..Connection::default()
        };
        self.connections.insert(self.last_number, connection);
        self.last_number
    }

    pub fn remove(&mut self, token: Token) {
        self.connections.remove(&token);
    }

    /// Takes a connection back after its turn.
    pub fn pause(&mut self, turn: Turn, pause: Pause) {
        match (pause, self.connections.get_mut(&turn.token)) {
            (Pause::Committing, Some(connection)) => {
                self.gathering.note_commit(&mut connection.commit_period);
                // A turn that has lost its seat may outlast the ticks.
                self.has_alarm |= !self.needs_ticks();
                self.commits.push_back(turn);
            }
            (Pause::Idle(deadline), Some(connection))
                if !connection.has_input && !connection.has_hung_up =>
            {
                (connection.task, connection.deadline) = (Some(turn.task), deadline);
                if deadline.is_some_and(|at| self.next_deadline.is_none_or(|next| at < next)) {
                    (self.next_deadline, self.has_alarm) = (deadline, true);
                }
            }
            _ => self.ready.push_back(turn),
        }
    }

    /// Notes the connections that have got input, each with whether that has ended.
    pub fn end_poll(&mut self, arrivals: impl Iterator<Item = (Token, bool)>) {
        self.pollers -= 1;
        for (token, has_hung_up) in arrivals {
            if let Some(connection) = self.connections.get_mut(&token) {
                connection.has_input = true;
                connection.has_hung_up |= has_hung_up;
                if has_hung_up {
                    connection.waits.wake();
                }
                let parked = connection.task.take();
                self.ready.extend(parked.map(|task| Turn::new(token, task)));
            }
        }
    }

    /// Has one statement that waits for a lock look whether it must give its thread back.
    pub fn wake_lock_waiter(&self) {
        let mut waits = self.connections.values().map(|of| &of.waits);
        if let Some(waiter) = waits.find(|of| of.awaited() == Some(Awaited::Lock)) {
            waiter.wake();
        }
    }

    pub fn has_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// Gives a worker that has no turn its next job.
    pub fn next(&mut self, id: WorkerId) -> Next {
        if self.is_stopping {
            return Next::Stop;
        }
        let mut seat = self.seat_of(id);
        if self.commits.len() - self.due_commits >= self.gathering.size {
            self.due_commits = self.commits.len();
        }
        // A busy worker that waited for the disk itself would leave its core idle until another had taken its seat.
        if self.lacks_committer()
            && self.gathering.is_busy
            && seat.is_some()
            && let Some((spare, thread)) = self.spares.pop()
        {
            self.seats[COMMIT_SEAT].holder = Some(spare);
            return Next::Call(Help::Spare(thread));
        }
        // The requests that are ready go first, so that their commits join the group.
        if self.lacks_committer() && (self.ready.is_empty() || seat.is_none()) {
            self.vacate(id);
            seat = Some(COMMIT_SEAT);
        }
        if seat == Some(COMMIT_SEAT) {
            if self.due_commits > 0
                && let Some(turn) = self.commits.pop_front()
            {
                self.due_commits -= 1;
                self.old_commits = self.old_commits.saturating_sub(1);
                self.begin_turn(COMMIT_SEAT, id);
                if self.stalled_commits > 0 {
                    self.stalled_commits -= 1;
                    self.vacate(id);
                }
                return Next::Run(turn, Duty::Commits, self.find_help());
            }
            self.vacate(id);
            seat = None;
        }
        let Some(seat) = seat.or_else(|| self.free_seat()) else {
            return Next::Rest(self.find_help());
        };
        let Some(mut turn) = self.ready.pop_front() else {
            self.seats[seat] = Seat {
                holder: Some(id),
                ticks: None,
            };
            self.pollers += 1;
            return Next::Poll;
        };
        if let Some(connection) = self.connections.get_mut(&turn.token) {
            turn.has_input = std::mem::take(&mut connection.has_input) || connection.has_hung_up;
        }
        self.begin_turn(seat, id);
        self.gathering.note_turn(!self.ready.is_empty());
        let help = self.has_ready().then(|| self.fill_seat()).flatten();
        Next::Run(turn, Duty::Requests, help)
    }

    fn begin_turn(&mut self, seat: usize, id: WorkerId) {
        self.seats[seat] = Seat {
            holder: Some(id),
            ticks: Some(0),
        };
        self.has_alarm |= !self.needs_ticks();
        self.quiet_ticks = 0;
    }

    fn seat_of(&self, id: WorkerId) -> Option<usize> {
        self.seats.iter().position(|seat| seat.holder == Some(id))
    }

    fn request_seats(&self) -> &[Seat] {
        &self.seats[COMMIT_SEAT + 1..]
    }

    fn free_seat(&self) -> Option<usize> {
        (COMMIT_SEAT + 1..self.seats.len()).find(|seat| self.seats[*seat].holder.is_none())
    }

    fn lacks_committer(&self) -> bool {
        self.due_commits > 0 && self.seats[COMMIT_SEAT].holder.is_none()
    }

    /// Frees a worker's seat, if it has one.
    pub fn vacate(&mut self, id: WorkerId) {
        if let Some(seat) = self.seat_of(id) {
            self.seats[seat] = Seat::default();
        }
    }

    /// The same for a worker that goes on with its turn.
    pub fn leave(&mut self, id: WorkerId) -> Option<Help> {
        self.vacate(id);
        self.find_help()
    }

    /// The thread that must be woken, if the caller will not serve the queues or wait for input.
    fn find_help(&mut self) -> Option<Help> {
        let has_work = self.has_ready() || self.lacks_committer();
        if self.pollers > 0 {
            return has_work.then_some(Help::Poller);
        }
        (self.is_deserted() || has_work && self.is_all_busy())
            .then(|| self.fill_seat())
            .flatten()
    }

    /// Whether nobody will serve requests.
    pub fn is_deserted(&self) -> bool {
        (self.request_seats().iter()).all(|seat| seat.holder.is_none())
    }

    /// Whether no worker for requests is between two turns.
    fn is_all_busy(&self) -> bool {
        (self.request_seats().iter()).all(|seat| seat.holder.is_none() || seat.ticks.is_some())
    }

    fn fill_seat(&mut self) -> Option<Help> {
        let seat = self.free_seat()?;
        let (id, help) = match self.spares.pop() {
            Some((id, thread)) => (id, Help::Spare(thread)),
            None => {
                let id = self.new_worker();
                (id, Help::New(id))
            }
        };
        self.seats[seat].holder = Some(id);
        Some(help)
    }

    pub fn add_spare(&mut self, id: WorkerId, thread: Thread) {
        self.spares.push((id, thread));
    }

    pub fn is_spare(&self, id: WorkerId) -> bool {
        self.spares.iter().rev().any(|(spare, _)| *spare == id)
    }

    pub fn remove_spare(&mut self, id: WorkerId) {
        self.spares.retain(|(spare, _)| *spare != id);
    }

    /// Does the watchdog's work.
    pub fn tick(&mut self, now: Instant) -> Option<Help> {
        for (index, seat) in self.seats.iter_mut().enumerate() {
            let ticks_max = match index {
                COMMIT_SEAT => COMMIT_TICKS_MAX,
                _ => REQUEST_TICKS_MAX,
            };
            match &mut seat.ticks {
                Some(ticks) if *ticks < ticks_max => *ticks += 1,
                Some(_) => {
                    *seat = Seat::default();
                    if index == COMMIT_SEAT {
                        self.due_commits = self.commits.len();
                        self.stalled_commits = self.commits.len();
                    }
                }
                None => {}
            }
        }
        if self.next_deadline.is_some_and(|deadline| deadline <= now) {
            self.wake_overdue(now);
        }
        self.gathering.tick(now);
        if self.old_commits > self.due_commits {
            self.due_commits = self.commits.len();
        }
        self.old_commits = self.commits.len();
        self.quiet_ticks = self.quiet_ticks.saturating_add(1);
        match self.is_all_busy() && !self.connections.is_empty() {
            true => {
                self.quiet_ticks = 0;
                self.fill_seat()
            }
            false if self.pollers > 0 => self.find_help(),
            false => None,
        }
    }

    fn wake_overdue(&mut self, now: Instant) {
        self.next_deadline = None;
        for (&token, connection) in &mut self.connections {
            match connection.deadline.filter(|_| connection.task.is_some()) {
                Some(deadline) if deadline <= now => {
                    let parked = connection.task.take();
                    self.ready.extend(parked.map(|task| Turn::new(token, task)));
                }
                deadline => {
                    self.next_deadline = deadline.into_iter().chain(self.next_deadline).min()
                }
            }
        }
    }

    /// Whether a turn may be running. Otherwise the watchdog sleeps until an alarm or the next deadline.
    pub fn needs_ticks(&self) -> bool {
        self.quiet_ticks < QUIET_TICKS_MAX || !self.commits.is_empty()
    }

    pub fn next_deadline(&self) -> Option<Instant> {
        self.next_deadline
    }

    /// Whether the watchdog must be woken.
    pub fn take_alarm(&mut self) -> bool {
        std::mem::take(&mut self.has_alarm)
    }

    pub fn is_stopping(&self) -> bool {
        self.is_stopping
    }

    /// Returns the spare threads, which must be woken.
    pub fn stop(&mut self) -> Vec<Thread> {
        self.is_stopping = true;
        self.spares.drain(..).map(|(_, thread)| thread).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    struct Silent;

    impl Task for Silent {
        fn waits(&self) -> Arc<WaitSlot> {
            Arc::default()
        }

        fn advance(&mut self, _: Duty, _: bool) -> Option<Pause> {
            None
        }
    }

    fn run(schedule: &mut Schedule, id: WorkerId) -> (Turn, Duty) {
        match schedule.next(id) {
            Next::Run(turn, duty, _) => (turn, duty),
            _ => panic!("worker {id} has no turn"),
        }
    }

    /// A worker has served one request of each client, and the last of them commits. A second thread is spare.
    fn at_a_commit(clients: usize) -> (Schedule, [WorkerId; 2]) {
        let (mut schedule, began) = (Schedule::new(1), Instant::now());
        let [worker, spare] = [(); 2].map(|()| schedule.new_worker());
        schedule.gathering.tick(began);
        for _ in 0..clients {
            let turn = Turn::new(schedule.add(Arc::default()), Box::new(Silent));
            schedule.pause(turn, Pause::Ready);
        }
        for _ in 1..clients {
            let (turn, _) = run(&mut schedule, worker);
            schedule.pause(turn, Pause::Idle(None));
        }
        let (last, _) = run(&mut schedule, worker);
        schedule.pause(last, Pause::Committing);
        schedule.gathering.tick(began + Duration::from_secs(1));
        schedule.add_spare(spare, std::thread::current());
        (schedule, [worker, spare])
    }

    #[test]
    fn a_lone_commit_stays_on_its_thread() {
        let (mut schedule, [worker, _]) = at_a_commit(1);
        assert!(run(&mut schedule, worker).1 == Duty::Commits);
    }

    #[test]
    fn a_busy_worker_leaves_the_commits_to_a_spare_thread() {
        let (mut schedule, [worker, spare]) = at_a_commit(8);
        assert!(matches!(schedule.next(worker), Next::Call(Help::Spare(_))));
        assert!(matches!(schedule.next(worker), Next::Poll));
        assert!(run(&mut schedule, spare).1 == Duty::Commits);
    }

    #[test]
    fn without_a_spare_thread_a_busy_worker_commits() {
        let (mut schedule, [worker, spare]) = at_a_commit(8);
        schedule.remove_spare(spare);
        assert!(run(&mut schedule, worker).1 == Duty::Commits);
    }
}
