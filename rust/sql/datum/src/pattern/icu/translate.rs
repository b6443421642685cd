//! Rewrites a pattern of ICU in the syntax of Rust's `regex`.

use std::rc::Rc;

use aurora_unicode::{has_long_upper, lower_char, lowercase, uppercase};

use super::classes::{Escape, LINE_END, literal};
use super::{Form, invalid};
use crate::error::{Error, Result, check_size};
use crate::interrupt::spend;
use crate::json::descend;
use crate::pattern::backtrack::{Look, PLACEHOLDER, Program, Role};
use crate::pattern::search::{COMPILED_BYTES_MAX, too_complex};
use crate::scanner::Scanner;

/// The deepest nesting of groups or sets.
pub(super) const DEPTH_MAX: usize = 100;

#[derive(Clone, Copy, PartialEq, Default)]
pub(crate) struct Flags {
    pub ignores_case: bool,
    /// Whether `^` and `$` match at each line.
    pub is_multi_line: bool,
    pub dot_matches_all: bool,
    /// Whether only `\n` ends a line.
    pub has_unix_lines: bool,
    pub ignores_space: bool,
}

/// What an automaton cannot match in every text.
#[derive(Clone, Copy, Default)]
pub(super) struct Needs {
    pub backtracking: bool,
    /// An anchor that also matches before a final line end.
    pub text_end: bool,
    /// An anchor for each line.
    pub lines: bool,
}

pub(super) struct Translated {
    pub pattern: String,
    pub roles: Vec<Role>,
    pub names: Vec<String>,
    pub needs: Needs,
    pub ignores_case: bool,
}

pub(super) struct Translator<'a> {
    pub rest: Scanner<'a>,
    pub flags: Flags,
    pub form: &'a Form,
    pub out: String,
    roles: Vec<Role>,
    names: Vec<String>,
    needs: Needs,
    is_in_look: bool,
    bytes_left: usize,
}

pub(super) fn translate(pattern: &str, form: &Form) -> Result<Translated> {
    if pattern.is_empty() {
        return Err(invalid(3685, "it is empty"));
    }
    let mut own = Translator {
        rest: Scanner::new(pattern),
        flags: form.flags,
        form,
        out: case_flag(form.flags).to_owned(),
        roles: Vec::new(),
        names: Vec::new(),
        needs: Needs::default(),
        is_in_look: false,
        bytes_left: COMPILED_BYTES_MAX,
    };
    if own.sequence(0)? {
        return Err(unbalanced());
    }
    let is_missing = |role: &Role| matches!(role, Role::Reference(at) if *at >= own.names.len());
    if own.roles.iter().any(is_missing) {
        return Err(invalid(3694, "a back-reference names no group"));
    }
    Ok(Translated {
        pattern: own.out,
        roles: own.roles,
        names: own.names,
        needs: own.needs,
        ignores_case: form.flags.ignores_case,
    })
}

fn case_flag(flags: Flags) -> &'static str {
    if flags.ignores_case { "(?i)" } else { "(?-i)" }
}

/// The letters that a letter equals without case, if they are several.
pub(super) fn long_fold(char: char) -> Option<Vec<char>> {
    let is_long = char == 'İ' || char == 'ẞ' || has_long_upper(char);
    is_long.then(|| {
        lowercase(&uppercase(&lowercase(&char.to_string())))
            .chars()
            .collect()
    })
}

/// A group that matches some letters, with or without ligatures.
fn spellings(letters: &[char], ligatures: &[(char, Vec<char>)]) -> String {
    let Some((first, rest)) = letters.split_first() else {
        return String::new();
    };
    let mut ways = vec![literal(*first) + &spellings(rest, ligatures)];
    for (ligature, joined) in ligatures {
        let rest = letters.strip_prefix(&joined[..]);
        ways.extend(rest.map(|rest| literal(*ligature) + &spellings(rest, ligatures)));
    }
    format!("(?:{})", ways.join("|"))
}

fn unbalanced() -> Error {
    invalid(3691, "a parenthesis has no partner")
}

fn unsupported(what: &str) -> Error {
    Error::unsupported(format_args!("{what} in a regular expression"))
}

impl Translator<'_> {
    pub fn skip_ignored(&mut self) {
        while self.flags.ignores_space {
            self.rest.skip_space();
            if !self.rest.eat("#") {
                break;
            }
            self.rest.take_while(|char| char != '\n');
        }
    }

    /// Translates up to the end or to a closing parenthesis. Returns whether it was the latter.
    fn sequence(&mut self, depth: usize) -> Result<bool> {
        let mut can_repeat = false;
        loop {
            spend(64)?;
            check_size(self.out.len())?;
            self.skip_ignored();
            let Some(char) = self.rest.take() else {
                return Ok(false);
            };
            let could_repeat = std::mem::replace(&mut can_repeat, true);
            match char {
                ')' => return Ok(true),
                '(' if depth == DEPTH_MAX => return Err(too_complex(())),
                '(' if self.rest.eat("?#") => {
                    self.rest.take_while(|char| char != ')');
                    self.rest.take().ok_or_else(unbalanced)?;
                    can_repeat = could_repeat;
                }
                '(' => can_repeat = descend(|| self.group(depth + 1))?,
                '|' => {
                    self.out.push('|');
                    can_repeat = false;
                }
                '*' | '+' | '?' | '{' if could_repeat => {
                    self.quantifier(char)?;
                    can_repeat = false;
                }
                '*' | '+' | '?' | '{' => {
                    return Err(invalid(3688, "a quantifier has nothing to repeat"));
                }
                '[' => self.set(0)?,
                '.' => self.dot(),
                '^' => self.line_start()?,
                '$' => self.line_end(self.flags.is_multi_line)?,
                '\\' => self.escaped()?,
                _ => self.letter(char),
            }
        }
    }

    /// Without case, some letters equal several others, as `ß` equals `ss`.
    fn letter(&mut self, char: char) {
        const AHEAD_MAX: usize = 6;
        if !self.flags.ignores_case || char.is_ascii() && self.form.ligatures.is_empty() {
            return self.out.push_str(&literal(char));
        }
        let mut letters = long_fold(char).unwrap_or_else(|| vec![lower_char(char)]);
        let (own, mut after) = (letters.len(), self.rest);
        // Where each character of the pattern ends among the letters.
        let mut ends = vec![own];
        while letters.len() < own + AHEAD_MAX
            && let Some(next) = after.take()
            && (next.is_ascii_alphabetic() || !next.is_ascii())
            && !after.sees(|next| "*+?{".contains(next))
            && !(self.flags.ignores_space && after.sees(|next| next == ' '))
        {
            letters.extend(long_fold(next).unwrap_or_else(|| vec![lower_char(next)]));
            ends.push(letters.len());
        }
        // The letters that follow belong to it as far as ligatures may join them.
        let (ligatures, mut end, mut at) = (&self.form.ligatures, own, 0);
        while at < end {
            let joining = ligatures
                .iter()
                .filter(|(_, of)| letters[at..].starts_with(of));
            end = joining.fold(end, |end, (_, of)| end.max(at + of.len()));
            end = ends[ends.partition_point(|of| *of < end)];
            at += 1;
        }
        for _ in ends.iter().filter(|of| **of < end) {
            self.rest.take();
        }
        self.out.push_str(&match end {
            1 => literal(char),
            _ => spellings(&letters[..end], ligatures),
        });
    }

    fn quantifier(&mut self, first: char) -> Result<()> {
        self.out.push(first);
        if first == '{' {
            let start = self.rest;
            let least = self.rest.digits().parse::<u32>().ok();
            let most = self
                .rest
                .eat(",")
                .then(|| self.rest.digits().parse::<u32>().ok());
            if least.is_none() || !self.rest.eat("}") {
                return Err(invalid(3692, "a count must be like {2}, {2,} or {2,5}"));
            } else if most.flatten().is_some_and(|most| Some(most) < least) {
                return Err(invalid(3693, "a count's maximum is below its minimum"));
            }
            self.out.push_str(self.rest.since(start));
        }
        if self.rest.eat("+") {
            return Err(unsupported("a possessive quantifier"));
        } else if self.rest.eat("?") {
            self.out.push('?');
        }
        Ok(())
    }

    fn dot(&mut self) {
        match (self.flags.dot_matches_all, self.flags.has_unix_lines) {
            (true, _) => self.out.push_str(r"(?:\r\n|(?s:.))"),
            (false, true) => self.out.push_str(r"[^\n]"),
            (false, false) => self.out.extend(["[^", LINE_END, "]"]),
        }
    }

    /// Writes an anchor. `exact` is in ICU's syntax, and `plain` serves a text with ordinary line ends.
    fn anchor(&mut self, exact: &'static str, plain: &str) -> Result<()> {
        if !self.form.has_exact_anchors {
            self.out.push_str(plain);
            return Ok(());
        }
        let rest = std::mem::replace(&mut self.rest, Scanner::new(exact));
        let done = self.sequence(0);
        self.rest = rest;
        done.map(drop)
    }

    fn line_start(&mut self) -> Result<()> {
        match (self.flags.is_multi_line, self.flags.has_unix_lines) {
            (false, _) => self.out.push_str(r"\A"),
            (true, true) => self.out.push_str("(?m:^)"),
            (true, false) => {
                self.needs.lines = true;
                self.anchor(r"(?:\A|(?<=\v)(?!\z))", "(?m:^)")?;
            }
        }
        Ok(())
    }

    fn line_end(&mut self, is_multi_line: bool) -> Result<()> {
        self.needs.lines |= is_multi_line;
        self.needs.text_end |= !is_multi_line;
        match (is_multi_line, self.flags.has_unix_lines) {
            (true, true) => self.anchor(r"(?=\n|\z)", "(?m:$)"),
            (true, false) => self.anchor(r"(?:\z|(?=\v)(?!(?<=\r)\n))", "(?m:$)"),
            (false, true) => self.anchor(r"(?=\n?\z)", r"\z"),
            (false, false) => self.anchor(r"(?:\z|(?=\R\z)(?!(?<=\r)\n))", r"\z"),
        }
    }

    /// Writes what only the backtracking search can test.
    fn construct(&mut self, role: Role) {
        self.out.push_str(PLACEHOLDER);
        self.roles.push(role);
        self.needs.backtracking = true;
    }

    fn reference(&mut self, group: usize) -> Result<()> {
        if self.is_in_look {
            return Err(unsupported("a back-reference within look-around"));
        }
        self.construct(Role::Reference(group));
        Ok(())
    }

    fn escaped(&mut self) -> Result<()> {
        let start = self.rest;
        match self.rest.take() {
            Some('A' | 'z' | 'b' | 'B') => self.out.extend(["\\", self.rest.since(start)]),
            Some('Z') => self.line_end(false)?,
            Some('R') => self.out.extend([r"(?:\r\n|[", LINE_END, "])"]),
            Some('G' | 'X') => return Err(unsupported(r"\G or \X")),
            Some('k') => {
                let name = self.rest.eat("<").then(|| self.group_name()).transpose()?;
                let found = self.names.iter().position(|own| Some(own) == name.as_ref());
                self.reference(found.ok_or_else(|| invalid(3887, "a name is that of no group"))?)?;
            }
            Some(first @ '1'..='9') => {
                // Further digits count while the number is below that of the groups so far.
                let mut number = first as usize - '0' as usize;
                while number < self.names.len()
                    && let Some(digit) = self.rest.peek().and_then(|of| of.to_digit(10))
                {
                    number = 10 * number + digit as usize;
                    self.rest.take();
                }
                self.reference(number - 1)?;
            }
            _ => {
                self.rest = start;
                match self.escape()? {
                    Escape::Character(char) => self.letter(char),
                    Escape::Quoted(text) => self.out.extend(text.chars().map(literal)),
                    Escape::Class(class) => self.out.push_str(&class),
                }
            }
        }
        Ok(())
    }

    /// Reads a name and the `>` after it.
    fn group_name(&mut self) -> Result<String> {
        let name = self.rest.take_while(|char| char.is_ascii_alphanumeric());
        match name.starts_with(|first: char| first.is_ascii_alphabetic()) && self.rest.eat(">") {
            true => Ok(name.to_owned()),
            false => Err(invalid(
                3887,
                "the name of a group must be letters and digits",
            )),
        }
    }

    /// Translates what follows an opening parenthesis. Returns whether a quantifier may follow.
    fn group(&mut self, depth: usize) -> Result<bool> {
        let outer = self.flags;
        for (sign, is_behind, is_negated) in [
            ("?=", false, false),
            ("?!", false, true),
            ("?<=", true, false),
            ("?<!", true, true),
        ] {
            if self.rest.eat(sign) {
                let look = Look {
                    is_behind,
                    is_negated,
                };
                return self.look_around(look, depth).map(|()| false);
            }
        }
        let is_named = self.rest.eat("?<");
        if !is_named && self.rest.eat("?") {
            if !self.read_flags()? {
                self.out.push_str(case_flag(self.flags));
                return Ok(false);
            }
            self.out.extend(["(?:", case_flag(self.flags)]);
        } else if self.is_in_look {
            return Err(unsupported("a capturing group within look-around"));
        } else {
            let name = is_named.then(|| self.group_name()).transpose()?;
            self.roles.push(Role::Group(self.names.len()));
            self.names.push(name.unwrap_or_default());
            self.out.push('(');
        }
        if !self.sequence(depth)? {
            return Err(unbalanced());
        }
        self.out.push(')');
        self.flags = outer;
        Ok(true)
    }

    /// Reads flags such as `i-m`. Returns whether a group follows them.
    fn read_flags(&mut self) -> Result<bool> {
        let mut is_on = true;
        loop {
            match self.rest.take() {
                Some(end @ (':' | ')')) => return Ok(end == ':'),
                Some('-') => is_on = false,
                Some('i') => self.flags.ignores_case = is_on,
                Some('m') => self.flags.is_multi_line = is_on,
                Some('s') => self.flags.dot_matches_all = is_on,
                Some('d') => self.flags.has_unix_lines = is_on,
                Some('x') => self.flags.ignores_space = is_on,
                Some('u') => {}
                Some('>' | 'w') => return Err(unsupported("an atomic group or the flag w")),
                _ => return Err(invalid(3688, "a group has an unknown flag")),
            }
        }
    }

    fn look_around(&mut self, look: Look, depth: usize) -> Result<()> {
        let (flags, was_in_look) = (self.flags, std::mem::replace(&mut self.is_in_look, true));
        let out = std::mem::replace(&mut self.out, case_flag(flags).to_owned());
        let roles = std::mem::take(&mut self.roles);
        if !self.sequence(depth)? {
            return Err(unbalanced());
        }
        let pattern = std::mem::replace(&mut self.out, out);
        let roles = std::mem::replace(&mut self.roles, roles);
        (self.flags, self.is_in_look) = (flags, was_in_look);
        let program = Program::new(&pattern, roles, flags.ignores_case, &mut self.bytes_left)?;
        self.construct(Role::Look(look, Rc::new(program)));
        Ok(())
    }
}
