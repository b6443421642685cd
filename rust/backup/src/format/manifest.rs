//! The metadata of a backup, as JSON: the `format` object and the manifests.

pub use aurora_control::backup::manifest::TableChecksum;
pub(crate) use aurora_control::backup::manifest::{
    BackupManifest, EraEntry, MANIFESTS, ObjectEntry, Restorable, SnapshotEntry, is_object_name,
    manifest_name, manifest_number,
};
use serde::{Deserialize, Serialize};

/// The name of the object that identifies the backup's cluster, format and encryption.
pub(crate) const FORMAT_NAME: &str = "format";
/// The directory that holds the backup histories of restored clusters, one for each cluster id.
pub(crate) const CLUSTERS: &str = "clusters";

/// Returns the name prefix under which a restored cluster stores its own backup.
pub(crate) fn history_prefix(cluster: &str) -> String {
    format!("{CLUSTERS}/{cluster}/")
}

/// Extracts the cluster id from a name of the form `clusters/<id>/manifests/<number>`.
pub(crate) fn history_of_manifest(name: &str) -> Option<&str> {
    let below = name.strip_prefix(CLUSTERS)?.strip_prefix('/')?;
    let (cluster, name) = below.split_once('/')?;
    let is_id = cluster.len() == 32 && cluster.bytes().all(|b| b.is_ascii_hexdigit());
    manifest_number(name).filter(|_| is_id).map(|_| cluster)
}

/// The content of the `format` object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FormatObject {
    pub(crate) format: u16,
    pub(crate) cluster: String,
    pub(crate) page_bytes: u32,
    pub(crate) segment_pages: u64,
    pub(crate) created_us: i64,
    pub(crate) compression: String,
    pub(crate) encryption: Option<String>,
    pub(crate) key_check: Option<String>,
}

#[cfg(test)]
mod tests {
    use aurora_control::backup::manifest::Intervals;
    use aurora_page::{Lsn, VolumeId};
    use aurora_redo::History;

    #[test]
    fn a_timeline_round_trips_with_the_largest_numbers() {
        let history =
            History::new(VolumeId(u64::MAX)).branch(Lsn(u64::MAX - 500), VolumeId(3), 100);
        let text = serde_json::to_string(&Intervals::from(&history)).expect("JSON");
        let back: Intervals = serde_json::from_str(&text).expect("JSON");
        assert_eq!(back.history(), Ok(history));
        let overlapping: Intervals =
            serde_json::from_str("[[1, 5, 9], [1, 9, null]]").expect("JSON");
        assert!(overlapping.history().is_err());
    }
}
