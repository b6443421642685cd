//! Lets statements that differ only in their literals share a plan, where planning would be much of their cost.

use std::sync::atomic::{AtomicU8, Ordering};

use aurora_datum::{Context, Datum, Type};
use aurora_session::Host;
use aurora_sql_plan::{Action, Expr, ExprKind, Plan, Statement};
use aurora_sql_planner::Assumptions;
use aurora_sql_syntax::{Dialect, Lifted};

use super::connection::Session;
use super::planning::{Command, Data};
use super::request::{Parameter, Request};

/// A plan that cannot be shared is checked again after so many statements, because it may have been made for a rare value.
const REFUSALS_PER_CHECK: u8 = 64;

/// A statement with parameters in place of its literals.
pub(super) type Shape = (String, Vec<Parameter>);

fn shape_of((text, values): Lifted) -> Shape {
    (text, values.into_iter().map(Parameter::from).collect())
}

impl Session {
    /// The shape of a statement in PostgreSQL's dialect, if its plan may be shared.
    pub(super) fn with_shared_plan(&mut self, text: &str, host: &dyn Host) -> Option<Shape> {
        let (shape, parameters) = shape_of(aurora_sql_syntax::lift_literals(text)?);
        let request = Request::new(&shape, &parameters, host);
        let prepared = match self.data_of(request)? {
            Data::Planned(prepared) if !prepared.sharing.is_due() => prepared,
            data => {
                self.check_not_failed().ok()?;
                self.plan_ahead(request, data).ok()?
            }
        };
        let is_valid = || request.values(&prepared.statement.parameters, &self.context()?);
        let has_strings = parameters
            .iter()
            .any(|parameter| parameter.ty == Type::Unknown);
        // As a literal, '14' takes its unit from a type such as `interval year to month`. As a parameter it is seconds.
        let has_interval = prepared.statement.parameters.contains(&Type::Interval);
        (prepared.sharing.allows(&parameters)
            && (!has_strings || !has_interval && is_valid().is_ok()))
        .then_some((shape, parameters))
    }

    /// The same in MySQL's dialect.
    pub(super) fn with_shared_mysql_plan(&self, text: &str, host: &dyn Host) -> Option<Shape> {
        let (shape, parameters) = shape_of(aurora_sql_syntax::mysql::lift_literals(text)?);
        let request = Request::new(&shape, &parameters, host);
        let prepared = match self.data_of(request)? {
            Data::Planned(prepared) if !prepared.sharing.is_due() => prepared,
            data => self.current_plan(request, data).ok()?,
        };
        prepared
            .sharing
            .allows(&parameters)
            .then_some((shape, parameters))
    }

    /// The statement as it was written reports any error. So this must not admit it, which reports some errors only once.
    fn data_of(&self, request: Request<'_>) -> Option<Data> {
        match self.source().command(request, &self.settings.path) {
            Ok(Command::Data(data)) => Some(data),
            _ => None,
        }
    }
}

/// Whether a plan with parameters may serve a statement that has literals in their places.
///
/// A costly plan may not. Planning is little of its cost, and the planner can do more with a literal.
#[derive(Default)]
pub(super) struct Sharing {
    is_allowed: bool,
    /// In MySQL's dialect, the text parameters that conditions read as another type, each with that type.
    converted: Vec<(usize, Type)>,
    refusals: AtomicU8,
}

impl Sharing {
    pub fn of(statement: &Statement, assumptions: &Assumptions, dialect: Dialect) -> Sharing {
        let plan = match &statement.action {
            Action::Query(query) => &query.plan,
            Action::Change(change) => &change.source.plan,
        };
        let (mut conditions, mut converted) = (Vec::new(), Vec::new());
        plan.walk(&mut |part| {
            if let Plan::Scan(_) | Plan::Filter { .. } | Plan::Join(_) = part {
                conditions.extend(part.exprs());
            }
        });
        if dialect != Dialect::Postgres {
            conditions
                .iter()
                .for_each(|of| add_converted(of, &mut converted));
        }
        // The estimate leaves out the plans of subqueries.
        let is_estimated = statement.shared.is_empty() && !plan.contains(&Expr::has_subquery);
        let is_cheap = || {
            assumptions.is_cheap
                && !statement.tables.is_empty()
                && !conditions.iter().any(|of| of.contains(&may_match_index))
        };
        Sharing {
            is_allowed: statement.procedure.is_some()
                || is_estimated && (reads_only_keys(statement, plan) || is_cheap()),
            converted,
            refusals: AtomicU8::new(0),
        }
    }

    #[inline]
    fn is_due(&self) -> bool {
        !self.is_allowed
            && self.refusals.fetch_add(1, Ordering::Relaxed) % REFUSALS_PER_CHECK
                == REFUSALS_PER_CHECK - 1
    }

    #[inline]
    fn allows(&self, parameters: &[Parameter]) -> bool {
        let is_plain =
            |&(index, ty): &(usize, Type)| match parameters.get(index).map(|of| &of.value) {
                Some(Datum::Text(text)) => converts_like_literal(text, ty),
                _ => false,
            };
        self.is_allowed && self.converted.iter().all(is_plain)
    }
}

/// Whether it is like `substr(code, 1, $1)`, which an index could have if the parameter were a literal. Under a limit, the
/// plan without that index may still look cheap.
fn may_match_index(expr: &Expr) -> bool {
    use ExprKind as E;
    let is_test = matches!(
        expr.kind,
        E::Compare(..) | E::CompareArray(..) | E::Same(..) | E::And(_) | E::Or(_) | E::Not(_)
    );
    !is_test
        && expr.contains(&|part| matches!(part.kind, E::Parameter(_)))
        && !expr.slots().is_empty()
}

fn add_converted(expr: &Expr, converted: &mut Vec<(usize, Type)>) {
    let keeps_text = expr.ty.element().unwrap_or(expr.ty).is_string()
        || matches!(expr.ty, Type::Bool | Type::Bytea);
    expr.each_operand(&mut |operand| match operand.kind {
        ExprKind::Parameter(index) if operand.ty == Type::Text && !keeps_text => {
            converted.push((index, expr.ty))
        }
        _ => aurora_sql_syntax::recurse(|| add_converted(operand, converted)),
    });
}

/// MySQL reads an unusual text by other rules if it is a literal. An invalid date is then an error, for example.
fn converts_like_literal(text: &str, ty: Type) -> bool {
    /// A float holds so many digits exactly.
    const DIGITS_MAX: usize = 15;
    let fits = |pattern: &str| {
        let mut pairs = text.bytes().zip(pattern.bytes());
        text.len() <= pattern.len()
            && pairs.all(|(own, wanted)| own == wanted || own.is_ascii_digit() && wanted == b'0')
    };
    match ty {
        Type::Date | Type::Timestamp | Type::TimestampTz => {
            matches!(text.len(), 10 | 19 | 21..)
                && fits("0000-00-00 00:00:00.000000")
                && Datum::parse(&Context::default(), text, Type::Timestamp).is_ok()
        }
        Type::Int8 | Type::Numeric | Type::Float8 => {
            text.len() <= DIGITS_MAX
                && text
                    .bytes()
                    .all(|byte| byte.is_ascii_digit() || byte == b'.')
        }
        _ => false,
    }
}

/// Whether a statement reads at most one table, and only by its whole primary key. It may insert into another.
fn reads_only_keys(statement: &Statement, plan: &Plan) -> bool {
    let (mut only_keys, mut scans) = (true, 0);
    plan.walk(&mut |part| {
        if let Plan::Scan(scan) = part {
            scans += 1;
            only_keys &= scan.access.is_key_lookup(&scan.table);
        }
    });
    let copies =
        matches!(statement.action, Action::Change(_)) && scans == 1 && statement.tables.len() == 2;
    only_keys && (statement.tables.len() == 1 || copies)
}
