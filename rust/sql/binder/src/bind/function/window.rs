//! Window functions, window definitions and frames.

use aurora_datum::{Body, Result, SqlState, Type};
use aurora_sql_plan::{
    Derivation, Expr, Frame, FrameBound, FrameExclusion, FrameUnit, Plan, SortKey, Window,
    WindowCall, WindowFunction,
};
use aurora_sql_syntax::error::{fail, undefined_object};
use aurora_sql_syntax::queries::{EXCLUSIONS, marker_among};
use aurora_sql_syntax::{name_of, refuse};
use sqlparser::ast::{self, WindowFrameBound as Written};

use crate::bind::expr::collate::unpaired;
use crate::bind::expr::compare::check_comparable;
use crate::bind::expr::literal::integer_constant;
use crate::bind::function::{Call, resolve};
use crate::bind::scope::Clause;
use crate::bind::{Binder, unsupported};

pub(crate) fn window_function(name: &str) -> Option<WindowFunction> {
    Some(match name {
        "row_number" => WindowFunction::RowNumber,
        "rank" => WindowFunction::Rank,
        "dense_rank" => WindowFunction::DenseRank,
        "percent_rank" => WindowFunction::PercentRank,
        "cume_dist" => WindowFunction::CumeDist,
        "ntile" => WindowFunction::Ntile,
        "lag" => WindowFunction::Lag,
        "lead" => WindowFunction::Lead,
        "first_value" => WindowFunction::FirstValue,
        "last_value" => WindowFunction::LastValue,
        "nth_value" => WindowFunction::NthValue,
        _ => return None,
    })
}

fn invalid<T>(message: impl Into<String>) -> Result<T> {
    fail(SqlState::WINDOWING_ERROR, message)
}

/// Separates a frame's EXCLUDE from the keys of PARTITION BY, among which the parser leaves it.
fn exclusion_and_keys(written: &[ast::Expr]) -> (FrameExclusion, &[ast::Expr]) {
    use FrameExclusion::{CurrentRow, Group, NoOthers, Ties};
    match written
        .first()
        .and_then(|first| marker_among(first, &EXCLUSIONS))
    {
        Some(position) => ([CurrentRow, Group, Ties][position], &written[1..]),
        None => (NoOthers, written),
    }
}

/// The order of the kinds of bounds within a partition.
fn place(bound: &Written) -> u8 {
    match bound {
        Written::Preceding(None) => 0,
        Written::Preceding(Some(_)) => 1,
        Written::CurrentRow => 2,
        Written::Following(Some(_)) => 3,
        Written::Following(None) => 4,
    }
}

impl Binder<'_> {
    pub(crate) fn define_windows(
        &mut self,
        definitions: &[ast::NamedWindowDefinition],
    ) -> Result<()> {
        for ast::NamedWindowDefinition(name, definition) in definitions {
            let name = name_of(name);
            if self.find_window(&name).is_some() {
                return invalid(format!("window \"{name}\" is already defined"));
            }
            let spec = match definition {
                ast::NamedWindowExpr::NamedWindow(other) => self.named_window(other)?,
                ast::NamedWindowExpr::WindowSpec(spec) => self.complete_window(spec)?,
            };
            self.level.named_windows.push((name, spec));
        }
        Ok(())
    }

    fn named_window(&self, name: &ast::Ident) -> Result<ast::WindowSpec> {
        let name = name_of(name);
        match self.find_window(&name) {
            Some(spec) => Ok(spec.clone()),
            None => undefined_object("window", name),
        }
    }

    fn find_window(&self, name: &str) -> Option<&ast::WindowSpec> {
        let mut windows = self.level.named_windows.iter();
        windows.find_map(|(known, spec)| (known == name).then_some(spec))
    }

    /// Adds the clauses of the window that a definition extends.
    fn complete_window(&self, spec: &ast::WindowSpec) -> Result<ast::WindowSpec> {
        let ast::WindowSpec {
            window_name: Some(name),
            partition_by,
            order_by,
            window_frame,
        } = spec
        else {
            return Ok(spec.clone());
        };
        let mut base = self.named_window(name)?;
        if !exclusion_and_keys(partition_by).1.is_empty()
            || base.window_frame.is_some()
            || !order_by.is_empty() && !base.order_by.is_empty()
        {
            return invalid(format!(
                "cannot override the partition, order or frame of window \"{}\"",
                name_of(name)
            ));
        }
        base.partition_by.splice(..0, partition_by.iter().cloned());
        base.order_by.extend(order_by.iter().cloned());
        base.window_frame = window_frame.clone();
        Ok(base)
    }

    pub(crate) fn window_call(
        &mut self,
        call: &Call<'_>,
        window: &ast::WindowType,
    ) -> Result<Expr> {
        let (mut derivation, mut is_paired) = (Derivation::Database, false);
        let value = self.over_window(call, window, |binder| {
            let (mut function, mut arguments, ty) = binder.window_signature(call)?;
            derivation = Derivation::of_all(&arguments);
            if let WindowFunction::Aggregate(function) = &mut function {
                is_paired = binder.pair_extreme(function, &mut arguments)?;
            }
            Ok((function, arguments, ty))
        })?;
        let ty = value.ty;
        Ok(if is_paired {
            unpaired(value, ty)
        } else {
            value
        }
        .derived(derivation))
    }

    /// `signature` gives the function, its arguments and the type of its result.
    pub(crate) fn over_window(
        &mut self,
        call: &Call<'_>,
        window: &ast::WindowType,
        signature: impl FnOnce(&mut Self) -> Result<(WindowFunction, Vec<Expr>, Type)>,
    ) -> Result<Expr> {
        if self.level.clause != Clause::Output {
            return invalid(format!(
                "window functions are not allowed in {}",
                self.level.clause.name()
            ));
        }
        refuse(&[
            (call.distinct, "DISTINCT in a window function"),
            (
                !call.order.is_empty() || !call.within_group.is_empty(),
                "an ordered aggregate as a window function",
            ),
        ])?;
        let spec = match window {
            ast::WindowType::NamedWindow(name) => self.named_window(name)?,
            ast::WindowType::WindowSpec(spec) => self.complete_window(spec)?,
        };
        let (exclusion, keys) = exclusion_and_keys(&spec.partition_by);
        let (partition, order) = self.in_clause(Clause::WindowKey, |binder| {
            let mut partition = Vec::new();
            for key in keys {
                let key = binder.expr(key)?;
                check_comparable(key.ty)?;
                let key = binder.typed(key)?;
                partition.push(binder.group_value(key)?);
            }
            let order = spec
                .order_by
                .iter()
                .map(|key| binder.sort_key(key))
                .collect::<Result<Vec<_>>>()?;
            Ok((partition, order))
        })?;
        self.in_clause(Clause::WindowArgument, |binder| {
            let frame = binder.frame(spec.window_frame.as_ref(), &order, exclusion)?;
            let (function, arguments, ty) = signature(binder)?;
            let filter = call
                .filter
                .map(|filter| binder.boolean(filter, "FILTER"))
                .transpose()?;
            let slot = binder.new_slot(&call.name);
            if aurora_sql_plan::Fold::of(&arguments).is_none() {
                binder.note_records(slot, ty, &arguments);
            }
            let mut bound = WindowCall {
                slot,
                function,
                arguments,
                filter,
                frame,
            };
            let windows = &mut binder.level.windows;
            let Some(window) = windows
                .iter_mut()
                .find(|known| known.partition == partition && known.order == order)
            else {
                windows.push(Window {
                    input: Plan::one_row(),
                    partition,
                    order,
                    calls: vec![bound],
                    presorted: 0,
                    keep: Vec::new(),
                });
                return Ok(Expr::slot(slot, ty));
            };
            for known in &window.calls {
                bound.slot = known.slot;
                if *known == bound && !bound.arguments.iter().any(Expr::is_volatile) {
                    return Ok(Expr::slot(known.slot, ty));
                }
            }
            window.calls.push(WindowCall { slot, ..bound });
            Ok(Expr::slot(slot, ty))
        })
    }

    pub(crate) fn window_signature(
        &mut self,
        call: &Call<'_>,
    ) -> Result<(WindowFunction, Vec<Expr>, Type)> {
        use WindowFunction::*;
        let (name, arguments) = (call.name.as_str(), self.written_arguments(call.arguments)?);
        let Some(function) = window_function(name) else {
            let resolved = resolve(name, &arguments)?;
            if !matches!(resolved.function.body, Body::Aggregate(_)) {
                return fail(
                    SqlState::WRONG_OBJECT_TYPE,
                    format!("{name} is not a window function or an aggregate"),
                );
            }
            return Ok((
                Aggregate(resolved.function),
                self.arguments(&resolved, arguments)?,
                resolved.result,
            ));
        };
        refuse(&[(
            call.filter.is_some(),
            "FILTER on a window function that is not an aggregate",
        )])?;
        let (arguments, ty) = match (function, &arguments[..]) {
            (RowNumber | Rank | DenseRank, []) => (Vec::new(), Type::Int8),
            (PercentRank | CumeDist, []) => (Vec::new(), Type::Float8),
            (Ntile, [count]) => (
                vec![self.expect(count.clone(), Type::Int4, name)?],
                Type::Int4,
            ),
            (FirstValue | LastValue, [value]) | (NthValue, [value, _]) => {
                let mut bound = vec![self.typed(value.clone())?];
                if let Some(number) = arguments.get(1) {
                    bound.push(self.expect(number.clone(), Type::Int4, name)?);
                }
                let ty = bound[0].ty;
                (bound, ty)
            }
            (Lag | Lead, [value, rest @ ..]) if rest.len() <= 2 => {
                let offset = self.expect(
                    rest.first().cloned().unwrap_or(integer_constant(1)),
                    Type::Int4,
                    name,
                )?;
                let default = rest.get(1).cloned().unwrap_or(Expr::null(Type::Unknown));
                let (mut bound, ty) = self.unify(vec![value.clone(), default], name)?;
                bound.insert(1, offset);
                (bound, ty)
            }
            _ => {
                return fail(
                    SqlState::UNDEFINED_FUNCTION,
                    format!(
                        "function {name} does not take {}",
                        aurora_runtime::plural(arguments.len(), "argument")
                    ),
                );
            }
        };
        Ok((function, arguments, ty))
    }

    fn frame(
        &mut self,
        frame: Option<&ast::WindowFrame>,
        order: &[SortKey],
        exclusion: FrameExclusion,
    ) -> Result<Frame> {
        let Some(ast::WindowFrame {
            units,
            start_bound,
            end_bound,
        }) = frame
        else {
            return Ok(Frame {
                unit: FrameUnit::Range,
                start: FrameBound::Unbounded,
                end: FrameBound::CurrentRow,
                exclusion,
            });
        };
        let end_bound = end_bound.as_ref().unwrap_or(&Written::CurrentRow);
        if place(start_bound) == 4 || place(end_bound) == 0 || place(start_bound) > place(end_bound)
        {
            return invalid(format!(
                "a frame cannot go from {start_bound} to {end_bound}"
            ));
        }
        let unit = match units {
            ast::WindowFrameUnits::Rows => FrameUnit::Rows,
            ast::WindowFrameUnits::Range => FrameUnit::Range,
            ast::WindowFrameUnits::Groups if order.is_empty() => {
                return invalid("GROUPS mode requires an ORDER BY clause");
            }
            ast::WindowFrameUnits::Groups => FrameUnit::Groups,
        };
        Ok(Frame {
            unit,
            start: self.frame_bound(start_bound, unit, order)?,
            end: self.frame_bound(end_bound, unit, order)?,
            exclusion,
        })
    }

    fn frame_bound(
        &mut self,
        bound: &Written,
        unit: FrameUnit,
        order: &[SortKey],
    ) -> Result<FrameBound> {
        let (offset, preceding) = match bound {
            Written::CurrentRow => return Ok(FrameBound::CurrentRow),
            Written::Preceding(None) | Written::Following(None) => {
                return Ok(FrameBound::Unbounded);
            }
            Written::Preceding(Some(offset)) => (offset, true),
            Written::Following(Some(offset)) => (offset, false),
        };
        let offset = self.in_clause(
            Clause::Plain("a frame's offset"),
            |binder| match &**offset {
                ast::Expr::Interval(interval) if binder.is_mysql() => {
                    binder.mysql_interval(interval)
                }
                tree => binder.expr(tree),
            },
        )?;
        self.check_no_own_column(&offset, "a frame's offset")?;
        if unit != FrameUnit::Range {
            return Ok(FrameBound::Offset {
                offset: self.expect(offset, Type::Int8, "ROWS")?,
                preceding,
                edge: None,
            });
        }
        let [key] = order else {
            return invalid("RANGE with an offset requires exactly one ORDER BY column");
        };
        let ty = key.value.ty;
        let offset_type = match ty {
            _ if ty.is_integer() => Type::Int8,
            Type::Float4 | Type::Float8 => Type::Float8,
            Type::Numeric => Type::Numeric,
            Type::Time | Type::Date | Type::Timestamp | Type::TimestampTz | Type::Interval => {
                Type::Interval
            }
            _ => return unsupported(format_args!("RANGE with an offset on type {ty}")),
        };
        if aurora_datum::coercion(offset.ty, offset_type) != Some(aurora_datum::Coercion::Implicit)
        {
            return unsupported(format_args!(
                "RANGE on type {ty} with an offset of type {}",
                offset.ty
            ));
        }
        let offset = self.cast(offset, offset_type)?;
        let symbol = if preceding != key.descending {
            "-"
        } else {
            "+"
        };
        let mut edge = self.operator(symbol, vec![key.value.clone(), offset.clone()])?;
        if ty == Type::Date && symbol == "-" {
            // The edge is a timestamp. The cast rounds it down, but a lower edge must round up.
            let almost_a_day =
                Expr::constant(aurora_datum::Datum::text("23:59:59.999999"), Type::Unknown);
            let almost_a_day = self.cast(almost_a_day, Type::Interval)?;
            edge = self.operator("+", vec![edge, almost_a_day])?;
        }
        let edge = if ty.is_integer() {
            edge
        } else {
            self.cast(edge, ty)?
        };
        Ok(FrameBound::Offset {
            offset,
            preceding,
            edge: Some(edge),
        })
    }
}
