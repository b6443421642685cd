//! The operator classes of text search. The keys of a `tsvector` are its lexemes, and those of a text are its trigrams.

use super::fulltext;
use super::trigram_patterns::{key, of_like, of_regex};
use super::{IndexOperator, KeyCondition, KeyQuery, Keys, OperatorClass};
use crate::custom::citext::Citext;
use crate::error::Result;
use crate::text_search::query::{Node, Operator, Tree, TsQuery};
use crate::text_search::trigram::{Measure, ratio, trigrams};
use crate::text_search::vector::TsVector;
use crate::time::Context;
use crate::value::Datum;

pub(crate) static CLASSES: &[OperatorClass] = &[
    of_vectors("gin"),
    of_vectors("gist"),
    of_trigrams("gin", "gin_trgm_ops"),
    of_trigrams("gist", "gist_trgm_ops"),
    FULLTEXT,
    OperatorClass {
        name: "tsquery_ops",
        input: "tsquery",
        keys: Some(term_keys),
        operators: &[
            IndexOperator::new("@>", 0, containing),
            IndexOperator::new("<@", 1, containing),
        ],
        ..of_vectors("gist")
    },
];

/// The class of MySQL's `FULLTEXT` indexes. PostgreSQL's dialect cannot name its method.
pub const FULLTEXT: OperatorClass = OperatorClass {
    name: "words",
    method: "fulltext",
    extension: None,
    input: "bytea",
    is_default: true,
    keys: Some(fulltext::word_keys),
    operators: &[IndexOperator::new("mysql_matches", 0, fulltext::key_query)],
};

const fn of_vectors(method: &'static str) -> OperatorClass {
    OperatorClass {
        name: "tsvector_ops",
        method,
        extension: None,
        input: "tsvector",
        is_default: true,
        keys: Some(lexeme_keys),
        operators: MATCHES,
    }
}

const fn of_trigrams(method: &'static str, name: &'static str) -> OperatorClass {
    OperatorClass {
        name,
        method,
        extension: Some("pg_trgm"),
        input: "text",
        is_default: false,
        keys: Some(trigram_keys),
        operators: TRIGRAM_OPERATORS,
    }
}

const MATCHES: &[IndexOperator] = &[
    IndexOperator::new("@@", 0, matching),
    IndexOperator::new("@@", 1, matching),
    IndexOperator::new("@@@", 0, matching),
    IndexOperator::new("@@@", 1, matching),
];

#[rustfmt::skip]
const TRIGRAM_OPERATORS: &[IndexOperator] = &[
    IndexOperator::new("=", 0, |_, a| Ok(KeyQuery::lossy(of_like(text(&a[0]), false)))),
    IndexOperator::new("~~", 0, |_, a| Ok(KeyQuery::lossy(of_like(text(&a[0]), true)))),
    IndexOperator::new("~~*", 0, |_, a| Ok(KeyQuery::lossy(of_like(text(&a[0]), true)))),
    IndexOperator::new("~", 0, |_, a| Ok(KeyQuery::lossy(of_regex(text(&a[0]))))),
    IndexOperator::new("~*", 0, |_, a| Ok(KeyQuery::lossy(of_regex(text(&a[0]))))),
    IndexOperator::new("%", 0, |c, a| similar(c, a, Measure::Whole)),
    IndexOperator::new("%", 1, |c, a| similar(c, a, Measure::Whole)),
    IndexOperator::new("%>", 0, |c, a| similar(c, a, Measure::Word)),
    IndexOperator::new("<%", 1, |c, a| similar(c, a, Measure::Word)),
    IndexOperator::new("%>>", 0, |c, a| similar(c, a, Measure::StrictWord)),
    IndexOperator::new("<<%", 1, |c, a| similar(c, a, Measure::StrictWord)),
];

fn lexeme_keys(value: &Datum, keys: &mut Keys) -> Result<()> {
    for (lexeme, _) in value.get::<TsVector>().entries() {
        keys.push(lexeme.as_bytes());
    }
    Ok(())
}

fn term_keys(value: &Datum, keys: &mut Keys) -> Result<()> {
    for term in &value.get::<TsQuery>().distinct {
        keys.push(term.lexeme.as_bytes());
    }
    Ok(())
}

fn containing(_: &Context, a: &[Datum]) -> Result<KeyQuery> {
    let terms = a[0].get::<TsQuery>().distinct.iter();
    let keys = Vec::from_iter(terms.map(|of| KeyCondition::Key(of.lexeme.clone().into_bytes())));
    Ok(KeyQuery::lossy(if keys.is_empty() {
        KeyCondition::All
    } else {
        KeyCondition::And(keys)
    }))
}

/// Trigrams ignore case, so they serve `citext` too.
fn text(value: &Datum) -> &str {
    value
        .downcast::<Citext>()
        .map_or_else(|| value.str(), |of| &*of.text)
}

fn trigram_keys(value: &Datum, keys: &mut Keys) -> Result<()> {
    for trigram in trigrams(text(value))? {
        keys.push(&trigram.bytes());
    }
    Ok(())
}

/// No similarity exceeds the share of the wanted trigrams that a text has.
fn similar(context: &Context, a: &[Datum], measure: Measure) -> Result<KeyQuery> {
    let wanted = trigrams(text(&a[0]))?;
    let least = (0..=wanted.len())
        .find(|shared| f64::from(ratio(*shared, wanted.len())) >= measure.threshold(context));
    Ok(KeyQuery::lossy(match least {
        None => KeyCondition::Or(Vec::new()),
        Some(0) => KeyCondition::All,
        Some(least) => KeyCondition::AtLeast(least, wanted.into_iter().map(key).collect()),
    }))
}

fn matching(_: &Context, a: &[Datum]) -> Result<KeyQuery> {
    Ok(match a[0].get::<TsQuery>().root() {
        Some(root) => condition(root, false, 0),
        None => KeyQuery::exact(KeyCondition::Or(Vec::new())),
    })
}

/// Keys have no positions and no weights. So in a phrase, `!a` does not exclude the documents that have `a`.
fn condition(tree: Tree<'_>, is_in_phrase: bool, depth: usize) -> KeyQuery {
    const DEPTH_MAX: usize = 16;
    let operator = match tree.node() {
        Node::Term(_, term) => {
            let make = if term.is_prefix {
                KeyCondition::Prefix
            } else {
                KeyCondition::Key
            };
            return KeyQuery {
                condition: make(term.lexeme.clone().into_bytes()),
                recheck: term.weights != 0,
            };
        }
        Node::Binary(operator, ..) if depth < DEPTH_MAX => operator,
        _ => return KeyQuery::lossy(KeyCondition::All),
    };
    let is_in_phrase = is_in_phrase || matches!(operator, Operator::Phrase(_));
    let (mut pending, mut parts, mut excluded, mut recheck) =
        (vec![tree], Vec::new(), Vec::new(), is_in_phrase);
    while let Some(operand) = pending.pop() {
        match operand.node() {
            Node::Binary(inner, left, right) if inner.code() == operator.code() => {
                pending.extend([right, left])
            }
            Node::Not(negated) if operator == Operator::And && !is_in_phrase => {
                let part = condition(negated, false, depth + 1);
                recheck |= part.recheck;
                excluded.extend((!part.recheck).then_some(part.condition));
            }
            _ => {
                let part = condition(operand, is_in_phrase, depth + 1);
                recheck |= part.recheck;
                match part.condition {
                    KeyCondition::All if operator == Operator::Or => {
                        return KeyQuery::lossy(KeyCondition::All);
                    }
                    KeyCondition::All => {}
                    other => parts.push(other),
                }
            }
        }
    }
    let condition = match operator {
        _ if parts.is_empty() => return KeyQuery::lossy(KeyCondition::All),
        Operator::Or => KeyCondition::Or(parts),
        _ if excluded.is_empty() => KeyCondition::And(parts),
        _ => KeyCondition::Except(
            Box::new(KeyCondition::And(parts)),
            Box::new(KeyCondition::Or(excluded)),
        ),
    };
    KeyQuery { condition, recheck }
}
