//! Time zones. Offsets are seconds east of UTC.

use std::hash::{Hash, Hasher};
use std::sync::{Arc, OnceLock};

use jiff::tz::{AmbiguousOffset, Offset, TimeZone};

use super::abbreviations::{CHANGED, DAYLIGHT, STANDARD, meaning};
use super::calendar::{
    CYCLE_DAYS, Civil, DAY_US, SECOND_US, checked_timestamp, is_finite, join, split,
};
use super::interval::Interval;
use super::output::write_offset;
use crate::error::{Error, Result};
use crate::identifier::truncated;
use crate::scanner::Scanner;
use crate::style::IntervalStyle;

/// A time zone. It is cheap to clone, and UTC by default.
#[derive(Clone, Debug, Default)]
pub struct Zone(Option<Arc<Named>>);

/// The name of a session's zone tells its rules.
impl PartialEq for Zone {
    fn eq(&self, other: &Zone) -> bool {
        self.name() == other.name()
    }
}

impl Eq for Zone {}

impl Hash for Zone {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.name().hash(state);
    }
}

#[derive(Debug)]
struct Named {
    name: String,
    rules: Rules,
    /// Each abbreviation that its clocks have had, with its meaning.
    abbreviations: OnceLock<Vec<(String, Zone)>>,
}

#[derive(Debug)]
enum Rules {
    Fixed {
        offset: i64,
        abbreviation: String,
    },
    Changing(TimeZone),
    /// The abbreviation that is the zone's name, with the meaning that it had in this zone at the time.
    Abbreviated(TimeZone),
}

pub(crate) static UTC: Zone = Zone(None);

/// A fixed offset is less than a week.
const OFFSET_END: i64 = 7 * 24 * 3600;

/// What the clocks of a zone follow at some instant.
pub struct ZoneState {
    /// The name of the zone, or the abbreviation that stands for it.
    pub name: String,
    /// The abbreviation in use.
    pub abbreviation: String,
    /// The distance east of UTC.
    pub offset: Interval,
    /// Whether it is daylight saving time.
    pub is_daylight: bool,
}

impl Zone {
    /// UTC.
    pub fn utc() -> Zone {
        Zone(None)
    }

    /// The zone that `SET TIME ZONE` selects: hours or an interval east of UTC, an IANA name, or a POSIX rule.
    pub fn named(name: &str) -> Result<Zone> {
        let zone = match name.parse::<f64>() {
            Ok(hours) => Zone::fixed((hours * 3600.0) as i64).filter(|_| hours.is_finite()),
            Err(_) => Zone::of_interval(name).or_else(|| Zone::find(name)),
        };
        zone.ok_or_else(|| {
            Error::invalid_parameter(format!(
                "invalid value for parameter \"TimeZone\": \"{name}\""
            ))
        })
    }

    /// The zone of `INTERVAL '+05:30'`.
    fn of_interval(text: &str) -> Option<Zone> {
        let (word, quoted) = text.strip_suffix('\'')?.split_once('\'')?;
        let offset = Interval::parse(quoted, IntervalStyle::default()).ok()?;
        let is_valid =
            word.trim().eq_ignore_ascii_case("interval") && offset.months == 0 && offset.days == 0;
        Zone::fixed(offset.micros / SECOND_US).filter(|_| is_valid)
    }

    /// Each zone that has an IANA name.
    pub fn all_at(instant: i64) -> Vec<ZoneState> {
        let state = |name: &str| Some(Zone::find(name)?.state_at(name, instant));
        jiff::tz::db()
            .available()
            .filter_map(|name| state(name.as_str()))
            .collect()
    }

    /// Each abbreviation that input may use.
    pub fn abbreviations_at(instant: i64) -> Vec<ZoneState> {
        let lists = STANDARD
            .iter()
            .chain(DAYLIGHT)
            .map(|entry| entry.1)
            .chain(CHANGED.iter().map(|entry| entry.1));
        let mut names: Vec<_> = lists.flat_map(|list| list.split(' ')).collect();
        names.sort_unstable();
        let state = |name| Some(Zone::lookup(name).ok()?.state_at(name, instant));
        names.into_iter().filter_map(state).collect()
    }

    fn state_at(&self, name: &str, instant: i64) -> ZoneState {
        ZoneState {
            name: name.to_owned(),
            abbreviation: self.abbreviation_at(instant),
            offset: Interval::from_micros(self.offset_at(instant) * SECOND_US),
            is_daylight: match self.rules() {
                Some(Rules::Changing(zone) | Rules::Abbreviated(zone)) => zone
                    .to_offset_info(equivalent(instant.into()))
                    .dst()
                    .is_dst(),
                _ => meaning(DAYLIGHT, name).is_some(),
            },
        }
    }

    /// Whether its offset has ever changed, so that a time of day in it needs a date.
    pub(super) fn needs_date(&self) -> bool {
        matches!(self.rules(), Some(Rules::Changing(zone)) if zone.following(equivalent(i64::MIN.into())).next().is_some())
    }

    /// The name that `SHOW TIME ZONE` gives.
    pub fn name(&self) -> &str {
        self.0.as_ref().map_or("UTC", |zone| &zone.name)
    }

    fn new(name: String, rules: Rules) -> Zone {
        Zone(Some(Arc::new(Named {
            name,
            rules,
            abbreviations: OnceLock::new(),
        })))
    }

    pub(crate) fn fixed(offset: i64) -> Option<Zone> {
        if offset.unsigned_abs() >= OFFSET_END as u64 {
            return None;
        }
        let mut abbreviation = String::new();
        write_offset(&mut abbreviation, offset, false);
        let name = format!(
            "<{abbreviation}>{}{}",
            if offset >= 0 { '-' } else { '+' },
            &abbreviation[1..]
        );
        Some(Zone::new(
            name,
            Rules::Fixed {
                offset,
                abbreviation,
            },
        ))
    }

    /// What a name stands for in a session that has this zone, as after `AT TIME ZONE`.
    pub(crate) fn meaning_of(&self, name: &str) -> Result<Zone> {
        self.own_abbreviation(name)
            .map_or_else(|| Zone::lookup(name), Ok)
    }

    /// Whether a name stands for something else in a session that has this zone than in one that has UTC.
    pub fn redefines(&self, name: &str) -> bool {
        self.own_abbreviation(name)
            .is_some_and(|own| !Zone::lookup(name).is_ok_and(|usual| usual.has_rules_of(&own)))
    }

    /// Whether it redefines any name that also has a usual meaning.
    pub fn redefines_any(&self) -> bool {
        let is_ambiguous = |name: &str| Zone::lookup(name).is_ok() && self.redefines(name);
        match self.rules() {
            Some(Rules::Fixed { abbreviation, .. }) => is_ambiguous(abbreviation),
            _ => self.abbreviations().iter().any(|of| is_ambiguous(&of.0)),
        }
    }

    fn has_rules_of(&self, other: &Zone) -> bool {
        match (self.rules(), other.rules()) {
            (Some(Rules::Abbreviated(own)), Some(Rules::Abbreviated(other))) => own == other,
            (None | Some(Rules::Fixed { .. }), None | Some(Rules::Fixed { .. })) => {
                self.offset_at(0) == other.offset_at(0)
            }
            _ => false,
        }
    }

    /// The zone of an abbreviation in its usual meaning, of an IANA name or of a POSIX rule.
    pub(crate) fn lookup(name: &str) -> Result<Zone> {
        // PostgreSQL reads no more of a name either.
        let name = truncated(name, 255);
        // It may run for each row, so the usual names skip the tables.
        let zone = match name {
            "z" | "utc" | "UTC" => Some(Zone::utc()),
            _ if name.contains('/') => Zone::find(name),
            _ => Zone::abbreviated(name).or_else(|| Zone::find(name)),
        };
        zone.ok_or_else(|| Error::invalid_parameter(format!("time zone \"{name}\" not recognized")))
    }

    /// What an abbreviation means in this zone, if it has ever used it. In a session's input, that comes before the usual meaning.
    pub(crate) fn own_abbreviation(&self, name: &str) -> Option<Zone> {
        match self.rules()? {
            Rules::Fixed {
                offset,
                abbreviation,
            } if abbreviation.eq_ignore_ascii_case(name) => Zone::fixed(*offset),
            _ => (self.abbreviations().iter())
                .find(|of| of.0.eq_ignore_ascii_case(name))
                .map(|of| of.1.clone()),
        }
    }

    fn abbreviations(&self) -> &[(String, Zone)] {
        match self.0.as_deref() {
            Some(Named {
                rules: Rules::Changing(zone),
                abbreviations,
                ..
            }) => abbreviations.get_or_init(|| abbreviations_of(zone)),
            _ => &[],
        }
    }

    pub(crate) fn abbreviated(name: &str) -> Option<Zone> {
        if let Some(minutes) = meaning(STANDARD, name).or_else(|| meaning(DAYLIGHT, name)) {
            return Zone::fixed(minutes * 60);
        }
        let rules = Rules::Abbreviated(TimeZone::get(meaning(CHANGED, name)?).ok()?);
        Some(Zone::new(name.to_ascii_uppercase(), rules))
    }

    fn find(name: &str) -> Option<Zone> {
        if name.eq_ignore_ascii_case("utc") {
            return Some(Zone::utc());
        }
        if let Ok(zone) = TimeZone::get(name)
            && !zone.is_unknown()
        {
            return Some(Zone::new(
                zone.iana_name().unwrap_or(name).into(),
                Rules::Changing(zone),
            ));
        }
        let name = name.to_ascii_uppercase();
        let rules = fixed_posix(&name).or_else(|| {
            // A rule without dates changes when the United States do.
            let dates = if name.contains(',') {
                ""
            } else {
                ",M3.2.0,M11.1.0"
            };
            TimeZone::posix(&format!("{name}{dates}"))
                .ok()
                .map(Rules::Changing)
        })?;
        Some(Zone::new(name, rules))
    }

    fn rules(&self) -> Option<&Rules> {
        self.0.as_ref().map(|zone| &zone.rules)
    }

    pub(crate) fn offset_at(&self, instant: i64) -> i64 {
        match self.rules() {
            None => 0,
            Some(Rules::Fixed { offset, .. }) => *offset,
            Some(Rules::Changing(zone)) => {
                zone.to_offset(equivalent(instant.into())).seconds().into()
            }
            Some(Rules::Abbreviated(zone)) => abbreviated_offset(zone, self.name(), instant.into()),
        }
    }

    pub(crate) fn abbreviation_at(&self, instant: i64) -> String {
        match self.rules() {
            None => "UTC".into(),
            Some(Rules::Fixed { abbreviation, .. }) => abbreviation.clone(),
            Some(Rules::Changing(zone)) => zone
                .to_offset_info(equivalent(instant.into()))
                .abbreviation()
                .into(),
            Some(Rules::Abbreviated(_)) => self.name().into(),
        }
    }

    /// The local day and time of day at a finite instant.
    pub(crate) fn split(&self, instant: i64) -> (i64, i64) {
        split(instant.saturating_add(self.offset_at(instant) * SECOND_US))
    }

    /// The instant of a local day and time. A skipped or repeated time gives the later instant.
    pub(crate) fn join(&self, days: i64, time: i64) -> Result<i64> {
        let offset = self.offset_of_local(days, time);
        checked_timestamp(join(days, time) - i128::from(offset * SECOND_US))
    }

    pub(super) fn offset_of_local(&self, days: i64, time: i64) -> i64 {
        let local = join(days, time);
        match self.rules() {
            None => 0,
            Some(Rules::Fixed { offset, .. }) => *offset,
            Some(Rules::Changing(zone)) => local_offset(zone, local),
            Some(Rules::Abbreviated(zone)) => {
                let instant = local - i128::from(local_offset(zone, local) * SECOND_US);
                abbreviated_offset(zone, self.name(), instant)
            }
        }
    }

    /// The instant at which this zone's clocks show what those of `source` show at `instant`.
    pub(crate) fn same_clock(&self, source: &Zone, instant: i64) -> Result<i64> {
        if !is_finite(instant) {
            return Ok(instant);
        }
        let (days, time) = source.split(instant);
        self.join(days, time)
    }
}

fn abbreviations_of(zone: &TimeZone) -> Vec<(String, Zone)> {
    // No zone has this many changes before its rules begin to repeat.
    const CHANGES_MAX: usize = 500;
    let start = equivalent(i64::MIN.into());
    let first = zone.to_offset_info(start);
    let changes = zone.following(start).take(CHANGES_MAX);
    let mut states = Vec::from_iter(changes.map(|of| (of.abbreviation().to_owned(), of.offset())));
    states.push((first.abbreviation().to_owned(), first.offset()));
    states.sort_unstable();
    states.dedup();
    let meanings = states.chunk_by(|a, b| a.0 == b.0).filter_map(|offsets| {
        let name = offsets[0].0.clone();
        let meaning = match offsets {
            [(_, only)] => Zone::fixed(only.seconds().into())?,
            _ => Zone::new(name.clone(), Rules::Abbreviated(zone.clone())),
        };
        Some((name, meaning))
    });
    meanings.collect()
}

/// The offset at a local time.
fn local_offset(zone: &TimeZone, local: i128) -> i64 {
    let (AmbiguousOffset::Unambiguous { offset }
    | AmbiguousOffset::Gap { before: offset, .. }
    | AmbiguousOffset::Fold { after: offset, .. }) = zone
        .to_ambiguous_timestamp(Offset::UTC.to_datetime(equivalent(local)))
        .offset();
    offset.seconds().into()
}

/// The offset that an abbreviation last had by an instant, or else had first. If the zone never used it, that is the zone's own.
fn abbreviated_offset(zone: &TimeZone, abbreviation: &str, instant: i128) -> i64 {
    let at = equivalent(instant);
    let earlier = zone.preceding(equivalent(instant + i128::from(SECOND_US)));
    let mut changes = earlier.chain(zone.following(at));
    let change = changes.find(|change| change.abbreviation() == abbreviation);
    let offset = change.map_or_else(|| zone.to_offset(at), |change| change.offset());
    offset.seconds().into()
}

/// An instant with the same offset in the years that `jiff` supports.
fn equivalent(us: i128) -> jiff::Timestamp {
    let start = |year| join(Civil::new(year, 1, 1).days(), 0);
    let us = match us - start(9000) {
        beyond @ 0.. => start(9000) + beyond % i128::from(CYCLE_DAYS * DAY_US),
        _ => us.max(start(-9000)),
    };
    jiff::Timestamp::from_second((us as i64).div_euclid(SECOND_US)).unwrap_or_default()
}

/// Reads a POSIX rule without daylight saving time, such as `UTC+3`. Its offset counts westwards.
fn fixed_posix(name: &str) -> Option<Rules> {
    let mut scanner = Scanner::new(name);
    let abbreviation = if scanner.eat("<") {
        let quoted = scanner.take_while(|c| c != '>');
        scanner.take().map(|_| quoted)?
    } else {
        scanner.take_while(|c| !matches!(c, '0'..='9' | ',' | '+' | '-'))
    };
    let is_east = !scanner.eat("+") && scanner.eat("-");
    let mut seconds = i64::from(scanner.digits().parse::<u8>().ok()?) * 3600;
    for unit in [60, 1] {
        if scanner.eat(":") {
            seconds += unit * scanner.digits().parse::<i64>().ok().filter(|&n| n < 60)?;
        }
    }
    let offset = if is_east { seconds } else { -seconds };
    (scanner.is_done() && seconds < OFFSET_END).then(|| Rules::Fixed {
        offset,
        abbreviation: abbreviation.into(),
    })
}
