//! What the operator is told when members of different releases meet.

/// How to get out of a mix of releases whose protocols differ.
const UPGRADE_PROCEDURE: &str = "these releases cannot run together; to upgrade, stop all instances, then all \
    storage nodes, install the same release everywhere, and start them again; the data needs no migration";

/// The fault and the remedy, for a peer that has another version of a protocol.
pub fn version_mismatch(theirs: u32, ours: u32) -> String {
    let (age, release) = (
        if theirs < ours { "an older" } else { "a newer" },
        env!("CARGO_PKG_VERSION"),
    );
    format!(
        "the peer runs {age} release with protocol version {theirs}, and this is release {release} with version \
         {ours}; {UPGRADE_PROCEDURE}"
    )
}
