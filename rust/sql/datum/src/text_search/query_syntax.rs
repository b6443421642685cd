//! The ways to write a query: with operators, as plain words, and as in a web search engine.

use super::configuration::Configuration;
use super::query::{ITEMS_MAX, Operator, QueryBuilder, Term, too_large};
use super::tokens::{is_alphanumeric, is_space};
use super::vector::{read_lexeme, syntax_error, weight_of};
use crate::error::{Result, ensure};
use crate::interrupt::spend;
use crate::value::Datum;

const OPERATORS: [char; 6] = ['!', '&', '|', '(', ')', '<'];

/// Turns infix order into postfix order.
#[derive(Default)]
struct Parser {
    builder: QueryBuilder,
    /// The operators that wait for their right operand. `None` is an opening parenthesis.
    pending: Vec<Option<Operator>>,
}

impl Parser {
    /// Applies the waiting operators that have at least this precedence.
    fn reduce(&mut self, precedence: u8) -> Result<()> {
        while let Some(&Some(operator)) = self.pending.last()
            && operator.precedence() >= precedence
        {
            self.pending.pop();
            self.builder.operator(operator)?;
        }
        spend(1)
    }

    fn open(&mut self, operator: Option<Operator>) -> Result<()> {
        if let Some(binary) = operator.filter(|of| *of != Operator::Not) {
            self.reduce(binary.precedence())?;
        }
        self.pending.push(operator);
        ensure(self.pending.len() <= ITEMS_MAX, too_large)
    }

    /// Adds the lexemes of a text as one operand.
    fn words(
        &mut self,
        configuration: &Configuration,
        text: &str,
        join: Operator,
        (weights, is_prefix): (u8, bool),
    ) -> Result<()> {
        let mut distance: Option<u16> = None;
        configuration.each_lexeme(text, &mut |lexeme| {
            distance = distance.map(|of| of.saturating_add(1));
            if lexeme.is_empty() {
                return Ok(());
            }
            self.builder
                .term(Term::new(lexeme.into_owned(), weights, is_prefix))?;
            match (distance.replace(0), join) {
                (None, _) => Ok(()),
                (Some(distance), Operator::Phrase(_)) => {
                    self.builder.operator(Operator::phrase(distance.into())?)
                }
                _ => self.builder.operator(join),
            }
        })?;
        if distance.is_none() {
            self.builder.stop_word();
        }
        Ok(())
    }
}

/// Reads `fat & (cat:A | ra:*)`. Without a configuration, the words are lexemes already.
pub(super) fn with_operators(configuration: Option<&Configuration>, text: &str) -> Result<Datum> {
    let invalid = || syntax_error("tsquery", text);
    let (mut parser, mut rest, mut has_operand) =
        (Parser::default(), text.trim_start_matches(is_space), false);
    while let Some(first) = rest.chars().next() {
        let mut after = &rest[first.len_utf8()..];
        match (has_operand, first) {
            (false, '!') => parser.open(Some(Operator::Not))?,
            (false, '(') => parser.open(None)?,
            (true, '&') => parser.open(Some(Operator::And))?,
            (true, '|') => parser.open(Some(Operator::Or))?,
            (true, '<') => {
                let distance;
                (distance, after) = after.split_once('>').ok_or_else(invalid)?;
                let distance = match distance {
                    "-" => 1,
                    _ if distance.starts_with(['+', '-']) => return Err(invalid()),
                    _ => distance.parse().map_err(|_| invalid())?,
                };
                parser.open(Some(Operator::phrase(distance)?))?;
            }
            (true, ')') => {
                parser.reduce(0)?;
                ensure(parser.pending.pop().is_some(), invalid)?;
            }
            (true, _) | (false, ':' | '&' | '|' | ')' | '<') => return Err(invalid()),
            (false, _) => {
                let (word, tail) = read_lexeme(rest, ":!&|()<").ok_or_else(invalid)?;
                after = tail.strip_prefix(':').map_or(tail, |marks| {
                    marks.trim_start_matches(|c| c == '*' || weight_of(c).is_some())
                });
                let marks = &tail[..tail.len() - after.len()];
                let weights = marks
                    .chars()
                    .filter_map(weight_of)
                    .fold(0, |all, weight| all | 1 << weight);
                match configuration {
                    Some(of) => parser.words(
                        of,
                        &word,
                        Operator::Phrase(1),
                        (weights, marks.contains('*')),
                    )?,
                    None => parser.builder.term(Term::new(
                        word.into_owned(),
                        weights,
                        marks.contains('*'),
                    ))?,
                }
            }
        }
        has_operand = first == ')' || !OPERATORS.contains(&first);
        rest = after.trim_start_matches(is_space);
    }
    if has_operand {
        parser.reduce(0)?;
    }
    ensure(parser.pending.is_empty(), invalid)?;
    Ok(parser.builder.finish())
}

/// Joins all words of a text with one operator.
pub(super) fn plain(configuration: &Configuration, text: &str, join: Operator) -> Result<Datum> {
    let mut parser = Parser::default();
    parser.words(configuration, text, join, (0, false))?;
    Ok(parser.builder.finish())
}

/// Reads `"fat cat" or rat -dog`. No text is a syntax error.
pub(super) fn web_search(configuration: &Configuration, text: &str) -> Result<Datum> {
    let is_ignored = |c: char| is_space(c) || OPERATORS.contains(&c);
    let (mut parser, mut rest) = (Parser::default(), text);
    loop {
        rest = rest.trim_start_matches(is_ignored);
        if let Some(negated) = rest.strip_prefix('-') {
            parser.open(Some(Operator::Not))?;
            rest = negated;
            continue;
        }
        let (words, after) = match rest.strip_prefix('"') {
            Some(quoted) => quoted.split_once('"').unwrap_or((quoted, "")),
            None => {
                let end = rest
                    .char_indices()
                    .skip(1)
                    .find(|(_, c)| is_ignored(*c) || matches!(c, '"' | ':'));
                rest.split_at(end.map_or(rest.len(), |(at, _)| at))
            }
        };
        parser.words(configuration, words, Operator::Phrase(1), (0, false))?;
        rest = after.trim_start_matches(is_ignored);
        if rest.is_empty() {
            parser.reduce(0)?;
            return Ok(parser.builder.finish());
        }
        let alternative = after_or(rest);
        parser.open(Some(if alternative.is_some() {
            Operator::Or
        } else {
            Operator::And
        }))?;
        rest = alternative.unwrap_or(rest);
    }
}

/// The text after the word `or`, if an operand can follow.
fn after_or(text: &str) -> Option<&str> {
    let (word, rest) = text.split_at_checked(2)?;
    let operand = rest.strip_prefix(|c| c != '-' && c != '_' && !is_alphanumeric(c))?;
    (word.eq_ignore_ascii_case("or") && !operand.chars().all(is_space)).then_some(rest)
}
