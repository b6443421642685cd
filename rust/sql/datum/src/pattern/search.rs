//! Searches with a regular expression, in a way that can be interrupted.
//!
//! A search takes at worst the product of the lengths of text and automaton, and the library's cannot be stopped. It gets
//! those for which the product is small. For the others, this module drives the library's automata itself: the lazy DFA
//! to find a match, and the NFA for its groups and for what a DFA cannot do.

use std::cell::{OnceCell, RefCell};
use std::ops::Range;
use std::rc::Rc;

use regex_automata::hybrid::dfa::{self, Cache, DFA};
use regex_automata::nfa::thompson::{self, NFA, State, WhichCaptures};
use regex_automata::util::primitives::{PatternID, StateID};
use regex_automata::util::syntax;
use regex_automata::{Anchored, Input, MatchKind, meta};

use super::complexity::is_quick_to_compile;
use crate::error::{Error, Result, SqlState, check_size};
use crate::interrupt::spend;

pub(super) const COMPILED_BYTES_MAX: usize = 10 << 20;
/// The cache of the DFA for one part of a pattern, and the least that such a DFA counts as.
const PART_CACHE_BYTES: usize = 256 << 10;
const PART_BYTES_MIN: usize = 4 << 10;
/// The most steps of a search by the library. A step is one byte in one state, and takes up to about 10 ns.
const STEPS_AT_ONCE: usize = 1 << 24;
/// No state of an NFA takes less memory.
const STATE_BYTES_MIN: usize = 16;

/// The byte ranges of a match and of its groups.
pub(crate) type Groups = Vec<Option<Range<usize>>>;

/// The byte ranges of a match and of its groups.
pub(crate) struct Match {
    pub whole: Range<usize>,
    pub groups: Groups,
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

/// The start and the end of each group.
type Slots = Rc<Vec<Option<usize>>>;

pub(crate) struct Searcher {
    pattern: String,
    syntax: syntax::Config,
    kind: MatchKind,
    library: meta::Regex,
    /// The automaton has no more states than this.
    states_max: usize,
    forward: OnceCell<Automaton>,
    backward: OnceCell<Automaton>,
}

/// The compiler recurses over nested groups.
pub(super) fn with_stack<T>(compile: impl FnOnce() -> T) -> T {
    aurora_stack::with_room(1 << 20, 4 << 20, compile)
}

pub(super) fn too_complex<E>(_: E) -> Error {
    SqlState::INVALID_REGULAR_EXPRESSION
        .error("invalid regular expression: regular expression is too complex")
}

impl Searcher {
    /// `None` if the pattern is invalid, or its automaton takes more than `bytes_max`.
    pub fn new(
        pattern: &str,
        syntax: syntax::Config,
        kind: MatchKind,
        bytes_max: usize,
    ) -> Result<Option<Searcher>> {
        spend(256 * pattern.len())?;
        let config = meta::Config::new()
            .match_kind(kind)
            .nfa_size_limit(Some(bytes_max))
            .auto_prefilter(kind == MatchKind::LeftmostFirst);
        let library = with_stack(|| {
            is_quick_to_compile(pattern, syntax.get_case_insensitive()).then_some(())?;
            let mut builder = meta::Builder::new();
            builder.configure(config).syntax(syntax).build(pattern).ok()
        });
        let Some(library) = library else {
            return Ok(None);
        };
        spend(16 * library.memory_usage())?;
        let searcher = Searcher {
            pattern: pattern.to_owned(),
            syntax,
            kind,
            states_max: library.memory_usage() / STATE_BYTES_MIN + 1,
            library,
            forward: OnceCell::new(),
            backward: OnceCell::new(),
        };
        // A search keeps the positions of all groups for each state, twice.
        if searcher.states_max * searcher.group_count() > STEPS_AT_ONCE {
            let states = searcher.automaton(false)?.states();
            check_size(4 * size_of::<usize>() * states * searcher.group_count())?;
        }
        Ok(Some(searcher))
    }

    /// The whole match counts as a group.
    pub fn group_count(&self) -> usize {
        self.library.captures_len()
    }

    /// The number of the group with a name.
    pub fn group_named(&self, name: &str) -> Option<usize> {
        (self.library.group_info()).to_index(PatternID::ZERO, name)
    }

    /// Where the first match ends.
    pub fn end(&self, input: &Input<'_>) -> Result<Option<usize>> {
        if self.is_quick(input, 1)? {
            return Ok(self.library.search_half(input).map(|end| end.offset()));
        }
        match self.automaton(false)?.run(input)? {
            Run::Ended(end) => Ok(end),
            Run::GaveUp => Ok(self.simulate(input, 1)?.and_then(|slots| slots[1])),
        }
    }

    pub fn is_match(&self, text: &str) -> Result<bool> {
        let input = Input::new(text).earliest(true);
        match self.is_quick(&input, 1)? {
            true => Ok(self.library.is_match(input)),
            false => Ok(self.end(&input)?.is_some()),
        }
    }

    /// The first match.
    pub fn find(&self, input: &Input<'_>) -> Result<Option<Range<usize>>> {
        if self.is_quick(input, 1)? {
            return Ok(self.library.search(input).map(|found| found.range()));
        }
        let Some(end) = self.end(input)? else {
            return Ok(None);
        };
        let before = input.clone().range(input.start()..end);
        match (self.automaton(true)?).run(&before.clone().anchored(Anchored::Yes))? {
            Run::Ended(start) => Ok(start.map(|start| start..end)),
            Run::GaveUp => Ok((self.simulate(&before, 1)?).and_then(|slots| span(&slots, 0))),
        }
    }

    /// The groups of a match that was found at `whole`, which is the first of them.
    pub fn groups(&self, text: &str, whole: Range<usize>) -> Result<Groups> {
        let count = self.group_count();
        if count == 1 {
            return Ok(vec![Some(whole)]);
        }
        let input = Input::new(text).range(whole).anchored(Anchored::Yes);
        if self.is_quick(&input, count)? {
            let mut captures = self.library.create_captures();
            self.library.search_captures(&input, &mut captures);
            let group = |number| captures.get_group(number).map(|span| span.range());
            return Ok((0..count).map(group).collect());
        }
        let slots = self.simulate(&input, count)?;
        let group = |number| span(slots.as_ref()?, number);
        Ok((0..count).map(group).collect())
    }

    /// Whether the library may do a search that tracks so many groups. If so, this reports its work.
    fn is_quick(&self, input: &Input<'_>, groups: usize) -> Result<bool> {
        let per_state = (input.get_span().len() + 1).saturating_mul(groups);
        let mut steps = per_state.saturating_mul(self.states_max);
        if steps > STEPS_AT_ONCE {
            steps = per_state.saturating_mul(self.automaton(false)?.states());
        }
        match steps <= STEPS_AT_ONCE {
            // Few searches come near their worst case.
            true => spend(steps / 64 + 1).map(|()| true),
            false => Ok(false),
        }
    }

    fn automaton(&self, is_backward: bool) -> Result<&Automaton> {
        let (cell, kind, captures) = match is_backward {
            // The longest match that ends at a position starts where the first match does.
            true => (&self.backward, MatchKind::All, WhichCaptures::None),
            false => (&self.forward, self.kind, WhichCaptures::All),
        };
        if let Some(automaton) = cell.get() {
            return Ok(automaton);
        }
        let config = thompson::Config::new()
            .reverse(is_backward)
            .which_captures(captures);
        let automaton = Automaton::new(
            &self.pattern,
            self.syntax,
            config,
            DFA::config().match_kind(kind),
        )?;
        Ok(cell.get_or_init(|| automaton))
    }

    /// Follows all paths through the NFA at once, in the order of their priority, and tracks the first groups.
    fn simulate(&self, input: &Input<'_>, groups: usize) -> Result<Option<Slots>> {
        let (nfa, text) = (self.automaton(false)?.nfa(), input.haystack());
        let blank: Slots = Rc::new(vec![None; 2 * groups]);
        let mut visited_at = vec![usize::MAX; nfa.states().len()];
        spend(visited_at.len())?;
        let mut stack: Vec<(StateID, Slots)> = Vec::new();
        let (mut paths, mut found) = (stack.clone(), None);
        for at in input.start()..=input.end() {
            let may_start =
                found.is_none() && (at == input.start() || !input.get_anchored().is_anchored());
            if may_start && input.is_char_boundary(at) {
                paths.push((nfa.start_anchored(), blank.clone()));
            } else if !may_start && paths.is_empty() {
                break;
            }
            let byte = text[..input.end()].get(at).copied();
            stack.extend(paths.drain(..).rev());
            while let Some((id, mut slots)) = stack.pop() {
                if std::mem::replace(&mut visited_at[id.as_usize()], at) == at {
                    continue;
                }
                spend(8 + groups)?;
                let mut after_byte = None;
                match nfa.state(id) {
                    State::ByteRange { trans } => {
                        after_byte = byte.filter(|b| trans.matches_byte(*b)).map(|_| trans.next);
                    }
                    State::Sparse(all) => after_byte = byte.and_then(|b| all.matches_byte(b)),
                    State::Dense(all) => after_byte = byte.and_then(|b| all.matches_byte(b)),
                    State::Look { look, next } if nfa.look_matcher().matches(*look, text, at) => {
                        stack.push((*next, slots.clone()));
                    }
                    State::Look { .. } | State::Fail => {}
                    State::Union { alternates } => {
                        stack.extend(alternates.iter().rev().map(|id| (*id, slots.clone())));
                    }
                    State::BinaryUnion { alt1, alt2 } => {
                        stack.extend([(*alt2, slots.clone()), (*alt1, slots.clone())]);
                    }
                    State::Capture { next, slot, .. } => {
                        if slot.as_usize() < slots.len() {
                            Rc::make_mut(&mut slots)[slot.as_usize()] = Some(at);
                        }
                        stack.push((*next, slots.clone()));
                    }
                    State::Match { .. } if input.get_earliest() => return Ok(Some(slots)),
                    State::Match { .. } => {
                        found = Some(slots.clone());
                        if self.kind == MatchKind::LeftmostFirst {
                            stack.clear();
                        }
                    }
                }
                paths.extend(after_byte.map(|next| (next, slots)));
            }
        }
        Ok(found)
    }
}

fn span(slots: &Slots, group: usize) -> Option<Range<usize>> {
    Some(slots[2 * group]?..slots[2 * group + 1]?)
}

pub(super) struct Automaton {
    dfa: DFA,
    /// A search takes it, because a signal handler may start another while it is interrupted.
    cache: RefCell<Option<Box<Cache>>>,
}

enum Run {
    /// The position at which the DFA was last in a match.
    Ended(Option<usize>),
    /// A DFA cannot tell a word boundary next to a character outside of ASCII.
    GaveUp,
}

impl Automaton {
    fn new(
        pattern: &str,
        syntax: syntax::Config,
        nfa_config: thompson::Config,
        config: dfa::Config,
    ) -> Result<Automaton> {
        let nfa = with_stack(|| {
            let mut compiler = thompson::Compiler::new();
            let compiler = compiler.configure(nfa_config).syntax(syntax);
            compiler.build(pattern).map_err(too_complex)
        })?;
        spend(16 * nfa.memory_usage())?;
        let config = config
            .unicode_word_boundary(true)
            .skip_cache_capacity_check(true);
        let dfa = DFA::builder().configure(config).build_from_nfa(nfa);
        Ok(Automaton {
            dfa: dfa.map_err(too_complex)?,
            cache: RefCell::new(None),
        })
    }

    /// An automaton for [`Automaton::each_end`]. Takes its size from `bytes_left`.
    pub fn of_part(pattern: &str, bytes_left: &mut usize) -> Result<Automaton> {
        spend(256 * pattern.len())?;
        let nfa_config = thompson::Config::new()
            .which_captures(WhichCaptures::None)
            .nfa_size_limit(Some(*bytes_left));
        let config = DFA::config()
            .match_kind(MatchKind::All)
            .cache_capacity(PART_CACHE_BYTES);
        let automaton = Automaton::new(pattern, syntax::Config::new(), nfa_config, config)?;
        *bytes_left = bytes_left.saturating_sub(automaton.nfa().memory_usage().max(PART_BYTES_MIN));
        Ok(automaton)
    }

    fn nfa(&self) -> &NFA {
        self.dfa.get_nfa()
    }

    fn states(&self) -> usize {
        self.nfa().states().len()
    }

    fn run(&self, input: &Input<'_>) -> Result<Run> {
        let mut found = None;
        let has_ended = self.each_end(input, |at| {
            found = Some(at);
            !input.get_earliest()
        })?;
        Ok(
            match has_ended && found.is_none_or(|at| input.is_char_boundary(at)) {
                true => Run::Ended(found),
                false => Run::GaveUp,
            },
        )
    }

    /// Visits each position at which the DFA is in a match, until `visit` returns false. Returns false if it gave up.
    pub fn each_end(&self, input: &Input<'_>, visit: impl FnMut(usize) -> bool) -> Result<bool> {
        let mut cache = (self.cache.take()).unwrap_or_else(|| Box::new(self.dfa.create_cache()));
        let has_ended = self.run_with(&mut cache, input, visit);
        self.cache.replace(Some(cache));
        has_ended
    }

    fn run_with(
        &self,
        cache: &mut Cache,
        input: &Input<'_>,
        mut visit: impl FnMut(usize) -> bool,
    ) -> Result<bool> {
        let (dfa, text, is_backward) = (&self.dfa, input.haystack(), self.nfa().is_reverse());
        let started = match is_backward {
            true => dfa.start_state_reverse(cache, input),
            false => dfa.start_state_forward(cache, input),
        };
        let Ok(mut state) = started else {
            return Ok(false);
        };
        // A byte that leads to a new state of the DFA may visit every state of the NFA.
        let bytes_at_once = (STEPS_AT_ONCE / 16 / self.states()).max(1);
        let mut bytes_left = bytes_at_once;
        // A match shows one byte late, so the byte beyond the range is read too.
        for count in 0..=input.get_span().len() {
            bytes_left -= 1;
            if bytes_left == 0 {
                spend(STEPS_AT_ONCE)?;
                bytes_left = bytes_at_once;
            }
            let (at, byte) = match is_backward {
                true => (input.end() - count, text[..input.end() - count].last()),
                false => (input.start() + count, text.get(input.start() + count)),
            };
            let next = match byte {
                Some(byte) => dfa.next_state(cache, state, *byte),
                None => dfa.next_eoi_state(cache, state),
            };
            state = match next {
                Ok(next) if !next.is_tagged() => next,
                Ok(next) if next.is_match() && visit(at) => next,
                Ok(next) if next.is_match() || next.is_dead() => break,
                _ => return Ok(false),
            };
        }
        spend((bytes_at_once - bytes_left + 1) * self.states())?;
        Ok(true)
    }
}
