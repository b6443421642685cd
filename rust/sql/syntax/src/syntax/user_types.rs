//! The statements on domains, composite types and range types.

use aurora_datum::{Error, Result};
use sqlparser::ast::{self, DataType};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::reader::Reader;
use super::tokens::begins_with;
use super::{parse_all, parse_expr, refuse};
use crate::error::{repeated_option, syntax_error};

/// The name of the field that stands for the star in `(x).*`, which the parser lacks. It has no quotes.
pub const ALL_FIELDS: &str = "*";

/// An action of ALTER DOMAIN, or a clause of CREATE DOMAIN. Expressions are SQL text.
#[derive(Debug)]
pub enum DomainAction {
    SetDefault(Option<String>),
    /// With the name of the constraint, if it is given.
    SetNotNull(Option<String>),
    DropNotNull,
    AddCheck {
        name: Option<String>,
        condition: String,
        is_valid: bool,
    },
    DropCheck {
        name: String,
        is_optional: bool,
    },
    RenameCheck(String, String),
    Validate(String),
}

/// An action of ALTER TYPE on a composite type. CREATE TYPE adds each field.
#[derive(Debug)]
pub enum FieldAction {
    Add(String, DataType),
    Drop { name: String, is_optional: bool },
    Retype(String, DataType),
    Rename(String, String),
}

/// The list in CREATE TYPE ... AS RANGE. Each name may have a schema.
#[derive(Debug, Default)]
pub struct RangeOptions {
    pub subtype: Option<DataType>,
    pub operator_class: Option<Vec<String>>,
    pub collation: Option<Vec<String>>,
    pub difference: Option<Vec<String>>,
    pub multirange: Option<Vec<String>>,
}

/// The words that end the type or the default of a domain or a field.
const CLAUSES: [&str; 12] = [
    "constraint",
    "not null",
    "null",
    "check",
    "default",
    "collate",
    "unique",
    "primary",
    "references",
    "deferrable",
    "cascade",
    "restrict",
];

impl Reader<'_> {
    /// What follows the name in CREATE DOMAIN.
    pub(super) fn domain(&mut self) -> Result<(DataType, Vec<DomainAction>)> {
        use DomainAction::{DropNotNull, SetDefault, SetNotNull};
        self.take("as");
        let (base, mut clauses) = (self.type_before_clauses()?, Vec::new());
        while !self.rest.is_empty() {
            let name = self.constraint_name()?;
            let clause = if self.take("not null") {
                SetNotNull(name)
            } else if self.take("null") {
                DropNotNull
            } else if self.take("default") {
                SetDefault(Some(self.expr_before_clauses()?))
            } else {
                DomainAction::AddCheck {
                    name,
                    condition: self.domain_check()?,
                    is_valid: true,
                }
            };
            for earlier in &clauses {
                match (earlier, &clause) {
                    (SetDefault(_), SetDefault(_)) => {
                        return syntax_error("multiple default expressions");
                    }
                    (SetNotNull(_), DropNotNull) | (DropNotNull, SetNotNull(_)) => {
                        return syntax_error("conflicting NULL/NOT NULL constraints");
                    }
                    _ => {}
                }
            }
            clauses.push(clause);
            self.default_collation()?;
        }
        Ok((base, clauses))
    }

    pub(super) fn domain_action(&mut self) -> Result<DomainAction> {
        Ok(if self.take("set default") {
            DomainAction::SetDefault(Some(self.expr_before_clauses()?))
        } else if self.take("drop default") {
            DomainAction::SetDefault(None)
        } else if self.take("drop not null") {
            DomainAction::DropNotNull
        } else if self.take("set not null") {
            DomainAction::SetNotNull(None)
        } else if self.take("add") {
            let name = self.constraint_name()?;
            if self.take("not null") {
                self.refuse(&["not valid"])?;
                return Ok(DomainAction::SetNotNull(name));
            }
            DomainAction::AddCheck {
                name,
                condition: self.domain_check()?,
                is_valid: !self.take("not valid"),
            }
        } else if self.take("drop constraint") {
            let (is_optional, name) = (self.take("if exists"), self.identifier()?);
            self.skip_behavior();
            DomainAction::DropCheck { name, is_optional }
        } else if self.take("rename constraint") {
            DomainAction::RenameCheck(self.identifier()?, self.name_after_to()?)
        } else {
            self.expect_word("validate constraint")?;
            DomainAction::Validate(self.identifier()?)
        })
    }

    /// The list in CREATE TYPE ... AS.
    pub(super) fn fields(&mut self) -> Result<Vec<FieldAction>> {
        self.bracketed_or_empty(Self::new_field)
    }

    fn new_field(&mut self) -> Result<FieldAction> {
        let name = self.identifier()?;
        Ok(FieldAction::Add(name, self.type_before_clauses()?))
    }

    pub(super) fn range_options(&mut self) -> Result<RangeOptions> {
        let mut options = RangeOptions::default();
        self.expect(&Token::LParen)?;
        loop {
            let name = self.name()?;
            self.expect(&Token::Eq)?;
            let is_repeated = match name.as_str() {
                "subtype" => options
                    .subtype
                    .replace(self.type_before_clauses()?)
                    .is_some(),
                "subtype_opclass" => options.operator_class.replace(self.path()?).is_some(),
                "collation" => options.collation.replace(self.path()?).is_some(),
                "subtype_diff" => options.difference.replace(self.path()?).is_some(),
                "multirange_type_name" => options.multirange.replace(self.path()?).is_some(),
                "canonical" => {
                    return Err(Error::unsupported("a canonical function of a range type"));
                }
                _ => {
                    return syntax_error(format!("type attribute \"{name}\" not recognized"));
                }
            };
            if is_repeated {
                return repeated_option();
            }
            if !self.take_token(&Token::Comma) {
                return self.expect(&Token::RParen).map(|()| options);
            }
        }
    }

    pub(super) fn sees_field_action(&self) -> bool {
        begins_with(self.rest.get(1..).unwrap_or_default(), "attribute")
    }

    pub(super) fn field_actions(&mut self) -> Result<Vec<FieldAction>> {
        let mut actions = Vec::new();
        if self.take("rename attribute") {
            actions.push(FieldAction::Rename(
                self.identifier()?,
                self.name_after_to()?,
            ));
            self.skip_behavior();
            return Ok(actions);
        }
        while actions.is_empty() || self.take_token(&Token::Comma) {
            actions.push(if self.take("add attribute") {
                self.new_field()?
            } else if self.take("drop attribute") {
                FieldAction::Drop {
                    is_optional: self.take("if exists"),
                    name: self.identifier()?,
                }
            } else {
                self.expect_word("alter attribute")?;
                let name = self.identifier()?;
                self.take("set data");
                self.expect_word("type")?;
                FieldAction::Retype(name, self.type_before_clauses()?)
            });
            self.skip_behavior();
        }
        Ok(actions)
    }

    /// Nothing depends on a domain's check, and there are no typed tables for a change of a field to cascade to.
    fn skip_behavior(&mut self) {
        self.take_any(&["restrict", "cascade"]);
    }

    fn name_after_to(&mut self) -> Result<String> {
        self.expect_word("to")?;
        self.identifier()
    }

    fn constraint_name(&mut self) -> Result<Option<String>> {
        self.read_after("constraint", Self::identifier)
    }

    fn domain_check(&mut self) -> Result<String> {
        self.expect_word("check")?;
        self.expect(&Token::LParen)?;
        let tokens = self.tokens_before(&[]);
        self.expect(&Token::RParen)?;
        self.expr_text(tokens)
    }

    fn default_collation(&mut self) -> Result<()> {
        match self.take("collate") && self.path()?.last().is_none_or(|name| name != "default") {
            true => Err(Error::unsupported("COLLATE on a domain or a field")
                .with_hint("put it on the column")),
            false => Ok(()),
        }
    }

    fn type_before_clauses(&mut self) -> Result<DataType> {
        let ty = parse_all(self.text, self.tokens_before(&CLAUSES), |parser| {
            parser.parse_data_type()
        })?;
        self.default_collation().map(|()| ty)
    }

    fn expr_before_clauses(&mut self) -> Result<String> {
        let tokens = self.tokens_before(&CLAUSES);
        self.expr_text(tokens)
    }

    fn expr_text(&self, tokens: Vec<TokenWithSpan>) -> Result<String> {
        let mut expr = parse_all(self.text, tokens, |parser| parser.parse_expr())?;
        while let ast::Expr::Nested(inner) = expr {
            expr = *inner;
        }
        let text = expr.to_string();
        refuse(&[(
            !parse_expr(&text).is_ok_and(|again| again == expr),
            "this form of an expression in a domain",
        )])?;
        Ok(text)
    }

    /// Takes tokens up to a comma, a closing parenthesis or one of some words that is not nested and not the first.
    pub(super) fn tokens_before(&mut self, words: &[&str]) -> Vec<TokenWithSpan> {
        let (all, mut depth) = (self.rest, 0);
        let is_end = |at: &usize| {
            let (token, is) = (&all[*at].token, |words: &str| {
                begins_with(&all[*at..], words)
            });
            depth += i32::from(matches!(token, Token::LParen | Token::LBracket) || is("case"));
            depth -= i32::from(matches!(token, Token::RParen | Token::RBracket) || is("end"));
            depth < 0
                || depth == 0
                    && (*token == Token::Comma || *at > 0 && words.iter().any(|words| is(words)))
        };
        let (taken, rest) = all.split_at((0..all.len()).find(is_end).unwrap_or(all.len()));
        self.rest = rest;
        taken.to_vec()
    }
}

/// Turns the star of `(x).*` and `x[1].*` into a name.
pub(super) fn respell_all_fields(tokens: &mut [TokenWithSpan]) {
    for at in 2..tokens.len() {
        if tokens[at].token != Token::Mul || tokens[at - 1].token != Token::Period {
            continue;
        }
        let mut steps = tokens[..at]
            .rchunks_exact(2)
            .take_while(|step| step[1].token == Token::Period);
        if steps.any(|step| {
            matches!(
                step[0].token,
                Token::RParen | Token::RBracket | Token::Placeholder(_)
            )
        }) {
            tokens[at].token = Token::make_word(ALL_FIELDS, None);
        }
    }
}
