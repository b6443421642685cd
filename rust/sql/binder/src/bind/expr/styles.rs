//! Literals whose meaning depends on `DateStyle` or `IntervalStyle`, such as `'01/02/2024'`.
//!
//! A statement is read in its session's styles. A stored text is read in the default styles, in which it was written.

use aurora_datum::{Context, Datum, Result, Styles, Type};

use crate::bind::Binder;
use crate::bind::scope::Clause;

impl Binder<'_> {
    /// Whether the text is that of a definition whose literals got their values when it was stored.
    pub(crate) fn has_constants(&self) -> bool {
        // Without names, the binder may also be converting a value of a statement.
        let is_stored = match self.names {
            Some(_) => self.is_in_stored_text(),
            None => self.in_domain.stored.is_some() || self.level.clause == Clause::Default,
        };
        is_stored && !self.is_mysql()
    }

    pub(crate) fn read_literal(&self, text: &str, ty: Type) -> Result<Datum> {
        self.read_styled(text, ty, &|context| Datum::parse(context, text, ty))
    }

    pub(crate) fn read_styled(
        &self,
        text: &str,
        ty: Type,
        read: &dyn Fn(&Context) -> Result<Datum>,
    ) -> Result<Datum> {
        self.note_reading(text, ty, read);
        let names = self.names.filter(|_| !self.is_in_stored_text());
        read(&Context {
            styles: names.map_or_else(Styles::default, |names| names.path.styles),
            ..Context::default()
        })
    }
}
