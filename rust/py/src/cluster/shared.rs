//! The options of shared mode.

use aurora_runtime::{MemberRole, ProcessKind, SharedOptions};
use pyo3::prelude::*;

use crate::exceptions::{choice, duration_if_any};

/// Role, name, tier, the number of writers, the lease in seconds, `direct_commits`, `share_queries` and the kind of process.
pub type Options = (
    String,
    Option<String>,
    Option<u8>,
    Option<usize>,
    Option<f64>,
    bool,
    bool,
    String,
);

/// How this process takes part in a shared cluster.
pub fn options(
    py: Python<'_>,
    (role, name, tier, writers, lease_s, direct_commits, share_queries, kind): Options,
) -> PyResult<SharedOptions> {
    let roles = [
        ("writer", MemberRole::Writer),
        ("replica", MemberRole::Replica),
        ("worker", MemberRole::Worker),
    ];
    let kinds = [
        ("server", ProcessKind::Server),
        ("background", ProcessKind::Background),
        ("terminal", ProcessKind::Terminal),
        ("interactive", ProcessKind::Interactive),
    ];
    Ok(SharedOptions {
        role: choice(py, "role", &roles, &role)?,
        name,
        tier,
        writers,
        lease: duration_if_any(py, "lease", lease_s)?,
        direct_commits,
        share_queries,
        kind: choice(py, "kind", &kinds, &kind)?,
        opener: None,
    })
}
