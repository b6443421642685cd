//! The statements on users and roles, and GRANT and REVOKE.

use aurora_datum::{Error, Result};
use sqlparser::tokenizer::Token;

use super::tree::{Account, AccountStatement, Grantees, Level, RoleChoice};
use super::words::Words;
use crate::password::{MASKED_PREFIX, Verifier};
use crate::syntax::mysql::AccountName;
use crate::syntax::tokens::is_word;
use crate::syntax::{RoleName, RoleOptions, refuse};

/// Those about passwords state what always holds here.
#[rustfmt::skip]
const ACCOUNT_OPTIONS: &[&str] = &[
    "account lock", "account unlock", "password expire never", "password expire default", "password history default",
    "password reuse interval default", "password require current default", "password require current optional",
];

#[rustfmt::skip]
const RESOURCES: &[&str] = &[
    "max_user_connections", "max_queries_per_hour", "max_updates_per_hour", "max_connections_per_hour",
];

impl Words<'_> {
    /// Returns `None` for any other kind of statement.
    pub(super) fn account_statement(&mut self) -> Result<Option<AccountStatement>> {
        #[rustfmt::skip]
        let verbs = [
            "create user", "create role", "alter user", "drop user", "drop role", "rename user", "set password", "grant",
            "revoke", "set default role",
        ];
        let Some(verb) = self.take_any(&verbs) else {
            return Ok(None);
        };
        Ok(Some(match verb {
            "create user" | "create role" => {
                let is_optional = self.take("if not exists");
                AccountStatement::Create(self.users(Some(verb == "create user"))?, is_optional)
            }
            "alter user" => {
                let is_optional = self.take("if exists");
                let start = self.rest;
                let account = self.account()?;
                if self.take("default role") {
                    AccountStatement::DefaultRoles(self.role_choice()?, vec![account], is_optional)
                } else {
                    self.rest = start;
                    AccountStatement::Alter(self.users(None)?, is_optional)
                }
            }
            "set default role" => {
                let roles = self.role_choice()?;
                self.expect_word("to")?;
                AccountStatement::DefaultRoles(roles, self.list(Words::account)?, false)
            }
            "drop user" | "drop role" => {
                let is_optional = self.take("if exists");
                AccountStatement::Drop(self.list(Words::account)?, is_optional)
            }
            "rename user" => AccountStatement::Rename(self.list(|words| {
                let old = words.account()?;
                words.expect_word("to")?;
                Ok((old, words.account()?))
            })?),
            "set password" => {
                let account = self.take("for").then(|| self.account()).transpose()?;
                self.expect(&Token::Eq)?;
                let options = RoleOptions {
                    password: Some(Verifier::of_password(&self.string()?)?),
                    ..RoleOptions::default()
                };
                AccountStatement::Alter(vec![(account.flatten(), options)], false)
            }
            _ => self.granting(verb == "revoke")?,
        }))
    }

    /// `NONE`, `ALL`, `ALL EXCEPT` some roles, or a list of roles.
    pub(in crate::syntax::mysql) fn role_choice(&mut self) -> Result<RoleChoice> {
        Ok(match self.take_any(&["none", "all except", "all"]) {
            Some("none") => RoleChoice::Only(Vec::new()),
            Some("all") => RoleChoice::AllExcept(Vec::new()),
            Some(_) => RoleChoice::AllExcept(self.list(Words::account)?),
            None => RoleChoice::Only(self.list(Words::account)?),
        })
    }

    /// A user's name, and the host that follows it.
    pub(in crate::syntax::mysql) fn account(&mut self) -> Result<Account> {
        let is_call =
            self.is_next("user") && self.rest.get(1).is_some_and(|of| of.token == Token::LParen);
        if self.take("current_user") || is_call && self.take("user") {
            if self.take_token(&Token::LParen) {
                self.expect(&Token::RParen)?;
            }
            return Ok(None);
        }
        let user = &self.word()?;
        refuse(&[(user.is_empty(), "an anonymous user")])?;
        let host = self
            .take_token(&Token::AtSign)
            .then(|| self.word())
            .transpose()?;
        let host = host.filter(|host| !host.is_empty());
        let host = &host.map_or_else(|| "%".to_owned(), |host| host.to_ascii_lowercase());
        refuse(&[(host.contains('\''), "a quote in the host of an account")])?;
        Ok(Some(AccountName { user, host }.role()))
    }

    fn users(&mut self, mut can_log_in: Option<bool>) -> Result<Vec<(Account, RoleOptions)>> {
        let mut users = self.list(|words| {
            let (account, mut options) = (words.account()?, RoleOptions::default());
            if words.take("identified") {
                if words.take("with") {
                    let method = words.word()?.to_ascii_lowercase();
                    let known = ["caching_sha2_password", "mysql_native_password"];
                    refuse(&[(!known.contains(&&*method), "this login method")])?;
                    options.has_native_password = Some(method == "mysql_native_password");
                }
                words.refuse(&["by random password"])?;
                if words.take("as") {
                    let text = words.string()?;
                    options.password = Verifier::parse(&text).map(Some);
                    options.masked_hashes = text.starts_with(MASKED_PREFIX).then_some(text);
                    let is_foreign = options.password.is_none() && options.masked_hashes.is_none();
                    refuse(&[(is_foreign, "another server's hash in place of a password")])?;
                } else if options.has_native_password.is_some() && !words.is_next("by") {
                    options.password = Some(None);
                } else {
                    words.expect_word("by")?;
                    options.password = Some(Verifier::of_password(&words.string()?)?);
                }
            }
            Ok((account, options))
        })?;
        if can_log_in == Some(true) && self.take("default role") {
            let named = |role: Account| role.map_or(RoleName::CurrentUser, RoleName::Named);
            let roles = Vec::from_iter(self.list(Words::account)?.into_iter().map(named));
            for (_, options) in &mut users {
                options.member_of = Some(roles.clone());
            }
        }
        self.take("require none");
        let connection_limit = self.connection_limit_of_account()?;
        // SHOW CREATE USER writes a role in this form.
        if users
            .iter()
            .all(|(_, of)| matches!(of.password, Some(None)))
            && self.take("password expire account lock")
        {
            can_log_in = Some(false);
        }
        while let Some(phrase) = self.take_any(ACCOUNT_OPTIONS) {
            if phrase.starts_with("account") {
                can_log_in = Some(phrase == "account unlock");
            }
        }
        #[rustfmt::skip]
        self.refuse(&[
            "require", "with", "password", "default role", "replace", "retain", "discard", "failed_login_attempts",
            "comment", "attribute",
        ])?;
        for (_, options) in &mut users {
            (options.can_log_in, options.connection_limit) = (can_log_in, connection_limit);
        }
        Ok(users)
    }

    /// The clause `WITH`, in which 0 stands for no limit. Only connections can have one.
    #[expect(
        clippy::option_option,
        reason = "a role's options have it in this form"
    )]
    fn connection_limit_of_account(&mut self) -> Result<Option<Option<u32>>> {
        let mut limit = None;
        if self.take("with") {
            let count = self.rest.len();
            while let Some(name) = self.take_any(RESOURCES) {
                let number = u32::try_from(self.number()?).unwrap_or(u32::MAX);
                match name {
                    "max_user_connections" => {
                        limit = Some((number > 0).then_some(number.min(i32::MAX.cast_unsigned())))
                    }
                    _ => refuse(&[(number > 0, "a limit per hour")])?,
                }
            }
            self.require(self.rest.len() < count)?;
        }
        Ok(limit)
    }

    fn granting(&mut self, is_revoke: bool) -> Result<AccountStatement> {
        self.refuse(&["proxy", "if exists"])?;
        let preposition = if is_revoke { "from" } else { "to" };
        let grantees = |words: &mut Self, option: &str| {
            words.expect_word(preposition)?;
            Ok::<_, Error>(Grantees {
                is_revoke,
                accounts: words.list(Words::account)?,
                with_option: !is_revoke && words.take(option),
                is_by_name: !is_revoke && words.take("by name"),
            })
        };
        let has_level = self.rest.iter().any(|token| is_word(token, "on"));
        if !has_level && is_revoke && self.take_any(&["all privileges", "all"]).is_some() {
            self.expect(&Token::Comma)?;
            self.expect_word("grant option from")?;
            return self.list(Words::account).map(AccountStatement::RevokeAll);
        } else if !has_level {
            let roles = self.list(Words::account)?;
            let grantees = grantees(self, "with admin option")?;
            return Ok(AccountStatement::Membership(roles, grantees));
        }
        let privileges = self.list(|words| {
            let mut name = vec![words.word()?];
            while matches!(words.peek(), Some(Token::Word(_))) && !words.is_next("on") {
                name.push(words.word()?);
            }
            refuse(&[(words.is_at_paren(), "a privilege on columns")])?;
            Ok(name.join(" ").to_ascii_uppercase())
        })?;
        self.expect_word("on")?;
        let level = match self.routine_kind() {
            Some(kind) => Level::Routine(kind, self.path()?),
            None => self.level()?,
        };
        let grantees = grantees(self, "with grant option")?;
        Ok(AccountStatement::Privileges(privileges, level, grantees))
    }

    fn level(&mut self) -> Result<Level> {
        self.take("table");
        if self.take_token(&Token::Mul) {
            return match self.take_token(&Token::Period) {
                true => self.expect(&Token::Mul).map(|()| Level::Cluster),
                false => Ok(Level::Database(None)),
            };
        }
        if self.rest.get(2).is_none_or(|next| next.token != Token::Mul) {
            return self.path().map(Level::Table);
        }
        let name = self.identifier()?;
        self.expect(&Token::Period)?;
        self.skip(1);
        Ok(Level::Database(Some(name)))
    }
}
