//! The steps of a query, and their binding to a table's schema.

use std::convert::Infallible;
use std::fmt::Write as _;
use std::sync::Arc;

use aurora_engine::Table;
use aurora_page::{DataType, Schema};
use aurora_scan::expr::{ColumnName, Expr, ExprError};
use aurora_scan::{Aggregate, AggregateFunction, Job, Output, Plan, RowOrder, SemiJoin};

use crate::error::{Error, Result, comma_separated};
use crate::typing::Typing;

/// The most columns, constants and operations in one expression. More would take too long per row.
pub const EXPR_PARTS_MAX: usize = 20_000;
/// The default memory limit for the groups, sorted rows and join keys of one query, unless the process's budget is small.
const MEMORY_BYTES: usize = 1 << 30;

/// A column of a result: its name and its expression.
pub type Named = (String, Expr);

/// The steps of a query, apart from its joins.
#[derive(Clone, Default)]
pub(super) struct Query {
    /// Conditions over the table's columns.
    pub filter: Vec<Expr>,
    /// The projection over the table's columns, if there is one and there are no groups.
    pub columns: Option<Vec<Named>>,
    pub groups: Option<Groups>,
    /// Conditions over group keys and aggregates.
    pub having: Vec<Expr>,
    /// Columns of the result, each with whether it descends.
    pub sort: Vec<(String, bool)>,
    pub limit: Option<usize>,
    pub memory: Option<usize>,
    /// Whether a column that SQL stores as text means that text, and not a value of its SQL type.
    pub reads_stored_texts: bool,
    /// See [`Typing::in_collation`].
    pub collation: Option<Arc<str>>,
}

/// The group keys, and the result's columns as expressions over key names and aggregates.
#[derive(Clone)]
pub(super) struct Groups {
    pub keys: Vec<Named>,
    pub columns: Vec<Named>,
}

impl Groups {
    /// Groups whose result has the keys and then the computed columns.
    pub fn new(keys: Vec<Named>, computed: Vec<Named>) -> Groups {
        let mut columns = plain_columns(keys.iter().map(|(name, _)| name));
        columns.extend(computed);
        Groups { keys, columns }
    }

    /// Converts keys and aggregated timestamps to the named zones of their inputs. A group's values are plain
    /// instants, whose calendar would be that of UTC.
    pub fn keep_time_zones(&mut self, schema: &Schema) {
        use AggregateFunction::{ApproxQuantile, Max, Mean, Min, Quantile};
        let convert = |part: &Expr| {
            let input = match part {
                Expr::Column(ColumnName::Name(name)) => {
                    &self.keys.iter().find(|(key, _)| key == name)?.1
                }
                Expr::Aggregate(aggregate) => match aggregate.function {
                    Min | Max | Mean | Quantile(..) | ApproxQuantile(..) => {
                        aggregate.of.as_ref()?
                    }
                    _ => return None,
                },
                _ => return None,
            };
            let input = Some(input).filter(|input| input.uses_time_zone())?;
            input.bind(schema).ok()?.in_same_zone(part)
        };
        for (_, column) in &mut self.columns {
            let Ok(converted) = column.replace(&mut |part| {
                // The columns within an aggregate are the table's, not keys.
                let whole = || matches!(part, Expr::Aggregate(_)).then(|| part.clone());
                Ok::<_, Infallible>(convert(part).or_else(whole))
            });
            *column = converted;
        }
    }

    /// Reduces the result to the keys, if there are any.
    pub fn keep_keys(&mut self) {
        if !self.keys.is_empty() {
            self.columns = plain_columns(self.keys.iter().map(|(name, _)| name));
        }
    }
}

fn plain_columns<'n>(names: impl Iterator<Item = &'n String>) -> Vec<Named> {
    names
        .map(|name| (name.clone(), Expr::column(name.clone())))
        .collect()
}

/// A query that is bound to its table.
pub(super) struct Prepared {
    /// Its rows have the columns of `output`, and then the sort keys that stand for some of those.
    pub job: Arc<Job>,
    pub output: Schema,
    pub joins: Vec<SemiJoin>,
    pub limit: Option<usize>,
}

impl Query {
    pub fn memory_bytes(&self) -> usize {
        let default = || MEMORY_BYTES.min(aurora_memory::limit() / 4);
        self.memory.unwrap_or_else(default)
    }

    /// The same query without its conditions on rows and groups.
    pub fn without_conditions(&self) -> Query {
        Query {
            filter: Vec::new(),
            having: Vec::new(),
            columns: self.columns.clone(),
            groups: self.groups.clone(),
            sort: self.sort.clone(),
            collation: self.collation.clone(),
            ..*self
        }
    }

    /// Whether the whole input must be read before the first row of the result is known.
    pub fn is_collected(&self) -> bool {
        self.groups.is_some() || !self.sort.is_empty()
    }

    /// Rewrites an expression over the current columns into one over the table's columns or, after
    /// grouping, over keys and aggregates.
    pub fn resolve(&self, table: &Table, expr: &Expr) -> Result<Expr> {
        let invalid = |error| Error::expression(format!("scan: {expr}"), error);
        let Some(columns) = self.projection() else {
            return self.typing(table).compared(expr).map_err(invalid);
        };
        let resolved = expr.replace(&mut |part| {
            let name = match part {
                Expr::Column(name) => name,
                Expr::Aggregate(_) => return Err(ExprError::aggregate(part)),
                _ => return Ok(None),
            };
            let found = match name {
                ColumnName::Name(name) => columns.iter().find(|(of, _)| of == name),
                ColumnName::Id(_) => None,
            };
            found
                .map(|(_, expr)| Some(expr.clone()))
                .ok_or_else(|| ExprError::UnknownColumn {
                    name: name.to_string(),
                    expected: names(columns),
                })
        });
        let resolved = resolved.map_err(|error| Error::expression("scan", error))?;
        check_size(&resolved)?;
        let resolved = self.typing(table).compared(&resolved).map_err(invalid)?;
        // Report a type error at the step that caused it. For groups, `prepare` does.
        if self.groups.is_none() {
            resolved.bind(&table.schema).map_err(invalid)?;
        }
        Ok(resolved)
    }

    /// The types in the expressions that [`Query::resolve`] gives.
    fn typing<'a>(&'a self, table: &'a Table) -> Typing<'a> {
        let keys = self.groups.as_ref().map(|groups| &groups.keys[..]);
        self.row_typing(table).over(keys)
    }

    /// The types in expressions over the table's columns.
    pub fn row_typing<'a>(&'a self, table: &'a Table) -> Typing<'a> {
        match self.reads_stored_texts {
            true => Typing::of_declared(&table.schema, &[]),
            false => Typing::of(table).in_collation(self.collation.as_deref()),
        }
    }

    /// Rewrites a column of `aggregate` into an expression over key names and aggregates of the
    /// table's columns.
    pub fn resolve_aggregate(
        &self,
        table: &Table,
        keys: &[Named],
        (name, expr): &Named,
    ) -> Result<Expr> {
        let resolved = expr.replace(&mut |part| match part {
            Expr::Aggregate(aggregate) => {
                let of = aggregate.of.as_ref();
                let of = of.map(|of| self.resolve(table, of)).transpose()?;
                let function = aggregate.function;
                Ok(Some(Expr::Aggregate(Arc::new(Aggregate { function, of }))))
            }
            Expr::Column(ColumnName::Name(of)) if keys.iter().any(|(key, _)| key == of) => Ok(None),
            Expr::Column(column) => {
                let mut expected = "an aggregate, such as col(\"x\").sum()".to_owned();
                if !keys.is_empty() {
                    let _ = write!(expected, ", or a key of the groups ({})", names(keys));
                }
                let got = format!("the column {column}");
                Err(Error::invalid(name, expected, got))
            }
            _ => Ok(None),
        })?;
        check_size(&resolved)?;
        let compared = self.row_typing(table).over(Some(keys)).compared(&resolved);
        compared.map_err(|error| Error::expression(format!("agg: {name} = {expr}"), error))
    }

    /// Adds a condition on groups, split at each AND, so that a part which would fail on a group
    /// is harmless if another part excludes that group.
    pub fn push_having(&mut self, condition: Expr) {
        let mut pending = vec![&condition];
        while let Some(part) = pending.pop() {
            match part {
                Expr::And(left, right) => pending.extend([&**right, &**left]),
                part => self.having.push(part.clone()),
            }
        }
    }

    /// The columns that earlier steps have defined, if any has.
    pub fn projection(&self) -> Option<&[Named]> {
        match &self.groups {
            Some(groups) => Some(groups.columns.as_slice()),
            None => self.columns.as_deref(),
        }
    }

    pub fn current_columns(&self, schema: &Schema) -> Vec<Named> {
        match self.projection() {
            Some(columns) => columns.to_vec(),
            None => plain_columns(schema.columns().iter().map(|column| &column.name)),
        }
    }

    pub fn set_columns(&mut self, columns: Vec<Named>) {
        match &mut self.groups {
            Some(groups) => groups.columns = columns,
            None => self.columns = Some(columns),
        }
    }

    /// The aggregates that the result's columns and the conditions on groups use.
    pub fn aggregates(&self) -> Vec<Arc<Aggregate>> {
        let columns = self.groups.iter().flat_map(|groups| &groups.columns);
        Aggregate::all_in(columns.map(|(_, expr)| expr).chain(&self.having))
    }

    /// The job whose rows end with the table's key and are sorted by it. Nodes return rows in no order.
    pub fn keyed_job(&self, table: &Table, joins: Vec<SemiJoin>) -> Result<Arc<Job>> {
        let schema = &table.schema;
        let own = self.current_columns(schema).into_iter();
        let mut columns: Vec<Expr> = own.map(|(_, expr)| expr).collect();
        let mut sort = Vec::new();
        for part in schema.key() {
            sort.push((columns.len().to_string(), part.descending));
            let column = schema.key_column(*part);
            let value = Expr::column(column.name.clone());
            // The rows are stored in the order of the text, whatever its SQL type.
            columns.push(match column.data_type {
                DataType::Text => Expr::Cast(Arc::new(value), DataType::Text),
                _ => value,
            });
        }
        let names = (0_usize..).map(|number| number.to_string());
        let keyed = Query {
            columns: Some(names.zip(columns).collect()),
            sort,
            ..self.clone()
        };
        Ok(keyed.prepare(table, joins)?.job.clone())
    }

    /// Binds the query and checks its types.
    pub fn prepare(&self, table: &Table, joins: Vec<SemiJoin>) -> Result<Arc<Prepared>> {
        let (schema, typing) = (&table.schema, self.typing(table));
        let mut columns = self.current_columns(schema);
        let (width, mut by) = (columns.len(), Vec::new());
        for (name, descending) in &self.sort {
            let shown = &columns[..width];
            let mut index = shown.iter().position(|of| of.0 == *name).ok_or_else(|| {
                let (name, expected) = (name.clone(), names(shown));
                Error::expression("sort", ExprError::UnknownColumn { name, expected })
            })?;
            if let Some(key) = typing.sort_key(&columns[index].1) {
                index = columns.len();
                columns.push((format!("\u{1}sort key {index}"), key));
            }
            by.push((index, *descending));
        }
        let having = Vec::from_iter(self.having.iter().map(|of| typing.aggregated(of)));
        let output = match &self.groups {
            Some(groups) => {
                let key = |(name, key): &Named| (name.clone(), typing.over(None).equality_key(key));
                for (_, column) in &mut columns {
                    *column = typing.aggregated(column);
                }
                Output::Computed {
                    keys: groups.keys.iter().map(key).collect(),
                    aggregates: Aggregate::all_in(columns.iter().map(|of| &of.1).chain(&having)),
                    columns,
                }
            }
            None => Output::Rows(columns),
        };
        let plan = Plan {
            filter: self.filter.clone(),
            semi: joins.clone(),
            output,
        };
        let invalid = |error: ExprError| {
            let context = match &error {
                ExprError::Types { expression, .. } => format!("scan: {expression}"),
                _ => "scan".to_owned(),
            };
            Error::expression(context, error)
        };
        let mut bound = plan.bind(schema).map_err(invalid)?;
        for condition in &having {
            bound
                .having
                .push(bound.on_groups(condition).map_err(invalid)?);
        }
        let output = match bound.output().columns().split_at(width) {
            (_, []) => bound.output().clone(),
            (shown, _) => Schema::keyed_by_first(0, shown.to_vec()).map_err(Error::internal)?,
        };
        let limit = self.limit;
        let order = (!by.is_empty()).then_some(RowOrder { by, limit });
        Ok(Arc::new(Prepared {
            job: Arc::new(Job::new(bound, order, self.memory_bytes())),
            output,
            joins,
            limit,
        }))
    }
}

fn check_size(expr: &Expr) -> Result<()> {
    if expr.parts(EXPR_PARTS_MAX) <= EXPR_PARTS_MAX {
        return Ok(());
    }
    let expected = format!(
        "at most {EXPR_PARTS_MAX} columns, constants and operations, including those of computed columns"
    );
    let fault = format!("too large; use {expected}");
    Err(Error::misused("expression", fault, expected, "more"))
}

pub(super) fn names(columns: &[Named]) -> String {
    comma_separated(columns.iter().map(|(name, _)| name))
}
