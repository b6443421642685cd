//! Column defaults. A constant is stored as a value, and anything else as SQL text.

use std::sync::Arc;

use aurora_datum::{Body, Context, Datum, Error, Modifier, Result, SqlState, Type, overloads};
use aurora_engine::Table;
use aurora_page::Value;
use aurora_scan::infinity::is_infinite;
use aurora_session::{Database, Host, Transaction, Via};
use aurora_sql_binder::{
    Namespace, bind_assigned, bind_default, bind_new_default, bind_stored_default, marked_default,
};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{
    ColumnDefault, EngineCatalog, FullName, OwnRange, SqlColumn, column_subject, note,
    visible_column,
};
use aurora_sql_execute::evaluating;
use aurora_sql_plan::executor::evaluate_constant;
use aurora_sql_plan::{Expr, ExprKind};
use aurora_sql_syntax::routines::marked_routines;
use aurora_sql_syntax::{
    Dialect, name_of, parse_expr, refuse, string_literal, type_of, with_large_stack,
};
use aurora_sql_system::settings::Settings;
use sqlparser::ast;

use super::Ddl;

/// A column's default expression, for inserts that do not come through SQL.
pub struct ComputedDefault(Result<(SqlColumn, Computation), (SqlState, String)>);

enum Computation {
    Bound(Expr, usize),
    /// A text that calls a routine. It is bound for each row, because the routine can be replaced at any time.
    Text(String),
}

/// The default expression of a column, if it has one.
pub fn computed_default(table: &Table, position: usize) -> Option<ComputedDefault> {
    let is_auto = table.auto.map(usize::from) == Some(position);
    let text = table
        .declaration(position)?
        .default
        .as_ref()
        .or_else(|| Some(&SqlColumn::of(table, position).ok()?.domain_default()?.text))
        .filter(|_| !is_auto)?;
    let bound = with_large_stack(|| -> Result<_> {
        let column = SqlColumn::of(table, position)?;
        if !marked_routines(text).is_empty() {
            return Ok((column, Computation::Text(text.clone())));
        }
        let (expr, slots) = bind_default(text, &parse_expr(text)?, &column)?;
        Ok((column, Computation::Bound(expr, slots)))
    });
    Some(ComputedDefault(
        bound.map_err(|error| (error.state(), error.to_string())),
    ))
}

impl ComputedDefault {
    /// The value for one row of `table`. The time zone is UTC.
    ///
    /// `drafting` is the open transaction that has changed the table, and may have created its sequences.
    pub fn value(
        &self,
        db: &Database,
        drafting: Option<Arc<Transaction>>,
        table: &Table,
        host: &dyn Host,
    ) -> Result<Value> {
        let (column, computation) = self
            .0
            .as_ref()
            .map_err(|(state, message)| Error::new(*state, message))?;
        let now_us = db.cluster().or_sql()?.now_us();
        let context = Context {
            transaction_us: now_us,
            statement_us: now_us,
            ..Context::default()
        };
        if let Computation::Bound(expr, slots) = computation
            && !expr.contains(&|part| matches!(part.kind, ExprKind::Call(function, _) if matches!(function.body, Body::External(_)))) {
            return column.to_value(&evaluate_constant(expr, *slots, &context)?);
        }
        // A view takes no locks, so it cannot wait for the caller's own transaction.
        let view = match drafting {
            Some(txn) => txn,
            None => Arc::new(
                Transaction::view(db.clone(), Via(host), None, None)
                    .or_sql()?
                    .0,
            ),
        };
        let database = FullName::of_stored(&table.name).database;
        let settings = Arc::new(Settings::in_database(&database));
        let (expr, slots) = &match computation {
            Computation::Bound(expr, slots) => (expr.clone(), *slots),
            Computation::Text(text) => {
                let catalog = EngineCatalog::of(&view, Via(host))?;
                with_large_stack(|| {
                    bind_stored_default(&Namespace::new(&catalog, &settings.path)?, text, column)
                })?
            }
        };
        column.to_value(&evaluating(
            *slots,
            &context,
            Some((&view, &settings, host)),
            |evaluate| evaluate(expr, &[]),
        )?)
    }
}

/// A constant default of type `from`, for a column of another type.
pub(super) fn converted(
    value: &Datum,
    from: Type,
    to: &SqlColumn,
    context: &Context,
) -> Result<Datum> {
    let constant = match value {
        // Its shortest digits are those that were written.
        Datum::Float4(_) => {
            let digits = value.to_text(&Context::default()).unwrap_or_default();
            Expr::constant(Datum::parse(context, &digits, Type::Float8)?, Type::Float8)
        }
        _ => Expr::constant(value.clone(), from),
    };
    let (expr, slots) = bind_assigned((constant, 0), to)?;
    evaluate_constant(&expr, slots, context)
}

fn is_number(text: &str) -> bool {
    !text.is_empty()
        && text
            .bytes()
            .all(|byte| byte.is_ascii_digit() || byte == b'.')
}

impl Ddl<'_> {
    /// The default that an expression gives a column.
    pub(super) fn default(&self, expr: &ast::Expr, column: &SqlColumn) -> Result<ColumnDefault> {
        let (bound, slots) =
            self.binding(|names| bind_new_default((self.text, Some(names)), expr, column))?;
        refuse(&[(bound.has_subquery(), "a subquery in a default")])?;
        let marked = self.binding(|names| marked_default(names, expr, column))?;
        let expr = marked.as_ref().unwrap_or(expr);
        let text = expr.to_string();
        if !marked_routines(&text).is_empty() {
            self.share_routines(&text)?;
            return self
                .with_oids(&self.with_qualified_types(&text)?)
                .map(ColumnDefault::Expression);
        }
        // Without a clock, the stored text reads `'now'` at each use.
        let has_clock = self.context.transaction_us != 0 || marked.is_none();
        if bound.is_fixed() && has_clock {
            match evaluate_constant(&bound, slots, self.context)? {
                // It overrides the default of the domain.
                Datum::Null if column.domain.is_some() => {
                    return Ok(ColumnDefault::Expression("NULL".to_owned()));
                }
                Datum::Null => return Ok(ColumnDefault::None),
                // Another type may keep more of its digits, so it stays as it was written.
                value if self.is_rounded(expr, &value, column).unwrap_or(false) => {}
                value => {
                    self.allow_default(column, &value)?;
                    return Ok(ColumnDefault::Value(value));
                }
            }
        }
        let reads_back = parse_expr(&text).is_ok_and(|again| again == *expr);
        refuse(&[(!reads_back, "this form of a default expression")])?;
        // The stored text is bound without a session, so it can name no type but the column's own range.
        let own = self.with_own_range(text.clone(), column)?;
        let tree = (own != text).then(|| parse_expr(&own)).transpose()?;
        bind_default(self.text, tree.as_ref().unwrap_or(expr), column).map_err(
            |error| match error.state() {
                SqlState::UNDEFINED_FUNCTION => Error::unsupported(
                    "the constructor of a type other than the column's in a computed default",
                )
                .with_hint("give the column a domain that has this default"),
                _ if marked.is_some() => error.without_position(),
                _ => error,
            },
        )?;
        self.with_oids(&own).map(ColumnDefault::Expression)
    }

    /// Binds the stored default of a column. Returns it with the number of slots that it needs.
    pub(super) fn bound_default(&self, text: &str, column: &SqlColumn) -> Result<(Expr, usize)> {
        self.binding(|names| bind_stored_default(names, text, column))
    }

    fn with_own_range(&self, text: String, column: &SqlColumn) -> Result<String> {
        let Some(own) = OwnRange::of(column.ty) else {
            return Ok(text);
        };
        let objects = self.objects()?;
        Ok(own.with_placeholders(&text, &|parts| match parts {
            [name] if !overloads(name).is_empty() => None,
            _ => objects
                .find_type(self.path(), parts)
                .ok()??
                .type_called(parts),
        }))
    }

    /// Raises the feature level for a value that the table's definition will hold, if it is infinite.
    fn allow_default(&self, column: &SqlColumn, value: &Datum) -> Result<()> {
        match column.to_value(value) {
            Ok(stored) if is_infinite(stored.as_ref()) => self.allow_format_10(),
            _ => Ok(()),
        }
    }

    /// Records how a column's constant default was written, because migration tools compare that with their own text.
    pub(super) fn note_default(
        &self,
        table: &str,
        column: &ast::Ident,
        default: Option<&ast::Expr>,
    ) -> Result<()> {
        let found = self.table(table)?;
        let Some(at) = visible_column(&found.columns, &name_of(column)) else {
            return Ok(());
        };
        let (column, subject) = (&found.columns[at], || column_subject(found.table(), at));
        // These outlast a change of the column's scale.
        let written = default.map(ToString::to_string).unwrap_or_default();
        let digits = written.trim_matches('\'');
        if matches!(column.modifier, Modifier::Numeric { .. }) && is_number(digits) {
            self.annotate(
                table,
                subject(),
                note::DEFAULT_DIGITS,
                Some(digits.to_owned()),
            )?;
        }
        let text = default.and_then(|expr| self.constant_text(expr, column));
        let text = text.map(|text| column.default_key() + &text);
        match found
            .table()
            .definition
            .annotation(subject(), note::DEFAULT_TEXT)
            == text.as_deref()
        {
            true => Ok(()),
            false => self.annotate(table, subject(), note::DEFAULT_TEXT, text),
        }
    }

    /// The text of a constant default, unless its value shows how it was written.
    fn constant_text(&self, expr: &ast::Expr, column: &SqlColumn) -> Option<String> {
        if self.path().dialect != Dialect::Postgres {
            return None;
        }
        let is_string = |tree: &ast::Expr| matches!(tree, ast::Expr::Value(of) if of.value.clone().into_string().is_some());
        let is_literal = match expr {
            ast::Expr::Cast {
                expr, data_type, ..
            } => {
                is_string(expr)
                    && type_of(data_type, &|_| Ok(None)).ok() == Some((column.ty, Modifier::None))
            }
            _ => is_string(expr),
        };
        let (written, is_numeric) = (expr.to_string(), column.ty.category_letter() == "N");
        let is_plain = match &column.default {
            // PostgreSQL keeps a null that has to fit a length or a precision.
            ColumnDefault::None => {
                return (column.modifier != Modifier::None).then(|| "NULL".to_owned());
            }
            ColumnDefault::Value(Datum::Bool(value)) => is_literal || written == value.to_string(),
            ColumnDefault::Value(_) if is_numeric => {
                written == column.default_text()
                    || matches!(column.modifier, Modifier::Numeric { .. }) && is_number(&written)
            }
            ColumnDefault::Value(_) => is_literal && column.ty != Type::Char,
            _ => true,
        };
        // The catalog adds the present name of the type.
        if let (ColumnDefault::Value(Datum::Array(array)), Some(Type::Enum(_))) =
            (&column.default, column.ty.element())
            && written.starts_with("ARRAY[")
            && array.bounds().len() <= 1
        {
            let labels = array.items().iter().map(|of| of.to_text(self.context));
            let labels =
                labels.map(|text| text.map_or("NULL".to_owned(), |of| string_literal(&of)));
            return Some(format!("ARRAY[{}]", Vec::from_iter(labels).join(", ")));
        }
        // Nothing would follow the names of a user's types in any other text.
        if is_plain || column.ty.is_defined() || bind_default(self.text, expr, column).is_err() {
            return None;
        }
        let marked = self.binding(|names| marked_default(names, expr, column));
        Some(marked.ok()?.map_or(written, |tree| tree.to_string()))
    }

    /// The same for a new column.
    pub(super) fn note_new_default(&self, table: &str, def: &ast::ColumnDef) -> Result<()> {
        def.options.iter().try_for_each(|of| match &of.option {
            ast::ColumnOption::Default(default) => {
                self.note_default(table, &def.name, Some(default))
            }
            _ => Ok(()),
        })
    }

    /// Whether a constant has lost digits in becoming `value`, a value of the column.
    fn is_rounded(&self, expr: &ast::Expr, value: &Datum, column: &SqlColumn) -> Result<bool> {
        let ty = match (column.ty, column.modifier) {
            (ty, _) if ty.is_integer() => Type::Numeric,
            (Type::Numeric, _) => Type::Numeric,
            (Type::Float4, _) => Type::Float8,
            (ty, Modifier::Precision(_)) => ty,
            _ => return Ok(false),
        };
        let exact = SqlColumn::new(column.name.clone(), ty, Modifier::None)?;
        let (written, slots) = bind_default(self.text, expr, &exact)?;
        let kept = converted(value, column.ty, &exact, self.context)?;
        Ok(evaluate_constant(&written, slots, self.context)? != kept)
    }

    /// The value of a new column in the existing rows; `None` if each row needs its own.
    pub(super) fn initial_value(&self, column: &SqlColumn) -> Result<Option<Value>> {
        let value = match &column.effective_default() {
            ColumnDefault::None => Datum::Null,
            ColumnDefault::Value(value) => value.clone(),
            ColumnDefault::Auto { .. } => return Ok(None),
            ColumnDefault::Expression(text) => {
                let (bound, slots) = self.bound_default(text, column)?;
                if bound.is_volatile() {
                    return Ok(None);
                }
                self.evaluating(slots, |evaluate| evaluate(&bound, &[]))?
            }
        };
        self.allow_default(column, &value)?;
        column.to_value(&value).map(Some)
    }
}
