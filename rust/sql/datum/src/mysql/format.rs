//! The templates of `DATE_FORMAT` and `STR_TO_DATE`.

use std::fmt::Write;

use super::moment::{day_of_year, first_week, from_any_fields, from_fields, full_year, week};
use crate::scanner::{Scanner, is_space};
use crate::time::calendar::{Civil, DAY_US, MONTHS, WEEKDAYS, clock, weekday};

/// The specifiers and the other characters of a template. `%r` and `%T` are spelled out.
fn items(template: &str) -> Vec<(bool, char)> {
    let (mut chars, mut all) = (template.chars(), Vec::new());
    while let Some(char) = chars.next() {
        match (char == '%').then(|| chars.next()).flatten() {
            Some('r') => all.extend(items("%I:%i:%S %p")),
            Some('T') => all.extend(items("%H:%i:%S")),
            Some(letter) => all.push((true, letter)),
            None => all.push((false, char)),
        }
    }
    all
}

/// `None` if a date without a month, such as that of a `TIME`, is asked for a name or a week.
pub(crate) fn write(date: Civil, time: i64, template: &str) -> Option<String> {
    let days = (date.month > 0).then(|| date.days());
    let [hour, minute, second, micros] = clock(time).map(i64::abs);
    let mut out = String::from(if time < 0 { "-" } else { "" });
    for (is_specifier, letter) in items(template) {
        let name = match letter {
            _ if !is_specifier => "",
            'M' | 'b' => days.map(|_| MONTHS[date.month as usize - 1])?,
            'W' | 'a' => WEEKDAYS[weekday(days?) as usize],
            'p' => ["AM", "PM"][usize::from(hour % 24 >= 12)],
            _ => "",
        };
        let (number, width) = match letter {
            _ if !name.is_empty() => {
                out.push_str(if matches!(letter, 'b' | 'a') {
                    &name[..3]
                } else {
                    name
                });
                continue;
            }
            _ if !is_specifier => (0, 0),
            'Y' => (date.year, 4),
            'y' => (date.year % 100, 2),
            'm' => (date.month, 2),
            'c' => (date.month, 1),
            'd' => (date.day, 2),
            'e' | 'D' => (date.day, 1),
            'j' => (days.map(|_| day_of_year(date))?, 3),
            'w' => (weekday(days?), 1),
            'U' => (week(days?, 0).1, 2),
            'u' => (week(days?, 1).1, 2),
            'V' => (week(days?, 2).1, 2),
            'v' => (week(days?, 3).1, 2),
            'X' => (week(days?, 2).0, 4),
            'x' => (week(days?, 3).0, 4),
            'H' => (hour, 2),
            'k' => (hour, 1),
            'h' | 'I' => ((hour + 11) % 12 + 1, 2),
            'l' => ((hour + 11) % 12 + 1, 1),
            'i' => (minute, 2),
            'S' | 's' => (second, 2),
            'f' => (micros, 6),
            _ => (0, 0),
        };
        _ = match (width, letter) {
            (0, _) => write!(out, "{letter}"),
            (_, 'D') if number / 10 == 1 || number % 10 > 3 => write!(out, "{number}th"),
            (_, 'D') => write!(
                out,
                "{number}{}",
                ["th", "st", "nd", "rd"][number as usize % 10]
            ),
            _ => write!(out, "{number:0width$}"),
        };
    }
    Some(out)
}

/// The microseconds since 1970 that a text stands for. Without `has_date`, the day is the first of that year.
pub(crate) fn read(text: &str, template: &str, has_date: bool) -> Option<i64> {
    let mut rest = Scanner::new(text);
    let mut fields = if has_date {
        [0; 6]
    } else {
        [1970, 1, 1, 0, 0, 0]
    };
    let (mut micros, mut later_days, mut has_half_days) = (0, 0, false);
    // A week and its year each come with their mode of `WEEK`.
    let (mut week, mut week_year, mut day_of_week) = (None, None, None);
    for (is_specifier, letter) in items(template) {
        rest.skip_space();
        let mut digits = |most: usize| {
            let count = { rest }.digits().len().min(most);
            rest.advance(count)
        };
        let (field, most) = match letter {
            _ if !is_specifier || letter == '%' => (None, 0),
            'Y' | 'y' => (Some(0), if letter == 'Y' { 4 } else { 2 }),
            'm' | 'c' => (Some(1), 2),
            'd' | 'e' | 'D' => (Some(2), 2),
            'H' | 'k' | 'h' | 'I' | 'l' => (Some(3), 2),
            'i' => (Some(4), 2),
            'S' | 's' => (Some(5), 2),
            'j' => (None, 3),
            'w' => (None, 1),
            'U' | 'u' | 'V' | 'v' => (None, 2),
            'X' | 'x' => (None, 4),
            _ => (None, if letter == 'f' { 6 } else { 0 }),
        };
        let digits = digits(most);
        match (field, letter) {
            _ if digits.is_empty() && rest.is_done() => break,
            (Some(0), _) if digits.len() <= 2 => fields[0] = full_year(digits.parse().ok()?),
            (Some(3), 'h' | 'I' | 'l') => {
                has_half_days = true;
                fields[3] = number(digits, 1..=12)? % 12;
            }
            (Some(field), _) => {
                fields[field] = digits.parse().ok()?;
                _ = (letter == 'D').then(|| rest.letters());
            }
            _ if !is_specifier || letter == '%' => {
                (is_space(letter) || rest.take()? == letter).then_some(())?
            }
            (_, 'f') => micros = format!("{digits:0<6}").parse().ok()?,
            (_, 'j') => (fields[1], fields[2], later_days) = (1, 1, number(digits, 1..=999)? - 1),
            (_, 'p') if !has_half_days => return None,
            (_, 'p') if rest.eat_ignoring_case("pm") => fields[3] += 12,
            (_, 'p') => rest.eat_ignoring_case("am").then_some(())?,
            (_, 'M' | 'b') => fields[1] = position(&MONTHS, rest.letters(), letter == 'b')? + 1,
            (_, 'W' | 'a') => {
                day_of_week = Some(position(&WEEKDAYS, rest.letters(), letter == 'a')?)
            }
            (_, 'w') => day_of_week = Some(number(digits, 0..=6)?),
            (_, 'U' | 'u') => week = Some((number(digits, 0..=53)?, i64::from(letter == 'u'))),
            (_, 'V' | 'v') => week = Some((number(digits, 1..=53)?, 2 + i64::from(letter == 'v'))),
            (_, 'X' | 'x') => {
                week_year = Some((number(digits, 0..=9999)?, 2 + i64::from(letter == 'x')))
            }
            (_, '#') => _ = rest.digits(),
            (_, '@') => _ = rest.letters(),
            (_, '.') => _ = rest.take_while(|char| char.is_ascii_punctuation()),
            _ => return None,
        }
    }
    if let (Some((week, mode)), Some(day)) = (week, day_of_week) {
        let year = match week_year {
            None if mode < 2 => fields[0],
            Some((year, own)) if own == mode => year,
            _ => return None,
        };
        let date = Civil::from_days(
            first_week(year, mode) + 7 * (week - 1) + (day - (mode & 1)).rem_euclid(7),
        );
        (fields[0], fields[1], fields[2], later_days) = (date.year, date.month, date.day, 0);
    }
    match later_days {
        0 => from_any_fields(fields, micros),
        _ => Some(from_fields(fields)? + later_days * DAY_US + micros),
    }
}

fn number(digits: &str, range: std::ops::RangeInclusive<i64>) -> Option<i64> {
    digits.parse().ok().filter(|number| range.contains(number))
}

/// The position of the only name that begins with a word.
fn position(names: &[&str], word: &str, is_abbreviated: bool) -> Option<i64> {
    let mut found = (0..names.len()).filter(|at| {
        let name = if is_abbreviated {
            &names[*at][..3]
        } else {
            names[*at]
        };
        name.get(..word.len())
            .is_some_and(|start| start.eq_ignore_ascii_case(word))
    });
    found
        .next()
        .filter(|_| found.next().is_none())
        .map(|at| at as i64)
}
