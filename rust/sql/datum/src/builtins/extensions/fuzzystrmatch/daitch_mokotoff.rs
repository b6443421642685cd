//! The Daitch-Mokotoff Soundex. Some letters have two pronunciations, so a name can have several codes.

use crate::error::Result;
use crate::interrupt::spend;

const CODE_LENGTH: usize = 6;

/// The digits for the start of a name, for the place before a vowel, and for any other place.
type Sound = [&'static str; 3];

const SILENT: Sound = [""; 3];

/// The groups of letters that have the same sounds. The longest one that comes next applies.
#[rustfmt::skip]
const CHART: &[(&str, &[Sound])] = &[
    ("A E I O U", &[["0", "", ""]]),
    ("AI AJ AY EI EJ EY OI OJ OY UE UI UJ UY", &[["0", "1", ""]]),
    ("AU", &[["0", "7", ""]]),
    ("EU", &[["1", "1", ""]]),
    ("IA IE IO IU Y", &[["1", "", ""]]),
    ("Ą Ę", &[["", "", "6"], SILENT]),
    ("J", &[["1", "", ""], ["4"; 3]]),
    ("D DT T TH", &[["3"; 3]]),
    ("Ţ", &[["3"; 3], ["4"; 3]]),
    ("CS CSZ CZ CZS DRS DRZ DS DSH DSZ DZ DZH DZS S SCH SH SZ Z ZH ZS ZSCH ZSH", &[["4"; 3]]),
    ("TC TCH TRS TRZ TS TSCH TSH TSZ TTCH TTS TTSCH TTSZ TTZ TZ TZS", &[["4"; 3]]),
    ("SC SCHTCH SCHTSCH SCHTSH SHCH SHTCH SHTSH STCH STRS STRZ STSCH STSH SZCS SZCZ ZDZ ZDZH ZHDZH", &[["2", "4", "4"]]),
    ("SCHD SCHT SD SHD SHT ST SZD SZT ZD ZHD", &[["2", "43", "43"]]),
    ("G K KH Q", &[["5"; 3]]),
    ("H", &[["5", "5", ""]]),
    ("C CH", &[["5"; 3], ["4"; 3]]),
    ("CK", &[["5"; 3], ["45"; 3]]),
    ("CHS KS X", &[["5", "54", "54"]]),
    ("M N", &[["6"; 3]]),
    ("MN NM", &[["66"; 3]]),
    ("B F FB P PF PH V W", &[["7"; 3]]),
    ("L", &[["8"; 3]]),
    ("R", &[["9"; 3]]),
    ("RS RZ", &[["94"; 3], ["4"; 3]]),
];

/// A code that is not complete yet.
#[derive(Default)]
struct Branch {
    digits: String,
    /// The last digit of each sound that has led here. `None` for a silent one.
    endings: Vec<Option<char>>,
    /// Whether it assumes that the next sound is a consonant, and that it is a vowel. One of them must be right.
    precedes: [bool; 2],
}

#[derive(Default)]
struct Coder {
    complete: Vec<String>,
    open: Vec<Branch>,
}

/// The letter of the chart that a character counts as.
fn plain_letter(c: char) -> Option<char> {
    /// The characters from U+00C0 on.
    const LATIN_1: &[u8; 64] = b"AAAAAAACEEEEIIIIDNOOOOO OUUUUYDSAAAAAAACEEEEIIIIDNOOOOO OUUUUYDY";
    match c {
        'A'..='Z' | 'a'..='z' => Some(c.to_ascii_uppercase()),
        'À'..='ÿ' => Some(char::from(LATIN_1[c as usize - 0xc0])).filter(|letter| *letter != ' '),
        'Ą' | 'ą' => Some('Ą'),
        'Ę' | 'ę' => Some('Ę'),
        'Ţ' | 'ţ' | 'Ț' | 'ț' => Some('Ţ'),
        _ => None,
    }
}

/// Takes the next group of letters, and gives its sounds.
fn take_sounds(letters: &mut &str) -> Option<&'static [Sound]> {
    let groups = CHART
        .iter()
        .flat_map(|(all, sounds)| all.split(' ').map(move |group| (group, *sounds)));
    let (group, sounds) = groups
        .filter(|(group, _)| letters.starts_with(group))
        .max_by_key(|(group, _)| group.len())?;
    *letters = &letters[group.len()..];
    Some(sounds)
}

fn is_vowel(sound: &Sound) -> bool {
    matches!(sound[0], "0" | "1")
}

/// `None` if the text has no letter.
pub(super) fn codes(text: &str) -> Result<Option<Vec<String>>> {
    spend(text.len())?;
    let letters = String::from_iter(text.chars().filter_map(plain_letter));
    let (mut rest, mut coder, mut is_first) = (letters.as_str(), Coder::default(), true);
    let mut upcoming = take_sounds(&mut rest);
    if upcoming.is_none() {
        return Ok(None);
    }
    coder.open.push(Branch {
        precedes: [true; 2],
        ..Branch::default()
    });
    while let Some(sounds) = upcoming.filter(|_| !coder.open.is_empty()) {
        spend(CHART.len() * 16)?;
        upcoming = take_sounds(&mut rest);
        for branch in std::mem::take(&mut coder.open) {
            let fits = |sound: &&Sound| branch.precedes[usize::from(is_vowel(sound))];
            for sound in sounds.iter().filter(fits) {
                for next in upcoming.unwrap_or(&[SILENT]) {
                    let (digits, precedes) = match (is_first, is_vowel(next)) {
                        (true, _) => (sound[0], [true; 2]),
                        (false, true) => (sound[1], [false, true]),
                        (false, false) => (sound[2], [true, false]),
                    };
                    coder.extend(&branch, digits, precedes);
                }
            }
        }
        is_first = false;
    }
    let padded = (coder.open.iter()).map(|branch| format!("{:0<CODE_LENGTH$}", branch.digits));
    coder.complete.extend(padded);
    Ok(Some(coder.complete))
}

impl Coder {
    /// Adds a sound to a branch. Its first digit is left out after the same one.
    fn extend(&mut self, branch: &Branch, digits: &str, precedes: [bool; 2]) {
        let (first, last) = (digits.chars().next(), digits.chars().last());
        if first.is_none() || !branch.endings.contains(&first) {
            return self.add(format!("{}{digits}", branch.digits), last, precedes);
        }
        self.add(format!("{}{}", branch.digits, &digits[1..]), last, precedes);
        // Another sound has led here too. For that case, PostgreSQL adds only the first digit.
        if branch.endings.len() > 1 {
            self.add(
                format!("{}{}", branch.digits, &digits[..1]),
                first,
                precedes,
            );
        }
    }

    fn add(&mut self, mut digits: String, ending: Option<char>, precedes: [bool; 2]) {
        if digits.len() >= CODE_LENGTH {
            digits.truncate(CODE_LENGTH);
            if !self.complete.contains(&digits) {
                self.complete.push(digits);
            }
            return;
        }
        let known = self.open.iter().position(|branch| branch.digits == digits);
        let at = known.unwrap_or_else(|| {
            self.open.push(Branch {
                digits,
                ..Branch::default()
            });
            self.open.len() - 1
        });
        let branch = &mut self.open[at];
        branch.precedes = [0, 1].map(|kind| branch.precedes[kind] || precedes[kind]);
        if !branch.endings.contains(&ending) {
            branch.endings.push(ending);
        }
    }
}
