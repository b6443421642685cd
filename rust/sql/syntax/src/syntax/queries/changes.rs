//! Respells the clauses of data changes. Each method gets the position of the word that may begin its clause.

use sqlparser::tokenizer::Token;

use super::edits::{Edits, word};
use super::{CURRENT_OF, OVERRIDING, PART_OF};

impl Edits<'_> {
    /// The position after the subscripts and fields of a target column.
    fn target_end(&self, name: usize) -> usize {
        let mut at = name + 1;
        loop {
            at = match self.token(at) {
                Token::LBracket => self.after_brackets(at),
                Token::Period if self.is_name(at + 1) => at + 2,
                _ => return at,
            };
        }
    }

    fn target(&mut self, name: usize) {
        let end = self.target_end(name);
        if self.is_name(name) && (name..end).any(|at| *self.token(at) == Token::LBracket) {
            self.insert(name, [word(PART_OF)]);
            self.parenthesize(name..end);
        }
    }

    fn target_list(&mut self, open: usize) {
        for at in self.level(open + 1) {
            if at == open + 1 || *self.before(at) == Token::Comma {
                self.target(at);
            }
        }
    }

    pub(super) fn assignments(&mut self, set: usize) {
        for at in self.level(set + 1) {
            if self.has_any(at, &["set", "where", "returning"]) {
                return;
            }
            if at > set + 1 && *self.before(at) != Token::Comma {
                continue;
            }
            match self.token(at) {
                Token::LParen if *self.token(self.after_brackets(at)) == Token::Eq => {
                    self.target_list(at)
                }
                Token::Word(_) if *self.token(self.target_end(at)) == Token::Eq => self.target(at),
                // The word was a column's name.
                _ => return,
            }
        }
    }

    /// The column list and the source of INSERT, and in MERGE also DEFAULT VALUES and OVERRIDING.
    pub(super) fn insert_clauses(&mut self, insert: usize) {
        let (mut at, is_merge) = (insert + 1, self.has(insert.wrapping_sub(1), "then"));
        if self.has(at, "into") {
            at = self.target_end(at + 1);
            at += 2 * usize::from(self.has(at, "as"));
        } else if !is_merge {
            return;
        }
        self.whole_table(at);
        // The parser would take these parentheses for a column list.
        if self.has(at + 1, "values")
            && [at, at + 2]
                .iter()
                .all(|at| *self.token(*at) == Token::LParen)
        {
            if let Some(close) = self.level(at).nth(1)
                && (close + 1 == self.tokens.len() || self.has_any(close + 1, &["on", "returning"]))
            {
                self.replace(at..at + 1, []);
                self.replace(close..close + 1, []);
            }
            return;
        }
        if *self.token(at) == Token::LParen
            && self.is_name(at + 1)
            && !self.has_any(at + 1, &["select", "with"])
        {
            self.target_list(at);
            at = self.after_brackets(at);
        }
        if is_merge && self.has(insert + 1, "default values") {
            self.replace(
                at..at + 2,
                [
                    word("VALUES"),
                    Token::LParen,
                    word("DEFAULT"),
                    Token::RParen,
                ],
            );
        } else if let Some(marker) = OVERRIDING
            .into_iter()
            .find(|words| is_merge && self.has(at, words))
        {
            self.replace(at..at + 3, []);
            self.insert(self.after_brackets(at + 4), ["WHERE", marker].map(word));
        }
    }

    /// The parser takes a join after USING only in parentheses.
    pub(super) fn merge_source(&mut self, merge: usize) {
        if !self.has(merge, "merge into") {
            return;
        }
        let head: Vec<usize> = self
            .level(merge + 1)
            .take_while(|at| {
                !self.has_any(*at, &["when matched", "when not matched", "merge into"])
            })
            .collect();
        if let Some(using) = head.iter().find(|at| self.has(**at, "using"))
            && let Some(on) = head.iter().rfind(|at| self.has(**at, "on"))
            && head.iter().any(|at| self.has(*at, "join"))
        {
            self.parenthesize(using + 1..*on);
        }
    }

    pub(super) fn current_of(&mut self, at: usize) {
        if self.has(at.wrapping_sub(1), "where current of")
            && let Token::Word(cursor) = self.token(at + 2)
        {
            let name = match cursor.quote_style {
                Some(_) => cursor.value.clone(),
                None => cursor.value.to_ascii_lowercase(),
            };
            self.replace(
                at..at + 3,
                [
                    word(CURRENT_OF),
                    Token::LParen,
                    Token::make_word(&name, Some('"')),
                    Token::RParen,
                ],
            );
        }
    }
}
