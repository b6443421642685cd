"""Random schemas, settings and changes reach a replica unchanged, in both directions.

``AURORA_BINLOG_SEEDS=100..200`` runs other seeds. A failure prints the statements that the source has accepted.
"""

import os
import re

import pymysql
import pytest

from aurora_engine import exceptions as ex
from tests.binlog.generator import MySqlGenerator, PostgresGenerator
from tests.binlog.peers import RealReplica, catch_up, follower, reset, stored_state
from tests.mysql.servers import ask
from tests.support import size

SEEDS = range(*map(int, os.environ.get("AURORA_BINLOG_SEEDS", f"0..{size(quick=1, full=30)}").split("..")))
STEPS, STEPS_BETWEEN_COMPARISONS = 60, 15
STOPPED_SHARE_MAX = 0.1
# docs/reference/mysql/replication.md lists these among what stops the replica.
LISTED_STOP = re.compile(
    "the replica could differ from its source|a label whose bytes are invalid|Data truncated .* convert to character"
)


def accepting(execute, refusal):
    def run(statement: str) -> bool:
        try:
            execute(statement)
        except refusal:
            return False
        print(f"{statement};")
        return True

    return run


def compare_while(generator, wait, source, replica):
    for step, _ in enumerate(generator.play(STEPS), 1):
        if step % STEPS_BETWEEN_COMPARISONS == 0:
            wait()
            assert stored_state(replica) == stored_state(source)


def in_mysql(seed, connection):
    return MySqlGenerator(seed, accepting(lambda statement: ask(connection, statement), pymysql.MySQLError))


def stop_in_following(mysql, monkeypatch, seed) -> str | None:
    """Follows one run, and returns the message if it ends at a listed stop."""
    print(f"-- seed {seed}")
    reset(mysql)
    with follower(mysql, monkeypatch) as ours, mysql.connect() as connection:
        try:
            compare_while(in_mysql(seed, connection), lambda: catch_up(ours), mysql, ours)
        except ex.ReplicationStopped as stop:
            if not LISTED_STOP.search(str(stop)):
                raise
            return str(stop)
    return None


def test_a_cluster_follows_mysql_and_rarely_stops(mysql, monkeypatch):
    stops = {seed: stop for seed in SEEDS if (stop := stop_in_following(mysql, monkeypatch, seed))}
    print(f"{len(stops)} of {len(SEEDS)} runs have stopped:", *stops.items(), sep="\n")
    assert len(stops) <= STOPPED_SHARE_MAX * len(SEEDS), stops


@pytest.mark.parametrize("seed", SEEDS)
def test_mysql_follows_its_own_dialect(mysql, logged, seed):
    replica = RealReplica(mysql)
    replica.follow(logged)
    with logged.connect() as connection:
        compare_while(in_mysql(seed, connection), lambda: replica.catch_up(logged), logged, mysql)


@pytest.mark.parametrize("seed", SEEDS)
def test_mysql_follows_postgresqls_dialect(mysql, logged, seed):
    replica = RealReplica(mysql)
    replica.follow(logged)
    with logged.db.sql_session() as session:
        generator = PostgresGenerator(seed, accepting(session.sql, ex.AuroraError))
        compare_while(generator, lambda: replica.catch_up(logged), logged, mysql)
