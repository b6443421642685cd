//! Splits a statement into tokens, and checks and adjusts them before they are parsed.

use std::cell::LazyCell;

use aurora_datum::{Context, Datum, Error, Result, SqlState, Type};
use sqlparser::tokenizer::{Span, Token, TokenWithSpan, Tokenizer};

use super::dialect::Postgres;
use super::{limits, position, unexpected};

/// The first words of the statements that go to the parser.
const PARSED: &str = "select insert update delete with values table explain create alter drop truncate \
    copy lock merge call";

/// The first words of PostgreSQL's other statements.
const REFUSED: &str = "import load security";

/// What PostgreSQL can create, alter or drop, and this engine cannot.
const REFUSED_OBJECTS: &str = "access cast conversion default event \
    foreign language large operator rule \
    server system tablespace text transform";

/// The words that may stand between CREATE and the kind of object.
const OBJECT_OPTIONS: &str =
    "or replace constraint temp temporary global local unlogged recursive trusted procedural";

/// Whether a token is this word, without quotes.
pub(crate) fn is_word(token: &TokenWithSpan, wanted: &str) -> bool {
    matches!(&token.token, Token::Word(word) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case(wanted))
}

pub(crate) fn is_among(token: &TokenWithSpan, words: &str) -> bool {
    words.split(' ').any(|word| is_word(token, word))
}

/// Whether the tokens begin with these words, which spaces separate.
pub(super) fn begins_with(tokens: &[TokenWithSpan], words: &str) -> bool {
    let mut tokens = tokens.iter();
    words
        .split(' ')
        .all(|word| tokens.next().is_some_and(|token| is_word(token, word)))
}

/// The tokens of a single statement, without white space, comments and semicolons.
pub(super) fn of_statement(text: &str) -> Result<Vec<TokenWithSpan>> {
    limits::check_size(text)?;
    if text.contains('\0') {
        let message = "the statement contains a zero byte; remove it";
        return Err(Error::new(SqlState::CHARACTER_NOT_IN_REPERTOIRE, message));
    }
    let mut tokens = Tokenizer::new(&Postgres, text)
        .tokenize_with_location()
        .map_err(|error| {
            let at = position(text, Span::new(error.location, error.location));
            Error::new(
                SqlState::SYNTAX_ERROR,
                format!("syntax error: {}", error.message),
            )
            .at(at)
        })?;
    tokens.retain(|token| match &token.token {
        // The tokenizer takes whatever follows `COPY ... FROM STDIN;` for its data.
        Token::CopyData { data, .. } => !data.trim().is_empty(),
        other => !matches!(other, Token::Whitespace(_)),
    });
    tokens.dedup_by(|next, first| join_strings(next, first) || join_operator(next, first));
    if tokens.iter().any(|token| matches!(&token.token, Token::CustomBinaryOperator(symbol) if symbol.ends_with(['+', '-']))) {
        tokens = tokens.into_iter().flat_map(split_signs).collect();
    }
    let is_end = |token: &TokenWithSpan| token.token == Token::SemiColon;
    while tokens.pop_if(|last| is_end(last)).is_some() {}
    tokens.drain(..tokens.iter().take_while(|token| is_end(token)).count());
    let is_create = begins_with(&tokens, "create");
    // BEGIN ATOMIC has semicolons within a statement.
    let is_one_statement = LazyCell::new(|| is_create && super::statements(text).count() == 1);
    for (index, token) in tokens.iter().enumerate() {
        let touches_word = || {
            let next = tokens
                .get(index + 1)
                .filter(|next| next.span.start == token.span.end);
            next.is_some_and(
                |next| matches!(&next.token, Token::Word(word) if word.quote_style.is_none()),
            )
        };
        let fault = match &token.token {
            Token::SemiColon if *is_one_statement => continue,
            Token::SemiColon => {
                // The actions of a rule may contain semicolons.
                check_kind_is_supported(&tokens)?;
                "the text has several statements; run them one at a time"
            }
            Token::Word(word) if word.value.is_empty() => "a quoted identifier cannot be empty",
            Token::Number(_, has_suffix) if *has_suffix || touches_word() => {
                "a letter follows a number; separate them with a space"
            }
            Token::DoubleEq => {
                let error = Error::new(
                    SqlState::UNDEFINED_FUNCTION,
                    "operator == does not exist; use =",
                );
                return Err(error.at(position(text, token.span)));
            }
            _ => continue,
        };
        return Err(Error::new(SqlState::SYNTAX_ERROR, fault).at(position(text, token.span)));
    }
    for token in &mut tokens {
        if let Token::Number(digits, _) = &mut token.token
            && is_grouped_or_based(digits)
        {
            *digits = in_decimal(digits)?;
        }
    }
    Ok(tokens)
}

/// Whether a number has underscores, or the prefix of a base.
pub(super) fn is_grouped_or_based(digits: &str) -> bool {
    digits.contains(['_', 'x', 'X', 'o', 'O', 'b', 'B'])
}

fn in_decimal(digits: &str) -> Result<String> {
    if !digits.contains(['x', 'X', 'o', 'O', 'b', 'B']) {
        return Ok(digits.replace('_', ""));
    }
    let context = Context::default();
    Ok(Datum::parse(&context, digits, Type::Numeric)?
        .to_text(&context)
        .unwrap_or_default())
}

/// Refuses a statement by its first words, whether or not the parser could read the rest.
pub(super) fn check_kind(text: &str, tokens: &[TokenWithSpan]) -> Result<()> {
    check_kind_is_supported(tokens)?;
    match tokens.first() {
        Some(first) if first.token == Token::LParen || is_among(first, PARSED) => Ok(()),
        first => Err(unexpected(text, first)),
    }
}

fn check_kind_is_supported(tokens: &[TokenWithSpan]) -> Result<()> {
    let Some((first, rest)) = tokens.split_first() else {
        return Ok(());
    };
    let upper = |token: &TokenWithSpan| token.token.to_string().to_ascii_uppercase();
    if is_among(first, REFUSED) {
        return Err(Error::unsupported(upper(first)));
    }
    if is_among(first, "create alter drop") {
        let mut words = rest
            .iter()
            .skip_while(|token| is_among(token, OBJECT_OPTIONS));
        if let Some(object) = words
            .next()
            .filter(|token| is_among(token, REFUSED_OBJECTS))
        {
            let has_two_words =
                is_among(object, "access default event foreign large operator text");
            let second = words.next().filter(|_| has_two_words);
            let name: Vec<String> = [first]
                .into_iter()
                .chain([object])
                .chain(second)
                .map(upper)
                .collect();
            return Err(Error::unsupported(name.join(" ")));
        }
    }
    Ok(())
}

/// The tokenizer splits `===`, `==>`, `@@@`, and the operators of `ltree` such as `?@>` and `^<@`.
fn join_operator(next: &TokenWithSpan, first: &mut TokenWithSpan) -> bool {
    let joins = matches!(
        (&first.token, &next.token),
        (Token::DoubleEq, Token::Eq | Token::Gt)
            | (Token::AtAt, Token::AtSign)
            | (
                Token::Question,
                Token::AtArrow | Token::ArrowAt | Token::Tilde | Token::AtSign
            )
            | (
                Token::Caret,
                Token::ArrowAt | Token::Tilde | Token::Question
            )
            | (Token::CaretAt, Token::Gt)
    ) && first.span.end == next.span.start;
    if joins {
        first.token = Token::CustomBinaryOperator(format!("{}{}", first.token, next.token));
        first.span.end = next.span.end;
    }
    joins
}

/// An operator can end in a sign only if it has a character that no operator of standard SQL has.
fn split_signs(token: TokenWithSpan) -> Vec<TokenWithSpan> {
    let Token::CustomBinaryOperator(symbol) = &token.token else {
        return vec![token];
    };
    let head = symbol.trim_end_matches(['+', '-']);
    match Tokenizer::new(&Postgres, head).tokenize() {
        Ok(first) if !symbol.contains(|sign| "~!@#%^&|`?".contains(sign)) => {
            let signs = symbol[head.len()..].chars().map(|sign| {
                if sign == '+' {
                    Token::Plus
                } else {
                    Token::Minus
                }
            });
            first
                .into_iter()
                .chain(signs)
                .map(|part| TokenWithSpan::new(part, token.span))
                .collect()
        }
        _ => vec![token],
    }
}

/// String literals with a line break between them are one literal.
fn join_strings(next: &mut TokenWithSpan, before: &mut TokenWithSpan) -> bool {
    match (&mut before.token, &next.token) {
        (Token::SingleQuotedString(text), Token::SingleQuotedString(more))
            if next.span.start.line > before.span.end.line =>
        {
            text.push_str(more);
            before.span.end = next.span.end;
            true
        }
        _ => false,
    }
}

/// The parser reads the value of an option of EXPLAIN as an expression, and `ON` is none.
fn respell_explain_options(tokens: &mut [TokenWithSpan]) {
    if let [first, open, rest @ ..] = tokens
        && is_word(first, "explain")
        && open.token == Token::LParen
    {
        let options = rest
            .iter_mut()
            .take_while(|next| next.token != Token::RParen);
        for option in options.filter(|next| is_word(next, "on")) {
            option.token = Token::make_keyword("TRUE");
        }
    }
}

/// Replaces the forms that the parser lacks with equivalent ones.
pub(super) fn respelled(mut tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    tokens = super::queries::respell(tokens);
    respell_fetch(&mut tokens);
    super::keys::respell_conflict_targets(&mut tokens);
    super::keys::respell_class_parameters(&mut tokens);
    super::copy::split_off_clauses(&mut tokens);
    respell_explain_options(&mut tokens);
    super::user_types::respell_all_fields(&mut tokens);
    super::calls::respell(&mut tokens);
    let replacement = |tokens: &[TokenWithSpan], index: usize| -> Option<(usize, Vec<Token>)> {
        let (before, rest) = (
            index.checked_sub(1).map(|before| &tokens[before]),
            &tokens[index..],
        );
        let is_name =
            || before.is_some_and(|before| before.token == Token::Period || is_word(before, "as"));
        let is_call = || rest.get(1).is_some_and(|next| next.token == Token::LParen);
        let word = Token::make_keyword;
        if is_word(&rest[0], "isnull") && !is_name() && !is_call() {
            Some((1, vec![word("IS"), word("NULL")]))
        } else if index == 0 && is_word(&rest[0], "table") {
            Some((1, vec![word("SELECT"), Token::Mul, word("FROM")]))
        } else if let [first, plus, last, ..] = rest
            && (&first.token, &plus.token, &last.token) == (&Token::Lt, &Token::Plus, &Token::Gt)
            && (first.span.end, plus.span.end) == (plus.span.start, last.span.start)
        {
            Some((3, vec![Token::CustomBinaryOperator("<+>".to_owned())]))
        } else if is_word(&rest[0], "collation")
            && begins_with(&rest[1..], "for")
            && rest.get(2).is_some_and(|next| next.token == Token::LParen)
        {
            Some((2, vec![word("pg_collation_for")]))
        } else if let Some(operator) =
            image_operator(rest).filter(|_| index > 0 && tokens[index - 1].token != Token::Period)
        {
            Some((2, vec![operator]))
        } else if let Some(cast) = rounded_interval(rest) {
            Some((5, cast))
        } else if !is_word(&rest[0], "for") {
            None
        } else if begins_with(rest, "for no key update") {
            Some(weak_lock("UPDATE", 4, rest))
        } else {
            begins_with(rest, "for key share").then(|| weak_lock("SHARE", 3, rest))
        }
    };
    if (0..tokens.len()).all(|index| replacement(&tokens, index).is_none()) {
        return tokens;
    }
    let (mut respelled, mut index) = (Vec::with_capacity(tokens.len()), 0);
    while let Some(token) = tokens.get(index) {
        let (taken, new) =
            replacement(&tokens, index).unwrap_or_else(|| (1, vec![token.token.clone()]));
        respelled.extend(
            new.into_iter()
                .map(|new| TokenWithSpan::new(new, token.span)),
        );
        index += taken;
    }
    respelled
}

/// The replacement for a locking clause of `length` words that the parser lacks. See [`super::queries::WEAK_LOCK`].
fn weak_lock(strength: &str, length: usize, tokens: &[TokenWithSpan]) -> (usize, Vec<Token>) {
    let names_table = tokens.get(length).is_some_and(|next| is_word(next, "of"));
    let mut new = ["FOR", strength, "OF", super::queries::WEAK_LOCK]
        .map(Token::make_keyword)
        .to_vec();
    new.extend(names_table.then_some(Token::Period));
    (length + usize::from(names_table), new)
}

/// `*=` or an operator like it, if the tokens begin with its two halves.
fn image_operator(tokens: &[TokenWithSpan]) -> Option<Token> {
    use Token::{Eq, Gt, GtEq, Lt, LtEq, Mul, Neq};
    let [star, next, ..] = tokens else {
        return None;
    };
    let is_it = matches!(
        (&star.token, &next.token),
        (Mul, Eq | Neq | Lt | LtEq | Gt | GtEq)
    ) && star.span.end == next.span.start;
    is_it.then(|| Token::CustomBinaryOperator(format!("*{}", next.token)))
}

/// `INTERVAL(0) '1.7 s'` as a cast, if the tokens begin so. The parser would drop the precision.
fn rounded_interval(tokens: &[TokenWithSpan]) -> Option<Vec<Token>> {
    let [word, open, digits, close, text, ..] = tokens else {
        return None;
    };
    let is_it = is_word(word, "interval")
        && matches!(
            (&open.token, &digits.token, &close.token),
            (Token::LParen, Token::Number(..), Token::RParen)
        )
        && matches!(
            text.token,
            Token::SingleQuotedString(_)
                | Token::EscapedStringLiteral(_)
                | Token::UnicodeStringLiteral(_)
                | Token::DollarQuotedString(_)
        );
    let ty = tokens[..4].iter().map(|part| part.token.clone());
    is_it.then(|| {
        [text.token.clone(), Token::DoubleColon]
            .into_iter()
            .chain(ty)
            .collect()
    })
}

/// The parser takes only a literal or a parameter as the count of FETCH. So parentheses around one are dropped, and
/// `FETCH FIRST (expression) ROWS ONLY` becomes a LIMIT.
fn respell_fetch(tokens: &mut Vec<TokenWithSpan>) {
    for at in (0..tokens.len()).rev() {
        let rest = &tokens[at..];
        if !is_word(&rest[0], "fetch")
            || !matches!(rest, [_, first, open, ..] if is_among(first, "first next") && open.token == Token::LParen)
        {
            continue;
        }
        let mut depth = 0;
        let close = rest.iter().position(|token| {
            depth +=
                i32::from(token.token == Token::LParen) - i32::from(token.token == Token::RParen);
            depth == 0 && token.token == Token::RParen
        });
        match close {
            Some(4) => {
                tokens.remove(at + 4);
                tokens.remove(at + 2);
            }
            Some(close)
                if begins_with(&rest[close + 1..], "rows only")
                    || begins_with(&rest[close + 1..], "row only") =>
            {
                tokens.drain(at + close + 1..at + close + 3);
                tokens.remove(at + 1);
                tokens[at].token = Token::make_keyword("LIMIT");
            }
            _ => {}
        }
    }
}

/// How a token changes the number of open brackets.
pub(super) fn nesting(token: &Token) -> i32 {
    match token {
        Token::LParen | Token::LBracket => 1,
        Token::RParen | Token::RBracket => -1,
        _ => 0,
    }
}
