//! The grants that MySQL's dialect stores with a role. Each names what it is for, which need not exist.

use serde::{Deserialize, Serialize};

use crate::catalog::rights::Since;
use crate::catalog::{FullName, Guarded, PUBLIC, RoutineKind};

/// Privileges, each with another that earlier releases did not ask for beside it.
const ONCE_INCLUDED: [(&str, &str); 5] = [
    ("CREATE", "CREATE VIEW"),
    ("SELECT", "SHOW VIEW"),
    ("INSERT", "LOCK TABLES"),
    ("UPDATE", "LOCK TABLES"),
    ("DELETE", "LOCK TABLES"),
];

/// The kinds of objects that a grant can name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum Granted {
    /// A table or a view.
    Table,
    Function,
    Procedure,
}

/// What a grant is for. The default is the whole cluster.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Scope {
    /// `None` for all of them.
    pub database: Option<String>,
    /// `None` for all of the database.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object: Option<(Granted, String)>,
}

type Key<'a> = (Option<&'a str>, Option<(Granted, &'a str)>);

impl Scope {
    pub fn of_database(name: &str) -> Scope {
        Scope {
            database: Some(name.to_owned()),
            object: None,
        }
    }

    pub fn of_object(kind: Granted, name: &FullName) -> Scope {
        let own = match kind {
            Granted::Table => name.name.clone(),
            Granted::Function | Granted::Procedure => name.name.to_lowercase(),
        };
        Scope {
            database: Some(name.database.clone()),
            object: Some((kind, own)),
        }
    }

    /// The narrowest that has something. `None` if that is in a schema which MySQL's dialect cannot name.
    pub fn around(on: &Guarded) -> Option<Scope> {
        let (kind, name) = match on {
            Guarded::Table(table) | Guarded::Serial(table) => {
                (Some(Granted::Table), FullName::of_stored(&table.name))
            }
            Guarded::Object(object) => {
                let kind = match object.as_routine().map(|of| of.kind) {
                    Some(RoutineKind::Procedure) => Some(Granted::Procedure),
                    Some(_) => Some(Granted::Function),
                    None => object.as_view().map(|_| Granted::Table),
                };
                (kind, object.name.clone())
            }
        };
        (name.schema == PUBLIC || name.schema.is_empty()).then(|| Scope {
            database: Some(name.database),
            object: kind.map(|kind| (kind, name.name)),
        })
    }

    fn key(&self) -> Key<'_> {
        let object = self.object.as_ref().map(|(kind, name)| (*kind, &**name));
        (self.database.as_deref(), object)
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MySqlGrant {
    #[serde(flatten)]
    pub scope: Scope,
    pub privileges: Vec<String>,
    /// When SELECT was granted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since_us: Since,
    /// Unset by the releases in which some privileges [included others](ONCE_INCLUDED).
    #[serde(default)]
    is_exact: bool,
}

impl MySqlGrant {
    pub fn has(&self, privilege: &str) -> bool {
        self.privileges.iter().any(|own| own == privilege)
    }
}

/// All grants of a role, sorted by their scopes. A role may have one for each of thousands of tables.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
#[serde(from = "Vec<MySqlGrant>")]
pub struct MySqlGrants(Vec<MySqlGrant>);

impl From<Vec<MySqlGrant>> for MySqlGrants {
    fn from(mut all: Vec<MySqlGrant>) -> MySqlGrants {
        for grant in all.iter_mut().filter(|grant| !grant.is_exact) {
            for (held, included) in ONCE_INCLUDED {
                if grant.has(held) && !grant.has(included) {
                    grant.privileges.push(included.to_owned());
                }
            }
            grant.is_exact = true;
        }
        all.sort_by(|a, b| a.scope.key().cmp(&b.scope.key()));
        MySqlGrants(all)
    }
}

impl MySqlGrants {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = &MySqlGrant> {
        self.0.iter()
    }

    fn position(&self, key: Key<'_>) -> Result<usize, usize> {
        self.0.binary_search_by(|of| of.scope.key().cmp(&key))
    }

    /// The grant on exactly this scope.
    pub fn on(&self, scope: &Scope) -> Option<&MySqlGrant> {
        self.position(scope.key()).ok().map(|at| &self.0[at])
    }

    /// Those on a scope and on all that contains it. One may come twice.
    pub fn covering<'a>(&'a self, scope: &'a Scope) -> impl Iterator<Item = &'a MySqlGrant> {
        let (database, object) = scope.key();
        let keys = [(None, None), (database, None), (database, object)];
        keys.into_iter()
            .filter_map(|key| self.position(key).ok().map(|at| &self.0[at]))
    }

    /// `since_us` counts only if SELECT is new.
    pub fn grant(&mut self, scope: &Scope, privileges: &[&str], since_us: Since) {
        let at = self.position(scope.key()).unwrap_or_else(|at| {
            let new = MySqlGrant {
                scope: scope.clone(),
                privileges: Vec::new(),
                since_us,
                is_exact: true,
            };
            self.0.insert(at, new);
            at
        });
        let grant = &mut self.0[at];
        if !grant.has("SELECT") {
            grant.since_us = since_us;
        }
        for privilege in privileges {
            if !grant.has(privilege) {
                grant.privileges.push((*privilege).to_owned());
            }
        }
        self.retain(|grant| !grant.privileges.is_empty());
    }

    pub fn revoke(&mut self, scope: &Scope, privileges: &[&str]) {
        if let Ok(at) = self.position(scope.key()) {
            let held = &mut self.0[at].privileges;
            held.retain(|own| !privileges.contains(&own.as_str()));
            self.retain(|grant| !grant.privileges.is_empty());
        }
    }

    pub fn retain(&mut self, is_kept: impl Fn(&MySqlGrant) -> bool) {
        self.0.retain(is_kept);
    }
}
