//! A constant JSON value, prepared for containment tests and comparisons with many documents.

use std::cmp::Ordering;

use super::number::Number;
use super::text::{JsonText, JsonType, Needle};
use crate::stack::recurse;

#[derive(Clone, Debug)]
pub(crate) enum JsonPattern {
    String(Box<Needle>),
    /// The text of a number, a boolean or null.
    Word(JsonType, Vec<u8>),
    Array(Vec<JsonPattern>),
    Object(Vec<(Needle, JsonPattern)>),
}

impl JsonPattern {
    pub fn new(value: JsonText<'_>) -> JsonPattern {
        recurse(|| match value.json_type() {
            JsonType::String => JsonPattern::String(Box::new(Needle::new(&value.string()))),
            JsonType::Array => JsonPattern::Array(value.children().map(JsonPattern::new).collect()),
            JsonType::Object => {
                let members = value
                    .members()
                    .map(|(key, value)| (Needle::new(&key), JsonPattern::new(value)));
                JsonPattern::Object(members.collect())
            }
            other => JsonPattern::Word(other, value.verbatim().to_vec()),
        })
    }

    fn json_type(&self) -> JsonType {
        match self {
            JsonPattern::String(_) => JsonType::String,
            JsonPattern::Word(json_type, _) => *json_type,
            JsonPattern::Array(_) => JsonType::Array,
            JsonPattern::Object(_) => JsonType::Object,
        }
    }

    /// Adds the string values. Keys are left out, because most documents of a table have the same ones.
    pub fn add_strings(&self, out: &mut Vec<Needle>) {
        recurse(|| match self {
            JsonPattern::String(text) => out.push(Needle::clone(text)),
            JsonPattern::Word(..) => {}
            JsonPattern::Array(items) => items.iter().for_each(|item| item.add_strings(out)),
            JsonPattern::Object(members) => {
                members.iter().for_each(|(_, value)| value.add_strings(out))
            }
        });
    }

    /// `value @> self`. Only at the top does an array contain a bare scalar.
    pub fn is_contained_in(&self, value: JsonText<'_>) -> bool {
        match self.json_type() < JsonType::Array && value.json_type() == JsonType::Array {
            true => value.children().any(|item| self.is_covered_by(item)),
            false => self.is_covered_by(value),
        }
    }

    fn is_covered_by(&self, value: JsonText<'_>) -> bool {
        match self {
            _ if self.json_type() != value.json_type() => false,
            JsonPattern::Array(items) => recurse(|| {
                items
                    .iter()
                    .all(|item| value.children().any(|own| item.is_covered_by(own)))
            }),
            JsonPattern::Object(members) => recurse(|| {
                members
                    .iter()
                    .all(|(key, item)| value.field(key).is_some_and(|own| item.is_covered_by(own)))
            }),
            _ => self.order_of(value).is_eq(),
        }
    }

    /// Compares `value` with the pattern, which must be a scalar.
    pub fn order_of(&self, value: JsonText<'_>) -> Ordering {
        match (value.json_type(), self) {
            (JsonType::String, JsonPattern::String(text)) => (*value.string()).cmp(text.text()),
            (found, JsonPattern::Word(wanted, word)) if found == *wanted => {
                let text = value.verbatim();
                match Number::parse(text).zip(Number::parse(word)) {
                    Some((found, wanted)) => found.order(&wanted),
                    None => text.cmp(&word[..]),
                }
            }
            // PostgreSQL sorts the empty array before every scalar.
            (JsonType::Array, _) if value.children().next().is_none() => Ordering::Less,
            (found, _) => found.cmp(&self.json_type()),
        }
    }
}
