//! Translates PostgreSQL's regular expressions into the syntax of `regex-automata`.

use std::fmt::Write;

use crate::error::{Error, Result, SqlState};
use crate::scanner::Scanner;

/// The options that flags or a leading `(?flags)` set.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Options {
    ignore_case: bool,
    /// `.` and negated brackets do not match a newline.
    stop_at_newline: bool,
    /// `^` and `$` match at each line.
    anchor_at_newline: bool,
    expanded: bool,
    literal: bool,
}

impl Options {
    /// Applies a flag, and says whether it is one.
    pub fn set(&mut self, flag: char) -> Result<bool> {
        match flag {
            'i' | 'c' => self.ignore_case = flag == 'i',
            'x' | 't' => self.expanded = flag == 'x',
            'q' => self.literal = true,
            'n' | 'm' | 'p' | 'w' | 's' => {
                self.stop_at_newline = matches!(flag, 'n' | 'm' | 'p');
                self.anchor_at_newline = matches!(flag, 'n' | 'm' | 'w');
            }
            'b' | 'e' => {
                return Err(Error::unsupported(format!(
                    "the regular expression option \"{flag}\""
                )));
            }
            _ => return Ok(false),
        }
        Ok(true)
    }
}

pub(super) fn invalid(why: &str) -> Error {
    SqlState::INVALID_REGULAR_EXPRESSION.error(format!("invalid regular expression: {why}"))
}

pub(super) struct Translated {
    pub pattern: String,
    /// Whether the whole expression prefers the shortest match to the longest.
    pub is_lazy: bool,
}

pub(super) fn translate(pattern: &str, mut options: Options) -> Result<Translated> {
    let mut scanner = Scanner::new(pattern);
    options.literal = options.literal || scanner.eat("***=");
    if !options.literal {
        scanner.eat("***:");
        if scanner
            .rest
            .strip_prefix("(?")
            .is_some_and(|rest| rest.starts_with(char::is_alphabetic))
        {
            scanner.advance(2);
            for flag in scanner.take_while(|c| c != ')').chars() {
                if !options.set(flag)? {
                    return Err(invalid("invalid embedded option"));
                }
            }
            scanner
                .take()
                .ok_or_else(|| invalid("invalid embedded option"))?;
        }
    }
    let flag = |is_set, letter| if is_set { letter } else { "" };
    let out = format!(
        "(?u{}{}{})",
        flag(options.ignore_case, "i"),
        flag(!options.stop_at_newline, "s"),
        flag(options.anchor_at_newline, "m")
    );
    let mut translator = Translator {
        scanner,
        options,
        out,
        groups: Vec::new(),
        preference: None,
        can_repeat: false,
    };
    while let Some(c) = translator.scanner.take() {
        translator.step(c)?;
    }
    if !translator.groups.is_empty() {
        return Err(invalid("parentheses () not balanced"));
    }
    Ok(Translated {
        pattern: translator.out,
        is_lazy: translator.preference == Some(Preference::Shortest),
    })
}

#[derive(Clone, Copy, PartialEq)]
enum Preference {
    Longest,
    Shortest,
}

struct Translator<'a> {
    scanner: Scanner<'a>,
    options: Options,
    out: String,
    /// For each open group, the preference of what came before it.
    groups: Vec<Option<Preference>>,
    /// The first quantifier of a group decides its preference, unless the group has alternatives.
    preference: Option<Preference>,
    can_repeat: bool,
}

/// What a backslash introduces.
enum Escape {
    Char(char),
    Class(&'static str),
    Constraint(&'static str),
}

impl Translator<'_> {
    fn literal(&mut self, c: char) {
        _ = write!(self.out, "\\x{{{:x}}}", c as u32);
    }

    fn step(&mut self, c: char) -> Result<()> {
        let mut can_repeat = true;
        match c {
            _ if self.options.literal => self.literal(c),
            _ if self.options.expanded && (c == '#' || c.is_whitespace()) => {
                self.scanner.take_while(|next| c == '#' && next != '\n');
                return Ok(());
            }
            '(' if self.scanner.eat("?#") => {
                self.scanner.take_while(|c| c != ')');
                self.scanner.take();
                return Ok(());
            }
            '(' => {
                if ["?=", "?!", "?<=", "?<!"]
                    .iter()
                    .any(|prefix| self.scanner.eat(prefix))
                {
                    return Err(Error::unsupported(
                        "look-ahead or look-behind in a regular expression",
                    ));
                }
                self.out
                    .push_str(if self.scanner.eat("?:") { "(?:" } else { "(" });
                self.groups.push(self.preference.take());
                can_repeat = false;
            }
            ')' => {
                let before = self
                    .groups
                    .pop()
                    .ok_or_else(|| invalid("parentheses () not balanced"))?;
                self.out.push(')');
                let inside = std::mem::replace(&mut self.preference, before);
                self.quantifier_after_atom()?;
                self.preference = self.preference.or(inside);
                return Ok(());
            }
            '|' | '^' | '$' => {
                if c == '|' {
                    self.preference = Some(Preference::Longest);
                }
                self.out.push(c);
                can_repeat = false;
            }
            '*' | '+' | '?' => return self.quantifier(c),
            '{' if self.scanner.sees(|c| c.is_ascii_digit()) => return self.quantifier(c),
            '.' => self.out.push(c),
            '[' if self.scanner.eat("[:<:]]") => self.out.push_str(r"\b{start}"),
            '[' if self.scanner.eat("[:>:]]") => self.out.push_str(r"\b{end}"),
            '[' => self.brackets()?,
            '\\' => match self.escape()? {
                Escape::Char(c) => self.literal(c),
                Escape::Class(class) => self.out.push_str(class),
                Escape::Constraint(constraint) => {
                    self.out.push_str(constraint);
                    can_repeat = false;
                }
            },
            _ => self.literal(c),
        }
        self.can_repeat = can_repeat;
        Ok(())
    }

    /// Reads the quantifier of a group now, since its preference overrides that of the contents.
    fn quantifier_after_atom(&mut self) -> Result<()> {
        self.can_repeat = true;
        match self.scanner.rest.as_bytes() {
            [c @ (b'*' | b'+' | b'?'), ..] | [c @ b'{', b'0'..=b'9', ..] => {
                self.scanner.take();
                self.quantifier(char::from(*c))
            }
            _ => Ok(()),
        }
    }

    fn quantifier(&mut self, c: char) -> Result<()> {
        if !std::mem::take(&mut self.can_repeat) {
            return Err(invalid("quantifier operand invalid"));
        }
        self.out.push(c);
        let mut is_exact = false;
        if c == '{' {
            let counts = self.scanner.take_while(|c| matches!(c, '0'..='9' | ','));
            let (min, max) = counts.split_once(',').unwrap_or((counts, counts));
            let max = if max.is_empty() { "255" } else { max };
            let is_valid =
                matches!((min.parse::<u8>(), max.parse::<u8>()), (Ok(min), Ok(max)) if min <= max);
            if !is_valid || !self.scanner.eat("}") {
                return Err(invalid("invalid repetition count(s)"));
            }
            _ = write!(self.out, "{counts}}}");
            is_exact = !counts.contains(',');
        }
        let is_lazy = self.scanner.eat("?");
        if is_lazy {
            self.out.push('?');
        }
        if !is_exact {
            self.preference.get_or_insert(if is_lazy {
                Preference::Shortest
            } else {
                Preference::Longest
            });
        }
        Ok(())
    }

    fn escape(&mut self) -> Result<Escape> {
        let bad = || invalid("invalid escape \\ sequence");
        let code = |code: Option<u32>| {
            code.and_then(char::from_u32)
                .map(Escape::Char)
                .ok_or_else(bad)
        };
        let c = self.scanner.take().ok_or_else(bad)?;
        Ok(match c {
            'a' => Escape::Char('\u{7}'),
            'b' => Escape::Char('\u{8}'),
            'B' => Escape::Char('\\'),
            'e' => Escape::Char('\u{1b}'),
            'f' => Escape::Char('\u{c}'),
            'n' => Escape::Char('\n'),
            'r' => Escape::Char('\r'),
            't' => Escape::Char('\t'),
            'v' => Escape::Char('\u{b}'),
            'c' => code(self.scanner.take().map(|c| c as u32 & 31))?,
            'u' => code(self.scanner.hex(4))?,
            'U' => code(self.scanner.hex(8))?,
            'x' => code(
                u32::from_str_radix(self.scanner.take_while(|c| c.is_ascii_hexdigit()), 16).ok(),
            )?,
            '0' => {
                let length = self
                    .scanner
                    .rest
                    .bytes()
                    .take(2)
                    .take_while(|byte| matches!(byte, b'0'..=b'7'))
                    .count();
                code(
                    u32::from_str_radix(self.scanner.advance(length), 8)
                        .ok()
                        .or(Some(0)),
                )?
            }
            '1'..='9' => {
                return Err(Error::unsupported(
                    "a back-reference in a regular expression",
                ));
            }
            'd' => Escape::Class("[0-9]"),
            'D' => Escape::Class("[^0-9]"),
            's' => Escape::Class(r"\s"),
            'S' => Escape::Class(r"\S"),
            'w' => Escape::Class(r"[\p{Alphabetic}\d_]"),
            'W' => Escape::Class(r"[^\p{Alphabetic}\d_]"),
            'A' => Escape::Constraint(r"\A"),
            'Z' => Escape::Constraint(r"\z"),
            'm' => Escape::Constraint(r"\b{start}"),
            'M' => Escape::Constraint(r"\b{end}"),
            'y' => Escape::Constraint(r"\b"),
            'Y' => Escape::Constraint(r"\B"),
            _ if c.is_ascii_alphabetic() => return Err(bad()),
            _ => Escape::Char(c),
        })
    }

    fn brackets(&mut self) -> Result<()> {
        self.out.push('[');
        if self.scanner.eat("^") {
            self.out.push_str(if self.options.stop_at_newline {
                r"^\n"
            } else {
                "^"
            });
        }
        loop {
            let first = self.bracket_item()?;
            let is_range = !self.scanner.rest.starts_with("-]") && self.scanner.eat("-");
            match (first, is_range.then(|| self.bracket_item()).transpose()?) {
                (Escape::Char(c), None) => self.literal(c),
                (Escape::Class(class), None) => self.out.push_str(class),
                (Escape::Char(first), Some(Escape::Char(last))) if first <= last => {
                    self.literal(first);
                    self.out.push('-');
                    self.literal(last);
                }
                _ => return Err(invalid("invalid character range")),
            }
            if self.scanner.eat("]") {
                self.out.push(']');
                return Ok(());
            }
        }
    }

    fn bracket_item(&mut self) -> Result<Escape> {
        match self
            .scanner
            .take()
            .ok_or_else(|| invalid("brackets [] not balanced"))?
        {
            '\\' => self.escape(),
            '[' if self.scanner.sees(|c| matches!(c, '.' | '=')) => Err(Error::unsupported(
                "a collating element in a regular expression",
            )),
            '[' if self.scanner.eat(":") => {
                let class = named_class(self.scanner.letters()).filter(|_| self.scanner.eat(":]"));
                class
                    .map(Escape::Class)
                    .ok_or_else(|| invalid("invalid character class"))
            }
            c => Ok(Escape::Char(c)),
        }
    }
}

fn named_class(name: &str) -> Option<&'static str> {
    Some(match name {
        "alpha" => r"\p{Alphabetic}",
        "alnum" => r"\p{Alphabetic}\d",
        "word" => r"\p{Alphabetic}\d_",
        "upper" => r"\p{Uppercase}",
        "lower" => r"\p{Lowercase}",
        "space" => r"\s",
        "punct" => r"\p{P}\p{S}",
        "cntrl" => r"\p{Cc}",
        "graph" => r"[^\p{Cc}\s]",
        "print" => r"\P{Cc}",
        "digit" => "[:digit:]",
        "xdigit" => "[:xdigit:]",
        "blank" => "[:blank:]",
        "ascii" => "[:ascii:]",
        _ => return None,
    })
}
