//! Policies and the privileges on columns, as the catalog shows them.

use aurora_datum::{Array, Datum};
use aurora_sql_catalog::policies::{Policy, is_set};
use aurora_sql_catalog::{EVERYONE, Rights, View};
use aurora_sql_syntax::{Privileges, parenthesized, with_usual_case};

use super::directory::{Directory, FIRST_VIEW, Relation};
use super::rows::{Declaration, relation, row};
use super::shown::{Definition, Style};
use super::stored_text::StoredText;

pub(super) const PG_POLICY: u32 = 3256;

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    relation(PG_POLICY, "pg_policy",
        "oid:oid polname:name polrelid:oid polcmd:\"char\" polpermissive:bool polroles:oid[] polqual:text polwithcheck:text",
        |d| d.policies().map(|(table, oid, of)| row![
            oid, of.name, table.oid, of.command.map_or("*".to_owned(), |command| command.letters(Privileges::NONE)), of.is_permissive,
            Datum::from(Array::new(of.roles.iter().map(|role| Datum::Int((*role).into())).collect())),
            d.policy_text(of.using.as_ref()), d.policy_text(of.check.as_ref()),
        ]).collect()),
    relation(FIRST_VIEW + 501, "pg_policies",
        "schemaname:name tablename:name policyname:name permissive:text roles:name[] cmd:text qual:text with_check:text",
        |d| d.policies().map(|(table, _, of)| row![
            table.name.schema, table.name.name, of.name, if of.is_permissive { "PERMISSIVE" } else { "RESTRICTIVE" }, role_names(d, &of),
            of.command.map_or("ALL".to_owned(), Privileges::keywords), d.shown_policy(table, of.using.as_ref()), d.shown_policy(table, of.check.as_ref()),
        ]).collect()),
];

fn role_names(d: &Directory, policy: &Policy) -> Datum {
    let name = |role: &u32| {
        if *role == EVERYONE {
            "public".to_owned()
        } else {
            d.role_name(*role)
        }
    };
    let names = std::collections::BTreeSet::from_iter(policy.roles.iter().map(name));
    Array::new(names.into_iter().map(Datum::text).collect()).into()
}

/// Whether a switch of row security is on.
pub(super) fn has_switch(relation: &Relation, switch: &str) -> bool {
    relation
        .as_table()
        .is_some_and(|table| is_set(table, switch))
}

impl Directory {
    /// Each policy with its table and its OID.
    pub(super) fn policies(&self) -> impl Iterator<Item = (&Relation, u32, Policy)> {
        let tables = self.relations().filter_map(|of| Some((of, of.as_table()?)));
        tables.flat_map(|(of, table)| {
            Policy::listed(table)
                .into_iter()
                .map(move |policy| (of, Policy::oid(table, &policy.name), policy))
        })
    }

    fn policy_text(&self, condition: Option<&View>) -> Option<String> {
        let condition = condition?;
        let text = self.with_present_relations(StoredText::Policy(condition));
        Some(parenthesized(&with_usual_case(
            &self.with_present_objects(&condition.uses, text),
        )))
    }

    fn shown_policy(&self, table: &Relation, condition: Option<&View>) -> Option<String> {
        let of = Definition::Expressions(Some(table));
        Some(self.shown_condition(&self.policy_text(condition)?, of, Style::Plain))
    }

    /// The grants that name a column, if there are any.
    pub(super) fn column_rights(&self, relation: &Relation, column: &str) -> Option<Rights> {
        let on = self.guarded(relation.oid)?;
        let rights = Some(on.rights()).filter(|of| !of.columns.is_empty())?;
        let grants = rights.on_column(on.column_id(column)?);
        (!grants.is_empty()).then(|| Rights::with_grants(rights.owner, Some(grants.to_vec())))
    }
}
