//! Upload and download helpers that the directory store and the S3 store share.

use std::error::Error;

use futures_util::TryStreamExt;
use object_store::ObjectStore;
use object_store::path::Path;

use super::{ObjectStoreError, ObjectStoreFault, Pieces};

/// The size of every part of a multipart upload but the last. S3 requires at least 5 MiB.
pub(super) const PART_BYTES: usize = 8 << 20;

/// Regroups the pieces of an object into parts.
pub(super) struct Parts<'a, 'b> {
    pieces: &'a mut Pieces<'b>,
    buffer: Vec<u8>,
    ended: bool,
}

impl<'a, 'b> Parts<'a, 'b> {
    pub(super) fn new(pieces: &'a mut Pieces<'b>) -> Parts<'a, 'b> {
        Parts {
            pieces,
            buffer: Vec::new(),
            ended: false,
        }
    }

    /// Takes the whole object if it is smaller than one part. Call it before [`Parts::take`].
    pub(super) fn take_small(&mut self) -> Result<Option<Vec<u8>>, ObjectStoreError> {
        self.fill()?;
        Ok(self.ended.then(|| std::mem::take(&mut self.buffer)))
    }

    /// Takes the next part, or `None` at the end.
    pub(super) fn take(&mut self) -> Result<Option<Vec<u8>>, ObjectStoreError> {
        self.fill()?;
        let rest = self.buffer.split_off(PART_BYTES.min(self.buffer.len()));
        let part = std::mem::replace(&mut self.buffer, rest);
        Ok((!part.is_empty()).then_some(part))
    }

    fn fill(&mut self) -> Result<(), ObjectStoreError> {
        while self.buffer.len() < PART_BYTES && !self.ended {
            match (self.pieces)()? {
                Some(piece) => self.buffer.extend_from_slice(&piece),
                None => self.ended = true,
            }
        }
        Ok(())
    }
}

/// The path of an object below the root of its backup.
pub(super) fn path(root: &Path, name: &str) -> Path {
    root.parts().chain(Path::from(name).parts()).collect()
}

/// The sorted names of the objects below `prefix`, relative to `root`.
pub(super) async fn list(
    store: &dyn ObjectStore,
    root: &Path,
    prefix: &str,
) -> object_store::Result<Vec<String>> {
    let found: Vec<_> = store.list(Some(&path(root, prefix))).try_collect().await?;
    let relative = found.iter().filter_map(|meta| {
        let parts = meta.location.prefix_match(root)?;
        Some(parts.collect::<Path>().to_string())
    });
    let mut names: Vec<String> = relative.collect();
    names.sort_unstable();
    Ok(names)
}

/// Rejects a ranged read that ended early.
pub(super) fn check_length(
    name: &str,
    bytes: Vec<u8>,
    wanted: u64,
) -> Result<Vec<u8>, ObjectStoreError> {
    if bytes.len() as u64 != wanted {
        let detail = format!("{name}: expected {wanted} bytes, got {}", bytes.len());
        return Err(ObjectStoreError::unreachable(detail));
    }
    Ok(bytes)
}

/// Turns [`ObjectStoreFault::NotFound`] into `None`.
pub(crate) fn if_found<T>(
    answer: Result<T, ObjectStoreError>,
) -> Result<Option<T>, ObjectStoreError> {
    match answer {
        Err(error) if error.what == ObjectStoreFault::NotFound => Ok(None),
        answer => answer.map(Some),
    }
}

/// An error and its causes, outermost first.
pub(super) fn causes(error: &object_store::Error) -> impl Iterator<Item = &(dyn Error + 'static)> {
    std::iter::successors(Some(error as &dyn Error), |&error| error.source())
}
