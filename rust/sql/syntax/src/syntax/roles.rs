//! The statements on roles, and GRANT and REVOKE.

use aurora_datum::{Error, Result, SqlState};
use sqlparser::tokenizer::Token;

use super::privileges::{Privileges, Securable};
use super::reader::Reader;
use super::tokens::begins_with;
use crate::error::syntax_error;
use crate::password::Verifier;

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum RoleName {
    Named(String),
    CurrentUser,
    SessionUser,
    Public,
}

#[derive(Debug)]
pub enum RoleStatement {
    Create(String, RoleOptions),
    Alter(RoleName, RoleOptions),
    Rename(String, String),
    /// `is_optional` stands for IF EXISTS.
    Drop {
        names: Vec<String>,
        is_optional: bool,
    },
    /// GRANT or REVOKE of roles.
    Membership(Vec<RoleName>, MemberOptions, Granting),
    /// ALTER GROUP with ADD USER or DROP USER, which does the same.
    Group(RoleName, Granting),
    /// GRANT or REVOKE of privileges. `None` stands for ALL.
    Privileges(Option<Privileges>, GrantTarget, Granting),
    /// The same if some privileges have lists of columns.
    ColumnPrivileges(Vec<ListedPrivilege>, GrantTarget, Granting),
    /// ALTER DEFAULT PRIVILEGES for these creators. The target names schemas, or none for the whole database.
    DefaultPrivileges(Vec<RoleName>, Option<Privileges>, GrantTarget, Granting),
    /// ALTER ROLE with SET or RESET. `Public` stands for ALL.
    Setting {
        role: RoleName,
        database: Option<String>,
        change: SettingChange,
    },
    DatabaseSetting(String, SettingChange),
    DatabaseLimits(String, DatabaseLimits),
    ReassignOwned(Vec<RoleName>, RoleName),
    DropOwned {
        roles: Vec<RoleName>,
        cascade: bool,
    },
}

/// A privilege, or `None` for ALL, and its columns. Without columns, it is on the whole object.
pub type ListedPrivilege = (Option<Privileges>, Vec<String>);

/// `None` stands for ALL.
fn united(listed: &[ListedPrivilege]) -> Option<Privileges> {
    listed
        .iter()
        .try_fold(Privileges::NONE, |all, (one, _)| Some(all | (*one)?))
}

/// The options of a database that limit connections and copies, as far as they are given.
#[derive(Clone, Copy, Default, Debug)]
pub struct DatabaseLimits {
    /// The inner `None` stands for no limit.
    pub connection_limit: Option<Option<u32>>,
    pub allows_connections: Option<bool>,
    pub is_template: Option<bool>,
}

/// A change of the settings with which sessions begin.
#[derive(Debug)]
pub enum SettingChange {
    /// Without a value, the setting is removed.
    Set(String, Option<String>),
    FromCurrent(String),
    ResetAll,
}

/// The options that are given.
#[derive(Default, Debug)]
pub struct RoleOptions {
    pub is_superuser: Option<bool>,
    pub creates_databases: Option<bool>,
    pub creates_roles: Option<bool>,
    pub inherits: Option<bool>,
    pub bypasses_policies: Option<bool>,
    pub replicates: Option<bool>,
    pub can_log_in: Option<bool>,
    /// The inner `None` stands for PASSWORD NULL.
    pub password: Option<Option<Verifier>>,
    /// MySQL's hashes of the present password, as [`Verifier::masked`] gives them.
    pub masked_hashes: Option<String>,
    /// Whether MySQL's IDENTIFIED WITH names `mysql_native_password`.
    pub has_native_password: Option<bool>,
    /// The inner `None` stands for no limit.
    pub connection_limit: Option<Option<u32>>,
    pub valid_until: Option<String>,
    pub member_of: Option<Vec<RoleName>>,
    pub members: Option<Vec<RoleName>>,
    pub admins: Option<Vec<RoleName>>,
}

/// The options of a membership that a statement sets. A REVOKE that sets none removes the membership.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct MemberOptions {
    pub is_admin: Option<bool>,
    pub inherits: Option<bool>,
    pub can_set: Option<bool>,
}

impl MemberOptions {
    fn named(&mut self, name: &str) -> Result<&mut Option<bool>> {
        match name {
            "admin" => Ok(&mut self.is_admin),
            "inherit" => Ok(&mut self.inherits),
            "set" => Ok(&mut self.can_set),
            _ => syntax_error(format!("unrecognized role option \"{name}\"")),
        }
    }
}

/// What the two forms of GRANT and REVOKE share.
#[derive(Debug)]
pub struct Granting {
    pub is_revoke: bool,
    pub grantees: Vec<RoleName>,
    /// The role after GRANTED BY.
    pub grantor: Option<RoleName>,
    /// GRANT also gives the right to pass a privilege on. REVOKE takes only that right.
    pub is_option: bool,
    pub cascade: bool,
}

#[derive(Debug)]
pub struct GrantTarget {
    pub kind: Securable,
    pub names: Vec<Vec<String>>,
    /// The names are those of schemas, and all their objects of this kind are meant.
    pub is_all_in: bool,
}

impl RoleStatement {
    /// Its command tag.
    pub fn tag(&self) -> &'static str {
        match self {
            RoleStatement::Create(..) => "CREATE ROLE",
            RoleStatement::Alter(..)
            | RoleStatement::Setting { .. }
            | RoleStatement::Group(..)
            | RoleStatement::Rename(..) => "ALTER ROLE",
            RoleStatement::DatabaseSetting(..) | RoleStatement::DatabaseLimits(..) => {
                "ALTER DATABASE"
            }
            RoleStatement::DefaultPrivileges(..) => "ALTER DEFAULT PRIVILEGES",
            RoleStatement::ReassignOwned(..) => "REASSIGN OWNED",
            RoleStatement::DropOwned { .. } => "DROP OWNED",
            RoleStatement::Drop { .. } => "DROP ROLE",
            RoleStatement::Membership(.., how) if how.is_revoke => "REVOKE ROLE",
            RoleStatement::Membership(..) => "GRANT ROLE",
            RoleStatement::Privileges(.., how) | RoleStatement::ColumnPrivileges(.., how)
                if how.is_revoke =>
            {
                "REVOKE"
            }
            RoleStatement::ColumnPrivileges(..) | RoleStatement::Privileges(..) => "GRANT",
        }
    }
}

/// Whether a text, valid or not, may set a password. Such a text must not be logged or shown to others.
pub fn may_hold_password(text: &str) -> bool {
    let words = || {
        text.split(|c: char| !c.is_alphanumeric() && c != '_')
            .filter(|word| !word.is_empty())
    };
    let has = |any: &[&str]| words().any(|word| any.iter().any(|of| of.eq_ignore_ascii_case(word)));
    let is_set_password = || {
        let mut pairs = words().zip(words().skip(1));
        pairs.next().is_some_and(|(first, second)| {
            first.eq_ignore_ascii_case("set") && second.eq_ignore_ascii_case("password")
        })
    };
    has(&["password", "identified"])
        && (has(&["create", "alter"]) && has(&["role", "user", "group"]) || is_set_password())
        || connection_string_at(text).is_some()
}

/// Where the connection string of a subscription may begin. In a URL, no word marks the password.
pub fn connection_string_at(text: &str) -> Option<usize> {
    let lower = text.to_ascii_lowercase();
    let follows_verb = |(at, _): &(usize, &str)| {
        let before = lower[..*at].trim_end();
        let line = before.rsplit(['\n', '\r']).next().unwrap_or_default();
        let follows_comment = before.ends_with("*/") || line.contains("--");
        let is_verb =
            |verb: &&str| before.ends_with(*verb) || follows_comment && before.contains(*verb);
        ["create", "alter"].iter().any(is_verb)
    };
    let (at, _) = lower.match_indices("subscription").find(follows_verb)?;
    Some(at + lower[at..].find("connection")? + "connection".len())
}

/// A syntax error without the token that caused it.
pub(super) fn without_token(error: Error) -> Error {
    if error.state() != SqlState::SYNTAX_ERROR {
        return error;
    }
    let message = "syntax error; the text at its place is not shown, because the statement may hold a password";
    Error::new(SqlState::SYNTAX_ERROR, message).at(error.position())
}

impl Reader<'_> {
    /// Returns `None` for any other kind of statement.
    pub(super) fn role_statement(&mut self) -> Result<Option<RoleStatement>> {
        self.refuse(&[
            "create user mapping",
            "alter user mapping",
            "drop user mapping",
        ])?;
        let is_user = self.take("create user");
        let statement = if is_user || self.take("create role") || self.take("create group") {
            self.create_role(is_user).map_err(without_token)?
        } else if self.take("alter role") || self.take("alter user") {
            self.alter_role().map_err(without_token)?
        } else if self.take("alter group") {
            self.alter_group()?
        } else if self.take("drop role") || self.take("drop user") || self.take("drop group") {
            RoleStatement::Drop {
                is_optional: self.take("if exists"),
                names: self.comma_separated(Self::identifier)?,
            }
        } else if self.take("grant") {
            self.grant(false)?
        } else if self.take("revoke") {
            self.grant(true)?
        } else if self.take("alter default privileges") {
            self.default_privileges()?
        } else if self.take("reassign owned by") {
            let roles = self.comma_separated(Self::role_name)?;
            self.expect_word("to")?;
            RoleStatement::ReassignOwned(roles, self.role_name()?)
        } else if self.take("drop owned by") {
            RoleStatement::DropOwned {
                roles: self.comma_separated(Self::role_name)?,
                cascade: !self.take("restrict") && self.take("cascade"),
            }
        } else {
            return self.database_setting();
        };
        Ok(Some(statement))
    }

    pub(super) fn role_name(&mut self) -> Result<RoleName> {
        if self.take("current_user") || self.take("current_role") {
            return Ok(RoleName::CurrentUser);
        }
        if self.take("session_user") {
            return Ok(RoleName::SessionUser);
        }
        Ok(match self.identifier()? {
            name if name == "public" => RoleName::Public,
            name => RoleName::Named(name),
        })
    }

    fn create_role(&mut self, is_user: bool) -> Result<RoleStatement> {
        let (name, mut options) = (self.identifier()?, self.role_options(true)?);
        options.can_log_in.get_or_insert(is_user);
        Ok(RoleStatement::Create(name, options))
    }

    fn alter_role(&mut self) -> Result<RoleStatement> {
        let name = self.read_unless("all", Self::role_name)?;
        let database = self.read_after("in database", Self::identifier)?;
        if name != Some(RoleName::Public)
            && let Some(change) = self.setting_change()?
        {
            return Ok(RoleStatement::Setting {
                role: name.unwrap_or(RoleName::Public),
                database,
                change,
            });
        }
        match name.filter(|_| database.is_none()) {
            None => Err(self.unexpected()),
            Some(RoleName::Named(name)) if self.take("rename to") => {
                Ok(RoleStatement::Rename(name, self.identifier()?))
            }
            Some(name) => Ok(RoleStatement::Alter(name, self.role_options(false)?)),
        }
    }

    /// The older spelling of GRANT, REVOKE and ALTER ROLE ... RENAME.
    fn alter_group(&mut self) -> Result<RoleStatement> {
        let name = self.identifier()?;
        if self.take("rename to") {
            return Ok(RoleStatement::Rename(name, self.identifier()?));
        }
        let is_revoke = self.expect_choice([("add user", false), ("drop user", true)])?;
        let how = Granting {
            is_revoke,
            grantees: self.comma_separated(Self::role_name)?,
            grantor: None,
            is_option: false,
            cascade: false,
        };
        Ok(RoleStatement::Group(RoleName::Named(name), how))
    }

    fn role_options(&mut self, is_new: bool) -> Result<RoleOptions> {
        let mut options = RoleOptions::default();
        self.take("with");
        while !self.rest.is_empty() {
            let at_option = self.unexpected();
            if !self.role_option(&mut options, is_new)? {
                return Err(at_option);
            }
        }
        Ok(options)
    }

    /// Returns false for an option that is unknown, or is given twice.
    fn role_option(&mut self, options: &mut RoleOptions, is_new: bool) -> Result<bool> {
        let flags = [
            ("superuser", &mut options.is_superuser),
            ("createdb", &mut options.creates_databases),
            ("createrole", &mut options.creates_roles),
            ("inherit", &mut options.inherits),
            ("bypassrls", &mut options.bypasses_policies),
            ("replication", &mut options.replicates),
            ("login", &mut options.can_log_in),
        ];
        for (word, flag) in flags {
            let is_on = self.take(word);
            if is_on || self.take(&format!("no{word}")) {
                return Ok(flag.replace(is_on).is_none());
            }
        }
        let lists = [
            (&["in role", "in group"][..], &mut options.member_of),
            (&["role", "user"][..], &mut options.members),
            (&["admin"][..], &mut options.admins),
        ];
        for (words, list) in lists {
            if is_new && self.take_any(words).is_some() {
                return Ok(list
                    .replace(self.comma_separated(Self::role_name)?)
                    .is_none());
            }
        }
        if self.take("password") || self.take("encrypted password") {
            let text = if self.take("null") {
                String::new()
            } else {
                self.string()?
            };
            return Ok(options
                .password
                .replace(Verifier::of_clause(&text)?)
                .is_none());
        }
        if self.take("connection limit") {
            return Ok(options
                .connection_limit
                .replace(self.connection_limit()?)
                .is_none());
        }
        if self.take("valid until") {
            return Ok(options.valid_until.replace(self.string()?).is_none());
        }
        self.refuse(&["unencrypted", "sysid"])?;
        Ok(false)
    }

    fn grant(&mut self, is_revoke: bool) -> Result<RoleStatement> {
        if !(0..self.rest.len()).any(|at| begins_with(&self.rest[at..], "on")) {
            return self.membership(is_revoke);
        }
        let is_only_option = is_revoke && self.take("grant option for");
        let (listed, target) = (self.listed_privileges()?, self.grant_target()?);
        let how = self.granting(is_revoke, is_only_option)?;
        Ok(match listed.iter().all(|(_, columns)| columns.is_empty()) {
            true => RoleStatement::Privileges(united(&listed), target, how),
            false => RoleStatement::ColumnPrivileges(listed, target, how),
        })
    }

    fn membership(&mut self, is_revoke: bool) -> Result<RoleStatement> {
        let mut options = MemberOptions::default();
        if is_revoke && begins_with(self.rest.get(1..).unwrap_or_default(), "option for") {
            *options.named(&self.name()?)? = Some(false);
            self.skip(2);
        }
        let roles = self.comma_separated(Self::role_name)?;
        let grantees = self.grantees(is_revoke)?;
        if !is_revoke && self.take("with") {
            self.comma_separated(|reader| {
                let name = reader.name()?;
                let value =
                    reader.expect_choice([("option", true), ("true", true), ("false", false)])?;
                options.named(&name).map(|option| *option = Some(value))
            })?;
        }
        let how = self.granting_to(grantees, is_revoke, false)?;
        Ok(RoleStatement::Membership(roles, options, how))
    }

    /// What follows the objects of a GRANT or a REVOKE.
    pub(super) fn granting(&mut self, is_revoke: bool, is_only_option: bool) -> Result<Granting> {
        let grantees = self.grantees(is_revoke)?;
        let is_option = is_only_option || !is_revoke && self.take("with grant option");
        self.granting_to(grantees, is_revoke, is_option)
    }

    fn grantees(&mut self, is_revoke: bool) -> Result<Vec<RoleName>> {
        self.expect_word(if is_revoke { "from" } else { "to" })?;
        self.comma_separated(|reader| {
            reader.take("group");
            reader.role_name()
        })
    }

    /// The last clauses of a GRANT or a REVOKE.
    fn granting_to(
        &mut self,
        grantees: Vec<RoleName>,
        is_revoke: bool,
        is_option: bool,
    ) -> Result<Granting> {
        let grantor = self.read_after("granted by", Self::role_name)?;
        let cascade = is_revoke && !self.take("restrict") && self.take("cascade");
        Ok(Granting {
            is_revoke,
            grantees,
            grantor,
            is_option,
            cascade,
        })
    }

    pub(super) fn privileges(&mut self) -> Result<Option<Privileges>> {
        let listed = self.listed_privileges()?;
        match listed.iter().all(|(_, columns)| columns.is_empty()) {
            true => Ok(united(&listed)),
            false => Err(Error::new(
                SqlState("0LP01"),
                "column privileges are only valid for relations",
            )),
        }
    }

    fn listed_privileges(&mut self) -> Result<Vec<ListedPrivilege>> {
        let listed = self.comma_separated(|reader| {
            let name = (!reader.take("all privileges") && !reader.take("all"))
                .then(|| reader.name())
                .transpose()?;
            let privilege = name.as_deref().and_then(Privileges::named);
            if let (Some(name), None) = (name, privilege) {
                return syntax_error(format!("unrecognized privilege type \"{name}\""));
            }
            let columns = reader
                .is_at_paren()
                .then(|| reader.bracketed(Self::identifier))
                .transpose()?;
            Ok((privilege, columns.unwrap_or_default()))
        })?;
        self.expect_word("on")?;
        self.refuse(&["large object", "foreign"])?;
        Ok(listed)
    }

    fn grant_target(&mut self) -> Result<GrantTarget> {
        // A table may have one of these words as its name.
        let is_name = self
            .rest
            .get(1)
            .is_none_or(|next| !matches!(next.token, Token::Word(_)))
            || ["to", "from"]
                .iter()
                .any(|word| begins_with(&self.rest[1..], word));
        if !is_name {
            self.refuse(&["language", "parameter", "tablespace"])?;
        }
        let forms = [
            ("all tables in schema", Securable::Table, true),
            ("all sequences in schema", Securable::Sequence, true),
            ("type", Securable::Type, false),
            ("domain", Securable::Type, false),
            ("database", Securable::Database, false),
            ("schema", Securable::Schema, false),
            ("sequence", Securable::Sequence, false),
            ("table", Securable::Table, false),
        ];
        let (_, kind, is_all_in) = forms
            .into_iter()
            .find(|(words, ..)| !is_name && self.take(words))
            .unwrap_or(("", Securable::Table, false));
        let names = match is_all_in || matches!(kind, Securable::Database | Securable::Schema) {
            true => self.comma_separated(|reader| Ok(vec![reader.identifier()?]))?,
            false => self.comma_separated(Self::path)?,
        };
        Ok(GrantTarget {
            kind,
            names,
            is_all_in,
        })
    }
}
