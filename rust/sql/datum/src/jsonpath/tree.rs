//! A parsed path and its canonical text.

use std::fmt::Write;

use super::lexer::{TOKENS_MAX, tokens};
use crate::error::{Result, check_size};
use crate::json::jsonb::{Jsonb, Node};
use crate::json::{descend, write_string};
use crate::numeric::Numeric;
use crate::pattern::regex::Options;
use crate::value::Datum;

/// A value of the type `jsonpath`. SQL cannot compare paths, but the planner compares constants, by their canonical text.
pub(crate) struct JsonPath {
    pub path: Path,
    pub text: String,
}

pub(crate) fn path_of(value: &Datum) -> &Path {
    &value.get::<JsonPath>().path
}

/// The level of `.**{last}`.
pub(super) const LAST_LEVEL: u32 = u32::MAX;

pub(crate) struct Path {
    /// In lax mode, arrays are wrapped and unwrapped as needed, and a missing part is no error.
    pub(super) is_lax: bool,
    pub(crate) expr: Expr,
}

/// A source of items, and the steps that each item then takes. In `$.a[0]`, the head is `$`.
pub(crate) struct Expr {
    pub head: Head,
    pub steps: Vec<Step>,
}

pub(crate) enum Head {
    Root,
    Current,
    Last,
    Literal(Jsonb),
    Variable(String),
    Sign { is_minus: bool, operand: Box<Expr> },
    Arithmetic(&'static str, Box<[Expr; 2]>),
    Predicate(Box<Predicate>),
}

pub(crate) enum Predicate {
    /// `&&` or `||`.
    Logic(&'static str, [Expr; 2]),
    /// A comparison or `starts with`.
    Comparison(&'static str, [Expr; 2]),
    Not(Expr),
    IsUnknown(Expr),
    Exists(Expr),
    LikeRegex {
        text: Expr,
        pattern: String,
        flags: String,
        options: Options,
    },
}

pub(crate) enum Step {
    Key(String),
    AnyKey,
    AnyElement,
    /// Each has a subscript, or both ends of a range.
    Elements(Vec<(Expr, Option<Expr>)>),
    /// `.**` with its first and last level.
    Descendants(u32, u32),
    Filter(Expr),
    /// A method without arguments, by its name.
    Method(&'static str),
    Datetime(Option<String>),
    /// A method that converts to a type of SQL, with its precision and scale.
    Conversion(&'static str, Vec<Numeric>),
}

pub(super) const STARTS_WITH: &str = "starts with";
pub(super) const COMPARISON_PRIORITY: u8 = 2;
pub(super) const SIGN_PRIORITY: u8 = 5;

/// How tightly a binary operator binds.
pub(super) fn priority(symbol: &str) -> Option<u8> {
    Some(match symbol {
        "||" => 0,
        "&&" => 1,
        "==" | "!=" | "<" | "<=" | ">" | ">=" | STARTS_WITH => COMPARISON_PRIORITY,
        "+" | "-" => 3,
        "*" | "/" | "%" => 4,
        _ => return None,
    })
}

impl Path {
    pub fn text(&self) -> Result<String> {
        let mut out = String::from(if self.is_lax { "" } else { "strict " });
        self.expr.write(&mut out, true)?;
        // A column stores this text, so it must stay within the limit despite its added parentheses.
        if out.len() > TOKENS_MAX {
            tokens(&out)?;
        }
        Ok(out)
    }
}

impl From<Head> for Expr {
    fn from(head: Head) -> Expr {
        Expr {
            head,
            steps: Vec::new(),
        }
    }
}

impl From<Predicate> for Expr {
    fn from(predicate: Predicate) -> Expr {
        Head::Predicate(Box::new(predicate)).into()
    }
}

impl Drop for Expr {
    /// A long chain of operators is a deep tree.
    fn drop(&mut self) {
        let parts = (
            std::mem::replace(&mut self.head, Head::Root),
            std::mem::take(&mut self.steps),
        );
        descend(|| drop(parts));
    }
}

impl Expr {
    pub fn as_predicate(&self) -> Option<&Predicate> {
        match &self.head {
            Head::Predicate(predicate) if self.steps.is_empty() => Some(predicate),
            _ => None,
        }
    }

    /// The priority of the head, if it is an operator.
    fn priority(&self) -> Option<u8> {
        match &self.head {
            Head::Sign { .. } => Some(SIGN_PRIORITY),
            Head::Arithmetic(symbol, _) => priority(symbol),
            Head::Predicate(predicate) => match &**predicate {
                Predicate::Logic(symbol, _) | Predicate::Comparison(symbol, _) => priority(symbol),
                // PostgreSQL prints it as if it bound most tightly.
                Predicate::LikeRegex { .. } => Some(SIGN_PRIORITY + 1),
                _ => None,
            },
            _ => None,
        }
    }

    fn write(&self, out: &mut String, encloses_operator: bool) -> Result<()> {
        let is_enclosed = match &self.head {
            _ if self.steps.is_empty() => encloses_operator && self.priority().is_some(),
            Head::Literal(value) => matches!(value.node(), Node::Number(_)),
            Head::Predicate(_) => true,
            _ => self.priority().is_some(),
        };
        descend(|| {
            out.extend(is_enclosed.then_some('('));
            self.write_head(out)?;
            out.extend(is_enclosed.then_some(')'));
            self.steps.iter().try_for_each(|step| step.write(out))
        })?;
        check_size(out.len())
    }

    fn write_between(&self, out: &mut String, before: &str, after: &str) -> Result<()> {
        out.push_str(before);
        self.write(out, false).map(|()| out.push_str(after))
    }

    fn write_head(&self, out: &mut String) -> Result<()> {
        let operand = |out: &mut String, of: &Expr| of.write(out, of.priority() <= self.priority());
        let infix = |out: &mut String, symbol: &str, [left, right]: &[Expr; 2]| {
            operand(out, left)?;
            out.extend([" ", symbol, " "]);
            operand(out, right)
        };
        match &self.head {
            Head::Root => out.push('$'),
            Head::Current => out.push('@'),
            Head::Last => out.push_str("last"),
            Head::Literal(value) => out.push_str(&value.text()?),
            Head::Variable(name) => {
                out.push('$');
                write_string(out, name)?;
            }
            Head::Sign {
                is_minus,
                operand: inner,
            } => {
                out.push(if *is_minus { '-' } else { '+' });
                operand(out, inner)?;
            }
            Head::Arithmetic(symbol, operands) => infix(out, symbol, operands)?,
            Head::Predicate(predicate) => match &**predicate {
                Predicate::Logic(symbol, operands) | Predicate::Comparison(symbol, operands) => {
                    infix(out, symbol, operands)?
                }
                Predicate::Not(inner) => inner.write_between(out, "!(", ")")?,
                Predicate::IsUnknown(inner) => inner.write_between(out, "(", ") is unknown")?,
                Predicate::Exists(inner) => inner.write_between(out, "exists (", ")")?,
                Predicate::LikeRegex {
                    text,
                    pattern,
                    flags,
                    ..
                } => {
                    operand(out, text)?;
                    out.push_str(" like_regex ");
                    write_string(out, pattern)?;
                    if !flags.is_empty() {
                        _ = write!(out, " flag \"{flags}\"");
                    }
                }
            },
        }
        Ok(())
    }
}

impl Step {
    fn write(&self, out: &mut String) -> Result<()> {
        let level = |level: &u32| match *level {
            LAST_LEVEL => "last".to_owned(),
            _ => level.to_string(),
        };
        match self {
            Step::Key(key) => {
                out.push('.');
                write_string(out, key)?;
            }
            Step::AnyKey => out.push_str(".*"),
            Step::AnyElement => out.push_str("[*]"),
            Step::Elements(ranges) => {
                for (index, (first, last)) in ranges.iter().enumerate() {
                    first.write_between(out, if index == 0 { "[" } else { "," }, "")?;
                    if let Some(last) = last {
                        last.write_between(out, " to ", "")?;
                    }
                }
                out.push(']');
            }
            Step::Descendants(0, LAST_LEVEL) => out.push_str(".**"),
            Step::Descendants(first, last) if first == last => {
                _ = write!(out, ".**{{{}}}", level(first))
            }
            Step::Descendants(first, last) => {
                _ = write!(out, ".**{{{} to {}}}", level(first), level(last))
            }
            Step::Filter(condition) => condition.write_between(out, "?(", ")")?,
            Step::Method(name) => out.extend([".", name, "()"]),
            Step::Conversion(name, arguments) => {
                let arguments = Vec::from_iter(arguments.iter().map(Numeric::to_string));
                _ = write!(out, ".{name}({})", arguments.join(","));
            }
            Step::Datetime(template) => {
                out.push_str(".datetime(");
                if let Some(template) = template {
                    write_string(out, template)?;
                }
                out.push(')');
            }
        }
        Ok(())
    }
}
