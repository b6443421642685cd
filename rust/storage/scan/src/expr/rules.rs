//! The outside rules on which the value of an expression can depend, and their versions.
//!
//! An index stores the values of its expressions. If a release changes a rule, it computes other keys for the same rows,
//! and so cannot use that index. Each such index therefore has a *stamp*, such as `unicode=17.0.0/16.0.0/18.0.0 tz=2026f`.

use std::ops::BitOr;
use std::sync::OnceLock;

use super::{Expr, Function, time_zone_version};
use crate::collation::Order;

/// The versions of Unicode in `regex-syntax` and in `unicode-normalization`, which are pinned.
const PATTERNS_AND_FORMS: &str = "16.0.0/18.0.0";
/// The version of `icu_collator_data`.
const COLLATION_DATA: &str = "2.4.0";
/// The stamp that the releases without stamps would have given an index that depends on all rules.
const BEFORE_STAMPS: [&str; 4] = [
    "unicode=17.0.0/16.0.0/18.0.0",
    "icu=2.4.0",
    "tz=2026f",
    "forms=1",
];

/// Tells the rules of a SQL call from its code.
pub type SqlRules = fn(&str) -> Rules;

static SQL_RULES: OnceLock<SqlRules> = OnceLock::new();

/// Installs the function that knows the rules of SQL calls. Without one, a call depends on all.
pub fn install_sql_rules(rules: SqlRules) {
    SQL_RULES.get_or_init(|| rules);
}

/// The parts of a stamp in this release, in the order of the bits of [`Rules`].
fn present() -> [&'static str; 4] {
    static PARTS: OnceLock<[String; 4]> = OnceLock::new();
    let parts = PARTS.get_or_init(|| {
        [
            format!("unicode={}/{PATTERNS_AND_FORMS}", aurora_unicode::VERSION),
            format!("icu={COLLATION_DATA}"),
            format!("tz={}", time_zone_version()),
            "forms=2".to_owned(),
        ]
    });
    parts.each_ref().map(String::as_str)
}

/// A set of rules.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Rules(u8);

impl Rules {
    /// No rule.
    pub const NONE: Rules = Rules(0);
    /// The classes, cases and normal forms of characters.
    pub const UNICODE: Rules = Rules(1);
    /// The orders of ICU. Those of MySQL never change.
    pub const COLLATION: Rules = Rules(2);
    /// The offsets of named time zones.
    pub const TIME_ZONES: Rules = Rules(4);
    /// The results that differ between versions of PostgreSQL, such as those of `normalize`, `unaccent` and the stemmers.
    pub const FORMS: Rules = Rules(8);
    /// Every rule.
    pub const ALL: Rules = Rules(15);

    /// Whether it has any of these rules.
    pub fn intersects(self, other: Rules) -> bool {
        self.0 & other.0 != 0
    }

    /// The stamp of an index that this release builds. `None` if it depends on no rule.
    pub fn stamp(self) -> Option<String> {
        let own = (0_u8..)
            .zip(present())
            .filter(|(bit, _)| self.0 >> bit & 1 == 1);
        (self != Rules::NONE).then(|| Vec::from_iter(own.map(|(_, part)| part)).join(" "))
    }

    /// Whether this release has the versions of a stamp.
    pub fn has_versions(stamp: &str) -> bool {
        stamp.split(' ').all(|part| present().contains(&part))
    }

    /// The rules that have changed since the releases without stamps.
    pub fn changed_since_unstamped() -> Rules {
        let pairs = (0_u8..).zip(present().into_iter().zip(BEFORE_STAMPS));
        Rules(
            pairs
                .map(|(bit, (now, then))| u8::from(now != then) << bit)
                .sum(),
        )
    }
}

impl BitOr for Rules {
    type Output = Rules;

    fn bitor(self, other: Rules) -> Rules {
        Rules(self.0 | other.0)
    }
}

impl Expr {
    /// The rules on which its value can depend.
    pub fn rules(&self) -> Rules {
        let mut rules = Rules::NONE;
        self.walk(&mut |part| rules = rules | part.own_rules());
        rules
    }

    fn own_rules(&self) -> Rules {
        use Function::{
            CollatedLike, CollationKey, ConvertTimeZone, Extract, Ilike, Lower, LowerChars,
            Matches, Replace, ReplaceAll, Trim, TrimEnd, TrimStart, Upper, UpperChars,
        };
        match self {
            Expr::Sql(call, _) => SQL_RULES.get().map_or(Rules::ALL, |of| of(&call.code)),
            Expr::Call(Lower | LowerChars | Upper | UpperChars | Ilike, _)
            | Expr::Call(Matches | Replace | ReplaceAll | Extract, _) => Rules::UNICODE,
            Expr::Call(Trim | TrimStart | TrimEnd, of) if of.len() == 1 => Rules::UNICODE,
            Expr::Call(CollationKey, _) if self.collated().is_some_and(|of| of.1 != Order::ICU) => {
                Rules::NONE
            }
            Expr::Call(CollationKey | CollatedLike, _) => Rules::COLLATION,
            Expr::Call(ConvertTimeZone, _) => Rules::TIME_ZONES,
            _ => Rules::NONE,
        }
    }
}
