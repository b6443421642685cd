//! Compiled regular expressions, and their cache.

use std::cell::{OnceCell, RefCell};
use std::ops::Range;
use std::rc::Rc;

use regex_automata::meta;
use regex_automata::{Anchored, Input, MatchKind};

pub(crate) use super::translate::Options;
use super::translate::{Translated, invalid, translate};
use crate::error::{Result, SqlState};

const CACHED_MAX: usize = 32;
/// A search takes at worst the product of the lengths of text and pattern. This bounds it.
const STEPS_MAX: usize = 1 << 34;

thread_local! {
    /// The latest comes first. Each thread has its own, so matching takes no lock.
    static CACHE: RefCell<Vec<Rc<Regex>>> = const { RefCell::new(Vec::new()) };
}

pub(crate) struct Regex {
    source: String,
    options: Options,
    translated: Translated,
    /// Finds where the first match starts.
    leftmost: meta::Regex,
    /// Finds where it ends. PostgreSQL takes the longest or the shortest match, not the first
    /// alternative that matches.
    exhaustive: OnceCell<meta::Regex>,
}

/// The byte ranges of a match and of its groups.
pub(crate) struct Match {
    pub whole: Range<usize>,
    pub groups: Vec<Option<Range<usize>>>,
}

impl Match {
    /// The range of a group, counted from 1, or the whole match for 0.
    pub fn group(&self, number: usize) -> Option<Range<usize>> {
        match number {
            0 => Some(self.whole.clone()),
            _ => self.groups.get(number - 1)?.clone(),
        }
    }
}

fn build(pattern: &str, kind: MatchKind) -> Result<meta::Regex> {
    let config = meta::Config::new()
        .match_kind(kind)
        .auto_prefilter(kind == MatchKind::LeftmostFirst);
    let build = || {
        meta::Builder::new()
            .configure(config)
            .build(pattern)
            .map_err(|_| invalid("regular expression is too complex"))
    };
    // The compiler recurses over nested groups.
    stacker::maybe_grow(1 << 20, 4 << 20, build)
}

impl Regex {
    pub fn get(source: &str, options: Options) -> Result<Rc<Regex>> {
        CACHE.with_borrow_mut(|cache| {
            match cache
                .iter()
                .position(|regex| regex.options == options && regex.source == source)
            {
                Some(at) => cache[..=at].rotate_right(1),
                None => {
                    if source.len() > 1 << 20 {
                        return Err(invalid("regular expression is too complex"));
                    }
                    let translated = translate(source, options)?;
                    let leftmost = build(&translated.pattern, MatchKind::LeftmostFirst)?;
                    cache.truncate(CACHED_MAX - 1);
                    cache.insert(
                        0,
                        Rc::new(Regex {
                            source: source.into(),
                            options,
                            translated,
                            leftmost,
                            exhaustive: OnceCell::new(),
                        }),
                    );
                }
            }
            Ok(cache[0].clone())
        })
    }

    fn check_cost(&self, text: &str) -> Result<()> {
        if text.len().saturating_mul(self.source.len()) > STEPS_MAX {
            return Err(SqlState::PROGRAM_LIMIT_EXCEEDED
                .error("regular expression is too complex for this text"));
        }
        Ok(())
    }

    pub fn is_match(&self, text: &str) -> Result<bool> {
        self.check_cost(text).map(|()| self.leftmost.is_match(text))
    }

    /// The first match that starts at or after the byte `start`.
    fn find(&self, text: &str, start: usize) -> Result<Option<Match>> {
        let Some(first) = self.leftmost.find(Input::new(text).range(start..)) else {
            return Ok(None);
        };
        let exhaustive = match self.exhaustive.get() {
            Some(regex) => regex,
            None => build(&self.translated.pattern, MatchKind::All)
                .map(|regex| self.exhaustive.get_or_init(|| regex))?,
        };
        let input = Input::new(text)
            .range(first.start()..)
            .anchored(Anchored::Yes);
        let end = exhaustive
            .search_half(&input.clone().earliest(self.translated.is_lazy))
            .map_or(first.end(), |end| end.offset());
        let mut groups = Vec::new();
        if self.leftmost.captures_len() > 1 {
            let regex = if end == first.end() {
                &self.leftmost
            } else {
                exhaustive
            };
            let mut captures = regex.create_captures();
            regex.search_captures(&input.range(first.start()..end), &mut captures);
            groups.extend(
                captures
                    .iter()
                    .skip(1)
                    .map(|span| span.map(|span| span.range())),
            );
        }
        Ok(Some(Match {
            whole: first.start()..end,
            groups,
        }))
    }

    /// The matches from the byte `start` on. After an empty one, the search moves by a character.
    pub fn matches<'a>(
        &'a self,
        text: &'a str,
        start: usize,
    ) -> impl Iterator<Item = Result<Match>> + 'a {
        let mut next = Some(start);
        std::iter::from_fn(move || {
            let start = next.take()?;
            let found = self
                .check_cost(text)
                .and_then(|()| self.find(text, start))
                .transpose()?;
            if let Ok(Match { whole, .. }) = &found {
                let step = if whole.is_empty() {
                    text[whole.end..].chars().next().map(char::len_utf8)
                } else {
                    Some(0)
                };
                next = step.map(|step| whole.end + step);
            }
            Some(found)
        })
    }
}
