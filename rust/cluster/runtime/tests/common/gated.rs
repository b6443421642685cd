//! An object store that blocks a restore's background threads, or all threads, until the test opens a gate.

#![allow(dead_code, reason = "each test binary uses a part")]

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use aurora_runtime::{BackupStore, ObjectStoreError, ObjectStoreFault, Pieces};
use parking_lot::{Condvar, Mutex};

use crate::objects::Objects;

/// The threads that the gate blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Shut {
    Nobody,
    Background,
    All,
}

#[derive(Debug)]
pub struct Gated {
    objects: Arc<Objects>,
    gate: Mutex<(Shut, bool)>,
    told: Condvar,
    asked: AtomicU64,
}

impl Gated {
    pub fn shut(objects: Arc<Objects>) -> Arc<Gated> {
        Arc::new(Gated {
            objects,
            gate: Mutex::new((Shut::Background, false)),
            told: Condvar::new(),
            asked: AtomicU64::new(0),
        })
    }

    pub fn open(&self) {
        self.gate.lock().0 = Shut::Nobody;
        self.told.notify_all();
    }

    pub fn shut_for_all(&self) {
        self.gate.lock().0 = Shut::All;
    }

    /// Requests so far.
    pub fn asked(&self) -> u64 {
        self.asked.load(Ordering::Relaxed)
    }

    fn pass(&self) -> Result<(), ObjectStoreError> {
        self.asked.fetch_add(1, Ordering::Relaxed);
        let is_background = std::thread::current().name() == Some("aurora-fill");
        let mut gate = self.gate.lock();
        loop {
            let waits = match gate.0 {
                Shut::Nobody => false,
                Shut::Background => is_background,
                Shut::All => true,
            };
            if gate.1 {
                return Err(ObjectStoreError::new(ObjectStoreFault::Stopped, "stopped"));
            }
            if !waits {
                return Ok(());
            }
            self.told.wait(&mut gate);
        }
    }
}

impl BackupStore for Gated {
    fn put(&self, name: &str, bytes: Vec<u8>, create_only: bool) -> Result<(), ObjectStoreError> {
        self.pass()?;
        self.objects.put(name, bytes, create_only)
    }

    fn put_pieces(&self, name: &str, pieces: &mut Pieces<'_>) -> Result<(), ObjectStoreError> {
        self.pass()?;
        self.objects.put_pieces(name, pieces)
    }

    fn get(&self, name: &str) -> Result<Vec<u8>, ObjectStoreError> {
        self.pass()?;
        self.objects.get(name)
    }

    fn get_range(&self, name: &str, range: Range<u64>) -> Result<Vec<u8>, ObjectStoreError> {
        self.pass()?;
        self.objects.get_range(name, range)
    }

    fn size(&self, name: &str) -> Result<Option<u64>, ObjectStoreError> {
        self.pass()?;
        self.objects.size(name)
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>, ObjectStoreError> {
        self.pass()?;
        self.objects.list(prefix)
    }

    fn delete(&self, name: &str) -> Result<(), ObjectStoreError> {
        self.pass()?;
        self.objects.delete(name)
    }

    fn stop(&self) {
        self.gate.lock().1 = true;
        self.told.notify_all();
    }
}
