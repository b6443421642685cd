//! The orders of MySQL's collations. Indexes store their sort keys, so those must never change.
//!
//! | module | contents |
//! |---|---|
//! | `weights` | the weights of characters |
//! | `like` | `LIKE` |
//! | `icu` | the one order that earlier releases had |

pub mod icu;
mod like;
mod weights;

use std::sync::OnceLock;

use weights::Table;

/// Each has the number of a collation with that order, the tables of its levels, and whether it ignores trailing spaces.
const ORDERS: [(u16, &[&str], bool); 27] = [
    (0, &[], false),
    (46, &[], true),
    (255, &["0900"], false),
    (246, &["unicode_520"], true),
    (224, &["unicode"], true),
    (45, &["general"], true),
    (305, &["0900", "0900_accents"], false),
    (278, &["0900", "0900_accents", "0900_case"], false),
    (47, &["latin1_bin"], true),
    (8, &["latin1_swedish_ci"], true),
    (48, &["latin1_general_ci"], true),
    (49, &["latin1_general_cs"], true),
    (5, &["latin1_german1_ci"], true),
    (15, &["latin1_danish_ci"], true),
    (94, &["latin1_spanish_ci"], true),
    (225, &["icelandic"], true),
    (226, &["latvian"], true),
    (227, &["romanian"], true),
    (228, &["slovenian"], true),
    (229, &["polish"], true),
    (230, &["estonian"], true),
    (231, &["spanish"], true),
    (232, &["swedish"], true),
    (233, &["turkish"], true),
    (240, &["persian"], true),
    (242, &["hungarian"], true),
    (244, &["german2"], true),
];

static LEVELS: [OnceLock<Vec<Table>>; ORDERS.len()] = [const { OnceLock::new() }; ORDERS.len()];

/// How a collation compares text. Collations of different character sets may share one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Order(u8);

/// Writes one level of a key.
///
/// With padding, a text compares as if endless spaces followed it, so `"a\t" < "a" = "a " < "a b"`. The key ends in the
/// byte of the space. A space within the text gets the byte below or above that, as the next other weight is.
struct KeyWriter {
    key: Vec<u8>,
    /// The byte of the space, if the order pads.
    space: Option<u8>,
    waiting_spaces: usize,
}

impl KeyWriter {
    #[inline]
    fn put(&mut self, lead: u8, rest: &[u8]) {
        match self.space {
            Some(space) if lead == space => return self.waiting_spaces += 1,
            Some(space) if self.waiting_spaces > 0 => {
                let byte = if lead < space { space - 1 } else { space + 1 };
                self.key.resize(
                    self.key.len() + std::mem::take(&mut self.waiting_spaces),
                    byte,
                );
            }
            _ => {}
        }
        self.key.push(lead);
        self.key.extend_from_slice(rest);
    }
}

impl Order {
    /// See [`icu`].
    pub const ICU: Order = Order(0);
    /// By code points, without trailing spaces.
    pub const PADDED_CODE_POINTS: Order = Order(1);

    /// The reverse of [`Order::number`].
    pub fn numbered(number: i128) -> Option<Order> {
        ORDERS
            .iter()
            .position(|of| i128::from(of.0) == number)
            .map(|at| Order(at as u8))
    }

    /// The number by which an expression names it.
    pub fn number(self) -> u16 {
        ORDERS[usize::from(self.0)].0
    }

    /// Whether it ignores trailing spaces.
    pub fn pads(self) -> bool {
        ORDERS[usize::from(self.0)].2
    }

    fn levels(self) -> &'static [Table] {
        let at = usize::from(self.0);
        LEVELS[at].get_or_init(|| ORDERS[at].1.iter().map(|name| Table::read(name)).collect())
    }

    /// Whether each character has one weight. It is otherwise in the Unicode Collation Algorithm, whose collations
    /// have the high numbers.
    fn is_simple(self) -> bool {
        (1..224).contains(&self.number())
    }

    fn first_level(self, text: &str) -> KeyWriter {
        let table = self.levels().first();
        let space = table.map_or(b' ' + 1, |table| table.ascii_bytes[usize::from(b' ')]);
        let mut writer = KeyWriter {
            key: Vec::with_capacity(text.len() + 1),
            space: self.pads().then_some(space),
            waiting_spaces: 0,
        };
        if let Some(table) = table.filter(|_| text.is_ascii()) {
            let weights = (text.bytes()).map(|byte| table.ascii_bytes[usize::from(byte & 0x7f)]);
            writer.key.extend(weights);
            // Only ignored characters and padding need more than this.
            if !writer.key.contains(&0) && writer.space.is_none_or(|of| !writer.key.contains(&of)) {
                return writer;
            }
            writer.key.clear();
        }
        match table {
            Some(table) => table.encode(text, |lead, rest| writer.put(lead, rest)),
            // UTF-8 does not use the highest bytes.
            None => text.bytes().for_each(|byte| {
                writer.put(byte + u8::from(byte >= b' ') + u8::from(byte > b' '), &[])
            }),
        }
        writer
    }

    /// The bytes by which a text compares.
    pub fn key(self, text: &str) -> Vec<u8> {
        if self == Order::ICU {
            return icu::key(text);
        }
        let mut writer = self.first_level(text);
        for table in self.levels().iter().skip(1) {
            writer.key.push(0);
            table.encode(text, |lead, rest| writer.put(lead, rest));
        }
        writer.key.extend(writer.space);
        writer.key
    }

    /// The beginning of the key of every text that begins with this one.
    pub fn key_start(self, text: &str) -> Vec<u8> {
        match self {
            Order::ICU => icu::key_start(text),
            _ => self.first_level(text).key,
        }
    }

    /// The keys that the first characters of the texts equal to `text` may have, up to `bytes_max` bytes. `start` is
    /// that many characters of `text` itself.
    ///
    /// Equal texts can differ in length, as `ß` and `ss` do. So their first characters may end anywhere in the key.
    pub fn prefix_keys(self, text: &str, start: &str, bytes_max: usize) -> Vec<Vec<u8>> {
        let mut keys = vec![self.key(start)];
        if !self.is_simple() && self.levels().len() <= 1 {
            let key = self.key(text);
            let (weights, end) = key.split_at(key.len() - usize::from(self.pads()));
            keys.extend(
                (0..=weights.len().min(bytes_max)).map(|count| [&weights[..count], end].concat()),
            );
        }
        keys
    }
}
