//! A word while a stemmer of our own changes its end.

pub(super) struct Word {
    pub text: String,
    /// Where the regions start that Snowball calls RV, R1 and R2. A rule applies only to an ending inside its region.
    pub regions: [usize; 3],
}

/// The position after the first letter from `from` on that passes a test.
pub(super) fn after(letters: &[char], from: usize, test: impl Fn(char) -> bool) -> usize {
    let found = (from..letters.len()).find(|at| test(letters[*at]));
    found.map_or(letters.len(), |at| at + 1)
}

/// The position after the first consonant that follows a vowel. From 0 that is R1, and from R1 it is R2.
pub(super) fn region_after(letters: &[char], from: usize, is_vowel: fn(char) -> bool) -> usize {
    after(letters, after(letters, from, is_vowel), |c| !is_vowel(c))
}

impl Word {
    /// Takes the regions as positions of letters.
    pub fn new(letters: &[char], regions: [usize; 3]) -> Word {
        Word {
            text: String::from_iter(letters),
            regions: regions.map(|count| letters[..count].iter().map(|c| c.len_utf8()).sum()),
        }
    }

    pub fn has(&self, ending: &str, region: usize) -> bool {
        self.text.ends_with(ending) && self.text.len() - ending.len() >= region
    }

    /// Empty if the word has none of the endings.
    pub fn longest(&self, endings: &'static str, region: usize) -> &'static str {
        endings
            .split(' ')
            .filter(|of| self.has(of, region))
            .max_by_key(|of| of.len())
            .unwrap_or("")
    }

    pub fn replace(&mut self, ending: &str, region: usize, new: &str) -> bool {
        let applies = !ending.is_empty() && self.has(ending, region);
        if applies {
            self.text
                .replace_range(self.text.len() - ending.len().., new);
        }
        applies
    }

    pub fn remove(&mut self, ending: &str, region: usize) -> bool {
        self.replace(ending, region, "")
    }

    /// Whether the letter before an ending is in a region and passes a test.
    pub fn follows(&self, ending: &str, region: usize, test: fn(char) -> bool) -> bool {
        self.text
            .get(region..self.text.len() - ending.len())
            .is_some_and(|rest| rest.ends_with(test))
    }
}
