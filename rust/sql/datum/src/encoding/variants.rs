//! The East Asian encodings of which PostgreSQL has another edition than browsers, and so than the library.
//!
//! A *code* is the one to four bytes of a character, as a big-endian number.

use std::ops::RangeInclusive;
use std::sync::LazyLock;

use encoding_rs as web;
use rustc_hash::FxHashMap;

/// Which bytes make a code.
#[derive(Clone, Copy)]
enum Layout {
    Euc,
    EucJp,
    ShiftJis,
    /// Any byte beyond ASCII, and the next one.
    Pairs,
    Gb18030,
}

/// An encoding, as its differences from one of the library's.
pub(super) struct Variant {
    base: &'static web::Encoding,
    layout: Layout,
    /// Runs as in `changes`, but only for encoding. Their characters have several codes, or borrow that of a similar one.
    preferred: &'static [(u32, u32, u32)],
    /// The codes that have no character.
    gaps: &'static [RangeInclusive<u32>],
    /// Runs of codes that have other characters: the first code, the first code point, and the length.
    changes: &'static [(u32, u32, u32)],
}

/// GB 2312, without the additions of GBK.
#[rustfmt::skip]
pub(super) static EUC_CN: Variant = Variant {
    base: &web::GBK_INIT,
    layout: Layout::Euc,
    preferred: &[],
    gaps: &[
        0xa2a1..=0xa2b0, 0xa2e3..=0xa2e4, 0xa2ef..=0xa2f0, 0xa2fd..=0xa2fe, 0xa4f4..=0xa4fe, 0xa5f7..=0xa5fe,
        0xa6b9..=0xa6c0, 0xa6d9..=0xa6fe, 0xa7c2..=0xa7d0, 0xa7f2..=0xa7fe, 0xa8bb..=0xa8c4, 0xa8ea..=0xa9a3,
        0xa9f0..=0xaffe, 0xd7fa..=0xd7fe, 0xf8a1..=0xfefe,
    ],
    changes: &[(0xa1a4, 0x30fb, 1), (0xa1aa, 0x2015, 1)],
};

/// KS X 1001, without the additions of UHC.
pub(super) static EUC_KR: Variant = Variant {
    base: &web::EUC_KR_INIT,
    layout: Layout::Euc,
    preferred: &[],
    gaps: &[],
    changes: &[(0xa2e8, 0x327e, 1)],
};

/// Big5 without the characters of Hong Kong.
#[rustfmt::skip]
pub(super) static BIG5: Variant = Variant {
    base: &web::BIG5_INIT,
    layout: Layout::Pairs,
    preferred: &[],
    gaps: &[0x8000..=0xa0fe, 0xa3c0..=0xa3e1, 0xc7fd..=0xc8fe, 0xf9dd..=0xfefe],
    changes: &[
        (0xa145, 0x2022, 1), (0xa14e, 0xff64, 1), (0xa15a, 0xfffd, 1), (0xa1c2, 0x203e, 1), (0xa1c3, 0xfffd, 1),
        (0xa1c5, 0xfffd, 1), (0xa1e3, 0x223c, 1), (0xa1f2, 0x2641, 1), (0xa1f3, 0x2609, 1), (0xa1fe, 0xfffd, 1),
        (0xa240, 0xfffd, 1), (0xa241, 0xff0f, 1), (0xa242, 0xff3c, 1), (0xa244, 0xa5, 1), (0xa246, 0xa2, 2),
        (0xa2a4, 0x2550, 1), (0xa2a5, 0x255e, 1), (0xa2a6, 0x256a, 1), (0xa2a7, 0x2561, 1), (0xa2cc, 0xfffd, 1),
        (0xa2ce, 0xfffd, 1), (0xc6a1, 0x30fe, 1), (0xc6a2, 0x309d, 2), (0xc6a4, 0x3005, 1), (0xc6a5, 0x3041, 83),
        (0xc6f8, 0x30a1, 7), (0xc740, 0x30a8, 63), (0xc7a1, 0x30e7, 16), (0xc7b1, 0x414, 2), (0xc7b3, 0x401, 1),
        (0xc7b4, 0x416, 7), (0xc7bb, 0x423, 19), (0xc7ce, 0x451, 1), (0xc7cf, 0x436, 26), (0xc7e9, 0x2460, 10),
        (0xc7f3, 0x2474, 10), (0xc969, 0x4edd, 1),
    ],
};

/// The edition of 2000, which gives some codes characters for private use.
#[rustfmt::skip]
pub(super) static GB18030: Variant = Variant {
    base: &web::GB18030_INIT,
    layout: Layout::Gb18030,
    preferred: &[],
    gaps: &[],
    changes: &[
        (0xa3a0, 0xe5e5, 1), (0xa6d9, 0xe78d, 7), (0xa6ec, 0xe794, 2), (0xa6f3, 0xe796, 1), (0xa8bc, 0xe7c7, 1),
        (0xfe59, 0xe81e, 1), (0xfe61, 0xe826, 1), (0xfe66, 0xe82b, 2), (0xfe6d, 0xe832, 1), (0xfe7e, 0xe843, 1),
        (0xfe90, 0xe854, 1), (0xfea0, 0xe864, 1), (0x8135_f437, 0x1e3f, 1), (0x8235_9037, 0x9fb4, 3),
        (0x8235_9130, 0x9fb7, 5), (0x8431_8236, 0xfe10, 4), (0x8431_8330, 0xfe14, 6),
    ],
};

/// Windows' code page 932, without its codes for private use.
#[rustfmt::skip]
pub(super) static SJIS: Variant = Variant {
    base: &web::SHIFT_JIS_INIT,
    layout: Layout::ShiftJis,
    preferred: &[
        (0x5c, 0xa5, 1), (0x7e, 0x203e, 1), (0x8160, 0x301c, 1), (0x8161, 0x2016, 1), (0x817c, 0x2212, 1),
        (0x8191, 0xa2, 2), (0x81ca, 0xac, 1), (0xfa4a, 0x2160, 10), (0xfa58, 0x3231, 1), (0xfa59, 0x2116, 1),
        (0xfa5a, 0x2121, 1),
    ],
    gaps: &[0xf040..=0xf9fc],
    changes: &[],
};

/// It has IBM's additions in codes of three bytes.
#[rustfmt::skip]
pub(super) static EUC_JP: Variant = Variant {
    base: &web::EUC_JP_INIT,
    layout: Layout::EucJp,
    preferred: &[
        (0xadb5, 0x2160, 10), (0xade2, 0x2116, 1), (0xade4, 0x2121, 1), (0xadea, 0x3231, 1),
        (0x8f_a2c3, 0xa6, 1),
    ],
    gaps: &[0xf9a1..=0xfcfe, 0x8f_a2b7..=0x8f_a2b7],
    changes: &[
        (0x8f_a2c3, 0xffe4, 1), (0x8f_f3f3, 0x2170, 10), (0x8f_f3fd, 0x2160, 2), (0x8f_f4a1, 0x2162, 8),
        (0x8f_f4a9, 0xff07, 1), (0x8f_f4aa, 0xff02, 1), (0x8f_f4ab, 0x3231, 1), (0x8f_f4ac, 0x2116, 1),
        (0x8f_f4ad, 0x2121, 1), (0x8f_f4ae, 0x70bb, 1), (0x8f_f4af, 0x4efc, 1), (0x8f_f4b0, 0x50f4, 1),
        (0x8f_f4b1, 0x51ec, 1), (0x8f_f4b2, 0x5307, 1), (0x8f_f4b3, 0x5324, 1), (0x8f_f4b4, 0xfa0e, 1),
        (0x8f_f4b5, 0x548a, 1), (0x8f_f4b6, 0x5759, 1), (0x8f_f4b7, 0xfa0f, 2), (0x8f_f4b9, 0x589e, 1),
        (0x8f_f4ba, 0x5bec, 1), (0x8f_f4bb, 0x5cf5, 1), (0x8f_f4bc, 0x5d53, 1), (0x8f_f4bd, 0xfa11, 1),
        (0x8f_f4be, 0x5fb7, 1), (0x8f_f4bf, 0x6085, 1), (0x8f_f4c0, 0x6120, 1), (0x8f_f4c1, 0x654e, 1),
        (0x8f_f4c2, 0x663b, 1), (0x8f_f4c3, 0x6665, 1), (0x8f_f4c4, 0xfa12, 1), (0x8f_f4c5, 0xf929, 1),
        (0x8f_f4c6, 0x6801, 1), (0x8f_f4c7, 0xfa13, 2), (0x8f_f4c9, 0x6a6b, 1), (0x8f_f4ca, 0x6ae2, 1),
        (0x8f_f4cb, 0x6df8, 1), (0x8f_f4cc, 0x6df2, 1), (0x8f_f4cd, 0x7028, 1), (0x8f_f4ce, 0xfa15, 2),
        (0x8f_f4d0, 0x7501, 1), (0x8f_f4d1, 0x7682, 1), (0x8f_f4d2, 0x769e, 1), (0x8f_f4d3, 0xfa17, 1),
        (0x8f_f4d4, 0x7930, 1), (0x8f_f4d5, 0xfa18, 4), (0x8f_f4d9, 0x7ae7, 1), (0x8f_f4da, 0xfa1c, 2),
        (0x8f_f4dc, 0x7da0, 1), (0x8f_f4dd, 0x7dd6, 1), (0x8f_f4de, 0xfa1e, 1), (0x8f_f4df, 0x8362, 1),
        (0x8f_f4e0, 0xfa1f, 1), (0x8f_f4e1, 0x85b0, 1), (0x8f_f4e2, 0xfa20, 2), (0x8f_f4e4, 0x8807, 1),
        (0x8f_f4e5, 0xfa22, 1), (0x8f_f4e6, 0x8b7f, 1), (0x8f_f4e7, 0x8cf4, 1), (0x8f_f4e8, 0x8d76, 1),
        (0x8f_f4e9, 0xfa23, 3), (0x8f_f4ec, 0x90de, 1), (0x8f_f4ed, 0xfa26, 1), (0x8f_f4ee, 0x9115, 1),
        (0x8f_f4ef, 0xfa27, 2), (0x8f_f4f1, 0x9592, 1), (0x8f_f4f2, 0xf9dc, 1), (0x8f_f4f3, 0xfa29, 1),
        (0x8f_f4f4, 0x973b, 1), (0x8f_f4f5, 0x974d, 1), (0x8f_f4f6, 0x9751, 1), (0x8f_f4f7, 0xfa2a, 3),
        (0x8f_f4fa, 0x999e, 1), (0x8f_f4fb, 0x9ad9, 1), (0x8f_f4fc, 0x9b72, 1), (0x8f_f4fd, 0xfa2d, 1),
        (0x8f_f4fe, 0x9ed1, 1),
    ],
};

/// The codes of three bytes in [`EUC_JP`], which the library reads but does not write.
static JIS_X_0212: LazyLock<FxHashMap<char, [u8; 3]>> = LazyLock::new(|| {
    let codes = (0xa1..=0xfe).flat_map(|row| (0xa1..=0xfe).map(move |cell| [0x8f, row, cell]));
    codes
        .filter_map(|code: [u8; 3]| Some((EUC_JP.decode(&code)?, code)))
        .collect()
});

/// Windows' code page 936, without the additions of GB 18030 and the codes for private use.
#[rustfmt::skip]
pub(super) static GBK: Variant = Variant {
    base: &web::GBK_INIT,
    layout: Layout::Pairs,
    preferred: &[(0x80, 0x20ac, 1)],
    gaps: &[
        0x8000..=0x80ff, 0xa140..=0xa1a0, 0xa240..=0xa2a0, 0xa2ab..=0xa2b0, 0xa2e3..=0xa2e4, 0xa2ef..=0xa2f0,
        0xa2fd..=0xa3a0, 0xa440..=0xa4a0, 0xa4f4..=0xa5a0, 0xa5f7..=0xa6a0, 0xa6b9..=0xa6c0, 0xa6d9..=0xa6df,
        0xa6ec..=0xa6ed, 0xa6f3..=0xa6f3, 0xa6f6..=0xa7a0, 0xa7c2..=0xa7d0, 0xa7f2..=0xa7fe, 0xa896..=0xa8a0,
        0xa8bc..=0xa8bc, 0xa8bf..=0xa8bf, 0xa8c1..=0xa8c4, 0xa8ea..=0xa8fe, 0xa958..=0xa958, 0xa95b..=0xa95b,
        0xa95d..=0xa95f, 0xa989..=0xa995, 0xa997..=0xa9a3, 0xa9f0..=0xa9fe, 0xaaa1..=0xaafe, 0xaba1..=0xabfe,
        0xaca1..=0xacfe, 0xada1..=0xadfe, 0xaea1..=0xaefe, 0xafa1..=0xaffe, 0xd7fa..=0xd7fe, 0xf8a1..=0xf8fe,
        0xf9a1..=0xf9fe, 0xfaa1..=0xfafe, 0xfba1..=0xfbfe, 0xfca1..=0xfcfe, 0xfda1..=0xfdfe, 0xfe50..=0xfefe,
    ],
    changes: &[],
};

/// Windows' code page 949, with two rows for private use.
pub(super) static UHC: Variant = Variant {
    base: &web::EUC_KR_INIT,
    layout: Layout::Pairs,
    preferred: &[],
    gaps: &[],
    changes: &[
        (0xa2e8, 0x327e, 1),
        (0xc9a1, 0xe000, 94),
        (0xfea1, 0xe05e, 94),
    ],
};

/// The number that has the same place after `to` as `value` has in the run from `from`.
fn moved(value: u32, from: u32, to: u32, length: u32) -> Option<u32> {
    (from..from + length)
        .contains(&value)
        .then(|| to + (value - from))
}

impl Variant {
    /// The code with which some bytes begin, unless it is malformed or ASCII.
    pub fn first_code<'b>(&self, bytes: &'b [u8]) -> Option<&'b [u8]> {
        match (self.layout, bytes) {
            (Layout::Gb18030, [0x81..=0xfe, b'0'..=b'9', 0x81..=0xfe, b'0'..=b'9', ..]) => {
                Some(&bytes[..4])
            }
            (Layout::Gb18030, [0x81..=0xfe, 0x40..=0x7e | 0x80..=0xfe, ..])
            | (Layout::Euc, [0xa1..=0xfe, 0xa1..=0xfe, ..])
            | (Layout::EucJp, [0xa1..=0xfe, 0xa1..=0xfe, ..] | [0x8e, 0xa1..=0xdf, ..])
            | (Layout::ShiftJis, [0x81..=0x9f | 0xe0..=0xfc, 0x40..=0x7e | 0x80..=0xfc, ..])
            | (Layout::Pairs, [0x80..=0xff, _, ..]) => Some(&bytes[..2]),
            (Layout::EucJp, [0x8f, 0xa1..=0xfe, 0xa1..=0xfe, ..]) => Some(&bytes[..3]),
            (Layout::ShiftJis, [0xa1..=0xdf, ..]) => Some(&bytes[..1]),
            _ => None,
        }
    }

    /// The character of a result of [`Variant::first_code`].
    pub fn decode(&self, bytes: &[u8]) -> Option<char> {
        let code = bytes
            .iter()
            .fold(0, |code, byte| code << 8 | u32::from(*byte));
        if self.gaps.iter().any(|gap| gap.contains(&code)) {
            return None;
        }
        match self
            .changes
            .iter()
            .find_map(|&(first, point, length)| moved(code, first, point, length))
        {
            Some(point) => char::from_u32(point),
            None => self
                .base
                .decode_without_bom_handling_and_without_replacement(bytes)?
                .chars()
                .next(),
        }
    }

    /// Appends the code of a character beyond ASCII, if it has one.
    pub fn encode(&self, c: char, out: &mut Vec<u8>) -> Option<()> {
        if let Some(code) = (self.preferred.iter())
            .chain(self.changes)
            .find_map(|&(first, point, length)| moved(c.into(), point, first, length))
        {
            out.extend(code.to_be_bytes().into_iter().skip_while(|byte| *byte == 0));
            return Some(());
        }
        let mut buffer = [0; 4];
        // For a character that it lacks, the library writes an escape in ASCII.
        let (bytes, ..) = self.base.encode(c.encode_utf8(&mut buffer));
        if self.first_code(&bytes).and_then(|code| self.decode(code)) == Some(c) {
            out.extend_from_slice(&bytes);
        } else if let Layout::EucJp = self.layout {
            out.extend_from_slice(JIS_X_0212.get(&c)?);
        } else {
            return None;
        }
        Some(())
    }
}
