//! The instances that failover-aware drivers are told of, in both dialects.

use aurora_runtime::{InstanceStatus, Status};
use aurora_sql_catalog::hash_of;

/// The session ID by which Amazon Aurora marks a writer.
const WRITER_SESSION: &str = "MASTER_SESSION_ID";

/// A row of `aurora_replica_status()` or of `replica_host_status`.
pub struct ListedInstance<'s> {
    pub status: &'s InstanceStatus,
    pub session_id: String,
    /// Whether it is running as a writer or a replica.
    pub is_current: bool,
}

impl ListedInstance<'_> {
    /// A driver takes each row for a host that it can connect to, so the workers of a shared cluster are left out.
    pub fn all(cluster: &Status) -> impl Iterator<Item = ListedInstance<'_>> {
        let listed = cluster.instances.iter().filter(|of| of.role != "worker");
        listed.map(|status| ListedInstance {
            status,
            session_id: session_id(cluster, status),
            is_current: !matches!(status.role, "fenced" | "crashed"),
        })
    }
}

/// A reader has a UUID, which lasts for as long as the same writer owns the volume.
fn session_id(status: &Status, of: &InstanceStatus) -> String {
    if of.role == "writer" {
        return WRITER_SESSION.to_owned();
    }
    let [high, low] =
        [0_u8, 1].map(|half| hash_of((half, &of.name, &status.cluster, status.epoch)));
    let digits = format!("{high:016x}{low:016x}");
    [0..8, 8..12, 12..16, 16..20, 20..32]
        .map(|part| &digits[part])
        .join("-")
}
