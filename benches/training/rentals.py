"""The tables and statements of a bicycle rental service, in SQL that both dialects accept."""

from __future__ import annotations

import datetime as dt
import json
import uuid
from decimal import Decimal
from random import Random
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    Execute = Callable[..., list[tuple[Any, ...]]]
    """Runs a statement with its parameters, and returns its rows."""

CITIES, STATIONS, DOCKS, RIDERS, PAST_RIDES = 5, 40, 50, 30_000, 50_000
OPENED = dt.datetime(2020, 1, 1)
WORDS = "flat tyre loose chain broken bell wet saddle bent pedal weak brake dim light noisy gear".split()

TABLES = (
    "cities (id int PRIMARY KEY, name varchar(30) NOT NULL, rate decimal(6, 2), takings decimal(14, 2), rides bigint)",
    "docks (city int, station int, dock int, bike bigint, charge double precision, in_use boolean NOT NULL,"
    " label char(24), PRIMARY KEY (city, station, dock))",
    "riders (id int PRIMARY KEY, email varchar(80) NOT NULL UNIQUE, name varchar(60), city int, points int NOT NULL,"
    " credit decimal(12, 2), joined date, address char(100), settings json)",
    "rides (id {serial} PRIMARY KEY, rider int NOT NULL, city int, station smallint, started timestamp NULL,"
    " minutes int, fare decimal(8, 2), note text, FOREIGN KEY (rider) REFERENCES riders (id))",
    "waypoints (ride bigint, step int, x double precision, y double precision, PRIMARY KEY (ride, step))",
    "logins (rider int PRIMARY KEY, token char(36), visits int, agent varchar(200))",
    "ledger (rider int, city int, amount bigint, booked timestamp NULL, memo char(30))",
)
INDEXES = (
    "riders_points ON riders (points)",
    "riders_name ON riders (city, name)",
    "rides_rider ON rides (rider, started)",
    "logins_visits ON logins (visits)",
)
REPORTS = (
    "SELECT c.name, count(*), sum(r.fare), avg(r.minutes), max(r.started) FROM rides r JOIN cities c ON c.id = r.city"
    " WHERE r.minutes > 5 GROUP BY c.name ORDER BY 3 DESC",
    "SELECT p.name, sum(r.fare * (1 + r.minutes)) AS spent FROM riders p JOIN rides r ON r.rider = p.id"
    " WHERE p.joined >= '2020-06-01' AND r.note LIKE '%%e%%' GROUP BY p.id, p.name ORDER BY spent DESC LIMIT 10",
    "SELECT extract(month FROM started), count(DISTINCT rider), sum(CASE WHEN fare > 5 THEN fare ELSE 0 END)"
    " FROM rides WHERE city IN (1, 3) GROUP BY 1",
    "SELECT count(*) FROM riders p WHERE NOT EXISTS (SELECT 1 FROM rides r WHERE r.rider = p.id AND r.fare > 9)",
    "SELECT city, max(place) FROM (SELECT city, rank() OVER (PARTITION BY city ORDER BY credit) AS place FROM riders) t"
    " GROUP BY city",
    "SELECT d.city, avg(d.charge), min(d.label) FROM docks d LEFT JOIN rides r ON (r.city, r.station, r.minutes)"
    " = (d.city, d.station, d.dock) GROUP BY d.city",
)


def _words(dice: Random, count: int) -> str:
    return " ".join(dice.choices(WORDS, k=count))


def _time(dice: Random) -> dt.datetime:
    return OPENED + dt.timedelta(seconds=dice.randrange(10**8))


def _money(dice: Random) -> Decimal:
    return Decimal(dice.randrange(100, 1_500)) / 100


def _rider(dice: Random) -> int:
    return dice.randrange(RIDERS)


def email_of(rider: int) -> str:
    """Return the address by which a rider logs in."""
    return f"rider{rider}@example.com"


def first_rows() -> Iterator[tuple[str, list[tuple[Any, ...]]]]:
    """Yield each table that starts with rows, with the names of their columns, and the rows."""
    dice = Random(0)
    yield "cities", [(n, f"City {n}", _money(dice), 0, 0) for n in range(CITIES)]
    places = [(city, station, dock) for city in range(CITIES) for station in range(STATIONS) for dock in range(DOCKS)]
    yield "docks", [(*place, n, dice.random(), False, _words(dice, 3)) for n, place in enumerate(places)]
    yield "riders", [
        (n, email_of(n), _words(dice, 2), n % CITIES, dice.randrange(10**5), _money(dice), _time(dice).date(),
         _words(dice, 12), json.dumps({"units": "km", "alerts": [n % 3, n % 7]}))
        for n in range(RIDERS)
    ]  # fmt: skip
    yield "logins", [(n, str(uuid.UUID(int=n)), dice.randrange(10**4), _words(dice, 20)) for n in range(RIDERS)]
    yield "rides (rider, city, station, started, minutes, fare, note)", [
        (_rider(dice), n % CITIES, n % STATIONS, _time(dice), dice.randrange(60), _money(dice), _words(dice, 4))
        for n in range(PAST_RIDES)
    ]  # fmt: skip


def ride(execute: Execute, dice: Random) -> None:
    """Take a bicycle, and record its route. All riders of a city wait for its row."""
    city, rider, station = dice.randrange(CITIES), _rider(dice), dice.randrange(STATIONS)
    dock = (city, station, dice.randrange(DOCKS))
    execute("SELECT p.name, p.credit, c.rate FROM riders p, cities c WHERE p.id = %s AND c.id = %s", rider, city)
    execute("SELECT bike, charge, label FROM docks WHERE city = %s AND station = %s AND dock = %s FOR UPDATE", *dock)
    execute(
        "UPDATE docks SET in_use = NOT in_use, charge = charge * 0.99 WHERE city = %s AND station = %s AND dock = %s",
        *dock,
    )
    execute(
        "INSERT INTO rides (rider, city, station, started, minutes, fare, note) VALUES (%s, %s, %s, %s, %s, %s, %s)",
        rider, city, station, _time(dice), dice.randrange(60), _money(dice), None,
    )  # fmt: skip
    number, steps = dice.getrandbits(60), dice.randrange(2, 9)
    points = [value for step in range(steps) for value in (number, step, dice.random(), dice.random())]
    execute(f"INSERT INTO waypoints VALUES {', '.join(['(%s, %s, %s, %s)'] * steps)}", *points)
    execute("UPDATE cities SET rides = rides + 1 WHERE id = %s", city)


def pay(execute: Execute, dice: Random) -> None:
    """Move money from a rider to a city."""
    city, rider, amount = dice.randrange(CITIES), _rider(dice), _money(dice)
    execute("UPDATE riders SET credit = credit - %s WHERE id = %s", amount, rider)
    execute("SELECT credit FROM riders WHERE id = %s", rider)
    execute("UPDATE cities SET takings = takings + %s, rides = rides + %s WHERE id = %s", amount, 0, city)
    execute("INSERT INTO ledger (rider, city, amount, booked) VALUES (%s, %s, %s, CURRENT_TIMESTAMP)", rider, city, 5)


def log_in(execute: Execute, dice: Random) -> None:
    """Replace a rider's login, and change indexed and other columns."""
    rider, token = _rider(dice), str(uuid.UUID(int=dice.getrandbits(128)))
    execute("SELECT id, name, settings, joined FROM riders WHERE email = %s", email_of(rider))
    execute("UPDATE riders SET points = points + 1 WHERE id = %s", rider)
    execute("UPDATE riders SET address = %s WHERE id = %s", _words(dice, 12), rider)
    execute("DELETE FROM logins WHERE rider = %s", rider)
    execute("INSERT INTO logins VALUES (%s, %s, %s, %s)", rider, token, dice.randrange(10**4), _words(dice, 20))


def browse(execute: Execute, dice: Random) -> None:
    """Read what the pages of the service show."""
    city, rider, station = dice.randrange(CITIES), _rider(dice), dice.randrange(STATIONS)
    for _ in range(4):
        execute("SELECT address FROM riders WHERE id = %s", _rider(dice))
    execute("SELECT * FROM rides WHERE rider = %s ORDER BY started DESC LIMIT 5", rider)
    page = (rider, rider + dice.randrange(20, 80))
    execute(*dice.choice((
        ("SELECT token, agent FROM logins WHERE rider BETWEEN %s AND %s", *page),
        ("SELECT DISTINCT address FROM riders WHERE id >= %s AND id < %s ORDER BY address", *page),
        ("SELECT id, name FROM riders WHERE id BETWEEN %s AND %s ORDER BY name, id", *page),
        ("SELECT sum(points), count(*), max(credit) FROM riders WHERE id BETWEEN %s AND %s", *page),
    )))  # fmt: skip
    execute(*dice.choice((
        ("SELECT id, upper(name), coalesce(credit, 0) FROM riders WHERE id IN (%s, %s, %s)", *page, _rider(dice)),
        ("SELECT dock, charge FROM docks WHERE city = %s AND station = %s AND NOT in_use LIMIT 10", city, station),
        ("SELECT count(*) FROM riders WHERE city = %s AND name = %s AND points < 500", city, _words(dice, 2)),
        ("SELECT p.email, count(r.id), sum(r.fare) FROM riders p LEFT JOIN rides r ON r.rider = p.id"
         " WHERE p.id BETWEEN %s AND %s GROUP BY p.email", rider, rider + 5),
        ("SELECT c.name, r.started FROM rides r JOIN cities c ON c.id = r.city WHERE r.rider = %s"
         " AND EXISTS (SELECT 1 FROM logins l WHERE l.rider = r.rider)", rider),
    )))  # fmt: skip


def visit(execute: Execute, dice: Random) -> None:
    """Run single statements, which commit by themselves."""
    execute("SELECT token, visits FROM logins WHERE rider = %s", _rider(dice))
    execute("UPDATE logins SET visits = visits + %s WHERE rider = %s", 1, _rider(dice))
    execute("INSERT INTO ledger VALUES (%s, %s, %s, %s, %s)", _rider(dice), 0, 0, _time(dice), _words(dice, 2))


TRANSACTIONS = (ride, pay, log_in, browse)
