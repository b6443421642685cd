//! Tests whether a location can hold a backup, before a cluster relies on it.

use std::sync::Arc;
use std::sync::mpsc::channel;
use std::thread::Builder;
use std::time::Duration;

use parking_lot::Mutex;

use super::address::Address;
use super::{BackupStore, ObjectStoreError, ObjectStoreFault, Retries, connect};
use crate::format::manifest::FORMAT_NAME;

/// The longest time for which an unresponsive store delays the opening of a cluster.
const TIMEOUT: Duration = Duration::from_secs(3);
/// The object that the probe writes and deletes.
const PROBE_NAME: &str = "aurora-probe";

/// Connects and, unless the location already holds a backup, tries a create-only write.
pub(crate) fn probe(address: Address, private: bool) -> Result<(), ObjectStoreError> {
    let (answer, answered) = channel();
    let connected = Arc::new(Mutex::new(None));
    let shared = connected.clone();
    // Probe on a separate thread that can be abandoned, because a call to a hung mount cannot be cancelled.
    let thread = Builder::new().name("aurora-probe".into()).spawn(move || {
        let store = connect(&address, true, private, Retries::Brief);
        let _ = answer.send(store.and_then(|store| {
            *shared.lock() = Some(store.clone());
            try_write(&*store)
        }));
    });
    let thread = thread.map_err(ObjectStoreError::unreachable)?;
    let Ok(answer) = answered.recv_timeout(TIMEOUT) else {
        if let Some(store) = connected.lock().take() {
            store.stop();
        }
        return Err(ObjectStoreError::unreachable(format!(
            "no answer within {TIMEOUT:?}"
        )));
    };
    let _ = thread.join();
    answer
}

fn try_write(store: &dyn BackupStore) -> Result<(), ObjectStoreError> {
    // Use GET instead of HEAD, because a HEAD response has no body to explain an error.
    match store.get(FORMAT_NAME) {
        Err(error) if error.what == ObjectStoreFault::NotFound => {}
        found => return found.map(drop),
    }
    match store.put(PROBE_NAME, b"aurora-engine".to_vec(), true) {
        Err(error) if error.what != ObjectStoreFault::Exists => return Err(error),
        _ => {}
    }
    // Ignore a failed delete, because a backup also works in a store that denies deletes.
    let _ = store.delete(PROBE_NAME);
    Ok(())
}
