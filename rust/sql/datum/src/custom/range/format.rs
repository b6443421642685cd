//! The text and the binary form of ranges and multiranges.

use super::span::{Span, union};
use super::{Kind, Ranges};
use crate::error::{Error, Result, check_size};
use crate::interrupt::spend;
use crate::scanner::Scanner;
use crate::time::Context;
use crate::types::Type;
use crate::value::Datum;
use crate::value::array_text::{write_item, write_quoted};
use crate::value::binary::Input;
use crate::value::composite::read_field;

/// The flags of the binary form. A pair has those of the lower and of the upper bound.
const EMPTY: u8 = 1;
const INCLUDED: [u8; 2] = [2, 4];
const UNBOUNDED: [u8; 2] = [8, 16];

pub(super) fn text(context: &Context, value: &Ranges) -> Result<String> {
    let mut out = String::new();
    for span in &value.spans {
        if !out.is_empty() {
            out.push(',');
        }
        let [has_lower, has_upper] = span.includes();
        out.push(if has_lower { '[' } else { '(' });
        for (bound, end) in span
            .bounds()
            .into_iter()
            .zip([',', if has_upper { ']' } else { ')' }])
        {
            if let Some(bound) = bound {
                let text = bound.try_text(context)?.unwrap_or_default();
                match text.contains(['[', ']']) {
                    true => write_quoted(&mut out, &text, false)?,
                    false => write_item(&mut out, &text, false)?,
                }
            }
            out.push(end);
        }
    }
    Ok(match value.kind.is_multiple {
        true => format!("{{{out}}}"),
        false if out.is_empty() => "empty".to_owned(),
        false => out,
    })
}

pub(super) fn parse(context: &Context, text: &str, ty: Type) -> Result<Datum> {
    let mut reader = Reader {
        text,
        scanner: Scanner::new(text),
        kind: Kind::of(ty),
    };
    let mut spans = Spans::default();
    if reader.kind.is_multiple {
        reader.expect("{")?;
        let mut separator = "";
        while !reader.eat("}") {
            reader.expect(std::mem::replace(&mut separator, ","))?;
            spans.add(reader.span(context)?)?;
        }
    } else {
        spans.add(reader.span(context)?)?;
    }
    reader.scanner.skip_space();
    match reader.scanner.is_done() {
        true => Ok(reader.kind.value(union(spans.all)?)),
        false if reader.kind.is_multiple => {
            Err(reader.malformed("Junk after closing right brace."))
        }
        false => Err(reader.malformed("Junk after right parenthesis or bracket.")),
    }
}

/// Spans in any order, which are charged to the memory budget as they come.
#[derive(Default)]
pub(super) struct Spans {
    pub all: Vec<Span>,
    bytes: usize,
}

impl Spans {
    pub fn add(&mut self, spans: impl IntoIterator<Item = Span>) -> Result<()> {
        for span in spans {
            spend(span.bytes())?;
            self.bytes += span.bytes();
            self.all.push(span);
        }
        spend(1).and_then(|()| check_size(self.bytes))
    }
}

struct Reader<'a> {
    text: &'a str,
    scanner: Scanner<'a>,
    kind: Kind,
}

impl Reader<'_> {
    fn malformed(&self, detail: &str) -> Error {
        let kind = if self.kind.is_multiple {
            "multirange"
        } else {
            "range"
        };
        Error::malformed_literal(kind, self.text, detail)
    }

    fn eat(&mut self, token: &str) -> bool {
        self.scanner.skip_space();
        self.scanner.eat_ignoring_case(token)
    }

    fn expect(&mut self, token: &str) -> Result<()> {
        if self.eat(token) {
            Ok(())
        } else {
            Err(self.malformed(match (token, self.kind.is_multiple) {
                ("{", _) => "Missing left brace.",
                (_, true) if self.scanner.is_done() => "Unexpected end of input.",
                ("(", true) => "Expected range start.",
                ("(", false) => "Missing left parenthesis or bracket.",
                (",", true) => "Expected comma or end of multirange.",
                (",", false) => "Missing comma after lower bound.",
                _ => "Too many commas.",
            }))
        }
    }

    /// Reads one of two brackets, and says whether it is the first.
    fn bracket(&mut self, including: &str, excluding: &str) -> Result<bool> {
        if self.eat(including) {
            Ok(true)
        } else {
            self.expect(excluding).map(|()| false)
        }
    }

    fn bound(&mut self) -> Result<Datum> {
        read_field(&mut self.scanner, ",)]")?
            .ok_or_else(|| self.malformed("Unexpected end of input."))
    }

    fn span(&mut self, context: &Context) -> Result<Option<Span>> {
        if self.eat("empty") {
            return Ok(None);
        }
        let (has_lower, lower) = (self.bracket("[", "(")?, self.bound()?);
        self.expect(",")?;
        let (upper, has_upper) = (self.bound()?, self.bracket("]", ")")?);
        let typed = |bound: Datum| match bound {
            Datum::Text(text) => Datum::parse(context, &text, self.kind.element()),
            _ => Ok(bound),
        };
        Span::new(
            self.kind.range.0,
            [typed(lower)?, typed(upper)?],
            [has_lower, has_upper],
        )
    }
}

pub(super) fn send(context: &Context, value: &Ranges, out: &mut Vec<u8>) -> Result<()> {
    if value.kind.is_multiple {
        out.extend((value.spans.len() as u32).to_be_bytes());
        let range = value.kind.range.0;
        let mut ranges = value
            .spans
            .iter()
            .map(|span| Kind::of(range).value([span.clone()]));
        return ranges.try_for_each(|value| value.write_field(Some(range), context, out));
    }
    let Some(span) = value.spans.first() else {
        out.push(EMPTY);
        return Ok(());
    };
    let flag = |at: usize| match span.bounds()[at] {
        None => UNBOUNDED[at],
        Some(_) => INCLUDED[at] * u8::from(span.includes()[at]),
    };
    out.push(flag(0) | flag(1));
    let mut bounds = span.bounds().into_iter().flatten();
    bounds.try_for_each(|bound| bound.write_field(Some(value.kind.element()), context, out))
}

pub(super) fn receive(context: &Context, input: &mut Input<'_>, ty: Type) -> Result<Datum> {
    let kind = Kind::of(ty);
    let part = |input: &mut Input<'_>, ty| match input.field(context, ty)? {
        Datum::Null => Err(input.invalid()),
        value => Ok(value),
    };
    if kind.is_multiple {
        let mut spans = Spans::default();
        for _ in 0..input.count()? {
            spans.add(part(input, kind.range.0)?.get::<Ranges>().spans.clone())?;
        }
        return Ok(kind.value(union(spans.all)?));
    }
    let [flags] = input.take()?;
    if flags & EMPTY != 0 {
        return Ok(kind.value([]));
    }
    let mut bound = |at: usize| match flags & UNBOUNDED[at] {
        0 => part(input, kind.element()),
        _ => Ok(Datum::Null),
    };
    Ok(kind.value(Span::new(
        kind.range.0,
        [bound(0)?, bound(1)?],
        INCLUDED.map(|flag| flags & flag != 0),
    )?))
}
