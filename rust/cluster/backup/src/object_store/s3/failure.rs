//! Classifies a failed S3 request.

use std::time::Duration;

use object_store::client::HttpError;

use super::credentials::CredentialKind;
use crate::object_store::transfer::causes;
use crate::object_store::{ObjectStoreError, ObjectStoreFault};

// Fragments of error messages. The `object_store` crate keeps the type of these errors private, so only their messages
// tell them apart.
const STATUS: &str = "Server returned non-2xx status code: ";
const ERROR_IN_BODY: &str = "Server returned error response: ";
const REDIRECT: &str = "Received redirect without LOCATION";

/// Error codes of status 400 that reject the credentials.
const BAD_CREDENTIALS: [&str; 3] = ["ExpiredToken", "InvalidToken", "TokenRefreshRequired"];
/// Error codes of status 400 for a request that may succeed when it is repeated.
const BAD_TRANSFER: [&str; 4] = [
    "RequestTimeout",
    "IncompleteBody",
    "BadDigest",
    "XAmzContentSHA256Mismatch",
];

/// The cause of a failed attempt, which decides whether to retry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    /// There was no complete answer.
    Network,
    /// The store is overloaded or has an internal error.
    Busy,
    /// The store may have rejected the credentials.
    Credentials,
    /// The store requires a checksum.
    Checksum,
    /// Another attempt would fail in the same way.
    Final,
}

/// A failed attempt.
#[derive(Debug)]
pub(super) struct Failure {
    pub(super) cause: Cause,
    pub(super) error: ObjectStoreError,
}

impl Failure {
    pub(super) fn timed_out(limit: Duration) -> Failure {
        let detail = format!("the upload did not end within {} s", limit.as_secs());
        Failure {
            cause: Cause::Network,
            error: ObjectStoreError::unreachable(detail),
        }
    }

    /// Converts a failure to fetch credentials into a failure of the request that needed them.
    pub(super) fn of_credentials(self, kind: CredentialKind) -> Failure {
        let detail = format!("cannot fetch {kind}: {}", self.error.detail);
        Failure {
            cause: match self.cause {
                Cause::Network | Cause::Busy => Cause::Network,
                _ => Cause::Final,
            },
            error: ObjectStoreError::new(ObjectStoreFault::Denied, detail),
        }
    }
}

impl From<ObjectStoreError> for Failure {
    fn from(error: ObjectStoreError) -> Failure {
        let cause = Cause::Final;
        Failure { cause, error }
    }
}

impl From<Failure> for ObjectStoreError {
    fn from(failure: Failure) -> ObjectStoreError {
        failure.error
    }
}

impl From<object_store::Error> for Failure {
    fn from(error: object_store::Error) -> Failure {
        let mut detail = error.to_string();
        let root = causes(&error).last().map(ToString::to_string);
        let root = root.unwrap_or_default();
        let (cause, what) = if let Some(answer) = root.strip_prefix(STATUS) {
            from_response(answer)
        } else if root.starts_with(ERROR_IN_BODY) {
            (Cause::Busy, ObjectStoreFault::Unreachable)
        } else if root.starts_with(REDIRECT) {
            detail = "the bucket is in another region; add ?region= to the URL, or set AWS_REGION"
                .into();
            (Cause::Final, ObjectStoreFault::Unsupported)
        } else if causes(&error).any(<dyn std::error::Error>::is::<HttpError>) {
            // Append the innermost error, because only it names the cause, such as "connection refused" or "invalid
            // certificate".
            if !detail.contains(&root) {
                detail = format!("{detail}: {root}");
            }
            (Cause::Network, ObjectStoreFault::Unreachable)
        } else if let object_store::Error::NotImplemented { .. } = error {
            (Cause::Final, ObjectStoreFault::Unsupported)
        } else {
            (Cause::Final, ObjectStoreFault::Unreachable)
        };
        let error = ObjectStoreError::new(what, detail);
        Failure { cause, error }
    }
}

/// Classifies an answer such as `503 Service Unavailable: <Error><Code>SlowDown</Code>...`.
fn from_response(answer: &str) -> (Cause, ObjectStoreFault) {
    let element = |name: &str| {
        let (_, rest) = answer.split_once(&format!("<{name}>"))?;
        rest.split('<').next()
    };
    let status: Option<u16> = answer.get(..3).and_then(|digits| digits.parse().ok());
    let code = element("Code").unwrap_or_default();
    let words = format!("{code} {}", element("Message").unwrap_or_default()).to_lowercase();
    let mentions = |terms: &[&str]| terms.iter().any(|term| words.contains(term));
    match status.unwrap_or_default() {
        _ if code == "NoSuchBucket" => (Cause::Final, ObjectStoreFault::NoSuchLocation),
        404 => (Cause::Final, ObjectStoreFault::NotFound),
        409 if code == "ConditionalRequestConflict" => (Cause::Busy, ObjectStoreFault::Exists),
        304 | 409 | 412 => (Cause::Final, ObjectStoreFault::Exists),
        401 | 403 => (Cause::Credentials, ObjectStoreFault::Denied),
        405 | 501 => (Cause::Final, ObjectStoreFault::Unsupported),
        507 => (Cause::Final, ObjectStoreFault::Full),
        408 | 429 | 500.. => (Cause::Busy, ObjectStoreFault::Unreachable),
        400 if BAD_CREDENTIALS.contains(&code) => (Cause::Credentials, ObjectStoreFault::Denied),
        400 if BAD_TRANSFER.contains(&code) => (Cause::Busy, ObjectStoreFault::Unreachable),
        // A HEAD response has no body and thus no error code, so a bare 400 may mean an expired token.
        400 if code.is_empty() => (Cause::Credentials, ObjectStoreFault::Unreachable),
        400 if mentions(&["throttl"]) => (Cause::Busy, ObjectStoreFault::Unreachable),
        400 if mentions(&["quota"]) => (Cause::Final, ObjectStoreFault::Full),
        400 if mentions(&["md5", "checksum"]) => (Cause::Checksum, ObjectStoreFault::Unsupported),
        400 => (Cause::Final, ObjectStoreFault::Unsupported),
        _ => (Cause::Final, ObjectStoreFault::Unreachable),
    }
}
