//! Refuses regular expressions whose compilation would take long, because that cannot be interrupted.
//!
//! The library limits the size of an automaton. Before it builds one, it spells out every class, and to ignore case it
//! looks at each character of a class.

use regex_syntax::ast::{self, Ast, ClassPerl, ClassPerlKind, ClassSetItem, Flag, Flags, Visitor};

/// A shorter pattern has too few classes to matter.
const CHECKED_BYTES_MIN: usize = 256;
/// In characters that are looked at. It takes about half a second.
const WORK_MAX: usize = 100_000_000;
/// The work of spelling out a class such as that of all letters.
const NAMED_CLASS_WORK: usize = 20_000;
const LETTERS: usize = 150_000;
const CHARACTERS: usize = char::MAX as usize;

/// Also false for some patterns that are invalid.
pub(super) fn is_quick_to_compile(pattern: &str, ignores_case: bool) -> bool {
    let work = Work {
        ignores_case,
        done: 0,
    };
    pattern.len() < CHECKED_BYTES_MIN
        || (ast::parse::Parser::new().parse(pattern))
            .is_ok_and(|tree| ast::visit(&tree, work).is_ok())
}

struct Work {
    /// Whether any part so far does.
    ignores_case: bool,
    done: usize,
}

struct TooMuch;

impl Work {
    fn add(&mut self, fixed: usize, characters: usize) -> Result<(), TooMuch> {
        self.done += fixed + if self.ignores_case { characters } else { 0 };
        (self.done <= WORK_MAX).then_some(()).ok_or(TooMuch)
    }

    fn add_named(&mut self, is_negated: bool) -> Result<(), TooMuch> {
        let characters = if is_negated { CHARACTERS } else { LETTERS };
        self.add(NAMED_CLASS_WORK, characters)
    }

    fn note(&mut self, flags: &Flags) {
        self.ignores_case |= flags.flag_state(Flag::CaseInsensitive) == Some(true);
    }
}

fn is_large(class: &ClassPerl) -> bool {
    class.negated || class.kind == ClassPerlKind::Word
}

impl Visitor for Work {
    type Output = ();
    type Err = TooMuch;

    fn finish(self) -> Result<(), TooMuch> {
        Ok(())
    }

    fn visit_pre(&mut self, part: &Ast) -> Result<(), TooMuch> {
        match part {
            Ast::Flags(set) => self.note(&set.flags),
            Ast::Group(group) => group.flags().into_iter().for_each(|flags| self.note(flags)),
            Ast::ClassPerl(class) if is_large(class) => self.add(NAMED_CLASS_WORK, 0)?,
            Ast::ClassUnicode(class) => self.add_named(class.is_negated())?,
            _ => {}
        }
        Ok(())
    }

    fn visit_class_set_item_pre(&mut self, item: &ClassSetItem) -> Result<(), TooMuch> {
        match item {
            ClassSetItem::Range(range) => {
                self.add(0, range.end.c as usize - range.start.c as usize)
            }
            ClassSetItem::Perl(class) if is_large(class) => self.add_named(class.negated),
            ClassSetItem::Unicode(class) => self.add_named(class.is_negated()),
            ClassSetItem::Ascii(class) if class.negated => self.add(0, CHARACTERS),
            ClassSetItem::Bracketed(class) if class.negated => self.add(0, CHARACTERS),
            _ => Ok(()),
        }
    }
}
