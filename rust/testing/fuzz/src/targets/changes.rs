//! What a region replica receives from its source.

use std::collections::BTreeMap;

use aurora_engine::{
    LogEntry, LogReply, LogRequest, Malformed, decode_definitions, decode_row_changes,
};

use super::Target;

/// The replies for the entries of the stored sample of format 5, and for the definition that they refer to.
const ENTRIES: &[u8] = include_bytes!("../../../../../tests/data/formats/5/entries.reply");
const DEFINITIONS: &[u8] = include_bytes!("../../../../../tests/data/formats/5/definitions.reply");

fn values(reply: &[u8]) -> Vec<Vec<u8>> {
    let mut values = BTreeMap::<i64, Vec<u8>>::new();
    for chunk in LogReply::decode(reply).unwrap_or_default().chunks {
        values.entry(chunk.id).or_default().extend(chunk.bytes);
    }
    values.into_values().collect()
}

pub fn targets() -> Vec<Target> {
    let definitions = values(DEFINITIONS);
    let table = decode_definitions(&definitions[0]).expect("a stored sample")[0].clone();
    let mut samples = vec![ENTRIES.to_vec(), LogRequest::Entries(7, 1).encode()];
    samples.extend(values(ENTRIES).into_iter().chain(definitions));
    let read = move |bytes: &[u8]| {
        let _ = (
            LogRequest::decode(bytes),
            LogReply::decode(bytes),
            decode_definitions(bytes),
        );
        let _ = decode_row_changes(&table, bytes);
        let _ = LogEntry::decode(1, bytes, |_, _| Ok::<_, Malformed>(table.clone()));
    };
    vec![Target::new("change log", samples, read)]
}
