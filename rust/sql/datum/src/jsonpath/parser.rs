//! Parses a path by precedence climbing. Predicates and values share one tree, so each operator checks which it gets.

use super::conversions::CONVERSIONS;
use super::lexer::{Kind, Token, syntax_error, tokens};
use super::tree::{
    COMPARISON_PRIORITY, Expr, Head, LAST_LEVEL, Path, Predicate, SIGN_PRIORITY, STARTS_WITH, Step,
    priority,
};
use crate::error::{Error, Result, SqlState, ensure};
use crate::json::descend;
use crate::json::jsonb::{Jsonb, Node};
use crate::numeric::Numeric;
use crate::pattern::regex::{Options, Regex};

const METHODS: [&str; 7] = [
    "type", "size", "abs", "floor", "ceiling", "double", "keyvalue",
];

pub(crate) fn parse(text: &str) -> Result<Path> {
    let tokens = tokens(text)?;
    if tokens.is_empty() {
        return Err(Error::invalid_input("jsonpath", text));
    }
    let mut parser = Parser {
        rest: &tokens,
        open_filters: 0,
        open_subscripts: 0,
    };
    let is_lax = parser.take("lax") || !parser.take("strict");
    let expr = parser.expr(0)?;
    parser.require(parser.rest.is_empty())?;
    Ok(Path { is_lax, expr })
}

struct Parser<'a> {
    rest: &'a [Token<'a>],
    open_filters: usize,
    open_subscripts: usize,
}

fn literal(node: Node) -> Head {
    Head::Literal(Jsonb::scalar(node))
}

impl<'a> Parser<'a> {
    fn peek(&self) -> Option<&'a Kind> {
        self.rest.first().map(|next| &next.kind)
    }

    fn advance(&mut self) {
        self.rest = &self.rest[1..];
    }

    fn unexpected(&self) -> Error {
        syntax_error(
            "syntax error",
            self.rest.first().map_or("", |next| next.text),
        )
    }

    fn require(&self, condition: bool) -> Result<()> {
        ensure(condition, || self.unexpected())
    }

    /// Takes a symbol or a keyword if it comes next.
    fn take(&mut self, wanted: &str) -> bool {
        let is_next = match self.peek() {
            Some(Kind::Symbol(symbol)) => *symbol == wanted,
            Some(Kind::Word(_)) => self.rest[0].text.eq_ignore_ascii_case(wanted),
            _ => false,
        };
        self.rest = &self.rest[usize::from(is_next)..];
        is_next
    }

    fn expect(&mut self, wanted: &str) -> Result<()> {
        let is_next = self.take(wanted);
        self.require(is_next)
    }

    fn string(&mut self) -> Result<String> {
        let Some(Kind::String(text)) = self.peek() else {
            return Err(self.unexpected());
        };
        self.advance();
        Ok(text.clone())
    }

    fn operand(&mut self, priority_min: u8, is_predicate: bool) -> Result<Expr> {
        let expr = self.expr(priority_min)?;
        self.require(expr.as_predicate().is_some() == is_predicate)
            .map(|()| expr)
    }

    fn in_parentheses(&mut self, is_predicate: bool) -> Result<Expr> {
        self.expect("(")?;
        let expr = self.operand(0, is_predicate)?;
        self.expect(")").map(|()| expr)
    }

    fn expr(&mut self, priority_min: u8) -> Result<Expr> {
        let mut left = descend(|| self.prefixed())?;
        loop {
            let may_compare = priority_min <= COMPARISON_PRIORITY && left.as_predicate().is_none();
            left = if let Some(&Kind::Symbol(symbol)) = self.peek()
                && let Some(own) = priority(symbol).filter(|own| *own >= priority_min)
            {
                let is_logic = own < COMPARISON_PRIORITY;
                self.require(left.as_predicate().is_some() == is_logic)?;
                self.advance();
                let operands = [left, self.operand(own + 1, is_logic)?];
                match own {
                    _ if is_logic => Predicate::Logic(symbol, operands).into(),
                    COMPARISON_PRIORITY => Predicate::Comparison(symbol, operands).into(),
                    _ => Head::Arithmetic(symbol, Box::new(operands)).into(),
                }
            } else if may_compare && self.take("starts") {
                self.expect("with")?;
                self.require(matches!(
                    self.peek(),
                    Some(Kind::String(_) | Kind::Variable(_))
                ))?;
                Predicate::Comparison(STARTS_WITH, [left, self.primary()?.into()]).into()
            } else if may_compare && self.take("like_regex") {
                self.like_regex(left)?.into()
            } else {
                return Ok(left);
            };
        }
    }

    fn like_regex(&mut self, text: Expr) -> Result<Predicate> {
        let pattern = self.string()?;
        let written = if self.take("flag") {
            self.string()?
        } else {
            String::new()
        };
        let flags: String = "ismxq"
            .chars()
            .filter(|flag| written.contains(*flag))
            .collect();
        let has = |flag| flags.contains(flag);
        if !written.chars().all(has) {
            return Err(syntax_error("unrecognized flag of like_regex", &written));
        }
        if has('x') && !has('q') {
            return Err(Error::unsupported("the flag \"x\" of like_regex"));
        }
        let mut options = Options::default();
        options.set(if has('i') { 'i' } else { 'c' })?;
        options.set(match (has('s'), has('m')) {
            _ if has('q') => 'q',
            (false, false) => 'p',
            (false, true) => 'n',
            (true, false) => 's',
            (true, true) => 'w',
        })?;
        Regex::get(&pattern, options)?;
        Ok(Predicate::LikeRegex {
            text,
            pattern,
            flags,
            options,
        })
    }

    fn exists(&mut self) -> Result<Expr> {
        Ok(Predicate::Exists(self.in_parentheses(false)?).into())
    }

    fn prefixed(&mut self) -> Result<Expr> {
        let is_minus = self.take("-");
        if is_minus || self.take("+") {
            return Ok(signed(is_minus, self.operand(SIGN_PRIORITY, false)?));
        } else if self.take("exists") {
            return self.exists();
        } else if self.take("!") {
            let inner = if self.take("exists") {
                self.exists()
            } else {
                self.in_parentheses(true)
            };
            return Ok(Predicate::Not(inner?).into());
        }
        let mut expr = match self.take("(") {
            true => self
                .expr(0)
                .and_then(|inner| self.expect(")").map(|()| inner))?,
            false => self.primary()?.into(),
        };
        if expr.as_predicate().is_some() && self.take("is") {
            return self
                .expect("unknown")
                .map(|()| Predicate::IsUnknown(expr).into());
        }
        while let Some(step) = self.step()? {
            expr.steps.push(step);
        }
        Ok(expr)
    }

    fn primary(&mut self) -> Result<Head> {
        let misplaced = |message| Err(SqlState::SYNTAX_ERROR.error(message));
        let head = match self.peek() {
            Some(Kind::Symbol("$")) => Head::Root,
            Some(Kind::Symbol("@")) if self.open_filters > 0 => Head::Current,
            Some(Kind::Symbol("@")) => return misplaced("@ is not allowed in root expressions"),
            Some(Kind::Number) => literal(Node::Number(Numeric::parse_input(self.rest[0].text)?)),
            Some(Kind::String(text)) => literal(Node::String(text.as_str().into())),
            Some(Kind::Variable(name)) => Head::Variable(name.clone()),
            Some(Kind::Word(word)) if word == "null" => literal(Node::Null),
            Some(Kind::Word(word)) if word == "true" || word == "false" => {
                literal(Node::Bool(word == "true"))
            }
            Some(Kind::Word(word)) if word.eq_ignore_ascii_case("last") => {
                match self.open_subscripts {
                    0 => return misplaced("LAST is allowed only in array subscripts"),
                    _ => Head::Last,
                }
            }
            _ => return Err(self.unexpected()),
        };
        self.advance();
        Ok(head)
    }

    fn step(&mut self) -> Result<Option<Step>> {
        Ok(Some(if self.take(".") {
            self.member()?
        } else if self.take("[") {
            let step = if self.take("*") {
                Step::AnyElement
            } else {
                self.subscripts()?
            };
            self.expect("]").map(|()| step)?
        } else if self.take("?") {
            self.open_filters += 1;
            let condition = self.in_parentheses(true)?;
            self.open_filters -= 1;
            Step::Filter(condition)
        } else {
            return Ok(None);
        }))
    }

    fn subscripts(&mut self) -> Result<Step> {
        let mut ranges = Vec::new();
        self.open_subscripts += 1;
        while ranges.is_empty() || self.take(",") {
            let first = self.operand(0, false)?;
            ranges.push((
                first,
                self.take("to")
                    .then(|| self.operand(0, false))
                    .transpose()?,
            ));
        }
        self.open_subscripts -= 1;
        Ok(Step::Elements(ranges))
    }

    /// What follows a period.
    fn member(&mut self) -> Result<Step> {
        if self.take("*") {
            return Ok(Step::AnyKey);
        } else if self.take("**") {
            if !self.take("{") {
                return Ok(Step::Descendants(0, LAST_LEVEL));
            }
            let first = self.level()?;
            let last = if self.take("to") {
                self.level()?
            } else {
                first
            };
            return self.expect("}").map(|()| Step::Descendants(first, last));
        }
        let Some(Kind::Word(word)) = self.peek() else {
            return self.string().map(Step::Key);
        };
        self.advance();
        if let Some((name, most)) = CONVERSIONS
            .into_iter()
            .find(|of| word.eq_ignore_ascii_case(of.0))
            && self.take("(")
        {
            return self.conversion(name, most);
        }
        let step = match METHODS
            .into_iter()
            .find(|name| word.eq_ignore_ascii_case(name))
        {
            Some(name) if self.take("(") => Step::Method(name),
            _ if word.eq_ignore_ascii_case("datetime") && self.take("(") => {
                Step::Datetime(self.string().ok())
            }
            _ => return Ok(Step::Key(word.clone())),
        };
        self.expect(")").map(|()| step)
    }

    /// The integers in the parentheses of a method. Only those of `.decimal()` can have a sign.
    fn conversion(&mut self, name: &'static str, count_max: usize) -> Result<Step> {
        let mut arguments = Vec::new();
        while !self.take(")") {
            let has_more = arguments.is_empty() || self.take(",");
            self.require(has_more && arguments.len() < count_max)?;
            let is_negative = name == "decimal" && !self.take("+") && self.take("-");
            let next = self.rest.first().filter(|next| next.kind == Kind::Number);
            let number = next.and_then(|next| Numeric::parse_grouped_integer(next.text));
            arguments.push(
                number
                    .ok_or_else(|| self.unexpected())??
                    .negated_if(is_negative),
            );
            self.advance();
        }
        Ok(Step::Conversion(name, arguments))
    }

    fn level(&mut self) -> Result<u32> {
        if self.take("last") {
            return Ok(LAST_LEVEL);
        }
        let level = self
            .rest
            .first()
            .and_then(|next| next.text.parse::<i32>().ok());
        let level = level.ok_or_else(|| self.unexpected())?;
        self.advance();
        Ok(level.cast_unsigned())
    }
}

/// The sign of a literal number becomes a part of it.
fn signed(is_minus: bool, operand: Expr) -> Expr {
    if let (Head::Literal(value), []) = (&operand.head, &operand.steps[..])
        && let Node::Number(number) = value.node()
    {
        return if is_minus {
            literal(Node::Number(number.negated())).into()
        } else {
            operand
        };
    }
    Head::Sign {
        is_minus,
        operand: Box::new(operand),
    }
    .into()
}
