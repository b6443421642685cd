"""Search indexes and exclusion constraints hold across writer processes, and through their crashes."""

import aurora_engine as au
from tests.cli.serving import serving
from tests.sql.search.racing import FLAGS, race_through_failovers


def test_writers_race_and_are_killed(tmp_path):
    with serving(tmp_path / "db", *FLAGS) as served:
        race_through_failovers(served)
        assert served.stop() == 0
    with au.verify(tmp_path / "db", tables=["t"]) as report:
        assert report.problems == []
