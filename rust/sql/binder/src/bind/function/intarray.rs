//! Chooses between the built-in operators of arrays and those of `intarray`, which differ for null elements.
//!
//! A statement gets those that its search path reaches. A stored text keeps the choice in its marks, so one from before
//! the extension has the built-in ones.

use aurora_datum::{Extension, Result, Type};

use crate::bind::Binder;

/// What a mark or a schema's name says about an operator.
#[derive(Default)]
pub(crate) struct Choice {
    /// Whether the operator that is bound next has the extension's mark.
    pub is_marked: bool,
    /// Whether the operator that is being bound must be the extension's, or must not.
    pub is_of_extension: Option<bool>,
}

impl Binder<'_> {
    /// Whether the extension's operators compete with the built-in ones for some operands.
    pub(super) fn reaches_intarray(&self, operands: &[Type]) -> Result<bool> {
        let has_integers = |ty: &Type| matches!(ty.element(), Some(Type::Int2 | Type::Int4));
        if !operands.iter().any(has_integers)
            || operands.iter().any(|ty| ty.is_vector())
            || self.is_mysql()
        {
            return Ok(false);
        }
        let is_stored = self.is_in_stored_text() || self.in_domain.stored.is_some();
        match self.intarray_choice.is_of_extension {
            Some(is_chosen) if is_stored || !is_chosen => Ok(is_chosen),
            Some(_) => Ok(self.has_extension(Extension::INTARRAY)),
            None if is_stored => Ok(false),
            None => self.reaches(Extension::INTARRAY, &[Extension::INTARRAY.to_owned()]),
        }
    }
}
