//! The extension `pg_trgm`, which compares texts by their groups of three characters.
//!
//! Each word is padded with two spaces in front and one behind, so `cat` has `"  c"`, `" ca"`, `"cat"` and `"at "`.

use std::cell::Cell;
use std::sync::Arc;

use aurora_unicode::lower_char;

use super::SearchSettings;
use super::checksum::checksum;
use super::tokens::is_alphanumeric;
use crate::error::{Result, SqlState, ensure};
use crate::function::{Declaration, scalar};
use crate::interrupt::{Pieces, spend};
use crate::time::Context;
use crate::value::Datum::{self, Bool, Float4};
use Measure::{StrictWord, Whole, Word};

#[rustfmt::skip]
pub(crate) const FUNCTIONS: &[Declaration] = &[
    scalar("similarity(text, text) float4 in=pg_trgm", |_, a| Whole.of(&a[0], &a[1]).map(Float4)),
    scalar("word_similarity(text, text) float4 in=pg_trgm", |_, a| Word.of(&a[0], &a[1]).map(Float4)),
    scalar("strict_word_similarity(text, text) float4 in=pg_trgm", |_, a| StrictWord.of(&a[0], &a[1]).map(Float4)),
    scalar("% similarity_op(text, text) bool stable in=pg_trgm", |c, a| Whole.is_met(c, &a[0], &a[1])),
    scalar("<% word_similarity_op(text, text) bool stable in=pg_trgm", |c, a| Word.is_met(c, &a[0], &a[1])),
    scalar("%>(text, text) bool stable in=pg_trgm", |c, a| Word.is_met(c, &a[1], &a[0])),
    scalar("<<% strict_word_similarity_op(text, text) bool stable in=pg_trgm", |c, a| StrictWord.is_met(c, &a[0], &a[1])),
    scalar("%>>(text, text) bool stable in=pg_trgm", |c, a| StrictWord.is_met(c, &a[1], &a[0])),
    scalar("<-> similarity_dist(text, text) float4 in=pg_trgm", |_, a| Whole.distance(&a[0], &a[1])),
    scalar("<<->(text, text) float4 in=pg_trgm", |_, a| Word.distance(&a[0], &a[1])),
    scalar("<->>(text, text) float4 in=pg_trgm", |_, a| Word.distance(&a[1], &a[0])),
    scalar("<<<->(text, text) float4 in=pg_trgm", |_, a| StrictWord.distance(&a[0], &a[1])),
    scalar("<->>>(text, text) float4 in=pg_trgm", |_, a| StrictWord.distance(&a[1], &a[0])),
    scalar("show_limit() float4 stable in=pg_trgm", |c, _| Ok(Float4(Whole.threshold(c) as f32))),
    scalar("show_trgm(text) text[] in=pg_trgm", show_trgm),
];

/// A comparison needs several times the size of its texts.
const TEXT_BYTES_MAX: usize = 16 << 20;

/// Three ASCII characters, or three bytes of the checksum of any others.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Trigram(u32);

impl Trigram {
    #[inline]
    fn new(chars: [char; 3]) -> Trigram {
        let [a, b, c] = chars.map(u32::from);
        if a | b | c < 0x80 {
            return Trigram(a << 16 | b << 8 | c);
        }
        let (mut bytes, mut length) = ([0; 12], 0);
        for c in chars {
            length += c.encode_utf8(&mut bytes[length..]).len();
        }
        Trigram(checksum(&bytes[..length]).swap_bytes() >> 8)
    }

    pub fn bytes(self) -> [u8; 3] {
        let [_, bytes @ ..] = self.0.to_be_bytes();
        bytes
    }
}

/// The last two characters of a text that is being read. A space stands for anything between words.
#[derive(Clone, Copy)]
pub(crate) struct Recent([char; 2]);

impl Recent {
    pub const BETWEEN_WORDS: Recent = Recent([' '; 2]);
    /// The state after a wildcard.
    pub const UNKNOWN: Recent = Recent(['\0'; 2]);

    /// Takes the next character, and returns the trigram that it completes.
    #[inline]
    pub fn push(&mut self, next: char) -> Option<Trigram> {
        let [a, b] = self.0;
        let c = match next {
            _ if next.is_ascii_alphanumeric() => next.to_ascii_lowercase(),
            _ if !next.is_ascii() && is_alphanumeric(next) => lower_char(next),
            _ => ' ',
        };
        self.0 = [if c == ' ' { c } else { b }, c];
        (a != '\0' && (b != ' ' || c != ' ')).then(|| Trigram::new([a, b, c]))
    }
}

/// Visits the trigrams in order, each with whether it ends a word.
fn each_trigram(text: &str, mut visit: impl FnMut(Trigram, bool)) -> Result<()> {
    ensure(text.len() <= TEXT_BYTES_MAX, || {
        SqlState::PROGRAM_LIMIT_EXCEEDED
            .error(format!(
                "string is too long for trigrams (max {TEXT_BYTES_MAX} bytes)"
            ))
            .with_hint("use only its beginning")
    })?;
    let mut recent = Recent::BETWEEN_WORDS;
    for piece in Pieces(text).chain([Ok(" ")]) {
        for c in piece?.chars() {
            if let Some(trigram) = recent.push(c) {
                visit(trigram, recent.0[1] == ' ');
            }
        }
    }
    Ok(())
}

/// The distinct trigrams of a text, sorted.
pub(crate) fn trigrams(text: &str) -> Result<Vec<Trigram>> {
    let mut all = Vec::with_capacity(text.len().min(TEXT_BYTES_MAX) + 1);
    each_trigram(text, |trigram, _| all.push(trigram))?;
    all.sort_unstable();
    all.dedup();
    Ok(all)
}

fn show_trgm(_: &Context, a: &[Datum]) -> Result<Datum> {
    let mut all = trigrams(a[0].str())?;
    all.sort_unstable_by_key(|of| of.bytes().map(|byte| byte as i8));
    let shown = all.into_iter().map(|of| {
        match of
            .bytes()
            .iter()
            .all(|byte| byte.is_ascii_alphanumeric() || *byte == b' ')
        {
            true => String::from_iter(of.bytes().map(char::from)),
            false => format!("{:#08x}", of.0),
        }
    });
    Ok(Datum::list(shown.map(Datum::text).collect()))
}

/// The trigrams of the text that was last passed as one argument. A search passes the same text for every row.
#[derive(Default)]
struct Remembered {
    text: Option<Arc<str>>,
    trigrams: Vec<Trigram>,
}

impl Remembered {
    /// Longer texts are forgotten, so that an idle thread holds little memory.
    const BYTES_MAX: usize = 4096;

    fn of(&mut self, value: &Datum) -> Result<&[Trigram]> {
        let Datum::Text(text) = value else {
            value.mistyped()
        };
        if self.text.as_ref() != Some(text) {
            *self = Remembered {
                trigrams: trigrams(text)?,
                text: Some(text.clone()),
            };
        }
        Ok(&self.trigrams)
    }
}

/// What part of the second text is compared with the first. The order is that of [`SearchSettings::thresholds`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Measure {
    Whole,
    /// The most similar stretch.
    Word,
    /// The most similar stretch of whole words.
    StrictWord,
}

impl Measure {
    pub fn threshold(self, context: &Context) -> f64 {
        SearchSettings::of(context).thresholds[self as usize]
    }

    fn of(self, a: &Datum, b: &Datum) -> Result<f32> {
        thread_local!(static ARGUMENTS: Cell<Option<Box<[Remembered; 2]>>> = const { Cell::new(None) });
        let mut arguments = ARGUMENTS.take().unwrap_or_default();
        let [first, second] = &mut *arguments;
        let wanted = first.of(a)?;
        let similarity = match self {
            Whole => {
                let other = second.of(b)?;
                let [few, many] = if wanted.len() < other.len() {
                    [wanted, other]
                } else {
                    [other, wanted]
                };
                let shared = few
                    .iter()
                    .filter(|of| many.binary_search(of).is_ok())
                    .count();
                ratio(shared, wanted.len() + other.len() - shared)
            }
            _ => best_stretch(wanted, b.str(), self == StrictWord)?,
        };
        if a.str().len().max(b.str().len()) <= Remembered::BYTES_MAX {
            ARGUMENTS.set(Some(arguments));
        }
        Ok(similarity)
    }

    fn is_met(self, context: &Context, a: &Datum, b: &Datum) -> Result<Datum> {
        Ok(Bool(f64::from(self.of(a, b)?) >= self.threshold(context)))
    }

    fn distance(self, a: &Datum, b: &Datum) -> Result<Datum> {
        Ok(Float4(1.0 - self.of(a, b)?))
    }
}

pub(crate) fn ratio(shared: usize, all: usize) -> f32 {
    shared as f32 / all.max(1) as f32
}

/// Moves the end of a stretch through the text, and moves its start forward whenever that raises the similarity.
fn best_stretch(wanted: &[Trigram], text: &str, is_strict: bool) -> Result<f32> {
    struct Item {
        is_wanted: bool,
        ends_word: bool,
        /// The neighbouring occurrences of the same trigram.
        previous: Option<u32>,
        next: u32,
    }
    let (mut items, mut sorted) = (Vec::new(), Vec::new());
    each_trigram(text, |trigram, ends_word| {
        sorted.push((trigram, items.len() as u32));
        items.push(Item {
            is_wanted: wanted.binary_search(&trigram).is_ok(),
            ends_word,
            previous: None,
            next: u32::MAX,
        });
    })?;
    let Some(first_wanted) = items.iter().position(|of| of.is_wanted) else {
        return Ok(0.0);
    };
    sorted.sort_unstable();
    for pair in sorted.windows(2).filter(|pair| pair[0].0 == pair[1].0) {
        items[pair[0].1 as usize].next = pair[1].1;
        items[pair[1].1 as usize].previous = Some(pair[0].1);
    }
    // A stretch has so many distinct trigrams that are not wanted, and so many that are.
    let similarity = |[others, shared]: [usize; 2]| ratio(shared, wanted.len() + others);
    let (mut start, mut counts, mut best) =
        (if is_strict { 0 } else { first_wanted }, [0; 2], 0.0_f32);
    for (end, item) in items.iter().enumerate().skip(start) {
        counts[usize::from(item.is_wanted)] +=
            usize::from(item.previous.is_none_or(|at| (at as usize) < start));
        let can_end = if is_strict {
            item.ends_word
        } else {
            item.is_wanted
        };
        if !can_end {
            continue;
        }
        spend(end - start)?;
        let mut shorter = counts;
        for (at, dropped) in items[..end].iter().enumerate().skip(start) {
            shorter[usize::from(dropped.is_wanted)] -= usize::from(dropped.next as usize > end);
            if (dropped.ends_word || !is_strict) && similarity(shorter) > similarity(counts) {
                (start, counts) = (at + 1, shorter);
            }
        }
        best = best.max(similarity(counts));
    }
    Ok(best)
}
