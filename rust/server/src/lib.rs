//! Serves a database to PostgreSQL and MySQL clients, with a thread for each connection.
//!
//! Prepared statements, portals and transactions belong to [`aurora_sql::Session`], so this crate only moves bytes.
//!
//! A module imports only from those listed before it.
//!
//! | module | contents |
//! |---|---|
//! | `config` | the options of a server, and its TLS identity |
//! | `shared` | the connections, counters and events of a server |
//! | `socket` | a socket, with or without TLS, whose waits can be ended |
//! | `incoming` | the bytes that a client has sent |
//! | `peer` | a client as a running statement sees it |
//! | `conversation` | the life of a connection in either protocol |
//! | `postgres`, `mysql` | the protocols |
//! | `server` | accepts connections, and stops them |

mod config;
mod conversation;
mod incoming;
mod mysql;
mod peer;
mod postgres;
mod server;
mod shared;
mod socket;

pub use config::{Config, Tls};
pub use server::{Protocol, Server};
pub use shared::{Event, Level};
