//! What a role, a database or a schema prescribes for later sessions and objects.

use aurora_sql_syntax::Securable;
use serde::{Deserialize, Serialize};

use super::names::{ADMIN, FullName};
use super::objects::Objects;
use super::rights::{EVERYONE, Rights};

#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct Config {
    /// Of a role or a database: its most connections to one instance.
    pub connection_limit: Option<u32>,
    /// Of a database.
    pub refuses_connections: bool,
    /// Of a database: every role with CREATEDB may copy it, and none may drop it.
    pub is_template: bool,
    /// Of a role: when its password expires.
    pub valid_until_us: Option<i64>,
    /// A database has the settings for itself, and a role its own for all databases. The built-in superuser also has those
    /// for everyone in all databases.
    #[serde(deserialize_with = "super::removed_settings::skip_stored")]
    pub settings: Vec<StoredSetting>,
    /// Those of a database replace the built-in defaults, and those of a schema add to that.
    pub default_privileges: Vec<DefaultPrivileges>,
    /// Of an extension: the rights on its functions, by their OIDs.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub functions: Vec<(u32, Rights)>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct StoredSetting {
    /// The role whose sessions get it, or [`EVERYONE`].
    pub role: u32,
    pub name: String,
    pub value: String,
}

/// The rights on the objects of a kind that `rights.owner` creates.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct DefaultPrivileges {
    pub oid: u32,
    pub kind: Securable,
    pub rights: Rights,
}

impl DefaultPrivileges {
    /// An entry without effect. The empty schema stands for the whole database.
    pub fn new(oid: u32, kind: Securable, owner: u32, schema: &str) -> DefaultPrivileges {
        let grants = (!schema.is_empty()).then(Vec::new);
        DefaultPrivileges {
            oid,
            kind,
            rights: Rights::with_grants(owner, grants),
        }
    }

    pub fn has_effect_in(&self, schema: &str) -> bool {
        let plain = DefaultPrivileges::new(self.oid, self.kind, self.rights.owner, schema);
        self.rights.all(self.kind).ne(plain.rights.all(self.kind))
    }
}

impl Config {
    pub fn is_default(&self) -> bool {
        *self == Config::default()
    }

    pub fn settings_for(&self, role: u32) -> impl Iterator<Item = &StoredSetting> {
        self.settings.iter().filter(move |of| of.role == role)
    }

    pub fn default_privileges_of(&self, owner: u32, kind: Securable) -> Option<&DefaultPrivileges> {
        self.default_privileges
            .iter()
            .find(|of| of.rights.owner == owner && of.kind == kind)
    }
}

impl Objects {
    /// The settings of a new session. A later one overrides an earlier one.
    pub fn session_settings(
        &self,
        database: &str,
        role: u32,
    ) -> impl Iterator<Item = &StoredSetting> {
        let database = self.named(&FullName::new(database, "", ""));
        let holders = [
            (self.get(ADMIN), EVERYONE),
            (database, EVERYONE),
            (self.get(role), role),
            (database, role),
        ];
        holders
            .into_iter()
            .filter_map(|(holder, role)| Some(holder?.config.settings_for(role)))
            .flatten()
    }

    /// The rights on a new object with this name.
    pub fn first_rights(&self, owner: u32, kind: Securable, name: &FullName) -> Rights {
        let defaults = |schema| {
            let holder = self.schema(&name.database, schema)?;
            Some(&holder.config.default_privileges_of(owner, kind)?.rights)
        };
        let mut rights = defaults("").cloned().unwrap_or(Rights::owned_by(owner));
        for grant in defaults(&name.schema)
            .into_iter()
            .flat_map(|of| of.all(kind))
        {
            rights.grant(kind, grant);
        }
        if let Some(grants) = &mut rights.grants {
            grants.sort_by_key(|grant| grant.grantee);
        }
        rights
    }
}
