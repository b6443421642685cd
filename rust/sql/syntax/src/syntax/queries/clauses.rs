//! Respells the clauses of queries and views. Each method gets the position of the word that may begin its clause.

use sqlparser::tokenizer::Token;

use super::edits::{Edits, word};
use super::from_values::VALUE_KEYWORDS;
use super::{EXCLUSIONS, ROWS_FROM};
use crate::syntax::tokens::nesting;

impl Edits<'_> {
    /// In a list of grouping sets, the parser takes a bracket at the start of an item for a list of keys. So an item
    /// such as `(a + 1) * 2`, or a subquery, gets one more pair.
    pub(super) fn grouping_items(&mut self, open: usize) {
        let close = self.after_brackets(open) - 1;
        let commas = self
            .level(open + 1)
            .filter(|at| *self.token(*at) == Token::Comma);
        let mut start = open + 1;
        for end in Vec::from_iter(commas.chain([close])) {
            if *self.token(start) == Token::LParen
                && (self.after_brackets(start) < end || self.has(start + 1, "select"))
            {
                self.parenthesize(start..end);
            }
            start = end + 1;
        }
    }

    /// `FOR UPDATE OF a, b NOWAIT` becomes one clause for each table, and `FOR READ ONLY` is dropped.
    pub(super) fn locking_clause(&mut self, at: usize) {
        if self.has(at, "for read only") {
            return self.replace(at..at + 3, []);
        }
        let forms = [
            "for update of",
            "for share of",
            "for no key update of",
            "for key share of",
        ];
        let Some(form) = forms.into_iter().find(|form| self.has(at, form)) else {
            return;
        };
        let first = at + form.split(' ').count();
        let commas: Vec<usize> = (first + 1..)
            .step_by(2)
            .take_while(|at| *self.token(*at) == Token::Comma)
            .collect();
        let end = first + 1 + 2 * commas.len();
        let waiting =
            usize::from(self.has(end, "nowait")) + 2 * usize::from(self.has(end, "skip locked"));
        let between = [self.copy(end..end + waiting), self.copy(at..first)].concat();
        for comma in commas {
            self.replace(comma..comma + 1, between.clone());
        }
    }

    /// Moves the EXCLUDE of a frame to the front of its window's PARTITION BY.
    pub(super) fn exclusion(&mut self, at: usize) {
        const DEFAULT: &str = "exclude no others";
        let Some(words) = EXCLUSIONS
            .into_iter()
            .chain([DEFAULT])
            .find(|words| self.has(at, words))
        else {
            return;
        };
        let end = at + words.split(' ').count();
        if *self.token(end) != Token::RParen
            || !self.has_any(at.wrapping_sub(1), &["row", "preceding", "following"])
        {
            return;
        }
        let mut depth = 0;
        let Some(open) = (0..at).rfind(|at| {
            depth += nesting(self.token(*at));
            depth > 0
        }) else {
            return;
        };
        self.replace(at..end, []);
        let has_base = !self.has_any(open + 1, &["partition", "order", "rows", "range", "groups"]);
        let start = open + 1 + usize::from(has_base);
        match self.has(start, "partition by") {
            _ if words == DEFAULT => {}
            true => self.insert(start + 2, [word(words), Token::Comma]),
            false => self.insert(start, ["PARTITION", "BY", words].map(word)),
        }
    }

    /// The parser takes any offset that begins with a string for an interval's literal, unless it is in parentheses.
    pub(super) fn frame_offset(&mut self, end: usize) {
        const TOKENS_MAX: usize = 12;
        let is_lead =
            |at: &usize| self.has_any(*at, &["rows", "range", "groups", "between", "and"]);
        if let Some(lead) = (end.saturating_sub(TOKENS_MAX)..end).rfind(is_lead)
            && matches!(self.token(lead + 1), Token::SingleQuotedString(_))
            && (lead + 2 == end || !self.is_name(lead + 2))
        {
            self.parenthesize(lead + 1..lead + 2);
        }
    }

    /// In `SELECT a, rows FROM (...)`, the word is a column, and no call follows.
    pub(super) fn rows_from(&mut self, at: usize) {
        let name = if *self.token(at + 4) == Token::Period {
            at + 5
        } else {
            at + 3
        };
        let is_item = matches!(self.before(at), Token::Comma | Token::LParen)
            || self.has_any(at.wrapping_sub(1), &["from", "join", "lateral", "using"]);
        if is_item
            && self.has(at, "rows from")
            && *self.token(at + 2) == Token::LParen
            && (*self.token(name + 1) == Token::LParen || self.has_any(at + 3, VALUE_KEYWORDS))
            && self.is_name(at + 3)
            && !self.has_any(at + 3, &["select", "values"])
            && !self.level(at + 3).any(|at| self.has(at, "join"))
        {
            self.replace(at..at + 2, [word(ROWS_FROM)]);
            self.definition_lists(at + 3);
        }
    }

    /// `TABLE t` becomes `SELECT * FROM t`.
    pub(super) fn whole_table(&mut self, at: usize) {
        if self.has(at, "table") {
            self.replace(at..at + 1, [word("SELECT"), Token::Mul, word("FROM")]);
        }
    }

    /// After a locking clause, the parser takes LIMIT but not FETCH.
    pub(super) fn late_fetch(&mut self, at: usize) {
        let follows_lock = self.has_any(
            at.wrapping_sub(2),
            &[
                "for update",
                "key update",
                "for share",
                "key share",
                "skip locked",
            ],
        ) || self.has(at.wrapping_sub(1), "nowait");
        if follows_lock
            && self.has_any(at + 1, &["first", "next"])
            && let Some(end) =
                (at + 2..at + 4).find(|end| self.has_any(*end, &["row only", "rows only"]))
        {
            let count = self
                .copy(at + 2..end)
                .pop()
                .unwrap_or(Token::Number("1".to_owned(), false));
            self.replace(at..end + 2, [word("LIMIT"), count]);
        }
    }

    /// See [`computed_count`](super::computed_count).
    pub(super) fn count_with_ties(&mut self, at: usize) {
        if *self.token(at + 2) == Token::LParen {
            let count = at + 2..self.after_brackets(at + 2);
            if count.len() > 3 && self.has_any(count.end, &["row with ties", "rows with ties"]) {
                self.replace(count.clone(), [Token::Placeholder(self.text(count))]);
            }
        }
    }

    /// The parser takes only a number as the seed of TABLESAMPLE, and takes the query's OFFSET for a part of that clause.
    pub(super) fn sample(&mut self, at: usize) {
        if !self.has_any(at + 1, &["system", "bernoulli"]) || *self.token(at + 2) != Token::LParen {
            return;
        }
        let mut end = self.after_brackets(at + 2);
        if self.has(end, "repeatable") && *self.token(end + 1) == Token::LParen {
            let seed = end + 1..self.after_brackets(end + 1);
            end = seed.end;
            if seed.len() > 3
                || !matches!(
                    self.token(seed.start + 1),
                    Token::Number(..) | Token::Placeholder(_)
                )
            {
                // The text of a view has the placeholder's own parentheses already.
                let inner = seed.start + 1..end - 1;
                let is_wrapped = *self.token(inner.start) == Token::LParen
                    && self.after_brackets(inner.start) == inner.end;
                let computed =
                    Token::Placeholder(self.text(if is_wrapped { inner } else { seed.clone() }));
                self.replace(seed, [Token::LParen, computed, Token::RParen]);
            }
        }
        if self.has(end, "offset") {
            self.insert(end, ["WHERE", "TRUE"].map(word));
        }
    }

    /// After EXPLAIN, the parser would take a query in parentheses for the options.
    pub(super) fn explained_query(&mut self) {
        let options_end = match self.token(1) {
            Token::LParen => (2..self.tokens.len()).find(|at| *self.token(*at) == Token::RParen),
            _ => (1..)
                .find(|at| !self.has_any(*at, &["analyze", "analyse", "verbose"]))
                .map(|at| at - 1),
        };
        self.whole_table(options_end.map_or(1, |at| at + 1));
        if *self.token(1) == Token::LParen
            && (*self.token(2) == Token::LParen
                || self.has_any(2, &["select", "with", "values", "table"]))
        {
            self.insert(1, [Token::LParen, word("COSTS"), Token::RParen]);
        }
    }

    /// `t.*::text` becomes `(t.*)::text`, and likewise before IS.
    pub(super) fn cast_of_row(&mut self, cast: usize) {
        if cast >= 3
            && (self.token(cast - 2), self.before(cast)) == (&Token::Period, &Token::Mul)
            && self.is_name(cast - 3)
        {
            self.parenthesize(cast - 3..cast);
        }
    }

    /// `LIKE ALL (...)` becomes `~~ ALL (...)`.
    pub(super) fn like_all(&mut self, at: usize) {
        if !self.has_any(at + 1, &["all", "some"]) {
            return;
        }
        let is_negated = self.has(at.wrapping_sub(1), "not");
        let operator = match (is_negated, self.has(at, "like")) {
            (false, true) => Token::DoubleTilde,
            (false, false) => Token::DoubleTildeAsterisk,
            (true, true) => Token::ExclamationMarkDoubleTilde,
            (true, false) => Token::ExclamationMarkDoubleTildeAsterisk,
        };
        self.replace(at - usize::from(is_negated)..at + 1, [operator]);
    }

    /// CREATE RECURSIVE VIEW and WITH CHECK OPTION.
    pub(super) fn view(&mut self) {
        if !self.has(0, "create") {
            return;
        }
        let options = [
            "or",
            "replace",
            "temp",
            "temporary",
            "local",
            "global",
            "recursive",
        ];
        let kind = (1..self.tokens.len()).find(|at| !self.has_any(*at, &options));
        let Some(view) = kind.filter(|at| self.has(*at, "view")) else {
            return;
        };
        let Some(body) = self.level(view).find(|at| self.has(*at, "as")) else {
            return;
        };
        // The parser needs an expression as the value of each option.
        let with = (view..body)
            .find(|at| self.has(*at, "with"))
            .unwrap_or(body);
        for at in with + 2..body {
            if matches!(
                (self.before(at), self.token(at + 1)),
                (Token::LParen | Token::Comma, Token::RParen | Token::Comma)
            ) {
                self.replace(
                    at..at + 1,
                    [self.token(at).clone(), Token::Eq, word("TRUE")],
                );
            } else if self.has(at, "on") {
                self.replace(at..at + 1, [word("TRUE")]);
            }
        }
        let end = self.check_option(view, body);
        self.whole_table(body + 1);
        let list = (view..body).find(|at| *self.token(*at) == Token::LParen);
        if let Some(open) = list.filter(|_| self.has(view - 1, "recursive")) {
            let (name, after) = (self.before(open).clone(), self.after_brackets(open));
            self.replace(view - 1..view, []);
            self.insert(body + 1, ["WITH", "RECURSIVE"].map(word));
            self.insert(body + 1, self.copy(open - 1..after));
            self.insert(body + 1, [word("AS"), Token::LParen]);
            self.insert(end, [Token::RParen, word("SELECT")]);
            self.insert(end, self.copy(open + 1..after - 1));
            self.insert(end, [word("FROM"), name]);
        }
    }

    /// Turns the clause into the option `check_option`. Returns the end of the view's query.
    fn check_option(&mut self, view: usize, body: usize) -> usize {
        let forms = [
            "with check option",
            "with cascaded check option",
            "with local check option",
        ];
        let count = self.tokens.len();
        let start_of = |form: &str| count.saturating_sub(form.split(' ').count());
        let Some(form) = forms
            .into_iter()
            .find(|form| self.has(start_of(form), form))
        else {
            return count;
        };
        let value = if form.contains("local") {
            "local"
        } else {
            "cascaded"
        };
        let option = [
            word("check_option"),
            Token::Eq,
            Token::SingleQuotedString(value.to_owned()),
        ];
        match (view..body).any(|at| self.has(at, "with")) {
            true => self.replace(body - 1..body, [Token::Comma]),
            false => self.insert(body, [word("WITH"), Token::LParen]),
        }
        self.insert(body, option.into_iter().chain([Token::RParen]));
        self.replace(start_of(form)..count, []);
        start_of(form)
    }
}
