//! Logins until roles are stored: only `admin` exists, and it has no password. Delete this file when they are.

use std::sync::Arc;

use aurora_datum::Result;

use super::{Session, SqlDatabase};
use crate::execute::Host;

pub struct Verifier {
    pub iterations: u32,
    pub salt: Vec<u8>,
    pub stored_key: Vec<u8>,
    pub server_key: Vec<u8>,
}

impl SqlDatabase {
    /// The stored form of a user's password.
    pub fn verifier(&self, _user: &str, _host: &dyn Host) -> Result<Option<Verifier>> {
        Ok(None)
    }
}

impl Session {
    /// A session of a user.
    pub fn login(
        database: Arc<SqlDatabase>,
        name: &str,
        _user: &str,
        host: &dyn Host,
    ) -> Result<Session> {
        Session::connect(database, name, host)
    }
}
