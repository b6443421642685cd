//! Changed copies of `jsonb` values.

use rustc_hash::FxHashSet;

use super::descend;
use super::jsonb::{Jsonb, Node};
use crate::chunked::cloned;
use crate::error::{Error, Result, SqlState};

/// What to do at the end of a path.
#[derive(Clone, Copy)]
pub(crate) enum Edit<'a> {
    Delete,
    Set { value: &'a Jsonb, create: bool },
    Insert { value: &'a Jsonb, after: bool },
}

impl<'a> Edit<'a> {
    /// The value to add where the path leads to nothing.
    fn addition(self) -> Option<&'a Jsonb> {
        match self {
            Edit::Set {
                value,
                create: true,
            }
            | Edit::Insert { value, .. } => Some(value),
            _ => None,
        }
    }
}

/// The position of a subscript, which counts from the end if it is negative.
pub(crate) fn position(subscript: i64, length: usize) -> Option<usize> {
    let index = if subscript < 0 {
        subscript + length as i64
    } else {
        subscript
    };
    usize::try_from(index).ok().filter(|&index| index < length)
}

/// The subscript that an element of a path stands for.
pub(crate) fn subscript(step: &str) -> Option<i64> {
    step.trim_ascii_start().parse::<i32>().ok().map(i64::from)
}

impl Jsonb {
    pub(crate) fn concat(&self, other: &Jsonb) -> Result<Jsonb> {
        match (self.node(), other.node()) {
            (Node::Object(a), Node::Object(b)) => Jsonb::object(cloned(a.iter().chain(b))?),
            _ => Jsonb::array(cloned(self.as_items().iter().chain(other.as_items()))?),
        }
    }

    /// Removes the members with these keys, or the elements that are these strings.
    pub(crate) fn without_keys(&self, keys: &FxHashSet<&str>) -> Result<Jsonb> {
        let is_kept =
            |item: &&Jsonb| !matches!(item.node(), Node::String(text) if keys.contains(&**text));
        match self.node() {
            Node::Object(members) => Jsonb::object(cloned(
                members.iter().filter(|member| !keys.contains(&*member.0)),
            )?),
            Node::Array(items) => Jsonb::array(cloned(items.iter().filter(is_kept))?),
            _ => Err(Error::invalid_parameter("cannot delete from scalar")),
        }
    }

    pub(crate) fn without_element(&self, subscript: i64) -> Result<Jsonb> {
        let Node::Array(items) = self.node() else {
            return Err(Error::invalid_parameter(format!(
                "cannot delete from {} using integer index",
                self.kind().name()
            )));
        };
        let removed = position(subscript, items.len());
        let kept = (0..items.len()).filter(|&at| Some(at) != removed);
        Jsonb::array(cloned(kept.map(|at| &items[at]))?)
    }

    pub(crate) fn edited(&self, path: &[Option<&str>], edit: Edit) -> Result<Jsonb> {
        let is_empty = match self.node() {
            Node::Array(items) => items.is_empty(),
            Node::Object(members) => members.is_empty(),
            _ => return Err(Error::invalid_parameter("cannot change a path in a scalar")),
        };
        if is_empty && edit.addition().is_none() {
            Ok(self.clone())
        } else {
            self.edited_at(path, 0, edit)
        }
    }

    fn edited_at(&self, path: &[Option<&str>], level: usize, edit: Edit) -> Result<Jsonb> {
        let Some(step) = path.get(level) else {
            return Ok(self.clone());
        };
        let fault = |state: SqlState, what| {
            state.error(format!("path element at position {} is {what}", level + 1))
        };
        let step = step.ok_or_else(|| fault(SqlState::NULL_VALUE_NOT_ALLOWED, "null"))?;
        let is_last = level + 1 == path.len();
        let deeper = |child: &Jsonb| descend(|| child.edited_at(path, level + 1, edit));
        match self.node() {
            Node::Object(members) => {
                let mut members = cloned(members)?;
                match (members.iter().position(|member| *member.0 == *step), edit) {
                    (None, _) => members.extend(
                        edit.addition()
                            .filter(|_| is_last)
                            .map(|value| (step.into(), value.clone())),
                    ),
                    (Some(at), _) if !is_last => members[at].1 = deeper(&members[at].1)?,
                    (Some(at), Edit::Delete) => _ = members.remove(at),
                    (Some(at), Edit::Set { value, .. }) => members[at].1 = value.clone(),
                    (Some(_), Edit::Insert { .. }) => {
                        return Err(Error::invalid_parameter(
                            "cannot replace existing key; use jsonb_set",
                        ));
                    }
                }
                Jsonb::object(members)
            }
            Node::Array(items) => {
                let subscript = subscript(step).ok_or_else(|| {
                    fault(SqlState::INVALID_TEXT_REPRESENTATION, "not an integer")
                })?;
                let mut items = cloned(items)?;
                match (position(subscript, items.len()), edit) {
                    (None, _) => {
                        if let Some(value) = edit.addition().filter(|_| is_last) {
                            items
                                .insert(if subscript < 0 { 0 } else { items.len() }, value.clone());
                        }
                    }
                    (Some(at), _) if !is_last => items[at] = deeper(&items[at])?,
                    (Some(at), Edit::Delete) => _ = items.remove(at),
                    (Some(at), Edit::Set { value, .. }) => items[at] = value.clone(),
                    (Some(at), Edit::Insert { value, after }) => {
                        items.insert(at + usize::from(after), value.clone())
                    }
                }
                Jsonb::array(items)
            }
            _ => Ok(self.clone()),
        }
    }
}
