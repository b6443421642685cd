//! The owner of an object, and the privileges that were granted on it.

mod columns;
pub mod policies;
mod stored;

use aurora_datum::{Result, SqlState};
use aurora_engine::{Subject, Table};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{Privileges, Securable};
use serde::{Deserialize, Serialize};

use super::members::{Serial, column_subject, column_with_id, note};
use super::names::{ADMIN, USER};
use super::predefined;
use stored::StoredRights;

/// The grantee that stands for every role.
pub const EVERYONE: u32 = 0;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(from = "StoredRights", into = "StoredRights")]
pub struct Rights {
    pub owner: u32,
    /// `None` stands for the defaults of its kind.
    pub grants: Option<Vec<Grant>>,
    /// The grants on single columns, by the id of a table's column or the position of a view's.
    pub columns: Vec<(u16, Vec<Grant>)>,
    /// The name of the role that a view or a routine runs as, in place of its owner. That role need not exist, and has no
    /// rights on the object for being its definer.
    pub definer: Option<String>,
    /// Unset by the releases in which MySQL's statements made owners, and granted to the object instead of its name.
    pub is_exact: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Grant {
    pub grantee: u32,
    pub grantor: u32,
    pub privileges: Privileges,
    /// Those among them that the grantee may pass on.
    pub options: Privileges,
}

impl Default for Rights {
    fn default() -> Rights {
        Rights::owned_by(ADMIN)
    }
}

impl Rights {
    pub fn owned_by(owner: u32) -> Rights {
        Rights {
            owner,
            grants: None,
            columns: Vec::new(),
            definer: None,
            is_exact: true,
        }
    }

    pub fn with_grants(owner: u32, grants: Option<Vec<Grant>>) -> Rights {
        Rights {
            grants,
            ..Rights::owned_by(owner)
        }
    }

    /// Those of a view or a stored program that MySQL's dialect defines.
    pub fn defined_by(definer: &str) -> Rights {
        Rights {
            definer: (definer != USER).then(|| definer.to_owned()),
            ..Rights::default()
        }
    }

    /// The defaults, and these privileges for everyone.
    pub fn shared(mut self, kind: Securable, privileges: Privileges) -> Rights {
        self.grant(kind, self.by_owner(EVERYONE, privileges));
        self
    }

    pub fn is_default(&self) -> bool {
        *self == Rights::default()
    }

    /// A table that has no readable note belongs to the built-in superuser alone.
    fn noted(table: &Table, subject: Subject, label: &str) -> Rights {
        let text = table.definition.annotation(subject, label);
        text.and_then(|text| serde_json::from_str::<StoredRights>(text).ok())
            .map(|stored| stored.read(label == note::RIGHTS))
            .unwrap_or_default()
    }

    pub fn of_table(table: &Table) -> Rights {
        let mut rights = Rights::noted(table, Subject::Table, note::RIGHTS);
        rights
            .columns
            .retain(|(id, _)| column_with_id(table, *id).is_some());
        rights
    }

    /// Those of the sequence of a table's serial or identity column. It has the table's owner.
    pub fn of_serial(table: &Table) -> Rights {
        let noted = Serial::of(table).map(|serial| {
            Rights::noted(
                table,
                column_subject(table, serial.position),
                note::SEQUENCE_RIGHTS,
            )
        });
        Rights {
            owner: Rights::of_table(table).owner,
            ..noted.unwrap_or_default()
        }
    }

    /// The text of the note in a table's definition.
    pub fn note(&self) -> Option<String> {
        let json = || {
            let is_sequence = self
                .listed()
                .any(|of| of.privileges.intersects(Privileges::USAGE));
            serde_json::to_string(&StoredRights::of(self.clone(), !is_sequence))
                .expect("rights have no maps, so they are always JSON")
        };
        (!self.is_default()).then(json)
    }

    fn by_owner(&self, grantee: u32, privileges: Privileges) -> Grant {
        Grant {
            grantee,
            grantor: self.owner,
            privileges,
            options: Privileges::NONE,
        }
    }

    /// The grants, with the defaults spelled out.
    pub fn all(&self, kind: Securable) -> impl Iterator<Item = Grant> {
        let defaults = [
            self.by_owner(EVERYONE, kind.public_privileges()),
            self.by_owner(self.owner, kind.privileges()),
        ];
        let defaults = defaults
            .into_iter()
            .filter(|grant| self.grants.is_none() && !grant.privileges.is_empty());
        self.grants.iter().flatten().copied().chain(defaults)
    }

    /// What these roles hold together.
    pub fn held(&self, kind: Securable, roles: &[u32]) -> Privileges {
        self.all(kind)
            .filter(|grant| grant.grantee == EVERYONE || roles.contains(&grant.grantee))
            .map(|grant| grant.privileges)
            .chain(roles.iter().map(|role| predefined::privileges(*role, kind)))
            .fold(Privileges::NONE, |held, more| held | more)
    }

    /// What a role may pass on in its own name.
    pub fn options(&self, kind: Securable, role: u32) -> Privileges {
        if role == self.owner {
            return kind.privileges();
        }
        self.all(kind)
            .filter(|grant| grant.grantee == role)
            .fold(Privileges::NONE, |held, grant| held | grant.options)
    }

    /// The grants that are stored, also those on columns.
    pub fn listed(&self) -> impl Iterator<Item = &Grant> {
        self.grants
            .iter()
            .chain(self.columns.iter().map(|(_, grants)| grants))
            .flatten()
    }

    pub fn mentions(&self, role: u32) -> bool {
        let mut grants = self.listed();
        self.owner == role || grants.any(|grant| grant.grantee == role || grant.grantor == role)
    }

    pub fn grant(&mut self, kind: Securable, new: Grant) {
        let mut grants: Vec<Grant> = self.all(kind).collect();
        merge(&mut grants, new);
        self.grants = Some(grants);
    }

    /// Takes privileges and options back. What the grantee has passed on goes too, but only with `cascade`.
    pub fn revoke(&mut self, kind: Securable, taken: Grant, cascade: bool) -> Result<()> {
        let mut grants: Vec<Grant> = self.all(kind).collect();
        for grant in grants.iter_mut().filter(|grant| grant.is_between(&taken)) {
            grant.privileges = grant.privileges - taken.privileges;
            grant.options = grant.options - taken.options;
        }
        let mut kept = self.backed(kind, &grants);
        if kept != grants && !cascade {
            let message = "dependent privileges exist; use CASCADE to revoke them too";
            return fail(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message);
        }
        kept.retain(|grant| !grant.privileges.is_empty());
        self.grants = Some(kept);
        Ok(())
    }

    /// Revokes all that was granted to a role, and what that has passed on.
    pub fn revoke_all(&mut self, kind: Securable, role: u32) {
        if let Some(grants) = &self.grants {
            let mut kept = self.backed(
                kind,
                &Vec::from_iter(grants.iter().copied().filter(|of| of.grantee != role)),
            );
            kept.retain(|grant| !grant.privileges.is_empty());
            self.grants = Some(kept);
        }
        for (_, grants) in &mut self.columns {
            grants.retain(|of| of.grantee != role);
        }
        self.drop_unbacked_column_grants();
    }

    /// The part of each grant that a chain of options connects to the owner.
    fn backed(&self, kind: Securable, grants: &[Grant]) -> Vec<Grant> {
        let mut known = Rights::with_grants(self.owner, Some(Vec::new()));
        loop {
            let limited = |grant: &Grant| {
                let allowed = known.options(kind, grant.grantor);
                Grant {
                    privileges: grant.privileges & allowed,
                    options: grant.options & allowed,
                    ..*grant
                }
            };
            let next: Vec<Grant> = grants.iter().map(limited).collect();
            if known.grants.as_ref() == Some(&next) {
                return next;
            }
            known.grants = Some(next);
        }
    }

    /// The new owner takes the place of the old one in every grant, and that of a definer.
    pub fn transferred(&self, owner: u32) -> Rights {
        let moved = |role| if role == self.owner { owner } else { role };
        let transfer = |old: &Vec<Grant>| {
            let mut grants = Vec::new();
            for grant in old {
                let (grantee, grantor) = (moved(grant.grantee), moved(grant.grantor));
                merge(
                    &mut grants,
                    Grant {
                        grantee,
                        grantor,
                        ..*grant
                    },
                );
            }
            grants
        };
        Rights {
            grants: self.grants.as_ref().map(transfer),
            columns: self
                .columns
                .iter()
                .map(|(id, old)| (*id, transfer(old)))
                .collect(),
            ..Rights::owned_by(owner)
        }
    }
}

impl Grant {
    fn is_between(&self, other: &Grant) -> bool {
        (self.grantee, self.grantor) == (other.grantee, other.grantor)
    }
}

fn merge(grants: &mut Vec<Grant>, new: Grant) {
    match grants.iter_mut().find(|grant| grant.is_between(&new)) {
        Some(grant) => {
            grant.privileges = grant.privileges | new.privileges;
            grant.options = grant.options | new.options;
        }
        None => grants.push(new),
    }
}
