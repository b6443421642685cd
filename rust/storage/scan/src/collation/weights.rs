//! The weights by which a collation compares characters, and their bytes in a sort key.
//!
//! A character has any number of weights: `ß` may have those of `ss`, and a control character none. `weights.txt` has
//! what MySQL's `WEIGHT_STRING` answers, most of which goes back to the Unicode Collation Algorithm's default table. After
//! a `[name]` come the runs of a table, in hexadecimal. A run lasts until the next one begins.
//!
//! ```text
//!   DF=FEA.FEA   from U+00DF on, each character has these two weights
//!   30+E29       U+0030 has this weight, and the last weight grows by one with each character
//!   C7^          from U+00C7 on, the weights are those of the table `unicode`
//! ```

const RECORDED: &str = include_str!("weights.txt");
const BASE_TABLE: &str = "unicode";
const BASIC_PLANE: u32 = 0x1_0000;
/// The first weights of the common Han characters.
const HAN_WEIGHTS: [u16; 2] = [0xFB40, 0xFB41];
/// Of the 256 lead bytes, 0 separates levels, and the space takes three.
const RANGES_MAX: usize = 253;

#[derive(Clone)]
struct Run {
    first: u32,
    step: u32,
    weights: Box<[u16]>,
}

/// The weights of one character.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Weights<'t> {
    last: Option<u16>,
    others: &'t [u16],
}

impl Weights<'_> {
    pub fn iter(self) -> impl Iterator<Item = u16> {
        self.others.iter().copied().chain(self.last)
    }
}

impl Run {
    #[inline]
    fn weights_of(&self, code: u32) -> Weights<'_> {
        let added = (self.step * (code - self.first)) as u16;
        Weights {
            last: self.weights.last().map(|last| last.wrapping_add(added)),
            others: &self.weights[..self.weights.len().saturating_sub(1)],
        }
    }
}

fn position(runs: &[Run], code: u32) -> usize {
    runs.partition_point(|run| run.first <= code) - 1
}

fn read_runs(name: &str) -> Option<Vec<Run>> {
    let text = RECORDED
        .split_once(&format!("[{name}]"))?
        .1
        .split('[')
        .next()?;
    let base = match text.contains('^') {
        true => read_runs(BASE_TABLE)?,
        false => Vec::new(),
    };
    let mut runs = Vec::<Run>::new();
    for word in text.split_ascii_whitespace() {
        let (first, weights) = word.split_once(['=', '+', '^'])?;
        let first = u32::from_str_radix(first, 16).ok()?;
        // This ends the runs that were taken from the base.
        runs.truncate(runs.partition_point(|run| run.first < first));
        if word.ends_with('^') {
            let (run, later) = base[position(&base, first)..].split_first()?;
            let weights = run.weights_of(first).iter().collect();
            runs.push(Run {
                first,
                step: run.step,
                weights,
            });
            runs.extend_from_slice(later);
        } else {
            let weights = weights
                .split_terminator('.')
                .map(|of| u16::from_str_radix(of, 16).ok());
            runs.push(Run {
                first,
                step: word.contains('+').into(),
                weights: weights.collect::<Option<_>>()?,
            });
        }
    }
    Some(runs)
}

/// The weights of all characters at one level: that of letters, of accents or of case.
pub(super) struct Table {
    runs: Vec<Run>,
    /// The position of the run of each character in the basic plane.
    run_of: Vec<u16>,
    /// Where the ranges of weights begin, and where the last ends. A key has a lead byte for the range of a weight, and
    /// then its offset in 0 to 2 bytes. The weights of ASCII have ranges of their own, so they take one byte.
    bounds: Vec<u32>,
    space: u16,
    /// The byte that each ASCII character has in a key, or 0 if it has no weight.
    pub ascii_bytes: [u8; 128],
}

impl Table {
    pub fn read(name: &str) -> Table {
        let runs = read_runs(name).expect("the recorded weights are compiled in");
        let ascii =
            Vec::from_iter((0..128).map(|code| runs[position(&runs, code)].weights_of(code).last));
        let single = ascii
            .iter()
            .flatten()
            .chain(&HAN_WEIGHTS)
            .map(|weight| u32::from(*weight));
        let mut bounds = std::collections::BTreeSet::from([0, 1 << u16::BITS]);
        bounds.extend(single.flat_map(|weight| [weight, weight + 1]));
        for page in 1..256 {
            if bounds.len() <= RANGES_MAX {
                bounds.insert(page << 8);
            }
        }
        let mut table = Table {
            run_of: (0..BASIC_PLANE)
                .map(|code| position(&runs, code) as u16)
                .collect(),
            runs,
            bounds: bounds.into_iter().collect(),
            space: ascii[usize::from(b' ')].unwrap_or(0),
            ascii_bytes: [0; 128],
        };
        table.ascii_bytes =
            std::array::from_fn(|code| ascii[code].map_or(0, |weight| table.lead(weight).0));
        table
    }

    #[inline]
    pub fn weights(&self, char: char) -> Weights<'_> {
        let run = match self.run_of.get(char as usize) {
            Some(run) => usize::from(*run),
            None => position(&self.runs, char.into()),
        };
        self.runs[run].weights_of(char.into())
    }

    /// The lead byte of a weight, and the position of its range. The bytes on both sides of the space's stay free.
    fn lead(&self, weight: u16) -> (u8, usize) {
        let after = self.bounds.partition_point(|start| *start <= weight.into());
        (
            after as u8 + u8::from(weight >= self.space) + u8::from(weight > self.space),
            after - 1,
        )
    }

    /// Calls `put` with the bytes of each weight of a text.
    #[inline]
    pub fn encode(&self, text: &str, mut put: impl FnMut(u8, &[u8])) {
        for char in text.chars() {
            match self.ascii_bytes.get(char as usize) {
                Some(0) => {}
                Some(byte) => put(*byte, &[]),
                None => self.weights(char).iter().for_each(|weight| {
                    let (lead, range) = self.lead(weight);
                    let (start, end) = (self.bounds[range], self.bounds[range + 1]);
                    let unused = usize::from(end - start <= 256) + usize::from(end - start == 1);
                    put(lead, &(weight - start as u16).to_be_bytes()[unused..]);
                }),
            }
        }
    }
}
