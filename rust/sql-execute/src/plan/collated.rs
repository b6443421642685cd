//! How an expression gets its collation, and the functions whose result depends on it.

use std::sync::LazyLock;

use aurora_datum::{Datum, Function, Result, Type, interrupt};
use aurora_unicode::{is_alphabetic, is_alphanumeric, lowercase, uppercase};

use super::Expr;
use crate::catalog::TextCollation;

/// Where the collation of a text comes from. Of two operands, the later variant decides.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub enum Derivation {
    /// It follows from the operands.
    #[default]
    Inherited,
    Database,
    /// The value is a row, and one of its fields has this ICU collation. A nondeterministic one is preferred.
    Field(&'static TextCollation),
    /// From a column.
    Implicit(&'static TextCollation),
    /// From two columns that differ. That is an error only where a collation is needed.
    Conflict,
    /// From COLLATE.
    Explicit(&'static TextCollation),
    /// From two COLLATE clauses that differ, which is an error.
    Mismatch,
}

impl Derivation {
    pub fn merged(self, other: Derivation) -> Derivation {
        use Derivation::{Conflict, Database, Explicit, Field, Implicit, Mismatch};
        match (self, other) {
            (Mismatch, _) | (_, Mismatch) => Mismatch,
            (Explicit(one), Explicit(other)) if one != other => Mismatch,
            (Explicit(one), _) | (_, Explicit(one)) => Explicit(one),
            (Conflict, _) | (_, Conflict) => Conflict,
            (Implicit(one), Implicit(other)) if one != other => Conflict,
            (Implicit(one), _) | (_, Implicit(one)) => Implicit(one),
            (Field(one), Field(other)) if one.locale.is_deterministic => Field(other),
            (Field(one), _) | (_, Field(one)) => Field(one),
            _ => Database,
        }
    }

    /// That of an operation on some values.
    pub fn of_all<'e>(values: impl IntoIterator<Item = &'e Expr>) -> Derivation {
        values
            .into_iter()
            .map(Expr::derivation)
            .fold(Derivation::Database, Derivation::merged)
    }

    /// That of a column which has the value.
    pub fn as_column(self) -> Derivation {
        match self {
            Derivation::Explicit(_) => self
                .collation()
                .map_or(Derivation::Database, Derivation::Implicit),
            other => other,
        }
    }

    /// The collation, unless it is the database's or cannot be told.
    pub fn collation(self) -> Option<&'static TextCollation> {
        match self {
            Derivation::Implicit(of) | Derivation::Explicit(of) if !of.is_default() => Some(of),
            _ => None,
        }
    }
}

impl Expr {
    pub fn derivation(&self) -> Derivation {
        if self.ty.scalar() == Type::Record {
            return self.row_derivation();
        }
        let mut merged = Derivation::Database;
        match self.shape.collation {
            _ if !TextCollation::applies_to(self.ty) => {}
            Derivation::Inherited => {
                self.each_operand(&mut |operand| merged = merged.merged(operand.derivation()))
            }
            known => merged = known,
        }
        match merged {
            Derivation::Field(_) => Derivation::Database,
            other => other,
        }
    }

    fn row_derivation(&self) -> Derivation {
        let as_field = |derivation| match derivation {
            Derivation::Field(of) | Derivation::Implicit(of) | Derivation::Explicit(of)
                if of.locale.is_icu =>
            {
                Derivation::Field(of)
            }
            _ => Derivation::Database,
        };
        let mut merged = as_field(self.shape.collation);
        if self.shape.collation == Derivation::Inherited {
            self.each_operand(&mut |operand| {
                merged = merged.merged(as_field(operand.derivation()))
            });
        }
        merged
    }

    pub fn derived(mut self, from: Derivation) -> Expr {
        self.shape.collation = from;
        self
    }
}

/// `lower`, `upper` and `initcap` in a collation. The second argument is its language, or is empty if only the letters
/// of ASCII have a case. Stored indexes name these functions.
pub static CASE_FUNCTIONS: LazyLock<Vec<Function>> = LazyLock::new(|| {
    Function::scalars(&[
        ("lower_in(text, text) text", |_, a| convert(a, lower)),
        ("upper_in(text, text) text", |_, a| convert(a, upper)),
        ("initcap_in(text, text) text", |_, a| convert(a, initcap)),
    ])
});

fn convert(a: &[Datum], by: fn(&str, &str) -> String) -> Result<Datum> {
    let [Datum::Text(text) | Datum::Char(text), Datum::Text(language)] = a else {
        return Ok(Datum::Null);
    };
    interrupt::spend(text.len()).map(|()| Datum::text(by(text, language)))
}

fn lower(text: &str, language: &str) -> String {
    match language {
        "" => text.to_ascii_lowercase(),
        "tr" | "az" => lowercase(
            &text
                .replace("I\u{307}", "i")
                .replace('İ', "i")
                .replace('I', "ı"),
        ),
        _ => lowercase(text),
    }
}

fn upper(text: &str, language: &str) -> String {
    match language {
        "" => text.to_ascii_uppercase(),
        "tr" | "az" => uppercase(&text.replace('i', "İ")),
        _ => uppercase(text),
    }
}

fn initcap(text: &str, language: &str) -> String {
    let (mut out, mut rest) = (String::with_capacity(text.len()), text);
    while let Some(first) = rest.chars().next() {
        let word;
        (word, rest) = rest.split_at(word_length(rest, language.is_empty()).max(first.len_utf8()));
        let is_digraph = language == "nl"
            && word
                .get(..2)
                .is_some_and(|start| start.eq_ignore_ascii_case("ij"));
        let (head, tail) = word.split_at(if is_digraph { 2 } else { first.len_utf8() });
        out.extend([upper(head, language), lower(tail, language)]);
    }
    out
}

/// The bytes of the word with which a text begins. In ICU, some punctuation between two letters continues a word.
fn word_length(text: &str, is_ascii: bool) -> usize {
    let continues = |(at, char): &(usize, char)| match char {
        _ if is_ascii => char.is_ascii_alphanumeric(),
        '_' | '\u{300}'..='\u{36F}' => *at > 0,
        '\'' | '’' | '.' | '·' => {
            text[..*at].ends_with(is_alphabetic)
                && text[at + char.len_utf8()..].starts_with(is_alphabetic)
        }
        _ => is_alphanumeric(*char),
    };
    text.char_indices()
        .find(|next| !continues(next))
        .map_or(text.len(), |(at, _)| at)
}
