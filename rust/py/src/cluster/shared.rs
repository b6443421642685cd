//! The options of shared mode.

use aurora_runtime::{MemberRole, SharedOptions};
use pyo3::prelude::*;

use crate::exceptions::{choice, duration_if_any};

/// Role, name, tier, the number of writers, the lease in seconds, `direct_commits` and `share_queries`.
pub type Options = (
    String,
    Option<String>,
    Option<u8>,
    Option<usize>,
    Option<f64>,
    bool,
    bool,
);

/// How this process takes part in a shared cluster.
pub fn options(
    py: Python<'_>,
    (role, name, tier, writers, lease_s, direct_commits, share_queries): Options,
) -> PyResult<SharedOptions> {
    let roles = [
        ("writer", MemberRole::Writer),
        ("replica", MemberRole::Replica),
        ("worker", MemberRole::Worker),
    ];
    Ok(SharedOptions {
        role: choice(py, "role", &roles, &role)?,
        name,
        tier,
        writers,
        lease: duration_if_any(py, "lease", lease_s)?,
        direct_commits,
        share_queries,
    })
}
