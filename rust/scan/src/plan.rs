//! What a scan is asked for, and the same bound to a table's schema.

use std::sync::Arc;

use aurora_page::{Column, DataType, KeyPart, Schema};

use crate::eval::semi_join::{BoundSemi, SemiJoin};
use crate::expr::{Aggregate, AggregateFunction, BoundExpr, Expr, ExprError, Kind, Node};

/// What a scan gives.
#[derive(Clone, PartialEq, Debug)]
pub enum Output {
    /// A row for each row that passes the filter.
    Rows(Vec<(String, Expr)>),
    /// A row for each group; one in all if there are no keys.
    Groups {
        /// What is equal within a group.
        keys: Vec<(String, Expr)>,
        /// What is computed from it.
        aggregates: Vec<(String, Aggregate)>,
    },
    /// A row for each group, of expressions over its keys and aggregates, which are evaluated when all parts are merged.
    Computed {
        /// What is equal within a group. Expressions read it by its name.
        keys: Vec<(String, Expr)>,
        /// What is computed from its rows: all that the columns have, and conditions on groups.
        aggregates: Vec<Arc<Aggregate>>,
        /// What the result has.
        columns: Vec<(String, Expr)>,
    },
}

/// Filter, then output.
#[derive(Clone, PartialEq, Debug)]
pub struct Plan {
    /// Which rows count: those for which all of these are true.
    pub filter: Vec<Expr>,
    /// What else they must have a match in, or none.
    pub semi: Vec<SemiJoin>,
    /// What is made of them.
    pub output: Output,
}

/// One aggregate, bound.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct BoundAggregate {
    pub(crate) function: AggregateFunction,
    /// Index into the inputs.
    pub(crate) input: Option<usize>,
    pub(crate) data_type: DataType,
}

/// A plan over the rows of one schema.
#[derive(Clone, Debug)]
pub struct BoundPlan {
    pub(crate) schema: Schema,
    pub(crate) filter: Vec<BoundExpr>,
    pub(crate) semi: Vec<BoundSemi>,
    /// Keys of groups, or what each row gives.
    pub(crate) keys: Vec<BoundExpr>,
    pub(crate) aggregates: Vec<BoundAggregate>,
    /// What aggregates read; each expression once.
    pub(crate) inputs: Vec<BoundExpr>,
    pub(crate) groups: bool,
    /// What the result has instead of keys and aggregates: expressions over these. None where it has them as they are.
    pub(crate) computed: Vec<BoundExpr>,
    of_groups: OfGroups,
    /// Conditions on groups, from [`BoundPlan::on_groups`]. Only whoever has complete groups can apply them.
    pub having: Vec<BoundExpr>,
    pub(crate) columns: Vec<usize>,
    output: Schema,
}

/// What expressions over groups read: keys, and behind them aggregates.
#[derive(Clone, Default, Debug)]
struct OfGroups {
    keys: Vec<Column>,
    aggregates: Vec<(Arc<Aggregate>, DataType)>,
}

impl Plan {
    /// The plan over rows of a schema.
    ///
    /// # Errors
    /// Unknown columns, types that do not fit, names that come twice.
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
        let mut columns = typed(named, &keys)?;
        let types = aggregates.iter().map(|aggregate| aggregate.data_type);
        let (mut of_groups, mut computed) = (OfGroups::default(), Vec::new());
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
                of_groups = OfGroups {
                    keys: nullable(columns),
                    aggregates: aggregates.iter().cloned().zip(types).collect(),
                };
                let bound = result.iter().map(|(_, expr)| of_groups.bind(expr));
                computed = bound.collect::<Result<_, _>>()?;
                columns = typed(result, &computed)?;
                if of_groups.is_all(&computed) {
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
            of_groups,
            having: Vec::new(),
            columns: read,
            output: output_schema(columns)?,
        })
    }
}

impl OfGroups {
    fn bind(&self, expr: &Expr) -> Result<BoundExpr, ExprError> {
        expr.bind_to(&self.keys, &self.aggregates)
    }

    /// Whether these are the keys and aggregates themselves, in their order.
    fn is_all(&self, columns: &[BoundExpr]) -> bool {
        let mut places = columns.iter().enumerate();
        columns.len() == self.keys.len() + self.aggregates.len()
            && places.all(|(place, column)| column.root().node == Node::Column(place))
    }
}

/// Aggregates over the rows of a schema, and what they read.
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
                if bound.kind() == Kind::Bool && function.counts_truths() {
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

/// The names of expressions with the types of their values.
fn typed(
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
    let column = |((name, data_type), id)| Column {
        id,
        name,
        data_type,
        nullable: true,
    };
    columns.into_iter().zip(0..).map(column).collect()
}

fn output_schema(columns: Vec<(String, DataType)>) -> Result<Schema, ExprError> {
    // Results have no key; a schema has one.
    let key = vec![KeyPart {
        column: 0,
        descending: false,
    }];
    Schema::new(0, nullable(columns), key)
        .map_err(|error| ExprError::types("result", "distinct column names", error))
}

impl BoundPlan {
    /// The schema of the table that it reads.
    pub fn input(&self) -> &Schema {
        &self.schema
    }

    /// Columns of the result; each may be null, and the key means nothing.
    pub fn output(&self) -> &Schema {
        &self.output
    }

    /// Indexes of the table's columns that are read.
    pub fn columns(&self) -> &[usize] {
        &self.columns
    }

    /// Whether groups are made.
    pub fn is_grouped(&self) -> bool {
        self.groups
    }

    /// A condition on groups of [`Output::Computed`], for [`Partial::finish_where`](crate::Partial::finish_where).
    ///
    /// # Errors
    /// As [`Plan::bind`].
    pub fn on_groups(&self, condition: &Expr) -> Result<BoundExpr, ExprError> {
        let bound = self.of_groups.bind(condition)?;
        bound.expect_condition()?;
        Ok(bound)
    }

    /// The same condition over columns that are named by their positions: the keys, and then the aggregates.
    pub(crate) fn by_position(&self, condition: &Expr) -> Option<Expr> {
        let replaced = condition.replace(&mut |part| {
            if !matches!(part, Expr::Column(_) | Expr::Aggregate(_)) {
                return Ok(None);
            }
            match self.of_groups.bind(part).as_ref().map(BoundExpr::columns) {
                Ok([position]) => Ok(Some(Expr::column(position.to_string()))),
                _ => Err(()),
            }
        });
        replaced.ok()
    }

    /// Whether some rows may not count.
    pub fn drops_rows(&self) -> bool {
        !self.filter.is_empty() || !self.semi.is_empty()
    }

    /// The table's columns that the result's are, if each is one of them as it is.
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

    /// Of groups of `k`, with what a condition on them needs.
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
        // Two that are equal are computed once, and one of a NaN, which equals nothing, is found all the same.
        assert_eq!(computed(vec![a.clone(), a.clone()]), 2);
        let nan = Expr::Literal(Literal::Float(f64::NAN));
        let filled = sum(Expr::Coalesce([Expr::column("a"), nan].into()));
        assert_eq!(computed(vec![filled]), 1);
        for wrong in [Expr::column("a"), sum(a)] {
            assert!(bind(vec![wrong], &none).is_err());
        }
    }
}
