//! Sends the requests of one bucket, and decides which failed ones to repeat.

use std::future::Future;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use object_store::aws::AmazonS3;
use tokio::time::{sleep, timeout};

use super::clients::{Clients, STALL_TIMEOUT};
use super::credentials::Credentials;
use super::environment::Environment;
use super::failure::{Cause, Failure};
use crate::object_store::address::BucketAddress;
use crate::object_store::runner::Runner;
use crate::object_store::{ObjectStoreError, Retries};

/// The limits of [`Retries::Brief`]: the maximum number of retries, and the time after which retrying stops.
const BRIEF_RETRIES: u32 = 2;
const BRIEF_FOR: Duration = Duration::from_secs(5);
/// [`Retries::Patient`] repeats a request until it has been failing for this long.
const PATIENT_FOR: Duration = Duration::from_secs(120);
/// The pause before a retry. It doubles each time.
const BACK_OFF: Duration = Duration::from_millis(100);
const BACK_OFF_MAX: Duration = Duration::from_secs(5);
/// The client does not report the progress of an upload, so its time limit assumes this rate.
const UPLOAD_BYTES_PER_S_MIN: u64 = 8 << 10;

/// A connection to a bucket.
pub(super) struct Session {
    clients: Clients,
    credentials: Credentials,
    retries: Retries,
    /// Whether the store has ever answered. Until then, a network error suggests a wrong endpoint.
    answered: AtomicBool,
    reports_network_errors: AtomicBool,
    pub(super) runner: Runner,
}

impl Session {
    pub(super) fn new(
        address: &BucketAddress,
        env: &Environment,
        retries: Retries,
    ) -> Result<Session, ObjectStoreError> {
        let credentials = Credentials::find(env)?;
        Ok(Session {
            clients: Clients::new(address, env, &credentials)?,
            credentials,
            retries,
            answered: AtomicBool::new(false),
            reports_network_errors: AtomicBool::new(false),
            runner: Runner::new()?,
        })
    }

    /// The client for requests without a body.
    pub(super) fn reader(&self) -> &AmazonS3 {
        &self.clients.reader
    }

    /// Sends a request without a body, with retries. `request` should use the client from [`Session::reader`].
    pub(super) fn request<T>(
        &self,
        mut request: impl AsyncFnMut() -> object_store::Result<T>,
    ) -> Result<T, ObjectStoreError> {
        Ok(self.retry(|| self.attempt(async { Ok(request().await?) }))?)
    }

    /// Sends a request that uploads `bytes`, with retries, and with a checksum if the store asks for one.
    pub(super) fn upload<T>(
        &self,
        bytes: usize,
        request: impl AsyncFn(&AmazonS3) -> object_store::Result<T>,
    ) -> Result<T, Failure> {
        let limit = 2 * STALL_TIMEOUT + Duration::from_secs(bytes as u64 / UPLOAD_BYTES_PER_S_MIN);
        loop {
            let writer = self.clients.writer();
            let limited = async || match timeout(limit, request(&writer.client)).await {
                Ok(answer) => Ok(answer?),
                Err(_) => Err(Failure::timed_out(limit)),
            };
            match self.retry(|| self.attempt(limited())) {
                Err(failure) if failure.cause == Cause::Checksum && !writer.sends_checksums => {
                    self.clients.send_checksums()?;
                }
                answer => return answer,
            }
        }
    }

    fn attempt<T>(&self, request: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
        if let Credentials::Fetched(kind) = self.credentials {
            // Fetch the credentials separately. If the request fetched them, a failure would look like the store's.
            let fetched = self
                .runner
                .run(self.reader().credentials().get_credential())?;
            fetched.map_err(|error| Failure::from(error).of_credentials(kind))?;
        }
        let answer = self.runner.run(request)?;
        if !matches!(&answer, Err(failure) if failure.cause == Cause::Network) {
            self.answered.store(true, Ordering::Relaxed);
        }
        answer
    }

    /// Makes later requests fail after brief retries on a network error, instead of retrying through the outage.
    pub(super) fn report_network_errors(&self) {
        self.reports_network_errors.store(true, Ordering::Relaxed);
    }

    fn retries_through_outage(&self, cause: Cause) -> bool {
        let waits_for_network = self.answered.load(Ordering::Relaxed)
            && !self.reports_network_errors.load(Ordering::Relaxed);
        self.retries == Retries::Patient && (cause == Cause::Busy || waits_for_network)
    }

    fn retry<T>(&self, mut attempt: impl FnMut() -> Result<T, Failure>) -> Result<T, Failure> {
        let begun = Instant::now();
        let (mut failures, mut failing_since) = (0, None);
        loop {
            let keys = match &self.credentials {
                Credentials::Keys(keys) => Some((keys, keys.current())),
                _ => None,
            };
            let mut failure = match attempt() {
                Ok(answer) => return Ok(answer),
                Err(failure) => failure,
            };
            match failure.cause {
                Cause::Credentials if keys.is_some_and(|(keys, used)| keys.renew(&used)) => {
                    continue;
                }
                Cause::Network | Cause::Busy => failures += 1,
                _ => return Err(failure),
            }
            if self.retries_through_outage(failure.cause) {
                if failing_since.get_or_insert_with(Instant::now).elapsed() >= PATIENT_FOR {
                    let detail = &mut failure.error.detail;
                    *detail = format!("gave up after {} s: {detail}", PATIENT_FOR.as_secs());
                    return Err(failure);
                }
            } else if failures > BRIEF_RETRIES || begun.elapsed() >= BRIEF_FOR {
                return Err(failure);
            }
            let pause = BACK_OFF_MAX.min(BACK_OFF * 2_u32.pow(failures.min(16) - 1));
            self.runner.run(async { sleep(pause).await })?;
        }
    }
}
