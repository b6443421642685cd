//! Changes to the tokens of a statement, which are found in one pass and then applied together.

use std::ops::Range;

use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use crate::syntax::tokens::{begins_with, nesting};

pub(super) struct Edits<'t> {
    pub tokens: &'t [TokenWithSpan],
    replaced: Vec<(Range<usize>, Vec<Token>)>,
}

/// The keywords or the marker with this text.
pub(super) fn word(text: &str) -> Token {
    Token::make_keyword(text)
}

pub(super) fn keyword_of(token: &Token) -> Keyword {
    match token {
        Token::Word(word) => word.keyword,
        _ => Keyword::NoKeyword,
    }
}

/// Whether the parser gives a meaning to a word that is only a name in PostgreSQL.
fn is_foreign(keyword: Keyword, next: &Token) -> bool {
    use Keyword as K;
    keyword == K::TOP && !matches!(next, Token::Number(..))
        || matches!(keyword, K::UNNEST | K::CUBE | K::ROLLUP) && *next != Token::LParen
        || matches!(
            keyword,
            K::ANTI
                | K::ASOF
                | K::MINUS
                | K::PIVOT
                | K::QUALIFY
                | K::SAMPLE
                | K::SEMI
                | K::STRUCT
                | K::UNPIVOT
        )
}

/// Replaces the forms that the parser lacks.
pub(in crate::syntax) fn respell(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    use Keyword as K;
    let mut edits = Edits {
        tokens: &tokens,
        replaced: Vec::new(),
    };
    let (mut is_update, mut is_recursive) = (false, false);
    edits.view();
    edits.values_as_tables();
    for (at, token) in tokens.iter().enumerate() {
        if token.token == Token::DoubleColon {
            edits.cast_of_row(at);
        }
        let Token::Word(found) = &token.token else {
            continue;
        };
        edits.json_call(at);
        match found.keyword {
            K::UPDATE => is_update = true,
            K::IS => edits.cast_of_row(at),
            K::RECURSIVE => is_recursive = true,
            K::SET if is_update => edits.assignments(at),
            K::INSERT => edits.insert_clauses(at),
            K::MERGE => edits.merge_source(at),
            K::WITH if edits.has(at.wrapping_sub(1), "returning") => edits.row_names(at),
            K::CURRENT => edits.current_of(at),
            K::FOR => edits.locking_clause(at),
            K::FETCH => {
                edits.late_fetch(at);
                edits.count_with_ties(at);
            }
            K::EXPLAIN if at == 0 => edits.explained_query(),
            K::EXCLUDE => edits.exclusion(at),
            K::PRECEDING | K::FOLLOWING => edits.frame_offset(at),
            K::ROWS => edits.rows_from(at),
            K::TABLESAMPLE => edits.sample(at),
            K::LIKE | K::ILIKE => edits.like_all(at),
            K::GROUP if edits.has(at, "group by all") => edits.replace(at + 2..at + 3, []),
            K::ROLLUP | K::CUBE | K::SETS if *edits.token(at + 1) == Token::LParen => {
                edits.grouping_items(at + 1)
            }
            K::SEARCH | K::CYCLE if is_recursive => edits.traversal(at),
            keyword if is_foreign(keyword, edits.token(at + 1)) => {
                let mut name = found.clone();
                name.keyword = K::NoKeyword;
                edits.replace(at..at + 1, [Token::Word(name)]);
            }
            _ => {}
        }
    }
    if edits.replaced.is_empty() {
        tokens
    } else {
        edits.applied()
    }
}

impl<'t> Edits<'t> {
    pub fn token(&self, at: usize) -> &'t Token {
        self.tokens
            .get(at)
            .map_or(&Token::EOF, |token| &token.token)
    }

    pub fn before(&self, at: usize) -> &'t Token {
        self.token(at.wrapping_sub(1))
    }

    pub fn is_name(&self, at: usize) -> bool {
        matches!(self.token(at), Token::Word(_))
    }

    /// Whether these words begin at a position.
    pub fn has(&self, at: usize, words: &str) -> bool {
        begins_with(self.tokens.get(at..).unwrap_or_default(), words)
    }

    pub fn has_any(&self, at: usize, choices: &[&str]) -> bool {
        choices.iter().any(|words| self.has(at, words))
    }

    pub fn copy(&self, range: Range<usize>) -> Vec<Token> {
        range.map(|at| self.token(at).clone()).collect()
    }

    /// Some tokens as SQL.
    pub fn text(&self, range: Range<usize>) -> String {
        let texts = range.map(|at| match self.token(at) {
            Token::SingleQuotedString(text)
            | Token::EscapedStringLiteral(text)
            | Token::UnicodeStringLiteral(text)
            | Token::NationalStringLiteral(text) => format!(" '{}'", text.replace('\'', "''")),
            Token::Word(word) if word.quote_style.is_some() => {
                format!(" \"{}\"", word.value.replace('"', "\"\""))
            }
            Token::Comma => ",".to_owned(),
            other => format!(" {other}"),
        });
        texts.collect::<String>().trim_start().to_owned()
    }

    /// The positions from `start` up to the end of the brackets around it, without those within further brackets.
    pub fn level(&self, start: usize) -> impl Iterator<Item = usize> + use<'t> {
        let mut depth = 0;
        let places = self
            .tokens
            .iter()
            .enumerate()
            .skip(start)
            .map_while(move |(at, token)| {
                let before = depth;
                depth += nesting(&token.token);
                (depth >= 0).then_some((before == 0 || depth == 0).then_some(at))
            });
        places.flatten()
    }

    /// The position after the bracket that closes the one at `open`.
    pub fn after_brackets(&self, open: usize) -> usize {
        self.level(open)
            .nth(1)
            .map_or(self.tokens.len(), |close| close + 1)
    }

    pub fn replace(&mut self, range: Range<usize>, tokens: impl IntoIterator<Item = Token>) {
        self.replaced.push((range, tokens.into_iter().collect()));
    }

    pub fn insert(&mut self, at: usize, tokens: impl IntoIterator<Item = Token>) {
        self.replace(at..at, tokens);
    }

    pub fn parenthesize(&mut self, range: Range<usize>) {
        self.insert(range.start, [Token::LParen]);
        self.insert(range.end, [Token::RParen]);
    }

    /// An edit within a range that another one replaces has no effect.
    fn applied(mut self) -> Vec<TokenWithSpan> {
        self.replaced
            .sort_by_key(|(range, _)| (range.start, !range.is_empty()));
        let (mut out, mut next, count) = (Vec::new(), 0, self.tokens.len());
        for (range, new) in self.replaced {
            if range.start >= next && range.end <= count {
                let span = self.tokens[range.start.min(count - 1)].span;
                out.extend_from_slice(&self.tokens[next..range.start]);
                out.extend(new.into_iter().map(|token| TokenWithSpan::new(token, span)));
                next = range.end;
            }
        }
        out.extend_from_slice(&self.tokens[next..]);
        out
    }
}
