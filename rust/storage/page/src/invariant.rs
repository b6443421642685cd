//! The assertion of a numbered rule in `docs/design/invariants.md`.

/// Panics if a numbered invariant is broken, in release builds too. The message begins with the number, as in `[12]`.
///
/// It is for bugs of our own. What a peer, a damaged disk or a user can cause needs an error instead.
///
/// It is silent while the simulator injects a bug, because that run must show that a checker finds the bug.
#[macro_export]
macro_rules! invariant {
    ($holds:expr, $($message:tt)+) => {
        assert!($holds || $crate::injected_bug::is_any_active(), $($message)+)
    };
}
