//! JSON documents and paths as MySQL has them.

use std::borrow::Cow;
use std::sync::Arc;

use super::json_floats::{marked, scientific};
use super::number::shortest;
use crate::chunked;
use crate::error::{Error, Result, SqlState, check_size, ensure};
use crate::interrupt::{paced, spend};
use crate::json::descend;
use crate::json::jsonb::{Jsonb, Node};
use crate::json::reader;
use crate::json::subtype::JsonSubtype;
use crate::numeric::Numeric;
use crate::scanner::Scanner;
use crate::time::Context;
use crate::value::Datum;

/// A position in an array.
#[derive(Clone, Copy)]
pub(crate) enum Place {
    FromFirst(u32),
    FromLast(u32),
}

impl Place {
    fn among(self, count: usize) -> i64 {
        match self {
            Place::FromFirst(index) => index.into(),
            Place::FromLast(index) => count as i64 - 1 - i64::from(index),
        }
    }
}

pub(crate) enum Step {
    Member(Arc<str>),
    Element(Place),
    AllMembers,
    AllElements,
    Range(Place, Place),
    /// `**`
    Descendants,
}

pub(crate) struct Path(Vec<Step>);

/// Parses a document. MySQL keeps any number but an integer of 64 bits as a float.
pub(crate) fn parse(text: &str) -> Result<Jsonb> {
    let text = text.trim_end_matches(['\t', ' ']);
    let json = parse_with(text, float)?;
    match marked(text) {
        Cow::Borrowed(_) => Ok(json),
        Cow::Owned(text) => parse_with(&text, float),
    }
}

/// The same, but only a number with a fraction becomes a float, and it has no subtype.
pub(crate) fn parse_without_exponents(text: &str) -> Result<Jsonb> {
    parse_with(text, |value| Ok(Jsonb::scalar(float_node(value)?)))
}

fn parse_with(text: &str, float: fn(f64) -> Result<Jsonb>) -> Result<Jsonb> {
    let json = reader::parse(text)?;
    if !text.contains('.') {
        return Ok(json);
    }
    with_scalars(&json, &|json| match json.node() {
        Node::Number(number) if number.scale() > 0 => float(number.to_f64()),
        _ => Ok(json.clone()),
    })
}

/// A document with each of its scalars replaced.
pub(crate) fn with_scalars(json: &Jsonb, new: &dyn Fn(&Jsonb) -> Result<Jsonb>) -> Result<Jsonb> {
    descend(|| match json.node() {
        Node::Array(items) => {
            let items = items.iter().map(|item| with_scalars(item, new));
            Jsonb::array(items.collect::<Result<_>>()?)
        }
        Node::Object(members) => {
            let members = members
                .iter()
                .map(|(key, value)| Ok((key.clone(), with_scalars(value, new)?)));
            Jsonb::object(members.collect::<Result<_>>()?)
        }
        _ => new(json.visited()?),
    })
}

fn float_node(value: f64) -> Result<Node> {
    if !value.is_finite() {
        return Err(Error::out_of_range("a JSON number"));
    }
    let number = shortest(value)?;
    Ok(Node::Number(number.round(number.scale().max(1).into())?))
}

fn float(value: f64) -> Result<Jsonb> {
    let subtype = match value == 0.0 && value.is_sign_negative() {
        true => Some(JsonSubtype::NegativeZero),
        false => scientific(value).map(|_| JsonSubtype::Scientific),
    };
    Ok(Jsonb::of_subtype(float_node(value)?, subtype))
}

fn node_of(c: &Context, value: &Datum) -> Result<Node> {
    Ok(match value {
        Datum::Float4(_) | Datum::Float8(_) => float_node(value.float())?,
        Datum::Null => Node::Null,
        Datum::Bool(value) => Node::Bool(*value),
        Datum::Int(value) => Node::Number(Numeric::integer(*value)),
        Datum::Numeric(number) if number.is_finite() => Node::Number(number.clone()),
        Datum::Bytes(_) => return Err(Error::unsupported("a binary string in JSON")),
        _ => Node::String(value.to_mysql_text(6, c).unwrap_or_default().into()),
    })
}

/// Any value as JSON. A text becomes a string, and is not parsed.
pub(crate) fn of_value(c: &Context, value: &Datum) -> Result<Jsonb> {
    match value {
        Datum::Jsonb(json) => Ok(json.clone()),
        _ => node_of(c, value).map(Jsonb::scalar),
    }
}

/// The same with the subtype of the value's type. That of a float or a signed integer depends on its size.
pub(crate) fn of_typed_value(
    c: &Context,
    value: &Datum,
    subtype: Option<JsonSubtype>,
) -> Result<Jsonb> {
    match (value, subtype) {
        (Datum::Float4(_) | Datum::Float8(_), _) => float(value.float()),
        (Datum::Int(..=0xffff_ffff), Some(JsonSubtype::Signed)) => of_value(c, value),
        _ => Ok(Jsonb::of_subtype(node_of(c, value)?, subtype)),
    }
}

fn place(rest: &mut Scanner<'_>) -> Option<Place> {
    rest.skip_space();
    let is_from_last = rest.eat("last");
    rest.skip_space();
    let has_number = !is_from_last || rest.eat("-");
    rest.skip_space();
    let index = if has_number {
        rest.digits().parse().ok()?
    } else {
        0
    };
    rest.skip_space();
    Some(if is_from_last {
        Place::FromLast(index)
    } else {
        Place::FromFirst(index)
    })
}

fn step(rest: &mut Scanner<'_>) -> Option<Step> {
    if rest.eat("**") {
        return (!rest.is_done()).then_some(Step::Descendants);
    }
    let opening = rest.take()?;
    rest.skip_space();
    let step = match (opening, rest.eat("*")) {
        ('.', true) => return Some(Step::AllMembers),
        ('.', false) => return member(rest).map(Step::Member),
        ('[', true) => Step::AllElements,
        ('[', false) => match (place(rest)?, rest.eat("to")) {
            (first, true) => Step::Range(first, place(rest)?),
            (only, false) => Step::Element(only),
        },
        _ => return None,
    };
    rest.skip_space();
    rest.eat("]").then_some(step)
}

fn member(rest: &mut Scanner<'_>) -> Option<Arc<str>> {
    let start = *rest;
    if !rest.eat("\"") {
        let name = rest
            .take_while(|char| aurora_unicode::is_alphanumeric(char) || matches!(char, '_' | '$'));
        return name
            .starts_with(|first: char| !first.is_ascii_digit())
            .then(|| name.into());
    }
    while let char @ ('\0'..='!' | '#'..) = rest.take()? {
        _ = (char == '\\').then(|| rest.take());
    }
    match reader::parse(rest.since(start)).ok()?.node() {
        Node::String(name) => Some(name.clone()),
        _ => None,
    }
}

fn children(json: &Jsonb) -> Vec<&Jsonb> {
    match json.node() {
        Node::Array(items) => items.iter().collect(),
        Node::Object(members) => members.iter().map(|(_, value)| value).collect(),
        _ => Vec::new(),
    }
}

pub(crate) fn depth(json: &Jsonb) -> i64 {
    1 + descend(|| children(json).into_iter().map(depth).max()).unwrap_or(0)
}

fn add_descendants<'j>(json: &'j Jsonb, found: &mut Vec<&'j Jsonb>) {
    found.push(json);
    descend(|| {
        children(json)
            .into_iter()
            .for_each(|child| add_descendants(child, found))
    });
}

/// What to do with the value that a path names, if there is one. `None` leaves the place empty.
pub(crate) type Edit<'e> = &'e dyn Fn(Option<&Jsonb>) -> Result<Option<Jsonb>>;

impl Path {
    pub fn parse(text: &str) -> Result<Path> {
        const STEPS_MAX: usize = 100;
        let (mut rest, mut steps) = (Scanner::new(text.trim()), Vec::new());
        let invalid = || {
            let message = format!("Invalid JSON path expression: '{text:.128}'");
            SqlState::INVALID_PARAMETER_VALUE.error(message).mysql(3143)
        };
        ensure(rest.eat("$"), invalid)?;
        while !rest.is_done() {
            rest.skip_space();
            steps.push(
                step(&mut rest)
                    .filter(|_| steps.len() < STEPS_MAX)
                    .ok_or_else(invalid)?,
            );
        }
        Ok(Path(steps))
    }

    /// Parses a path that names one value at most.
    pub fn parse_single(text: &str) -> Result<Path> {
        let message = "In this situation, path expressions may not contain the * and ** tokens or an array range";
        let path = Some(Path::parse(text)?).filter(Path::is_single);
        path.ok_or_else(|| SqlState::INVALID_PARAMETER_VALUE.error(message).mysql(3149))
    }

    pub fn is_single(&self) -> bool {
        self.0
            .iter()
            .all(|step| matches!(step, Step::Member(_) | Step::Element(_)))
    }

    pub fn is_root(&self) -> bool {
        self.0.is_empty()
    }

    pub fn find<'j>(&self, json: &'j Jsonb) -> Result<Vec<&'j Jsonb>> {
        let mut found = vec![json];
        for step in &self.0 {
            for json in std::mem::take(&mut found) {
                let (items, before) = (json.as_items(), found.len());
                let between = |first: &Place, last: &Place| {
                    let range = first.among(items.len())..=last.among(items.len());
                    (0..)
                        .zip(items)
                        .filter(move |(at, _)| range.contains(at))
                        .map(|(_, item)| item)
                };
                match (step, json.node()) {
                    (Step::Member(name), _) => found.extend(json.field(name)),
                    (Step::Element(only), _) => found.extend(between(only, only)),
                    (Step::Range(first, last), _) => found.extend(between(first, last)),
                    (Step::AllMembers, Node::Object(_)) | (Step::AllElements, Node::Array(_)) => {
                        found.extend(children(json));
                    }
                    (Step::Descendants, _) => add_descendants(json, &mut found),
                    (Step::AllMembers | Step::AllElements, _) => {}
                }
                spend(items.len() + 16 * (found.len() - before))?;
                check_size(size_of_val(&found[..]))?;
            }
            if found.len() > 1 {
                let mut seen = rustc_hash::FxHashSet::default();
                for json in paced(std::mem::take(&mut found).into_iter()) {
                    let json = json?;
                    found.extend(seen.insert(std::ptr::from_ref(json)).then_some(json));
                }
            }
        }
        Ok(found)
    }

    pub fn edited(&self, json: &Jsonb, edit: Edit<'_>) -> Result<Jsonb> {
        Ok(edited(Some(json), &self.0, edit)?.unwrap_or_else(|| json.clone()))
    }

    /// The document with a further element at the place in an array that the path names.
    pub fn with_inserted(&self, json: &Jsonb, new: &Jsonb) -> Result<Jsonb> {
        let Some((Step::Element(place), parent)) = self.0.split_last() else {
            let message = "A path expression is not a path to a cell in an array.";
            return Err(Error::invalid_parameter(message).mysql(3165));
        };
        let insert = |old: Option<&Jsonb>| match old.map(Jsonb::node) {
            Some(Node::Array(items)) => {
                let at = place.among(items.len()).clamp(0, items.len() as i64) as usize;
                let all = items[..at].iter().chain([new]).chain(&items[at..]);
                Jsonb::array(chunked::cloned(all)?).map(Some)
            }
            _ => Ok(old.cloned()),
        };
        Ok(edited(Some(json), parent, &insert)?.unwrap_or_else(|| json.clone()))
    }

    /// Visits the values that it names and all values within them, each with its own path.
    pub fn visit_within(&self, json: &Jsonb, visit: Visit<'_>) -> Result<()> {
        visit_within(json, &self.0, &mut String::from("$"), visit)
    }
}

pub(crate) type Visit<'v> = &'v mut dyn FnMut(&Jsonb, &str) -> Result<()>;

/// `place` is the path of `json`, from which `steps` lead on.
fn visit_within(json: &Jsonb, steps: &[Step], place: &mut String, visit: Visit<'_>) -> Result<()> {
    spend(16)?;
    let (step, rest) = match steps {
        [] => visit(json, place).map(|()| (&Step::Descendants, steps))?,
        [Step::Descendants, rest @ ..] => {
            descend(|| visit_within(json, rest, place, visit))?;
            (&Step::Descendants, steps)
        }
        [step, rest @ ..] => (step, rest),
    };
    let mut enter = |child: &Jsonb, leg: String| {
        let length = place.len();
        place.push_str(&leg);
        descend(|| visit_within(child, rest, place, visit)).map(|()| place.truncate(length))
    };
    match json.node() {
        Node::Array(items) => {
            let count = items.len();
            let range = match step {
                Step::Element(only) => only.among(count)..=only.among(count),
                Step::Range(first, last) => first.among(count)..=last.among(count),
                Step::AllElements | Step::Descendants => 0..=i64::MAX,
                Step::Member(_) | Step::AllMembers => return Ok(()),
            };
            let mut chosen = (0_i64..).zip(items).filter(|(at, _)| range.contains(at));
            chosen.try_for_each(|(at, item)| enter(item, format!("[{at}]")))
        }
        Node::Object(members) => members.iter().try_for_each(|(key, value)| match step {
            Step::Member(name) if name != key => Ok(()),
            Step::Element(_) | Step::Range(..) | Step::AllElements => Ok(()),
            _ if member(&mut Scanner::new(key)).as_ref() == Some(key) => {
                enter(value, format!(".{key}"))
            }
            _ => enter(
                value,
                format!(".{}", Jsonb::scalar(Node::String(key.clone())).text()?),
            ),
        }),
        _ => Ok(()),
    }
}

impl Jsonb {
    /// The document with a value at a path of MySQL, or without the one that is there. Returns `None` unless `exists` tells
    /// rightly whether there is one.
    pub fn with_mysql_path(
        &self,
        path: &str,
        exists: bool,
        value: Option<&Jsonb>,
    ) -> Result<Option<Jsonb>> {
        let path = Path::parse_single(path)?;
        (path.find(self)?.is_empty() != exists)
            .then(|| path.edited(self, &|_| Ok(value.cloned())))
            .transpose()
    }
}

fn edited(json: Option<&Jsonb>, steps: &[Step], edit: Edit<'_>) -> Result<Option<Jsonb>> {
    let Some((step, rest)) = steps.split_first() else {
        return edit(json);
    };
    let Some(json) = json else { return Ok(None) };
    let inner = |child| descend(|| edited(child, rest, edit));
    Ok(Some(match (step, json.node()) {
        (Step::Member(name), Node::Object(members)) => {
            let others = members.iter().filter(|(key, _)| key != name).cloned();
            let own = inner(json.field(name))?.map(|value| (name.clone(), value));
            Jsonb::object(chunked::collect(others.chain(own))?)?
        }
        (Step::Element(place), node) => {
            let items = json.as_items();
            let at = place.among(items.len());
            let old = usize::try_from(at).ok().and_then(|at| items.get(at));
            let (new, at) = (inner(old)?, at.clamp(0, items.len() as i64) as usize);
            // Any other value counts as an array of itself, but becomes one only if it gets a second element.
            if !matches!(node, Node::Array(_)) && (old.is_some() || new.is_none()) {
                return Ok(new.or_else(|| Some(json.clone())));
            }
            let after = &items[at + usize::from(old.is_some())..];
            Jsonb::array(chunked::cloned(
                items[..at].iter().chain(&new).chain(after),
            )?)?
        }
        _ => json.clone(),
    }))
}
