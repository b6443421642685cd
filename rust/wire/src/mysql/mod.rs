//! MySQL's protocol. `mysql_common` has the handshake's packets and the binary form of parameters.
//!
//! | module | contents |
//! |---|---|
//! | `packets` | splits messages into packets, and joins them |
//! | `answers` | OK and error packets, and the description of a result |
//! | `rows` | rows in the text and the binary form |
//! | `exact` | the values of a dump |
//! | `statement` | a prepared statement, and its parameters |
//! | `password` | checks a client's answer to the challenge |
//! | `status` | what a session learns of its server |
//! | `login` | the handshake, TLS, and the start of a session |
//! | `replica` | sends the binary log |
//! | `upload` | receives the file of `LOAD DATA LOCAL` |
//! | `connection` | the commands |

mod answers;
mod connection;
mod exact;
mod login;
pub(crate) mod packets;
mod password;
mod replica;
mod rows;
mod statement;
mod status;
mod upload;

pub(crate) use connection::State;
