//! TABLESAMPLE, as a condition on the rows of its table.

use aurora_datum::{Implied, Result, SqlState, Type};
use aurora_sql_plan::{Expr, JoinKind, Plan};
use aurora_sql_syntax::error::fail;
use sqlparser::ast::{self, TableSampleMethod};

use crate::bind::expr::literal::integer_constant;
use crate::bind::from::Source;
use crate::bind::system_columns::{implied, key_of};
use crate::bind::{Binder, unsupported};

impl Binder<'_> {
    pub(crate) fn sampled(&mut self, source: Source, sample: &ast::TableSample) -> Result<Source> {
        let ast::TableSample {
            modifier: ast::TableSampleModifier::TableSample,
            name: Some(TableSampleMethod::Bernoulli | TableSampleMethod::System),
            quantity:
                Some(ast::TableSampleQuantity {
                    parenthesized: true,
                    value,
                    unit: None,
                }),
            seed,
            bucket: None,
            offset: None,
        } = sample
        else {
            return unsupported("this form of TABLESAMPLE");
        };
        let Some((table, slots)) = &source.scope.relations[0].table else {
            return fail(
                SqlState::FEATURE_NOT_SUPPORTED,
                "TABLESAMPLE clause can only be applied to tables and materialized views",
            );
        };
        let mut arguments = vec![
            self.sample_argument(value)?,
            match seed {
                Some(seed) => self.sample_argument(&ast::Expr::Value(seed.value.clone()))?,
                // Two samples in one statement are independent.
                None => integer_constant(slots[0] as i64),
            },
            Expr::boolean(seed.is_some()),
        ];
        // A volatile argument is computed once, before the scan.
        let mut computed = Vec::new();
        for argument in arguments.iter_mut().filter(|of| of.is_volatile()) {
            let slot = self.new_slot("sample");
            computed.push((
                slot,
                std::mem::replace(argument, Expr::slot(slot, Type::Float8)),
            ));
        }
        arguments.extend(key_of(table, slots));
        let condition = implied(Implied::IsSampled, arguments, Type::Bool);
        let mut plan = source.plan.filtered(vec![condition]);
        if !computed.is_empty() {
            plan = Plan::one_row()
                .computing(computed)
                .joined(JoinKind::Inner, plan, Vec::new());
            if let Plan::Join(join) = &mut plan {
                join.is_fixed = true;
            }
        }
        Ok(Source {
            plan,
            scope: source.scope,
        })
    }

    fn sample_argument(&mut self, tree: &ast::Expr) -> Result<Expr> {
        let value = self.clause_number(tree, "TABLESAMPLE")?;
        self.expect(value, Type::Float8, "TABLESAMPLE")
    }
}
