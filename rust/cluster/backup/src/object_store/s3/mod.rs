//! [`BackupStore`] for an S3 bucket, or a store that speaks its protocol.
//!
//! | Module | Purpose |
//! |---|---|
//! | `profile`, `environment` | the AWS configuration of the process |
//! | `credentials` | the choice and renewal of credentials |
//! | `clients` | endpoint, region and HTTP options |
//! | `failure`, `session` | time limits and retries |

mod clients;
mod credentials;
mod environment;
mod failure;
mod profile;
mod session;

use std::fmt;
use std::ops::Range;
use std::sync::OnceLock;

use futures_util::TryStreamExt;
use object_store::multipart::MultipartStore;
use object_store::path::Path;
use object_store::{GetOptions, GetRange, ObjectStore, ObjectStoreExt, PutMode, PutPayload};
use parking_lot::Mutex;

use super::address::BucketAddress;
use super::transfer::{self, Parts, check_length, if_found};
use super::{BackupStore, ObjectStoreError, ObjectStoreFault, Pieces, Retries};
use crate::format::manifest::FORMAT_NAME;
pub(crate) use clients::configured_endpoint;
pub use credentials::CredentialKind;
pub(crate) use credentials::credential_kind;
use environment::Environment;
use failure::Failure;
use session::Session;

/// The largest object that is sent twice to find out whether the store honours `If-None-Match`.
const TEST_PUT_BYTES_MAX: usize = 256 << 10;

/// What the store does with `If-None-Match: *`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ConditionalPuts {
    Unknown,
    Honoured,
    /// The store rejects or ignores the header.
    Unavailable,
}

/// The objects below a prefix of a bucket.
pub(super) struct Bucket {
    session: Session,
    address: BucketAddress,
    /// The prefix of the keys, once it is known.
    root: OnceLock<Path>,
    conditional_puts: Mutex<ConditionalPuts>,
}

impl fmt::Debug for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Bucket({}/{})", self.address.bucket, self.address.prefix)
    }
}

impl Bucket {
    /// Reads the configuration. Makes no request.
    pub(super) fn open(
        address: &BucketAddress,
        retries: Retries,
    ) -> Result<Bucket, ObjectStoreError> {
        Bucket::open_in(&Environment::current(), address, retries)
    }

    fn open_in(
        env: &Environment,
        address: &BucketAddress,
        retries: Retries,
    ) -> Result<Bucket, ObjectStoreError> {
        Ok(Bucket {
            session: Session::new(address, env, retries)?,
            address: address.clone(),
            root: OnceLock::new(),
            conditional_puts: Mutex::new(ConditionalPuts::Unknown),
        })
    }

    fn root(&self) -> Result<&Path, ObjectStoreError> {
        if let Some(root) = self.root.get() {
            return Ok(root);
        }
        let found = self.find_root()?;
        Ok(self.root.get_or_init(|| found))
    }

    /// Determines the backup's key prefix. It is the prefix as the user typed it, unless a backup exists only under the
    /// percent-encoded form, which the first release used.
    fn find_root(&self) -> Result<Path, ObjectStoreError> {
        let encoded = Path::from(&*self.address.prefix);
        let typed = match Path::parse(&self.address.prefix) {
            Ok(typed) if typed != encoded => typed,
            // The segments `.` and `..`, and control characters, are always encoded.
            _ => return Ok(encoded),
        };
        // Try both prefixes even if access to one is denied, because a bucket policy may allow only one of them.
        let is_denied = |error: &ObjectStoreError| error.what == ObjectStoreFault::Denied;
        let format = |root| if_found(self.read(&transfer::path(root, FORMAT_NAME), None));
        let at_typed = match format(&typed) {
            Ok(Some(_)) => return Ok(typed),
            Err(error) if !is_denied(&error) => return Err(error),
            missing_or_denied => missing_or_denied,
        };
        match format(&encoded) {
            Ok(Some(_)) => Ok(encoded),
            Err(error) if !is_denied(&error) => Err(error),
            _ => at_typed.map(|_| typed),
        }
    }

    fn path(&self, name: &str) -> Result<Path, ObjectStoreError> {
        Ok(transfer::path(self.root()?, name))
    }

    /// Downloads an object or a range. An interrupted download continues where it stopped.
    fn read(&self, path: &Path, range: Option<Range<u64>>) -> Result<Vec<u8>, ObjectStoreError> {
        let mut bytes = Vec::new();
        let mut options = GetOptions {
            range: range.map(GetRange::Bounded),
            ..GetOptions::default()
        };
        // An attempt that made progress counts as a success, so that the remainder gets a fresh retry budget.
        let mut advance = async || {
            let found = self
                .session
                .reader()
                .get_opts(path, options.clone())
                .await?;
            let (range, len_before) = (found.range.clone(), bytes.len());
            let mut body = found.into_stream();
            loop {
                let piece = body.try_next().await;
                let reached = range.start + (bytes.len() - len_before) as u64;
                match piece {
                    Ok(Some(piece)) => bytes.extend_from_slice(&piece),
                    Ok(None) => return Ok(true),
                    Err(error) if reached == range.start => return Err(error),
                    Err(_) => {
                        options.range = Some(GetRange::Bounded(reached..range.end));
                        return Ok(reached >= range.end);
                    }
                }
            }
        };
        while !self.session.request(&mut advance)? {}
        Ok(bytes)
    }

    fn write(&self, path: &Path, payload: &PutPayload, mode: &PutMode) -> Result<(), Failure> {
        self.session
            .upload(payload.content_length(), async |client| {
                let put = client.put_opts(path, payload.clone(), mode.clone().into());
                put.await.map(drop)
            })
    }

    /// Writes an object unless it exists. Without conditional puts, the check and the write are two requests.
    fn create(&self, name: &str, payload: &PutPayload) -> Result<(), ObjectStoreError> {
        let path = self.path(name)?;
        let known = *self.conditional_puts.lock();
        if known == ConditionalPuts::Honoured {
            return Ok(self.write(&path, payload, &PutMode::Create)?);
        }
        if self.size(name)?.is_some() {
            return Err(ObjectStoreError::new(
                ObjectStoreFault::Exists,
                path.to_string(),
            ));
        }
        if known == ConditionalPuts::Unavailable {
            return Ok(self.write(&path, payload, &PutMode::Overwrite)?);
        }
        let learned = match self.write(&path, payload, &PutMode::Create) {
            Err(failure) if failure.error.what == ObjectStoreFault::Unsupported => {
                self.write(&path, payload, &PutMode::Overwrite)?;
                ConditionalPuts::Unavailable
            }
            Err(failure) => return Err(failure.error),
            Ok(()) if payload.content_length() > TEST_PUT_BYTES_MAX => return Ok(()),
            // Test the store by repeating the write, which must fail. If it succeeds, it only rewrote the same bytes.
            Ok(()) => match self.write(&path, payload, &PutMode::Create) {
                Ok(()) => ConditionalPuts::Unavailable,
                Err(failure) if failure.error.what == ObjectStoreFault::Exists => {
                    ConditionalPuts::Honoured
                }
                Err(_) => return Ok(()),
            },
        };
        *self.conditional_puts.lock() = learned;
        Ok(())
    }
}

impl BackupStore for Bucket {
    fn put(&self, name: &str, bytes: Vec<u8>, create_only: bool) -> Result<(), ObjectStoreError> {
        match create_only {
            true => self.create(name, &bytes.into()),
            false => Ok(self.write(&self.path(name)?, &bytes.into(), &PutMode::Overwrite)?),
        }
    }

    fn put_pieces(&self, name: &str, pieces: &mut Pieces<'_>) -> Result<(), ObjectStoreError> {
        let mut parts = Parts::new(pieces);
        if let Some(bytes) = parts.take_small()? {
            return self.put(name, bytes, false);
        }
        let (session, path) = (&self.session, self.path(name)?);
        let id = session.upload(0, async |client| client.create_multipart(&path).await)?;
        let mut all = || -> Result<(), ObjectStoreError> {
            let (mut sent, mut bytes) = (Vec::new(), 0);
            while let Some(part) = parts.take()? {
                let (index, part) = (sent.len(), PutPayload::from(part));
                bytes = bytes.max(part.content_length());
                sent.push(session.upload(part.content_length(), async |client| {
                    client.put_part(&path, &id, index, part.clone()).await
                })?);
            }
            // Completing the upload can take minutes, so it gets the same timeout as the largest part.
            session.upload(bytes, async |client| {
                client.complete_multipart(&path, &id, sent.clone()).await
            })?;
            Ok(())
        };
        // Abort a failed upload, because S3 otherwise stores and bills its parts indefinitely.
        all().inspect_err(|_| {
            let abort = session.reader().abort_multipart(&path, &id);
            session.runner.clean_up(abort);
        })
    }

    fn get(&self, name: &str) -> Result<Vec<u8>, ObjectStoreError> {
        self.read(&self.path(name)?, None)
    }

    fn get_range(&self, name: &str, range: Range<u64>) -> Result<Vec<u8>, ObjectStoreError> {
        if range.is_empty() {
            return Ok(Vec::new());
        }
        let bytes = self.read(&self.path(name)?, Some(range.clone()))?;
        check_length(name, bytes, range.end - range.start)
    }

    fn size(&self, name: &str) -> Result<Option<u64>, ObjectStoreError> {
        let (session, path) = (&self.session, self.path(name)?);
        if_found(session.request(async || Ok(session.reader().head(&path).await?.size)))
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>, ObjectStoreError> {
        let (session, root) = (&self.session, self.root()?);
        session.request(async || transfer::list(session.reader(), root, prefix).await)
    }

    fn delete(&self, name: &str) -> Result<(), ObjectStoreError> {
        let (session, path) = (&self.session, self.path(name)?);
        if_found(session.request(async || session.reader().delete(&path).await)).map(drop)
    }

    fn lacks_conditional_puts(&self) -> bool {
        *self.conditional_puts.lock() == ConditionalPuts::Unavailable
    }

    fn report_network_errors(&self) {
        self.session.report_network_errors();
    }

    fn stop(&self) {
        self.session.runner.stop();
    }
}

#[cfg(test)]
mod tests {
    use std::io::{self, BufRead, BufReader, Read, Write};
    use std::net::{TcpListener, TcpStream};
    use std::sync::mpsc::channel;
    use std::time::Duration;

    use super::*;
    use crate::object_store::transfer::PART_BYTES;

    /// Answers any request of a multipart upload with success, and returns its HTTP method.
    fn take(stream: TcpStream) -> io::Result<String> {
        let (mut stream, mut head) = (BufReader::new(stream), String::new());
        while !head.ends_with("\r\n\r\n") {
            if stream.read_line(&mut head)? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        let lower = head.to_ascii_lowercase();
        let length = |line: &str| line.strip_prefix("content-length: ")?.parse().ok();
        let length: u64 = lower.lines().find_map(length).unwrap_or(0);
        io::copy(&mut stream.by_ref().take(length), &mut io::sink())?;
        let name = "InitiateMultipartUploadResult";
        let body = format!("<{name}><UploadId>1</UploadId></{name}>");
        let length = format!("Content-Length: {}", body.len());
        let answer = [
            "HTTP/1.1 200 OK",
            "ETag: 1",
            "Connection: close",
            &length,
            "",
            &body,
        ];
        stream.get_mut().write_all(answer.join("\r\n").as_bytes())?;
        Ok(head.split(' ').next().unwrap_or_default().into())
    }

    /// Stopping the store must not cancel the request that aborts a multipart upload, or the parts stay in the bucket.
    #[test]
    fn an_upload_that_is_stopped_leaves_no_parts() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let url = format!("http://{}", listener.local_addr().expect("bound"));
        let (sender, methods) = channel();
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let _ = sender.send(take(stream));
            }
        });
        let variables = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "HOME"];
        let env = Environment::of(variables.map(|name| (name.into(), "dummy".into())));
        let address = BucketAddress {
            bucket: "b".into(),
            endpoint: Some(url),
            ..BucketAddress::default()
        };
        let store = Bucket::open_in(&env, &address, Retries::Brief).expect("a bucket");
        let mut parts = 0;
        let put = store.put_pieces("a", &mut || {
            parts += 1;
            if parts == 2 {
                store.stop();
            }
            Ok(Some(vec![0; PART_BYTES]))
        });
        assert_eq!(
            put.map_err(|error| error.what),
            Err(ObjectStoreFault::Stopped)
        );
        for expected in ["POST", "PUT", "DELETE"] {
            let method = methods
                .recv_timeout(Duration::from_secs(60))
                .expect("a request");
            assert_eq!(method.expect("taken"), expected);
        }
    }
}
