//! `jsonb_ops` and `jsonb_path_ops`. In both, a document has one key for each scalar and each empty container.
//!
//! ```text
//!   key     ROOT_ARRAY, if the document is an array | (name, NAME_END)... | PATH_END | the value's sort key | shape
//!   shape   a byte for each step from the root, up to the last step into an array
//! ```
//! A key holds the whole path and value, so most searches need no recheck. The steps into arrays come last because a lax
//! JSON path ignores them: `$.a == 1` is one prefix, which finds both `{"a": 1}` and `{"a": [1]}`.

use super::KeyCondition::{self, All, And, Key, Or, Prefix};
use super::{IndexOperator, KEY_BYTES_MAX, KeyQuery, Keys, OperatorClass};
use crate::builtins::json_access::keys as names_in;
use crate::error::Result;
use crate::json::descend;
use crate::json::jsonb::{Jsonb, Node};
use crate::jsonpath::tree::path_of;
use crate::time::Context;
use crate::value::{Datum, sort_key};

// UTF-8 has none of these three bytes.
const ROOT_ARRAY: u8 = 0xfd;
const PATH_END: u8 = 0xfe;
const NAME_END: u8 = 0xff;

const INTO_ARRAY: u8 = b'a';
const INTO_OBJECT: u8 = b'o';

const JSONB_OPS: OperatorClass = OperatorClass {
    name: "jsonb_ops",
    method: "gin",
    extension: None,
    input: "jsonb",
    is_default: true,
    keys: Some(keys),
    operators: &[
        IndexOperator::new("@>", 0, contains),
        IndexOperator::new("<@", 1, contains),
        IndexOperator::new("?", 0, |_, a| has_name(a[0].str()).map(KeyQuery::exact)),
        IndexOperator::new("?|", 0, |_, a| Ok(KeyQuery::exact(Or(has_names(&a[0])?)))),
        IndexOperator::new("?&", 0, |_, a| Ok(KeyQuery::exact(And(has_names(&a[0])?)))),
        IndexOperator::new("@?", 0, |_, a| {
            path_of(&a[0]).keys_to_exist().map(KeyQuery::lossy)
        }),
        IndexOperator::new("@@", 0, |_, a| {
            path_of(&a[0]).keys_to_match().map(KeyQuery::lossy)
        }),
    ],
};

pub(super) static CLASSES: &[OperatorClass] = &[
    JSONB_OPS,
    OperatorClass {
        name: "jsonb_path_ops",
        is_default: false,
        ..JSONB_OPS
    },
];

/// The position of a walk over a document.
#[derive(Default)]
struct Walk {
    key: Vec<u8>,
    shape: Vec<u8>,
    /// Whether an array element has several leaves. Keys cannot tell whether those occur in the same element.
    has_compound_element: bool,
}

/// Receives a leaf, its key, and the length of the key's path.
type Visit<'a> = dyn FnMut(&Jsonb, &[u8], usize) + 'a;

impl Walk {
    fn run(document: &Jsonb, visit: &mut Visit<'_>) -> Result<Walk> {
        let mut walk = Walk {
            key: Vec::with_capacity(64),
            ..Walk::default()
        };
        if let Node::Array(_) = document.node() {
            walk.key.push(ROOT_ARRAY);
        }
        walk.leaves(document, visit)?;
        Ok(walk)
    }

    /// Visits the leaves of `value` and returns their number.
    fn leaves(&mut self, value: &Jsonb, visit: &mut Visit<'_>) -> Result<usize> {
        let (path_len, depth, mut count) = (self.key.len(), self.shape.len(), 0);
        match value.node() {
            Node::Array(items) if !items.is_empty() => {
                self.shape.push(INTO_ARRAY);
                for item in items {
                    let leaves = descend(|| self.leaves(item, visit))?;
                    self.has_compound_element |= leaves > 1;
                    count += leaves;
                }
            }
            Node::Object(members) if !members.is_empty() => {
                self.shape.push(INTO_OBJECT);
                for (name, member) in members {
                    push_name(&mut self.key, name);
                    count += descend(|| self.leaves(member, visit))?;
                    self.key.truncate(path_len);
                }
            }
            _ => {
                push_value(&mut self.key, value)?;
                if let Some(last) = self.shape.iter().rposition(|step| *step == INTO_ARRAY) {
                    self.key
                        .extend_from_slice(&self.shape[..=last.min(KEY_BYTES_MAX)]);
                }
                visit(
                    value,
                    &self.key[..self.key.len().min(KEY_BYTES_MAX)],
                    path_len.min(KEY_BYTES_MAX),
                );
                self.key.truncate(path_len);
                count = 1;
            }
        }
        self.shape.truncate(depth);
        Ok(count)
    }
}

/// Extends a path by the name of a member.
pub(super) fn push_name(path: &mut Vec<u8>, name: &str) {
    // The rest would be cut off anyway.
    if path.len() < KEY_BYTES_MAX {
        path.extend_from_slice(&name.as_bytes()[..name.len().min(KEY_BYTES_MAX)]);
        path.push(NAME_END);
    }
}

/// Ends a path with its value.
pub(super) fn push_value(path: &mut Vec<u8>, value: &Jsonb) -> Result<()> {
    path.push(PATH_END);
    sort_key::jsonb(value, None, path)
}

/// Finds the documents that have a path, with or without arrays along it.
pub(super) fn has_path(path: &[u8]) -> KeyCondition {
    match path {
        [] => All,
        _ => Or(vec![
            Prefix(path.to_vec()),
            Prefix([&[ROOT_ARRAY], path].concat()),
        ]),
    }
}

fn keys(document: &Datum, keys: &mut Keys) -> Result<()> {
    Walk::run(document.jsonb(), &mut |_, key, _| keys.push(key)).map(drop)
}

fn contains(_: &Context, a: &[Datum]) -> Result<KeyQuery> {
    let wanted = a[0].jsonb();
    if wanted.is_scalar() {
        return has_scalar(wanted).map(KeyQuery::exact);
    }
    let (mut all, mut has_empty) = (Vec::new(), false);
    let walk = Walk::run(wanted, &mut |leaf, key, path_len| {
        // Every container of its kind contains an empty one.
        has_empty |= !leaf.is_scalar();
        all.push(match path_len {
            _ if leaf.is_scalar() => Key(key.to_vec()),
            0 => All,
            _ => Prefix(key[..path_len].to_vec()),
        });
    })?;
    Ok(KeyQuery {
        condition: And(all),
        recheck: has_empty || walk.has_compound_element,
    })
}

/// The document is the scalar, or an array that has it as an element.
fn has_scalar(scalar: &Jsonb) -> Result<KeyCondition> {
    let mut alone = Vec::new();
    push_value(&mut alone, scalar)?;
    let element = [&[ROOT_ARRAY], &alone[..], &[INTO_ARRAY]].concat();
    Ok(Or(vec![Key(alone), Key(element)]))
}

fn has_name(name: &str) -> Result<KeyCondition> {
    let mut member = Vec::new();
    push_name(&mut member, name);
    let string = Jsonb::scalar(Node::String(name.into()));
    Ok(Or(vec![Prefix(member), has_scalar(&string)?]))
}

fn has_names(array: &Datum) -> Result<Vec<KeyCondition>> {
    names_in(array).map(has_name).collect()
}
