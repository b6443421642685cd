//! MySQL's `MATCH ... AGAINST`, with InnoDB's words and relevance.
//!
//! Words compare by their collation, so the caller supplies their keys. A document is a `bytea` that lists its words:
//!
//! ```text
//! whether it is indexed (1 byte) | length of the key (2 bytes) | key
//! ```
//!
//! An empty key ends a column.

mod ngram;

use std::collections::BTreeSet;

use super::{KeyCondition, KeyQuery, Keys};
use crate::error::{Error, Result, SqlState, check_size, ensure};
use crate::interrupt::spend;
use crate::text_search::tokens::is_alphanumeric;
use crate::time::Context;
use crate::types::Type;
use crate::value::Datum;
use crate::value::custom::CustomValue;

// InnoDB's defaults. Indexes depend on them.
const WORD_CHARS_MIN: usize = 3;
const WORD_CHARS_MAX: usize = 84;
#[rustfmt::skip]
const STOP_WORDS: [&str; 18] = [
    "about", "are", "com", "for", "from", "how", "that", "the", "this", "und", "was", "what", "when", "where", "who",
    "will", "with", "www",
];

const SEARCH_BYTES_MAX: usize = 64 << 10;
const DEPTH_MAX: usize = 32;

/// Gives the collation key of a word. With `true`, it gives the start of the keys of all words with that prefix.
pub type KeyOf<'a> = &'a dyn Fn(&str, bool) -> Vec<u8>;

/// How an index splits a text.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Splitting {
    /// Into words.
    Words,
    /// Into overlapping pairs of characters, as `WITH PARSER ngram` asks.
    Ngrams,
}

fn is_in_word(c: char) -> bool {
    c == '_' || is_alphanumeric(c)
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c| !is_in_word(c))
        .filter(|word| !word.is_empty())
}

/// A word of a search.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Word {
    /// Its key in the index.
    pub key: Vec<u8>,
    /// Whether it stands for all words that begin so.
    pub is_prefix: bool,
    is_indexed: bool,
}

impl Word {
    fn new(text: &str, is_prefix: bool, key_of: KeyOf<'_>) -> Word {
        // The cut bounds the key, and leaves the word too long to be indexed.
        let text = text
            .char_indices()
            .nth(WORD_CHARS_MAX + 1)
            .map_or(text, |(end, _)| &text[..end]);
        let is_indexed = is_prefix
            || (WORD_CHARS_MIN..=WORD_CHARS_MAX).contains(&text.chars().count())
                && !STOP_WORDS.iter().any(|of| text.eq_ignore_ascii_case(of));
        Word {
            key: key_of(text, is_prefix),
            is_prefix,
            is_indexed,
        }
    }

    /// How often a document has it. InnoDB counts only the first word in its index that has a prefix.
    fn frequency(&self, document: &[Token<'_>]) -> usize {
        let found = document.iter().filter(|of| {
            of.is_indexed
                && if self.is_prefix {
                    of.key.starts_with(&self.key)
                } else {
                    of.key == self.key
                }
        });
        let first = found.clone().map(|of| of.key).min();
        first.map_or(0, |first| found.filter(|of| of.key == first).count())
    }

    fn condition(&self) -> KeyCondition {
        if self.is_prefix {
            KeyCondition::Prefix(self.key.clone())
        } else {
            KeyCondition::Key(self.key.clone())
        }
    }
}

/// A word of a document.
struct Token<'a> {
    key: &'a [u8],
    is_indexed: bool,
}

/// The document of the columns of one row, which are strings or null.
pub fn document(columns: &[Datum], splitting: Splitting, key_of: KeyOf<'_>) -> Result<Datum> {
    let mut out = Vec::new();
    for text in crate::value::strings(columns) {
        let add = |word: Word| {
            spend(word.key.len())?;
            out.push(u8::from(word.is_indexed));
            out.extend((word.key.len() as u16).to_le_bytes());
            out.extend(word.key);
            check_size(out.len())
        };
        match splitting {
            Splitting::Words => words(text)
                .map(|of| Word::new(of, false, key_of))
                .try_for_each(add)?,
            Splitting::Ngrams => ngram::Parser::new(key_of).pairs(text).try_for_each(add)?,
        }
        out.extend([0; 3]);
    }
    Datum::long_bytes(out)
}

fn tokens(document: &Datum) -> impl Iterator<Item = Token<'_>> {
    let mut rest = document.bytes();
    std::iter::from_fn(move || {
        let (&[is_indexed, low, high], tail) = rest.split_first_chunk::<3>()?;
        let key;
        (key, rest) = tail.split_at_checked(u16::from_le_bytes([low, high]).into())?;
        Some(Token {
            key,
            is_indexed: is_indexed != 0,
        })
    })
}

pub(super) fn word_keys(document: &Datum, keys: &mut Keys) -> Result<()> {
    tokens(document)
        .filter(|of| of.is_indexed)
        .for_each(|of| keys.push(of.key));
    Ok(())
}

pub(super) fn key_query(_: &Context, a: &[Datum]) -> Result<KeyQuery> {
    Ok(a[0].get::<Search>().root.key_query())
}

/// The operator before a clause.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Role {
    Optional,
    /// `+`
    Required,
    /// `-`
    Excluded,
    /// `>`
    Raising,
    /// `<`
    Lowering,
    /// `~` lowers the relevance of the rows that earlier clauses have found, and finds none itself.
    Noise,
}

const ROLES: [(char, Role); 5] = [
    ('+', Role::Required),
    ('-', Role::Excluded),
    ('>', Role::Raising),
    ('<', Role::Lowering),
    ('~', Role::Noise),
];

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Clause {
    /// Any of many words, which are sorted.
    Any(Vec<Word>),
    Word(Word),
    Phrase(Vec<Word>),
    /// All these words, in any order, within a stretch of so many words.
    Near(Vec<Word>, usize),
    Group(Vec<(Role, Clause)>),
}

impl Clause {
    /// If the document matches, what the operators add to its relevance. The words that count are added to `found`.
    fn test<'s>(
        &'s self,
        document: &[Token<'_>],
        found: &mut Vec<&'s Word>,
    ) -> Result<Option<f32>> {
        spend(document.len())?;
        let (words, holds) = match self {
            Clause::Word(word) => (std::slice::from_ref(word), word.frequency(document) > 0),
            Clause::Phrase(words) => {
                let is_phrase = |stretch: &[Token<'_>]| {
                    stretch[0].is_indexed && stretch.iter().zip(words).all(|(a, b)| a.key == b.key)
                };
                (&words[..], document.windows(words.len()).any(is_phrase))
            }
            Clause::Near(words, length) => (&words[..], are_near(words, *length, document)?),
            Clause::Any(words) => {
                let place =
                    |token: &Token<'_>| words.binary_search_by(|of| of.key[..].cmp(token.key)).ok();
                let before = found.len();
                found.extend(
                    document
                        .iter()
                        .filter(|of| of.is_indexed)
                        .filter_map(place)
                        .map(|at| &words[at]),
                );
                return Ok((found.len() > before).then_some(0.0));
            }
            Clause::Group(clauses) => return test_group(clauses, document, found),
        };
        found.extend(words.iter().filter(|_| holds));
        Ok(holds.then_some(0.0))
    }

    fn key_query(&self) -> KeyQuery {
        let clauses = match self {
            Clause::Word(word) => return KeyQuery::exact(word.condition()),
            Clause::Phrase(words) | Clause::Near(words, _) => {
                return KeyQuery::lossy(KeyCondition::And(
                    words
                        .iter()
                        .filter(|of| of.is_indexed)
                        .map(Word::condition)
                        .collect(),
                ));
            }
            Clause::Any(words) => {
                return KeyQuery::exact(KeyCondition::Or(
                    words.iter().map(Word::condition).collect(),
                ));
            }
            Clause::Group(clauses) => clauses,
        };
        let (mut required, mut optional, mut excluded, mut recheck) =
            (Vec::new(), Vec::new(), Vec::new(), false);
        for (role, clause) in clauses {
            let part = clause.key_query();
            recheck |= part.recheck;
            match role {
                Role::Required => required.push(part.condition),
                Role::Excluded if !part.recheck => excluded.push(part.condition),
                Role::Excluded | Role::Noise => {}
                Role::Optional | Role::Raising | Role::Lowering => optional.push(part.condition),
            }
        }
        let mut condition = if required.is_empty() {
            KeyCondition::Or(optional)
        } else {
            KeyCondition::And(required)
        };
        if !excluded.is_empty() {
            condition =
                KeyCondition::Except(Box::new(condition), Box::new(KeyCondition::Or(excluded)));
        }
        KeyQuery { condition, recheck }
    }

    fn add_words(&self, all: &mut Vec<Word>) {
        match self {
            Clause::Word(word) => all.push(word.clone()),
            Clause::Phrase(words) | Clause::Near(words, _) | Clause::Any(words) => {
                all.extend_from_slice(words)
            }
            Clause::Group(clauses) => clauses.iter().for_each(|(_, of)| of.add_words(all)),
        }
    }
}

fn test_group<'s>(
    clauses: &'s [(Role, Clause)],
    document: &[Token<'_>],
    found: &mut Vec<&'s Word>,
) -> Result<Option<f32>> {
    let (mut total, start) = (None::<f32>, found.len());
    // InnoDB applies the required clauses last.
    let with_requirement = |wanted: bool| {
        clauses
            .iter()
            .filter(move |(role, _)| (*role == Role::Required) == wanted)
    };
    for (role, clause) in with_requirement(false).chain(with_requirement(true)) {
        if *role == Role::Noise && total.is_none() {
            continue;
        }
        let change = match (role, clause.test(document, found)?) {
            (Role::Required, None) | (Role::Excluded, Some(_)) => {
                found.truncate(start);
                return Ok(None);
            }
            (_, None) => continue,
            (Role::Raising, Some(own)) => own + 1.0,
            (Role::Lowering | Role::Noise, Some(own)) => own - 1.0,
            (_, Some(own)) => own,
        };
        total = Some((total.unwrap_or(0.0) + change).clamp(-1.0, 1.0));
    }
    Ok(total)
}

fn are_near(words: &[Word], length: usize, document: &[Token<'_>]) -> Result<bool> {
    let mut latest = vec![None; words.len()];
    for (at, token) in document.iter().filter(|of| !of.key.is_empty()).enumerate() {
        spend(words.len())?;
        for (seen, _) in latest
            .iter_mut()
            .zip(words)
            .filter(|(_, word)| token.is_indexed && word.key == token.key)
        {
            *seen = Some(at);
        }
        if latest
            .iter()
            .all(|seen| seen.is_some_and(|seen: usize| at - seen < length))
        {
            return Ok(true);
        }
    }
    Ok(false)
}

struct Parser<'a> {
    rest: &'a str,
    key_of: KeyOf<'a>,
}

impl<'a> Parser<'a> {
    fn unexpected(&self) -> Error {
        let what = self
            .rest
            .chars()
            .next()
            .map_or("$end".to_owned(), |c| format!("'{c}'"));
        SqlState::SYNTAX_ERROR
            .error(format!(
                "syntax error, unexpected {what} in the text after AGAINST"
            ))
            .mysql(1064)
    }

    fn take(&mut self, mark: char) -> bool {
        self.rest = self.rest.trim_start_matches([' ', '\t', '\n', '%']);
        self.rest
            .strip_prefix(mark)
            .map(|rest| self.rest = rest)
            .is_some()
    }

    fn take_until(&mut self, is_end: fn(char) -> bool) -> &'a str {
        let taken;
        (taken, self.rest) = self
            .rest
            .split_at(self.rest.find(is_end).unwrap_or(self.rest.len()));
        taken
    }

    /// The text between quotes. A quote without a partner is skipped.
    fn quoted(&mut self) -> Option<&'a str> {
        let (text, rest) = self.take('"').then_some(self.rest)?.split_once('"')?;
        self.rest = rest;
        Some(text)
    }

    /// A phrase begins at its first indexed word.
    fn phrase(&self, text: &str, length: usize) -> Clause {
        let mut words = Vec::from_iter(
            words(text)
                .map(|of| Word::new(of, false, self.key_of))
                .skip_while(|of| !of.is_indexed),
        );
        words.retain(|of| of.is_indexed || length == 0);
        match length {
            _ if words.is_empty() => Clause::Group(Vec::new()),
            0 => Clause::Phrase(words),
            _ => Clause::Near(words, length),
        }
    }

    fn natural(&mut self) -> Clause {
        let mut clauses = Vec::new();
        while !self.rest.is_empty() {
            let plain = self.take_until(|c| c == '"');
            clauses.extend(words(plain).map(|of| Clause::Word(Word::new(of, false, self.key_of))));
            clauses.extend(self.quoted().map(|text| self.phrase(text, 0)));
        }
        Clause::Group(clauses.into_iter().map(|of| (Role::Optional, of)).collect())
    }

    fn boolean(&mut self, depth: usize) -> Result<Clause> {
        ensure(depth <= DEPTH_MAX, too_large)?;
        let mut clauses = Vec::new();
        loop {
            let role = ROLES
                .into_iter()
                .find(|(mark, _)| self.take(*mark))
                .map_or(Role::Optional, |of| of.1);
            let before = self.rest.len();
            if let Some(text) = self.quoted() {
                let length = match self.take('@') {
                    true => self
                        .take_until(|c| !c.is_ascii_digit() && c != ' ')
                        .trim()
                        .parse()
                        .map_err(|_| self.unexpected())?,
                    false => 0,
                };
                clauses.extend((!text.is_empty()).then(|| (role, self.phrase(text, length))));
            } else if role == Role::Optional && self.rest.len() < before {
                // An operator may follow the quote that was skipped.
                continue;
            } else if self.take('(') {
                clauses.push((role, self.boolean(depth + 1)?));
            } else if role == Role::Optional
                && (if depth == 0 {
                    self.rest.is_empty()
                } else {
                    self.take(')')
                })
            {
                return Ok(Clause::Group(clauses));
            } else {
                while self.take('*') {}
                let term = self.take_until(|c| "\" \n*()+-<>~@%".contains(c));
                ensure(!term.is_empty(), || self.unexpected())?;
                let (is_prefix, mut words) = (self.take('*'), words(term).peekable());
                while let Some(word) = words.next() {
                    clauses.push((
                        role,
                        Clause::Word(Word::new(
                            word,
                            is_prefix && words.peek().is_none(),
                            self.key_of,
                        )),
                    ));
                }
            }
        }
    }
}

fn too_large() -> Error {
    SqlState::PROGRAM_LIMIT_EXCEEDED.error(format!("the text after AGAINST is too large (max {SEARCH_BYTES_MAX} bytes and {DEPTH_MAX} levels of parentheses)"))
}

/// The text after `AGAINST`, parsed. It is only ever an argument of a function, so it has no SQL type of its own.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Search {
    text: String,
    root: Clause,
    /// Its distinct words, sorted, each with how often it is written.
    pub words: Vec<(Word, usize)>,
}

impl Search {
    /// Reads a search in natural language mode or in boolean mode.
    pub fn parse(
        text: &str,
        is_boolean: bool,
        splitting: Splitting,
        key_of: KeyOf<'_>,
    ) -> Result<Search> {
        ensure(text.len() <= SEARCH_BYTES_MAX, too_large)?;
        let mut parser = Parser { rest: text, key_of };
        let root = match (splitting, is_boolean) {
            (Splitting::Words, true) => parser.boolean(0)?,
            (Splitting::Words, false) => parser.natural(),
            (Splitting::Ngrams, true) => ngram::Parser::new(key_of).boolean(text)?,
            (Splitting::Ngrams, false) => ngram::Parser::new(key_of).natural(text),
        };
        Ok(Search::new(text, root))
    }

    /// The second search of `WITH QUERY EXPANSION`, which also has the other words of the documents that this one has found.
    #[must_use]
    pub fn expanded(&self, documents: &Datum) -> Search {
        let mut keys = BTreeSet::new();
        keys.extend(
            tokens(documents)
                .filter(|of| of.is_indexed)
                .map(|of| of.key),
        );
        for (word, _) in &self.words {
            keys.remove(&word.key[..]);
        }
        let added = keys.into_iter().map(|key| Word {
            key: key.to_vec(),
            is_prefix: false,
            is_indexed: true,
        });
        let clauses = [self.root.clone(), Clause::Any(added.collect())];
        Search::new(
            &self.text,
            Clause::Group(clauses.map(|of| (Role::Optional, of)).into()),
        )
    }

    fn new(text: &str, root: Clause) -> Search {
        let mut all = Vec::new();
        root.add_words(&mut all);
        all.sort_unstable();
        let words = all
            .chunk_by(Word::eq)
            .map(|equal| (equal[0].clone(), equal.len()))
            .collect();
        Search {
            text: text.to_owned(),
            root,
            words,
        }
    }

    /// Whether it finds a [`document`].
    pub fn matches(&self, document: &Datum) -> Result<bool> {
        Ok(self
            .root
            .test(&Vec::from_iter(tokens(document)), &mut Vec::new())?
            .is_some())
    }

    /// The sum of TF * IDF² over the words that are found. `shares` has the share of all rows for each of [`Search::words`].
    pub fn relevance(&self, document: &Datum, shares: &[f64]) -> Result<f32> {
        // A word that every row has still counts a little.
        const COMMONEST: f64 = 1.0001;
        let (document, mut found) = (Vec::from_iter(tokens(document)), Vec::new());
        let mut relevance = self.root.test(&document, &mut found)?.unwrap_or(0.0);
        let mut is_counted = vec![false; self.words.len()];
        for word in found {
            if let Ok(at) = self.words.binary_search_by(|of| of.0.cmp(word))
                && !std::mem::replace(&mut is_counted[at], true)
            {
                // InnoDB counts the rows of a word again each time that the search repeats it.
                let share = shares[at] * self.words[at].1 as f64;
                let idf = libm::log10(if (share - 1.0).abs() < f64::EPSILON {
                    COMMONEST
                } else {
                    1.0 / share
                });
                relevance += (word.frequency(&document) as f64 * idf * idf) as f32;
            }
        }
        Ok(relevance)
    }
}

impl CustomValue for Search {
    fn ty(&self) -> Type {
        Type::Bytea
    }

    fn text(&self, _: &Context) -> Result<String> {
        Ok(self.text.clone())
    }

    fn sort_key(&self, _: &mut Vec<u8>) -> Result<()> {
        Err(Error::unsupported("a key on the text after AGAINST"))
    }
}
