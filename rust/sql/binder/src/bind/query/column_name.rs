//! The name that PostgreSQL gives a result column.

use aurora_sql_syntax::overloads::marked;
use aurora_sql_syntax::queries::at_local;
use aurora_sql_syntax::{name_of, name_parts, type_of};
use sqlparser::ast;

use crate::bind::Binder;

/// The name that PostgreSQL gives a column without an alias, and whether a cast around it keeps that name.
pub fn name_for(tree: &ast::Expr) -> Option<(String, bool)> {
    name_with(tree, &|_| None)
}

/// The same, where `bound` knows the column of each subquery. The text does not show it for `SELECT *`.
fn name_with(
    tree: &ast::Expr,
    bound: &dyn Fn(&ast::Query) -> Option<String>,
) -> Option<(String, bool)> {
    use ast::Expr as Tree;
    let name_for = |tree: &ast::Expr| name_with(tree, bound);
    let of_type = |data_type| {
        // The name of a type that is not built in is its last part.
        let defined = std::cell::Cell::new(None);
        let ty = type_of(data_type, &|parts| {
            defined.set(parts.last().cloned());
            // It stands in for any such type, of which some take a number.
            Ok(Some(aurora_datum::custom::SPARSEVEC.ty()))
        });
        ty.ok().map(|(ty, _)| {
            (
                defined
                    .take()
                    .unwrap_or_else(|| ty.element().unwrap_or(ty).name().to_owned()),
                false,
            )
        })
    };
    let name = match tree {
        Tree::Identifier(name) => name_of(name),
        Tree::CompoundIdentifier(path) => name_of(path.last()?),
        Tree::QualifiedWildcard(table, _) => name_of(table.0.last()?.as_ident()?),
        Tree::CompoundFieldAccess { root, access_chain } => {
            let field = access_chain.iter().rev().find_map(|step| match step {
                ast::AccessExpr::Dot(field) => Some(field),
                ast::AccessExpr::Subscript(_) => None,
            });
            return name_for(field.unwrap_or(root));
        }
        Tree::Nested(inner) | Tree::Collate { expr: inner, .. } => return name_for(inner),
        Tree::Cast {
            expr, data_type, ..
        } => {
            return name_for(expr)
                .filter(|(_, is_strong)| *is_strong)
                .or_else(|| of_type(data_type));
        }
        Tree::TypedString(typed) => return of_type(&typed.data_type),
        Tree::Value(literal) if matches!(literal.value, ast::Value::NationalStringLiteral(_)) => {
            return Some(("bpchar".into(), false));
        }
        Tree::Interval(_) => return Some(("interval".into(), false)),
        Tree::Case { else_result, .. } => {
            return else_result
                .as_deref()
                .and_then(name_for)
                .filter(|(_, is_strong)| *is_strong)
                .or(Some(("case".into(), false)));
        }
        Tree::Function(function) => match marked(function) {
            Some(inner) => return name_for(inner),
            None => name_parts(&function.name).ok()?.pop()?,
        },
        Tree::IsNormalized { negated: false, .. } => "is_normalized".into(),
        Tree::Trim {
            trim_where: Some(ast::TrimWhereField::Leading),
            ..
        } => "ltrim".into(),
        Tree::Trim {
            trim_where: Some(ast::TrimWhereField::Trailing),
            ..
        } => "rtrim".into(),
        Tree::Trim { .. } => "btrim".into(),
        Tree::Substring {
            shorthand: true, ..
        } => "substr".into(),
        Tree::Substring { .. } => "substring".into(),
        Tree::Exists { negated: false, .. } => "exists".into(),
        Tree::BinaryOp {
            op: ast::BinaryOperator::Overlaps,
            ..
        } => "overlaps".into(),
        Tree::Array(_) => "array".into(),
        Tree::Tuple(_) => "row".into(),
        Tree::Extract { .. } => "extract".into(),
        Tree::Position { .. } => "position".into(),
        Tree::Overlay { .. } => "overlay".into(),
        Tree::AtTimeZone { .. } => "timezone".into(),
        _ if at_local(tree).is_some() => "timezone".into(),
        Tree::Ceil { .. } => "ceil".into(),
        Tree::Floor { .. } => "floor".into(),
        Tree::Subquery(query) => bound(query).or_else(|| first_name(&query.body))?,
        _ => return None,
    };
    Some((name, true))
}

impl Binder<'_> {
    /// The name of a column without an alias, whose expression was just bound.
    pub(super) fn unaliased_name(&self, tree: &ast::Expr) -> String {
        let bound = |query: &ast::Query| {
            let name = self.subquery_names.get(&std::ptr::from_ref(query).addr());
            // A view of an earlier release may refer to the column by its former name.
            name.filter(|_| !self.keeps_rows_whole).cloned()
        };
        name_with(tree, &bound).map_or_else(|| "?column?".to_owned(), |(name, _)| name)
    }
}

fn first_name(body: &ast::SetExpr) -> Option<String> {
    match body {
        ast::SetExpr::Select(select) => match select.projection.first()? {
            ast::SelectItem::ExprWithAlias { alias, .. } => Some(name_of(alias)),
            ast::SelectItem::UnnamedExpr(tree) => name_for(tree).map(|(name, _)| name),
            _ => None,
        },
        ast::SetExpr::Query(query) => first_name(&query.body),
        ast::SetExpr::SetOperation { left, .. } => first_name(left),
        ast::SetExpr::Values(_) => Some("column1".into()),
        _ => None,
    }
}
