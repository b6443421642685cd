//! The functions that PostgreSQL's catalog names for types, operator classes, access methods and languages. Drivers choose
//! their decoders by these names. SQL cannot call them.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use aurora_datum::custom::{BIT, INET, RANGES, TIMETZ, VARBIT};
use aurora_datum::{CustomType, Datum, Type};
use aurora_sql_catalog::{BUILT_IN_TRIGGERS, signature_oid};
use rustc_hash::FxHashMap;

use super::types::operator_classes;
use super::valueless_types;

/// The OID and the name of a type, which may be one that no value has here.
pub(super) type Described = (u32, String);

pub(super) struct Handler {
    pub oid: u32,
    pub name: String,
    pub parameters: Vec<Described>,
    pub result: Described,
    /// Its letter in `provolatile`.
    pub volatility: &'static str,
}

/// For each type, the stem of the names of its input, output, receive and send functions, their OIDs and their volatility.
#[rustfmt::skip]
const CONVERSIONS: [(Type, &str, [u32; 4], &str); 37] = [
    (Type::Unknown, "unknown", [109, 110, 2416, 2417], "iiii"),
    (Type::Bool, "bool", [1242, 1243, 2436, 2437], "iiii"),
    (Type::Int2, "int2", [38, 39, 2404, 2405], "iiii"),
    (Type::Int4, "int4", [42, 43, 2406, 2407], "iiii"),
    (Type::Int8, "int8", [460, 461, 2408, 2409], "iiii"),
    (Type::Float4, "float4", [200, 201, 2424, 2425], "iiii"),
    (Type::Float8, "float8", [214, 215, 2426, 2427], "iiii"),
    (Type::Numeric, "numeric_", [1701, 1702, 2460, 2461], "iiii"),
    (Type::Text, "text", [46, 47, 2414, 2415], "iiss"),
    (Type::Varchar, "varchar", [1046, 1047, 2432, 2433], "iiss"),
    (Type::Char, "bpchar", [1044, 1045, 2430, 2431], "iiss"),
    (Type::Bytea, "bytea", [1244, 31, 2412, 2413], "iiii"),
    (Type::Date, "date_", [1084, 1085, 2468, 2469], "ssii"),
    (Type::Time, "time_", [1143, 1144, 2470, 2471], "siii"),
    (Type::Timestamp, "timestamp_", [1312, 1313, 2474, 2475], "ssii"),
    (Type::TimestampTz, "timestamptz_", [1150, 1151, 2476, 2477], "ssii"),
    (Type::Interval, "interval_", [1160, 1161, 2478, 2479], "ssii"),
    (Type::Uuid, "uuid_", [2952, 2953, 2961, 2962], "iiii"),
    (Type::Json, "json_", [321, 322, 323, 324], "iiii"),
    (Type::Jsonb, "jsonb_", [3806, 3804, 3805, 3803], "iiii"),
    (Type::Oid, "oid", [1798, 1799, 2418, 2419], "iiii"),
    (Type::Name, "name", [34, 35, 2422, 2423], "iiss"),
    (Type::Letter, "char", [1245, 33, 2434, 2435], "iiii"),
    (Type::RegClass, "regclass", [2218, 2219, 2452, 2453], "ssii"),
    (Type::RegType, "regtype", [2220, 2221, 2454, 2455], "ssii"),
    (Type::RegNamespace, "regnamespace", [4084, 4085, 4087, 4088], "ssii"),
    (Type::RegProc, "regproc", [44, 45, 2444, 2445], "ssii"),
    (Type::RegProcedure, "regprocedure", [2212, 2213, 2446, 2447], "ssii"),
    (Type::RegOper, "regoper", [2214, 2215, 2448, 2449], "ssii"),
    (Type::RegOperator, "regoperator", [2216, 2217, 2450, 2451], "ssii"),
    (Type::RegCollation, "regcollation", [4193, 4194, 4196, 4197], "ssii"),
    (Type::RegRole, "regrole", [4098, 4092, 4094, 4095], "ssii"),
    (Type::RegConfig, "regconfig", [3736, 3737, 3738, 3739], "ssii"),
    (Type::RegDictionary, "regdictionary", [3771, 3772, 3773, 3774], "ssii"),
    (Type::Int2Vector, "int2vector", [40, 41, 2410, 2411], "iiii"),
    (Type::OidVector, "oidvector", [54, 55, 2420, 2421], "iiii"),
    (Type::Record, "record_", [2290, 2291, 2402, 2403], "ssss"),
];

/// The types that take a modifier, with the OID of the function that reads one. The next OID is that of the one that shows it.
static MODIFIERS: [(Type, u32); 10] = [
    (BIT.ty(), 2919),
    (VARBIT.ty(), 2902),
    (TIMETZ.ty(), 2911),
    (Type::Interval, 2903),
    (Type::Timestamp, 2905),
    (Type::TimestampTz, 2907),
    (Type::Time, 2909),
    (Type::Char, 2913),
    (Type::Varchar, 2915),
    (Type::Numeric, 2917),
];

const CSTRING: (u32, &str) = (2275, "cstring");
const INTERNAL: (u32, &str) = (2281, "internal");
const OID: (u32, &str) = (26, "oid");
const INTEGER: (u32, &str) = (23, "integer");

#[rustfmt::skip]
pub(super) static HANDLERS: LazyLock<Vec<Handler>> = LazyLock::new(|| {
    let mut all = Vec::new();
    let mut add = |oid, name: &str, parameters: &[(u32, &str)], result: (u32, &str), volatility: &'static str| {
        let described = |(oid, name): (u32, &str)| (oid, name.to_owned());
        let parameters = parameters.iter().copied().map(described).collect();
        all.push(Handler { oid, name: name.to_owned(), parameters, result: described(result), volatility });
    };
    for (oid, name) in BUILT_IN_TRIGGERS {
        add(oid, name, &[], (2279, "trigger"), "v");
    }
    // `more` has the further parameters of the functions that make a value.
    let mut add_conversions = |ty: (u32, &str), stem: &str, oids: [u32; 4], volatility: &'static str, more: &[(u32, &str)]| {
        add(oids[0], &format!("{stem}in"), &[&[CSTRING], more].concat(), ty, &volatility[..1]);
        add(oids[1], &format!("{stem}out"), &[ty], CSTRING, &volatility[1..2]);
        add(oids[2], &format!("{stem}recv"), &[&[INTERNAL], more].concat(), ty, &volatility[2..3]);
        add(oids[3], &format!("{stem}send"), &[ty], (17, "bytea"), &volatility[3..]);
    };
    for (ty, stem, oids, volatility) in CONVERSIONS {
        let takes_modifier = ty == Type::Record || MODIFIERS.iter().any(|of| of.0 == ty);
        add_conversions((ty.oid(), &ty.to_string()), stem, oids, volatility, if takes_modifier { &[OID, INTEGER] } else { &[] });
    }
    for of in CustomType::all().filter(|of| of.ty().category_letter() != "R" && of.handlers.0 != "text") {
        add_conversions((of.ty().oid(), &of.ty().to_string()), of.handlers.0, of.handlers.1, if of.has_immutable_text { "iiii" } else { "siii" }, &[]);
    }
    for of in valueless_types::ALL.iter().filter(|of| !of.handlers.0.is_empty()) {
        add_conversions((of.oid, of.name), of.handlers.0, of.handlers.1, "iiii", &[]);
    }
    add_conversions((2277, "anyarray"), "array_", [750, 751, 2400, 2401], "ssss", &[OID, INTEGER]);
    add_conversions((3831, "anyrange"), "range_", RANGES[0].range.handlers.1, "ssss", &[OID, INTEGER]);
    add_conversions((4537, "anymultirange"), "multirange_", RANGES[0].multirange.handlers.1, "ssss", &[OID, INTEGER]);
    add_conversions((3500, "anyenum"), "enum_", [3506, 3507, 3532, 3533], "ssss", &[OID]);
    for (ty, oid) in MODIFIERS {
        add(oid, &format!("{}typmodin", ty.name()), &[(1263, "cstring[]")], INTEGER, "i");
        add(if ty == VARBIT.ty() { 2921 } else { oid + 1 }, &format!("{}typmodout", ty.name()), &[INTEGER], CSTRING, "i");
    }
    for (of, (canonical, difference)) in RANGES.iter().zip([(Some(3914), 3922), (Some(3928), 3923), (None, 3924), (Some(3915), 3925), (None, 3929), (None, 3930)]) {
        let (range, element) = ((of.range.ty().oid(), of.range.ty().name()), of.element.to_string());
        add(difference, &format!("{}_subdiff", range.1), &[(of.element.oid(), element.as_str()); 2], (701, "double precision"), "i");
        if let Some(oid) = canonical {
            add(oid, &format!("{}_canonical", range.1), &[range], range, "i");
        }
    }
    for (name, (ty, text)) in BTreeSet::from_iter(operator_classes().map(|class| comparison(&class.1, class.2))) {
        add(signature_oid(&name, [ty; 2].into_iter()), &name, &[(ty, text.as_str()); 2], INTEGER, "i");
    }
    add(219, "float8mi", &[(701, "double precision"); 2], (701, "double precision"), "i");
    add(2597, "domain_in", &[CSTRING, OID, INTEGER], (2276, "\"any\""), "s");
    add(2598, "domain_recv", &[INTERNAL, OID, INTEGER], (2276, "\"any\""), "s");
    add(3816, "array_typanalyze", &[INTERNAL], (16, "boolean"), "s");
    add(6179, "array_subscript_handler", &[INTERNAL], INTERNAL, "i");
    add(6180, "raw_array_subscript_handler", &[INTERNAL], INTERNAL, "i");
    add(6098, "jsonb_subscript_handler", &[INTERNAL], INTERNAL, "i");
    add(3, "heap_tableam_handler", &[INTERNAL], (269, "table_am_handler"), "v");
    add(330, "bthandler", &[INTERNAL], (325, "index_am_handler"), "v");
    add(331, "hashhandler", &[INTERNAL], (325, "index_am_handler"), "v");
    add(332, "gisthandler", &[INTERNAL], (325, "index_am_handler"), "v");
    add(333, "ginhandler", &[INTERNAL], (325, "index_am_handler"), "v");
    add(334, "spghandler", &[INTERNAL], (325, "index_am_handler"), "v");
    add(335, "brinhandler", &[INTERNAL], (325, "index_am_handler"), "v");
    add(2246, "fmgr_internal_validator", &[OID], (2278, "void"), "s");
    // Some types have no binary form.
    all.retain(|of| of.oid != 0);
    all
});

/// The name of the function that orders the values of an operator class, and the type of its parameters.
pub(super) fn comparison(class: &str, type_oid: u32) -> (String, Described) {
    let polymorphic = |name: &str, oid: u32, ty: &str| (name.to_owned(), (oid, ty.to_owned()));
    let ty = match (class, Type::with_oid(type_oid)) {
        ("enum_ops", _) => return polymorphic("enum_cmp", 3500, "anyenum"),
        _ if class.ends_with("multirange_ops") => {
            return polymorphic("multirange_cmp", 4537, "anymultirange");
        }
        _ if class.ends_with("range_ops") => return polymorphic("range_cmp", 3831, "anyrange"),
        ("array_ops", _) | (_, None | Some(Type::Int2Vector)) => {
            return polymorphic("btarraycmp", 2277, "anyarray");
        }
        ("cidr_ops", _) => INET.ty(),
        (_, Some(Type::Varchar | Type::Unknown)) => Type::Text,
        (_, Some(ty)) if ty.is_object_name() => Type::Oid,
        (_, Some(ty)) => ty,
    };
    let stem = ty.name();
    let name = match stem {
        _ if class.ends_with("_pattern_ops") => format!("bt{stem}_pattern_cmp"),
        "bool" | "char" | "float4" | "float8" | "int2" | "int4" | "int8" | "name" | "oid"
        | "oidvector" | "record" | "text" | "tid" => format!("bt{stem}cmp"),
        "bit" | "bpchar" | "bytea" | "varbit" | "xid8" => format!("{stem}cmp"),
        "inet" => "network_cmp".to_owned(),
        "money" => "cash_cmp".to_owned(),
        _ => format!("{stem}_cmp"),
    };
    (name, (ty.oid(), ty.to_string()))
}

/// The OID of the handler with this name.
pub(super) fn handler_oid(name: &str) -> Option<u32> {
    static OIDS: LazyLock<FxHashMap<&str, u32>> = LazyLock::new(|| {
        HANDLERS
            .iter()
            .map(|of| (of.name.as_str(), of.oid))
            .collect()
    });
    OIDS.get(name).copied()
}

/// A handler as a `regproc`. Any other name gives the value that stands for no function.
pub(super) fn handler(name: &str) -> Datum {
    match handler_oid(name) {
        Some(oid) => Datum::label(oid.into(), name.to_owned()),
        None => Datum::label(0, "-".to_owned()),
    }
}

/// A type's input, output, receive and send functions.
pub(super) fn conversions(ty: Type) -> [Datum; 4] {
    let stem = match ty {
        Type::Array(_) => "array_",
        Type::Enum(_) => "enum_",
        Type::User(_) if ty.as_domain().is_some() => {
            let [_, output, _, send] = conversions(ty.base());
            return [handler("domain_in"), output, handler("domain_recv"), send];
        }
        Type::User(_) if ty.is_multirange() => "multirange_",
        Type::User(_) if ty.is_user_range() => "range_",
        Type::User(_) => "record_",
        Type::Custom(of) => of.handlers.0,
        _ => CONVERSIONS
            .iter()
            .find(|of| of.0 == ty)
            .map_or("", |of| of.1),
    };
    ["in", "out", "recv", "send"].map(|job| handler(&format!("{stem}{job}")))
}

/// The functions that read and show the modifier of a type, or of its elements.
pub(super) fn modifier_handlers(ty: Type) -> [Datum; 2] {
    let scalar = ty.scalar();
    // An enum may have the name of a built-in type.
    let stem = if scalar.is_defined() {
        ""
    } else {
        scalar.name()
    };
    ["typmodin", "typmodout"].map(|job| handler(&format!("{stem}{job}")))
}

pub(super) fn subscript_handler(ty: Type) -> Datum {
    handler(match ty.vector_as_array() {
        Type::Array(_) => "array_subscript_handler",
        Type::Name => "raw_array_subscript_handler",
        Type::Jsonb => "jsonb_subscript_handler",
        _ => "",
    })
}
