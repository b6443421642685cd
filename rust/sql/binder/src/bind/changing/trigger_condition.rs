//! The WHEN condition of a trigger. Its slots are the columns of the old row, and then those of the new row.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_sql_catalog::{
    Catalog, Object, ObjectBody, SearchPath, TriggerCondition, TriggerTarget, Use,
};
use aurora_sql_plan::{Expr, Plan};
use aurora_sql_syntax::{Dialect, parse_expr, with_large_stack};
use sqlparser::ast;

use crate::bind::function::overloads::marked_text;
use crate::bind::scope::{Clause, Relation, Scope};
use crate::bind::{Binder, Namespace};

/// Binds the condition of a new trigger. Also returns the types that it names.
pub fn bind_new_trigger_condition(
    text: &str,
    names: &Namespace<'_>,
    target: &TriggerTarget,
    condition: &ast::Expr,
) -> Result<(Expr, Vec<Use>)> {
    let mut binder = Binder::new(text, Some(names));
    binder.keeps_text = true;
    let bound = binder.trigger_condition(target, condition)?;
    Ok((bound, binder.take_uses(&Plan::one_row())))
}

/// The condition with marks on its calls of user-defined functions, if it has any.
pub fn marked_trigger_condition(
    names: &Namespace<'_>,
    target: &TriggerTarget,
    condition: &ast::Expr,
) -> Result<Option<ast::Expr>> {
    let text = marked_text(names, condition, |binder| {
        let tree = parse_expr(binder.text)?;
        binder.trigger_condition(target, &tree).map(drop)
    })?;
    text.as_deref().map(parse_expr).transpose()
}

/// Binds a stored condition. Returns it with the number of slots that it needs.
pub fn bind_trigger_condition(
    catalog: &dyn Catalog,
    path: &SearchPath,
    target: &TriggerTarget,
    condition: &TriggerCondition,
) -> Result<(Expr, usize)> {
    let (view, mut path) = (condition.as_view(target), path.clone());
    (path.dialect, path.database) = (Dialect::Postgres, target.name().database);
    let (text, names) = (view.query.clone(), Namespace::new(catalog, &path)?);
    let mut binder = Binder::new(&text, Some(&names));
    binder.views.push(Arc::new(Object::new(
        target.oid(),
        target.name(),
        ObjectBody::View(view),
    )));
    let bound = with_large_stack(|| binder.trigger_condition(target, &parse_expr(&text)?))?;
    Ok((bound, binder.slot_names.len()))
}

impl Binder<'_> {
    pub(in crate::bind) fn trigger_condition(
        &mut self,
        target: &TriggerTarget,
        condition: &ast::Expr,
    ) -> Result<Expr> {
        let columns = target.columns()?;
        for row in ["old", "new"] {
            let (visible, _) = self.table_columns(row, &columns);
            self.level
                .scope
                .extend(Scope::of(Relation::new(row.to_owned(), visible)))?;
        }
        self.condition(Clause::Plain("trigger WHEN conditions"), condition)
    }
}
