//! Matches the regular expressions that no finite automaton can: those with back-references or look-around.
//!
//! The library still compiles the pattern. Each such construct is written as the group `(x)`, and has a [`Role`]. The
//! search walks the NFA depth first. At the start of such a group, it tests the construct and skips the `x`. So `(a+)\1`
//! is compiled as `(a+)(x)`, with the roles `Group(0)` and `Reference(0)`.
//!
//! A branching state is tried only once for each position and each value of the groups that are referred to. That ends
//! empty loops, and makes the time polynomial. Unlike a backtracking library, the search can be interrupted, and finds the
//! longest or the shortest match.

use std::ops::Range;
use std::rc::Rc;

use aurora_unicode::lower_char;
use regex_automata::nfa::thompson::{self, NFA, State};
use regex_automata::util::primitives::StateID;
use regex_automata::util::syntax;
use rustc_hash::FxHashSet;

use super::complexity::is_quick_to_compile;
use super::search::{Match, too_complex, with_stack};
use crate::error::{Result, check_size};
use crate::interrupt::spend;
use crate::json::descend;

/// What a construct is compiled as.
pub(super) const PLACEHOLDER: &str = "(x)";

/// What a group of the compiled pattern stands for. The user's groups are counted from 0.
#[derive(Clone)]
pub(super) enum Role {
    Group(usize),
    Reference(usize),
    Look(Look, Rc<Program>),
}

#[derive(Clone, Copy)]
pub(super) struct Look {
    pub is_behind: bool,
    pub is_negated: bool,
}

/// Which of the matches that start at one position is wanted.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Goal {
    Any,
    Longest,
    Shortest,
    EndingAt(usize),
    /// None, but the search lists the ends up to this position.
    EndsUpTo(usize),
}

pub(super) struct Program {
    nfa: NFA,
    roles: Vec<Role>,
    group_count: usize,
    /// The starts and ends of the groups that are referred to, as positions in [`Slots`].
    referred_slots: Vec<usize>,
    /// No match has more bytes, unless the pattern has a back-reference.
    length_max: usize,
    ignores_case: bool,
}

/// The start and the end of each group.
type Slots = Vec<Option<usize>>;

impl Program {
    /// Takes the size of the automaton from `bytes_left`.
    pub fn new(
        pattern: &str,
        roles: Vec<Role>,
        ignores_case: bool,
        bytes_left: &mut usize,
    ) -> Result<Program> {
        spend(256 * pattern.len())?;
        let compiled = with_stack(|| {
            is_quick_to_compile(pattern, false).then_some(())?;
            let tree = syntax::parse(pattern).ok()?;
            let config = thompson::Config::new().nfa_size_limit(Some(*bytes_left));
            let nfa = thompson::Compiler::new()
                .configure(config)
                .build_from_hir(&tree)
                .ok()?;
            Some((nfa, tree.properties().maximum_len().unwrap_or(usize::MAX)))
        });
        let (nfa, length_max) = compiled.ok_or_else(|| too_complex(()))?;
        spend(16 * nfa.memory_usage())?;
        *bytes_left = bytes_left.saturating_sub(nfa.memory_usage());
        let (mut group_count, mut referred_slots) = (0, Vec::new());
        for role in &roles {
            match role {
                Role::Group(_) => group_count += 1,
                Role::Reference(group) => referred_slots.extend([2 * group, 2 * group + 1]),
                Role::Look(..) => {}
            }
        }
        referred_slots.sort_unstable();
        referred_slots.dedup();
        Ok(Program {
            nfa,
            roles,
            group_count,
            referred_slots,
            length_max,
            ignores_case,
        })
    }

    /// The match at the first of `starts` that has one.
    pub fn find(
        &self,
        text: &str,
        starts: impl Iterator<Item = usize>,
        goal: Goal,
    ) -> Result<Option<Match>> {
        let mut search = self.search(text);
        for start in starts.filter(|start| text.is_char_boundary(*start)) {
            // What failed from an earlier start fails again, but is kept only while it is likely to be met.
            if start > search.furthest || !self.referred_slots.is_empty() {
                search.tried = FxHashSet::default();
            }
            if let Some(found) = search.run(start, goal)? {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    /// The ends of all matches from the start of a range that stay within it, in ascending order.
    pub fn ends(&self, text: &str, range: Range<usize>) -> Result<Vec<usize>> {
        let mut search = self.search(text);
        search.run(range.start, Goal::EndsUpTo(range.end))?;
        search.ends.sort_unstable();
        Ok(search.ends)
    }

    fn search<'a>(&'a self, text: &'a str) -> Search<'a> {
        Search {
            program: self,
            text,
            slots: vec![None; 2 * self.group_count],
            pending: Vec::new(),
            tried: FxHashSet::default(),
            furthest: 0,
            ends: Vec::new(),
        }
    }

    fn holds(&self, look: Look, text: &str, at: usize) -> Result<bool> {
        let (reach, goal) = match look.is_behind {
            true => (self.length_max, Goal::EndingAt(at)),
            false => (0, Goal::Any),
        };
        let found = descend(|| self.find(text, (at.saturating_sub(reach)..=at).rev(), goal))?;
        Ok(found.is_some() != look.is_negated)
    }
}

enum Task {
    Visit(StateID, usize),
    /// Gives a slot its earlier value when the search backs out of a group.
    Restore(usize, Option<usize>),
}

struct Search<'a> {
    program: &'a Program,
    text: &'a str,
    slots: Slots,
    pending: Vec<Task>,
    tried: FxHashSet<(StateID, usize, Slots)>,
    /// The highest position in `tried`.
    furthest: usize,
    ends: Vec<usize>,
}

fn after_byte(state: &State, byte: u8) -> Option<StateID> {
    match state {
        State::ByteRange { trans } => trans.matches_byte(byte).then_some(trans.next),
        State::Sparse(all) => all.matches_byte(byte),
        State::Dense(all) => all.matches_byte(byte),
        _ => None,
    }
}

impl Search<'_> {
    fn run(&mut self, start: usize, goal: Goal) -> Result<Option<Match>> {
        let nfa = &self.program.nfa;
        // The ends that would be better than that of the best match so far.
        let mut wanted = match goal {
            Goal::EndingAt(end) => end..end + 1,
            Goal::EndsUpTo(end) => start..end + 1,
            _ => start..self.text.len() + 1,
        };
        let mut best = None;
        self.pending.push(Task::Visit(nfa.start_anchored(), start));
        while !wanted.is_empty()
            && let Some(task) = self.pending.pop()
        {
            spend(16 + self.slots.len())?;
            match task {
                Task::Restore(slot, value) => self.slots[slot] = value,
                Task::Visit(_, at) if at >= wanted.end => {}
                Task::Visit(id, at)
                    if at >= wanted.start && matches!(nfa.state(id), State::Match { .. }) =>
                {
                    let groups = self.slots.chunks(2).map(|ends| Some(ends[0]?..ends[1]?));
                    best = Some(Match {
                        whole: start..at,
                        groups: groups.collect(),
                    });
                    match goal {
                        Goal::Longest => wanted.start = at + 1,
                        Goal::Shortest => wanted.end = at,
                        Goal::EndsUpTo(_) => self.ends.push(at),
                        Goal::Any | Goal::EndingAt(_) => break,
                    }
                }
                Task::Visit(id, at) => self.visit(id, at)?,
            }
        }
        Ok(best)
    }

    fn visit(&mut self, id: StateID, at: usize) -> Result<()> {
        let (nfa, bytes) = (&self.program.nfa, self.text.as_bytes());
        let next = match nfa.state(id) {
            State::Union { alternates } => return self.branch(id, at, alternates),
            State::BinaryUnion { alt1, alt2 } => return self.branch(id, at, &[*alt1, *alt2]),
            State::Look { look, next } => nfa
                .look_matcher()
                .matches(*look, bytes, at)
                .then_some((*next, at)),
            State::Capture { next, slot, .. } => self.capture(slot.as_usize(), *next, at)?,
            state => bytes
                .get(at)
                .and_then(|byte| Some((after_byte(state, *byte)?, at + 1))),
        };
        self.pending
            .extend(next.map(|(id, at)| Task::Visit(id, at)));
        Ok(())
    }

    fn branch(&mut self, id: StateID, at: usize, alternatives: &[StateID]) -> Result<()> {
        let referred: Slots = self
            .program
            .referred_slots
            .iter()
            .map(|slot| self.slots[*slot])
            .collect();
        check_size(
            self.tried.len() * (64 + size_of_val(&referred[..])) + size_of_val(&self.pending[..]),
        )?;
        if self.tried.insert((id, at, referred)) {
            self.furthest = self.furthest.max(at);
            self.pending
                .extend(alternatives.iter().rev().map(|id| Task::Visit(*id, at)));
        }
        Ok(())
    }

    /// Passes the start or the end of a group of the compiled pattern, whose first two slots are the whole match.
    fn capture(
        &mut self,
        slot: usize,
        next: StateID,
        at: usize,
    ) -> Result<Option<(StateID, usize)>> {
        let (program, side) = (self.program, slot % 2);
        let end = match (
            (slot / 2).checked_sub(1).map(|index| &program.roles[index]),
            side,
        ) {
            (Some(Role::Group(group)), _) => {
                let own = 2 * group + side;
                self.pending
                    .push(Task::Restore(own, self.slots[own].replace(at)));
                return Ok(Some((next, at)));
            }
            (Some(Role::Reference(group)), 0) => self.repeated(*group, at)?,
            (Some(Role::Look(look, inner)), 0) => inner.holds(*look, self.text, at)?.then_some(at),
            _ => return Ok(Some((next, at))),
        };
        Ok(after_byte(program.nfa.state(next), b'x').zip(end))
    }

    /// Where the text of a group ends if it occurs again at a position.
    fn repeated(&self, group: usize, at: usize) -> Result<Option<usize>> {
        let (Some(start), Some(end)) = (self.slots[2 * group], self.slots[2 * group + 1]) else {
            return Ok(None);
        };
        repeated_at(
            &self.text[start..end],
            self.text,
            at,
            self.program.ignores_case,
        )
    }
}

/// Where an earlier part of a text ends if it occurs again at a position.
pub(super) fn repeated_at(
    earlier: &str,
    text: &str,
    at: usize,
    ignores_case: bool,
) -> Result<Option<usize>> {
    let mut rest = text[at..].chars();
    let is_same = |a: char, b: char| a == b || ignores_case && lower_char(a) == lower_char(b);
    let is_repeated = earlier
        .chars()
        .all(|a| rest.next().is_some_and(|b| is_same(a, b)));
    let reached = text.len() - rest.as_str().len();
    spend(reached - at).map(|()| is_repeated.then_some(reached))
}
