//! Lets `citext` fall back to `text` where the search for an operator or a function does not reach its extension.
//!
//! The type has an implicit cast to `text`. So with another search path, PostgreSQL compares it with regard to case. A
//! stored text keeps the choice in its marks.

use aurora_datum::{Extension, Result, Type};
use aurora_sql_catalog::PG_CATALOG;
use aurora_sql_plan::Expr;
use aurora_sql_syntax::overloads::{AS_TEXT, marked_extension};
use sqlparser::ast;

use super::overloads::scalar_extension;
use crate::bind::Binder;

const CITEXT: &str = "citext";

/// What a mark or a schema's name says about the overloads within a node.
#[derive(Clone, Copy)]
pub(crate) struct Choice {
    is_citext: bool,
    /// The number of open views. It says nothing about a view that the node reads.
    depth: usize,
}

fn is_citext(value: &Expr) -> bool {
    scalar_extension(value.ty) == Some(CITEXT)
}

impl Binder<'_> {
    fn choosing<T>(&mut self, is_citext: Option<bool>, bind: impl FnOnce(&mut Self) -> T) -> T {
        let (depth, outer) = (self.views.len(), self.citext_choice);
        let own = is_citext.map(|is_citext| Choice { is_citext, depth });
        self.citext_choice = own.or(outer);
        let bound = bind(self);
        self.citext_choice = outer;
        bound
    }

    /// Binds what a mark encloses.
    pub(crate) fn marked_value(&mut self, mark: &ast::Function, inner: &ast::Expr) -> Result<Expr> {
        self.intarray_choice.is_marked = marked_extension(mark) == Some(Extension::INTARRAY)
            && matches!(
                inner,
                ast::Expr::BinaryOp { .. } | ast::Expr::AnyOp { .. } | ast::Expr::AllOp { .. }
            );
        let extension = marked_extension(mark).filter(|of| [CITEXT, AS_TEXT].contains(of));
        self.choosing(extension.map(|of| of == CITEXT), |binder| {
            binder.expr(inner)
        })
    }

    /// Binds the use of an operator, which may name its schema.
    pub(crate) fn with_operator(
        &mut self,
        operator: &ast::BinaryOperator,
        bind: impl FnOnce(&mut Self) -> Result<Expr>,
    ) -> Result<Expr> {
        let is_of_extension = match operator {
            ast::BinaryOperator::PGCustomBinaryOperator(path) if path.len() > 1 => {
                let schema = path[path.len() - 2].trim_matches('"');
                Some(!schema.eq_ignore_ascii_case(PG_CATALOG))
            }
            _ => None,
        };
        let is_marked = std::mem::take(&mut self.intarray_choice.is_marked);
        let own = is_of_extension.or(is_marked.then_some(true));
        let outer = std::mem::replace(&mut self.intarray_choice.is_of_extension, own);
        let bound = self.choosing(is_of_extension, bind);
        self.intarray_choice.is_of_extension = outer;
        bound
    }

    fn reaches_citext(&self) -> Result<bool> {
        if let Some(choice) = self.citext_choice.filter(|of| of.depth == self.views.len()) {
            return Ok(choice.is_citext);
        }
        // A function that an index holds has no catalog in which to look for the extension.
        let has_path = self.names.is_some_and(|of| of.catalog.cluster().is_ok());
        Ok(!has_path
            || self.is_mysql()
            || self.in_domain.stored.is_some()
            || self.reaches(CITEXT, &[CITEXT.to_owned()])?)
    }

    /// The operands of an operator, with texts in place of `citext` if that has none here.
    pub(crate) fn reachable_operands(&mut self, operands: &mut [Expr]) -> Result<()> {
        if operands.iter().any(is_citext) && !self.reaches_citext()? {
            self.note_overload(Some(AS_TEXT));
            self.as_texts(operands)?;
        }
        Ok(())
    }

    /// The same for the arguments of a function, whose name may have a schema.
    pub(super) fn reachable_arguments(
        &mut self,
        (schema, name): (Option<&str>, &str),
        arguments: &mut [Expr],
    ) -> Result<()> {
        let is_overload = arguments.iter().any(is_citext)
            && super::resolve(name, arguments)
                .is_ok_and(|of| of.function.extension == Some(CITEXT));
        match schema {
            None if is_overload => self.reachable_operands(arguments),
            Some(PG_CATALOG) if is_overload => self.as_texts(arguments),
            _ => Ok(()),
        }
    }

    fn as_texts(&mut self, values: &mut [Expr]) -> Result<()> {
        for value in values.iter_mut().filter(|of| is_citext(of)) {
            *value = self.cast(value.clone(), Type::Text)?;
        }
        Ok(())
    }
}
