//! Gives the literals of a new definition their values.
//!
//! In Tokyo, `at >= '2024-01-01'` is stored as `at >= '2023-12-31 15:00:00+00'::timestamptz`. A stored text is always
//! read in UTC and in the default styles.

use std::cell::RefCell;
use std::ops::Range;
use std::sync::Arc;

use aurora_datum::text_search::BuiltIn;
use aurora_datum::{Context, Datum, Error, Modifier, Result, Styles, Type, format_type};
use aurora_sql_plan::{Expr, ExprKind};
use aurora_sql_syntax::overloads::extent;
use aurora_sql_syntax::{parse_type, range_of, string_literal};
use aurora_sql_system::StoredText;
use rustc_hash::FxHashMap;
use sqlparser::ast;
use sqlparser::tokenizer::Span;

use super::{Goal, Rewrite, printed};
use crate::bind::expr::coerce::{depends_on_session, reads_clock};
use crate::bind::{Binder, Namespace};

pub(super) struct Literals {
    /// That of the session that makes the definition.
    context: Context,
    /// By the address of the text, which tells two literals with one text apart.
    all: RefCell<FxHashMap<usize, Literal>>,
    /// Those whose type is written, by their spans.
    typed: RefCell<FxHashMap<Span, Typed>>,
}

struct Literal {
    text: Arc<str>,
    span: Span,
    /// Its value in each type that it was read as. `None` stands for a value that is computed at each use.
    readings: Vec<(Type, Option<Datum>)>,
}

enum Typed {
    /// By a syntax that stays.
    InPlace,
    /// By a name before it. Has the bytes of both, and the name.
    Prefixed(Range<usize>, String),
}

impl Literals {
    fn new(names: &Namespace<'_>) -> Literals {
        Literals {
            context: names.context.cloned().unwrap_or_default(),
            all: RefCell::default(),
            typed: RefCell::default(),
        }
    }

    /// The literal in its new form, and the type to cast it to. `None` if it stays.
    fn spelled(&self, literal: &Literal) -> Option<(String, Option<Type>)> {
        // Of several readings, only an instant has all that the others need, and only in the zone in which it was read.
        let instant = literal.readings.iter().find(|of| of.0 == Type::TimestampTz);
        let (ty, value) = instant.or(literal.readings.first())?;
        let is_alone = literal.readings.iter().all(|of| of.0 == *ty);
        let context = match is_alone {
            true => Context::default(),
            false => Context {
                styles: Styles::default(),
                ..self.context.clone()
            },
        };
        let has_plain_name = is_alone && !ty.is_defined() && ty.extension().is_none();
        let text = match value {
            Some(value) => string_literal(&value.to_text(&context)?),
            None if has_plain_name => format!("{}::TEXT", string_literal(&literal.text)),
            None => return None,
        };
        Some((text, has_plain_name.then_some(*ty)))
    }

    fn add_edits(&self, rewrite: &Rewrite<'_>, text: &str) -> Result<()> {
        let typed = self.typed.take();
        for literal in self.all.take().into_values() {
            let Some((value, ty)) = self.spelled(&literal) else {
                continue;
            };
            let own = range_of(text, literal.span).filter(|range| {
                (text.get(range.clone())).is_some_and(|written| written.ends_with(['\'', '$']))
            });
            match (typed.get(&literal.span), ty) {
                (Some(Typed::Prefixed(both, name)), _) => {
                    rewrite.edit(Some(both.clone()), format!("{value}::{name}"))
                }
                (None, Some(ty)) => {
                    let name = parse_type(&format_type(ty, Modifier::None))?;
                    rewrite.edit(own, format!("{value}::{name}"))
                }
                _ => rewrite.edit(own, value),
            }
        }
        Ok(())
    }
}

/// A printed text with the values of its literals. `bind` parses and binds the binder's text.
pub(in crate::bind) fn with_constants(
    names: &Namespace<'_>,
    text: &str,
    bind: &dyn Fn(&mut Binder<'_>) -> Result<()>,
) -> Result<String> {
    if !text.contains(['\'', '$', '.']) {
        return Ok(text.to_owned());
    }
    let mut binder = Binder::new(text, Some(names));
    binder.rewrite = Some(Rewrite::new(Goal::Constants(Literals::new(names)), 0));
    bind(&mut binder).map_err(Error::without_position)?;
    binder.text_with_constants()
}

/// The same for a text whose names are recorded already.
pub fn with_stored_constants(names: &Namespace<'_>, stored: StoredText<'_>) -> Result<String> {
    let (text, goal) = (printed(stored)?, Goal::Constants(Literals::new(names)));
    let mut binder = Binder::for_rewrite((&text, names), stored, goal);
    binder.stored_text(stored)?;
    binder.text_with_constants()
}

impl Binder<'_> {
    fn text_with_constants(&self) -> Result<String> {
        let Some(rewrite) = self.rewrite.as_deref() else {
            return Ok(self.text.to_owned());
        };
        if let Goal::Constants(literals) = &rewrite.goal {
            literals.add_edits(rewrite, self.text)?;
        }
        Ok(rewrite.apply(self.text))
    }

    fn literals(&self) -> Option<&Literals> {
        match &self.rewriting()?.goal {
            Goal::Constants(literals) => Some(literals),
            _ => None,
        }
    }

    /// Notes a literal whose type is yet to be decided.
    pub(in crate::bind) fn note_literal(&self, span: Span, value: &Expr) {
        if let (Some(literals), ExprKind::Constant(Datum::Text(text)), Type::Unknown) =
            (self.literals(), &value.kind, value.ty)
        {
            let literal = Literal {
                text: text.clone(),
                span,
                readings: Vec::new(),
            };
            let mut all = literals.all.borrow_mut();
            all.insert(text.as_ptr().addr(), literal);
        }
    }

    /// Notes a node that has been bound. In a new definition, only a literal and what gives one its type count.
    pub(in crate::bind) fn note_node(&self, tree: &ast::Expr, value: &Expr) {
        let Some(literals) = self.literals() else {
            return self.note_type(tree, value);
        };
        let span_of = |tree: &ast::Expr| match tree {
            ast::Expr::Value(literal) => Some(literal.span),
            _ => None,
        };
        let (span, prefix) = match tree {
            ast::Expr::Value(literal) => return self.note_literal(literal.span, value),
            ast::Expr::Cast { expr, .. } => (span_of(expr), None),
            ast::Expr::TypedString(of) => (Some(of.value.span), Some(of.data_type.to_string())),
            ast::Expr::Interval(of) => (
                span_of(&of.value),
                of.leading_field.is_none().then(|| "INTERVAL".to_owned()),
            ),
            _ => return,
        };
        let prefixed = prefix.and_then(|name| {
            let (start, end) = extent(self.text, tree)?;
            Some(Typed::Prefixed(start..end, name))
        });
        let typed = prefixed.unwrap_or(Typed::InPlace);
        let mut all = literals.typed.borrow_mut();
        all.extend(span.map(|span| (span, typed)));
    }

    /// Notes that a literal is read as a type. `read` gives its value in a context.
    pub(in crate::bind) fn note_reading(
        &self,
        text: &str,
        ty: Type,
        read: &dyn Fn(&Context) -> Result<Datum>,
    ) {
        let Some(literals) = self.literals() else {
            return;
        };
        let mut all = literals.all.borrow_mut();
        let (Some(literal), Ok(value)) =
            (all.get_mut(&text.as_ptr().addr()), read(&literals.context))
        else {
            return;
        };
        // A context without a clock cannot fix the meaning of `now`.
        if reads_clock(text, ty) && literals.context.transaction_us == 0 {
            literal.readings.push((ty, None));
        } else if depends_on_session(text, ty)
            || matches!(ty.scalar().category_letter(), "D" | "T")
            || ty.scalar().is_object_name()
                && !(ty == Type::RegConfig && BuiltIn::named(text).is_some())
            || read(&Context::default()).ok().as_ref() != Some(&value)
        {
            literal.readings.push((ty, Some(value)));
        }
    }
}
