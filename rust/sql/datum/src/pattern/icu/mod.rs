//! Regular expressions as ICU reads and matches them. MySQL uses that library.
//!
//! A finite automaton serves most searches. Look-around and back-references need the backtracking search, and so do the
//! anchors where a text has line ends that the automaton's anchors treat otherwise.

mod classes;
mod translate;

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use regex_automata::util::syntax;
use regex_automata::{Input, MatchKind};

pub(crate) use translate::Flags;

use super::backtrack::{Goal, Program};
use super::search::{COMPILED_BYTES_MAX, Match, Searcher, too_complex};
use crate::error::{Error, Result, SqlState};
use crate::interrupt::spend;
use translate::{Needs, translate};

const LINE_ENDS: [char; 7] = ['\n', '\x0B', '\x0C', '\r', '\u{85}', '\u{2028}', '\u{2029}'];
/// So many compiled expressions are kept on a thread.
const KEPT_MAX: usize = 8;

/// How a pattern is compiled.
#[derive(Clone, PartialEq, Default)]
struct Form {
    flags: Flags,
    /// Whether the anchors are spelled out with look-around.
    has_exact_anchors: bool,
    /// If set, the named classes have only ASCII and these characters.
    alphabet: Option<String>,
    /// The letters of the text that equal several others without case, each with those.
    ligatures: Vec<(char, Vec<char>)>,
}

enum Engine {
    Automaton(Box<Searcher>),
    Backtracking(Program),
    TooLarge,
}

pub(crate) struct Regex {
    pattern: String,
    form: Form,
    engine: Engine,
    needs: Needs,
    /// The name of each group, or an empty one.
    names: Vec<String>,
}

thread_local! {
    /// The expression that was used last comes first.
    static COMPILED: RefCell<Vec<Rc<Regex>>> = const { RefCell::new(Vec::new()) };
}

/// An error with MySQL's number.
fn invalid(number: u16, fault: &str) -> Error {
    SqlState::INVALID_REGULAR_EXPRESSION
        .error(format!("invalid regular expression: {fault}"))
        .mysql(number)
}

impl Regex {
    /// A pattern in the form that can search a text.
    pub fn for_text(pattern: &str, flags: Flags, text: &str) -> Result<Rc<Regex>> {
        let mut form = Form {
            flags,
            ..Form::default()
        };
        let mut regex = Regex::compiled(pattern, &form)?;
        let Needs {
            text_end, lines, ..
        } = regex.needs;
        form.has_exact_anchors = (text_end || lines) && text.ends_with(LINE_ENDS)
            || lines && text.contains(&LINE_ENDS[1..]);
        if matches!(regex.engine, Engine::TooLarge) {
            // A class such as that of all letters is large, and a count repeats it.
            spend(text.len())?;
            let others = BTreeSet::from_iter(text.chars().filter(|char| !char.is_ascii()));
            form.alphabet = Some(others.into_iter().collect());
        }
        if (flags.ignores_case || pattern.contains("(?")) && !text.is_ascii() {
            spend(text.len())?;
            let all = text
                .chars()
                .filter_map(|of| Some((of, translate::long_fold(of)?)));
            let mut known = BTreeSet::new();
            known.extend(all);
            form.ligatures = known.into_iter().collect();
        }
        if form != regex.form {
            regex = Regex::compiled(pattern, &form)?;
        }
        Ok(regex)
    }

    fn compiled(pattern: &str, form: &Form) -> Result<Rc<Regex>> {
        let known = COMPILED.with_borrow_mut(|all| {
            let at = (all.iter()).position(|of| of.pattern == pattern && of.form == *form)?;
            all[..=at].rotate_right(1);
            Some(all[0].clone())
        });
        if let Some(regex) = known {
            return Ok(regex);
        }
        let regex = Rc::new(Regex::new(pattern, form)?);
        COMPILED.with_borrow_mut(|all| {
            all.truncate(KEPT_MAX - 1);
            all.insert(0, regex.clone());
        });
        Ok(regex)
    }

    fn new(pattern: &str, form: &Form) -> Result<Regex> {
        const WHOLE_BYTES_MAX: usize = 2 << 20;
        let mut bytes_left = match form.alphabet.is_some() || form.has_exact_anchors {
            true => COMPILED_BYTES_MAX,
            false => WHOLE_BYTES_MAX,
        };
        if pattern.len() > WHOLE_BYTES_MAX / 2 {
            return Err(too_complex(()));
        }
        let written = translate(pattern, form)?;
        let engine = if written.needs.backtracking {
            match Program::new(
                &written.pattern,
                written.roles,
                written.ignores_case,
                &mut bytes_left,
            ) {
                Err(error) if error.state() == SqlState::INVALID_REGULAR_EXPRESSION => None,
                program => Some(Engine::Backtracking(program?)),
            }
        } else {
            Searcher::new(
                &written.pattern,
                syntax::Config::new(),
                MatchKind::LeftmostFirst,
                bytes_left,
            )?
            .map(|searcher| Engine::Automaton(Box::new(searcher)))
        };
        Ok(Regex {
            pattern: pattern.to_owned(),
            form: form.clone(),
            engine: engine.unwrap_or(Engine::TooLarge),
            needs: written.needs,
            names: written.names,
        })
    }

    pub fn group_count(&self) -> usize {
        self.names.len()
    }

    /// The number of the group with a name.
    pub fn group_named(&self, name: &str) -> Option<usize> {
        let at = self.names.iter().position(|own| own == name)?;
        (!name.is_empty()).then_some(at + 1)
    }

    pub fn is_match(&self, text: &str) -> Result<bool> {
        match &self.engine {
            Engine::Automaton(searcher) => searcher.is_match(text),
            _ => Ok(self.find(text, 0, false)?.is_some()),
        }
    }

    fn find(&self, text: &str, start: usize, wants_groups: bool) -> Result<Option<Match>> {
        match &self.engine {
            Engine::Backtracking(program) => program.find(text, start..=text.len(), Goal::Any),
            Engine::Automaton(searcher) => {
                let Some(whole) = searcher.find(&Input::new(text).range(start..))? else {
                    return Ok(None);
                };
                let groups = match wants_groups {
                    true => searcher.groups(text, whole.clone())?.split_off(1),
                    false => Vec::new(),
                };
                Ok(Some(Match { whole, groups }))
            }
            Engine::TooLarge => Err(too_complex(())),
        }
    }

    /// The matches from a byte on. An empty one may come right after another.
    pub fn matches<'a>(
        &'a self,
        text: &'a str,
        start: usize,
        wants_groups: bool,
    ) -> impl Iterator<Item = Result<Match>> + 'a {
        let mut next = Some(start);
        std::iter::from_fn(move || {
            let found = self.find(text, next.take()?, wants_groups).transpose()?;
            if let Ok(Match { whole, .. }) = &found {
                next = match whole.is_empty() {
                    true => (text[whole.end..].chars().next()).map(|of| whole.end + of.len_utf8()),
                    false => Some(whole.end),
                };
            }
            Some(found)
        })
    }
}
