//! Adjusts the tokens of queries and data changes, so that the parser reads them as MySQL does.

use aurora_datum::{Error, Result};
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Span, Token, TokenWithSpan};

use super::lexer::{CONCAT, source};
use super::words::{BARE, is_reserved};
use crate::syntax::tokens::{begins_with, is_word};

/// MySQL cuts the name that it gives a result column after this many bytes.
const NAME_BYTES_MAX: usize = 255;

/// These change only how MySQL runs a statement, or the binder finds them in the text.
const OPTIONS: &str = "low_priority high_priority delayed quick straight_join sql_small_result sql_big_result \
    sql_buffer_result sql_no_cache sql_calc_found_rows";

pub(super) fn respelled(text: &str, mut tokens: Vec<TokenWithSpan>) -> Result<Vec<TokenWithSpan>> {
    super::json_table::respell(text, &mut tokens)?;
    columns_before_partitions(&mut tokens);
    for at in 0..tokens.len() {
        let is_keyword = is_keyword(&tokens, at);
        if let (Token::Word(word), false) = (&mut tokens[at].token, is_keyword) {
            word.keyword = Keyword::NoKeyword;
        }
    }
    let mut tokens = with_item_texts(text, rewritten(&tokens)?);
    let mut is_qualified = false;
    for TokenWithSpan { token, .. } in &mut tokens {
        if let Token::Word(word) = token
            && word.keyword == Keyword::NoKeyword
            && (is_qualified || !is_reserved(word))
        {
            word.quote_style.get_or_insert(BARE);
        }
        is_qualified = *token == Token::Period;
    }
    Ok(tokens)
}

/// The parser expects `INSERT INTO t (a, b) PARTITION (p)`.
fn columns_before_partitions(tokens: &mut [TokenWithSpan]) {
    let after = |start: usize, token: Token| {
        Some(
            start
                + 1
                + tokens[start..]
                    .iter()
                    .position(|next| next.token == token)?,
        )
    };
    if is_among(tokens.first(), "insert replace")
        && let Some(names) = after(0, Token::LParen)
        && is_word(&tokens[names - 2], "partition")
        && let Some(columns) = after(names, Token::RParen)
        && after(columns, Token::LParen) == Some(columns + 1)
        && !is_among(tokens.get(columns + 1), "select with")
        && let Some(end) = after(columns, Token::RParen)
    {
        tokens[names - 2..end].rotate_right(end - columns);
    }
}

fn keyword(token: Option<&TokenWithSpan>) -> Keyword {
    match token.map(|token| &token.token) {
        Some(Token::Word(word)) => word.keyword,
        _ => Keyword::NoKeyword,
    }
}

fn is_among(token: Option<&TokenWithSpan>, words: &str) -> bool {
    token.is_some_and(|token| words.split(' ').any(|word| is_word(token, word)))
}

/// The parser knows the keywords of all dialects. It must see only MySQL's, and most of those only in their place.
fn is_keyword(tokens: &[TokenWithSpan], at: usize) -> bool {
    use Keyword as K;
    let back = |steps: usize| tokens.get(at.checked_sub(steps)?);
    let (before, next) = (back(1), tokens.get(at + 1));
    let is_period =
        |token: Option<&TokenWithSpan>| token.is_some_and(|it| it.token == Token::Period);
    match &tokens[at].token {
        Token::Word(word) if word.keyword == K::NoKeyword || is_period(before) => false,
        Token::Word(word) => match word.keyword {
            K::OFFSET => keyword(back(2)) == K::LIMIT,
            K::DUPLICATE => keyword(next) == K::KEY,
            K::SHARE => keyword(before) == K::FOR,
            K::SKIP => is_among(next, "locked"),
            K::LOCKED => keyword(before) == K::SKIP,
            K::ROLLUP => keyword(before) == K::WITH,
            K::CURRENT => keyword(next) == K::ROW,
            K::UNBOUNDED => is_among(next, "preceding following"),
            K::VALUE => next.is_some_and(|next| next.token == Token::LParen),
            K::NOWAIT | K::PRECEDING | K::FOLLOWING => true,
            _ => is_reserved(word),
        },
        _ => false,
    }
}

/// The number of tokens of an index hint that has no effect. Only `FORCE INDEX` without `FOR` has one.
fn index_hint_length(rest: &[TokenWithSpan]) -> Option<usize> {
    let is_hint = is_among(rest.first(), "use force ignore") && is_among(rest.get(1), "index key");
    let is_kept = is_among(rest.first(), "force") && !is_among(rest.get(2), "for");
    let close = || rest.iter().position(|token| token.token == Token::RParen);
    Some((is_hint && !is_kept).then(close)?? + 1)
}

/// The words that ask the parser for a format of EXPLAIN.
fn explain_format(name: Option<&TokenWithSpan>) -> Result<&'static [&'static str]> {
    match () {
        () if is_among(name, "json") => Ok(&["FORMAT", "JSON"]),
        () if is_among(name, "tree") => Ok(&["FORMAT", "TREE"]),
        () if is_among(name, "traditional") => Ok(&[]),
        () => Err(Error::unsupported("this format of EXPLAIN")),
    }
}

/// Replaces the forms that the parser lacks with equivalent ones.
fn rewritten(tokens: &[TokenWithSpan]) -> Result<Vec<TokenWithSpan>> {
    use Keyword as K;
    let mut out: Vec<TokenWithSpan> = Vec::with_capacity(tokens.len());
    // The word that began the statement's list of tables, or a list of locked ones, while that list lasts.
    let (mut at, mut depth, mut list) = (0, 0, (K::NoKeyword, 0));
    let mut lock = K::UPDATE;
    while let Some(token) = tokens.get(at) {
        let (rest, before) = (&tokens[at..], keyword(out.last()));
        let is_first = matches!(before, K::SELECT | K::DISTINCT | K::ALL | K::INSERT)
            || matches!(before, K::REPLACE | K::DELETE)
            || before == K::UPDATE && list.0 == K::UPDATE;
        let in_list = |of: Keyword| list == (of, depth);
        let is_star = || rest.get(1).is_some_and(|next| next.token == Token::Mul);
        let (taken, words): (usize, &[&str]) = match (&token.token, keyword(Some(token))) {
            (Token::Comma, _) if in_list(K::UPDATE) => (1, &["CROSS", "JOIN"]),
            (Token::Comma, _) if in_list(K::OF) && lock == K::SHARE => (1, &["FOR", "SHARE", "OF"]),
            (Token::Comma, _) if in_list(K::OF) => (1, &["FOR", "UPDATE", "OF"]),
            (Token::Period, _) if in_list(K::DELETE) && is_star() => (2, &[]),
            (Token::Word(_), _) if is_first && before != K::DELETE && is_word(token, "quick") => {
                (0, &[])
            }
            (Token::Word(_), _) if is_first && is_among(Some(token), OPTIONS) => (1, &[]),
            (Token::Word(_), _) if is_word(token, "distinctrow") => (1, &["DISTINCT"]),
            (Token::Word(_), _)
                if matches!(before, K::EXPLAIN | K::ANALYZE) && is_word(token, "format") =>
            {
                (3, explain_format(rest.get(2))?)
            }
            (_, K::STRAIGHT_JOIN) => (1, &["JOIN"]),
            (_, K::FROM) if is_among(rest.get(1), "dual") => (2, &[]),
            (_, K::LOCK) if begins_with(rest, "lock in share mode") => (4, &["FOR", "SHARE"]),
            (_, K::TABLE) if at == 0 => (1, &["SELECT", "*", "FROM"]),
            (_, K::IGNORE) if is_first && before == K::UPDATE => (1, &["OR", "IGNORE"]),
            (_, K::IGNORE) if before == K::DELETE => (1, &[]),
            (_, K::INTO) if !matches!(before, K::INSERT | K::REPLACE | K::IGNORE) => {
                return Err(Error::unsupported("SELECT ... INTO"));
            }
            (_, K::USE | K::FORCE | K::IGNORE) => (index_hint_length(rest).unwrap_or(0), &[]),
            _ => (0, &[]),
        };
        let word = |word: &&str| match *word {
            "*" => TokenWithSpan::new(Token::Mul, token.span),
            word => TokenWithSpan::new(Token::make_keyword(word), token.span),
        };
        out.extend(words.iter().map(word));
        if taken > 0 {
            at += taken;
            continue;
        }
        match (&token.token, keyword(Some(token))) {
            (Token::LParen, _) => depth += 1,
            (Token::RParen, _) => {
                list = if in_list(K::OF) {
                    (K::NoKeyword, 0)
                } else {
                    list
                };
                depth -= 1;
            }
            (_, K::OF) if matches!(before, K::UPDATE | K::SHARE) => {
                (list, lock) = ((K::OF, depth), before);
            }
            (_, verb @ (K::UPDATE | K::DELETE)) if !matches!(before, K::FOR | K::KEY) => {
                list = (verb, depth);
            }
            (_, K::SET | K::WHERE) if list.1 == depth => list = (K::NoKeyword, 0),
            (_, K::NOWAIT | K::SKIP) if in_list(K::OF) => repeat_for_each_lock(&mut out, rest),
            _ => {}
        }
        out.push(token.clone());
        at += 1;
    }
    Ok(out)
}

/// Gives NOWAIT or SKIP LOCKED to all clauses that a list of locked tables has become. They have a comma's short span.
fn repeat_for_each_lock(out: &mut Vec<TokenWithSpan>, rest: &[TokenWithSpan]) {
    let option = &rest[..rest.len().min(1 + usize::from(is_word(&rest[0], "skip")))];
    let is_for = |token: &TokenWithSpan| keyword(Some(token)) == Keyword::FOR;
    let is_written = |token: &TokenWithSpan| token.span.end.column > token.span.start.column + 1;
    let first = out
        .iter()
        .rposition(|token| is_for(token) && is_written(token));
    for token in out.split_off(first.map_or(out.len(), |at| at + 1)) {
        out.extend_from_slice(if is_for(&token) { option } else { &[] });
        out.push(token);
    }
}

/// Puts a token with its text before each item of a select list, because MySQL names a result column after that text.
fn with_item_texts(text: &str, tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    use Keyword as K;
    if !tokens.iter().any(|token| keyword(Some(token)) == K::SELECT) {
        return tokens;
    }
    let mut out: Vec<TokenWithSpan> = Vec::with_capacity(tokens.len() + 8);
    // Where the present item begins in `out`, within each open parenthesis.
    let (mut item, mut outer) = (None, Vec::new());
    for token in tokens {
        let word = keyword(Some(&token));
        let ends_list = token.token == Token::RParen
            || matches!(
                word,
                K::FROM | K::WHERE | K::GROUP | K::HAVING | K::WINDOW | K::ORDER
            )
            || matches!(
                word,
                K::LIMIT | K::UNION | K::EXCEPT | K::INTERSECT | K::FOR | K::ON
            );
        let is_comma = token.token == Token::Comma && item.is_some();
        if ends_list || is_comma {
            mark_item(text, &mut out, item.take());
        }
        let is_quantifier = matches!(word, K::DISTINCT | K::ALL) && item == Some(out.len());
        match token.token {
            Token::LParen => outer.push(item.take()),
            Token::RParen => item = outer.pop().flatten(),
            _ if is_comma || is_quantifier || word == K::SELECT => item = Some(out.len() + 1),
            _ => {}
        }
        out.push(token);
    }
    mark_item(text, &mut out, item);
    out
}

fn mark_item(text: &str, out: &mut Vec<TokenWithSpan>, start: Option<usize>) {
    let Some((start, [first, .., last] | [first @ last])) = start.map(|at| (at, &out[at..])) else {
        return;
    };
    if last.token != Token::Mul {
        let written = source(text, Span::new(first.span.start, last.span.end));
        let data = aurora_datum::truncated(written, NAME_BYTES_MAX).replace(CONCAT, "||");
        let marker = TokenWithSpan::new(
            Token::CopyData {
                data,
                terminated: true,
            },
            first.span,
        );
        out.insert(start, marker);
    }
}
