//! Splits a script into statements. Unlike the tokenizer, it accepts text that ends inside a string or a comment.

/// The complete statements, each with its semicolon, and the rest of the text.
pub fn split(text: &str) -> (Vec<&str>, &str) {
    let bytes = text.as_bytes();
    let (mut statements, mut start, mut at) = (Vec::new(), 0, 0);
    while let Some(length) = token_length(&bytes[at..]) {
        let is_end = bytes[at] == b';';
        at += length;
        if is_end {
            statements.push(&text[start..at]);
            start = at;
        }
    }
    (statements, &text[start..])
}

/// The length of the first string, comment, word or other byte. `None` if the text ends before it does.
fn token_length(bytes: &[u8]) -> Option<usize> {
    let is_letter = |byte: &u8| byte.is_ascii_alphabetic() || *byte == b'_' || !byte.is_ascii();
    let is_in_name = |byte: &u8| is_letter(byte) || byte.is_ascii_digit();
    match bytes {
        [] => None,
        [b'-', b'-', ..] => bytes.iter().position(|byte| matches!(byte, b'\n' | b'\r')),
        [b'/', b'*', ..] => comment_length(bytes),
        // A doubled quote reads as two strings in a row.
        [quote @ (b'\'' | b'"'), rest @ ..] => {
            Some(rest.iter().position(|byte| byte == quote)? + 2)
        }
        [b'e' | b'E', b'\'', ..] => escape_string_length(bytes),
        [b'$', rest @ ..] if !rest.first().is_some_and(u8::is_ascii_digit) => {
            let name = rest.iter().take_while(|byte| is_in_name(byte)).count();
            if rest.get(name) != Some(&b'$') {
                return Some(1);
            }
            let (tag, body) = bytes.split_at(name + 2);
            Some(
                body.windows(tag.len())
                    .position(|end| end[0] == b'$' && end == tag)?
                    + 2 * tag.len(),
            )
        }
        [first, ..] if is_letter(first) => Some(
            bytes
                .iter()
                .take_while(|byte| is_in_name(byte) || **byte == b'$')
                .count(),
        ),
        _ => Some(1),
    }
}

fn comment_length(bytes: &[u8]) -> Option<usize> {
    let (mut at, mut depth) = (2, 1);
    while depth > 0 {
        (at, depth) = match bytes.get(at..at + 2)? {
            b"/*" => (at + 2, depth + 1),
            b"*/" => (at + 2, depth - 1),
            _ => (at + 1, depth),
        };
    }
    Some(at)
}

fn escape_string_length(bytes: &[u8]) -> Option<usize> {
    let mut at = 2;
    loop {
        at += match bytes.get(at..)? {
            [] => return None,
            [b'\\', ..] | [b'\'', b'\'', ..] => 2,
            [b'\'', ..] => return Some(at + 1),
            _ => 1,
        };
    }
}
