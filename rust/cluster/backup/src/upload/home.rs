//! Tells the directory that writes a backup from any other directory with the same cluster.

use std::collections::BTreeMap;

use aurora_control::directory_id::DirectoryId;
use serde::{Deserialize, Serialize};

/// The directory of an embedded cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Home {
    /// Its canonical path.
    pub path: String,
    /// Its identity, if the file system has one for it.
    pub id: Option<DirectoryId>,
    /// The ids of its disk and its machine, by name. Only those that both sides know are compared.
    pub hardware: BTreeMap<String, String>,
}

impl Home {
    /// The name of the machine's id in `hardware`.
    pub const MACHINE_ID: &str = "machine-id";
    /// The names of the ids that a disk keeps when it moves to another machine, and that no other disk has.
    pub const WORLDWIDE_IDS: [&str; 2] = ["wwid", "device/wwid"];

    /// Says how this directory relates to `writer`, unless it is the same. An equal identity at another path is not
    /// enough, because a snapshot of a whole disk preserves it.
    pub(crate) fn difference_from(&self, writer: &Home) -> Option<&'static str> {
        if DirectoryId::differ(writer.id, self.id) {
            Some("is a copy of")
        } else if writer.path != self.path {
            Some("was moved or copied from")
        } else if self.has_other_hardware(writer) {
            Some("is on another disk or machine than")
        } else {
            None
        }
    }

    fn has_other_hardware(&self, other: &Home) -> bool {
        let is_equal = |name: &str| Some(self.hardware.get(name)? == other.hardware.get(name)?);
        // The machine's id only stands in for the disk's. A replaced machine may have the same disk attached.
        let is_same_disk = (Home::WORLDWIDE_IDS.iter()).any(|name| is_equal(name) == Some(true));
        (self.hardware.keys())
            .filter(|name| !(is_same_disk && *name == Home::MACHINE_ID))
            .any(|name| is_equal(name) == Some(false))
    }
}
