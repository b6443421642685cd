//! CREATE OPERATOR and CREATE CAST, and the signatures of what they create.

use aurora_datum::{Error, Result};
use sqlparser::tokenizer::Token;

use super::tree::{
    CAST_NAME, CastContext, NewParameter, NewRoutine, ParameterMode, RoutineKind, Signature,
};
use crate::syntax::calls::is_symbol;
use crate::syntax::reader::Reader;
use crate::syntax::tokens::begins_with;

/// The options of an operator that only help PostgreSQL's planner.
const HINTS: &str = "commutator gtcmp hashes join ltcmp merges negator restrict sort1 sort2";

impl Reader<'_> {
    pub(super) fn operation_kind(&mut self, verb: &str) -> Option<RoutineKind> {
        let is_other = ["operator class", "operator family"]
            .iter()
            .any(|words| begins_with(self.rest, words));
        match verb {
            _ if is_other => None,
            "create or replace" => None,
            "alter" => self.take_choice([("operator", RoutineKind::Operator)]),
            _ => self.take_choice([
                ("operator", RoutineKind::Operator),
                ("cast", RoutineKind::Cast),
            ]),
        }
    }

    pub(super) fn signature_of(&mut self, kind: Option<RoutineKind>) -> Result<Signature> {
        let (name, parameters) = match kind {
            Some(RoutineKind::Operator) => {
                let name = self.operator_name()?;
                self.expect(&Token::LParen)?;
                let left = self.read_unless("none", Self::operand_type)?;
                self.expect(&Token::Comma)?;
                (
                    name,
                    Vec::from_iter(left.into_iter().chain([self.operand_type()?])),
                )
            }
            Some(RoutineKind::Cast) => {
                self.expect(&Token::LParen)?;
                let source = self.operand_type()?;
                self.expect_word("as")?;
                (
                    vec!["pg_catalog".to_owned(), CAST_NAME.to_owned()],
                    vec![source, self.operand_type()?],
                )
            }
            _ => return self.signature(),
        };
        self.expect(&Token::RParen)?;
        Ok(Signature {
            name,
            parameters: Some(parameters),
        })
    }

    fn operator_name(&mut self) -> Result<Vec<String>> {
        let mut name = Vec::new();
        if let Some(Token::Word(_)) = self.peek() {
            name.push(self.identifier()?);
            self.expect(&Token::Period)?;
        }
        let symbol = self
            .peek()
            .filter(|token| is_symbol(token) && **token != Token::RArrow);
        name.push(symbol.ok_or_else(|| self.unexpected())?.to_string());
        self.skip(1);
        if self.peek().is_some_and(is_symbol) {
            return Err(
                Error::unsupported("an operator whose name reads as several operators")
                    .with_hint("choose another name"),
            );
        }
        Ok(name)
    }

    fn operand_type(&mut self) -> Result<NewParameter> {
        let tokens = self.tokens_before(&["as"]);
        Ok(NewParameter {
            name: String::new(),
            mode: ParameterMode::In,
            ty: self.routine_type(&tokens)?,
            default: None,
        })
    }

    pub(super) fn new_operator(&mut self) -> Result<NewRoutine> {
        let mut new = NewRoutine {
            name: self.operator_name()?,
            ..NewRoutine::default()
        };
        let (mut left, mut right) = (None, None);
        self.bracketed(|reader| {
            let option = reader.name()?;
            reader.take_token(&Token::Eq);
            match option.as_str() {
                "leftarg" => left = Some(reader.operand_type()?),
                "rightarg" => right = Some(reader.operand_type()?),
                "function" | "procedure" => new.function = Some(reader.signature()?),
                hint if HINTS.split(' ').any(|known| known == hint) => {
                    drop(reader.tokens_before(&[]))
                }
                other => {
                    return Err(Error::unsupported(format_args!(
                        "the option {other} of an operator"
                    )));
                }
            }
            Ok(())
        })?;
        if right.is_none() || new.function.is_none() {
            return Err(Error::new(
                aurora_datum::SqlState("42P13"),
                "an operator needs RIGHTARG and FUNCTION",
            ));
        }
        new.parameters = left.into_iter().chain(right).collect();
        Ok(new)
    }

    pub(super) fn new_cast(&mut self) -> Result<NewRoutine> {
        let Signature { name, parameters } = self.signature_of(Some(RoutineKind::Cast))?;
        if self.take("without function") {
            return Err(Error::unsupported("a cast WITHOUT FUNCTION").with_hint("write WITH INOUT"));
        }
        let function = self.read_after("with function", Self::signature)?;
        if function.is_none() {
            self.expect_word("with inout")?;
        }
        let context = self.take_choice([
            ("as assignment", CastContext::Assignment),
            ("as implicit", CastContext::Implicit),
        ]);
        Ok(NewRoutine {
            name,
            parameters: parameters.unwrap_or_default(),
            function,
            cast_context: context.or(Some(CastContext::Explicit)),
            ..NewRoutine::default()
        })
    }
}
