//! Builds the parallel query of an aggregate that reads a table directly.

use std::sync::Arc;

use aurora_datum::{Modifier, Result, Type};
use aurora_engine::RangeSpec;
use aurora_page::{DECIMAL_PRECISION_MAX, DataType};
use aurora_runtime::PqMode;
use aurora_scan::AggregateFunction;
use aurora_scan::expr::Expr as Lowered;
use aurora_session::Backend;
use aurora_sql_catalog::{ColumnDefault, SqlColumn};
use aurora_sql_plan::{Aggregate, AggregateCall, Expr, ExprKind, Plan, Range, Scan, Slot};
use aurora_sql_system::settings::BatchMode;

use crate::execute::env::Env;
use crate::execute::parallel_query::push_down::{Lowering, column_of};
use crate::execute::scan::scan_method::{parallel_query_mode, starts_pushed};

const MANY_GROUPS_MIN: f64 = 50_000.0;
const SMALL_GROUP_ROWS_MAX: f64 = 16.0;
/// With more groups, few rows of a page share their codes.
const CODED_GROUPS_MAX: f64 = 512.0;

type Part = (AggregateFunction, Option<Lowered>);

/// How the result of a call follows from its parts. Those of a sum or an average are a sum and a count.
#[derive(Clone, Copy)]
pub(crate) enum Combine {
    Same,
    Sum,
    Average,
}

pub(crate) struct GroupScan {
    pub scan: aurora_session::Scan,
    /// The keys, then the parts of the calls.
    pub columns: Vec<SqlColumn>,
    /// For each call, how its parts combine and the column of the first.
    pub calls: Vec<(Combine, usize)>,
}

/// The scan below an aggregate, if the aggregate may be pushed down with it.
pub(crate) fn grouped_table<'p>(
    env: &mut Env<'_, 'p>,
    plan: &'p Aggregate,
) -> Result<Option<&'p Scan>> {
    let is_plain = matches!(&plan.sets[..], [set] if set.len() == plan.keys.len())
        && plan.groupings.is_empty()
        && plan.presorted.is_empty();
    let may_batch = env.run.settings.batch_mode != BatchMode::Off;
    match &plan.input {
        Plan::Scan(scan) if may_batch && has_small_groups(plan, scan) => Ok(None),
        Plan::Scan(scan) if is_plain && scan.gate.is_none() && starts_pushed(env, scan)? => {
            let prefers_batches = may_batch && !has_plain_key(plan, scan) && is_transfer_free(env)?;
            Ok((!prefers_batches).then_some(scan))
        }
        _ => Ok(None),
    }
}

/// Whether the groups are many and small, and their key is not one integer. The storage nodes build such a key for each
/// row, and would return nearly as much as the rows themselves.
fn has_small_groups(plan: &Aggregate, scan: &Scan) -> bool {
    !has_integer_key(plan) && plan.rows >= MANY_GROUPS_MIN.max(scan.rows / SMALL_GROUP_ROWS_MAX)
}

fn has_integer_key(plan: &Aggregate) -> bool {
    matches!(&plan.keys[..], [(_, key)] if key.ty.is_integer())
}

/// Whether the storage nodes can probably find a row's group without building its key. They can for one integer, and
/// for columns with few values, whose codes index an array. A text has a code for each of its values in a page, but a
/// number or a date has 256. Two such columns would make the array too large.
fn has_plain_key(plan: &Aggregate, scan: &Scan) -> bool {
    let columns = plan
        .keys
        .iter()
        .map(|(_, key)| column_of(scan, key.as_slot()?));
    let has_few_codes = |columns: Vec<&SqlColumn>| {
        let has_many_codes =
            |column: &&&SqlColumn| !matches!(column.stored, DataType::Text | DataType::Bool);
        plan.rows <= CODED_GROUPS_MAX && columns.iter().filter(has_many_codes).count() <= 1
    };
    has_integer_key(plan) || columns.collect::<Option<_>>().is_some_and(has_few_codes)
}

/// Whether the rows of a scan reach the statement without a copy, and the user has not asked to push everything down.
fn is_transfer_free(env: &Env<'_, '_>) -> Result<bool> {
    let database = env.run.transaction()?.database();
    let is_local = |cluster: &Backend| {
        !cluster.is_distributed()
            && (cluster.member()).is_none_or(|member| member.own_cluster().is_some())
    };
    Ok(parallel_query_mode(env)? != PqMode::Force && database.cluster().is_ok_and(is_local))
}

impl<'p> Lowering<'_, '_, 'p> {
    /// The scan of the table's groups, if all of its parts lower. It applies those conditions of `having` that lower.
    pub fn grouped(
        &mut self,
        plan: &'p Aggregate,
        having: &'p [Expr],
    ) -> Result<Option<GroupScan>> {
        let (mut keys, mut values, mut calls) = (Vec::new(), Vec::new(), Vec::new());
        for (_, key) in &plan.keys {
            let lowered = match key.as_slot().and_then(|slot| column_of(self.scan, slot)) {
                // The values of an enum are equal where their labels are.
                Some(column) if matches!(column.ty, Type::Enum(_)) => {
                    Some(Lowered::column(&column.name))
                }
                _ => self.lower_value(key)?,
            };
            let Some(lowered) = lowered else {
                return Ok(None);
            };
            keys.push((format!("key {}", keys.len() + 1), lowered));
        }
        // The expression behind each column of the result; `None` for a count.
        let mut sources: Vec<_> = plan.keys.iter().map(|(_, key)| Some(key)).collect();
        for call in &plan.calls {
            let Some((combine, parts)) = self.call(call)? else {
                return Ok(None);
            };
            calls.push((combine, sources.len()));
            for (function, of) in parts {
                let is_count =
                    matches!(function, AggregateFunction::Len | AggregateFunction::Count);
                sources.push(call.arguments.first().filter(|_| !is_count));
                let aggregate =
                    Lowered::Aggregate(Arc::new(aurora_scan::Aggregate { function, of }));
                values.push((format!("value {}", values.len() + 1), aggregate));
            }
        }
        // The storage nodes compute groups only within a range that they derive from the conditions.
        let (scan, remaining) = match has_numeric_bounds(self.scan) {
            true => self.filtered_within(RangeSpec::default())?,
            false => self.filtered()?,
        };
        let scan = match (remaining.is_empty(), keys.is_empty()) {
            (false, _) => return Ok(None),
            (true, true) => scan.aggregate(&values),
            (true, false) => scan
                .group_by(&keys)
                .and_then(|groups| groups.aggregate(&values)),
        };
        let Ok((output, scan)) = scan.and_then(|scan| Ok((scan.output()?, scan))) else {
            return Ok(None);
        };
        let describe = |(column, source): (&aurora_page::Column, _)| SqlColumn {
            name: column.name.clone(),
            ..result_column(self.scan, source, column.data_type)
        };
        let columns = output.columns().iter().zip(sources).map(describe).collect();
        let mut groups = GroupScan {
            scan,
            columns,
            calls,
        };
        for condition in having.iter().filter(|_| !keys.is_empty()) {
            if let Some(lowered) = self.on_groups(plan, &groups, condition)?
                && let Ok(filtered) = groups.scan.clone().filter([&lowered])
            {
                groups.scan = filtered;
            }
        }
        Ok(Some(groups))
    }

    /// Lowers the comparison of a call's result with a value that is the same for all groups.
    fn on_groups(
        &mut self,
        plan: &Aggregate,
        groups: &GroupScan,
        condition: &'p Expr,
    ) -> Result<Option<Lowered>> {
        let ExprKind::Compare(_, result, value) = &condition.kind else {
            return Ok(None);
        };
        let mut calls = plan.calls.iter().zip(&groups.calls);
        let Some((call, (combine, column))) =
            calls.find(|(call, _)| result.as_slot() == Some(call.slot))
        else {
            return Ok(None);
        };
        // Where SQL's sum is null, the storage layer's is zero. The filter above rejects such a group again.
        if matches!(combine, Combine::Average) || !value.slots().is_empty() {
            return Ok(None);
        }
        let column = |slot: Slot| (slot == call.slot).then(|| groups.columns[*column].clone());
        self.lower_over(condition, &column)
    }

    /// Lowers a group key, or an argument whose values decide the result.
    fn lower_value(&mut self, expr: &'p Expr) -> Result<Option<Lowered>> {
        // The storage layer has its own rules for the sums and extremes of floats.
        if matches!(expr.ty, Type::Float4 | Type::Float8) {
            return Ok(None);
        }
        self.lower(expr)
    }

    /// The storage layer's aggregates from which the result of a call follows.
    fn call(&mut self, call: &'p AggregateCall) -> Result<Option<(Combine, Vec<Part>)>> {
        use AggregateFunction::{Count, Len, Max, Min, Sum};
        if call.distinct || call.filter.is_some() || !call.order.is_empty() {
            return Ok(None);
        }
        let (name, argument) = match (call.function.name, &call.arguments[..]) {
            ("count", []) => return Ok(Some((Combine::Same, vec![(Len, None)]))),
            (name, [argument]) => (name, argument),
            _ => return Ok(None),
        };
        let is_never_null = is_never_null(self.scan, argument);
        let lowered = match (
            name,
            argument
                .as_slot()
                .and_then(|slot| column_of(self.scan, slot)),
        ) {
            ("count", Some(column)) => Some(Lowered::column(&column.name)),
            ("count", None) => self.lower(argument)?,
            _ => self.lower_value(argument)?,
        };
        let Some(of) = lowered else { return Ok(None) };
        let combine = match name {
            "count" => return Ok(Some((Combine::Same, vec![(Count, Some(of))]))),
            "min" => return Ok(Some((Combine::Same, vec![(Min, Some(of))]))),
            "max" => return Ok(Some((Combine::Same, vec![(Max, Some(of))]))),
            _ if !argument.ty.is_integer() && argument.ty != Type::Numeric => return Ok(None),
            "sum" => Combine::Sum,
            "avg" => Combine::Average,
            _ => return Ok(None),
        };
        let summed = match argument.ty {
            Type::Int8 => Lowered::Cast(
                Arc::new(of.clone()),
                DataType::Decimal {
                    precision: DECIMAL_PRECISION_MAX,
                    scale: 0,
                },
            ),
            _ => of.clone(),
        };
        let count = if is_never_null {
            (Len, None)
        } else {
            (Count, Some(of))
        };
        Ok(Some((combine, vec![(Sum, Some(summed)), count])))
    }
}

/// Whether each key column that the scan's range rests on is stored as an exact number.
fn has_numeric_bounds(scan: &Scan) -> bool {
    let count = scan.access.key_range().map_or(0, Range::depth);
    scan.table.key().into_iter().take(count).all(|position| {
        let stored = scan.table.columns[position].stored;
        stored.int_range().is_some()
            || matches!(stored, DataType::Date | DataType::Timestamp { .. })
    })
}

/// Whether a number has a value in every row, so that one count of the rows serves all such sums.
fn is_never_null(scan: &Scan, number: &Expr) -> bool {
    !number.contains(&|part| match &part.kind {
        ExprKind::Slot(slot) => column_of(scan, *slot).is_none_or(|column| column.nullable),
        ExprKind::Constant(value) => value.is_null(),
        ExprKind::Call(function, _) => !matches!(function.name, "+" | "-" | "*"),
        ExprKind::Cast(_) => false,
        _ => true,
    })
}

/// Describes a column of groups like one of a table, so that its values convert in the same way.
fn result_column(scan: &Scan, source: Option<&Expr>, stored: DataType) -> SqlColumn {
    let plain = source.and_then(|source| column_of(scan, source.as_slot()?));
    if let Some(column) = plain.filter(|column| column.stored == stored) {
        return column.clone();
    }
    let ty = match source.map_or(Type::Int8, |source| source.ty) {
        _ if matches!(stored, DataType::Decimal { .. }) => Type::Numeric,
        ty if ty.is_integer() => Type::Int8,
        ty => ty,
    };
    SqlColumn {
        name: String::new(),
        ty,
        modifier: Modifier::None,
        stored,
        nullable: true,
        default: ColumnDefault::None,
        hidden: false,
        generated: None,
        generation: None,
        is_virtual: false,
        collation: None,
        domain: None,
        mysql: None,
    }
}
