//! Expressions as a table's definition stores them, so that the engine computes them for every interface.
//!
//! What [`lower`] can translate is stored in the engine's own language, which is faster and which earlier releases read.
//! The rest becomes a [`SqlCall`]. The planner finds an index by translating a query's expressions in the same way.

mod code;

use std::convert::Infallible;
use std::sync::Arc;

use aurora_datum::{Datum, Modifier, Type, Volatility};
use aurora_scan::expr::{DEPTH_MAX, Expr as Stored, SqlCall};
use aurora_sql_catalog::mysql::notes::Generated;
use aurora_sql_catalog::{Object, SqlColumn};

pub use code::{Code, Program};

use crate::display::display_alone;
use crate::lower::lower;
use crate::plan::{Expr, ExprKind, KeyRule, Slot};

/// A longer AND or OR becomes one call, because each operand adds a level.
const OPERANDS_MAX: usize = 8;
/// Logic below this depth becomes one call too.
const LOGIC_DEPTH_MAX: usize = 4;

/// Translates expressions on the rows of one table. The caller decides whether they are immutable.
pub struct Translator<'a> {
    /// Gives the column of a slot.
    pub column: &'a dyn Fn(Slot) -> Option<SqlColumn>,
    /// Computes a part that reads no column.
    pub constant: &'a mut dyn FnMut(&Expr) -> Option<Datum>,
    /// Whether the result is to be stored. One that is only compared needs no text.
    pub is_declared: bool,
}

/// Text has one representation, whatever its declared length.
pub fn unrestricted(ty: Type) -> Type {
    if ty == Type::Varchar { Type::Text } else { ty }
}

/// What decides how the stored values of a column are read.
fn representation(column: &SqlColumn) -> (Type, Modifier) {
    match column.ty {
        Type::Char | Type::Numeric => (column.ty, column.modifier),
        ty => (unrestricted(ty), Modifier::None),
    }
}

/// Whether an operation may depend on the name in a value like `regclass`. The engine knows only its OID.
fn may_show_object_name(expr: &Expr) -> bool {
    let mut has_name = false;
    expr.each_operand(&mut |operand| has_name |= operand.ty.scalar().is_object_name());
    has_name
        && match expr.kind {
            ExprKind::Call(..) => expr.own_volatility() != Volatility::Immutable,
            ExprKind::Cast(_) => expr.ty.scalar().category_letter() != "N",
            _ => matches!(expr.kind, ExprKind::Record(..)),
        }
}

impl Translator<'_> {
    /// The stored form of an expression, with its columns by name. `None` if it needs a session.
    pub fn translate(&mut self, expr: &Expr) -> Option<Stored> {
        self.logic(expr, 0)
    }

    /// AND, OR, NOT and IS NULL stay visible, because the planner reasons about the condition of a partial index.
    fn logic(&mut self, expr: &Expr, depth: usize) -> Option<Stored> {
        if let Some(lowered) = lower(expr, self.column, self.constant) {
            return Some(lowered);
        }
        if let Some((value, rule)) = expr.as_key() {
            return self.key(value, &rule);
        }
        if let Some(text) = expr.collated() {
            return Some(expr.order_argument()?.key_of(self.translate(text)?));
        }
        let mut below = |operand: &Expr| self.logic(operand, depth + 1);
        let split = match &expr.kind {
            _ if depth == LOGIC_DEPTH_MAX => None,
            ExprKind::And(parts) | ExprKind::Or(parts) if parts.len() <= OPERANDS_MAX => {
                let join = if matches!(expr.kind, ExprKind::And(_)) {
                    Stored::and
                } else {
                    Stored::or
                };
                parts
                    .iter()
                    .map(below)
                    .collect::<Option<Vec<_>>>()?
                    .into_iter()
                    .reduce(join)
            }
            ExprKind::Not(of) => below(of).map(|of| Stored::Not(Arc::new(of))),
            ExprKind::IsNull(of) => below(of).map(|of| Stored::IsNull(Arc::new(of))),
            _ => None,
        };
        split.or_else(|| self.call(expr, (unrestricted(expr.ty), Modifier::None), false))
    }

    /// The value is the argument of the call, where the planner and error messages find it.
    fn key(&mut self, value: &Expr, rule: &KeyRule) -> Option<Stored> {
        if value.as_slot().is_some() {
            return self.column_key(value.clone(), rule);
        }
        let (argument, ty) = (self.translate(value)?, unrestricted(value.ty));
        let program = Program {
            arguments: vec![(ty, Modifier::None)],
            result: (Type::Bytea, Modifier::None),
            slots: 1,
            body: rule.key(Expr::slot(0, ty)),
            is_varying: false,
            is_lenient: false,
        };
        self.finish(&program, vec![argument], true)
    }

    /// The key of a column, which may be cast to the type that it is compared as.
    pub fn column_key(&mut self, value: Expr, rule: &KeyRule) -> Option<Stored> {
        self.call(&rule.key(value), (Type::Bytea, Modifier::None), true)
    }

    /// A column's values as another type stores them, for a foreign key to a column of that type.
    pub fn converted_key(&mut self, value: &Expr, modifier: Modifier) -> Option<Stored> {
        self.call(value, (unrestricted(value.ty), modifier), true)
    }

    /// One call that gives the stored values of a column.
    pub fn value_for(&mut self, expr: &Expr, column: &SqlColumn) -> Option<Stored> {
        self.call(expr, representation(column), false)
    }

    /// The same for a generated column. Searches miss words that another stemmer has stored, so it records the stemmers'
    /// version.
    pub fn stored_value(&mut self, expr: &Expr, column: &SqlColumn) -> Option<Stored> {
        let value = self.value_for(expr, column)?;
        Some(with_codes(&value, &Code::mark_lexemes))
    }

    /// The same for a generated column of MySQL's dialect.
    pub fn generated_value(
        &mut self,
        expr: &Expr,
        column: &SqlColumn,
        generated: &Generated,
    ) -> Option<Stored> {
        let (mut program, arguments) = self.program(expr, representation(column))?;
        (program.is_lenient, program.is_varying) = (generated.is_lenient, generated.is_in_zone);
        self.finish(&program, arguments, false)
    }

    /// One call for a check that depends on the time, the settings or the user.
    pub fn varying_condition(&mut self, expr: &Expr) -> Option<Stored> {
        let (mut program, arguments) = self.program(expr, (Type::Bool, Modifier::None))?;
        program.is_varying = true;
        self.finish(&program, arguments, false)
    }

    fn call(&mut self, expr: &Expr, result: (Type, Modifier), is_key: bool) -> Option<Stored> {
        let (program, arguments) = self.program(expr, result)?;
        self.finish(&program, arguments, is_key)
    }

    /// Also returns the columns that are its arguments.
    fn program(&mut self, expr: &Expr, result: (Type, Modifier)) -> Option<(Program, Vec<Stored>)> {
        // The slots of a query need not be in the order of the columns, so they are numbered as they appear.
        let mut slots = Vec::new();
        self.add_columns(expr, &mut slots);
        let columns: Vec<SqlColumn> = slots
            .iter()
            .filter_map(|slot| (self.column)(*slot))
            .collect();
        let mut body = expr.clone();
        self.normalize(&mut body, &mut slots, 0)?;
        let program = Program {
            arguments: columns.iter().map(representation).collect(),
            result,
            slots: slots.len(),
            body,
            is_varying: false,
            is_lenient: false,
        };
        let arguments = columns.into_iter().map(|of| Stored::column(of.name));
        Some((program, arguments.collect()))
    }

    fn add_columns(&self, expr: &Expr, slots: &mut Vec<Slot>) {
        let new = expr
            .as_slot()
            .filter(|slot| !slots.contains(slot) && (self.column)(*slot).is_some());
        slots.extend(new);
        expr.each_operand(&mut |operand| self.add_columns(operand, slots));
    }

    /// Computes the constant parts, drops casts that change nothing, and replaces each slot by its position in `slots`.
    fn normalize(&mut self, expr: &mut Expr, slots: &mut Vec<Slot>, depth: usize) -> Option<()> {
        expr.ty = unrestricted(expr.ty);
        // The text of an anonymous record cannot be read back.
        if !matches!(expr.kind, ExprKind::Constant(_))
            && expr.ty.element().unwrap_or(expr.ty) != Type::Record
            && expr.slots().is_empty()
            && let Some(value) = (self.constant)(expr)
        {
            expr.kind = ExprKind::Constant(value);
        }
        if may_show_object_name(expr) {
            return None;
        }
        match &mut expr.kind {
            _ if depth > DEPTH_MAX => return None,
            ExprKind::Cast(literal) if literal.ty == Type::Unknown => return None,
            ExprKind::Cast(operand) if unrestricted(operand.ty) == expr.ty => {
                *expr = Expr::clone(operand);
                return self.normalize(expr, slots, depth + 1);
            }
            // A length is stored as a part of its type, and `text` takes none.
            ExprKind::Modify(..) if expr.ty == Type::Text => expr.ty = Type::Varchar,
            ExprKind::Slot(slot) => *slot = slots.iter().rposition(|known| known == slot)?,
            ExprKind::Let(slot, ..) | ExprKind::TestArray(slot, ..) => {
                slots.push(*slot);
                *slot = slots.len() - 1;
            }
            _ => {}
        }
        let mut done = Some(());
        expr.each_operand_mut(&mut |operand| {
            done = done.and_then(|()| self.normalize(operand, slots, depth + 1))
        });
        done
    }

    fn finish(&self, program: &Program, arguments: Vec<Stored>, is_key: bool) -> Option<Stored> {
        let (code, mut text) = (Code::of(program)?.text(), String::new());
        if self.is_declared {
            // What is stored must be read back as the same expression.
            Code::parse(&code)?
                .program()
                .filter(|read| read.body == program.body)?;
            let mark = SqlCall::ARGUMENT_MARK;
            let names = (0..arguments.len()).map(|number| format!("{mark}{number}{mark}"));
            text = display_alone(&program.body, &Vec::from_iter(names));
        }
        let result = SqlColumn::new(String::new(), program.result.0, program.result.1).ok()?;
        Some(Stored::Sql(
            Arc::new(SqlCall::new(code, text, result.stored, is_key)),
            arguments.into(),
        ))
    }
}

/// How a part of an index makes its keys.
pub struct KeyForm {
    /// The type as which it compares its values.
    pub ty: Type,
    pub rule: KeyRule,
}

impl KeyForm {
    /// `None` unless the part has keys.
    pub fn of(part: &Stored) -> Option<KeyForm> {
        let program = Code::parse(&part.as_key()?.0.code)?.program()?;
        let (value, rule) = program.body.as_key()?;
        Some(KeyForm { ty: value.ty, rule })
    }

    pub fn takes(&self, ty: Type) -> bool {
        self.ty == unrestricted(ty)
    }
}

/// The same expression with other versions of the types in its calls, and of the objects that those hold copies of.
pub fn with_types(
    expr: &Stored,
    replace: &dyn Fn(Type) -> Type,
    replace_copy: &dyn Fn(&Object) -> Object,
) -> Stored {
    with_codes(expr, &|code| code.replace_types(replace, replace_copy))
}

/// Whether the generated column with this encoded expression holds the stems of an earlier release.
pub fn has_outdated_lexemes(encoded: &[u8]) -> bool {
    matches!(Stored::decode(encoded), Ok(Stored::Sql(call, _))
        if Code::may_have_outdated_lexemes(&call.code)
            && Code::parse(&call.code).is_some_and(|code| code.has_outdated_lexemes()))
}

/// The same encoded expression, for a column that still holds such stems.
pub fn with_outdated_lexemes(encoded: Vec<u8>) -> Vec<u8> {
    match Stored::decode(&encoded) {
        Ok(expr) => with_codes(&expr, &Code::unmark_lexemes).encode(),
        Err(_) => encoded,
    }
}

fn with_codes(expr: &Stored, edit: &dyn Fn(&mut Code)) -> Stored {
    let edited = |part: &Stored| {
        let Stored::Sql(call, arguments) = part else {
            return None;
        };
        let mut code = Code::parse(&call.code)?;
        edit(&mut code);
        let call = SqlCall::new(code.text(), call.text.clone(), call.result, call.is_key);
        let arguments = arguments.iter().map(|of| with_codes(of, edit));
        Some(Stored::Sql(Arc::new(call), arguments.collect()))
    };
    let Ok(expr) = expr.replace::<Infallible>(&mut |part| Ok(edited(part)));
    expr
}

/// Whether storing an expression needs feature level 17: it has a pattern in the collation `C`, calls a routine with a
/// collation, passes a type, or calls an overload that release 0.3 lacks.
pub fn needs_level_17(expr: &Stored) -> bool {
    let mut found = false;
    expr.walk(&mut |part| {
        if let Stored::Sql(call, _) = part {
            found |= Code::parse(&call.code).is_some_and(|code| code.needs_level_17());
        }
    });
    found
}
