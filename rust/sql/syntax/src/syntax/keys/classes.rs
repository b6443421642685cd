//! The parameter of an operator class, as in `gist_trgm_ops (siglen = 32)`.
//!
//! The parser takes only a name there. So the class and its parameter become one quoted name, spelled as
//! `pg_get_indexdef` shows them.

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
        }
    }
}

fn with_parameter(tokens: &[TokenWithSpan]) -> Option<String> {
    let first = tokens.first_chunk::<TOKENS>()?;
    match first.each_ref().map(|next| &next.token) {
        [
            Token::Word(class),
            Token::LParen,
            _,
            Token::Eq,
            Token::Number(value, _) | Token::SingleQuotedString(value),
            Token::RParen,
        ] if is_word(&first[2], "siglen") => {
            let (class, length) = (class.value.to_ascii_lowercase(), value.parse::<u16>().ok()?);
            class
                .ends_with("_ops")
                .then(|| format!("{class} (siglen='{length}')"))
        }
        _ => None,
    }
}
