//! The switch for the limits on inputs that take long to process, and that earlier releases accepted.
//!
//! It belongs to the process, so that no client of a server can lift them.

use std::sync::LazyLock;

/// Whether those limits apply. They do unless the environment variable `AURORA_INPUT_LIMITS` is `off`.
pub fn limits_inputs() -> bool {
    static IS_ON: LazyLock<bool> = LazyLock::new(|| {
        std::env::var_os("AURORA_INPUT_LIMITS").is_none_or(|value| value != "off")
    });
    *IS_ON
}
