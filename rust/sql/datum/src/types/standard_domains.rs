//! The domains of `information_schema`. Every database has them, and no volume stores them.

use std::sync::LazyLock;

use super::enums::EnumType;
use super::user::{Definition, Domain, DomainCheck, DomainExpr, UserType};
use super::{Modifier, Type};

/// PostgreSQL does not fix their OIDs. Each check has the OID after that of its domain.
const FIRST_OID: u32 = 14_000;

fn expr(text: &str) -> DomainExpr {
    DomainExpr {
        text: text.to_owned(),
        types: Vec::new(),
    }
}

#[rustfmt::skip]
static ALL: LazyLock<Vec<Type>> = LazyLock::new(|| {
    let all = [
        ("cardinal_number", Type::Int4, Modifier::None, None, Some(("cardinal_number_domain_check", "VALUE >= 0"))),
        ("character_data", Type::Varchar, Modifier::None, None, None),
        ("sql_identifier", Type::Name, Modifier::None, None, None),
        ("time_stamp", Type::TimestampTz, Modifier::Precision(2), Some("CURRENT_TIMESTAMP(2)"), None),
        ("yes_or_no", Type::Varchar, Modifier::Length(3), None, Some(("yes_or_no_check", "VALUE IN ('YES', 'NO')"))),
    ];
    (FIRST_OID..).step_by(2).zip(all).map(|(oid, (name, base, modifier, default, check))| {
        let check = check.map(|(name, text): (&str, &str)| DomainCheck {
            oid: oid + 1, name: name.to_owned(), condition: expr(text), is_valid: true, comment: None,
        });
        let domain = Domain {
            base, modifier, not_null: false, not_null_name: None, not_null_comment: None, default: default.map(expr),
            checks: Vec::from_iter(check),
        };
        UserType::intern(oid, name, &Definition::Domain(domain))
    }).collect()
});

impl Type {
    /// The domains of `information_schema`.
    pub fn standard_domains() -> impl Iterator<Item = Type> {
        ALL.iter().copied()
    }

    /// Such a domain, or its array type, by its OID.
    pub fn standard_domain_with(oid: u32) -> Option<Type> {
        let element = Type::standard_domains().find(|ty| ty.oid() == EnumType::element_oid(oid))?;
        match element.oid() == oid {
            true => Some(element),
            false => element.array(),
        }
    }

    /// Whether it is such a domain, or an array of one.
    pub fn is_standard_domain(self) -> bool {
        (self.defined_oid()).is_some_and(|oid| Type::standard_domain_with(oid).is_some())
    }
}
