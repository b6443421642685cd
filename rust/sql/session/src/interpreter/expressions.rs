//! Computes the expressions of a routine, and hands its statements to the backend.

use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use aurora_datum::{Datum, Result, SqlState, Type, interrupt};
use aurora_sql_binder::{Meaning, ParameterNames, ValueType, bind_named};
use aurora_sql_plan::{Expr, ExprKind};
use aurora_sql_syntax::error::{fail, syntax_error};
use aurora_sql_syntax::program::{Query, SqlId};
use aurora_sql_syntax::{Dialect, Parsed, first_word, statements};
use sqlparser::ast;

use super::backend::{Answer, Backend, Embedded, Origin, Wanted};
use super::call_stack::{Waiting, statement_line, with_line};
use super::frame::Frame;
use super::instance::Variant;
use super::simple::{Simple, Source};

/// A text that needs more variants runs as a statement each time.
const VARIANTS_MAX: usize = 8;

/// The work of a small statement, in the units of [`interrupt::spend`].
const STATEMENT_UNITS: usize = 1 << 12;

static NEXT_VERSION: AtomicU64 = AtomicU64::new(1);

/// What is done with a statement.
type Use<'u, T> = &'u mut dyn FnMut(&mut dyn Backend, Embedded<'_>) -> Result<T>;

impl<'a> Frame<'a> {
    /// Renews what depends on the transaction, the settings and the schema.
    #[cold]
    pub fn renew(&mut self) -> Result<()> {
        self.evaluator = self.backend.evaluator()?;
        self.version = if self.backend.has_same_names()? {
            0
        } else {
            NEXT_VERSION.fetch_add(1, Ordering::Relaxed)
        };
        self.is_outdated = false;
        Ok(())
    }

    /// The variant of a text for the present types of the variables, unless it has too many.
    fn kept_variant(&mut self, id: SqlId, is_value: bool) -> Result<Option<&'a Variant>> {
        let mut link = &self.instance.variants[id];
        for _ in 0..VARIANTS_MAX {
            let variant = match link.get() {
                Some(variant) => variant,
                None => {
                    let new = self.new_variant(id, is_value)?;
                    link.get_or_init(|| new)
                }
            };
            if (!is_value || variant.version == self.version) && variant.fits(&self.types) {
                return Ok(Some(variant));
            }
            link = &variant.next;
        }
        Ok(None)
    }

    #[cold]
    fn new_variant(&mut self, id: SqlId, is_value: bool) -> Result<Box<Variant>> {
        let (mut variant, text) = (
            self.instance.variant(id, &self.types),
            &self.instance.program.texts[id].text,
        );
        // Later calls use the variant too, and a routine that this one has called may have changed the schema.
        if is_value && self.version == 0 {
            self.renew()?;
        }
        variant.version = self.version;
        if is_value && self.instance.is_mysql() {
            // Only an expression that names nothing but variables is bound here. Any other runs, or fails, as a statement.
            let bound = self
                .backend
                .bind(&|names| match Dialect::MySql.parse(text)? {
                    Parsed::Sql(tree) if Dialect::MySql.parameter_count(text) == 0 => {
                        bind_named(text, &tree, names, &variant.names)
                    }
                    _ => syntax_error("the expression needs a session"),
                });
            variant.simple = bound.ok().and_then(|statement| {
                Simple::of(
                    statement,
                    &variant.names,
                    &variant.sources,
                    self.types.len(),
                )
            });
            interrupt::confirm()?;
        } else if is_value && first_word(text).eq_ignore_ascii_case("select") {
            let statement = self
                .backend
                .bind(&|names| match Dialect::Postgres.parse(text)? {
                    Parsed::Sql(tree) if matches!(*tree, ast::Statement::Query(_)) => {
                        bind_named(text, &tree, names, &variant.names)
                    }
                    _ => syntax_error("an expression cannot have INTO"),
                })?;
            variant.simple = Simple::of(
                statement,
                &variant.names,
                &variant.sources,
                self.types.len(),
            );
            interrupt::confirm()?;
        }
        Ok(Box::new(variant))
    }

    /// The form of an expression that needs no statement, if it has one.
    #[inline]
    pub fn simple(&mut self, id: SqlId) -> Result<Option<&'a Simple>> {
        if self.is_outdated {
            self.renew()?;
        }
        if let Some(first) = self.instance.variants[id].get()
            && first.version == self.version
            && first.fits_any_types()
        {
            return Ok(first.simple.as_ref());
        }
        Ok(self
            .kept_variant(id, true)?
            .and_then(|variant| variant.simple.as_ref()))
    }

    /// Computes a simple expression, or a part of it.
    pub fn compute(&mut self, simple: &Simple, expr: &Expr) -> Result<Datum> {
        self.evaluator
            .check_privileges(&simple.statement, self.host)?;
        // Nearly every trigger ends with one of these, as in `RETURN NEW`.
        match &expr.kind {
            ExprKind::Constant(Datum::Null) => return Ok(Datum::Null),
            ExprKind::Slot(variable) => {
                let value = &self.values[*variable];
                return value.spend_if_large().map(|()| value.clone());
            }
            _ => {}
        }
        if !simple.is_pure {
            self.require_earlier_writes()?;
        }
        if self.values.len() < simple.slot_count {
            self.values.resize(simple.slot_count, Datum::Null);
        }
        if self.instance.is_mysql() {
            // NOW() advances from one statement of a procedure to the next.
            return self.backend.evaluator()?.within(&simple.statement).value(
                expr,
                &mut self.values,
                self.host,
            );
        }
        let mut compute = || self.evaluator.value(expr, &mut self.values, self.host);
        if simple.statement.needs.routines.is_none() {
            return compute();
        }
        let _waiting = Waiting::at(&self.instance.title, self.place, None);
        let value = self.backend.calling(&mut compute);
        self.note_settings();
        value
    }

    /// Notices if the last statement has changed a setting.
    pub fn note_settings(&mut self) {
        self.is_outdated |=
            !Arc::ptr_eq(self.backend.settings(), &self.evaluator.inputs().settings);
    }

    #[inline]
    pub fn evaluate(&mut self, id: SqlId) -> Result<(Datum, Cow<'a, ValueType>)> {
        let Some(simple) = self.simple(id)? else {
            return self
                .only_value(id)
                .map(|(value, ty)| (value, Cow::Owned(ty)));
        };
        let value = match (self.number(simple), &simple.ty.ty) {
            (Some(number), Type::Bool) => Datum::Bool(number != 0),
            (Some(number), _) => Datum::Int(number),
            (None, _) => self.compute(simple, &simple.expr)?,
        };
        Ok((value, Cow::Borrowed(&simple.ty)))
    }

    #[inline]
    pub fn number(&self, simple: &Simple) -> Option<i64> {
        simple.arithmetic.as_ref()?.value(&self.values)
    }

    fn only_value(&mut self, id: SqlId) -> Result<(Datum, ValueType)> {
        let mut answer = self.query(&Query::Written(id), Wanted::First(2))?;
        let ty = match answer.columns().unwrap_or_default() {
            [only] if self.instance.is_mysql() => ValueType::shaped(only.ty, only.shape),
            [only] => only.ty.into(),
            columns => return syntax_error(format!("query returned {} columns", columns.len())),
        };
        if answer.rows.len() > 1 {
            return fail(
                SqlState::CARDINALITY_VIOLATION,
                "query returned more than one row",
            );
        }
        Ok((answer.first_row()?.first().cloned().unwrap_or_default(), ty))
    }

    pub fn evaluate_as(&mut self, id: SqlId, ty: Type) -> Result<Datum> {
        let (value, own) = self.evaluate(id)?;
        self.convert(value, &own, &ty.into())
    }

    #[inline]
    pub fn holds(&mut self, condition: SqlId) -> Result<bool> {
        if let Some(simple) = self.simple(condition)?
            && let (Some(truth), Type::Bool) = (self.number(simple), &simple.ty.ty)
        {
            return Ok(truth != 0);
        }
        Ok(matches!(
            self.evaluate_as(condition, Type::Bool)?,
            Datum::Bool(true)
        ))
    }

    /// An integer that must not be null.
    pub fn integer(&mut self, id: SqlId, what: &str) -> Result<i64> {
        match self.evaluate_as(id, Type::Int4)? {
            Datum::Int(number) => Ok(number),
            _ => fail(
                SqlState::NULL_VALUE_NOT_ALLOWED,
                format!("{what} cannot be null"),
            ),
        }
    }

    /// The text of a value of any type; `None` for null.
    pub fn text(&mut self, id: SqlId) -> Result<Option<String>> {
        let value = self.evaluate(id)?.0;
        aurora_memory::reserve(3 * value.heap_bytes())?;
        value.try_text(self.context())
    }

    pub fn query(&mut self, query: &Query, wanted: Wanted) -> Result<Answer> {
        self.answer(query, &mut |backend, statement| {
            backend.run(statement, wanted)
        })
    }

    pub fn answer(&mut self, query: &Query, run: Use<'_, Answer>) -> Result<Answer> {
        let answer = self.with_statements(query, run)?;
        self.is_outdated |= !matches!(
            (query, &answer.origin),
            (Query::Written(_), Origin::Plan(_))
        );
        Ok(answer)
    }

    fn value_at(&self, (variable, position): Source) -> Datum {
        match (&self.values[variable], position) {
            (Datum::Record(record), Some(position)) => record.values[position].clone(),
            (value, _) => value.clone(),
        }
    }

    /// Does something with each statement of a query, and returns the last result. Only a computed text can have several.
    pub fn with_statements<T>(&mut self, query: &Query, action: Use<'_, T>) -> Result<T> {
        self.require_earlier_writes()?;
        let (script, parameters) = match query {
            Query::Computed(text, parameters) => (self.text(*text)?, parameters),
            Query::Written(id) => {
                let instance = self.instance;
                let own;
                let variant = match self.kept_variant(*id, false)? {
                    Some(kept) => kept,
                    None => {
                        own = instance.variant(*id, &self.types);
                        &own
                    }
                };
                let values = variant
                    .sources
                    .iter()
                    .map(|source| self.value_at(*source))
                    .collect();
                let statement = Embedded {
                    text: &instance.program.texts[*id].text,
                    names: &variant.names,
                    values,
                    is_written: true,
                };
                return self.hand_over(statement, &variant.line, action);
            }
        };
        let Some(script) = script else {
            return fail(
                SqlState::NULL_VALUE_NOT_ALLOWED,
                "query string argument of EXECUTE is null",
            );
        };
        let (mut names, mut values) = (ParameterNames::default(), Vec::new());
        for (index, parameter) in parameters.iter().enumerate() {
            let (value, ty) = self.evaluate(*parameter)?;
            names
                .names
                .push((vec![format!("${}", index + 1)], Meaning::Value(index)));
            names.types.push(ty.into_owned());
            values.push(value);
        }
        let (names, line) = (
            &self.instance.with_tables(names),
            statement_line(&script, false),
        );
        let mut run = |text: &str| {
            self.hand_over(
                Embedded {
                    text,
                    names,
                    values: values.clone(),
                    is_written: false,
                },
                &line,
                action,
            )
        };
        let mut texts = statements(&script);
        let first = run(texts.next().unwrap_or_default())?;
        texts.try_fold(first, |_, text| run(text))
    }

    fn hand_over<T>(
        &mut self,
        mut statement: Embedded<'_>,
        line: &Arc<str>,
        action: Use<'_, T>,
    ) -> Result<T> {
        interrupt::spend(STATEMENT_UNITS)?;
        let tables = self
            .trigger
            .iter()
            .flat_map(|trigger| trigger.transition_tables);
        statement
            .values
            .extend(tables.map(|(_, rows)| rows.clone()));
        let line = Some(line).filter(|_| !self.instance.title.is_sql);
        let _waiting = Waiting::at(&self.instance.title, self.place, line);
        let result = action(self.backend, statement);
        self.note_settings();
        result.map_err(|error| {
            line.iter()
                .fold(error, |error, line| with_line(error, line))
        })
    }
}
