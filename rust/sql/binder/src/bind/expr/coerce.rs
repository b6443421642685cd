//! Casts, the types of literals and parameters, and constant folding.

use aurora_datum::custom::has_tid_alias;
use aurora_datum::{
    Coercion, Context, Datum, Error, Field, Modifier, NAME_BYTES_MAX, Result, SqlState, Type,
    Volatility, coercion, common_type,
};
use aurora_sql_catalog::SqlColumn;
use aurora_sql_catalog::routines::CastContext;
use aurora_sql_plan::executor::evaluate_constant;
use aurora_sql_plan::{Expr, ExprKind};
use aurora_sql_syntax::error::fail;
use aurora_sql_system::Inventory;
use sqlparser::ast;

use crate::bind::scope::Clause;
use crate::bind::{Binder, mysql};

/// An operand of at most this many parts is repeated rather than kept in a slot.
const REPEATED_PARTS_MAX: usize = 24;

/// An operation on constants as a constant. One that fails stays, because the query may never reach it.
pub(crate) fn folded(kind: ExprKind, ty: Type) -> Expr {
    let expr = Expr::new(kind, ty);
    let mut is_constant = expr.own_volatility() == Volatility::Immutable;
    expr.each_operand(&mut |operand| is_constant &= matches!(operand.kind, ExprKind::Constant(_)));
    match is_constant.then(|| evaluate_constant(&expr, 0, &Context::default())) {
        Some(Ok(value)) => Expr::constant(value, ty).derived(expr.derivation()),
        _ => expr,
    }
}

pub(crate) fn modified(value: Expr, modifier: Modifier, context: Coercion) -> Expr {
    let ty = value.ty;
    match modifier {
        Modifier::None => value,
        _ => folded(ExprKind::Modify(Box::new(value), modifier, context), ty),
    }
}

/// Whether a literal can mean another value in another session or at another time.
pub(crate) fn depends_on_session(text: &str, ty: Type) -> bool {
    match ty.element().unwrap_or(ty) {
        Type::TimestampTz => true,
        Type::Custom(of) => !of.has_immutable_text,
        ty if ty.is_user_range() => ty
            .bound_type()
            .is_some_and(|bound| depends_on_session(text, bound)),
        ty @ Type::User(_) => ty
            .fields()
            .unwrap_or_default()
            .iter()
            .any(|field| depends_on_session(text, field.ty.base())),
        Type::Date | Type::Time | Type::Timestamp => has_clock_word(text),
        _ => false,
    }
}

/// Whether a literal can mean another value at another time.
pub(crate) fn reads_clock(text: &str, ty: Type) -> bool {
    depends_on_session(text, ty) && has_clock_word(text)
}

fn has_clock_word(text: &str) -> bool {
    const WORDS: [&str; 4] = ["now", "today", "tomorrow", "yesterday"];
    let mut words = text.split(|next: char| !next.is_ascii_alphabetic());
    words.any(|word| WORDS.iter().any(|own| own.eq_ignore_ascii_case(word)))
}

fn count_parts(expr: &Expr, parts: &mut usize) {
    *parts += 1;
    if *parts <= REPEATED_PARTS_MAX {
        expr.each_operand(&mut |operand| count_parts(operand, parts));
    }
}

impl Binder<'_> {
    /// Casts a value. The caller has checked that the cast exists.
    pub(crate) fn cast(&mut self, mut value: Expr, to: Type) -> Result<Expr> {
        value.shape.is_void = false;
        if value.ty != to && to.element().unwrap_or(to).is_object_name() {
            return self.object_name(value, to);
        }
        if let ExprKind::Parameter(index) = value.kind {
            if value.ty == Type::Unknown {
                self.deduce(index, to)?;
            }
            value.ty = self.parameters[index].base();
        }
        let value = self.typed_row(value, to, Coercion::Implicit)?;
        if value.ty == to || to == Type::Unknown {
            return Ok(value);
        }
        match (&value.kind, value.ty, to) {
            (ExprKind::Constant(Datum::Null), ..) => return Ok(Expr::null(to)),
            (ExprKind::Constant(Datum::Text(name)), Type::Unknown, Type::Name)
                if name.len() > NAME_BYTES_MAX =>
            {
                if let Some(names) = self.names {
                    let name = Inventory::of(names.catalog, names.path)?.meant_name(name);
                    return Ok(Expr::constant(Datum::text(name), to));
                }
            }
            (ExprKind::Constant(Datum::Text(text)), Type::Unknown, _)
                if !has_tid_alias(text, to) =>
            {
                let parsed = self.read_literal(text, to)?;
                if !depends_on_session(text, to) || self.has_constants() && !reads_clock(text, to) {
                    return Ok(Expr::constant(parsed, to).derived(value.shape.collation));
                }
            }
            // These have one representation. Without a cast the optimizer still sees a column.
            (ExprKind::Slot(_) | ExprKind::Parameter(_), Type::Varchar, Type::Text) => {
                return Ok(Expr { ty: to, ..value });
            }
            _ => {}
        }
        self.need_to_cast(value.ty, to);
        Ok(folded(ExprKind::Cast(Box::new(value)), to))
    }

    /// Casts to a type like `regclass`, through the function of its name.
    fn object_name(&mut self, value: Expr, to: Type) -> Result<Expr> {
        self.deduce_object_type(&value, to);
        if let (ExprKind::Constant(Datum::Text(name)), Type::Unknown, Type::RegClass) =
            (&value.kind, value.ty, to)
        {
            self.check_relation_literal(name)?;
        }
        if let (ExprKind::Constant(Datum::Text(name)), Type::Unknown) = (&value.kind, value.ty) {
            self.note_reading(name, to, &|_| Ok(Datum::Text(name.clone())));
        }
        // An index or a generated column can name a built-in configuration, because its OID never changes.
        if let (ExprKind::Constant(Datum::Text(name)), Type::RegConfig) = (&value.kind, to)
            && let Some(found) = aurora_datum::text_search::BuiltIn::named(name)
        {
            return Ok(Expr::constant(found.value(), to));
        }
        let value = self.typed(value)?;
        let through = match (value.ty.scalar().is_string(), to.element()) {
            (true, None) => Type::Text,
            (false, None) => Type::Oid,
            (true, Some(_)) => Type::Array(&Type::Text),
            (false, Some(_)) => Type::Array(&Type::Oid),
        };
        let value = self.cast(value, through)?;
        self.call(to.name(), vec![value])
    }

    /// Casts an `int2vector` or an `oidvector` to an array, and leaves any other value as it is.
    pub(crate) fn vector_as_array(&mut self, value: Expr) -> Result<Expr> {
        match value.ty {
            ty if ty.is_vector() => self.cast(value, ty.vector_as_array()),
            _ => Ok(value),
        }
    }

    /// A value whose type is text if nothing has decided it.
    pub(crate) fn typed(&mut self, value: Expr) -> Result<Expr> {
        match (&value.kind, value.ty) {
            (ExprKind::Parameter(index), Type::Unknown)
                if self.parameters[*index] != Type::Unknown =>
            {
                let index = *index;
                self.deduce(index, Type::Text)?;
                Ok(Expr {
                    ty: self.parameters[index],
                    ..value
                })
            }
            (_, Type::Unknown) => self.cast(value, Type::Text),
            _ => Ok(value),
        }
    }

    /// Casts a value that a construct needs in one type.
    pub(crate) fn expect(&mut self, value: Expr, to: Type, construct: &str) -> Result<Expr> {
        if self.is_mysql() {
            return mysql::converted_to(value, to);
        }
        if coercion(value.ty, to).is_none_or(|needed| needed > Coercion::Assignment) {
            let message = format!(
                "argument of {construct} must be type {to}, not type {}",
                value.ty
            );
            return fail(SqlState::DATATYPE_MISMATCH, message);
        }
        self.cast(value, to)
    }

    pub(crate) fn boolean(&mut self, tree: &ast::Expr, construct: &str) -> Result<Expr> {
        let value = self.expr(tree)?;
        self.expect(value, Type::Bool, construct)
            .map_err(|error| self.locate(error, tree))
    }

    pub(crate) fn condition(&mut self, clause: Clause, tree: &ast::Expr) -> Result<Expr> {
        self.in_clause(clause, |binder| binder.boolean(tree, clause.name()))
    }

    /// Casts a value that is stored in a column.
    pub(crate) fn assign(&mut self, value: Expr, column: &SqlColumn) -> Result<Expr> {
        self.deduce_domain(&value, column.declared().0);
        let value = self.typed_row(value, column.ty, Coercion::Assignment)?;
        let value = self.assign_base(value, column)?;
        // A schema change tests the stored values afterwards.
        match self.is_statement && column.declared().0.is_constrained() {
            true => self.constrained(value, column.declared().0),
            false => Ok(value),
        }
    }

    fn assign_base(&mut self, value: Expr, column: &SqlColumn) -> Result<Expr> {
        if self.is_mysql() {
            return self.mysql_store(value, column);
        }
        let value = self.unwritten_cast(value, column.ty, CastContext::Assignment)?;
        let value = self.with_fields(value, column.ty, column.modifier)?;
        if coercion(value.ty, column.ty).is_none_or(|needed| needed > Coercion::Assignment) {
            let (name, ty) = (&column.name, column.ty);
            let message = format!(
                "column \"{name}\" is of type {ty} but expression is of type {}",
                value.ty
            );
            return Err(
                Error::new(SqlState::DATATYPE_MISMATCH, format!("{message}: cast it"))
                    .with(Field::Message, message)
                    .with(
                        Field::Hint,
                        "You will need to rewrite or cast the expression.",
                    ),
            );
        }
        Ok(modified(
            self.cast(value, column.ty)?,
            column.modifier,
            Coercion::Assignment,
        ))
    }

    /// Casts values to their common type.
    pub(crate) fn unify(
        &mut self,
        mut values: Vec<Expr>,
        construct: &str,
    ) -> Result<(Vec<Expr>, Type)> {
        if self.is_mysql() {
            return mysql::unified(values);
        }
        let types: Vec<Type> = values.iter().map(|value| value.ty).collect();
        let ty = common_type(&types, construct)?;
        if values
            .iter()
            .any(|value| value.shape.domain != values[0].shape.domain)
        {
            values
                .iter_mut()
                .for_each(|value| value.shape.domain = None);
        }
        let values = values.into_iter().map(|value| self.cast(value, ty));
        Ok((values.collect::<Result<_>>()?, ty))
    }

    /// Builds an expression that uses a value several times, and computes a large or volatile one only once.
    pub(crate) fn sharing(
        &mut self,
        value: Expr,
        build: impl FnOnce(&mut Self, &Expr) -> Result<Expr>,
    ) -> Result<Expr> {
        let mut parts = 0;
        count_parts(&value, &mut parts);
        let is_small = parts <= REPEATED_PARTS_MAX && !value.has_subquery() && !value.is_volatile();
        // Rows are compared field by field, and a `ctid` by its key, so they must stay visible.
        if is_small
            || crate::bind::system_columns::key_in(&value).is_some()
            || matches!(value.kind, ExprKind::Record(..))
                && !value.ty.is_defined()
                && !value.has_subquery()
                && !value.is_volatile()
        {
            return build(self, &value);
        }
        let slot = self.new_slot("operand");
        self.note_records(slot, value.ty, std::slice::from_ref(&value));
        let body = build(self, &Expr::slot(slot, value.ty).with_shape(value.shape))?;
        let (ty, shape) = (body.ty, body.shape);
        Ok(Expr::new(ExprKind::Let(slot, Box::new(value), Box::new(body)), ty).with_shape(shape))
    }
}
