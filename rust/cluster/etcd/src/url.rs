//! The URL of a distributed cluster: `aurora://HOST:PORT[,HOST:PORT...]/NAME[?etcd_tls=off]`.

use std::fmt;

use crate::error::NetError;

const SCHEME: &str = "aurora://";
const ETCD_PORT: u16 = 2379;
const NAME_BYTES_MAX: usize = 63;

/// Where a cluster's metadata is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterUrl {
    /// The members of etcd, each as `HOST:PORT`.
    pub etcd: Vec<String>,
    /// The cluster's name. One etcd can serve many clusters.
    pub name: String,
    /// Whether etcd is reached over TLS.
    pub etcd_tls: bool,
}

impl ClusterUrl {
    /// Parses the value of an option.
    pub fn parse(option: &'static str, text: &str) -> Result<ClusterUrl, NetError> {
        let invalid = |expected| NetError::option(option, expected, format!("{text:?}"));
        let shape = || invalid("a URL such as aurora://etcd-host:2379/shop");
        let rest = text.strip_prefix(SCHEME).ok_or_else(shape)?;
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (hosts, name) = rest.split_once('/').ok_or_else(shape)?;
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        if !(1..=NAME_BYTES_MAX).contains(&name.len()) || !name.bytes().all(is_plain) {
            let expected = "a URL whose cluster name has 1 to 63 letters, digits, '-', '_' or '.'";
            return Err(invalid(expected));
        }
        let etcd = hosts
            .split(',')
            .map(|host| with_port(host).ok_or_else(shape));
        Ok(ClusterUrl {
            etcd: etcd.collect::<Result<_, _>>()?,
            name: name.into(),
            etcd_tls: match query {
                "" | "etcd_tls=on" => true,
                "etcd_tls=off" => false,
                _ => return Err(invalid("a URL with no parameter but etcd_tls=off")),
            },
        })
    }
}

/// `HOST:PORT`, with etcd's port if there is none.
fn with_port(address: &str) -> Option<String> {
    let (host, port) = match address.rsplit_once(':') {
        Some((host, port)) if !port.ends_with(']') => (host, port.parse().ok()?),
        _ => (address, ETCD_PORT),
    };
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:[]".contains(&byte);
    (!host.is_empty() && host.bytes().all(is_plain)).then(|| format!("{host}:{port}"))
}

impl fmt::Display for ClusterUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let query = if self.etcd_tls { "" } else { "?etcd_tls=off" };
        write!(f, "{SCHEME}{}/{}{query}", self.etcd.join(","), self.name)
    }
}
