//! Row security. Each policy is an annotation of its table's definition, so a plan that reads the table depends on it.

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{Subject, Table};
use aurora_sql_syntax::Privileges;
use serde::{Deserialize, Serialize};

use super::{EVERYONE, Rights};
use crate::catalog::{Actor, FullName, Objects, View, hashed_oid};

/// The labels of the annotations for ENABLE and FORCE ROW LEVEL SECURITY.
pub const ENABLED: &str = "row security";
pub const FORCED: &str = "row security forced";
const POLICY: &str = "policy ";
const COMMENT: &str = "comment on policy ";

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Policy {
    pub name: String,
    /// A row must pass one permissive policy, and all the others.
    pub is_permissive: bool,
    /// The privilege of its command, or `None` for ALL.
    pub command: Option<Privileges>,
    pub roles: Vec<u32>,
    /// A condition is stored as a view whose query is an expression, so its names keep their meaning in the same way. The
    /// first relation that it uses is the policy's own table.
    pub using: Option<View>,
    pub check: Option<View>,
}

pub fn is_set(table: &Table, switch: &str) -> bool {
    let mut labels = table.definition.annotations.keys();
    labels.any(|(_, label)| label == switch)
}

fn labelled<'t>(
    table: &'t Table,
    prefix: &'static str,
) -> impl Iterator<Item = (&'t str, &'t str)> {
    let all = table
        .definition
        .annotations
        .iter()
        .filter(|((of, _), _)| *of == Subject::Table);
    all.filter_map(move |((_, label), text)| Some((label.strip_prefix(prefix)?, text.as_str())))
}

/// The OID and the comment of each policy that has one.
pub fn comments(table: &Table) -> impl Iterator<Item = (u32, &str)> {
    labelled(table, COMMENT).map(move |(name, text)| (Policy::oid(table, name), text))
}

impl Policy {
    /// The labels of the annotations for a policy and its comment.
    pub fn labels(name: &str) -> [String; 2] {
        [POLICY, COMMENT].map(|prefix| format!("{prefix}{name}"))
    }

    pub fn oid(table: &Table, name: &str) -> u32 {
        hashed_oid(table, "policy", name)
    }

    /// The policies of a table, in the order of their names.
    pub fn all(table: &Table) -> Result<Vec<Policy>> {
        let read = |(name, text)| {
            serde_json::from_str(text).map_err(|_| {
                Error::new(
                    SqlState::INTERNAL_ERROR,
                    format!("policy \"{name}\" cannot be read; use the release that stored it"),
                )
            })
        };
        labelled(table, POLICY).map(read).collect()
    }

    /// The same for the catalog, which lists what it can read.
    pub fn listed(table: &Table) -> Vec<Policy> {
        Policy::all(table).unwrap_or_default()
    }

    pub fn note(&self) -> String {
        serde_json::to_string(self).expect("a policy has no maps, so it is always JSON")
    }

    pub fn conditions(&self) -> impl Iterator<Item = &View> {
        self.using.iter().chain(&self.check)
    }
}

impl Objects {
    /// Whether row security limits what a role does with a table.
    pub fn is_limited_by_policies<'a>(&self, role: impl Into<Actor<'a>>, table: &Table) -> bool {
        let role = role.into();
        let is_owner = || {
            self.has_privileges_in(
                role,
                Rights::of_table(table).owner,
                &FullName::of_stored(&table.name).database,
            )
        };
        !self.is_superuser(role)
            && is_set(table, ENABLED)
            && !self.role(role.oid).is_some_and(|of| of.bypasses_policies)
            && (is_set(table, FORCED) || !is_owner())
    }

    /// The policies that apply to a role. `None` if it is exempt, whereas an empty list admits no row.
    pub fn policies_for<'a>(
        &self,
        role: impl Into<Actor<'a>>,
        table: &Table,
    ) -> Result<Option<Vec<Policy>>> {
        let role = role.into();
        if !self.is_limited_by_policies(role, table) {
            return Ok(None);
        }
        let (mut all, roles) = (
            Policy::all(table)?,
            self.inherited_in(role, &FullName::of_stored(&table.name).database),
        );
        all.retain(|policy| {
            policy
                .roles
                .iter()
                .any(|of| *of == EVERYONE || roles.contains(of))
        });
        Ok(Some(all))
    }
}
