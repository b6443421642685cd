//! `hstore`: a map from text to text or null.

use std::cmp::Ordering;
use std::sync::Arc;

use rustc_hash::FxHashSet;

use crate::builtins::json_access::keys;
use crate::builtins::json_build::alternating;
use crate::builtins::strings::replaced;
use crate::builtins::user_types::TypeArgument;
use crate::cast::rules::Coercion::Explicit;
use crate::chunked;
use crate::comparison::partial_ord_from_ord;
use crate::error::{Error, Result, SqlState, check_size};
use crate::function::{Declaration, rows, scalar, set};
use crate::interrupt::spend;
use crate::json::jsonb::key_order;
use crate::json::reader::{self, Kind};
use crate::json::write_string;
use crate::scanner::{Scanner, is_space};
use crate::time::Context;
use crate::types::Type;
use crate::types::custom::{Cast, CustomType};
use crate::value::Datum::{self, Bool};
use crate::value::array::{Array, Dimension};
use crate::value::binary::Input;
use crate::value::custom::CustomValue;

pub(crate) static HSTORE: CustomType = CustomType {
    extension: Some("hstore"),
    receive,
    casts: &[
        Cast::new(
            Type::Array(&Type::Text),
            HSTORE.ty(),
            Explicit,
            |_, array| from_arrays(std::slice::from_ref(array)),
        ),
        Cast::new(HSTORE.ty(), Type::Json, Explicit, |_, value| {
            map(value).json(false)
        }),
        Cast::new(HSTORE.ty(), Type::Jsonb, Explicit, |_, value| {
            map(value).jsonb(false)
        }),
    ],
    functions: FUNCTIONS,
    ..CustomType::new(
        ["_hstore", "hstore"],
        [15_010, 15_011],
        ("hstore_", [15_012, 15_013, 15_014, 15_015]),
        parse,
    )
};

const FUNCTIONS: &[Declaration] = &[
    scalar("hstore tconvert(text, text) hstore nulls", |_, a| {
        a[0].non_null()
            .map_or(Ok(Datum::Null), |_| from_alternating(a))
    }),
    scalar("hstore(text[], text[]?) hstore nulls", |_, a| {
        from_arrays(a)
    }),
    scalar("hstore(record) hstore", |c, a| from_record(c, &a[0])),
    // The binder turns a call on a row into one of `_json_populate`, which also gets the row's type.
    scalar(
        "#= populate_record(anyelement, hstore) anyelement stable nulls",
        |_, _| Err(SqlState::DATATYPE_MISMATCH.error("first argument must be a rowtype")),
    ),
    scalar(
        "_json_populate(hstore, any, any) record stable nulls",
        populate,
    ),
    // An assignment to a subscript.
    scalar("_hstore_set(hstore, text, text) hstore nulls", |_, a| {
        if a[1].is_null() {
            return Err(SqlState::NULL_VALUE_NOT_ALLOWED
                .error("hstore subscript in assignment must not be null"));
        }
        let old = a[0].non_null().map_or(&[][..], |old| &map(old).0);
        from_pairs([&map(&from_alternating(&a[1..])?).0[..], old].concat())
    }),
    scalar("-> fetchval(hstore, text) text", |_, a| {
        Ok(map(&a[0]).value(&a[1]))
    }),
    scalar("-> slice_array(hstore, text[]) text[]", |_, a| {
        a[1].array().map(&|key| Ok(map(&a[0]).value(key)))
    }),
    scalar("? exist isexists(hstore, text) bool", |_, a| {
        Ok(Bool(map(&a[0]).pair(a[1].str()).is_some()))
    }),
    scalar("?| exists_any(hstore, text[]) bool", |_, a| {
        Ok(Bool(keys(&a[1]).any(|key| map(&a[0]).pair(key).is_some())))
    }),
    scalar("?& exists_all(hstore, text[]) bool", |_, a| {
        Ok(Bool(keys(&a[1]).all(|key| map(&a[0]).pair(key).is_some())))
    }),
    scalar("defined isdefined(hstore, text) bool", |_, a| {
        Ok(Bool(!map(&a[0]).value(&a[1]).is_null()))
    }),
    scalar("@> hs_contains(hstore, hstore) bool", |_, a| {
        Ok(contains(&a[0], &a[1]))
    }),
    scalar("<@ hs_contained(hstore, hstore) bool", |_, a| {
        Ok(contains(&a[1], &a[0]))
    }),
    scalar("|| hs_concat(hstore, hstore) hstore", |_, a| {
        from_pairs([&map(&a[1]).0[..], &map(&a[0]).0].concat())
    }),
    scalar("- delete(hstore, text) hstore", |_, a| {
        filtered(&a[0], |pair| &*pair.0 != a[1].str())
    }),
    scalar("- delete(hstore, hstore) hstore", |_, a| {
        filtered(&a[0], |pair| !map(&a[1]).has(pair))
    }),
    scalar("- delete(hstore, text[]) hstore", |_, a| by_keys(a, false)),
    scalar("slice(hstore, text[]) hstore", |_, a| by_keys(a, true)),
    scalar("akeys(hstore) text[]", |_, a| {
        Ok(Datum::list(map(&a[0]).column(0)))
    }),
    scalar("avals(hstore) text[]", |_, a| {
        Ok(Datum::list(map(&a[0]).column(1)))
    }),
    set("skeys(hstore) text", |_, a| rows(map(&a[0]).column(0))),
    set("svals(hstore) text", |_, a| rows(map(&a[0]).column(1))),
    set("each(hs:hstore) key:text value:text", |_, a| {
        Ok(Box::new(
            Vec::from_iter(map(&a[0]).rows())
                .into_iter()
                .map(|row| Ok(row.into())),
        ))
    }),
    scalar("%% hstore_to_array(hstore) text[]", |_, a| {
        Ok(Datum::list(map(&a[0]).rows().flatten().collect()))
    }),
    scalar("%# hstore_to_matrix(hstore) text[]", |_, a| {
        let dimensions = [map(&a[0]).0.len(), 2].map(Dimension::from_one);
        Array::shaped(dimensions.into(), map(&a[0]).rows().flatten().collect()).map(Datum::from)
    }),
    scalar("hstore_to_json(hstore) json", |_, a| map(&a[0]).json(false)),
    scalar("hstore_to_jsonb(hstore) jsonb", |_, a| {
        map(&a[0]).jsonb(false)
    }),
    scalar("hstore_to_json_loose(hstore) json", |_, a| {
        map(&a[0]).json(true)
    }),
    scalar("hstore_to_jsonb_loose(hstore) jsonb", |_, a| {
        map(&a[0]).jsonb(true)
    }),
];

type Pair = (Arc<str>, Option<Arc<str>>);

/// The memory of a pair besides its characters.
const PAIR_BYTES: usize = 64;

/// Its pairs are sorted as the members of a `jsonb` object are.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Hstore(Vec<Pair>);

pub(crate) fn pairs_of(value: &Datum) -> impl Iterator<Item = (&str, Option<&str>)> {
    map(value)
        .0
        .iter()
        .map(|(name, text)| (&**name, text.as_deref()))
}

fn map(value: &Datum) -> &Hstore {
    value.get()
}

/// Of several pairs with one key, the first is kept.
fn from_pairs(mut pairs: Vec<Pair>) -> Result<Datum> {
    pairs = chunked::sorted(pairs, |pair| pair.0.len(), |a, b| key_order(&a.0, &b.0))?;
    pairs.dedup_by(|a, b| a.0 == b.0);
    let map = Hstore(pairs);
    spend(map.heap_bytes())?;
    check_size(map.heap_bytes()).map(|()| Datum::custom(map))
}

fn from_alternating(items: &[Datum]) -> Result<Datum> {
    let shared = |item: &Datum| match item {
        Datum::Text(text) => Some(text.clone()),
        _ => None,
    };
    from_pairs(
        items
            .chunks(2)
            .filter_map(|pair| Some((shared(&pair[0])?, shared(&pair[1]))))
            .collect(),
    )
}

fn from_arrays(arrays: &[Datum]) -> Result<Datum> {
    match arrays {
        [Datum::Null, ..] => Ok(Datum::Null),
        [keys, Datum::Null] => {
            from_arrays(&[keys.clone(), keys.array().map(&|_| Ok(Datum::Null))?])
        }
        _ => from_alternating(&alternating(arrays)?),
    }
}

fn from_record(context: &Context, value: &Datum) -> Result<Datum> {
    let Datum::Record(record) = value else {
        value.mistyped()
    };
    let pair = |(name, field): (&String, &Datum)| {
        Ok((
            name.as_str().into(),
            field.try_text(context)?.map(Arc::from),
        ))
    };
    from_pairs(
        record
            .names
            .iter()
            .zip(&record.values)
            .map(pair)
            .collect::<Result<_>>()?,
    )
}

/// Lays a map over a row.
fn populate(context: &Context, a: &[Datum]) -> Result<Datum> {
    let Some(TypeArgument(Type::User(of))) = a[2].downcast() else {
        return Err(Error::unsupported("a direct call of _json_populate"));
    };
    if a[0].is_null() {
        return Ok(a[1].clone());
    }
    Datum::composite(of, |at, field| {
        match (map(&a[0]).pair(&field.name), &a[1]) {
            (Some((_, Some(text))), _) => Datum::parse(context, text, field.ty.base()),
            (None, Datum::Record(row)) => Ok(row.values[at].clone()),
            _ => Ok(Datum::Null),
        }
    })
}

fn filtered(value: &Datum, keeps: impl Fn(&Pair) -> bool) -> Result<Datum> {
    from_pairs(
        map(value)
            .0
            .iter()
            .filter(|pair| keeps(pair))
            .cloned()
            .collect(),
    )
}

fn by_keys(a: &[Datum], keeps_listed: bool) -> Result<Datum> {
    let listed: FxHashSet<&str> = keys(&a[1]).collect();
    filtered(&a[0], |pair| listed.contains(&*pair.0) == keeps_listed)
}

fn contains(whole: &Datum, part: &Datum) -> Datum {
    Bool(map(part).0.iter().all(|pair| map(whole).has(pair)))
}

fn parse(_: &Context, text: &str, _: Type) -> Result<Datum> {
    let (mut scanner, mut pairs) = (Scanner::new(text), Vec::new());
    loop {
        scanner.take_long(is_space)?;
        if scanner.is_done() {
            return from_pairs(pairs);
        }
        let start = scanner;
        pairs.push(read_pair(&mut scanner)?.ok_or_else(|| {
            let error = SqlState::SYNTAX_ERROR.error(format!(
                "syntax error in hstore, near \"{:.20}\"",
                start.rest
            ));
            error.with_hint("write pairs as \"key\"=>\"value\", with commas between them")
        })?);
        spend(PAIR_BYTES + scanner.since(start).len())?;
        check_size(PAIR_BYTES * pairs.len())?;
    }
}

fn read_pair(scanner: &mut Scanner) -> Result<Option<Pair>> {
    if !scanner.sees(|c| c != '=') {
        return Ok(None);
    }
    let Some(key) = read_string(scanner, '=')?.filter(|_| scanner.eat("=>")) else {
        return Ok(None);
    };
    scanner.take_long(is_space)?;
    let is_quoted = scanner.sees(|c| c == '"');
    let Some(value) = read_string(scanner, ',')? else {
        return Ok(None);
    };
    let value = Some(value).filter(|value| is_quoted || !value.eq_ignore_ascii_case("null"));
    Ok((scanner.eat(",") || scanner.is_done()).then_some((key, value)))
}

/// Reads a string and the space after it. Without quotes it has at least one character, and stops before `end`.
fn read_string(scanner: &mut Scanner, end: char) -> Result<Option<Arc<str>>> {
    let (is_quoted, mut out, mut round) = (scanner.eat("\""), String::new(), 0);
    while match is_quoted {
        true => !scanner.eat("\""),
        false => out.is_empty() || scanner.peek().is_some_and(|c| c != end && !is_space(c)),
    } {
        round += 1;
        chunked::tick(round)?;
        scanner.eat("\\");
        let Some(c) = scanner.take() else {
            return Ok(None);
        };
        out.push(c);
    }
    scanner.take_long(is_space)?;
    chunked::shared(&out).map(Some)
}

fn receive(context: &Context, input: &mut Input<'_>, _: Type) -> Result<Datum> {
    let string = |input: &mut Input<'_>| -> Result<Option<Arc<str>>> {
        let length = usize::try_from(input.i32()?).ok();
        length
            .map(|length| Ok(context.styles.encoding.decode(input.bytes(length)?)?.into()))
            .transpose()
    };
    let mut pairs = Vec::new();
    for count in 0..input.count()? {
        check_size(PAIR_BYTES * count)?;
        pairs.push((
            string(input)?.ok_or_else(|| input.invalid())?,
            string(input)?,
        ));
    }
    from_pairs(pairs)
}

impl Hstore {
    fn pair(&self, key: &str) -> Option<&Pair> {
        self.0
            .binary_search_by(|pair| key_order(&pair.0, key))
            .ok()
            .map(|at| &self.0[at])
    }

    fn has(&self, pair: &Pair) -> bool {
        self.pair(&pair.0) == Some(pair)
    }

    fn value(&self, key: &Datum) -> Datum {
        key.non_null()
            .and_then(|key| self.pair(key.str())?.1.clone())
            .map_or(Datum::Null, Datum::Text)
    }

    fn rows(&self) -> impl Iterator<Item = [Datum; 2]> {
        self.0
            .iter()
            .cloned()
            .map(|(key, value)| [Datum::Text(key), value.map_or(Datum::Null, Datum::Text)])
    }

    fn column(&self, index: usize) -> Vec<Datum> {
        self.rows().map(|row| row[index].clone()).collect()
    }

    /// Keys and values in turn.
    fn strings(&self) -> impl Iterator<Item = Option<&str>> {
        self.0
            .iter()
            .flat_map(|(key, value)| [Some(&**key), value.as_deref()])
    }

    /// With `is_loose`, a value that looks like a number or a Boolean becomes one.
    fn json(&self, is_loose: bool) -> Result<Datum> {
        let is_number = |text: &str| {
            Kind::of(text) == Kind::Number
                && text.trim_ascii() == text
                && reader::validate(text).is_ok()
        };
        let mut out = String::from("{");
        for (index, (key, value)) in self.0.iter().enumerate() {
            out.push_str(if index > 0 { ", " } else { "" });
            write_string(&mut out, key)?;
            out.push_str(": ");
            match value.as_deref() {
                None => out.push_str("null"),
                Some("t") if is_loose => out.push_str("true"),
                Some("f") if is_loose => out.push_str("false"),
                Some(text) if is_loose && is_number(text) => out.push_str(text),
                Some(text) => write_string(&mut out, text)?,
            }
            check_size(out.len())?;
        }
        Ok(Datum::Json((out + "}").into()))
    }

    fn jsonb(&self, is_loose: bool) -> Result<Datum> {
        reader::parse(self.json(is_loose)?.str()).map(Datum::Jsonb)
    }

    /// PostgreSQL's order: by all the characters, then by the number of pairs, then by where each string ends.
    fn order_bytes(&self) -> impl Iterator<Item = u8> {
        let lengths = self
            .strings()
            .map(|string| string.map_or(1, |text| 2 * text.len()));
        let numbers = [self.0.len()]
            .into_iter()
            .chain(lengths)
            .flat_map(|number| (number as u32).to_be_bytes());
        self.strings()
            .flatten()
            .flat_map(str::bytes)
            .chain([0])
            .chain(numbers)
    }
}

impl CustomValue for Hstore {
    fn ty(&self) -> Type {
        HSTORE.ty()
    }

    fn text(&self, _: &Context) -> Result<String> {
        let mut out = String::new();
        for (index, string) in self.strings().enumerate() {
            out.push_str(if index > 0 {
                [", ", "=>"][index % 2]
            } else {
                ""
            });
            match string {
                Some(text) => out.extend([
                    "\"",
                    &replaced(&replaced(text, "\\", "\\\\")?, "\"", "\\\"")?,
                    "\"",
                ]),
                None => out.push_str("NULL"),
            }
            spend(PAIR_BYTES)?;
        }
        Ok(out)
    }

    fn send(&self, context: &Context, out: &mut Vec<u8>) -> Result<()> {
        out.extend((self.0.len() as i32).to_be_bytes());
        for string in self.rows().flatten() {
            string.write_field(Some(Type::Text), context, out)?;
        }
        Ok(())
    }

    fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        out.extend(self.order_bytes());
        Ok(())
    }

    fn to_json(&self) -> Option<Result<Datum>> {
        Some(self.json(false))
    }

    fn heap_bytes(&self) -> usize {
        PAIR_BYTES * self.0.len() + self.strings().flatten().map(str::len).sum::<usize>()
    }
}

impl Ord for Hstore {
    fn cmp(&self, other: &Hstore) -> Ordering {
        self.order_bytes().cmp(other.order_bytes())
    }
}

partial_ord_from_ord!(Hstore);
