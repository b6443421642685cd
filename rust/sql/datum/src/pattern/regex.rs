//! Compiled regular expressions, and their cache.

use std::cell::{OnceCell, RefCell};

use std::rc::Rc;

use regex_automata::util::syntax;
use regex_automata::{Anchored, Input, MatchKind};

use super::backtrack::{Goal, Program};
use super::dissect::Dissector;
pub(crate) use super::search::Match;
use super::search::{COMPILED_BYTES_MAX, Searcher};
pub(crate) use super::translate::Options;
use super::translate::{invalid, translate};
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
    /// Whether it prefers the shortest match to the longest.
    is_lazy: bool,
    matcher: Matcher,
    dissector: Option<Dissector>,
}

enum Matcher {
    Automata(Box<Automata>),
    Backtracking(Program),
}

struct Automata {
    pattern: String,
    /// Finds where the first match starts.
    leftmost: Searcher,
    /// Finds where it ends. PostgreSQL takes the longest or the shortest match, not the first
    /// alternative that matches.
    exhaustive: OnceCell<Searcher>,
}

fn build(pattern: &str, kind: MatchKind) -> Result<Searcher> {
    Searcher::new(pattern, syntax::Config::new(), kind, COMPILED_BYTES_MAX)?
        .ok_or_else(|| invalid("regular expression is too complex"))
}

impl Regex {
    pub fn get(source: &str, options: Options) -> Result<Rc<Regex>> {
        let cached = CACHE.with_borrow_mut(|cache| {
            let is_it = |regex: &Rc<Regex>| regex.options == options && regex.source == source;
            let at = cache.iter().position(is_it)?;
            cache[..=at].rotate_right(1);
            Some(cache[0].clone())
        });
        if let Some(regex) = cached {
            return Ok(regex);
        }
        if source.len() > 1 << 20 {
            return Err(invalid("regular expression is too complex"));
        }
        let translated = translate(source, options)?;
        let regex = Rc::new(Regex {
            source: source.into(),
            options,
            is_lazy: translated.is_lazy,
            dissector: translated.dissector,
            matcher: match translated.program {
                Some(program) => Matcher::Backtracking(program),
                None => Matcher::Automata(Box::new(Automata {
                    leftmost: build(&translated.pattern, MatchKind::LeftmostFirst)?,
                    pattern: translated.pattern,
                    exhaustive: OnceCell::new(),
                })),
            },
        });
        CACHE.with_borrow_mut(|cache| {
            cache.truncate(CACHED_MAX - 1);
            cache.insert(0, regex.clone());
        });
        Ok(regex)
    }

    fn check_cost(&self, text: &str) -> Result<()> {
        if text.len().saturating_mul(self.source.len()) > STEPS_MAX {
            return Err(SqlState::PROGRAM_LIMIT_EXCEEDED
                .error("regular expression is too complex for this text"));
        }
        Ok(())
    }

    pub fn is_match(&self, text: &str) -> Result<bool> {
        self.check_cost(text)?;
        match &self.matcher {
            Matcher::Automata(automata) => automata.leftmost.is_match(text),
            Matcher::Backtracking(program) => {
                Ok(self.search(program, text, 0, Goal::Any)?.is_some())
            }
        }
    }

    /// The first match of a program. With back-references, that is the first one which can be divided among its groups.
    fn search(
        &self,
        program: &Program,
        text: &str,
        mut start: usize,
        goal: Goal,
    ) -> Result<Option<Match>> {
        let Some(dissector) = self.dissector.as_ref().filter(|of| of.may_reject()) else {
            return program.find(text, start..=text.len(), goal);
        };
        while let Some(mut found) = program.find(text, start..=text.len(), goal)? {
            if dissector.divide(text, &mut found)? {
                return Ok(Some(found));
            }
            let rejected = found.whole.end;
            let mut ends = program.ends(text, found.whole.start..text.len())?;
            ends.dedup();
            if goal == Goal::Longest {
                ends.reverse();
            }
            for end in ends.into_iter().filter(|end| *end != rejected) {
                found.whole.end = end;
                if dissector.divide(text, &mut found)? {
                    return Ok(Some(found));
                }
            }
            start = found.whole.start + 1;
        }
        Ok(None)
    }

    /// The first match that starts at or after the byte `start`.
    fn find(&self, text: &str, start: usize, with_groups: bool) -> Result<Option<Match>> {
        let goal = if self.is_lazy {
            Goal::Shortest
        } else {
            Goal::Longest
        };
        let mut found = match &self.matcher {
            Matcher::Automata(automata) => automata.find(
                text,
                start,
                self.is_lazy,
                with_groups && self.dissector.is_none(),
            )?,
            Matcher::Backtracking(program) => self.search(program, text, start, goal)?,
        };
        if with_groups
            && let (Some(found), Some(dissector)) = (&mut found, &self.dissector)
            && !dissector.may_reject()
        {
            dissector.divide(text, found)?;
        }
        Ok(found)
    }

    /// The matches from the byte `start` on. After an empty one, the search moves by a character.
    /// Their groups are valid only `with_groups`.
    pub fn matches<'a>(
        &'a self,
        text: &'a str,
        start: usize,
        with_groups: bool,
    ) -> impl Iterator<Item = Result<Match>> + 'a {
        let mut next = Some(start);
        std::iter::from_fn(move || {
            let start = next.take()?;
            let found = self
                .check_cost(text)
                .and_then(|()| self.find(text, start, with_groups))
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

impl Automata {
    fn find(
        &self,
        text: &str,
        start: usize,
        is_lazy: bool,
        with_groups: bool,
    ) -> Result<Option<Match>> {
        let Some(first) = self.leftmost.find(&Input::new(text).range(start..))? else {
            return Ok(None);
        };
        let exhaustive = match self.exhaustive.get() {
            Some(regex) => regex,
            None => build(&self.pattern, MatchKind::All)
                .map(|regex| self.exhaustive.get_or_init(|| regex))?,
        };
        let input = Input::new(text)
            .range(first.start..)
            .anchored(Anchored::Yes)
            .earliest(is_lazy);
        let whole = first.start..exhaustive.end(&input)?.unwrap_or(first.end);
        let mut groups = Vec::new();
        if with_groups && self.leftmost.group_count() > 1 {
            let regex = if whole == first {
                &self.leftmost
            } else {
                exhaustive
            };
            groups = regex.groups(text, whole.clone())?;
            groups.remove(0);
        }
        Ok(Some(Match { whole, groups }))
    }
}
