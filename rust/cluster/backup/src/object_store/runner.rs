//! Runs the asynchronous requests of the `object_store` crate from blocking code.

use std::future::Future;
use std::time::Duration;

use tokio::runtime::{Builder, Runtime};
use tokio::sync::watch;
use tokio::time::timeout;

use super::ObjectStoreError;

/// The time limit for cleaning up after a cancelled request. Closing the cluster waits for the cleanup.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(2);

/// The executor of one object store, and the signal that cancels its requests.
#[derive(Debug)]
pub(super) struct Runner {
    /// `None` only during the drop.
    runtime: Option<Runtime>,
    stopped: watch::Sender<bool>,
}

impl Runner {
    pub(super) fn new() -> Result<Runner, ObjectStoreError> {
        let runtime = Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(ObjectStoreError::unreachable)?;
        Ok(Runner {
            runtime: Some(runtime),
            stopped: watch::Sender::new(false),
        })
    }

    /// Runs a request until it ends or [`Runner::stop`] cancels it.
    pub(super) fn run<T>(&self, request: impl Future<Output = T>) -> Result<T, ObjectStoreError> {
        let mut stopped = self.stopped.subscribe();
        self.runtime().block_on(async {
            tokio::select! {
                biased;
                _ = stopped.wait_for(|stopped| *stopped) => {
                    Err(ObjectStoreError::stopped("the cluster is closing"))
                }
                answer = request => Ok(answer),
            }
        })
    }

    /// Runs a cleanup request for at most [`CLEANUP_TIMEOUT`], even after [`Runner::stop`], and ignores its result.
    pub(super) fn clean_up(&self, request: impl Future) {
        let limited = async { timeout(CLEANUP_TIMEOUT, request).await };
        let _ = self.runtime().block_on(limited);
    }

    /// Cancels the running requests and all later ones.
    pub(super) fn stop(&self) {
        self.stopped.send_replace(true);
    }

    fn runtime(&self) -> &Runtime {
        self.runtime.as_ref().expect("it is not dropped yet")
    }
}

impl Drop for Runner {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            // Shut down without waiting. Dropping the runtime would wait for all file system and DNS calls, and so
            // block forever on a hung mount.
            runtime.shutdown_background();
        }
    }
}
