//! An in-memory object store with injectable faults.

#![allow(dead_code, reason = "each test binary uses a part")]

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Mutex;

use aurora_runtime::{BackupStore, ObjectStoreError, ObjectStoreFault, Pieces};

/// The store's current failure mode.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FailureMode {
    #[default]
    Working,
    /// Every request fails.
    Refuses(Fault),
    /// Writes are applied, but reported as failed.
    LosesAnswers,
    /// Deletes are denied.
    DeniesDeletes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    Full,
    Denied,
    Unreachable,
}

#[derive(Debug, Default)]
pub struct Objects {
    pub objects: Mutex<BTreeMap<String, Vec<u8>>>,
    mood: Mutex<FailureMode>,
    /// The number of writes left before every request fails.
    left: Mutex<Option<u32>>,
}

impl Objects {
    pub fn set_failure_mode(&self, mood: FailureMode) {
        *self.mood.lock().unwrap() = mood;
        *self.left.lock().unwrap() = None;
    }

    /// Accepts this many more writes, and then fails.
    pub fn refuse_after(&self, writes: u32) {
        *self.left.lock().unwrap() = Some(writes);
    }

    pub fn names(&self, prefix: &str) -> Vec<String> {
        let objects = self.objects.lock().unwrap();
        objects
            .keys()
            .filter(|name| name.starts_with(prefix))
            .cloned()
            .collect()
    }

    fn check(&self) -> Result<(), ObjectStoreError> {
        let refused = |what| Err(ObjectStoreError::new(what, "as it was told"));
        match *self.mood.lock().unwrap() {
            FailureMode::Refuses(Fault::Full) => refused(ObjectStoreFault::Full),
            FailureMode::Refuses(Fault::Denied) => refused(ObjectStoreFault::Denied),
            FailureMode::Refuses(Fault::Unreachable) => refused(ObjectStoreFault::Unreachable),
            FailureMode::Working | FailureMode::LosesAnswers | FailureMode::DeniesDeletes => Ok(()),
        }
    }

    fn count(&self) -> Result<(), ObjectStoreError> {
        self.check()?;
        let mut left = self.left.lock().unwrap();
        match &mut *left {
            Some(0) => Err(ObjectStoreError::new(
                ObjectStoreFault::Unreachable,
                "as it was told",
            )),
            Some(writes) => {
                *writes -= 1;
                Ok(())
            }
            None => Ok(()),
        }
    }

    fn answer(&self) -> Result<(), ObjectStoreError> {
        match *self.mood.lock().unwrap() {
            FailureMode::LosesAnswers => Err(ObjectStoreError::new(
                ObjectStoreFault::Unreachable,
                "the answer is lost",
            )),
            _ => Ok(()),
        }
    }
}

impl BackupStore for Objects {
    fn put(&self, name: &str, bytes: Vec<u8>, create_only: bool) -> Result<(), ObjectStoreError> {
        self.count()?;
        let mut objects = self.objects.lock().unwrap();
        if create_only && objects.contains_key(name) {
            return Err(ObjectStoreError::new(ObjectStoreFault::Exists, name));
        }
        objects.insert(name.into(), bytes);
        self.answer()
    }

    fn put_pieces(&self, name: &str, pieces: &mut Pieces<'_>) -> Result<(), ObjectStoreError> {
        let mut bytes = Vec::new();
        while let Some(piece) = pieces()? {
            bytes.extend_from_slice(&piece);
        }
        self.put(name, bytes, false)
    }

    fn get(&self, name: &str) -> Result<Vec<u8>, ObjectStoreError> {
        self.check()?;
        let objects = self.objects.lock().unwrap();
        objects
            .get(name)
            .cloned()
            .ok_or_else(|| ObjectStoreError::new(ObjectStoreFault::NotFound, name))
    }

    fn get_range(&self, name: &str, range: Range<u64>) -> Result<Vec<u8>, ObjectStoreError> {
        let bytes = self.get(name)?;
        let part = bytes.get(range.start as usize..range.end as usize);
        part.map(<[u8]>::to_vec).ok_or_else(|| {
            ObjectStoreError::new(ObjectStoreFault::Unreachable, "a range beyond the end")
        })
    }

    fn size(&self, name: &str) -> Result<Option<u64>, ObjectStoreError> {
        self.check()?;
        let objects = self.objects.lock().unwrap();
        Ok(objects.get(name).map(|bytes| bytes.len() as u64))
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>, ObjectStoreError> {
        self.check()?;
        Ok(self.names(&format!("{prefix}/")))
    }

    fn delete(&self, name: &str) -> Result<(), ObjectStoreError> {
        self.check()?;
        if *self.mood.lock().unwrap() == FailureMode::DeniesDeletes {
            return Err(ObjectStoreError::new(
                ObjectStoreFault::Denied,
                "as it was told",
            ));
        }
        self.objects.lock().unwrap().remove(name);
        Ok(())
    }
}
