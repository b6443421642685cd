//! Names, strings and expressions on a row as MySQL writes them.

use aurora_page::Schema;
use aurora_scan::expr::{Arithmetic, ColumnName, Expr, Function, Literal};
use aurora_scan::expr::{format_date, format_time, format_timestamp, format_uuid};
use aurora_sql_syntax::recurse;
use serde::{Deserialize, Serialize};

/// A name in backticks.
pub fn mysql_name(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// A string literal.
pub fn mysql_string(text: &str) -> String {
    let mut literal = String::from('\'');
    for char in text.chars() {
        match char {
            '\'' => literal.push_str("''"),
            '\\' => literal.push_str("\\\\"),
            '\0' => literal.push_str("\\0"),
            '\n' => literal.push_str("\\n"),
            '\r' => literal.push_str("\\r"),
            char => literal.push(char),
        }
    }
    literal + "'"
}

pub(super) fn hex_literal(bytes: &[u8]) -> String {
    let digits = bytes.iter().map(|byte| format!("{byte:02X}"));
    match bytes {
        [] => "''".to_owned(),
        _ => format!("0x{}", String::from_iter(digits)),
    }
}

/// The text of an expression on a row. It has each column's id between two zero bytes, so columns can be renamed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RowText(pub String);

impl RowText {
    /// What stands for a column in the text.
    pub fn column(id: u16) -> String {
        format!("\0{id}\0")
    }

    /// The ids of the columns that it reads.
    pub fn columns(&self) -> impl Iterator<Item = u16> {
        let ids = self.0.split('\0').skip(1).step_by(2);
        ids.filter_map(|id| id.parse().ok())
    }

    /// Whether MySQL has an equivalent for each of its parts.
    pub fn is_translated(&self) -> bool {
        !self.0.contains("aurora_expression(")
    }

    /// The text with the names of its columns.
    pub fn with_names<'n>(&self, name_of: impl Fn(u16) -> &'n str) -> String {
        let piece = |(at, piece): (usize, &str)| match piece.parse() {
            Ok(id) if at % 2 == 1 => mysql_name(name_of(id)),
            _ => piece.to_owned(),
        };
        self.0.split('\0').enumerate().map(piece).collect()
    }

    /// The text of an expression that another interface has stored.
    ///
    /// A part without an equivalent becomes a call of `aurora_expression`. No server has that function, so a restore
    /// fails there, and does not go on with another meaning.
    pub(super) fn of(expr: &Expr, schema: &Schema) -> RowText {
        RowText(Printer(schema).text(expr))
    }
}

struct Printer<'s>(&'s Schema);

impl Printer<'_> {
    fn text(&self, expr: &Expr) -> String {
        recurse(|| self.translated(expr)).unwrap_or_else(|| {
            let text = expr.with_names(self.0).to_string();
            format!("aurora_expression({})", mysql_string(&text))
        })
    }

    fn infix(&self, left: &Expr, operator: impl std::fmt::Display, right: &Expr) -> String {
        format!("({} {operator} {})", self.text(left), self.text(right))
    }

    fn call(&self, name: &str, arguments: &[Expr]) -> String {
        let texts: Vec<String> = arguments.iter().map(|of| self.text(of)).collect();
        format!("{name}({})", texts.join(","))
    }

    fn translated(&self, expr: &Expr) -> Option<String> {
        Some(match expr {
            Expr::Column(ColumnName::Id(id)) => RowText::column(*id),
            Expr::Literal(value) => literal(value)?,
            Expr::Not(of) => format!("(not({}))", self.text(of)),
            Expr::Negate(of) => format!("-({})", self.text(of)),
            Expr::IsNull(of) => format!("({} is null)", self.text(of)),
            Expr::Arithmetic(operator @ (Arithmetic::Sub | Arithmetic::Mul), left, right) => {
                self.infix(left, operator, right)
            }
            Expr::Arithmetic(Arithmetic::Add, left, right) => {
                match expr.bind(self.0).ok()?.data_type()? {
                    aurora_page::DataType::Text => {
                        format!("concat({},{})", self.text(left), self.text(right))
                    }
                    _ => self.infix(left, "+", right),
                }
            }
            Expr::Compare(comparison, left, right) => self.infix(left, comparison, right),
            Expr::And(left, right) => self.infix(left, "and", right),
            Expr::Or(left, right) => self.infix(left, "or", right),
            Expr::In(of, list) if !list.is_empty() => {
                let items: Vec<String> = list.iter().map(literal).collect::<Option<_>>()?;
                format!("({} in ({}))", self.text(of), items.join(","))
            }
            Expr::Coalesce(values) => self.call("coalesce", values),
            Expr::Call(function, arguments) => match (function, &arguments[..]) {
                (Function::Like, [text, pattern]) => self.infix(text, "like", pattern),
                (Function::Abs, _) => self.call("abs", arguments),
                (Function::Lower | Function::LowerChars, _) => self.call("lower", arguments),
                (Function::Upper | Function::UpperChars, _) => self.call("upper", arguments),
                (Function::Length, _) => self.call("char_length", arguments),
                (Function::LengthBytes, _) => self.call("length", arguments),
                _ => return None,
            },
            _ => return None,
        })
    }
}

fn literal(value: &Literal) -> Option<String> {
    Some(match value {
        Literal::Null | Literal::Bool(_) | Literal::Exact { .. } => value.to_string(),
        Literal::Float(number) if number.is_finite() => format!("{number:e}"),
        Literal::Text(text) => mysql_string(text),
        Literal::Bytes(bytes) => hex_literal(bytes),
        Literal::Date(days) => mysql_string(&format_date((*days).into())),
        Literal::Time(us) => mysql_string(&format_time(*us)),
        Literal::Timestamp { us, .. } => mysql_string(&format_timestamp(*us)),
        Literal::Uuid(bytes) => mysql_string(&format_uuid(*bytes)),
        Literal::Float(_) | Literal::Duration(_) => return None,
    })
}
