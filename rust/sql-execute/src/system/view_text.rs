//! The query of a view as a text that creates the same view now, under the session's search path.
//!
//! The stored text has the names of the day on which it was written. Since then, relations and columns may have been
//! renamed, and tables may have got columns that `*` must leave out.

use aurora_datum::quoted;
use sqlparser::ast::{self, SelectItem};

use super::directory::{Directory, Relation, RelationKind};
use crate::catalog::{Use, Used, View, column_with_id};
use crate::syntax::overloads::marked;
use crate::syntax::{
    Mentions, name_of, name_parts, parse_query, query_text, with_from_items, with_large_stack,
};

impl Directory {
    pub fn view_definition(&self, relation: &Relation) -> Option<String> {
        let view = &*relation.stored_query()?;
        if view.is_mysql {
            // Its text could have another meaning here. No server has this function, so a restore fails there.
            return Some(format!(
                " SELECT mysql_view('{}');",
                view.query.replace('\'', "''")
            ));
        }
        let text = with_large_stack(|| with_output_names(view, &relation.name.name))?;
        Some(format!(" {};", self.with_present_names(view, text)))
    }

    /// The text of a view, with the names by which the search now finds all that it uses.
    pub(super) fn with_present_names(&self, view: &View, text: String) -> String {
        let used = |written: &[String], is_type: bool| {
            let mut uses = view.uses.iter().filter(|used| {
                !matches!(
                    used.target,
                    Used::Collation(_) | Used::SearchConfiguration(_)
                )
            });
            uses.find(|used| {
                used.written == written && matches!(used.target, Used::Type(_)) == is_type
            })
        };
        let mentions = Mentions::of(&view.query);
        let text = with_from_items(&text, &|written, has_alias| {
            self.item_text(used(written, false)?, has_alias, &mentions)
        });
        let is_recorded = |written: &[String]| used(written, true).is_some();
        let defined = |written: &[String]| match used(written, true).map(|used| used.target) {
            Some(Used::Type(oid)) => Ok(self
                .objects
                .get(oid)
                .and_then(|of| of.type_called(written))
                .or_else(|| self.type_with(oid))),
            _ => Ok(None),
        };
        let text = crate::syntax::with_types(&text, &|data_type, _| {
            let (ty, modifier) =
                crate::syntax::type_in_view(data_type, &is_recorded, &defined).ok()?;
            Some(self.type_text(ty, modifier))
        });
        let text = self.with_constructor_names(&text, &|written| defined(written).ok()?);
        // The row type of a relation has its name.
        let text = crate::syntax::with_types(&text, &|data_type, _| {
            let relation = std::cell::Cell::new(None);
            let (ty, _) = crate::syntax::type_of(data_type, &|written| {
                relation.set(
                    used(written, false)
                        .filter(|_| used(written, true).is_none())
                        .and_then(|used| self.used_relation(used)),
                );
                Ok(Some(aurora_datum::Type::Record))
            })
            .ok()?;
            Some(self.relation_text(relation.get()?.oid) + ty.element().map_or("", |_| "[]"))
        });
        self.readable(&self.with_collation_names(&text))
    }

    /// The relation that a view uses.
    pub(super) fn used_relation(&self, used: &Use) -> Option<&Relation> {
        match used.target {
            Used::Table(id) => self.table_with(id).or_else(|| self.named(&used.name)),
            Used::Relation(oid) => self.relation(oid),
            Used::System => self.named(&used.name),
            Used::Type(_) | Used::Collation(_) | Used::SearchConfiguration(_) => None,
        }
    }

    /// What stands for a relation in a FROM clause.
    fn item_text(&self, used: &Use, has_alias: bool, mentions: &Mentions) -> Option<String> {
        let (relation, written) = (self.used_relation(used)?, used.written.last()?);
        let present: Vec<_> = used
            .columns
            .iter()
            .map(|old| present_name(relation, used, old.id, &old.name))
            .collect();
        let is_renamed = used
            .columns
            .iter()
            .zip(&present)
            .any(|(old, new)| old.is_read && *new != Some(&old.name));
        let is_new = |name: &String| used.columns.iter().all(|old| old.name != *name);
        let has_intruder = relation
            .attributes
            .iter()
            .any(|of| is_new(&of.name) && mentions.has(&of.name));
        let mut text = self.relation_text(relation.oid);
        if is_renamed || has_intruder {
            let columns = used
                .columns
                .iter()
                .zip(&present)
                .map(|(old, new)| match new {
                    Some(new) if **new == old.name => quoted(new),
                    _ => format!(
                        "{} AS {}",
                        new.map_or("NULL".to_owned(), |new| quoted(new)),
                        quoted(&old.name)
                    ),
                });
            text = format!(
                "(SELECT {} FROM {text})",
                columns.collect::<Vec<_>>().join(", ")
            );
        }
        Some(
            match !has_alias && (is_renamed || has_intruder || relation.name.name != *written) {
                true => format!("{text} {}", quoted(written)),
                false => text,
            },
        )
    }
}

/// The name that a column has by now, unless it was dropped.
pub(super) fn present_name<'r>(
    relation: &'r Relation,
    used: &Use,
    id: u16,
    name: &str,
) -> Option<&'r String> {
    match &relation.kind {
        RelationKind::Table(table) if used.target == Used::Table(table.stable_id().0) => {
            column_with_id(table, id).map(|of| &of.name)
        }
        RelationKind::View(_) => relation.attributes.get(usize::from(id)).map(|of| &of.name),
        _ => relation
            .attributes
            .iter()
            .map(|of| &of.name)
            .find(|own| *own == name),
    }
}

/// A view's query with the names of the view's columns, which may have been given apart from it.
fn with_output_names(view: &View, name: &str) -> Option<String> {
    let names: Vec<&str> = view.columns.iter().map(|of| of.name.as_str()).collect();
    let mut query = parse_query(&view.query).ok()?;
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
        "SELECT {list} FROM ({}) {} ({list})",
        view.query,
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
