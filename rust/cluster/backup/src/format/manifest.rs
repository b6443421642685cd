//! The metadata of a backup, as JSON: the `format` object and the manifests.

pub use aurora_control::backup::manifest::TableChecksum;
pub(crate) use aurora_control::backup::manifest::{
    BackupManifest, EraEntry, MANIFESTS, ObjectEntry, Restorable, SnapshotEntry, is_object_name,
    manifest_name, manifest_number,
};
use aurora_proto::FeatureLevel;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::format::pack::FORMAT;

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

/// The lowest feature level whose releases all check a backup's level.
const FIRST_CHECKED_LEVEL: u32 = FeatureLevel::BoundDefinitions.number();

/// Why a manifest's JSON cannot be used.
#[derive(Debug)]
pub(crate) enum Unreadable {
    /// The backup has this feature level, which the release does not know.
    Newer(u64),
    Invalid(serde_json::Error),
}

pub(crate) fn encode(manifest: &BackupManifest) -> serde_json::Result<Vec<u8>> {
    let (mut json, level) = (
        serde_json::to_value(manifest)?,
        manifest.volume.feature_level,
    );
    if level >= FIRST_CHECKED_LEVEL {
        // Older releases ignore the level, but stop at a format that is not a number, and quote it in their error.
        json["format"] = format!("{FORMAT}, feature level {level}").into();
    }
    serde_json::to_vec(&json)
}

/// Checks the feature level first, because a newer release's manifest may have other fields.
pub(crate) fn decode(bytes: &[u8]) -> Result<BackupManifest, Unreadable> {
    let mut json: Value = serde_json::from_slice(bytes).map_err(Unreadable::Invalid)?;
    let level = json["volume"]["feature_level"].as_u64().unwrap_or(0);
    if level > FeatureLevel::SUPPORTED.number().into() {
        return Err(Unreadable::Newer(level));
    }
    if json["format"] == format!("{FORMAT}, feature level {level}") {
        json["format"] = FORMAT.into();
    }
    serde_json::from_value(json).map_err(Unreadable::Invalid)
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
