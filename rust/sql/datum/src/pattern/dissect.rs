//! Divides a match among its groups, as PostgreSQL does.
//!
//! The library takes the first alternative that leads to a match. PostgreSQL gives each part, from left to right, the
//! longest or shortest text that lets the rest match. For `(a|ab)(.*)` on `abc`, the first group is `a` in the library
//! and `ab` here. Each part gets an automaton of its own, which tells where the part can end. No automaton can
//! tell that for a part with a back-reference, so there each division is tried in the order of the preferences.

use std::cell::{Cell, OnceCell, RefCell};
use std::ops::{Range, RangeInclusive};
use std::rc::Rc;

use regex_automata::{Anchored, Input};
use rustc_hash::{FxHashMap, FxHashSet};

use super::backtrack::{Program, Role, repeated_at};
use super::outline::{Counts, Mark, Part, Shape};
use super::search::{Automaton, COMPILED_BYTES_MAX, Groups, Match};
use crate::error::{Result, check_size};
use crate::interrupt::spend;
use crate::json::descend;

/// The text of a part.
type Source = (Range<Mark>, Option<Counts>);

pub(super) struct Dissector {
    root: Part,
    /// The translated pattern. Its options come before the root.
    pattern: String,
    roles: Vec<Role>,
    group_count: usize,
    ignores_case: bool,
    compiled: RefCell<FxHashMap<Source, Rc<Compiled>>>,
    /// The memory that further automata may take.
    bytes_left: Cell<usize>,
}

struct Compiled {
    /// `None` if the part has look-around.
    automaton: Option<Automaton>,
    /// For what a DFA cannot do.
    program: OnceCell<Program>,
}

/// The text that one part of a sequence, or one round of a repetition, has for now.
struct Piece {
    range: Range<usize>,
    /// Its remaining ends, the best last. They are listed only once the first has failed.
    others: Option<Vec<usize>>,
}

/// The positions within a range that lie between two characters.
fn boundaries(text: &str, range: RangeInclusive<usize>) -> Result<Vec<usize>> {
    spend(range.end() - range.start())?;
    Ok(range.filter(|at| text.is_char_boundary(*at)).collect())
}

impl Dissector {
    pub fn new(
        root: Part,
        pattern: String,
        roles: Vec<Role>,
        (group_count, ignores_case): (usize, bool),
    ) -> Dissector {
        Dissector {
            root,
            pattern,
            roles,
            group_count,
            ignores_case,
            compiled: RefCell::default(),
            bytes_left: Cell::new(4 * COMPILED_BYTES_MAX),
        }
    }

    /// Whether the pattern has a back-reference, so that [`Dissector::divide`] may reject what a search has found.
    pub fn may_reject(&self) -> bool {
        self.root.refers
    }

    /// Gives a match its groups. Returns false if only a division that PostgreSQL never tries would fit.
    pub fn divide(&self, text: &str, found: &mut Match) -> Result<bool> {
        let (mut groups, whole) = (vec![None; self.group_count], found.whole.clone());
        if !self.root.refers {
            self.assign(&self.root, text, whole, &mut groups)?;
        } else if !self.try_part(&self.root, text, whole, &mut groups)? {
            return Ok(false);
        }
        found.groups = groups;
        Ok(true)
    }

    /// Sets the groups within a part if it matches the range, given the groups so far.
    fn try_part(
        &self,
        part: &Part,
        text: &str,
        range: Range<usize>,
        groups: &mut Groups,
    ) -> Result<bool> {
        let Range { start, end } = range;
        spend(16 + groups.len())?;
        let before = groups.clone();
        let fits = descend(|| match &part.shape {
            Shape::Reference(group) => {
                Ok(self.repeated(text, &groups[*group], &range)? == Some(end))
            }
            Shape::References(group, counts) => {
                let ends = self.repeated_ends(text, (&groups[*group], *counts), &range)?;
                Ok(ends.last() == Some(&end))
            }
            Shape::Rounds(inner, counts) => self.try_rounds((inner, *counts), text, range, groups),
            Shape::Group(group, inner) if part.refers => {
                let fits = self.try_part(inner, text, range, groups)?;
                groups[*group] = Some(start..end);
                Ok(fits)
            }
            Shape::Choice(branches) if part.refers => {
                for branch in branches {
                    if self.try_part(branch, text, start..end, groups)? {
                        return Ok(true);
                    }
                }
                Ok(false)
            }
            Shape::Sequence(parts) if part.refers => self.try_sequence(parts, text, range, groups),
            _ if self.best_end(part, text, start, end..=end)?.is_none() => Ok(false),
            _ => self.assign(part, text, range, groups).map(|()| true),
        })?;
        if !fits {
            *groups = before;
        }
        Ok(fits)
    }

    fn try_sequence(
        &self,
        parts: &[Part],
        text: &str,
        range: Range<usize>,
        groups: &mut Groups,
    ) -> Result<bool> {
        let [first, rest @ ..] = parts else {
            return Ok(range.is_empty());
        };
        if rest.is_empty() {
            return self.try_part(first, text, range, groups);
        }
        let before = groups.clone();
        for middle in self.possible_ends(first, text, &range, groups)? {
            // The ends of a plain part are exact.
            if (!first.has_groups() || self.try_part(first, text, range.start..middle, groups)?)
                && descend(|| self.try_sequence(rest, text, middle..range.end, groups))?
            {
                return Ok(true);
            }
            groups.clone_from(&before);
        }
        Ok(false)
    }

    fn try_rounds(
        &self,
        (part, Counts { min, max }): (&Part, Counts),
        text: &str,
        range: Range<usize>,
        groups: &mut Groups,
    ) -> Result<bool> {
        if range.is_empty() && min == 0 && part.is_lazy() {
            return Ok(true);
        }
        // A round does not see the groups of the one before, so only its start and its number decide what can follow.
        let mut before = groups.clone();
        self.groups_of(part).for_each(|group| before[group] = None);
        let state = |count: usize, start: usize| (count.min(max.unwrap_or(min)), start);
        let round = |start: usize| -> Result<(usize, Vec<usize>)> {
            let mut ends = self.possible_ends(part, text, &(start..range.end), &before)?;
            ends.reverse();
            Ok((start, ends))
        };
        let (mut rounds, mut tried) = (vec![round(range.start)?], FxHashSet::default());
        let mut listed = rounds[0].1.len();
        loop {
            check_size(size_of::<usize>() * (listed + 8 * tried.len()))?;
            let count = rounds.len();
            let Some((start, ends)) = rounds.last_mut() else {
                return Ok(range.is_empty() && min == 0);
            };
            let (start, Some(end)) = (*start, ends.pop()) else {
                rounds.pop();
                continue;
            };
            listed -= 1;
            // A round may be empty only if the text is too short for those that must follow.
            let is_allowed = match end == range.end {
                true => count >= min,
                false => max != Some(count) && (end > start || min >= count + (range.end - start)),
            };
            if !is_allowed || tried.contains(&state(count, end)) {
                continue;
            }
            let mut own = before.clone();
            if !self.try_part(part, text, start..end, &mut own)? {
                continue;
            }
            if end == range.end {
                *groups = own;
                return Ok(true);
            }
            tried.insert(state(count, end));
            let next = round(end)?;
            listed += next.1.len();
            rounds.push(next);
        }
    }

    /// Where a part that begins a range may end, the best first.
    fn possible_ends(
        &self,
        part: &Part,
        text: &str,
        range: &Range<usize>,
        groups: &Groups,
    ) -> Result<Vec<usize>> {
        check_size(size_of::<usize>() * range.len())?;
        let mut ends = self.reach((part, part), text, range, groups)?;
        if !part.is_lazy() {
            ends.reverse();
        }
        Ok(ends)
    }

    /// The same in ascending order, for a part within `whole`. Those of a part with a back-reference may be too many,
    /// because the groups within `whole` are not known yet.
    fn reach(
        &self,
        (part, whole): (&Part, &Part),
        text: &str,
        range: &Range<usize>,
        groups: &Groups,
    ) -> Result<Vec<usize>> {
        let (allowed, mut ends) = (range.start..=range.end, Vec::new());
        let is_known = |group: usize| self.groups_of(whole).all(|own| own != group);
        let within = |inner: &Part, start: usize| {
            descend(|| self.reach((inner, whole), text, &(start..range.end), groups))
        };
        spend(16)?;
        match &part.shape {
            _ if !part.refers => self.each_end(part, text, range.start, allowed, |end| {
                ends.push(end);
                true
            })?,
            Shape::Reference(group) if is_known(*group) => {
                ends.extend(self.repeated(text, &groups[*group], range)?);
            }
            Shape::References(group, counts) if is_known(*group) => {
                ends = self.repeated_ends(text, (&groups[*group], *counts), range)?;
            }
            Shape::Group(_, inner) => ends = within(inner, range.start)?,
            Shape::Choice(branches) => {
                for branch in branches {
                    ends.extend(within(branch, range.start)?);
                }
                ends.sort_unstable();
                ends.dedup();
            }
            Shape::Sequence(parts) => {
                ends.push(range.start);
                for inner in parts {
                    ends = match ends[..] {
                        [] => break,
                        [only] => within(inner, only)?,
                        // Following each would take quadratic time.
                        [first, ..] => boundaries(text, first..=range.end)?,
                    };
                }
            }
            _ => ends = boundaries(text, allowed)?,
        }
        Ok(ends)
    }

    /// Where the text of a group ends if it begins a range again.
    fn repeated(
        &self,
        text: &str,
        group: &Option<Range<usize>>,
        range: &Range<usize>,
    ) -> Result<Option<usize>> {
        let Some(group) = group.clone() else {
            return Ok(None);
        };
        let (earlier, within) = (&text[group], &text[..range.end]);
        repeated_at(earlier, within, range.start, self.ignores_case)
    }

    /// The same for each allowed number of copies, in ascending order. An unset group has none, not even for zero copies.
    fn repeated_ends(
        &self,
        text: &str,
        (group, Counts { min, max }): (&Option<Range<usize>>, Counts),
        range: &Range<usize>,
    ) -> Result<Vec<usize>> {
        match group {
            None => return Ok(Vec::new()),
            Some(group) if group.is_empty() => return Ok(vec![range.start]),
            Some(_) => {}
        }
        let (mut ends, mut at) = (Vec::new(), range.start);
        for count in 0..=max.unwrap_or(usize::MAX) {
            ends.extend((count >= min).then_some(at));
            match self.repeated(text, group, &(at..range.end))? {
                Some(end) => at = end,
                None => break,
            }
        }
        Ok(ends)
    }

    /// Sets the groups within a part, which is known to match the range.
    fn assign(
        &self,
        part: &Part,
        text: &str,
        range: Range<usize>,
        groups: &mut Groups,
    ) -> Result<()> {
        let Range { start, end } = range;
        let fits = |part: &Part| {
            self.best_end(part, text, start, end..=end)
                .map(|end| end.is_some())
        };
        descend(|| {
            match &part.shape {
                Shape::Plain | Shape::Reference(_) | Shape::References(..) | Shape::Rounds(..) => {}
                Shape::Group(group, inner) => {
                    groups[*group] = Some(start..end);
                    self.assign(inner, text, range, groups)?;
                }
                Shape::Choice(branches) => {
                    for branch in branches {
                        if fits(branch)? {
                            return self.assign(branch, text, range, groups);
                        }
                    }
                }
                Shape::Sequence(parts) => {
                    let pieces = self.split(parts, Some(parts.len()), text, range)?;
                    for (inner, piece) in parts.iter().zip(pieces) {
                        self.assign(inner, text, piece.range, groups)?;
                    }
                }
                Shape::Repetition(inner, _) if start == end => {
                    if !inner.is_lazy() && fits(inner)? {
                        self.assign(inner, text, range, groups)?;
                    }
                }
                Shape::Repetition(inner, max) => {
                    let last = self
                        .split(std::slice::from_ref(inner), *max, text, range)?
                        .pop();
                    if let Some(last) = last {
                        self.assign(inner, text, last.range, groups)?;
                    }
                }
            }
            Ok(())
        })
    }

    /// Cuts a range into one piece for each part. A single part is repeated instead, in up to `max` pieces that are not empty.
    fn split(
        &self,
        parts: &[Part],
        max: Option<usize>,
        text: &str,
        range: Range<usize>,
    ) -> Result<Vec<Piece>> {
        let repeats = parts.len() == 1;
        let part_at = |index: usize| &parts[if repeats { 0 } else { index }];
        let allowed = |index: usize, start: usize| match max == Some(index + 1) {
            true => range.end..=range.end,
            false => start + usize::from(repeats)..=range.end,
        };
        // Without a limit, the number of earlier rounds does not matter.
        let state = |index: usize, start: usize| (max.map(|_| index), start);
        let (mut pieces, mut failed, mut listed) = (Vec::<Piece>::new(), FxHashSet::default(), 0);
        loop {
            spend(16)?;
            check_size(
                size_of_val(&pieces[..]) + size_of::<usize>() * (listed + 4 * failed.len()),
            )?;
            let (index, start) = (
                pieces.len(),
                pieces.last().map_or(range.start, |last| last.range.end),
            );
            if start == range.end && (repeats || index == parts.len()) {
                return Ok(pieces);
            }
            if !failed.contains(&state(index, start))
                && let Some(end) =
                    self.best_end(part_at(index), text, start, allowed(index, start))?
            {
                pieces.push(Piece {
                    range: start..end,
                    others: None,
                });
                continue;
            }
            // The latest piece that has another end takes it.
            loop {
                let Some(piece) = pieces.pop() else {
                    return Ok(pieces);
                };
                let (index, start) = (pieces.len(), piece.range.start);
                let mut others = match piece.others {
                    Some(others) => others,
                    None => self
                        .other_ends(part_at(index), text, start, allowed(index, start))
                        .inspect(|ends| listed += ends.len())?,
                };
                if let Some(end) = others.pop() {
                    listed -= 1;
                    pieces.push(Piece {
                        range: start..end,
                        others: Some(others),
                    });
                    break;
                }
                failed.insert(state(index, start));
            }
        }
    }

    fn best_end(
        &self,
        part: &Part,
        text: &str,
        start: usize,
        allowed: RangeInclusive<usize>,
    ) -> Result<Option<usize>> {
        let mut best = None;
        self.each_end(part, text, start, allowed, |end| {
            best = Some(end);
            !part.is_lazy()
        })?;
        Ok(best)
    }

    /// The ends other than the best, from the worst to the second best.
    fn other_ends(
        &self,
        part: &Part,
        text: &str,
        start: usize,
        allowed: RangeInclusive<usize>,
    ) -> Result<Vec<usize>> {
        check_size(size_of::<usize>() * (allowed.end() - start))?;
        let mut ends = Vec::new();
        self.each_end(part, text, start, allowed, |end| {
            ends.push(end);
            true
        })?;
        if part.is_lazy() {
            ends.reverse();
        }
        ends.pop();
        Ok(ends)
    }

    /// Visits the ends of a part's matches in ascending order, until `visit` returns false.
    fn each_end(
        &self,
        part: &Part,
        text: &str,
        start: usize,
        allowed: RangeInclusive<usize>,
        mut visit: impl FnMut(usize) -> bool,
    ) -> Result<()> {
        let (mut least, limit) = allowed.into_inner();
        let mut visit_new = |end: usize| {
            if end < least {
                return true;
            }
            least = end + 1;
            visit(end)
        };
        let compiled = self.compiled(part)?;
        let input = Input::new(text).range(start..limit).anchored(Anchored::Yes);
        if let Some(automaton) = &compiled.automaton
            && automaton.each_end(&input, &mut visit_new)?
        {
            return Ok(());
        }
        let program = match compiled.program.get() {
            Some(program) => program,
            None => {
                let roles = self.roles_of(part).iter().map(|role| match role {
                    Role::Look(..) => role.clone(),
                    _ => Role::Group(0),
                });
                let program = self.compile(part, |pattern, left| {
                    Program::new(pattern, roles.collect(), false, left)
                })?;
                compiled.program.get_or_init(|| program)
            }
        };
        _ = program.ends(text, start..limit)?.into_iter().all(visit_new);
        Ok(())
    }

    fn groups_of(&self, part: &Part) -> impl Iterator<Item = usize> {
        self.roles_of(part).iter().filter_map(|role| match role {
            Role::Group(group) => Some(*group),
            _ => None,
        })
    }

    fn roles_of(&self, part: &Part) -> &[Role] {
        &self.roles[part.span.start.roles..part.span.end.roles]
    }

    fn compiled(&self, part: &Part) -> Result<Rc<Compiled>> {
        let source = (part.span.clone(), part.counts);
        if let Some(known) = self.compiled.borrow().get(&source) {
            return Ok(known.clone());
        }
        let is_regular = self
            .roles_of(part)
            .iter()
            .all(|role| matches!(role, Role::Group(_)));
        let compiled = Rc::new(Compiled {
            automaton: is_regular
                .then(|| self.compile(part, Automaton::of_part))
                .transpose()?,
            program: OnceCell::new(),
        });
        self.compiled.borrow_mut().insert(source, compiled.clone());
        Ok(compiled)
    }

    fn compile<T>(
        &self,
        part: &Part,
        build: impl FnOnce(&str, &mut usize) -> Result<T>,
    ) -> Result<T> {
        let options = &self.pattern[..self.root.span.start.bytes];
        let body = &self.pattern[part.span.start.bytes..part.span.end.bytes];
        let pattern = match part.counts {
            None => format!("{options}{body}"),
            Some(Counts { min, max: None }) => format!("{options}{body}{{{min},}}"),
            Some(Counts {
                min,
                max: Some(max),
            }) => format!("{options}{body}{{{min},{max}}}"),
        };
        let mut bytes_left = self.bytes_left.get();
        build(&pattern, &mut bytes_left).inspect(|_| self.bytes_left.set(bytes_left))
    }
}
