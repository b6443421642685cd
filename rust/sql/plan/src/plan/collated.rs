//! How an expression gets its collation, and the functions whose result depends on it.

use std::sync::LazyLock;

use aurora_datum::{Datum, Function, Result, Type, interrupt};
use aurora_sql_catalog::TextCollation;
use aurora_unicode::{is_alphabetic, is_alphanumeric, lowercase, uppercase};
use parking_lot::Mutex;

use super::{Expr, ExprKind};

/// Where the collation of a text comes from. Of two operands, the later variant decides.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub enum Derivation {
    /// It follows from the operands.
    #[default]
    Inherited,
    Database,
    /// From a value of type `name`, which has the order of code points in every database.
    Name,
    /// The value is an anonymous row or an array of such rows, and not all of its texts have the database's collation.
    Fields(&'static FieldCollations),
    /// From a column.
    Implicit(&'static TextCollation),
    /// From two columns that differ. That is an error only where a collation is needed.
    Conflict,
    /// From COLLATE.
    Explicit(&'static TextCollation),
    /// From two COLLATE clauses that differ, which is an error.
    Mismatch,
}

/// The type and the collation of each field of a row.
#[derive(PartialEq, Debug)]
pub struct FieldCollations(pub Vec<(Type, Derivation)>);

impl FieldCollations {
    /// A derivation is `Copy`, so each list that the process has seen stays in memory.
    fn intern(self) -> &'static FieldCollations {
        static ALL: Mutex<Vec<&'static FieldCollations>> = Mutex::new(Vec::new());
        let mut all = ALL.lock();
        let known = all.iter().copied().find(|known| **known == self);
        known.unwrap_or_else(|| {
            let new: &'static FieldCollations = Box::leak(Box::new(self));
            all.push(new);
            new
        })
    }
}

impl Derivation {
    /// That of an anonymous row with these fields.
    pub fn of_row(fields: impl Iterator<Item = (Type, Derivation)>) -> Derivation {
        let fields = Vec::from_iter(fields.map(|(ty, of)| (ty, of.as_column())));
        let is_plain = |(ty, of): &(Type, Derivation)| {
            *of == Derivation::Database && ty.scalar() != Type::Letter && !ty.scalar().is_row_type()
        };
        match fields.iter().all(is_plain) {
            true => Derivation::Database,
            false => Derivation::Fields(FieldCollations(fields).intern()),
        }
    }

    pub fn merged(self, other: Derivation) -> Derivation {
        use Derivation::{Conflict, Database, Explicit, Fields, Implicit, Mismatch};
        match (self, other) {
            (Mismatch, _) | (_, Mismatch) => Mismatch,
            (Explicit(one), Explicit(other)) if one != other => Mismatch,
            (Explicit(one), _) | (_, Explicit(one)) => Explicit(one),
            (Conflict, _) | (_, Conflict) => Conflict,
            (Implicit(one), Implicit(other)) if one != other => Conflict,
            (Implicit(one), _) | (_, Implicit(one)) => Implicit(one),
            (Fields(one), _) | (_, Fields(one)) => Fields(one),
            (Derivation::Name, _) | (_, Derivation::Name) => Derivation::Name,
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
            Derivation::Database if self.ty.scalar() == Type::Name => Derivation::Name,
            Derivation::Fields(_) => Derivation::Database,
            other => other,
        }
    }

    fn row_derivation(&self) -> Derivation {
        let mut found = Derivation::Database;
        match (&self.kind, self.shape.collation) {
            (_, known @ Derivation::Fields(_)) => found = known,
            (ExprKind::Record(_, fields), Derivation::Inherited) => {
                found = Derivation::of_row(fields.iter().map(|of| (of.ty, of.derivation())));
            }
            // Their operands are other rows.
            (ExprKind::Field(..) | ExprKind::Routine(..), _) => {}
            (_, Derivation::Inherited) => self.each_operand(&mut |operand| {
                if operand.ty.scalar() == Type::Record {
                    found = found.merged(operand.derivation());
                }
            }),
            _ => {}
        }
        found
    }

    pub fn derived(mut self, from: Derivation) -> Expr {
        self.shape.collation = from;
        self
    }
}

/// `lower`, `upper`, `initcap` and `casefold` in a collation. The second argument is its language, or is empty if only the letters
/// of ASCII have a case. Stored indexes name these functions.
pub static CASE_FUNCTIONS: LazyLock<Vec<Function>> = LazyLock::new(|| {
    Function::scalars(&[
        ("lower_in(text, text) text", |_, a| convert(a, lower)),
        ("upper_in(text, text) text", |_, a| convert(a, upper)),
        ("initcap_in(text, text) text", |_, a| convert(a, initcap)),
        ("casefold_in(text, text) text", |_, a| convert(a, casefold)),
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

/// Unicode's full case folding. It equals a round trip through the upper case, except for the dotless i and Cherokee.
fn casefold(text: &str, language: &str) -> String {
    let fold = |c: char| match c {
        'ı' => c.to_string(),
        '\u{13a0}'..='\u{13fd}' | '\u{ab70}'..='\u{abbf}' => uppercase(&c.to_string()),
        _ => lowercase(&uppercase(&lower(&c.to_string(), language))),
    };
    match language {
        "tr" | "az" => text.replace('I', "ı").chars().map(fold).collect(),
        _ if text.is_ascii() => text.to_ascii_lowercase(),
        _ => text.chars().map(fold).collect(),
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
        match is_digraph || language.is_empty() {
            true => out.push_str(&upper(head, language)),
            false => out.push_str(&title(first, language)),
        }
        // A sigma is final only after another letter, which may be the first.
        let whole = lower(word, language);
        match whole.strip_prefix(&lower(head, language)) {
            Some(rest) => out.push_str(rest),
            None => out.push_str(&lower(tail, language)),
        }
    }
    out
}

/// A letter as the first of a word. That of a digraph or a ligature has only one capital.
fn title(letter: char, language: &str) -> String {
    let own = match letter {
        'Ǆ'..='ǆ' => 'ǅ',
        'Ǉ'..='ǉ' => 'ǈ',
        'Ǌ'..='ǌ' => 'ǋ',
        'Ǳ'..='ǳ' => 'ǲ',
        // Georgian has capitals, but no title case.
        'ა'..='ჿ' => letter,
        'ŉ' => return "ʼN".to_owned(),
        _ => {
            let capitals = upper(letter.encode_utf8(&mut [0; 4]), language);
            let first_bytes = capitals.chars().next().map_or(0, char::len_utf8);
            let (first, others) = capitals.split_at(first_bytes);
            return first.to_owned() + &lowercase(others);
        }
    };
    own.to_string()
}

/// Whether a letter is Chinese, Japanese or Korean. It ends a word of another script. These scripts have no case, so
/// their own words do not matter.
fn is_east_asian(letter: char) -> bool {
    matches!(letter,
        '\u{3005}'..='\u{30FF}'
        | '\u{31F0}'..='\u{9FFF}' | '\u{AC00}'..='\u{D7A3}' | '\u{F900}'..='\u{FAFF}' | '\u{FF66}'..='\u{FF9F}'
        | '\u{20000}'..='\u{3FFFF}')
}

/// A combining accent, a soft hyphen or a joiner.
fn is_accent(char: char) -> bool {
    matches!(
        char,
        '\u{300}'..='\u{36F}' | '\u{AD}' | '\u{200C}' | '\u{200D}'
    )
}

/// The bytes of the word with which a text begins. In ICU, some punctuation between two letters or digits continues a word.
fn word_length(text: &str, is_ascii: bool) -> usize {
    if text.starts_with(is_east_asian) {
        return 0;
    }
    let is_letter: fn(char) -> bool = |c| is_alphabetic(c) && !is_east_asian(c);
    let is_digit: fn(char) -> bool = |c| c.is_ascii_digit();
    let continues = |&(at, char): &(usize, char)| {
        let is_between = |class: fn(char) -> bool| {
            let before = text[..at].trim_end_matches(is_accent);
            before.ends_with(class) && text[at + char.len_utf8()..].starts_with(class)
        };
        match char {
            _ if is_ascii => char.is_ascii_alphanumeric(),
            _ if char == '_' || is_accent(char) => at > 0,
            '\'' | '’' | '‘' | '.' => is_between(is_letter) || is_between(is_digit),
            '·' => is_between(is_letter),
            ',' | ';' => is_between(is_digit),
            // Fractions and superscripts are no digits.
            '²' | '³' | '¹' | '¼'..='¾' => false,
            _ => is_alphanumeric(char) && !is_east_asian(char),
        }
    };
    text.char_indices()
        .find(|next| !continues(next))
        .map_or(text.len(), |(at, _)| at)
}
