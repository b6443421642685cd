//! Sets of privileges, their names, and the kinds of objects that have them.

use std::ops::{BitAnd, BitOr, Sub};

use serde::{Deserialize, Serialize};

/// It is stored as PostgreSQL's letters.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(into = "String", from = "String")]
pub struct Privileges(u16);

/// In the order in which PostgreSQL shows them.
const NAMED: [(Privileges, char, &str); 13] = [
    (Privileges::INSERT, 'a', "insert"),
    (Privileges::SELECT, 'r', "select"),
    (Privileges::UPDATE, 'w', "update"),
    (Privileges::DELETE, 'd', "delete"),
    (Privileges::TRUNCATE, 'D', "truncate"),
    (Privileges::REFERENCES, 'x', "references"),
    (Privileges::TRIGGER, 't', "trigger"),
    (Privileges::EXECUTE, 'X', "execute"),
    (Privileges::USAGE, 'U', "usage"),
    (Privileges::CREATE, 'C', "create"),
    (Privileges::TEMPORARY, 'T', "temporary"),
    (Privileges::CONNECT, 'c', "connect"),
    (Privileges::MAINTAIN, 'm', "maintain"),
];

impl Privileges {
    pub const NONE: Privileges = Privileges(0);
    pub const INSERT: Privileges = Privileges(1);
    pub const SELECT: Privileges = Privileges(1 << 1);
    pub const UPDATE: Privileges = Privileges(1 << 2);
    pub const DELETE: Privileges = Privileges(1 << 3);
    pub const TRUNCATE: Privileges = Privileges(1 << 4);
    pub const REFERENCES: Privileges = Privileges(1 << 5);
    pub const TRIGGER: Privileges = Privileges(1 << 6);
    pub const USAGE: Privileges = Privileges(1 << 7);
    pub const CREATE: Privileges = Privileges(1 << 8);
    pub const TEMPORARY: Privileges = Privileges(1 << 9);
    pub const CONNECT: Privileges = Privileges(1 << 10);
    pub const EXECUTE: Privileges = Privileges(1 << 11);
    pub const MAINTAIN: Privileges = Privileges(1 << 12);

    /// Those of a table that also apply to its columns.
    pub const ON_COLUMNS: Privileges =
        Privileges(Self::INSERT.0 | Self::SELECT.0 | Self::UPDATE.0 | Self::REFERENCES.0);

    /// Those of a table that the standard has. `information_schema` knows no others.
    pub const STANDARD: Privileges =
        Privileges(Self::ON_COLUMNS.0 | Self::DELETE.0 | Self::TRUNCATE.0 | Self::TRIGGER.0);

    /// The privilege with a letter of an access list.
    pub fn with_letter(letter: char) -> Option<Privileges> {
        NAMED.iter().find(|of| of.1 == letter).map(|of| of.0)
    }

    /// Each of them by itself.
    pub fn each(self) -> impl Iterator<Item = Privileges> {
        NAMED
            .into_iter()
            .map(|of| of.0)
            .filter(move |one| self.intersects(*one))
    }

    /// The privilege with a name in lower case.
    pub fn named(name: &str) -> Option<Privileges> {
        let name = if name == "temp" { "temporary" } else { name };
        NAMED.iter().find(|of| of.2 == name).map(|of| of.0)
    }

    pub fn is_empty(self) -> bool {
        self == Privileges::NONE
    }

    pub fn intersects(self, other: Privileges) -> bool {
        !(self & other).is_empty()
    }

    /// The letter of each privilege, with a star after those in `starred`.
    pub fn letters(self, starred: Privileges) -> String {
        let own = NAMED.iter().filter(|of| self.intersects(of.0));
        own.flat_map(|of| [Some(of.1), starred.intersects(of.0).then_some('*')])
            .flatten()
            .collect()
    }

    /// Their keywords, joined by "or".
    pub fn keywords(self) -> String {
        let own = NAMED.iter().filter(|of| self.intersects(of.0));
        let names: Vec<&str> = own.map(|of| of.2).collect();
        names.join(" ").to_ascii_uppercase().replace(' ', " or ")
    }
}

impl BitOr for Privileges {
    type Output = Privileges;

    fn bitor(self, other: Privileges) -> Privileges {
        Privileges(self.0 | other.0)
    }
}

impl BitAnd for Privileges {
    type Output = Privileges;

    fn bitand(self, other: Privileges) -> Privileges {
        Privileges(self.0 & other.0)
    }
}

impl Sub for Privileges {
    type Output = Privileges;

    fn sub(self, other: Privileges) -> Privileges {
        Privileges(self.0 & !other.0)
    }
}

impl From<Privileges> for String {
    fn from(privileges: Privileges) -> String {
        privileges.letters(Privileges::NONE)
    }
}

impl From<String> for Privileges {
    fn from(letters: String) -> Privileges {
        let listed = NAMED.iter().filter(|of| letters.contains(of.1));
        listed.fold(Privileges::NONE, |all, of| all | of.0)
    }
}

/// A kind of object, as far as privileges go. A view counts as a table.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Securable {
    Database,
    Schema,
    Table,
    Sequence,
    Type,
    /// Also a procedure or an aggregate.
    Function,
}

impl Securable {
    /// All privileges that such an object has.
    pub fn privileges(self) -> Privileges {
        use Privileges as P;
        match self {
            Securable::Database => P::CREATE | P::TEMPORARY | P::CONNECT,
            Securable::Schema => P::USAGE | P::CREATE,
            Securable::Table => {
                P::INSERT
                    | P::SELECT
                    | P::UPDATE
                    | P::DELETE
                    | P::TRUNCATE
                    | P::REFERENCES
                    | P::TRIGGER
                    | P::MAINTAIN
            }
            Securable::Sequence => P::SELECT | P::UPDATE | P::USAGE,
            Securable::Type => P::USAGE,
            Securable::Function => P::EXECUTE,
        }
    }

    /// Those that every role has on a new one.
    pub fn public_privileges(self) -> Privileges {
        match self {
            Securable::Database => Privileges::TEMPORARY | Privileges::CONNECT,
            Securable::Type => Privileges::USAGE,
            Securable::Function => Privileges::EXECUTE,
            _ => Privileges::NONE,
        }
    }
}
