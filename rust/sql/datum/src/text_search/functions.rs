//! The SQL functions and operators of full-text search. Those that read the catalog are in the executor.

use std::cell::RefCell;

use rustc_hash::FxHashSet;

use super::SearchSettings;
use super::configuration::{BuiltIn, Configuration};
use super::document::{Indexer, map_strings, to_vector};
use super::headline::{Options, headline};
use super::matching::satisfies;
use super::query::{Operator, TsQuery};
use super::query_syntax::{plain, web_search, with_operators};
use super::rank::Ranking;
use super::rewrite::{query_tree, rewrite};
use super::tokens::{TOKEN_KINDS, Tokens};
use super::vector::{TsVector, VectorBuilder, WEIGHTS, weight_of};
use crate::error::{Error, Result, SqlState, check_size, ensure};
use crate::function::{Declaration, RowIter, scalar, set};
use crate::time::Context;
use crate::value::Datum::{self, Bool, Float4};
use crate::value::strings;

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("to_tsvector(regconfig, T) tsvector for text json jsonb", to_tsvector),
    scalar("to_tsvector(T) tsvector stable for text json jsonb", to_tsvector),
    scalar("T_to_tsvector(regconfig, T, jsonb) tsvector for json jsonb", to_tsvector),
    scalar("T_to_tsvector(T, jsonb) tsvector stable for json jsonb", to_tsvector),
    scalar("to_tsquery(regconfig, text) tsquery", |c, a| to_query(c, a, Syntax::Operators)),
    scalar("to_tsquery(text) tsquery stable", |c, a| to_query(c, a, Syntax::Operators)),
    scalar("plainto_tsquery(regconfig, text) tsquery", |c, a| to_query(c, a, Syntax::Plain)),
    scalar("plainto_tsquery(text) tsquery stable", |c, a| to_query(c, a, Syntax::Plain)),
    scalar("phraseto_tsquery(regconfig, text) tsquery", |c, a| to_query(c, a, Syntax::Phrase)),
    scalar("phraseto_tsquery(text) tsquery stable", |c, a| to_query(c, a, Syntax::Phrase)),
    scalar("websearch_to_tsquery(regconfig, text) tsquery", |c, a| to_query(c, a, Syntax::Web)),
    scalar("websearch_to_tsquery(text) tsquery stable", |c, a| to_query(c, a, Syntax::Web)),
    scalar("ts_headline(regconfig, T, tsquery, text?) T for text json jsonb", ts_headline),
    scalar("ts_headline(T, tsquery, text?) T stable for text json jsonb", ts_headline),

    scalar("@@ @@@ ts_match_vq(tsvector, tsquery) bool", |_, a| matches(&a[0], &a[1])),
    scalar("@@ @@@ ts_match_qv(tsquery, tsvector) bool", |_, a| matches(&a[1], &a[0])),
    scalar("@@ ts_match_tq(text, tsquery) bool stable", |c, a| matches(&to_tsvector(c, &a[..1])?, &a[1])),
    scalar("@@ ts_match_tt(text, text) bool stable", |c, a| matches(&to_tsvector(c, &a[..1])?, &to_query(c, &a[1..], Syntax::Plain)?)),
    scalar("ts_rank(tsvector, tsquery, int4?) float4", |_, a| Ranking::new(a)?.standard().map(Float4)),
    scalar("ts_rank(float4[], tsvector, tsquery, int4?) float4", |_, a| Ranking::new(a)?.standard().map(Float4)),
    scalar("ts_rank_cd(tsvector, tsquery, int4?) float4", |_, a| Ranking::new(a)?.cover_density().map(Float4)),
    scalar("ts_rank_cd(float4[], tsvector, tsquery, int4?) float4", |_, a| Ranking::new(a)?.cover_density().map(Float4)),

    scalar("|| tsvector_concat(tsvector, tsvector) tsvector", |_, a| vector(a).concat(a[1].get())),
    scalar("length(tsvector) int4", |_, a| Ok(Datum::count(vector(a).entries().count()))),
    scalar("strip(tsvector) tsvector", strip),
    scalar("setweight(tsvector, \"char\", text[]?) tsvector", setweight),
    scalar("ts_delete(tsvector, text) tsvector", |_, a| Ok(without(vector(a), &a[1..]))),
    scalar("ts_delete(tsvector, text[]) tsvector", |_, a| Ok(without(vector(a), a[1].array().items()))),
    scalar("ts_filter(tsvector, \"char\"[]) tsvector", ts_filter),
    scalar("tsvector_to_array(tsvector) text[]", |_, a| Ok(Datum::list(vector(a).entries().map(|of| Datum::text(of.0)).collect()))),
    scalar("array_to_tsvector(text[]) tsvector", array_to_tsvector),
    set("unnest(tsvector) lexeme:text positions:int2[] weights:text[]", unnest),

    scalar("&& tsquery_and(tsquery, tsquery) tsquery", |_, a| TsQuery::combine(Operator::And, a)),
    scalar("|| tsquery_or(tsquery, tsquery) tsquery", |_, a| TsQuery::combine(Operator::Or, a)),
    scalar("!! tsquery_not(tsquery) tsquery", |_, a| TsQuery::combine(Operator::Not, a)),
    scalar("<-> tsquery_phrase(tsquery, tsquery) tsquery", |_, a| TsQuery::combine(Operator::Phrase(1), a)),
    scalar("tsquery_phrase(tsquery, tsquery, int4) tsquery", |_, a| TsQuery::combine(Operator::phrase(a[2].int())?, &a[..2])),
    scalar("@> tsq_mcontains(tsquery, tsquery) bool", |_, a| Ok(Bool(a[0].get::<TsQuery>().contains(a[1].get())))),
    scalar("<@ tsq_mcontained(tsquery, tsquery) bool", |_, a| Ok(Bool(a[1].get::<TsQuery>().contains(a[0].get())))),
    scalar("numnode(tsquery) int4", |_, a| Ok(Datum::count(a[0].get::<TsQuery>().item_count()))),
    scalar("querytree(tsquery) text", |c, a| query_tree(c, &a[0]).map(Datum::text)),
    scalar("ts_rewrite(tsquery, tsquery, tsquery) tsquery", |_, a| rewrite(&a[0], &a[1], &a[2])),

    set("ts_token_type(T) tokid:int4 alias:text description:text for text oid", ts_token_type),
    set("ts_parse(T, text) tokid:int4 token:text for text oid", ts_parse),
];

/// The `tsvector` that a column stores. Text in the form that SQL writes is not parsed again.
pub fn stored_vector(text: &str) -> Result<Datum> {
    let pairs = text
        .as_bytes()
        .iter()
        .zip(text.as_bytes().get(1..).unwrap_or(&[]));
    let has_bare_word = pairs.fold(false, |found, (a, b)| {
        found | ((*a == b' ') & (*b != b'\''))
    });
    match text.starts_with('\'') && !has_bare_word {
        true => Ok(Datum::custom(TsVector(text.to_owned()))),
        false => TsVector::parse(text),
    }
}

/// The `tsvector` of several strings as one document. Nulls are skipped.
pub fn vector_of_texts(configuration: &Datum, texts: &[Datum]) -> Result<Datum> {
    let configuration =
        Configuration::of(configuration).unwrap_or_else(|| configuration.mistyped())?;
    let mut indexer = Indexer::default();
    strings(texts).try_for_each(|text| indexer.read(configuration, text))?;
    indexer.builder.finish()
}

/// The tokens of a document, each with the index of its kind in [`TOKEN_KINDS`].
pub fn tokens_of(text: &str) -> Result<Vec<(usize, &str)>> {
    // The callers keep a row for each token.
    const ROW_BYTES: usize = 256;
    let mut tokens = Vec::new();
    for token in Tokens::new(text) {
        tokens.push(token.map(|(kind, text)| (kind as usize, text))?);
        check_size(tokens.len() * ROW_BYTES)?;
    }
    Ok(tokens)
}

/// The configuration of a call, which is its first argument or the session's, and the other arguments.
fn configured<'a>(context: &Context, a: &'a [Datum]) -> Result<(&'a Configuration, &'a [Datum])> {
    if let Some(given) = Configuration::of(&a[0]) {
        return Ok((given?, &a[1..]));
    }
    let name = &SearchSettings::of(context).configuration;
    match BuiltIn::named(name) {
        Some(found) => Ok((&found.configuration, a)),
        None => Err(SqlState::UNDEFINED_OBJECT.error(format!(
            "text search configuration \"{name}\" does not exist"
        ))),
    }
}

fn to_tsvector(c: &Context, a: &[Datum]) -> Result<Datum> {
    configured(c, a).and_then(|(of, a)| to_vector(of, &a[0], a.get(1).map(Datum::jsonb)))
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Syntax {
    Operators,
    Plain,
    Phrase,
    Web,
}

/// A call with a parameter or with the session's configuration runs for each row, so the thread keeps its last result.
fn to_query(c: &Context, a: &[Datum], syntax: Syntax) -> Result<Datum> {
    const KEPT_BYTES_MAX: usize = 1024;
    struct Call {
        syntax: Syntax,
        arguments: Vec<Datum>,
        default: String,
        result: Datum,
    }
    thread_local!(static LAST: RefCell<Option<Box<Call>>> = const { RefCell::new(None) });
    let default = &*SearchSettings::of(c).configuration;
    let is_same =
        |last: &&Call| last.syntax == syntax && last.arguments == a && last.default == default;
    if let Some(result) =
        LAST.with_borrow(|last| Some(last.as_deref().filter(is_same)?.result.clone()))
    {
        return Ok(result);
    }
    let (configuration, rest) = configured(c, a)?;
    let text = rest[0].str();
    let result = match syntax {
        Syntax::Operators => with_operators(Some(configuration), text),
        Syntax::Plain => plain(configuration, text, Operator::And),
        Syntax::Phrase => plain(configuration, text, Operator::Phrase(1)),
        Syntax::Web => web_search(configuration, text),
    }?;
    if text.len() <= KEPT_BYTES_MAX {
        LAST.set(Some(Box::new(Call {
            syntax,
            arguments: a.to_vec(),
            default: default.to_owned(),
            result: result.clone(),
        })));
    }
    Ok(result)
}

fn ts_headline(c: &Context, a: &[Datum]) -> Result<Datum> {
    let (configuration, a) = configured(c, a)?;
    let options = Options::parse(a.get(2).map_or("", Datum::str))?;
    map_strings(&a[0], &|text| {
        headline(configuration, text, a[1].get(), &options)
    })
}

fn matches(vector: &Datum, query: &Datum) -> Result<Datum> {
    satisfies(vector.get::<TsVector>(), query.get()).map(Bool)
}

fn vector(a: &[Datum]) -> &TsVector {
    a[0].get()
}

fn weight(letter: &Datum) -> Result<u8> {
    ensure(!letter.is_null(), || {
        SqlState::NULL_VALUE_NOT_ALLOWED.error("weight array may not contain nulls")
    })?;
    let letter = letter.to_text(&Context::default()).unwrap_or_default();
    letter.chars().next().and_then(weight_of).ok_or_else(|| {
        Error::invalid_parameter(format!("unrecognized weight: \"{letter}\""))
            .with_hint("use A, B, C or D")
    })
}

fn strip(_: &Context, a: &[Datum]) -> Result<Datum> {
    Ok(vector(a).edited(&|_, positions| {
        positions.clear();
        true
    }))
}

fn setweight(_: &Context, a: &[Datum]) -> Result<Datum> {
    let weight = weight(&a[1])?;
    let only = a
        .get(2)
        .map(|list| FxHashSet::from_iter(strings(list.array().items())));
    Ok(vector(a).edited(&|lexeme, positions| {
        if only.as_ref().is_none_or(|only| only.contains(lexeme)) {
            positions.iter_mut().for_each(|of| of.weight = weight);
        }
        true
    }))
}

fn without(vector: &TsVector, lexemes: &[Datum]) -> Datum {
    let lexemes = FxHashSet::from_iter(strings(lexemes));
    vector.edited(&|lexeme, _| !lexemes.contains(lexeme))
}

fn ts_filter(_: &Context, a: &[Datum]) -> Result<Datum> {
    let weights: FxHashSet<u8> = a[1]
        .array()
        .items()
        .iter()
        .map(weight)
        .collect::<Result<_>>()?;
    Ok(vector(a).edited(&|_, positions| {
        positions.retain(|of| weights.contains(&of.weight));
        !positions.is_empty()
    }))
}

fn array_to_tsvector(_: &Context, a: &[Datum]) -> Result<Datum> {
    let mut builder = VectorBuilder::default();
    for lexeme in a[0].array().items() {
        ensure(!lexeme.is_null(), || {
            SqlState::NULL_VALUE_NOT_ALLOWED.error("lexeme array may not contain nulls")
        })?;
        ensure(!lexeme.str().is_empty(), || {
            SqlState("2200F").error("lexeme array may not contain empty strings")
        })?;
        builder.entry(lexeme.str().into())?;
    }
    builder.finish()
}

fn table(rows: Vec<Vec<Datum>>) -> Result<RowIter> {
    Ok(Box::new(rows.into_iter().map(Ok)))
}

fn unnest(_: &Context, a: &[Datum]) -> Result<RowIter> {
    let list = |items: Vec<Datum>| {
        if items.is_empty() {
            Datum::Null
        } else {
            Datum::list(items)
        }
    };
    let letters = WEIGHTS.map(|letter| Datum::text(letter.to_string()));
    let rows = vector(a).entries().map(|(lexeme, positions)| {
        let (numbers, weights) = positions
            .map(|of| {
                (
                    Datum::Int(of.at.into()),
                    letters[usize::from(of.weight)].clone(),
                )
            })
            .unzip();
        vec![Datum::text(lexeme), list(numbers), list(weights)]
    });
    table(rows.collect())
}

fn check_parser(context: &Context, parser: &Datum) -> Result<()> {
    let name = parser.to_text(context).unwrap_or_default();
    ensure(
        matches!(
            name.trim_start_matches("pg_catalog.").trim_matches('"'),
            "default" | "3722"
        ),
        || {
            SqlState::UNDEFINED_OBJECT
                .error(format!("text search parser \"{name}\" does not exist"))
        },
    )
}

fn ts_token_type(c: &Context, a: &[Datum]) -> Result<RowIter> {
    check_parser(c, &a[0])?;
    let rows = TOKEN_KINDS
        .into_iter()
        .zip(1..)
        .map(|((alias, description), number)| {
            vec![
                Datum::Int(number),
                Datum::text(alias),
                Datum::text(description),
            ]
        });
    table(rows.collect())
}

fn ts_parse(c: &Context, a: &[Datum]) -> Result<RowIter> {
    check_parser(c, &a[0])?;
    table(
        tokens_of(a[1].str())?
            .into_iter()
            .map(|(kind, token)| vec![Datum::count(kind + 1), Datum::text(token)])
            .collect(),
    )
}
