//! Splits a document into the tokens of PostgreSQL's default parser.
//!
//! A compound comes first as a whole and then in parts: `read-only` gives `read-only`, `read`, `-` and `only`, and a URL
//! is followed by its host and its path.

use aurora_unicode::{is_alphabetic, is_numeric, is_whitespace};
use unicode_normalization::char::is_combining_mark;

use crate::error::Result;
use crate::interrupt::spend;

/// The alias and the description of each kind of token. A kind's number is its index plus one.
pub const TOKEN_KINDS: [(&str, &str); 23] = [
    ("asciiword", "Word, all ASCII"),
    ("word", "Word, all letters"),
    ("numword", "Word, letters and digits"),
    ("email", "Email address"),
    ("url", "URL"),
    ("host", "Host"),
    ("sfloat", "Scientific notation"),
    ("version", "Version number"),
    ("hword_numpart", "Hyphenated word part, letters and digits"),
    ("hword_part", "Hyphenated word part, all letters"),
    ("hword_asciipart", "Hyphenated word part, all ASCII"),
    ("blank", "Space symbols"),
    ("tag", "XML tag"),
    ("protocol", "Protocol head"),
    ("numhword", "Hyphenated word, letters and digits"),
    ("asciihword", "Hyphenated word, all ASCII"),
    ("hword", "Hyphenated word, all letters"),
    ("url_path", "URL path"),
    ("file", "File or path name"),
    ("float", "Decimal notation"),
    ("int", "Signed integer"),
    ("uint", "Unsigned integer"),
    ("entity", "XML entity"),
];

/// In the order of [`TOKEN_KINDS`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Kind {
    AsciiWord,
    Word,
    NumWord,
    Email,
    Url,
    Host,
    Scientific,
    Version,
    NumPart,
    Part,
    AsciiPart,
    Blank,
    Tag,
    Protocol,
    NumCompound,
    AsciiCompound,
    Compound,
    UrlPath,
    File,
    Decimal,
    Signed,
    Unsigned,
    Entity,
}

impl Kind {
    /// Whether the next tokens repeat its text.
    pub fn has_parts(self) -> bool {
        matches!(
            self,
            Kind::Url | Kind::AsciiCompound | Kind::Compound | Kind::NumCompound
        )
    }
}

/// Whether a character is a letter or a digit in a UTF-8 locale of the C library.
pub(crate) fn is_alphanumeric(c: char) -> bool {
    // These blocks have the numbers that are not digits, such as fractions and superscripts.
    let is_symbol = || matches!(c, '\u{80}'..='\u{ff}' | '\u{2070}'..='\u{33ff}');
    is_alphabetic(c) || is_numeric(c) && !is_symbol()
}

/// Whether a character is a space at which a line may break.
pub(super) fn is_space(c: char) -> bool {
    is_whitespace(c) && !matches!(c, '\u{85}' | '\u{a0}' | '\u{2007}' | '\u{202f}')
}

fn continues_word(c: char) -> bool {
    is_alphanumeric(c) || !c.is_ascii() && is_combining_mark(c)
}

fn continues_xml_name(c: char) -> bool {
    is_alphanumeric(c) || matches!(c, ':' | '_' | '.' | '-')
}

fn is_in_url(byte: u8) -> bool {
    byte.is_ascii_graphic() && !b"\"<>\\^`{|}".contains(&byte)
}

/// Chooses among the kinds for ASCII letters, for any letters, and for letters with digits.
fn by_alphabet(word: &str, [ascii, letters, mixed]: [Kind; 3]) -> Kind {
    match word.bytes().any(|byte| byte.is_ascii_digit()) {
        true => mixed,
        false if word.is_ascii() => ascii,
        false => letters,
    }
}

/// The kind of a token, and where it ends.
type Found = (Kind, usize);

/// The tokens of a document. Each method that recognizes a token takes the offset from which it reads.
pub(super) struct Tokens<'a> {
    text: &'a str,
    at: usize,
    /// The compound whose parts come next.
    compound: Option<Found>,
    /// The contents of `<script>` and `<style>` are blank.
    is_in_script: bool,
    /// The host of an email address has no path, and no further `@`.
    is_in_email: bool,
    /// How far an attempt has read, which can be far beyond the token that is found in the end.
    furthest: usize,
}

impl<'a> Iterator for Tokens<'a> {
    type Item = Result<(Kind, &'a str)>;

    fn next(&mut self) -> Option<Self::Item> {
        let start = self.at;
        if start == self.text.len() {
            return None;
        }
        self.furthest = start;
        let (kind, end) = self.part(start).unwrap_or_else(|| {
            self.compound = None;
            self.token(start)
        });
        match kind.has_parts() {
            true => self.compound = Some((kind, end)),
            false => self.at = end,
        }
        Some(spend(self.furthest.max(end) - start).map(|()| (kind, &self.text[start..end])))
    }
}

impl<'a> Tokens<'a> {
    pub fn new(text: &'a str) -> Tokens<'a> {
        Tokens {
            text,
            at: 0,
            compound: None,
            is_in_script: false,
            is_in_email: false,
            furthest: 0,
        }
    }

    /// Zero at the end.
    fn byte(&self, at: usize) -> u8 {
        self.text.as_bytes().get(at).copied().unwrap_or(0)
    }

    fn is(&self, at: usize, test: fn(char) -> bool) -> bool {
        self.text[at..].starts_with(test)
    }

    fn skip_bytes(&mut self, at: usize, test: impl Fn(u8) -> bool) -> usize {
        let end = at
            + self.text.as_bytes()[at..]
                .iter()
                .take_while(|byte| test(**byte))
                .count();
        self.furthest = self.furthest.max(end);
        end
    }

    fn skip(&mut self, at: usize, test: impl Fn(char) -> bool) -> usize {
        let end = self.text.len() - self.text[at..].trim_start_matches(test).len();
        self.furthest = self.furthest.max(end);
        end
    }

    /// The end of one or more digits.
    fn digits(&mut self, at: usize) -> Option<usize> {
        Some(self.skip_bytes(at, |byte| byte.is_ascii_digit())).filter(|end| *end > at)
    }

    fn digits_after(&mut self, mark: u8, at: usize) -> Option<usize> {
        (self.byte(at) == mark).then(|| self.digits(at + 1))?
    }

    fn token(&mut self, at: usize) -> Found {
        let found = match self.byte(at) {
            b'<' => self.tag(at).map(|end| (Kind::Tag, end)),
            _ if self.is_in_script => None,
            b'a'..=b'z' | b'A'..=b'Z' => Some(self.ascii_word(at)),
            b'0'..=b'9' => Some(self.unsigned(at)),
            b'-' | b'+' => self.signed(at),
            b'&' => self.entity(at + 1),
            b'~' | b'/' => self.file(at),
            b'.' if matches!(self.byte(at + 1), b'.' | b'/') => self.file(at),
            0x80.. if self.is(at, is_alphanumeric) => Some(self.word(at)),
            _ => None,
        };
        found.unwrap_or_else(|| {
            let second = at + self.text[at..].chars().next().map_or(0, char::len_utf8);
            let end = match self.is_in_script {
                true => self.skip_bytes(second, |byte| byte != b'<'),
                false => self.skip(second, |c| {
                    !matches!(c, '<' | '-' | '+' | '&' | '/') && !is_alphanumeric(c)
                }),
            };
            (Kind::Blank, end)
        })
    }

    fn part(&mut self, at: usize) -> Option<Found> {
        match (self.compound?, self.byte(at)) {
            ((Kind::Url, end), b'/') => {
                self.compound = None;
                Some((Kind::UrlPath, end))
            }
            ((Kind::Url, _), _) => Some((Kind::Host, self.skip_bytes(at, |byte| byte != b'/'))),
            (_, b'-') => self
                .is(at + 1, continues_word)
                .then_some((Kind::Blank, at + 1)),
            _ => {
                let end = self.part_end(at)?;
                Some((
                    by_alphabet(
                        &self.text[at..end],
                        [Kind::AsciiPart, Kind::Part, Kind::NumPart],
                    ),
                    end,
                ))
            }
        }
    }

    /// A part of a hyphenated word has more than digits.
    fn part_end(&mut self, at: usize) -> Option<usize> {
        let end = self
            .is(at, is_alphanumeric)
            .then(|| self.skip(at, continues_word))?;
        (self.digits(at) != Some(end)).then_some(end)
    }

    fn ascii_word(&mut self, start: usize) -> Found {
        let end = self.skip_bytes(start, |byte| byte.is_ascii_alphabetic());
        let longer = match self.byte(end) {
            b':' if self.text[end..].starts_with("://") => Some((Kind::Protocol, end + 3)),
            b'.' | b'-' | b'_' | b'@' | b'0'..=b'9' => self.address(end),
            b'/' | 0x80.. => None,
            _ => Some((Kind::AsciiWord, end)),
        };
        longer.unwrap_or_else(|| self.word(start))
    }

    fn word(&mut self, start: usize) -> Found {
        let end = self.skip(start, continues_word);
        let kind = by_alphabet(
            &self.text[start..end],
            [Kind::AsciiWord, Kind::Word, Kind::NumWord],
        );
        let longer = match self.byte(end) {
            b'-' => self.hyphenated(start, end),
            _ if kind == Kind::Word => None,
            b'@' => self.email(end),
            b'/' => self.file(end),
            b'.' if self.starts_file_name(end + 1) => self.file(end + 1),
            _ => None,
        };
        longer.unwrap_or((kind, end))
    }

    fn hyphenated(&mut self, start: usize, hyphen: usize) -> Option<Found> {
        let mut end = self.part_end(hyphen + 1)?;
        while self.byte(end) == b'-'
            && let Some(further) = self.part_end(end + 1)
        {
            end = further;
        }
        Some((
            by_alphabet(
                &self.text[start..end],
                [Kind::AsciiCompound, Kind::Compound, Kind::NumCompound],
            ),
            end,
        ))
    }

    fn unsigned(&mut self, start: usize) -> Found {
        let end = self.skip_bytes(start, |byte| byte.is_ascii_digit());
        let longer = self
            .exponent(end)
            .or_else(|| self.address(end))
            .or_else(|| match self.byte(end) {
                b'.' => self.fraction(end),
                b'/' => self.file(end),
                _ => self.is(end, continues_word).then(|| self.word(start)),
            });
        longer.unwrap_or((Kind::Unsigned, end))
    }

    fn signed(&mut self, sign: usize) -> Option<Found> {
        let end = self.digits(sign + 1)?;
        match self.exponent(end).or_else(|| self.fraction(end)) {
            Some((Kind::Version, _)) => None,
            longer => longer.or(Some((Kind::Signed, end))),
        }
    }

    fn fraction(&mut self, point: usize) -> Option<Found> {
        let mut found = (Kind::Decimal, self.digits_after(b'.', point)?);
        self.exponent(found.1).or_else(|| {
            while let Some(end) = self.digits_after(b'.', found.1) {
                found = (Kind::Version, end);
            }
            Some(found)
        })
    }

    fn exponent(&mut self, at: usize) -> Option<Found> {
        let first = match (self.byte(at), self.byte(at + 1)) {
            (b'e' | b'E', b'+' | b'-') => at + 2,
            (b'e' | b'E', _) => at + 1,
            _ => return None,
        };
        Some((Kind::Scientific, self.digits(first)?))
    }

    /// The longest host, URL or email address, from within its first label. A host ends with a dot and at least two letters.
    fn address(&mut self, at: usize) -> Option<Found> {
        let mut end = self.skip_bytes(at, |byte| byte.is_ascii_alphanumeric());
        let mut host_end = None;
        while matches!(self.byte(end), b'.' | b'-' | b'_')
            && self.byte(end + 1).is_ascii_alphanumeric()
        {
            let separator = end;
            let letters_end = self.skip_bytes(separator + 1, |byte| byte.is_ascii_alphabetic());
            end = self.skip_bytes(letters_end, |byte| byte.is_ascii_alphanumeric());
            if self.byte(separator) == b'.' && end == letters_end && end - separator > 2 {
                host_end = Some(end);
            }
        }
        self.email(end).or_else(|| {
            let end = self.digits_after(b':', host_end?).or(host_end)?;
            Some(
                match !self.is_in_email && self.byte(end) == b'/' && is_in_url(self.byte(end + 1)) {
                    true => (Kind::Url, self.skip_bytes(end, is_in_url)),
                    false => (Kind::Host, end),
                },
            )
        })
    }

    fn email(&mut self, at: usize) -> Option<Found> {
        if self.is_in_email || self.byte(at) != b'@' || !self.byte(at + 1).is_ascii_alphanumeric() {
            return None;
        }
        self.is_in_email = true;
        let (kind, end) = self.token(at + 1);
        self.is_in_email = false;
        (kind == Kind::Host).then_some((Kind::Email, end))
    }

    fn starts_file_name(&self, at: usize) -> bool {
        self.byte(at).is_ascii_alphanumeric() || self.byte(at) == b'_'
    }

    /// The longest path that ends with a name or with `..`.
    fn file(&mut self, mut at: usize) -> Option<Found> {
        let mut end = None;
        at += usize::from(self.byte(at) == b'/');
        while self.byte(at) != b'/' {
            if self.text[at..].starts_with("..") {
                at += 2;
                if matches!(self.byte(at), 0 | b'/') || self.is(at, is_space) {
                    end = Some(at);
                }
            } else {
                at += usize::from(matches!(self.byte(at), b'.' | b'~'));
                while self.starts_file_name(at) {
                    at = self.skip_bytes(at, |byte| {
                        byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-')
                    });
                    end = Some(at);
                    at += usize::from(self.byte(at) == b'.' && self.starts_file_name(at + 1));
                }
            }
            if self.byte(at) != b'/' {
                break;
            }
            at += 1;
        }
        self.furthest = self.furthest.max(at);
        Some((Kind::File, end?))
    }

    fn entity(&mut self, at: usize) -> Option<Found> {
        let end = match (self.byte(at), self.byte(at + 1)) {
            (b'#', b'x' | b'X') if self.byte(at + 2).is_ascii_hexdigit() => {
                self.skip_bytes(at + 2, |byte| byte.is_ascii_hexdigit())
            }
            (b'a'..=b'z' | b'A'..=b'Z' | b':' | b'_', _) => self.skip(at, continues_xml_name),
            _ => self.digits_after(b'#', at)?,
        };
        (self.byte(end) == b';').then_some((Kind::Entity, end + 1))
    }

    fn tag(&mut self, start: usize) -> Option<usize> {
        let end = match self.text.as_bytes()[start + 1..] {
            [b'!', b'-', b'-', ..] => {
                let end = self.text[start + 4..]
                    .find("-->")
                    .map(|length| start + length + "<!---->".len());
                self.furthest = end.unwrap_or(self.text.len());
                return end;
            }
            [b'!', b'd' | b'D', ..] | [b'?', b'x', ..] => return self.attributes(start + 3),
            [b'/', b'a'..=b'z' | b'A'..=b'Z', ..]
            | [b'a'..=b'z' | b'A'..=b'Z' | b':' | b'_', ..] => {
                self.skip(start + 2, continues_xml_name)
            }
            _ => return None,
        };
        if self.byte(end) != b'>' && !self.is(end, is_space) {
            return self.text[end..].starts_with("/>").then_some(end + 2);
        }
        let name = self.text[start + 1..end].trim_start_matches('/');
        if name.eq_ignore_ascii_case("script") || name.eq_ignore_ascii_case("style") {
            self.is_in_script = self.byte(start + 1) != b'/';
        }
        self.attributes(end)
    }

    fn attributes(&mut self, mut at: usize) -> Option<usize> {
        loop {
            at = self.skip(at, |c| {
                c.is_ascii_alphanumeric() || "=-_#/:.&?%~".contains(c) || is_space(c)
            });
            let quote = match self.byte(at) {
                b'>' => return Some(at + 1),
                quote @ (b'\'' | b'"') => quote,
                _ => return None,
            };
            loop {
                at = self.skip_bytes(at + 1, |byte| byte != quote && byte != b'\\') + 1;
                if at >= self.text.len() {
                    return None;
                }
                if self.byte(at - 1) == quote {
                    break;
                }
            }
        }
    }
}
