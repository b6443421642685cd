//! PostgreSQL's German stemmer. One stemmer crate has an older version, and the other's also removes `et`.
//!
//! While it runs, a capital marks a vowel that counts as a consonant.

use super::word::{Word, region_after};

fn is_vowel(c: char) -> bool {
    "aeiouyäöü".contains(c)
}

/// Marks the consonants, and spells each umlaut as one letter.
fn prepared(word: &str) -> Vec<char> {
    let mut marked = Vec::from_iter(word.chars());
    for at in 2..marked.len() {
        if "uy".contains(marked[at - 1]) && is_vowel(marked[at - 2]) && is_vowel(marked[at]) {
            marked[at - 1].make_ascii_uppercase();
        }
    }
    let (mut rest, mut letters) = (&marked[..], Vec::new());
    loop {
        let (new, length): (&[char], _) = match rest {
            [] => return letters,
            ['ß', ..] => (&['s', 's'], 1),
            ['a', 'e', ..] => (&['ä'], 2),
            ['o', 'e', ..] => (&['ö'], 2),
            ['u', 'e', ..] => (&['ü'], 2),
            ['q', 'u', ..] => (&rest[..2], 2),
            _ => (&rest[..1], 1),
        };
        letters.extend(new);
        rest = &rest[length..];
    }
}

pub(super) fn stem(word: &str) -> String {
    let letters = prepared(word);
    let r1 = region_after(&letters, 0, is_vowel);
    let r2 = region_after(&letters, r1, is_vowel);
    let mut word = Word::new(&letters, [0, r1.max(3).min(letters.len()), r2]);
    remove_inflection(&mut word);
    remove_degree(&mut word);
    remove_derivation(&mut word);
    let plain = |c: char| match c {
        'ä' => 'a',
        'ö' => 'o',
        'ü' => 'u',
        c => c.to_ascii_lowercase(),
    };
    word.text.chars().map(plain).collect()
}

fn remove_inflection(word: &mut Word) {
    let [_, r1, _] = word.regions;
    _ = match word.longest("em ern er erin erinnen e en es s ln lns", 0) {
        "em" => !word.has("system", 0) && word.remove("em", r1),
        ending @ ("e" | "en" | "es") => word.remove(ending, r1) && word.replace("niss", 0, "nis"),
        "s" => word.follows("s", 0, |c| "bdfghklmnrt".contains(c)) && word.remove("s", r1),
        ending @ ("ln" | "lns") => word.replace(ending, r1, "l"),
        ending => word.remove(ending, r1),
    };
}

fn remove_degree(word: &mut Word) {
    let ending = word.longest("en er est st", 0);
    let is_superlative =
        || word.text.chars().count() > 5 && word.follows("st", 0, |c| "bdfghklmnt".contains(c));
    if ending != "st" || is_superlative() {
        word.remove(ending, word.regions[1]);
    }
}

fn remove_derivation(word: &mut Word) {
    let [_, r1, r2] = word.regions;
    let remove_unless_after_e = |word: &mut Word, ending| {
        word.has(ending, r2) && !word.follows(ending, 0, |c| c == 'e') && word.remove(ending, r2)
    };
    let ending = word.longest("end ung ig ik isch lich heit keit", 0);
    _ = match ending {
        "end" | "ung" => word.remove(ending, r2) && remove_unless_after_e(word, "ig"),
        "lich" | "heit" => word.remove(ending, r2) && word.remove(word.longest("er en", 0), r1),
        "keit" => word.remove(ending, r2) && word.remove(word.longest("lich ig", 0), r2),
        _ => remove_unless_after_e(word, ending),
    };
}
