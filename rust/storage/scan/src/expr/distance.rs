//! The functions on stored vectors. Their constant arguments are the codes of `aurora_vector`.

use aurora_vector::{Element, Shape, Space};

use super::error::EvalError;

pub(crate) fn space_of(code: i128) -> Option<Space> {
    Space::from_code(code.try_into().ok()?)
}

pub(super) fn distance(a: &[u8], b: &[u8], space: i128) -> Result<f64, EvalError> {
    space_of(space)
        .and_then(|space| space.distance(a, b))
        .ok_or_else(|| {
            EvalError::out_of_range(
                "vectors with equal dimensions",
                format!("{} and {} bytes", a.len(), b.len()),
            )
        })
}

pub(super) fn is_vector(bytes: &[u8], element: i128, dimensions: i128) -> bool {
    let dimensions = u32::try_from(dimensions).ok().filter(|count| *count > 0);
    Element::ALL.into_iter().any(|own| {
        own as i128 == element
            && Shape {
                element: own,
                dimensions,
            }
            .admits(bytes)
    })
}
