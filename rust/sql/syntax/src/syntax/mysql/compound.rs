//! Finds the end of a statement that defines a stored program, whose body may have semicolons.
//!
//! `BEGIN` and `END` can be names, and `IF` and `REPEAT` can be functions. So a word opens or closes a compound statement
//! only where a statement begins.

use std::iter::Peekable;

use aurora_datum::SqlMode;

use super::lexer::Lexer;

const CHARACTERISTICS: &str = "comment language sql not deterministic contains no reads modifies data security definer invoker";

struct Scanner<'t> {
    text: &'t [u8],
    tokens: Peekable<Lexer<'t>>,
}

fn is_among(token: &[u8], words: &str) -> bool {
    words
        .split(' ')
        .any(|word| token.eq_ignore_ascii_case(word.as_bytes()))
}

/// The number of semicolons within the first statement of a text.
pub(super) fn inner_semicolons(text: &str, mode: SqlMode) -> usize {
    let mut scanner = Scanner {
        text: text.as_bytes(),
        tokens: Lexer::in_mode(text.as_bytes(), mode).peekable(),
    };
    while scanner.take(";") {}
    let (mut depth, mut count) = (0, 0);
    if scanner.take("create") && scanner.header().is_some() {
        while scanner.statement(&mut depth).is_some() && depth > 0 {
            count += 1;
        }
    }
    count
}

impl<'t> Scanner<'t> {
    fn peek(&mut self) -> Option<&'t [u8]> {
        self.text.get(self.tokens.peek()?.1.clone())
    }

    fn next(&mut self) -> Option<&'t [u8]> {
        self.text.get(self.tokens.next()?.1)
    }

    fn take(&mut self, words: &str) -> bool {
        self.peek().is_some_and(|next| is_among(next, words)) && self.next().is_some()
    }

    /// Moves up to one of these words outside of parentheses and of CASE expressions, or else up to a semicolon.
    fn skip_to(&mut self, words: &str) -> Option<()> {
        let (mut parentheses, mut cases) = (0_i32, 0_usize);
        loop {
            match self.peek()? {
                b";" => return Some(()),
                next if parentheses == 0 && cases == 0 && is_among(next, words) => return Some(()),
                b"(" => parentheses += 1,
                b")" => parentheses -= 1,
                next if is_among(next, "case") => cases += 1,
                next if is_among(next, "end") => cases = cases.saturating_sub(1),
                _ => {}
            }
            self.next();
        }
    }

    /// Moves from CREATE to the body. Returns `None` if the statement has none.
    fn header(&mut self) -> Option<()> {
        if self.take("definer") {
            self.skip_to("procedure function trigger view")?;
        }
        if self.take("function") {
            self.skip_to("begin if case while loop repeat return :")?;
            if self
                .tokens
                .clone()
                .nth(2)
                .is_some_and(|(_, at)| is_among(&self.text[at], "exists"))
                && self.take("if")
            {
                self.skip_to("begin if case while loop repeat return :")?;
            }
            self.take(":");
        } else if self.take("trigger") {
            self.skip_to("each")?;
            if self.take("each") && self.take("row") && self.take("follows precedes") {
                self.next();
            }
        } else {
            self.take("procedure").then_some(())?;
            for bracket in ["(", ")"] {
                self.skip_to(bracket)?;
                self.take(bracket);
            }
            while self.peek().is_some_and(|next| {
                is_among(next, CHARACTERISTICS) || matches!(next, [b'\'' | b'"', ..])
            }) {
                self.next();
            }
        }
        Some(())
    }

    /// Moves past the next semicolon, and counts the compound statements that begin and end before it.
    fn statement(&mut self, depth: &mut isize) -> Option<()> {
        while !self.take(";") {
            let first = self.next()?;
            *depth += isize::from(is_among(first, "begin loop repeat if case while"));
            *depth -= isize::from(is_among(first, "end until"));
            if is_among(first, "if case while elseif when") {
                self.skip_to("then do")?;
                self.take("then do");
            } else if is_among(first, "declare")
                && self.take("continue exit undo")
                && self.take("handler")
            {
                while self.take("for ,") {
                    _ = self.take("not sqlstate") && self.take("value");
                    self.next();
                }
            } else if !is_among(first, "begin loop repeat else") && !self.take(":") {
                self.skip_to(";")?;
            }
        }
        Some(())
    }
}
