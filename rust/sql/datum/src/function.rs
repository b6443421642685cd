//! How functions are declared.
//!
//! A declaration pairs a body with a signature such as `lpad(text, int4, text?) text`:
//!
//! - Several names before the parenthesis are aliases. An operator's name is its symbol.
//! - A parameter with `?` may be left out, and one with `...` repeats.
//! - A parameter may have a name, as in `year:int4`. One like `silent:bool=false` may be left out too. The body gets that
//!   default only if a later argument is given by name, and must otherwise assume it.
//! - The result is a type, or columns such as `key:text value:json`. A column of type `unknown` has the elements of the
//!   first argument.
//! - `stable` or `volatile` may follow, and `nulls` for a function that is not strict.
//! - `in=pgcrypto` makes it a part of an extension, as does a type of that extension.
//! - `for int4 int8` at the end declares one function for each type, which replaces `T`.

use std::fmt;
use std::sync::LazyLock;

use rustc_hash::FxHashMap;

use crate::error::Result;
use crate::time::Context;
use crate::types::Type;
use crate::value::Datum;

/// What a function's result depends on besides its arguments.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Volatility {
    /// Nothing.
    Immutable,
    /// The [`Context`].
    Stable,
    /// Each call may give another result.
    Volatile,
}

/// The rows of a set-returning function, computed on demand.
pub type RowIter = Box<dyn Iterator<Item = Result<Vec<Datum>>> + Send>;

/// The state of an aggregate over one group.
pub trait Accumulator: Send {
    /// Takes the arguments of one row.
    fn add(&mut self, context: &Context, arguments: &[Datum]) -> Result<()>;

    /// Takes back its oldest row, which had these arguments, when that leaves a window's frame.
    ///
    /// Returns false if it cannot do so exactly. The caller must then start a new accumulator.
    fn remove_oldest(&mut self, _arguments: &[Datum]) -> bool {
        false
    }

    /// The aggregate of the rows so far. More rows may be added afterwards.
    fn result(&self, context: &Context) -> Result<Datum>;
}

/// The code of a function. Its arguments must have the types that resolution gave.
#[derive(Clone, Copy)]
pub enum Body {
    /// Gives one value.
    Scalar(ScalarBody),
    /// Gives any number of rows.
    Set(fn(&Context, &[Datum]) -> Result<RowIter>),
    /// Starts a group.
    Aggregate(fn() -> Box<dyn Accumulator>),
    /// Gives one value. The executor has the code under this number, because it needs the database.
    External(usize),
    /// The same for any number of rows.
    ExternalSet(usize),
}

type ScalarBody = fn(&Context, &[Datum]) -> Result<Datum>;

/// The declared type of a parameter or a result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Declared {
    /// One type.
    Exact(Type),
    /// Any type, unrelated to the other parameters.
    Any,
    /// `anyelement`. It and the next five stand for one element type, without casts.
    Element,
    /// `anynonarray`
    NonArray,
    /// `anyenum`
    Enum,
    /// `anyarray`
    Array,
    /// `anyrange`
    Range,
    /// `anymultirange`
    Multirange,
    /// `anycompatible`. It and the next four stand for the common type of their arguments.
    Compatible,
    /// `anycompatiblearray`
    CompatibleArray,
    /// `anycompatiblenonarray`
    CompatibleNonArray,
    /// `anycompatiblerange`
    CompatibleRange,
    /// `anycompatiblemultirange`
    CompatibleMultirange,
    /// The result of a routine that returns nothing. Its value is an empty text.
    Void,
    /// The result of a trigger function.
    Trigger,
}

const PSEUDO_TYPES: [(Declared, u32, &str); 14] = [
    (Declared::Any, 2276, "any"),
    (Declared::Element, 2283, "anyelement"),
    (Declared::NonArray, 2776, "anynonarray"),
    (Declared::Enum, 3500, "anyenum"),
    (Declared::Array, 2277, "anyarray"),
    (Declared::Range, 3831, "anyrange"),
    (Declared::Multirange, 4537, "anymultirange"),
    (Declared::Compatible, 5077, "anycompatible"),
    (Declared::CompatibleArray, 5078, "anycompatiblearray"),
    (Declared::CompatibleNonArray, 5079, "anycompatiblenonarray"),
    (Declared::CompatibleRange, 5080, "anycompatiblerange"),
    (
        Declared::CompatibleMultirange,
        4538,
        "anycompatiblemultirange",
    ),
    (Declared::Void, 2278, "void"),
    (Declared::Trigger, 2279, "trigger"),
];

impl Declared {
    /// The pseudo-type with this name.
    pub fn pseudo(name: &str) -> Option<Declared> {
        PSEUDO_TYPES.iter().find(|of| of.2 == name).map(|of| of.0)
    }

    /// The type, unless it is a pseudo-type.
    pub fn exact(self) -> Option<Type> {
        match self {
            Declared::Exact(ty) => Some(ty),
            _ => None,
        }
    }

    /// Whether the arguments of a call decide which type it stands for.
    pub fn is_polymorphic(self) -> bool {
        !matches!(
            self,
            Declared::Exact(_) | Declared::Any | Declared::Void | Declared::Trigger
        )
    }

    /// The type of each argument of a VARIADIC parameter that has this type.
    pub fn element(self) -> Option<Declared> {
        match self {
            Declared::Exact(ty) => ty.element().map(Declared::Exact),
            Declared::Array => Some(Declared::Element),
            Declared::CompatibleArray => Some(Declared::Compatible),
            _ => None,
        }
    }

    /// Its OID in PostgreSQL's catalog.
    pub fn oid(self) -> u32 {
        self.exact().map_or_else(|| self.described().0, Type::oid)
    }

    /// Its OID and its name in PostgreSQL's catalog.
    pub fn described(self) -> (u32, String) {
        if let Declared::Exact(ty) = self {
            return (ty.oid(), ty.to_string());
        }
        let entry = PSEUDO_TYPES.iter().find(|of| of.0 == self);
        match entry.unwrap_or(&PSEUDO_TYPES[0]) {
            (Declared::Any, oid, name) => (*oid, format!("\"{name}\"")),
            (_, oid, name) => (*oid, (*name).to_owned()),
        }
    }
}

/// One overload of a built-in function, operator or aggregate.
pub struct Function {
    /// The name, or an operator's symbol.
    pub name: &'static str,
    /// The code.
    pub body: Body,
    /// If an argument is null, the caller must not call the body: the result is null or no rows,
    /// and an aggregate skips the row.
    pub strict: bool,
    /// What the result depends on.
    pub volatility: Volatility,
    /// The named columns of a set-returning function, if it has any.
    pub columns: &'static [(&'static str, Type)],
    /// The extension that it belongs to.
    pub extension: Option<&'static str>,
    /// Of an operator: the name under which it can be called, if it has one.
    pub(crate) callable_name: Option<&'static str>,
    /// The parameters as the signature has them.
    pub(crate) parameter_text: &'static str,
    pub(crate) parameters: Vec<Declared>,
    pub(crate) required: usize,
    pub(crate) is_variadic: bool,
    pub(crate) result: Declared,
}

pub(crate) fn is_symbol(name: &str) -> bool {
    !name.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
}

impl Function {
    /// Adds the functions of a signature. Call it once in a process, because it leaks.
    pub fn declare(signature: &'static str, body: Body, functions: &mut Vec<Function>) {
        Declaration { signature, body }.expand(functions);
    }

    /// The functions of these signatures, in order. It leaks too.
    pub fn scalars(declarations: &[(&'static str, ScalarBody)]) -> Vec<Function> {
        let mut functions = Vec::new();
        for &(signature, body) in declarations {
            scalar(signature, body).expand(&mut functions);
        }
        functions
    }

    /// The OID and the name of each parameter's type, for each number of parameters that a call may have.
    pub fn parameter_lists(&self) -> impl Iterator<Item = Vec<(u32, String)>> {
        (self.required..=self.parameters.len()).map(|count| {
            self.parameters[..count]
                .iter()
                .map(|of| of.described())
                .collect()
        })
    }

    /// The name of each parameter, which may be empty, and the text of its default.
    pub fn named_parameters(&self) -> impl Iterator<Item = (&'static str, Option<&'static str>)> {
        self.parameter_text
            .split_terminator(", ")
            .map(parameter_parts)
            .map(|(name, _, default)| (name, default))
    }

    /// The OID and the name of the result's type.
    pub fn result_type(&self) -> (u32, String) {
        self.result.described()
    }

    /// Whether the last parameter repeats.
    pub fn is_variadic(&self) -> bool {
        self.is_variadic
    }

    /// The type of a parameter, unless it takes several.
    pub fn parameter_type(&self, index: usize) -> Option<Type> {
        self.parameter(index).exact()
    }

    /// The type of the result, unless it depends on the arguments.
    pub fn fixed_result(&self) -> Option<Type> {
        self.result.exact()
    }

    /// Whether a call may have so many arguments.
    pub fn takes(&self, count: usize) -> bool {
        count >= self.required && (self.is_variadic || count <= self.parameters.len())
    }

    /// The declared type of the parameter that takes the argument at a position.
    pub fn parameter(&self, index: usize) -> Declared {
        self.parameters[index.min(self.parameters.len() - 1)]
    }
}

impl fmt::Debug for Function {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

impl PartialEq for Function {
    fn eq(&self, other: &Function) -> bool {
        std::ptr::eq(self, other)
    }
}

pub(crate) struct Declaration {
    signature: &'static str,
    body: Body,
}

pub(crate) const fn scalar(signature: &'static str, body: ScalarBody) -> Declaration {
    Declaration {
        signature,
        body: Body::Scalar(body),
    }
}

pub(crate) const fn set(
    signature: &'static str,
    body: fn(&Context, &[Datum]) -> Result<RowIter>,
) -> Declaration {
    Declaration {
        signature,
        body: Body::Set(body),
    }
}

pub(crate) const fn aggregate(
    signature: &'static str,
    body: fn() -> Box<dyn Accumulator>,
) -> Declaration {
    Declaration {
        signature,
        body: Body::Aggregate(body),
    }
}

/// Rows of one column.
pub(crate) fn rows(values: Vec<Datum>) -> Result<RowIter> {
    Ok(Box::new(values.into_iter().map(|value| Ok(vec![value]))))
}

impl Declaration {
    /// Adds the functions that are declared. It runs once in a process, so it may leak.
    pub fn expand(&self, functions: &mut Vec<Function>) {
        let (signature, types) = self
            .signature
            .split_once(" for ")
            .unwrap_or((self.signature, "T"));
        for ty in types.split(' ') {
            let signature: &str = if ty == "T" {
                signature
            } else {
                signature.replace('T', ty).leak()
            };
            let (names, rest) = signature
                .split_once('(')
                .expect("a signature has parameters");
            let (parameters, tail) = rest.split_once(") ").expect("a signature has a result");
            let callable_name = names.split(' ').find(|name| !is_symbol(name));
            functions.extend(names.split(' ').map(|name| Function {
                callable_name,
                ..self.function(name, parameters, tail)
            }));
        }
    }

    fn function(
        &self,
        name: &'static str,
        parameters: &'static str,
        tail: &'static str,
    ) -> Function {
        let words = || parameters.split_terminator(", ");
        let (mut strict, mut volatility, mut result, mut columns) =
            (true, Volatility::Immutable, Declared::Any, Vec::new());
        let mut extension = None;
        for word in tail.split(' ') {
            match (word, word.split_once(':')) {
                _ if word.starts_with("in=") => extension = word.strip_prefix("in="),
                ("nulls", _) => strict = false,
                ("stable", _) => volatility = Volatility::Stable,
                ("volatile", _) => volatility = Volatility::Volatile,
                (_, Some((column, ty))) => {
                    result = Declared::Exact(if columns.is_empty() {
                        exact(ty)
                    } else {
                        Type::Record
                    });
                    columns.push((column, exact(ty)));
                }
                _ => result = declared(word),
            }
        }
        let types: Vec<Declared> = words()
            .map(|word| declared(parameter_parts(word).1))
            .collect();
        let by_type = types
            .iter()
            .chain([&result])
            .find_map(|of| of.exact()?.extension());
        Function {
            name,
            body: self.body,
            strict,
            volatility,
            columns: columns.leak(),
            extension: extension.or(by_type),
            callable_name: None,
            parameter_text: parameters,
            parameters: types,
            required: words().filter(|word| !word.contains(['?', '='])).count(),
            is_variadic: parameters.contains("..."),
            result,
        }
    }
}

/// The name, the type and the default of a parameter.
fn parameter_parts(word: &str) -> (&str, &str, Option<&str>) {
    let (name, rest) = word.split_once(':').unwrap_or(("", word));
    match rest.split_once('=') {
        Some((ty, default)) => (name, ty, Some(default)),
        None => (name, rest.trim_end_matches(['?', '.']), None),
    }
}

fn exact(name: &str) -> Type {
    // The first statement of a process looks up thousands of names, and `Type::named` compares them one by one.
    static COMMON: LazyLock<FxHashMap<&str, Type>> = LazyLock::new(|| {
        Type::built_in()
            .filter_map(|ty| Some((ty.name(), Type::named(ty.name())?)))
            .collect()
    });
    if let Some(ty) = COMMON.get(name) {
        return *ty;
    }
    Type::named_anywhere(name)
        .unwrap_or_else(|| panic!("a signature names the unknown type {name}"))
}

fn declared(name: &str) -> Declared {
    Declared::pseudo(name).unwrap_or_else(|| Declared::Exact(exact(name)))
}
