//! SQL's JSON operators with constant operands, evaluated on the stored text.
//!
//! A chain of operators becomes one query, which allocates nothing for most rows:
//!
//! ```text
//!   (doc -> 'size' ->> 0)::int      path: [Key("size"), Subscript(0)], operation: Integer
//! ```

use std::borrow::Cow;
use std::cmp::Ordering;
use std::num::IntErrorKind;

use serde::{Deserialize, Serialize};

use super::{Datum, EvalError, Expr, Function, Kind};
use crate::json::{JsonPattern, JsonText, JsonType, Needle, Number, check_json};

/// One step from a JSON value to a part of it.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum JsonStep {
    /// `-> 'key'`
    Key(String),
    /// `-> 1`
    Subscript(i32),
    /// An element of the path after `#>`: a subscript for an array, and a key for an object.
    Either(String),
}

/// What a query computes from the value at the end of its path. The result is null if there is no such value.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum JsonOperation {
    /// `jsonb_typeof`
    TypeName,
    /// `@>` with this document.
    Contains(String),
    /// `?|`
    HasAny(Vec<String>),
    /// `?&`
    HasAll(Vec<String>),
    /// Compares the value with this JSON scalar, and gives -1, 0 or 1.
    Compare(String),
    /// The text that `->>` gives. The remaining operations work on that text.
    Text,
    /// Whether the text equals this one.
    TextEquals(String),
    /// A cast to the integer type with this many bits.
    Integer(u8),
    /// A cast to `double precision`.
    Float,
    /// A cast to `boolean`.
    Boolean,
    /// Casts to `numeric`, compares with this finite number, and gives -1, 0 or 1.
    CompareNumeric(String),
}

/// A path into a document, and an operation on the value there.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct JsonQuery {
    /// The steps from the top of the document.
    pub path: Vec<JsonStep>,
    /// The operation.
    pub operation: JsonOperation,
    /// Whether the rules are those of `jsonb`. The type `json` keeps the text of a value as it was written.
    pub is_jsonb: bool,
}

impl JsonQuery {
    /// The expression that runs the query on `document`.
    pub fn on(&self, document: Expr) -> Expr {
        let query = serde_json::json!(self).to_string();
        Expr::Call(Function::JsonQuery, [document, Expr::text(query)].into())
    }
}

/// A [`JsonQuery`] with its constants prepared.
#[derive(Clone, Debug)]
pub struct BoundJsonQuery {
    query: JsonQuery,
    /// The key and the subscript of each step.
    path: Vec<(Option<Needle>, Option<i32>)>,
    pattern: JsonPattern,
    /// The strings that the operation looks for.
    needles: Vec<Needle>,
}

impl PartialEq for BoundJsonQuery {
    fn eq(&self, other: &BoundJsonQuery) -> bool {
        self.query == other.query
    }
}

impl BoundJsonQuery {
    /// Reads the argument that [`JsonQuery::on`] wrote.
    pub(crate) fn parse(text: &str) -> Option<BoundJsonQuery> {
        let query: JsonQuery = serde_json::from_str(text).ok()?;
        let needle = |text: &String| Needle::new(text.as_bytes());
        let path = query.path.iter().map(|step| match step {
            JsonStep::Key(key) => (Some(needle(key)), None),
            JsonStep::Subscript(subscript) => (None, Some(*subscript)),
            JsonStep::Either(step) => (Some(needle(step)), step.trim_ascii_start().parse().ok()),
        });
        let (mut pattern, mut needles) = (JsonPattern::Array(Vec::new()), Vec::new());
        match &query.operation {
            JsonOperation::Contains(constant) | JsonOperation::Compare(constant) => {
                check_json(constant).ok()?;
                pattern = JsonPattern::new(JsonText::new(constant.as_bytes()));
                pattern.add_strings(&mut needles);
            }
            JsonOperation::HasAny(keys) | JsonOperation::HasAll(keys) => {
                needles.extend(keys.iter().map(needle))
            }
            // A number or a container may be stored in another spelling than `->>` gives.
            JsonOperation::TextEquals(text)
                if !text.starts_with(['{', '[']) && Number::parse(text.as_bytes()).is_none() =>
            {
                needles.push(needle(text));
            }
            _ => {}
        }
        Some(BoundJsonQuery {
            path: path.collect(),
            query,
            pattern,
            needles,
        })
    }

    pub(crate) fn kind(&self) -> Kind {
        use JsonOperation as Of;
        match self.query.operation {
            Of::TypeName | Of::Text => Kind::Text,
            Of::Contains(_) | Of::HasAny(_) | Of::HasAll(_) | Of::TextEquals(_) | Of::Boolean => {
                Kind::Bool
            }
            Of::Compare(_) | Of::CompareNumeric(_) | Of::Integer(_) => Kind::Int,
            Of::Float => Kind::Float,
        }
    }

    pub(crate) fn can_fail(&self) -> bool {
        use JsonOperation as Of;
        matches!(
            self.query.operation,
            Of::Integer(_) | Of::Float | Of::Boolean | Of::CompareNumeric(_)
        )
    }

    /// Returns false if a substring search proves that the document lacks what the operation looks for.
    #[inline]
    pub(crate) fn may_match(&self, document: &[u8]) -> bool {
        let may_occur = |needle: &Needle| needle.may_occur_in(document);
        match self.query.operation {
            JsonOperation::HasAny(_) => self.needles.iter().any(may_occur),
            _ => self.needles.iter().all(may_occur),
        }
    }

    fn follow<'t>(&self, document: &'t [u8]) -> Option<JsonText<'t>> {
        self.path.iter().try_fold(
            JsonText::new(document),
            |value, (key, subscript)| match value.json_type() {
                JsonType::Object => value.field(key.as_ref()?),
                JsonType::Array => value.element((*subscript)?),
                // For `->`, a scalar `jsonb` acts as an array of itself.
                _ => (self.query.is_jsonb && key.is_none() && matches!(subscript, Some(0 | -1)))
                    .then_some(value),
            },
        )
    }

    pub(crate) fn apply<'t>(&self, document: &'t [u8]) -> Result<Datum<'t>, EvalError> {
        let Some(value) = self.follow(document) else {
            return Ok(Datum::Null);
        };
        let has = |key: &Needle| match value.json_type() {
            JsonType::Object => value.field(key).is_some(),
            JsonType::Array => value.children().any(|item| item.is_string(key)),
            _ => value.is_string(key),
        };
        let text = || match value.json_type() {
            JsonType::String => value.string(),
            _ if self.query.is_jsonb => value.canonical(),
            _ => Cow::Borrowed(value.verbatim()),
        };
        Ok(match &self.query.operation {
            JsonOperation::TypeName => {
                let names = ["null", "string", "number", "boolean", "array", "object"];
                Datum::Text(names[value.json_type() as usize].into())
            }
            JsonOperation::Contains(_) => Datum::Bool(self.pattern.is_contained_in(value)),
            JsonOperation::HasAny(_) => Datum::Bool(self.needles.iter().any(has)),
            JsonOperation::HasAll(_) => Datum::Bool(self.needles.iter().all(has)),
            JsonOperation::Compare(_) => Datum::Exact(self.pattern.order_of(value) as i128),
            _ if value.json_type() == JsonType::Null => Datum::Null,
            JsonOperation::Text => Datum::Text(match text() {
                Cow::Borrowed(text) => String::from_utf8_lossy(text),
                Cow::Owned(text) => String::from_utf8_lossy(&text).into_owned().into(),
            }),
            JsonOperation::TextEquals(wanted) => Datum::Bool(*text() == *wanted.as_bytes()),
            JsonOperation::Integer(bits) => Datum::Exact(integer(&text(), *bits)?.into()),
            JsonOperation::Float => Datum::Float(float(&text())?),
            JsonOperation::Boolean => Datum::Bool(boolean(&text())?),
            JsonOperation::CompareNumeric(other) => {
                Datum::Exact(compare_numeric(&text(), other)? as i128)
            }
        })
    }
}

fn trimmed(text: &[u8]) -> &str {
    str::from_utf8(text)
        .unwrap_or_default()
        .trim_matches(|c| matches!(c, ' ' | '\t'..='\r'))
}

fn invalid(text: &[u8], type_name: &str) -> EvalError {
    let message = format!(
        "invalid input syntax for type {type_name}: \"{}\"",
        String::from_utf8_lossy(text)
    );
    EvalError::Sql {
        state: "22P02",
        message,
    }
}

fn out_of_range(text: &[u8], type_name: &str) -> EvalError {
    let message = format!(
        "value \"{}\" is out of range for type {type_name}",
        String::from_utf8_lossy(text)
    );
    EvalError::Sql {
        state: "22003",
        message,
    }
}

fn integer(text: &[u8], bits: u8) -> Result<i64, EvalError> {
    let (name, max) = match bits {
        16 => ("smallint", i64::from(i16::MAX)),
        32 => ("integer", i64::from(i32::MAX)),
        _ => ("bigint", i64::MAX),
    };
    match trimmed(text).parse::<i64>() {
        Ok(number) if (-max - 1..=max).contains(&number) => Ok(number),
        Err(error)
            if matches!(
                error.kind(),
                IntErrorKind::Empty | IntErrorKind::InvalidDigit
            ) =>
        {
            Err(invalid(text, name))
        }
        _ => Err(out_of_range(text, name)),
    }
}

fn float(text: &[u8]) -> Result<f64, EvalError> {
    let (word, name) = (trimmed(text), "double precision");
    let number: f64 = word.parse().map_err(|_| invalid(text, name))?;
    let mut mantissa = word.bytes().take_while(|byte| !matches!(byte, b'e' | b'E'));
    match (number == 0.0 || number.is_infinite())
        && mantissa.any(|byte| matches!(byte, b'1'..=b'9'))
    {
        true => Err(out_of_range(text, name)),
        false => Ok(number),
    }
}

/// Accepts any unambiguous prefix of a boolean's spellings.
fn boolean(text: &[u8]) -> Result<bool, EvalError> {
    let word = trimmed(text);
    let starts = |whole: &&str| {
        whole
            .get(..word.len())
            .is_some_and(|start| start.eq_ignore_ascii_case(word))
    };
    let is_true = ["true", "yes", "on", "1"].iter().any(starts);
    match is_true == ["false", "no", "off", "0"].iter().any(starts) {
        true => Err(invalid(text, "boolean")),
        false => Ok(is_true),
    }
}

fn compare_numeric(text: &[u8], other: &str) -> Result<Ordering, EvalError> {
    let word = trimmed(text);
    if let Some((number, other)) =
        Number::parse(word.as_bytes()).zip(Number::parse(other.as_bytes()))
    {
        return Ok(number.order(&other));
    }
    match &*word.to_ascii_lowercase() {
        "nan" | "inf" | "+inf" | "infinity" | "+infinity" => Ok(Ordering::Greater),
        "-inf" | "-infinity" => Ok(Ordering::Less),
        _ => Err(invalid(text, "numeric")),
    }
}
