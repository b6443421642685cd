//! The query of a view as the catalog shows it.

use aurora_datum::quoted;
use aurora_sql_catalog::{Use, View};
use aurora_sql_syntax::overloads::marked;
use aurora_sql_syntax::{name_of, name_parts, parse_query, query_text, with_large_stack};
use sqlparser::ast::{self, SelectItem};

use super::directory::{Directory, Relation};
use super::shown::{Definition, Style};
use super::stored_text::StoredText;

impl Directory {
    pub fn view_definition(&self, relation: &Relation, style: Style) -> Option<String> {
        let view = &*relation.stored_query()?;
        if view.is_mysql {
            // Its text could have another meaning here. No server has this function, so a restore fails there.
            return Some(format!(
                " SELECT mysql_view('{}');",
                view.query.replace('\'', "''")
            ));
        }
        let text = self.with_present_relations(StoredText::Query(view));
        let present = self.with_present_objects(&view.uses, text.clone());
        if let Some(printed) = self.printed(&present, Definition::Query(view), style) {
            return Some(printed + ";");
        }
        let text = with_large_stack(|| with_output_names(view, &text, &relation.name.name))?;
        Some(format!(" {};", self.with_present_objects(&view.uses, text)))
    }
}

/// A view's query with the names of the view's columns, which may have been given apart from it.
fn with_output_names(view: &View, text: &str, name: &str) -> Option<String> {
    let names: Vec<&str> = view.columns.iter().map(|of| of.name.as_str()).collect();
    let mut query = parse_query(text).ok()?;
    // ORDER BY and DISTINCT ON may refer to the old names.
    let is_ordered = query.order_by.is_some();
    let is_named = first_select(&mut query.body).is_some_and(|select| {
        let may_rename = !is_ordered && !matches!(select.distinct, Some(ast::Distinct::On(_)));
        name_items(&mut select.projection, &names, &view.uses, may_rename) == Some(names.len())
    });
    if is_named {
        return Some(query_text(&query));
    }
    let list = names.into_iter().map(quoted).collect::<Vec<_>>().join(", ");
    Some(format!(
        "SELECT {list} FROM ({text}) {} ({list})",
        quoted(name)
    ))
}

fn first_select(mut body: &mut ast::SetExpr) -> Option<&mut ast::Select> {
    loop {
        match body {
            ast::SetExpr::Select(select) => return Some(select),
            ast::SetExpr::SetOperation { left, .. } => body = left,
            _ => return None,
        }
    }
}

/// Gives the items of a select list these names. Returns the number of columns, or `None` if that cannot be done.
fn name_items(
    items: &mut [SelectItem],
    names: &[&str],
    uses: &[Use],
    may_rename: bool,
) -> Option<usize> {
    let mut at = 0;
    for item in items {
        match item {
            SelectItem::ExprWithAlias { alias, .. } if name_of(alias) == *names.get(at)? => {}
            SelectItem::UnnamedExpr(expr) if own_name(expr).as_deref() == Some(*names.get(at)?) => {
            }
            SelectItem::UnnamedExpr(expr) if may_rename => {
                let (expr, name) = (expr.clone(), names[at]);
                let alias = if quoted(name) == name {
                    ast::Ident::new(name)
                } else {
                    ast::Ident::with_quote('"', name)
                };
                *item = SelectItem::ExprWithAlias { expr, alias };
            }
            SelectItem::Wildcard(_) | SelectItem::QualifiedWildcard(..) => {
                let rest = names.get(at..)?;
                let is_next = |used: &&Use| {
                    let columns = used.columns.iter().map(|of| of.name.as_str());
                    columns.eq(rest.iter().copied().take(used.columns.len()))
                };
                at += uses
                    .iter()
                    .filter(is_next)
                    .map(|used| used.columns.len())
                    .max()?;
                continue;
            }
            _ => return None,
        }
        at += 1;
    }
    Some(at)
}

/// The name of a result column without an alias, where that is plain.
fn own_name(expr: &ast::Expr) -> Option<String> {
    match expr {
        ast::Expr::Identifier(name) => Some(name_of(name)),
        ast::Expr::CompoundIdentifier(path) => path.last().map(name_of),
        ast::Expr::Function(function) => match marked(function) {
            // It may be shown as a CASE.
            Some(inner) => own_name(inner).filter(|name| name != "nullif"),
            None => name_parts(&function.name).ok()?.pop(),
        },
        _ => None,
    }
}
