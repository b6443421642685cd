//! The types that the catalog lists although no value has them: pseudo-types, and the base types that statements refuse.
//!
//! Tools name them in conditions such as `atttypid = 'xml'::regtype`.

use aurora_datum::{Type, quoted};
use aurora_sql_catalog::PG_CATALOG;

use super::handlers::{conversions, handler, subscript_handler};
use super::oids::{CATALOG_SCHEMA, OWNER};
use super::rows::{Rows, row};

pub(super) struct ValuelessType {
    pub oid: u32,
    /// 0 if there is none, as for `element_oid`.
    array_oid: u32,
    element_oid: u32,
    pub name: &'static str,
    length: i16,
    /// Its `typcategory`, `typalign` and `typstorage`.
    letters: &'static str,
    /// The stem of the names of its input, output, receive and send functions, and their OIDs.
    pub handlers: (&'static str, [u32; 4]),
}

const fn base(
    [oid, array_oid, element_oid]: [u32; 3],
    name: &'static str,
    length: i16,
    letters: &'static str,
    handlers: (&'static str, [u32; 4]),
) -> ValuelessType {
    ValuelessType {
        oid,
        array_oid,
        element_oid,
        name,
        length,
        letters,
        handlers,
    }
}

const fn pseudo(oid: u32, name: &'static str, length: i16) -> ValuelessType {
    let letters = match length {
        4 => "Pip",
        -1 => "Pdx",
        _ => "Pdp",
    };
    base([oid, 0, 0], name, length, letters, ("", [0; 4]))
}

#[rustfmt::skip]
pub(super) const ALL: &[ValuelessType] = &[
    base([29, 1012, 0], "cid", 4, "Uip", ("cid", [52, 53, 2442, 2443])),
    base([142, 143, 0], "xml", -1, "Uix", ("xml_", [2893, 2894, 2898, 2899])),
    base([194, 0, 0], "pg_node_tree", -1, "Zix", ("pg_node_tree_", [195, 196, 197, 198])),
    base([600, 1017, 701], "point", 16, "Gdp", ("point_", [117, 118, 2428, 2429])),
    base([601, 1018, 600], "lseg", 32, "Gdp", ("lseg_", [119, 120, 2480, 2481])),
    base([602, 1019, 0], "path", -1, "Gdx", ("path_", [121, 122, 2482, 2483])),
    base([603, 1020, 600], "box", 32, "Gdp", ("box_", [123, 124, 2484, 2485])),
    base([604, 1027, 0], "polygon", -1, "Gdx", ("poly_", [347, 348, 2486, 2487])),
    base([628, 629, 701], "line", 24, "Gdp", ("line_", [1490, 1491, 2488, 2489])),
    base([718, 719, 0], "circle", 24, "Gdp", ("circle_", [1450, 1451, 2490, 2491])),
    base([1033, 1034, 0], "aclitem", 16, "Udp", ("aclitem", [1031, 1032, 0, 0])),
    base([2970, 2949, 0], "txid_snapshot", -1, "Udx", ("txid_snapshot_", [2939, 2940, 2941, 2942])),
    base([3361, 0, 0], "pg_ndistinct", -1, "Zix", ("pg_ndistinct_", [3355, 3356, 3357, 3358])),
    base([3402, 0, 0], "pg_dependencies", -1, "Zix", ("pg_dependencies_", [3404, 3405, 3406, 3407])),
    base([3642, 3644, 0], "gtsvector", -1, "Uip", ("gtsvector", [3646, 3647, 0, 0])),
    base([4600, 0, 0], "pg_brin_bloom_summary", -1, "Zix", ("brin_bloom_summary_", [4596, 4597, 4598, 4599])),
    base([4601, 0, 0], "pg_brin_minmax_multi_summary", -1, "Zix", ("brin_minmax_multi_summary_", [4638, 4639, 4640, 4641])),
    base([5017, 0, 0], "pg_mcv_list", -1, "Zix", ("pg_mcv_list_", [5018, 5019, 5020, 5021])),
    base([5038, 5039, 0], "pg_snapshot", -1, "Udx", ("pg_snapshot_", [5055, 5056, 5057, 5058])),
    base([2275, 1263, 0], "cstring", -2, "Pcp", ("", [0; 4])),
    pseudo(32, "pg_ddl_command", 8), pseudo(269, "table_am_handler", 4), pseudo(325, "index_am_handler", 4), pseudo(2276, "any", 4),
    pseudo(2277, "anyarray", -1), pseudo(2278, "void", 4), pseudo(2279, "trigger", 4), pseudo(2280, "language_handler", 4),
    pseudo(2281, "internal", 8), pseudo(2283, "anyelement", 4), pseudo(2776, "anynonarray", 4), pseudo(3115, "fdw_handler", 4),
    pseudo(3310, "tsm_handler", 4), pseudo(3500, "anyenum", 4), pseudo(3831, "anyrange", -1), pseudo(3838, "event_trigger", 4),
    pseudo(4537, "anymultirange", -1), pseudo(4538, "anycompatiblemultirange", -1), pseudo(5077, "anycompatible", 4),
    pseudo(5078, "anycompatiblearray", -1), pseudo(5079, "anycompatiblenonarray", 4), pseudo(5080, "anycompatiblerange", -1),
];

/// Their rows in `pg_type`, and those of their array types.
#[rustfmt::skip]
pub(super) fn rows() -> Rows {
    const DEFAULT_COLLATION: u32 = 100;
    let (mut rows, none, texts) = (Rows::new(), handler(""), Type::Array(&Type::Text));
    for ValuelessType { oid, array_oid, element_oid, name, length, letters, handlers } in ALL {
        let (category, alignment, storage) = (&letters[..1], &letters[1..2], &letters[2..]);
        let delimiter = if *name == "box" { ";" } else { "," };
        let subscript = handler(if *element_oid == 0 { "" } else { "raw_array_subscript_handler" });
        let [input, output, receive, send] = ["in", "out", "recv", "send"].map(|job| handler(&format!("{}{job}", handlers.0)));
        rows.push(row![
            oid, name, CATALOG_SCHEMA, OWNER, length, (1..=8).contains(length), if category == "P" { "p" } else { "b" }, category, false,
            true, delimiter, 0, subscript, element_oid, array_oid, input, output, receive, send, none, none, none, alignment, storage,
            false, 0, -1, 0, if category == "Z" { DEFAULT_COLLATION } else { 0 }, (), (), (),
        ]);
        if *array_oid != 0 {
            let [input, output, receive, send] = conversions(texts);
            rows.push(row![
                array_oid, format!("_{name}"), CATALOG_SCHEMA, OWNER, -1, false, "b", "A", false, true, delimiter, 0, subscript_handler(texts),
                oid, 0, input, output, receive, send, none, none, handler("array_typanalyze"), if alignment == "d" { "d" } else { "i" }, "x",
                false, 0, -1, 0, 0, (), (), (),
            ]);
        }
    }
    rows
}

/// The name of such a type, or of its array type.
pub(super) fn name_of(oid: u32) -> Option<String> {
    let is_it = |of: &&ValuelessType| oid != 0 && (of.oid == oid || of.array_oid == oid);
    let of = ALL.iter().find(is_it)?;
    Some(quoted(of.name) + if of.oid == oid { "" } else { "[]" })
}

/// The OID of such a type, or of its array type.
pub fn oid_of(parts: &[String], is_array: bool) -> Option<u32> {
    let name = match parts {
        [name] => name,
        [schema, name] if schema == PG_CATALOG => name,
        _ => return None,
    };
    let (name, is_array) =
        (name.strip_prefix('_')).map_or((name.as_str(), is_array), |element| (element, true));
    let of = ALL.iter().find(|of| of.name == name)?;
    Some(if is_array { of.array_oid } else { of.oid }).filter(|oid| *oid != 0)
}
