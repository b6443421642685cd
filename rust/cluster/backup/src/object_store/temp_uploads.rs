//! Removes the temporary files that killed uploads leave in a backup directory.
//!
//! `object_store` writes an object to `<object>#<number>` and renames that at the end. Its API can neither list nor
//! delete files with such names.

use std::fs::{read_dir, remove_file};
use std::io::{self, ErrorKind};
use std::path::Path;

use crate::format::manifest::{FORMAT_NAME, MANIFESTS, is_object_name, manifest_number};

/// Removes the backup's temporary files, and no other files. An upload that is still writing to one fails at its final
/// rename, and creates no object.
pub(super) fn clear(backup_dir: &Path) -> io::Result<()> {
    let mut dirs = vec![String::new()];
    dirs.extend([MANIFESTS, "log", "blob"].map(|dir| format!("{dir}/")));
    let nodes = names(&backup_dir.join("base"))?.into_iter();
    dirs.extend(nodes.map(|node| format!("base/{node}/")));
    for dir in dirs {
        for file in names(&backup_dir.join(&dir))? {
            let name = format!("{dir}{file}");
            if is_temp_upload(&name) {
                remove_file(backup_dir.join(name))?;
            }
        }
    }
    Ok(())
}

/// The names in a directory. Empty if the directory does not exist.
fn names(dir: &Path) -> io::Result<Vec<String>> {
    let entries = match read_dir(dir) {
        Err(error) if [ErrorKind::NotFound, ErrorKind::NotADirectory].contains(&error.kind()) => {
            return Ok(Vec::new());
        }
        entries => entries?,
    };
    let mut names = Vec::new();
    for entry in entries {
        // Skip names that are not UTF-8: a backup creates none.
        names.extend(entry?.file_name().into_string());
    }
    Ok(names)
}

/// Whether this is the name of a backup object's temporary file.
fn is_temp_upload(name: &str) -> bool {
    let Some((object, number)) = name.rsplit_once('#') else {
        return false;
    };
    let is_number = !number.is_empty() && number.bytes().all(|b| b.is_ascii_digit());
    let is_ours =
        object == FORMAT_NAME || manifest_number(object).is_some() || is_object_name(object);
    is_number && is_ours
}

#[cfg(test)]
mod tests {
    use std::fs::{create_dir_all, remove_dir_all, write};

    use super::*;

    #[test]
    fn only_temporary_upload_files_are_removed() {
        let backup_dir = std::env::temp_dir().join(format!("aurora-staged-{}", std::process::id()));
        let range = format!("log/{:020}-{:020}-{:016x}", 1, 2, 3);
        let objects = [
            FORMAT_NAME.to_owned(),
            format!("{MANIFESTS}/{:020}", 7),
            format!("base/n0-1/layer-{:016x}-{:08x}", 1, 2),
            format!("blob/{:032x}", 5),
            range.clone(),
        ];
        let left = objects.iter().map(|object| format!("{object}#12"));
        let left: Vec<String> = left.collect();
        let foreign = ["notes#1", "log/notes#1", "base/notes#1"].map(String::from);
        let foreign = foreign.into_iter().chain([format!("{range}#old")]);
        let kept: Vec<String> = objects.iter().cloned().chain(foreign).collect();
        for name in left.iter().chain(&kept) {
            let path = backup_dir.join(name);
            create_dir_all(path.parent().expect("below the place")).expect("made");
            write(path, "some bytes").expect("written");
        }
        clear(&backup_dir).expect("cleared");
        clear(&backup_dir).expect("nothing is left");
        for name in left {
            assert!(!backup_dir.join(&name).exists(), "{name}");
        }
        for name in kept {
            assert!(backup_dir.join(&name).exists(), "{name}");
        }
        remove_dir_all(&backup_dir).expect("removed");
        clear(&backup_dir).expect("there is no such place");
    }
}
