//! Keys and leases in etcd, below `/aurora/NAME/`.
//!
//! It uses etcd's JSON API through the HTTP client that backups need anyway. The gRPC client would need `protoc` on
//! every machine that builds the package.

use std::error::Error;
use std::net::ToSocketAddrs;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use parking_lot::Mutex;
use reqwest::Client;
use serde_json::{Value, json};
use tokio::runtime::{Builder, Runtime};

use crate::error::NetError;
use crate::tls::{MEMBER_NAME, Tls};
use crate::url::ClusterUrl;

/// The key of the manifest.
pub const MANIFEST_KEY: &str = "manifest";
/// The key that the writer holds. Its value is a [`WriterEntry`].
pub const WRITER_KEY: &str = "writer";
/// Each running storage server holds a key that consists of this and its address.
pub const NODES_KEY: &str = "nodes/";
/// Each member of a shared cluster that could become its writer holds a key that starts with this.
pub const MEMBERS_KEY: &str = "members/";
/// The deadline of one request to one member.
const REQUEST_LIMIT: Duration = Duration::from_secs(5);

type Fault = Box<dyn Error>;

/// A key with its value.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The key, without the cluster's prefix.
    pub key: String,
    /// The value.
    pub value: Vec<u8>,
    /// The revision of its last change.
    pub revision: i64,
}

/// The holder of [`WRITER_KEY`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriterEntry {
    /// Its process and host, for messages.
    pub process: String,
    /// A random number, which differs each time that a process takes the key.
    pub instance: u64,
    /// The `HOST:PORT` at which other instances reach it.
    pub address: String,
}

impl WriterEntry {
    /// Reads the value, which has a line for each field.
    pub fn of(entry: &Entry) -> WriterEntry {
        let text = String::from_utf8_lossy(&entry.value);
        let mut lines = text.lines();
        let mut next = || lines.next().unwrap_or_default().to_owned();
        WriterEntry {
            process: next(),
            instance: next().parse().unwrap_or(0),
            address: next(),
        }
    }

    /// The value.
    pub fn encode(&self) -> Vec<u8> {
        format!("{}\n{}\n{}", self.process, self.instance, self.address).into()
    }
}

/// A client for the keys of one cluster. Calls block, and try each member once.
pub struct Etcd {
    url: ClusterUrl,
    tls: Tls,
    runtime: Runtime,
    /// The member that answered last, with its client and base URL.
    current: Mutex<(usize, Option<(Client, String)>)>,
}

impl Etcd {
    /// A client that has not connected yet.
    pub fn new(url: ClusterUrl, tls: Tls) -> Result<Etcd, NetError> {
        let runtime = Builder::new_current_thread().enable_all().build();
        Ok(Etcd {
            runtime: runtime.map_err(|error| failure(&url, &error))?,
            current: Mutex::default(),
            url,
            tls,
        })
    }

    /// The cluster's URL.
    pub fn url(&self) -> &ClusterUrl {
        &self.url
    }

    /// The entry of a key.
    pub fn get(&self, key: &str) -> Result<Option<Entry>, NetError> {
        Ok(self.range(&json!({ "key": self.key(key) }))?.pop())
    }

    /// The holder of the writer's lease.
    pub fn writer(&self) -> Result<Option<WriterEntry>, NetError> {
        Ok(self.get(WRITER_KEY)?.as_ref().map(WriterEntry::of))
    }

    /// The entries whose keys begin with `prefix`, which ends with a slash.
    pub fn list(&self, prefix: &str) -> Result<Vec<Entry>, NetError> {
        // The character after the slash.
        let end = format!("{}0", prefix.trim_end_matches('/'));
        self.range(&json!({ "key": self.key(prefix), "range_end": self.key(&end) }))
    }

    /// Sets a key if its last change has this revision, or 0 if it does not exist. Returns the new revision.
    ///
    /// `None` means that the key differs, possibly because this very call reached another member first. After an error
    /// the change may still take effect.
    pub fn swap(
        &self,
        key: &str,
        revision: i64,
        value: &[u8],
        lease: i64,
    ) -> Result<Option<i64>, NetError> {
        let put = json!({ "key": self.key(key), "value": BASE64.encode(value), "lease": lease.to_string() });
        self.change_if(key, revision, json!({ "request_put": put }))
    }

    /// Removes a key if its last change has this revision. Returns false if it differs, as [`Etcd::swap`] does.
    pub fn remove(&self, key: &str, revision: i64) -> Result<bool, NetError> {
        let remove = json!({ "request_delete_range": { "key": self.key(key) } });
        Ok(self.change_if(key, revision, remove)?.is_some())
    }

    fn change_if(&self, key: &str, revision: i64, change: Value) -> Result<Option<i64>, NetError> {
        let is_unchanged = json!({ "key": self.key(key), "target": "MOD", "result": "EQUAL", "mod_revision": revision.to_string() });
        let answer = self.call(
            "kv/txn",
            &json!({ "compare": [is_unchanged], "success": [change] }),
        )?;
        Ok((answer["succeeded"] == true).then(|| number(&answer["header"]["revision"])))
    }

    fn prefix(&self) -> String {
        format!("/aurora/{}/", self.url.name)
    }

    fn key(&self, key: &str) -> String {
        BASE64.encode(self.prefix() + key)
    }

    fn range(&self, request: &Value) -> Result<Vec<Entry>, NetError> {
        let answer = self.call("kv/range", request)?;
        let bytes = |value: &Value| BASE64.decode(value.as_str().unwrap_or_default());
        let entry = |found: &Value| -> Result<Entry, Fault> {
            let key = String::from_utf8(bytes(&found["key"])?)?;
            let outside = "it returned a key outside this cluster's prefix";
            Ok(Entry {
                key: (key.strip_prefix(&self.prefix()).ok_or(outside)?).to_owned(),
                value: bytes(&found["value"])?,
                revision: number(&found["mod_revision"]),
            })
        };
        let entries = answer["kvs"].as_array().into_iter().flatten().map(entry);
        let entries: Result<_, _> = entries.collect();
        entries.map_err(|fault| failure(&self.url, &*fault))
    }

    fn call(&self, method: &str, request: &Value) -> Result<Value, NetError> {
        let (first, mut known) = self.current.lock().clone();
        let (members, mut fault) = (self.url.etcd.len(), Fault::from("it has no members"));
        // A kept connection may have been closed, so its member gets a second attempt.
        let again = known.as_ref().map(|_| first);
        for member in again
            .into_iter()
            .chain((0..members).map(|n| (first + n) % members))
        {
            let client = known.take().map_or_else(|| self.client(member), Ok);
            match client.and_then(|client| Ok((self.post(&client, method, request)?, client))) {
                Ok((answer, client)) => {
                    *self.current.lock() = (member, Some(client));
                    return Ok(answer);
                }
                Err(error) => fault = error,
            }
        }
        *self.current.lock() = (first, None);
        Err(failure(&self.url, &*fault))
    }

    fn client(&self, member: usize) -> Result<(Client, String), Fault> {
        let address = &self.url.etcd[member];
        let resolved: Vec<_> = address.to_socket_addrs()?.collect();
        let port = resolved.first().ok_or("the host has no address")?.port();
        let builder = Client::builder()
            .no_proxy()
            .redirect(reqwest::redirect::Policy::none())
            .http1_only()
            .timeout(REQUEST_LIMIT)
            .tls_backend_preconfigured(rustls::ClientConfig::clone(&self.tls.client))
            // etcd shows the certificate of a member, whatever its host is called.
            .resolve_to_addrs(MEMBER_NAME, &resolved);
        let base = match self.url.etcd_tls {
            true => format!("https://{MEMBER_NAME}:{port}/v3/"),
            false => format!("http://{address}/v3/"),
        };
        Ok((builder.build()?, base))
    }

    fn post(
        &self,
        (client, base): &(Client, String),
        method: &str,
        request: &Value,
    ) -> Result<Value, Fault> {
        self.runtime.block_on(async {
            let post = client.post(format!("{base}{method}"));
            let response = post.body(request.to_string()).send().await?;
            let (status, body) = (response.status(), response.bytes().await?);
            match serde_json::from_slice::<Value>(&body) {
                Ok(answer) if status.is_success() && answer.get("error").is_none() => Ok(answer),
                _ => {
                    let text = String::from_utf8_lossy(&body[..body.len().min(200)]);
                    Err(format!("HTTP {status}: {}", text.trim()).into())
                }
            }
        })
    }
}

/// etcd writes 64-bit numbers as strings, and leaves out a zero.
fn number(value: &Value) -> i64 {
    value.as_str().and_then(|it| it.parse().ok()).unwrap_or(0)
}

fn failure(url: &ClusterUrl, error: &dyn Error) -> NetError {
    let mut cause = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    NetError::Etcd {
        address: url.etcd.join(","),
        fault: cause.to_string(),
    }
}

/// A key that exists while its holder renews it, and for one lease after that.
pub struct Claim {
    etcd: Arc<Etcd>,
    key: String,
    value: Vec<u8>,
    seconds: u64,
    /// The lease's id, or 0.
    lease: i64,
}

impl Claim {
    /// A claim that is not held yet. No other claim of the key may have the same value.
    pub fn new(etcd: Arc<Etcd>, key: String, value: Vec<u8>, lease: Duration) -> Claim {
        Claim {
            etcd,
            key,
            value,
            seconds: lease.as_secs_f64().ceil() as u64,
            lease: 0,
        }
    }

    /// Takes the key or renews it. Returns the entry of another holder, unless `may_replace` it.
    pub fn hold(
        &mut self,
        may_replace: impl Fn(&Entry) -> bool,
    ) -> Result<Option<Entry>, NetError> {
        let renew = json!({ "ID": self.lease.to_string() });
        if self.lease != 0
            && number(&self.etcd.call("lease/keepalive", &renew)?["result"]["TTL"]) <= 0
        {
            self.lease = 0;
        }
        loop {
            let revision = match self.etcd.get(&self.key)? {
                Some(own) if own.value == self.value && self.lease != 0 => return Ok(None),
                Some(other) if other.value != self.value && !may_replace(&other) => {
                    return Ok(Some(other));
                }
                found => found.map_or(0, |entry| entry.revision),
            };
            if self.lease == 0 {
                let grant = json!({ "TTL": self.seconds.to_string() });
                self.lease = number(&self.etcd.call("lease/grant", &grant)?["ID"]);
            }
            if (self
                .etcd
                .swap(&self.key, revision, &self.value, self.lease)?)
            .is_some()
            {
                return Ok(None);
            }
        }
    }

    /// Gives the key up at once. If etcd does not answer, the lease ends it.
    pub fn release(&mut self) {
        let lease = std::mem::take(&mut self.lease);
        if lease != 0 {
            let _ = (self.etcd).call("lease/revoke", &json!({ "ID": lease.to_string() }));
        }
    }
}
