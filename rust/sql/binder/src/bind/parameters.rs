//! The types of parameters that a statement does not declare.
//!
//! A parameter takes its type from the first use that needs one, and later uses see that type. "First" is the order in
//! which PostgreSQL reads the clauses, so [`Binder::infers_parameters`] makes the binder follow it.
//!
//! PostgreSQL rejects a statement that gives a parameter two types, or leaves a use without one. The binder only records
//! that: a client gets the error when it prepares the statement, but the Python API cannot declare types, and runs it.

use aurora_datum::{Declared, Error, Function, Result, SqlState, Type, coercion};
use aurora_sql_plan::{Expr, ExprKind, Inferred};
use sqlparser::ast;

use crate::bind::Binder;
use crate::bind::scope::Clause;

const AMBIGUOUS_PARAMETER: SqlState = SqlState("42P08");

#[derive(Default)]
pub(super) struct Inference {
    /// One for each parameter. Empty if all have declared types.
    all: Vec<Uses>,
    /// The message about the first parameter that got two types.
    conflict: Option<String>,
}

#[derive(Clone, Default)]
struct Uses {
    count: usize,
    /// The number of those that accept any type, and have found none.
    untyped: usize,
    /// Whether it is `text` only because such a use needs a value.
    is_guessed: bool,
    /// A type like `regclass`. The value is then the name of the object, as text.
    object_type: Option<Type>,
    /// What a client is told, if that is not the type of the value.
    described: Option<Type>,
}

impl Inference {
    pub fn new(declared: &[Type]) -> Inference {
        let has_unknown = declared.contains(&Type::Unknown);
        Inference {
            all: vec![Uses::default(); if has_unknown { declared.len() } else { 0 }],
            conflict: None,
        }
    }

    /// A mismatch of types is put down to a parameter that is used again after it has become `text` by a guess.
    pub fn explain(&self, error: Error) -> Error {
        let is_mismatch =
            [SqlState::UNDEFINED_FUNCTION, SqlState::DATATYPE_MISMATCH].contains(&error.state());
        match self
            .all
            .iter()
            .position(|uses| uses.is_guessed && uses.untyped < uses.count)
        {
            Some(index) if is_mismatch => Error::new(AMBIGUOUS_PARAMETER, undetermined(index))
                .with_detail(format!("As text: {}.", error.message()))
                .with_hint("cast its first use"),
            _ => error,
        }
    }
}

fn undetermined(index: usize) -> String {
    format!("could not determine data type of parameter ${}", index + 1)
}

/// The index of a parameter, if the value is a use of it that has no type yet.
pub(super) fn untyped_parameter(value: &Expr) -> Option<usize> {
    match value.kind {
        ExprKind::Parameter(index) if value.ty == Type::Unknown => Some(index),
        _ => None,
    }
}

impl Binder<'_> {
    /// Whether the order in which the clauses are bound can decide the type of a parameter.
    pub(super) fn infers_parameters(&self) -> bool {
        !self.inference.all.is_empty() && !self.is_mysql() && self.views.is_empty()
    }

    /// Counts a use. Returns the type like `regclass` that an earlier one has given the parameter, if any.
    pub(super) fn note_use(&mut self, index: usize) -> Option<Type> {
        let uses = self.inference.all.get_mut(index)?;
        uses.count += 1;
        uses.object_type
    }

    /// Sets the type of a parameter that was untyped when this reference was bound. Another reference may have set it since.
    pub(super) fn deduce(&mut self, index: usize, ty: Type) -> Result<()> {
        let known = self.parameters[index];
        if known == Type::Unknown {
            self.parameters[index] = ty;
        } else if ty != known && ty != Type::Unknown && !self.is_mysql() {
            let message = format!(
                "inconsistent types deduced for parameter ${}: {known} versus {ty}; cast its first use",
                index + 1
            );
            if coercion(known, ty).is_none() {
                return Err(Error::new(AMBIGUOUS_PARAMETER, message));
            }
            self.inference.conflict.get_or_insert(message);
        }
        Ok(())
    }

    /// Notes that a value is about to be cast to a type like `regclass`.
    pub(super) fn deduce_object_type(&mut self, value: &Expr, ty: Type) {
        if let Some(uses) = self.uses_of_undecided(value) {
            uses.object_type = Some(ty);
            uses.described.get_or_insert(ty);
        }
    }

    /// Notes that a value is about to be cast to a declared type. A parameter keeps a domain only in its description.
    pub(super) fn deduce_domain(&mut self, value: &Expr, declared: Type) {
        if declared != declared.base() && !declared.base().scalar().is_object_name() {
            self.describe_as(value, declared);
        }
    }

    pub(super) fn describe_as(&mut self, value: &Expr, ty: Type) {
        if let Some(uses) = self.uses_of_undecided(value) {
            uses.described = Some(ty);
        }
    }

    fn uses_of_undecided(&mut self, value: &Expr) -> Option<&mut Uses> {
        let index = untyped_parameter(value).filter(|at| self.parameters[*at] == Type::Unknown)?;
        self.inference.all.get_mut(index)
    }

    /// Notes a value in a place that accepts any type, and so decides none.
    pub(super) fn leave_untyped(&mut self, value: &Expr) {
        if let ExprKind::Parameter(index) = value.kind
            && let Some(uses) = self.inference.all.get_mut(index)
            && (value.ty == Type::Unknown || uses.is_guessed)
        {
            uses.untyped += 1;
        }
        self.leave_fields_untyped(value);
    }

    /// The same for the fields, if the value is a row constructor that is neither compared nor cast.
    pub(super) fn leave_fields_untyped(&mut self, value: &Expr) {
        if let ExprKind::Record(_, fields) = &value.kind {
            for field in fields {
                aurora_sql_syntax::recurse(|| self.leave_untyped(field));
            }
        }
    }

    /// The same for the arguments of a function's parameters of type `any`.
    pub(super) fn leave_arguments_untyped(&mut self, function: &Function, arguments: &[Expr]) {
        for (at, argument) in arguments.iter().enumerate() {
            if function.parameter(at) == Declared::Any {
                self.leave_untyped(argument);
                if let Some(uses) = self.uses_of_undecided(argument) {
                    uses.is_guessed = true;
                }
            }
        }
    }

    /// A value as it would be if it were bound again now.
    pub(super) fn with_deduced_types(&self, mut value: Expr) -> Expr {
        let refresh = |value: &mut Expr| {
            if let Some(index) = untyped_parameter(value)
                && self
                    .inference
                    .all
                    .get(index)
                    .is_none_or(|of| of.object_type.is_none())
            {
                value.ty = self.parameters[index].base();
            }
        };
        match &mut value.kind {
            ExprKind::Record(_, fields) => fields.iter_mut().for_each(refresh),
            _ => refresh(&mut value),
        }
        value
    }

    /// Lets a list decide types ahead of its turn. Its errors are reported when it is bound again.
    pub(super) fn infer_from(&mut self, items: &[ast::SelectItem]) {
        for item in items {
            if let ast::SelectItem::UnnamedExpr(expr)
            | ast::SelectItem::ExprWithAlias { expr, .. } = item
            {
                let _ = self.expr_in(Clause::Plain("RETURNING"), expr);
            }
        }
    }

    /// What has been found out, once the statement is bound.
    pub(super) fn inferred(&mut self) -> Inferred {
        if self.is_mysql() {
            return Inferred::default();
        }
        let Inference { all, conflict } = std::mem::take(&mut self.inference);
        let fault = |state, index: Option<usize>| Some((state, undetermined(index?)));
        let is_partly_typed = |uses: &Uses| (1..uses.count).contains(&uses.untyped);
        let is_never_typed = |(uses, ty): (&Uses, &Type)| {
            uses.untyped > 0 || uses.count == 0 && *ty == Type::Unknown
        };
        let never_typed = all.iter().zip(&self.parameters).position(is_never_typed);
        let described = |(index, uses): (usize, &Uses)| Some((index, uses.described?));
        Inferred {
            described: all.iter().enumerate().filter_map(described).collect(),
            fault: (conflict.map(|message| (AMBIGUOUS_PARAMETER, message)))
                .or_else(|| fault(AMBIGUOUS_PARAMETER, all.iter().position(is_partly_typed)))
                .or_else(|| fault(SqlState::INDETERMINATE_DATATYPE, never_typed)),
        }
    }
}
