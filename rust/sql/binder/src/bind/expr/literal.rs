//! Literals, parameters, written casts and array constructors.

use aurora_datum::custom::BIT;
use aurora_datum::{
    Coercion, Context, Datum, Error, Field, Interval, IntervalFields, Modifier, Result, SqlState,
    Type, coercion,
};
use aurora_sql_plan::{Expr, ExprKind};
use aurora_sql_syntax::error::fail;
use sqlparser::ast;

use crate::bind::expr::coerce::{folded, modified};
use crate::bind::{Binder, syntax_error, unsupported};

/// PostgreSQL's protocol counts parameters in 16 bits.
const PARAMETERS_MAX: usize = 65_535;

pub(crate) fn text_constant(text: &str) -> Expr {
    Expr::constant(Datum::text(text), Type::Text)
}

pub(crate) fn integer_constant(value: i64) -> Expr {
    let ty = if i32::try_from(value).is_ok() {
        Type::Int4
    } else {
        Type::Int8
    };
    Expr::constant(Datum::Int(value), ty)
}

pub(crate) fn number(text: &str) -> Result<Expr> {
    match text.parse::<i64>() {
        Ok(value) => Ok(integer_constant(value)),
        Err(_) => Ok(Expr::constant(
            Datum::parse(&Context::default(), text, Type::Numeric)?,
            Type::Numeric,
        )),
    }
}

fn bit_string(base: char, digits: &str) -> Result<Expr> {
    let bits = Datum::parse(&Context::default(), &format!("{base}{digits}"), BIT.ty())?;
    Ok(Expr::constant(bits, BIT.ty()))
}

impl Binder<'_> {
    pub(crate) fn literal(&mut self, value: &ast::Value) -> Result<Expr> {
        use ast::Value;
        match value {
            Value::Number(text, _) => number(text),
            Value::SingleQuotedString(text)
            | Value::EscapedStringLiteral(text)
            | Value::UnicodeStringLiteral(text)
            | Value::DollarQuotedString(ast::DollarQuotedString { value: text, .. }) => {
                match text.contains('\0') {
                    true => fail(
                        SqlState::CHARACTER_NOT_IN_REPERTOIRE,
                        "text cannot contain a zero byte: use bytea",
                    ),
                    false => Ok(Expr::constant(Datum::text(text.as_str()), Type::Unknown)),
                }
            }
            Value::SingleQuotedByteStringLiteral(digits) => bit_string('b', digits),
            Value::HexStringLiteral(digits) => bit_string('x', digits),
            Value::NationalStringLiteral(text) => self.cast(
                Expr::constant(Datum::text(text.as_str()), Type::Unknown),
                Type::Char,
            ),
            Value::Boolean(value) => Ok(Expr::boolean(*value)),
            Value::Null => Ok(Expr::null(Type::Unknown)),
            Value::Placeholder(name) => self.parameter(name),
            _ => unsupported(format_args!("the literal {value}")),
        }
    }

    fn parameter(&mut self, name: &str) -> Result<Expr> {
        let Some(number) = name
            .strip_prefix('$')
            .and_then(|digits| digits.parse::<usize>().ok())
        else {
            return syntax_error(format!(
                "syntax error at or near \"{name}\": write parameters as $1, $2 and so on"
            ));
        };
        if let Some(variable) = self.variable(&[name.to_owned()]) {
            return variable;
        }
        // MySQL's user variables are parameters, also within a program.
        let has_parameters = self.is_statement && (self.variables.is_none() || self.is_mysql());
        if !(1..=PARAMETERS_MAX).contains(&number) || !has_parameters {
            return fail(
                SqlState::UNDEFINED_PARAMETER,
                format!("there is no parameter {name}"),
            );
        }
        if self.parameters.len() < number {
            self.parameters.resize(number, Type::Unknown);
        }
        let declared = self.parameters[number - 1];
        if let Some(object_type) = self.note_use(number - 1).filter(|_| !self.is_mysql()) {
            return self.cast(
                Expr::new(ExprKind::Parameter(number - 1), declared),
                object_type,
            );
        }
        let (ty, modifier) = declared.base_with(Modifier::None);
        self.constrained(
            modified(
                Expr::new(ExprKind::Parameter(number - 1), ty),
                modifier,
                Coercion::Assignment,
            ),
            declared,
        )
    }

    pub(crate) fn interval(&mut self, interval: &ast::Interval) -> Result<Expr> {
        let ends = [&interval.leading_field, &interval.last_field]
            .into_iter()
            .flatten();
        let name = Vec::from_iter(ends.map(ToString::to_string)).join(" TO ");
        let digits = interval
            .fractional_seconds_precision
            .or(interval.leading_precision);
        let is_valid = interval.leading_precision.is_none() || name == "SECOND";
        let Some(fields) = IntervalFields::named(&name).filter(|_| is_valid) else {
            return syntax_error(format!("invalid fields of an interval: {name}"));
        };
        let modifier = match name.is_empty() {
            true => Modifier::None,
            false => Modifier::Fields(fields, digits.map(|digits| digits.min(6) as u8)),
        };
        let value = self.expr(&interval.value)?;
        match (&value.kind, value.ty) {
            (ExprKind::Constant(Datum::Text(_)), Type::Unknown) => {
                let value = self.with_fields(value, Type::Interval, modifier)?;
                Ok(modified(
                    self.cast(value, Type::Interval)?,
                    modifier,
                    Coercion::Explicit,
                ))
            }
            _ => syntax_error(
                "INTERVAL must be followed by a string: cast other values with ::interval",
            ),
        }
    }

    /// Reads a literal for an interval type with fields, which give a bare number its unit. Any other value stays as it is.
    pub(crate) fn with_fields(&self, value: Expr, to: Type, modifier: Modifier) -> Result<Expr> {
        match (&value.kind, value.ty, to, modifier) {
            (
                ExprKind::Constant(Datum::Text(text)),
                Type::Unknown,
                Type::Interval,
                Modifier::Fields(fields, _),
            ) => {
                let read = |context: &Context| {
                    Interval::parse_fields(text, context.styles.interval, fields)
                        .map(Datum::Interval)
                };
                Ok(Expr::constant(self.read_styled(text, to, &read)?, to))
            }
            _ => Ok(value),
        }
    }

    pub(crate) fn written_cast(
        &mut self,
        tree: &ast::Expr,
        data_type: &ast::DataType,
    ) -> Result<Expr> {
        if is_void(data_type) {
            return self.void_cast(tree);
        }
        let ty = self.type_of(data_type)?.0;
        let value = match (tree, ty.vector_as_array().element()) {
            // Only a constructor becomes a vector, by way of its text.
            (ast::Expr::Array(array), element) if ty.is_vector() => {
                let items = self.array(&array.elem, element)?;
                self.call(
                    "array_to_string",
                    vec![items, text_constant(" "), text_constant("NULL")],
                )?
            }
            (ast::Expr::Array(array), Some(element)) => self.array(&array.elem, Some(element))?,
            _ => self.expr(tree)?,
        };
        self.cast_to_written(value, data_type)
    }

    /// Any string becomes the one value of `void`, which is an empty text here.
    fn void_cast(&mut self, tree: &ast::Expr) -> Result<Expr> {
        let value = self.expr(tree)?;
        let value = self.typed(value)?;
        if !value.ty.is_string() {
            return fail(
                SqlState::CANNOT_COERCE,
                format!("cannot cast type {} to void", value.ty),
            );
        }
        let mut empty = self.call("left", vec![value, integer_constant(0)])?;
        empty.shape.is_void = true;
        Ok(empty)
    }

    pub(crate) fn cast_to_written(
        &mut self,
        value: Expr,
        data_type: &ast::DataType,
    ) -> Result<Expr> {
        let (declared, modifier) = self.declared_type(data_type)?;
        self.deduce_domain(&value, declared);
        let value = self.cast_to_modified(value, declared.base_with(modifier))?;
        self.constrained(value, declared)
    }

    fn cast_to_modified(&mut self, value: Expr, (ty, modifier): (Type, Modifier)) -> Result<Expr> {
        // The length decides how many of an integer's last bits are taken.
        if let (Type::Int4 | Type::Int8, Modifier::Bits(length)) = (value.ty, modifier)
            && ty == BIT.ty()
        {
            return self.call("bit", vec![value, integer_constant(length.into())]);
        }
        let value = self.with_fields(value, ty, modifier)?;
        Ok(modified(
            self.explicit_cast(value, ty)?,
            modifier,
            Coercion::Explicit,
        ))
    }

    pub(crate) fn explicit_cast(&mut self, value: Expr, to: Type) -> Result<Expr> {
        let value = self.typed_row(value, to, Coercion::Explicit)?;
        match coercion(value.ty, to) {
            Some(_) => self.cast(value, to),
            None => fail(
                SqlState::CANNOT_COERCE,
                format!("cannot cast type {} to {to}", value.ty),
            ),
        }
    }

    /// `ARRAY[...]`. A cast around it gives the type of its elements.
    pub(crate) fn array(&mut self, trees: &[ast::Expr], element: Option<Type>) -> Result<Expr> {
        let mut items = Vec::with_capacity(trees.len());
        for tree in trees {
            items.push(match tree {
                ast::Expr::Array(inner) => self.array(&inner.elem, element)?,
                _ => self.expr(tree)?,
            });
        }
        let (items, ty) = match element {
            Some(element) => {
                let is_nested = items.iter().any(|item| item.ty.element().is_some());
                let ty = element.array().filter(|_| is_nested).unwrap_or(element);
                let items = items.into_iter().map(|item| self.explicit_cast(item, ty));
                (items.collect::<Result<_>>()?, ty)
            }
            None if items.is_empty() => {
                let message =
                    "cannot determine type of empty array: cast it, as in ARRAY[]::integer[]";
                let hint = "Explicitly cast to the desired type, for example ARRAY[]::integer[].";
                return Err(Error::new(SqlState::INDETERMINATE_DATATYPE, message)
                    .with(Field::Message, "cannot determine type of empty array")
                    .with(Field::Hint, hint));
            }
            None => self.unify(items, "ARRAY")?,
        };
        Ok(folded(ExprKind::Array(items), array_of(ty)?))
    }
}

pub(crate) fn array_of(ty: Type) -> Result<Type> {
    ty.array()
        .ok_or_else(|| Error::unsupported(format_args!("an array of {ty}")))
}

fn is_void(data_type: &ast::DataType) -> bool {
    let ast::DataType::Custom(name, _) = data_type else {
        return false;
    };
    aurora_sql_syntax::name_parts(name)
        .is_ok_and(|parts| parts == ["void"] || parts == ["pg_catalog", "void"])
}
