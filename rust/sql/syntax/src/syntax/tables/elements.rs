//! Lists in parentheses, and the clauses of columns and constraints that `sqlparser` lacks.

use aurora_datum::{Error, Result};
use sqlparser::ast::{ColumnDef, ColumnOption, GeneratedExpressionMode, Ident};
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::tree::Clauses;
use crate::syntax::reader::Reader;
use crate::syntax::tokens::{begins_with, is_word, nesting};
use crate::syntax::{parse_all, refuse};

fn refuse_temporal_key(constraint: &[TokenWithSpan]) -> Result<()> {
    let has = |words: &str| constraint.windows(2).any(|pair| begins_with(pair, words));
    let is_period = |part: &[TokenWithSpan]| {
        part[0].token == Token::Comma
            && is_word(&part[1], "period")
            && matches!(part[2].token, Token::Word(_))
    };
    refuse(&[
        (has("without overlaps"), "WITHOUT OVERLAPS"),
        (
            has("foreign key") && constraint.windows(3).any(is_period),
            "PERIOD in a foreign key",
        ),
    ])
}

fn unsupported_on_not_null(clause: &str) -> Error {
    Error::unsupported(format!(
        "{} on a NOT NULL constraint",
        clause.to_ascii_uppercase()
    ))
}

/// The position after the parentheses of a column's GENERATED ALWAYS AS.
fn end_of_generation(column: &[TokenWithSpan]) -> Option<usize> {
    let is_start = |part: &[TokenWithSpan]| {
        begins_with(part, "generated always as") && part[3].token == Token::LParen
    };
    let (open, mut depth) = (column.windows(4).position(is_start)? + 3, 0);
    let close = column[open..].iter().position(|next| {
        depth += nesting(&next.token);
        depth == 0
    })?;
    Some(open + close + 1)
}

impl<'a> Reader<'a> {
    /// Splits off the tokens up to the comma or the parenthesis that ends an item of a list.
    pub(super) fn list_item(&mut self) -> Result<Reader<'a>> {
        let mut depth = 0;
        let length = self.rest.iter().position(|token| {
            depth += nesting(&token.token);
            depth < 0 || depth == 0 && token.token == Token::Comma
        });
        let (item, rest) = self.rest.split_at(length.unwrap_or(self.rest.len()));
        if item.is_empty() {
            return Err(self.unexpected());
        }
        self.rest = rest;
        Ok(Reader::new(self.text, item))
    }

    /// Whether a table's constraint comes next, and not a column. EXCLUDE is not a reserved word.
    pub(super) fn is_at_constraint(&self) -> bool {
        let starts = [
            "constraint",
            "check",
            "unique",
            "primary",
            "foreign",
            "not null",
            "exclude using",
        ];
        starts.iter().any(|words| begins_with(self.rest, words))
            || matches!(self.rest, [first, next, ..] if is_word(first, "exclude") && next.token == Token::LParen)
    }

    /// Reads all remaining tokens if they are the table constraint NOT NULL. Returns its column, its name, and whether it
    /// is NOT VALID.
    pub(super) fn not_null_constraint(&self) -> Result<Option<(Ident, Option<String>, bool)>> {
        let mut reader = self.clone();
        let name = reader.read_after("constraint", Self::identifier)?;
        if !reader.take("not null") {
            return Ok(None);
        }
        let (column, mut is_not_valid) = (Ident::with_quote('"', reader.identifier()?), false);
        while !reader.rest.is_empty() {
            let refused = [
                "no inherit",
                "deferrable",
                "initially deferred",
                "enforced",
                "not enforced",
            ];
            if let Some(clause) = reader.take_any(&refused) {
                return Err(unsupported_on_not_null(clause));
            }
            is_not_valid |=
                reader.expect_any(&["not valid", "not deferrable", "initially immediate"])?
                    == "not valid";
        }
        Ok(Some((column, name, is_not_valid)))
    }

    /// Reads a whole column. The parser knows only STORED, so that stands in for VIRTUAL until it has run.
    pub(super) fn column_def(self) -> Result<(ColumnDef, Clauses)> {
        let end = end_of_generation(self.rest);
        let end = end.filter(|end| !begins_with(&self.rest[*end..], "stored"));
        let mut tokens = self.rest.to_vec();
        if let Some(end) = end {
            let stored = TokenWithSpan::new(Token::make_keyword("STORED"), tokens[end - 1].span);
            let written = usize::from(begins_with(&tokens[end..], "virtual"));
            tokens.splice(end..end + written, [stored]);
        }
        let (mut def, clauses) =
            Reader::new(self.text, &tokens).with_clauses(|parser| parser.parse_column_def())?;
        for of in def.options.iter_mut().filter(|_| end.is_some()) {
            if let ColumnOption::Generated {
                generation_expr_mode: Some(mode),
                ..
            } = &mut of.option
            {
                *mode = GeneratedExpressionMode::Virtual;
            }
        }
        Ok((def, clauses))
    }

    /// Reads a whole column or constraint. `rule` gets the tokens without the clauses that it does not know.
    fn with_clauses<T>(
        mut self,
        rule: impl FnOnce(&mut Parser<'_>) -> Result<T, ParserError>,
    ) -> Result<(T, Clauses)> {
        let is_constraint = self.is_at_constraint();
        if is_constraint {
            refuse_temporal_key(self.rest)?;
        }
        let (mut kept, mut clauses, mut depth) = (Vec::new(), Clauses::default(), 0);
        let mut cases = 0;
        while let Some((next, rest)) = self.rest.split_first() {
            if depth == 0 && self.extra_clause(&kept, is_constraint, &mut clauses)? {
                continue;
            }
            // A default needs parentheses around IN.
            cases += i32::from(is_word(next, "case")) - i32::from(is_word(next, "end"));
            if depth == 0 && cases == 0 && is_word(next, "in") && !kept.is_empty() {
                return Err(self.unexpected());
            }
            depth += nesting(&next.token);
            kept.push(next.clone());
            self.rest = rest;
        }
        Ok((parse_all(self.text, kept, rule)?, clauses))
    }

    /// Takes one of those clauses, if it comes next.
    fn extra_clause(
        &mut self,
        before: &[TokenWithSpan],
        is_constraint: bool,
        clauses: &mut Clauses,
    ) -> Result<bool> {
        let follows = |words: &str| {
            let start = before.len().checked_sub(words.split(' ').count());
            start.is_some_and(|start| begins_with(&before[start..], words))
        };
        let has = |words: &[&str]| {
            before
                .iter()
                .any(|token| words.iter().any(|word| is_word(token, word)))
        };
        let follows_check = before.iter().take(3).any(|token| is_word(token, "check"));
        let is_key = || has(&["unique", "primary", "exclude"]);
        if self.is_at_paren() && (follows("set null") || follows("set default")) {
            if follows("update set null") || follows("update set default") {
                return Err(Error::unsupported(
                    "a column list in an action other than ON DELETE",
                ));
            }
            clauses.delete_sets = self.bracketed(Self::identifier)?;
        } else if is_constraint && self.take("not valid") {
            if has(&["unique", "primary"]) {
                return Err(Error::unsupported("NOT VALID on a unique or primary key"));
            }
            clauses.is_not_valid = true;
        } else if begins_with(self.rest, "no inherit") && follows("not null") {
            return Err(unsupported_on_not_null("no inherit"));
        } else if begins_with(self.rest, "no inherit") && has(&["check"]) {
            clauses.is_no_inherit = self.take("no inherit");
        } else if matches!(self.rest, [with, open, ..] if is_word(with, "with") && open.token == Token::LParen)
            && is_key()
        {
            self.take("with");
            clauses.parameters = self.storage_parameters()?;
        } else if is_constraint
            && follows_check
            && (self.take("not deferrable") || self.take("initially immediate"))
        {
            // Every check is immediate.
        } else if self.take("using index tablespace") {
            self.tablespace()?;
        } else if (begins_with(self.rest, "storage") || begins_with(self.rest, "compression"))
            && !is_constraint
            && before.len() > 1
            && before[before.len() - 1].token != Token::Period
            && !has(&["constraint", "references", "default", "collate"])
        {
            let clause = match self.expect_any(&["storage", "compression"])? {
                "storage" => &mut clauses.storage,
                _ => &mut clauses.compression,
            };
            *clause = Some(self.name()?);
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    pub(super) fn table_constraint(self) -> Result<(sqlparser::ast::TableConstraint, Clauses)> {
        self.with_clauses(|parser| match parser.parse_optional_table_constraint()? {
            Some(constraint) => Ok(constraint),
            None => parser.expected_ref("a constraint", parser.peek_token_ref()),
        })
    }
}
