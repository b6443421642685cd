"""Date parts and truncation in named time zones, compared with zoneinfo and Polars."""

import datetime as dt
from collections import Counter
from zoneinfo import ZoneInfo

import polars as pl
import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine import exceptions as ex

BERLIN = col("at").dt.convert_time_zone("Europe/Berlin")
# Days on which the clocks change: by half an hour, at midnight, by a whole day, and beyond the tabulated years.
CHANGES = {
    "Europe/Berlin": ["2024-03-31", "2024-10-27", "2150-03-29", "2400-10-29"],
    "America/New_York": ["1969-10-26", "2024-03-10", "2024-11-03"],
    "Australia/Lord_Howe": ["2024-04-07", "2024-10-06"],
    "America/Sao_Paulo": ["2018-02-18", "2018-11-04"],
    "America/Havana": ["2023-03-12", "2023-11-05"],
    "Pacific/Apia": ["2011-12-30"],
    "Asia/Kathmandu": ["2024-01-01"],
}


class Event(au.Row, key="id"):
    id: int
    at: au.Instant | None


def around(days):
    midnights = [dt.datetime.fromisoformat(day).replace(tzinfo=dt.UTC) for day in days]
    return [midnight + dt.timedelta(minutes=15 * step) for midnight in midnights for step in range(-200, 200)]


@pytest.fixture
def db():
    with au.open(memory=True) as db:
        db.create_table("events", Event)
        yield db


@pytest.mark.parametrize("zone", CHANGES)
@pytest.mark.parametrize("mode", ["off", "force"])
def test_days_and_parts_agree_with_zoneinfo(db, zone, mode):
    instants = around(CHANGES[zone])
    db.insert_many("events", enumerate([*instants, None]))
    scan = db.scan("events", parallel_query=mode).with_columns(local=col("at").dt.convert_time_zone(zone))
    local, expected = col("local").dt, [at.astimezone(ZoneInfo(zone)) for at in instants]

    parts = scan.select(
        date=local.date(), time=local.time(), year=local.year(), weekday=local.weekday(), hour=local.hour(),
        cast=col("local").cast(dt.datetime), start=local.truncate("1d"),
    ).to_dicts()  # fmt: skip
    assert set(parts.pop().values()) == {None}
    starts = {}
    for row, instant, at in zip(parts, instants, expected, strict=True):
        start = row.pop("start")
        assert tuple(row.values()) == (at.date(), at.time(), at.year, at.isoweekday(), at.hour, at.replace(tzinfo=None))
        assert start == starts.setdefault(at.date(), start) <= instant
        just_before = start - dt.timedelta(microseconds=1)
        assert just_before.astimezone(ZoneInfo(zone)).date() < start.astimezone(ZoneInfo(zone)).date() == at.date()

    days = scan.group_by(start=local.truncate("1d")).agg(n=au.count()).select("n", day=col("start").dt.date())
    assert {row["day"]: row["n"] for row in days} == {None: 1, **Counter(at.date() for at in expected)}


@pytest.mark.parametrize("every", ["15m", "1h", "1d", "1w", "1mo", "1q", "1y"])
def test_truncation_agrees_with_polars(db, every):
    db.insert_many("events", enumerate(around(CHANGES["Europe/Berlin"][:2])))
    frame = db.scan("events").with_columns(start=BERLIN.dt.truncate(every)).to_polars()
    expected = frame["at"].dt.convert_time_zone("Europe/Berlin").dt.truncate(every)
    assert frame["start"].cast(pl.Int64).to_list() == expected.cast(pl.Int64).to_list()


def test_the_zone_survives_arithmetic_and_aggregates(db):
    late = dt.datetime(2024, 6, 1, 22, 30, tzinfo=dt.UTC)
    db.insert_many("events", [(1, late)])
    scan, day = db.scan("events"), dt.date(2024, 6, 2)
    assert scan.select(day=(BERLIN + dt.timedelta(hours=1)).fill_null(late).dt.date()).to_dicts() == [{"day": day}]
    assert scan.agg(day=BERLIN.max().dt.date(), at=BERLIN.min()).to_dicts() == [{"day": day, "at": late}]
    assert [row.id for row in scan.filter(BERLIN.dt.date() == day, BERLIN == late)] == [1]  # noqa: SIM300
    naive = col("at").cast(dt.datetime).dt.convert_time_zone("Europe/Berlin")
    assert scan.select(day=naive.dt.date()).to_dicts() == [{"day": day}]


def test_a_date_starts_at_midnight_in_the_zone(db):
    midnight, day = dt.datetime(2024, 3, 31, 22, tzinfo=dt.UTC), dt.date(2024, 4, 1)
    db.insert_many("events", [(n, midnight + dt.timedelta(minutes=90 * n)) for n in (-1, 0, 1, 2)])

    def ids(condition):
        return [row.id for row in db.scan("events").filter(condition)]

    assert ids(BERLIN >= day) == ids(au.lit(day) <= BERLIN) == ids(BERLIN.dt.date() >= day) == [0, 1, 2]  # noqa: SIM300
    assert ids(BERLIN.is_between(day, dt.date(2024, 4, 2))) == [0, 1, 2]
    assert ids(BERLIN.is_in([day])) == [0]
    assert ids(col("at") >= day) == [2]


def test_refusals(db):
    db.insert_many("events", [(1, dt.datetime(9999, 12, 31, 23, 30, tzinfo=dt.UTC))])
    with pytest.raises(ex.UsageError, match=r"IANA time zone .* got \"Europe/Bonn\""):
        db.scan("events").select(at=col("at").dt.convert_time_zone("Europe/Bonn"))
    with pytest.raises(ex.ValueOutOfRange, match="years 1 to 9999"):
        db.scan("events").select(day=BERLIN.dt.date()).to_dicts()
    with pytest.raises(ex.SchemaError, match="rules can change"):
        db.create_index("events", "by_day", BERLIN.dt.date())
    with pytest.raises(ex.SchemaError, match="rules can change"):
        db.add_check("events", "weekdays", BERLIN.dt.weekday() < 6)


def test_a_scan_has_the_zone_rules_of_sql(db):
    db.insert_many(
        "events", [(year, dt.datetime(year, 12, 1, 7, 30, tzinfo=dt.UTC)) for year in (1975, 2024, 2027, 9999)]
    )
    for (zone,) in db.sql("SELECT name FROM pg_timezone_names WHERE name LIKE '%/%'").to_list():
        local = db.scan("events").select(at=col("at").dt.convert_time_zone(zone).cast(dt.datetime))
        expected = db.sql("SELECT at AT TIME ZONE $1 FROM events ORDER BY id", [zone]).to_list()
        assert [(row["at"],) for row in local] == expected, zone
