//! The functions in which the collation decides what a letter is: `UPPER`, `LOWER`, `LOCATE` and `FIND_IN_SET`.

use std::convert::Infallible;

use aurora_datum::{Result, Type};
use aurora_engine::IndexSource;
use aurora_scan::collation::Order;
use aurora_scan::expr::{Expr as Stored, Function};
use aurora_sql_catalog::mysql::{Charset, Collation};
use aurora_sql_plan::Expr;
use aurora_sql_plan::collation::{find_in_set_function, locate_function};

use super::collations::{collation_of, compared_in, yielding};
use super::convert::{apply, call, converted, shared_call};
use super::types::{Class, integer, is_binary};
use crate::bind::Binder;
use crate::bind::expr::literal::text_constant;

/// The name of the table by which a collation changes case.
fn case_table(collation: Collation) -> &'static str {
    let mut tables = ["turkish", "0900", "520", "latin1"].into_iter();
    let found = tables.find(|table| collation.name().contains(table));
    found.unwrap_or("general")
}

fn has_shared_case(expr: &Stored) -> bool {
    let mut is_found = false;
    _ = expr.replace::<Infallible>(&mut |part| {
        is_found |= matches!(
            part,
            Stored::Call(Function::LowerChars | Function::UpperChars, _)
        );
        Ok(None)
    });
    is_found
}

impl Binder<'_> {
    /// Whether a value reads a column that has an index on PostgreSQL's `lower` or `upper`, as earlier releases built
    /// it. Only the same function can search that index.
    fn has_shared_case_index(&self, value: &Expr) -> bool {
        let slots = value.slots();
        let mut columns = slots.iter().filter_map(|slot| self.table_of(*slot));
        columns.any(|(_, table, position)| {
            let mut parts = table.table().indexes.iter().flat_map(|of| of.parts());
            parts.any(|(source, _)| {
                matches!(source, IndexSource::Expr(of) if of.columns().contains(&position) && has_shared_case(of.expr()))
            })
        })
    }

    /// `name` is `upper` or `lower`.
    pub(super) fn in_case(&self, name: &str, value: Expr) -> Result<Expr> {
        let shape = collation_of([&value]);
        let (table, text) = (
            case_table(shape.text_collation),
            converted(value, Class::Text)?,
        );
        let is_shared = table != "turkish"
            && (shape.text_collation.is_legacy() || self.has_shared_case_index(&text));
        let result = match is_shared {
            true => shared_call(name, [text])?,
            false => call(&format!("_{name}_in"), [text, text_constant(table)])?,
        };
        Ok(result.with_shape(shape))
    }

    /// `LOCATE` from a position on, or without one `FIND_IN_SET`. The first text is what is searched for.
    pub(super) fn position_in(&mut self, texts: [Expr; 2], first: Option<Expr>) -> Result<Expr> {
        let texts = yielding(texts)?;
        let collation = match texts.iter().any(is_binary) {
            true => Collation::BINARY,
            false => compared_in(&texts)?,
        };
        let Some(order) =
            (collation.order()).filter(|of| collation.ignores_case() && *of != Order::ICU)
        else {
            return self.searching(texts, |[wanted, text]| match first {
                Some(first) => call("_locate", [wanted, text, first]),
                None => call("_find_in_set", [wanted, text]),
            });
        };
        let [wanted, text] = texts.map(|of| converted(of, Class::Text));
        let mut arguments = vec![wanted?, text?, Expr::of_order(order)];
        let Some(first) = first else {
            return Ok(apply(find_in_set_function(), arguments, Type::Int8));
        };
        let counts_bytes = Expr::boolean(collation.charset() != Charset::Latin1);
        arguments.extend([converted(first, Class::Int)?, counts_bytes]);
        Ok(apply(locate_function(), arguments, Type::Int8))
    }

    pub(super) fn mysql_locate(&mut self, texts: [Expr; 2]) -> Result<Expr> {
        self.position_in(texts, Some(integer(1)))
    }
}
