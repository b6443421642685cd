//! The grants that MySQL's dialect stores with a role. Each names what it is for, which need not exist.

use serde::{Deserialize, Serialize};

use super::patterns;
use crate::catalog::{FullName, Guarded, PUBLIC, RoutineKind};

/// GRANT gives it on a database. Only the grants of earlier releases have it on a table, beside one of [`CHANGES`].
pub const LOCK_TABLES: &str = "LOCK TABLES";
/// The privileges that change rows.
pub const CHANGES: [&str; 3] = ["INSERT", "UPDATE", "DELETE"];

/// Privileges, each with another that earlier releases did not ask for beside it.
const ONCE_INCLUDED: [(&str, &str); 5] = [
    ("CREATE", "CREATE VIEW"),
    ("SELECT", "SHOW VIEW"),
    ("INSERT", LOCK_TABLES),
    ("UPDATE", LOCK_TABLES),
    ("DELETE", LOCK_TABLES),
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
    /// Whether `database` is a [pattern](patterns). Earlier releases had none.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_pattern: bool,
}

/// It begins with whether it names an object, so that the grants on databases are adjacent.
type Key<'a> = (bool, Option<&'a str>, Option<(Granted, &'a str)>);

impl Scope {
    pub fn of_database(name: &str) -> Scope {
        Scope {
            database: Some(name.to_owned()),
            ..Scope::default()
        }
    }

    /// What `written.*` stands for in a statement.
    pub fn of_pattern(written: &str) -> Scope {
        Scope {
            is_pattern: written.contains(['_', '%', '\\']),
            ..Scope::of_database(written)
        }
    }

    /// The one database that its pattern spells.
    #[must_use]
    pub fn spelled(&self) -> Scope {
        match &self.database {
            Some(pattern) if self.is_pattern => Scope::of_database(&patterns::unescaped(pattern)),
            _ => self.clone(),
        }
    }

    /// Whether it has a part of the database that `other` names, or of each that it matches.
    pub fn reaches(&self, other: &Scope) -> bool {
        let (Some(own), Some(name)) = (&self.database, &other.database) else {
            return self.database.is_none();
        };
        match (self.is_pattern, other.is_pattern) {
            (false, false) => own == name,
            (false, true) => patterns::covers(&patterns::escaped(own), name),
            (true, false) => patterns::matches(own, name),
            (true, true) => patterns::covers(own, name),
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
            is_pattern: false,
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
            is_pattern: false,
        })
    }

    fn key(&self) -> Key<'_> {
        let object = self.object.as_ref().map(|(kind, name)| (*kind, &**name));
        (object.is_some(), self.database.as_deref(), object)
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MySqlGrant {
    #[serde(flatten)]
    pub scope: Scope,
    pub privileges: Vec<String>,
    /// Unset by the releases in which some privileges [included others](ONCE_INCLUDED).
    #[serde(default)]
    is_exact: bool,
}

impl MySqlGrant {
    fn is_escaped(&self) -> bool {
        self.scope.is_pattern && self.scope.database.iter().any(|of| of.contains('\\'))
    }

    fn rank(&self) -> usize {
        let pattern = self.scope.database.as_deref();
        (pattern.filter(|_| self.scope.is_pattern)).map_or(usize::MAX, patterns::rank)
    }

    pub fn has(&self, privilege: &str) -> bool {
        self.privileges.iter().any(|own| own == privilege)
    }
}

/// All grants of a role, sorted by their scopes. A role may have one for each of thousands of tables.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
#[serde(from = "Vec<MySqlGrant>", into = "Vec<MySqlGrant>")]
pub struct MySqlGrants {
    all: Vec<MySqlGrant>,
    /// Only a pattern with a backslash can outrank the one that is written as a database's name.
    may_have_escapes: bool,
}

impl From<MySqlGrants> for Vec<MySqlGrant> {
    fn from(grants: MySqlGrants) -> Vec<MySqlGrant> {
        grants.all
    }
}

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
        MySqlGrants {
            may_have_escapes: all.iter().any(MySqlGrant::is_escaped),
            all,
        }
    }
}

impl MySqlGrants {
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = &MySqlGrant> {
        self.all.iter()
    }

    fn position(&self, key: Key<'_>) -> Result<usize, usize> {
        self.all.binary_search_by(|of| of.scope.key().cmp(&key))
    }

    /// The grant on exactly this scope.
    pub fn on(&self, scope: &Scope) -> Option<&MySqlGrant> {
        self.position(scope.key()).ok().map(|at| &self.all[at])
    }

    /// The grant on the database of a scope. As in MySQL, only the most specific of those that match counts.
    fn on_database(&self, scope: &Scope) -> Option<&MySqlGrant> {
        let key = (false, Some(scope.database.as_deref()?), None);
        match self.position(key) {
            Ok(at) if !scope.is_pattern && !self.may_have_escapes => Some(&self.all[at]),
            _ => {
                let wide = self.iter().take_while(|of| of.scope.object.is_none());
                wide.filter(|of| of.scope.database.is_some() && of.scope.reaches(scope))
                    .max_by_key(|of| of.rank())
            }
        }
    }

    /// Those on a scope and on all that contains it.
    pub fn covering<'a>(&'a self, scope: &Scope) -> impl Iterator<Item = &'a MySqlGrant> + use<'a> {
        let own = scope.object.as_ref().and_then(|_| self.on(scope));
        let all = [self.on(&Scope::default()), self.on_database(scope), own];
        all.into_iter().flatten()
    }

    pub fn grant(&mut self, scope: &Scope, privileges: &[&str]) {
        let at = self.position(scope.key()).unwrap_or_else(|at| {
            let new = MySqlGrant {
                scope: scope.clone(),
                privileges: Vec::new(),
                is_exact: true,
            };
            self.may_have_escapes |= new.is_escaped();
            self.all.insert(at, new);
            at
        });
        let grant = &mut self.all[at];
        for privilege in privileges {
            if !grant.has(privilege) {
                grant.privileges.push((*privilege).to_owned());
            }
        }
        self.retain(|grant| !grant.privileges.is_empty());
    }

    pub fn revoke(&mut self, scope: &Scope, privileges: &[&str]) {
        if let Ok(at) = self.position(scope.key()) {
            let held = &mut self.all[at].privileges;
            held.retain(|own| !privileges.contains(&own.as_str()));
            if scope.object.is_some() && !held.iter().any(|own| CHANGES.contains(&own.as_str())) {
                held.retain(|own| own != LOCK_TABLES);
            }
            self.retain(|grant| !grant.privileges.is_empty());
        }
    }

    /// Adds some grants of another role, on scopes that this one has none on.
    pub fn extend(&mut self, other: &MySqlGrants, is_wanted: impl Fn(&MySqlGrant) -> bool) {
        let added = other.iter().filter(|of| is_wanted(of));
        *self = Vec::from_iter(self.iter().chain(added).cloned()).into();
    }

    pub fn retain(&mut self, is_kept: impl Fn(&MySqlGrant) -> bool) {
        self.all.retain(is_kept);
    }
}
