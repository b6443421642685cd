//! What a statement of a binary log is about. It needs no parser, so a replica can skip what it could not run.

use super::lexer::{Kind, Lexer, unescaped};

/// The words before the name of what a statement changes.
const KINDS: &str = "table tables view trigger procedure function event";
const MODIFIERS: &str =
    "if not exists table into from low_priority high_priority delayed quick ignore";

/// The tokens of a statement.
pub struct Outline<'t>(Vec<(Kind, &'t [u8])>);

impl<'t> Outline<'t> {
    /// The text may be in any character set that includes ASCII.
    pub fn of(text: &'t [u8]) -> Outline<'t> {
        Outline(
            Lexer::new(text)
                .map(|(kind, place)| (kind, &text[place]))
                .collect(),
        )
    }

    /// Its first tokens, in lower case.
    pub fn first_words(&self) -> [String; 3] {
        let word = |at: usize| {
            self.0
                .get(at)
                .map(|(_, text)| String::from_utf8_lossy(text).to_ascii_lowercase())
        };
        std::array::from_fn(|at| word(at).unwrap_or_default())
    }

    /// The name at a position among the tokens.
    pub fn name(&self, at: usize) -> Option<String> {
        match *self.0.get(at)? {
            (Kind::Word, text) => String::from_utf8(text.to_vec()).ok(),
            (Kind::QuotedName | Kind::String, text) => String::from_utf8(unescaped(text)).ok(),
            _ => None,
        }
    }

    fn is(&self, at: usize, words: &str) -> bool {
        let token = self.0.get(at);
        token.is_some_and(|(_, text)| {
            words
                .split(' ')
                .any(|word| text.eq_ignore_ascii_case(word.as_bytes()))
        })
    }

    /// The positions after these words.
    fn after(&self, words: &str) -> Vec<usize> {
        (1..self.0.len())
            .filter(|at| self.is(at - 1, words))
            .collect()
    }

    /// Whether it creates, changes or drops a scheduled event.
    pub fn is_about_event(&self) -> bool {
        // The log always quotes a definer, so its name is no keyword.
        self.is(0, "create alter drop")
            && (self.is(1, "event")
                || self.is(1, "definer")
                    && self
                        .after(KINDS)
                        .first()
                        .is_some_and(|at| self.is(at - 1, "event")))
    }

    /// The databases of all that it changes; `None` if they are not certain.
    pub fn changed_databases(&self, current: &str) -> Option<Vec<String>> {
        let words = self.first_words();
        let mut first = match words.each_ref().map(String::as_str) {
            ["alter", "database" | "schema", _] => return Some(vec![self.name(2)?]),
            [_, "database" | "schema", _] => return None,
            ["insert" | "replace" | "update" | "truncate", ..] | ["delete", "from", _] => 1,
            ["create" | "drop", "index", _] | ["create", _, "index"] => {
                *self.after("on").first()?
            }
            ["create" | "alter" | "drop" | "rename", ..] => *self.after(KINDS).first()?,
            _ => return None,
        };
        while self.is(first, MODIFIERS) {
            first += 1;
        }
        let end = first + if self.is(first + 1, ".") { 3 } else { 1 };
        let others = match &*words[0] {
            "drop" | "rename" => self.after(", to"),
            "alter" => self
                .after("rename")
                .iter()
                .map(|at| at + usize::from(self.is(*at, "to as")))
                .collect(),
            // It may change several tables.
            "update" | "delete" if end < self.0.len() && !self.is(end, "set where order limit") => {
                return None;
            }
            _ => Vec::new(),
        };
        let database = |at: usize| match self.is(at + 1, ".") {
            true => self.name(at),
            false => Some(current.to_owned()),
        };
        others.into_iter().chain([first]).map(database).collect()
    }
}
