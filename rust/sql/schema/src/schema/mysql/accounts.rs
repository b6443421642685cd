//! The statements on users and roles. A MySQL account is a role.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::Table;
use aurora_sql_catalog::mysql::Scope;
use aurora_sql_catalog::{ADMIN, Guarded, Membership, Rights};
use aurora_sql_syntax::mysql::AccountName;
use aurora_sql_syntax::mysql::ddl::{Account, AccountStatement, RoleChoice};
use aurora_sql_syntax::{Granting, MemberOptions, RoleName, RoleStatement};

use super::{error, fault};
use crate::schema::Ddl;

impl Ddl<'_> {
    /// Checks the host of a new account. An earlier release would let its role log in from anywhere.
    fn allow_host(&self, role: &str) -> Result<()> {
        let account = AccountName::of_role(role);
        if !account.has_known_host() {
            let message = format!(
                "the host of {account} is a name, and the server looks up no names; use 'localhost', an address, a pattern or a network"
            );
            return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message));
        } else if account.user == role {
            return Ok(());
        }
        self.require_createrole()?;
        self.allow_format_16()
    }

    pub(super) fn account_name(&self, account: &Account) -> String {
        let current = || self.settings.identity.current_user().to_owned();
        account.clone().unwrap_or_else(current)
    }

    pub(super) fn run_on_accounts(&self, statement: &AccountStatement) -> Result<()> {
        // Returns whether the statement goes on with this account.
        let expect = |name: &str, exists: bool, is_optional: bool, verb: &str| {
            if self.objects()?.named_role(name).is_ok() == exists {
                return Ok(true);
            }
            self.require_createrole()
                .map_err(|error| error.mysql(1227))?;
            let state = if exists {
                "does not exist"
            } else {
                "already exists"
            };
            let message = format!(
                "Operation {verb} USER failed for {}, which {state}",
                AccountName::of_role(name)
            );
            self.unless_optional(is_optional, 1396, message)
                .map(|()| false)
        };
        let outcome = match statement {
            AccountStatement::Create(users, is_optional) => {
                users.iter().try_for_each(|(account, options)| {
                    let name = self.account_name(account);
                    match expect(&name, false, *is_optional, "CREATE")? {
                        true => {
                            self.allow_host(&name)?;
                            self.check_not_definer(&name, "CREATE")?;
                            for role in options.member_of.iter().flatten() {
                                self.user(role).map_err(|error| error.mysql(3162))?;
                                self.require_role_admin(role)?;
                            }
                            self.create_role(&name, options)
                        }
                        false => Ok(()),
                    }
                })
            }
            AccountStatement::Alter(users, is_optional) => {
                users.iter().try_for_each(|(account, options)| {
                    let name = self.account_name(account);
                    match expect(&name, true, *is_optional, "ALTER")? {
                        true => self.alter_role(&name, options),
                        false => Ok(()),
                    }
                })
            }
            AccountStatement::Drop(accounts, is_optional) => {
                accounts.iter().try_for_each(|account| {
                    let name = self.account_name(account);
                    match expect(&name, true, *is_optional, "DROP")? {
                        true => self.drop_account(name),
                        false => Ok(()),
                    }
                })
            }
            AccountStatement::Rename(pairs) => pairs.iter().try_for_each(|(old, new)| {
                let (old, new) = (self.account_name(old), self.account_name(new));
                expect(&old, true, false, "RENAME")?;
                expect(&new, false, false, "RENAME")?;
                self.allow_host(&new)?;
                self.check_not_definer(&old, "RENAME")?;
                self.check_not_definer(&new, "RENAME")?;
                self.run_on_roles(&RoleStatement::Rename(old, new))
            }),
            AccountStatement::Membership(roles, to) => {
                let named = |accounts: &[Account]| {
                    let name = |account| self.grantee(account, 3523).map(RoleName::Named);
                    accounts.iter().map(name).collect::<Result<Vec<_>>>()
                };
                let how = Granting {
                    grantor: None,
                    is_revoke: to.is_revoke,
                    grantees: named(&to.accounts)?,
                    is_option: false,
                    cascade: false,
                };
                let options = MemberOptions {
                    is_admin: to.with_option.then_some(!to.is_revoke),
                    can_set: (!to.is_revoke).then_some(true),
                    inherits: None,
                };
                let (before, roles) = (self.newest_objects()?, named(roles)?);
                roles
                    .iter()
                    .try_for_each(|role| self.require_role_admin(role))?;
                self.run_on_roles(&RoleStatement::Membership(roles, options, how))?;
                to.accounts
                    .iter()
                    .filter(|_| !to.is_revoke)
                    .try_for_each(|account| {
                        let name = self.account_name(account);
                        let known = &before.named_role(&name)?.1.member_of;
                        self.mark_dormant(&name, |of| {
                            of.is_dormant || known.iter().all(|old| old.role != of.role)
                        })
                    })
            }
            AccountStatement::DefaultRoles(choice, accounts, is_optional) => {
                accounts.iter().try_for_each(|account| {
                    let name = self.account_name(account);
                    match expect(&name, true, *is_optional, "ALTER")? {
                        true => self.set_default_roles(&name, choice),
                        false => Ok(()),
                    }
                })
            }
            AccountStatement::Privileges(privileges, level, to) => {
                return self.grant_mysql(privileges, level, to);
            }
            AccountStatement::RevokeAll(accounts) => accounts.iter().try_for_each(|account| {
                let name = self.grantee(account, 1269)?;
                self.revoke_everything(&name, false)?;
                self.clear_mysql_grants(&name)
            }),
        };
        outcome.map_err(|error| match error.state() {
            SqlState::INSUFFICIENT_PRIVILEGE => error.mysql(1227),
            _ => error,
        })
    }

    /// CREATE USER does not allow granting a role, whoever has created it.
    fn require_role_admin(&self, role: &RoleName) -> Result<()> {
        let authority = self.authority()?;
        match authority.has_admin_option(self.user(role)?.oid)
            || authority.allows_at(&Scope::default(), "SUPER")
        {
            true => Ok(()),
            false => fault(
                1227,
                "Access denied; granting a role needs its admin option or SUPER",
            ),
        }
    }

    fn set_default_roles(&self, name: &str, choice: &RoleChoice) -> Result<()> {
        let objects = self.newest_objects()?;
        let (object, role) = objects.named_role(name)?;
        if object.oid != self.authority()?.role {
            self.require_manager(object)?;
        }
        let chosen = objects.chosen_roles((name, role), choice)?;
        self.mark_dormant(name, |of| !chosen.contains(&of.role))
    }

    /// Decides which memberships of an account need SET ROLE.
    fn mark_dormant(&self, name: &str, is_dormant: impl Fn(&Membership) -> bool) -> Result<()> {
        self.change_role(name, |role| {
            for membership in &mut role.member_of {
                membership.is_dormant = is_dormant(membership);
            }
            Ok(())
        })
    }

    /// The name of an account that must exist.
    pub(super) fn grantee(&self, account: &Account, number: u16) -> Result<String> {
        let name = self.account_name(account);
        match self.objects()?.named_role(&name) {
            Ok(_) => Ok(name),
            Err(_) => Err(error(
                number,
                format!(
                    "user {} does not exist; use CREATE USER first",
                    AccountName::of_role(&name)
                ),
            )),
        }
    }

    fn drop_account(&self, name: String) -> Result<()> {
        self.revoke_everything(&name, true)?;
        self.check_not_definer(&name, "DROP")?;
        self.run_on_roles(&RoleStatement::Drop {
            names: vec![name],
            is_optional: false,
        })
    }

    /// Takes a role's grants on single objects away. With `disowns`, what it owns goes to the built-in superuser.
    fn revoke_everything(&self, name: &str, disowns: bool) -> Result<()> {
        let role = self.objects()?.named_role(name)?.0.clone();
        self.require_manager(&role)?;
        let mentions = |on: &Guarded| role.oid != ADMIN && on.rights().mentions(role.oid);
        let parts = |table: &Arc<Table>| {
            [
                Guarded::Table(table.clone()),
                Guarded::Serial(table.clone()),
            ]
        };
        let objects = self.newest_objects()?;
        let tables = self.lock_mentioning(role.oid, |table| {
            [Rights::of_table(table), Rights::of_serial(table)]
                .iter()
                .any(|of| of.mentions(role.oid))
        })?;
        let all = tables
            .iter()
            .flat_map(parts)
            .chain(objects.referring(role.oid).cloned().map(Guarded::Object));
        for on in all.filter(mentions) {
            let mut rights = on.rights();
            if rights.owner == role.oid && disowns {
                // Its query or its body would run with a superuser's privileges.
                if let Guarded::Object(object) = &on
                    && (object.as_view().is_some()
                        || object.as_routine().is_some_and(|of| of.is_security_definer))
                {
                    return fault(
                        4006,
                        format!("user '{name}' is the definer of {on}; drop that first"),
                    );
                }
                rights = rights.transferred(ADMIN);
            }
            let owner = rights.owner;
            let on_columns = rights.columns.iter_mut().map(|(_, grants)| grants);
            let lists = rights.grants.iter_mut().chain(on_columns);
            for grants in lists.filter(|_| owner != role.oid) {
                grants.retain(|grant| grant.grantee != role.oid);
                // As in MySQL, what it has passed on stays.
                grants
                    .iter_mut()
                    .filter(|of| of.grantor == role.oid)
                    .for_each(|of| of.grantor = owner);
            }
            rights.columns.retain(|(_, grants)| !grants.is_empty());
            self.store_rights(&on, rights)?;
        }
        Ok(())
    }
}
