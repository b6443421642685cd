//! Runs the morsels of an input on all cores, and hands their batches to a reader in order.
//!
//! The statement's own thread fetches the morsels and runs the reader, because both may need the transaction. It runs
//! morsels when it has nothing else to do. The helpers only run morsels. They join once there is enough work for them,
//! and stay until the input ends.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use aurora_datum::Result;
use aurora_memory::{Lead, Statement};
use parking_lot::{Condvar, Mutex, MutexGuard};

use super::morsel::{Morsel, Output, Stage};
use super::vector::Batch;
use crate::execute::env::{Caches, Env};
use crate::execute::host::Timed;
use crate::execute::operator::Node;
use crate::execute::threads::beside_helpers;

/// The first tasks that may run, for each thread. That bounds the batches that wait for the reader.
const TASKS_PER_THREAD: usize = 4;
const RESULTS_PER_TASK: usize = 2;
/// Fewer tasks are not worth waking helpers for.
const PARALLEL_TASKS_MIN: usize = 3;
/// How often the statement's thread checks for an interrupt while it waits for helpers.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// An open input that gives morsels.
pub(crate) trait Input<'p> {
    /// At the end it stays `None`.
    fn next_morsel(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>>;
}

impl<'p> Input<'p> for Node<'p> {
    fn next_morsel(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>> {
        Node::next_morsel(self, env)
    }
}

/// Hands all remaining rows of an open input to `take`, as the values of `outputs`. Any thread may `prepare` them.
pub(crate) fn drain<'p, T: Send>(
    env: &mut Env<'_, 'p>,
    input: &mut dyn Input<'p>,
    outputs: Vec<Output<'p>>,
    prepare: impl Fn(Batch) -> T + Sync,
    mut take: impl FnMut(&mut Env<'_, 'p>, T) -> Result<()>,
) -> Result<()> {
    run(env, input, outputs, &prepare, &mut |env, rows| {
        take(env, rows).map(|()| true)
    })
    .map(drop)
}

/// As [`drain`], until `take` returns false. Returns the rows that were taken from the input and not handed over.
pub(crate) fn drain_while<'p>(
    env: &mut Env<'_, 'p>,
    input: &mut dyn Input<'p>,
    outputs: Vec<Output<'p>>,
    mut take: impl FnMut(&mut Env<'_, 'p>, Batch) -> Result<bool>,
) -> Result<Vec<Morsel<'p>>> {
    let tasks = run(env, input, outputs, &Batch::compact, &mut take)?.into_iter();
    let rest = tasks.flat_map(|task| {
        task.results
            .into_iter()
            .map(Morsel::of_batch)
            .chain(task.morsel)
    });
    // The last morsel of the input may have been a barrier.
    Ok(rest.chain([Morsel::barrier()]).collect())
}

type Take<'t, 'p, T> = &'t mut dyn FnMut(&mut Env<'_, 'p>, T) -> Result<bool>;

fn run<'p, T: Send>(
    env: &mut Env<'_, 'p>,
    input: &mut dyn Input<'p>,
    outputs: Vec<Output<'p>>,
    prepare: &(dyn Fn(Batch) -> T + Sync),
    take: Take<'_, 'p, T>,
) -> Result<VecDeque<Task<'p, T>>> {
    let (run, waiter, threads) = (env.run, env.waiter, env.run.threads());
    let board = Board {
        queue: Mutex::new(Queue {
            tasks: VecDeque::new(),
            first: 0,
            is_closed: false,
        }),
        changed: Condvar::new(),
        window: threads * TASKS_PER_THREAD,
        prepare,
    };
    let mut reader = Reader {
        input,
        outputs: outputs.into(),
        take,
        has_all: false,
        is_at_barrier: false,
    };
    if reader.read(env, &board, threads > 1)? == Progress::NeedsHelpers {
        let (outer_slots, counts) = (env.slots.to_vec(), Mutex::new(Vec::new()));
        let help = |waiter: Timed<'_>| {
            let (mut slots, mut caches) = (outer_slots.clone(), Caches::default());
            caches.is_helper = true;
            board.help(&mut Env::new(
                run,
                &mut slots,
                &mut caches,
                waiter.host,
                waiter.deadline,
            ))?;
            counts.lock().extend(caches.counts.drain());
            Ok(())
        };
        beside_helpers(run, waiter, threads, help, || {
            let _closing = Closing(&board);
            reader.read(env, &board, false).map(drop)
        })?;
        for (plan, share) in counts.into_inner() {
            env.caches.counts.entry(plan).or_default().add_share(&share);
        }
    }
    Ok(board.queue.into_inner().tasks)
}

struct Task<'p, T> {
    /// `None` while it runs, and after its end.
    morsel: Option<Morsel<'p>>,
    is_running: bool,
    results: VecDeque<T>,
}

struct Queue<'p, T> {
    tasks: VecDeque<Task<'p, T>>,
    /// The number of the first task.
    first: usize,
    /// Whether any thread has stopped.
    is_closed: bool,
}

/// What the threads share.
struct Board<'b, 'p, T> {
    queue: Mutex<Queue<'p, T>>,
    changed: Condvar,
    /// The number of tasks, from the first, that may run.
    window: usize,
    prepare: &'b (dyn Fn(Batch) -> T + Sync),
}

/// Tells the other threads when this one stops, even by a panic.
struct Closing<'c, 'b, 'p, T>(&'c Board<'b, 'p, T>);

impl<T> Drop for Closing<'_, '_, '_, T> {
    fn drop(&mut self) {
        self.0.queue.lock().is_closed = true;
        self.0.changed.notify_all();
    }
}

impl<'p, T> Board<'_, 'p, T> {
    /// Runs the first task that can, up to its next batch. Returns whether there was one.
    fn work(
        &self,
        env: &mut Env<'_, 'p>,
        queue: &mut MutexGuard<'_, Queue<'p, T>>,
    ) -> Result<bool> {
        let is_helper = env.caches.is_helper;
        let mut tasks = queue.tasks.iter_mut().take(self.window).enumerate();
        let claimed = tasks.find_map(|(at, task)| {
            let has_room = task.results.len() < RESULTS_PER_TASK;
            let morsel = task
                .morsel
                .take_if(|morsel| has_room && !(is_helper && morsel.is_serial))?;
            task.is_running = true;
            Some((at, morsel))
        });
        let Some((at, mut morsel)) = claimed else {
            return Ok(false);
        };
        let (number, was_serial) = (queue.first + at, morsel.is_serial);
        let (result, morsel) = MutexGuard::unlocked(queue, || {
            if is_helper {
                morsel.known.copy_to(env.caches);
            }
            let result = morsel.next(env).map(|batch| batch.map(self.prepare));
            (result, (!morsel.is_done()).then_some(morsel))
        });
        let (result, at) = (result?, number - queue.first);
        let task = &mut queue.tasks[at];
        task.results.extend(result);
        (task.morsel, task.is_running) = (morsel, false);
        if was_serial {
            // It may have run the subqueries that the others wait for.
            for morsel in queue.tasks.iter_mut().flat_map(|task| &mut task.morsel) {
                if !morsel.take_known_results(env.caches) {
                    break;
                }
            }
        }
        self.changed.notify_all();
        Ok(true)
    }

    fn help(&self, env: &mut Env<'_, 'p>) -> Result<()> {
        let (_closing, lead) = (Closing(self), Lead::current());
        let mut queue = self.queue.lock();
        while !queue.is_closed {
            // Another thread frees the batches, so they must not add up in the account of this one.
            let _part = lead.map(Statement::helping);
            env.run.settings.apply_memory_limit();
            if !self.work(env, &mut queue)? {
                self.changed.wait(&mut queue);
            }
        }
        Ok(())
    }
}

#[derive(PartialEq)]
enum Progress {
    Ended,
    NeedsHelpers,
}

/// What only the statement's own thread has.
struct Reader<'r, 't, 'p, T> {
    input: &'r mut dyn Input<'p>,
    outputs: Arc<[Output<'p>]>,
    take: Take<'t, 'p, T>,
    has_all: bool,
    is_at_barrier: bool,
}

impl<'p, T> Reader<'_, '_, 'p, T> {
    fn read(
        &mut self,
        env: &mut Env<'_, 'p>,
        board: &Board<'_, 'p, T>,
        may_get_helpers: bool,
    ) -> Result<Progress> {
        let mut queue = board.queue.lock();
        while !queue.is_closed {
            let tasks = queue.tasks.iter();
            let mut shared =
                tasks.filter(|task| task.morsel.as_ref().is_some_and(|morsel| !morsel.is_serial));
            if may_get_helpers && shared.nth(PARALLEL_TASKS_MIN - 1).is_some() {
                return Ok(Progress::NeedsHelpers);
            }
            let tasks_min = if self.is_at_barrier {
                1
            } else {
                board.window / 2
            };
            if !self.has_all && queue.tasks.len() < tasks_min {
                let tasks = MutexGuard::unlocked(&mut queue, || self.fetch(env))?;
                queue.tasks.extend(tasks);
                board.changed.notify_all();
                continue;
            }
            let Some(first) = queue.tasks.front_mut() else {
                break;
            };
            if let Some(result) = first.results.pop_front() {
                if first.morsel.is_some() {
                    board.changed.notify_one();
                }
                let take = || {
                    env.check_interrupt()
                        .and_then(|()| (self.take)(env, result))
                };
                if !MutexGuard::unlocked(&mut queue, take)? {
                    break;
                }
            } else if first.morsel.is_none() && !first.is_running {
                queue.tasks.pop_front();
                queue.first += 1;
                // Waking a helper costs too much to do it for each task.
                if queue.tasks.len() >= board.window && queue.first.is_multiple_of(board.window / 2)
                {
                    board.changed.notify_all();
                }
            } else if !board.work(env, &mut queue)? {
                board.changed.wait_for(&mut queue, POLL_INTERVAL);
                MutexGuard::unlocked(&mut queue, || env.check_interrupt())?;
            }
        }
        Ok(Progress::Ended)
    }

    /// The next morsel of the input, as a task for each batch.
    fn fetch(&mut self, env: &mut Env<'_, 'p>) -> Result<Vec<Task<'p, T>>> {
        let mut fetched = self.input.next_morsel(env)?;
        self.has_all = fetched.is_none();
        self.is_at_barrier = fetched.take_if(|morsel| morsel.is_done()).is_some();
        let (mut tasks, mut rest) = (
            Vec::new(),
            fetched.map(|morsel| morsel.then(Stage::Project(self.outputs.clone()))),
        );
        while let Some(mut morsel) = rest {
            morsel.take_known_results(env.caches);
            rest = morsel.split_off(env.run.batch_rows());
            tasks.push(Task {
                morsel: Some(morsel),
                is_running: false,
                results: VecDeque::new(),
            });
        }
        Ok(tasks)
    }
}
