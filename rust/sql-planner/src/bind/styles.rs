//! Literals whose meaning depends on `DateStyle` or `IntervalStyle`, such as `'01/02/2024'`.
//!
//! A statement is read in its session's styles. The stored text of a view, a default or a check is read in the default
//! styles, so that it means the same to every session and in a dump.

use aurora_datum::{Context, Datum, Error, Result, Styles, Type};

use crate::bind::Binder;
use crate::bind::coerce::depends_on_session;
use crate::bind::scope::Clause;

impl Binder<'_> {
    pub(super) fn read_literal(&self, text: &str, ty: Type) -> Result<Datum> {
        self.read_styled(text, ty, &|context| Datum::parse(context, text, ty))
    }

    pub(super) fn read_styled(
        &self,
        text: &str,
        ty: Type,
        read: &dyn Fn(&Context) -> Result<Datum>,
    ) -> Result<Datum> {
        let standard = read(&Context::default());
        let styles = self.names.map(|names| names.path.styles);
        let Some(styles) = styles.filter(|styles| *styles != Styles::default()) else {
            return standard;
        };
        let own = read(&Context {
            styles,
            ..Context::default()
        });
        // The caller stores a constant default as its value.
        let is_default = matches!(self.level.clause, Clause::Default);
        let is_stored = !self.views.is_empty() || self.is_statement && is_default;
        let will_be_stored = self.defines_view || !self.is_statement && !is_default;
        if !is_stored && (!will_be_stored || own.is_err())
            || own.as_ref().ok() == standard.as_ref().ok()
        {
            return own;
        }
        if is_stored && !depends_on_session(text, ty) {
            return standard;
        }
        let what = format!(
            "the ambiguous literal '{text}' in a definition, under this DateStyle or IntervalStyle,"
        );
        Err(Error::unsupported(what).with_hint("write it in ISO 8601"))
    }
}
