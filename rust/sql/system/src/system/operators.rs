//! Operators and casts. No function of `pg_proc` implements the built-in ones, so the columns that would name one are 0.

use std::sync::LazyLock;

use aurora_datum::{Coercion, Datum, Type, built_in_functions, coercion};
use aurora_sql_catalog::routines::CastContext;
use aurora_sql_catalog::{RoutineKind, signature_oid};

use super::directory::Directory;
use super::handlers::{comparison, handler};
use super::oids::{BTREE, CATALOG_SCHEMA, OWNER, PG_CAST, PG_OPERATOR};
use super::procedures::Defined;
use super::rows::{Declaration, Rows, relation, row};
use super::select;
use super::types::operator_classes;

/// The OIDs in `pg_amop`, `pg_amproc` and `pg_cast` count from here, and change between releases.
const FIRST_OID: u32 = 10_000;

/// In the order of a B-tree's strategies, each with its commutator and its negator.
const COMPARISONS: [[&str; 3]; 6] = [
    ["<", ">", ">="],
    ["<=", ">=", ">"],
    ["=", "=", "<>"],
    [">=", "<=", "<"],
    [">", "<", "<="],
    ["<>", "<>", "="],
];

const ANY_ARRAY: u32 = 2277;
const ANY_ENUM: u32 = 3500;

/// The OIDs of two types, and PostgreSQL's OID of `=` between them.
#[rustfmt::skip]
const EQUALITIES: [(u32, u32, u32); 19] = [
    (16, 16, 91), (17, 17, 1955), (20, 20, 410), (20, 21, 1868), (20, 23, 416), (21, 20, 1862), (21, 21, 94), (21, 23, 532),
    (23, 20, 15), (23, 21, 533), (23, 23, 96), (25, 25, 98), (1042, 1042, 1054), (1082, 1082, 1093), (1114, 1114, 2060),
    (1184, 1184, 1320), (1700, 1700, 1752), (2950, 2950, 2972), (ANY_ENUM, ANY_ENUM, 3516),
];

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    relation(PG_OPERATOR, "pg_operator",
        "oid:oid oprname:name oprnamespace:oid oprowner:oid oprkind:\"char\" oprcanmerge:bool oprcanhash:bool \
         oprleft:oid oprright:oid oprresult:oid oprcom:oid oprnegate:oid oprcode:regproc oprrest:regproc \
         oprjoin:regproc",
        |d| OPERATORS.iter().map(Operator::row).chain(d.operations(RoutineKind::Operator).map(defined_operator)).collect()),
    relation(2602, "pg_amop",
        "oid:oid amopfamily:oid amoplefttype:oid amoprighttype:oid amopstrategy:int2 amoppurpose:\"char\" amopopr:oid \
         amopmethod:oid amopsortfamily:oid",
        strategies),
    relation(2603, "pg_amproc",
        "oid:oid amprocfamily:oid amproclefttype:oid amprocrighttype:oid amprocnum:int2 amproc:regproc",
        support_functions),
    relation(PG_CAST, "pg_cast",
        "oid:oid castsource:oid casttarget:oid castfunc:oid castcontext:\"char\" castmethod:\"char\"",
        |d| casts().into_iter().chain(d.operations(RoutineKind::Cast).map(defined_cast)).collect()),
    // The executor has the rows.
    relation(2600, "pg_aggregate",
        "aggfnoid:regproc aggkind:\"char\" aggnumdirectargs:int2 aggtransfn:regproc aggfinalfn:regproc \
         aggcombinefn:regproc aggserialfn:regproc aggdeserialfn:regproc aggmtransfn:regproc aggminvtransfn:regproc \
         aggmfinalfn:regproc aggfinalextra:bool aggmfinalextra:bool aggfinalmodify:\"char\" aggmfinalmodify:\"char\" \
         aggsortop:oid aggtranstype:oid aggtransspace:int4 aggmtranstype:oid aggmtransspace:int4 agginitval:text \
         aggminitval:text",
        |_| Vec::new()),
];

pub struct Operator {
    pub oid: u32,
    pub name: &'static str,
    /// The OIDs of the operands' types. A prefix operator has 0 on the left.
    pub operands: [u32; 2],
    result: u32,
}

/// Sorted by name and operands.
pub static OPERATORS: LazyLock<Vec<Operator>> = LazyLock::new(|| {
    let mut all = Vec::new();
    let comparable = Type::built_in().filter(|ty| ty.is_comparable() && *ty != Type::Unknown);
    let pairs = comparable
        .map(compared_as)
        .chain([ANY_ARRAY])
        .map(|ty| [ty; 2]);
    for operands in pairs.chain(EQUALITIES.map(|of| [of.0, of.1])) {
        all.extend(COMPARISONS.map(|[name, ..]| (name, operands, Type::Bool.oid())));
    }
    for of in built_in_functions() {
        if of.extension.is_some() || of.name.contains(char::is_alphabetic) {
            continue;
        }
        let operands = match of.parameter_lists().next().as_deref() {
            Some([right]) => [0, right.0],
            Some([left, right]) => [left.0, right.0],
            _ => continue,
        };
        all.push((of.name, operands, of.result_type().0));
    }
    all.sort_unstable();
    all.dedup_by_key(|of| (of.0, of.1));
    let numbered = all.into_iter().map(|(name, operands, result)| {
        let fixed = EQUALITIES
            .iter()
            .find(|of| name == "=" && [of.0, of.1] == operands);
        let oid = fixed.map_or(signature_oid(name, operands.into_iter()), |of| of.2);
        Operator {
            oid,
            name,
            operands,
            result,
        }
    });
    numbered.collect()
});

/// The OID of the type whose operators compare the values of this one.
fn compared_as(ty: Type) -> u32 {
    match ty {
        Type::Varchar => Type::Text.oid(),
        Type::Array(_) => ANY_ARRAY,
        Type::Enum(_) => ANY_ENUM,
        _ if ty.is_object_name() => Type::Oid.oid(),
        _ => ty.oid(),
    }
}

fn find(name: &str, operands: [u32; 2]) -> Option<u32> {
    let at = OPERATORS.binary_search_by(|of| of.name.cmp(name).then(of.operands.cmp(&operands)));
    Some(OPERATORS[at.ok()?].oid)
}

/// The OID of an operator between two values of one type.
pub(super) fn on_type(name: &str, ty: Type) -> u32 {
    let family = if ty.is_multirange() {
        "anymultirange"
    } else {
        "anyrange"
    };
    let of_range = || {
        find(
            name,
            [ty.range_type()
                .and(aurora_datum::Declared::pseudo(family))?
                .oid(); 2],
        )
    };
    find(name, [compared_as(ty.base()); 2])
        .or_else(of_range)
        .unwrap_or(0)
}

/// The OID of `=` between two types. Without such an operator, the right one is cast to the left one.
pub(super) fn equality(left: Type, right: Type) -> u32 {
    let (left, right) = (compared_as(left), compared_as(right));
    find("=", [left, right])
        .or(find("=", [left; 2]))
        .unwrap_or(0)
}

impl Operator {
    #[rustfmt::skip]
    fn row(&self) -> Vec<Datum> {
        let ([left, right], is_equality) = (self.operands, self.name == "=");
        let names = COMPARISONS.iter().find(|of| of[0] == self.name);
        let related = |at: usize, operands| names.and_then(|of| find(of[at], operands)).unwrap_or(0);
        row![
            self.oid, self.name, CATALOG_SCHEMA, OWNER, if left == 0 { "l" } else { "b" }, is_equality, is_equality, left, right,
            self.result, related(1, [right, left]), related(2, [left, right]), handler(""), handler(""), handler(""),
        ]
    }
}

#[rustfmt::skip]
fn strategies(d: &Directory) -> Rows {
    let mut rows = Rows::new();
    for [family, ty, method] in select(d, "pg_opclass", ["opcfamily", "opcintype", "opcmethod"]) {
        let (Datum::Int(ty), true) = (ty, method == Datum::Int(BTREE.into())) else { continue };
        for (strategy, [name, ..]) in (1_i32..=5).zip(COMPARISONS) {
            let oid = FIRST_OID + rows.len() as u32;
            rows.extend(find(name, [ty as u32; 2]).map(|operator| row![oid, family, ty, ty, strategy, "s", operator, BTREE, 0]));
        }
    }
    rows
}

/// A B-tree needs only the first support function, which compares two values.
fn support_functions(d: &Directory) -> Rows {
    let is_installed = |ty: u32| Type::with_oid(ty).is_none() || d.type_with(ty).is_some();
    let classes = (FIRST_OID..)
        .zip(operator_classes())
        .filter(|(_, class)| is_installed(class.2));
    let rows = classes.map(|(oid, (family, name, ty, _))| {
        row![oid, family, ty, ty, 1, handler(&comparison(name, *ty).0)]
    });
    rows.collect()
}

/// As in PostgreSQL, the casts that every type has through its text are left out.
fn casts() -> Rows {
    let types = || Type::built_in().filter(|ty| *ty != Type::Unknown);
    let mut rows = Rows::new();
    for (from, to) in types().flat_map(|from| types().map(move |to| (from, to))) {
        let context = match coercion(from, to).filter(|_| from != to) {
            None => continue,
            Some(Coercion::Implicit) => "i",
            _ if from.is_string() != to.is_string() => continue,
            Some(Coercion::Assignment) => "a",
            Some(Coercion::Explicit) => "e",
        };
        let method = if compared_as(from) == compared_as(to) {
            "b"
        } else {
            "f"
        };
        let oid = FIRST_OID + rows.len() as u32;
        rows.push(row![oid, from.oid(), to.oid(), 0, context, method]);
    }
    rows
}

#[rustfmt::skip]
fn defined_operator(of: Defined<'_>) -> Vec<Datum> {
    let (Defined { d, object, routine }, [left, right]) = (of, of.operands());
    let function = routine.callees().pop().and_then(|oid| Some(Datum::label(oid.into(), d.routine(oid)?.name())));
    row![
        object.oid, object.name.name, d.schema_oid(&object.name), object.rights.owner, if left == 0 { "l" } else { "b" }, false,
        false, left, right, of.type_oid(routine.result), 0, 0, function, handler(""), handler(""),
    ]
}

fn defined_cast(of: Defined<'_>) -> Vec<Datum> {
    let context = match of.routine.cast_context {
        Some(CastContext::Implicit) => "i",
        Some(CastContext::Assignment) => "a",
        _ => "e",
    };
    let (function, method) = of
        .routine
        .callees()
        .pop()
        .map_or((0, "i"), |oid| (oid, "f"));
    let [source, target] = of.operands();
    row![of.object.oid, source, target, function, context, method]
}
