//! Lists the functions that a view or a check calls, for the catalog.

use aurora_datum::{Function, Result};
use aurora_sql_catalog::{Caller, Calls, Catalog, SearchPath, SqlColumn};
use aurora_sql_plan::Expr;
use aurora_sql_syntax::{parse_expr, with_large_stack};

use crate::bind::scope::Clause;
use crate::bind::{Binder, Namespace, on_row};

impl Binder<'_> {
    /// The calls within a nested view, or within a domain that a value is cast to, belong to that object.
    pub(super) fn note_call(&mut self, function: &'static Function, argument_count: usize) {
        if let Some(calls) = &mut self.calls
            && self.views.len() <= 1
            && self.in_domain.stored.is_none()
        {
            calls.push((function, argument_count));
        }
    }

    fn caller(&mut self, caller: &Caller<'_>) -> Result<()> {
        match caller {
            Caller::View(object, view) => {
                self.is_statement = true;
                self.view_rows(object, view).map(drop)
            }
            Caller::TableCheck(table, text) => {
                let columns = (0..table.schema.columns().len())
                    .map(|position| SqlColumn::of(table, position));
                let columns: Vec<_> = columns.collect::<Result<_>>()?;
                on_row(self, &parse_expr(text)?, &table.name, &columns, true).map(drop)
            }
            Caller::DomainCheck(base, text) => {
                self.in_domain.value = Some(Expr::slot(self.new_slot("value"), *base));
                self.condition(Clause::Plain("CHECK"), &parse_expr(text)?)
                    .map(drop)
            }
        }
    }
}

pub(in crate::bind) fn find_calls(
    catalog: &dyn Catalog,
    path: &SearchPath,
    caller: &Caller<'_>,
) -> Result<Calls> {
    let names = Namespace::new(catalog, path)?;
    let mut binder = Binder::new("", Some(&names));
    binder.calls = Some(Calls::new());
    with_large_stack(|| binder.caller(caller))?;
    Ok(binder.calls.take().unwrap_or_default())
}
