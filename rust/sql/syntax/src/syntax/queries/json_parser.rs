//! Reads the functions of SQL/JSON into the form that [`super::json`] describes.

use sqlparser::ast::{self, BinaryOperator, Expr, FunctionArgumentClause, Ident};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Token, Word};

use super::edits::{Edits, word};
use super::json::{JsonKind, NESTED_PATH, ORDINALITY, clause_of};
use crate::syntax::name_of;
use crate::syntax::tokens::is_word;

type Parsed<T = ()> = Result<T, ParserError>;

/// The marker before the arguments of JSON_TABLE. The parser reads an item of FROM itself, up to its arguments.
const TABLE_ARGUMENTS: &str = "JSON TABLE";
/// Those of JSON_TABLE form one chain, whose depth must be bounded.
const TABLE_VARIABLES_MAX: usize = 100;

/// Reads a function of SQL/JSON, if one comes next.
pub(in crate::syntax) fn json_operand(parser: &mut Parser<'_>) -> Option<Parsed<Expr>> {
    let next = parser.peek_token_ref();
    let Token::Word(name) = &next.token else {
        return None;
    };
    if name.quote_style.is_some() {
        return None;
    } else if name.value == TABLE_ARGUMENTS {
        parser.advance_token();
        return Some(crate::recurse(|| Reader::new(parser).table()));
    }
    let before = &parser.token_at(parser.index().wrapping_sub(1)).token;
    if parser.peek_nth_token_ref(1).token != Token::LParen || *before == Token::Period {
        return None;
    }
    let kind = JsonKind::named(&name.value).filter(|kind| *kind != JsonKind::Table)?;
    let name = Ident::with_span(next.span, name.value.clone());
    parser.advance_token();
    parser.advance_token();
    Some(crate::recurse(|| Reader::new(parser).call(kind, name)))
}

struct Reader<'p, 'd> {
    parser: &'p mut Parser<'d>,
    arguments: Vec<Expr>,
    /// The clauses that may have no argument before them, or that follow ORDER BY.
    trailing: Vec<FunctionArgumentClause>,
}

fn words(text: impl Into<String>) -> Expr {
    Expr::Identifier(Ident::new(text))
}

fn clause(left: Expr, label: &str, operand: Expr) -> Expr {
    Expr::BinaryOp {
        left: Box::new(left),
        op: BinaryOperator::Custom(label.to_owned()),
        right: Box::new(operand),
    }
}

impl<'p, 'd> Reader<'p, 'd> {
    fn new(parser: &'p mut Parser<'d>) -> Reader<'p, 'd> {
        Reader {
            parser,
            arguments: Vec::new(),
            trailing: Vec::new(),
        }
    }

    fn sees(&self, wanted: &str) -> bool {
        let mut all = wanted.split(' ').enumerate();
        all.all(|(at, word)| is_word(self.parser.peek_nth_token_ref(at), word))
    }

    fn take(&mut self, wanted: &str) -> bool {
        let is_next = self.sees(wanted);
        if is_next {
            wanted.split(' ').for_each(|_| self.parser.advance_token());
        }
        is_next
    }

    fn take_any(&mut self, choices: &[&'static str]) -> Option<&'static str> {
        choices.iter().copied().find(|choice| self.take(choice))
    }

    fn expect(&mut self, wanted: &str) -> Parsed {
        match self.take(wanted) {
            true => Ok(()),
            false => self
                .parser
                .expected_ref(wanted, self.parser.peek_token_ref()),
        }
    }

    fn take_comma(&mut self) -> bool {
        self.parser.consume_token(&Token::Comma)
    }

    /// Appends a clause to the last argument.
    fn add(&mut self, label: &str, operand: Expr) {
        let last = self.arguments.pop();
        self.arguments
            .extend(last.map(|last| clause(last, label, operand)));
    }

    fn add_expr(&mut self, label: &str) -> Parsed {
        let operand = self.parser.parse_expr()?;
        self.add(label, operand);
        Ok(())
    }

    fn add_name(&mut self) -> Parsed {
        let name = self.parser.parse_identifier()?;
        self.add("AS", Expr::Identifier(name));
        Ok(())
    }

    fn argument(&mut self) -> Parsed {
        let value = self.parser.parse_expr()?;
        self.arguments.push(value);
        Ok(())
    }

    /// The words after FORMAT.
    fn format(&mut self) -> Parsed<Option<String>> {
        if !self.take("FORMAT JSON") {
            return Ok(None);
        }
        if !self.take("ENCODING") {
            return Ok(Some("JSON".to_owned()));
        }
        let name = self.parser.parse_identifier()?.value.to_ascii_uppercase();
        Ok(Some(format!(
            "JSON ENCODING {}",
            name.replace(|c: char| !c.is_ascii_alphanumeric(), "_")
        )))
    }

    fn add_format(&mut self) -> Parsed {
        if let Some(format) = self.format()? {
            self.add("FORMAT", words(format));
        }
        Ok(())
    }

    fn input(&mut self) -> Parsed {
        self.argument()?;
        self.add_format()
    }

    /// A type with its format.
    fn output(&mut self) -> Parsed<String> {
        let data_type = self.parser.parse_data_type()?;
        Ok(match self.format()? {
            Some(format) => format!("{data_type} FORMAT {format}"),
            None => data_type.to_string(),
        })
    }

    fn call(mut self, kind: JsonKind, name: Ident) -> Parsed<Expr> {
        let is_empty =
            self.sees("RETURNING") || self.parser.peek_token_ref().token == Token::RParen;
        let mut may_return = true;
        match kind {
            JsonKind::Object | JsonKind::Array if is_empty => {}
            JsonKind::Object | JsonKind::ObjectAgg => {
                may_return = self.members(kind == JsonKind::Object)?
            }
            JsonKind::Array | JsonKind::ArrayAgg => self.elements(kind == JsonKind::Array)?,
            JsonKind::Serialize => self.input()?,
            _ => {
                may_return = false;
                match kind {
                    JsonKind::Parse => self.input().map(|()| self.uniqueness())?,
                    JsonKind::Scalar => self.argument()?,
                    _ => self.search(kind)?,
                }
            }
        }
        if may_return && self.take("RETURNING") {
            let data_type =
                ast::DataType::Custom(vec![Ident::new(self.output()?)].into(), Vec::new());
            self.trailing
                .push(FunctionArgumentClause::JsonReturningClause(
                    ast::JsonReturningClause { data_type },
                ));
        }
        self.parser.expect_token(&Token::RParen)?;
        let (filter, over) = match kind {
            JsonKind::ObjectAgg | JsonKind::ArrayAgg => (self.filter()?, self.window()?),
            _ => (None, None),
        };
        let argument = |tree| ast::FunctionArg::Unnamed(ast::FunctionArgExpr::Expr(tree));
        Ok(Expr::Function(ast::Function {
            name: vec![name].into(),
            uses_odbc_syntax: false,
            parameters: ast::FunctionArguments::None,
            args: ast::FunctionArguments::List(ast::FunctionArgumentList {
                duplicate_treatment: None,
                args: self.arguments.into_iter().map(argument).collect(),
                clauses: self.trailing,
            }),
            within_group: Vec::new(),
            filter,
            null_treatment: None,
            over,
        }))
    }

    fn filter(&mut self) -> Parsed<Option<Box<Expr>>> {
        if !self.take("FILTER") {
            return Ok(None);
        }
        self.parser.expect_token(&Token::LParen)?;
        self.expect("WHERE")?;
        let condition = self.parser.parse_expr()?;
        self.parser.expect_token(&Token::RParen)?;
        Ok(Some(Box::new(condition)))
    }

    fn window(&mut self) -> Parsed<Option<ast::WindowType>> {
        Ok(if !self.take("OVER") {
            None
        } else if self.parser.consume_token(&Token::LParen) {
            Some(ast::WindowType::WindowSpec(
                self.parser.parse_window_spec()?,
            ))
        } else {
            Some(ast::WindowType::NamedWindow(
                self.parser.parse_identifier()?,
            ))
        })
    }

    fn uniqueness(&mut self) {
        if let Some(choice) = self.take_any(&["WITH UNIQUE", "WITHOUT UNIQUE"]) {
            self.take("KEYS");
            if choice == "WITH UNIQUE" {
                self.add("WITH", words("UNIQUE KEYS"));
            }
        }
    }

    /// Whether nulls are absent, if a clause says so.
    fn nulls(&mut self) -> Option<bool> {
        let choice = self.take_any(&["ABSENT ON NULL", "NULL ON NULL"]);
        choice.map(|choice| choice == "ABSENT ON NULL")
    }

    /// Returns false for the arguments of the older function `json_object`, which have no keys.
    fn members(&mut self, is_list: bool) -> Parsed<bool> {
        loop {
            self.argument()?;
            if !self.parser.consume_token(&Token::Colon) {
                if is_list && self.arguments.len() == 1 && !self.sees("VALUE") {
                    while self.take_comma() {
                        self.argument()?;
                    }
                    return Ok(false);
                }
                self.expect("VALUE")?;
            }
            self.add_expr(":")?;
            self.add_format()?;
            if !is_list || !self.take_comma() {
                break;
            }
        }
        if self.nulls() == Some(true) {
            self.add("ABSENT", words("ON NULL"));
        }
        self.uniqueness();
        Ok(true)
    }

    fn elements(&mut self, is_list: bool) -> Parsed {
        if self.sees("DISTINCT") {
            return self
                .parser
                .expected_ref("an expression", self.parser.peek_token_ref());
        }
        self.input()?;
        while is_list && self.take_comma() {
            self.input()?;
        }
        if !is_list && self.take("ORDER BY") {
            let order = self
                .parser
                .parse_comma_separated(Parser::parse_order_by_expr)?;
            self.trailing.push(FunctionArgumentClause::OrderBy(order));
        }
        if self.nulls() == Some(false) {
            self.trailing.push(FunctionArgumentClause::JsonNullClause(
                ast::JsonNullClause::NullOnNull,
            ));
        }
        Ok(())
    }

    /// The document, the path and PASSING.
    fn source(&mut self, is_table: bool) -> Parsed {
        self.input()?;
        self.parser.expect_token(&Token::Comma)?;
        self.argument()?;
        if is_table && self.take("AS") {
            self.add_name()?;
        }
        if !self.take("PASSING") {
            return Ok(());
        }
        self.add_expr("PASSING")?;
        loop {
            self.add_format()?;
            self.expect("AS")?;
            self.add_name()?;
            if is_table && self.arguments.len() > TABLE_VARIABLES_MAX || !self.take_comma() {
                return Ok(());
            }
            self.argument()?;
        }
    }

    fn search(&mut self, kind: JsonKind) -> Parsed {
        self.source(false)?;
        if kind != JsonKind::Exists && self.take("RETURNING") {
            let output = self.output()?;
            self.add("RETURNING", words(output));
        }
        if kind == JsonKind::Query {
            self.wrapper_and_quotes()?;
        }
        self.behaviors(kind != JsonKind::Exists)
    }

    fn wrapper_and_quotes(&mut self) -> Parsed {
        if let Some(label) = self.take_any(&["WITH", "WITHOUT"]) {
            let condition =
                (label == "WITH").then(|| self.take_any(&["CONDITIONAL", "UNCONDITIONAL"]));
            self.take("ARRAY");
            self.expect("WRAPPER")?;
            let rest = match condition {
                Some(condition) => format!("{} WRAPPER", condition.unwrap_or("UNCONDITIONAL")),
                None => "WRAPPER".to_owned(),
            };
            self.add(label, words(rest));
        }
        if let Some(label) = self.take_any(&["KEEP", "OMIT"]) {
            self.expect("QUOTES")?;
            self.take("ON SCALAR STRING");
            self.add(label, words("QUOTES"));
        }
        Ok(())
    }

    fn behaviors(&mut self, mut may_be_empty: bool) -> Parsed {
        const CHOICES: &[&str] = &[
            "DEFAULT",
            "ERROR",
            "NULL",
            "TRUE",
            "FALSE",
            "UNKNOWN",
            "EMPTY ARRAY",
            "EMPTY OBJECT",
            "EMPTY",
        ];
        while let Some(choice) = self.take_any(CHOICES) {
            if choice == "DEFAULT" {
                self.add_expr(choice)?;
            }
            self.expect("ON")?;
            let event = match std::mem::take(&mut may_be_empty) && self.take("EMPTY") {
                true => "EMPTY",
                false => self.expect("ERROR").map(|()| "ERROR")?,
            };
            match choice {
                "DEFAULT" => self.add("ON", words(event)),
                "EMPTY" => self.add("EMPTY ARRAY", words(format!("ON {event}"))),
                _ => self.add(choice, words(format!("ON {event}"))),
            }
            if event == "ERROR" {
                break;
            }
        }
        Ok(())
    }

    /// All that it has read, as one expression.
    fn joined(self) -> Parsed<Expr> {
        let all = self.arguments.into_iter().reduce(appended);
        all.map_or_else(
            || {
                self.parser
                    .expected_ref("an expression", self.parser.peek_token_ref())
            },
            Ok,
        )
    }

    fn table(mut self) -> Parsed<Expr> {
        self.source(true)?;
        self.columns()?;
        self.behaviors(false)?;
        self.joined()
    }

    fn columns(&mut self) -> Parsed {
        self.expect("COLUMNS")?;
        self.parser.expect_token(&Token::LParen)?;
        let columns = (self.parser)
            .parse_comma_separated(|parser| crate::recurse(|| Reader::new(parser).column()))?;
        self.parser.expect_token(&Token::RParen)?;
        self.add("COLUMNS", Expr::Tuple(columns));
        Ok(())
    }

    fn sees_string(&self, distance: usize) -> bool {
        matches!(
            self.parser.peek_nth_token_ref(distance).token,
            Token::SingleQuotedString(_)
                | Token::EscapedStringLiteral(_)
                | Token::UnicodeStringLiteral(_)
                | Token::DollarQuotedString(_)
        )
    }

    fn path(&mut self) -> Parsed<Expr> {
        match self.sees_string(0) {
            true => self.parser.parse_value().map(Expr::Value),
            false => self
                .parser
                .expected_ref("a path in quotes", self.parser.peek_token_ref()),
        }
    }

    fn start(&mut self, prefix: Ident, value: Expr) {
        self.arguments.push(Expr::Prefixed {
            prefix,
            value: Box::new(value),
        });
    }

    fn column(mut self) -> Parsed<Expr> {
        if self.take(NESTED_PATH) || self.sees_string(1) && self.take("NESTED") {
            let path = self.path()?;
            self.start(Ident::new(NESTED_PATH), path);
            if self.take("AS") {
                self.add_name()?;
            }
            self.columns()?;
            return self.joined();
        }
        let name = self.parser.parse_identifier()?;
        if self.take(ORDINALITY) {
            self.start(name, words(ORDINALITY));
            return self.joined();
        }
        let (key, output) = (name_of(&name), self.output()?);
        self.start(name, words(output));
        let is_test = self.take("EXISTS");
        let path = match self.take("PATH") {
            true => self.path()?,
            false => {
                let path = format!("$.\"{}\"", key.replace('\\', "\\\\").replace('"', "\\\""));
                Expr::value(ast::Value::SingleQuotedString(path))
            }
        };
        self.add(if is_test { "EXISTS PATH" } else { "PATH" }, path);
        if !is_test {
            self.wrapper_and_quotes()?;
        }
        self.behaviors(!is_test)?;
        self.joined()
    }
}

/// Continues one argument with another, whose start gets a comma as its clause.
fn appended(before: Expr, next: Expr) -> Expr {
    let has_clause = clause_of(&next).is_some();
    match next {
        Expr::BinaryOp { left, op, right } if has_clause => Expr::BinaryOp {
            left: Box::new(appended(before, *left)),
            op,
            right,
        },
        start => clause(before, ",", start),
    }
}

impl Edits<'_> {
    /// Marks the arguments of JSON_TABLE, and respells JSON_ARRAY of a query.
    pub(super) fn json_call(&mut self, at: usize) {
        if *self.token(at + 1) != Token::LParen || *self.before(at) == Token::Period {
            return;
        }
        if self.has(at, "json_table") {
            // A table may have this name too.
            let is_list =
                |at: usize| self.has(at, "columns") && *self.token(at + 1) == Token::LParen;
            if self.level(at + 2).any(is_list) {
                self.replace(
                    at..at + 2,
                    [
                        Token::Word(plain_word("json_table")),
                        Token::LParen,
                        word(TABLE_ARGUMENTS),
                    ],
                );
            }
        } else if self.has(at, "json_array") {
            self.array_of_query(at);
        }
    }

    /// As in PostgreSQL, `JSON_ARRAY(query ...)` becomes `(SELECT JSON_ARRAYAGG(q.a ...) FROM (query) q(a))`.
    fn array_of_query(&mut self, at: usize) {
        let (start, close) = (at + 2, self.after_brackets(at + 1) - 1);
        let is_query = self.has_any(start, &["select", "with", "table"])
            || self.has(start, "values") && *self.token(start + 1) == Token::LParen
            || *self.token(start) == Token::LParen
                && self.has_any(
                    self.after_brackets(start),
                    &[
                        "union",
                        "intersect",
                        "except",
                        "order by",
                        "limit",
                        "offset",
                    ],
                );
        if !is_query || *self.token(close) != Token::RParen {
            return;
        }
        let end = self
            .level(start)
            .find(|at| self.has_any(*at, &["format json", "returning"]));
        let end = end.unwrap_or(close);
        let (open, shut) = (Token::LParen, Token::RParen);
        let call = [
            open.clone(),
            word("SELECT"),
            word("JSON_ARRAYAGG"),
            open.clone(),
            word("q"),
            Token::Period,
            word("a"),
        ];
        let source = [
            shut.clone(),
            word("AS"),
            word("json_array"),
            word("FROM"),
            open.clone(),
        ];
        let clauses = self.copy(end..close);
        self.replace(at..start, call.into_iter().chain(clauses).chain(source));
        self.replace(
            end..close + 1,
            [shut.clone(), word("q"), open, word("a"), shut.clone(), shut],
        );
    }
}

/// A word to which the parser gives no meaning.
fn plain_word(text: &str) -> Word {
    Word {
        value: text.to_owned(),
        quote_style: None,
        keyword: Keyword::NoKeyword,
    }
}
