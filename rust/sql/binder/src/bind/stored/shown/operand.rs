//! A printed expression with what its surroundings need to know: constants, casts and parentheses.

use aurora_datum::{Coercion, Context, Datum, Modifier, Type, coercion};
use aurora_sql_syntax::string_literal;

use super::Printer;
use super::layout::Doc;
use crate::bind::expr::coerce::depends_on_session;

/// The kind of node that PostgreSQL has for an expression.
#[derive(Clone, PartialEq)]
pub(super) enum Form {
    /// A string or NULL whose type is yet to be decided.
    Literal(Option<String>),
    /// With its text without the type.
    Constant(String),
    /// With its name.
    Column(String),
    /// A column without a relation, which the name of an output column could capture.
    BareColumn(String),
    /// `t.*`, which a list would expand.
    Row,
    Call,
    /// A cast that calls a function.
    Conversion,
    /// COALESCE, NULLIF, GREATEST, LEAST, or a keyword such as CURRENT_DATE.
    Construct,
    Field,
    Element,
    /// Any other that never needs parentheses.
    Closed,
    /// With its rank if it is one of `+ - * / %`.
    Operator(Option<u8>),
    /// A subquery, or a test with IS.
    Test,
    And,
    Or,
    Not,
    /// Any other that always needs them.
    Open,
}

/// What an expression is an operand of.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Parent {
    Arithmetic { rank: u8, is_left: bool },
    And,
    Or,
    Not,
    Other,
}

#[derive(Clone)]
pub(super) struct Operand {
    pub doc: Doc,
    /// It may be a domain.
    pub ty: Type,
    pub modifier: Modifier,
    pub form: Form,
}

impl From<Operand> for Doc {
    fn from(operand: Operand) -> Doc {
        operand.doc
    }
}

impl Operand {
    pub fn new(doc: impl Into<Doc>, ty: Type, form: Form) -> Operand {
        Operand {
            doc: doc.into(),
            ty,
            modifier: Modifier::None,
            form,
        }
    }

    pub fn literal(text: Option<&str>) -> Operand {
        let shown = text.map_or("NULL".to_owned(), string_literal);
        Operand::new(shown, Type::Unknown, Form::Literal(text.map(str::to_owned)))
    }

    /// Whether it needs no parentheses in a pretty text.
    fn is_simple(&self, parent: Parent) -> bool {
        match (&self.form, parent) {
            (Form::Operator(Some(own)), Parent::Arithmetic { rank, is_left }) => {
                *own > rank || *own == rank && is_left
            }
            (Form::Operator(_) | Form::Test, _) => {
                matches!(parent, Parent::And | Parent::Or | Parent::Not)
            }
            (Form::And | Form::Not, _) => matches!(parent, Parent::And | Parent::Or),
            (Form::Or, _) => parent == Parent::Or,
            (form, _) => *form != Form::Open,
        }
    }
}

/// Whether PostgreSQL calls a function for a cast. Its other casts relabel a value, or go through its text.
fn has_cast_function(from: Type, to: Type) -> bool {
    if from.base() != from || to.base() != to || to.element().is_some() {
        return false;
    }
    match (from, to) {
        (Type::Text | Type::Varchar, Type::Text | Type::Varchar | Type::Char) => false,
        (Type::Text | Type::Varchar, Type::RegClass) | (Type::Bool, _) => true,
        _ if [from, to]
            .iter()
            .any(|ty| *ty == Type::Oid || ty.is_object_name()) =>
        {
            false
        }
        (Type::Json, Type::Jsonb) | (Type::Jsonb, Type::Json) => false,
        _ => from.is_string() == to.is_string() && from.extension().is_none(),
    }
}

/// Whether a type is that of a row, which is never cast by itself.
fn is_row(ty: Type) -> bool {
    ty.scalar() == Type::Record || ty.scalar().fields().is_some()
}

impl Printer<'_> {
    pub(super) fn type_name(&self, ty: Type, modifier: Modifier) -> String {
        self.directory.type_text(ty, modifier)
    }

    /// An operand, with the parentheses that a pretty text needs. In a plain text it has its own.
    pub(super) fn within(&self, operand: Operand, parent: Parent) -> Doc {
        match self.is_pretty && !operand.is_simple(parent) {
            true => operand.doc.enclosed(),
            false => operand.doc,
        }
    }

    /// In parentheses, unless the text is pretty.
    pub(super) fn grouped(&self, doc: Doc) -> Doc {
        if self.is_pretty { doc } else { doc.enclosed() }
    }

    /// A value as its type prints it. One that depends on the session is in its stored form already.
    pub(super) fn constant(&self, text: Option<&str>, ty: Type) -> Operand {
        let context = Context::default();
        let usual = text
            .filter(|text| !depends_on_session(text, ty) && !ty.scalar().is_object_name())
            .and_then(|text| Datum::parse(&context, text, ty).ok()?.to_text(&context));
        let (bare, needs_type) = match (usual.as_deref().or(text), ty) {
            (None, _) => ("NULL".to_owned(), true),
            (Some(text), Type::Bool) => (text.starts_with('t').to_string(), false),
            (Some(text), Type::Int4) if !text.starts_with('-') => (text.to_owned(), false),
            (Some(text), Type::Numeric) if !text.starts_with('-') && text.contains('.') => {
                (text.to_owned(), false)
            }
            (Some(text), _) => (string_literal(text), true),
        };
        let shown = match needs_type {
            true => format!("{bare}::{}", self.type_name(ty, Modifier::None)),
            false => bare.clone(),
        };
        Operand::new(shown, ty, Form::Constant(bare))
    }

    /// Gives a literal a type. Any other value stays, as where PostgreSQL hides an implicit cast.
    pub(super) fn settled(&self, value: Operand, to: Type) -> Operand {
        match &value.form {
            Form::Literal(text) if ![Type::Unknown, Type::Record].contains(&to.scalar()) => {
                self.constant(text.as_deref(), to.base())
            }
            _ => value,
        }
    }

    /// The same where that cast would give a pretty text parentheses.
    pub(super) fn with_hidden_cast(&self, value: Operand, to: Type, modifier: Modifier) -> Operand {
        let value = self.settled(value, to);
        let is_cast = ![Type::Unknown, value.ty].contains(&to)
            || ![Modifier::None, value.modifier].contains(&modifier);
        match is_cast {
            true => Operand::new(self.within(value, Parent::Other), to, Form::Closed),
            false => value,
        }
    }

    /// A value with its implicit cast.
    pub(super) fn coerced(&self, value: Operand, to: Type) -> Operand {
        let value = self.settled(value, to);
        let (from, base) = (value.ty.base(), to.base());
        let is_implicit = from == base || coercion(from, base) == Some(Coercion::Implicit);
        if value.ty == to || !is_implicit || from == Type::Unknown || is_row(from) || is_row(base) {
            return value;
        }
        let name = self.type_name(to, Modifier::None);
        self.cast(value, (to, Modifier::None), &name)
    }

    /// A value with a written cast. `name` is that of the type, with the modifier.
    pub(super) fn cast(
        &self,
        value: Operand,
        (to, modifier): (Type, Modifier),
        name: &str,
    ) -> Operand {
        let value = match (&value.form, modifier) {
            // The fields give a bare number its unit.
            (Form::Literal(Some(text)), Modifier::Fields(..)) => {
                Operand::new(Doc::default(), to, Form::Constant(string_literal(text)))
            }
            _ => self.settled(value, to),
        };
        if (value.ty, value.modifier) == (to, modifier) {
            return value;
        }
        let form = if modifier != Modifier::None || has_cast_function(value.ty, to) {
            Form::Conversion
        } else if value.is_simple(Parent::Other) {
            Form::Closed
        } else {
            Form::Open
        };
        let operand = match &value.form {
            Form::Constant(bare) if value.ty == to => bare.as_str().into(),
            Form::Row => value.doc,
            // The length is applied to a hidden cast, which has parentheses too.
            _ if self.is_pretty
                && modifier != Modifier::None
                && value.ty != to
                && !has_cast_function(value.ty, to)
                && !value.is_simple(Parent::Other) =>
            {
                value.doc.enclosed().enclosed()
            }
            _ => self.grouped(self.within(value, Parent::Other)),
        };
        Operand {
            modifier,
            ..Operand::new(doc![operand, "::", name], to, form)
        }
    }
}
