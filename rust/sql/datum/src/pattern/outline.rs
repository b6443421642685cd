//! The parts of a regular expression that decide where its groups begin and end.
//!
//! Each part prefers its longest or its shortest match, or has a fixed length. Neighbors without groups are one part
//! unless their preferences conflict. So `a*b*(c|cd)e*?f*` is a sequence of `a*b*`, `(c|cd)`, `e*?` and `f*`.

use std::ops::Range;

use super::backtrack::PLACEHOLDER;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Preference {
    Longest,
    Shortest,
}

/// A position in the translated pattern: the bytes and the capturing groups before it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Default)]
pub(super) struct Mark {
    pub bytes: usize,
    pub roles: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Counts {
    pub min: usize,
    pub max: Option<usize>,
}

#[derive(Default)]
pub(super) enum Shape {
    /// It has no groups and no back-references.
    #[default]
    Plain,
    /// With the group's number, counted from 0.
    Group(usize, Box<Part>),
    Sequence(Vec<Part>),
    Choice(Vec<Part>),
    /// From no match of a part up to a limit.
    Repetition(Box<Part>, Option<usize>),
    /// A back-reference to a group.
    Reference(usize),
    /// A back-reference that a quantifier follows directly.
    References(usize, Counts),
    /// The repetition of a part with a back-reference, whose rounds must each be tested.
    Rounds(Box<Part>, Counts),
}

#[derive(Default)]
pub(super) struct Part {
    pub span: Range<Mark>,
    /// A quantifier that follows the text of `span`.
    pub counts: Option<Counts>,
    pub preference: Option<Preference>,
    /// Whether both preferences occur within it.
    pub is_mixed: bool,
    /// Whether it has a back-reference.
    pub refers: bool,
    pub shape: Shape,
}

impl Part {
    pub fn plain(span: Range<Mark>) -> Part {
        Part {
            span,
            ..Part::default()
        }
    }

    pub fn reference(span: Range<Mark>, group: usize) -> Part {
        Part {
            refers: true,
            shape: Shape::Reference(group),
            ..Part::plain(span)
        }
    }

    pub fn has_groups(&self) -> bool {
        !matches!(self.shape, Shape::Plain)
    }

    pub fn is_lazy(&self) -> bool {
        self.preference == Some(Preference::Shortest)
    }

    fn conflicts_with(&self, other: &Part) -> bool {
        other.is_mixed
            || self
                .preference
                .zip(other.preference)
                .is_some_and(|(a, b)| a != b)
    }

    /// The first preference wins.
    fn absorb(&mut self, other: &Part) {
        self.is_mixed |= self.conflicts_with(other);
        self.refers |= other.refers;
        self.preference = self.preference.or(other.preference);
    }

    /// The part in parentheses, which capture if there is a `group`.
    pub fn enclosed(self, span: Range<Mark>, group: Option<usize>) -> Part {
        let Some(group) = group else {
            return Part { span, ..self };
        };
        let mut outer = Part::plain(span);
        outer.absorb(&self);
        outer.shape = Shape::Group(group, Box::new(self));
        outer
    }

    /// The part with a quantifier that reaches to `end`.
    pub fn repeated(self, counts: Counts, preference: Option<Preference>, end: Mark) -> Part {
        let mut outer = Part::plain(self.span.start..end);
        if counts.max == Some(0) {
            return outer;
        }
        outer.preference = preference;
        outer.absorb(&self);
        let is_bare = self.span.end.bytes - self.span.start.bytes == PLACEHOLDER.len();
        outer.shape = match (&self.shape, counts.min) {
            (Shape::Plain, _) => Shape::Plain,
            (Shape::Reference(group), _) if is_bare => Shape::References(*group, counts),
            _ if self.refers => Shape::Rounds(Box::new(self), counts),
            (_, 0) => Shape::Repetition(Box::new(self), counts.max),
            // Only the last round captures.
            (_, min) => {
                let earlier = Part {
                    counts: Some(Counts {
                        min: min - 1,
                        max: counts.max.map(|max| max - 1),
                    }),
                    preference: outer.preference,
                    ..Part::plain(self.span.clone())
                };
                Shape::Sequence(vec![earlier, self])
            }
        };
        outer
    }

    /// Makes it the whole of some parts.
    fn holding(mut self, mut parts: Vec<Part>, shape: fn(Vec<Part>) -> Shape) -> Part {
        if parts.len() == 1 {
            return parts.remove(0);
        }
        if let (Some(first), Some(last)) = (parts.first(), parts.last()) {
            self.span = first.span.start..last.span.end;
        }
        parts.iter().for_each(|part| self.absorb(part));
        if parts.iter().any(Part::has_groups) {
            self.shape = shape(parts);
        }
        self
    }
}

/// Collects the parts within one pair of parentheses.
#[derive(Default)]
pub(super) struct Outline {
    branches: Vec<Part>,
    parts: Vec<Part>,
    /// Whether the last of `parts` may grow.
    is_open: bool,
    /// The newest atom, which a quantifier may still follow.
    pub atom: Option<Part>,
}

impl Outline {
    pub fn push(&mut self, atom: Part) {
        self.end_atom();
        self.atom = Some(atom);
    }

    fn end_atom(&mut self) {
        let Some(atom) = self.atom.take() else { return };
        let is_simple = !atom.has_groups() && !atom.is_mixed;
        match self.parts.last_mut().filter(|_| self.is_open) {
            Some(last) if is_simple && !last.conflicts_with(&atom) => {
                last.absorb(&atom);
                last.span.end = atom.span.end;
            }
            _ => {
                self.is_open = is_simple && !self.is_open;
                self.parts.push(atom);
            }
        }
    }

    pub fn end_branch(&mut self, at: Mark) {
        self.end_atom();
        self.is_open = false;
        let parts = std::mem::take(&mut self.parts);
        self.branches
            .push(Part::plain(at..at).holding(parts, Shape::Sequence));
    }

    pub fn finish(mut self, at: Mark) -> Part {
        self.end_branch(at);
        let choice = Part {
            preference: Some(Preference::Longest),
            ..Part::default()
        };
        choice.holding(self.branches, Shape::Choice)
    }
}
