//! The parser `ngram`, for languages without spaces. The words of `hello` are `he`, `el`, `ll` and `lo`.

use super::{Clause, DEPTH_MAX, KeyOf, ROLES, Role, Word, is_in_word, too_large, words};
use crate::error::{Result, ensure};

/// A pair that contains one of InnoDB's stop words is not indexed. The other stop words are longer, or contain one of these.
const STOP_WORDS: [&str; 10] = ["a", "i", "be", "by", "de", "en", "of", "on", "or", "to"];

pub(super) struct Parser<'a> {
    key_of: KeyOf<'a>,
}

impl<'a> Parser<'a> {
    pub fn new(key_of: KeyOf<'a>) -> Parser<'a> {
        Parser { key_of }
    }

    /// Only the spaces and punctuation of ASCII separate pairs.
    pub fn pairs(&self, text: &str) -> impl Iterator<Item = Word> {
        let is_paired = |c: char| !c.is_ascii() || is_in_word(c);
        text.char_indices()
            .zip(text.chars().skip(1))
            .filter(move |((_, first), second)| is_paired(*first) && is_paired(*second))
            .map(move |((at, first), second)| {
                let pair = &text[at..at + first.len_utf8() + second.len_utf8()];
                let (first, second) = pair.split_at(first.len_utf8());
                let is_stop_word =
                    |part: &str| STOP_WORDS.iter().any(|of| part.eq_ignore_ascii_case(of));
                let is_indexed = ![pair, first, second].into_iter().any(is_stop_word);
                let key = (self.key_of)(pair, false);
                Word {
                    is_indexed: is_indexed && !key.is_empty(),
                    key,
                    is_prefix: false,
                }
            })
    }

    /// Any pair finds a row. Quotes have no meaning.
    pub fn natural(&self, text: &str) -> Clause {
        Clause::Group(
            self.pairs(text)
                .map(|pair| (Role::Optional, Clause::Word(pair)))
                .collect(),
        )
    }

    /// A search in boolean mode. It finds nothing if a parenthesis has no partner, or if it ends in the operator `+`.
    pub fn boolean(&self, mut text: &str) -> Result<Clause> {
        Ok(self
            .group(&mut text, 0)?
            .unwrap_or(Clause::Group(Vec::new())))
    }

    /// Each term is the phrase of its pairs. An operator counts only before a term, and a misplaced one is ignored.
    fn group(&self, rest: &mut &str, depth: usize) -> Result<Option<Clause>> {
        ensure(depth <= DEPTH_MAX, too_large)?;
        let (mut clauses, mut role, mut follows_space) = (Vec::new(), Role::Optional, true);
        while let Some(next) = rest.chars().next() {
            let whole = *rest;
            let text = &whole[next.len_utf8()..];
            *rest = text;
            let clause = match next {
                '(' => match self.group(rest, depth + 1)? {
                    Some(group) => group,
                    None => return Ok(None),
                },
                ')' => return Ok((depth > 0).then_some(Clause::Group(clauses))),
                '+' if follows_space && text.is_empty() => return Ok(None),
                '"' => {
                    let (phrase, after) = text.split_once('"').unwrap_or((text, ""));
                    *rest = after;
                    self.phrase(phrase)
                }
                _ if is_in_word(next) => {
                    let (term, after) =
                        whole.split_at(whole.find(|c| !is_in_word(c)).unwrap_or(whole.len()));
                    *rest = after;
                    match term.len() == next.len_utf8() && after.starts_with('*') {
                        true => Clause::Word(Word::new(term, true, self.key_of)),
                        false => self.phrase(term),
                    }
                }
                _ => {
                    match ROLES
                        .iter()
                        .find(|(mark, _)| follows_space && *mark == next)
                    {
                        Some((_, marked)) => role = *marked,
                        None => (role, follows_space) = (Role::Optional, next == ' '),
                    }
                    continue;
                }
            };
            clauses.push((role, clause));
            (role, follows_space) = (Role::Optional, false);
        }
        Ok((depth == 0).then_some(Clause::Group(clauses)))
    }

    /// A phrase begins at its first indexed pair. No document has a single character.
    fn phrase(&self, text: &str) -> Clause {
        let mut all = Vec::new();
        for word in words(text) {
            match word.chars().nth(1) {
                Some(_) => all.extend(self.pairs(word)),
                None => all.push(Word::new(word, false, self.key_of)),
            }
        }
        match all.iter().position(|of| of.is_indexed) {
            Some(first) => Clause::Phrase(all.split_off(first)),
            None => Clause::Group(Vec::new()),
        }
    }
}
