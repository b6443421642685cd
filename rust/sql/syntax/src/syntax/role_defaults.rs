//! The statements that prescribe something for later sessions and objects: settings, limits and default privileges.

use aurora_datum::{Context, Datum, Error, Result, SqlState, Type};
use sqlparser::tokenizer::Token;

use super::privileges::Securable;
use super::reader::Reader;
use super::roles::{DatabaseLimits, GrantTarget, RoleName, RoleStatement, SettingChange};
use super::tokens::begins_with;
use crate::error::fail;

impl Reader<'_> {
    /// ALTER DATABASE with SET, RESET or limits. It takes no tokens of any other statement.
    pub(super) fn database_setting(&mut self) -> Result<Option<RoleStatement>> {
        let start = self.rest;
        if self.take("alter database")
            && let Ok(name) = self.identifier()
            && !begins_with(self.rest, "set tablespace")
        {
            if let Some(change) = self.setting_change()? {
                return Ok(Some(RoleStatement::DatabaseSetting(name, change)));
            }
            let mut limits = DatabaseLimits::default();
            self.take("with");
            while self.database_limit(&mut limits)? {}
            if self.rest.is_empty() {
                return Ok(Some(RoleStatement::DatabaseLimits(name, limits)));
            }
        }
        self.rest = start;
        Ok(None)
    }

    pub(super) fn setting_change(&mut self) -> Result<Option<SettingChange>> {
        if self.take("reset all") {
            return Ok(Some(SettingChange::ResetAll));
        } else if self.take("reset") {
            return Ok(Some(SettingChange::Set(self.variable()?, None)));
        } else if !self.take("set") {
            return Ok(None);
        }
        let (start, name) = (self.rest, self.variable()?);
        if self.take("from current") {
            return Ok(Some(SettingChange::FromCurrent(name)));
        }
        self.rest = start;
        self.assignment()
            .map(|(name, value)| Some(SettingChange::Set(name, value)))
    }

    /// Takes an option of a database, if that is a limit.
    pub(super) fn database_limit(&mut self, limits: &mut DatabaseLimits) -> Result<bool> {
        if self.take("connection limit") || self.take("connection_limit") {
            self.take_token(&Token::Eq);
            limits.connection_limit = Some(self.connection_limit()?);
        } else if self.take("allow_connections") {
            limits.allows_connections = Some(self.database_switch()?);
        } else if self.take("is_template") {
            limits.is_template = Some(self.database_switch()?);
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    fn database_switch(&mut self) -> Result<bool> {
        self.take_token(&Token::Eq);
        let switch = Datum::parse(&Context::default(), &self.value()?, Type::Bool)?;
        Ok(matches!(switch, Datum::Bool(true)))
    }

    /// The number after CONNECTION LIMIT. -1 stands for none.
    pub(super) fn connection_limit(&mut self) -> Result<Option<u32>> {
        match self.integer()? {
            limit @ -1..=0x7fff_ffff => Ok(u32::try_from(limit).ok()),
            limit => fail(
                SqlState::INVALID_PARAMETER_VALUE,
                format!("invalid connection limit: {limit}"),
            ),
        }
    }

    pub(super) fn default_privileges(&mut self) -> Result<RoleStatement> {
        let (mut creators, mut names) = (None, Vec::new());
        loop {
            if creators.is_none() && (self.take("for role") || self.take("for user")) {
                creators = Some(self.comma_separated(Self::role_name)?);
            } else if names.is_empty() && self.take("in schema") {
                names = self.comma_separated(|reader| Ok(vec![reader.identifier()?]))?;
            } else {
                break;
            }
        }
        let is_revoke = self.take("revoke");
        if !is_revoke {
            self.expect_word("grant")?;
        }
        let is_only_option = is_revoke && self.take("grant option for");
        let privileges = self.privileges()?;
        let kinds = [
            ("tables", Securable::Table),
            ("sequences", Securable::Sequence),
            ("functions", Securable::Function),
            ("routines", Securable::Function),
            ("types", Securable::Type),
            ("schemas", Securable::Schema),
        ];
        if self.take("large objects") {
            return Err(Error::unsupported("a default privilege on large objects"));
        }
        let kind = self.expect_choice(kinds)?;
        Ok(RoleStatement::DefaultPrivileges(
            creators.unwrap_or_else(|| vec![RoleName::CurrentUser]),
            privileges,
            GrantTarget {
                kind,
                names,
                is_all_in: true,
            },
            self.granting(is_revoke, is_only_option)?,
        ))
    }
}
