//! PostgreSQL's protocol. `pgwire` decodes the clients' messages and does the SCRAM exchange.
//!
//! | module | contents |
//! |---|---|
//! | `incoming` | a client's messages |
//! | `outgoing` | the server's messages |
//! | `peer` | where a statement's rows go, and where COPY reads |
//! | `replication` | where a stream of logical replication goes |
//! | `login` | start-up, TLS and passwords |
//! | `connection` | the simple and the extended query protocol |

mod connection;
mod incoming;
mod login;
mod outgoing;
mod peer;
mod replication;

pub(crate) use connection::State;
