//! Tells on which outside rules the result of a SQL call can depend. A needless rule only costs a rebuild of an index,
//! so a function of text depends on Unicode unless it is known not to.

use aurora_datum::text_search::BuiltIn;
use aurora_datum::{Datum, Type};
use aurora_scan::expr::Rules;
use aurora_sql_plan::stored::Code;
use aurora_sql_plan::{Expr, ExprKind, KEY_FUNCTIONS, KeyRule};

/// Functions and operators that treat all characters alike, or have tables of their own that never change.
const IGNORE_UNICODE: &[&str] = &[
    "#>",
    "#>>",
    "->",
    "->>",
    "char_length",
    "charset_bytes",
    "collation_key",
    "left",
    "length",
    "md5",
    "octet_length",
    "replace",
    "reverse",
    "right",
    "split_part",
    "strpos",
    "substr",
    "||",
];

/// A call may depend on [`Rules::FORMS`] if its code has one of these.
const FORM_WORDS: &[&str] = &[
    "normalize",
    "initcap",
    "unaccent",
    "ts_headline",
    "pow",
    "^",
    "quarter",
    "qtr",
    "width_bucket",
];

/// The rules of a call with this code.
pub(super) fn rules_of(code: &str) -> Rules {
    // The text also has the bodies of the routines that it calls.
    let text = code.to_ascii_lowercase();
    let has_any = |words: &[&str]| words.iter().any(|word| text.contains(word));
    let has_forms =
        has_any(FORM_WORDS) || text.contains("\"routine\"") && has_any(&["to_ts", "ts_lexize"]);
    let Some(code) = Code::parse(code) else {
        return Rules::ALL;
    };
    // A declaration also names the types within an array, a domain or a composite type.
    let mut rules = when(code.names_type("citext"), Rules::UNICODE) | when(has_forms, Rules::FORMS);
    match code.program() {
        Some(program) => add_rules(&program.body, &mut rules),
        None => rules = Rules::ALL,
    }
    rules
}

fn when(holds: bool, rules: Rules) -> Rules {
    if holds { rules } else { Rules::NONE }
}

fn add_rules(expr: &Expr, rules: &mut Rules) {
    let own = match &expr.kind {
        ExprKind::Routine(..) => Rules::UNICODE | Rules::COLLATION | Rules::TIME_ZONES,
        ExprKind::Cast(of) => when(
            is_text(of.ty) && matches!(expr.ty.scalar().name(), "tsvector" | "tsquery"),
            Rules::UNICODE,
        ),
        ExprKind::Call(function, of) if KEY_FUNCTIONS.contains(function) => {
            let rule = of.get(1).and_then(text_constant);
            rule.map_or(Rules::ALL, KeyRule::outside_rules)
        }
        ExprKind::Call(function, of) => rules_of_call(function.name, of, expr.ty),
        _ => Rules::NONE,
    };
    *rules = *rules | own;
    expr.each_operand(&mut |operand| add_rules(operand, rules));
}

fn text_constant(expr: &Expr) -> Option<&str> {
    match &expr.kind {
        ExprKind::Constant(Datum::Text(text)) => Some(text),
        _ => None,
    }
}

fn is_text(ty: Type) -> bool {
    let ty = ty.scalar();
    ty.is_string()
        || matches!(ty, Type::User(_))
        || matches!(
            ty.name(),
            "citext" | "jsonpath" | "lquery" | "ltxtquery" | "regconfig"
        )
}

/// Whether the value is a text search configuration other than `simple`.
fn may_stem(value: &Expr) -> bool {
    let is_simple = |of: &Datum| BuiltIn::named("simple").is_some_and(|own| own.value() == *of);
    value.ty == Type::RegConfig && !matches!(&value.kind, ExprKind::Constant(of) if is_simple(of))
}

fn rules_of_call(name: &str, arguments: &[Expr], result: Type) -> Rules {
    if !arguments.iter().any(|of| is_text(of.ty)) {
        return Rules::NONE;
    }
    let mut types = arguments.iter().map(|of| of.ty).chain([result]);
    if name.ends_with("_tz") || types.any(|ty| ty == Type::TimestampTz || ty.name() == "timetz") {
        let is_utc = name == "timezone" && text_constant(&arguments[0]) == Some("UTC");
        return when(!is_utc, Rules::TIME_ZONES);
    }
    // MySQL's functions name an order by its number, and that of ICU is 0.
    let is_zero = |of: &Expr| matches!(of.kind, ExprKind::Constant(Datum::Int(0)));
    let mut prefixes = ["collat", "mysql_", "spelled_as"].into_iter();
    let has_order = prefixes.any(|prefix| name.starts_with(prefix));
    when(!IGNORE_UNICODE.contains(&name), Rules::UNICODE)
        | when(arguments.iter().any(may_stem), Rules::FORMS)
        | when(has_order && arguments.iter().any(is_zero), Rules::COLLATION)
}
