//! `GENERATED ... AS IDENTITY (options)`. The parser takes the options in one order only, and lacks `SEQUENCE NAME`.
//!
//! Its tree has no place for that name, so it is kept as a `CACHE` whose value is a name.

use sqlparser::ast::{ColumnOption, Expr, GeneratedAs, SequenceOptions};
use sqlparser::keywords::Keyword as K;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::Token;

use super::name_of;

/// The parts of the name, if the option is `SEQUENCE NAME`.
pub fn sequence_name(option: &SequenceOptions) -> Option<Vec<String>> {
    match option {
        SequenceOptions::Cache(Expr::CompoundIdentifier(parts)) => {
            Some(parts.iter().map(name_of).collect())
        }
        _ => None,
    }
}

/// `None` if the next words do not declare an identity.
pub(super) fn parse(parser: &mut Parser<'_>) -> Result<Option<ColumnOption>, ParserError> {
    let generated_as = if parser.parse_keywords(&[K::GENERATED, K::ALWAYS, K::AS, K::IDENTITY]) {
        GeneratedAs::Always
    } else if parser.parse_keywords(&[K::GENERATED, K::BY, K::DEFAULT, K::AS, K::IDENTITY]) {
        GeneratedAs::ByDefault
    } else {
        return Ok(None);
    };
    let mut options = Vec::new();
    if parser.consume_token(&Token::LParen) {
        while !parser.consume_token(&Token::RParen) {
            options.push(option(parser)?);
        }
    }
    Ok(Some(ColumnOption::Generated {
        generated_as,
        sequence_options: Some(options),
        generation_expr: None,
        generation_expr_mode: None,
        generated_keyword: true,
    }))
}

fn option(parser: &mut Parser<'_>) -> Result<SequenceOptions, ParserError> {
    if parser.parse_keywords(&[K::SEQUENCE, K::NAME]) {
        let mut parts = vec![parser.parse_identifier()?];
        while parser.consume_token(&Token::Period) {
            parts.push(parser.parse_identifier()?);
        }
        return Ok(SequenceOptions::Cache(Expr::CompoundIdentifier(parts)));
    }
    let is_off = parser.parse_keyword(K::NO);
    let words = [
        K::MINVALUE,
        K::MAXVALUE,
        K::CYCLE,
        K::INCREMENT,
        K::START,
        K::CACHE,
    ];
    let word = parser.expect_one_of_keywords(if is_off { &words[..3] } else { &words[..] })?;
    let has_filler = word == K::INCREMENT && parser.parse_keyword(K::BY)
        || word == K::START && parser.parse_keyword(K::WITH);
    Ok(match word {
        K::MINVALUE => {
            SequenceOptions::MinValue((!is_off).then(|| parser.parse_number()).transpose()?)
        }
        K::MAXVALUE => {
            SequenceOptions::MaxValue((!is_off).then(|| parser.parse_number()).transpose()?)
        }
        K::CYCLE => SequenceOptions::Cycle(is_off),
        K::INCREMENT => SequenceOptions::IncrementBy(parser.parse_number()?, has_filler),
        K::START => SequenceOptions::StartWith(parser.parse_number()?, has_filler),
        _ => SequenceOptions::Cache(parser.parse_number()?),
    })
}
