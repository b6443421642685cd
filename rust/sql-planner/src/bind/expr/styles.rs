//! Literals whose meaning depends on `DateStyle` or `IntervalStyle`, such as `'01/02/2024'`.
//!
//! A statement is read in its session's styles. The stored text of a view, a default or a check is read in the default
//! styles, so that it means the same to every session and in a dump.

use aurora_datum::{Context, DateOrder, Datum, Error, Result, Styles, Type, Zone};

use crate::bind::Binder;
use crate::bind::expr::coerce::depends_on_session;
use crate::bind::scope::Clause;
use crate::plan::{Expr, ExprKind};

impl Binder<'_> {
    /// An ambiguous `timestamptz` of a stored definition in ISO form. It is read only when the statement runs, for the sake
    /// of the session's time zone, and would then follow the session's `DateStyle` too.
    pub(crate) fn in_iso_form(&self, value: &Expr, ty: Type) -> Option<Expr> {
        let (ExprKind::Constant(Datum::Text(text)), Type::Unknown, Type::TimestampTz, true) =
            (&value.kind, value.ty, ty, self.is_in_stored_text())
        else {
            return None;
        };
        let read = |date_order, zone| {
            let styles = Styles {
                date_order,
                ..Styles::default()
            };
            Datum::parse(
                &Context {
                    zone,
                    styles,
                    ..Context::default()
                },
                text,
                ty,
            )
            .ok()
        };
        let [standard, others @ ..] =
            [DateOrder::Mdy, DateOrder::Dmy, DateOrder::Ymd].map(|order| read(order, Zone::utc()));
        if others.iter().all(|other| *other == standard) {
            return None;
        }
        let has_zone = read(DateOrder::Mdy, Zone::named("1").ok()?) == standard;
        let context = Context::default();
        let iso = Datum::parse(&context, text, if has_zone { ty } else { Type::Timestamp })
            .ok()?
            .to_text(&context)?;
        Some(Expr::constant(Datum::text(iso), Type::Unknown))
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
        let is_stored = self.is_in_stored_text();
        let will_be_stored = self.keeps_text || !self.is_statement && !is_default;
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
