//! The seeds that a random test runs.

/// Runs the one seed of `<NAME>_SEED`, or as many as `<NAME>_SEEDS` says. The default is `full`, or two in the quick
/// tier.
pub fn run_seeds(name: &str, full: u64, run: impl FnMut(u64)) {
    let is_quick = std::env::var("AURORA_TEST_TIER").as_deref() == Ok("quick");
    let default = if is_quick { 2 } else { full };
    let number = |suffix: &str| {
        let text = std::env::var(format!("{name}_{suffix}")).ok()?;
        text.parse().ok()
    };
    match number("SEED") {
        Some(seed) => std::iter::once(seed).for_each(run),
        None => (0..number("SEEDS").unwrap_or(default)).for_each(run),
    }
}
