//! `aurora-sim`: runs seeds on all cores. Shrinks each failing run and prints the command that replays it.

#![forbid(unsafe_code)]

use std::ops::Range;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Instant;

use aurora_page::injected_bug::Bug;
use aurora_sim::scale::{GROUPS_OF_128_TIB, Scale, measure};
use aurora_sim::shrink::shrink;
use aurora_sim::{Config, Report, Scenario, Script, Simulation, bug_named, scenario_for};

/// Uses mimalloc, which is faster than the system allocator. It is set here and not in the library, because the fuzzer
/// links the library and has its own allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const USAGE: &str =
    "usage: aurora-sim [--seeds A..B] [--kind NAME | --script FILE] [--planted NAME | --mutations] [options]
  --seeds A..B     the runs to run (default 0..100)
  --kind NAME      pages, ring, bank, append, ...; all (the default) takes them in turn
  --script FILE    the faults of a script, in place of random ones
  --planted NAME   with an injected bug
  --scale          what volumes of many groups on many nodes cost, as a table
  --mutations      each injected bug in turn, until it is caught, as a table
  --beyond         more is lost than the volume promises to bear
  --faults N       at most so many faults
  --end US         faults end after so many virtual microseconds
  --jobs N         threads (default: all cores)
  --trace          one run, event by event
  --keep-going     do not stop at the first failure
  --verbose        a line for each run";

#[derive(Default)]
struct Arguments {
    seeds: Range<u64>,
    kind: Option<Scenario>,
    script: Option<Arc<Script>>,
    bug: Option<Bug>,
    mutations: bool,
    scale: bool,
    beyond: bool,
    faults: Option<u64>,
    end_us: Option<u64>,
    jobs: usize,
    trace: bool,
    keep_going: bool,
    verbose: bool,
}

impl Arguments {
    fn parse(arguments: impl Iterator<Item = String>) -> Result<Arguments, String> {
        let mut parsed = Arguments {
            seeds: 0..100,
            ..Arguments::default()
        };
        let mut arguments = arguments;
        while let Some(argument) = arguments.next() {
            let mut value = || {
                arguments
                    .next()
                    .ok_or_else(|| format!("{argument} needs a value"))
            };
            match argument.as_str() {
                "--seeds" => parsed.seeds = range(&value()?)?,
                "--kind" => parsed.kind = kind(&value()?)?,
                "--script" => parsed.script = Some(script(&value()?)?),
                "--planted" => parsed.bug = Some(bug_named(&value()?)?),
                "--scale" => parsed.scale = true,
                "--mutations" => parsed.mutations = true,
                "--beyond" => parsed.beyond = true,
                "--faults" => parsed.faults = Some(number(&value()?)?),
                "--end" => parsed.end_us = Some(number(&value()?)?),
                "--jobs" => parsed.jobs = number(&value()?)? as usize,
                "--trace" => parsed.trace = true,
                "--keep-going" => parsed.keep_going = true,
                "--verbose" => parsed.verbose = true,
                other => return Err(format!("unknown argument {other}")),
            }
        }
        Ok(parsed)
    }

    fn config(&self, seed: u64, bug: Option<Bug>) -> Config {
        let only = bug.and_then(scenario_for);
        let kind = self.kind.or(only).unwrap_or_else(|| {
            let kinds: Vec<Scenario> = Scenario::all().collect();
            kinds[seed as usize % kinds.len()]
        });
        let mut config = match &self.script {
            Some(script) => script.config(seed),
            None => Config::of(seed, kind),
        };
        config.bug = bug.or(config.bug);
        config.beyond = self.beyond;
        config.faults_max = self.faults.unwrap_or(config.faults_max);
        config.end_us = self.end_us.unwrap_or(config.end_us);
        config
    }
}

fn number(text: &str) -> Result<u64, String> {
    text.parse()
        .map_err(|_| format!("expected a number, got {text:?}"))
}

fn range(text: &str) -> Result<Range<u64>, String> {
    match text.split_once("..") {
        Some((first, end)) => Ok(number(first)?..number(end)?),
        None => number(text).map(|seed| seed..seed + 1),
    }
}

fn kind(name: &str) -> Result<Option<Scenario>, String> {
    if name == "all" {
        return Ok(None);
    }
    Scenario::named(name).map(Some)
}

fn script(path: &str) -> Result<Arc<Script>, String> {
    let text =
        std::fs::read_to_string(path).map_err(|error| format!("cannot read {path}: {error}"))?;
    Script::parse(path, &text)
}

fn line(config: &Config, report: &Report) -> String {
    let [commits, in_doubt, reads] = report.clients;
    let [waited, lock_failures] = report.locks;
    let [handled, transferred] = report.effort;
    let Report {
        hash,
        events,
        numbered,
        acknowledged,
        opened,
        boots,
        compared,
        faults,
        stopped,
        ..
    } = report;
    let stopped = match stopped {
        Some(why) => format!("; stopped: {why}"),
        None => String::new(),
    };
    let stuck = match &report.unreached_step {
        Some(step) => format!("; never reached: {step}"),
        None => String::new(),
    };
    format!(
        "{} {}: {hash:016x} ({events} lines of {handled} events, {faults} faults, {acknowledged}/{numbered} MTRs, {commits} commits, {in_doubt} in doubt, {reads} reads, {waited} locks waited for, {lock_failures} given up, {opened} recoveries, {boots} starts, {compared} pages compared, {transferred} given){stopped}{stuck}",
        config.requested.name(),
        config.seed
    )
}

/// Shrinks a failing run and prints its last events. A script is small already.
fn report_failure(config: &Config, report: Report) {
    let what = report.failure.clone().unwrap_or_default();
    println!(
        "FAILED {}\n  {what}\n  {}",
        line(config, &report),
        config.replay_command()
    );
    if config.script.is_some() {
        return;
    }
    let (small, report, tries) = shrink(config, report);
    let traced = Simulation::run_traced(small.clone());
    let what = traced.failure.unwrap_or_default();
    let lines: Vec<&str> = traced.trace.lines().collect();
    println!("the last events:");
    lines[lines.len().saturating_sub(30)..]
        .iter()
        .for_each(|line| println!("  {line}"));
    println!(
        "after {tries} smaller runs, with {} faults, at {} us:\n  {what}\n  {}",
        report.faults,
        report.now_us,
        small.replay_command()
    );
}

/// Runs the seeds on `jobs` threads. Calls `each` as runs finish, and starts no more once it returns false.
#[expect(
    clippy::disallowed_methods,
    reason = "each run has one thread; only the program uses several"
)]
fn run(
    seeds: Range<u64>,
    jobs: usize,
    config: impl Fn(u64) -> Config + Sync,
    mut each: impl FnMut(Config, Report) -> bool,
) {
    let (next, stop) = (AtomicU64::new(seeds.start), AtomicBool::new(false));
    let (send, receive) = mpsc::channel();
    std::thread::scope(|scope| {
        for _ in 0..jobs.max(1) {
            let (send, next, stop, config) = (send.clone(), &next, &stop, &config);
            let end = seeds.end;
            scope.spawn(move || {
                while !stop.load(Ordering::Relaxed) {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= end {
                        break;
                    }
                    let config = config(seed);
                    let report = Simulation::run(config.clone());
                    if send.send((config, report)).is_err() {
                        break;
                    }
                }
            });
        }
        drop(send);
        while let Ok((config, report)) = receive.recv() {
            if !each(config, report) {
                stop.store(true, Ordering::Relaxed);
            }
        }
    });
}

#[expect(
    clippy::disallowed_methods,
    reason = "only the program measures how long runs take"
)]
fn run_seeds(arguments: &Arguments, jobs: usize) -> bool {
    let began = Instant::now();
    let (mut done, mut virtual_us, mut stopped) = (0u64, 0u64, 0u64);
    let mut late_runs = Vec::new();
    let mut failed: Vec<(Config, Report)> = Vec::new();
    let all = arguments.seeds.end.saturating_sub(arguments.seeds.start);
    let config = |seed| arguments.config(seed, arguments.bug);
    run(arguments.seeds.clone(), jobs, config, |config, report| {
        done += 1;
        virtual_us += report.now_us;
        stopped += u64::from(report.stopped.is_some());
        late_runs.extend(report.lossless_since_us.map(|_| config.replay_command()));
        if arguments.verbose {
            match &report.failure {
                Some(what) => println!("FAILED {}\n  {what}", line(&config, &report)),
                None => println!("{}", line(&config, &report)),
            }
        } else if done.is_multiple_of((all / 20).max(1)) {
            eprintln!("{done} of {all} runs, {} failed", failed.len());
        }
        if report.failure.is_some() {
            failed.push((config, report));
        }
        arguments.keep_going || failed.is_empty()
    });
    let late = late_runs.len() as u64;
    let seconds = began.elapsed().as_secs_f64();
    let of_time = virtual_us as f64 / 1e6;
    let speed = of_time / seconds / jobs as f64;
    println!(
        "{done} runs, {of_time:.0} virtual seconds in {seconds:.1} s on {jobs} threads: {speed:.0} virtual seconds per second and thread; {stopped} stopped, {late} late, {} failed",
        failed.len()
    );
    // Allow only about one run in 1,000 to miss its first deadline to quiesce. Random message loss cannot explain more
    // than that.
    let late_max = 1 + done / 1000;
    if late > late_max {
        println!(
            "{late} runs needed a second deadline, and at most {late_max} may; find what delays their retries"
        );
        late_runs.iter().for_each(|command| println!("  {command}"));
    }
    let clean = failed.is_empty() && late <= late_max;
    failed.sort_by_key(|(config, _)| config.seed);
    for (config, report) in failed {
        report_failure(&config, report);
    }
    clean
}

/// Injects each bug in turn until a seed catches it, and prints a table.
fn mutations(arguments: &Arguments, jobs: usize) -> bool {
    println!("| injected bug | seeds until caught | by |\n|---|---|---|");
    let mut all_caught = true;
    for bug in Bug::ALL {
        if arguments.bug.is_some_and(|only| only != bug) {
            continue;
        }
        let mut caught: Option<(Config, String)> = None;
        let mut tried = 0;
        let config = |seed| arguments.config(seed, Some(bug));
        run(arguments.seeds.clone(), jobs, config, |config, report| {
            tried += 1;
            if let Some(what) = report.failure
                && caught
                    .as_ref()
                    .is_none_or(|(known, _)| config.seed < known.seed)
            {
                caught = Some((config, what));
            }
            caught.is_none()
        });
        let name = format!("{bug:?}");
        match caught {
            Some((config, what)) => {
                let description: String = what.chars().take(90).collect();
                println!(
                    "| `{name}` | {} | {}: {} |",
                    config.seed - arguments.seeds.start + 1,
                    config.requested.name(),
                    description.replace('|', "/")
                );
            }
            None => {
                all_caught = false;
                println!("| `{name}` | **not in {tried}** | |");
            }
        }
    }
    all_caught
}

/// Prints tables of the costs of volumes with many groups and nodes.
#[expect(
    clippy::disallowed_methods,
    reason = "only the program measures how long something takes"
)]
fn scale() -> bool {
    let scales = [
        (6, 3),
        (6, GROUPS_OF_128_TIB),
        (60, GROUPS_OF_128_TIB),
        (1_000, GROUPS_OF_128_TIB),
    ];
    let began = Instant::now();
    let clock = || began.elapsed().as_secs_f64();
    let all =
        scales.map(|(nodes, groups)| (nodes, groups, measure(Scale { nodes, groups }, &clock)));
    println!(
        "| nodes | groups | copies of a node | manifest | a commit: batches | messages | bytes sent | answers | the writer's time |"
    );
    println!("|---|---|---|---|---|---|---|---|---|");
    for (nodes, groups, costs) in &all {
        let Ok(costs) = costs else { continue };
        let (commit, [few, many]) = (costs.commit, costs.status.copies);
        let each = |all: u64| all as f64 / commit.commits as f64;
        println!(
            "| {nodes} | {groups} | {few} to {many} | {} bytes | {:.2} | {:.1} | {:.0} | {:.1} | {:.1} us |",
            costs.manifest_bytes,
            each(commit.batches),
            each(commit.traffic.sent),
            each(commit.traffic.bytes),
            each(commit.traffic.answers),
            commit.writer_s * 1e6 / commit.commits as f64,
        );
    }
    println!(
        "\n| nodes | groups | a recovery: rounds | CAS | copies fenced | on nodes | records listed | jobs | their bytes | installs | the instance's time |"
    );
    println!("|---|---|---|---|---|---|---|---|---|---|---|");
    for (nodes, groups, costs) in &all {
        match costs {
            Ok(costs) => {
                let r = costs.recovery;
                println!(
                    "| {nodes} | {groups} | {} | {} | {} | {} | {} | {} | {} | {} | {:.1} ms |",
                    r.rounds,
                    r.swaps,
                    r.fences,
                    r.fenced_nodes,
                    r.listed,
                    r.jobs,
                    r.job_bytes,
                    r.installs,
                    r.instance_s * 1e3
                );
            }
            Err(error) => println!("| {nodes} | {groups} | failed: {error} |"),
        }
    }
    println!(
        "\n| nodes | groups | a rebuild: copies | CAS | copies with data | sources | most from one | messages | bytes | rounds of gossip |"
    );
    println!("|---|---|---|---|---|---|---|---|---|---|");
    for (nodes, groups, costs) in &all {
        let Ok(costs) = costs else { continue };
        let r = costs.rebuild;
        println!(
            "| {nodes} | {groups} | {} | {} | {} | {} | {} | {} | {} | {} |",
            r.copies,
            r.swaps,
            r.jobs,
            r.sources,
            r.busiest,
            r.traffic.sent,
            r.traffic.bytes,
            r.rounds
        );
    }
    println!("\n| nodes | groups | a status: SCLs read | time |\n|---|---|---|---|");
    for (nodes, groups, costs) in &all {
        let Ok(costs) = costs else { continue };
        let (read, ms) = (costs.status.scls_read, costs.status.time_s * 1e3);
        println!("| {nodes} | {groups} | {read} | {ms:.1} ms |");
    }
    all.iter().all(|(.., costs)| costs.is_ok())
}

#[expect(
    clippy::disallowed_methods,
    reason = "a program takes its arguments and counts its cores here and nowhere else"
)]
fn main() -> ExitCode {
    let arguments = match Arguments::parse(std::env::args().skip(1)) {
        Ok(arguments) => arguments,
        Err(error) => {
            eprintln!("{error}\n{USAGE}");
            return ExitCode::from(2);
        }
    };
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let jobs = if arguments.jobs == 0 {
        cores
    } else {
        arguments.jobs
    };
    let fine = if arguments.trace {
        let config = arguments.config(arguments.seeds.start, arguments.bug);
        let report = Simulation::run_traced(config.clone());
        print!("{}", report.trace);
        match &report.failure {
            Some(what) => println!("FAILED {}\n  {what}", line(&config, &report)),
            None => println!("ok {}", line(&config, &report)),
        }
        report.failure.is_none()
    } else if arguments.scale {
        scale()
    } else if arguments.mutations {
        mutations(&arguments, jobs)
    } else {
        run_seeds(&arguments, jobs)
    };
    if fine {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}
