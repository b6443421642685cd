//! The code of a SQL call, as a table's definition stores it: JSON, with the operations in postfix order.

use std::cmp::Ordering;
use std::sync::Arc;

use aurora_datum::text_search::{BuiltIn, Configuration};
use aurora_datum::{
    Body, Coercion, CompositeField, Context, Datum, Function, Modifier, Type, TypeArgument,
    built_in_functions,
};
use aurora_sql_catalog::{Object, Objects, TextCollation, declared_type, type_declaration};
use serde::{Deserialize, Serialize};

use crate::executor::session_functions;
use crate::plan::{
    CASE_FUNCTIONS, Comparison, Expr, ExprKind, KEY_FUNCTIONS, Quantifier, RoutineCall, Slot,
};

/// A release that changes the result of an immutable function does not change this, but a version of the
/// [`Rules`](aurora_scan::expr::Rules), so that the indexes are rebuilt.
const VERSION: u32 = 1;

/// The version of the stemmers and of `unaccent`.
const LEXEMES: u32 = 2;

/// An expression whose first slots are its arguments.
pub struct Program {
    /// The arguments and the result are stored as in columns of these types.
    pub arguments: Vec<(Type, Modifier)>,
    pub result: (Type, Modifier),
    pub slots: usize,
    pub body: Expr,
    /// Whether it is computed with the clock and the settings of the statement that writes the row.
    pub is_varying: bool,
    /// Whether it adjusts an invalid value as MySQL does without strict mode, unless a strict statement writes the row.
    pub is_lenient: bool,
}

#[derive(Serialize, Deserialize)]
pub struct Code {
    version: u32,
    /// The other fields name a type by its position here.
    types: Vec<String>,
    arguments: Vec<usize>,
    result: usize,
    slots: u16,
    /// Each has its type and the number of its operands.
    steps: Vec<(Step, usize, usize)>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    varying: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    lenient: bool,
    /// In a generated column with stems or `unaccent`: the [`LEXEMES`] with which its values were computed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    lexemes: Option<u32>,
}

/// See [`ExprKind`]. The names are stored.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Step {
    Constant(Option<String>),
    /// The definition of a user's text search configuration.
    Configuration(Vec<Vec<String>>),
    /// A constant that tells a function the type of its result.
    Type(String),
    Slot(Slot),
    /// The name, and the declared types of the parameters.
    Call(String, Vec<String>),
    Cast,
    Modify {
        explicit: bool,
    },
    Compare(String),
    Same,
    IsNull,
    Not,
    And,
    Or,
    Case,
    Coalesce,
    Greatest,
    Least,
    Let(Slot),
    CompareArray {
        operator: String,
        all: bool,
    },
    TestArray {
        slot: Slot,
        all: bool,
    },
    Array,
    Element,
    Slice(Vec<(bool, bool)>),
    Record(Vec<String>),
    Field(usize),
    Setting,
    /// A user's function, with copies of the objects that it needs.
    Routine {
        oid: u32,
        parameters: Vec<String>,
        result: String,
        columns: Vec<(String, String)>,
        objects: Vec<Object>,
        /// That of the arguments, unless it is the database's.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        collation: String,
    },
}

fn stored_copies(objects: impl Iterator<Item = Object>) -> Vec<Object> {
    let mut copies = Vec::from_iter(objects.map(|of| of.stored_copy()));
    copies.sort_by_key(|of| of.oid);
    copies
}

/// The declared types of the parameters that a call with so many arguments uses.
fn parameters(function: &Function, count: usize) -> Vec<String> {
    let all = function.parameter_lists().last().unwrap_or_default();
    all.into_iter().take(count).map(|(_, name)| name).collect()
}

fn find_function(name: &str, declared: &[String], count: usize) -> Option<&'static Function> {
    let mut all = KEY_FUNCTIONS
        .iter()
        .chain(&*CASE_FUNCTIONS)
        .chain(&*crate::plan::fulltext::FUNCTIONS)
        .chain(built_in_functions())
        .chain(aurora_datum::mysql_functions())
        .chain(&*crate::collation::FUNCTIONS)
        .filter(|of| matches!(of.body, Body::Scalar(_)))
        .chain(session_functions());
    all.find(|of| of.name == name && of.takes(count) && parameters(of, count) == declared)
}

impl Code {
    /// `None` if the program has an operation that needs a session.
    pub fn of(program: &Program) -> Option<Code> {
        let mut code = Code {
            version: VERSION,
            types: Vec::new(),
            arguments: Vec::new(),
            result: 0,
            slots: program.slots.try_into().ok()?,
            steps: Vec::new(),
            varying: program.is_varying,
            lenient: program.is_lenient,
            lexemes: None,
        };
        code.arguments = program
            .arguments
            .iter()
            .map(|ty| code.add_type(*ty))
            .collect();
        code.result = code.add_type(program.result);
        code.add(&program.body).map(|()| code)
    }

    pub fn parse(text: &str) -> Option<Code> {
        serde_json::from_str(text)
            .ok()
            .filter(|code: &Code| code.version == VERSION)
    }

    pub fn text(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }

    /// Whether the declaration of one of its types contains this name.
    pub fn names_type(&self, name: &str) -> bool {
        self.types.iter().any(|declared| declared.contains(name))
    }

    /// A cheap test on the text of a code. If it is false, so is [`Code::has_outdated_lexemes`].
    pub(super) fn may_have_outdated_lexemes(text: &str) -> bool {
        // The mark is the last field.
        let is_marked = text.ends_with(&format!("\"lexemes\":{LEXEMES}}}"));
        !is_marked
            && (text.contains("\"tsvector\"") || text.to_ascii_lowercase().contains("unaccent"))
    }

    /// Whether it gives a `tsvector` or may call `unaccent`, and lacks the mark of this release's stemmers.
    pub(super) fn has_outdated_lexemes(&self) -> bool {
        let result = self.types.get(self.result);
        // The text also has the bodies of the routines that it calls.
        self.lexemes != Some(LEXEMES)
            && (result.is_some_and(|ty| ty == "tsvector")
                || self.text().to_ascii_lowercase().contains("unaccent"))
    }

    pub(super) fn mark_lexemes(&mut self) {
        if self.has_outdated_lexemes() {
            self.lexemes = Some(LEXEMES);
        }
    }

    pub(super) fn unmark_lexemes(&mut self) {
        self.lexemes = None;
    }

    pub fn replace_types(
        &mut self,
        replace: &dyn Fn(Type) -> Type,
        replace_copy: &dyn Fn(&Object) -> Object,
    ) {
        let retype = |text: &mut String| {
            if let Some((ty, modifier)) = declared_type(text) {
                *text = type_declaration(replace(ty), modifier);
            }
        };
        self.types.iter_mut().for_each(retype);
        for (step, ..) in &mut self.steps {
            if let Step::Type(text) = step {
                retype(text);
            } else if let Step::Routine {
                oid,
                parameters,
                result,
                columns,
                objects,
                ..
            } = step
            {
                parameters
                    .iter_mut()
                    .chain([result])
                    .chain(columns.iter_mut().map(|of| &mut of.1))
                    .for_each(retype);
                if let Some(called) = objects.iter().find(|of| of.oid == *oid) {
                    *oid = replace_copy(called).oid;
                }
                *objects = stored_copies(objects.iter().map(replace_copy));
            }
        }
    }

    /// See [`super::needs_level_17`].
    pub fn needs_level_17(&self) -> bool {
        self.steps.iter().any(|(step, ..)| match step {
            Step::Constant(Some(text)) => {
                text.starts_with(aurora_datum::ASCII_PATTERN)
                    || text.contains("infinity") && self.names_type("interval")
                    || crate::plan::KeyRule::needs_level_17(text, || {
                        self.names_type("citext") || self.names_type("jsonb")
                    })
            }
            Step::Routine { collation, .. } => !collation.is_empty(),
            Step::Type(_) => true,
            Step::Call(name, declared) => matches!(
                (
                    name.as_str(),
                    &Vec::from_iter(declared.iter().map(String::as_str))[..]
                ),
                ("reverse", ["bytea"])
                    | ("timezone", [_])
                    | ("json_strip_nulls" | "jsonb_strip_nulls", [_, _])
            ),
            _ => false,
        })
    }

    fn add_type(&mut self, (ty, modifier): (Type, Modifier)) -> usize {
        let text = type_declaration(ty, modifier);
        self.types
            .iter()
            .position(|known| *known == text)
            .unwrap_or_else(|| {
                self.types.push(text);
                self.types.len() - 1
            })
    }

    fn add(&mut self, expr: &Expr) -> Option<()> {
        let mut count = Some(0);
        expr.each_operand(&mut |operand| {
            count = count.and_then(|count| self.add(operand).map(|()| count + 1))
        });
        let modifier = match expr.kind {
            ExprKind::Modify(_, modifier, _) => modifier,
            _ => Modifier::None,
        };
        let ty = self.add_type((expr.ty, modifier));
        self.steps.push((Step::of(&expr.kind)?, ty, count?));
        Some(())
    }

    /// `None` if it names a type or a function that this release lacks, or is malformed.
    pub fn program(self) -> Option<Program> {
        let types: Vec<_> = self
            .types
            .iter()
            .map(|text| declared_type(text))
            .collect::<Option<_>>()?;
        let (slots, mut stack) = (usize::from(self.slots), Vec::new());
        for (step, ty, count) in self.steps {
            let (ty, operands) = (
                *types.get(ty)?,
                stack.split_off(stack.len().checked_sub(count)?),
            );
            stack.push(Expr::new(step.kind(ty, operands, slots)?, ty.0));
        }
        Some(Program {
            arguments: self
                .arguments
                .iter()
                .map(|ty| types.get(*ty).copied())
                .collect::<Option<_>>()?,
            result: *types.get(self.result)?,
            slots,
            body: stack.pop()?,
            is_varying: self.varying,
            is_lenient: self.lenient,
        })
    }
}

impl Step {
    fn of(kind: &ExprKind) -> Option<Step> {
        Some(match kind {
            ExprKind::Constant(value) => match (
                value.downcast::<Configuration>(),
                value.downcast::<TypeArgument>(),
            ) {
                (Some(of), _) => Step::Configuration(of.stored()),
                (_, Some(of)) => Step::Type(type_declaration(of.0, Modifier::None)),
                _ => Step::Constant(value.to_stored_text()),
            },
            ExprKind::Slot(slot) => Step::Slot(*slot),
            ExprKind::Call(function, of) => {
                Step::Call(function.name.to_owned(), parameters(function, of.len()))
            }
            ExprKind::Cast(_) => Step::Cast,
            ExprKind::Modify(_, _, coercion) => Step::Modify {
                explicit: *coercion == Coercion::Explicit,
            },
            ExprKind::Compare(comparison, ..) => Step::Compare(comparison.to_string()),
            ExprKind::Same(..) => Step::Same,
            ExprKind::IsNull(_) => Step::IsNull,
            ExprKind::Not(_) => Step::Not,
            ExprKind::And(_) => Step::And,
            ExprKind::Or(_) => Step::Or,
            ExprKind::Case(_) => Step::Case,
            ExprKind::Coalesce(_) => Step::Coalesce,
            ExprKind::Extreme(Ordering::Greater, _) => Step::Greatest,
            ExprKind::Extreme(..) => Step::Least,
            ExprKind::Let(slot, ..) => Step::Let(*slot),
            ExprKind::CompareArray(comparison, quantifier, ..) => Step::CompareArray {
                operator: comparison.to_string(),
                all: *quantifier == Quantifier::All,
            },
            ExprKind::TestArray(slot, quantifier, ..) => Step::TestArray {
                slot: *slot,
                all: *quantifier == Quantifier::All,
            },
            ExprKind::Array(_) => Step::Array,
            ExprKind::Element(_) => Step::Element,
            ExprKind::Slice(_, given) => Step::Slice(given.clone()),
            ExprKind::Record(names, _) => Step::Record(names.to_vec()),
            ExprKind::Field(_, position) => Step::Field(*position),
            ExprKind::Setting(_) => Step::Setting,
            ExprKind::Routine(call, _) => Step::Routine {
                oid: call.object.oid,
                collation: call
                    .collation
                    .map(TextCollation::declaration)
                    .unwrap_or_default(),
                parameters: call
                    .parameters
                    .iter()
                    .map(|ty| type_declaration(*ty, Modifier::None))
                    .collect(),
                result: type_declaration(call.result, Modifier::None),
                columns: call
                    .columns
                    .iter()
                    .map(|of| (of.name.clone(), type_declaration(of.ty, of.modifier)))
                    .collect(),
                objects: stored_copies(
                    call.embedded
                        .as_ref()?
                        .all()
                        .filter(|of| of.as_role().is_none())
                        .map(|of| Object::clone(of)),
                ),
            },
            _ => return None,
        })
    }

    fn kind(
        self,
        (ty, modifier): (Type, Modifier),
        mut operands: Vec<Expr>,
        slots: usize,
    ) -> Option<ExprKind> {
        use Comparison::{Eq, Ge, Gt, Le, Lt, Ne};
        let comparison = |symbol: String| {
            [Eq, Ne, Lt, Le, Gt, Ge]
                .into_iter()
                .find(|of| of.to_string() == symbol)
        };
        let quantifier = |all| {
            if all {
                Quantifier::All
            } else {
                Quantifier::Any
            }
        };
        let mut next = || (!operands.is_empty()).then(|| Box::new(operands.remove(0)));
        Some(match self {
            Step::Slot(slot) | Step::Let(slot) | Step::TestArray { slot, .. } if slot >= slots => {
                return None;
            }
            Step::Configuration(stored) => {
                ExprKind::Constant(Datum::custom(Configuration::from_stored(&stored)?))
            }
            Step::Type(text) => {
                ExprKind::Constant(Datum::custom(TypeArgument(declared_type(&text)?.0)))
            }
            Step::Constant(None) => ExprKind::Constant(Datum::Null),
            Step::Constant(Some(name)) if ty == Type::RegConfig => {
                ExprKind::Constant(BuiltIn::named(&name)?.value())
            }
            Step::Constant(Some(text)) => {
                ExprKind::Constant(Datum::parse(&Context::default(), &text, ty).ok()?)
            }
            Step::Slot(slot) => ExprKind::Slot(slot),
            Step::Call(name, declared) => {
                ExprKind::Call(find_function(&name, &declared, operands.len())?, operands)
            }
            Step::Cast => ExprKind::Cast(next()?),
            Step::Modify { explicit: true } => {
                ExprKind::Modify(next()?, modifier, Coercion::Explicit)
            }
            Step::Modify { explicit: false } => {
                ExprKind::Modify(next()?, modifier, Coercion::Assignment)
            }
            Step::Compare(symbol) => ExprKind::Compare(comparison(symbol)?, next()?, next()?),
            Step::Same => ExprKind::Same(next()?, next()?),
            Step::IsNull => ExprKind::IsNull(next()?),
            Step::Not => ExprKind::Not(next()?),
            Step::And => ExprKind::And(operands),
            Step::Or => ExprKind::Or(operands),
            Step::Case => ExprKind::Case(operands),
            Step::Coalesce => ExprKind::Coalesce(operands),
            Step::Greatest => ExprKind::Extreme(Ordering::Greater, operands),
            Step::Least => ExprKind::Extreme(Ordering::Less, operands),
            Step::Let(slot) => ExprKind::Let(slot, next()?, next()?),
            Step::CompareArray { operator, all } => {
                ExprKind::CompareArray(comparison(operator)?, quantifier(all), next()?, next()?)
            }
            Step::TestArray { slot, all } => {
                ExprKind::TestArray(slot, quantifier(all), next()?, next()?)
            }
            Step::Array => ExprKind::Array(operands),
            Step::Element => ExprKind::Element(operands),
            Step::Slice(given) => ExprKind::Slice(operands, given),
            Step::Record(names) => ExprKind::Record(names.into(), operands),
            Step::Field(position) => ExprKind::Field(next()?, position),
            Step::Setting => ExprKind::Setting(next()?),
            Step::Routine {
                oid,
                parameters,
                result,
                columns,
                objects,
                collation,
            } => {
                let objects = Arc::new(Objects::of_copies(objects));
                let call = RoutineCall {
                    object: objects
                        .get(oid)
                        .filter(|of| of.as_routine().is_some())?
                        .clone(),
                    parameters: parameters
                        .iter()
                        .map(|ty| Some(declared_type(ty)?.0))
                        .collect::<Option<_>>()?,
                    result: declared_type(&result)?.0,
                    columns: columns
                        .into_iter()
                        .map(|(name, ty)| Some(CompositeField::new(name, declared_type(&ty)?)))
                        .collect::<Option<_>>()?,
                    collation: TextCollation::declared(&collation),
                    embedded: Some(objects),
                    fold: None,
                    is_lazy: false,
                };
                ExprKind::Routine(Arc::new(call), operands)
            }
        })
    }
}
