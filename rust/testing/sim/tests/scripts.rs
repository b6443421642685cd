//! Runs the scripts in `scripts/`: past failures, and the injected bugs that random faults rarely expose.

mod common;

use std::sync::Arc;

use aurora_sim::{Script, Simulation};
use common::scripts;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// A script that no seed below this gets through is stale. A good one needs a few.
const SEEDS_MAX: u64 = 200;

/// Runs seeds from 0 until one gets through the script with the outcome that it expects.
fn search(script: &Arc<Script>, seeds: u64) -> Result<(), String> {
    let mut last = String::new();
    for config in (0..seeds).map(|seed| script.config(seed)) {
        let command = config.replay_command();
        let report = Simulation::run(config);
        last = match (&script.catches, report.failure, report.unreached_step) {
            (None, Some(what), _) => return Err(format!("{what}\n  {command}")),
            (_, _, Some(step)) => format!("never reached: {step}\n  {command}"),
            (None, None, None) => return Ok(()),
            (Some((_, checker)), Some(what), None) if what.starts_with(checker) => return Ok(()),
            (Some((_, checker)), other, None) => {
                format!("expected {checker}, got {other:?}\n  {command}")
            }
        };
    }
    Err(format!(
        "no seed below {seeds} will do; the last one: {last}"
    ))
}

fn all_hold(folder: &str) {
    let outcomes = scripts(folder).into_iter().map(|it| search(&it, SEEDS_MAX));
    let errors = Vec::from_iter(outcomes.filter_map(Result::err));
    assert!(errors.is_empty(), "{}", errors.join("\n"));
}

#[test]
fn past_failures_reach_their_cases_and_pass() {
    all_hold("failures");
}

#[test]
fn rare_bugs_are_caught() {
    all_hold("bugs");
}

#[test]
fn a_stale_script_fails() {
    let text = "set end_ms 20\non \"a mark that was removed\"";
    let error = search(&Script::parse("stale.txt", text).unwrap(), 2).unwrap_err();
    assert!(
        error.contains("never reached: on \"a mark that was removed\""),
        "{error}"
    );
    assert!(
        error.ends_with("--script stale.txt --seeds 1 --trace"),
        "{error}"
    );
}

#[test]
fn a_wrong_script_is_refused_with_its_line() {
    let error = |text| Script::parse("x", text).unwrap_err();
    assert!(error("# why\nafter 1: crash n0, melt").starts_with("x:2: unknown name melt"));
    assert!(error("after soon").starts_with("x:1: expected a number"));
    assert!(error("after 1: crash n0").contains("wait for a mark"));
}
