//! `LIKE` in a collation. It compares one character with one character, and trailing spaces count.

use super::Order;
use super::weights::Table;

/// After a `%`, so many characters of the pattern choose the places at which a match is tried.
const PROBES: usize = 3;
/// The places that are tested at once. The compiler turns that loop into vector instructions.
const BLOCK: usize = 32;
/// The steps between two calls of `goes_on`.
const REPORTED_STEPS: usize = 1 << 16;

/// A test that passes all ASCII characters which equal one of the pattern. For `a` it ignores the bit of the case.
#[derive(Clone, Copy)]
struct Probe {
    ignored: u8,
    value: u8,
}

impl Probe {
    const ANY: Probe = Probe {
        ignored: u8::MAX,
        value: u8::MAX,
    };

    fn of(table: &Table, char: char) -> Probe {
        let mut wanted = 0;
        table.encode(char.encode_utf8(&mut [0; 4]), |lead, _| wanted = lead);
        let (mut in_all, mut in_any) = (u8::MAX, 0);
        for code in memchr::memchr_iter(wanted, &table.ascii_bytes) {
            (in_all, in_any) = (in_all & code as u8, in_any | code as u8);
        }
        Probe {
            ignored: in_any & !in_all,
            value: in_any,
        }
    }

    /// Any other character may be equal too, and moves those after it.
    #[inline]
    fn passes(self, byte: u8, later_pass: bool) -> bool {
        !byte.is_ascii() | ((byte | self.ignored == self.value) & later_pass)
    }
}

fn probes(table: Option<&Table>, pattern: &str) -> [Probe; PROBES] {
    let mut literals = pattern
        .chars()
        .take_while(|char| !matches!(char, '%' | '_' | '\\'));
    std::array::from_fn(|_| {
        table
            .zip(literals.next())
            .map_or(Probe::ANY, |(table, char)| Probe::of(table, char))
    })
}

/// Drops the characters of a text before the first at which a match may begin.
fn skip(text: &str, [first, second, third]: [Probe; PROBES]) -> &str {
    let may_begin = |bytes: &[u8; BLOCK + PROBES], at: usize| {
        first.passes(
            bytes[at],
            second.passes(bytes[at + 1], third.passes(bytes[at + 2], true)),
        )
    };
    let mut skipped = 0;
    while let Some(bytes) = text.as_bytes()[skipped..].first_chunk() {
        if (0..BLOCK).fold(0, |any, at| any | u8::from(may_begin(bytes, at))) != 0 {
            return &text[skipped + (0..BLOCK).take_while(|at| !may_begin(bytes, *at)).count()..];
        }
        skipped += BLOCK;
    }
    text[skipped..]
        .trim_start_matches(|char: char| char.is_ascii() && !first.passes(char as u8, true))
}

impl Order {
    /// Whether a text matches a pattern whose escape character is the backslash. [`Order::ICU`] compares code points.
    ///
    /// A long search reports its steps to `goes_on`, and gives `None` if that returns false.
    pub fn like(
        self,
        text: &str,
        pattern: &str,
        goes_on: &mut dyn FnMut(usize) -> bool,
    ) -> Option<bool> {
        let levels = self.levels();
        // These orders give one weight to all characters beyond the basic plane, but `LIKE` tells them apart.
        let is_of_unicode_4 = (224..246).contains(&self.number());
        let are_equal = |a: char, b: char| {
            a == b
                || !levels.is_empty()
                    && levels
                        .iter()
                        .all(|table| table.weights(a) == table.weights(b))
                    && !(is_of_unicode_4 && a.max(b) > '\u{FFFF}')
        };
        let (mut text, mut pattern) = (text.chars(), pattern.chars());
        // Only the latest `%` ever has to take more. This has the text and the pattern after it.
        let (mut wildcard, mut steps) = (None, 0_usize);
        loop {
            steps += 1;
            if steps.is_multiple_of(REPORTED_STEPS) && !goes_on(REPORTED_STEPS) {
                return None;
            }
            let is_match = match pattern.next() {
                Some('%') if pattern.as_str().is_empty() => return Some(true),
                Some('%') => {
                    wildcard = Some((
                        text.clone(),
                        pattern.clone(),
                        probes(levels.first(), pattern.as_str()),
                    ));
                    true
                }
                wanted => match (wanted, text.next()) {
                    (_, None) => return Some(wanted.is_none()),
                    (None, _) => false,
                    (Some('_'), _) => true,
                    // A final backslash stands for itself.
                    (Some('\\'), Some(found)) => are_equal(pattern.next().unwrap_or('\\'), found),
                    (Some(wanted), Some(found)) => are_equal(wanted, found),
                },
            };
            if !is_match {
                let Some((rest, after, probes)) = &mut wildcard else {
                    return Some(false);
                };
                rest.next();
                if rest.as_str().as_bytes().first().is_some_and(u8::is_ascii) {
                    *rest = skip(rest.as_str(), *probes).chars();
                }
                (text, pattern) = (rest.clone(), after.clone());
            }
        }
    }
}
