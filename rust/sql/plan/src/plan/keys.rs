//! The keys that stand for values in an index, and for collated texts in a comparison.

use std::sync::{Arc, LazyLock};

use aurora_datum::index::{Extent, Keys, OperatorClass};
use aurora_datum::{Array, Context, Datum, Error, Function, Record, Result, Type, interrupt};
use aurora_engine::{ClaimPart, ClaimedRange};
use aurora_scan::expr::Rules;
use aurora_sql_catalog::{TextCollation, collator};

use super::{Expr, ExprKind};
use crate::collation::WatchedKey;

const HASH: &str = "hash";
/// These precede a language tag. With the second, texts that ICU does not tell apart have one key.
const COLLATED: &str = "icu:";
const NONDETERMINISTIC: &str = "icu-equal:";
/// This precedes a JSON array with the rule of each field of a row.
const FIELDS: &str = "fields:";
const UNWEIGHTED: &str = "unweighted";
const CHAR_BYTE: &str = "char-byte";
/// This precedes the method and the name of an operator class.
const INVERTED: &str = "keys:";
/// The bytes of SHA-256 that a hashed key keeps.
const HASH_BYTES: usize = 16;
/// ICU's work and memory for each byte of a text, roughly.
const COLLATION_COST: usize = 16;

/// Stored indexes name these functions and their rules.
pub static KEY_FUNCTIONS: LazyLock<Vec<Function>> = LazyLock::new(|| {
    Function::scalars(&[
        ("sort_key(any, text) bytea", sort_key),
        ("sort_keys(anyarray, text) bytea[]", sort_keys),
        ("with_sort_key(any, text) record", with_sort_key),
        ("sort_key_and_text(any, text) bytea", sort_key_and_text),
        ("text_after_sort_key(bytea) text", text_after_sort_key),
    ])
});

/// How a key is made from a value. By default, keys have the order of the value's type.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct KeyRule(String);

impl KeyRule {
    /// Short keys without an order.
    pub fn hash() -> KeyRule {
        KeyRule(HASH.to_owned())
    }

    /// The list of a value's keys in an inverted index.
    pub fn inverted(class: &OperatorClass) -> KeyRule {
        KeyRule(format!("{INVERTED}{}/{}", class.method, class.name))
    }

    /// Extends a rule of [`KeyRule::inverted`] by the value's claim under an exclusion constraint.
    pub fn excluding(&self, operator: &str, equality: &KeyRule) -> KeyRule {
        KeyRule(format!("{} {operator} {}", self.0, equality.0))
    }

    /// The class, if it is a rule of [`KeyRule::inverted`].
    pub fn operator_class(&self) -> Option<&'static OperatorClass> {
        class_in(&self.0)
    }

    /// Keys that sort as texts do in a collation.
    pub fn for_order(collation: Option<&TextCollation>) -> KeyRule {
        match collation
            .map(|of| &of.locale)
            .filter(|locale| locale.is_icu)
        {
            Some(locale) if locale.is_deterministic => {
                KeyRule(format!("{COLLATED}{}", locale.tag()))
            }
            Some(locale) => KeyRule(format!("{NONDETERMINISTIC}{}", locale.tag())),
            None => KeyRule::default(),
        }
    }

    /// Keys that are equal where texts are in a collation.
    pub fn for_equality(collation: Option<&TextCollation>) -> KeyRule {
        KeyRule::for_order(collation.filter(|of| !of.locale.is_deterministic))
    }

    /// Keys of rows, or of arrays of rows, whose fields have these rules.
    pub fn for_fields(rules: Vec<KeyRule>) -> KeyRule {
        if rules.iter().all(KeyRule::is_plain) {
            return KeyRule::default();
        }
        let texts = Vec::from_iter(rules.into_iter().map(|rule| rule.0));
        KeyRule(format!("{FIELDS}{}", serde_json::json!(texts)))
    }

    /// Keys of `tsquery` values without their weights and prefixes.
    pub fn unweighted() -> KeyRule {
        KeyRule(UNWEIGHTED.to_owned())
    }

    /// Keys that sort values of `"char"` by their bytes. Their texts do not, because those above 127 are escapes.
    pub fn char_byte() -> KeyRule {
        KeyRule(CHAR_BYTE.to_owned())
    }

    /// Whether a text is a rule that needs feature level 17. Before it, a collation did not reach the texts within `citext`
    /// and `jsonb`.
    pub fn needs_level_17(rule: &str, has_inner_texts: impl FnOnce() -> bool) -> bool {
        rule == UNWEIGHTED
            || rule == CHAR_BYTE
            || rule.starts_with(FIELDS)
            || rule.starts_with(COLLATED) && has_inner_texts()
    }

    /// The outside rules on which the keys of the rule with this text depend.
    pub fn outside_rules(rule: &str) -> Rules {
        match class_in(rule) {
            Some(class) if class.input == "text" => Rules::UNICODE,
            _ if rule.contains(COLLATED) || rule.contains(NONDETERMINISTIC) => Rules::COLLATION,
            _ => Rules::NONE,
        }
    }

    /// Whether the keys compare as the values themselves do.
    pub fn is_plain(&self) -> bool {
        self.0.is_empty()
    }

    fn call(&self, function: usize, value: Expr, ty: Type) -> Expr {
        let rule = Expr::constant(Datum::text(self.0.as_str()), Type::Text);
        Expr::call(&KEY_FUNCTIONS[function], vec![value, rule], ty)
    }

    /// The key of a value.
    pub fn key(&self, value: Expr) -> Expr {
        self.call(0, value, Type::Bytea)
    }

    /// The keys of an array's elements.
    pub fn keys(&self, array: Expr) -> Expr {
        self.call(1, array, Type::Array(&Type::Bytea))
    }

    /// A record of a value's key and the value; null if the value is.
    pub fn pair(&self, value: Expr) -> Expr {
        self.call(2, value, Type::Record)
    }

    /// Bytes that sort as a value's key does, and also hold its text.
    pub fn key_and_text(&self, value: Expr) -> Expr {
        self.call(3, value, Type::Bytea)
    }

    /// The text in a result of [`KeyRule::key_and_text`].
    pub fn text_after_key(bytes: Expr) -> Expr {
        Expr::call(&KEY_FUNCTIONS[4], vec![bytes], Type::Text)
    }
}

impl Expr {
    /// If it is the key of a value, that value and the rule.
    pub fn as_key(&self) -> Option<(&Expr, KeyRule)> {
        match &self.kind {
            ExprKind::Call(function, arguments) if **function == KEY_FUNCTIONS[0] => {
                match &arguments.get(1)?.kind {
                    ExprKind::Constant(Datum::Text(rule)) => {
                        Some((&arguments[0], KeyRule(rule.to_string())))
                    }
                    _ => None,
                }
            }
            _ => None,
        }
    }
}

fn class_in(rule: &str) -> Option<&'static OperatorClass> {
    let (method, name) = rule.strip_prefix(INVERTED)?.split_once('/')?;
    OperatorClass::named(method, name.split(' ').next()?)
}

fn key_list(value: &Datum, rule: &str) -> Result<Datum> {
    let Some(extract) = class_in(rule).and_then(|class| class.keys) else {
        return Err(Error::unsupported(
            "an operator class that a newer release has stored",
        ));
    };
    let mut keys = Keys::default();
    extract(value, &mut keys)?;
    let mut list = aurora_engine::pack_keys(keys.sorted()?);
    if let Some((operator, equality)) = rule
        .split_once(' ')
        .and_then(|(_, rest)| rest.split_once(' '))
    {
        list = ClaimPart::pack(claim_of(value, operator, equality)?.as_ref(), &list);
    }
    Ok(Datum::Bytes(list.into()))
}

fn claim_of(value: &Datum, operator: &str, equality: &str) -> Result<Option<ClaimPart>> {
    let key = || {
        key_of(value, &Datum::text(equality)).map(|key| match key {
            Datum::Bytes(key) => Some(key.to_vec()),
            _ => None,
        })
    };
    let range = |Extent {
                     spans,
                     positions,
                     includes,
                 }| ClaimedRange {
        spans,
        positions,
        includes,
    };
    Ok(match operator {
        "=" => key()?.map(ClaimPart::Equal),
        "<>" => key()?.map(ClaimPart::Unequal),
        "-|-" => Extent::of(value)?.map(range).map(ClaimPart::Adjacent),
        _ => Extent::of_range_or_network(value)?
            .map(range)
            .map(ClaimPart::Overlap),
    })
}

fn key_of(value: &Datum, rule: &Datum) -> Result<Datum> {
    let (Datum::Text(rule), false) = (rule, value.is_null()) else {
        return Ok(Datum::Null);
    };
    if rule.starts_with(INVERTED) {
        return key_list(value, rule);
    }
    let mut key = Vec::new();
    write_key(value, rule, &mut key)?;
    Ok(Datum::Bytes(match &**rule {
        HASH => ring::digest::digest(&ring::digest::SHA256, &key).as_ref()[..HASH_BYTES].into(),
        _ => key.into(),
    }))
}

fn write_key(value: &Datum, rule: &str, key: &mut Vec<u8>) -> Result<()> {
    if let Some(list) = rule.strip_prefix(FIELDS) {
        let rules: Vec<String> = serde_json::from_str(list)
            .map_err(|_| Error::unsupported("a key that a newer release has stored"))?;
        let field = |position: usize, value: &Datum, key: &mut Vec<u8>| {
            write_key(value, rules.get(position).map_or("", String::as_str), key)
        };
        return value.fields_sort_key(&field, key);
    }
    match rule.split_once(':') {
        None if rule == UNWEIGHTED => value.unweighted_sort_key(key),
        None if rule == CHAR_BYTE => value.letter_sort_key(key),
        None => value.sort_key(key),
        Some((_, tag)) => {
            let order = |text: &str| collated(text, tag, rule.starts_with(COLLATED));
            value.collated_sort_key(Some(&order), key)
        }
    }
}

fn collated(text: &str, tag: &str, breaks_ties: bool) -> Result<Vec<u8>> {
    interrupt::spend(text.len() * COLLATION_COST)?;
    aurora_memory::reserve(text.len() * COLLATION_COST)?;
    let mut sink = WatchedKey(Vec::with_capacity(2 * text.len() + 8));
    let mut key = collator(tag)?.write_sort_key_to(text, &mut sink)?;
    if breaks_ties {
        // ICU's keys have no zero byte.
        key.push(0);
        key.extend_from_slice(text.as_bytes());
    }
    Ok(key)
}

fn sort_key(_: &Context, a: &[Datum]) -> Result<Datum> {
    key_of(&a[0], &a[1])
}

fn sort_keys(_: &Context, a: &[Datum]) -> Result<Datum> {
    let Datum::Array(array) = &a[0] else {
        return Ok(Datum::Null);
    };
    let keys = array.items().iter().map(|item| key_of(item, &a[1]));
    Ok(Array::new(keys.collect::<Result<_>>()?).into())
}

fn with_sort_key(_: &Context, a: &[Datum]) -> Result<Datum> {
    static NAMES: LazyLock<Arc<[String]>> =
        LazyLock::new(|| ["key".to_owned(), "value".to_owned()].into());
    let values = vec![key_of(&a[0], &a[1])?, a[0].clone()];
    Ok(Datum::Record(Arc::new(Record {
        names: NAMES.clone(),
        values,
    })))
}

/// Ends the key in a result of [`sort_key_and_text`]. UTF-8 has no such byte.
const TEXT_MARK: u8 = 0xFF;

/// No key is the beginning of another, so the text only orders equal values.
fn sort_key_and_text(context: &Context, a: &[Datum]) -> Result<Datum> {
    let (Datum::Bytes(key), Some(text)) = (key_of(&a[0], &a[1])?, a[0].try_text(context)?) else {
        return Ok(Datum::Null);
    };
    // A column stores no padding.
    let text = match a[0] {
        Datum::Char(_) => text.trim_end_matches(' '),
        _ => &text,
    };
    Ok(Datum::Bytes(
        [&key[..], &[TEXT_MARK], text.as_bytes()].concat().into(),
    ))
}

fn text_after_sort_key(_: &Context, a: &[Datum]) -> Result<Datum> {
    let Datum::Bytes(bytes) = &a[0] else {
        return Ok(Datum::Null);
    };
    let text = bytes.rsplit(|byte| *byte == TEXT_MARK).next();
    Ok(Datum::text(&*String::from_utf8_lossy(
        text.unwrap_or_default(),
    )))
}
