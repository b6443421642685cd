//! Reads a [`SessionCheck`] from its stored form.

use std::sync::Arc;

use aurora_datum::{Error, Result, Volatility};
use aurora_engine::{NEEDS_SESSION, Table};
use aurora_scan::expr::{ColumnName, Expr as Stored};
use aurora_sql_catalog::{Objects, position_of_id};
use aurora_sql_plan::stored::Code;
use aurora_sql_plan::{Expr, ExprKind};

use crate::execute::SessionCheck;

/// The stored copy of a function lacks its owner and its database.
fn use_originals(expr: &mut Expr, objects: &Objects) -> Option<()> {
    if let ExprKind::Routine(call, _) = &mut expr.kind {
        let call = Arc::make_mut(call);
        (call.object, call.embedded) = (objects.get(call.object.oid)?.clone(), None);
    }
    let mut done = Some(());
    expr.each_operand_mut(&mut |operand| done = done.and(use_originals(operand, objects)));
    done
}

impl SessionCheck {
    pub fn is_needed_for(condition: &Expr) -> bool {
        condition.contains(&|part| {
            matches!(part.kind, ExprKind::Routine(..))
                && part.own_volatility() != Volatility::Immutable
        })
    }

    pub fn all_of(table: &Table, objects: &Objects) -> Result<Vec<SessionCheck>> {
        let checks = table.checks.iter().filter(|check| {
            table
                .definition
                .member_annotation(&check.name, NEEDS_SESSION)
                .is_some()
        });
        checks
            .map(|check| {
                SessionCheck::new(table, &check.name, check.condition.expr(), objects).ok_or_else(
                    || {
                        Error::unsupported(format_args!(
                            "the stored form of check \"{}\"",
                            check.name
                        ))
                    },
                )
            })
            .collect()
    }

    fn new(
        table: &Table,
        name: &str,
        condition: &Stored,
        objects: &Objects,
    ) -> Option<SessionCheck> {
        let Stored::Sql(call, arguments) = condition else {
            return None;
        };
        let mut program = Code::parse(&call.code)?.program()?;
        use_originals(&mut program.body, objects)?;
        let positions = arguments.iter().map(|argument| match argument {
            Stored::Column(ColumnName::Id(id)) => position_of_id(table, *id),
            Stored::Column(ColumnName::Name(name)) => table
                .schema
                .columns()
                .iter()
                .position(|of| of.name == *name),
            _ => None,
        });
        Some(SessionCheck {
            name: name.to_owned(),
            table: table.name.clone(),
            condition: program.body,
            slots: program.slots,
            positions: positions.collect::<Option<_>>()?,
        })
    }
}
