//! The sets in brackets, and the escapes that stand for characters.

use regex_automata::util::syntax;

use super::invalid;
use super::translate::{DEPTH_MAX, Translator};
use crate::error::{Error, Result, check_size};
use crate::interrupt::spend;
use crate::json::descend;
use crate::pattern::search::too_complex;

/// The members of a set of the characters that end a line.
pub(super) const LINE_END: &str = r"\n-\r\x{85}\x{2028}\x{2029}";

pub(super) enum Escape<'a> {
    Character(char),
    /// The text between `\Q` and `\E`.
    Quoted(&'a str),
    /// A set in the library's syntax.
    Class(String),
}

/// A character as the library reads it, within a set too.
pub(super) fn literal(char: char) -> String {
    match regex_syntax::is_meta_character(char) || char == ':' {
        true => format!("\\x{:02X}", u32::from(char)),
        false => char.into(),
    }
}

/// The members of a set for a name of POSIX or a property of Unicode.
fn members_of(name: &str) -> Result<String> {
    let known = match name.to_ascii_lowercase().as_str() {
        "alnum" => r"\p{Alphabetic}\p{Nd}",
        "blank" => r"\p{Zs}\t",
        "graph" => r"[^\p{White_Space}\p{Cc}\p{Cn}]",
        "print" => r"[^\p{White_Space}\p{Cc}\p{Cn}]\p{Zs}",
        "xdigit" => r"\p{Nd}\p{Hex_Digit}",
        "word" => r"\w",
        _ => {
            let property = format!(r"\p{{{name}}}");
            let is_name = |char: char| char.is_ascii_alphanumeric() || " _-=".contains(char);
            spend(20_000)?;
            return match name.chars().all(is_name) && syntax::parse(&property).is_ok() {
                true => Ok(property),
                false => Err(invalid(3685, &format!("there is no class '{name:.40}'"))),
            };
        }
    };
    Ok(known.to_owned())
}

fn unclosed() -> Error {
    invalid(3696, "a bracket is not closed")
}

impl<'a> Translator<'a> {
    fn class(&self, members: &str, is_negated: bool) -> String {
        let sign = if is_negated { "^" } else { "" };
        match &self.form.alphabet {
            Some(others) => format!(r"[[{sign}{members}]&&[\x00-\x7F{others}]]"),
            None => format!("[{sign}{members}]"),
        }
    }

    /// Reads what follows a backslash.
    pub fn escape(&mut self) -> Result<Escape<'a>> {
        let bad = || invalid(3689, "an escape sequence is incomplete");
        let first = self.rest.take().ok_or_else(bad)?;
        let members = match first {
            'd' | 'D' => r"\d".to_owned(),
            's' | 'S' => r"\s".to_owned(),
            'w' | 'W' => r"\w".to_owned(),
            'h' | 'H' => r"\p{Zs}\t".to_owned(),
            'v' | 'V' => LINE_END.to_owned(),
            'p' | 'P' => {
                let name = self
                    .rest
                    .eat("{")
                    .then(|| self.rest.take_while(|of| of != '}'));
                members_of(name.filter(|_| self.rest.eat("}")).ok_or_else(bad)?)?
            }
            'Q' => {
                let start = self.rest;
                while !{ self.rest }.eat(r"\E") && self.rest.take().is_some() {}
                let text = self.rest.since(start);
                self.rest.eat(r"\E");
                return Ok(Escape::Quoted(text));
            }
            'N' => return Err(Error::unsupported(r"\N in a regular expression")),
            _ => {
                let char = self.code_after(first).and_then(char::from_u32);
                return char.map(Escape::Character).ok_or_else(bad);
            }
        };
        Ok(Escape::Class(
            self.class(&members, first.is_ascii_uppercase()),
        ))
    }

    /// The character of an escape. Any without a meaning stands for itself.
    fn code_after(&mut self, first: char) -> Option<u32> {
        Some(match first {
            'a' => 7,
            'e' => 27,
            'f' => 12,
            'n' => 10,
            'r' => 13,
            't' => 9,
            'c' => u32::from(self.rest.take()?) & 0x1F,
            'u' => self.rest.hex(4)?,
            'U' => self.rest.hex(8)?,
            'x' if self.rest.eat("{") => {
                let digits = self.rest.take_while(|char| char.is_ascii_hexdigit());
                let code = u32::from_str_radix(digits, 16).ok()?;
                self.rest.eat("}").then_some(code)?
            }
            'x' => self.rest.hex(2).or_else(|| self.rest.hex(1))?,
            '0' => {
                let mut code = self.rest.take()?.to_digit(8)?;
                for _ in 0..2 {
                    if let Some(digit) = self.rest.peek().and_then(|of| of.to_digit(8))
                        && code < 0o40
                    {
                        code = 8 * code + digit;
                        self.rest.take();
                    }
                }
                code
            }
            _ => first.into(),
        })
    }

    /// A class such as `[:alpha:]`, after its first bracket. It needs no set around it.
    fn named_class(&mut self) -> Result<Option<String>> {
        let mut after = self.rest;
        if !after.eat(":") {
            return Ok(None);
        }
        let is_negated = after.eat("^");
        let name = after.take_while(|char| !matches!(char, ':' | '[' | ']'));
        if name.is_empty() || !after.eat(":]") {
            return Ok(None);
        }
        self.rest = after;
        Ok(Some(self.class(&members_of(name)?, is_negated)))
    }

    fn member(&mut self) -> Result<Escape<'a>> {
        match self.rest.take().ok_or_else(unclosed)? {
            '\\' => self.escape(),
            char => Ok(Escape::Character(char)),
        }
    }

    /// Translates a set, after its opening bracket.
    pub fn set(&mut self, depth: usize) -> Result<()> {
        if let Some(class) = self.named_class()? {
            self.out.push_str(&class);
            return Ok(());
        } else if depth == DEPTH_MAX {
            return Err(too_complex(()));
        }
        self.out
            .push_str(if self.rest.eat("^") { "[^" } else { "[" });
        let (mut is_first, mut is_after_set) = (true, false);
        loop {
            spend(64)?;
            check_size(self.out.len())?;
            self.skip_ignored();
            let sees = |text: &str| { self.rest }.eat(text);
            let operator = ["&&", "--"].into_iter().find(|operator| {
                let is_short = is_after_set && sees(&format!("{}[", &operator[..1]));
                !is_first && (sees(operator) && !sees("--]") || is_short)
            });
            is_after_set = false;
            if let Some(operator) = operator {
                _ = self.rest.eat(operator) || self.rest.eat(&operator[..1]);
                self.out.push_str(operator);
            } else if !is_first && self.rest.eat("]") {
                self.out.push(']');
                return Ok(());
            } else if self.rest.eat("[") {
                descend(|| self.set(depth + 1))?;
                is_after_set = true;
            } else {
                match self.member()? {
                    Escape::Character(first) => self.range_from(first)?,
                    Escape::Quoted(text) => self.out.extend(text.chars().map(literal)),
                    Escape::Class(class) => self.out.push_str(&class),
                }
            }
            is_first = false;
        }
    }

    fn range_from(&mut self, first: char) -> Result<()> {
        self.out.push_str(&literal(first));
        let mut after = self.rest;
        if !after.eat("-") || after.sees(|next| matches!(next, '[' | ']' | '-')) {
            return Ok(());
        }
        self.rest = after;
        match self.member()? {
            Escape::Character(last) if first <= last => {
                self.out.push('-');
                self.out.push_str(&literal(last));
                Ok(())
            }
            _ => Err(invalid(3697, "a range does not ascend")),
        }
    }
}
