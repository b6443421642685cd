//! Removes `user:password@` from URLs before they are stored or shown.

/// Returns `text` with the user and password removed from every URL in it.
pub fn redact(text: &str) -> String {
    let mut pieces = text.split("://");
    let mut redacted = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        redacted.push_str("://");
        redacted.push_str(&piece[user_info_len(piece)..]);
    }
    redacted
}

/// The length of `user:password@` at the start of what follows a scheme.
fn user_info_len(rest: &str) -> usize {
    let url = rest.split(char::is_whitespace).next().unwrap_or_default();
    let authority = url.split(['/', '?']).next().unwrap_or_default();
    // Secret keys contain slashes, and people paste them unescaped. Detect that by a colon that no port follows.
    let after_colon = authority.rsplit_once(':').map(|(_, rest)| rest);
    let is_port = |text: &str| text.ends_with(']') || text.parse::<u16>().is_ok();
    let has_slash_in_password =
        !authority.contains('@') && after_colon.is_some_and(|text| !is_port(text));
    let searched = if has_slash_in_password {
        url
    } else {
        authority
    };
    searched.rfind('@').map_or(0, |at| at + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_users_and_passwords_are_removed() {
        for (text, redacted) in [
            ("s3://id:se/cr+et@b/p", "s3://b/p"),
            (
                "s3://b/p?endpoint=http://me:p@ss@host:9000&region=r",
                "s3://b/p?endpoint=http://host:9000&region=r",
            ),
            (
                "PUT http://me@host/a failed for me@example.org",
                "PUT http://host/a failed for me@example.org",
            ),
        ] {
            assert_eq!(redact(text), redacted);
        }
        for text in ["/a@b", "file:///a:b@c", "s3://b/a@c", "http://h:9000/a@b"] {
            assert_eq!(redact(text), text);
        }
    }
}
