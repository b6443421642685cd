//! Changes the manifest in a store whose answers may be lost [4].

use aurora_page::skip_if_bug;
use aurora_proto::Manifest;

/// The stored manifest names its author. Two processes that recover at once make the same edit, and each must be able
/// to tell whether its own write won.
const AUTHOR_KEY: &str = "author";

/// One value with compare-and-swap, such as a key of etcd.
pub trait Register {
    /// A call got no answer.
    type Error;

    /// The revision and the value, if there is one.
    fn get(&self) -> Result<Option<(i64, Vec<u8>)>, Self::Error>;
    /// Writes a value if the revision is still this one (0: no value), and returns the new revision. `None` is no proof
    /// that it was not written, because the call may have been repeated.
    fn swap(&self, revision: i64, value: &[u8]) -> Result<Option<i64>, Self::Error>;
}

/// The outcome of a write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Written {
    /// The store has the manifest.
    Done,
    /// Another process has written this one.
    Overtaken(Vec<u8>),
    /// The store has lost the manifest.
    Missing,
}

/// One process's view of the stored manifest. It must read before it writes.
#[derive(Debug, Default)]
pub struct ManifestWriter {
    author: u64,
    revision: i64,
    /// The value that has that revision.
    value: Vec<u8>,
    /// Writes that got no answer. One of them may take effect at any time until the next write succeeds.
    in_doubt: Vec<Vec<u8>>,
}

impl ManifestWriter {
    /// `author` is a number that no other process has.
    pub fn new(author: u64) -> ManifestWriter {
        ManifestWriter {
            author,
            ..ManifestWriter::default()
        }
    }

    /// The revision that was read or written last.
    pub fn revision(&self) -> i64 {
        self.revision
    }

    /// Whether the next writer may find a change that failed.
    pub fn is_in_doubt(&self) -> bool {
        !self.in_doubt.is_empty()
    }

    /// The bytes of the manifest, which the next write replaces.
    pub fn read<R: Register>(&mut self, store: &R) -> Result<Option<Vec<u8>>, R::Error> {
        let (revision, value) = store.get()?.unzip();
        self.revision = revision.unwrap_or(0);
        self.value = value.clone().unwrap_or_default();
        Ok(value)
    }

    /// Replaces the manifest that was read or written last. After an error it is not known whether it did.
    pub fn write<R: Register>(&mut self, store: &R, next: &Manifest) -> Result<Written, R::Error> {
        // A store that has lost its data counts its revisions again, so another value may have the same one.
        match store.get()? {
            Some((revision, value)) if revision <= self.revision && value != self.value => {
                return Ok(Written::Overtaken(value));
            }
            None if self.revision != 0 => return Ok(Written::Missing),
            _ => {}
        }
        let (mut signed, author) = (next.clone(), self.author.to_string());
        skip_if_bug!(
            AuthorNotNamed,
            signed.config.insert(AUTHOR_KEY.into(), author)
        );
        let bytes = signed.encode();
        if !self.in_doubt.contains(&bytes) {
            self.in_doubt.push(bytes.clone());
        }
        self.revision = loop {
            if let Some(revision) = store.swap(self.revision, &bytes)? {
                break revision;
            }
            match store.get()? {
                Some((revision, value)) if value == bytes => break revision,
                // The caller was told that this one failed, and nobody else has acted on it. It is replaced.
                Some((revision, value)) if self.in_doubt.contains(&value) => {
                    (self.revision, self.value) = (revision, value);
                }
                Some((_, value)) => return Ok(Written::Overtaken(value)),
                None => return Ok(Written::Missing),
            }
        };
        self.value = bytes;
        self.in_doubt.clear();
        Ok(Written::Done)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;
    use crate::testing::first;

    struct Store(RefCell<Option<(i64, Vec<u8>)>>);

    impl Register for Store {
        type Error = ();

        fn get(&self) -> Result<Option<(i64, Vec<u8>)>, ()> {
            Ok(self.0.borrow().clone())
        }

        fn swap(&self, revision: i64, value: &[u8]) -> Result<Option<i64>, ()> {
            let is_same = self.get()?.map_or(0, |it| it.0) == revision;
            if is_same {
                self.0.replace(Some((revision + 1, value.into())));
            }
            Ok(is_same.then_some(revision + 1))
        }
    }

    #[test]
    fn a_rebuilt_manifest_with_the_revision_of_the_lost_one_is_not_overwritten() {
        let (store, mut old) = (Store(RefCell::default()), ManifestWriter::new(1));
        assert_eq!(old.write(&store, &first()), Ok(Written::Done));
        let next = first().with_config("a", "b");
        store.0.take();
        assert_eq!(old.write(&store, &next), Ok(Written::Missing));
        let rebuilt = ManifestWriter::new(2).write(&store, &first().rebuilt(9, 9));
        assert_eq!(rebuilt, Ok(Written::Done));
        assert!(matches!(
            old.write(&store, &next),
            Ok(Written::Overtaken(_))
        ));
    }
}
