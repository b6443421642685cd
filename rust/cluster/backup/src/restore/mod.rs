//! Reads a backup: lists and plans restores, downloads objects into node directories, and copies
//! snapshots to another backup.

pub(crate) mod catalog;
pub(crate) mod copy;
mod download;
mod histories;
pub(crate) mod job;
