//! The threads that serve the connections.
//!
//! A connection has no thread between its requests. A few workers take the requests as they arrive, so their stacks and
//! their free blocks stay in the CPU's cache, and each goes from one client to the next without sleeping.
//!
//! Such a worker holds a *seat*. Statements are ordinary blocking code, so a worker leaves its seat to another thread
//! when its request must wait or takes long. It then finishes that request as a thread of its own would.
//!
//! ```text
//!               input                 a seat                   COMMIT has its LSN
//!   parked ───────────────> ready ───────────────> running ────────────────────────> commits
//!     ^                                              │  ^                               │
//!     └──────────────── answer sent ─────────────────┘  └────── the commit seat ────────┘
//! ```
//!
//! One further seat is for the commits that only wait for the disk. Its worker answers a whole group commit after one
//! wake-up.
//!
//! | module | contents |
//! |---|---|
//! | `gathering` | the size of a group commit |
//! | `schedule` | the queues and the seats, without threads or I/O |
//!
//! A commit with more to do waits on its own thread instead: that of a schema change, a volatile routine, several
//! statements, deferred triggers or notifications, and one that another process runs.

mod gathering;
mod schedule;

use std::cell::{Cell, OnceCell};
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, OwnedFd};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex, MutexGuard};
use rustix::event::epoll::{self, EventData, EventFlags};
use rustix::event::{EventfdFlags, eventfd};

pub(crate) use schedule::{Duty, Pause, Task};
use schedule::{Help, Next, Schedule, Token, Turn, WorkerId};

/// The kernel often queues two workers on one core. With only one for each core, the other core would then be idle.
const SEATS_PER_CORE: usize = 2;
/// How often the watchdog looks at the seats while there are requests.
const TICK: Duration = Duration::from_millis(2);
/// How long a thread without a seat waits for one before it ends.
const SPARE_LIFETIME: Duration = Duration::from_secs(2);
const EVENTS_MAX: usize = 64;
/// The token of [`Workers::bell`]. No connection has it.
const BELL: Token = Token::MAX;

/// What the running task may know of its thread.
struct Worker {
    workers: Arc<Workers>,
    id: WorkerId,
    /// `None` once it has left its seat. The watchdog may have taken the seat without its knowing.
    duty: Cell<Option<Duty>>,
    has_backlog: Cell<bool>,
}

thread_local!(static WORKER: OnceCell<Worker> = const { OnceCell::new() });

fn with_worker<T>(read: impl FnOnce(&Worker) -> T) -> Option<T> {
    WORKER.with(|worker| worker.get().map(read))
}

/// What this thread has its seat for, if it has one. It must then call [`leave_seat`] before it waits.
#[inline]
pub(crate) fn duty() -> Option<Duty> {
    with_worker(|worker| worker.duty.get()).flatten()
}

/// Whether other requests were ready when this thread took its present one.
#[inline]
pub(crate) fn has_backlog() -> bool {
    with_worker(|worker| worker.has_backlog.get() && worker.duty.get().is_some()) == Some(true)
}

/// Lets another thread serve the other connections, for the rest of this request.
pub(crate) fn leave_seat() {
    with_worker(|worker| {
        if worker.duty.take().is_some() {
            let help = worker.workers.schedule.lock().leave(worker.id);
            worker.workers.call(help);
        }
    });
}

/// Whether this thread must end its wait for a lock, because no other is left to serve the lock's holder.
pub(crate) fn must_return() -> bool {
    with_worker(|Worker { workers, .. }| {
        workers.needs_thread.swap(false, Ordering::Relaxed) && workers.schedule.lock().is_deserted()
    }) == Some(true)
}

/// The workers of a server. Its threads end after [`Workers::stop`].
pub(crate) struct Workers {
    schedule: Mutex<Schedule>,
    epoll: OwnedFd,
    /// A write to it wakes a worker that waits for input.
    bell: OwnedFd,
    watchdog: Condvar,
    /// Set while the system refuses new threads.
    lacks_threads: AtomicBool,
    /// Set if, for that reason, nobody serves requests.
    needs_thread: AtomicBool,
    report: Box<dyn Fn(&io::Error) + Send + Sync>,
}

impl Workers {
    /// `report` is called when the system begins to refuse threads.
    pub fn start(report: impl Fn(&io::Error) + Send + Sync + 'static) -> io::Result<Arc<Workers>> {
        let cores = thread::available_parallelism().map_or(1, usize::from);
        let workers = Arc::new(Workers {
            schedule: Mutex::new(Schedule::new(cores * SEATS_PER_CORE)),
            epoll: epoll::create(epoll::CreateFlags::CLOEXEC)?,
            bell: eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK)?,
            watchdog: Condvar::new(),
            lacks_threads: AtomicBool::new(false),
            needs_thread: AtomicBool::new(false),
            report: Box::new(report),
        });
        workers.watch(&workers.bell, BELL)?;
        let watched = workers.clone();
        let thread = thread::Builder::new().name("aurora-seats".into());
        thread.spawn(move || watched.run_watchdog())?;
        Ok(workers)
    }

    /// Each arrival is reported once, so a request needs no system call to ask for the next.
    fn watch(&self, source: impl AsFd, token: Token) -> io::Result<()> {
        let events = EventFlags::IN | EventFlags::RDHUP | EventFlags::ET;
        Ok(epoll::add(
            &self.epoll,
            source,
            EventData::new_u64(token),
            events,
        )?)
    }

    /// Serves a new connection. Its first turn has a thread of its own, because a login waits for the client.
    pub fn add(self: &Arc<Self>, socket: impl AsFd, task: Box<dyn Task>) -> io::Result<()> {
        let (token, id) = {
            let mut schedule = self.schedule.lock();
            (schedule.add(task.waits()), schedule.new_worker())
        };
        self.watch(socket, token)
            .and_then(|()| self.spawn(id, Some(Turn::new(token, task))))
            .inspect_err(|_| self.schedule.lock().remove(token))
    }

    /// Ends the threads. Call it once no connection is left.
    pub fn stop(&self) {
        let spares = self.schedule.lock().stop();
        spares.iter().for_each(thread::Thread::unpark);
        self.watchdog.notify_one();
        self.ring();
    }

    fn ring(&self) {
        let _ = rustix::io::write(&self.bell, &1_u64.to_ne_bytes());
    }

    fn call(self: &Arc<Self>, help: Option<Help>) {
        match help {
            None => {}
            Some(Help::Poller) => self.ring(),
            Some(Help::Spare(thread)) => thread.unpark(),
            Some(Help::New(id)) => match self.spawn(id, None) {
                Ok(()) => self.lacks_threads.store(false, Ordering::Relaxed),
                Err(error) => self.do_without(id, &error),
            },
        }
    }

    /// Frees the seat of a thread that could not start. The watchdog tries again at its next tick.
    #[cold]
    fn do_without(&self, id: WorkerId, error: &io::Error) {
        let mut schedule = self.schedule.lock();
        schedule.vacate(id);
        (self.needs_thread).store(schedule.is_deserted(), Ordering::Relaxed);
        if schedule.is_deserted() {
            schedule.wake_lock_waiter();
        }
        drop(schedule);
        self.watchdog.notify_one();
        if !self.lacks_threads.swap(true, Ordering::Relaxed) {
            (self.report)(error);
        }
    }

    fn spawn(self: &Arc<Self>, id: WorkerId, first: Option<Turn>) -> io::Result<()> {
        let thread = thread::Builder::new().name("aurora-client".into());
        let workers = self.clone();
        let work = move || {
            let _counted = aurora_memory::CountedThread::begin();
            WORKER.with(|worker| {
                let worker = worker.get_or_init(|| Worker {
                    workers,
                    id,
                    duty: Cell::new(None),
                    has_backlog: Cell::new(false),
                });
                aurora_memory::with_recycling(|| worker.run(first));
            });
        };
        thread.spawn(work).map(drop)
    }

    /// Takes the seats of workers that are stuck, and wakes the connections whose clients have been silent too long.
    fn run_watchdog(self: &Arc<Self>) {
        let mut schedule = self.schedule.lock();
        while !schedule.is_stopping() {
            let help = schedule.tick(Instant::now());
            if help.is_some() {
                MutexGuard::unlocked(&mut schedule, || self.call(help));
            }
            match (schedule.needs_ticks(), schedule.next_deadline()) {
                _ if schedule.is_stopping() => {}
                (true, _) => _ = self.watchdog.wait_for(&mut schedule, TICK),
                (false, Some(deadline)) => _ = self.watchdog.wait_until(&mut schedule, deadline),
                (false, None) => self.watchdog.wait(&mut schedule),
            }
        }
    }
}

impl Worker {
    fn run(&self, first: Option<Turn>) {
        let workers = &self.workers;
        let mut paused = first.map(|turn| take_turn(turn, Duty::Requests));
        // A burst of logins must not leave a thread for each.
        let mut may_rest = paused.is_none();
        let mut events = [MaybeUninit::uninit(); EVENTS_MAX];
        let mut schedule = workers.schedule.lock();
        loop {
            match paused.take() {
                Some(Ok((turn, pause))) => schedule.pause(turn, pause),
                Some(Err(ended)) => schedule.remove(ended),
                None => {}
            }
            let next = schedule.next(self.id);
            if schedule.take_alarm() {
                workers.watchdog.notify_one();
            }
            may_rest |= !matches!(next, Next::Rest(_));
            match next {
                Next::Run(turn, duty, help) => {
                    self.has_backlog
                        .set(duty == Duty::Requests && schedule.has_ready());
                    drop(schedule);
                    workers.call(help);
                    self.duty.set(Some(duty));
                    paused = Some(take_turn(turn, duty));
                    schedule = workers.schedule.lock();
                }
                Next::Call(help) => {
                    MutexGuard::unlocked(&mut schedule, || workers.call(Some(help)));
                }
                Next::Poll => {
                    drop(schedule);
                    let arrived = epoll::wait(&workers.epoll, &mut events, None);
                    schedule = workers.schedule.lock();
                    let arrived = arrived.map_or(&[][..], |(arrived, _)| &*arrived);
                    schedule.end_poll(arrived.iter().map(|event| {
                        let (data, flags) = (event.data, event.flags);
                        let has_hung_up = flags.intersects(EventFlags::RDHUP | EventFlags::HUP);
                        (data.u64(), has_hung_up)
                    }));
                }
                Next::Rest(help) => {
                    if may_rest {
                        schedule.add_spare(self.id, thread::current());
                    }
                    drop(schedule);
                    workers.call(help);
                    if !may_rest {
                        return;
                    }
                    let until = Instant::now() + SPARE_LIFETIME;
                    schedule = loop {
                        thread::park_timeout(until.saturating_duration_since(Instant::now()));
                        let mut schedule = workers.schedule.lock();
                        if !schedule.is_spare(self.id) {
                            break schedule;
                        }
                        if Instant::now() >= until {
                            return schedule.remove_spare(self.id);
                        }
                    };
                }
                Next::Stop => {
                    drop(schedule);
                    // Each worker that waits for input wakes the next.
                    return workers.ring();
                }
            }
        }
    }
}

/// Returns the token of a connection that has ended. Its task is dropped here, outside of the schedule's lock.
fn take_turn(mut turn: Turn, duty: Duty) -> Result<(Turn, Pause), Token> {
    let began = Instant::now();
    let pause = turn.task.advance(duty, std::mem::take(&mut turn.has_input));
    // A shorter turn cannot have touched many new pages.
    if duty == Duty::Requests && began.elapsed() >= TICK {
        aurora_memory::release_stack();
    }
    let token = turn.token;
    pause.map(|pause| (turn, pause)).ok_or(token)
}
