//! Runs scenarios: a check in many orders, and each planted mistake until an order shows it.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind, set_hook, take_hook};
use std::process::ExitCode;
use std::time::Instant;

use shuttle::scheduler::{PctScheduler, RandomScheduler, Scheduler};
use shuttle::{Config, FailurePersistence, MaxSteps, Runner};

use crate::sync;

/// Orders of each scenario unless told otherwise.
const ITERATIONS: usize = 2_000;
/// So many times as many orders are tried until one shows a planted mistake: which they are changes with every step of the code.
const SEARCHES: u64 = 5;
/// Random orders that a search for a planted mistake tries before it changes the scheduler.
const RANDOM_FIRST: usize = 60;
/// Places at which the second scheduler changes its mind.
const PCT_DEPTH: usize = 3;
/// Steps of one run, of which the longest needs a tenth: whoever waits by looking again and again may wait for ever.
const STEPS_MAX: usize = 200_000;
/// The engine's descents need more than the scheduler's default.
const STACK_BYTES: usize = 512 << 10;

/// A few threads that meet, and what must hold.
#[derive(Clone, Copy)]
pub struct Scenario {
    /// What it is called.
    pub name: &'static str,
    /// One run: starts threads, waits for them, checks.
    pub run: fn(),
    /// Mistakes that it must find.
    pub mistakes: &'static [&'static str],
}

struct Arguments {
    iterations: usize,
    seed: u64,
    only: Option<String>,
    mistakes: bool,
}

const USAGE: &str = "[--iterations N] [--seed N] [--only NAME] [--mistakes]
  --iterations N   orders of each scenario, half drawn again at each step, half with few changes (PCT)
  --seed N         other orders
  --only NAME      this scenario
  --mistakes       each planted mistake, until an order shows it";

fn arguments() -> Result<Arguments, String> {
    let mut parsed = Arguments {
        iterations: ITERATIONS,
        seed: 0,
        only: None,
        mistakes: false,
    };
    let mut rest = std::env::args().skip(1);
    while let Some(argument) = rest.next() {
        let mut value = || rest.next().ok_or(format!("{argument} needs a value"));
        let number = |text: String| text.parse().map_err(|_| format!("no number: {text}"));
        match argument.as_str() {
            "--iterations" => parsed.iterations = number(value()?)? as usize,
            "--seed" => parsed.seed = number(value()?)?,
            "--only" => parsed.only = Some(value()?),
            "--mistakes" => parsed.mistakes = true,
            other => return Err(format!("unknown: {other}")),
        }
    }
    Ok(parsed)
}

/// The main function of a program of scenarios.
pub fn main(program: &str, scenarios: &[Scenario]) -> ExitCode {
    let arguments = match arguments() {
        Ok(arguments) => arguments,
        Err(what) => {
            eprintln!("{what}\n{program} {USAGE}");
            return ExitCode::from(2);
        }
    };
    let wanted = |scenario: &&Scenario| {
        let only = arguments.only.as_deref();
        only.is_none_or(|only| only == scenario.name)
    };
    let mut found = scenarios.iter().filter(wanted).peekable();
    if found.peek().is_none() {
        eprintln!("no such scenario; there are:");
        scenarios.iter().for_each(|s| eprintln!("  {}", s.name));
        return ExitCode::from(2);
    }
    let passed = found.fold(true, |passed, scenario| {
        let this = match arguments.mistakes {
            true => shows_mistakes(scenario, &arguments),
            false => holds(program, scenario, &arguments),
        };
        passed && this
    });
    if passed {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

/// Runs it in many orders; false when it failed in one. The failure has been told then.
fn holds(program: &str, scenario: &Scenario, arguments: &Arguments) -> bool {
    let since = Instant::now();
    let Arguments {
        iterations, seed, ..
    } = *arguments;
    match first_failure(scenario, iterations, seed) {
        None => {
            let took = since.elapsed().as_secs_f64();
            println!("{:<44} {iterations} orders, {took:.1} s", scenario.name);
            true
        }
        Some(order) => {
            println!("{:<44} FAILED in order {order}", scenario.name);
            println!(
                "again: cargo run -p aurora-shuttle --bin {program} -- --only {} --iterations {iterations} --seed {seed}",
                scenario.name
            );
            false
        }
    }
}

/// Plants each of its mistakes; false when one was not found.
fn shows_mistakes(scenario: &Scenario, arguments: &Arguments) -> bool {
    let mut all = true;
    for mistake in scenario.mistakes {
        // A failure is what is hoped for: nothing is told of it.
        let hook = take_hook();
        set_hook(Box::new(|_| {}));
        // A run can end while a task is still unwinding. Its thread then counts as panicking for good, so each search gets its own.
        let search = || {
            sync::plant(Some(mistake));
            find_mistake(scenario, arguments)
        };
        let found = std::thread::scope(|scope| scope.spawn(search).join().ok().flatten());
        set_hook(hook);
        match found {
            Some(order) => println!("{:<44} {mistake:<40} order {order}", scenario.name),
            None => println!("{:<44} {mistake:<40} NOT FOUND", scenario.name),
        }
        all &= found.is_some();
    }
    all
}

/// The order that showed the planted mistake, counted from 1.
///
/// Random orders show a mistake at once or hardly ever, so the PCT orders come after the first few of them.
fn find_mistake(scenario: &Scenario, arguments: &Arguments) -> Option<usize> {
    let half = arguments.iterations.div_ceil(2);
    let seeds = arguments.seed..arguments.seed + SEARCHES;
    let mut tried = 0;
    let mut search = |scheduler: Box<dyn Scheduler + Send>| {
        let failed = failure_under(scheduler, scenario.run).is_some();
        tried += ORDERS.get();
        failed
    };
    let random = |seed, orders| Box::new(RandomScheduler::new_from_seed(seed, orders));
    let pct = |seed| Box::new(PctScheduler::new_from_seed(seed, PCT_DEPTH, half));
    let found = search(random(arguments.seed, half.min(RANDOM_FIRST)))
        || seeds.clone().any(|seed| search(pct(seed)))
        || seeds.clone().any(|seed| search(random(seed, half)));
    found.then_some(tried)
}

/// The order in which the scenario failed first, counted from 1.
fn first_failure(scenario: &Scenario, iterations: usize, seed: u64) -> Option<usize> {
    let half = iterations.div_ceil(2);
    let random = RandomScheduler::new_from_seed(seed, half);
    failure_under(random, scenario.run).or_else(|| {
        let pct = PctScheduler::new_from_seed(seed, PCT_DEPTH, half);
        failure_under(pct, scenario.run).map(|order| half + order)
    })
}

std::thread_local! {
    static ORDERS: Cell<usize> = const { Cell::new(0) };
}

fn failure_under(scheduler: impl Scheduler + 'static, run: fn()) -> Option<usize> {
    ORDERS.set(0);
    let mut config = Config::new();
    config.stack_size = STACK_BYTES;
    config.max_steps = MaxSteps::FailAfter(STEPS_MAX);
    config.silence_warnings = true;
    config.failure_persistence = FailurePersistence::None;
    let all = || {
        Runner::new(scheduler, config).run(move || {
            ORDERS.set(ORDERS.get() + 1);
            sync::reset();
            run();
        })
    };
    catch_unwind(AssertUnwindSafe(all))
        .is_err()
        .then(|| ORDERS.get())
}
