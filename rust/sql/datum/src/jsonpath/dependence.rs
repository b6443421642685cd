//! Whether the result of a path depends on the session, by PostgreSQL's rules for what an index may hold.

use super::conversions::gives_moment;
use super::moment::is_timetz;
use super::tree::{Expr, Head, Predicate, Step, path_of};
use crate::cast::rules::cast_is_immutable;
use crate::json::descend;
use crate::types::Type;
use crate::value::Datum;

/// How a function of SQL/JSON depends on the session. Each has a function of its own, with a suffix.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Dependence {
    /// It does not.
    Fixed,
    /// Settings can affect how it reads or writes a value. PostgreSQL counts it as immutable all the same.
    Styled,
    /// It is stable.
    Stable,
}

impl Dependence {
    /// The end of the function's name.
    pub fn suffix(self) -> &'static str {
        ["", "_styled", "_stable"][self as usize]
    }

    /// That of reading a value of a type from JSON.
    pub fn of_reading(ty: Type) -> Dependence {
        match cast_is_immutable(Type::Text, ty) {
            true => Dependence::Fixed,
            false => Dependence::Styled,
        }
    }

    /// That of writing a value of a type as JSON.
    pub fn of_writing(ty: Type) -> Dependence {
        match ty {
            Type::Float4 | Type::Float8 | Type::Bytea => Dependence::Styled,
            _ if ty.as_enum().is_some() || !cast_is_immutable(ty, Type::Text) => Dependence::Stable,
            _ => Dependence::Fixed,
        }
    }

    /// That of a `jsonpath` value. `type_of` gives the type of a variable.
    pub fn of_path(path: &Datum, type_of: &dyn Fn(&str) -> Option<Type>) -> Dependence {
        let mut walk = Walk {
            type_of,
            found: Dependence::Fixed,
        };
        if !path.is_null() {
            walk.expr(&path_of(path).expr, Yield::Other);
        }
        walk.found
    }
}

/// What an expression gives.
#[derive(Clone, Copy, PartialEq)]
enum Yield {
    Other,
    Local,
    Zoned,
    /// A date or a time that may have a zone.
    Either,
}

struct Walk<'a> {
    type_of: &'a dyn Fn(&str) -> Option<Type>,
    found: Dependence,
}

impl Walk<'_> {
    fn expr(&mut self, expr: &Expr, current: Yield) -> Yield {
        let mut given = descend(|| self.head(&expr.head, current));
        for step in &expr.steps {
            if given != Yield::Other {
                self.found = self.found.max(Dependence::Styled);
            }
            given = descend(|| self.step(step, given, current));
        }
        if given != Yield::Other {
            self.found = self.found.max(Dependence::Styled);
        }
        given
    }

    fn head(&mut self, head: &Head, current: Yield) -> Yield {
        match head {
            Head::Current => return current,
            Head::Variable(name) => match (self.type_of)(name) {
                Some(Type::Date | Type::Time | Type::Timestamp) => return Yield::Local,
                Some(ty) if ty == Type::TimestampTz || is_timetz(ty) => return Yield::Zoned,
                _ => {}
            },
            Head::Sign { operand, .. } => _ = self.expr(operand, current),
            Head::Arithmetic(_, operands) => _ = self.pair(operands, current),
            Head::Predicate(predicate) => match &**predicate {
                Predicate::Logic(_, operands) => _ = self.pair(operands, current),
                Predicate::Comparison(_, operands) => match self.pair(operands, current) {
                    (Yield::Other, _)
                    | (_, Yield::Other)
                    | (Yield::Local, Yield::Local)
                    | (Yield::Zoned, Yield::Zoned) => {}
                    _ => self.found = Dependence::Stable,
                },
                Predicate::Not(inner)
                | Predicate::IsUnknown(inner)
                | Predicate::Exists(inner)
                | Predicate::LikeRegex { text: inner, .. } => _ = self.expr(inner, current),
            },
            Head::Root | Head::Last | Head::Literal(_) => {}
        }
        Yield::Other
    }

    fn pair(&mut self, [left, right]: &[Expr; 2], current: Yield) -> (Yield, Yield) {
        (self.expr(left, current), self.expr(right, current))
    }

    fn step(&mut self, step: &Step, given: Yield, current: Yield) -> Yield {
        match step {
            Step::Filter(condition) => {
                self.expr(condition, given);
                given
            }
            Step::Elements(ranges) => {
                for bound in ranges
                    .iter()
                    .flat_map(|(first, last)| [first].into_iter().chain(last))
                {
                    self.expr(bound, current);
                }
                given
            }
            Step::AnyElement | Step::Descendants(..) => given,
            Step::Datetime(None) => Yield::Either,
            Step::Datetime(Some(template)) => {
                let template = template.to_ascii_uppercase();
                match template.contains("TZ") || template.contains("OF") {
                    true => Yield::Zoned,
                    false => Yield::Local,
                }
            }
            Step::Conversion(method, _) if gives_moment(method) => {
                self.found = Dependence::Stable;
                Yield::Either
            }
            Step::Key(_) | Step::AnyKey | Step::Method(_) | Step::Conversion(..) => Yield::Other,
        }
    }
}
