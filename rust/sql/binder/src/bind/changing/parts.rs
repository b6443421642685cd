//! Assignments to a part of a column: an element or a slice of an array, a field, or a path in `jsonb`.

use std::borrow::Cow;

use aurora_datum::{Coercion, Implied, Modifier, Result, SqlState, Type, coercion};
use aurora_sql_catalog::{SqlColumn, SqlTable};
use aurora_sql_plan::{Expr, ExprKind};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::overloads::arguments_of;
use aurora_sql_syntax::program::ASSIGNED_PART;
use aurora_sql_syntax::queries::plain_arguments;
use aurora_sql_syntax::{name_of, name_parts};
use sqlparser::ast::{self, AccessExpr, Subscript};

use crate::bind::expr::literal::integer_constant;
use crate::bind::scope::Clause;
use crate::bind::system_columns::implied;
use crate::bind::user_types::{assigned_field, with_field};
use crate::bind::{Binder, syntax_error, unsupported};

/// What an assignment or the column list of an INSERT names.
pub(in crate::bind) struct Part<'t> {
    pub column: String,
    /// That name in the text.
    pub written: Option<&'t ast::Ident>,
    subscripts: Vec<&'t Subscript>,
    /// The rest after a dot. Its `column` is the name of a field.
    field: Option<Box<Part<'t>>>,
}

impl<'t> Part<'t> {
    pub fn of(name: &'t ast::ObjectName) -> Result<Part<'t>> {
        let [ast::ObjectNamePart::Function(marker)] = &name.0[..] else {
            let written = name.0.iter().map(|part| part.as_ident());
            let steps = name_parts(name)?.into_iter().zip(written);
            return Part::nested(
                steps
                    .map(|(name, written)| Part::step(name, written))
                    .collect(),
            );
        };
        let written = plain_arguments(&marker.args).and_then(|mut trees| trees.pop());
        if let Some(ast::Expr::CompoundFieldAccess { root, access_chain }) = written
            && let ast::Expr::Identifier(column) = &**root
        {
            return Part::of_chain(Part::step(name_of(column), Some(column)), access_chain);
        }
        syntax_error("the target of an assignment must be a column")
    }

    fn step(column: String, written: Option<&'t ast::Ident>) -> Part<'t> {
        Part {
            column,
            written,
            subscripts: Vec::new(),
            field: None,
        }
    }

    fn of_chain(mut last: Part<'t>, chain: &'t [AccessExpr]) -> Result<Part<'t>> {
        let mut steps = Vec::new();
        for step in chain {
            match step {
                AccessExpr::Subscript(subscript) => last.subscripts.push(subscript),
                AccessExpr::Dot(ast::Expr::Identifier(field)) => steps.push(std::mem::replace(
                    &mut last,
                    Part::step(name_of(field), Some(field)),
                )),
                AccessExpr::Dot(_) => return syntax_error("a field must be a name"),
            }
        }
        steps.push(last);
        Part::nested(steps)
    }

    /// Makes each step the field of the one before it.
    fn nested(steps: Vec<Part<'t>>) -> Result<Part<'t>> {
        const STEPS_MAX: usize = 32;
        let steps = (steps.len() <= STEPS_MAX)
            .then_some(steps)
            .into_iter()
            .flatten();
        match steps.rfold(None, |field, step| Some(Box::new(Part { field, ..step }))) {
            Some(part) => Ok(*part),
            None => syntax_error("the target of an assignment has too many names"),
        }
    }

    /// The present name of the field that it names in a type.
    fn field_in(&self, binder: &Binder<'_>, ty: Type) -> String {
        self.written
            .inspect(|written| binder.note_field(ty, written));
        (binder.present_field(ty, &self.column)).unwrap_or_else(|| self.column.clone())
    }

    pub fn is_whole(&self) -> bool {
        self.subscripts.is_empty() && self.field.is_none()
    }

    fn is_slice(&self) -> bool {
        self.subscripts
            .iter()
            .any(|subscript| matches!(subscript, Subscript::Slice { .. }))
    }

    /// A column with the type of the part.
    fn typed<'c>(&self, binder: &Binder<'_>, column: &'c SqlColumn) -> Result<Cow<'c, SqlColumn>> {
        let ty = match column.ty.element() {
            _ if self.is_whole() => return Ok(Cow::Borrowed(column)),
            _ if self.subscripts.is_empty() => column.ty,
            Some(_) if self.is_slice() => column.ty,
            Some(element) => element,
            None if column.ty == Type::Jsonb && !self.is_slice() => Type::Jsonb,
            None if column.ty.extension() == Some("hstore")
                && matches!(self.subscripts[..], [Subscript::Index { .. }]) =>
            {
                Type::Text
            }
            None => {
                return fail(
                    SqlState::DATATYPE_MISMATCH,
                    format!("cannot assign to such a subscript of type {}", column.ty),
                );
            }
        };
        // The constraints of a domain apply once the whole value is complete.
        let mut typed = SqlColumn {
            ty,
            domain: None,
            ..column.clone()
        };
        let Some(rest) = &self.field else {
            return Ok(Cow::Owned(typed));
        };
        let (_, field) = assigned_field(ty, &rest.field_in(binder, ty))?;
        (typed.ty, typed.modifier) = field.ty.base_with(field.modifier);
        Ok(Cow::Owned(rest.typed(binder, &typed)?.into_owned()))
    }
}

/// What each value of an INSERT is cast to. `names` is its column list, which may be empty.
pub(in crate::bind) fn listed_parts<'c>(
    binder: &Binder<'_>,
    table: &'c SqlTable,
    names: &[ast::ObjectName],
    positions: &[usize],
) -> Result<Vec<Cow<'c, SqlColumn>>> {
    let typed = positions
        .iter()
        .enumerate()
        .map(|(at, position)| match names.get(at) {
            Some(name) => Part::of(name)?.typed(binder, &table.columns[*position]),
            None => Ok(Cow::Borrowed(&table.columns[*position])),
        });
    typed.collect()
}

impl Binder<'_> {
    /// A column's value `whole` with a part replaced. `None` is DEFAULT.
    pub(in crate::bind) fn with_part(
        &mut self,
        column: &SqlColumn,
        whole: Expr,
        part: &Part<'_>,
        value: Option<Expr>,
    ) -> Result<Expr> {
        let Some(value) = value else {
            return unsupported("setting a part of a column to DEFAULT");
        };
        let typed = part.typed(self, column)?;
        let value = self.assign(value, &typed)?;
        self.replaced(whole, part, value)
    }

    /// The new value of a routine's variable after an assignment to a part of it. See [`ASSIGNED_PART`].
    pub(in crate::bind) fn assigned_part(&mut self, call: &ast::Expr) -> Result<Expr> {
        let arguments = arguments_of(call, ASSIGNED_PART);
        let Some(
            [
                whole,
                ast::Expr::CompoundFieldAccess { access_chain, .. },
                value,
            ],
        ) = arguments.as_deref()
        else {
            return syntax_error("an assignment needs one target and one value");
        };
        let (whole, part) = (
            self.expr(whole)?,
            Part::of_chain(Part::step(String::new(), None), access_chain)?,
        );
        let column = SqlColumn::new(String::new(), whole.ty, Modifier::None)?;
        let (mut value, ty) = (self.expr(value)?, part.typed(self, &column)?.ty);
        // A variable takes any value whose text its type can read.
        if value.ty != Type::Record
            && coercion(value.ty, ty).is_none_or(|needed| needed > Coercion::Assignment)
        {
            let text = self.cast(value, Type::Text)?;
            value = self.cast(text, ty)?;
        }
        self.with_part(&column, whole, &part, Some(value))
    }

    fn replaced(&mut self, whole: Expr, part: &Part<'_>, value: Expr) -> Result<Expr> {
        let Some(field) = &part.field else {
            return self.with_element(whole, part, value);
        };
        let replace = |binder: &mut Self, whole: &Expr| {
            let row = binder.subscripted(whole.clone(), &part.subscripts)?;
            let row = with_field(&row, &field.field_in(binder, row.ty), |old| {
                binder.replaced(old, field, value)
            })?;
            binder.with_element(whole.clone(), part, row)
        };
        // The fields of a row that is being built are each used once.
        match whole.kind {
            ExprKind::Record(..) => replace(self, &whole),
            _ => self.sharing(whole, replace),
        }
    }

    fn with_element(&mut self, whole: Expr, part: &Part<'_>, value: Expr) -> Result<Expr> {
        if part.subscripts.is_empty() {
            return Ok(value);
        }
        let ty = whole.ty;
        if let (Type::Custom(_), [Subscript::Index { index }]) = (ty, &part.subscripts[..]) {
            let key = self.expr_in(Clause::Plain("subscripts"), index)?;
            let key = self.expect(key, Type::Text, "an hstore subscript")?;
            return self.call("_hstore_set", vec![whole, key, value]);
        }
        let mut arguments = vec![whole, value];
        let function = match ty {
            Type::Jsonb => Implied::SetJson,
            _ if part.is_slice() => Implied::SetSlice,
            _ => Implied::SetElement,
        };
        for subscript in &part.subscripts {
            let bounds = match subscript {
                Subscript::Index { index } => {
                    arguments.extend(part.is_slice().then(|| integer_constant(1)));
                    vec![Some(index)]
                }
                Subscript::Slice {
                    lower_bound,
                    upper_bound,
                    stride: None,
                } => vec![lower_bound.as_ref(), upper_bound.as_ref()],
                Subscript::Slice { .. } => return unsupported("a slice with a stride"),
            };
            for bound in bounds {
                arguments.push(self.target_subscript(ty, bound)?);
            }
        }
        Ok(implied(function, arguments, ty))
    }

    fn target_subscript(&mut self, container: Type, tree: Option<&ast::Expr>) -> Result<Expr> {
        let Some(tree) = tree else {
            return Ok(Expr::boolean(false));
        };
        let value = self.expr_in(Clause::Plain("subscripts"), tree)?;
        match value.ty {
            ty if container != Type::Jsonb || matches!(ty, Type::Int2 | Type::Int4) => {
                self.expect(value, Type::Int4, "a subscript")
            }
            ty if ty == Type::Unknown || ty.is_string() => self.cast(value, Type::Text),
            ty => fail(
                SqlState::DATATYPE_MISMATCH,
                format!("subscript type {ty} is not supported; cast it to integer or text"),
            ),
        }
    }

    /// Combines the values that an INSERT gives to the parts of a column, in the place of the first.
    pub(in crate::bind) fn join_parts(
        &mut self,
        table: &SqlTable,
        names: &[ast::ObjectName],
        positions: &[usize],
        given: &mut [Option<Expr>],
    ) -> Result<()> {
        for (at, name) in names.iter().enumerate().take(given.len()) {
            let part = Part::of(name)?;
            if part.is_whole() {
                continue;
            }
            let (column, value) = (&table.columns[positions[at]], given[at].take());
            let first = positions
                .iter()
                .position(|position| *position == positions[at])
                .unwrap_or(at);
            let whole = given[first].take().unwrap_or(Expr::null(column.ty));
            let joined = self.with_part(column, whole, &part, value)?;
            let is_last = !positions[at + 1..].contains(&positions[at]);
            given[first] = Some(if is_last {
                self.assign(joined, column)?
            } else {
                joined
            });
        }
        Ok(())
    }
}
