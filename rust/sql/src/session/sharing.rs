//! Lets statements that differ only in their literals share a plan, where planning would be much of their cost.

use aurora_datum::Type;

use super::connection::Session;
use super::planning::{Command, Data};
use super::request::{Parameter, Request};
use crate::execute::Host;
use crate::optimize::Assumptions;
use crate::plan::{Action, Expr, ExprKind, Plan, Statement};
use crate::syntax::{self, Dialect, Lifted};

/// A statement with parameters in place of its literals.
pub(super) type Shape = (String, Vec<Parameter>);

fn shape_of((text, values): Lifted) -> Shape {
    (text, values.into_iter().map(Parameter::from).collect())
}

impl Session {
    /// The shape of a statement in PostgreSQL's dialect, if its plan may be shared.
    pub(super) fn with_shared_plan(&mut self, text: &str, host: &dyn Host) -> Option<Shape> {
        let (shape, parameters) = shape_of(syntax::lift_literals(text)?);
        let request = Request::new(&shape, &parameters, host);
        let prepared = match self.data_of(request)? {
            Data::Planned(prepared) => prepared,
            parsed => {
                self.check_not_failed().ok()?;
                self.plan_ahead(request, parsed).ok()?
            }
        };
        let is_valid = || request.values(&prepared.statement.parameters, &self.context()?);
        let has_strings = parameters
            .iter()
            .any(|parameter| parameter.ty == Type::Unknown);
        // As a literal, '14' takes its unit from a type such as `interval year to month`. As a parameter it is seconds.
        let has_interval = prepared.statement.parameters.contains(&Type::Interval);
        (prepared.is_shareable && (!has_strings || !has_interval && is_valid().is_ok()))
            .then_some((shape, parameters))
    }

    /// The same in MySQL's dialect.
    pub(super) fn with_shared_mysql_plan(&self, text: &str, host: &dyn Host) -> Option<Shape> {
        let (shape, parameters) = shape_of(syntax::mysql::lift_literals(text)?);
        let request = Request::new(&shape, &parameters, host);
        let prepared = self.planned(request, self.data_of(request)?).ok()?;
        prepared.is_shareable.then_some((shape, parameters))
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
/// A costly plan may not. Planning is little of its cost, and the planner can do more with a literal, such as match the
/// expression of an index.
pub(super) fn is_shareable(
    statement: &Statement,
    assumptions: &Assumptions,
    dialect: Dialect,
) -> bool {
    let plan = match &statement.action {
        Action::Query(query) => &query.plan,
        Action::Change(change) => &change.source.plan,
    };
    // The estimate leaves out the plans of subqueries.
    let is_estimated = statement.shared.is_empty() && !plan.contains(&Expr::has_subquery);
    let is_cheap = assumptions.is_cheap
        && !statement.tables.is_empty()
        && (dialect == Dialect::Postgres || !plan.contains(&converts_text));
    statement.procedure.is_some() || is_estimated && (is_cheap || reads_only_keys(statement, plan))
}

/// MySQL reads a text as a date or a number by other rules if it is a literal. An invalid date is then an error.
fn converts_text(expr: &Expr) -> bool {
    let mut has_text = false;
    expr.each_operand(&mut |operand| {
        has_text |= matches!(operand.kind, ExprKind::Parameter(_)) && operand.ty == Type::Text;
    });
    let keeps_text = expr.ty.is_string() || expr.ty.element().is_some_and(Type::is_string);
    has_text && !keeps_text && !matches!(expr.ty, Type::Bool | Type::Bytea)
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
