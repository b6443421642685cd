//! The patterns of databases in a grant. `_` stands for one byte and `%` for any number, unless a backslash precedes them.

#[derive(Clone, Copy, PartialEq, Eq)]
enum Piece {
    Byte(u8),
    One,
    Many,
}

fn pieces(pattern: &str) -> impl Iterator<Item = Piece> + Clone {
    let mut bytes = pattern.bytes();
    std::iter::from_fn(move || {
        Some(match bytes.next()? {
            b'\\' => Piece::Byte(bytes.next().unwrap_or(b'\\')),
            b'_' => Piece::One,
            b'%' => Piece::Many,
            byte => Piece::Byte(byte),
        })
    })
}

fn includes(
    mut pattern: impl Iterator<Item = Piece> + Clone,
    mut other: impl Iterator<Item = Piece> + Clone,
) -> bool {
    // Where to go on if the latest `%` must take one more piece.
    let mut retry = None;
    loop {
        let wanted = pattern.next();
        if wanted == Some(Piece::Many) {
            retry = Some((pattern.clone(), other.clone()));
            continue;
        }
        match (wanted, other.next()) {
            (None, None) => return true,
            (Some(Piece::One), Some(Piece::One | Piece::Byte(_))) => continue,
            (wanted, found) if wanted == found => continue,
            _ => {}
        }
        let Some((rest, taken)) = &mut retry else {
            return false;
        };
        if taken.next().is_none() {
            return false;
        }
        (pattern, other) = (rest.clone(), taken.clone());
    }
}

/// Whether a pattern matches the name of a database.
pub(super) fn matches(pattern: &str, name: &str) -> bool {
    includes(pieces(pattern), name.bytes().map(Piece::Byte))
}

/// Whether a pattern matches all that another one does.
pub(super) fn covers(pattern: &str, other: &str) -> bool {
    includes(pieces(pattern), pieces(other))
}

/// Of several patterns that match, only the one with the greatest rank counts.
pub(super) fn rank(pattern: &str) -> usize {
    let wildcard = pieces(pattern).position(|of| !matches!(of, Piece::Byte(_)));
    wildcard.map_or(usize::MAX, |at| at + usize::from(pattern != "%"))
}

/// The pattern that matches only this name.
pub fn escaped(name: &str) -> String {
    let name = name.replace('\\', "\\\\");
    name.replace('_', "\\_").replace('%', "\\%")
}

/// The name that a pattern spells.
pub(super) fn unescaped(pattern: &str) -> String {
    let bytes = pieces(pattern).map(|of| match of {
        Piece::Byte(byte) => byte,
        Piece::One => b'_',
        Piece::Many => b'%',
    });
    String::from_utf8_lossy(&Vec::from_iter(bytes)).into_owned()
}
