//! PostgreSQL's French stemmer. Both stemmer crates have other versions, which differ on words like `égoïste`.
//!
//! While it runs, a capital marks a vowel that counts as a consonant, and `H` stands for the diaeresis of the next letter.

use super::word::{Word, after, region_after};

const NOUN_ENDINGS: &str = "ance iqUe isme able iste eux ances iqUes ismes ables istes atrice ateur ation atrices ateurs \
    ations logie logies usion ution usions utions ence ences ement ements ité ités if ive ifs ives eaux aux euse euses \
    issement issements amment emment ment ments";
const IR_ENDINGS: &str = "îmes ît îtes i ie ies ir ira irai iraIent irais irait iras irent irez iriez irions irons iront \
    is issaIent issais issait issant issante issantes issants isse issent isses issez issiez issions issons it";
const ER_ENDINGS: &str = "ions é ée ées és èrent er era erai eraIent erais erait eras erez eriez erions erons eront ez \
    iez âmes ât âtes a ai aIent ais ait ant ante antes ants as asse assent asses assiez assions";

fn is_vowel(c: char) -> bool {
    "aeiouyâàëéêèïîôûù".contains(c)
}

pub(super) fn stem(word: &str) -> String {
    let is_elided = |start: &str| "c d j l m n s t qu".split(' ').any(|of| of == start);
    let mut word = Word::french(match word.split_once('\'') {
        Some((start, rest)) if is_elided(start) && !rest.is_empty() => rest,
        _ => word,
    });
    if word.noun_ending() || word.verb_ending() {
        _ = word.replace("Y", 0, "i") || word.replace("ç", 0, "c");
    } else {
        word.residual_ending();
    }
    if !word.longest("enn onn ett ell eill", 0).is_empty() {
        word.text.pop();
    }
    let mut text = word.text;
    if let Some((at, vowel @ ("é" | "è"))) = text.rmatch_indices(is_vowel).next()
        && at + vowel.len() < text.len()
    {
        text.replace_range(at..at + "é".len(), "e");
    }
    text.replace("He", "ë")
        .replace("Hi", "ï")
        .replace('H', "")
        .to_ascii_lowercase()
}

impl Word {
    fn french(word: &str) -> Word {
        let (mut letters, mut at) = (Vec::from_iter(word.chars()), 0);
        while at < letters.len() {
            match letters[at..] {
                [a, 'u' | 'i', b, ..] if is_vowel(a) && is_vowel(b) => {
                    letters[at + 1].make_ascii_uppercase()
                }
                [a, 'y', ..] if is_vowel(a) => letters[at + 1] = 'Y',
                ['ë', ..] => drop(letters.splice(at..=at, ['H', 'e'])),
                ['ï', ..] => drop(letters.splice(at..=at, ['H', 'i'])),
                ['y', b, ..] if is_vowel(b) => letters[at] = 'Y',
                ['q', 'u', ..] => letters[at + 1] = 'U',
                _ => at += 1,
            }
        }
        let rv = match letters[..] {
            [a, b, _, ..] if is_vowel(a) && is_vowel(b) => 3,
            ['p', 'a', 'r', ..] | ['c', 'o', 'l', ..] | ['t', 'a', 'p', ..] => 3,
            _ => after(&letters, 1, is_vowel),
        };
        let r1 = region_after(&letters, 0, is_vowel);
        Word::new(&letters, [rv, r1, region_after(&letters, r1, is_vowel)])
    }

    /// Removes an ending in R2, and otherwise respells it in a wider region.
    fn reduce(&mut self, ending: &str, region: usize, new: &str) -> bool {
        self.remove(ending, self.regions[2]) || self.replace(ending, region, new)
    }

    /// Returns whether the word is finished. What remains of an adverb may still have the ending of a verb.
    fn noun_ending(&mut self) -> bool {
        let [rv, r1, r2] = self.regions;
        let ending = self.longest(NOUN_ENDINGS, 0);
        let singular = ending.trim_end_matches('s');
        let is_changed = match singular {
            "logie" => self.replace(ending, r2, "log"),
            "usion" | "ution" => self.replace(ending, r2, "u"),
            "ence" => self.replace(ending, r2, "ent"),
            "ement" => self.remove(ending, rv),
            "eaux" => self.remove("x", 0),
            "aux" => self.replace(ending, r1, "al"),
            "euse" => self.reduce(ending, r1, "eux"),
            "issement" => !self.follows(ending, 0, is_vowel) && self.remove(ending, r1),
            "amment" | "emment" => self.replace("mment", rv + 1, "nt"),
            "ment" => self.follows(ending, rv, is_vowel) && self.remove(ending, 0),
            _ => self.remove(ending, r2),
        };
        _ = is_changed
            && match singular {
                "amment" | "emment" | "ment" => return false,
                "atrice" | "ateur" | "ation" => self.reduce("ic", 0, "iqU"),
                "ité" => {
                    self.reduce("abil", 0, "abl")
                        || self.reduce("ic", 0, "iqU")
                        || self.remove("iv", r2)
                }
                "if" | "ive" => self.remove("at", r2) && self.reduce("ic", 0, "iqU"),
                "ement" => match self.longest("iv eus abl iqU ièr Ièr", 0) {
                    "iv" => self.remove("iv", r2) && self.remove("at", r2),
                    "eus" => self.reduce("eus", r1, "eux"),
                    inner @ ("ièr" | "Ièr") => self.replace(inner, rv, "i"),
                    inner => self.remove(inner, r2),
                },
                _ => false,
            };
        is_changed
    }

    fn verb_ending(&mut self) -> bool {
        let [rv, _, r2] = self.regions;
        let ending = self.longest(IR_ENDINGS, rv);
        if self.follows(ending, rv, |c| c != 'H' && !is_vowel(c)) && self.remove(ending, rv) {
            return true;
        }
        let ending = self.longest(ER_ENDINGS, rv);
        let is_removed = self.remove(ending, if ending == "ions" { r2 } else { rv });
        if ending.starts_with(['a', 'â']) {
            self.remove("e", rv);
        }
        is_removed
    }

    fn residual_ending(&mut self) {
        let [rv, _, r2] = self.regions;
        if self.has("His", 0) || self.has("s", 0) && self.follows("s", 0, |c| !"aiouès".contains(c))
        {
            self.text.pop();
        }
        _ = match self.longest("ion ier ière Ier Ière e", rv) {
            "ion" => self.follows("ion", rv, |c| c == 's' || c == 't') && self.remove("ion", r2),
            "e" => self.remove("e", rv),
            ending => self.replace(ending, rv, "i"),
        };
    }
}
