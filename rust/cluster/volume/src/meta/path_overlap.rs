//! Rejects node directories that overlap other managed paths.
//!
//! A node's directory is emptied when the node is removed or rebuilt, so it must neither contain nor be inside another
//! managed path. Paths are resolved before they are compared.

use std::path::{Component, Path, PathBuf};

use aurora_os::error::Error;
use aurora_os::io::dir_lock::LOCK_FILE;

use crate::meta::layout::CLUSTER_ENTRIES;

/// Fails with an error for `option` if the node directory `node_path` overlaps `others` or the cluster's files.
/// Relative paths start at `home`.
pub fn check_no_overlap<'p>(
    option: &'static str,
    home: &Path,
    node_path: &Path,
    others: impl Iterator<Item = &'p Path>,
) -> Result<(), Error> {
    let locate = |path: &Path| resolved(&home.join(path));
    let (new, mut taken) = (
        locate(node_path),
        others.chain(CLUSTER_ENTRIES.map(Path::new)).map(locate),
    );
    match taken.find(|other| new.starts_with(other) || other.starts_with(&new)) {
        None => Ok(()),
        Some(other) => Err(Error::InvalidOption {
            option,
            expected: format!(
                "an empty directory that does not overlap {}",
                other.display()
            ),
            got: node_path.display().to_string(),
        }),
    }
}

/// Whether `dir` is inside another cluster's directory. The nodes in a file-level copy of this cluster are otherwise
/// indistinguishable from its own.
pub fn is_in_other_home(home: &Path, dir: &Path) -> bool {
    let dir = resolved(dir);
    let nearest = dir
        .ancestors()
        .skip(1)
        .find(|above| above.join(LOCK_FILE).exists());
    nearest.is_some_and(|nearest| nearest != resolved(home))
}

/// Resolves symlinks and `..` in a path whose last components need not exist.
pub(crate) fn resolved(path: &Path) -> PathBuf {
    path.components().fold(PathBuf::from("."), |above, part| {
        let next = above.join(part);
        next.canonicalize()
            .unwrap_or_else(|_| match (part, above.parent()) {
                (Component::ParentDir, Some(parent)) => parent.to_owned(),
                _ => next,
            })
    })
}
