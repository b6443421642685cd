//! The statements on row security.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{Subject, Table};
use aurora_sql_binder::bind_policy;
use aurora_sql_catalog::policies::Policy;
use aurora_sql_catalog::{EVERYONE, FullName, SqlTable, Used, View, short_name};
use aurora_sql_syntax::error::{fail, syntax_error};
use aurora_sql_syntax::tables::{PolicyAction, PolicyClauses, PolicyStatement};
use aurora_sql_syntax::{ObjectKind, Privileges, RoleName, refuse};

use super::comment::not_a_table;
use super::find::Found;
use crate::schema::Ddl;

impl Ddl<'_> {
    pub(in crate::schema) fn switch_row_security(
        &self,
        table: &SqlTable,
        switch: &str,
        is_on: bool,
    ) -> Result<()> {
        if is_on {
            self.allow_format_13()?;
        }
        self.annotate(
            table.name(),
            Subject::Table,
            switch,
            is_on.then(String::new),
        )
    }

    pub(super) fn run_on_policy(
        &self,
        PolicyStatement {
            name,
            table,
            action,
        }: &PolicyStatement,
    ) -> Result<()> {
        let is_optional = matches!(action, PolicyAction::Drop { is_optional: true });
        let table = &match self.find_locked((ObjectKind::Table, false), table, is_optional)? {
            Some(Found::Table(table)) => table,
            Some(_) => return not_a_table(&table.join(".")),
            None => return Ok(()),
        };
        let (all, relation) = (Policy::all(table)?, short_name(&table.name));
        let find = |name: &String| all.iter().find(|of| of.name == *name).cloned();
        let taken = |name: &str| {
            fail(
                SqlState::DUPLICATE_OBJECT,
                format!("policy \"{name}\" for table \"{relation}\" already exists"),
            )
        };
        let comment = |name: &str, text| {
            self.annotate(&table.name, Subject::Table, &Policy::labels(name)[1], text)
        };
        match (action, find(name)) {
            (PolicyAction::Create { .. }, Some(_)) => taken(name),
            (
                PolicyAction::Create {
                    is_permissive,
                    command,
                    clauses,
                },
                None,
            ) => {
                let policy = Policy {
                    name: name.clone(),
                    is_permissive: *is_permissive,
                    command: *command,
                    roles: vec![EVERYONE],
                    using: None,
                    check: None,
                };
                self.define_policy(table, policy, clauses)
            }
            (_, None) if is_optional => {
                self.settings.notify_skipped(format_args!(
                    "policy \"{name}\" for relation \"{relation}\" does not exist"
                ));
                Ok(())
            }
            (_, None) => fail(
                SqlState::UNDEFINED_OBJECT,
                format!("policy \"{name}\" for table \"{relation}\" does not exist"),
            ),
            (PolicyAction::Alter(clauses), Some(policy)) => {
                self.define_policy(table, policy, clauses)
            }
            (PolicyAction::Rename(to), _) if find(to).is_some() => taken(to),
            (PolicyAction::Rename(to), Some(policy)) => {
                self.drop_policy(&table.name, name)?;
                self.store_policy(
                    table,
                    &Policy {
                        name: to.clone(),
                        ..policy
                    },
                )?;
                comment(
                    to,
                    table
                        .definition
                        .annotation(Subject::Table, &Policy::labels(name)[1])
                        .map(str::to_owned),
                )
            }
            (PolicyAction::Drop { .. }, _) => self.drop_policy(&table.name, name),
            (PolicyAction::Comment(text), _) => comment(name, text.clone()),
        }
    }

    fn define_policy(
        &self,
        table: &Table,
        mut policy: Policy,
        clauses: &PolicyClauses,
    ) -> Result<()> {
        match policy.command {
            Some(Privileges::SELECT | Privileges::DELETE) if clauses.check.is_some() => {
                return syntax_error("WITH CHECK cannot be applied to SELECT or DELETE");
            }
            Some(Privileges::INSERT) if clauses.using.is_some() => {
                return syntax_error("only WITH CHECK expression allowed for INSERT");
            }
            _ => {}
        }
        match &clauses.roles {
            Some(roles) if roles.contains(&RoleName::Public) => policy.roles = vec![EVERYONE],
            Some(roles) => {
                policy.roles = roles
                    .iter()
                    .map(|role| self.hold_role(&self.user(role)?))
                    .collect::<Result<_>>()?
            }
            None => {}
        }
        for (stored, written) in [
            (&mut policy.using, &clauses.using),
            (&mut policy.check, &clauses.check),
        ] {
            if let Some(text) = written {
                *stored = Some(
                    self.policy_condition(table, text)
                        .map_err(Error::without_position)?,
                );
            }
        }
        self.store_policy(table, &policy)
    }

    fn policy_condition(&self, table: &Table, text: &str) -> Result<View> {
        let (name, objects) = (FullName::of_stored(&table.name), self.objects()?);
        let bind = || self.binding(|names| bind_policy(names, &name, text));
        // It is bound again once nothing that it names can change any more.
        for used in bind()?.uses {
            refuse(&[(
                used.name.is_temporary() && !name.is_temporary(),
                "a temporary relation in the policy of a permanent table",
            )])?;
            objects.check_schema(self.path(), &used.written)?;
            match used.target {
                Used::Table(_) => self.share(&used.name.stored())?,
                Used::Relation(oid)
                | Used::Type(oid)
                | Used::Collation(oid)
                | Used::SearchConfiguration(oid) => drop(
                    objects
                        .get(oid)
                        .map(|of| self.share_object(of))
                        .transpose()?,
                ),
                Used::System | Used::Cast(_) | Used::Constraint(_) => {}
            }
        }
        let stored = bind()?;
        self.share_routines(&stored.query)?;
        Ok(View {
            query: self.with_oids(&stored.query)?,
            ..stored
        })
    }

    pub(in crate::schema) fn store_policy(&self, table: &Table, policy: &Policy) -> Result<()> {
        self.allow_format_13()?;
        self.annotate(
            &table.name,
            Subject::Table,
            &Policy::labels(&policy.name)[0],
            Some(policy.note()),
        )
    }

    pub(super) fn drop_policy(&self, table: &str, name: &str) -> Result<()> {
        Policy::labels(name)
            .iter()
            .try_for_each(|label| self.annotate(table, Subject::Table, label, None))
    }

    /// For DROP OWNED: removes a role from the policies of this database, and drops those that have no other.
    pub(super) fn drop_from_policies(&self, role: u32) -> Result<()> {
        let is_meant = |table: &Table| {
            FullName::of_stored(&table.name).database == self.path().database
                && has_policy_for(table, role)
        };
        let tables: Vec<Arc<Table>> = self.lock_mentioning(role, is_meant)?;
        for table in tables {
            // A role must not free itself from a restrictive policy.
            self.require_owner_of(&table)?;
            for mut policy in Policy::all(&table)?
                .into_iter()
                .filter(|of| of.roles.contains(&role))
            {
                policy.roles.retain(|of| *of != role);
                match policy.roles.is_empty() {
                    true => self.drop_policy(&table.name, &policy.name)?,
                    false => self.store_policy(&table, &policy)?,
                }
            }
        }
        Ok(())
    }
}

pub(super) fn has_policy_for(table: &Table, role: u32) -> bool {
    Policy::listed(table)
        .iter()
        .any(|of| of.roles.contains(&role))
}
