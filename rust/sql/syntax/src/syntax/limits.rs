//! Limits on a statement's size and depth.
//!
//! A syntax tree is dropped, cloned, compared and printed recursively, and the parser builds a chain such as
//! `a + b + c` as deep as it is long. So the depth is bounded from the tokens, before a tree exists.

use aurora_datum::{Error, Result, SqlState};
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, TokenWithSpan};

const STATEMENT_BYTES_MAX: usize = 16 << 20;
/// The deepest nesting of parentheses, brackets, CASE, NOT and signs.
const NESTING_MAX: usize = 100;
/// The most operators, joins and set operations on one path through the tree.
const DEPTH_MAX: usize = 2_500;
/// The limit of the parser's own recursion. A subquery takes up to three levels.
pub(super) const RECURSION_MAX: usize = 4 * NESTING_MAX;

/// Asks the memory budget for the tokens, the tree and the plan of a long statement.
pub(super) fn reserve_memory(text: &str, count_tokens: impl FnOnce(&str) -> usize) -> Result<()> {
    const SHORT_BYTES_MAX: usize = 1 << 10;
    const TOKEN_BYTES: usize = 450;
    const TEXT_COPIES: usize = 5;
    if text.len() <= SHORT_BYTES_MAX {
        return Ok(());
    }

    let bytes = TOKEN_BYTES * count_tokens(text) + TEXT_COPIES * text.len();
    Ok(aurora_memory::reserve(bytes)?)
}

pub(super) fn check_size(text: &str) -> Result<()> {
    if text.len() <= STATEMENT_BYTES_MAX {
        return Ok(());
    }
    let message = format!(
        "the statement has {} bytes, and the limit is {STATEMENT_BYTES_MAX}; split it, or pass long values as parameters",
        text.len()
    );
    Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message))
}

pub(super) fn too_deep() -> Error {
    let message = format!(
        "the statement is nested too deeply (the limit is {NESTING_MAX} levels); simplify it"
    );
    Error::new(SqlState::STATEMENT_TOO_COMPLEX, message)
}

/// How loosely a token binds. It ends the chains of all later classes.
#[derive(Clone, Copy)]
enum Binding {
    Query,
    Or,
    And,
    Operator,
}

/// What stands between a pair of brackets, or between CASE and END.
#[derive(Default)]
struct Group {
    is_case: bool,
    /// The next AND belongs to a BETWEEN.
    in_between: bool,
    /// The length of the present chain, and of the longest, for each [`Binding`].
    chains: [usize; 4],
    longest: [usize; 4],
    deepest_child: usize,
}

impl Group {
    fn link(&mut self, binding: Binding) {
        let class = binding as usize;
        self.chains[class] += 1;
        self.longest[class] = self.longest[class].max(self.chains[class]);
        self.chains[class + 1..].fill(0);
    }

    fn end_expression(&mut self) {
        self.chains[Binding::Or as usize..].fill(0);
    }

    fn depth(&self) -> usize {
        self.longest.iter().sum::<usize>() + self.deepest_child
    }

    fn take_keyword(&mut self, keyword: Keyword) {
        use Keyword as K;
        match keyword {
            K::UNION | K::INTERSECT | K::EXCEPT | K::MINUS | K::JOIN | K::PIVOT | K::UNPIVOT => {
                // Some of these words are also legal names, so they must not end a chain.
                self.longest[Binding::Query as usize] += 1;
            }
            K::WHEN if self.is_case => self.end_expression(),
            K::OR => self.link(Binding::Or),
            K::AND if std::mem::take(&mut self.in_between) => {}
            K::AND => self.link(Binding::And),
            K::BETWEEN => {
                self.in_between = true;
                self.link(Binding::Operator);
            }
            K::AT
            | K::BINARY
            | K::COLLATE
            | K::DIV
            | K::GLOB
            | K::ILIKE
            | K::IN
            | K::IS
            | K::LIKE
            | K::MATCH
            | K::MEMBER
            | K::MOD
            | K::NOT
            | K::NOTNULL
            | K::OPERATOR
            | K::OVERLAPS
            | K::REGEXP
            | K::RLIKE
            | K::SIMILAR
            | K::XOR => {
                self.link(Binding::Operator);
            }
            _ => {}
        }
    }
}

/// Refuses tokens whose tree could be deeper than the limits. Lists with commas may have any length.
pub(super) fn check_depth(tokens: &[TokenWithSpan]) -> Result<()> {
    let (mut group, mut outer) = (Group::default(), Vec::new());
    let (mut is_name, mut prefixes) = (false, 0);
    for TokenWithSpan { token, .. } in tokens {
        let keyword = match token {
            Token::Word(word) if !is_name => word.keyword,
            _ => Keyword::NoKeyword,
        };
        is_name =
            matches!(token, Token::Period | Token::DoubleColon) || keyword == Keyword::COLLATE;
        let is_prefix = keyword == Keyword::NOT || matches!(token, Token::Minus | Token::Plus);
        prefixes = if is_prefix { prefixes + 1 } else { 0 };
        let is_case = keyword == Keyword::CASE;
        if *token == Token::LBracket {
            group.link(Binding::Operator);
        }
        if is_case || matches!(token, Token::LParen | Token::LBracket | Token::LBrace) {
            outer.push(std::mem::replace(
                &mut group,
                Group {
                    is_case,
                    ..Group::default()
                },
            ));
        } else if keyword == Keyword::END && group.is_case {
            close(&mut group, &mut outer);
        } else if matches!(token, Token::RParen | Token::RBracket | Token::RBrace) {
            while group.is_case {
                close(&mut group, &mut outer);
            }
            close(&mut group, &mut outer);
        } else if *token == Token::Comma {
            group.end_expression();
        } else if is_operator(token) {
            group.link(Binding::Operator);
        } else {
            group.take_keyword(keyword);
        }
        if outer.len() + prefixes > NESTING_MAX {
            return Err(too_deep());
        }
    }
    while !outer.is_empty() {
        close(&mut group, &mut outer);
    }
    if group.depth() <= DEPTH_MAX {
        return Ok(());
    }
    let message = format!(
        "the statement chains more than {DEPTH_MAX} operators, joins or set operations; use IN, VALUES or an array for long lists"
    );
    Err(Error::new(SqlState::STATEMENT_TOO_COMPLEX, message))
}

fn close(group: &mut Group, outer: &mut Vec<Group>) {
    if let Some(parent) = outer.pop() {
        let depth = std::mem::replace(group, parent).depth() + 1;
        group.deepest_child = group.deepest_child.max(depth);
    }
}

fn is_operator(token: &Token) -> bool {
    match token {
        Token::Word(word) => {
            word.quote_style.is_none() && word.value.eq_ignore_ascii_case("isnull")
        }
        Token::Number(..)
        | Token::SingleQuotedString(_)
        | Token::EscapedStringLiteral(_)
        | Token::DollarQuotedString(_)
        | Token::Placeholder(_)
        | Token::Period => false,
        _ => true,
    }
}
