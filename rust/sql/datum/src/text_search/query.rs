//! `tsquery`: lexemes that are combined with `&`, `|`, `!` and `<->`.

use std::fmt::Write;
use std::sync::Arc;

use memchr::memmem::Finder;

use super::checksum::checksum;
use super::vector::{
    BYTES_MAX, Entries, Positions, TsVector, WEIGHTS, check_lexeme, receive_lexeme, write_lexeme,
};
use crate::comparison::{equal_by, ordered_by};
use crate::error::{Error, Result, SqlState, ensure};
use crate::interrupt::spend;
use crate::json::descend;
use crate::time::Context;
use crate::types::Type;
use crate::value::Datum;
use crate::value::binary::Input;
use crate::value::custom::CustomValue;

/// The limit on the lexemes and operators of one query.
pub(crate) const ITEMS_MAX: usize = 1 << 16;
const DISTANCE_MAX: u16 = 1 << 14;

/// A lexeme of a query.
#[derive(Debug)]
pub(crate) struct Term {
    pub lexeme: String,
    /// One bit for each weight that it accepts. Zero accepts all.
    pub weights: u8,
    pub is_prefix: bool,
    /// Finds the opening quote and the lexeme in the text of a vector.
    finder: Finder<'static>,
}

impl Term {
    pub fn new(lexeme: String, weights: u8, is_prefix: bool) -> Arc<Term> {
        let mut quoted = String::new();
        write_lexeme(&mut quoted, &lexeme);
        quoted.truncate(quoted.len() - usize::from(is_prefix));
        let finder = Finder::new(&quoted).into_owned();
        Arc::new(Term {
            lexeme,
            weights,
            is_prefix,
            finder,
        })
    }

    pub fn matches(&self, lexeme: &str) -> bool {
        if self.is_prefix {
            lexeme.starts_with(&self.lexeme)
        } else {
            lexeme == self.lexeme
        }
    }

    pub fn accepts(&self, weight: u8) -> bool {
        self.weights == 0 || self.weights & (1 << weight) != 0
    }

    /// The entries of a vector that it matches, whatever their weights.
    pub fn entries<'a>(
        &'a self,
        vector: &'a TsVector,
    ) -> impl Iterator<Item = (std::borrow::Cow<'a, str>, Positions<'a>)> {
        let text = vector.0.as_bytes();
        // A quote after a space opens a lexeme, unless one of these characters follows it.
        let start = match self.lexeme.starts_with(['\'', ':', ' ']) {
            true => Some(0),
            false => self
                .finder
                .find_iter(text)
                .find(|at| *at == 0 || text[at - 1] == b' '),
        };
        Entries(&vector.0[start.unwrap_or(text.len())..])
            .skip_while(|(lexeme, _)| **lexeme < *self.lexeme)
            .take_while(|(lexeme, _)| self.matches(lexeme))
            .take(if self.is_prefix { usize::MAX } else { 1 })
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Operator {
    Not,
    And,
    Or,
    /// The right operand follows the left one at this distance.
    Phrase(u16),
}

impl Operator {
    pub fn phrase(distance: i64) -> Result<Operator> {
        let distance = u16::try_from(distance)
            .ok()
            .filter(|of| *of <= DISTANCE_MAX);
        distance.map(Operator::Phrase).ok_or_else(|| {
            Error::invalid_parameter(format!("distance in phrase operator must be an integer value between zero and {DISTANCE_MAX} inclusive"))
        })
    }

    pub fn precedence(self) -> u8 {
        match self {
            Operator::Or => 1,
            Operator::And => 2,
            Operator::Phrase(_) => 3,
            Operator::Not => 4,
        }
    }

    /// Its number in the binary form.
    pub fn code(self) -> u8 {
        match self {
            Operator::Not => 1,
            Operator::And => 2,
            Operator::Or => 3,
            Operator::Phrase(_) => 4,
        }
    }

    pub fn distance(self) -> u16 {
        if let Operator::Phrase(distance) = self {
            distance
        } else {
            0
        }
    }
}

#[derive(Clone, Debug)]
enum Item {
    Term(Arc<Term>),
    /// With the number of items in its right operand.
    Operator(Operator, usize),
}

/// A subtree: the items of a query up to its root.
#[derive(Clone, Copy)]
pub(crate) struct Tree<'a>(&'a [Item]);

pub(crate) enum Node<'a> {
    /// With the index of its item.
    Term(usize, &'a Arc<Term>),
    Not(Tree<'a>),
    Binary(Operator, Tree<'a>, Tree<'a>),
}

impl<'a> Tree<'a> {
    pub fn node(self) -> Node<'a> {
        let index = self.0.len() - 1;
        let right = Tree(&self.0[..index]);
        match &self.0[index] {
            Item::Term(term) => Node::Term(index, term),
            Item::Operator(Operator::Not, _) => Node::Not(right),
            Item::Operator(operator, length) => {
                Node::Binary(*operator, Tree(&self.0[..index - length]), right)
            }
        }
    }

    /// Visits the root, with enough stack for a recursion over a deep tree.
    pub fn visit<R>(self, visit: impl FnOnce(Node<'a>) -> R) -> R {
        const SHALLOW_ITEMS_MAX: usize = 16;
        if self.0.len() <= SHALLOW_ITEMS_MAX {
            visit(self.node())
        } else {
            descend(|| visit(self.node()))
        }
    }

    /// An operator of a lower precedence than `least` gets parentheses.
    fn write(self, out: &mut String, least: u8) {
        self.visit(|node| match node {
            Node::Term(_, term) => {
                write_lexeme(out, &term.lexeme);
                out.extend((term.is_prefix || term.weights != 0).then_some(':'));
                out.extend(term.is_prefix.then_some('*'));
                out.extend(
                    (0..4_usize)
                        .rev()
                        .filter(|weight| term.weights & (1 << weight) != 0)
                        .map(|weight| WEIGHTS[weight]),
                );
            }
            Node::Not(operand) => {
                out.push('!');
                operand.write(out, Operator::Not.precedence());
            }
            Node::Binary(operator, ..) if operator.precedence() < least => {
                out.push_str("( ");
                self.write(out, 0);
                out.push_str(" )");
            }
            Node::Binary(operator, left, right) => {
                left.write(out, operator.precedence());
                match operator {
                    Operator::Phrase(1) => out.push_str(" <-> "),
                    Operator::Phrase(distance) => _ = write!(out, " <{distance}> "),
                    Operator::Or => out.push_str(" | "),
                    _ => out.push_str(" & "),
                }
                right.write(
                    out,
                    operator.precedence() + u8::from(matches!(operator, Operator::Phrase(_))),
                );
            }
        });
    }
}

#[derive(Debug)]
pub(crate) struct TsQuery {
    /// In postfix order.
    items: Vec<Item>,
    /// One term for each lexeme, sorted.
    pub distinct: Vec<Arc<Term>>,
    /// Sorts as PostgreSQL's queries do, and then by weights and prefixes. Comparisons in SQL leave those out, but the
    /// planner takes equal constants for interchangeable.
    key: Vec<u8>,
}

equal_by!(TsQuery, key);
ordered_by!(TsQuery, key);

impl TsQuery {
    /// `None` if the query is empty. Then it matches nothing.
    pub fn root(&self) -> Option<Tree<'_>> {
        (!self.items.is_empty()).then_some(Tree(&self.items))
    }

    pub fn item_count(&self) -> usize {
        self.items.len()
    }

    /// The terms from right to left, with the indexes of their items.
    pub fn terms(&self) -> impl Iterator<Item = (usize, &Arc<Term>)> {
        self.items
            .iter()
            .enumerate()
            .rev()
            .filter_map(|(index, item)| match item {
                Item::Term(term) => Some((index, term)),
                Item::Operator(..) => None,
            })
    }

    /// Whether it has all lexemes of another query.
    pub fn contains(&self, other: &TsQuery) -> bool {
        other.distinct.iter().all(|term| {
            self.distinct
                .binary_search_by(|own| own.lexeme.cmp(&term.lexeme))
                .is_ok()
        })
    }

    pub fn combine(operator: Operator, operands: &[Datum]) -> Result<Datum> {
        let mut builder = QueryBuilder::default();
        for query in operands.iter().map(Datum::get::<TsQuery>) {
            if query.items.is_empty() {
                builder.stop_word();
            }
            query
                .items
                .iter()
                .try_for_each(|item| builder.item(item.clone()))?;
        }
        builder.operator(operator)?;
        Ok(builder.finish())
    }

    pub fn receive(context: &Context, input: &mut Input<'_>) -> Result<Datum> {
        let (count, mut items) = (input.count()?, Vec::new());
        ensure(count <= ITEMS_MAX, too_large)?;
        let mut missing = count.min(1);
        while missing > 0 && items.len() < count {
            let (item, operands) = match input.take()? {
                [1, weights @ 0..16] => {
                    let is_prefix = input.take::<1>()? != [0];
                    (
                        Item::Term(Term::new(
                            receive_lexeme(context, input)?,
                            weights,
                            is_prefix,
                        )),
                        0,
                    )
                }
                [2, 1] => (Item::Operator(Operator::Not, 0), 1),
                [2, 2] => (Item::Operator(Operator::And, 0), 2),
                [2, 3] => (Item::Operator(Operator::Or, 0), 2),
                [2, 4] => (
                    Item::Operator(
                        Operator::phrase(u16::from_be_bytes(input.take()?).into())?,
                        0,
                    ),
                    2,
                ),
                _ => return Err(input.invalid()),
            };
            items.push(item);
            missing = missing + operands - 1;
        }
        ensure(missing == 0 && items.len() == count, || input.invalid())?;
        let mut builder = QueryBuilder::default();
        items
            .into_iter()
            .rev()
            .try_for_each(|item| builder.item(item))?;
        Ok(builder.finish())
    }
}

impl CustomValue for TsQuery {
    fn unweighted_key(&self) -> Option<&[u8]> {
        Some(&self.key[..self.key.len() - self.terms().count()])
    }

    fn ty(&self) -> Type {
        super::TSQUERY.ty()
    }

    fn text(&self, _: &Context) -> Result<String> {
        let mut text = String::new();
        if let Some(root) = self.root() {
            root.write(&mut text, 0);
        }
        Ok(text)
    }

    fn send(&self, context: &Context, out: &mut Vec<u8>) -> Result<()> {
        out.extend((self.items.len() as u32).to_be_bytes());
        for item in self.items.iter().rev() {
            match item {
                Item::Term(term) => {
                    out.extend([1, term.weights, term.is_prefix.into()]);
                    context.styles.encoding.encode(&term.lexeme, out)?;
                    out.push(0);
                }
                Item::Operator(operator, _) => {
                    out.extend([2, operator.code()]);
                    if let Operator::Phrase(distance) = operator {
                        out.extend(distance.to_be_bytes());
                    }
                }
            }
        }
        Ok(())
    }

    fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        out.extend_from_slice(&self.key);
        Ok(())
    }

    fn heap_bytes(&self) -> usize {
        3 * self.key.len() + self.items.len().div_ceil(2) * size_of::<Term>()
    }
}

/// Appends the sort key of a term. Terms come after operators, in descending order of their signed checksums.
pub(crate) fn write_term_key(out: &mut Vec<u8>, term: &Term) {
    out.push(u8::MAX);
    out.extend((checksum(term.lexeme.as_bytes()) ^ (u32::MAX >> 1)).to_be_bytes());
    out.extend(term.lexeme.bytes().chain([0]));
}

fn write_key(out: &mut Vec<u8>, tree: Tree<'_>) {
    tree.visit(|node| match node {
        Node::Term(_, term) => write_term_key(out, term),
        Node::Not(operand) => {
            out.push(!Operator::Not.code());
            write_key(out, operand);
        }
        Node::Binary(operator, left, right) => {
            out.push(!operator.code());
            write_key(out, right);
            write_key(out, left);
            out.extend((!operator.distance()).to_be_bytes());
        }
    });
}

pub(crate) fn too_large() -> Error {
    SqlState::PROGRAM_LIMIT_EXCEEDED.error(format!(
        "tsquery is too large (max {ITEMS_MAX} lexemes and operators, and {BYTES_MAX} bytes)"
    ))
}

/// A finished operand. One that had only stop words has no items.
#[derive(Clone, Copy, Default)]
struct Operand {
    items: usize,
    /// The positions that dropped stop words take up at its start and at its end.
    before: u16,
    after: u16,
}

/// Takes a query in postfix order and drops its stop words: `cat <-> the <-> hat` becomes `cat <2> hat`.
#[derive(Default)]
pub(crate) struct QueryBuilder {
    items: Vec<Item>,
    operands: Vec<Operand>,
    bytes: usize,
}

impl QueryBuilder {
    fn item(&mut self, item: Item) -> Result<()> {
        match item {
            Item::Term(term) => self.term(term),
            Item::Operator(operator, _) => self.operator(operator),
        }
    }

    fn push(&mut self, item: Item) -> Result<()> {
        self.items.push(item);
        ensure(
            self.items.len() <= ITEMS_MAX && self.bytes <= BYTES_MAX,
            too_large,
        )?;
        spend(1)
    }

    pub fn term(&mut self, term: Arc<Term>) -> Result<()> {
        check_lexeme(&term.lexeme)?;
        self.bytes += term.lexeme.len() + 1;
        self.operands.push(Operand {
            items: 1,
            ..Operand::default()
        });
        self.push(Item::Term(term))
    }

    pub fn stop_word(&mut self) {
        self.operands.push(Operand::default());
    }

    pub fn operator(&mut self, operator: Operator) -> Result<()> {
        let right = self.operands.pop().unwrap_or_default();
        if operator == Operator::Not {
            self.operands.push(Operand {
                items: right.items + right.items.min(1),
                ..right
            });
            return if right.items == 0 {
                Ok(())
            } else {
                self.push(Item::Operator(operator, right.items))
            };
        }
        let left = self.operands.pop().unwrap_or_default();
        let gap = (left.after + operator.distance() + right.before).min(DISTANCE_MAX);
        let items = left.items + right.items + 1;
        let joined = match (left.items, right.items, operator) {
            (0, 0, Operator::And | Operator::Or) if left.after > right.before => left,
            (0, _, Operator::And | Operator::Or) => right,
            (_, 0, Operator::And | Operator::Or) => left,
            (0, 0, _) => Operand {
                items: 0,
                before: gap,
                after: gap,
            },
            (0, ..) => Operand {
                before: gap,
                ..right
            },
            (_, 0, _) => Operand { after: gap, ..left },
            (.., Operator::Phrase(_)) => {
                self.push(Item::Operator(Operator::Phrase(gap), right.items))?;
                Operand {
                    items,
                    before: left.before,
                    after: right.after,
                }
            }
            _ => {
                self.push(Item::Operator(operator, right.items))?;
                Operand {
                    items,
                    ..Operand::default()
                }
            }
        };
        self.operands.push(joined);
        Ok(())
    }

    pub fn finish(self) -> Datum {
        let mut key = [self.items.len(), self.bytes]
            .map(|size| (size as u32).to_be_bytes())
            .concat();
        if !self.items.is_empty() {
            write_key(&mut key, Tree(&self.items));
        }
        let mut query = TsQuery {
            items: self.items,
            distinct: Vec::new(),
            key,
        };
        query.distinct = query.terms().map(|(_, term)| term.clone()).collect();
        query.key.extend(
            query
                .distinct
                .iter()
                .map(|of| of.weights << 1 | u8::from(of.is_prefix)),
        );
        query.distinct.sort_by(|a, b| a.lexeme.cmp(&b.lexeme));
        query.distinct.dedup_by(|a, b| a.lexeme == b.lexeme);
        Datum::custom(query)
    }
}
