//! Validates and queries JSON text without building a tree.

mod number;
mod pattern;
mod text;
mod validate;

pub(crate) use number::Number;
pub(crate) use pattern::JsonPattern;
pub(crate) use text::{JsonText, JsonType, Needle};
pub(crate) use validate::check_json;
