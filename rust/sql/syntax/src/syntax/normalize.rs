//! A statement without its values, for statistics and for the audit log.
//!
//! `select * from t where a = -5 and b = 'x' order by 1` becomes `select * from t where a = $1 and b = $2 order by 1`.
//! This works on tokens, so it accepts any text. A string that has no end counts as a constant.

use std::fmt::Write;
use std::ops::Range;

use super::script::{highest_placeholder, token_length};
use super::{Dialect, mysql};

/// The first words of the statements in which NULL, TRUE and FALSE are values and not clauses.
const DATA_WORDS: &str =
    "select insert update delete with values table merge replace call explain (";
/// The words after which a minus is a sign.
const OPERAND_WORDS: &str = "select where and or not when then else case in between like limit offset having on by default \
                             return to interval";
/// The types that take a length or a precision.
const SIZED_TYPES: &str = "varchar char character varying numeric decimal dec float bit varbit time timetz timestamp timestamptz \
                           interval vector halfvec binary varbinary datetime tinyint smallint mediumint int bigint";
/// The words that end the list of an ORDER BY or a GROUP BY.
const LIST_ENDS: &str = "limit offset fetch having union intersect except select for window ;";
/// The tokens after which a string of MySQL's statements about accounts is an account's name.
const ACCOUNT_WORDS: &str = "user role exists to from for grant revoke ,";
/// The words after which DEFINER is a clause, and not a column.
const DEFINER_WORDS: &str = "create alter replace undefined merge temptable";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Word,
    QuotedName,
    String,
    /// A string in dollar quotes, which may be the body of a routine.
    DollarString,
    Number,
    Parameter,
    Symbol,
    /// Any value, once the tokens around it have been considered.
    Constant,
    /// Two or more values that are the whole list after IN or ARRAY.
    List,
}

type Token = (Kind, Range<usize>);

/// The length of strings or names that follow each other directly, as those with a doubled quote seem to.
fn quoted_length(bytes: &[u8], quote: u8) -> usize {
    let mut at = 0;
    while at == 0 || bytes.get(at) == Some(&quote) {
        at += token_length(&bytes[at..]).unwrap_or(bytes.len() - at);
    }
    at
}

fn number_length(bytes: &[u8]) -> usize {
    let is_part = |at: &usize| match bytes[*at] {
        b'+' | b'-' => matches!(bytes[at - 1], b'e' | b'E') && !matches!(bytes[1], b'x' | b'X'),
        byte => byte.is_ascii_hexdigit() || b"._xXoO".contains(&byte),
    };
    1 + (1..bytes.len()).take_while(is_part).count()
}

fn postgres_tokens(
    text: &str,
    Range { mut start, end }: Range<usize>,
) -> impl Iterator<Item = Token> {
    std::iter::from_fn(move || {
        loop {
            let rest = &text.as_bytes()[start..end];
            let (kind, length) = match rest {
                [] => return None,
                [b' ' | b'\t'..=b'\r', ..] | [b'-', b'-', ..] | [b'/', b'*', ..] => {
                    start += token_length(rest).unwrap_or(rest.len());
                    continue;
                }
                [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..] => (Kind::Number, number_length(rest)),
                [b'$', b'0'..=b'9', ..] => {
                    let digits = rest[1..].iter().take_while(|byte| byte.is_ascii_digit());
                    (Kind::Parameter, 1 + digits.count())
                }
                [b'\'', ..] | [b'e' | b'E', b'\'', ..] => {
                    (Kind::String, quoted_length(rest, b'\''))
                }
                [b'b' | b'B' | b'x' | b'X' | b'n' | b'N', b'\'', ..] => {
                    (Kind::String, 1 + quoted_length(&rest[1..], b'\''))
                }
                [b'u' | b'U', b'&', b'\'', ..] => {
                    (Kind::String, 2 + quoted_length(&rest[2..], b'\''))
                }
                [b'"', ..] => (Kind::QuotedName, quoted_length(rest, b'"')),
                [first, ..] => match token_length(rest) {
                    None => (Kind::String, rest.len()),
                    Some(1) if !first.is_ascii_alphabetic() => (Kind::Symbol, 1),
                    Some(length) if *first == b'$' => (Kind::DollarString, length),
                    Some(length) => (Kind::Word, length),
                },
            };
            start += length;
            return Some((kind, start - length..start));
        }
    })
}

fn is(token: &str, word: &str) -> bool {
    token.eq_ignore_ascii_case(word)
}

fn is_among(token: &str, words: &str) -> bool {
    words.split(' ').any(|word| is(token, word))
}

/// The place within `SET app.name = a, b`.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum Setting {
    #[default]
    Outside,
    InName,
    /// The name has a period, so the setting is an application's own.
    InOwnName,
    BeforeValue,
    AfterValue,
}

impl Setting {
    fn after(self, kind: Kind, token: &str) -> Setting {
        match self {
            Setting::BeforeValue => Setting::AfterValue,
            Setting::AfterValue if token == "," => Setting::BeforeValue,
            Setting::InOwnName if is_among(token, "= to") => Setting::BeforeValue,
            Setting::InName | Setting::InOwnName if token.contains('.') => Setting::InOwnName,
            Setting::InName | Setting::InOwnName
                if matches!(kind, Kind::Word | Kind::QuotedName) && !is(token, "to") =>
            {
                self
            }
            _ if is(token, "set") => Setting::InName,
            _ => Setting::Outside,
        }
    }
}

/// What the tokens so far say about the next one.
#[derive(Default)]
struct Place<'t> {
    is_mysql: bool,
    /// Whether the tokens are those of a routine's body.
    is_in_body: bool,
    first: &'t str,
    is_data: bool,
    /// The last tokens, the newest first.
    before: [&'t str; 3],
    /// Whether the last one can end an operand.
    follows_operand: bool,
    is_about_role: bool,
    is_in_type: bool,
    setting: Setting,
    depth: usize,
    /// The depth of an ORDER BY or a GROUP BY, where a number may stand for a column.
    list_depth: Option<usize>,
}

impl<'t> Place<'t> {
    fn is_constant(&self, kind: Kind, token: &str, next: &str) -> bool {
        let last = self.before[0];
        match kind {
            Kind::String => !(self.is_mysql && self.names_account()),
            Kind::DollarString | Kind::Constant | Kind::List => true,
            Kind::Number => {
                let is_position = self.list_depth == Some(self.depth)
                    && (last == "," || is(last, "by"))
                    && !next.starts_with(|first: char| "+-*/%<>=:|".contains(first));
                !self.is_in_type && !is_position
            }
            Kind::Word if is(token, "null") || is(token, "true") || is(token, "false") => {
                let is_tested = is(last, "not") && is(self.before[1], "is");
                self.is_data && !is_tested && !is_among(last, "is as .")
            }
            Kind::Word | Kind::QuotedName => !self.is_data && self.takes_secret(),
            Kind::Parameter | Kind::Symbol => false,
        }
    }

    fn names_account(&self) -> bool {
        let [last, earlier, verb] = self.before;
        let is_about_accounts = self.is_about_role || is_among(self.first, "grant revoke");
        last == "@"
            || last == "=" && is(earlier, "definer") && is_among(verb, DEFINER_WORDS)
            || is(last, "for") && is(earlier, "password") && is(verb, "set")
            || is_about_accounts && self.depth == 0 && is_among(last, ACCOUNT_WORDS)
    }

    /// A password, and the value of an application's own setting, need not be written as a string.
    fn takes_secret(&self) -> bool {
        let last = self.before[0];
        match self.is_mysql {
            true => self.is_about_role && is(last, "by"),
            false => {
                self.is_about_role && is(last, "password") || self.setting == Setting::BeforeValue
            }
        }
    }

    fn takes_code(&self) -> bool {
        !self.is_in_body
            && is_among(self.first, "do create")
            && is_among(self.before[0], "do as plpgsql")
    }

    fn takes_sign(&self) -> bool {
        !self.follows_operand || is_among(self.before[0], OPERAND_WORDS)
    }

    fn pass(&mut self, kind: Kind, token: &'t str) {
        let [last, earlier, ..] = self.before;
        if self.first.is_empty() {
            (self.first, self.is_data) = (token, is_among(token, DATA_WORDS));
        }
        self.is_in_type = match token {
            // In a query of MySQL, CHAR(65) and TIME(120000) are calls.
            "(" => {
                is_among(last, SIZED_TYPES)
                    && !(self.is_mysql && self.is_data && !is(earlier, "as"))
            }
            _ => self.is_in_type && (kind == Kind::Number || token == ","),
        };
        self.depth =
            (self.depth + usize::from(token == "(")).saturating_sub(usize::from(token == ")"));
        if is(token, "by") && (is(last, "order") || is(last, "group")) {
            self.list_depth = Some(self.depth);
        } else if let Some(depth) = self.list_depth
            && (self.depth < depth || self.depth == depth && is_among(token, LIST_ENDS))
        {
            self.list_depth = None;
        }
        // A stored program has several statements.
        self.is_about_role &= token != ";";
        self.is_about_role |= !self.is_data
            && is_among(token, "role user group")
            && is_among(last, "create alter drop rename");
        self.setting = self.setting.after(kind, token);
        self.follows_operand = kind != Kind::Symbol || token == ")" || token == "]";
        self.before.rotate_right(1);
        self.before[0] = token;
    }
}

/// Calls `visit` for each token. A value has the kind `Constant`, and includes its sign.
fn walk<'t>(
    text: &'t str,
    tokens: &mut dyn Iterator<Item = Token>,
    mut place: Place<'t>,
    visit: &mut dyn FnMut(Token),
) {
    let mut tokens = tokens.peekable();
    while let Some((mut kind, mut range)) = tokens.next() {
        if &text[range.clone()] == "-"
            && place.takes_sign()
            && let Some((_, number)) = tokens.next_if(|(kind, _)| *kind == Kind::Number)
        {
            (kind, range.end) = (Kind::Constant, number.end);
        }
        let token = &text[range.clone()];
        let next = tokens.peek().map_or("", |(_, next)| &text[next.clone()]);
        if kind == Kind::DollarString && place.takes_code() {
            let quote = token[1..].find('$').map_or(0, |at| at + 2);
            let body = range.start + quote..range.end - quote;
            let within = Place {
                is_in_body: true,
                ..Place::default()
            };
            visit((Kind::Symbol, range.start..body.start));
            walk(
                text,
                &mut postgres_tokens(text, body.clone()),
                within,
                visit,
            );
            visit((Kind::Symbol, body.end..range.end));
        } else if place.is_constant(kind, token, next) {
            visit((Kind::Constant, range));
        } else if token != ";" || !next.is_empty() || place.is_in_body {
            visit((kind, range));
        }
        place.pass(kind, token);
    }
}

/// A text of MySQL must be in the default syntax.
fn each_token(text: &str, dialect: Dialect, visit: &mut dyn FnMut(Token)) {
    let place = Place {
        is_mysql: dialect == Dialect::MySql,
        ..Place::default()
    };
    let text = text.trim_ascii_end();
    match dialect {
        Dialect::Postgres => walk(
            text,
            &mut postgres_tokens(text, 0..text.len()),
            place,
            visit,
        ),
        Dialect::MySql => walk(text, &mut mysql::plain_tokens(text), place, visit),
    }
}

/// As [`each_token`]. In PostgreSQL's dialect a list of values is one token, so that its length does not matter.
fn each_token_or_list(text: &str, dialect: Dialect, visit: &mut dyn FnMut(Token)) {
    let (mut list, mut is_in_list, mut last) = (Vec::<Token>::new(), false, "");
    each_token(text, dialect, &mut |(kind, range)| {
        let token = &text[range.clone()];
        let follows_value = list.len() % 2 == 1;
        let continues = match follows_value {
            true => token == ",",
            false => matches!(kind, Kind::Constant | Kind::Parameter),
        };
        if is_in_list && continues {
            list.push((kind, range));
            return;
        }
        if let [(_, first), .., (_, end)] = &list[..]
            && follows_value
            && matches!(token, ")" | "]")
        {
            list = vec![(Kind::List, first.start..end.end)];
        }
        list.drain(..).for_each(&mut *visit);
        is_in_list = dialect == Dialect::Postgres
            && (token == "(" && is(last, "in") || token == "[" && is(last, "array"));
        last = token;
        visit((kind, range));
    });
    list.into_iter().for_each(visit);
}

/// A number that is the same for statements which differ only in values, comments, white space and the case of words.
/// It is the same in every process, and never 0.
pub fn query_id(text: &str, dialect: Dialect) -> i64 {
    // FNV-1a. No text has the bytes that mark a value, a list and the end of a token.
    const VALUE: u8 = 0xfe;
    const LIST: u8 = 0xfd;
    const END: u8 = 0xff;
    let mut hash = 0xcbf2_9ce4_8422_2325_u64;
    let mut add = |byte: u8| hash = (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    add(u8::from(dialect == Dialect::MySql));
    each_token_or_list(text, dialect, &mut |(kind, range)| {
        let token = &text.as_bytes()[range];
        match (kind, token) {
            (Kind::Constant | Kind::Parameter, _) => add(VALUE),
            (Kind::List, _) => add(LIST),
            (Kind::Word, _) => token.iter().for_each(|byte| add(byte.to_ascii_lowercase())),
            (Kind::QuotedName, [_, name @ .., _]) | (_, name) => {
                name.iter().for_each(|byte| add(*byte))
            }
        }
        add(END);
    });
    hash.max(1).cast_signed()
}

/// What becomes of comments and white space.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Layout {
    /// They stay, unless the statement mentions a password or has code in a comment of MySQL. In PostgreSQL's dialect, the
    /// comments before the statement go, and a list of values is shortened.
    AsWritten,
    /// Each run of them becomes one space.
    Compact,
}

/// The statement with `$n`, or for MySQL `?`, in place of each value. It is cut after `bytes_max`.
pub fn normalized(text: &str, dialect: Dialect, layout: Layout, bytes_max: usize) -> String {
    let mentions = |word: &str| {
        let mut windows = text.as_bytes().windows(word.len());
        windows.any(|part| part.eq_ignore_ascii_case(word.as_bytes()))
    };
    let keeps_layout =
        layout == Layout::AsWritten && !["password", "identified", "/*!"].into_iter().any(mentions);
    let (mut shown, mut copied, mut number) = (String::new(), 0, highest_placeholder(text));
    let is_for_statistics = layout == Layout::AsWritten && dialect == Dialect::Postgres;
    let each = if is_for_statistics {
        each_token_or_list
    } else {
        each_token
    };
    each(text, dialect, &mut |(kind, range)| {
        if shown.len() > bytes_max {
            return;
        }
        if is_for_statistics && shown.is_empty() {
            copied = range.start;
        }
        let between = &text[copied..range.start];
        shown.push_str(if keeps_layout || between.is_empty() {
            between
        } else {
            " "
        });
        copied = range.end;
        match (kind, dialect) {
            (Kind::Constant, Dialect::MySql) => shown.push('?'),
            (Kind::Constant | Kind::List, Dialect::Postgres) => {
                number = number.saturating_add(1);
                let rest = if kind == Kind::List {
                    " /*, ... */"
                } else {
                    ""
                };
                let _ = write!(shown, "${number}{rest}");
            }
            _ => shown.push_str(&text[range]),
        }
    });
    if keeps_layout && shown.len() <= bytes_max {
        shown.push_str(text[copied..].trim_ascii_end().trim_end_matches(';'));
    }
    aurora_datum::truncated(shown.trim_ascii(), bytes_max).to_owned()
}
