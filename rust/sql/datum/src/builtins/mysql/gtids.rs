//! Sets of global transaction ids.

use crate::error::{Error, Result};
use crate::function::{Declaration, scalar};
use crate::gtid::GtidSet;
use crate::identifier::truncated;
use crate::value::Datum;

const MALFORMED_SET: u16 = 1772;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("gtid_subtract(text, text) text", |_, a| {
        Ok(Datum::text(difference(a)?.to_string().replace(',', ",\n")))
    }),
    scalar("gtid_subset(text, text) bool", |_, a| {
        Ok(Datum::Bool(difference(a)?.servers().len() == 0))
    }),
];

fn difference(a: &[Datum]) -> Result<GtidSet> {
    let set = |text: &str| {
        GtidSet::parse(text).ok_or_else(|| {
            let message = format!(
                "malformed GTID set specification '{}'; write UUID:first-last, without a tag",
                truncated(text, 200)
            );
            Error::invalid_parameter(message).mysql(MALFORMED_SET)
        })
    };
    Ok(set(a[0].str())?.without(&set(a[1].str())?))
}
