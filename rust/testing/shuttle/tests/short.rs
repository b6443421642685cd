//! Each scenario in some hundred orders, and each planted mistake: what `make shuttle` does longer.

use std::process::Command;

/// The number of interleavings of each scenario.
fn orders() -> &'static str {
    match std::env::var("AURORA_TEST_TIER").as_deref() {
        Ok("quick") => "50",
        _ => "400",
    }
}

fn run(program: &str, arguments: &[&str]) {
    let ended = Command::new(program).args(arguments).output();
    let ended = ended.expect("the program was built with this test");
    assert!(
        ended.status.success(),
        "{program} {arguments:?}:\n{}{}",
        String::from_utf8_lossy(&ended.stdout),
        String::from_utf8_lossy(&ended.stderr)
    );
}

#[test]
fn the_engine_holds_in_every_order() {
    run(
        env!("CARGO_BIN_EXE_shuttle-engine"),
        &["--iterations", orders()],
    );
}

#[test]
fn the_runtime_holds_in_every_order() {
    run(
        env!("CARGO_BIN_EXE_shuttle-runtime"),
        &["--iterations", orders()],
    );
}

#[test]
fn the_engine_s_mistakes_are_found() {
    run(env!("CARGO_BIN_EXE_shuttle-engine"), &["--mistakes"]);
}

#[test]
fn the_runtime_s_mistakes_are_found() {
    run(env!("CARGO_BIN_EXE_shuttle-runtime"), &["--mistakes"]);
}
