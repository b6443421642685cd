//! Serves a database to PostgreSQL clients, with a thread for each connection.
//!
//! `pgwire` decodes the clients' messages and does the SCRAM exchange. Prepared statements, portals and transactions
//! belong to [`aurora_sql::Session`], so this crate only moves bytes.
//!
//! A module imports only from those listed before it.
//!
//! | module | contents |
//! |---|---|
//! | `config` | the options of a server, and its TLS identity |
//! | `shared` | the connections, counters and events of a server |
//! | `socket` | a socket, with or without TLS, whose waits can be ended |
//! | `incoming` | a client's messages |
//! | `outgoing` | the server's messages |
//! | `peer` | a client as a running statement sees it |
//! | `login` | start-up, TLS and passwords |
//! | `connection` | the simple and the extended query protocol |
//! | `server` | accepts connections, and stops them |

mod config;
mod connection;
mod incoming;
mod login;
mod outgoing;
mod peer;
mod server;
mod shared;
mod socket;

pub use config::{Config, Tls};
pub use server::Server;
pub use shared::{Event, Level};
