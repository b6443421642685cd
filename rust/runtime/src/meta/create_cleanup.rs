//! Removes the leftovers of an interrupted cluster creation.
//!
//! A process that dies between its first directory and its first manifest leaves directories that belong to no cluster and never
//! held anything. A mark says so: it is there before the first of them and goes when the manifest is written. Whoever finds the
//! mark and no manifest empties the directories that it names, and begins again.
//!
//! ```text
//!   <cluster>/creating     a line that says what this is | NUL | directory | NUL | directory ...
//! ```

use std::io;
use std::path::{Path, PathBuf};

use aurora_store::{Disk, atomic_file};

use crate::meta::layout;
use crate::meta::manifest_store::is_manifest;

/// Name of the mark.
const MARK: &str = "creating";
/// A mark that is being written.
pub(crate) const TEMP: &str = "creating.new";
/// What a mark begins with.
const FIRST: &str = "aurora-engine: a cluster is being made in these directories";

/// Says that directories, which are empty or not there yet, are about to be filled. `places` are relative to `dir`, or absolute.
pub(crate) fn mark<'a>(
    disk: &dyn Disk,
    dir: &Path,
    places: impl Iterator<Item = &'a str>,
) -> io::Result<()> {
    let mut text = FIRST.to_owned();
    for place in places {
        text.push('\0');
        text.push_str(place);
    }
    atomic_file::replace(disk, dir, (TEMP, MARK), text.as_bytes()).map(drop)
}

/// Takes the mark away: a manifest is there, and from now on nothing is to be emptied.
pub(crate) fn unmark(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    let mark = dir.join(MARK);
    if disk.exists(&mark) {
        disk.remove_file(&mark)?;
        disk.sync_dir(dir)?;
    }
    Ok(())
}

/// The directories that a mark names; `None` where there is no mark.
pub(crate) fn marked(disk: &dyn Disk, dir: &Path) -> io::Result<Option<Vec<String>>> {
    let mark = dir.join(MARK);
    if !disk.exists(&mark) {
        return Ok(None);
    }
    let bytes = atomic_file::read(disk, &mark, u64::MAX)?;
    // A file of that name which is none of ours names nothing that could be emptied.
    let Ok(text) = String::from_utf8(bytes) else {
        return Ok(None);
    };
    let mut parts = text.split('\0');
    Ok((parts.next() == Some(FIRST)).then(|| parts.map(str::to_owned).collect()))
}

/// A directory that a mark names and that another cluster has taken since: one that is being made has no manifest in any.
pub(crate) fn taken(disk: &dyn Disk, dir: &Path, places: &[String]) -> io::Result<Option<PathBuf>> {
    for place in places.iter().map(|place| dir.join(place)) {
        if disk.exists(&place) && disk.list(&place)?.iter().any(|name| is_manifest(name)) {
            return Ok(Some(place));
        }
    }
    Ok(None)
}

/// Empties the directories that a mark names. They themselves stay: they may be mount points, or links that somebody made.
pub(crate) fn clear(disk: &dyn Disk, dir: &Path, places: &[String]) -> io::Result<()> {
    for place in places
        .iter()
        .map(|place| dir.join(place))
        .filter(|place| disk.exists(place))
    {
        for name in layout::contents(disk, &place)? {
            let entry = place.join(name);
            disk.remove_file(&entry)
                .or_else(|_| disk.remove_dir_all(&entry))?;
        }
    }
    Ok(())
}
