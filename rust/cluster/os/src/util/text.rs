//! Formatting helpers for messages.

/// A count with its noun: "1 page", "2 pages".
pub fn plural(count: impl ToString, noun: &str) -> String {
    let count = count.to_string();
    format!("{count} {noun}{}", if count == "1" { "" } else { "s" })
}
