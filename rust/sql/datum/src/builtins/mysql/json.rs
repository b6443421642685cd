//! Functions on JSON.

use std::sync::Arc;

use super::json_search::wants_all;
use crate::error::{Error, Result, SqlState, check_size};
use crate::function::{Declaration, scalar};
use crate::interrupt::{spend, try_all, try_any};
use crate::json::jsonb::{Jsonb, Member, Node};
use crate::json::{descend, reader};
use crate::mysql::json::{Path, depth};
use crate::mysql::json_order::{comparand, order, plain_type_name, rank_of, type_name};
use crate::numeric::Numeric;
use crate::value::Datum;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("json_array(json?...) jsonb", |_, a| {
        Jsonb::array(a.iter().map(|item| item.jsonb().clone()).collect()).map(Datum::Jsonb)
    }),
    scalar("json_object(json?...) jsonb", |_, a| {
        let members = pairs(a)?
            .iter()
            .map(|[key, value]| member(key.jsonb(), value.jsonb()));
        Jsonb::object(members.collect::<Result<_>>()?).map(Datum::Jsonb)
    }),
    scalar("json_extract(jsonb, text...) jsonb", |_, a| {
        let paths = a[1..]
            .iter()
            .map(|path| Path::parse(path.str()))
            .collect::<Result<Vec<_>>>()?;
        let mut found: Vec<Jsonb> = Vec::new();
        for path in &paths {
            found.extend(path.find(a[0].jsonb())?.into_iter().cloned());
            check_size(size_of_val(&found[..]))?;
        }
        Ok(match (&paths[..], &found[..]) {
            (_, []) => Datum::Null,
            ([path], [only]) if path.is_single() => Datum::Jsonb(only.clone()),
            _ => Datum::Jsonb(Jsonb::array(found)?),
        })
    }),
    scalar("json_unquote(any) text", |c, a| match &a[0] {
        Datum::Jsonb(json) => unquoted(json).map(Datum::Text),
        Datum::Text(text) if text.len() > 1 && text.starts_with('"') && text.ends_with('"') => {
            Ok(Datum::Text(unquoted(
                &reader::parse(text).map_err(|error| error.mysql(3141))?,
            )?))
        }
        other => Ok(other.to_mysql_text(0, c).map_or(Datum::Null, Datum::text)),
    }),
    scalar("json_quote(text) text", |_, a| {
        Ok(Datum::text(
            Jsonb::scalar(Node::String(a[0].str().into())).text()?,
        ))
    }),
    scalar("json_valid(any) bool", |_, a| {
        Ok(Datum::Bool(match &a[0] {
            Datum::Text(text) => match reader::parse(text) {
                Err(error) if error.state() == SqlState::OUT_OF_MEMORY => return Err(error),
                parsed => parsed.is_ok(),
            },
            other => matches!(other, Datum::Jsonb(_)),
        }))
    }),
    // Tables from before feature level 17 have stored it. The binder calls the next one.
    scalar("json_type(jsonb) text", |_, a| {
        Ok(Datum::text(plain_type_name(a[0].jsonb())))
    }),
    scalar("_json_type(jsonb) text", |_, a| {
        Ok(Datum::text(type_name(a[0].jsonb())))
    }),
    scalar("_json_comparand(jsonb) jsonb", |_, a| {
        comparand(a[0].jsonb()).map(Datum::Jsonb)
    }),
    scalar("json_depth(jsonb) int8", |_, a| {
        Ok(Datum::Int(depth(a[0].jsonb())))
    }),
    scalar("json_length(jsonb, text?) int8", |_, a| {
        Ok(
            part(&a[0], a.get(1))?.map_or(Datum::Null, |json| match json.node() {
                Node::Object(members) => Datum::count(members.len()),
                _ => Datum::count(json.as_items().len()),
            }),
        )
    }),
    scalar("json_keys(jsonb, text?) jsonb", |_, a| {
        match part(&a[0], a.get(1))?.map(Jsonb::node) {
            Some(Node::Object(members)) => {
                let keys = members
                    .iter()
                    .map(|(key, _)| Jsonb::scalar(Node::String(key.clone())));
                Jsonb::array(keys.collect()).map(Datum::Jsonb)
            }
            _ => Ok(Datum::Null),
        }
    }),
    scalar("json_contains(jsonb, jsonb, text?) bool", |_, a| {
        part(&a[0], a.get(2))?.map_or(Ok(Datum::Null), |json| {
            contains(&comparand(json)?, &comparand(a[1].jsonb())?).map(Datum::Bool)
        })
    }),
    scalar("json_contains_path(jsonb, text, text...) bool", |_, a| {
        let has = |path: &Datum| Ok(!Path::parse(path.str())?.find(a[0].jsonb())?.is_empty());
        let found = a[2..].iter().map(has).collect::<Result<Vec<bool>>>()?;
        Ok(Datum::Bool(match wants_all(a[1].str())? {
            true => !found.contains(&false),
            false => found.contains(&true),
        }))
    }),
    scalar("json_overlaps(jsonb, jsonb) bool", |_, a| {
        let (own, other) = (comparand(a[0].jsonb())?, comparand(a[1].jsonb())?);
        Ok(Datum::Bool(match (own.node(), other.node()) {
            (Node::Object(members), Node::Object(_)) => try_any(members, |(key, value)| {
                other
                    .field(key)
                    .map_or(Ok(false), |other| other.equals(value))
            })?,
            _ => {
                let items = Jsonb::set_of(other.as_items())?;
                try_any(own.as_items(), |item| Ok(items.contains(item.visited()?)))?
            }
        }))
    }),
    scalar("_member_of(jsonb, jsonb) bool", |_, a| {
        let (wanted, all) = (comparand(a[0].jsonb())?, comparand(a[1].jsonb())?);
        try_any(all.as_items(), |item| item.equals(&wanted)).map(Datum::Bool)
    }),
    scalar("json_set(jsonb, json, json...) jsonb", |_, a| {
        edit(a, |_, new| Ok(Some(new.clone())))
    }),
    scalar("json_insert(jsonb, json, json...) jsonb", |_, a| {
        edit(a, |old, new| Ok(Some(old.unwrap_or(new).clone())))
    }),
    scalar("json_replace(jsonb, json, json...) jsonb", |_, a| {
        edit(a, |old, new| Ok(old.map(|_| new.clone())))
    }),
    scalar("json_array_append(jsonb, json, json...) jsonb", |_, a| {
        edit(a, |old, new| {
            old.map(|old| Jsonb::array([old.as_items(), std::slice::from_ref(new)].concat()))
                .transpose()
        })
    }),
    scalar("json_array_insert(jsonb, json, json...) jsonb", |_, a| {
        apply_pairs(a, |path, json, new| path.with_inserted(json, new))
    }),
    scalar("json_pretty(jsonb) text", |_, a| {
        let mut out = String::new();
        write_pretty(a[0].jsonb(), 0, &mut out)?;
        Datum::long_text(out)
    }),
    scalar("json_remove(jsonb, text...) jsonb", |_, a| {
        let remove = |json: Jsonb, path: &Datum| match Path::parse_single(path.str())? {
            path if path.is_root() => {
                Err(Error::invalid_parameter("The path '$' is not allowed here").mysql(3153))
            }
            path => path.edited(&json, &|_| Ok(None)),
        };
        a[1..]
            .iter()
            .try_fold(a[0].jsonb().clone(), remove)
            .map(Datum::Jsonb)
    }),
    // Tables from before feature level 17 have stored it. The binder calls the next one.
    scalar("json_merge_patch(jsonb, jsonb...) jsonb", |_, a| {
        merge(a, |old, new| patched(Some(old), new))
    }),
    // A patch that is no object replaces the document, even an unknown one.
    scalar("_json_patched(jsonb, jsonb...) jsonb nulls", |_, a| {
        let replaces = |of: &Datum| !of.is_null() && !matches!(of.jsonb().node(), Node::Object(_));
        let rest = &a[a.iter().rposition(replaces).unwrap_or(0)..];
        match rest.iter().any(Datum::is_null) {
            true => Ok(Datum::Null),
            false => merge(rest, |old, new| patched(Some(old), new)),
        }
    }),
    scalar("_json_order(jsonb, jsonb) int8", |_, a| {
        Ok(Datum::Int(order(a[0].jsonb(), a[1].jsonb())? as i64))
    }),
    scalar(
        "json_merge_preserve json_merge(jsonb, jsonb...) jsonb",
        |_, a| merge(a, preserved),
    ),
    // A value that sorts as MySQL sorts the kinds of JSON.
    scalar("_json_key(jsonb) jsonb", |_, a| {
        let rank = Jsonb::scalar(Node::Number(Numeric::integer(rank_of(a[0].jsonb()))));
        Jsonb::array(vec![rank, comparand(a[0].jsonb())?]).map(Datum::Jsonb)
    }),
];

fn pairs(values: &[Datum]) -> Result<&[[Datum; 2]]> {
    match values.as_chunks() {
        (pairs, []) => Ok(pairs),
        _ => Err(SqlState::UNDEFINED_FUNCTION
            .error("Incorrect parameter count in the call to a JSON function")
            .mysql(1582)),
    }
}

pub(super) fn unquoted(json: &Jsonb) -> Result<Arc<str>> {
    Ok(match json.node() {
        Node::String(text) => text.clone(),
        _ => json.mysql_text()?.into(),
    })
}

pub(super) fn member(key: &Jsonb, value: &Jsonb) -> Result<Member> {
    match key.node() {
        Node::Null => Err(Error::invalid_parameter(
            "JSON documents may not contain NULL member names",
        )
        .mysql(3158)),
        _ => Ok((unquoted(key)?, value.clone())),
    }
}

/// The document, or the part of it that a path names.
fn part<'j>(json: &'j Datum, path: Option<&Datum>) -> Result<Option<&'j Jsonb>> {
    match path {
        Some(path) => Ok(Path::parse_single(path.str())?.find(json.jsonb())?.pop()),
        None => Ok(Some(json.jsonb())),
    }
}

fn contains(own: &Jsonb, other: &Jsonb) -> Result<bool> {
    spend(8)?;
    descend(|| match (own.node(), other.node()) {
        (Node::Array(items), _) => try_all(other.as_items(), |wanted| {
            try_any(items, |item| contains(item, wanted))
        }),
        (Node::Object(_), Node::Object(members)) => try_all(members, |(key, wanted)| {
            spend(key.len())?;
            own.field(key)
                .map_or(Ok(false), |value| contains(value, wanted))
        }),
        _ => own.equals(other),
    })
}

/// Applies pairs of a path and a value. `choose` gets the old value, if any, and the new one.
fn edit(a: &[Datum], choose: fn(Option<&Jsonb>, &Jsonb) -> Result<Option<Jsonb>>) -> Result<Datum> {
    apply_pairs(a, |path, json, new| {
        path.edited(json, &|old| choose(old, new))
    })
}

fn apply_pairs(
    a: &[Datum],
    apply: impl Fn(Path, &Jsonb, &Jsonb) -> Result<Jsonb>,
) -> Result<Datum> {
    let mut json = a[0].jsonb().clone();
    for [path, value] in pairs(&a[1..])? {
        if matches!(path.jsonb().node(), Node::Null) {
            return Ok(Datum::Null);
        }
        json = apply(
            Path::parse_single(&unquoted(path.jsonb())?)?,
            &json,
            value.jsonb(),
        )?;
    }
    Ok(Datum::Jsonb(json))
}

fn write_pretty(json: &Jsonb, depth: usize, out: &mut String) -> Result<()> {
    let (brackets, children): (_, Vec<_>) = match json.node() {
        Node::Array(items) => (['[', ']'], items.iter().map(|item| (None, item)).collect()),
        Node::Object(members) => (
            ['{', '}'],
            members
                .iter()
                .map(|(key, value)| (Some(key), value))
                .collect(),
        ),
        _ => return json.mysql_text().map(|text| out.push_str(&text)),
    };
    let begin_line = |depth: usize, out: &mut String| {
        out.push('\n');
        out.extend(std::iter::repeat_n("  ", depth));
        spend(16 + depth).and_then(|()| check_size(out.len()))
    };
    out.push(brackets[0]);
    for (at, (key, child)) in children.iter().enumerate() {
        out.extend((at > 0).then_some(','));
        begin_line(depth + 1, out)?;
        if let Some(key) = key {
            out.push_str(&Jsonb::scalar(Node::String(Arc::clone(key))).text()?);
            out.push_str(": ");
        }
        descend(|| write_pretty(child, depth + 1, out))?;
    }
    if !children.is_empty() {
        begin_line(depth, out)?;
    }
    out.push(brackets[1]);
    Ok(())
}

fn merge(a: &[Datum], two: fn(&Jsonb, &Jsonb) -> Result<Jsonb>) -> Result<Datum> {
    let merged = a[1..]
        .iter()
        .try_fold(a[0].jsonb().clone(), |old, new| two(&old, new.jsonb()));
    merged.map(Datum::Jsonb)
}

/// RFC 7396.
fn patched(old: Option<&Jsonb>, patch: &Jsonb) -> Result<Jsonb> {
    let Node::Object(changes) = patch.node() else {
        return Ok(patch.clone());
    };
    let mut members = match old.map(Jsonb::node) {
        Some(Node::Object(members)) => members.clone(),
        _ => Vec::new(),
    };
    members.retain(|(key, _)| patch.field(key).is_none());
    for (key, value) in changes
        .iter()
        .filter(|(_, value)| !matches!(value.node(), Node::Null))
    {
        members.push((
            key.clone(),
            descend(|| patched(old.and_then(|old| old.field(key)), value))?,
        ));
    }
    Jsonb::object(members)
}

fn preserved(old: &Jsonb, new: &Jsonb) -> Result<Jsonb> {
    let (Node::Object(members), Node::Object(added)) = (old.node(), new.node()) else {
        return Jsonb::array([old.as_items(), new.as_items()].concat());
    };
    let mut members = members.clone();
    for (key, value) in added {
        let merged = old
            .field(key)
            .map(|own| descend(|| preserved(own, value)))
            .transpose()?;
        members.push((key.clone(), merged.unwrap_or_else(|| value.clone())));
    }
    Jsonb::object(members)
}
