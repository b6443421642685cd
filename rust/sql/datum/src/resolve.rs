//! Chooses among the overloads of a function or an operator, by PostgreSQL's rules.

use crate::builtins::{is_unsupported, overloads};
use crate::cast::rules::{common_type, is_implicit};
use crate::custom::RANGES;
use crate::error::{Error, Field, Result, SqlState};
use crate::extension::Extension;
use crate::function::{Declared, Function};
use crate::types::{Category, Type};

/// The overload that a call means.
#[derive(Debug)]
pub struct Resolved {
    /// The function.
    pub function: &'static Function,
    /// The type to which the caller casts each argument.
    pub parameters: Vec<Type>,
    /// The type of the result. A set with several columns gives `Record`.
    pub result: Type,
}

impl Resolved {
    /// The names and types of the columns, if the function has several or names its only one.
    pub fn columns(&self) -> impl Iterator<Item = (&'static str, Type)> {
        self.function.columns.iter().map(|&(name, ty)| match ty {
            Type::Unknown => (name, self.parameters[0].scalar()),
            _ => (name, ty),
        })
    }
}

/// An overload, with its position among those of the name.
#[derive(Clone, Copy)]
struct Candidate<'a> {
    position: usize,
    parameters: &'a [Declared],
}

/// The position of the list of parameters that fits the arguments best. Each list has one type for each argument.
pub fn choose_overload(lists: &[&[Declared]], arguments: &[Type]) -> Result<usize, SqlState> {
    let numbered = lists.iter().copied().enumerate();
    let candidates = Vec::from_iter(numbered.map(|(position, parameters)| Candidate {
        position,
        parameters,
    }));
    let chosen = exact(&candidates, arguments).map_or_else(|| best(candidates, arguments), Ok)?;
    Ok(chosen.position)
}

/// The error when no overload of a function or a procedure was chosen.
pub fn no_overload(state: SqlState, kind: &str, name: &str, arguments: &[String]) -> Error {
    let message = format!(
        "{kind} {name}({}) {}",
        arguments.join(", "),
        fault_of(state)
    );
    state
        .error(message)
        .with(Field::Hint, overload_hint(state, kind))
}

/// Resolves a call of a function or an aggregate.
pub fn resolve_function(name: &str, arguments: &[Type]) -> Result<Resolved> {
    resolve_among(overloads(name), name, arguments)
}

/// Resolves a call among the overloads of one name.
pub fn resolve_among(
    overloads: &'static [Function],
    name: &str,
    arguments: &[Type],
) -> Result<Resolved> {
    let candidates = candidates(overloads, arguments, false);
    let function = match exact(&candidates, arguments) {
        Some(function) => function,
        None => best(candidates, arguments).map_err(|state| {
            match is_unsupported(name, arguments.len()) {
                true => Error::unsupported(format!("function {name}")),
                false => no_overload(
                    state,
                    "function",
                    name,
                    &Vec::from_iter(arguments.iter().map(Type::to_string)),
                ),
            }
        })?,
    };
    instantiate(&overloads[function.position], arguments)
}

/// Resolves an operator. A prefix operator has one argument. Those of `intarray` apply only where no other does.
pub fn resolve_operator(symbol: &str, arguments: &[Type]) -> Result<Resolved> {
    choose_operator(symbol, arguments, false).or_else(|error| match error.state() {
        SqlState::UNDEFINED_FUNCTION => resolve_with_intarray(symbol, arguments).map_err(|_| error),
        _ => Err(error),
    })
}

/// Resolves an operator where the search reaches `intarray`, whose operators then compete with the built-in ones.
pub fn resolve_with_intarray(symbol: &str, arguments: &[Type]) -> Result<Resolved> {
    choose_operator(symbol, arguments, true)
}

fn choose_operator(symbol: &str, arguments: &[Type], with_intarray: bool) -> Result<Resolved> {
    let overloads = overloads(symbol);
    let candidates = candidates(overloads, arguments, with_intarray);
    let alike = match *arguments {
        [Type::Unknown, ty] | [ty, Type::Unknown] => &[ty, ty],
        _ => arguments,
    };
    let function = match exact(&candidates, alike) {
        Some(function) => function,
        None => best(candidates, arguments).map_err(|state| {
            if is_unsupported(symbol, arguments.len()) {
                return Error::unsupported(format!("operator {symbol}"));
            }
            let mut words: Vec<String> = arguments.iter().map(Type::to_string).collect();
            words.insert(words.len().saturating_sub(1), symbol.into());
            let fault = fault_of(state);
            state
                .error(format!("operator {fault}: {}", words.join(" ")))
                .with(Field::Hint, overload_hint(state, "operator"))
        })?,
    };
    instantiate(&overloads[function.position], arguments)
}

/// PostgreSQL's hint when no overload of a function or an operator was chosen.
pub fn overload_hint(state: SqlState, kind: &str) -> String {
    let fault = match state == SqlState::UNDEFINED_FUNCTION {
        true => format!("No {kind} matches the given name and argument types."),
        false => format!("Could not choose a best candidate {kind}."),
    };
    format!("{fault} You might need to add explicit type casts.")
}

/// Why no overload was chosen.
fn fault_of(state: SqlState) -> &'static str {
    if state == SqlState::UNDEFINED_FUNCTION {
        "does not exist"
    } else {
        "is not unique"
    }
}

/// An extension's overload of a standard name needs an argument of its type. So it changes no call in a database that
/// lacks the extension. If it needs none, the binder checks that the extension is installed.
fn candidates<'a>(
    overloads: &'a [Function],
    arguments: &[Type],
    with_intarray: bool,
) -> Vec<Candidate<'a>> {
    let is_standard = overloads.iter().any(|of| of.extension.is_none());
    let applies = |extension| {
        !is_standard
            || extension == Extension::INTARRAY && with_intarray
            || extension == Extension::DISTANCES && arguments.iter().any(|ty| *ty != Type::Unknown)
            || extension == Extension::TRIGRAMS
                && arguments
                    .iter()
                    .all(|ty| *ty == Type::Unknown || is_implicit(*ty, Type::Text))
            || arguments.iter().any(|ty| ty.extension() == Some(extension))
    };
    overloads
        .iter()
        .enumerate()
        .filter(|(_, of)| of.takes(arguments.len()) && of.extension.is_none_or(applies))
        .map(|(position, of)| Candidate {
            position,
            parameters: &of.parameters,
        })
        .collect()
}

/// The last parameter repeats.
fn parameter(parameters: &[Declared], index: usize) -> Declared {
    parameters[index.min(parameters.len() - 1)]
}

/// Each parameter with the type of its argument.
fn pairs<'a>(
    parameters: &'a [Declared],
    arguments: &'a [Type],
) -> impl Iterator<Item = (Declared, Type)> + 'a {
    arguments
        .iter()
        .enumerate()
        .map(|(index, &ty)| (parameter(parameters, index), ty))
}

fn exact<'a>(candidates: &[Candidate<'a>], arguments: &[Type]) -> Option<Candidate<'a>> {
    candidates.iter().copied().find(|function| {
        pairs(function.parameters, arguments).all(|(declared, ty)| declared == Declared::Exact(ty))
    })
}

/// The types that the polymorphic parameters of one call stand for.
pub struct Binding {
    /// Missing if all its arguments are of unknown type.
    element: Option<Type>,
    range: Option<Type>,
    compatible: Type,
    compatible_range: Option<Type>,
}

impl Binding {
    /// Checks that the arguments fit the parameters with implicit casts.
    pub fn of(parameters: &[Declared], arguments: &[Type]) -> Option<Binding> {
        let (mut element, mut range, mut compatible) = (None, None, Vec::new());
        let mut compatible_range = None;
        for (declared, ty) in pairs(parameters, arguments).filter(|pair| pair.1 != Type::Unknown) {
            let mut is_element = |ty| (*element.get_or_insert(ty) == ty).then_some(());
            match declared {
                Declared::Exact(parameter) => is_implicit(ty, parameter).then_some(())?,
                Declared::Any => {}
                Declared::Void | Declared::Trigger => return None,
                Declared::NonArray | Declared::CompatibleNonArray if ty.element().is_some() => {
                    return None;
                }
                Declared::Enum if !matches!(ty, Type::Enum(_)) => return None,
                Declared::Element | Declared::NonArray | Declared::Enum => is_element(ty)?,
                Declared::Array => is_element(ty.vector_as_array().element()?)?,
                Declared::Range | Declared::Multirange => {
                    let own = ty.range_type()?;
                    let fits = ty.is_multirange() == (declared == Declared::Multirange)
                        && *range.get_or_insert(own) == own;
                    is_element(own.bound_type().filter(|_| fits)?)?;
                }
                Declared::CompatibleRange | Declared::CompatibleMultirange => {
                    let own = ty.range_type()?;
                    let fits = ty.is_multirange() == (declared == Declared::CompatibleMultirange)
                        && *compatible_range.get_or_insert(own) == own;
                    compatible.push(own.bound_type().filter(|_| fits)?);
                }
                Declared::Compatible | Declared::CompatibleNonArray => compatible.push(ty),
                Declared::CompatibleArray => compatible.push(ty.vector_as_array().element()?),
            }
        }
        let compatible = common_type(&compatible, "argument").ok()?;
        // No cast changes the bounds of a range.
        let fits = compatible_range.is_none_or(|of: Type| of.bound_type() == Some(compatible));
        fits.then_some(Binding {
            element,
            range,
            compatible,
            compatible_range,
        })
    }

    /// The type that a declared one stands for in this call.
    pub fn concrete(&self, declared: Declared, argument: Type) -> Result<Type> {
        let array_of = |ty: Type| {
            let array = ty.array().filter(|&array| array != ty);
            array.ok_or_else(|| {
                SqlState::UNDEFINED_OBJECT
                    .error(format!("could not find array type for data type {ty}"))
            })
        };
        let built_in = || RANGES.iter().find(|of| Some(of.element) == self.element);
        let range = || self.range.or_else(|| Some(built_in()?.range.ty()));
        let ty = match declared {
            Declared::Exact(ty) => Some(ty),
            Declared::Any if argument != Type::Unknown => Some(argument),
            Declared::Any | Declared::Void => Some(Type::Text),
            Declared::Trigger => Some(Type::Record),
            Declared::Element | Declared::NonArray | Declared::Enum => self.element,
            Declared::Array => self.element.map(array_of).transpose()?,
            Declared::Range => range(),
            Declared::Multirange => range().and_then(Type::multirange_type),
            Declared::Compatible | Declared::CompatibleNonArray => Some(self.compatible),
            Declared::CompatibleArray => Some(array_of(self.compatible)?),
            Declared::CompatibleRange => self.compatible_range,
            Declared::CompatibleMultirange => self.compatible_range.and_then(Type::multirange_type),
        };
        ty.ok_or_else(undetermined)
    }
}

fn undetermined() -> Error {
    SqlState::DATATYPE_MISMATCH
        .error("could not determine polymorphic type because input has type unknown")
}

fn category(declared: Declared) -> Category {
    match declared {
        Declared::Exact(ty) => ty.category(),
        _ => Category::Pseudo,
    }
}

fn is_preferred_in(declared: Declared, category: Category) -> bool {
    matches!(declared, Declared::Exact(ty) if ty.is_preferred() && ty.category() == category)
}

fn best<'a>(
    mut candidates: Vec<Candidate<'a>>,
    arguments: &[Type],
) -> Result<Candidate<'a>, SqlState> {
    candidates.retain(|function| Binding::of(function.parameters, arguments).is_some());
    // Most exact matches win, then most casts to the preferred type of the argument's category.
    let score = |function: &Candidate<'_>| {
        let count = |test: fn(Declared, Type) -> bool| {
            pairs(function.parameters, arguments)
                .filter(|&(declared, ty)| test(declared, ty))
                .count()
        };
        (
            count(|declared, ty| declared == Declared::Exact(ty)),
            count(|declared, ty| {
                declared == Declared::Exact(ty) || is_preferred_in(declared, ty.category())
            }),
        )
    };
    let top = candidates
        .iter()
        .map(score)
        .max()
        .ok_or(SqlState::UNDEFINED_FUNCTION)?;
    candidates.retain(|function| score(function) == top);
    if let Some(narrowed) = by_category_of_unknowns(&candidates, arguments) {
        candidates = narrowed;
    }
    let mut known = arguments.iter().filter(|&&ty| ty != Type::Unknown);
    if candidates.len() > 1
        && let Some(&ty) = known.next()
        && known.all(|&other| other == ty)
    {
        // As a last resort, the unknown arguments have the one type of all the others.
        candidates.retain(|function| {
            Binding::of(function.parameters, &vec![ty; arguments.len()]).is_some()
        });
    }
    match candidates[..] {
        [function] => Ok(function),
        _ => Err(SqlState::AMBIGUOUS_FUNCTION),
    }
}

/// Takes each unknown argument for a string if a candidate accepts one, or else for the category on
/// which all candidates agree.
fn by_category_of_unknowns<'a>(
    candidates: &[Candidate<'a>],
    arguments: &[Type],
) -> Option<Vec<Candidate<'a>>> {
    let mut kept = candidates.to_vec();
    for index in (0..arguments.len()).filter(|&index| arguments[index] == Type::Unknown) {
        let declared = || {
            candidates
                .iter()
                .map(|function| parameter(function.parameters, index))
        };
        let first = category(declared().next()?);
        let chosen = if declared().any(|other| category(other) == Category::String) {
            Category::String
        } else {
            declared()
                .all(|other| category(other) == first)
                .then_some(first)?
        };
        let has_preferred = declared().any(|other| is_preferred_in(other, chosen));
        kept.retain(|function| {
            let own = parameter(function.parameters, index);
            category(own) == chosen && is_preferred_in(own, chosen) == has_preferred
        });
    }
    (!kept.is_empty()).then_some(kept)
}

fn instantiate(function: &'static Function, arguments: &[Type]) -> Result<Resolved> {
    let binding = Binding::of(&function.parameters, arguments).ok_or_else(undetermined)?;
    let parameters = pairs(&function.parameters, arguments)
        .map(|(declared, ty)| binding.concrete(declared, ty))
        .collect::<Result<_>>()?;
    Ok(Resolved {
        function,
        parameters,
        result: binding.concrete(function.result, Type::Unknown)?,
    })
}
