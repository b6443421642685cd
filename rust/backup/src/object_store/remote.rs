//! [`ObjectPlace`] for a local directory or an S3 bucket, built on the `object_store` crate.

use std::fmt;
use std::future::Future;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use object_store::aws::AmazonS3Builder;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{
    ClientOptions, MultipartUpload, ObjectStore, ObjectStoreExt, PutMode, PutOptions, PutPayload,
    RetryConfig,
};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::address::{Address, address};
use super::{ObjectPlace, Pieces, PlaceError, PlaceFault, temp_uploads};
use crate::error::Error;

/// Parts of a large object; S3 takes none below 5 MiB but the last.
const PART_BYTES: usize = 8 << 20;
/// The client tries again by itself this often, and the uploader after it for ever.
const RETRIES: usize = 2;
const RETRY_FOR: Duration = Duration::from_secs(5);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// For one request: a store that is slower than this for 8 MiB is as good as none.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// The same for an upload that is larger and goes in one request: a blob, of 32 MiB at the most.
const LARGE_TIMEOUT: Duration = Duration::from_secs(4 * 60);
/// For telling the store that an upload has ended in the middle: whoever closes waits for it.
const ABORT_TIMEOUT: Duration = Duration::from_secs(2);

/// An object store of the crate `object_store`, with the threads it needs.
struct Remote {
    store: Box<dyn ObjectStore>,
    /// The same with more time for a request, where there is a limit.
    patient: Option<Box<dyn ObjectStore>>,
    prefix: String,
    /// Where the objects are files, their directory.
    directory: Option<PathBuf>,
    /// Gone only when this is dropped.
    runtime: Option<Runtime>,
    stopped: watch::Sender<bool>,
    shown: String,
}

impl fmt::Debug for Remote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Remote({})", self.shown)
    }
}

impl Drop for Remote {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            // It would wait for every call to the file system or to the name service, on a dead mount for ever.
            runtime.shutdown_background();
        }
    }
}

/// The place of this address. A directory is made where it is missing and `create` says so; nothing else is asked yet.
///
/// # Errors
/// [`Error::InvalidOption`] for an address that is none; [`Error::Backup`] where the directory cannot be used.
pub(crate) fn connect(url: &str, create: bool) -> Result<Arc<dyn ObjectPlace>, Error> {
    let failed = |what, detail: String| Error::Backup {
        url: url.into(),
        detail: PlaceError::new(what, detail).to_string(),
    };
    let runtime = Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| failed(PlaceFault::Unreachable, error.to_string()))?;
    let mut patient = None;
    let (store, prefix, directory): (Box<dyn ObjectStore>, _, _) = match address(url)? {
        Address::Directory(path) => {
            if create {
                std::fs::create_dir_all(&path)
                    .map_err(|error| failed(PlaceFault::NoPlace, error.to_string()))?;
            }
            let local = LocalFileSystem::new_with_prefix(&path).map_err(|_| {
                failed(
                    PlaceFault::NoPlace,
                    "check the path and its permissions".into(),
                )
            })?;
            let directory = path.canonicalize().ok();
            (Box::new(local.with_fsync(true)), String::new(), directory)
        }
        Address::Bucket {
            bucket,
            prefix,
            settings,
        } => {
            let store = |timeout| {
                bucket_store(&bucket, &settings, timeout)
                    .map_err(|error| failed(PlaceFault::Unreachable, error.to_string()))
            };
            patient = Some(store(LARGE_TIMEOUT)?);
            (store(REQUEST_TIMEOUT)?, prefix, None)
        }
    };
    Ok(Arc::new(Remote {
        store,
        patient,
        prefix,
        directory,
        runtime: Some(runtime),
        stopped: watch::Sender::new(false),
        shown: url.into(),
    }))
}

fn bucket_store(
    bucket: &str,
    settings: &[(String, String)],
    timeout: Duration,
) -> Result<Box<dyn ObjectStore>, object_store::Error> {
    // Another one may have been chosen by the program: then it is that.
    let _ = rustls::crypto::ring::default_provider().install_default();
    let retry = RetryConfig {
        max_retries: RETRIES,
        retry_timeout: RETRY_FOR,
        ..RetryConfig::default()
    };
    let mut builder = AmazonS3Builder::from_env()
        .with_bucket_name(bucket)
        .with_retry(retry);
    let mut endpoint = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT"]
        .iter()
        .find_map(|name| std::env::var(name).ok());
    for (key, value) in settings {
        builder = match key.as_str() {
            "region" => builder.with_region(value),
            _ => {
                endpoint = Some(value.clone());
                builder
            }
        };
    }
    let plain = endpoint
        .as_ref()
        .is_some_and(|url| url.starts_with("http://"));
    if let Some(endpoint) = endpoint {
        builder = builder.with_endpoint(endpoint);
    }
    let client = ClientOptions::new()
        .with_connect_timeout(CONNECT_TIMEOUT)
        .with_timeout(timeout)
        .with_allow_http(plain);
    Ok(Box::new(builder.with_client_options(client).build()?))
}

impl Remote {
    fn path(&self, name: &str) -> Path {
        match self.prefix.is_empty() {
            true => Path::from(name),
            false => Path::from(format!("{}/{name}", self.prefix)),
        }
    }

    /// Runs a request to its end, or until somebody stops it.
    fn run<T>(
        &self,
        request: impl Future<Output = Result<T, object_store::Error>>,
    ) -> Result<T, PlaceError> {
        let mut stopped = self.stopped.subscribe();
        let runtime = self.runtime.as_ref().expect("it is not dropped yet");
        runtime.block_on(async {
            tokio::select! {
                biased;
                _ = stopped.wait_for(|stopped| *stopped) => Err(PlaceError::new(PlaceFault::Stopped, "the cluster is closing")),
                answer = request => answer.map_err(fault_of),
            }
        })
    }

    /// Has the store forget the parts of an upload, also once this place is stopped: on S3 they stay otherwise, and are paid for. Where
    /// that comes to nothing, a rule of the bucket removes them.
    fn abort(&self, upload: &mut dyn MultipartUpload) {
        let runtime = self.runtime.as_ref().expect("it is not dropped yet");
        let _ = runtime.block_on(async { timeout(ABORT_TIMEOUT, upload.abort()).await });
    }
}

impl ObjectPlace for Remote {
    fn put(&self, name: &str, bytes: Vec<u8>, create_only: bool) -> Result<(), PlaceError> {
        let mode = if create_only {
            PutMode::Create
        } else {
            PutMode::Overwrite
        };
        let options = PutOptions::from(mode);
        let path = self.path(name);
        let patient = self.patient.as_ref().filter(|_| bytes.len() > PART_BYTES);
        let store = patient.unwrap_or(&self.store);
        let put = store.put_opts(&path, PutPayload::from(bytes), options);
        self.run(put).map(drop)
    }

    fn put_pieces(&self, name: &str, pieces: &mut Pieces<'_>) -> Result<(), PlaceError> {
        let mut part = Vec::new();
        let mut next = |part: &mut Vec<u8>| -> Result<bool, PlaceError> {
            while part.len() < PART_BYTES {
                match pieces()? {
                    Some(piece) => part.extend_from_slice(&piece),
                    None => return Ok(true),
                }
            }
            Ok(false)
        };
        if next(&mut part)? {
            return self.put(name, part, false);
        }
        let path = self.path(name);
        let mut upload = self.run(self.store.put_multipart(&path))?;
        let mut all = || -> Result<(), PlaceError> {
            loop {
                let rest = part.split_off(PART_BYTES.min(part.len()));
                let whole = std::mem::replace(&mut part, rest);
                self.run(upload.put_part(PutPayload::from(whole)))?;
                if part.len() < PART_BYTES && next(&mut part)? {
                    break;
                }
            }
            while !part.is_empty() {
                let rest = part.split_off(PART_BYTES.min(part.len()));
                let last = std::mem::replace(&mut part, rest);
                self.run(upload.put_part(PutPayload::from(last)))?;
            }
            self.run(upload.complete()).map(drop)
        };
        let done = all();
        if done.is_err() {
            self.abort(&mut *upload);
        }
        done
    }

    fn get(&self, name: &str) -> Result<Vec<u8>, PlaceError> {
        let path = self.path(name);
        let (size, bytes) = self.run(async {
            let found = self.store.get(&path).await?;
            let size = found.meta.size;
            match size <= PART_BYTES as u64 {
                true => Ok((size, found.bytes().await?)),
                false => Ok((size, Default::default())),
            }
        })?;
        let mut bytes: Vec<u8> = bytes.into();
        // In parts: the time of one request is bounded.
        while (bytes.len() as u64) < size {
            let from = bytes.len() as u64;
            let part = self.get_range(name, from..size.min(from + PART_BYTES as u64))?;
            bytes.extend_from_slice(&part);
        }
        Ok(bytes)
    }

    fn get_range(&self, name: &str, range: Range<u64>) -> Result<Vec<u8>, PlaceError> {
        let wanted = range.end.saturating_sub(range.start);
        if wanted == 0 {
            return Ok(Vec::new());
        }
        let path = self.path(name);
        let bytes = self.run(self.store.get_range(&path, range))?;
        if bytes.len() as u64 != wanted {
            let detail = format!("{name}: expected {wanted} bytes, got {}", bytes.len());
            return Err(PlaceError::new(PlaceFault::Unreachable, detail));
        }
        Ok(bytes.into())
    }

    fn size(&self, name: &str) -> Result<Option<u64>, PlaceError> {
        let path = self.path(name);
        match self.run(self.store.head(&path)) {
            Ok(meta) => Ok(Some(meta.size)),
            Err(error) if error.what == PlaceFault::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>, PlaceError> {
        use futures_util::TryStreamExt;
        let path = self.path(prefix);
        let metas: Vec<_> = self.run(self.store.list(Some(&path)).try_collect())?;
        let before = match self.prefix.is_empty() {
            true => String::new(),
            false => format!("{}/", self.prefix),
        };
        let name = |meta: &object_store::ObjectMeta| {
            meta.location
                .as_ref()
                .strip_prefix(&before)
                .map(String::from)
        };
        let mut names: Vec<String> = metas.iter().filter_map(name).collect();
        names.sort_unstable();
        Ok(names)
    }

    fn delete(&self, name: &str) -> Result<(), PlaceError> {
        let path = self.path(name);
        match self.run(self.store.delete(&path)) {
            Err(error) if error.what != PlaceFault::NotFound => Err(error),
            _ => Ok(()),
        }
    }

    fn clear_unfinished(&self) -> Result<(), PlaceError> {
        let Some(directory) = self.directory.clone() else {
            return Ok(());
        };
        self.run(async {
            let cleared = spawn_blocking(move || temp_uploads::clear(&directory)).await?;
            cleared.map_err(|error| object_store::Error::Generic {
                store: "directory",
                source: error.into(),
            })
        })
    }

    fn stop(&self) {
        self.stopped.send_replace(true);
    }
}

fn fault_of(error: object_store::Error) -> PlaceError {
    let detail = error.to_string();
    let says = |word: &str| detail.contains(word);
    let what = match &error {
        _ if says("NoSuchBucket") => return PlaceError::new(PlaceFault::NoPlace, "check the URL"),
        object_store::Error::NotFound { .. } => PlaceFault::NotFound,
        object_store::Error::AlreadyExists { .. } | object_store::Error::Precondition { .. } => {
            PlaceFault::Exists
        }
        object_store::Error::PermissionDenied { .. }
        | object_store::Error::Unauthenticated { .. } => PlaceFault::Denied,
        _ if says("Permission denied")
            || says("InvalidAccessKeyId")
            || says("instance metadata")
            || says("169.254.")
            || says("/latest/api/token") =>
        {
            PlaceFault::Denied
        }
        _ if says("No space left") || says("os error 28") || says("os error 122") => {
            PlaceFault::Full
        }
        _ => PlaceFault::Unreachable,
    };
    PlaceError::new(what, detail)
}

#[cfg(test)]
mod tests {
    use std::io::{self, BufRead, BufReader, Read, Write};
    use std::net::{TcpListener, TcpStream};
    use std::sync::mpsc::channel;

    use super::*;

    #[test]
    fn a_directory_is_a_place() {
        let dir = std::env::temp_dir().join(format!("aurora-place-{}", std::process::id()));
        let url = dir.display().to_string();
        assert!(connect(&url, false).is_err(), "there is none yet");
        let place = connect(&url, true).expect("a place");
        place.put("a/b", b"hello".to_vec(), true).expect("new");
        let again = place.put("a/b", b"other".to_vec(), true);
        assert_eq!(again.map_err(|e| e.what), Err(PlaceFault::Exists));
        let large = vec![7; PART_BYTES * 2 + 5];
        let mut pieces = large.chunks(1 << 20).map(<[u8]>::to_vec);
        place
            .put_pieces("a/large", &mut || Ok(pieces.next()))
            .expect("written");
        assert_eq!(place.get("a/large").expect("there"), large);
        assert_eq!(place.get_range("a/b", 1..3).expect("there"), b"el");
        assert_eq!(place.size("a/b"), Ok(Some(5)));
        assert_eq!(place.size("a/c"), Ok(None));
        assert_eq!(place.list("a").expect("names"), ["a/b", "a/large"]);
        place.delete("a/b").expect("gone");
        place.delete("a/b").expect("gone already");
        assert_eq!(
            place.get("a/b").map_err(|e| e.what),
            Err(PlaceFault::NotFound)
        );
        place.stop();
        assert_eq!(
            place.get("a/large").map_err(|e| e.what),
            Err(PlaceFault::Stopped)
        );
        std::fs::remove_dir_all(&dir).expect("removed");
    }

    /// Takes a request of a multipart upload, whatever it is, and gives its method.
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

    /// What ends every request when a cluster closes also ended the one that has the store forget an upload: the parts stayed there.
    #[test]
    fn an_upload_that_is_stopped_leaves_no_parts() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let url = format!("http://{}", listener.local_addr().expect("bound"));
        let (tell, told) = channel();
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let _ = tell.send(take(stream));
            }
        });
        let _ = rustls::crypto::ring::default_provider().install_default();
        let store = AmazonS3Builder::new()
            .with_bucket_name("b")
            .with_region("r")
            .with_endpoint(url)
            .with_allow_http(true)
            .with_access_key_id("key")
            .with_secret_access_key("secret");
        let runtime = Builder::new_current_thread().enable_all().build();
        let place = Remote {
            store: Box::new(store.build().expect("a store")),
            patient: None,
            prefix: String::new(),
            directory: None,
            runtime: Some(runtime.expect("a runtime")),
            stopped: watch::Sender::new(false),
            shown: "a bucket".into(),
        };
        let mut parts = 0;
        let put = place.put_pieces("a", &mut || {
            parts += 1;
            if parts == 2 {
                place.stop();
            }
            Ok(Some(vec![0; PART_BYTES]))
        });
        assert_eq!(put.map_err(|error| error.what), Err(PlaceFault::Stopped));
        for expected in ["POST", "PUT", "DELETE"] {
            let method = told.recv_timeout(REQUEST_TIMEOUT).expect("a request");
            assert_eq!(method.expect("taken"), expected);
        }
    }
}
