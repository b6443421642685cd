//! Reads JSON text. The type `json` keeps its text, so its parts are slices of it.

use std::borrow::Cow;

use rustc_hash::FxHashSet;

use super::jsonb::{Jsonb, Node};
use super::subtype::{JsonSubtype, TRAILER};
use super::{check_depth, descend, write_string};
use crate::chunked;
use crate::error::{Error, Result, SqlState, check_size, ensure};
use crate::interrupt::spend;
use crate::numeric::Numeric;
use crate::scanner::{Scanner, surrogate_pair, trim, trim_start};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Null,
    String,
    Number,
    Boolean,
    Array,
    Object,
}

impl Kind {
    /// The kind of value that `text` starts with.
    pub fn of(text: &str) -> Kind {
        Kind::of_trimmed(trim_start(text))
    }

    #[inline]
    fn of_trimmed(text: &str) -> Kind {
        match text.as_bytes().first() {
            Some(b'{') => Kind::Object,
            Some(b'[') => Kind::Array,
            Some(b'"') => Kind::String,
            Some(b't' | b'f') => Kind::Boolean,
            Some(b'n') => Kind::Null,
            _ => Kind::Number,
        }
    }

    pub fn name(self) -> &'static str {
        ["null", "string", "number", "boolean", "array", "object"][self as usize]
    }
}

fn invalid() -> Error {
    SqlState::INVALID_TEXT_REPRESENTATION.error("invalid input syntax for type json")
}

/// The error for the token at the start of `rest`. Only the beginning of a long token is examined and shown.
#[cold]
fn unexpected(rest: &str, expected: &str) -> Error {
    const TOKEN_BYTES_MAX: usize = 1000;
    let start = Scanner::new(crate::truncated(rest, TOKEN_BYTES_MAX));
    let mut scanner = start;
    let is_word = |c: char| c.is_ascii_alphanumeric() || c == '_' || !c.is_ascii();
    let is_token = match scanner.peek() {
        None => return invalid().with_detail("The input string ended unexpectedly."),
        Some('"') => skip_string(&mut scanner).unwrap_or(false),
        Some('-' | '0'..='9') => {
            let is_number = skip_number(&mut scanner);
            scanner.take_while(is_word).is_empty() && is_number
        }
        Some(first) if is_word(first) => {
            matches!(scanner.take_while(is_word), "true" | "false" | "null")
        }
        Some(_) => scanner.take().is_some_and(|sign| "{}[],:".contains(sign)),
    };
    let token = scanner.since(start);
    invalid().with_detail(match (scanner.peek(), token.rsplit_once('\\')) {
        _ if is_token => format!("Expected {expected}, but found \"{token}\"."),
        (Some(next), _) if next < ' ' && token.starts_with('"') => format!(
            "Character with value {:#04x} must be escaped.",
            u32::from(next)
        ),
        (Some(_), Some((_, escape))) if escape.starts_with('u') => {
            "\"\\u\" must be followed by four hexadecimal digits.".to_owned()
        }
        (Some(_), Some((_, escape))) if !escape.is_empty() => {
            format!("Escape sequence \"\\{escape}\" is invalid.")
        }
        _ => format!("Token \"{token}\" is invalid."),
    })
}

pub(crate) fn validate(text: &str) -> Result<()> {
    let mut reader = Reader::new(text);
    reader.value()?;
    reader.end()
}

/// Validates a text with all its escapes, and tells whether no object in it has a key twice.
pub(crate) fn has_unique_keys(text: &str) -> Result<bool> {
    let mut reader = Reader::new(text);
    let is_unique = reader.has_unique_keys()?;
    reader.end().map(|()| is_unique)
}

pub(crate) fn parse(text: &str) -> Result<Jsonb> {
    let mut reader = Reader::new(text);
    reader.has_subtypes = text.ends_with(TRAILER);
    let value = reader.jsonb()?;
    reader.end().map(|()| value)
}

/// The keys and values of an object, or the elements of an array with empty keys.
pub(crate) fn children(text: &str) -> Result<Vec<(Cow<'_, str>, &str)>> {
    let mut children = Vec::new();
    Reader::new(text).container(&mut |reader, key| {
        children.push((key.map_or(Ok("".into()), unquote)?, reader.value()?));
        check_size(size_of_val(&children[..]))
    })?;
    Ok(children)
}

/// The text without white space and without the members whose value is null. `in_arrays` also drops null elements.
pub(crate) fn strip_nulls(text: &str, in_arrays: bool) -> Result<String> {
    let mut out = String::new();
    Reader::new(text)
        .copy_without_nulls(&mut out, in_arrays)
        .map(|()| out)
}

/// The contents of a valid JSON string.
pub(crate) fn unquote(token: &str) -> Result<Cow<'_, str>> {
    let body = trim(token)
        .strip_prefix('"')
        .and_then(|rest| rest.strip_suffix('"'))
        .ok_or_else(invalid)?;
    if !body.contains('\\') {
        return Ok(body.into());
    }
    let (mut scanner, mut out) = (Scanner::new(body), String::new());
    loop {
        spend(8)?;
        chunked::append(&mut out, scanner.take_long(|c| c != '\\')?)?;
        if !scanner.eat("\\") {
            return Ok(out.into());
        }
        out.push(match scanner.take().ok_or_else(invalid)? {
            'b' => '\u{8}',
            'f' => '\u{c}',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'u' => unicode_escape(&mut scanner)?,
            other => other,
        });
    }
}

fn unicode_escape(scanner: &mut Scanner) -> Result<char> {
    let code = match scanner.hex(4).ok_or_else(invalid)? {
        0 => {
            return Err(
                SqlState::UNTRANSLATABLE_CHARACTER.error("\\u0000 cannot be converted to text")
            );
        }
        high @ 0xd800..0xdc00 if scanner.eat("\\u") => scanner
            .hex(4)
            .and_then(|low| surrogate_pair(high, low))
            .unwrap_or(high),
        code => code,
    };
    char::from_u32(code).ok_or_else(invalid)
}

struct Reader<'a> {
    scanner: Scanner<'a>,
    depth: usize,
    /// The memory of the scalars that were built. A short number such as `1e100000` takes much.
    bytes: usize,
    has_subtypes: bool,
}

/// Reads one child of a container. It is given the quoted key, if the container is an object.
type ReadChild<'a, 'f> = &'f mut dyn FnMut(&mut Reader<'a>, Option<&'a str>) -> Result<()>;

impl<'a> Reader<'a> {
    fn new(text: &'a str) -> Self {
        Reader {
            scanner: Scanner::new(text),
            depth: 0,
            bytes: 0,
            has_subtypes: false,
        }
    }

    #[inline]
    fn skip_space(&mut self) {
        let is_space = |byte| (byte == b' ') | (byte == b'\t') | (byte == b'\n') | (byte == b'\r');
        if self.scanner.rest.bytes().next().is_some_and(is_space) {
            self.scanner
                .advance(chunked::leading(self.scanner.rest, is_space));
        }
    }

    /// Skips white space, and says what comes next.
    #[inline]
    fn kind(&mut self) -> Kind {
        self.skip_space();
        Kind::of_trimmed(self.scanner.rest)
    }

    #[inline]
    fn eat(&mut self, token: &str) -> bool {
        self.skip_space();
        self.scanner.eat(token)
    }

    fn expect(&mut self, token: &str) -> Result<()> {
        if self.eat(token) {
            Ok(())
        } else {
            let comma = if token == ":" { "" } else { "\",\" or " };
            Err(unexpected(
                self.scanner.rest,
                &format!("{comma}\"{token}\""),
            ))
        }
    }

    fn end(&mut self) -> Result<()> {
        self.skip_space();
        ensure(self.scanner.is_done(), || {
            unexpected(self.scanner.rest, "end of input")
        })
    }

    fn container(&mut self, read_child: ReadChild<'a, '_>) -> Result<()> {
        let is_object = self.kind() == Kind::Object;
        let (open, close) = if is_object { ("{", "}") } else { ("[", "]") };
        self.expect(open)?;
        self.depth += 1;
        check_depth(self.depth)?;
        let mut has_more = !self.eat(close);
        let mut expected_key = "string or \"}\"";
        while has_more {
            let key = match self.kind() {
                Kind::String if is_object => Some(
                    self.value()
                        .and_then(|key| self.expect(":").map(|()| key))?,
                ),
                _ if is_object => return Err(unexpected(self.scanner.rest, expected_key)),
                _ => None,
            };
            expected_key = "string";
            let unread = self.scanner.rest.len();
            descend(|| read_child(self, key))?;
            spend(16 + unread - self.scanner.rest.len())?;
            has_more = self.eat(",");
            if !has_more {
                self.expect(close)?;
            }
        }
        self.depth -= 1;
        Ok(())
    }

    /// Checks the next value and returns its text.
    fn value(&mut self) -> Result<&'a str> {
        let kind = self.kind();
        let start = self.scanner;
        let is_valid = match kind {
            Kind::Null => self.scanner.eat("null"),
            Kind::Boolean => self.scanner.eat("true") || self.scanner.eat("false"),
            Kind::Number => skip_number(&mut self.scanner),
            Kind::String => skip_string(&mut self.scanner)?,
            Kind::Array | Kind::Object => self
                .container(&mut |reader, _| reader.value().map(drop))
                .map(|()| true)?,
        };
        if is_valid {
            Ok(self.scanner.since(start))
        } else {
            Err(unexpected(start.rest, "JSON value"))
        }
    }

    fn has_unique_keys(&mut self) -> Result<bool> {
        match self.kind() {
            Kind::Array | Kind::Object => {}
            Kind::String => return unquote(self.value()?).map(|_| true),
            _ => return self.value().map(|_| true),
        }
        let (mut keys, mut is_unique) = (FxHashSet::default(), true);
        self.container(&mut |reader, key| {
            if let Some(key) = key {
                is_unique &= keys.insert(unquote(key)?);
                check_size(64 * keys.len())?;
            }
            is_unique &= reader.has_unique_keys()?;
            Ok(())
        })?;
        Ok(is_unique)
    }

    fn jsonb(&mut self) -> Result<Jsonb> {
        let node = match self.kind() {
            Kind::Null => self.value().map(|_| Node::Null)?,
            Kind::Boolean => Node::Bool(self.value()? == "true"),
            Kind::Number => Node::Number(Numeric::parse(self.value()?)?),
            Kind::String => Node::String(chunked::shared(&unquote(self.value()?)?)?),
            Kind::Array => {
                let mut items = Vec::new();
                self.container(&mut |reader, _| reader.jsonb().map(|item| items.push(item)))?;
                return Jsonb::array(items);
            }
            Kind::Object => {
                let mut members = Vec::new();
                self.container(&mut |reader, key| {
                    members.push((unquote(key.unwrap_or_default())?.into(), reader.jsonb()?));
                    Ok(())
                })?;
                return Jsonb::object(members);
            }
        };
        let subtype = match self.has_subtypes {
            true => JsonSubtype::numbered(chunked::leading(self.scanner.rest, |of| of == b' ')),
            false => None,
        };
        let scalar = Jsonb::of_subtype(node, subtype);
        spend(scalar.heap_bytes())?;
        self.bytes += scalar.heap_bytes();
        check_size(self.bytes).map(|()| scalar)
    }

    fn copy_without_nulls(&mut self, out: &mut String, in_arrays: bool) -> Result<()> {
        let (open, close) = match self.kind() {
            Kind::Array => ('[', ']'),
            Kind::Object => ('{', '}'),
            Kind::String => return write_string(out, &unquote(self.value()?)?),
            _ => return self.value().map(|text| out.push_str(text)),
        };
        out.push(open);
        let start = out.len();
        self.container(&mut |reader, key| {
            if (key.is_some() || in_arrays) && reader.eat("null") {
                return Ok(());
            }
            if out.len() > start {
                out.push(',');
            }
            if let Some(key) = key {
                write_string(out, &unquote(key)?)?;
                out.push(':');
            }
            reader.copy_without_nulls(out, in_arrays)
        })?;
        out.push(close);
        Ok(())
    }
}

fn skip_number(scanner: &mut Scanner) -> bool {
    scanner.eat("-");
    if !scanner.eat("0") && scanner.digits().is_empty()
        || scanner.eat(".") && scanner.digits().is_empty()
    {
        return false;
    }
    if scanner.eat_ignoring_case("e") {
        _ = scanner.eat("+") || scanner.eat("-");
        return !scanner.digits().is_empty();
    }
    true
}

fn skip_string(scanner: &mut Scanner) -> Result<bool> {
    if !scanner.eat("\"") {
        return Ok(false);
    }
    for round in 0.. {
        chunked::tick(round)?;
        scanner.take_long(|c| c >= ' ' && c != '"' && c != '\\')?;
        if !scanner.eat("\\") {
            break;
        }
        match scanner.take() {
            Some('"' | '\\' | '/' | 'b' | 'f' | 'n' | 'r' | 't') => {}
            Some('u') if scanner.hex(4).is_some() => {}
            _ => return Ok(false),
        }
    }
    Ok(scanner.eat("\""))
}
