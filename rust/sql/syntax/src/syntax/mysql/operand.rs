//! Literals, names and calls. A function with a syntax of its own becomes a plain call.

use sqlparser::ast::helpers::attached_token::AttachedToken;
use sqlparser::ast::{self, Expr, FunctionArg, FunctionArgExpr, Ident, Value};
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::{Span, Token, TokenWithSpan};

use super::expr::{Level, Parse, expression, interval, unit_argument};
use super::words::{is_reserved, is_word};
use crate::syntax::queries::operands::subquery;

/// The reserved words that are functions without parentheses.
const NILADIC: &str = "current_date current_time current_timestamp current_user localtime localtimestamp utc_date \
    utc_time utc_timestamp";
/// The reserved words that are functions with them.
const RESERVED_FUNCTIONS: &str = "char convert cume_dist database default dense_rank first_value grouping if insert \
    lag last_value lead left mod nth_value ntile percent_rank rank repeat replace right row row_number schema values";

/// Takes a word, whether or not it is a keyword.
pub(super) fn take(parser: &mut Parser<'_>, word: &str) -> bool {
    let is_next = is_word(parser.peek_token_ref(), word);
    if is_next {
        parser.advance_token();
    }
    is_next
}

fn expect(parser: &mut Parser<'_>, word: &str) -> Parse<()> {
    match take(parser, word) {
        true => Ok(()),
        false => parser.expected_ref(&word.to_ascii_uppercase(), parser.peek_token_ref()),
    }
}

/// Any word or string, as the name of a collation, a character set or a type.
pub(super) fn name(parser: &mut Parser<'_>) -> Parse<Ident> {
    let next = parser.next_token();
    match &next.token {
        Token::Word(word) => Ok(Ident::with_span(next.span, &word.value)),
        Token::SingleQuotedString(text) => Ok(Ident::with_span(next.span, text)),
        _ => parser.expected_ref("a name", &next),
    }
}

/// Whether a query in parentheses comes next.
pub(super) fn is_subquery(parser: &Parser<'_>) -> bool {
    let token = |at: usize| parser.peek_nth_token_ref(at);
    let opened = (0..)
        .take_while(|at| token(*at).token == Token::LParen)
        .count();
    let begins = |word| is_word(token(opened), word);
    if opened == 0 || !(begins("select") || begins("with")) {
        return false;
    }
    // `((SELECT 1) + 1)` is none, but `((SELECT 1) UNION (SELECT 2))` is.
    let (mut depth, mut least) = (opened, opened);
    for at in opened.. {
        match token(at).token {
            _ if least == 1 && depth == 1 => break,
            Token::EOF => break,
            Token::LParen => depth += 1,
            Token::RParen => depth -= 1,
            _ => {}
        }
        if depth < least {
            least = depth;
            let words = ["union", "except", "intersect", "order", "limit"];
            let next = token(at + 1);
            if next.token != Token::RParen && !words.iter().any(|word| is_word(next, word)) {
                return false;
            }
        }
    }
    true
}

/// Whether several expressions in parentheses come next.
fn is_list(parser: &Parser<'_>) -> bool {
    let mut depth = 0_usize;
    for at in 0.. {
        match parser.peek_nth_token_ref(at).token {
            Token::LParen => depth += 1,
            Token::RParen if depth > 1 => depth -= 1,
            Token::Comma if depth == 1 => return !is_subquery(parser),
            Token::RParen | Token::EOF => break,
            _ if depth == 0 => break,
            _ => {}
        }
    }
    false
}

pub(super) fn text_literal(text: String, span: Span) -> Expr {
    Expr::Value(Value::SingleQuotedString(text).with_span(span))
}

fn function(name: Ident, list: ast::FunctionArgumentList, over: Option<ast::WindowType>) -> Expr {
    Expr::Function(function_tree(vec![name], list, over))
}

fn function_tree(
    path: Vec<Ident>,
    list: ast::FunctionArgumentList,
    over: Option<ast::WindowType>,
) -> ast::Function {
    ast::Function {
        name: path.into(),
        uses_odbc_syntax: false,
        parameters: ast::FunctionArguments::None,
        args: ast::FunctionArguments::List(list),
        within_group: Vec::new(),
        filter: None,
        null_treatment: None,
        over,
    }
}

fn argument_list(arguments: Vec<Expr>) -> ast::FunctionArgumentList {
    let unnamed = |tree| FunctionArg::Unnamed(FunctionArgExpr::Expr(tree));
    ast::FunctionArgumentList {
        duplicate_treatment: None,
        args: arguments.into_iter().map(unnamed).collect(),
        clauses: Vec::new(),
    }
}

pub(super) fn call(name: &str, span: Span, arguments: Vec<Expr>) -> Expr {
    function(Ident::with_span(span, name), argument_list(arguments), None)
}

/// The type of a cast is always `DataType::Custom`, with a name in upper case.
pub(super) fn cast(tree: Expr, ty: &str, modifiers: Vec<ast::TypeModifier>) -> Expr {
    Expr::Cast {
        kind: ast::CastKind::Cast,
        expr: Box::new(tree),
        data_type: ast::DataType::Custom(vec![Ident::new(ty)].into(), modifiers),
        format: None,
    }
}

pub(super) fn operand(parser: &mut Parser<'_>) -> Parse<Expr> {
    if is_subquery(parser) {
        return subquery(parser).map(Expr::Subquery);
    }
    let TokenWithSpan { token, span } = parser.next_token();
    let value = match token {
        Token::Number(digits, _) => Value::Number(digits, false),
        Token::SingleQuotedString(mut text) => {
            while let Token::SingleQuotedString(more) = &parser.peek_token_ref().token {
                text.push_str(more);
                parser.advance_token();
            }
            Value::SingleQuotedString(text)
        }
        Token::HexStringLiteral(digits) => Value::HexStringLiteral(digits),
        Token::SingleQuotedByteStringLiteral(bits) => Value::SingleQuotedByteStringLiteral(bits),
        Token::Placeholder(name) if parser.consume_token(&Token::Assignment) => {
            let variable = Expr::Value(Value::Placeholder(name).with_span(span));
            return Ok(call(":=", span, vec![variable, parser.parse_expr()?]));
        }
        Token::Placeholder(name) => Value::Placeholder(name),
        Token::LParen => {
            let mut items = parser.parse_comma_separated(Parser::parse_expr)?;
            parser.expect_token(&Token::RParen)?;
            return Ok(match items.len() {
                1 => Expr::Nested(Box::new(items.remove(0))),
                _ => Expr::Tuple(items),
            });
        }
        Token::Word(word) => match word.keyword {
            Keyword::NULL => Value::Null,
            Keyword::TRUE | Keyword::FALSE => Value::Boolean(word.keyword == Keyword::TRUE),
            Keyword::MATCH => return match_against(parser, span),
            Keyword::CASE => return case(parser),
            Keyword::INTERVAL if is_list(parser) => {
                parser.advance_token();
                return called(parser, Ident::with_span(span, "interval"));
            }
            Keyword::INTERVAL => return interval(parser),
            Keyword::EXISTS => {
                return subquery(parser).map(|subquery| Expr::Exists {
                    subquery,
                    negated: false,
                });
            }
            _ => return named(parser, is_reserved(&word), word.into_ident(span)),
        },
        _ => return parser.expected_ref("an expression", parser.get_current_token()),
    };
    Ok(Expr::Value(value.with_span(span)))
}

/// What begins with a word: a column, a call, or a literal with a type or a character set.
fn named(parser: &mut Parser<'_>, is_reserved: bool, first: Ident) -> Parse<Expr> {
    let word = first.value.to_ascii_lowercase();
    let is_among =
        |words: &str| first.quote_style != Some('`') && words.split(' ').any(|known| known == word);
    match &parser.peek_token_ref().token {
        Token::Period => {
            let mut path = vec![first];
            while parser.consume_token(&Token::Period) {
                path.push(parser.parse_identifier()?);
            }
            match parser.peek_token_ref().token {
                Token::LParen => stored_call(parser, path).map(Expr::Function),
                _ => Ok(Expr::CompoundIdentifier(path)),
            }
        }
        Token::LParen if !is_reserved || is_among(RESERVED_FUNCTIONS) || is_among(NILADIC) => {
            parser.advance_token();
            called(parser, Ident::with_span(first.span, word))
        }
        Token::SingleQuotedString(_) if is_among("date time timestamp") => Ok(call(
            &format!("{word} literal"),
            first.span,
            vec![operand(parser)?],
        )),
        Token::SingleQuotedString(_)
        | Token::HexStringLiteral(_)
        | Token::SingleQuotedByteStringLiteral(_)
            if is_among("_binary _utf8mb4 _utf8mb3 _utf8 _ascii _latin1") =>
        {
            let set = text_literal(word[1..].to_owned(), first.span);
            Ok(call(
                "introduced literal",
                first.span,
                vec![operand(parser)?, set],
            ))
        }
        _ if is_reserved && is_among(NILADIC) => Ok(call(&word, first.span, Vec::new())),
        _ if is_reserved && word != "default" => {
            parser.expected_ref("an expression", parser.get_current_token())
        }
        _ => Ok(Expr::Identifier(first)),
    }
}

/// The arguments of the call are whether it is in boolean mode, whether it expands the query, the text and the columns.
fn match_against(parser: &mut Parser<'_>, span: Span) -> Parse<Expr> {
    let is_enclosed = parser.consume_token(&Token::LParen);
    let mut arguments = parser.parse_comma_separated(operand)?;
    if is_enclosed {
        parser.expect_token(&Token::RParen)?;
    }
    expect(parser, "against")?;
    parser.expect_token(&Token::LParen)?;
    let (text, mut is_boolean) = (expression(parser, Level::Predicate)?, false);
    if take(parser, "in") {
        is_boolean = take(parser, "boolean");
        if !is_boolean {
            expect(parser, "natural")?;
            expect(parser, "language")?;
        }
        expect(parser, "mode")?;
    }
    let expands = !is_boolean && take(parser, "with");
    if expands {
        expect(parser, "query")?;
        expect(parser, "expansion")?;
    }
    parser.expect_token(&Token::RParen)?;
    arguments.splice(
        ..0,
        [
            Expr::Value(Value::Boolean(is_boolean).with_span(span)),
            Expr::Value(Value::Boolean(expands).with_span(span)),
            text,
        ],
    );
    Ok(call("match against", span, arguments))
}

fn case(parser: &mut Parser<'_>) -> Parse<Expr> {
    let case_token = AttachedToken(parser.get_current_token().clone());
    let boxed = |parser: &mut Parser<'_>| parser.parse_expr().map(Box::new);
    let operand = (!parser.peek_keyword(Keyword::WHEN))
        .then(|| boxed(parser))
        .transpose()?;
    let mut conditions = Vec::new();
    while conditions.is_empty() || parser.peek_keyword(Keyword::WHEN) {
        expect(parser, "when")?;
        let condition = parser.parse_expr()?;
        expect(parser, "then")?;
        conditions.push(ast::CaseWhen {
            condition,
            result: parser.parse_expr()?,
        });
    }
    let else_result = take(parser, "else").then(|| boxed(parser)).transpose()?;
    expect(parser, "end")?;
    let end_token = AttachedToken(parser.get_current_token().clone());
    Ok(Expr::Case {
        case_token,
        end_token,
        operand,
        conditions,
        else_result,
    })
}

/// A call, after its opening parenthesis.
fn called(parser: &mut Parser<'_>, name: Ident) -> Parse<Expr> {
    if let Some(tree) = with_keywords(parser, &name)? {
        parser.expect_token(&Token::RParen)?;
        return Ok(tree);
    }
    let is_distinct = take(parser, "distinct");
    let has_quantifier = is_distinct || take(parser, "all");
    let mut list = argument_list(Vec::new());
    if !is_distinct && parser.consume_token(&Token::Mul) {
        list.args
            .push(FunctionArg::Unnamed(FunctionArgExpr::Wildcard));
    } else if has_quantifier || parser.peek_token_ref().token != Token::RParen {
        list = argument_list(parser.parse_comma_separated(Parser::parse_expr)?);
    }
    list.duplicate_treatment = is_distinct.then_some(ast::DuplicateTreatment::Distinct);
    if name.value == "group_concat" {
        if parser.parse_keywords(&[Keyword::ORDER, Keyword::BY]) {
            let keys = parser.parse_comma_separated(Parser::parse_order_by_expr)?;
            list.clauses
                .push(ast::FunctionArgumentClause::OrderBy(keys));
        }
        // The separator becomes the last argument.
        let separator = match take(parser, "separator") {
            true => operand(parser)?,
            false => text_literal(",".into(), name.span),
        };
        list.args.extend(argument_list(vec![separator]).args);
    }
    parser.expect_token(&Token::RParen)?;
    let over = match take(parser, "over") {
        false => None,
        true if parser.consume_token(&Token::LParen) => {
            Some(ast::WindowType::WindowSpec(parser.parse_window_spec()?))
        }
        true => Some(ast::WindowType::NamedWindow(parser.parse_identifier()?)),
    };
    Ok(function(name, list, over))
}

/// A call whose arguments are not a plain list, up to its closing parenthesis.
fn with_keywords(parser: &mut Parser<'_>, function: &Ident) -> Parse<Option<Expr>> {
    let (span, mut called, mut arguments) = (function.span, function.value.as_str(), Vec::new());
    let set = |parser: &mut Parser<'_>| name(parser).map(|set| text_literal(set.value, set.span));
    match called {
        "cast" | "convert" => {
            let value = parser.parse_expr()?;
            if called == "cast" {
                expect(parser, "as")?;
            } else if !parser.consume_token(&Token::Comma) {
                expect(parser, "using")?;
                return Ok(Some(call(called, span, vec![value, set(parser)?])));
            }
            let value = cast_to_type(parser, value)?;
            let has_set =
                take(parser, "charset") || take(parser, "character") && take(parser, "set");
            let named = match has_set {
                true => Some(set(parser)?),
                false => take(parser, "ascii").then(|| text_literal("latin1".to_owned(), span)),
            };
            let value = match named {
                Some(set) => call("convert", span, vec![value, set]),
                None => value,
            };
            return Ok(Some(match take(parser, "binary") {
                true => call("binary collation", span, vec![value]),
                false => value,
            }));
        }
        "char" => {
            let bytes = call(
                called,
                span,
                parser.parse_comma_separated(Parser::parse_expr)?,
            );
            if !take(parser, "using") {
                return Ok(Some(bytes));
            }
            (called, arguments) = ("convert", vec![bytes, set(parser)?]);
        }
        "row" => {
            return Ok(Some(Expr::Tuple(
                parser.parse_comma_separated(Parser::parse_expr)?,
            )));
        }
        "extract" => {
            arguments.push(unit_argument(parser)?);
            expect(parser, "from")?;
            arguments.push(parser.parse_expr()?);
        }
        "timestampadd" | "timestampdiff" => arguments.push(unit_argument(parser)?),
        "get_format" => {
            let kinds = ["date", "time", "datetime", "timestamp"];
            let Some(kind) = kinds.into_iter().find(|kind| take(parser, kind)) else {
                return parser.expected_ref("DATE, TIME or DATETIME", parser.peek_token_ref());
            };
            arguments.push(text_literal(kind.to_owned(), span));
        }
        "json_value" => return json_value(parser, span).map(Some),
        "position" => {
            arguments.push(expression(parser, Level::Predicate)?);
            expect(parser, "in")?;
            arguments.push(parser.parse_expr()?);
            called = "locate";
        }
        "substring" | "substr" => {
            arguments.push(parser.parse_expr()?);
            for word in ["from", "for"] {
                if !take(parser, word) {
                    break;
                }
                arguments.push(parser.parse_expr()?);
            }
        }
        "trim" => {
            let sides = [
                ("both", "trim"),
                ("leading", "ltrim"),
                ("trailing", "rtrim"),
            ];
            let side = sides.into_iter().find(|(word, _)| take(parser, word));
            called = side.map_or(called, |(_, function)| function);
            if !parser.peek_keyword(Keyword::FROM) {
                arguments.push(parser.parse_expr()?);
            }
            if take(parser, "from") {
                arguments.insert(0, parser.parse_expr()?);
            }
        }
        _ => return Ok(None),
    }
    while parser.consume_token(&Token::Comma) {
        arguments.push(parser.parse_expr()?);
    }
    Ok(Some(call(called, span, arguments)))
}

/// The arguments of the call are the document, the path, a cast to the result's type, the name of its character set, and
/// the values for `ON EMPTY` and `ON ERROR`. There, the name `error` stands for that word.
fn json_value(parser: &mut Parser<'_>, span: Span) -> Parse<Expr> {
    let null = || Expr::Value(Value::Null.with_span(span));
    let document = parser.parse_expr()?;
    parser.expect_token(&Token::Comma)?;
    let path = operand(parser)?;
    let (mut ty, mut set) = (null(), String::new());
    if take(parser, "returning") {
        ty = cast_to_type(parser, ty)?;
        if take(parser, "charset") || take(parser, "character") && take(parser, "set") {
            set = name(parser)?.value;
        }
    }
    let (mut on_empty, mut on_error) = (null(), null());
    while let Some(word) = ["null", "error", "default"]
        .into_iter()
        .find(|word| take(parser, word))
    {
        let fallback = match word {
            "null" => null(),
            "error" => Expr::Identifier(Ident::with_span(span, word)),
            _ => expression(parser, Level::Sign)?,
        };
        expect(parser, "on")?;
        if take(parser, "empty") {
            on_empty = fallback;
        } else {
            expect(parser, "error")?;
            on_error = fallback;
        }
    }
    let arguments = vec![
        document,
        path,
        ty,
        text_literal(set, span),
        on_empty,
        on_error,
    ];
    Ok(call("json value", span, arguments))
}

fn cast_to_type(parser: &mut Parser<'_>, value: Expr) -> Parse<Expr> {
    let ty = name(parser)?.value.to_ascii_uppercase();
    _ = take(parser, "integer") || take(parser, "int") || take(parser, "precision");
    let mut modifiers = Vec::new();
    if parser.consume_token(&Token::LParen) {
        let number = |parser: &mut Parser<'_>| parser.parse_literal_uint();
        for number in parser.parse_comma_separated(number)? {
            modifiers.push(ast::TypeModifier::Number(number.to_string(), false));
        }
        parser.expect_token(&Token::RParen)?;
    }
    Ok(cast(value, &ty, modifiers))
}

/// The call of a stored routine, after its name.
fn stored_call(parser: &mut Parser<'_>, path: Vec<Ident>) -> Parse<ast::Function> {
    let mut arguments = Vec::new();
    if parser.consume_token(&Token::LParen) && !parser.consume_token(&Token::RParen) {
        arguments = parser.parse_comma_separated(Parser::parse_expr)?;
        parser.expect_token(&Token::RParen)?;
    }
    Ok(function_tree(path, argument_list(arguments), None))
}

pub(super) fn call_statement(parser: &mut Parser<'_>) -> Parse<ast::Statement> {
    parser.advance_token();
    let mut path = vec![parser.parse_identifier()?];
    if parser.consume_token(&Token::Period) {
        path.push(parser.parse_identifier()?);
    }
    stored_call(parser, path).map(ast::Statement::Call)
}
