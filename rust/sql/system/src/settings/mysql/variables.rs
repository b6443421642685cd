//! MySQL's system variables, with their defaults. `variables.txt` lists them.

use std::sync::LazyLock;

use aurora_datum::{Context, Datum, Error, Result, SqlState, Type};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// `ON` or `OFF`.
    Flag,
    /// From the first number to the second.
    Number(i64, u64),
    /// It has six digits after the point.
    Real,
    Text,
    /// The empty text stands for null.
    OptionalText,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Access {
    /// A session can change it.
    Free,
    /// A session can only set the value that it has.
    Fixed,
    /// It describes the session.
    Constant,
    /// It describes the server, and MySQL could change it.
    Global,
    /// It describes the server.
    GlobalConstant,
}

pub struct SystemVariable {
    pub name: &'static str,
    pub(super) kind: Kind,
    pub(super) access: Access,
    /// Whether it has no global value.
    pub is_of_session: bool,
    pub default: &'static str,
}

/// Sorted by name.
static ALL: LazyLock<Vec<SystemVariable>> = LazyLock::new(|| {
    let (mut all, mut access) = (Vec::new(), Access::Free);
    for line in include_str!("variables.txt").lines() {
        match line {
            "[implemented]" | "[accepted]" => access = Access::Free,
            "[fixed]" => access = Access::Fixed,
            "[constant]" => access = Access::Constant,
            "[global]" => access = Access::Global,
            "[global constant]" => access = Access::GlobalConstant,
            _ if line.is_empty() || line.starts_with('#') => {}
            _ => all.push(SystemVariable::parse(line, access)),
        }
    }
    all.sort_by_key(|of| of.name);
    all
});

impl SystemVariable {
    fn parse(line: &'static str, access: Access) -> SystemVariable {
        let mut cells = line.splitn(3, " | ");
        let [name, ty, default] = std::array::from_fn(|_| cells.next().unwrap_or_default());
        let range = |text: &str| {
            let (least, most) = text.split_once("..")?;
            Some(Kind::Number(least.parse().ok()?, most.parse().ok()?))
        };
        let kind = match ty.trim_end_matches(" session") {
            "flag" => Kind::Flag,
            "text" => Kind::Text,
            "text?" => Kind::OptionalText,
            "real" => Kind::Real,
            "count" => Kind::Number(0, u64::MAX),
            "integer" => Kind::Number(i64::MIN, i64::MAX.cast_unsigned()),
            other => range(other).unwrap_or_else(|| panic!("{name} has an unknown type")),
        };
        SystemVariable {
            name,
            kind,
            access,
            is_of_session: ty.ends_with(" session"),
            default,
        }
    }

    pub fn all() -> &'static [SystemVariable] {
        &ALL
    }

    /// The name is in lower case.
    pub fn named(name: &str) -> Result<&'static SystemVariable> {
        let all = SystemVariable::all();
        let found = all.binary_search_by_key(&name, |variable| variable.name);
        found.map(|at| &all[at]).map_err(|_| {
            let message =
                format!("Unknown system variable '{name}'; SHOW VARIABLES lists the variables");
            Error::new(SqlState::UNDEFINED_OBJECT, message).mysql(1193)
        })
    }

    /// Whether it has no value for a session.
    pub fn is_global(&self) -> bool {
        matches!(self.access, Access::Global | Access::GlobalConstant)
    }

    /// What `@@name` gives for the text of `SHOW VARIABLES`.
    pub fn typed(&self, text: String) -> (Datum, Type) {
        match (self.kind, text.parse::<u64>()) {
            (Kind::Flag, _) => (Datum::Int((text == "ON").into()), Type::Int8),
            (Kind::Number(..), Ok(number)) => unsigned(number),
            (Kind::Number(..), _) => (text.parse().map_or(Datum::Null, Datum::Int), Type::Int8),
            (Kind::Real, _) => {
                let number = Datum::parse(&Context::default(), &text, Type::Numeric);
                (number.unwrap_or_default(), Type::Numeric)
            }
            (Kind::OptionalText, _) if text.is_empty() => (Datum::Null, Type::Text),
            _ => (Datum::text(text), Type::Text),
        }
    }
}

/// A `BIGINT UNSIGNED` as a parameter.
pub fn unsigned(number: u64) -> (Datum, Type) {
    match i64::try_from(number) {
        Ok(small) => (Datum::Int(small), Type::Int8),
        Err(_) => (
            Datum::Numeric(aurora_datum::Numeric::new(number.into(), 0)),
            Type::Numeric,
        ),
    }
}
