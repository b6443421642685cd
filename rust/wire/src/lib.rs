//! Serves a database to PostgreSQL and MySQL clients.
//!
//! Prepared statements, portals and transactions belong to [`aurora_sql::Session`], so this crate only moves bytes.
//!
//! A module imports only from those listed before it.
//!
//! | module | contents |
//! |---|---|
//! | `config` | the options of a server, and its TLS identity |
//! | `binlog` | MySQL's binary log, made from the change log |
//! | `liveness` | finds the clients whose machines are gone |
//! | `shared` | the connections, counters and events of a server |
//! | `workers` | the threads that serve the connections |
//! | `compression` | the compressed form of MySQL's protocol |
//! | `socket` | a socket, with or without TLS, whose waits can be ended |
//! | `incoming` | the bytes that a client has sent |
//! | `peer` | a client as a running statement sees it |
//! | `audit` | tells the audit log of logins |
//! | `conversation` | the life of a connection in either protocol |
//! | `logical` | the commands of PostgreSQL's logical replication |
//! | `postgres`, `mysql` | the protocols |
//! | `upstream` | a connection to a server that this cluster follows |
//! | `subscribe` | copies the tables of a PostgreSQL server, and applies their changes |
//! | `follow` | applies the binary log of a MySQL or MariaDB server |
//! | `server` | accepts connections, and stops them |

mod audit;
mod binlog;
mod compression;
mod config;
mod conversation;
mod follow;
mod incoming;
mod liveness;
mod logical;
mod mysql;
mod peer;
mod postgres;
mod server;
mod shared;
mod socket;
mod subscribe;
mod upstream;
mod workers;

pub use config::{Config, Tls};
pub use follow::{MySqlApplier, MySqlQuery, MySqlSource, is_position};
pub use server::{Protocol, Server};
pub use shared::{Event, Level};
pub use subscribe::{PostgresApplier, PostgresLink, Reach, install_source_connector};
