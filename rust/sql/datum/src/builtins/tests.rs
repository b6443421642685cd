//! Calls every function with awkward values. Errors are fine; panics are not.

use std::sync::Arc;

use super::FUNCTIONS;
use crate::function::Declared;
use crate::{Body, Context, Datum, Function, Record, Type, Zone, cast, coercion, resolve_function};

/// The inputs of each type, between bars.
fn inputs(ty: Type) -> &'static str {
    match ty {
        Type::Bool => "t|f",
        Type::Int2 => "0|-1|-32768|32767",
        Type::Oid => "0|3722|4294967295",
        Type::Int4 => "0|1|-1|3|-2147483648|2147483647",
        Type::Int8 => "0|1|-1|-9223372036854775808|9223372036854775807",
        Type::Float4 => "0|-1.5|3e38|1e-45|nan|-inf",
        Type::Float8 => "0|0.5|-1|1.7e308|5e-324|nan|inf|-inf",
        Type::Numeric => {
            "0|1|-2.50|0.999999999999999999999|-9223372036854775808|1e-300|1e300|nan|inf|-inf"
        }
        Type::Bytea => r"|\x00ff|%\\",
        Type::Date => "2024-02-29|4714-11-24 BC|5874897-12-31|infinity|-infinity",
        Type::Time => "00:00|24:00|12:34:56.789",
        Type::Timestamp | Type::TimestampTz => {
            "2024-03-31 02:30|4714-11-25 BC|294246-12-31 12:00|infinity|-infinity"
        }
        Type::Interval => {
            "0|1 mon -1 day|2147483647 mons 2147483647 days 9223372036854775807 us|-2147483648 mons -2147483648 days -9223372036854775808 us"
        }
        Type::Letter => "|A|x",
        Type::Uuid => "ffffffff-ffff-ffff-ffff-ffffffffffff",
        Type::Json | Type::Jsonb => r#"null| "é" |[]|{}|[1,[2]]|{"é":{"1":null},"":[0]}"#,
        Type::Custom(_) => match ty.name() {
            "bit" | "varbit" => "|1|010110011|xffffffffffffffff0",
            "cidr" | "inet" => "0.0.0.0/0|10.1/16|255.255.255.255|::/0|::ffff:1.2.3.0/120|ffff::1",
            "macaddr" | "macaddr8" => "000000000000|ff:ff:ff:ff:ff:ff",
            "hstore" => "|a=>1|é=>NULL,1=>t",
            "jsonpath" => "$|strict $.**.keyvalue()|-$[last to 2147483647]|$.datetime() < $x",
            "lquery" => "*|!é@*%{,2}.*{65535}",
            "ltree" => "|a|é.a_b.1",
            "ltxtquery" => "a|!(é@*% & !b)",
            "query_int" => "1|!(-2147483648 & 0)",
            "money" => "0|-0.01|92233720368547758.07|-92233720368547758.08",
            "pg_lsn" => "0/0|FFFFFFFF/FFFFFFFF",
            "tsquery" => "|é:*A|!é <2> (g & !x)",
            "tsvector" => "|é g|é:1A,16383 g:3 ' ':2",
            "tid" => "(0,0)|(4294967295,65535)",
            "timetz" => "00:00+15:59|24:00-15:59|12:34:56.789",
            "int4range" | "int8range" | "numrange" => "empty|(,)|[1,3]|[-2147483648,0)",
            "daterange" | "tsrange" | "tstzrange" => "empty|(,)|[2024-02-29,infinity]",
            "int4multirange" => "{}|{(,0),[2,3),[5,)}",
            "vector" | "halfvec" => "[0]|[1,-2.5]|[65504,1e-7]",
            "sparsevec" => "{}/1|{1:-1,2:3e38}/2|{7:1}/1000000000",
            "xid" | "xid8" => "0|4294967295",
            _ => inputs(Type::Text),
        },
        Type::Array(Type::Text) => "{}|{é,1}|{NULL}|{-2147483648}|{{a,b},{c,d}}",
        Type::Array(Type::Custom(_)) => "{}|{NULL}",
        Type::Array(_) => {
            "{}|{1,NULL}|{{1,0},{0,1}}|[2147483646:2147483646]={1}|[-2147483648:-2147483648]={-1}"
        }
        _ => {
            r"|é|aé😀 |\|%1$*s_|(é*)(x)?|g|-1|epoch|century|week|hex|Asia/Tokyo|FMS9G990D0th|YYYYMMDD J RM IW TZH"
        }
    }
}

fn samples(context: &Context, ty: Type) -> Vec<Datum> {
    if ty == Type::RegConfig {
        return vec![
            Datum::label(3748, "simple".into()),
            Datum::label(13_168, "french".into()),
        ];
    }
    if ty == Type::Record {
        return vec![Datum::Record(Arc::new(Record {
            names: ["é".into()].into(),
            values: vec![Datum::Null],
        }))];
    }
    inputs(ty)
        .split('|')
        .map(|text| Datum::parse(context, text, ty).expect(text))
        .collect()
}

fn context() -> Context {
    Context {
        zone: Zone::named("Europe/Berlin").unwrap(),
        ..Context::default()
    }
}

fn call(context: &Context, function: &Function, arguments: &[Datum]) {
    let results = match function.body {
        Body::Scalar(body) => body(context, arguments).into_iter().collect(),
        Body::Set(body) => body(context, arguments)
            .into_iter()
            .flatten()
            .take(3)
            .flatten()
            .flatten()
            .collect(),
        Body::External(_) | Body::ExternalSet(_) => unreachable!("the executor declares these"),
        Body::Aggregate(start) => {
            let mut state = start();
            let mut results = Vec::from_iter(state.result(context));
            while results.len() < 3 && state.add(context, arguments).is_ok() {
                results.push(state.result(context).unwrap_or_default());
            }
            results
        }
    };
    for result in results {
        result.to_text(context);
    }
}

#[test]
fn no_function_panics() {
    const CALLS_MAX: usize = 300;
    let mut panics = Vec::new();
    let context = context();
    for function in FUNCTIONS.iter().chain(super::mysql::mysql_functions()) {
        // Only the binder calls these, and their first arguments decide which others they need.
        if matches!(function.name, "mysql__fails" | "mysql__json_table") {
            continue;
        }
        for count in
            function.required..=function.parameters.len() + usize::from(function.is_variadic)
        {
            let choices: Vec<Vec<Datum>> = (0..count)
                .map(|index| {
                    let mut values = samples(
                        &context,
                        match function.parameter(index) {
                            // MySQL's functions get every JSON value parsed.
                            Declared::Exact(Type::Json) if function.name.starts_with("mysql_") => {
                                Type::Jsonb
                            }
                            Declared::Exact(ty) => ty,
                            Declared::Array | Declared::CompatibleArray => Type::Array(&Type::Int4),
                            Declared::Any => Type::Text,
                            Declared::Range => crate::custom::RANGES[0].range.ty(),
                            Declared::Multirange => crate::custom::RANGES[0].multirange.ty(),
                            _ => Type::Int4,
                        },
                    );
                    values.extend((!function.strict).then_some(Datum::Null));
                    values
                })
                .collect();
            let combinations: usize = choices.iter().map(Vec::len).product();
            for round in 0..combinations.min(CALLS_MAX) {
                // A large prime spreads the rounds over the combinations without repeating one.
                let mut rest = round * 1_000_003 % combinations;
                let arguments: Vec<Datum> = choices
                    .iter()
                    .map(|values| {
                        let value = values[rest % values.len()].clone();
                        rest /= values.len();
                        value
                    })
                    .collect();
                let outcome = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
                    call(&context, function, &arguments)
                }));
                if outcome.is_err() {
                    panics.push(format!("{} panicked on {arguments:?}", function.name));
                    break;
                }
            }
        }
    }
    assert!(panics.is_empty(), "{panics:#?}");
}

#[test]
fn no_cast_panics_and_text_round_trips() {
    let context = context();
    let names = "bool int2 int4 int8 float4 float8 numeric text bpchar bytea date time timestamp timestamptz interval uuid json jsonb _int4 _text bit varbit cidr inet macaddr macaddr8 money tid xid timetz int4range tstzrange int4multirange";
    let types: Vec<Type> = names
        .split(' ')
        .map(|name| Type::named(name).unwrap())
        .collect();
    for &from in &types {
        for value in samples(&context, from) {
            let text = value.to_text(&context).unwrap();
            assert_eq!(Datum::parse(&context, &text, from).expect(&text), value);
            for &to in &types {
                if coercion(from, to).is_some() {
                    _ = cast(&context, value.clone(), from, to);
                }
                for (end, _) in text.char_indices().take(40) {
                    _ = Datum::parse(&context, &text[..end], to);
                    _ = Datum::parse(&context, &format!("{}é{}", &text[..end], &text[end..]), to);
                }
            }
        }
    }
}

#[test]
fn every_overload_is_reachable() {
    // The standard function hides pgcrypto's, which has the same body.
    for function in FUNCTIONS
        .iter()
        .filter(|of| (of.name, of.extension) != ("gen_random_uuid", Some("pgcrypto")))
        // Only the binder knows whether these apply.
        .filter(|of| !(crate::function::is_symbol(of.name) && of.extension == Some("intarray")))
    {
        let exact = |declared: &Declared| {
            if let Declared::Exact(ty) = declared {
                Some(*ty)
            } else {
                None
            }
        };
        if let Some(types) = function
            .parameters
            .iter()
            .map(exact)
            .collect::<Option<Vec<_>>>()
        {
            assert_eq!(
                resolve_function(function.name, &types).unwrap().function,
                function,
                "{types:?}"
            );
        }
    }
}

#[test]
fn deep_json_needs_little_stack() {
    let check = || {
        let nested = |depth| {
            Datum::parse(
                &Context::default(),
                &("[".repeat(depth) + &"]".repeat(depth)),
                Type::Jsonb,
            )
        };
        let value = nested(500).unwrap();
        assert!(value == nested(500).unwrap() && value.jsonb().contains(value.jsonb()).unwrap());
        assert_eq!(value.jsonb().to_string().len(), 1000);
        assert_eq!(nested(100_000).unwrap_err().state().0, "54001");
    };
    std::thread::Builder::new()
        .stack_size(256 << 10)
        .spawn(check)
        .unwrap()
        .join()
        .unwrap();
}
