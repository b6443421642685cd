//! Distinguishes files that this process cannot open from files that are lost.
//!
//! A lost node is set aside and rebuilt. That must not happen to a healthy node because the process lacks a permission,
//! file descriptors or memory.

use std::path::Path;

use aurora_store::{Disk, is_host_error};

use crate::error::{Error, Result};

/// Fails if the process lacks the permission or resources to list `dir`. Without this check, every file in it would
/// appear to be missing.
pub fn check_access(disk: &dyn Disk, dir: &Path) -> Result<()> {
    match disk.list(dir) {
        Err(error) if is_host_error(&error) => Err(Error::io(dir, error)),
        _ => Ok(()),
    }
}
