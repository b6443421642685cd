//! The extension `unaccent`. It maps each character as PostgreSQL's default dictionary does.

use std::sync::LazyLock;

use rustc_hash::FxHashMap;
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;

use crate::error::{Result, SqlState, check_size};
use crate::function::{Declaration, scalar};
use crate::interrupt::Pieces;
use crate::value::Datum;

pub(in crate::builtins) const FUNCTIONS: &[Declaration] = &[
    scalar("unaccent(text) text stable in=unaccent", |_, a| {
        unaccent(a[0].str())
    }),
    scalar(
        "unaccent(text, text) text stable in=unaccent",
        |_, a| match a[0].str() {
            name if name.rsplit('.').next() == Some("unaccent") => unaccent(a[1].str()),
            name => Err(SqlState::UNDEFINED_OBJECT
                .error(format!("text search dictionary \"{name}\" does not exist"))),
        },
    ),
];

/// The first and last code points of the characters that become their compatibility decomposition without its marks.
#[rustfmt::skip]
const DECOMPOSED: &[(u32, u32)] = &[
    (0xaa, 0xaa), (0xb5, 0xb5), (0xba, 0x1e1), (0x1e6, 0x1ed), (0x1f0, 0x1fb), (0x200, 0x233), (0x2b0, 0x2b0),
    (0x2b2, 0x2b3), (0x2b7, 0x2b8), (0x2e1, 0x2e3), (0x300, 0x362), (0x386, 0x386), (0x388, 0x3d2), (0x3d5, 0x3f9),
    (0x401, 0x401), (0x451, 0x451), (0x1d2c, 0x1d2c), (0x1d2e, 0x1d31), (0x1d33, 0x1d3c), (0x1d3e, 0x1d43),
    (0x1d47, 0x1d49), (0x1d4d, 0x1d50), (0x1d52, 0x1d52), (0x1d56, 0x1d58), (0x1d5b, 0x1d5b), (0x1d5d, 0x1d6a),
    (0x1d9c, 0x1d9c), (0x1da0, 0x1da0), (0x1dbb, 0x1dbb), (0x1dbf, 0x1dbf), (0x1e00, 0x1e99), (0x1ea0, 0x1fbc),
    (0x1fbe, 0x1fbe), (0x1fc2, 0x1fcc), (0x1fd0, 0x1fdb), (0x1fe0, 0x1fec), (0x1ff2, 0x1ffc), (0x2024, 0x2026),
    (0x203c, 0x203c), (0x2044, 0x2049), (0x2071, 0x2071), (0x207f, 0x207f), (0x2090, 0x2093), (0x2095, 0x209c),
    (0x20dd, 0x20e0), (0x20e2, 0x20e4), (0x2100, 0x2106), (0x2109, 0x210e), (0x2110, 0x211d), (0x2121, 0x2121),
    (0x2124, 0x2134), (0x2139, 0x213f), (0x2145, 0x2189), (0x2474, 0x24b5), (0x2a74, 0x2a76), (0x2c7c, 0x2c7d),
    (0x3371, 0x3377), (0x337a, 0x337a), (0x3380, 0x3381), (0x3383, 0x338b), (0x338e, 0x3394), (0x3399, 0x339a),
    (0x339c, 0x339e), (0x33a9, 0x33ad), (0x33b0, 0x33b1), (0x33b3, 0x33b5), (0x33b7, 0x33bb), (0x33bd, 0x33bf),
    (0x33c2, 0x33dd), (0xa7f2, 0xa7f4), (0xfb00, 0xfb06), (0xfe10, 0xfe16), (0xfe19, 0xfe19), (0xfe30, 0xfe30),
    (0xfe35, 0xfe38), (0xfe47, 0xfe48), (0xfe50, 0xfe6b), (0xff01, 0xff5e), (0x107a5, 0x107a5), (0x1d400, 0x1d6a3),
    (0x1d6a8, 0x1d6b8), (0x1d6ba, 0x1d6c0), (0x1d6c2, 0x1d6da), (0x1d6e2, 0x1d6f2), (0x1d6f4, 0x1d6fa),
    (0x1d6fc, 0x1d714), (0x1d71c, 0x1d72c), (0x1d72e, 0x1d734), (0x1d736, 0x1d74e), (0x1d756, 0x1d766),
    (0x1d768, 0x1d76e), (0x1d770, 0x1d788), (0x1d790, 0x1d7a0), (0x1d7a2, 0x1d7a8), (0x1d7aa, 0x1d7c2),
    (0x1f100, 0x1f129),
];

/// Replacements that no decomposition gives, each with the characters that get it.
#[rustfmt::skip]
const TRANSLITERATED: &[(&str, &str)] = &[
    ("!", "¡"), ("\"", "ʺ“”‟″〝〞"), ("'", "ʹʻʼʽˈ‘’‛′"), ("'n", "ŉ"), ("((", "⦅｟"), ("(C)", "©"), ("(P)", "℗"),
    ("(R)", "®"), ("))", "⦆｠"), ("*", "×⁎"), ("+", "˖"), ("+/-", "±"), (",", "‚、︑﹑､"), (",,", "„"),
    ("-", "\u{ad}˗‐‑‒–—―−︱︲﹘"), ("->", "￫"), (".", "。︒｡"), ("/", "÷∕"), ("0", "〇"), (":", "ː"), ("<", "˂‹〈︿"),
    ("<-", "￩"), ("<<", "«≪《︽"), (">", "˃›〉﹀"), (">>", "»≫》︾"), ("?", "¿"), ("A", "Ⱥᴀ"), ("A/m", "㏟"),
    ("AA", "Ꜳ"), ("AE", "Æᴁ"), ("AO", "Ꜵ"), ("AU", "Ꜷ"), ("AV", "ꜸꜺ"), ("AY", "Ꜽ"), ("B", "ƁƂɃʙᴃ"),
    ("C", "ƇȻᴄꞒ"), ("C/kg", "㏆"), ("CE", "₠"), ("Cr", "₢"), ("D", "ÐĐƉƊƋᴅᴆꝹ"), ("E", "ƐɆᴇ"), ("F", "ƑꜰꝻ"),
    ("Fr.", "₣"), ("G", "ƓǤɢʛꞠ"), ("H", "ĦʜⱧꞪ"), ("I", "ƖƗɪᵻ"), ("J", "Ɉᴊ"), ("K", "ƘᴋⱩꝀꝂꝄꞢ"),
    ("L", "ĿŁȽʟᴌⱠⱢꝆꝈ"), ("L.", "₤"), ("LL", "Ỻ"), ("M", "ᴍⱮ"), ("N", "ŊƝɴꞐꞤ"), ("O", "ØᴏꝊꝌ"), ("OE", "Œɶ"),
    ("OI", "Ƣ"), ("OO", "Ꝏ"), ("P", "Ƥᴘ℘ⱣꝐꝒꝔ"), ("Pts", "₧"), ("Q", "ꝖꝘ"), ("R", "ɌʀⱤꝶꞦ"), ("Rs", "₹"),
    ("Rx", "℞"), ("S", "ⱾꜱꞨ"), ("SS", "ẞ"), ("T", "ŦƬƮȾᴛꞆ"), ("TH", "ÞꝤꝦ"), ("TL", "₺"), ("U", "Ʉᴜᵾ"),
    ("V", "ƲᴠỼꝞ"), ("V/m", "㏞"), ("VY", "Ꝡ"), ("W", "ᴡⱲ"), ("Y", "ƳɎʏỾ"), ("Z", "ƵȤᴢⱫⱿ"), ("[", "⁅〔〘〚︹﹝"),
    ("\\", "∖"), ("]", "⁆〕〙〛︺﹞"), ("^", "˄ˆ"), ("`", "ˋ"), ("a", "ᶏẚⱥ"), ("aa", "ꜳ"), ("ae", "æ"), ("ao", "ꜵ"),
    ("au", "ꜷ"), ("av", "ꜹꜻ"), ("ay", "ꜽ"), ("b", "ƀƃɓᵬᶀ"), ("c", "ƈȼɕꞓ"), ("d", "ðđƌȡɖɗᵭᶁᶑꝱꝺ"), ("db", "ȸ"),
    ("dz", "ʣʥ"), ("e", "ɇɛᶒᶓⱸ"), ("f", "ƒᵮᶂꝼ"), ("g", "ǥɠɡᶃꞡ"), ("h", "ħɦɧⱨ"), ("hv", "ƕ"), ("i", "ıɨᶖ"),
    ("j", "ȷɉɟʝ"), ("k", "ƙᶄⱪꝁꝃꝅꞣ"), ("l", "ŀłƚȴɫɬɭᶅⱡꝇꝉꝲ"), ("ll", "ỻ"), ("ls", "ʪ"), ("lz", "ʫ"),
    ("m", "ɱᵯᶆꝳ"), ("m/s", "㎧"), ("n", "ŋƞȵɲɳᵰᶇꝴꞑꞥ"), ("o", "øⱺꝋꝍ"), ("oe", "œ"), ("oi", "ƣ"), ("oo", "ꝏ"),
    ("p", "ƥᵱᵽᶈꝑꝓꝕ"), ("pH", "㏗"), ("q", "ĸʠꝗꝙ"), ("qp", "ȹ"), ("r", "ɍɼɽɾᵲᵳᶉꝵꞧ"), ("rad/s", "㎮"),
    ("s", "ȿʂᵴᶊẜẝꞩ"), ("ss", "ß"), ("t", "ŧƫƭȶʈᵵⱦꝷꞇ"), ("th", "þᵺꝥꝧ"), ("ts", "ʦ"), ("u", "ʉᶙ"), ("ue", "ᵫ"),
    ("v", "ʋᶌỽⱱⱴꝟ"), ("vy", "ꝡ"), ("w", "ⱳ"), ("x", "ᶍ"), ("y", "ƴɏỿ"), ("z", "ƶȥɀʐʑᵶᶎⱬ"), ("|", "∣"),
    ("||", "‖∥"), ("~", "˜"),
];

static REPLACEMENTS: LazyLock<FxHashMap<char, String>> = LazyLock::new(|| {
    const FRACTION_SLASH: char = '\u{2044}';
    let mut all = FxHashMap::default();
    for c in DECOMPOSED
        .iter()
        .flat_map(|(first, last)| *first..=*last)
        .filter_map(char::from_u32)
    {
        let bare: String = c.nfkd().filter(|part| !is_combining_mark(*part)).collect();
        // Without the space, 1½ would become 11/2.
        let is_fraction = c != FRACTION_SLASH && bare.contains(FRACTION_SLASH);
        let space = if is_fraction { " " } else { "" };
        all.insert(c, space.to_owned() + &bare.replace(FRACTION_SLASH, "/"));
    }
    for (replacement, characters) in TRANSLITERATED {
        all.extend(characters.chars().map(|c| (c, (*replacement).to_owned())));
    }
    all
});

fn unaccent(text: &str) -> Result<Datum> {
    without_accents(text).map(Datum::text)
}

pub(crate) fn without_accents(text: &str) -> Result<String> {
    let mut out = String::new();
    for piece in Pieces(text) {
        for c in piece?.chars() {
            match (!c.is_ascii()).then(|| REPLACEMENTS.get(&c)).flatten() {
                Some(replacement) => out.push_str(replacement),
                None => out.push(c),
            }
        }
        check_size(out.len())?;
    }
    Ok(out)
}
