//! The `jsonb` tree: its order, its text and containment.

use std::cmp::Ordering;
use std::fmt::{self, Display, Write};
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use rustc_hash::FxHashSet;

use super::reader::Kind;
use super::subtype::JsonSubtype;
use super::{check_depth, descend, write_string};
use crate::chunked;
use crate::comparison::partial_ord_from_ord;
use crate::error::{Result, check_size};
use crate::interrupt::{free_large, spend, try_all, try_any, unwatched};
use crate::numeric::Numeric;

/// A parsed JSON value. Its parts are shared, and `Display` gives its canonical text.
#[derive(Clone, Debug)]
pub struct Jsonb(Arc<Tree>);

#[derive(Debug)]
struct Tree {
    node: Node,
    depth: u32,
    /// Equality and order ignore it, as PostgreSQL's dialect must.
    subtype: Option<JsonSubtype>,
    /// Whether it or any value within it has one.
    has_subtypes: bool,
    /// The size in memory or as text. A shared part counts each time, so this bounds every walk.
    bytes: usize,
}

impl Drop for Tree {
    #[inline]
    fn drop(&mut self) {
        if self.bytes >= chunked::CHUNK_ITEMS * NODE_BYTES {
            free_large(std::mem::replace(&mut self.node, Node::Null));
        }
    }
}

pub(crate) type Member = (Arc<str>, Jsonb);

/// The top level of a JSON value.
#[derive(Debug)]
pub enum Node {
    /// `null`
    Null,
    /// A string.
    String(Arc<str>),
    /// A number.
    Number(Numeric),
    /// `true` or `false`
    Bool(bool),
    /// An array.
    Array(Vec<Jsonb>),
    /// Sorted by the length of the key and then by the key, without duplicates.
    Object(Vec<Member>),
}

/// Returns whether it has appended the value.
type Writer<'w> = &'w dyn Fn(&Jsonb, &mut String) -> bool;

const NODE_BYTES: usize = size_of::<Tree>() + 24;

pub(crate) fn key_order(a: &str, b: &str) -> Ordering {
    a.len().cmp(&b.len()).then_with(|| a.cmp(b))
}

impl Jsonb {
    pub(crate) fn scalar(node: Node) -> Jsonb {
        Jsonb::of_subtype(node, None)
    }

    /// A scalar. A subtype that does not fit it is dropped.
    pub(crate) fn of_subtype(node: Node, subtype: Option<JsonSubtype>) -> Jsonb {
        let subtype = subtype.filter(|of| of.fits(&node));
        let bytes = match &node {
            Node::String(text) => text.len(),
            Node::Number(number) => number.heap_bytes() * 3 + usize::from(number.scale()),
            _ => 0,
        };
        Jsonb(Arc::new(Tree {
            node,
            depth: 0,
            subtype,
            has_subtypes: subtype.is_some(),
            bytes: NODE_BYTES + bytes,
        }))
    }

    fn container(node: Node, child_depth: Option<u32>, bytes: usize) -> Result<Jsonb> {
        let depth = child_depth.unwrap_or(0) + 1;
        check_depth(depth as usize)?;
        check_size(bytes)?;
        let has_subtypes = match &node {
            Node::Array(items) => items.iter().any(Jsonb::has_subtypes),
            Node::Object(members) => members.iter().any(|(_, value)| value.has_subtypes()),
            _ => false,
        };
        let tree = Tree {
            node,
            depth,
            subtype: None,
            has_subtypes,
            bytes: NODE_BYTES + bytes,
        };
        // The children are shared, so only the list of them was made.
        spend(match &tree.node {
            Node::Array(items) => 8 * items.len(),
            Node::Object(members) => 32 * members.len(),
            _ => 0,
        })?;
        Ok(Jsonb(Arc::new(tree)))
    }

    pub(crate) fn array(items: Vec<Jsonb>) -> Result<Jsonb> {
        let (depth, bytes) = items.iter().fold((None::<u32>, 0), |(depth, bytes), item| {
            (depth.max(Some(item.0.depth)), bytes + item.0.bytes)
        });
        Jsonb::container(Node::Array(items), depth, bytes)
    }

    /// Of several members with one key, the last is kept.
    pub(crate) fn object(mut members: Vec<Member>) -> Result<Jsonb> {
        // Stored documents are in order already. Long keys take the slow path, which can be interrupted.
        let ascends = |a: &Member, b: &Member| a.0.len() < 256 && key_order(&a.0, &b.0).is_lt();
        if !members.is_sorted_by(ascends) {
            members.reverse();
            members = chunked::sorted(
                members,
                |member| member.0.len(),
                |a, b| key_order(&a.0, &b.0),
            )?;
            members.dedup_by(|a, b| a.0 == b.0);
        }
        let depth = members.iter().map(|(_, value)| value.0.depth).max();
        let bytes = members
            .iter()
            .map(|(key, value)| 32 + key.len() + value.heap_bytes())
            .sum();
        Jsonb::container(Node::Object(members), depth, bytes)
    }

    /// Its top level.
    pub fn node(&self) -> &Node {
        &self.0.node
    }

    /// What MySQL takes it for, if that is not its type in JSON.
    pub fn subtype(&self) -> Option<JsonSubtype> {
        self.0.subtype
    }

    pub(crate) fn has_subtypes(&self) -> bool {
        self.0.has_subtypes
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        self.0.bytes
    }

    pub(crate) fn kind(&self) -> Kind {
        match self.node() {
            Node::Null => Kind::Null,
            Node::String(_) => Kind::String,
            Node::Number(_) => Kind::Number,
            Node::Bool(_) => Kind::Boolean,
            Node::Array(_) => Kind::Array,
            Node::Object(_) => Kind::Object,
        }
    }

    pub(crate) fn is_scalar(&self) -> bool {
        self.0.depth == 0
    }

    /// The elements of an array. Any other value counts as an array of itself.
    pub(crate) fn as_items(&self) -> &[Jsonb] {
        match self.node() {
            Node::Array(items) => items,
            _ => std::slice::from_ref(self),
        }
    }

    pub(crate) fn field(&self, key: &str) -> Option<&Jsonb> {
        let Node::Object(members) = self.node() else {
            return None;
        };
        members
            .binary_search_by(|member| key_order(&member.0, key))
            .ok()
            .map(|at| &members[at].1)
    }

    fn is_string(&self, text: &str) -> bool {
        matches!(self.node(), Node::String(own) if **own == *text)
    }

    /// The operator `?`.
    pub(crate) fn has_key(&self, key: &str) -> Result<bool> {
        spend(self.as_items().len().saturating_mul(1 + key.len()))?;
        Ok(self.field(key).is_some() || self.as_items().iter().any(|item| item.is_string(key)))
    }

    /// The operator `@>`. Only at the top does an array contain a bare scalar.
    pub(crate) fn contains(&self, other: &Jsonb) -> Result<bool> {
        if other.is_scalar() {
            try_any(self.as_items(), |item| item.covers(other))
        } else {
            self.covers(other)
        }
    }

    fn covers(&self, other: &Jsonb) -> Result<bool> {
        spend(8)?;
        match (self.node(), other.node()) {
            (Node::Object(_), Node::Object(wanted)) => descend(|| {
                try_all(wanted, |(key, value)| {
                    spend(key.len())?;
                    self.field(key).map_or(Ok(false), |own| own.covers(value))
                })
            }),
            (Node::Array(items), Node::Array(wanted))
                if wanted.len() > 16 && other.0.depth == 1 =>
            {
                let items = Jsonb::set_of(items)?;
                try_all(wanted, |value| Ok(items.contains(value.visited()?)))
            }
            (Node::Array(items), Node::Array(wanted)) => {
                descend(|| try_all(wanted, |value| try_any(items, |own| own.covers(value))))
            }
            _ => self.equals(other),
        }
    }

    /// The value, after reporting the work of a pass over it.
    pub(crate) fn visited(&self) -> Result<&Jsonb> {
        spend(self.0.bytes).map(|()| self)
    }

    pub(crate) fn set_of(items: &[Jsonb]) -> Result<FxHashSet<&Jsonb>> {
        items.iter().map(Jsonb::visited).collect()
    }

    /// As `==`, in a loop that must be able to stop.
    pub(crate) fn equals(&self, other: &Jsonb) -> Result<bool> {
        if self.kind() != other.kind() {
            return Ok(false);
        }
        spend(self.0.bytes.max(other.0.bytes)).map(|()| self == other)
    }

    fn nested_order(&self, other: &Jsonb) -> Ordering {
        match (self.node(), other.node()) {
            (Node::String(a), Node::String(b)) => a.cmp(b),
            (Node::Number(a), Node::Number(b)) => a.cmp(b),
            (Node::Bool(a), Node::Bool(b)) => a.cmp(b),
            (Node::Array(a), Node::Array(b)) => a
                .len()
                .cmp(&b.len())
                .then_with(|| first_difference(a.iter().zip(b).map(|(a, b)| a.nested_order(b)))),
            (Node::Object(a), Node::Object(b)) => a.len().cmp(&b.len()).then_with(|| {
                first_difference(
                    a.iter()
                        .zip(b)
                        .map(|(a, b)| a.0.cmp(&b.0).then_with(|| a.1.nested_order(&b.1))),
                )
            }),
            _ => self.kind().cmp(&other.kind()),
        }
    }

    /// The text with each element and member on a line of its own.
    pub(crate) fn pretty(&self) -> Result<String> {
        check_size(self.0.bytes / NODE_BYTES * 4 * self.0.depth as usize)?;
        let mut out = String::new();
        self.write(&mut out, Some(0), &|_, _| false).map(|()| out)
    }

    /// As `to_string`, but it fails if the statement should stop.
    pub(crate) fn text(&self) -> Result<String> {
        self.text_with(&|_, _| false)
    }

    /// The same, but `own` may write any value instead.
    pub(crate) fn text_with(&self, own: Writer<'_>) -> Result<String> {
        let mut out = String::new();
        self.write(&mut out, None, own).map(|()| out)
    }

    /// A text from which the subtypes can be read too.
    pub(crate) fn stored_text(&self) -> String {
        if !self.has_subtypes() {
            return self.to_string();
        }
        let marked = |json: &Jsonb, out: &mut String| {
            let subtype = json.subtype().inspect(|subtype| {
                _ = write!(out, "{json}");
                subtype.mark(out);
            });
            subtype.is_some()
        };
        JsonSubtype::sealed(unwatched(|| self.text_with(&marked)))
    }

    fn write(&self, out: &mut String, indent: Option<usize>, own: Writer<'_>) -> Result<()> {
        spend(32 + indent.unwrap_or(0))?;
        if own(self, out) {
            return Ok(());
        }
        let inner = indent.map(|indent| indent + 4);
        let new_line = |out: &mut String, indent: Option<usize>| {
            if let Some(indent) = indent {
                _ = write!(out, "\n{:indent$}", "");
            }
        };
        let child = |out: &mut String, index: usize, key: Option<&str>, value: &Jsonb| {
            if index > 0 {
                out.push_str(if indent.is_some() { "," } else { ", " });
            }
            new_line(out, inner);
            if let Some(key) = key {
                write_string(out, key)?;
                out.push_str(": ");
            }
            descend(|| value.write(out, inner, own))
        };
        match self.node() {
            Node::Null => out.push_str("null"),
            Node::String(text) => write_string(out, text)?,
            Node::Number(number) => {
                spend(number.work())?;
                _ = write!(out, "{number}");
            }
            Node::Bool(value) => _ = write!(out, "{value}"),
            Node::Array(items) => {
                out.push('[');
                for (index, item) in items.iter().enumerate() {
                    child(out, index, None, item)?;
                }
                new_line(out, indent);
                out.push(']');
            }
            Node::Object(members) => {
                out.push('{');
                for (index, (key, value)) in members.iter().enumerate() {
                    child(out, index, Some(key), value)?;
                }
                new_line(out, indent);
                out.push('}');
            }
        }
        Ok(())
    }
}

fn first_difference(mut orders: impl Iterator<Item = Ordering>) -> Ordering {
    descend(|| {
        orders
            .find(|order| order.is_ne())
            .unwrap_or(Ordering::Equal)
    })
}

impl Display for Jsonb {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&unwatched(|| self.text()))
    }
}

impl Ord for Jsonb {
    fn cmp(&self, other: &Jsonb) -> Ordering {
        // At the top, PostgreSQL puts the empty array before every scalar.
        let has_items = |value: &Jsonb| !value.as_items().is_empty();
        has_items(self)
            .cmp(&has_items(other))
            .then_with(|| self.nested_order(other))
    }
}

partial_ord_from_ord!(Jsonb);

impl PartialEq for Jsonb {
    fn eq(&self, other: &Jsonb) -> bool {
        self.nested_order(other).is_eq()
    }
}

impl Eq for Jsonb {}

impl Hash for Jsonb {
    fn hash<H: Hasher>(&self, state: &mut H) {
        match self.node() {
            Node::Null => state.write_u8(2),
            Node::String(text) => text.hash(state),
            Node::Number(number) => number.hash(state),
            Node::Bool(value) => value.hash(state),
            Node::Array(items) => descend(|| items.hash(state)),
            Node::Object(members) => descend(|| members.hash(state)),
        }
    }
}
