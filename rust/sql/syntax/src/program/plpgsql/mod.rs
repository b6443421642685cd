//! The parser of PL/pgSQL. This file has its start, and the reading of tokens, names and embedded SQL.
//!
//! An expression has no grammar here. It ends at the first token outside brackets that may follow it, such as the `THEN`
//! of an `IF`.
//!
//! | module | contents |
//! |---|---|
//! | `blocks` | blocks, declarations and exception handlers |
//! | `flow` | conditions, loops and `RETURN` |
//! | `statements` | assignments and SQL statements |
//! | `cursors` | cursors |
//! | `messages` | `RAISE` and `GET DIAGNOSTICS` |

mod blocks;
mod cursors;
mod flow;
mod messages;
mod statements;

use std::collections::{BTreeMap, BTreeSet};

use aurora_datum::{Error, Field, Result, SqlState, Type, truncated};

use super::lexer::{Kind, Token, leading_path, tokens};
use super::scopes::Builder;
use super::tree::{
    Header, Precedence, Program, Returns, SqlId, Target, TriggerVariable, VariableId, VariableType,
};
use crate::error::{fail, syntax_error};
use crate::syntax::parse_string;
use cursors::BoundCursor;

const TRIGGER_VARIABLES: [(&str, TriggerVariable); 12] = [
    ("new", TriggerVariable::New),
    ("old", TriggerVariable::Old),
    ("tg_name", TriggerVariable::Name),
    ("tg_when", TriggerVariable::When),
    ("tg_level", TriggerVariable::Level),
    ("tg_op", TriggerVariable::Operation),
    ("tg_relid", TriggerVariable::RelationOid),
    ("tg_relname", TriggerVariable::Relation),
    ("tg_table_name", TriggerVariable::Relation),
    ("tg_table_schema", TriggerVariable::Schema),
    ("tg_nargs", TriggerVariable::ArgumentCount),
    ("tg_argv", TriggerVariable::Arguments),
];

/// The words that cannot name a variable without quotes.
const RESERVED: &str = "all begin by case declare else end execute for foreach from if in into loop not null or strict \
    then to using when while";

struct Parser<'a> {
    source: &'a str,
    rest: &'a [Token<'a>],
    header: &'a Header<'a>,
    builder: Builder,
    bound_cursors: BTreeMap<VariableId, BoundCursor>,
    /// The cursors that a `WHERE CURRENT OF` names.
    positioned: BTreeSet<String>,
    /// The number of statements around the one that is being read.
    depth: usize,
}

/// Parses a body. `precedence` applies unless the body has `#variable_conflict`.
pub fn parse_plpgsql(source: &str, header: &Header<'_>, precedence: Precedence) -> Result<Program> {
    let tokens = tokens(source)?;
    let mut parser = Parser {
        source,
        rest: &tokens,
        header,
        builder: Builder::default(),
        bound_cursors: BTreeMap::new(),
        positioned: tokens
            .windows(3)
            .filter(|of| of[0].is("current") && of[1].is("of"))
            .filter_map(|of| of[2].name())
            .collect(),
        depth: 0,
    };
    parser.builder.program.precedence = precedence;
    match parser.routine() {
        Ok(()) => Ok(parser.builder.program),
        Err(error) => {
            let line = parser
                .rest
                .first()
                .or(tokens.last())
                .map_or(1, |token| token.line);
            let place = format!(
                "compilation of PL/pgSQL function \"{}\" near line {line}",
                header.name
            );
            Err(error.without_position().with(Field::Context, place))
        }
    }
}

impl<'a> Parser<'a> {
    fn routine(&mut self) -> Result<()> {
        self.declare_given_variables()?;
        while self.take("#") {
            if self.take("variable_conflict") {
                self.builder.program.precedence = self.expect_choice(&[
                    ("error", Precedence::Error),
                    ("use_variable", Precedence::Variable),
                    ("use_column", Precedence::Column),
                ])?;
            } else if self.take("print_strict_params") {
                self.builder.program.prints_strict_parameters =
                    self.expect_choice(&[("on", true), ("off", false)])?;
            } else {
                self.expect("option dump")?;
            }
        }
        let label = self.label()?;
        self.builder.program.body = self.block(label)?;
        self.take(";");
        self.rest.first().map_or(Ok(()), |_| Err(self.unexpected()))
    }

    fn declare_given_variables(&mut self) -> Result<()> {
        let builder = &mut self.builder;
        builder.enter(Some(self.header.name.to_owned()), false);
        for (name, _) in &self.header.parameters {
            if builder.is_declared(name) {
                return fail(
                    SqlState("42P13"),
                    format!("parameter name \"{name}\" used more than once"),
                );
            }
            let variable = builder.declare(name, VariableType::Parameter);
            builder.add_name(&format!("${}", variable + 1), variable);
        }
        if self.header.returns == Returns::Trigger {
            for (name, which) in TRIGGER_VARIABLES {
                builder.declare(name, VariableType::Trigger(which));
            }
        } else {
            builder.declare("$0", VariableType::Result);
        }
        builder.program.found = Some(builder.declare("found", VariableType::BuiltIn(Type::Bool)));
        Ok(())
    }

    fn skip(&mut self, count: usize) {
        self.rest = &self.rest[count.min(self.rest.len())..];
    }

    /// Whether these words come next. Spaces separate them.
    fn is_at(&self, words: &str) -> bool {
        let mut tokens = self.rest.iter();
        words
            .split(' ')
            .all(|word| tokens.next().is_some_and(|token| token.is(word)))
    }

    fn is_at_any(&self, phrases: &[&str]) -> bool {
        phrases.iter().any(|words| self.is_at(words))
    }

    fn is_at_kind(&self, kind: Kind) -> bool {
        self.rest.first().is_some_and(|token| token.kind == kind)
    }

    fn take(&mut self, words: &str) -> bool {
        let is_next = self.is_at(words);
        if is_next {
            self.skip(words.split(' ').count());
        }
        is_next
    }

    fn expect(&mut self, words: &str) -> Result<()> {
        words
            .split(' ')
            .try_for_each(|word| self.expect_choice(&[(word, ())]))
    }

    fn take_choice<T: Copy>(&mut self, choices: &[(&str, T)]) -> Option<T> {
        choices
            .iter()
            .find(|(words, _)| self.take(words))
            .map(|(_, meaning)| *meaning)
    }

    fn expect_choice<T: Copy>(&mut self, choices: &[(&str, T)]) -> Result<T> {
        self.take_choice(choices).ok_or_else(|| self.unexpected())
    }

    fn expect_assignment_sign(&mut self) -> Result<()> {
        self.expect_choice(&[(":=", ()), ("=", ())])
    }

    fn unexpected(&self) -> Error {
        self.fault("syntax error")
    }

    /// A syntax error that names the next token.
    fn fault(&self, what: &str) -> Error {
        let message = match self.rest.first() {
            Some(token) => format!("{what} at or near \"{}\"", truncated(token.text, 60)),
            None => format!("{what} at end of input"),
        };
        Error::new(SqlState::SYNTAX_ERROR, message)
    }

    /// Notes that a statement or a declaration begins here, and returns its line.
    fn begin_line(&mut self) -> u32 {
        self.builder.line = self
            .rest
            .first()
            .map_or(self.builder.line, |token| token.line);
        self.builder.line
    }

    fn is_at_reserved_word(&self) -> bool {
        RESERVED.split(' ').any(|word| self.is_at(word))
    }

    fn name(&mut self) -> Result<String> {
        let name = self
            .rest
            .first()
            .and_then(Token::name)
            .filter(|_| !self.is_at_reserved_word());
        let name = name.ok_or_else(|| self.unexpected())?;
        self.skip(1);
        Ok(name)
    }

    /// A string literal, which may go on in the next line.
    fn string(&mut self) -> Result<String> {
        let count = self
            .rest
            .iter()
            .take_while(|token| token.kind == Kind::String)
            .count();
        if count == 0 {
            return Err(self.unexpected());
        }
        let value = parse_string(self.text_of(&self.rest[..count]))?;
        self.skip(count);
        Ok(value)
    }

    fn text_of(&self, tokens: &[Token<'_>]) -> &'a str {
        let source = self.source;
        tokens
            .first()
            .zip(tokens.last())
            .map_or("", |(first, last)| &source[first.start..last.end()])
    }

    /// Takes the tokens before the first of `ends` that is outside brackets.
    fn until(&mut self, ends: &[&str]) -> Result<&'a [Token<'a>]> {
        let (all, mut depth) = (self.rest, 0);
        while depth > 0 || !self.is_at_any(ends) {
            match self.rest.first() {
                Some(token) if !token.is(";") && depth + token.nesting() >= 0 => {
                    depth += token.nesting()
                }
                _ if depth > 0 || self.is_at_any(&[")", "]"]) => {
                    return Err(self.fault("mismatched parentheses"));
                }
                None => return Err(self.unexpected()),
                Some(_) => {
                    let end = ends[0].to_ascii_uppercase();
                    return syntax_error(format!("missing \"{end}\" at end of SQL expression"));
                }
            }
            self.skip(1);
        }
        Ok(&all[..all.len() - self.rest.len()])
    }

    /// The same as a text, which must not be empty.
    fn text_until(&mut self, ends: &[&str]) -> Result<&'a str> {
        match self.until(ends)? {
            [] => Err(self.fault("missing expression")),
            tokens => Ok(self.text_of(tokens)),
        }
    }

    fn expression(&mut self, ends: &[&str]) -> Result<SqlId> {
        let text = self.text_until(ends)?;
        self.builder.add_expression(text)
    }

    /// The expression after a word, if that word comes next.
    fn expression_after(&mut self, word: &str, ends: &[&str]) -> Result<Option<SqlId>> {
        self.take(word).then(|| self.expression(ends)).transpose()
    }

    fn sql_statement(&mut self, ends: &[&str]) -> Result<SqlId> {
        let text = self.text_until(ends)?;
        self.builder.add_statement(text.to_owned())
    }

    /// The variable or field that some tokens begin with, and the number of tokens that name it.
    fn find_target(&mut self, tokens: &[Token<'_>]) -> Option<(Target, usize)> {
        let found = self.builder.reference(leading_path(tokens));
        let whole = found
            .candidates
            .iter()
            .find(|(_, parts)| *parts == found.path.len());
        let &(variable, parts) = whole.or(found.candidates.first())?;
        let field = found.path.get(parts).cloned();
        let length = 2 * (parts + usize::from(field.is_some())) - 1;
        Some((Target { variable, field }, length))
    }

    fn variable(&mut self) -> Result<Target> {
        let Some((target, length)) = self.find_target(self.rest) else {
            return match leading_path(self.rest).join(".") {
                name if name.is_empty() => Err(self.unexpected()),
                name => syntax_error(format!("\"{name}\" is not a known variable")),
            };
        };
        self.skip(length);
        Ok(target)
    }

    /// A variable or a field that may be assigned to.
    fn target(&mut self) -> Result<Target> {
        let target = self.variable()?;
        self.builder.program.variables[target.variable].check_assignable()?;
        Ok(target)
    }

    fn targets(&mut self) -> Result<Vec<Target>> {
        let mut targets = vec![self.target()?];
        while self.take(",") {
            targets.push(self.target()?);
        }
        Ok(targets)
    }
}
