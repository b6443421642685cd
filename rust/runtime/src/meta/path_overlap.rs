//! Rejects node directories that overlap other managed paths.
//!
//! It is emptied when the node is removed or made anew, so nothing else may lie in it, nor it in what somebody else empties. Paths are
//! compared by where they lead, not by how they are spelled.

use std::path::{Component, Path, PathBuf};

use crate::error::Error;
use crate::io::dir_lock::LOCK_FILE;
use crate::meta::layout::OF_CLUSTER;

/// Refuses, as this option, a place for a node that overlaps with those of others or with the cluster's files. Relative paths begin at `home`.
pub(crate) fn check_no_overlap<'p>(
    option: &'static str,
    home: &Path,
    place: &Path,
    others: impl Iterator<Item = &'p Path>,
) -> Result<(), Error> {
    let locate = |path: &Path| resolved(&home.join(path));
    let (new, mut taken) = (
        locate(place),
        others.chain(OF_CLUSTER.map(Path::new)).map(locate),
    );
    match taken.find(|other| new.starts_with(other) || other.starts_with(&new)) {
        None => Ok(()),
        Some(other) => Err(Error::InvalidOption {
            option,
            expected: format!(
                "an empty directory that does not overlap {}",
                other.display()
            ),
            got: place.display().to_string(),
        }),
    }
}

/// Whether a directory lies in that of another cluster. The nodes of one that was copied from this one look like its own.
pub(crate) fn is_in_other_home(home: &Path, dir: &Path) -> bool {
    let dir = resolved(dir);
    let nearest = dir
        .ancestors()
        .skip(1)
        .find(|above| above.join(LOCK_FILE).exists());
    nearest.is_some_and(|nearest| nearest != resolved(home))
}

/// A path without links and `..`, whose end need not be there.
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
