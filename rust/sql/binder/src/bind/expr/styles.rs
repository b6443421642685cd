//! Literals whose meaning depends on `DateStyle`, `IntervalStyle` or `TimeZone`, such as `'01/02/2024'` or `'CST'`.
//!
//! A statement is read in its session's styles. A stored text is read in the default styles, in which it was written.

use aurora_datum::{Context, Datum, Function, Result, Styles, Type, Zone, with_session_zone};
use aurora_sql_plan::{Expr, ExprKind};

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
            zone: names.map_or_else(Zone::utc, |names| names.path.zone.clone()),
            ..Context::default()
        })
    }

    /// The function for a call. If an argument may name a zone that the session redefines, it is a stable one, so that
    /// nothing computes it without the session, or reads its result from an index.
    /// What a table stores keeps the usual meaning, which is the same for every writer.
    pub(crate) fn for_zone_name(
        &self,
        function: &'static Function,
        arguments: &[Expr],
    ) -> &'static Function {
        let (Some(names), Some((position, stable))) = (
            self.names.or(self.routines.names),
            with_session_zone(function),
        ) else {
            return function;
        };
        let zone = &names.path.zone;
        let may_differ = match &arguments[position].kind {
            _ if self.is_for_table() && self.level.clause != Clause::Default => false,
            ExprKind::Constant(Datum::Text(name)) => zone.redefines(name),
            ExprKind::Constant(_) => false,
            _ => zone.redefines_any(),
        };
        if may_differ { stable } else { function }
    }
}
