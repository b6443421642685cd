//! Operands joined by `&`, `|`, `!` and parentheses, as `ltxtquery` and `query_int` have them.

use crate::error::{Error, Result, SqlState, check_size, ensure};
use crate::interrupt::spend;
use crate::scanner::Scanner;

/// An operator names its operands by their positions, which are before its own.
#[derive(Debug)]
pub(crate) enum Node<T> {
    Operand(T),
    Not(usize),
    And(usize, usize),
    Or(usize, usize),
}

/// Its nodes are in postfix order, so that no depth of nesting needs recursion.
#[derive(Debug)]
pub(crate) struct Formula<T> {
    nodes: Vec<Node<T>>,
}

/// What the printer has yet to write.
enum Pending {
    Text(&'static str),
    /// With whether an `|` may do without parentheses.
    Node(usize, bool),
}

fn malformed(type_name: &str) -> Error {
    SqlState::SYNTAX_ERROR
        .error(format!("{type_name} syntax error"))
        .with_hint("join the operands with &, | and !")
}

impl<T> Formula<T> {
    /// `read` gives `None` unless an operand comes next.
    pub fn parse(
        type_name: &str,
        text: &str,
        read: fn(&mut Scanner<'_>) -> Result<Option<T>>,
    ) -> Result<Formula<T>> {
        let (mut scanner, mut formula) = (Scanner::new(text), Formula { nodes: Vec::new() });
        // The operators and parentheses that lack their right side, each with the position of its left side.
        let mut open: Vec<(char, usize)> = Vec::new();
        loop {
            spend(size_of::<Node<T>>())?;
            check_size(size_of::<Node<T>>() * (formula.nodes.len() + open.len()))?;
            scanner.skip_space();
            if let Some(prefix @ ('!' | '(')) = scanner.peek() {
                scanner.take();
                open.push((prefix, 0));
                continue;
            }
            let operand = read(&mut scanner)?.ok_or_else(|| malformed(type_name))?;
            formula.nodes.push(Node::Operand(operand));
            let next = loop {
                scanner.skip_space();
                let next = scanner.take();
                formula.apply(&mut open, if next == Some('&') { "!&" } else { "!&|" });
                if next != Some(')') {
                    break next;
                }
                ensure(open.pop().is_some(), || malformed(type_name))?;
            };
            match next {
                Some(operator @ ('&' | '|')) => open.push((operator, formula.nodes.len() - 1)),
                None if open.is_empty() => return Ok(formula),
                _ => return Err(malformed(type_name)),
            }
        }
    }

    /// Completes the last open operators, as long as they are among these.
    fn apply(&mut self, open: &mut Vec<(char, usize)>, operators: &str) {
        while let Some((operator, left)) = open.pop_if(|last| operators.contains(last.0)) {
            let right = self.nodes.len() - 1;
            self.nodes.push(match operator {
                '!' => Node::Not(right),
                '&' => Node::And(left, right),
                _ => Node::Or(left, right),
            });
        }
    }

    pub fn nodes(&self) -> &[Node<T>] {
        &self.nodes
    }

    pub fn holds(&self, test: impl Fn(&T) -> Result<bool>) -> Result<bool> {
        spend(self.nodes.len())?;
        let mut values: Vec<bool> = Vec::with_capacity(self.nodes.len());
        for node in &self.nodes {
            values.push(match *node {
                Node::Operand(ref operand) => test(operand)?,
                Node::Not(only) => !values[only],
                Node::And(left, right) => values[left] && values[right],
                Node::Or(left, right) => values[left] || values[right],
            });
        }
        Ok(values.pop().unwrap_or_default())
    }

    /// Its text, with PostgreSQL's spaces and parentheses.
    pub fn text(&self, write: impl Fn(&T, &mut String)) -> String {
        let (mut out, mut pending) = (String::new(), Vec::new());
        pending.push(Pending::Node(self.nodes.len() - 1, true));
        while let Some(next) = pending.pop() {
            let (at, is_outermost) = match next {
                Pending::Node(at, is_outermost) => (at, is_outermost),
                Pending::Text(text) => {
                    out.push_str(text);
                    continue;
                }
            };
            let (left, symbol, right) = match self.nodes[at] {
                Node::Operand(ref operand) => {
                    write(operand, &mut out);
                    continue;
                }
                Node::Not(only) => {
                    out.push('!');
                    if !matches!(self.nodes[only], Node::Operand(_)) {
                        out.push_str("( ");
                        pending.push(Pending::Text(" )"));
                    }
                    pending.push(Pending::Node(only, true));
                    continue;
                }
                Node::And(left, right) => (left, " & ", right),
                Node::Or(left, right) => (left, " | ", right),
            };
            if symbol == " | " && !is_outermost {
                out.push_str("( ");
                pending.push(Pending::Text(" )"));
            }
            let [left, right] = [left, right].map(|side| Pending::Node(side, false));
            pending.extend([right, Pending::Text(symbol), left]);
        }
        out
    }
}
