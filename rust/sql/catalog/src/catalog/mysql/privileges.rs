//! MySQL's privileges, and what they allow in either dialect.

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{Subject, Table};
use aurora_sql_syntax::mysql::AccountName;
use aurora_sql_syntax::mysql::ddl::{Account, RoleChoice};
use aurora_sql_syntax::{Privileges, Securable};

use super::grants::{Granted, LOCK_TABLES, MySqlGrant, Scope};
use super::notes;
use crate::catalog::{
    Actor, EVERYONE, FullName, Grant, Guarded, Object, Objects, Rights, Role, SqlColumn,
};

pub const GRANT_OPTION: &str = "GRANT OPTION";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum PrivilegeLevel {
    Table,
    Routine,
    Database,
    Cluster,
}

/// Each with the narrowest level at which it can be granted, in the order of SHOW GRANTS.
#[rustfmt::skip]
pub const PRIVILEGES: [(&str, PrivilegeLevel); 25] = {
    use PrivilegeLevel::{Cluster, Database, Routine, Table};
    [
        ("SELECT", Table), ("INSERT", Table), ("UPDATE", Table), ("DELETE", Table), ("CREATE", Table),
        ("DROP", Table), ("RELOAD", Cluster), ("PROCESS", Cluster), ("REFERENCES", Table), ("INDEX", Table),
        ("ALTER", Table), ("SHOW DATABASES", Cluster), ("SUPER", Cluster), ("CREATE TEMPORARY TABLES", Database),
        (LOCK_TABLES, Database), ("EXECUTE", Routine), ("REPLICATION SLAVE", Cluster),
        ("REPLICATION CLIENT", Cluster), ("CREATE VIEW", Table), ("SHOW VIEW", Table),
        ("CREATE ROUTINE", Database), ("ALTER ROUTINE", Routine), ("CREATE USER", Cluster), ("EVENT", Database),
        ("TRIGGER", Table),
    ]
};

impl PrivilegeLevel {
    pub fn of(scope: &Scope) -> PrivilegeLevel {
        match (&scope.database, &scope.object) {
            (None, _) => PrivilegeLevel::Cluster,
            (_, None) => PrivilegeLevel::Database,
            (_, Some((Granted::Table, _))) => PrivilegeLevel::Table,
            (_, Some(_)) => PrivilegeLevel::Routine,
        }
    }

    /// What ALL stands for.
    pub fn privileges(self) -> impl Iterator<Item = &'static str> {
        let has = move |least| match self {
            PrivilegeLevel::Cluster => true,
            PrivilegeLevel::Database => least != PrivilegeLevel::Cluster,
            _ => least == self,
        };
        PRIVILEGES
            .into_iter()
            .filter(move |(_, least)| has(*least))
            .map(|(name, _)| name)
    }
}

/// What one of MySQL's privileges stands for on an object of a kind, in PostgreSQL's terms.
pub fn equivalent(kind: Securable, privilege: &str) -> Privileges {
    match (kind, privilege) {
        (Securable::Database, _) => Privileges::CONNECT,
        (Securable::Schema, "CREATE") => Privileges::USAGE | Privileges::CREATE,
        (Securable::Schema, _) | (Securable::Sequence, "INSERT") => Privileges::USAGE,
        (Securable::Function, "EXECUTE") => Privileges::EXECUTE,
        (Securable::Table, "SELECT") => Privileges::SELECT,
        (Securable::Table, "INSERT") => Privileges::INSERT,
        (Securable::Table, "UPDATE") => Privileges::UPDATE,
        (Securable::Table, "DELETE") => Privileges::DELETE,
        (Securable::Table, "DROP") => Privileges::TRUNCATE,
        (Securable::Table, "REFERENCES") => Privileges::REFERENCES,
        (Securable::Table, "TRIGGER") => Privileges::TRIGGER,
        _ => Privileges::NONE,
    }
}

impl MySqlGrant {
    /// Whether it allows anything within a database, unlike `PROCESS` for example.
    pub fn is_for_databases(&self) -> bool {
        self.scope.database.is_some()
            || PrivilegeLevel::Database.privileges().any(|of| self.has(of))
    }

    fn on_kind(&self, kind: Securable) -> Privileges {
        let each = self.privileges.iter().map(|own| equivalent(kind, own));
        each.fold(Privileges::NONE, |all, one| all | one)
    }
}

/// Whether MySQL's dialect has created a table. Its `ALTER TABLE` leaves a note on any table, but declares only the columns
/// that it names.
pub fn is_made_by_mysql(table: &Table) -> bool {
    let mut columns = (0..table.schema.columns().len()).flat_map(|at| SqlColumn::of(table, at));
    let noted = table.definition.annotation(Subject::Table, notes::TABLE);
    noted.is_some() && (columns.find(|of| !of.hidden)).is_some_and(|first| first.mysql.is_some())
}

/// The error for a view or a stored program whose definer has no account.
pub fn no_definer(name: &str) -> Error {
    let account = AccountName::of_role(name);
    let message = format!("The user specified as a definer ({account}) does not exist");
    Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message)
        .with_hint("create that user, or give the object another definer")
        .mysql(1449)
}

impl Objects {
    /// Whether a grant that counts for a role within a scope passes a test.
    pub fn has_grant<'a>(
        &self,
        actor: impl Into<Actor<'a>>,
        scope: &Scope,
        counts: impl Fn(&MySqlGrant) -> bool,
    ) -> bool {
        let roles = self.inherited(actor);
        let mut roles = roles.iter().filter_map(|oid| self.role(*oid));
        roles.any(|role| role.mysql_grants.covering(scope).any(&counts))
    }

    /// Whether a role has one of MySQL's privileges on all of a scope.
    pub fn allows_at<'a>(
        &self,
        actor: impl Into<Actor<'a>>,
        scope: &Scope,
        privilege: &str,
    ) -> bool {
        let actor = actor.into();
        self.is_superuser(actor) || self.has_grant(actor, scope, |grant| grant.has(privilege))
    }

    /// Whether a role may read a guarded relation of a built-in database. Those of `information_schema` need PROCESS.
    pub fn may_read_system_table(&self, actor: Actor<'_>, name: &FullName) -> bool {
        match name.schema.is_empty() {
            true => self.allows_at(actor, &Scope::default(), "PROCESS"),
            false => self.allows_at(actor, &Scope::of_object(Granted::Table, name), "SELECT"),
        }
    }

    /// Whether one of MySQL's grants gives a role one of these privileges on an object.
    pub fn allows_by_name<'a>(
        &self,
        actor: impl Into<Actor<'a>>,
        on: &Guarded,
        any_of: Privileges,
    ) -> bool {
        let counts = |grant: &MySqlGrant| grant.on_kind(on.kind()).intersects(any_of);
        Scope::around(on).is_some_and(|scope| self.has_grant(actor, &scope, counts))
    }

    /// Whether a grant of either dialect does.
    pub fn permits<'a>(
        &self,
        actor: impl Into<Actor<'a>>,
        on: &Guarded,
        any_of: Privileges,
    ) -> bool {
        let actor = actor.into();
        self.allows(actor, (on, &on.rights()), any_of) || self.allows_by_name(actor, on, any_of)
    }

    /// What a role's own grants by name allow on a relation or a routine.
    pub fn held_by_name(&self, role: u32, on: &Guarded) -> Privileges {
        let scope = Scope::around(on).filter(|scope| scope.object.is_some());
        let both = self.role(role).zip(scope).into_iter();
        both.flat_map(|(role, scope)| role.mysql_grants.covering(&scope))
            .fold(Privileges::NONE, |all, grant| {
                all | grant.on_kind(on.kind())
            })
    }

    /// The rights on an object as PostgreSQL's catalog shows them. On a relation or a routine they include MySQL's grants.
    pub fn shown_rights(&self, on: &Guarded) -> Rights {
        let (mut rights, kind) = (on.rights(), on.kind());
        let Some(scope) = Scope::around(on).filter(|scope| scope.object.is_some()) else {
            return rights;
        };
        let grantees = self.with_grants_on(None);
        for object in grantees.chain(self.with_grants_on(scope.database.as_deref())) {
            let role = object.as_role().filter(|role| !role.is_superuser);
            for grant in role.iter().flat_map(|of| of.mysql_grants.covering(&scope)) {
                let shown = Grant {
                    grantee: object.oid,
                    grantor: rights.owner,
                    privileges: grant.on_kind(kind),
                    options: Privileges::NONE,
                };
                if !shown.privileges.is_empty() {
                    rights.grant(kind, shown);
                }
            }
        }
        rights
    }

    /// The roles that a choice stands for, among those that were granted to the role with a name.
    pub fn chosen_roles(
        &self,
        (name, role): (&str, &Role),
        choice: &RoleChoice,
    ) -> Result<Vec<u32>> {
        let granted = || {
            role.member_of
                .iter()
                .filter(|of| of.is_usable_by(role))
                .map(|of| of.role)
        };
        let find = |account: &Account| {
            let found = self.named_role(account.as_deref().unwrap_or(name)).ok();
            found.map(|(object, _)| object.oid)
        };
        let required = |account: &Account| {
            find(account)
                .filter(|oid| granted().any(|own| own == *oid))
                .ok_or_else(|| {
                    let [role, user] = [account.as_deref().unwrap_or(name), name]
                        .map(|of| AccountName::of_role(of).in_backticks());
                    let message = format!("{role} is not granted to {user}");
                    Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message).mysql(3530)
                })
        };
        match choice {
            RoleChoice::Default => Ok(role.default_roles().collect()),
            RoleChoice::AllExcept(others) => Ok(granted()
                .filter(|oid| others.iter().all(|other| find(other) != Some(*oid)))
                .collect()),
            RoleChoice::Only(listed) => listed.iter().map(required).collect(),
        }
    }

    /// The role that the name of a definer stands for. As at a login, `'app'@'%'` also admits `'app'@'localhost'`.
    pub fn definer_named(&self, name: &str) -> Option<&Object> {
        let names = [name, AccountName::of_role(name).user];
        let found = names.into_iter().find_map(|of| self.named_role(of).ok());
        found.map(|(object, _)| &**object)
    }

    /// The name of the role that a view or a stored program with these rights runs as.
    pub fn definer_name<'r>(&'r self, rights: &'r Rights) -> &'r str {
        let owner = || Some(&self.get(rights.owner)?.name.name);
        rights
            .definer
            .as_ref()
            .or_else(owner)
            .map_or("", String::as_str)
    }

    /// The role whose privileges a view or a routine has: its definer, or else its owner. A missing one has none.
    pub fn runs_as(&self, object: &Object) -> u32 {
        match &object.rights.definer {
            Some(name) => self.definer_named(name).map_or(EVERYONE, |of| of.oid),
            None => object.rights.owner,
        }
    }
}
