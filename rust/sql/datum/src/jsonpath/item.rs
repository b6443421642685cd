//! The values that a path yields, and what can be computed from them alone.

use super::moment::{INVALID_ARGUMENT, Moment};
use super::tree::STARTS_WITH;
use crate::error::{Result, SqlState};
use crate::float;
use crate::interrupt::spend;
use crate::json::jsonb::{Jsonb, Member, Node};
use crate::numeric::Numeric;
use crate::time::Context;
use crate::types::Type;
use crate::value::Datum;
use crate::value::to_json::to_jsonb;

pub(super) const NON_NUMERIC_ITEM: SqlState = SqlState("22036");

#[derive(Clone)]
pub(super) enum Item {
    Json(Jsonb),
    Moment(Moment),
}

impl From<Node> for Item {
    fn from(scalar: Node) -> Item {
        Item::Json(Jsonb::scalar(scalar))
    }
}

impl From<&Jsonb> for Item {
    fn from(value: &Jsonb) -> Item {
        Item::Json(value.clone())
    }
}

impl Item {
    pub fn integer(value: i64) -> Item {
        Node::Number(Numeric::integer(value)).into()
    }

    /// A value of PASSING.
    pub fn passed(value: &Datum) -> Result<Item> {
        match Moment::of(value)? {
            Some(moment) => Ok(Item::Moment(moment)),
            None => to_jsonb(&Context::default(), value).map(Item::Json),
        }
    }

    pub fn json(&self) -> Jsonb {
        match self {
            Item::Json(value) => value.clone(),
            Item::Moment(moment) => Jsonb::scalar(Node::String(moment.text().into())),
        }
    }

    pub fn node(&self) -> Option<&Node> {
        match self {
            Item::Json(value) => Some(value.node()),
            Item::Moment(_) => None,
        }
    }

    pub fn number(&self) -> Option<&Numeric> {
        match self.node()? {
            Node::Number(number) => Some(number),
            _ => None,
        }
    }

    pub fn string(&self) -> Option<&str> {
        match self.node()? {
            Node::String(text) => Some(text),
            _ => None,
        }
    }

    pub fn elements(&self) -> Option<&[Jsonb]> {
        match self.node()? {
            Node::Array(items) => Some(items),
            _ => None,
        }
    }

    pub fn members(&self) -> Option<&[Member]> {
        match self.node()? {
            Node::Object(members) => Some(members),
            _ => None,
        }
    }

    /// The elements of an array, or the values of an object.
    pub fn children(&self) -> impl Iterator<Item = &Jsonb> {
        let values = self
            .members()
            .unwrap_or_default()
            .iter()
            .map(|(_, value)| value);
        values.chain(self.elements().unwrap_or_default())
    }

    /// The memory that a path may have allocated for it. Strings and containers are shared with the document.
    pub fn own_bytes(&self) -> usize {
        128 + self.number().map_or(0, Numeric::heap_bytes)
    }

    pub fn type_name(&self) -> &'static str {
        match self {
            Item::Json(value) => value.kind().name(),
            Item::Moment(moment) => moment.type_name(),
        }
    }

    /// The result of a comparison or of `starts with`. It is unknown if the types do not fit.
    pub fn satisfies(
        &self,
        symbol: &str,
        other: &Item,
        zone: Option<&Context>,
    ) -> Result<Option<bool>> {
        spend(16 + self.string().map_or(0, str::len) + self.own_bytes() + other.own_bytes())?;
        if symbol == STARTS_WITH {
            return Ok(self
                .string()
                .zip(other.string())
                .map(|(text, prefix)| text.starts_with(prefix)));
        }
        let is_null = |item: &Item| matches!(item.node(), Some(Node::Null));
        let order = match (self, other) {
            _ if is_null(self) != is_null(other) => return Ok(Some(symbol == "!=")),
            (Item::Json(a), Item::Json(b)) if a.is_scalar() && a.kind() == b.kind() => {
                Some(a.cmp(b))
            }
            (Item::Moment(a), Item::Moment(b)) => a.compare(*b, zone)?,
            _ => None,
        };
        Ok(order.map(|order| match symbol {
            "==" => order.is_eq(),
            "!=" => order.is_ne(),
            "<" => order.is_lt(),
            "<=" => order.is_le(),
            ">" => order.is_gt(),
            _ => order.is_ge(),
        }))
    }

    /// Applies `.abs()`, `.floor()`, `.ceiling()` or `.double()`.
    pub fn numeric_method(&self, name: &str) -> Result<Item> {
        let double = |text: &str| {
            spend(text.len())?;
            let value = float::parse(text, Type::Float8)
                .ok()
                .filter(|value| value.is_finite());
            value.ok_or_else(|| NON_NUMERIC_ITEM.error("argument of jsonpath item method .double() is not a valid double precision number"))
        };
        let number = match (name, self.node()) {
            ("abs", Some(Node::Number(number))) => number.abs(),
            ("floor", Some(Node::Number(number))) => number.floor()?,
            ("ceiling", Some(Node::Number(number))) => number.negated().floor()?.negated(),
            ("double", Some(Node::Number(number))) => {
                double(&number.to_string()).map(|_| number.clone())?
            }
            ("double", Some(Node::String(text))) => Numeric::from_f64(double(text)?)?,
            _ => {
                return Err(NON_NUMERIC_ITEM.error(format!(
                    "jsonpath item method .{name}() can only be applied to a numeric value"
                )));
            }
        };
        Ok(Node::Number(number).into())
    }

    pub fn datetime(&self, template: Option<&str>) -> Result<Item> {
        let message = "jsonpath item method .datetime() can only be applied to a string";
        let text = self
            .string()
            .ok_or_else(|| INVALID_ARGUMENT.error(message))?;
        spend(text.len())?;
        Moment::parse(text, template).map(Item::Moment)
    }
}
