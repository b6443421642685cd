//! Subscriptions. The definition of one is an object. How far it has come is in the state of replication, which changes
//! atomically with the applied rows, and which no region replica inherits.

mod connection;
mod progress;

use std::sync::Arc;

use aurora_datum::Result;
use aurora_sql_syntax::ObjectKind;
use serde::{Deserialize, Serialize};

pub use connection::{ConnectionInfo, SslMode};
pub use progress::{Entry, Progress, TableState, TableStates};

use super::objects::{Object, ObjectBody, Objects};

/// The OID of `pg_subscription`.
pub const PG_SUBSCRIPTION: u32 = 6100;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Subscription {
    pub connection: String,
    pub publications: Vec<String>,
    pub slot: Option<String>,
    /// Values always travel as text, which gives the same rows.
    pub binary: bool,
    pub streaming: Streaming,
    /// Every commit is durable before it is confirmed, whatever this says.
    pub synchronous_commit: String,
    pub disable_on_error: bool,
    pub password_required: bool,
    pub run_as_owner: bool,
    pub failover: bool,
    /// `origin = none`: it leaves out what the source has itself got by replication.
    pub skips_origins: bool,
    /// Set if the whole database mirrors the source's: a digest of the source's schema, as it was last copied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mirrored_schema: Option<String>,
}

/// Whether the source sends a large transaction before it commits.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Streaming {
    Off,
    On,
    /// Works as `On` does.
    Parallel,
}

impl Subscription {
    /// One with the default options.
    pub fn new(name: &str, connection: &str, publications: &[String]) -> Subscription {
        Subscription {
            connection: connection.to_owned(),
            publications: publications.to_vec(),
            slot: Some(name.to_owned()),
            binary: false,
            streaming: Streaming::Parallel,
            synchronous_commit: "off".to_owned(),
            disable_on_error: false,
            password_required: true,
            run_as_owner: false,
            failover: false,
            skips_origins: false,
            mirrored_schema: None,
        }
    }

    /// How to reach its source, if it has this name and this kind of owner.
    pub fn source(&self, name: &str, is_of_superuser: bool) -> Result<ConnectionInfo> {
        let mut info = ConnectionInfo::parse(&self.connection)?;
        if !is_of_superuser {
            info.restrict(self.password_required)?;
        }
        info.application_name.get_or_insert_with(|| name.to_owned());
        Ok(info)
    }
}

impl Object {
    pub fn as_subscription(&self) -> Option<&Subscription> {
        match &self.body {
            ObjectBody::Subscription(subscription) => Some(subscription),
            _ => None,
        }
    }
}

impl Objects {
    /// Those of all databases.
    pub fn subscriptions(&self) -> impl Iterator<Item = (&Arc<Object>, &Subscription)> {
        self.of_kind(ObjectKind::Subscription)
            .filter_map(|object| Some((object, object.as_subscription()?)))
    }

    pub fn subscription(&self, database: &str, name: &str) -> Option<&Arc<Object>> {
        self.with_name([database, "", name])
            .find(|of| of.kind() == ObjectKind::Subscription)
    }
}
