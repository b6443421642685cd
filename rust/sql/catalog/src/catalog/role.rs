//! What is stored of a role.

use std::collections::BTreeMap;

use aurora_sql_syntax::password::{MySqlVerifier, Verifier};
use aurora_sql_syntax::{MemberOptions, RoleOptions};
use serde::{Deserialize, Serialize};

use super::mysql::MySqlGrants;
use super::predefined;

#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct Role {
    pub is_superuser: bool,
    pub creates_databases: bool,
    pub creates_roles: bool,
    /// Whether that came as PostgreSQL's CREATEROLE. It then covers only the roles that it has ADMIN on, in both dialects.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_admin: bool,
    /// The default for [`Membership::inherits`].
    pub inherits: bool,
    pub can_log_in: bool,
    /// BYPASSRLS
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub bypasses_policies: bool,
    /// REPLICATION
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replicates: bool,
    pub password: Option<Verifier>,
    /// A release that does not know it drops it when it changes the role, so it never outlives its password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mysql_password: Option<MySqlVerifier>,
    /// The same without SHA-1. It has a name of its own, because earlier releases cannot decode that form.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sha2_password: Option<MySqlVerifier>,
    /// Whether it has asked for `mysql_native_password`, so that each new password gets that hash too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_native_password: bool,
    /// Whether a backtrack has brought it back as an owner. Its earlier sessions must stay dead.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_dropped: bool,
    pub member_of: Vec<Membership>,
    #[serde(
        default,
        rename = "wide_grants",
        skip_serializing_if = "MySqlGrants::is_empty"
    )]
    pub mysql_grants: MySqlGrants,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Membership {
    pub role: u32,
    /// As it is stored. See [`super::Grants`] for the one that counts.
    pub grantor: u32,
    /// Whether the member may grant and revoke the role.
    pub is_admin: bool,
    /// Whether it counts only after SET ROLE. MySQL's dialect grants a role so, until it becomes a default role.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_dormant: bool,
    /// Whether the member has the role's privileges without SET ROLE. `None` stands for [`Role::inherits`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inherits: Option<bool>,
    /// Whether it was granted WITH SET FALSE.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub forbids_set: bool,
}

impl Membership {
    /// One with the default options.
    pub fn new(role: u32, grantor: u32) -> Membership {
        Membership {
            role,
            grantor,
            is_admin: false,
            is_dormant: false,
            inherits: None,
            forbids_set: false,
        }
    }

    /// Its option INHERIT.
    pub fn is_inherited_by(&self, member: &Role) -> bool {
        self.inherits.unwrap_or(member.inherits)
    }

    /// Whether the member can get the role's privileges at all, and does not just administer it.
    pub fn is_usable_by(&self, member: &Role) -> bool {
        !self.forbids_set || self.is_inherited_by(member)
    }

    /// Sets the options that are given.
    pub fn set(&mut self, options: MemberOptions, member: &Role) {
        self.is_admin = options.is_admin.unwrap_or(self.is_admin);
        self.forbids_set = options.can_set.map_or(self.forbids_set, |can_set| !can_set);
        self.inherits = (options.inherits.or(self.inherits)).filter(|own| *own != member.inherits);
    }

    /// Whether the releases before that feature level would give it another effect.
    pub fn needs_level_17(&self) -> bool {
        self.is_dormant
            || self.inherits.is_some()
            || self.forbids_set
            || predefined::needs_level_17(self.role)
    }
}

impl Role {
    /// The built-in superuser before any change.
    pub(super) fn admin() -> Role {
        Role {
            is_superuser: true,
            creates_databases: true,
            creates_roles: true,
            inherits: true,
            can_log_in: true,
            replicates: true,
            ..Role::default()
        }
    }

    /// What MySQL's logins are checked against.
    pub fn mysql_hashes(&self) -> Option<&MySqlVerifier> {
        self.mysql_password.as_ref().or(self.sha2_password.as_ref())
    }

    /// The roles that were granted to it, each once, and whether any grantor has added the admin option.
    pub fn granted_roles(&self) -> BTreeMap<u32, bool> {
        let mut roles = BTreeMap::new();
        for of in &self.member_of {
            *roles.entry(of.role).or_insert(false) |= of.is_admin;
        }
        roles
    }

    /// The roles that are active when it logs in.
    pub fn default_roles(&self) -> impl Iterator<Item = u32> {
        let active = self
            .member_of
            .iter()
            .filter(|of| of.is_inherited_by(self) && !of.is_dormant);
        // Several grantors may have granted one role.
        let mut seen = rustc_hash::FxHashSet::default();
        active
            .map(|of| of.role)
            .filter(move |role| seen.insert(*role))
    }

    /// A new role, or `old` with other attributes.
    pub fn with(old: Option<&Role>, options: &RoleOptions) -> Role {
        let old = old.cloned().unwrap_or(Role {
            inherits: true,
            ..Role::default()
        });
        let both = old.password.as_ref().zip(options.masked_hashes.as_ref());
        let unmasked = both.and_then(|(verifier, text)| verifier.unmasked(text));
        let has_native_password = options
            .has_native_password
            .unwrap_or(old.has_native_password);
        let new_hashes = match &options.password {
            Some(new) => Some(new.as_ref().and_then(|new| new.mysql.clone())),
            None => unmasked.map(Some),
        };
        let (mysql_password, sha2_password) = match new_hashes {
            None => (old.mysql_password, old.sha2_password),
            Some(Some(new)) if has_native_password && new.native.is_some() => (Some(new), None),
            Some(new) => (
                None,
                new.map(|new| MySqlVerifier {
                    native: None,
                    ..new
                }),
            ),
        };
        // INHERIT is only the default for later grants.
        let inherits = options.inherits.unwrap_or(old.inherits);
        let member_of = Vec::from_iter(old.member_of.iter().map(|of| Membership {
            inherits: Some(of.inherits.unwrap_or(old.inherits)).filter(|own| *own != inherits),
            ..*of
        }));
        Role {
            is_superuser: options.is_superuser.unwrap_or(old.is_superuser),
            creates_databases: options.creates_databases.unwrap_or(old.creates_databases),
            creates_roles: options.creates_roles.unwrap_or(old.creates_roles),
            needs_admin: options.creates_roles.unwrap_or(old.needs_admin),
            inherits,
            can_log_in: options.can_log_in.unwrap_or(old.can_log_in),
            password: options.password.clone().unwrap_or(old.password),
            mysql_password,
            sha2_password,
            has_native_password,
            was_dropped: old.was_dropped && options.can_log_in != Some(true),
            bypasses_policies: options.bypasses_policies.unwrap_or(old.bypasses_policies),
            replicates: options.replicates.unwrap_or(old.replicates),
            member_of,
            mysql_grants: old.mysql_grants,
        }
    }
}
