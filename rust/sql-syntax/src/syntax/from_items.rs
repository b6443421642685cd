//! Finds the relations that the stored text of a query names. The parser has printed that text, so it is valid.

use rustc_hash::FxHashSet;
use sqlparser::tokenizer::Token;

use super::stored::{Piece, edited, is_at, path_at, pieces};

/// The reserved words that end a FROM clause.
const AFTER_FROM: &[&str] = &[
    "where",
    "group",
    "having",
    "window",
    "order",
    "limit",
    "offset",
    "fetch",
    "for",
    "union",
    "intersect",
    "except",
];
/// The reserved words that continue one.
const WITHIN_FROM: &[&str] = &[
    "join",
    "inner",
    "left",
    "right",
    "full",
    "cross",
    "natural",
    "on",
    "using",
    "tablesample",
];

/// What has been read since an opening bracket.
#[derive(Default)]
struct Level {
    is_select: bool,
    is_in_from: bool,
    /// The WITH query that the brackets contain.
    body_of: Option<String>,
    /// In a WITH clause, whether it is recursive.
    with: Option<bool>,
    /// The WITH query that is being defined, and those that can be named.
    defined: Option<String>,
    common_tables: Vec<String>,
}

/// The state of a scan over the pieces of a query.
struct Scan {
    outer: Vec<Level>,
    level: Level,
    expects_item: bool,
}

impl Scan {
    /// Reads one piece, and says whether an item of FROM may begin with it.
    fn advance(&mut self, pieces: &[Piece<'_>], at: usize) -> bool {
        let (is_item, before) = (std::mem::take(&mut self.expects_item), at.checked_sub(1));
        let follows = |words: &[&str]| is_at(pieces, before, words);
        let is = |words: &[&str]| is_at(pieces, Some(at), words) && !follows(&[".", "as"]);
        let level = &mut self.level;
        match pieces[at].token {
            Token::LParen | Token::LBracket => {
                // Without AS before it, it has the columns of a WITH query.
                let defined = level.defined.take_if(|_| follows(&["as", "materialized"]));
                self.outer.push(std::mem::take(level));
                (level.is_in_from, level.body_of, self.expects_item) = (is_item, defined, is_item);
            }
            Token::RParen | Token::RBracket => {
                let defined = level.body_of.take();
                *level = self.outer.pop().unwrap_or_default();
                level.common_tables.extend(defined);
            }
            Token::Comma => self.expects_item = level.is_in_from,
            _ if is(&["select", "values"])
                && (is(&["select"]) || is_at(pieces, Some(at + 1), &["("])) =>
            {
                (level.is_select, level.is_in_from, level.with) = (true, false, None);
            }
            _ if is(&["with"]) && (at == 0 || follows(&["("])) => {
                level.is_in_from = false;
                level.with = Some(is_at(pieces, Some(at + 1), &["recursive"]));
            }
            _ if is(&["from"]) && level.is_select && !follows(&["distinct"]) => {
                (level.is_in_from, self.expects_item) = (true, true);
            }
            _ if is(&["join", "table"]) => self.expects_item = true,
            _ if is(AFTER_FROM) => level.is_in_from = false,
            _ if level.with.is_some()
                && follows(&["with", "recursive", ","])
                && !is(&["recursive"]) =>
            {
                level.defined = pieces[at].name();
                let visible = level.defined.clone().filter(|_| level.with == Some(true));
                level.common_tables.extend(visible);
            }
            _ => return is_item,
        }
        false
    }

    fn is_common_table(&self, path: &[String]) -> bool {
        let mut levels = self.outer.iter().chain([&self.level]);
        matches!(path, [name] if levels.any(|level| level.common_tables.contains(name)))
    }
}

/// Replaces the names of the relations in a query's FROM clauses. `replace` is also told whether an alias follows.
pub fn with_from_items(text: &str, replace: &dyn Fn(&[String], bool) -> Option<String>) -> String {
    let mut scan = Scan {
        outer: Vec::new(),
        level: Level::default(),
        expects_item: false,
    };
    edited(text, |pieces, at| {
        let is_item = scan.advance(pieces, at);
        // No table has descendants, and ONLY cannot stand before all that may replace a name.
        let skipped = usize::from(is_at(pieces, Some(at), &["only"]));
        let path = is_item.then(|| path_at(pieces, at + skipped))?;
        let count = (2 * path.len()).checked_sub(1)? + skipped;
        let next = Some(at + count);
        if is_at(pieces, next, &["("]) || scan.is_common_table(&path) {
            return None;
        }
        let has_alias = pieces
            .get(at + count)
            .is_some_and(|next| next.name().is_some())
            && !is_at(pieces, next, AFTER_FROM)
            && !is_at(pieces, next, WITHIN_FROM);
        Some((count, replace(&path, has_alias)?))
    })
}

/// The columns that a query's text could mean.
pub struct Mentions {
    words: FxHashSet<String>,
    /// Whether it has `*` or NATURAL.
    has_wildcard: bool,
}

impl Mentions {
    pub fn of(text: &str) -> Mentions {
        let pieces = pieces(text);
        let is_wildcard = |at: usize| {
            is_at(&pieces, Some(at), &["natural"])
                || pieces[at].token == Token::Mul
                    && (is_at(&pieces, at.checked_sub(1), &["."])
                        || is_at(&pieces, Some(at + 1), &["from", ","]))
        };
        Mentions {
            words: pieces.iter().filter_map(Piece::name).collect(),
            has_wildcard: (0..pieces.len()).any(is_wildcard),
        }
    }

    pub fn has(&self, column: &str) -> bool {
        self.has_wildcard || self.words.contains(column)
    }

    pub fn has_word(&self, word: &str) -> bool {
        self.words.contains(word)
    }
}
