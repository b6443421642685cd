//! The parameter of an operator class, as in `gist_trgm_ops (siglen = 32)`.
//!
//! The parser takes only a name there. So the class and its parameter become one quoted name, spelled as
//! `pg_get_indexdef` shows them.

use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use crate::syntax::tokens::is_word;

/// The class, then `( siglen = value )`.
const TOKENS: usize = 6;

pub(in crate::syntax) fn respell_class_parameters(tokens: &mut Vec<TokenWithSpan>) {
    if !tokens
        .first()
        .is_some_and(|first| is_word(first, "create") || is_word(first, "alter"))
    {
        return;
    }
    for at in (0..tokens.len()).rev() {
        if let Some(name) = with_parameter(&tokens[at..]) {
            tokens[at].token = Token::make_word(&name, Some('"'));
            tokens.drain(at + 1..at + TOKENS);
            // Before a quoted name, the parser takes a column such as `path` for the type of a literal.
            if let [.., before, column] = &mut tokens[..at]
                && matches!(before.token, Token::LParen | Token::Comma)
                && let Token::Word(word) = &column.token
                && word.quote_style.is_none()
                && word.keyword != Keyword::NoKeyword
            {
                column.token = Token::make_word(&word.value.to_ascii_lowercase(), Some('"'));
            }
        }
    }
}

fn with_parameter(tokens: &[TokenWithSpan]) -> Option<String> {
    let first = tokens.first_chunk::<TOKENS>()?;
    match first.each_ref().map(|next| &next.token) {
        [
            Token::Word(class),
            Token::LParen,
            Token::Word(parameter),
            Token::Eq,
            Token::Number(value, _) | Token::SingleQuotedString(value),
            Token::RParen,
        ] if is_word(&first[2], "siglen") || is_word(&first[2], "numranges") => {
            let parameter = parameter.value.to_ascii_lowercase();
            let (class, length) = (class.value.to_ascii_lowercase(), value.parse::<u16>().ok()?);
            class
                .ends_with("_ops")
                .then(|| format!("{class} ({parameter}='{length}')"))
        }
        _ => None,
    }
}
