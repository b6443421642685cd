//! Scan plans, and their binding to a table's schema.

use std::sync::Arc;

use aurora_page::{Column, DataType, Schema};

use crate::eval::semi_join::{BoundSemi, SemiJoin};
use crate::expr::{Aggregate, AggregateFunction, BoundExpr, Expr, ExprError, Kind, Node};

/// The output of a scan.
#[derive(Clone, PartialEq, Debug)]
pub enum Output {
    /// A row for each row that passes the filter.
    Rows(Vec<(String, Expr)>),
    /// One row per group, or a single row if there are no keys.
    Groups {
        /// The named `GROUP BY` expressions.
        keys: Vec<(String, Expr)>,
        /// The named aggregates.
        aggregates: Vec<(String, Aggregate)>,
    },
    /// One row per group, computed from its keys and aggregates after all partial results are merged.
    Computed {
        /// The `GROUP BY` expressions. Output expressions refer to them by name.
        keys: Vec<(String, Expr)>,
        /// Every aggregate that the output columns or `HAVING` conditions use.
        aggregates: Vec<Arc<Aggregate>>,
        /// The named output expressions.
        columns: Vec<(String, Expr)>,
    },
}

/// A single-table query: a filter, followed by a projection or an aggregation.
#[derive(Clone, PartialEq, Debug)]
pub struct Plan {
    /// The conditions that a row must all satisfy.
    pub filter: Vec<Expr>,
    /// The semi-joins and anti-joins that a row must also pass.
    pub semi: Vec<SemiJoin>,
    /// The projection or aggregation of the passing rows.
    pub output: Output,
}

/// An aggregate whose argument and result type are resolved.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct BoundAggregate {
    pub(crate) function: AggregateFunction,
    /// The index of the argument in `BoundPlan::inputs`, or `None` for a row count.
    pub(crate) input: Option<usize>,
    pub(crate) data_type: DataType,
}

/// A plan whose columns and types are resolved against a table's schema.
#[derive(Clone, Debug)]
pub struct BoundPlan {
    pub(crate) schema: Schema,
    pub(crate) filter: Vec<BoundExpr>,
    pub(crate) semi: Vec<BoundSemi>,
    /// The group keys, or the output columns of an ungrouped plan.
    pub(crate) keys: Vec<BoundExpr>,
    pub(crate) aggregates: Vec<BoundAggregate>,
    /// The distinct argument expressions of the aggregates.
    pub(crate) inputs: Vec<BoundExpr>,
    pub(crate) groups: bool,
    /// The output expressions over keys and aggregates. Empty if the output is just the keys and aggregates.
    pub(crate) computed: Vec<BoundExpr>,
    group_scope: GroupScope,
    /// The `HAVING` conditions, from [`BoundPlan::on_groups`]. They can be applied only to complete groups.
    pub having: Vec<BoundExpr>,
    pub(crate) columns: Vec<usize>,
    output: Schema,
}

/// The columns that an expression over groups can read: the keys, followed by the aggregates.
#[derive(Clone, Default, Debug)]
struct GroupScope {
    keys: Vec<Column>,
    aggregates: Vec<(Arc<Aggregate>, DataType)>,
}

impl Plan {
    /// Binds the plan to a schema.
    ///
    /// # Errors
    /// An unknown column, a type mismatch, or a duplicate output name.
    pub fn bind(&self, schema: &Schema) -> Result<BoundPlan, ExprError> {
        let mut filter = Vec::new();
        for condition in &self.filter {
            let bound = condition.bind(schema)?;
            bound.expect_condition()?;
            filter.push(bound);
        }
        let semi: Vec<BoundSemi> = self
            .semi
            .iter()
            .map(|semi| semi.bind(schema))
            .collect::<Result<_, _>>()?;
        let (named, wanted): (_, Vec<&Aggregate>) = match &self.output {
            Output::Rows(columns) => (columns, Vec::new()),
            Output::Groups { keys, aggregates } => {
                (keys, aggregates.iter().map(|(_, of)| of).collect())
            }
            Output::Computed {
                keys, aggregates, ..
            } => (keys, aggregates.iter().map(|of| &**of).collect()),
        };
        let keys = named.iter().map(|(_, expr)| expr.bind(schema));
        let keys: Vec<BoundExpr> = keys.collect::<Result<_, _>>()?;
        let (aggregates, inputs) = bind_aggregates(schema, &wanted)?;
        let mut columns = names_and_types(named, &keys)?;
        let types = aggregates.iter().map(|aggregate| aggregate.data_type);
        let (mut group_scope, mut computed) = (GroupScope::default(), Vec::new());
        match &self.output {
            Output::Rows(_) => {}
            Output::Groups { aggregates, .. } => {
                let names = aggregates.iter().map(|(name, _)| name.clone());
                columns.extend(names.zip(types));
            }
            Output::Computed {
                aggregates,
                columns: result,
                ..
            } => {
                group_scope = GroupScope {
                    keys: nullable(columns),
                    aggregates: aggregates.iter().cloned().zip(types).collect(),
                };
                let bound = result.iter().map(|(_, expr)| group_scope.bind(expr));
                computed = bound.collect::<Result<_, _>>()?;
                columns = names_and_types(result, &computed)?;
                if group_scope.is_identity_projection(&computed) {
                    computed.clear();
                }
            }
        }
        let mut read: Vec<usize> = filter
            .iter()
            .chain(semi.iter().flat_map(|semi| &semi.on))
            .chain(&keys)
            .chain(&inputs)
            .flat_map(|bound| bound.columns().iter().copied())
            .collect();
        read.sort_unstable();
        read.dedup();
        Ok(BoundPlan {
            schema: schema.clone(),
            filter,
            semi,
            keys,
            aggregates,
            inputs,
            groups: !matches!(self.output, Output::Rows(_)),
            computed,
            group_scope,
            having: Vec::new(),
            columns: read,
            output: output_schema(columns)?,
        })
    }
}

impl GroupScope {
    fn bind(&self, expr: &Expr) -> Result<BoundExpr, ExprError> {
        expr.bind_to(&self.keys, &self.aggregates)
    }

    /// Whether `columns` are exactly the group keys followed by the aggregates, so that nothing needs computing.
    fn is_identity_projection(&self, columns: &[BoundExpr]) -> bool {
        let mut outputs = columns.iter().enumerate();
        columns.len() == self.keys.len() + self.aggregates.len()
            && outputs.all(|(position, column)| column.root().node == Node::Column(position))
    }
}

/// Binds aggregates to a schema. Also returns their distinct argument expressions.
fn bind_aggregates(
    schema: &Schema,
    wanted: &[&Aggregate],
) -> Result<(Vec<BoundAggregate>, Vec<BoundExpr>), ExprError> {
    let (mut aggregates, mut inputs) = (Vec::new(), Vec::<BoundExpr>::new());
    for aggregate in wanted {
        let function = aggregate.function;
        let (input, data_type) = match &aggregate.of {
            None => (None, DataType::Int64),
            Some(of) => {
                let mut bound = of.bind(schema)?;
                if bound.kind() == Kind::Bool && function.accepts_bool() {
                    bound = Expr::Cast(Arc::new(of.clone()), DataType::Int64).bind(schema)?;
                }
                let data_type = function.result(&bound).ok_or_else(|| ExprError::Types {
                    expression: aggregate.to_string(),
                    expected: match function {
                        AggregateFunction::Min | AggregateFunction::Max => "a sortable type".into(),
                        _ => "a number".into(),
                    },
                    got: bound.kind().to_string(),
                })?;
                let known = inputs.iter().position(|input| input.root() == bound.root());
                if known.is_none() {
                    inputs.push(bound);
                }
                (Some(known.unwrap_or(inputs.len() - 1)), data_type)
            }
        };
        aggregates.push(BoundAggregate {
            function,
            input,
            data_type,
        });
    }
    Ok((aggregates, inputs))
}

/// Pairs each expression's name with its result type. Fails for an untyped null.
fn names_and_types(
    named: &[(String, Expr)],
    bound: &[BoundExpr],
) -> Result<Vec<(String, DataType)>, ExprError> {
    let column = |((name, expr), bound): (&(String, Expr), &BoundExpr)| {
        let untyped = || ExprError::types(expr, "a typed value (add a cast)", "null");
        let data_type = bound.data_type().ok_or_else(untyped);
        data_type.map(|data_type| (name.clone(), data_type))
    };
    named.iter().zip(bound).map(column).collect()
}

fn nullable(columns: Vec<(String, DataType)>) -> Vec<Column> {
    let column = |((name, data_type), id)| Column::new(id, name, data_type, true);
    columns.into_iter().zip(0..).map(column).collect()
}

fn output_schema(columns: Vec<(String, DataType)>) -> Result<Schema, ExprError> {
    // A `Schema` requires a key, so use a dummy one.
    Schema::keyed_by_first(0, nullable(columns))
        .map_err(|error| ExprError::types("result", "distinct column names", error))
}

impl BoundPlan {
    /// Returns the schema of the scanned table.
    pub fn input(&self) -> &Schema {
        &self.schema
    }

    /// Returns the schema of the result. All columns are nullable, and the key is a dummy.
    pub fn output(&self) -> &Schema {
        &self.output
    }

    /// Returns the indexes of the table columns that the plan reads.
    pub fn columns(&self) -> &[usize] {
        &self.columns
    }

    /// Whether the plan aggregates.
    pub fn is_grouped(&self) -> bool {
        self.groups
    }

    /// Binds a `HAVING` condition of an [`Output::Computed`] plan, for
    /// [`Partial::finish_where`](crate::Partial::finish_where).
    ///
    /// # Errors
    /// As [`Plan::bind`].
    pub fn on_groups(&self, condition: &Expr) -> Result<BoundExpr, ExprError> {
        let bound = self.group_scope.bind(condition)?;
        bound.expect_condition()?;
        Ok(bound)
    }

    /// Rewrites a `HAVING` condition to name its inputs by position: first the keys, then the aggregates.
    pub(crate) fn by_position(&self, condition: &Expr) -> Option<Expr> {
        let replaced = condition.replace(&mut |part| {
            if !matches!(part, Expr::Column(_) | Expr::Aggregate(_)) {
                return Ok(None);
            }
            match self.group_scope.bind(part).as_ref().map(BoundExpr::columns) {
                Ok([position]) => Ok(Some(Expr::column(position.to_string()))),
                _ => Err(()),
            }
        });
        replaced.ok()
    }

    /// Whether the plan has a filter or a semi-join.
    pub fn drops_rows(&self) -> bool {
        !self.filter.is_empty() || !self.semi.is_empty()
    }

    /// Returns the table column behind each output column, if the plan only selects columns unchanged.
    pub fn copied_columns(&self) -> Option<Vec<u16>> {
        let column = |key: &BoundExpr| match key.root().node {
            Node::Column(column) => u16::try_from(column).ok(),
            _ => None,
        };
        let columns: Option<Vec<u16>> = self.keys.iter().map(column).collect();
        let same = |(column, output): (&u16, &Column)| {
            self.schema.columns()[usize::from(*column)].data_type == output.data_type
        };
        columns
            .filter(|columns| !self.groups && columns.iter().zip(self.output.columns()).all(same))
    }
}

#[cfg(test)]
mod tests {
    use aurora_page::Value;

    use super::*;
    use crate::expr::{Arithmetic, Comparison, Literal};
    use crate::{Job, Partial};

    fn sum(of: Expr) -> Expr {
        let (function, of) = (AggregateFunction::Sum, Some(of));
        Expr::Aggregate(Arc::new(Aggregate { function, of }))
    }

    /// Binds a plan that groups by `k`, with the aggregates that `columns` and `having` use.
    fn bind(columns: Vec<Expr>, having: &Expr) -> Result<BoundPlan, ExprError> {
        let own = ["k", "a", "b"].map(|name| (name.to_owned(), DataType::Int64));
        let plan = Plan {
            filter: Vec::new(),
            semi: Vec::new(),
            output: Output::Computed {
                keys: vec![("k".to_owned(), Expr::column("k"))],
                aggregates: Aggregate::all_in(columns.iter().chain([having])),
                columns: (0..).map(|n: u8| n.to_string()).zip(columns).collect(),
            },
        };
        plan.bind(&output_schema(own.to_vec())?)
    }

    #[test]
    fn columns_are_computed_from_keys_and_aggregates() {
        let (a, b) = (sum(Expr::column("a")), sum(Expr::column("b")));
        let ratio = a.arithmetic(Arithmetic::Div, b.clone());
        let next = Expr::column("k").arithmetic(Arithmetic::Add, b.clone());
        let having = b.compare(Comparison::Ne, Expr::int(0));
        let plan = bind(vec![ratio, next], &having).unwrap();
        assert_eq!(plan.aggregates.len(), 2, "each once");
        let job = Arc::new(Job::new(plan, None, 1 << 20));
        assert_eq!(job.types(), [DataType::Float64, DataType::Int64]);
        let folded = || {
            let mut partial = Partial::new(job.clone());
            for row in [[1, 3, 2], [1, 4, 2], [2, 5, 0]] {
                let row = row.map(Value::Int);
                let folded = partial.fold_row(&row, &mut |_| Err("long".to_owned()));
                folded.unwrap();
            }
            partial
        };
        let having = job.plan().on_groups(&having).unwrap();
        assert_eq!(
            folded().finish_where(&[having]).unwrap(),
            [[Value::Float64(1.75), Value::Int(5)]]
        );
        assert_eq!(
            folded().finish().unwrap_err().to_string(),
            "(sum(a) / sum(b)): division by zero"
        );
    }

    #[test]
    fn columns_that_are_there_are_not_computed() {
        let (key, a, none) = (Expr::column("k"), sum(Expr::column("a")), Expr::int(0));
        let computed = |columns| bind(columns, &none).unwrap().computed.len();
        assert_eq!(computed(vec![key.clone(), a.clone()]), 0);
        assert_eq!(computed(vec![a.clone(), key]), 2);
        // Equal aggregates are computed once. One with a NaN constant is still found, although it does not equal
        // itself.
        assert_eq!(computed(vec![a.clone(), a.clone()]), 2);
        let nan = Expr::Literal(Literal::Float(f64::NAN));
        let filled = sum(Expr::Coalesce([Expr::column("a"), nan].into()));
        assert_eq!(computed(vec![filled]), 1);
        for wrong in [Expr::column("a"), sum(a)] {
            assert!(bind(vec![wrong], &none).is_err());
        }
    }
}
