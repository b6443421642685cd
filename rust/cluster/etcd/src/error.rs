//! The errors of etcd, and of the network that is built on it.

use thiserror::Error;

/// Why the network cannot be used. Each message states the fault, then the remedy.
#[derive(Debug, Error)]
pub enum NetError {
    /// An option has an invalid value.
    #[error("option {option}: expected {expected}, got {got}")]
    Option {
        /// The option's name.
        option: &'static str,
        /// What it accepts.
        expected: String,
        /// What it got.
        got: String,
    },
    /// No member of etcd answers.
    #[error(
        "etcd at {address} does not answer ({fault}); check the URL, that etcd runs, and that it has this cluster's certificates; for an etcd without TLS, add ?etcd_tls=off to the URL"
    )]
    Etcd {
        /// The members that were tried.
        address: String,
        /// The last failure.
        fault: String,
    },
    /// etcd answers, and refuses a request.
    #[error("etcd at {address} {refusal}")]
    Refused {
        /// Its members.
        address: String,
        /// Why.
        refusal: Refusal,
    },
    /// The operating system refused a new thread.
    #[error("cannot start a thread ({0}); free some memory, or raise the limit on threads")]
    Thread(std::io::Error),
    /// The storage server's disk has failed.
    #[error(transparent)]
    Host(#[from] Box<aurora_node::HostError>),
}

/// Why etcd refuses a request. Every member would do the same.
#[derive(Clone, Debug, Error)]
pub enum Refusal {
    /// The request exceeds its limit.
    #[error(
        "refuses the manifest because the request is too large; raise etcd's --max-request-bytes to 131072 or more"
    )]
    TooLarge,
    /// Its database has reached its quota.
    #[error(
        "refuses writes because its database is full (alarm NOSPACE); run `etcdctl compact`, `etcdctl defrag` and `etcdctl alarm disarm`, and start etcd with --auto-compaction-retention"
    )]
    NoSpace,
    /// Its own words.
    #[error("refuses the request ({0}); see etcd's log")]
    Other(String),
}

impl NetError {
    /// The error for an option whose value is not what was `expected`.
    pub fn option(option: &'static str, expected: &str, got: impl ToString) -> NetError {
        NetError::Option {
            option,
            expected: expected.into(),
            got: got.to_string(),
        }
    }
}
