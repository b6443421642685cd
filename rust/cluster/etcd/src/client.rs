//! Keys and leases in etcd, below `/aurora/NAME/`.

use std::error::Error;
use std::sync::Arc;
use std::time::{Duration, Instant};

use etcd_client::{
    Channel, Client, Compare, CompareOp, GetOptions, KeyValue, PutOptions, Txn, TxnOp,
};
use futures_util::stream::{FuturesUnordered, StreamExt};
use parking_lot::Mutex;
use tokio::runtime::{Builder, Runtime};
use tokio::time::timeout;
use tonic::transport::Endpoint;
use tonic::{Code, Status};

use crate::error::{NetError, Refusal};
use crate::tls::Tls;
use crate::url::ClusterUrl;

/// The key that the writer holds. Its value is a [`WriterEntry`].
pub const WRITER_KEY: &str = "writer";
/// Each running storage server holds a key that consists of this and its address.
pub const NODES_KEY: &str = "nodes/";
/// Each member of a shared cluster that could become its writer holds a key that starts with this. Its value is a
/// [`MemberEntry`].
pub const MEMBERS_KEY: &str = "members/";
/// The deadline of one request to one member.
pub(crate) const REQUEST_LIMIT: Duration = Duration::from_secs(5);
/// A request also goes to the next member after this long. A member in a lost zone must not cost anyone a lease.
const HEDGE_AFTER: Duration = Duration::from_millis(250);
/// [`Claim::keep`] looks at its key after this long, because deleting a key does not end its lease.
const CHECK_AFTER: Duration = Duration::from_secs(6);
/// The most that a request or an answer may have.
pub(crate) const MESSAGE_BYTES_MAX: usize = 16 << 20;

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

/// The holder of a key below [`MEMBERS_KEY`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberEntry {
    /// Its process and host, for messages.
    pub process: String,
    /// The [`WriterEntry::instance`] with which it became the writer last, or 0.
    pub instance: u64,
    /// `writer`, `replica` or `worker`.
    pub role: String,
    /// Its name in the cluster.
    pub name: String,
}

impl MemberEntry {
    /// Reads the value, which has a line for each field. An earlier release wrote only the first.
    pub fn of(entry: &Entry) -> MemberEntry {
        let text = String::from_utf8_lossy(&entry.value);
        let mut lines = text.splitn(4, '\n');
        let mut next = || lines.next().unwrap_or_default().to_owned();
        MemberEntry {
            process: next(),
            instance: next().parse().unwrap_or(0),
            role: next(),
            name: next(),
        }
    }

    /// The value.
    pub fn encode(&self) -> Vec<u8> {
        format!(
            "{}\n{}\n{}\n{}",
            self.process, self.instance, self.role, self.name
        )
        .into()
    }
}

/// A client for the keys of one cluster. Calls block, and try each member once.
pub struct Etcd {
    url: ClusterUrl,
    tls: Tls,
    runtime: Runtime,
    /// The member that answered last, with its client.
    current: Mutex<(usize, Option<Client>)>,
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
        Ok(self.range(key, GetOptions::new())?.pop())
    }

    /// The revision of a key's last change, without the cost of its value.
    pub fn revision(&self, key: &str) -> Result<Option<i64>, NetError> {
        let found = self.range(key, GetOptions::new().with_keys_only())?.pop();
        Ok(found.map(|entry| entry.revision))
    }

    /// Fails as a write of so many bytes to a key would, and changes nothing.
    pub fn check_write(&self, key: &str, bytes: usize) -> Result<(), NetError> {
        // etcd checks the size and its quota before the revision, which no key has.
        self.swap(key, -1, &vec![0; bytes], 0).map(drop)
    }

    /// The holder of the writer's lease.
    pub fn writer(&self) -> Result<Option<WriterEntry>, NetError> {
        Ok(self.get(WRITER_KEY)?.as_ref().map(WriterEntry::of))
    }

    /// The entries whose keys begin with `prefix`.
    pub fn list(&self, prefix: &str) -> Result<Vec<Entry>, NetError> {
        self.range(prefix, GetOptions::new().with_prefix())
    }

    /// Like [`Etcd::list`], but the values are empty.
    pub fn list_keys(&self, prefix: &str) -> Result<Vec<Entry>, NetError> {
        self.range(prefix, GetOptions::new().with_prefix().with_keys_only())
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
        let options = PutOptions::new().with_lease(lease);
        self.change_if(
            key,
            revision,
            TxnOp::put(self.key(key), value, Some(options)),
        )
    }

    /// Removes a key if its last change has this revision. Returns false if it differs, as [`Etcd::swap`] does.
    pub fn remove(&self, key: &str, revision: i64) -> Result<bool, NetError> {
        let remove = TxnOp::delete(self.key(key), None);
        Ok(self.change_if(key, revision, remove)?.is_some())
    }

    fn change_if(&self, key: &str, revision: i64, change: TxnOp) -> Result<Option<i64>, NetError> {
        let is_unchanged = Compare::mod_revision(self.key(key), CompareOp::Equal, revision);
        let txn = Txn::new().when([is_unchanged]).and_then([change]);
        let answer = self.call(async |client| client.txn(txn.clone()).await)?;
        let header = answer.header().filter(|_| answer.succeeded());
        Ok(header.map(|header| header.revision()))
    }

    fn key(&self, key: &str) -> String {
        format!("/aurora/{}/{key}", self.url.name)
    }

    fn range(&self, key: &str, options: GetOptions) -> Result<Vec<Entry>, NetError> {
        let answer = self.call(async |client| {
            let mut keys = client
                .kv_client()
                .max_decoding_message_size(MESSAGE_BYTES_MAX);
            keys.get(self.key(key), Some(options.clone())).await
        })?;
        let entry = |found: &KeyValue| -> Result<Entry, Fault> {
            let key = found.key_str()?.strip_prefix(&self.key(""));
            Ok(Entry {
                key: key
                    .ok_or("it returned a key outside this cluster's prefix")?
                    .into(),
                value: found.value().into(),
                revision: found.mod_revision(),
            })
        };
        let entries: Result<_, _> = answer.kvs().iter().map(entry).collect();
        entries.map_err(|fault| failure(&self.url, &*fault))
    }

    /// Renews a lease. Returns false if it has ended.
    fn renew(&self, lease: i64) -> Result<bool, NetError> {
        self.call(async |client| match client.lease_keep_alive(lease).await {
            // Opening the stream renews the lease. It is closed in order, because a server counts resets against a client.
            Ok((keeper, mut answers)) => {
                drop(keeper);
                answers.message().await.map(|_| true)
            }
            Err(etcd_client::Error::LeaseKeepAliveError(_)) => Ok(false),
            Err(error) => Err(error),
        })
    }

    /// Takes the first answer of any member. The next one is asked when one fails or is slow. The client's own balancing
    /// would keep sending requests to a member that hangs.
    fn call<T>(
        &self,
        request: impl AsyncFn(&mut Client) -> Result<T, etcd_client::Error>,
    ) -> Result<T, NetError> {
        let ((first, mut kept), count) = (self.current.lock().clone(), self.url.etcd.len());
        let mut unasked = (0..count).map(|n| (first + n) % count);
        let ask = async |member, kept| (member, self.ask(member, kept, &request).await);
        self.runtime.block_on(async {
            let (mut asked, mut fault) =
                (FuturesUnordered::new(), Fault::from("it has no members"));
            loop {
                asked.extend(unasked.next().map(|member| ask(member, kept.take())));
                match timeout(HEDGE_AFTER, asked.next()).await {
                    Ok(Some((member, Ok((answer, client))))) => {
                        *self.current.lock() = (member, Some(client));
                        return Ok(answer);
                    }
                    Ok(Some((_, Err(error)))) if is_refusal(&error) => {
                        return Err(failure(&self.url, &*error));
                    }
                    Ok(Some((_, Err(error)))) => fault = error,
                    Ok(None) => break,
                    Err(_) => {}
                }
            }
            *self.current.lock() = (first, None);
            Err(failure(&self.url, &*fault))
        })
    }

    /// Asks one member. A `kept` connection may have been closed, so a new one gets a second attempt.
    async fn ask<T>(
        &self,
        member: usize,
        mut kept: Option<Client>,
        request: &impl AsyncFn(&mut Client) -> Result<T, etcd_client::Error>,
    ) -> Result<(T, Client), Fault> {
        loop {
            let is_last = kept.is_none();
            let attempt = async {
                let mut client = match kept.take() {
                    Some(client) => client,
                    None => self.connect(member).await?,
                };
                let answer = request(&mut client).await.map_err(with_cause)?;
                Ok((answer, client))
            };
            let answered = timeout(REQUEST_LIMIT, attempt).await;
            let answered = answered.unwrap_or_else(|_| Err("the request timed out".into()));
            let is_answer = answered.as_ref().err().is_none_or(is_refusal);
            if is_answer || is_last {
                return answered;
            }
        }
    }

    async fn connect(&self, member: usize) -> Result<Client, Fault> {
        let address = &self.url.etcd[member];
        let endpoint = match self.url.etcd_tls {
            true => Endpoint::from_shared(format!("https://{address}"))?
                .tls_config(self.tls.grpc_client())?,
            false => Endpoint::from_shared(format!("http://{address}"))?,
        };
        let channel = Channel::Tonic(endpoint.connect().await?);
        Ok(Client::from_channel(channel, None).await?)
    }
}

/// The client's own error hides its cause, such as a refused certificate.
fn with_cause(error: etcd_client::Error) -> Fault {
    match error {
        etcd_client::Error::GRpcStatus(status) if status.source().is_some() => status.into(),
        etcd_client::Error::GRpcStatus(status) => match refusal(&status) {
            Some(refusal) => refusal.into(),
            None => status.message().into(),
        },
        error => error.into(),
    }
}

fn is_refusal(fault: &Fault) -> bool {
    fault.is::<Refusal>()
}

fn refusal(status: &Status) -> Option<Refusal> {
    let says = |text| status.message().contains(text);
    match status.code() {
        _ if says("database space exceeded") => Some(Refusal::NoSpace),
        // Far above the limit, gRPC refuses the request before etcd sees it.
        _ if says("request is too large") || says("larger than max") => Some(Refusal::TooLarge),
        Code::InvalidArgument | Code::PermissionDenied | Code::Unauthenticated => {
            Some(Refusal::Other(status.message().into()))
        }
        _ => None,
    }
}

fn failure(url: &ClusterUrl, error: &(dyn Error + 'static)) -> NetError {
    let address = url.etcd.join(",");
    if let Some(refusal) = error.downcast_ref::<Refusal>().cloned() {
        return NetError::Refused { address, refusal };
    }
    let mut cause = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    NetError::Etcd {
        address,
        fault: cause.to_string(),
    }
}

/// A key that exists while its holder renews it, and for one lease after that.
pub struct Claim {
    etcd: Arc<Etcd>,
    key: String,
    value: Vec<u8>,
    seconds: i64,
    /// The length of the lease that etcd has granted last.
    granted: Duration,
    /// The lease's id, or 0.
    lease: i64,
    /// Whether the current value is known to be stored under that lease.
    is_stored: bool,
    /// When [`Claim::hold`] last read the key.
    checked: Instant,
}

impl Claim {
    /// A claim that is not held yet. No other claim of the key may have the same value.
    pub fn new(etcd: Arc<Etcd>, key: String, value: Vec<u8>, lease: Duration) -> Claim {
        Claim {
            etcd,
            key,
            value,
            seconds: lease.as_secs_f64().ceil() as i64,
            granted: lease,
            lease: 0,
            is_stored: false,
            checked: Instant::now(),
        }
    }

    /// Changes the value that the next [`Claim::hold`] stores. That takes the old value for another holder's.
    pub fn set_value(&mut self, value: Vec<u8>) {
        (self.value, self.is_stored) = (value, false);
    }

    /// How long the key outlives its holder. etcd counts whole seconds, and has a minimum.
    pub fn granted(&self) -> Duration {
        self.granted
    }

    /// Takes the key or renews it. Returns the entry of another holder, unless `may_replace` it.
    pub fn hold(
        &mut self,
        may_replace: &dyn Fn(&Entry) -> bool,
    ) -> Result<Option<Entry>, NetError> {
        if self.lease != 0 && !self.etcd.renew(self.lease)? {
            (self.lease, self.is_stored) = (0, false);
        }
        loop {
            let found = self.etcd.get(&self.key)?;
            self.is_stored &= found.as_ref().is_some_and(|it| it.value == self.value);
            self.checked = Instant::now();
            let revision = match found {
                Some(own) if own.value == self.value && self.lease != 0 => return Ok(None),
                Some(other) if other.value != self.value && !may_replace(&other) => {
                    return Ok(Some(other));
                }
                found => found.map_or(0, |entry| entry.revision),
            };
            if self.lease == 0 {
                let grant =
                    async |client: &mut Client| client.lease_grant(self.seconds, None).await;
                let granted = self.etcd.call(grant)?;
                self.lease = granted.id();
                self.granted = Duration::from_secs(granted.ttl().unsigned_abs());
            }
            if (self
                .etcd
                .swap(&self.key, revision, &self.value, self.lease)?)
            .is_some()
            {
                self.is_stored = true;
                return Ok(None);
            }
        }
    }

    /// Like [`Claim::hold`], but most calls only renew the lease, which saves a request.
    pub fn keep(
        &mut self,
        may_replace: &dyn Fn(&Entry) -> bool,
    ) -> Result<Option<Entry>, NetError> {
        let is_trusted = self.is_stored && self.checked.elapsed() < CHECK_AFTER;
        match is_trusted && self.etcd.renew(self.lease)? {
            true => Ok(None),
            false => self.hold(may_replace),
        }
    }

    /// Gives the key up at once. If etcd does not answer, the lease ends it.
    pub fn release(&mut self) {
        self.is_stored = false;
        let lease = std::mem::take(&mut self.lease);
        if lease != 0 {
            let _ = (self.etcd).call(async |client| client.lease_revoke(lease).await);
        }
    }
}
