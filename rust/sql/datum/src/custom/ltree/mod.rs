//! `ltree`: a path of labels in a tree, such as `top.science.astronomy`.
//!
//! | module | contents |
//! |---|---|
//! | `patterns` | `lquery` and `ltxtquery`, which match paths |
//! | `functions` | the functions and operators of all three types |

mod functions;
pub(crate) mod patterns;

use std::cmp::Ordering;

use crate::chunked;
use crate::comparison::partial_ord_from_ord;
use crate::error::{Error, Result, SqlState, ensure};
use crate::interrupt::spend;
use crate::scanner::Scanner;
use crate::time::Context;
use crate::types::Type;
use crate::types::custom::CustomType;
use crate::value::Datum;
use crate::value::binary::Input;
use crate::value::custom::CustomValue;

const LEVELS_MAX: usize = 65_535;
const LABEL_CHARACTERS_MAX: usize = 1000;
/// The first byte of the binary forms, which go on with the text.
const BINARY_VERSION: u8 = 1;
/// Takes the place of the dot in keys. It is less than any byte of a label, so a parent sorts before its children.
pub(crate) const LABEL_END: u8 = 1;

pub(super) static LTREE: CustomType = CustomType {
    extension: Some("ltree"),
    receive,
    functions: functions::FUNCTIONS,
    ..CustomType::new(
        ["_ltree", "ltree"],
        [15_020, 15_021],
        ("ltree_", [15_022, 15_023, 15_024, 15_025]),
        |_, text, _| Path::parse(text).map(Datum::custom),
    )
};

/// Its labels with dots between them. The empty path has no label.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(crate) struct Path(String);

fn syntax_error(type_name: &str, text: &str, scanner: &Scanner<'_>) -> Error {
    let position = scanner.since(Scanner::new(text)).chars().count() + 1;
    let error = SqlState::SYNTAX_ERROR.error(match scanner.is_done() {
        true => format!("{type_name} syntax error at the end of the input"),
        false => format!("{type_name} syntax error at character {position}"),
    });
    error.with_hint("a label consists of letters, digits, underscores and hyphens")
}

/// `None` unless a label comes next.
fn read_label<'t>(scanner: &mut Scanner<'t>) -> Result<Option<&'t str>> {
    let label =
        scanner.take_long(|c| c == '_' || c == '-' || aurora_unicode::is_alphanumeric(c))?;
    spend(label.len())?;
    let fits = label.len() <= LABEL_CHARACTERS_MAX || label.chars().count() <= LABEL_CHARACTERS_MAX;
    ensure(fits, || {
        SqlState::NAME_TOO_LONG.error(format!(
            "label string is too long; it can have {LABEL_CHARACTERS_MAX} characters"
        ))
    })?;
    Ok(Some(label).filter(|label| !label.is_empty()))
}

fn check_levels(count: usize) -> Result<()> {
    ensure(count <= LEVELS_MAX, || {
        SqlState::PROGRAM_LIMIT_EXCEEDED.error(format!(
            "number of ltree levels exceeds the maximum allowed ({LEVELS_MAX})"
        ))
    })
}

fn receive(context: &Context, input: &mut Input<'_>, ty: Type) -> Result<Datum> {
    match input.take::<1>()? {
        [BINARY_VERSION] => Datum::parse(context, &input.text(context)?, ty),
        _ => Err(input.invalid()),
    }
}

fn send(text: &str, context: &Context, out: &mut Vec<u8>) -> Result<()> {
    out.push(BINARY_VERSION);
    context.styles.encoding.encode(text, out)
}

/// The paths or the patterns of an array, or else the value itself.
pub(crate) fn elements(value: &Datum) -> Result<&[Datum]> {
    let Datum::Array(array) = value else {
        return Ok(std::slice::from_ref(value));
    };
    ensure(array.dimensions().len() <= 1, || {
        SqlState::ARRAY_SUBSCRIPT_ERROR.error("array must be one-dimensional")
    })?;
    array.without_nulls()
}

impl Path {
    fn parse(text: &str) -> Result<Path> {
        let (mut scanner, mut count) = (Scanner::new(text), 0);
        while !scanner.is_done() {
            let has_label = (count == 0 || scanner.eat(".")) && read_label(&mut scanner)?.is_some();
            ensure(has_label, || syntax_error("ltree", text, &scanner))?;
            count += 1;
            check_levels(count)?;
        }
        chunked::owned(text).map(Path)
    }

    pub fn labels(&self) -> impl Iterator<Item = &str> + Clone {
        self.0.split_terminator('.')
    }

    /// Whether it is the other path, or an ancestor of it.
    fn encloses(&self, other: &Path) -> bool {
        let rest = other.0.strip_prefix(&self.0);
        self.0.is_empty() || rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    }

    fn order_bytes(&self) -> impl Iterator<Item = u8> {
        (self.0.bytes()).map(|byte| if byte == b'.' { LABEL_END } else { byte })
    }
}

impl CustomValue for Path {
    fn ty(&self) -> Type {
        LTREE.ty()
    }

    fn text(&self, _: &Context) -> Result<String> {
        chunked::owned(&self.0)
    }

    fn send(&self, context: &Context, out: &mut Vec<u8>) -> Result<()> {
        send(&self.0, context, out)
    }

    fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        out.extend(self.order_bytes());
        Ok(())
    }

    fn hashed_parts(&self) -> Option<Vec<&str>> {
        Some(self.labels().collect())
    }

    fn heap_bytes(&self) -> usize {
        self.0.len()
    }
}

impl Ord for Path {
    fn cmp(&self, other: &Path) -> Ordering {
        self.order_bytes().cmp(other.order_bytes())
    }
}

partial_ord_from_ord!(Path);
