//! Gives the rewound catalog of a backtrack the roles that the cluster had just before.
//!
//! A role is known by its OID, because that is what owners and grants store. So the counter of OIDs is not rewound
//! either: otherwise a new role could pass for another one on an abandoned timeline.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::mysql::Scope;
use aurora_sql_catalog::{
    ADMIN, Catalog, FullName, OBJECTS_TABLE, Object, ObjectBody, Objects, Role,
};
use rustc_hash::{FxHashMap, FxHashSet};
use serde::{Deserialize, Serialize};

use crate::schema::Ddl;

/// The roles of a cluster, without the grants that a backtrack rewinds.
#[derive(Serialize, Deserialize)]
pub struct KeptRoles {
    roles: Vec<Object>,
    /// No object has had this OID or a higher one. Zero if there has been no object.
    next_oid: u32,
}

impl Ddl<'_> {
    /// Reads the roles. They cannot change until the transaction ends.
    pub fn lock_roles(&self) -> Result<KeptRoles> {
        self.edit().lock(OBJECTS_TABLE).or_sql()?;
        let objects = self.catalog()?.objects()?.0;
        let kept = |(object, role): (&Arc<Object>, &Role)| {
            let mut role = role.clone();
            // MySQL's privileges on the whole cluster are attributes of an account.
            role.mysql_grants.retain(|of| of.scope == Scope::default());
            object.with_body(ObjectBody::Role(role))
        };
        Ok(KeptRoles {
            roles: objects.roles().map(kept).collect(),
            next_oid: self.next_oid(&objects)?,
        })
    }

    fn next_oid(&self, objects: &Objects) -> Result<u32> {
        let Some(table) = self.catalog()?.table(OBJECTS_TABLE)? else {
            return Ok(0);
        };
        let next = self.step(|engine, _| engine.peek_auto_value(table.table()))?;
        // Another process may have drawn a range, and the applier of a replica stores the OIDs of its source.
        let used = objects.all().map(|object| object.oid + 1);
        Ok(used.fold(next as u32, u32::max))
    }

    /// Replaces the roles. It stores nothing if they are the same. The transaction must be an applier.
    pub fn keep_roles(&self, kept: &KeptRoles) -> Result<()> {
        let rewound = self.catalog()?.objects()?.0;
        let rewound_next = self.next_oid(&rewound)?;
        let mut next = rewound_next.max(kept.next_oid);
        // Earlier releases did rewind the counter, so their abandoned timelines may use a role's OID for something else.
        let mut moved = FxHashMap::default();
        for object in &kept.roles {
            if rewound
                .get(object.oid)
                .is_some_and(|of| of.as_role().is_none())
            {
                // A repeated call finds the role at its new OID.
                let known = rewound
                    .named(&object.name)
                    .filter(|of| of.oid >= kept.next_oid);
                moved.insert(object.oid, known.map_or(next, |of| of.oid));
                next += u32::from(known.is_none());
            }
        }
        let new_oid = |oid: u32| moved.get(&oid).copied().unwrap_or(oid);
        // A commit without any row would not move the counter.
        let is_needed = |oid: u32| oid == ADMIN && next > rewound_next;
        let store = |object: Object| match rewound.get(object.oid) {
            Some(old) if old.row() == object.row() && !is_needed(object.oid) => Ok(()),
            _ => self.store(&object),
        };
        for (object, role) in kept.roles.iter().filter_map(|of| Some((of, of.as_role()?))) {
            let (mut object, mut role) = (object.clone(), role.clone());
            for of in &mut role.member_of {
                (of.role, of.grantor) = (new_oid(of.role), new_oid(of.grantor));
            }
            for setting in &mut object.config.settings {
                setting.role = new_oid(setting.role);
            }
            object.oid = new_oid(object.oid);
            if let Some(old) = rewound.role(object.oid) {
                role.mysql_grants
                    .extend(&old.mysql_grants, |of| of.scope != Scope::default());
            }
            store(object.with_body(ObjectBody::Role(role)))?;
        }
        let present = FxHashSet::from_iter(kept.roles.iter().map(|of| new_oid(of.oid)));
        for (object, old) in rewound.roles().filter(|(of, _)| !present.contains(&of.oid)) {
            let is_taken = kept.roles.iter().any(|of| of.name == object.name);
            let is_definer =
                |of: &Arc<Object>| of.rights.definer.as_ref() == Some(&object.name.name);
            if self.held_by(object.oid)?.is_none() && (is_taken || !rewound.all().any(is_definer)) {
                self.remove(object)?;
                continue;
            }
            let name = match is_taken {
                true => FullName::of_role(&format!("dropped_role_{}", object.oid)),
                false => object.name.clone(),
            };
            let mut role = Role {
                inherits: true,
                was_dropped: true,
                ..Role::default()
            };
            role.mysql_grants
                .extend(&old.mysql_grants, |of| of.scope != Scope::default());
            store(Object::new(object.oid, name, ObjectBody::Role(role)))?;
        }
        if next > rewound_next {
            let table = self.objects_table()?;
            self.mirror_counter_value(&table, next.into())?;
        }
        Ok(())
    }
}
