//! `citext`: text that compares without regard to case.

use std::sync::Arc;

use crate::builtins::strings::lower;
use crate::cast::rules::Coercion::Implicit;
use crate::chunked;
use crate::comparison::{equal_by, ordered_by};
use crate::error::Result;
use crate::time::Context;
use crate::types::custom::{Cast, CustomType};
use crate::types::{Category, Type};
use crate::value::Datum;
use crate::value::custom::CustomValue;

pub(crate) static CITEXT: CustomType = CustomType {
    category: Category::String,
    extension: Some("citext"),
    casts: &[
        Cast::new(CITEXT.ty(), Type::Text, Implicit, to_text),
        Cast::new(CITEXT.ty(), Type::Varchar, Implicit, to_text),
    ],
    ..CustomType::new(
        ["_citext", "citext"],
        [15_000, 15_001],
        ("citext", [15_002, 15_003, 15_004, 15_005]),
        parse,
    )
};

#[derive(Debug)]
pub(crate) struct Citext {
    pub text: Arc<str>,
    /// The text in lower case, by which it compares.
    pub folded: String,
}

fn parse(_: &Context, text: &str, _: Type) -> Result<Datum> {
    Ok(Datum::custom(Citext {
        text: chunked::shared(text)?,
        folded: lower(text)?,
    }))
}

fn to_text(_: &Context, value: &Datum) -> Result<Datum> {
    Ok(Datum::Text(value.get::<Citext>().text.clone()))
}

impl CustomValue for Citext {
    fn ty(&self) -> Type {
        CITEXT.ty()
    }

    fn text(&self, _: &Context) -> Result<String> {
        chunked::owned(&self.text)
    }

    fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        out.extend_from_slice(self.folded.as_bytes());
        Ok(())
    }

    fn collated_text(&self) -> Option<&str> {
        Some(&self.folded)
    }

    fn heap_bytes(&self) -> usize {
        self.text.len() + self.folded.len()
    }
}

equal_by!(Citext, folded);
ordered_by!(Citext, folded);
