//! The options of `hnsw` and `ivfflat` indexes, with pgvector's defaults and limits.

use aurora_datum::index::OperatorClass;
use aurora_datum::{Error, Modifier, Result, SqlState};
use aurora_sql_catalog::tuning;
use aurora_sql_syntax::error::fail;
use aurora_vector::{Element, IndexOptions, Method};

/// `modifier` is that of the indexed value, and `parameters` have been validated one by one.
pub(in crate::schema) fn vector_options(
    class: &OperatorClass,
    modifier: Modifier,
    parameters: Option<&str>,
) -> Result<IndexOptions> {
    let name = class.method;
    let space = class
        .space()
        .ok_or_else(|| Error::unsupported(format!("the index method {name}")))?;
    let (Modifier::Dimensions(dimensions) | Modifier::Bits(dimensions)) = modifier else {
        let error = Error::new(
            SqlState::INVALID_PARAMETER_VALUE,
            "column does not have dimensions",
        );
        return Err(error.with_hint(format!("Declare them, as in {}(3).", class.input)));
    };
    let most = match space.element {
        Element::Float32 => 2000,
        Element::Float16 => 4000,
        Element::Bit => 64_000,
        Element::Sparse => u32::MAX,
    };
    if dimensions > most {
        return fail(
            SqlState::PROGRAM_LIMIT_EXCEEDED,
            format!("column cannot have more than {most} dimensions for {name} index"),
        );
    }
    let option = |name: &str, default: u16| {
        let given =
            tuning::parameters(parameters.unwrap_or_default()).find(|(own, _)| *own == name);
        given
            .and_then(|(_, value)| value.trim().parse::<f64>().ok())
            .map_or(default, |number| number.round() as u16)
    };
    let method = match (name, option("m", 16), option("ef_construction", 64)) {
        ("ivfflat", ..) => Method::IvfFlat {
            lists: option("lists", 100),
        },
        (_, m, ef_construction) if ef_construction >= 2 * m => Method::Hnsw { m, ef_construction },
        _ => {
            return fail(
                SqlState::INVALID_PARAMETER_VALUE,
                "ef_construction must be greater than or equal to 2 * m",
            );
        }
    };
    Ok(IndexOptions {
        space,
        dimensions,
        method,
    })
}
