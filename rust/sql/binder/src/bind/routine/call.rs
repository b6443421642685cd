//! `CALL`. Its plan is a query that computes the arguments, and the session then runs the procedure.

use std::sync::Arc;

use aurora_datum::{Result, Type};
use aurora_sql_plan::{Action, Expr, OutputColumn, Plan, ProcedureCall, Query};
use aurora_sql_syntax::refuse;
use sqlparser::ast;

use crate::bind::{Binder, Bound};

impl Binder<'_> {
    pub(in crate::bind) fn call_statement(&mut self, tree: &ast::Function) -> Result<Bound> {
        let (call, arguments, positions) = self.procedure_call(tree)?;
        refuse(&[(
            arguments.iter().any(Expr::has_subquery),
            "a subquery in an argument of CALL",
        )])?;
        let column = |name: &str, ty: Type| OutputColumn {
            ty: ty.base(),
            ..OutputColumn::text(name)
        };
        let outputs = call
            .routine()
            .parameters
            .iter()
            .zip(&call.parameters)
            .filter(|(of, _)| of.mode.is_output());
        let outputs = Vec::from_iter(outputs.zip(1..).map(|((parameter, ty), number)| {
            match parameter.name.as_str() {
                "" => column(&format!("column{number}"), *ty),
                name => column(name, *ty),
            }
        }));
        let columns = (!outputs.is_empty()).then_some(outputs);
        self.procedure = Some(Arc::new(ProcedureCall {
            call,
            positions,
            columns,
        }));
        let inputs = arguments
            .iter()
            .map(|value| column("argument", value.ty))
            .collect();
        let slots = Vec::from_iter(arguments.iter().map(|_| self.new_slot("argument")));
        let plan = Plan::one_row().computing(slots.iter().copied().zip(arguments).collect());
        Ok((Action::Query(Query::new(plan, slots)), Some(inputs)))
    }
}
