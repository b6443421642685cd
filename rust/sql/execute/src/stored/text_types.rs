//! What the Python API needs to validate and compare the types that are stored as text.

use std::sync::Arc;

use aurora_datum::{Coercion, Context, Datum, Modifier, Numeric, Result, Type, apply_modifier};
use aurora_engine::Declaration;
use aurora_page::{DataType, Value, ValueRef};
use aurora_scan::expr::{Expr as Stored, Literal, SqlCall};
use aurora_session::{Form, TextType};
use aurora_sql_catalog::{SqlColumn, TextCollation, declared_type};
use aurora_sql_plan::executor::evaluate_constant;
use aurora_sql_plan::stored::{Translator, unrestricted};
use aurora_sql_plan::{Comparison, Expr, ExprKind, KeyRule};

/// The type of a column that stores text, and is not plain text in the order of its code points.
pub struct TextColumn {
    column: SqlColumn,
}

/// See [`aurora_session::TextTypeFinder`].
pub(super) fn text_type(declaration: &Declaration) -> Option<Box<dyn TextType>> {
    let found = TextColumn::of(declaration)?;
    let is_ordered = found.column.ty.is_comparable() && !found.column.names_objects();
    is_ordered.then(|| Box::new(found) as Box<dyn TextType>)
}

/// A column that is the argument or the result of a call.
fn unnamed(ty: Type) -> Option<SqlColumn> {
    SqlColumn::new(String::new(), ty, Modifier::None).ok()
}

/// Translates an expression whose slots all have the type of one column.
fn call_on(
    argument: &SqlColumn,
    translate: impl FnOnce(&mut Translator<'_>) -> Option<Stored>,
) -> Option<Arc<SqlCall>> {
    let mut translator = Translator {
        column: &|_| Some(argument.clone()),
        constant: &mut |part| evaluate_constant(part, 0, &Context::default()).ok(),
        is_declared: true,
    };
    match translate(&mut translator)? {
        Stored::Sql(call, _) => Some(call),
        _ => None,
    }
}

impl TextColumn {
    /// `None` for plain text, and for a column that stores no text.
    pub fn of(declaration: &Declaration) -> Option<TextColumn> {
        let collation = TextCollation::declared(&declaration.collation);
        let collation = collation.filter(|of| of.locale.is_icu);
        let (ty, modifier) = match declaration.sql_type.as_str() {
            _ if declaration.chars_max.is_some() && collation.is_none() => return None,
            "" => (Type::Text, Modifier::None),
            text => declared_type(text)?,
        };
        // The collation may be that of the database, which does not apply to every type.
        let is_collated = |ty: Type| TextCollation::applies_to(ty) && ty != Type::Name;
        let own = ty.base().scalar();
        let has_texts = own.fields().is_some() || own.extension() == Some("citext");
        let collation = collation.filter(|_| is_collated(own) || has_texts);
        let column = SqlColumn::new(String::new(), ty, modifier).ok()?;
        let is_typed = !column.is_native() || collation.is_some();
        (column.stored == DataType::Text && is_typed).then(|| TextColumn {
            column: SqlColumn {
                collation,
                ..column
            },
        })
    }

    /// The type as SQL names it.
    pub fn type_name(&self) -> String {
        self.column.type_name()
    }

    /// Whether some texts are not values of the type, or not in the form in which SQL stores them.
    pub fn needs_check(&self) -> bool {
        !self.column.is_native()
    }

    /// What SQL stores when a statement assigns this text to the column.
    pub fn assigned(&self, text: &str) -> Result<Value> {
        let column = &self.column;
        let value = match column.names_objects() {
            true => column.to_datum(ValueRef::Text(text))?,
            false => Datum::parse(&Context::default(), text, column.ty)?,
        };
        column.to_value(&apply_modifier(
            value,
            column.modifier,
            Coercion::Assignment,
        )?)
    }

    /// The call that computes [`TextColumn::assigned`] for each row.
    pub fn assignment(&self) -> Option<Arc<SqlCall>> {
        let (ty, modifier) = (self.column.ty, self.column.modifier);
        // An object's name needs a session, so the OID is only read.
        if self.column.names_objects() {
            let oids = Expr::slot(0, ty);
            return call_on(&self.column, |to| to.value_for(&oids, &self.column));
        }
        let mut value = Expr::new(ExprKind::Cast(Box::new(Expr::slot(0, Type::Text))), ty);
        if modifier != Modifier::None {
            let modified = ExprKind::Modify(Box::new(value), modifier, Coercion::Assignment);
            value = Expr::new(modified, ty);
        }
        call_on(&unnamed(Type::Text)?, |to| {
            to.value_for(&value, &self.column)
        })
    }

    fn parsed(&self, text: &str) -> Result<Datum> {
        Datum::parse(&Context::default(), text, self.column.ty)
    }
}

impl TextType for TextColumn {
    fn name(&self) -> String {
        let ty = unrestricted(self.column.ty);
        match self.column.collation {
            Some(collation) => format!("{ty} COLLATE {:?}", &*collation.name),
            None => ty.to_string(),
        }
    }

    fn is_string(&self) -> bool {
        self.column.ty.category_letter() == "S"
    }

    fn equals_as_text(&self) -> bool {
        self.column.is_searchable() && KeyRule::for_equality(self.column.collation).is_plain()
    }

    fn text_of(&self, constant: &Literal) -> std::result::Result<String, String> {
        let text = match (constant, self.column.ty) {
            (Literal::Text(text), _) => text.clone(),
            (Literal::Exact { unscaled, scale }, Type::Numeric) => {
                Numeric::new(*unscaled, (*scale).into()).to_string()
            }
            (Literal::Float(number), Type::Numeric) => number.to_string(),
            (Literal::Duration(us), Type::Interval) => format!("{us} microseconds"),
            _ => return Err(constant.datum().0.to_string()),
        };
        match self.parsed(&text) {
            Ok(_) => Ok(text),
            Err(_) => Err(format!("{text:?}")),
        }
    }

    fn compare(&self, comparison: Comparison, operands: [Stored; 2]) -> Option<Stored> {
        let (ty, rule) = (self.column.ty, KeyRule::for_order(self.column.collation));
        let (mut arguments, mark) = (Vec::new(), SqlCall::ARGUMENT_MARK);
        let [left, right] = operands.map(|operand| {
            let (value, text) = match operand {
                Stored::Literal(Literal::Text(text)) => (
                    Expr::constant(self.parsed(&text).ok()?, ty),
                    format!("'{}'", text.replace('\'', "''").replace(mark, "")),
                ),
                argument => {
                    let slot = arguments.len();
                    arguments.push(argument);
                    (Expr::slot(slot, ty), format!("{mark}{slot}{mark}"))
                }
            };
            Some((
                if rule.is_plain() {
                    value
                } else {
                    rule.key(value)
                },
                text,
            ))
        });
        let (left, right) = (left?, right?);
        let (test, result) = (
            Expr::compare(comparison, left.0, right.0),
            unnamed(Type::Bool)?,
        );
        let call = call_on(&self.column, |to| to.value_for(&test, &result))?;
        // As SQL, this text has the same meaning. It names no type and no collation, which could be renamed.
        let text = format!("({} {comparison} {})", left.1, right.1);
        let call = SqlCall::new(call.code.clone(), text, call.result, false);
        Some(Stored::Sql(Arc::new(call), arguments.into()))
    }

    fn call(&self, form: Form) -> Option<Arc<SqlCall>> {
        let rule = KeyRule::for_order(self.column.collation);
        let (value, bytes) = (Expr::slot(0, self.column.ty), unnamed(Type::Bytea)?);
        match form {
            Form::Key => call_on(&self.column, |to| to.column_key(value, &rule)),
            Form::KeyAndText => call_on(&self.column, |to| {
                to.value_for(&rule.key_and_text(value), &bytes)
            }),
            Form::TextAfterKey => {
                let text = KeyRule::text_after_key(Expr::slot(0, Type::Bytea));
                call_on(&bytes, |to| to.value_for(&text, &unnamed(Type::Text)?))
            }
        }
    }
}
