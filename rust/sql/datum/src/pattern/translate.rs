//! Translates PostgreSQL's regular expressions into the syntax of `regex-automata`.

use std::fmt::Write;
use std::rc::Rc;

use super::backtrack::{Look, PLACEHOLDER, Program, Role};
use super::dissect::Dissector;
use super::outline::{Counts, Mark, Outline, Part, Preference};
use super::search::COMPILED_BYTES_MAX;
use crate::error::{Error, Result, SqlState};
use crate::scanner::Scanner;

const NESTING_MAX: usize = 250;

/// Begins a pattern for which only the characters of ASCII have a class and a case, as in the collation `C`. No valid
/// pattern of PostgreSQL begins so. Stored expressions hold it.
pub const ASCII_PATTERN: &str = "***C";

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
    /// See [`ASCII_PATTERN`].
    is_ascii: bool,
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
    /// Present if the pattern has back-references or look-around.
    pub program: Option<Program>,
    /// Present if the groups that a search finds may not be those of PostgreSQL.
    pub dissector: Option<Dissector>,
}

pub(super) fn translate(pattern: &str, mut options: Options) -> Result<Translated> {
    let mut scanner = Scanner::new(pattern);
    options.is_ascii = scanner.eat(ASCII_PATTERN);
    options.literal = options.literal || scanner.eat("***=");
    if !options.literal {
        scanner.eat("***:");
        if scanner
            .rest
            .strip_prefix("(?")
            .is_some_and(|rest| rest.starts_with(aurora_unicode::is_alphabetic))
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
        flag(options.ignore_case && !options.is_ascii, "i"),
        flag(!options.stop_at_newline, "s"),
        flag(options.anchor_at_newline, "m")
    );
    let mut translator = Translator {
        scanner,
        options,
        flags: out.clone(),
        out,
        groups: Vec::new(),
        roles: Vec::new(),
        group_count: 0,
        bytes_left: COMPILED_BYTES_MAX,
        outline: Outline::default(),
        is_chain: true,
        can_repeat: false,
    };
    while let Some(c) = translator.scanner.take() {
        translator.step(c)?;
    }
    if !translator.groups.is_empty() {
        return Err(invalid("parentheses () not balanced"));
    }
    let is_regular = translator.roles.len() == translator.group_count;
    let end = translator.mark();
    let root = translator.outline.finish(end);
    let is_lazy = root.is_lazy();
    let dissector =
        (translator.group_count > 0 && (root.refers || !translator.is_chain)).then(|| {
            Dissector::new(
                root,
                translator.out.clone(),
                translator.roles.clone(),
                (translator.group_count, options.ignore_case),
            )
        });
    let compile = || {
        Program::new(
            &translator.out,
            translator.roles,
            options.ignore_case,
            &mut translator.bytes_left,
        )
    };
    Ok(Translated {
        program: (!is_regular).then(compile).transpose()?,
        pattern: translator.out,
        is_lazy,
        dissector,
    })
}

struct Translator<'a> {
    scanner: Scanner<'a>,
    options: Options,
    out: String,
    /// The start of `out`, which sets the options.
    flags: String,
    /// The open groups, each with its start and with what came before it.
    groups: Vec<(Open, Mark, Outline)>,
    /// One for each capturing group in `out`.
    roles: Vec<Role>,
    /// The user's capturing groups so far.
    group_count: usize,
    /// The memory that further automata may take.
    bytes_left: usize,
    outline: Outline,
    /// Whether only single characters repeat, nothing has alternatives, and no group mixes preferences. Then the best
    /// choice for each quantifier in turn is also the best for each group.
    is_chain: bool,
    can_repeat: bool,
}

enum Open {
    Plain,
    Capturing(usize),
    Look(Look),
}

/// What a backslash introduces.
enum Escape {
    Char(char),
    Class(&'static str),
    Constraint(&'static str),
    Reference(usize),
}

impl Translator<'_> {
    fn mark(&self) -> Mark {
        Mark {
            bytes: self.out.len(),
            roles: self.roles.len(),
        }
    }

    /// Whether the translation spells out both cases of a letter, because the automaton would fold all of Unicode.
    fn spells_cases(&self) -> bool {
        self.options.is_ascii && self.options.ignore_case
    }

    fn code_point(&mut self, c: char) {
        _ = write!(self.out, "\\x{{{:x}}}", c as u32);
    }

    fn literal(&mut self, c: char) {
        match self.spells_cases() && c.is_ascii_alphabetic() {
            true => _ = write!(self.out, "[{c}{}]", other_case(c)),
            false => self.code_point(c),
        }
    }

    /// A range within brackets.
    fn range(&mut self, first: char, last: char) {
        self.code_point(first);
        self.out.push('-');
        self.code_point(last);
        if self.spells_cases() {
            let letters = (first..=last.min('z')).filter(char::is_ascii_alphabetic);
            self.out.extend(letters.map(other_case));
        }
    }

    /// One of two translations: that for Unicode, or that for ASCII.
    fn either(&self, unicode: &'static str, ascii: &'static str) -> &'static str {
        if self.options.is_ascii {
            ascii
        } else {
            unicode
        }
    }

    fn word_start(&self) -> &'static str {
        self.either(r"\b{start}", r"(?-u:\b{start})")
    }

    fn word_end(&self) -> &'static str {
        self.either(r"\b{end}", r"(?-u:\b{end})")
    }

    fn step(&mut self, c: char) -> Result<()> {
        let (start, mut can_repeat) = (self.mark(), true);
        match c {
            _ if self.options.literal => self.literal(c),
            _ if self.options.expanded && (c == '#' || aurora_unicode::is_whitespace(c)) => {
                self.scanner.take_while(|next| c == '#' && next != '\n');
                return Ok(());
            }
            '(' if self.scanner.eat("?#") => {
                self.scanner.take_while(|c| c != ')');
                self.scanner.take();
                return Ok(());
            }
            '(' => return self.open(),
            ')' => return self.close(),
            '|' => {
                self.outline.end_branch(start);
                self.out.push(c);
                (self.is_chain, self.can_repeat) = (false, false);
                return Ok(());
            }
            '^' | '$' => {
                self.out.push(c);
                can_repeat = false;
            }
            '*' | '+' | '?' => return self.quantifier(c),
            '{' if self.scanner.sees(|c| c.is_ascii_digit()) => return self.quantifier(c),
            '.' => self.out.push(c),
            '[' if self.scanner.eat("[:<:]]") => self.out.push_str(self.word_start()),
            '[' if self.scanner.eat("[:>:]]") => self.out.push_str(self.word_end()),
            '[' => self.brackets()?,
            '\\' => match self.escape()? {
                Escape::Char(c) => self.literal(c),
                Escape::Class(class) => self.out.push_str(class),
                Escape::Reference(group) => {
                    self.construct(Role::Reference(group));
                    self.outline
                        .push(Part::reference(start..self.mark(), group));
                    self.can_repeat = true;
                    return Ok(());
                }
                Escape::Constraint(constraint) => {
                    self.out.push_str(constraint);
                    can_repeat = false;
                }
            },
            _ => self.literal(c),
        }
        self.outline.push(Part::plain(start..self.mark()));
        self.can_repeat = can_repeat;
        Ok(())
    }

    fn construct(&mut self, role: Role) {
        self.out.push_str(PLACEHOLDER);
        self.roles.push(role);
    }

    fn is_in_look(&self) -> bool {
        self.groups
            .iter()
            .any(|(open, ..)| matches!(open, Open::Look(..)))
    }

    fn open(&mut self) -> Result<()> {
        if self.groups.len() == NESTING_MAX {
            return Err(invalid("regular expression is too complex"));
        }
        let look = ["?=", "?!", "?<=", "?<!"]
            .into_iter()
            .find(|prefix| self.scanner.eat(prefix));
        let start = self.mark();
        let open = if let Some(prefix) = look {
            let look = Look {
                is_behind: prefix.contains('<'),
                is_negated: prefix.contains('!'),
            };
            Open::Look(look)
        } else if self.scanner.eat("?:") || self.is_in_look() {
            self.out.push_str("(?:");
            Open::Plain
        } else {
            self.out.push('(');
            self.roles.push(Role::Group(self.group_count));
            self.group_count += 1;
            Open::Capturing(self.group_count)
        };
        self.groups
            .push((open, start, std::mem::take(&mut self.outline)));
        self.can_repeat = false;
        Ok(())
    }

    fn close(&mut self) -> Result<()> {
        let (open, start, before) = self
            .groups
            .pop()
            .ok_or_else(|| invalid("parentheses () not balanced"))?;
        let inside = std::mem::replace(&mut self.outline, before).finish(self.mark());
        if let Open::Look(look) = open {
            let pattern = self.flags.clone() + &self.out.split_off(start.bytes);
            let roles = self.roles.split_off(start.roles);
            let program = Program::new(
                &pattern,
                roles,
                self.options.ignore_case,
                &mut self.bytes_left,
            )?;
            self.construct(Role::Look(look, Rc::new(program)));
            self.outline.push(Part::plain(start..self.mark()));
            self.can_repeat = false;
            return Ok(());
        }
        self.out.push(')');
        let group = match open {
            Open::Capturing(number) => Some(number - 1),
            _ => None,
        };
        self.is_chain &= !inside.is_mixed;
        self.outline
            .push(inside.enclosed(start..self.mark(), group));
        self.can_repeat = true;
        Ok(())
    }

    /// Digits after a backslash: a back-reference if there is one digit or such a group, and otherwise an octal code.
    fn numbered_escape(&mut self) -> Result<Escape> {
        let digits = { self.scanner }.digits();
        let number = digits.parse().unwrap_or(usize::MAX);
        if !digits.starts_with('0') && (digits.len() == 1 || number <= self.group_count) {
            let is_open =
                |(open, ..): &(Open, _, _)| matches!(open, Open::Capturing(own) if *own == number);
            if number > self.group_count || self.is_in_look() || self.groups.iter().any(is_open) {
                return Err(invalid("invalid backreference number"));
            }
            self.scanner.advance(digits.len());
            return Ok(Escape::Reference(number - 1));
        }
        let octal = |length| Some((length, u8::from_str_radix(digits.get(..length)?, 8).ok()?));
        let (length, code) = (1..=3)
            .rev()
            .find_map(octal)
            .ok_or_else(|| invalid("invalid escape \\ sequence"))?;
        self.scanner.advance(length);
        Ok(Escape::Char(code.into()))
    }

    fn quantifier(&mut self, c: char) -> Result<()> {
        if !std::mem::take(&mut self.can_repeat) {
            return Err(invalid("quantifier operand invalid"));
        }
        self.is_chain &= !self.out.ends_with(')');
        self.out.push(c);
        let mut is_exact = false;
        let mut bounds = Counts {
            min: usize::from(c == '+'),
            max: (c == '?').then_some(1),
        };
        if c == '{' {
            let counts = self.scanner.take_while(|c| matches!(c, '0'..='9' | ','));
            let (min, max) = counts.split_once(',').unwrap_or((counts, counts));
            bounds = Counts {
                min: min.parse().unwrap_or(0),
                max: max.parse().ok(),
            };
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
        let preference = (!is_exact).then_some(if is_lazy {
            Preference::Shortest
        } else {
            Preference::Longest
        });
        let end = self.mark();
        self.outline.atom = self
            .outline
            .atom
            .take()
            .map(|atom| atom.repeated(bounds, preference, end));
        Ok(())
    }

    fn escape(&mut self) -> Result<Escape> {
        if self.scanner.sees(|c| c.is_ascii_digit()) {
            return self.numbered_escape();
        }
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
            'd' => Escape::Class("[0-9]"),
            'D' => Escape::Class("[^0-9]"),
            's' => Escape::Class(self.either(r"\s", "[[:space:]]")),
            'S' => Escape::Class(self.either(r"\S", "[[:^space:]]")),
            'w' => Escape::Class(self.either(r"[\p{Alphabetic}\d_]", "[[:word:]]")),
            'W' => Escape::Class(self.either(r"[^\p{Alphabetic}\d_]", "[[:^word:]]")),
            'A' => Escape::Constraint(r"\A"),
            'Z' => Escape::Constraint(r"\z"),
            'm' => Escape::Constraint(self.word_start()),
            'M' => Escape::Constraint(self.word_end()),
            'y' => Escape::Constraint(self.either(r"\b", r"(?-u:\b)")),
            'Y' => Escape::Constraint(self.either(r"\B", r"(?-u:\B)")),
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
                    self.range(first, last);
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
            '[' if self.scanner.sees(|c| matches!(c, '.' | '=')) => {
                match [(); 4].map(|()| self.scanner.take()) {
                    [open, Some(c), close, Some(']')] if open == close => Ok(Escape::Char(c)),
                    _ => Err(Error::unsupported(
                        "a named collating element in a regular expression",
                    )),
                }
            }
            '[' if self.scanner.eat(":") => {
                let class = match (self.scanner.letters(), self.options.is_ascii) {
                    ("upper" | "lower", true) if self.options.ignore_case => ascii_class("alpha"),
                    (name, true) => ascii_class(name),
                    (name, false) => named_class(name),
                };
                class
                    .filter(|_| self.scanner.eat(":]"))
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

fn ascii_class(name: &str) -> Option<&'static str> {
    Some(match name {
        "alpha" => "[:alpha:]",
        "alnum" => "[:alnum:]",
        "word" => "[:word:]",
        "upper" => "[:upper:]",
        "lower" => "[:lower:]",
        "space" => "[:space:]",
        "punct" => "[:punct:]",
        "graph" => "[:graph:]",
        "print" => "[:print:]",
        _ => return named_class(name),
    })
}

/// The other case of a letter of ASCII.
fn other_case(letter: char) -> char {
    match letter.is_ascii_lowercase() {
        true => letter.to_ascii_uppercase(),
        false => letter.to_ascii_lowercase(),
    }
}
