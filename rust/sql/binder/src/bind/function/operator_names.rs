//! PostgreSQL's names for the functions behind operators, such as `int4pl`. Aggregates are often made from them.

use aurora_datum::{Coercion, Result, Type, coercion};
use aurora_sql_plan::Expr;

use crate::bind::Binder;

#[rustfmt::skip]
const TYPES: [(&str, Type); 8] = [
    ("int2", Type::Int2), ("int4", Type::Int4), ("int8", Type::Int8), ("float4", Type::Float4), ("float8", Type::Float8),
    ("numeric_", Type::Numeric), ("text", Type::Text), ("bool", Type::Bool),
];

#[rustfmt::skip]
const OPERATIONS: [(&str, &str); 15] = [
    ("pl", "+"), ("add", "+"), ("mi", "-"), ("sub", "-"), ("mul", "*"), ("div", "/"), ("and", "&"), ("or", "|"), ("cat", "||"),
    ("eq", "="), ("ne", "<>"), ("lt", "<"), ("le", "<="), ("gt", ">"), ("ge", ">="),
];

/// What follows `range_`.
#[rustfmt::skip]
const ON_RANGES: [(&str, &str); 11] = [
    ("contains", "@>"), ("contained_by", "<@"), ("overlaps", "&&"), ("adjacent", "-|-"), ("before", "<<"), ("after", ">>"),
    ("overleft", "&<"), ("overright", "&>"), ("union", "+"), ("minus", "-"), ("intersect", "*"),
];

impl Binder<'_> {
    /// Binds a call, if it has such a name and its arguments fit.
    pub(in crate::bind) fn operator_by_name(
        &mut self,
        name: &str,
        arguments: &[Expr],
    ) -> Result<Option<Expr>> {
        let suffix = name.strip_prefix("range_");
        if let Some((_, symbol)) = ON_RANGES.iter().find(|of| Some(of.0) == suffix)
            && let [left, right] = arguments
            && left.ty == right.ty
            && left.ty.category_letter() == "R"
        {
            return self.infix(left.clone(), symbol, right.clone()).map(Some);
        }
        let found = TYPES.iter().find_map(|(prefix, ty)| {
            let suffix = name.strip_prefix(prefix)?;
            Some((*ty, OPERATIONS.iter().find(|of| of.0 == suffix)?.1))
        });
        match (found, arguments) {
            (Some((ty, symbol)), [left, right])
                if arguments
                    .iter()
                    .all(|of| coercion(of.ty, ty) == Some(Coercion::Implicit)) =>
            {
                let (left, right) = (self.cast(left.clone(), ty)?, self.cast(right.clone(), ty)?);
                self.infix(left, symbol, right).map(Some)
            }
            _ => Ok(None),
        }
    }
}
