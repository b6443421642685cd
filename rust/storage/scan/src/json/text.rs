//! Finds the parts of a stored JSON document.
//!
//! SQL stores `jsonb` in its canonical form, but the Python API stores any valid text. So nothing here assumes an order
//! of keys, distinct keys, or one spelling of a string or a number. Invalid text gives some result, and never a panic.

use std::borrow::Cow;
use std::collections::BTreeMap;

use memchr::memmem::Finder;
use memchr::{memchr, memchr2};

use super::number::Number;
use crate::stack::recurse;

/// The types of JSON, in the order of `jsonb`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum JsonType {
    Null,
    String,
    Number,
    Boolean,
    Array,
    Object,
}

/// A string that a query looks for, as a key or as a value.
#[derive(Clone, Debug)]
pub(crate) struct Needle(Finder<'static>);

impl Needle {
    pub fn new(text: &[u8]) -> Needle {
        Needle(Finder::new(text).into_owned())
    }

    pub fn text(&self) -> &[u8] {
        self.0.needle()
    }

    /// Returns false only if no string in `json` equals the needle. An escape could spell it differently.
    #[inline]
    pub fn may_occur_in(&self, json: &[u8]) -> bool {
        self.0.find(json).is_some() || memchr(b'\\', json).is_some()
    }
}

/// A value, as the text from its first byte to the end of the document. Most queries never need the value's own end.
#[derive(Clone, Copy)]
pub(crate) struct JsonText<'t>(&'t [u8]);

/// Returns the position after the string that starts at `start`.
#[inline]
fn string_end(text: &[u8], start: usize) -> usize {
    /// Most strings are shorter than this, and end before a SIMD search has started.
    const SHORT_BYTES: usize = 12;
    let mut at = start + 1;
    while let Some(byte) = text.get(at) {
        at += match byte {
            b'"' => return at + 1,
            b'\\' => 2,
            _ if at - start < SHORT_BYTES => 1,
            _ => memchr2(b'"', b'\\', &text[at..]).unwrap_or(text.len()),
        };
    }
    text.len()
}

/// Returns the UTF-8 of a quoted string.
#[inline]
fn unquote(quoted: &[u8]) -> Cow<'_, [u8]> {
    match quoted {
        [_, inner @ .., _] if !inner.contains(&b'\\') => Cow::Borrowed(inner),
        _ => Cow::Owned(
            serde_json::from_slice::<String>(quoted)
                .unwrap_or_default()
                .into_bytes(),
        ),
    }
}

impl<'t> JsonText<'t> {
    pub fn new(document: &'t [u8]) -> JsonText<'t> {
        JsonText(document.trim_ascii_start())
    }

    #[inline]
    pub fn json_type(self) -> JsonType {
        match self.0.first() {
            Some(b'{') => JsonType::Object,
            Some(b'[') => JsonType::Array,
            Some(b'"') => JsonType::String,
            Some(b't' | b'f') => JsonType::Boolean,
            Some(b'n') | None => JsonType::Null,
            Some(_) => JsonType::Number,
        }
    }

    /// The value as it is written.
    #[inline]
    pub fn verbatim(self) -> &'t [u8] {
        let text = self.0;
        let end = match text.first() {
            Some(b'"') => string_end(text, 0),
            Some(b'{' | b'[') => {
                let (mut at, mut depth) = (1, 1usize);
                while depth > 0 && at < text.len() {
                    match text[at] {
                        b'"' => at = string_end(text, at) - 1,
                        b'{' | b'[' => depth += 1,
                        b'}' | b']' => depth -= 1,
                        _ => {}
                    }
                    at += 1;
                }
                at
            }
            _ => text
                .iter()
                .take_while(|byte| !matches!(**byte, b',' | b'}' | b']' | ..=b' '))
                .count(),
        };
        &text[..end]
    }

    /// The next key or value of the enclosing container, after `bytes` bytes and the separators.
    #[inline]
    fn after(self, bytes: usize) -> Option<JsonText<'t>> {
        let mut rest = self.0.get(bytes..)?;
        loop {
            match rest {
                [b',' | b':' | ..=b' ', tail @ ..] => rest = tail,
                [] | [b'}' | b']', ..] => return None,
                _ => return Some(JsonText(rest)),
            }
        }
    }

    fn next(self) -> Option<JsonText<'t>> {
        self.after(self.verbatim().len())
    }

    /// The elements of an array, or the keys and values of an object in turns.
    pub fn children(self) -> impl Iterator<Item = JsonText<'t>> {
        std::iter::successors(self.after(1), |child| child.next())
    }

    /// The members of an object, in the order of `jsonb`. Of several with one key, the last counts.
    pub fn members(self) -> impl Iterator<Item = (Cow<'t, [u8]>, JsonText<'t>)> {
        let (mut members, mut children) = (BTreeMap::new(), self.children());
        while let Some((key, value)) = children.next().zip(children.next()) {
            let key = key.string();
            members.insert((key.len(), key), value);
        }
        members.into_iter().map(|((_, key), value)| (key, value))
    }

    /// The value of the last member with this key, if this is an object.
    pub fn field(self, wanted: &Needle) -> Option<JsonText<'t>> {
        if self.json_type() != JsonType::Object {
            return None;
        }
        let (mut found, mut next) = (None, self.after(1));
        while let Some(key) = next {
            let quoted = &key.0[..string_end(key.0, 0)];
            let value = key.after(quoted.len())?;
            if *unquote(quoted) == *wanted.text() {
                found = Some(value);
                if !wanted.may_occur_in(value.0) {
                    break;
                }
            }
            next = value.next();
        }
        found
    }

    /// An element of an array. A negative subscript counts from the end.
    pub fn element(self, subscript: i32) -> Option<JsonText<'t>> {
        let position = match usize::try_from(subscript) {
            Ok(position) => position,
            Err(_) => self
                .children()
                .count()
                .checked_add_signed(subscript as isize)?,
        };
        self.children().nth(position)
    }

    /// The characters of a string.
    pub fn string(self) -> Cow<'t, [u8]> {
        unquote(self.verbatim())
    }

    pub fn is_string(self, wanted: &Needle) -> bool {
        self.json_type() == JsonType::String && *self.string() == *wanted.text()
    }

    /// The text that `jsonb` prints for the value.
    pub fn canonical(self) -> Cow<'t, [u8]> {
        let text = self.verbatim();
        if text.iter().all(|byte| matches!(byte, b'0'..=b'9' | b'.'))
            || self.json_type() == JsonType::Boolean
        {
            return Cow::Borrowed(text);
        }
        let mut out = Vec::with_capacity(text.len());
        self.write(&mut out);
        Cow::Owned(out)
    }

    fn write(self, out: &mut Vec<u8>) {
        let quote = |out: &mut Vec<u8>, text: &[u8]| {
            serde_json::to_writer(out, &*String::from_utf8_lossy(text))
                .expect("a vector takes any string");
        };
        let separator = |position: usize| if position > 0 { ", " } else { "" }.bytes();
        match self.json_type() {
            JsonType::String => quote(out, &self.string()),
            JsonType::Array => {
                out.push(b'[');
                for (position, item) in self.children().enumerate() {
                    out.extend(separator(position));
                    recurse(|| item.write(out));
                }
                out.push(b']');
            }
            JsonType::Object => {
                out.push(b'{');
                for (position, (key, value)) in self.members().enumerate() {
                    out.extend(separator(position));
                    quote(out, &key);
                    out.extend(b": ");
                    recurse(|| value.write(out));
                }
                out.push(b'}');
            }
            _ => match Number::parse(self.verbatim()) {
                Some(number) => number.write(out),
                None => out.extend(self.verbatim()),
            },
        }
    }
}
