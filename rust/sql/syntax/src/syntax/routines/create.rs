//! CREATE FUNCTION, CREATE PROCEDURE and CREATE AGGREGATE.

use aurora_datum::{Error, Result, SqlState, Volatility};
use sqlparser::tokenizer::{Span, Token, TokenWithSpan};

use super::tree::{
    BodyForm, NewParameter, NewRoutine, ParameterMode, RoutineKind, RoutineOptions, TypeName,
};
use crate::error::{fail, repeated_option, syntax_error};
use crate::syntax::reader::Reader;
use crate::syntax::tokens::{begins_with, is_word};
use crate::syntax::{parse_all, position, refuse};

/// The words that end the type after RETURNS.
const CLAUSES: &str = "as begin called cost external immutable language leakproof not parallel reset return returns rows \
    security set stable strict support transform volatile window";

/// The options of an aggregate that only make PostgreSQL faster.
const TUNING: &str = "deserialfunc finalfunc_modify mfinalfunc mfinalfunc_extra mfinalfunc_modify minitcond minvfunc msfunc \
    msspace mstype serialfunc sortop sspace";

fn set<T>(option: &mut Option<T>, value: T) -> Result<()> {
    match option.replace(value) {
        None => Ok(()),
        Some(_) => repeated_option(),
    }
}

impl Reader<'_> {
    pub(super) fn new_routine(&mut self, kind: RoutineKind, replaces: bool) -> Result<NewRoutine> {
        let mut new = NewRoutine {
            name: self.routine_name()?,
            replaces,
            ..NewRoutine::default()
        };
        if kind == RoutineKind::Aggregate {
            // The old syntax has only one list, with the argument as BASETYPE.
            if self.rest.get(2).is_none_or(|of| of.token != Token::Eq) {
                new.parameters = self.routine_parameters()?;
            }
            self.bracketed(|reader| reader.aggregate_option(&mut new))?;
            return Ok(new);
        }
        new.parameters = self.routine_parameters()?;
        if kind == RoutineKind::Function
            && !begins_with(self.rest, "returns null")
            && self.take("returns")
        {
            self.routine_result(&mut new)?;
        }
        while !self.rest.is_empty() {
            if self.take("language") {
                set(&mut new.language, self.value()?)?;
            } else if let Some(body) = self.routine_body()? {
                if new.body.replace(body).is_some() {
                    return fail(SqlState("42P13"), "duplicate function body specified");
                }
            } else {
                self.routine_option(&mut new.options)?;
            }
        }
        Ok(new)
    }

    fn routine_result(&mut self, new: &mut NewRoutine) -> Result<()> {
        if !self.take("table") {
            new.returns_set = self.take("setof");
            let tokens = self.tokens_before(&Vec::from_iter(CLAUSES.split(' ')));
            new.result = Some(self.routine_type(&tokens)?);
            return Ok(());
        }
        if new.parameters.iter().any(|of| of.mode.is_output()) {
            return syntax_error("OUT and INOUT arguments aren't allowed in TABLE functions");
        }
        new.returns_set = true;
        new.parameters.extend(self.bracketed(|reader| {
            let (name, tokens) = (reader.name()?, reader.tokens_before(&[]));
            Ok(NewParameter {
                name,
                mode: ParameterMode::Table,
                ty: reader.routine_type(&tokens)?,
                default: None,
            })
        })?);
        Ok(())
    }

    fn routine_body(&mut self) -> Result<Option<(BodyForm, String)>> {
        Ok(Some(if self.take("as") {
            let source = self.string()?;
            refuse(&[(
                self.take_token(&Token::Comma),
                "a function from a shared library",
            )])?;
            (BodyForm::Quoted, source)
        } else if self.take("return") {
            let tokens = std::mem::take(&mut self.rest);
            (
                BodyForm::Return,
                format!("SELECT {}", self.expr_source(tokens)?),
            )
        } else if self.take("begin atomic") {
            let all = std::mem::take(&mut self.rest).split_last();
            let (_, tokens) = all
                .filter(|(last, _)| is_word(last, "end"))
                .ok_or_else(|| self.unexpected())?;
            let statements = tokens
                .split(|of| of.token == Token::SemiColon)
                .filter_map(|tokens| {
                    Some(match is_word(tokens.first()?, "return") {
                        true => format!("SELECT {};", self.source_of(&tokens[1..])),
                        false => format!("{};", self.source_of(tokens)),
                    })
                });
            (BodyForm::Atomic, Vec::from_iter(statements).join("\n"))
        } else {
            return Ok(None);
        }))
    }

    /// The text from the first of some tokens to the last.
    fn source_of(&self, tokens: &[TokenWithSpan]) -> String {
        let start = tokens.first().and_then(|of| position(self.text, of.span));
        let end = tokens
            .last()
            .and_then(|of| position(self.text, Span::new(of.span.end, of.span.end)));
        let (start, end) = start.zip(end).unwrap_or((1, 1));
        self.text.chars().take(end - 1).skip(start - 1).collect()
    }

    /// The text of some tokens, which must be one expression.
    pub(in crate::syntax) fn expr_source(&self, tokens: &[TokenWithSpan]) -> Result<String> {
        parse_all(self.text, tokens.to_vec(), |parser| parser.parse_expr())?;
        Ok(self.source_of(tokens))
    }

    pub(super) fn routine_parameters(&mut self) -> Result<Vec<NewParameter>> {
        if self.is_at_paren() && self.rest.get(1).is_some_and(|of| of.token == Token::Mul) {
            self.skip(2);
            return self.expect(&Token::RParen).map(|()| Vec::new());
        }
        self.bracketed_or_empty(Self::routine_parameter)
    }

    fn parameter_mode(&mut self) -> Option<ParameterMode> {
        use ParameterMode::{In, InOut, Out, Variadic};
        self.take_choice([
            ("in out", InOut),
            ("inout", InOut),
            ("in", In),
            ("out", Out),
            ("variadic", Variadic),
        ])
    }

    fn routine_parameter(&mut self) -> Result<NewParameter> {
        let all = self.tokens_before(&[]);
        let end = all
            .iter()
            .position(|of| of.token == Token::Eq || is_word(of, "default"));
        let mut head = Reader::new(self.text, &all[..end.unwrap_or(all.len())]);
        refuse(&[(
            head.rest.iter().any(|of| is_word(of, "order")),
            "defining an ordered-set aggregate",
        )])?;
        let mut mode = head.parameter_mode();
        // `double precision` is a type, but `size integer` is a name and a type.
        let (name, ty) = match self.routine_type(head.rest) {
            Ok(ty) => (String::new(), ty),
            Err(_) => {
                let name = head.name()?;
                mode = mode.or_else(|| head.parameter_mode());
                (name, self.routine_type(head.rest)?)
            }
        };
        Ok(NewParameter {
            name,
            mode: mode.unwrap_or(ParameterMode::In),
            ty,
            default: end
                .map(|end| self.expr_source(&all[end + 1..]))
                .transpose()?,
        })
    }

    pub(super) fn routine_type(&self, tokens: &[TokenWithSpan]) -> Result<TypeName> {
        let mut column = Reader::new(self.text, tokens);
        if let Ok(path) = column.path()
            && column.take_token(&Token::Mod)
            && column.take("type")
        {
            return column.check_finished().map(|()| TypeName::OfColumn(path));
        }
        parse_all(self.text, tokens.to_vec(), |parser| {
            parser.parse_data_type()
        })
        .map(TypeName::Plain)
    }

    pub(super) fn routine_option(&mut self, options: &mut RoutineOptions) -> Result<()> {
        use Volatility::{Immutable, Stable, Volatile};
        self.refuse(&["support", "transform", "window"])?;
        if let Some(volatility) = self.take_choice([
            ("immutable", Immutable),
            ("stable", Stable),
            ("volatile", Volatile),
        ]) {
            set(&mut options.volatility, volatility)
        } else if let Some(is_strict) = self.take_choice([
            ("strict", true),
            ("returns null on null input", true),
            ("called on null input", false),
        ]) {
            set(&mut options.is_strict, is_strict)
        } else if self.take("external security") || self.take("security") {
            set(
                &mut options.is_security_definer,
                self.expect_choice([("definer", true), ("invoker", false)])?,
            )
        } else if let Some(is_leakproof) =
            self.take_choice([("leakproof", true), ("not leakproof", false)])
        {
            set(&mut options.is_leakproof, is_leakproof)
        } else if self.take("parallel") {
            set(&mut options.parallel, self.parallel_safety()?)
        } else if self.take("cost") {
            set(&mut options.cost, self.estimate("COST")?)
        } else if self.take("rows") {
            set(&mut options.rows, self.estimate("ROWS")?)
        } else {
            options
                .settings
                .push(self.setting_change()?.ok_or_else(|| self.unexpected())?);
            Ok(())
        }
    }

    fn parallel_safety(&mut self) -> Result<char> {
        match self.value()?.as_str() {
            "safe" => Ok('s'),
            "restricted" => Ok('r'),
            "unsafe" => Ok('u'),
            _ => syntax_error("parameter \"parallel\" must be SAFE, RESTRICTED, or UNSAFE"),
        }
    }

    fn estimate(&mut self, option: &str) -> Result<f32> {
        match self.value()?.parse::<f32>() {
            Ok(number) if number > 0.0 && number.is_finite() => Ok(number),
            _ => fail(
                SqlState::INVALID_PARAMETER_VALUE,
                format!("{option} must be positive"),
            ),
        }
    }

    fn aggregate_option(&mut self, new: &mut NewRoutine) -> Result<()> {
        let name = self.name()?;
        self.take_token(&Token::Eq);
        let mut tokens = self.tokens_before(&[]);
        // Names may be written as strings here.
        if let [only] = &mut tokens[..]
            && let Token::SingleQuotedString(text) = &only.token
        {
            only.token = Token::make_word(text, Some('"'));
        }
        let (mut value, parts) = (Reader::new(self.text, &tokens), &mut new.aggregate);
        match name.trim_end_matches('1') {
            "sfunc" => parts.transition = Some(value.path()?),
            "stype" => parts.state = Some(self.routine_type(&tokens)?),
            "initcond" => parts.initial = Some(value.value()?),
            "finalfunc" => parts.finish = Some(value.path()?),
            "finalfunc_extra" => parts.finish_takes_arguments = !value.take("false"),
            "combinefunc" => parts.combine = Some(value.path()?),
            "parallel" => new.options.parallel = Some(value.parallel_safety()?),
            "basetype" if value.name()?.eq_ignore_ascii_case("any") => {}
            "basetype" => new.parameters.push(NewParameter {
                name: String::new(),
                mode: ParameterMode::In,
                ty: self.routine_type(&tokens)?,
                default: None,
            }),
            other if TUNING.split(' ').any(|known| known == other) => {}
            other => {
                return Err(Error::unsupported(format_args!(
                    "the option {other} of an aggregate"
                )));
            }
        }
        Ok(())
    }
}
