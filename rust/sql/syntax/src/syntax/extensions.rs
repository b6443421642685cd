//! CREATE EXTENSION and ALTER EXTENSION, and the calls of extensions in stored text.

use aurora_datum::{Error, Result};

use super::object_tree::{Creation, ObjectAction, ObjectStatement};
use super::reader::Reader;
use super::stored::{edited, is_at, path_at};
use crate::error::repeated_option;

impl Reader<'_> {
    pub(super) fn create_extension(&mut self) -> Result<ObjectStatement> {
        let (is_optional, name) = (self.take("if not exists"), vec![self.identifier()?]);
        let (mut schema, mut version) = (None, None);
        self.take("with");
        loop {
            let earlier = if self.take("schema") {
                schema.replace(self.identifier()?)
            } else if self.take("version") {
                version.replace(self.value()?)
            } else if self.take("cascade") {
                // No extension requires another.
                None
            } else {
                let what = Creation::Extension { schema, version };
                return Ok(ObjectStatement::Create {
                    name,
                    is_optional,
                    what,
                });
            };
            if earlier.is_some() {
                return repeated_option();
            }
        }
    }

    pub(super) fn extension_action(&mut self) -> Result<ObjectAction> {
        if self.take("set schema") {
            return self.identifier().map(ObjectAction::SetSchema);
        } else if self.take("add") || self.take("drop") {
            return Err(Error::unsupported("changing the members of an extension"));
        }
        self.expect_word("update")?;
        self.read_after("to", Self::value)
            .map(ObjectAction::UpdateExtension)
    }
}

/// Replaces the names of called functions. `replace` gets the parts of each name.
pub fn with_function_names(text: &str, replace: &dyn Fn(&[String]) -> Option<String>) -> String {
    edited(text, |pieces, at| {
        let path = path_at(pieces, at);
        let count = (2 * path.len()).checked_sub(1)?;
        // An alias or a WITH query has its columns in parentheses too.
        let is_other = is_at(
            pieces,
            at.checked_sub(1),
            &[".", ")", "as", "with", "recursive"],
        );
        (is_at(pieces, Some(at + count), &["("]) && !is_other).then_some(())?;
        Some((count, replace(&path)?))
    })
}
