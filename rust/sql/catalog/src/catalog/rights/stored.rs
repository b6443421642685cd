//! The stored form of rights.
//!
//! Earlier releases have no MAINTAIN, and let every owner maintain a table. So the owner has it unless a mark says otherwise.

use aurora_sql_syntax::Privileges;
use serde::{Deserialize, Serialize};

use super::{Grant, Rights, merge};

#[derive(Serialize, Deserialize)]
pub(super) struct StoredRights {
    owner: u32,
    grants: Option<Vec<Grant>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    columns: Vec<(u16, Vec<Grant>)>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    definer: Option<String>,
    #[serde(default)]
    is_exact: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    owner_lacks_maintain: bool,
}

impl Rights {
    /// Whether the list of grants gives the owner one of these privileges.
    fn lists_for_owner(&self, any_of: Privileges) -> bool {
        let mut grants = self.grants.iter().flatten();
        grants.any(|of| of.grantee == self.owner && of.privileges.intersects(any_of))
    }

    /// The rights of a view and default privileges do not say their kind, but only a relation has these privileges.
    fn lacks_maintain(&self, is_table: bool) -> bool {
        let telling =
            Privileges::INSERT | Privileges::DELETE | Privileges::TRUNCATE | Privileges::TRIGGER;
        self.grants.is_some()
            && (is_table || self.lists_for_owner(telling))
            && !self.lists_for_owner(Privileges::MAINTAIN)
    }
}

impl StoredRights {
    pub fn of(rights: Rights, is_table: bool) -> StoredRights {
        StoredRights {
            owner_lacks_maintain: rights.lacks_maintain(is_table),
            owner: rights.owner,
            grants: rights.grants,
            columns: rights.columns,
            definer: rights.definer,
            is_exact: rights.is_exact,
        }
    }

    pub fn read(self, is_table: bool) -> Rights {
        let mut rights = Rights {
            owner: self.owner,
            grants: self.grants,
            columns: self.columns,
            definer: self.definer,
            is_exact: self.is_exact,
        };
        if !self.owner_lacks_maintain && rights.lacks_maintain(is_table) {
            let implied = rights.by_owner(rights.owner, Privileges::MAINTAIN);
            merge(rights.grants.get_or_insert_default(), implied);
        }
        rights
    }
}

impl From<Rights> for StoredRights {
    fn from(rights: Rights) -> StoredRights {
        StoredRights::of(rights, false)
    }
}

impl From<StoredRights> for Rights {
    fn from(stored: StoredRights) -> Rights {
        stored.read(false)
    }
}
